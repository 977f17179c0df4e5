/* sim_metadata.h - sends a Metadata request, and compares the response with the ledger. */
#ifndef TESTS_SIM_BROKER_SIM_METADATA_H
#define TESTS_SIM_BROKER_SIM_METADATA_H

#include "tests/sim/broker/client.h"

enum { METADATA_ALL = -1 };

/* Request the topic of one slot, or all topics (METADATA_ALL). create: allow the broker to create
 * missing topics. */
void sim_metadata_ask(struct sim_client *client, int slot, bool create);

#endif

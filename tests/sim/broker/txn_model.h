/*
 * txn_model.h - the expected state of transactions, and the clients that change and check it. For
 * sim_transactions.c.
 *
 * A transaction has batches in some partitions, and perhaps a committed offset. Every record
 * contains the number of its transaction. This number is also the committed offset. A violation of
 * these rules ends the run by cluster_fail:
 *
 *   - A consumer with read_committed gets either all batches of a transaction, each once, or none:
 *     all if the commit was acknowledged, none if no commit was sent, and one or the other if the
 *     response was lost. Later reads return the same batches at the same offsets.
 *   - The committed offset of a group is the one of the newest committed transaction.
 *   - Requests of a fenced producer are refused, and within a log the epochs of a producer id only
 *     increase.
 */
#ifndef TESTS_SIM_BROKER_TXN_MODEL_H
#define TESTS_SIM_BROKER_TXN_MODEL_H

#include "tests/sim/broker/client.h"

enum { TXN_IDS = 3, TXN_TOPICS = 3, TXN_PARTITIONS = 2, TXN_PARTS = 6 };

/* The topics. A part is a partition of one of them: part 0 is ta-0, part 1 is ta-1, part 2 is tb-0,
 * and so on. */
extern const char *const txn_topics[TXN_TOPICS];

enum txn_outcome { TXN_OPEN, TXN_COMMIT_SENT, TXN_COMMITTED, TXN_ABORTED };

struct txn {
    int id;
    uint32_t sent[TXN_PARTS]; /* number of batches that were sent to each partition */
    uint32_t seen[TXN_PARTS]; /* number of batches that the reader has found */
    /* partition of topic ta for which the transaction commits an offset; -1: none */
    int offset_partition;
    enum txn_outcome outcome;
};

/* A batch that a consumer with read_committed has read. */
struct sight {
    int64_t offset;
    uint32_t txn, index; /* index of the batch in the transaction's partition */
};

struct txn_model {
    struct txn *txns; /* transaction number N is txns[N - 1] */
    size_t count, capacity;
    struct sight *sights[TXN_PARTS];
    size_t sight_count[TXN_PARTS], sight_capacity[TXN_PARTS];
    struct {
        int64_t producer_id;
        int16_t epoch;
        uint64_t moment; /* moment of the response that returned this epoch */
    } newest[TXN_IDS];   /* the newest producer of each transactional id; older ones are fenced */
    struct txn_counts {
        uint64_t begun, committed, aborted, left, late, fenced, zombies, retries, duplicates;
        uint64_t resolved_all, resolved_nothing, unstable, offsets, aborted_skipped, reads;
    } * counts;
};

/* Return the model of a cluster. sim_transactions.c defines this function. */
struct txn_model *txn_model_of(struct sim_cluster *cluster);

struct sim_client *sim_txn_producer_create(struct sim_cluster *cluster, int index);
/* Return whether the producer has an open transaction. Call it after the faults. */
bool sim_txn_producer_busy(const struct sim_client *client);

struct sim_client *sim_txn_reader_create(struct sim_cluster *cluster, int index);
/* Read everything again from the beginning, and compare it with the previous result. */
void sim_txn_reader_again(struct sim_client *client);
/* Return whether the client has read everything, and no transaction is open. */
bool sim_txn_reader_done(const struct sim_client *client);

#endif

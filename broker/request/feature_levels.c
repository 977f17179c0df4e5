/* See feature_levels.h. The numbers are those of Apache Kafka 4.3.1. */
#include "broker/request/feature_levels.h"

#include "protocol/base/check.h"

enum { EPOCH = 3 };

static const struct feature table[] = {
    /* Eligible leader replicas (KIP-966). The feature is off, because there is only one replica. */
    { "eligible.leader.replicas.version", 0, 1, 0 },
    /* Level 1: consumer groups of KIP-848. */
    { "group.version", 0, 1, 1 },
    { "kraft.version", 0, 1, 1 },
    { "metadata.version", 7, 30, 30 },
    { "share.version", 0, 1, 1 },
    { "streams.version", 0, 1, 0 },
    /* Level 2: each transaction has its own producer epoch (KIP-890). */
    { "transaction.version", 0, 2, 2 },
};

const struct feature *features(size_t *ret_count)
{
    *ret_count = ARRAY_COUNT(table);
    return table;
}

const struct feature *feature_find(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_COUNT(table); i++)
        if (bytes_equal_text(name, table[i].name))
            return &table[i];
    return NULL;
}

int64_t features_epoch(void)
{
    return EPOCH;
}

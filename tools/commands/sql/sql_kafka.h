/* sql_kafka.h - lets queries read the topics of any Kafka cluster, with librdkafka. */
#ifndef TOOLS_COMMANDS_SQL_SQL_KAFKA_H
#define TOOLS_COMMANDS_SQL_SQL_KAFKA_H

#include <pthread.h>

#include "processors/sql/adhoc/source.h"
#include "tools/kafka/session.h"

struct sql_kafka {
    struct sql_source source;
    struct session session;
    pthread_mutex_t lock;
    struct stream **streams; /* the partitions that were read */
    size_t count, capacity;
};

/* Connect to the cluster. Prints any error, and returns an exit code. */
int sql_kafka_open(struct sql_kafka *kafka, const struct common *common) MUST_CHECK;
void sql_kafka_close(struct sql_kafka *kafka);
/* Stop reading the partitions of the last query. */
void sql_kafka_rest(struct sql_kafka *kafka);
/* Return whether the cluster has the topic. */
bool sql_kafka_has(struct sql_kafka *kafka, struct bytes topic);
/* Call `each` for the names of all topics. */
void sql_kafka_each(
    struct sql_kafka *kafka, void (*each)(void *context, const char *name), void *context);

#endif

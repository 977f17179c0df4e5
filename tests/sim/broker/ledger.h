/*
 * ledger.h - the expected content of all topics, and the checks of all responses about it.
 *
 * The ledger stores a hash of every batch that a client sends. Each record contains the number of
 * its batch, so that the ledger finds the batch when a consumer reads it. A response is compared
 * with what was known when its request was sent, because responses on several connections may
 * overtake each other. A moment is a value of cluster->moment, which counts requests and responses.
 *
 * A violation of these rules ends the run by cluster_fail:
 *   - A batch that was acknowledged or read stays at its offset, unchanged. It survives every kill.
 *     It survives a power cut if the broker has acknowledged as durable the batch itself or a
 *     request that was sent later.
 *   - Offsets have no gaps. An offset gets another batch only after a loss, and then with a higher
 *     leader epoch.
 *   - A log contains a batch only once, however often it was sent. A refused batch is in no log.
 *   - The sequence numbers of a producer follow each other in a log.
 *   - Visible records stay visible. Known topics and partitions exist until they are deleted, and
 *     do not come back.
 */
#ifndef TESTS_SIM_BROKER_LEDGER_H
#define TESTS_SIM_BROKER_LEDGER_H

#include "protocol/base/bytes.h"
#include "protocol/kafka/batch.h"
#include "protocol/kafka/uuid.h"
#include "storage/topic_config.h"

struct sim_cluster;

enum { LEDGER_PARTITIONS_MAX = 8, LEDGER_TOPICS_MAX = 256, LEDGER_CONFIGS_MAX = 3 };

/* One slot for each topic name. The first SLOT_STABLE_COUNT topics are created once and are never
 * deleted. */
enum slot {
    SLOT_ACKED,
    SLOT_SYNCED,
    SLOT_FLUSHED,
    SLOT_LOOSE,
    SLOT_STAMPED, /* the broker sets the timestamps and recompresses the batches */
    SLOT_SHORT,   /* retention deletes old segments */
    SLOT_CHURN_A, /* created and deleted again and again */
    SLOT_CHURN_B,
    SLOT_AUTO_A, /* created automatically, by requests that name them */
    SLOT_AUTO_B,
    SLOT_COUNT
};
enum { SLOT_STABLE_COUNT = SLOT_CHURN_A };

struct slot_info {
    const char *name;
    enum durability durability;
    int32_t partitions;
    const char *configs[2 * LEDGER_CONFIGS_MAX + 1]; /* key, value, ..., NULL */
};
extern const struct slot_info slots[SLOT_COUNT];

/* The durability that an acknowledgement promises. */
enum level { LEVEL_WRITTEN, LEVEL_INTERVAL, LEVEL_DURABLE };

/* A batch in a log, as responses described it. */
struct entry {
    int64_t base;
    int32_t count;
    int32_t epoch;   /* -1: not read yet */
    uint32_t number; /* number of its struct note */
    uint64_t known;  /* moment at which a response first showed the batch */
    int64_t known_ns;
    bool durable; /* survives every crash */
    bool unsure;  /* a power cut may have lost the batch */
};

struct ledger_log {
    struct ledger_topic *topic;
    int32_t partition;
    struct entry *entries; /* ordered by base offset */
    size_t count, capacity;
    int64_t visible; /* records below this offset must be visible */
    int64_t start;   /* greatest known log start offset */
    int32_t epoch;   /* greatest known leader epoch */
    bool lost;       /* a power cut may have lost records since the log was created */
};

struct ledger_topic {
    struct uuid id;
    int slot;
    /* moment at which a response first contained the topic; 0: only its creation was requested */
    uint64_t known;
    uint64_t delete_sent;   /* moment at which the deletion of the topic was requested; 0: never */
    uint64_t gone;          /* moment of the first response without the topic */
    int32_t partitions;     /* minimum number of partitions, known from responses */
    int32_t partitions_max; /* maximum number of partitions, known from requests */
    struct ledger_log logs[LEDGER_PARTITIONS_MAX];
};

/* A batch that a client has built. */
struct note {
    int slot;
    int32_t partition;
    struct uuid topic; /* zero: the request had the topic's name, not its id */
    int64_t producer_id;
    int32_t sequence;
    int32_t count;
    uint64_t content;  /* hash of the records */
    int64_t timestamp; /* timestamp of the first record; each next record has 1 ms more */
    uint64_t sent;     /* moment at which the batch was first sent; 0: not sent */
    enum level level;
    bool refused;
    struct ledger_log *log; /* the log that contains the batch; NULL: not known */
    int64_t base;
};

struct ledger {
    struct ledger_topic **topics;
    size_t topic_count, topic_capacity;
    /* the newest topic with each name; NULL: no response has contained such a topic */
    struct ledger_topic *newest[SLOT_COUNT];
    /* for each name: moment at which a CreateTopics response showed that the topic exists; 0:
     * none */
    uint64_t promised[SLOT_COUNT];
    struct note *notes; /* the index is the number of the batch */
    size_t note_count, note_capacity;
    /* Everything that was known before this moment survives a power cut. */
    uint64_t durable_moment;
    uint64_t powers; /* number of power cuts so far */
    int64_t *producer_ids;
    size_t producer_id_count, producer_id_capacity;
};

void ledger_init(struct ledger *ledger);
void ledger_done(struct ledger *ledger);

/* ---- topics ---- */

struct ledger_topic *ledger_topic(struct sim_cluster *cluster, const struct uuid *id);
/* Return the topic that a response contains. `sent`: the moment at which the request was sent. */
struct ledger_topic *ledger_meet(
    struct sim_cluster *cluster, int slot, const struct uuid *id, uint64_t sent);
/* Handle a response that says that the topic does not exist. Fail if it must exist. */
void ledger_miss(struct sim_cluster *cluster, struct ledger_topic *topic, uint64_t sent);
void ledger_partitions(
    struct sim_cluster *cluster, struct ledger_topic *topic, int32_t floor, int32_t count);
void ledger_epoch(
    struct sim_cluster *cluster, struct ledger_log *log, int32_t floor, int32_t epoch);
/* Return the slot of a topic name; SLOT_COUNT: not a topic of the simulation. */
int ledger_slot(struct bytes name);
enum level ledger_level(int slot, int16_t acks);

/* ---- batches ---- */

struct batch_wish {
    int slot;
    int32_t partition;
    struct uuid topic; /* zero: the request has the topic's name, not its id */
    int16_t acks;
    enum codec codec;
    int64_t producer_id; /* -1: none */
    int16_t producer_epoch;
    int32_t sequence;
    int32_t count;
    size_t value_max;
};
/* Build a batch, store its hash, and return its number. */
uint32_t ledger_build(struct sim_cluster *cluster, const struct batch_wish *wish, struct out *out);
struct note *ledger_note(struct sim_cluster *cluster, uint32_t number);
void ledger_sent(struct sim_cluster *cluster, uint32_t number);
/* Handle the acknowledgement of a batch. */
void ledger_acked(
    struct sim_cluster *cluster, uint32_t number, struct ledger_topic *topic, int64_t base_offset);
/* Note that the broker has refused the batch. */
void ledger_refused(struct sim_cluster *cluster, uint32_t number);
/* Check a batch that a consumer has read. */
void ledger_shown(
    struct sim_cluster *cluster, struct ledger_log *log, const struct batch_view *batch);
/* Check that a new producer id was never used before. */
void ledger_producer_id(struct sim_cluster *cluster, int64_t id);
/* Note that the broker has acknowledged a request as durable that was sent at the moment `sent`. So
 * everything that was known before this moment is durable, too. */
void ledger_durable(struct sim_cluster *cluster, uint64_t sent);

/* Return the entry that contains the offset, or NULL. */
struct entry *ledger_entry(struct ledger_log *log, int64_t offset);
/* Check the high watermark of a response. floor: log->visible when the request was sent. */
void ledger_visible(
    struct sim_cluster *cluster, struct ledger_log *log, int64_t floor, int64_t offset);
void ledger_start(
    struct sim_cluster *cluster, struct ledger_log *log, int64_t floor, int64_t offset);
/* Check a log that was read from `first` to `end`: no holes, and the sequences of every producer
 * are complete. */
void ledger_check(struct sim_cluster *cluster, struct ledger_log *log, int64_t first, int64_t end);
/* Return "topic-3" in static memory. */
const char *ledger_name(const struct ledger_log *log);

/* ---- ends of lives ---- */

void ledger_crash(struct sim_cluster *cluster, bool power);
/* Note that recovery or a clean stop has ended: the present content of the logs is now final. */
void ledger_settle(struct sim_cluster *cluster);
/* Return whether a power cut may lose acknowledged batches of this topic. */
bool ledger_may_lose(const struct sim_cluster *cluster, int slot, int16_t acks);

#endif

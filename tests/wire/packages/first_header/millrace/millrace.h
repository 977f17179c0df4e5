/*
 * millrace/millrace.h - a Kafka-compatible broker inside a program. C11 or C++17.
 *
 *     cc program.c $(pkg-config --cflags --libs millrace)
 *
 * This writes a record and reads it:
 *
 *     const char *config[] = { "log.dirs=/var/lib/mine", NULL }, *topics[] = { "posts", NULL };
 *     millrace_options options = { .size = sizeof(options), .config = config };
 *     millrace_broker *broker;
 *     millrace_reader *reader;
 *     const mr_rec *records;
 *     if (millrace_open(&broker, &options, NULL) == 0) {
 *         millrace_send(broker, "posts", mr_bytes("key", 3), mr_bytes("value", 5), NULL);
 *         if (millrace_reader_open(&reader, broker, topics, NULL, NULL) == 0)
 *             for (int i = 0, n = millrace_read(reader, &records, 1000, NULL); i < n; i++)
 *                 printf("%.*s\n", (int)records[i].value.n, records[i].value.p);
 *         millrace_reader_close(reader);
 *         millrace_close(broker, NULL);
 *     }
 *
 * RULES
 *   Threads   The broker runs on threads of its own. Any thread may call any function, also several
 *             threads at the same time. But only one thread at a time may use a reader.
 *   Callbacks `log` and the callbacks of processors may call millrace_stop, but no other function
 * of
 *             this file: it would wait for itself, so it returns MILLRACE_EARGS. millrace_close
 * waits
 *             for running callbacks. So do not hold a lock during millrace_close that a callback
 *             takes; with clock=manual this applies to all functions.
 *   Waiting   timeout_ms is real time in milliseconds: 0 does not wait, -1 has no limit.
 *             millrace_stop ends all waiting.
 *   Memory    Functions copy their arguments before they return; millrace_options lists the
 *             exceptions. The comment of each result says how long it is valid.
 *   Errors    A function returns 0 or a count, or one of MILLRACE_E*, which says what the program
 * can
 *             do. The error text is for people. The library prints nothing, and never calls exit or
 *             abort on purpose.
 *   Failure   If the disk fails, the broker ends as by kill -9: `log` gets a line with the level
 *             MILLRACE_LOG_FAILED, all calls return MILLRACE_EFAILED, and the program continues.
 * All
 *             acknowledged records are safe: close the broker and open it again.
 *   Process   Several brokers can run in a process. The library does not change signals,
 * environment,
 *             limits, umask, locale, standard output or standard error, and writes no file outside
 * of
 *             log.dirs. If a processor of the program crashes, the program crashes.
 *   Fork      The broker runs in the parent process only. In the child process all functions return
 *             MILLRACE_ECLOSED.
 *   Exit      A program may end without millrace_close. The next millrace_open then recovers the
 * data.
 *   Growth    Minor versions only add functions, error codes, and members at the end of structs
 * that
 *             begin with `size`. Set `size` to the sizeof the struct, and unused members to zero. A
 *             member that is not zero and that the library does not know is refused.
 *
 * A program that was built with the header of any version 0.x runs with every later library
 * (libmillrace.so.0).
 */
#ifndef MILLRACE_MILLRACE_H
#define MILLRACE_MILLRACE_H

#include <millrace/processor.h> /* mr_buf, mr_rec, mr_out */

#ifdef __cplusplus
extern "C" {
#endif

typedef struct millrace_broker millrace_broker;
typedef struct millrace_reader millrace_reader; /* reads some topics, and has a position in them */

/* ---- errors ---------------------------------------------------------------------------------- */

enum {
    MILLRACE_ETIME = -1, /* The time is up, and nothing has changed: call the function again. */
    MILLRACE_EARGS = -2, /* The arguments or the configuration are wrong. */
    MILLRACE_EREFUSED =
        -3, /* The broker refuses the request, as it would for a client; `kafka` has the
                               reason. Nothing has changed. */
    MILLRACE_ESYSTEM = -4, /* The system refuses something; `system` has the reason. Nothing has
                               changed. */
    MILLRACE_ECLOSED = -5, /* The broker was stopped, or this is a forked child process. */
    MILLRACE_EFAILED =
        -6,               /* The broker has failed: see Failure. After millrace_commit, the unit can
                               exist when the broker is opened again, completely or not at all. */
    MILLRACE_ESTUCK = -7, /* Only millrace_close returns this: see there. */
};

/* Filled when a function returns an error. Every function accepts NULL for it. Its size never
 * changes. */
typedef struct {
    int32_t code; /* MILLRACE_E* */
    int32_t
        kafka; /* for EREFUSED: Kafka's error code, for example 10 for a record that is too large */
    int32_t system; /* for ESYSTEM: errno, for example EBUSY if another broker uses the directory */
    int32_t rsv;
    char text[240]; /* the reason, in UTF-8 and with a NUL at the end */
} millrace_error;

/* ---- open and close -------------------------------------------------------------------------- */

enum { MILLRACE_LOG_FAILED = -1 }; /* a level of `log`, besides MR_LOG_* */

typedef struct {
    uint32_t size;
    uint32_t flags; /* 0 */

    /*
     * The configuration, as "key=value", with NULL at the end. The keys are those of Apache Kafka;
     * `millrace serve --print-config` prints all of them. Some have other defaults here:
     *   log.dirs      must be set. :memory: keeps the data in memory until millrace_close, up to
     *                 memory.data.limit.bytes
     *   listeners     none. With PLAINTEXT://127.0.0.1:0, Kafka clients can connect to a free port
     *   memory.limit  64 MiB for everything except data in :memory:
     *   clock         real. For `manual` see millrace_pass
     */
    const char *const *config;

    /*
     * Processors that are functions of the program, with NULL at the end; or NULL. Each element is
     * what mr_module_v0 of a shared object would return. A module runs under its own name, and
     * continues where it stopped. The structs are not copied: they and the code must stay until
     * millrace_close has returned, and longer if it returns MILLRACE_ESTUCK.
     */
    const mr_module *const *modules;

    /*
     * Gets the log lines of the broker, without a newline. `level` is MR_LOG_* or
     * MILLRACE_LOG_FAILED. It is called on a thread of its own, one call at a time, and not after
     * millrace_close has returned. If it is too slow, lines are lost. May be NULL.
     */
    void (*log)(void *context, int level, const char *line) MR_CB;
    void *context;

    /*
     * Begin with the data that this broker has now or, if it has stopped, had at the end; or NULL.
     * Afterwards the two brokers are independent. Both must have log.dirs=:memory:. The copy takes
     * milliseconds, whatever its size.
     */
    millrace_broker *copy_of;
} millrace_options;

/* Start a broker. It is ready when the function returns. After an error, *ret is NULL. Blocks while
 * the broker recovers its data. */
int millrace_open(millrace_broker **ret, const millrace_options *options, millrace_error *error);

/* Return the address for bootstrap.servers of Kafka clients, such as "127.0.0.1:40123"; "" if there
 * are no listeners. Valid until millrace_close. */
const char *millrace_address(const millrace_broker *broker);

/* Begin to stop: refuse new calls, and finish those that have begun. Returns at once. May be called
 * several times, on any thread and in signal handlers, until millrace_close is called. */
void millrace_stop(millrace_broker *broker);

/* Wait until the broker has ended. Returns 0 if it has stopped, MILLRACE_ETIME if it still runs, or
 * MILLRACE_EFAILED. */
int millrace_wait(millrace_broker *broker, int64_t timeout_ms, millrace_error *error);

/*
 * Stop the broker, wait for its end, and free everything. Accepts NULL. Calls of other threads end
 * with MILLRACE_ECLOSED, but no thread may begin a new call. So call millrace_stop, join the
 * threads, then call millrace_close. Readers can be closed later.
 *
 * After MILLRACE_EARGS (called in a callback) the broker still exists; otherwise it is closed:
 *   0                 all data is in order
 *   MILLRACE_EFAILED  the next millrace_open recovers the data
 *   MILLRACE_ESTUCK   the same, and a callback of a processor has not returned. Its thread still
 *                     runs, so its code and data must stay
 */
int millrace_close(millrace_broker *broker, millrace_error *error);

/* ---- write ----------------------------------------------------------------------------------- */

enum {
    /* Return when the records are in the log, before they are durable. A later unit without this
     * flag, also an empty one, waits for all units before it. */
    MILLRACE_EARLY = 1,
};

/* Changes that are made together: all of them, or none, also after a crash. */
typedef struct {
    uint32_t size;
    uint32_t flags;            /* MILLRACE_EARLY */
    const char *const *topics; /* NULL at the end; mr_out.out is an index in this list */
    /* `count` records, in the order in which they are appended. All have the size of the first one.
     * mr_out works as in processors, except: without MR_OUT_TS, a record gets the present time;
     * records with a null key go to the partitions in turn; MR_OUT_COPY_HEADERS is an error. */
    const mr_out *records;
    size_t count;
    /* A reader of this broker with a group.id, or NULL. The unit also stores its position after all
     * records that it has returned, and the group continues there the next time. If `records` are
     * the results for these records, each is processed exactly once. If the unit fails, the next
     * millrace_read returns the records after the last stored position again. */
    millrace_reader *reader;
} millrace_unit;

/*
 * Commit a unit. Returns 0 when it is as durable as acks=all promises for its topics. timeout_ms
 * limits only the wait for space in the log. Afterwards the call ends with 0 or MILLRACE_EFAILED,
 * however long the disk needs. Units with many records, and several threads that commit at the same
 * time, are faster. A unit can have about 5 MiB, or more with a larger wal.file.bytes. Missing
 * topics are created, unless auto.create.topics.enable=false.
 */
int millrace_commit(
    millrace_broker *broker, const millrace_unit *unit, int64_t timeout_ms, millrace_error *error);

/* ---- read ------------------------------------------------------------------------------------ */

/*
 * Open a reader for all partitions of some topics (NULL at the end), also for partitions and topics
 * that are created later. config has keys of Kafka's consumers, with NULL at the end; or it is
 * NULL:
 *   group.id           the name under which units store the position of the reader. The reader
 * begins
 *                      there. The group may have no other reader and no client. Default: none
 *   auto.offset.reset  where the reader begins without a stored position: earliest (default) or
 * latest
 *   isolation.level    read_committed (default) or read_uncommitted
 *   max.poll.records, fetch.max.bytes   limits of one millrace_read: 500 and 1048576
 * After an error, *ret is NULL.
 */
int millrace_reader_open(millrace_reader **ret, millrace_broker *broker, const char *const *topics,
    const char *const *config, millrace_error *error);

/*
 * Return the number of records at *ret; 0 if there were none in this time; or an error. The records
 * of a partition are in order. mr_rec.input is the index of the topic; mr_rec.extra is NULL if
 * there are no headers. The records are valid until the next millrace_read or millrace_reader_close
 * of this reader, also after the broker was closed. Records that are not compressed are not copied.
 */
int millrace_read(
    millrace_reader *reader, const mr_rec **ret, int64_t timeout_ms, millrace_error *error);

/* Return a file descriptor for poll or an event loop. It is readable if millrace_read may have
 * records. It belongs to the reader: do not read from it or close it. */
int millrace_reader_fd(const millrace_reader *reader);

/* Free the reader. Accepts NULL. The broker may be closed already. */
void millrace_reader_close(millrace_reader *reader);

/* ---- the control API ------------------------------------------------------------------------- */

/*
 * Send a request to the control API, which `millrace status` and `millrace process` use, too.
 * `what` is a method and a path, body is JSON or NULL:
 *   GET    /v1/status
 *   POST   /v1/topics           {"name": "posts", "partitions": 4, "config": {KEY: TEXT}}
 *   DELETE /v1/topics/NAME
 *   GET    /v1/processors
 *   POST   /v1/processors       {"file": "/opt/mine.so", "config": {KEY: TEXT}}
 *   DELETE /v1/processors/NAME
 *   POST   /v1/faults           see millrace_pass
 * After success, *ret is the response; free it with millrace_free. `ret` may be NULL.
 */
int millrace_ask(
    millrace_broker *broker, const char *what, const char *body, char **ret, millrace_error *error);
void millrace_free(char *answer);

/* ---- tests ----------------------------------------------------------------------------------- */

/*
 * Let `ms` milliseconds pass in a broker with clock=manual. Everything that is due in this time
 * happens in its order: windows close, sessions end, records expire.
 *
 * With clock=manual the time of the broker stands still otherwise, and begins at clock.start.ms
 * (default: the present time). Every function then returns only when the broker and its processors
 * have nothing left to do at this time. So tests need no sleep, and a timeout of 0 is enough. With
 * log.dirs=:memory: they need no files either, and copy_of gives each test its own copy of a filled
 * broker.
 *
 * POST /v1/faults lets a broker with data in memory fail: {"disk": "full"} until {"disk": "free"};
 * {"end": "kill"} and {"end": "power"} end it as by kill -9 or a power cut. Then copy_of has the
 * data that a restart would find.
 */
int millrace_pass(millrace_broker *broker, int64_t ms, millrace_error *error);

/* ---- shorthand: inline, not part of the library ------------------------------------------------
 * */

/* Write one record. It is durable when this returns 0. */
static inline int millrace_send(
    millrace_broker *broker, const char *topic, mr_buf key, mr_buf value, millrace_error *error)
{
    const char *topics[2] = { topic, NULL };
    mr_out record = { sizeof(mr_out), 0, 0, key, value, 0, NULL, 0, 0 };
    millrace_unit unit = { sizeof(millrace_unit), 0, topics, &record, 1, NULL };
    return millrace_commit(broker, &unit, -1, error);
}

MR_ASSERT(sizeof(millrace_error) == 256, "layout");

#ifdef __cplusplus
}
#endif
#endif

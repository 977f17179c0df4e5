/*
 * millrace/processor.h - write a stream processor for Millrace. C11 or C++17, nothing to link to.
 *
 * A processor is a shared object with ONE exported function, mr_module_v0, that returns static
 * data: its name, the topics it reads and writes, the state it keeps, and a few callbacks. The
 * broker loads it (`millrace process load FILE.so`) and passes records to it. Everything that the
 * processor then does (records emitted, state changed, input consumed) is committed in write
 * batches, one for each step. A write batch is committed completely or not at all. So after a crash
 * the outputs are the same as without it.
 *
 *     cc -shared -fPIC -fvisibility=hidden -Wl,-z,defs -I.../include mine.c -o mine.so
 *
 * A complete processor, which copies the records whose value is longer than 100 bytes:
 *
 *     #include <millrace/processor.h>
 *
 *     static int batch(mr_task *t, mr_batch *b) MR_CB
 *     {
 *         for (const mr_rec *r; (r = mr_next(b));)
 *             if (r->value.n > 100)
 *                 mr_emit(t, 0, r->key, r->value);
 *         return MR_OK;
 *     }
 *     MR_MODULE("long-posts", "1", "MIT")
 *     {
 *         mr_processor *p = mr_new(m, "long-posts", "posts of more than 100 bytes", batch);
 *         mr_input(p, 0, MR_IN_STREAM, "posts");
 *         mr_output(p, 0, 0, "long-posts");
 *     }
 *
 * THE RULES, for all callbacks and host calls. A task is one running instance of a processor. A
 * host call is a call of a function in mr_host.
 *   Threads   Calls for one task never overlap, but successive calls may come on different threads:
 *             use no thread-local and no global variables, and start no threads. A host call is
 *             allowed only during a callback of that task, on the thread of that callback.
 *   Memory    What a callback receives (records, rows, keys) is valid until that callback returns.
 *             A host call copies its arguments before it returns. The comment of each host call
 *             says how long its result is valid. Use malloc for your own memory.
 *   State     Keep everything that must survive in stores. Your own memory (task->self) is only a
 *             cache: it is lost at a restart, and the host may destroy and create the instance at
 *             any time between two callbacks. It always does so after it has undone a write batch,
 *             or a record because of a failed effect.
 *   Order     Records come in the order of their timestamps, also across partitions and inputs, as
 *             far as they are stored already. A record that arrives later comes later, even if its
 *             timestamp is older. [0.2] Windows and timers that a record makes due come before the
 *             record, ordered by time; at equal times windows come first. For an input with
 *             MR_IN_EVENT_TIME they come after it, and if the input is an internal topic, they can
 *             come after some later records. (For modules with needs_minor < 2, windows always come
 *             after the record that makes them due.)
 *   Time      is in ms since 1970. The CURRENT TIME is the time of the current record (its
 *             timestamp, or the time set by event_time), of a window its end - 1 (for MR_WIN_ALL
 *             the watermark), of a timer its `at`. The WATERMARK is the time that all input
 *             partitions have reached, except those without new records for a while. Both depend on
 *             the input, not on the clock.
 *   Effects   emit, put, add, win_add, win_merge and timer_set are effects. The task itself sees
 *             them at once. Kafka clients see them only when their write batch is committed,
 *             together with the position in the input. An effect that fails is STICKY: whatever the
 *             callback then returns, the write batch is undone and the processor stops; `millrace
 *             process list` shows why. So you need not check the results of effects. With the
 *             setting `on.error`, the processor continues after a failure that the data of a record
 *             has caused: see BAD DATA.
 *   Never     Never leave a callback by an exception, a panic or longjmp. Never block for long, and
 *             never fork. If a callback makes no progress for `max.record.ms`, the processor gets a
 *             warning. After `record.timeout.ms` of CPU time or sleep, the broker ends the process.
 *   Process   A processor runs in a worker process of the broker. If this process crashes or exits,
 *             the broker starts a new one, which continues after the last committed write batch.
 *             A record, timer or row that ends the process three times in a row is skipped as with
 *             MR_DEAD; if there is none to blame, the processor fails.
 *             The processor can read files and the environment, except for the broker's data and
 *             secrets. Writing files, using the network, starting programs and sending signals fail
 *             with EPERM. (If the processor is loaded with --trusted, it runs in the broker's
 *             process, without these limits.)
 *   Growth    A new minor version only appends: members at the end of structs that begin with
 *             `size`, functions at the end of mr_host, new values, new flag bits. Set `size` to the
 *             sizeof of the struct that you compile with. Set reserved members (rsv) and members
 *             that you do not use to zero. mr_buf, mr_kv, mr_rec, mr_row and mr_out are passed in
 *             arrays, so their size never changes within a major version. [0.2] and [0.3] mark
 *             what came with these versions.
 *
 * SETTINGS. `millrace process load FILE.so --config KEY=VALUE` sets the keys that the processor
 * declares, and these, with their defaults in parentheses:
 *   input.TOPIC, output.TOPIC
 *                      another topic in place of the declared one
 *   window.NAME.size.ms, .step.ms, .offset.ms, .grace.ms, .emit, .every.ms, .top
 *                      another value than the declared one; emit is final, changes or every
 *   store.NAME.ttl.ms  another time to live than the declared one
 *   start              earliest or latest: where to begin without a committed position (earliest)
 *   on.error           fail, dead or drop: what to do with records that lead to invalid effects
 *                      (fail, or the default that the processor declares)
 *   idle.ms            how long windows wait for a partition without new records (5000)
 *   idle.advance       elapsed, wallclock or none: how time advances when all partitions are idle
 *                      (elapsed; with MR_EMIT_CHANGES none: see mr_win_decl)
 *   idle.hold.max      how far in event time an idle partition still holds windows open (0; with
 *                      MR_EMIT_CHANGES 7d)
 *   timer.grace.ms     another allowance for disorder than the declared timer_grace_ms
 *   time.jump.max      a timestamp that jumps further must be confirmed by the next record (1h)
 *   commit.interval.ms least time between two commits (0)
 *   max.record.ms      log a callback that makes no progress for this time (1000)
 *   record.timeout.ms  end the worker process of such a callback after this time (10000)
 *   memory.max         memory of each worker process (half of the machine's)
 *   workers            how many tasks run at the same time, 1 to 64 (1; with --until-end, the
 *                      number of cores)
 *   state.bytes.max    memory for one task's state; more goes to disk (144m for each worker)
 *   state.disk.max     disk space for the state of one task (100g)
 *   compression        codec of the output records (none)
 *   align              accepted, without effect
 *
 * Processors that are built with this header run unchanged in every later version of Millrace.
 */
#ifndef MILLRACE_PROCESSOR_H
#define MILLRACE_PROCESSOR_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
#define MR_CB     noexcept /* part of the type in C++: a callback that may throw does not compile */
#define MR_ASSERT static_assert
extern "C" {
#else
#define MR_CB
#define MR_ASSERT _Static_assert
#endif

#define MR_ABI_MAJOR 0
#define MR_ABI_MINOR 3
#define MR_MAGIC     0x3130524Du
#define MR_ENTRY     "mr_module_v0"

/* ---- return values --------------------------------------------------------------------------- */

/*
 * Return values of callbacks. The current record (or row) is the last one that mr_next (or
 * mr_next_row) returned; in `timer` it is the timer.
 *   MR_OK     All records (or rows) of the call are processed. It is a fatal error to return this
 *             before the end of the batch.
 *   MR_DROP   Skip the current record: its effects are undone, and it is counted as dropped. The
 *             host calls again with the same batch, which continues after this record.
 *   MR_DEAD   Like MR_DROP, but the record is also written to the topic `<processor>.dead`, in the
 *             same commit. It keeps its headers and gets four more: millrace.topic,
 *             millrace.partition, millrace.offset and millrace.reason (the text given to `fail`).
 *             If it is too large for that topic, its value is left out, or also its key and its own
 *             headers; the header millrace.omitted names what is missing.
 *   MR_AGAIN  [0.3] Commit, then pass the current record again: see `again` in mr_host.
 *   MR_RETRY  The whole write batch is undone, and the host tries again later: after 100 ms at
 *             first, then after twice as long each time, up to 30 s.
 *   MR_FATAL  The whole write batch is undone, and the processor stops with the reason given to
 *             `fail`.
 * Any other value counts as MR_FATAL. MR_DROP and MR_DEAD are for `batch`, [0.2] also for `window`
 * and `timer`. The dead letter of a row or a timer has its key and value and the headers
 * millrace.store (or millrace.timer) and millrace.reason.
 */
enum { MR_OK = 0, MR_DROP = 1, MR_DEAD = 2, MR_AGAIN = 3, MR_RETRY = -1, MR_FATAL = -2 };

/*
 * Errors that host calls return. All values >= 0 mean success.
 *   MR_EINVAL  The call is wrong: the output, partition or store does not exist, a key is null or
 *              too long, the store has another kind, or the call is not allowed in this callback.
 *   MR_ELIMIT  A limit is exceeded: the record is larger than the output topic accepts
 *              (max.message.bytes), the state is larger than `state.bytes.max` and can't move to
 *              disk, or the effects of one record take more than 256 MiB (`again` in mr_host avoids
 *              this).
 *   MR_ERANGE  A 64-bit counter would overflow.
 *   MR_ELATE   Not an error, and not sticky: the record was too late for every window. win_add and
 *              win_merge changed nothing, and raised the processor's `late` counter.
 *
 * BAD DATA. These failures count as caused by the data of the current record: a key that is null or
 * too long, a time that is out of range, a partition that does not exist, an output record or
 * effects of one record that are too large, and MR_ERANGE. If the setting `on.error` is `dead` or
 * `drop`, such a failure undoes only the current record, as if the callback had returned MR_DEAD or
 * MR_DROP. The host then lowers `n`, so that the call ends after this record, and creates a new
 * instance. The processor still stops if the callback returns MR_RETRY or MR_FATAL after the
 * failure, or if it has another cause, such as `state.bytes.max` or an output that is not declared.
 * Effects belong to the record that is current when you cause them. So do not collect the effects
 * of several records and cause them at the end of the batch.
 */
enum { MR_EINVAL = -10, MR_ELIMIT = -11, MR_ERANGE = -13, MR_ELATE = -14 };

/* ---- data ------------------------------------------------------------------------------------ */

/* A sequence of bytes. If p is NULL, it is Kafka's null; an empty sequence has p != NULL. The bytes
 * are neither NUL-terminated nor aligned. */
typedef struct {
    const char *p;
    size_t n;
} mr_buf;

typedef struct {
    mr_buf key, value;
} mr_kv;

/* Additional data of a record: its headers. Only for inputs declared with MR_IN_HEADERS. */
typedef struct {
    uint32_t size;
    uint32_t nheaders;
    const mr_kv *headers; /* `nheaders` headers, in the order of the record */
} mr_extra;

/* One record of an input, valid until the callback returns. The layout never changes within a major
 * version: 64 bytes, one cache line. */
typedef struct {
    mr_buf key, value;
    /* Timestamp in the log, in ms since 1970, from the producer or from the append; -1: none. */
    int64_t ts;
    int64_t offset;        /* in its partition */
    const mr_extra *extra; /* NULL: no headers, or not requested */
    int32_t partition;
    uint16_t input; /* index in mr_processor.inputs */
    uint16_t flags; /* always 0 */
} mr_rec;

/*
 * Up to 256 records, in the order in which they must be processed. Read them only with mr_next. It
 * raises `next`, so that the host knows the current record, recs[next - 1]: effects and return
 * values belong to it. Never copy `n`, because any host call may lower it: when a window or a timer
 * is due after the current record, or when the write batch is full. The other records then come in
 * the next call.
 */
typedef struct {
    uint32_t size;
    uint32_t n;
    volatile uint32_t next;
    uint32_t rsv;
    const mr_rec *recs;
} mr_batch;

enum {
    MR_OUT_TS = 1,        /* the record's time is mr_out.ts; without this flag: see mr_out */
    MR_OUT_PARTITION = 2, /* its partition is mr_out.partition; without this flag: see mr_out */
    /* Write the headers of the current record before those of mr_out. Only in `batch`. */
    MR_OUT_COPY_HEADERS = 4,
};

/*
 * A record to be written. Only size, key and value must be set; all other members can be zero.
 * Without the flags MR_OUT_TS and MR_OUT_PARTITION the record gets
 *   time       the current time; -1 if the current record has none. An early result of a tumbling
 *              or hopping window gets the time in the window that is nearest to the newest time of
 *              the task, because the end of the window may be in the future.
 *   partition  murmur2 of the key modulo the number of partitions, like Kafka's Java client. If the
 *              key is null: the partition of the current record modulo the number of partitions;
 *              outside `batch` 0.
 */
typedef struct {
    uint32_t size;
    uint16_t out;   /* index in mr_processor.outputs */
    uint16_t flags; /* MR_OUT_* */
    mr_buf key, value;
    int64_t ts;
    const mr_kv *headers;
    uint32_t nheaders;
    int32_t partition;
} mr_out;

enum {
    MR_WIN_FINAL = 1, /* the window is closed and is not reported again; clear: an early result */
    /* [0.2] A session that was reported early is now part of a longer one: its result is void. */
    MR_WIN_GONE = 2,
};
/* A window whose rows are reported. It contains the times from `start` up to, but not including,
 * `end`, in ms since 1970. A session ends 1 ms after its last record. The end of MR_WIN_ALL is
 * MR_NEVER. */
typedef struct {
    uint32_t size;
    uint16_t store; /* index in mr_processor.stores */
    uint16_t flags; /* MR_WIN_* */
    int64_t start, end;
    mr_buf key; /* [0.2] of a session or a sliding window; otherwise null */
} mr_window;

/* One key of a window, a scan or a migration. It is valid until the callback returns. A row that a
 * scan returned (`next` in mr_host) is valid only until you make another host call for that store.
 * The layout never changes within a major version: 64 bytes. */
typedef struct {
    /* value: of a key-value or timed store; in a window the accumulator, aligned to 8 bytes. Of a
     * count it is null in a window; in a scan it is the count as `get` returns it. */
    mr_buf key, value;
    int64_t num;           /* the count, sum, minimum or maximum */
    int64_t win_start;     /* start of the window; the value's time in a timed store; otherwise 0 */
    const mr_extra *extra; /* always NULL */
    uint64_t rsv;
} mr_row;

/*
 * Rows of a window, at most 256 in one call. Read them with mr_next_row; `next` and `n` work as in
 * mr_batch. If the window is declared with `top`, these are the keys with the `top` greatest
 * numbers, the greatest first; keys with equal numbers are in the order of their bytes. Otherwise
 * these are all keys, in the order of their bytes. The host may commit between two calls for the
 * same window.
 *
 * A key whose count is 0 (MR_STORE_WINDOW_COUNT) has no row, except in sessions, sliding windows,
 * and windows with early results and without `top`. For a row with the sum 0, use MR_STORE_WINDOW.
 */
/* `flags` of mr_rows. MR_ROWS_FIRST: the call has the first rows of the window. MR_ROWS_LAST: the
 * call has the last rows of the window. If the host skips these rows because they crash the
 * process, the call has the flag, but mr_next_row returns no row. */
enum { MR_ROWS_FIRST = 1, MR_ROWS_LAST = 2 };
typedef struct {
    uint32_t size;
    uint32_t n;
    volatile uint32_t next;
    uint32_t flags;
    const mr_row *rows;
    uint64_t first; /* how many rows of this window came in earlier calls */
} mr_rows;

/* [0.2] `flags` of mr_range, for a timed store: scan the values of the key `lo` whose time t is
 * from <= t < to, oldest first. */
enum { MR_RANGE_TIME = 1 };
/* The keys that a scan returns: all keys k with lo <= k < hi, in the order of their bytes. If lo or
 * hi is null, there is no bound on that side. */
typedef struct {
    uint32_t size;
    uint16_t store, flags; /* flags: MR_RANGE_TIME or 0 */
    mr_buf lo, hi;
    int64_t from, to; /* [0.2] for MR_RANGE_TIME */
} mr_range;

/* [0.2] A timer calls the callback `timer` once, when a clock reaches `at`. Timers are durable,
 * like stores. Clock, key and tag name the timer: setting it again moves it. */
enum {
    MR_CLOCK_EVENT = 0, /* the watermark, minus mr_processor.timer_grace_ms */
    MR_CLOCK_WALL = 1,  /* the wall-clock time, now_ms */
};
#define MR_NEVER INT64_MAX
typedef struct {
    uint32_t size;
    uint16_t clock; /* MR_CLOCK_* */
    uint16_t flags; /* always 0 */
    int64_t at;     /* a time in the past: due after the current record. MR_NEVER: cancel */
    int64_t tag;    /* distinguishes several timers of one key */
    mr_buf key;     /* null: a timer of the whole task */
} mr_timer;

/* [0.2] The accumulator that `merge` changes in place. */
typedef struct {
    uint32_t size, rsv;
    char *p;          /* aligned to 8 bytes */
    size_t n;         /* its length, which `merge` may change */
    size_t max;       /* room at p: at least the lengths of both accumulators together */
    const void *data; /* mr_store_decl.data */
} mr_acc;

/* ---- what the host offers -------------------------------------------------------------------- */

typedef struct mr_host mr_host;

/* One instance of a processor. With MR_P_ONE_TASK it reads all partitions of the inputs; otherwise
 * instance i reads partition i of each input. The host has more data after these members, so do not
 * copy the struct. `self` is yours. Before `create` it is mr_processor.data. */
typedef struct {
    const mr_host *h;
    void *self;
} mr_task;

typedef struct mr_iter mr_iter;

struct mr_host {
    uint32_t size, minor; /* size and minor version of the host's mr_host; see MR_HAS */
    const char *product;  /* for example "millrace 0.1.0" */

    /* Returns an optional interface by its name, or NULL. [0.3] millrace/formats.h has one, for
     * JSON, Avro and Protobuf. */
    const void *(*ext)(mr_task *, const char *id);

    /* EFFECT. Writes a record to an output. Call it as often as you like. Returns 0, MR_EINVAL
     * (there is no such output or partition) or MR_ELIMIT. */
    int (*emit)(mr_task *, const mr_out *);

    /* Sets the time of the current record to `ts`, in ms since 1970. Use it if the time is part of
     * the record's content. Only for inputs declared with MR_IN_EVENT_TIME: their watermark follows
     * this time, not the record's timestamp in the log. Call it once for each record, before every
     * call that uses the current time. Returns 0 or MR_EINVAL (sticky). */
    int (*event_time)(mr_task *, int64_t ts);

    /* Returns the value of a key in a key-value or counting store, including all effects so far; p
     * is NULL if the key does not exist. A count is 8 bytes, big-endian. [0.2] In a timed store:
     * the newest value whose time is not after the current time. The result is valid until the next
     * effect on that store, or until the callback returns; that of a table only until mr_next. */
    mr_buf (*get)(mr_task *, uint16_t store, mr_buf key);

    /* EFFECT. Sets the value of a key in a key-value store; if val.p is NULL, deletes the key.
     * [0.2] In a timed store: adds a value at the current time; null means that the key has no
     * value from then on. `key` and `val` may point to memory that `get` returned. Returns 0,
     * MR_EINVAL or MR_ELIMIT. */
    int (*put)(mr_task *, uint16_t store, mr_buf key, mr_buf val);

    /* EFFECT. Adds `delta` to the count of a key in a counting store (a missing key counts as 0)
     * and returns the new count, which may be negative. The result does not show whether the call
     * failed, but failures are sticky. */
    int64_t (*add)(mr_task *, uint16_t store, mr_buf key, int64_t delta);

    /* Begins a scan of a store without windows. Returns NULL, with a sticky error, if there is no
     * such store (MR_EINVAL) or if the current record has opened 16 scans (MR_ELIMIT). The first
     * scan of a store by key sorts all its keys; later scans, and those with MR_RANGE_TIME, are
     * cheap. */
    mr_iter *(*scan)(mr_task *, const mr_range *);
    /* Returns 1 and the next row, or 0 at the end and for a NULL scan. The scan is closed at its
     * end, by `close`, or when the callback returns. [0.3] You may change the store during a scan:
     * `next` returns the first row of the range after the one that it returned last, in the store
     * as it is now. So changes ahead of the scan show, and those at or behind it don't. A loop that
     * always adds a row ahead never ends; with MR_RANGE_TIME, a new value comes after all others of
     * its time. (Before 0.3, an effect on the store ended its scans.) */
    int (*next)(mr_task *, mr_iter *, mr_row *);

    /* EFFECT. Adds `delta` to the count of `key` in every window of the store that contains the
     * time of the current record and has not ended for its partition (see mr_win_decl). [0.2] In a
     * store of minima or maxima: takes `delta` as a candidate. Only in `batch`. Returns 0; MR_ELATE
     * if there is no such window, or if the record has no time; MR_EINVAL, MR_ELIMIT or MR_ERANGE.
     */
    int (*win_add)(mr_task *, uint16_t store, mr_buf key, int64_t delta);

    /* Returns the watermark in ms. INT64_MIN until this time is known. */
    int64_t (*watermark)(mr_task *);
    /* Returns the wall-clock time in ms. This time does not change during a callback. Outputs that
     * depend on it differ when the same input is processed again. */
    int64_t (*now_ms)(mr_task *);

    /* Return the value of a configuration key that the processor declares. conf_int is for MR_INT,
     * MR_BOOL (0 or 1), MR_DURATION (in ms) and MR_SIZE (in bytes); it returns 0 for an unknown
     * key. conf_str is for all types and returns a NUL-terminated text that is valid as long as the
     * task exists; p is NULL for an unknown key. */
    int64_t (*conf_int)(mr_task *, const char *key);
    mr_buf (*conf_str)(mr_task *, const char *key);

    /* Stores the reason for a return value other than MR_OK, and returns that value:
     *     return t->h->fail(t, MR_DEAD, "no such user");
     * Copies at most 200 bytes of `why`. */
    int (*fail)(mr_task *, int verdict, const char *why);
    /* Writes a line to the broker's log. `level` is one of MR_LOG_*. After 64 lines in one write
     * batch, further lines are only counted; the log shows how many there were. */
    void (*log)(mr_task *, int level, const char *text);
    /* Adds n to the counter `metric`, which `millrace process list --json` shows. A task can have
     * 32 counters; further names are ignored. When a write batch is undone, its counts stay. */
    void (*count)(mr_task *, const char *metric, int64_t n);

    /* ---- [0.2] ---- */

    /* Returns the current time. If the current record has none, returns the watermark; if this is
     * not known either, 0. */
    int64_t (*current_time)(mr_task *);
    /* EFFECT. Like win_add, for MR_STORE_WINDOW: merges `acc` into the accumulator of `key`. */
    int (*win_merge)(mr_task *, uint16_t store, mr_buf key, mr_buf acc);
    /* EFFECT. Sets, moves or cancels a timer. Returns 0, MR_EINVAL or MR_ELIMIT. */
    int (*timer_set)(mr_task *, const mr_timer *);
    /* Closes a scan before its end. Accepts NULL. */
    void (*close)(mr_task *, mr_iter *);

    /* ---- [0.3] ---- */

    /* These let one record have any number of effects, in little memory. Without them, its effects
     * stay in memory until the callback returns. In `batch`:
     *
     *     mr_buf from = t->h->cursor(t);
     *     for (each item from `from` on) {
     *         if (t->h->is_full(t))
     *             return t->h->again(t, key of the item);
     *         mr_emit(...);
     *     }
     *
     * is_full returns whether it is time to commit; 0 for a record of more than 128 KiB. `again`
     * copies `cursor` (at most 128 KiB) and returns the value for `batch` to return at once:
     * MR_AGAIN. The host commits the effects and the cursor, and passes the record again, also
     * after a crash. No other record, window or timer comes in between. `cursor` then returns the
     * copy; otherwise p is NULL. MR_DROP, MR_DEAD and failures undo only the effects since the last
     * MR_AGAIN. */
    int (*is_full)(mr_task *);
    int (*again)(mr_task *, mr_buf cursor);
    mr_buf (*cursor)(mr_task *);
};

enum { MR_LOG_ERROR = 0, MR_LOG_WARNING = 1, MR_LOG_INFO = 2, MR_LOG_DEBUG = 3 };

/* Whether the host has the function `f` of mr_host. Check this before you call a function that is
 * newer than your needs_minor. */
#define MR_HAS(t, f) ((t)->h->size >= offsetof(mr_host, f) + sizeof((t)->h->f))

/* ---- what you declare ------------------------------------------------------------------------ */
/*
 * All declarations are static data; MR_MODULE at the end of this file builds them for you. The host
 * reads them when it loads the file. If they contain a value that it does not know, it refuses the
 * file with a message that names the value. Each list is an array of pointers that ends with NULL;
 * a NULL list is empty. Names of processors, stores, windows and metrics have 1 to 100 characters
 * of [a-zA-Z0-9._-]. Kafka's rules apply to the names of topics.
 */

enum {
    MR_IN_EVENT_TIME = 1, /* `batch` sets the time of each record with event_time */
    /* All inputs with this flag must have the same number of partitions; otherwise
     * the processor is not loaded. */
    MR_IN_COPARTITION = 2,
    /* mr_rec.extra has the headers of each record. A record with more than 2,097,152 headers (64
     * MiB in memory) does not reach `batch`: it is BAD DATA, see above. */
    MR_IN_HEADERS = 4,
    /* [0.2] Of a table: pass each change to `batch`, too. `get` returns the value before the change
     * until the next record is current. */
    MR_IN_CHANGES = 8,
    /* [0.2] Of a table: at the first start, read all records that its topic has before any record
     * of a stream, whatever their time. */
    MR_IN_FIRST = 16,
};
/*
 * [0.2] A table keeps the newest value of each key of its topic in a store (of the kind MR_STORE_KV
 * or MR_STORE_TIMED) that only the host writes. Read it with get and scan. The records of tables
 * and streams are processed in the order of their time, at equal times those of tables first. So a
 * lookup finds the table as it was at the current time, and the same input gives the same results
 * again. For late records use a timed store, which keeps the past for ttl_ms.
 *
 * This also holds if the stream or the table is an internal topic (MR_TOPIC_INTERNAL). A change of
 * the table then waits until the tasks that write the stream have reached its time. A record of the
 * stream waits until those that write the table have passed its time. Neither waits for a task that
 * has had no record for idle.ms. If several tasks write the topic, this is exact only for a table
 * of the kind MR_STORE_TIMED, or of the kind MR_STORE_KV without ttl_ms and MR_IN_CHANGES.
 */
enum {
    MR_IN_STREAM = 0,
    /* [0.2] Task i has the rows of partition i. A stream of the processor must have as many
     * partitions; otherwise the processor is not loaded. */
    MR_IN_TABLE = 1,
    /* [0.2] All tasks share one table with the rows of all partitions. It is read before the first
     * record of a stream. Later changes come as soon as they are committed, but not during a
     * callback. */
    MR_IN_GLOBAL = 2,
};
typedef struct {
    uint32_t size;
    uint16_t role;  /* MR_IN_STREAM, MR_IN_TABLE or MR_IN_GLOBAL */
    uint16_t store; /* of a table: index in mr_processor.stores; otherwise 0 */
    uint32_t flags; /* MR_IN_* */
    uint32_t rsv;
    /* The default topic. The setting `input.<topic>=` in the configuration replaces it. */
    const char *topic;
} mr_in_decl;

enum {
    /* [0.2] If the broker creates the topic, it is compacted: it keeps the newest value of each
     * key, and a null value deletes the key. A record without a key is BAD DATA. */
    MR_TOPIC_COMPACT = 1,
    /* [0.2] A topic between processors of this module: this one writes it, and others declare an
     * input of the same name. Use it to bring all records of a key to one task. Its real name is
     * `<module>-<topic>-repartition`. By default it has as many partitions as the inputs of this
     * processor. Windows of the readers get the same records as if there were no topic between
     * them: records of a slow task are not late. Records are deleted after they were processed. */
    MR_TOPIC_INTERNAL = 2,
};
typedef struct {
    uint32_t size;
    uint32_t flags; /* MR_TOPIC_* */
    /* The default topic. The setting `output.<topic>=` in the configuration replaces it. */
    const char *topic;
    /* Number of partitions if the broker creates the topic; 0: the broker's num.partitions. */
    int32_t partitions;
    int32_t rsv;
} mr_out_decl;

enum {
    MR_STORE_KV = 1,           /* key -> bytes: get, put, scan */
    MR_STORE_COUNT = 2,        /* key -> 64-bit count: get, add, scan */
    MR_STORE_WINDOW = 3,       /* [0.2] (key, window) -> accumulator of your own: win_merge */
    MR_STORE_WINDOW_COUNT = 4, /* (key, window) -> 64-bit count or sum: win_add */
    MR_STORE_TIMED = 5,        /* [0.2] key -> values, each with a time: get, put, scan */
    MR_STORE_WINDOW_MIN = 6,   /* [0.2] (key, window) -> smallest number: win_add */
    MR_STORE_WINDOW_MAX = 7,   /* [0.2] (key, window) -> greatest number: win_add */
};
/* A store keeps state. Each task has its own copy, in memory and, if it is large, on disk. The
 * compacted topic `<processor>-<store>-changelog` makes it durable. The callback `window` reads
 * window stores. */
typedef struct {
    uint32_t size;
    uint16_t kind;
    /* Raise the version when the meaning of the stored bytes changes. The callback `migrate` then
     * converts the rows; without it, the host refuses the state of another version. */
    uint16_t version;
    /* For window stores: index in mr_processor.windows; otherwise 0. */
    uint16_t window;
    uint16_t rsv;
    uint32_t flags; /* always 0 */
    /* [0.2] Time to live of a store without windows; 0: for ever. A key is gone when the current
     * time is ttl_ms after its last change. The watermark counts instead if it is later: that at
     * which a late record came, a window closed, or a timer of the past was set. Such a timer
     * still finds the expired rows that its record has written; whether it finds other expired rows
     * of the same store is not defined. A timed store needs a time to live: each value is gone
     * ttl_ms after its time, in a table ttl_ms after the next value of its key. */
    int64_t ttl_ms;
    const char *name;

    /* [0.2] For MR_STORE_WINDOW: merges `other` (aligned to 8 bytes) into `acc`. Returns MR_OK or
     * MR_FATAL. The host merges in any order and on any thread, so use nothing but the arguments.
     * The first accumulator of a key is stored as it was passed to win_merge. */
    int (*merge)(mr_acc *acc, mr_buf other) MR_CB;
    const void *data; /* [0.2] yours, for `merge` */
} mr_store_decl;

enum {
    MR_WIN_TUMBLE = 1,  /* one window after the other, each size_ms long */
    MR_WIN_HOP = 2,     /* size_ms long; a window starts every step_ms */
    MR_WIN_SESSION = 3, /* [0.2] for each key: records that are at most size_ms apart */
    /* [0.2] For each record: the records of its key in the size_ms up to and including its time. */
    MR_WIN_SLIDE = 4,
    MR_WIN_ALL = 5, /* [0.2] one window for all time. It closes at the end of a bounded run. */
};
enum {
    MR_EMIT_FINAL = 0,   /* report a window when it closes */
    MR_EMIT_CHANGES = 1, /* [0.2] and, before each commit, the keys that have changed */
    MR_EMIT_EVERY = 2,   /* [0.2] and when the watermark passes a multiple of every_ms */
};
/*
 * Windows start at offset_ms plus multiples of step_ms since 1970. A window ends for a partition
 * when a record of this partition has the time end + grace_ms or later: then later records of the
 * partition don't count in it. The window closes, and `window` gets its rows, when the task's
 * watermark reaches end + grace_ms; a session closes size_ms later. An early result has the keys
 * that have changed since the last one, or the whole list if `top` is set. These keys in the
 * configuration replace the declared values: window.<name>.size.ms, .step.ms, .offset.ms,
 * .grace.ms, .emit, .every.ms and .top.
 *
 * If all windows have MR_EMIT_CHANGES and there is no callback `timer`, silence makes no record
 * late: only records advance the time, and windows stay open for a silent partition until the
 * others are 7 days ahead or the state gets large. MR_WIN_FINAL comes only then. To get it sooner,
 * set idle.ms and idle.advance.
 */
typedef struct {
    uint32_t size;
    uint16_t kind;   /* MR_WIN_* */
    uint16_t emit;   /* MR_EMIT_* */
    int64_t size_ms; /* 1 ms to 400 days; session: the gap that ends it; MR_WIN_ALL: 0 */
    /* MR_WIN_HOP: 1 to size_ms; a window has at most 65,000 steps. MR_WIN_TUMBLE: 0 or size_ms.
     * Other kinds: 0. */
    int64_t step_ms;
    int64_t grace_ms; /* how late a record may be; 0 to 400 days */
    int64_t every_ms; /* for MR_EMIT_EVERY: 1 ms to 400 days; otherwise 0 */
    /* Report only the `top` greatest numbers (at most 100,000); 0: all keys. Accumulators have no
     * order, and sessions and sliding windows have one key: for these always 0. */
    int64_t top;
    const char *name;
    /* [0.3] Moves the bounds of tumbling and hopping windows by up to 400 days in either direction:
     * with -8 hours, days begin at midnight of UTC+8. Other kinds: 0. */
    int64_t offset_ms;
} mr_win_decl;

enum { MR_STR = 1, MR_INT = 2, MR_BOOL = 3, MR_DURATION = 5, MR_SIZE = 6, MR_FORMAT = 7 };
/* The text of an MR_DURATION is, for example, 250 (ms), 250ms, 10s, 5m, 2h or 1d; conf_int
 * returns it in ms. The text of an MR_SIZE is, for example, 65536, 64k, 16m or 1g;
 * conf_int returns it in bytes. [0.3] For MR_FORMAT, see millrace/formats.h. */
typedef struct {
    uint32_t size;
    uint16_t type;
    uint16_t flags; /* always 0 */
    const char *key;
    const char *dflt; /* default value as text; NULL: the key must be set */
    const char *help;
} mr_conf_decl;

enum {
    /* One task reads all partitions, so its state covers the whole input. Without this flag, task i
     * reads partition i of each input and has its own state. */
    MR_P_ONE_TASK = 1,
    MR_P_DEAD = 2, /* [0.2] the default of `on.error` is dead */
    MR_P_DROP = 4, /* [0.2] the default of `on.error` is drop */
};

typedef struct {
    uint32_t size;
    uint32_t flags; /* MR_P_* */
    const char *name, *version, *help;
    const mr_in_decl *const *inputs;    /* 1 to 64 inputs */
    const mr_out_decl *const *outputs;  /* up to 64 outputs */
    const mr_store_decl *const *stores; /* up to 16 */
    const mr_win_decl *const *windows;  /* up to 16 */
    const mr_conf_decl *const *conf;    /* up to 64 */

    /* Sets task->self. May read the configuration, but must not call effects. Returns MR_OK,
     * MR_FATAL or MR_RETRY. May be NULL. */
    int (*create)(mr_task *) MR_CB;
    /* Frees task->self. Also called if `create` has failed. The only host function that it may
     * call is `log`. May be NULL. */
    void (*destroy)(mr_task *) MR_CB;
    /* Processes records. Returns MR_OK, MR_DROP, MR_DEAD, MR_RETRY or MR_FATAL. */
    int (*batch)(mr_task *, mr_batch *) MR_CB;
    /* Receives the rows of a window, in one or more calls. May be NULL if there is no window
     * store. */
    int (*window)(mr_task *, const mr_window *, mr_rows *) MR_CB;

    /* ---- [0.2] All of these may be NULL. ---- */

    void *data; /* yours: the first value of task->self, for callbacks of several processors */
    /* A timer is due. It no longer exists, unless this call sets it again. */
    int (*timer)(mr_task *, const mr_timer *) MR_CB;
    /* Called at the end of a bounded run (`millrace process run --until-end`): all records are
     * processed, all windows are closed, and all event timers were called. A timer that is set here
     * is called only if its time is not after the watermark. */
    int (*end)(mr_task *) MR_CB;
    /* Converts rows of a store whose `version` was raised; `old` is its former declaration. Write
     * the new rows with put, add, win_add or win_merge, to this store only. They replace the old
     * content when all rows are converted. A row of a session becomes a session with the same first
     * and last record. Sliding windows have a row for the records of each key and time, which is
     * win_start. */
    int (*migrate)(mr_task *, uint16_t store, const mr_store_decl *old, mr_rows *) MR_CB;

    /* [0.3] The allowance for disorder of event timers, 0 to 400 days. A timer is due when the
     * watermark reaches at + timer_grace_ms, so a record that is out of order by at most so much
     * can still move or cancel it. Rows with a time to live are kept as much longer. The current
     * time of the timer is still `at`. The setting timer.grace.ms replaces the value. */
    int64_t timer_grace_ms;
} mr_processor;

typedef struct {
    uint32_t magic, size;  /* MR_MAGIC, sizeof(mr_module) */
    uint16_t major, minor; /* MR_ABI_MAJOR, MR_ABI_MINOR: the version of this header */
    /* The lowest minor version of the host that the module works with. MR_MODULE sets it to the
     * version of this header. */
    uint16_t needs_minor;
    uint16_t rsv;
    const char *name, *version, *license;
    const mr_processor *const *processors; /* 1 to 64 */
    /* Names of the interfaces (see mr_host.ext) without which the
     * module cannot run. May be NULL. */
    const char *const *needs_ext;
} mr_module;

#if defined(__GNUC__)
__attribute__((visibility("default")))
#endif
/* Returns the module. This is the only exported symbol. The host calls it one or more times, before
 * anything else. It must have no side effects, and the data that it returns must stay valid as long
 * as the library is loaded. */
const mr_module *
mr_module_v0(void) MR_CB;

MR_ASSERT(sizeof(void *) == 8, "64-bit machines only");
MR_ASSERT(sizeof(mr_buf) == 16 && sizeof(mr_rec) == 64 && sizeof(mr_row) == 64, "layout");
MR_ASSERT(sizeof(mr_out) == 64 && offsetof(mr_rec, flags) == 62, "layout");
MR_ASSERT(offsetof(mr_batch, recs) == 16 && offsetof(mr_host, emit) == 24, "layout");
/* The members of version 0.2 begin where the structs of version 0.1 end. */
MR_ASSERT(offsetof(mr_range, from) == 40 && offsetof(mr_store_decl, merge) == 32, "layout of 0.1");
MR_ASSERT(offsetof(mr_processor, data) == 104, "layout of 0.1");
MR_ASSERT(offsetof(mr_host, current_time) == 144, "layout of 0.1");

/* ---- shorthands: inline, no part of the interface -------------------------------------------- */

/* Returns the next record, or NULL at the end of the batch. */
static inline const mr_rec *mr_next(mr_batch *b)
{
    uint32_t i = b->next;
    if (i >= b->n)
        return NULL;
    b->next = i + 1;
    return &b->recs[i];
}
static inline const mr_row *mr_next_row(mr_rows *b)
{
    uint32_t i = b->next;
    if (i >= b->n)
        return NULL;
    b->next = i + 1;
    return &b->rows[i];
}
static inline mr_buf mr_bytes(const void *p, size_t n)
{
    mr_buf b;
    b.p = (const char *)p;
    b.n = n;
    return b;
}
/* Copies a stored struct to *to. Returns 0 if `from` is null. If the struct has got more members
 * since it was stored, these keep the values that they have in *to. */
static inline int mr_load(mr_buf from, void *to, size_t n)
{
    for (size_t i = 0; i < n && i < from.n; i++)
        ((char *)to)[i] = from.p[i];
    return from.p != NULL;
}
static inline int mr_emit(mr_task *t, uint16_t out, mr_buf key, mr_buf value)
{
    mr_out o = { sizeof(mr_out), out, 0, key, value, 0, NULL, 0, 0 };
    return t->h->emit(t, &o);
}
/* Writes the current record unchanged, with its headers. */
static inline int mr_forward(mr_task *t, uint16_t out, const mr_rec *r)
{
    mr_out o = { sizeof(mr_out), out, MR_OUT_COPY_HEADERS, r->key, r->value, 0, NULL, 0, 0 };
    return t->h->emit(t, &o);
}
static inline mr_buf mr_get(mr_task *t, uint16_t store, mr_buf key)
{
    return t->h->get(t, store, key);
}
static inline int mr_put(mr_task *t, uint16_t store, mr_buf key, mr_buf val)
{
    return t->h->put(t, store, key, val);
}
static inline int64_t mr_add(mr_task *t, uint16_t store, mr_buf key, int64_t delta)
{
    return t->h->add(t, store, key, delta);
}
static inline int mr_win_add(mr_task *t, uint16_t store, mr_buf key, int64_t delta)
{
    return t->h->win_add(t, store, key, delta);
}
static inline int mr_win_merge(mr_task *t, uint16_t store, mr_buf key, mr_buf acc)
{
    return t->h->win_merge(t, store, key, acc);
}
/* Sets an event timer. `at` MR_NEVER cancels it. */
static inline int mr_timer_at(mr_task *t, mr_buf key, int64_t tag, int64_t at)
{
    mr_timer timer = { sizeof(mr_timer), MR_CLOCK_EVENT, 0, at, tag, key };
    return t->h->timer_set(t, &timer);
}
/* Scans the values of a key in a timed store whose time is at most `within` from `time`. To join
 * two streams, keep each of them in such a store, with ttl_ms = 2 * within + 2. */
static inline mr_iter *mr_near(mr_task *t, uint16_t store, mr_buf key, int64_t time, int64_t within)
{
    mr_range r = { sizeof(mr_range), store, MR_RANGE_TIME, key, { NULL, 0 }, time - within,
        time + within + 1 };
    return t->h->scan(t, &r);
}

/* ---- declarations in one line each ----------------------------------------------------------- */
/*
 * MR_MODULE(name, version, license) { ... } defines mr_module_v0. Its block describes the
 * processors of module m: mr_new adds a processor. mr_input, mr_output, mr_store, mr_win and
 * mr_conf declare its parts. Their arguments are the index that the callbacks use, the role, flags,
 * kind or type, and the name. If an index is missing or used twice, the host refuses the module.
 * They return the declaration, so that you can set its other members:
 *     mr_store(p, SEEN, MR_STORE_KV, "seen")->ttl_ms = 600000;
 */
#define MR_LIST(type, one, max)                                                                    \
    type one[(max) + 1];                                                                           \
    const type *one##s[(max) + 2]
typedef struct {
    mr_processor p; /* must be the first member */
    MR_LIST(mr_in_decl, input, 64);
    MR_LIST(mr_out_decl, output, 64);
    MR_LIST(mr_store_decl, store, 16);
    MR_LIST(mr_win_decl, win, 16);
    MR_LIST(mr_conf_decl, conf, 64);
} mr_build_one;
typedef struct {
    mr_module module;
    mr_build_one one[9]; /* at most 8 processors; the host refuses a ninth one */
    const mr_processor *list[10];
} mr_build;

/* clang-format off */
#define MR_BUILD(type, one, max, kind_type, kind, name)                                            \
    static inline type *mr_##one(mr_processor *p, unsigned i, kind_type k, const char *text)       \
    {                                                                                              \
        mr_build_one *b = (mr_build_one *)(void *)p;                                               \
        i = i < (max) ? i : (max);                                                                 \
        for (unsigned j = 0; j <= i; j++) {                                                        \
            b->one##s[j] = &b->one[j];                                                             \
            b->one[j].size = sizeof(type);                                                         \
        }                                                                                          \
        b->one[i].kind = k;                                                                        \
        b->one[i].name = b->one[i].name ? "" : text;                                               \
        return &b->one[i];                                                                         \
    }
MR_BUILD(mr_in_decl, input, 64, uint16_t, role, topic)
MR_BUILD(mr_out_decl, output, 64, uint32_t, flags, topic)
MR_BUILD(mr_store_decl, store, 16, uint16_t, kind, name)
MR_BUILD(mr_win_decl, win, 16, uint16_t, kind, name)
MR_BUILD(mr_conf_decl, conf, 64, uint16_t, type, key)

static inline mr_processor *mr_new(
    mr_build *m, const char *name, const char *help, int (*batch)(mr_task *, mr_batch *) MR_CB)
{
    unsigned i = 0;
    while (i < 8 && m->list[i])
        i++;
    mr_build_one *b = &m->one[i];
    b->p.size = sizeof(mr_processor);
    b->p.name = i < 8 ? name : "";
    b->p.version = m->module.version;
    b->p.help = help;
    b->p.inputs = b->inputs;
    b->p.outputs = b->outputs;
    b->p.stores = b->stores;
    b->p.windows = b->wins;
    b->p.conf = b->confs;
    b->p.batch = batch;
    m->list[i] = &b->p;
    return &b->p;
}

#define MR_MODULE(name, version, license)                                                          \
    static void mr_describe(mr_build *m);                                                          \
    const mr_module *mr_module_v0(void) MR_CB                                                      \
    {                                                                                              \
        static mr_build b;                                                                         \
        const mr_module m = { MR_MAGIC, sizeof(mr_module), MR_ABI_MAJOR, MR_ABI_MINOR,             \
            MR_ABI_MINOR, 0, name, version, license, b.list, NULL };                               \
        if (!b.module.magic) {                                                                     \
            b.module = m;                                                                          \
            mr_describe(&b);                                                                       \
        }                                                                                          \
        return &b.module;                                                                          \
    }                                                                                              \
    static void mr_describe(mr_build *m)
/* clang-format on */

#ifdef __cplusplus
} /* extern "C" */
#endif
#endif

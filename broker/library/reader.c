/* The functions of a reader that the program calls. See reader.h. */
#include "broker/library/reader.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/process.h"

enum { RECORDS_DEFAULT = 500, BYTES_DEFAULT = 1 << 20, BYTES_MIN = 1024 };

/* ---- calls ----------------------------------------------------------------------------------- */

static void run_read(struct call *base)
{
    struct read_call *call = container_of(base, struct read_call, call);
    millrace_reader *reader = call->reader;
    eventfd_t ignored;
    if (base->broker->server.stopping) {
        library_finish(base, library_stopped(base->broker, base->error));
        return;
    }
    if (reader->go_back)
        reader_seek(reader);
    (void)eventfd_read(reader->fd, &ignored); /* EAGAIN: it was not readable */
    reader_add_parts(reader);
    reader->waiting = call;
    reader_fill(reader);
}

static void give_up_read(struct call *base, int code)
{
    struct read_call *call = container_of(base, struct read_call, call);
    call->reader->waiting = NULL;
    library_finish(
        base, code == MILLRACE_ETIME ? code : library_stopped(base->broker, base->error));
}

struct decoding {
    millrace_reader *reader;
    millrace_error *error;
    int count;
    bool release; /* free the records of the last millrace_read first */
};

static void run_decode(void *context)
{
    struct decoding *decoding = context;
    millrace_reader *reader = decoding->reader;
    (void)scope_use_heap(NULL); /* the reader can be used after the broker has failed */
    if (decoding->release)
        reader_release(reader);
    if (!decoding->release || !(reader->broker->server.manual || reader->go_back))
        decoding->count = reader_decode(reader, decoding->error);
}

/* Decode records. If memory runs out, the broker fails. */
static int decode(millrace_reader *reader, bool release, millrace_error *error)
{
    struct decoding decoding = { reader, error, 0, release };
    if (scope_call_in(&reader->broker->scope, run_decode, &decoding))
        return decoding.count;
    return library_error(
        error, MILLRACE_EFAILED, "the broker has failed: %s", reader->broker->scope.text);
}

int millrace_read(
    millrace_reader *reader, const mr_rec **ret, int64_t timeout_ms, millrace_error *error)
{
    *ret = reader->records;
    int count = decode(reader, true, error);
    while (count == 0) {
        struct read_call call = {
            .call = { .run = run_read, .give_up = give_up_read, .error = error },
            .reader = reader,
            .at_once = timeout_ms == 0
        };
        int code = library_call(reader->broker, &call.call, timeout_ms);
        if (code == MILLRACE_ETIME) /* with clock=manual, earlier chunks can have more records */
            return reader->broker->server.manual ? decode(reader, false, error) : 0;
        if (code)
            return code;
        count = decode(reader, false, error);
    }
    return count;
}

int millrace_reader_fd(const millrace_reader *reader)
{
    return reader->fd;
}

/* ---- open and close -------------------------------------------------------------------------- */

static void run_open(struct call *base)
{
    struct read_call *call = container_of(base, struct read_call, call);
    millrace_reader *reader = call->reader;
    if (base->broker->server.stopping) {
        library_finish(base, library_stopped(base->broker, base->error));
        return;
    }
    list_append(&base->broker->readers, &reader->link);
    reader_add_parts(reader);
    reader->opened = true;
    if (reader->group) {
        reader->hold = (struct offset_hold){
            .group = reader->group, .topics = reader->topics, .topic_count = reader->topic_count
        };
        offset_expiry_hold(base->broker->server.broker->offset_expiry, &reader->hold);
    }
    library_finish(base, 0);
}

static void run_close(struct call *base)
{
    millrace_reader *reader = container_of(base, struct read_call, call)->reader;
    if (reader->group && !base->broker->server.stopping)
        offset_expiry_release(base->broker->server.broker->offset_expiry, &reader->hold);
    reader_detach(reader);
    library_finish(base, 0);
}

static void free_reader(millrace_reader *reader)
{
    for (size_t i = 0; i < reader->part_count; i++) {
        struct part *part = reader->parts[i];
        input_reader_release(&part->records, true);
        input_reader_done(&part->records);
        buffer_unref(part->arrived);
        mem_free(part);
    }
    for (size_t i = 0; i < reader->topic_count; i++)
        mem_free(reader->topics[i]);
    mem_free(reader->topics);
    mem_free(reader->parts);
    mem_free(reader->group);
    mem_free(reader->records);
    arena_done(&reader->extras);
    compressor_done(&reader->compressor);
    if (reader->fd >= 0)
        (void)close(reader->fd);
    library_unref(reader->broker);
    mem_free(reader);
}

static int no_memory(millrace_error *error)
{
    return library_system_error(error, -ENOMEM, "can't open the reader");
}

/* Apply one "key=value" of a consumer's configuration. */
static int configure(millrace_reader *reader, const char *line, millrace_error *error)
{
    const char *equals = strchr(line, '=');
    const char *value = equals ? equals + 1 : "";
    size_t len = equals ? (size_t)(equals - line) : strlen(line);
    struct bytes key = bytes_of(line, len);
    char *end = NULL;
    long long number = strtoll(value, &end, 10);
    bool is_number = *value && !*end && number > 0 && number <= INT32_MAX;
    if (bytes_equal_text(key, "group.id") && *value) {
        mem_free(reader->group);
        reader->group = mem_try_strdup(value);
        if (!reader->group)
            return no_memory(error);
    } else if (bytes_equal_text(key, "auto.offset.reset") &&
               (strcmp(value, "earliest") == 0 || strcmp(value, "latest") == 0)) {
        reader->latest = *value == 'l';
    } else if (bytes_equal_text(key, "isolation.level") &&
               (strcmp(value, "read_committed") == 0 || strcmp(value, "read_uncommitted") == 0)) {
        reader->uncommitted = value[5] == 'u';
    } else if (bytes_equal_text(key, "max.poll.records") && is_number) {
        reader->records_max = (size_t)number;
    } else if (bytes_equal_text(key, "fetch.max.bytes") && is_number) {
        reader->bytes_max = number < BYTES_MIN ? BYTES_MIN : (size_t)number;
    } else {
        return library_error(error, MILLRACE_EARGS,
            "'%s': unknown key, or a value that the key does not have", line);
    }
    return 0;
}

static int fill_reader(millrace_reader *reader, const char *const *topics,
    const char *const *config, millrace_error *error)
{
    int code = 0;
    size_t count = 0;
    while (topics && topics[count])
        count++;
    if (!count || count > UINT16_MAX)
        return library_error(error, MILLRACE_EARGS, "a reader needs 1 to %d topics", UINT16_MAX);
    reader->topics = mem_try_alloc(count * sizeof(*reader->topics));
    for (size_t i = 0; reader->topics && i < count; i++) {
        char *name = mem_try_strdup(topics[i]);
        if (!name)
            break;
        reader->topics[reader->topic_count++] = name;
    }
    if (reader->topic_count < count)
        return no_memory(error);
    for (size_t i = 0; code == 0 && config && config[i]; i++)
        code = configure(reader, config[i], error);
    if (code)
        return code;
    reader->records = mem_try_alloc(reader->records_max * sizeof(*reader->records));
    if (!reader->records)
        return no_memory(error);
    process_reserve_standard_files();
    reader->fd = eventfd(1, EFD_CLOEXEC | EFD_NONBLOCK);
    return reader->fd < 0 ? library_system_error(error, -errno, "eventfd") : 0;
}

int millrace_reader_open(millrace_reader **ret, millrace_broker *broker, const char *const *topics,
    const char *const *config, millrace_error *error)
{
    millrace_reader *reader = mem_try_alloc(sizeof(*reader));
    *ret = NULL;
    if (!reader)
        return no_memory(error);
    *reader = (millrace_reader){ .broker = broker };
    reader->fd = -1;
    reader->records_max = RECORDS_DEFAULT;
    reader->bytes_max = BYTES_DEFAULT;
    list_init(&reader->link);
    list_init(&reader->hold.link);
    arena_init(&reader->extras, SIZE_MAX);
    compressor_init(&reader->compressor);
    atomic_fetch_add(&broker->references, 1);
    struct read_call call = { .call = { .run = run_open, .error = error }, .reader = reader };
    int code = fill_reader(reader, topics, config, error);
    if (!code)
        code = library_call(broker, &call.call, -1);
    if (code)
        free_reader(reader);
    else
        *ret = reader;
    return code;
}

void millrace_reader_close(millrace_reader *reader)
{
    if (!reader)
        return;
    struct read_call call = { .call = { .run = run_close }, .reader = reader };
    (void)library_call(reader->broker, &call.call, -1); /* fails if it was detached already */
    free_reader(reader);
}

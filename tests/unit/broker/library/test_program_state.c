/* Tests the library in programs that have changed their process. Each test has a process. */
#include <errno.h>
#include <fcntl.h>
#include <fenv.h>
#include <linux/capability.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "tests/unit/broker/library/library_test.h"

static void send_and_read(millrace_broker *broker, const char *topic)
{
    millrace_reader *reader = reader_of(broker, LIST(topic), NULL);
    put(broker, topic, "k", "value");
    expect(reader, -1, "value");
    millrace_reader_close(reader);
}

/* ---- standard descriptors -------------------------------------------------------------------- */

static void close_standard_files(void)
{
    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        (void)close(fd);
}

static void expect_no_standard_files(void)
{
    uint64_t data = 1; /* an eventfd takes these 8 bytes, too */
    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        cr_assert(write(fd, &data, sizeof(data)) < 0 && errno == EBADF, "descriptor %d", fd);
        cr_assert(read(fd, &data, sizeof(data)) < 0 && errno == EBADF, "descriptor %d", fd);
    }
}

TEST(program_state, no_file_takes_the_place_of_closed_standard_descriptors)
{
    static char large[2 << 20]; /* it gets a file of its own */
    static const char program[] = "processors.program=" PLUGINS "/../../../../millrace";
    char log_dirs[] = "log.dirs=/tmp/millrace-standard-XXXXXX";
    const char *directory = mkdtemp(strchr(log_dirs, '/'));
    int saved = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 3);
    cr_assert(directory && saved >= 0);
    close_standard_files();
    millrace_broker *broker =
        open_with(LIST(log_dirs, "listeners=PLAINTEXT://127.0.0.1:0", "message.max.bytes=3000000",
                      "log.segment.bytes=1048576", program),
            NULL);
    expect_no_standard_files();
    close_standard_files();
    millrace_reader *reader = reader_of(broker, LIST("quiet"), NULL);
    expect_no_standard_files();
    close_standard_files();
    ask(broker, "POST /v1/processors",
        "{\"file\": \"" PLUGINS "/../../../../processors/hashtags.so\"}");
    expect_no_standard_files();
    close_standard_files();
    for (int i = 0; i < 16; i++) {
        cr_assert_eq(millrace_send(broker, "large", TEXT("k"), TEXT(large), NULL), 0);
        expect_no_standard_files();
    }
    send_and_read(broker, "small");
    millrace_reader_close(reader);
    cr_assert_eq(millrace_close(broker, NULL), 0);
    cr_assert_eq(dup2(saved, STDERR_FILENO), STDERR_FILENO);
    char *remove = mem_printf("rm -r %s", directory);
    cr_assert_eq(system(remove), 0);
    mem_free(remove);
}

/* ---- locked memory --------------------------------------------------------------------------- */

/* Open a broker and use it. Returns false after an error, which must name locked memory. */
static bool works_with_locked_memory(void)
{
    millrace_options options = { .size = sizeof(options), .config = in_memory };
    millrace_error error;
    millrace_broker *broker;
    int code = millrace_open(&broker, &options, &error);
    if (!code)
        code = millrace_send(broker, "posts", TEXT("k"), TEXT("value"), &error);
    if (!code)
        code = millrace_close(broker, &error);
    else
        (void)millrace_close(broker, NULL);
    cr_assert_eq(munlockall(), 0);
    cr_assert(!code || strstr(error.text, "RLIMIT_MEMLOCK"), "%s", error.text);
    return !code;
}

/* Call mlockall. Returns false if the process has more memory than it may lock. */
static bool lock_memory(int flags)
{
    bool locked = mlockall(flags) == 0;
    cr_assert(locked || (errno == ENOMEM && flags & MCL_CURRENT), "%s", strerror(errno));
    return locked;
}

TEST(program_state, works_after_mlockall)
{
    static const int flags[] = { MCL_CURRENT, MCL_FUTURE, MCL_CURRENT | MCL_FUTURE };
    for (size_t i = 0; i < 2 * ARRAY_COUNT(flags); i++) {
        int chosen = flags[i / 2] | (i % 2 ? MCL_ONFAULT : 0);
        millrace_broker *opened_before = open_with(in_memory, NULL);
        if (lock_memory(chosen | MCL_CURRENT))
            send_and_read(opened_before, "posts");
        cr_assert_eq(millrace_close(opened_before, NULL), 0);
        cr_assert_eq(munlockall(), 0);
        if (lock_memory(chosen))
            (void)works_with_locked_memory();
    }
}

TEST(program_state, errors_name_the_limit_of_locked_memory)
{
    struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
    struct __user_cap_data_struct rights[_LINUX_CAPABILITY_U32S_3];
    struct rlimit limit;
    int refused = 0;
    cr_assert_eq(syscall(SYS_capget, &header, rights), 0);
    rights[0].effective &= ~(1U << CAP_IPC_LOCK); /* with it, the limit has no effect */
    cr_assert_eq(syscall(SYS_capset, &header, rights), 0);
    cr_assert_eq(getrlimit(RLIMIT_MEMLOCK, &limit), 0);
    for (limit.rlim_cur = 64 << 10; limit.rlim_cur <= limit.rlim_max && limit.rlim_cur <= 64 << 20;
         limit.rlim_cur *= 2) {
        cr_assert_eq(setrlimit(RLIMIT_MEMLOCK, &limit), 0);
        cr_assert(lock_memory(MCL_FUTURE));
        refused += !works_with_locked_memory();
    }
    bool is_ignored = mlockall(0) == 0; /* by a sanitizer; the kernel refuses these flags */
    cr_assert(refused || is_ignored);
}

/* ---- threads --------------------------------------------------------------------------------- */

TEST(program_state, sql_ignores_the_rounding_mode_of_the_program)
{
    char *answer;
    cr_assert_eq(fesetround(FE_DOWNWARD), 0);
    millrace_broker *broker = open_with(in_memory, NULL);
    cr_assert_eq(
        millrace_ask(broker, "POST /v1/sql", "{\"sql\": \"SELECT 1e-1 + 2e-1\"}", &answer, NULL),
        0);
    cr_assert(strstr(answer, "[[0.30000000000000004]]"), "%s", answer);
    cr_assert_eq(fegetround(), FE_DOWNWARD);
    millrace_free(answer);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

static void *read_while_cancelled(void *reader)
{
    const mr_rec *records;
    (void)pthread_cancel(pthread_self());
    return millrace_read(reader, &records, -1, NULL) == 1 ? reader : NULL;
}

TEST(program_state, a_cancelled_thread_finishes_its_call)
{
    millrace_broker *broker = open_with(in_memory, NULL);
    millrace_reader *reader = reader_of(broker, posts, NULL);
    pthread_t thread;
    void *result;
    cr_assert_eq(pthread_create(&thread, NULL, read_while_cancelled, reader), 0);
    put(broker, "posts", "k", "value");
    cr_assert_eq(pthread_join(thread, &result), 0);
    cr_assert_eq(result, reader);
    millrace_reader_close(reader);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

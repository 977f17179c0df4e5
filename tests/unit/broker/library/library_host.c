/*
 * Opens and closes brokers, and compares the process before and after. HOST_ROUNDS=1000 is the long
 * run.
 *
 * The state of the process is a text with a line for each part, so a difference names itself. All
 * that a broker prints goes into a file in memory, which must stay empty.
 */
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <locale.h>
#include <malloc.h>
#include <millrace/millrace.h>
#include <sched.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
    ROUNDS = 40,
    WARM_UP = 10,               /* rounds in which the heap may still grow */
    LEAK_MAX = 16,              /* bytes for each round: less than any allocation */
    RESIDENT_MAX = 6 * 1 << 20, /* free memory that the heap may keep */
    THREADS_END_S = 10,
    DIRECTORY_EVERY = 4, /* the other brokers have their data in memory and no port */
};

static FILE *report; /* standard error, before it was redirected */

#define EXPECT(condition)                                                                          \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            (void)fprintf(report, "line %d: not true: %s\n", __LINE__, #condition);                \
            abort();                                                                               \
        }                                                                                          \
    } while (0)

/* ---- the state of the process ---------------------------------------------------------------- */

static void write_signals(FILE *out)
{
    sigset_t blocked;
    stack_t stack;
    (void)sigprocmask(SIG_SETMASK, NULL, &blocked);
    (void)sigaltstack(NULL, &stack);
    (void)fprintf(out, "signal stack: %p %d\n", stack.ss_sp, stack.ss_flags);
    for (int i = 1; i <= SIGRTMAX; i++) {
        struct sigaction action;
        if (sigaction(i, NULL, &action))
            continue; /* the C library uses it */
        (void)fprintf(out, "signal %d: handler %lx, flags %x, blocked %d, blocks", i,
            (unsigned long)action.sa_handler, (unsigned)action.sa_flags, sigismember(&blocked, i));
        for (int j = 1; j <= SIGRTMAX; j++)
            (void)fprintf(out, "%s", sigismember(&action.sa_mask, j) == 1 ? " 1" : " 0");
        (void)fprintf(out, "\n");
    }
}

/* Write the lines of a file that begin with `start`. */
static void write_file(FILE *out, const char *path, const char *start)
{
    char line[1024];
    FILE *file = fopen(path, "re");
    EXPECT(file);
    while (fgets(line, sizeof(line), file)) {
        if (strncmp(line, start, strlen(start)) == 0)
            (void)fprintf(out, "%s", line);
    }
    (void)fclose(file);
}

static void write_links(FILE *out, const char *path)
{
    struct dirent **entries;
    int count = scandir(path, &entries, NULL, alphasort);
    EXPECT(count > 0);
    for (int i = 0; i < count; i++) {
        char target[1024];
        char name[512];
        (void)snprintf(name, sizeof(name), "%s/%s", path, entries[i]->d_name);
        ssize_t len = readlink(name, target, sizeof(target));
        (void)fprintf(out, "%s %.*s\n", name, len > 0 ? (int)len : 0, target);
        free(entries[i]);
    }
    free(entries);
}

/* Wait until this is the only thread. The kernel lists a thread for a moment after pthread_join. */
static void wait_for_threads(void)
{
    struct stat tasks;
    time_t end = time(NULL) + THREADS_END_S;
    do {
        EXPECT(stat("/proc/self/task", &tasks) == 0);
    } while (tasks.st_nlink > 3 && time(NULL) < end && sched_yield() == 0);
}

static char *state_of_process(void)
{
    extern char **environ;
    static const char *const kept[] = { "Umask", "Threads", "NoNewPrivs", "Seccomp", "CapEff",
        "Cpus_allowed:", "CoreDumping", "Groups", "Uid" };
    char *text = NULL;
    size_t size;
    FILE *out = open_memstream(&text, &size);
    char *directory = getcwd(NULL, 0);
    EXPECT(out && directory);
    wait_for_threads();
    (void)fprintf(out, "directory: %s\n", directory);
    (void)fprintf(out, "locale: %s\n", setlocale(LC_ALL, NULL));
    free(directory);
    write_signals(out);
    for (char **variable = environ; *variable; variable++)
        (void)fprintf(out, "environment: %s\n", *variable);
    for (size_t i = 0; i < sizeof(kept) / sizeof(*kept); i++)
        write_file(out, "/proc/self/status", kept[i]);
    write_file(out, "/proc/self/limits", "");
    write_file(out, "/proc/self/comm", "");
    write_links(out, "/proc/self/task");
    write_links(out, "/proc/self/fd");
    EXPECT(waitpid(-1, NULL, WNOHANG) == -1 && errno == ECHILD);
    (void)fclose(out);
    return text;
}

/* Remove a line of the descriptor of a pipe that the other text lacks. */
static bool remove_pipe(char *line)
{
    char *end = strchr(line, '\n');
    if (strncmp(line, "/proc/self/fd/", 14) != 0 || !end || !memmem(line, end - line, "pipe:", 5))
        return false;
    memmove(line, end + 1, strlen(end));
    return true;
}

/* Compare two states. The second one may have the descriptors of `pipes` more ends of pipes. */
static void compare(const char *before, char *after, int pipes)
{
    for (size_t i = 0; before[i] || after[i];) {
        size_t len = strcspn(before + i, "\n") + 1;
        if (strncmp(before + i, after + i, len) == 0) {
            i += len;
        } else if (pipes-- <= 0 || !remove_pipe(after + i)) {
            (void)fprintf(report, "before: %.*s\nafter:  %.*s\n", (int)len - 1, before + i,
                (int)strcspn(after + i, "\n"), after + i);
            abort();
        }
    }
}

/* ---- brokers --------------------------------------------------------------------------------- */

static int copy_records(mr_task *task, mr_batch *batch) MR_CB
{
    for (const mr_rec *record; (record = mr_next(batch));)
        mr_forward(task, 0, record);
    return MR_OK;
}

MR_MODULE("copy", "1", "MIT")
{
    mr_processor *p = mr_new(m, "copy", "", copy_records);
    mr_input(p, 0, MR_IN_STREAM, "posts");
    mr_output(p, 0, 0, "copies");
}

static void count_line(void *context, int level, const char *line)
{
    (void)level;
    *(int *)context += line[0] != '\0';
}

/* Connect to the broker's port. The broker closes the connection when it ends. */
static int connect_to(const millrace_broker *broker)
{
    const char *port = strrchr(millrace_address(broker), ':');
    if (!port)
        return -1;
    struct sockaddr_in address = { .sin_family = AF_INET,
        .sin_port = htons((uint16_t)strtoul(port + 1, NULL, 10)),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    EXPECT(connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0);
    return fd;
}

/* Run a broker with a processor of this program until it has processed a record. */
static void run_broker(const char *log_dirs)
{
    static const char *const copies[] = { "copies", NULL };
    const char *config[] = { log_dirs, "listeners=PLAINTEXT://127.0.0.1:0", NULL };
    const mr_module *modules[] = { mr_module_v0(), NULL };
    int lines = 0;
    millrace_options options = { .size = sizeof(options),
        .config = config,
        .modules = modules,
        .log = count_line,
        .context = &lines };
    millrace_error error = { 0 };
    millrace_broker *broker;
    millrace_reader *reader;
    const mr_rec *records;
    if (strstr(log_dirs, ":memory:"))
        config[1] = NULL;
    if (millrace_open(&broker, &options, &error)) {
        (void)fprintf(report, "%s\n", error.text);
        abort();
    }
    int client = connect_to(broker);
    EXPECT(millrace_send(broker, "posts", mr_bytes("k", 1), mr_bytes("v", 1), NULL) == 0);
    EXPECT(millrace_reader_open(&reader, broker, copies, NULL, NULL) == 0);
    EXPECT(millrace_read(reader, &records, -1, NULL) > 0 && records[0].value.p[0] == 'v');
    millrace_reader_close(reader);
    EXPECT(millrace_close(broker, NULL) == 0 && lines > 0);
    if (client >= 0)
        (void)close(client);
}

static size_t resident_bytes(void)
{
    unsigned long pages = 0;
    FILE *file = fopen("/proc/self/statm", "re");
    EXPECT(file && fscanf(file, "%*u %lu", &pages) == 1);
    (void)fclose(file);
    return pages * (size_t)sysconf(_SC_PAGESIZE);
}

static void run_all(int rounds, const char *log_dirs)
{
    char *before = state_of_process(), *opened = NULL;
    size_t used = 0, resident = 0;
    for (int i = 0; i < rounds; i++) {
        run_broker(i % DIRECTORY_EVERY ? "log.dirs=:memory:" : log_dirs);
        char *after = state_of_process();
        /* libuv keeps a pipe. */
        compare(opened ? opened : before, after, opened ? 0 : 2);
        if (!opened)
            opened = state_of_process();
        free(after);
        if (i + 1 == WARM_UP) {
            used = mallinfo2().uordblks;
            resident = resident_bytes();
        }
    }
    size_t used_now = mallinfo2().uordblks, resident_now = resident_bytes();
    (void)fprintf(report, "%d rounds: used %zu, then %zu bytes; resident %zu, then %zu\n", rounds,
        used, used_now, resident, resident_now);
    /* The allocators of sanitizers report 0, and keep freed memory. */
    if (used_now) {
        EXPECT(used_now <= used + (size_t)(rounds - WARM_UP) * LEAK_MAX);
        EXPECT(resident_now <= resident + RESIDENT_MAX);
    }
    free(opened);
    free(before);
}

int main(int argc, char **argv)
{
    const char *wanted = getenv("HOST_ROUNDS");
    int rounds = wanted ? atoi(wanted) : ROUNDS;
    char log_dirs[] = "log.dirs=/tmp/millrace-host-XXXXXX", remove[64];
    const char *directory = strchr(log_dirs, '/');
    /* Without caches for each thread, the heap has the same size in each round. */
    if (!getenv("GLIBC_TUNABLES")) {
        (void)setenv("GLIBC_TUNABLES", "glibc.malloc.tcache_count=0:glibc.malloc.arena_max=1", 1);
        (void)execv("/proc/self/exe", argv);
    }
    int printed = memfd_create("printed", MFD_CLOEXEC);
    report = fdopen(fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 3), "w");
    if (!report || printed < 0 || rounds <= WARM_UP || !mkdtemp(strchr(log_dirs, '/')))
        return 2;
    (void)setvbuf(report, NULL, _IONBF, 0); /* abort does not flush it */
    EXPECT(dup2(printed, STDOUT_FILENO) >= 0 && dup2(printed, STDERR_FILENO) >= 0);
    (void)setlocale(LC_ALL, "C.UTF-8");
    (void)umask(027);
    run_all(rounds, log_dirs);
    (void)fflush(NULL);
    EXPECT(lseek(printed, 0, SEEK_CUR) == 0);
    EXPECT(dup2(fileno(report), STDERR_FILENO) >= 0); /* for LeakSanitizer */
    (void)snprintf(remove, sizeof(remove), "rm -r %s", directory);
    return system(remove) ? 2 : 0;
}

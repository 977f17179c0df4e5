/*
 * Limits of a worker process. See sandbox.h.
 *
 * The filter allows a list of system calls. A call that is missing there fails with EPERM. There is
 * one exception: clone3 fails with ENOSYS, because glibc then uses clone, whose flags a filter can
 * check.
 */
#include "processors/isolation/sandbox.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <seccomp.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "processors/isolation/landlock.h"
#include "processors/isolation/spawn.h"
#include "protocol/text/c_locale.h"

#if defined(__has_feature)
#define SANDBOX_FEATURE(name) __has_feature(name)
#else
#define SANDBOX_FEATURE(name) 0
#endif
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__) ||                               \
    SANDBOX_FEATURE(address_sanitizer) || SANDBOX_FEATURE(thread_sanitizer)
enum { SANITIZED = 1 }; /* a sanitizer reserves terabytes of memory */
#else
enum { SANITIZED = 0 };
#endif

enum { NICE = 5, FILES_MAX = 256, STATE_FILES_MAX = 16384 };

/* ---- the end of the broker ------------------------------------------------------------------- */

/* Exit if the broker has ended; otherwise ignore the signal. The kernel sends SIGTERM when the
 * thread that started this process ends, even if the broker lives on. A terminal or systemd can
 * also send the signal, to both this process and the broker. The broker then still needs this
 * process to finish its work. */
static void end_with_broker(int signal)
{
    struct ucred broker = { 0 }; /* the process that created the socket */
    socklen_t size = sizeof(broker);
    int error = errno;
    if (getsockopt(SPAWN_FD_SOCKET, SOL_SOCKET, SO_PEERCRED, &broker, &size) < 0 ||
        broker.pid != getppid())
        _exit(0);
    errno = error;
}

static void handle_signals(void)
{
    static const int ends[] = { SIGTERM, SIGINT, SIGHUP }, ignored[] = { SIGPIPE, SIGTTOU };
    struct sigaction action = { .sa_handler = end_with_broker, .sa_flags = SA_RESTART };
    for (size_t i = 0; i < ARRAY_COUNT(ends); i++)
        (void)sigaction(ends[i], &action, NULL);
    for (size_t i = 0; i < ARRAY_COUNT(ignored); i++)
        (void)signal(ignored[i], SIG_IGN);
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
}

/* ---- memory, files and priority -------------------------------------------------------------- */

static void set_limit(int resource, rlim_t max)
{
    struct rlimit limit;
    if (getrlimit(resource, &limit) < 0)
        return;
    limit.rlim_max = limit.rlim_max < max ? limit.rlim_max : max;
    limit.rlim_cur = limit.rlim_cur < max ? limit.rlim_cur : max;
    (void)setrlimit(resource, &limit);
}

/* Let the kernel end this process before all others if memory runs out. */
static void set_first_victim(void)
{
    int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    (void)!write(fd, "1000", 4);
    (void)close(fd);
}

void sandbox_limit_memory(size_t size)
{
    struct rlimit limit;
    if (SANITIZED || getrlimit(RLIMIT_DATA, &limit) < 0)
        return;
    limit.rlim_cur = size < limit.rlim_max ? size : limit.rlim_max;
    (void)setrlimit(RLIMIT_DATA, &limit);
}

static void set_limits(const struct message_load *load)
{
    /* A limit of 1 byte prevents core dumps. A limit of 0 would not, if they are piped to a
     * program: see core(5). */
    set_limit(RLIMIT_CORE, 1);
    if (load->kind != WORKER_STATEMENTS)
        set_limit(RLIMIT_NOFILE, load->state_dir ? STATE_FILES_MAX : FILES_MAX);
    if (load->memory_max && !SANITIZED)
        set_limit(RLIMIT_DATA, (rlim_t)load->memory_max);
    set_first_victim();
    errno = 0;
    (void)!nice(NICE);
}

/* ---- system calls ---------------------------------------------------------------------------- */

#define CALL(name) SCMP_SYS(name)

static const int allowed[] = {
    /* I/O on open descriptors, and read-only file operations */
    CALL(read),
    CALL(readv),
    CALL(pread64),
    CALL(preadv),
    CALL(preadv2),
    CALL(write),
    CALL(writev),
    CALL(pwrite64),
    CALL(lseek),
    CALL(close),
    CALL(close_range),
    CALL(dup),
    CALL(dup2),
    CALL(dup3),
    CALL(stat),
    CALL(lstat),
    CALL(fstat),
    CALL(newfstatat),
    CALL(statx),
    CALL(statfs),
    CALL(fstatfs),
    CALL(access),
    CALL(faccessat),
    CALL(faccessat2),
    CALL(readlink),
    CALL(readlinkat),
    CALL(getdents),
    CALL(getdents64),
    CALL(getcwd),
    CALL(chdir),
    CALL(fchdir),
    CALL(fadvise64),
    CALL(readahead),
    CALL(flock),
    CALL(fcntl),
    /* waiting, also between threads */
    CALL(poll),
    CALL(ppoll),
    CALL(select),
    CALL(pselect6),
    CALL(epoll_create),
    CALL(epoll_create1),
    CALL(epoll_ctl),
    CALL(epoll_wait),
    CALL(epoll_pwait),
    CALL(epoll_pwait2),
    CALL(eventfd),
    CALL(eventfd2),
    CALL(pipe),
    CALL(pipe2),
    CALL(futex),
    CALL(futex_waitv),
    /* the socket to the broker */
    CALL(sendmsg),
    CALL(recvfrom),
    CALL(getsockopt),
    /* memory */
    CALL(brk),
    CALL(mmap),
    CALL(munmap),
    CALL(mremap),
    CALL(mprotect),
    CALL(madvise),
    CALL(mincore),
    CALL(msync),
    CALL(mlock),
    CALL(munlock),
    CALL(membarrier),
    /* time */
    CALL(clock_gettime),
    CALL(clock_getres),
    CALL(gettimeofday),
    CALL(time),
    CALL(nanosleep),
    CALL(clock_nanosleep),
    CALL(times),
    CALL(getrusage),
    CALL(getitimer),
    /* threads and signals of this process */
    CALL(exit),
    CALL(exit_group),
    CALL(gettid),
    CALL(set_tid_address),
    CALL(set_robust_list),
    CALL(get_robust_list),
    CALL(rseq),
    CALL(sched_yield),
    CALL(sched_getaffinity),
    CALL(sched_setaffinity),
    CALL(sched_getparam),
    CALL(sched_getscheduler),
    CALL(sched_get_priority_max),
    CALL(sched_get_priority_min),
    CALL(getcpu),
    CALL(arch_prctl),
    CALL(rt_sigaction),
    CALL(rt_sigprocmask),
    CALL(rt_sigreturn),
    CALL(rt_sigpending),
    CALL(rt_sigsuspend),
    CALL(rt_sigtimedwait),
    CALL(sigaltstack),
    CALL(restart_syscall),
    CALL(pause),
    /* information */
    CALL(getpid),
    CALL(getppid),
    CALL(getpgrp),
    CALL(getpgid),
    CALL(getsid),
    CALL(getuid),
    CALL(geteuid),
    CALL(getgid),
    CALL(getegid),
    CALL(getresuid),
    CALL(getresgid),
    CALL(getgroups),
    CALL(getrlimit),
    CALL(getpriority),
    CALL(uname),
    CALL(sysinfo),
    CALL(getrandom),
    CALL(umask),
};

/* What libcurl and the resolver of glibc need to reach a schema registry. */
static const int for_network[] = { CALL(socket), CALL(socketpair), CALL(connect), CALL(bind),
    CALL(shutdown), CALL(getsockname), CALL(getpeername), CALL(setsockopt), CALL(sendto),
    CALL(sendmmsg), CALL(recvmsg), CALL(recvmmsg) };
static const int for_temporary_files[] = { CALL(unlink), CALL(unlinkat), CALL(ftruncate),
    CALL(fallocate), CALL(fsync), CALL(fdatasync), CALL(fchmod), CALL(pwritev) };

/* What RocksDB needs. Landlock limits the paths. */
static const int for_state[] = { CALL(mkdir), CALL(mkdirat), CALL(rmdir), CALL(unlink),
    CALL(unlinkat), CALL(rename), CALL(renameat), CALL(renameat2), CALL(link), CALL(linkat),
    CALL(fsync), CALL(fdatasync), CALL(sync_file_range) };

static int allow_all(scmp_filter_ctx filter, const int *calls, size_t count)
{
    int r = 0;
    for (size_t i = 0; r == 0 && i < count; i++)
        r = seccomp_rule_add_array(filter, SCMP_ACT_ALLOW, calls[i], 0, NULL);
    return r;
}

/* Allow a call if the argument `index`, masked with `mask`, has this value. */
static int allow_if(
    scmp_filter_ctx filter, int call, unsigned index, scmp_datum_t mask, scmp_datum_t value)
{
    struct scmp_arg_cmp compare = { index, SCMP_CMP_MASKED_EQ, mask, value };
    return seccomp_rule_add_array(filter, SCMP_ACT_ALLOW, call, 1, &compare);
}

static int add_rules(scmp_filter_ctx filter)
{
    /* O_TMPFILE includes O_DIRECTORY, which must stay allowed for reading directories */
    const scmp_datum_t changes = O_ACCMODE | O_CREAT | O_TRUNC | (O_TMPFILE & ~O_DIRECTORY);
    const scmp_datum_t all = ~(scmp_datum_t)0, word = UINT32_MAX;
    const struct {
        int call;
        unsigned index;
        scmp_datum_t mask, value;
    } conditional[] = {
        { CALL(open), 1, changes, O_RDONLY },
        { CALL(openat), 2, changes, O_RDONLY },
        { CALL(clone), 0, CLONE_THREAD, CLONE_THREAD },    /* starts a thread, not a process */
        { CALL(tgkill), 0, word, (scmp_datum_t)getpid() }, /* for raise and abort */
        { CALL(prlimit64), 2, all, 0 },                    /* reads a limit */
        { CALL(ioctl), 1, word, TCGETS },                  /* for isatty, which stdio calls */
        { CALL(ioctl), 1, word, FIONREAD },
        { CALL(prctl), 0, word, PR_SET_NAME },
        { CALL(prctl), 0, word, PR_GET_NAME },
    };
    int r = seccomp_attr_set(filter, SCMP_FLTATR_ACT_BADARCH, SCMP_ACT_ERRNO(EPERM));
    if (r == 0)
        r = allow_all(filter, allowed, ARRAY_COUNT(allowed));
    for (size_t i = 0; r == 0 && i < ARRAY_COUNT(conditional); i++)
        r = allow_if(filter, conditional[i].call, conditional[i].index, conditional[i].mask,
            conditional[i].value);
    if (r == 0)
        r = seccomp_rule_add_array(filter, SCMP_ACT_ERRNO(ENOSYS), CALL(clone3), 0, NULL);
    return r;
}

static int add_sql_rules(scmp_filter_ctx filter, enum worker_kind kind)
{
    static const scmp_datum_t new_files[] = { O_CREAT | O_EXCL, O_TMPFILE };
    int r = allow_all(filter, for_network, ARRAY_COUNT(for_network));
    if (r == 0)
        r = allow_if(filter, CALL(ioctl), 1, UINT32_MAX, FIONBIO);
    if (r || kind != WORKER_STATEMENTS)
        return r;
    r = allow_all(filter, for_temporary_files, ARRAY_COUNT(for_temporary_files));
    for (size_t i = 0; r == 0 && i < ARRAY_COUNT(new_files); i++) {
        r = allow_if(filter, CALL(open), 1, new_files[i], new_files[i]);
        if (r == 0)
            r = allow_if(filter, CALL(openat), 2, new_files[i], new_files[i]);
    }
    /* for sandbox_limit_memory: the process 0 is this one */
    return r ? r : allow_if(filter, CALL(prlimit64), 0, UINT32_MAX, 0);
}

/* O_TRUNC with O_RDONLY stays forbidden: older kernels would let it pass Landlock. */
static int add_state_rules(scmp_filter_ctx filter)
{
    static const scmp_datum_t modes[] = { O_WRONLY, O_RDWR };
    int r = allow_all(filter, for_state, ARRAY_COUNT(for_state));
    for (size_t i = 0; r == 0 && i < ARRAY_COUNT(modes); i++) {
        r = allow_if(filter, CALL(open), 1, O_ACCMODE, modes[i]);
        if (r == 0)
            r = allow_if(filter, CALL(openat), 2, O_ACCMODE, modes[i]);
    }
    return r;
}

static int filter_calls(enum worker_kind kind, bool may_write)
{
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ERRNO(EPERM));
    if (!filter)
        return -ENOMEM;
    int r = add_rules(filter);
    if (r == 0 && kind != WORKER_PLUGIN)
        r = add_sql_rules(filter, kind);
    if (r == 0 && may_write)
        r = add_state_rules(filter);
    if (r == 0)
        r = seccomp_load(filter);
    seccomp_release(filter);
    return r;
}

static const char *why_no_landlock(int status)
{
    return status == -ENOSYS       ? "the kernel lacks it"
           : status == -EOPNOTSUPP ? "it is not enabled in the kernel"
                                   : c_strerror(-status);
}

const char *sandbox_enter(
    const struct message_load *load, bool *ret_may_write, char *missing, size_t size)
{
    handle_signals();
    (void)prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    /* Do this before set_limits, so that the rules' descriptors can lie above RLIMIT_NOFILE. */
    int hidden = load->kind == WORKER_PLUGIN
                     ? landlock_hide(load->secrets, load->path, load->state_dir, FILES_MAX)
                     : 0;
    *ret_may_write = load->state_dir && !hidden && landlock_limit_changes(load->state_dir) == 0;
    set_limits(load);
    int filtered = filter_calls(load->kind, *ret_may_write);
    missing[0] = '\0';
    if (hidden)
        (void)snprintf(missing, size,
            "without Landlock (%s), so it can read the broker's keys, passwords and data%s",
            why_no_landlock(hidden), filtered ? ", and " : "");
    if (filtered)
        (void)snprintf(missing + strlen(missing), size - strlen(missing),
            "without a filter for system calls: the kernel refuses to filter system calls: %s",
            c_strerror(-filtered));
    return *missing ? missing : NULL;
}

/*
 * Starts and ends worker processes. See spawn.h.
 *
 * posix_spawn does not copy the memory of this process, and can be used while other threads run.
 */
#include "processors/isolation/spawn.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/process.h"
#include "protocol/base/scope.h"
#include "protocol/text/c_locale.h"

enum { SEND_BUFFER = 1 << 20 };

/* Duplicate a descriptor to a number of at least SPAWN_FD_COUNT. Otherwise posix_spawn could
 * overwrite it before copying it. Returns the new descriptor or -errno. */
static int move_up(int fd)
{
    int moved = fcntl(fd, F_DUPFD_CLOEXEC, SPAWN_FD_COUNT);
    return moved < 0 ? -errno : moved;
}

/* The descriptors that the new process gets from SPAWN_FD_SOCKET on; -1: none. */
struct passed {
    int fds[SPAWN_FD_COUNT - SPAWN_FD_SOCKET];
};

static int set_descriptors(posix_spawn_file_actions_t *actions, const struct passed *passed)
{
    bool has_stderr = fcntl(STDERR_FILENO, F_GETFD) == 0; /* open, and without FD_CLOEXEC */
    int r = posix_spawn_file_actions_addopen(actions, 0, "/dev/null", O_RDONLY, 0);
    for (int fd = 1; r == 0 && fd <= 2; fd++)
        r = has_stderr ? posix_spawn_file_actions_adddup2(actions, STDERR_FILENO, fd)
                       : posix_spawn_file_actions_addopen(actions, fd, "/dev/null", O_WRONLY, 0);
    for (int i = 0; r == 0 && i < (int)ARRAY_COUNT(passed->fds); i++)
        r = passed->fds[i] < 0
                ? posix_spawn_file_actions_addclose(actions, SPAWN_FD_SOCKET + i)
                : posix_spawn_file_actions_adddup2(actions, passed->fds[i], SPAWN_FD_SOCKET + i);
    return r ? r : posix_spawn_file_actions_addclosefrom_np(actions, SPAWN_FD_COUNT);
}

static int set_signals(posix_spawnattr_t *attributes)
{
    sigset_t none, all;
    (void)sigemptyset(&none);
    (void)sigfillset(&all);
    int r = posix_spawnattr_setsigmask(attributes, &none);
    if (r == 0)
        r = posix_spawnattr_setsigdefault(attributes, &all);
    return r ? r
             : posix_spawnattr_setflags(attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
}

/* Return whether a variable, NAME=VALUE, may set a secret in the configuration of a broker. */
static bool is_secret(const char *variable)
{
    static const char *const parts[] = { "PASS", "SECRET", "JAAS", "KEYSTORE", "URL", "OPTS" };
    if (strncmp(variable, "KAFKA_", strlen("KAFKA_")) != 0)
        return false;
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++) {
        const char *found = c_strcasestr(variable, parts[i]);
        if (found && found < variable + strcspn(variable, "="))
            return true;
    }
    return false;
}

/* Return the environment without secrets, or NULL if memory is short. Free only the array. */
static char **public_environment(void)
{
    size_t count = 0, kept = 0;
    while (environ && environ[count])
        count++;
    char **variables = mem_try_zalloc((count + 1) * sizeof(*variables));
    for (size_t i = 0; variables && i < count; i++)
        if (!is_secret(environ[i]))
            variables[kept++] = environ[i];
    return variables;
}

/* Start the program with these descriptors. Returns 0 or an errno. */
static int spawn_program(
    const char *program, const char *label, const struct passed *passed, pid_t *ret_pid)
{
    char name[] = "millrace", command[] = SPAWN_COMMAND, shown[256];
    (void)snprintf(shown, sizeof(shown), "%s", label);
    char *const argv[] = { name, command, shown, NULL };
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    int r = posix_spawn_file_actions_init(&actions);
    if (r)
        return r;
    r = posix_spawnattr_init(&attributes);
    if (r == 0) {
        r = set_descriptors(&actions, passed);
        if (r == 0)
            r = set_signals(&attributes);
        char **variables = public_environment();
        if (r == 0)
            r = variables ? posix_spawn(ret_pid, program, &actions, &attributes, argv, variables)
                          : ENOMEM;
        mem_free(variables);
        (void)posix_spawnattr_destroy(&attributes);
    }
    (void)posix_spawn_file_actions_destroy(&actions);
    return r;
}

int spawn_worker(
    const char *program, const char *label, int stage, int input, pid_t *ret_pid, int *ret_socket)
{
    int ends[2];
    process_reserve_standard_files();
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
        return -errno;
    int size = SEND_BUFFER; /* the kernel reduces it to its limit */
    (void)setsockopt(ends[0], SOL_SOCKET, SO_SNDBUF, &size, sizeof(size));
    const int given[] = { ends[1], stage, input };
    struct passed passed = { { -1, -1, -1 } };
    int r = 0;
    for (size_t i = 0; r == 0 && i < ARRAY_COUNT(given); i++) {
        passed.fds[i] = given[i] < 0 ? -1 : move_up(given[i]);
        r = given[i] >= 0 && passed.fds[i] < 0 ? passed.fds[i] : 0;
    }
    if (r == 0)
        r = -spawn_program(program, label, &passed, ret_pid);
    for (size_t i = 0; i < ARRAY_COUNT(given); i++) {
        if (passed.fds[i] >= 0)
            (void)close(passed.fds[i]);
    }
    (void)close(ends[1]);
    if (r == 0 && scope_child_started(*ret_pid)) {
        (void)kill(*ret_pid, SIGKILL);
        spawn_reap(*ret_pid);
        r = -ENOMEM;
    }
    if (r)
        (void)close(ends[0]);
    else
        scope_file_opened(*ret_socket = ends[0]);
    return r;
}

int spawn_wait(pid_t pid, char *to, size_t size)
{
    siginfo_t info = { 0 };
    while (waitid(P_PID, (id_t)pid, &info, WEXITED | WNOWAIT) < 0 && errno == EINTR)
        ;
    const char *name = info.si_code == CLD_EXITED ? NULL : sigabbrev_np(info.si_status);
    if (info.si_pid == 0) /* the program ignores SIGCHLD, so the status is lost */
        (void)snprintf(to, size, "has ended");
    else if (info.si_code == CLD_EXITED)
        (void)snprintf(to, size, "ended with exit status %d", info.si_status);
    else if (info.si_status == SIGKILL)
        (void)snprintf(to, size, "was killed by SIGKILL, perhaps because memory ran out");
    else
        (void)snprintf(to, size, "was killed by SIG%s", name ? name : "?");
    return info.si_pid && info.si_code == CLD_EXITED ? info.si_status : -1;
}

void spawn_reap(pid_t pid)
{
    scope_child_ended(pid);
    while (waitpid(pid, NULL, 0) < 0 && errno == EINTR)
        ;
}

/* Starts millrace-client, the only program that uses librdkafka. See client_program.h. */
#include "tools/cli/client_program.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/cli/command.h"

enum { LINK_SIZE = 4096 };

/* Replace this process by the program `directory`/`below`. Returns only on failure: true if this
 * file does not exist; otherwise prints the error and returns false. */
static bool try_client(const char *directory, const char *below, char **argv)
{
    char *path = mem_printf("%s/%s", directory, below);

    (void)execv(path, argv);
    bool missing = errno == ENOENT;
    if (!missing)
        terminal_message("millrace: cannot start %s: %s\n", path, strerror(errno));
    mem_free(path);
    return missing;
}

int client_program_run(char **argv)
{
    char self[LINK_SIZE];
    ssize_t len = readlink("/proc/self/exe", self, sizeof(self) - 1);

    if (len < 0) {
        terminal_message("millrace: cannot read /proc/self/exe: %s\n", strerror(errno));
        return EXIT_FAILED;
    }
    self[len] = '\0';
    char *slash = strrchr(self, '/');
    if (slash)
        *slash = '\0';
    (void)terminal_flush();
    if (try_client(self, "millrace-client", argv) &&
        try_client(self, "../libexec/millrace/millrace-client", argv))
        terminal_message("millrace: the program millrace-client is missing; it must be in %s or "
                         "%s/../libexec/millrace\n",
            self, self);
    return EXIT_FAILED;
}

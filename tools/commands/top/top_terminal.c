/* See top_terminal.h. The sequences are those of ECMA-48 and xterm, which all terminals know. */
#include "tools/commands/top/top_terminal.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "tools/cli/fatal_signal.h"

/* Use the alternate screen, and hide the cursor. */
#define ENTER "\033[?1049h\033[?25l"
#define LEAVE "\033[?25h\033[?1049l"

static void write_all(const void *data, size_t len)
{
    const char *at = data;
    while (len > 0) {
        ssize_t n = write(STDOUT_FILENO, at, len);
        if (n < 0 && errno != EINTR)
            return;
        at += n > 0 ? n : 0;
        len -= n > 0 ? (size_t)n : 0;
    }
}

static void restore(const struct top_terminal *terminal)
{
    write_all(LEAVE, sizeof(LEAVE) - 1);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &terminal->before);
}

/* Called in a signal handler: write and tcsetattr are safe there. */
static void restore_at_signal(void *context, int number)
{
    restore(context);
}

static void read_size(struct top_terminal *terminal)
{
    struct winsize size = { 0 };
    (void)ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
    terminal->columns = size.ws_col ? size.ws_col : 80;
    terminal->rows = size.ws_row ? size.ws_row : 24;
}

/* Does nothing. Without a handler, SIGWINCH would not interrupt poll. */
static void wake(int number)
{
}

bool top_terminal_open(struct top_terminal *terminal)
{
    if (!isatty(STDOUT_FILENO) || tcgetattr(STDIN_FILENO, &terminal->before))
        return false;
    struct termios raw = terminal->before;
    raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    raw.c_cc[VMIN] = 1;
    raw.c_cc[VTIME] = 0;
    /* Disable Ctrl-Z, which would leave the terminal in raw mode. */
    raw.c_cc[VSUSP] = _POSIX_VDISABLE;
    const struct sigaction action = { .sa_handler = wake };
    (void)sigaction(SIGWINCH, &action, NULL);
    fatal_signal_watch(restore_at_signal, terminal);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &raw);
    write_all(ENTER, sizeof(ENTER) - 1);
    read_size(terminal);
    return true;
}

void top_terminal_close(struct top_terminal *terminal)
{
    restore(terminal);
    fatal_signal_forget();
}

void top_terminal_show(const struct bytes *text)
{
    static const char home[] = "\033[H", clear_rest[] = "\033[J";
    write_all(home, sizeof(home) - 1);
    write_all(text->data, text->len);
    write_all(clear_rest, sizeof(clear_rest) - 1);
}

int top_terminal_key(struct top_terminal *terminal, int timeout_ms)
{
    struct pollfd input = { .fd = STDIN_FILENO, .events = POLLIN };
    unsigned char keys[8] = { 0 };
    int ready = poll(&input, 1, timeout_ms);
    read_size(terminal);
    if (ready <= 0)
        return TOP_KEY_NONE;
    ssize_t len = read(STDIN_FILENO, keys, sizeof(keys));
    if (len <= 0)
        return len < 0 && errno == EINTR ? TOP_KEY_NONE : TOP_KEY_END;
    if (len >= 3 && keys[0] == 033 && (keys[1] == '[' || keys[1] == 'O'))
        return keys[2] == 'C' ? TOP_KEY_RIGHT : keys[2] == 'D' ? TOP_KEY_LEFT : TOP_KEY_NONE;
    return keys[0];
}

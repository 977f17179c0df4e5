/* fatal_signal.c - see fatal_signal.h. */
#include "tools/cli/fatal_signal.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "protocol/base/check.h"
#include "protocol/base/mem.h"

/* A signal handler has no context argument, so the callback is stored here. */
static struct {
    void (*last)(void *context, int signal);
    void *context;
    void *stack;
} watch;

/* Call the callback, and raise the signal again. SA_RESETHAND has removed this handler, so the
 * signal then ends the process. */
static void handle(int number)
{
    if (watch.last)
        watch.last(watch.context, number);
    (void)raise(number);
}

void fatal_signal_watch(void (*last)(void *context, int signal), void *context)
{
    static const int numbers[] = { SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGINT, SIGTERM,
        SIGHUP, SIGQUIT };
    /* Use an alternate stack, because the signal may come from a stack overflow. */
    stack_t stack = { .ss_size = (size_t)SIGSTKSZ };
    stack.ss_sp = mem_alloc(stack.ss_size);
    watch.last = last;
    watch.context = context;
    watch.stack = stack.ss_sp;
    (void)sigaltstack(&stack, NULL);
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        struct sigaction action = { .sa_handler = handle, .sa_flags = SA_ONSTACK | SA_RESETHAND };
        struct sigaction present;
        if (sigaction(numbers[i], NULL, &present) == 0 && present.sa_handler == SIG_DFL)
            (void)sigaction(numbers[i], &action, NULL);
    }
}

void fatal_signal_forget(void)
{
    watch.last = NULL;
    const stack_t none = { .ss_flags = SS_DISABLE };
    (void)sigaltstack(&none, NULL);
    mem_free(watch.stack);
    watch.stack = NULL;
}

/* ---- texts ----------------------------------------------------------------------------------- */

void signal_text_add(struct signal_text *text, const char *more)
{
    while (*more && text->len < sizeof(text->text))
        text->text[text->len++] = *more++;
}

void signal_text_add_number(struct signal_text *text, uint64_t number)
{
    char digits[21];
    size_t at = sizeof(digits) - 1;
    digits[at] = '\0';
    do
        digits[--at] = (char)('0' + number % 10);
    while (number /= 10);
    signal_text_add(text, &digits[at]);
}

void signal_text_write(const struct signal_text *text, int fd)
{
    size_t done = 0;
    while (done < text->len) {
        ssize_t n = write(fd, text->text + done, text->len - done);
        if (n <= 0)
            return;
        done += (size_t)n;
    }
}

/*
 * Keeps count of the failures of a task's state on disk: damaged files, or a full disk.
 *
 * The task can always build its files again, so such a failure never skips a record or makes the
 * runner fail. Instead the runner has a warning until a step succeeds. If the files fail again
 * within CALM_MS, the task may be in a loop, even if it commits in between. Then the delay of the
 * restart grows, and the warning stays until they have worked for so long.
 */
#include "processors/engine/runner/runner.h"
#include "protocol/base/mem.h"

enum { CALM_MS = 600000 };

int64_t runner_files_failed(struct runner *runner)
{
    struct runner_files *files = &runner->files;
    files->failures += files->failures < UINT32_MAX;
    files->calm_at_ns = INT64_MAX;
    char *text = files->failures == 1 ? mem_printf("%s; it starts again", runner->reason)
                                      : mem_printf("its files have failed %u times, and it starts "
                                                   "again each time; the last cause: %s",
                                            files->failures, runner->reason);
    (void)warnings_set(
        &runner->warnings, "state_files", clock_wall_ms(runner->owner->platform->clock), text);
    mem_free(text);
    return restarts_delay_ms(&(struct restarts){ .deaths = files->failures });
}

void runner_files_worked(struct runner *runner)
{
    struct runner_files *files = &runner->files;
    if (files->calm_at_ns != INT64_MAX)
        return;
    files->calm_at_ns = clock_after_ms(runner_now_ns(runner), CALM_MS);
    if (files->failures == 1)
        warnings_clear(&runner->warnings, "state_files");
}

void runner_update_files(struct runner *runner, int64_t now)
{
    if (!runner->files.failures)
        return;
    if (now < runner->files.calm_at_ns) {
        runner_set_timer(runner, runner->files.calm_at_ns);
        return;
    }
    runner->files = (struct runner_files){ 0 };
    warnings_clear(&runner->warnings, "state_files");
}

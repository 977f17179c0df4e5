/* See processor_memory.h. */
#include "processors/engine/processor_memory.h"

#include "processors/engine/runner/runner.h"
#include "processors/isolation/worker_process.h"

struct state_usage processor_memory_shortage(
    const struct processor *processor, const struct processor_worker *worker)
{
    int64_t max = worker->process ? (int64_t)worker_process_memory_max(worker->process) : 0;
    int64_t used = worker->globals ? worker->globals->loop.usage.memory : 0;
    size_t first = (size_t)(worker - processor->workers);
    for (size_t i = first; i < processor->runner_count; i += processor->worker_count)
        used += processor->runners[i]->loop.usage.memory;
    if (!max || used < max / 2)
        return (struct state_usage){ 0 };
    return (struct state_usage){ .limit = "memory.max", .max = max, .used = used };
}

struct state_usage processor_memory_worst(const struct processor *processor)
{
    struct state_usage worst = { 0 };
    for (size_t i = 0; processor->runner_count && i < processor->worker_count; i++) {
        struct state_usage one = processor_memory_shortage(processor, &processor->workers[i]);
        state_usage_add(&worst, &one);
    }
    return worst;
}

void processor_warn_of_memory(struct processor *processor)
{
    struct state_usage worst = processor_memory_worst(processor);
    if (!worst.limit)
        warnings_clear(&processor->warnings, "memory");
    else
        processor_warn(processor, "memory",
            "the state in a worker process takes %lld%% of memory.max (%lld bytes), so the process "
            "may run out of memory: raise memory.max or lower state.bytes.max",
            (long long)state_usage_percent(&worst), (long long)worst.max);
}

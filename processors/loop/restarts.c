/* Decides what happens after the death of a worker process. See restarts.h. */
#include "processors/loop/restarts.h"

static bool places_are_equal(const struct task_place *a, const struct task_place *b)
{
    return a->offset == b->offset && a->partition == b->partition && a->input == b->input &&
           a->callback == b->callback && a->item == b->item && a->window == b->window;
}

enum restart_action restarts_count(struct restarts *restarts, const struct task_place *place)
{
    restarts->kills =
        restarts->kills && places_are_equal(&restarts->place, place) ? restarts->kills + 1 : 1;
    restarts->place = *place;
    if (restarts->deaths < UINT32_MAX)
        restarts->deaths++;
    bool repeated = restarts->kills >= RESTARTS_KILLS_MAX;
    if (repeated && task_place_can_skip(place) && restarts->skips < RESTARTS_SKIPS_MAX) {
        *restarts = (struct restarts){ .deaths = 1, .skips = restarts->skips + 1 };
        return RESTART_SKIP;
    }
    /* Outside the callbacks, a death can be the work of others, such as the kernel's OOM killer. */
    return (repeated && place->callback != CALL_NONE) || restarts->deaths >= RESTARTS_DEATHS_MAX
               ? RESTART_FAIL
               : RESTART_AGAIN;
}

int64_t restarts_delay_ms(const struct restarts *restarts)
{
    if (restarts->deaths <= RESTARTS_AT_ONCE)
        return 0;
    int64_t delay_ms = RESTARTS_DELAY_MS;
    for (uint32_t i = RESTARTS_AT_ONCE + 1;
         i < restarts->deaths && delay_ms < RESTARTS_DELAY_MAX_MS; i++)
        delay_ms *= 2;
    return delay_ms < RESTARTS_DELAY_MAX_MS ? delay_ms : RESTARTS_DELAY_MAX_MS;
}

void restarts_progress(struct restarts *restarts)
{
    restarts->deaths = restarts->skips = 0;
    /* A record, an item or a window may still be ahead. Any other place has been passed. */
    if (!task_place_can_skip(&restarts->place) && !restarts->place.window)
        restarts->kills = 0;
}

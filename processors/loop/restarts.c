/* Decides what happens after the death of a worker process. See restarts.h. */
#include "processors/loop/restarts.h"

static bool places_are_equal(const struct task_place *a, const struct task_place *b)
{
    return a->offset == b->offset && a->partition == b->partition && a->input == b->input;
}

int64_t restarts_count(struct restarts *restarts, const struct task_place *place, bool *ret_skip)
{
    restarts->kills =
        restarts->kills && places_are_equal(&restarts->place, place) ? restarts->kills + 1 : 1;
    restarts->place = *place;
    *ret_skip = place->offset >= 0 && restarts->kills >= RESTARTS_KILLS_MAX;
    if (*ret_skip)
        restarts->kills = 0;
    if (restarts->deaths < UINT32_MAX)
        restarts->deaths++;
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
    restarts->deaths = 0;
}

/* Drops requests and responses on purpose. See faults.h. */
#include "broker/request/faults.h"

#include <errno.h>
#include <string.h>

#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/request.h"
#include "protocol/kafka/messages.h"

/* Return the index of the fault, or faults->count if there is none. */
static uint32_t find_fault(const struct faults *faults, int16_t api, bool response)
{
    uint32_t i = 0;
    while (
        i < faults->count && (faults->items[i].api != api || faults->items[i].response != response))
        i++;
    return i;
}

static void remove_fault(struct faults *faults, uint32_t index)
{
    faults->items[index] = faults->items[--faults->count];
}

int fault_add(struct broker *broker, const char *api, bool response, uint32_t times)
{
    struct faults *faults = &broker->faults;
    size_t count, row = 0;
    const struct api *table = api_table(&count);
    while (row < count && strcmp(api_schema_find(table[row].key)->name, api) != 0)
        row++;
    if (row == count)
        return -ENOENT;
    uint32_t index = find_fault(faults, table[row].key, response);
    if (index == FAULTS_MAX)
        return -ENOSPC;
    faults->items[index] = (struct request_fault){ table[row].key, response, times };
    faults->count += index == faults->count;
    if (!times)
        remove_fault(faults, index);
    return 0;
}

bool fault_happens(struct request *request, bool response)
{
    struct faults *faults = &request->broker->faults;
    uint32_t index = faults->count ? find_fault(faults, request->api->key, response) : 0;
    if (index == faults->count)
        return false;
    if (--faults->items[index].times == 0)
        remove_fault(faults, index);
    request_fail(request, "a fault for a test, by POST /v1/faults");
    return true;
}

/* zone.c - see zone.h. */
#include "processors/sql/time/zone.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "processors/sql/time/calendar.h"
#include "processors/sql/time/zone_rule.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

enum {
    FILE_SIZE_MAX = 64 << 10, /* the largest of tzdata has 4 KiB */
    HEADER_SIZE = 44,
    TYPE_SIZE = 6,
    OFFSET_MS_MAX = 26 * 3600 * 1000, /* RFC 9636, 3.2 */
    FIXED_OFFSET_MS_MAX = 18 * 3600 * 1000,
};

struct zone {
    char name[ZONE_NAME_MAX + 1];
    struct zone_rule rule; /* applies after the last span */
    size_t count;
    struct span {
        int64_t until;
        struct zone_type type;
    } spans[];
};

static struct zone *new_zone(struct bytes name, size_t count)
{
    struct zone *zone = mem_zalloc(1, sizeof(*zone) + count * sizeof(*zone->spans));
    memcpy(zone->name, name.data, name.len < ZONE_NAME_MAX ? name.len : ZONE_NAME_MAX);
    zone->count = count;
    return zone;
}

const struct zone *zone_copy(struct arena *arena, const struct zone *zone)
{
    return arena_copy(arena, zone, sizeof(*zone) + zone->count * sizeof(*zone->spans));
}

const char *zone_name(const struct zone *zone)
{
    return zone->name;
}

/* ---- the format of the files ----------------------------------------------------------------- */

/* A header, and the data after it. */
struct block {
    size_t leap_count, time_count, type_count, char_count;
    const uint8_t *times, *indexes, *types, *chars;
};

static uint64_t big_endian(const uint8_t *at, size_t size)
{
    uint64_t value = 0;
    for (size_t i = 0; i < size; i++)
        value = value << 8 | at[i];
    return value;
}

static bool take_block(struct bytes *file, size_t time_size, struct block *ret)
{
    uint64_t counts[6];
    if (file->len < HEADER_SIZE || memcmp(file->data, "TZif", 4) != 0 || file->data[4] < '2')
        return false;
    for (size_t i = 0; i < ARRAY_COUNT(counts); i++)
        counts[i] = big_endian(file->data + 20 + 4 * i, 4);
    uint64_t size = HEADER_SIZE + counts[0] + counts[1] + counts[2] * (time_size + 4) +
                    counts[3] * (time_size + 1) + counts[4] * TYPE_SIZE + counts[5];
    if (size > file->len)
        return false;
    *ret = (struct block){ counts[2], counts[3], counts[4], counts[5], file->data + HEADER_SIZE };
    ret->indexes = ret->times + ret->time_count * time_size;
    ret->types = ret->indexes + ret->time_count;
    ret->chars = ret->types + ret->type_count * TYPE_SIZE;
    *file = bytes_of(file->data + size, file->len - size);
    return true;
}

static bool read_type(const struct block *block, size_t index, struct zone_type *ret)
{
    if (index >= block->type_count)
        return false;
    const uint8_t *type = block->types + index * TYPE_SIZE;
    ret->offset_ms = (int32_t)big_endian(type, 4) * INT64_C(1000);
    for (size_t i = 0; i + 1 < sizeof(ret->abbreviation) && type[5] + i < block->char_count; i++) {
        if (!c_isprint(block->chars[type[5] + i]))
            break;
        ret->abbreviation[i] = (char)block->chars[type[5] + i];
    }
    return llabs(ret->offset_ms) < OFFSET_MS_MAX;
}

static bool read_spans(const struct block *block, struct zone *zone)
{
    const int64_t max = INT64_MAX / 1000;
    for (size_t i = 0; i < zone->count; i++) {
        int64_t at = (int64_t)big_endian(block->times + 8 * i, 8);
        zone->spans[i].until = (at < -max ? -max : at > max ? max : at) * 1000;
        if (!read_type(block, i ? block->indexes[i - 1] : 0, &zone->spans[i].type) ||
            (i && zone->spans[i].until < zone->spans[i - 1].until))
            return false;
    }
    return true;
}

struct zone *zone_parse(struct bytes name, struct bytes file)
{
    struct block block;
    /* The first block repeats a part of the second one with 32-bit times. */
    if (!take_block(&file, 4, &block) || !take_block(&file, 8, &block) || block.leap_count ||
        file.len < 2 || file.data[0] != '\n' || file.data[file.len - 1] != '\n')
        return NULL;
    struct zone *zone = new_zone(name, block.time_count);
    size_t last = zone->count ? block.indexes[zone->count - 1] : 0;
    if (read_spans(&block, zone) &&
        (file.len > 2 ? zone_rule_read(bytes_of(file.data + 1, file.len - 2), &zone->rule)
                      : read_type(&block, last, &zone->rule.standard)))
        return zone;
    mem_free(zone);
    return NULL;
}

/* ---- loading --------------------------------------------------------------------------------- */

size_t zone_offset_read(struct bytes text, int64_t *ret_ms)
{
    const uint8_t *at = text.data, *end = bytes_end(text);
    if (text.len < 2 || (*at != '+' && *at != '-') || !c_isdigit(at[1]))
        return 0;
    int64_t count = at[1] - '0';
    at += 2;
    if (at < end && c_isdigit(*at))
        count = count * 10 + *at++ - '0';
    int64_t ms = count * 3600000;
    size_t colon = at < end && *at == ':';
    for (int64_t unit = 60000; unit >= 1000; unit /= 60) {
        if ((size_t)(end - at) < colon + 2 || (colon && *at != ':') || at[colon] < '0' ||
            at[colon] > '5' || !c_isdigit(at[colon + 1]))
            break;
        ms += ((at[colon] - '0') * 10 + at[colon + 1] - '0') * unit;
        at += colon + 2;
    }
    *ret_ms = text.data[0] == '-' ? -ms : ms;
    return ms <= FIXED_OFFSET_MS_MAX ? (size_t)(at - text.data) : 0;
}

/* Make the zone of UTC or of an offset in whole minutes. Returns NULL for another name. */
static struct zone *fixed_zone(struct bytes name)
{
    int64_t ms = 0;
    const char *text = (const char *)name.data;
    bool prefix =
        name.len >= 3 && (!c_strncasecmp(text, "UTC", 3) || !c_strncasecmp(text, "GMT", 3));
    struct bytes offset = prefix ? bytes_of(text + 3, name.len - 3) : name;
    bool utc = bytes_equal_text(name, "Z") || bytes_equal_text(name, "Etc/UTC");
    if (!name.len || (!utc && zone_offset_read(offset, &ms) != offset.len) || ms % 60000)
        return NULL;
    struct zone *zone = new_zone(name, 0);
    struct zone_type *type = &zone->rule.standard;
    unsigned minutes = (unsigned)(llabs(ms) / 60000);
    type->offset_ms = ms;
    if (ms)
        (void)snprintf(type->abbreviation, sizeof(type->abbreviation), "%c%02u:%02u",
            ms < 0 ? '-' : '+', minutes / 60 % 24, minutes % 60);
    else
        memcpy(type->abbreviation, prefix && c_toupper(*text) == 'G' ? "GMT" : "UTC", 3);
    return zone;
}

/* Return whether a name stays inside the folder of tzdata. Zones begin with a capital letter;
 * other files there, such as `localtime`, don't. */
static bool is_zone_name(struct bytes name)
{
    bool valid = name.len > 0 && name.len <= ZONE_NAME_MAX;
    for (size_t i = 0; valid && i < name.len; i++) {
        uint8_t c = name.data[i];
        if (i == 0 || name.data[i - 1] == '/')
            valid = c >= 'A' && c <= 'Z';
        else
            valid = c_isalnum(c) || c == '/' || c == '_' || c == '-' || c == '+';
    }
    return valid;
}

static int read_file(const char *folder, struct bytes name, struct out *file)
{
    char *path = mem_printf("%s/%.*s", folder, (int)name.len, (const char *)name.data);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), r = fd < 0 ? -errno : 0;
    mem_free(path);
    for (ssize_t len = 1; r == 0 && len > 0;) {
        uint8_t part[4096];
        len = read(fd, part, sizeof(part));
        if (len > 0)
            out_bytes(file, part, (size_t)len);
        r = len < 0 ? -errno : file->len > FILE_SIZE_MAX ? -EFBIG : 0;
    }
    if (fd >= 0)
        (void)close(fd);
    return r;
}

static void explain(const char *folder, struct bytes name, int r, char error[ZONE_ERROR_SIZE])
{
    struct out file = { 0 };
    int len = name.len < 40 ? (int)name.len : 40;
    const char *text = name.len ? (const char *)name.data : "";
    if (r != -ENOENT && r != -ENOTDIR && r != -EISDIR)
        (void)snprintf(error, ZONE_ERROR_SIZE, "the time zone '%.*s' in %.60s can't be read: %.60s",
            len, text, folder, r ? c_strerror(-r) : "its file is not valid");
    else if (is_zone_name(name) && read_file(folder, bytes_text("Etc/UTC"), &file) == -ENOENT)
        (void)snprintf(error, ZONE_ERROR_SIZE,
            "the time zone '%.*s' needs tzdata, which is not in %.60s: install it, or set TZDIR",
            len, text, folder);
    else
        (void)snprintf(error, ZONE_ERROR_SIZE,
            "there is no time zone '%.*s'; zones are written like 'Europe/Berlin', 'UTC' or "
            "'+05:30'",
            len, text);
    out_done(&file);
}

struct zone *zone_load(struct bytes name, char error[ZONE_ERROR_SIZE])
{
    struct zone *zone = fixed_zone(name);
    if (zone)
        return zone;
    struct out file = { 0 };
    const char *folder = secure_getenv("TZDIR");
    folder = folder && *folder ? folder : "/usr/share/zoneinfo";
    int r = is_zone_name(name) ? read_file(folder, name, &file) : -ENOENT;
    zone = r == 0 ? zone_parse(name, bytes_of(file.data, file.len)) : NULL;
    out_done(&file);
    if (!zone)
        explain(folder, name, r, error);
    return zone;
}

/* ---- converting ------------------------------------------------------------------------------ */

struct zone_period zone_period_at(const struct zone *zone, int64_t instant)
{
    size_t low = 0, high = zone->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (zone->spans[middle].until <= instant)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == zone->count)
        return zone_rule_period_at(&zone->rule, instant);
    const struct span *span = &zone->spans[low];
    return (struct zone_period){ span->type.offset_ms, span->until, span->type.abbreviation };
}

/* Find the first period whose clocks reach a local time. If they skip it, return the instant of the
 * change if `at_change` is set, and otherwise use the offset from before. */
static int64_t find_instant(const struct zone *zone, int64_t local, bool at_change)
{
    struct zone_period period = zone_period_at(zone, local - OFFSET_MS_MAX);
    while (local - period.offset_ms >= period.until) {
        struct zone_period next = zone_period_at(zone, period.until);
        if (local - next.offset_ms < period.until)
            return at_change ? period.until : local - period.offset_ms;
        period = next;
    }
    return local - period.offset_ms;
}

int64_t zone_instant(const struct zone *zone, int64_t local)
{
    return find_instant(zone, local, false);
}

int64_t zone_first_reached(const struct zone *zone, int64_t local)
{
    return find_instant(zone, local, true);
}

int64_t zone_reached(const struct zone *zone, int64_t instant)
{
    int64_t reached = INT64_MIN;
    for (int64_t at = instant - INT64_C(2) * OFFSET_MS_MAX; at <= instant;) {
        struct zone_period period = zone_period_at(zone, at);
        int64_t last = (period.until <= instant ? period.until - 1 : instant) + period.offset_ms;
        reached = last > reached ? last : reached;
        at = period.until;
    }
    return reached;
}

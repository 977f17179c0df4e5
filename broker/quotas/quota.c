/* See quota.h. */
#include "broker/quotas/quota.h"

#include <arpa/inet.h>
#include <math.h>
#include <string.h>

#include "protocol/base/check.h"
#include "protocol/base/cursor.h"

enum { VALUE_FORMAT = 1, NAME_ABSENT = 0, NAME_DEFAULT = 1, NAME_GIVEN = 2 };

/* Kafka rounds a value that is within this distance of a whole number. */
static const double whole_tolerance = 1e-6;

static const struct {
    const char *name;
    bool of_address; /* a limit of addresses, not of users and client ids */
    double max;      /* the value must be a whole number up to this; 0: any positive number */
} kinds[] = {
    [QUOTA_PRODUCE] = { "producer_byte_rate", false, 0x1p63 },
    [QUOTA_FETCH] = { "consumer_byte_rate", false, 0x1p63 },
    [QUOTA_REQUEST] = { "request_percentage", false, 0 },
    [QUOTA_MUTATION] = { "controller_mutation_rate", false, 0 },
    [QUOTA_CONNECTION] = { "connection_creation_rate", true, INT32_MAX },
};

static const char *const types[] = {
    [QUOTA_USER] = "user",
    [QUOTA_CLIENT_ID] = "client-id",
    [QUOTA_IP] = "ip",
};

const char *quota_kind_name(enum quota_kind kind)
{
    return kinds[kind].name;
}

const char *quota_type_name(enum quota_type type)
{
    return types[type];
}

bool quota_kind_find(struct bytes name, enum quota_kind *ret)
{
    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        *ret = (enum quota_kind)kind;
        if (bytes_equal_text(name, kinds[kind].name))
            return true;
    }
    return false;
}

bool quota_type_find(struct bytes name, enum quota_type *ret)
{
    for (int type = 0; type < QUOTA_TYPES; type++) {
        *ret = (enum quota_type)type;
        if (bytes_equal_text(name, types[type]))
            return true;
    }
    return false;
}

bool quota_limits_equal(const struct quota_limits *a, const struct quota_limits *b)
{
    for (int kind = 0; kind < QUOTA_KINDS; kind++)
        if (a->of[kind] != b->of[kind])
            return false;
    return true;
}

/* ---- checks ---- */

const char *quota_entity_fault(const struct quota_entity *entity)
{
    bool any = false;
    for (int type = 0; type < QUOTA_TYPES; type++) {
        const struct quota_name *name = &entity->names[type];
        any |= name->present;
        if (name->present && name->text.data && name->text.len == 0)
            return "The name of an entity must not be empty";
        if (name->text.len > QUOTA_NAME_MAX)
            return "The name of an entity may have at most 255 bytes";
    }
    if (!any)
        return "The entity has neither a user, nor a client id, nor an address";
    const struct quota_name *address = &entity->names[QUOTA_IP];
    if (!address->present)
        return NULL;
    if (entity->names[QUOTA_USER].present || entity->names[QUOTA_CLIENT_ID].present)
        return "An address can't be combined with a user or a client id";
    char text[QUOTA_ADDRESS_TEXT_MAX];
    if (address->text.data && !quota_address_text(address->text, text))
        return "The address must be a numeric IP address";
    return NULL;
}

const char *quota_limit_fault(const struct quota_entity *entity, enum quota_kind kind, double value)
{
    if (kinds[kind].of_address != entity->names[QUOTA_IP].present)
        return "The entity can't have this quota";
    if (!(value > 0)) /* also catches NaN */
        return "A quota must be greater than 0";
    if (kinds[kind].max == 0)
        return NULL;
    if (value > kinds[kind].max)
        return "The quota is too large";
    if (fabs(value - trunc(value)) > whole_tolerance)
        return "The quota must be a whole number";
    return NULL;
}

bool quota_address_text(struct bytes name, char text[static QUOTA_ADDRESS_TEXT_MAX])
{
    char given[QUOTA_ADDRESS_TEXT_MAX];
    struct in6_addr address;
    struct in_addr mapped;
    if (name.len >= sizeof(given) || memchr(name.data, 0, name.len))
        return false;
    memcpy(given, name.data, name.len);
    given[name.len] = 0;
    if (inet_pton(AF_INET, given, &mapped) != 1) {
        if (inet_pton(AF_INET6, given, &address) != 1)
            return false;
        if (!IN6_IS_ADDR_V4MAPPED(&address))
            return inet_ntop(AF_INET6, &address, text, QUOTA_ADDRESS_TEXT_MAX);
        memcpy(&mapped, &address.s6_addr[12], sizeof(mapped));
    }
    return inet_ntop(AF_INET, &mapped, text, QUOTA_ADDRESS_TEXT_MAX);
}

/* ---- the store ---- */

void quota_key_encode(const struct quota_entity *entity, struct out *out)
{
    for (int type = 0; type < QUOTA_TYPES; type++) {
        const struct quota_name *name = &entity->names[type];
        if (!name->present) {
            out_u8(out, NAME_ABSENT);
        } else if (!name->text.data) {
            out_u8(out, NAME_DEFAULT);
        } else {
            out_u8(out, NAME_GIVEN);
            out_u16(out, (uint16_t)name->text.len);
            out_bytes(out, name->text.data, name->text.len);
        }
    }
}

bool quota_key_decode(struct bytes key, struct quota_entity *ret)
{
    struct cursor cursor = cursor_of(key);
    *ret = (struct quota_entity){ 0 };
    for (int type = 0; type < QUOTA_TYPES; type++) {
        uint8_t form = cursor_u8(&cursor);
        if (form > NAME_GIVEN)
            return false;
        ret->names[type].present = form != NAME_ABSENT;
        if (form == NAME_GIVEN)
            ret->names[type].text = cursor_bytes(&cursor, cursor_u16(&cursor));
    }
    return !cursor.bad && cursor.left == 0;
}

void quota_value_encode(const struct quota_limits *limits, struct out *out)
{
    uint8_t count = 0;
    for (int kind = 0; kind < QUOTA_KINDS; kind++)
        if (limits->of[kind] > 0)
            count++;
    out_u8(out, VALUE_FORMAT);
    out_u8(out, count);
    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        uint64_t bits;
        if (!(limits->of[kind] > 0))
            continue;
        memcpy(&bits, &limits->of[kind], sizeof(bits));
        out_u8(out, (uint8_t)kind);
        out_u64(out, bits);
    }
}

bool quota_value_decode(struct bytes value, struct quota_limits *ret)
{
    struct cursor cursor = cursor_of(value);
    *ret = (struct quota_limits){ 0 };
    if (!value.data || cursor_u8(&cursor) != VALUE_FORMAT)
        return false;
    for (uint8_t left = cursor_u8(&cursor); left > 0; left--) {
        uint8_t kind = cursor_u8(&cursor);
        uint64_t bits = cursor_u64(&cursor);
        if (cursor.bad || kind >= QUOTA_KINDS)
            return false;
        memcpy(&ret->of[kind], &bits, sizeof(bits));
    }
    return !cursor.bad;
}

/* ---- precedence ---- */

struct quota_match quota_find(struct bytes user, struct bytes client_id,
    double (*lookup)(void *context, const struct quota_entity *entity), void *context)
{
    const struct quota_name any = { true, bytes_of(NULL, 0) }, none = { 0 };
    const struct quota_name this_user = { true, user }, this_client = { true, client_id };
    const struct quota_entity levels[] = {
        { { this_user, this_client, none } },
        { { this_user, any, none } },
        { { this_user, none, none } },
        { { any, this_client, none } },
        { { any, any, none } },
        { { any, none, none } },
        { { none, this_client, none } },
        { { none, any, none } },
    };
    for (size_t i = 0; i < ARRAY_COUNT(levels); i++) {
        const struct quota_name *names = levels[i].names;
        /* Quotas of client ids, including the default, do not apply to a client without a client
         * id. */
        if (names[QUOTA_CLIENT_ID].present && client_id.len == 0)
            continue;
        double limit = lookup(context, &levels[i]);
        if (limit > 0)
            return (struct quota_match){ limit, names[QUOTA_USER].present,
                names[QUOTA_CLIENT_ID].present };
    }
    return (struct quota_match){ 0 };
}

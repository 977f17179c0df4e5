/*
 * uuid.h - Kafka's 16-byte ids for topics, clusters and directories, and their text form.
 *
 * The text is base64url without padding, always 22 characters ("kPv2vGN7QMu6IY2vQWNKwA"). In
 * messages an id is sent as its 16 bytes; 16 zeros mean "none".
 */
#ifndef PROTOCOL_KAFKA_UUID_H
#define PROTOCOL_KAFKA_UUID_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "protocol/base/bytes.h"

struct random;

enum { UUID_TEXT_LEN = 22 };

struct uuid {
    uint8_t b[16];
};

static inline bool uuid_equal(struct uuid a, struct uuid b)
{
    return memcmp(a.b, b.b, sizeof(a.b)) == 0;
}

bool uuid_zero(struct uuid uuid);
/* Write the text form: 22 characters and a NUL. */
void uuid_text(struct uuid uuid, char text[UUID_TEXT_LEN + 1]);
/* Parse the text form. Returns 0, or -EINVAL if the text does not have 22 characters of base64url,
 * or if the 4 unused bits of the last character are not zero. */
int uuid_parse(struct bytes text, struct uuid *ret_uuid) MUST_CHECK;
/* Return a new random id (UUID version 4). It is never zero or one of the ids that Kafka reserves
 * (the first 15 bytes are zero), and its text never begins with '-', because a command line would
 * read that as an option. */
struct uuid uuid_random(struct random *random);

#endif

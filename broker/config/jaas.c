/* See jaas.h. */
#include "broker/config/jaas.h"

#include <errno.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

struct reader {
    struct bytes text;
    size_t at;
    struct out word; /* the last word, with a NUL at its end */
};

static bool at_end(const struct reader *reader)
{
    return reader->at == reader->text.len;
}

static bool skip(struct reader *reader, const char *text)
{
    struct bytes rest = bytes_of(reader->text.data + reader->at, reader->text.len - reader->at);

    if (!bytes_begin_with(rest, bytes_text(text)))
        return false;
    reader->at += strlen(text);
    return true;
}

/* Skip white space and comments. */
static void skip_space(struct reader *reader)
{
    while (!at_end(reader)) {
        if (reader->text.data[reader->at] <= ' ')
            reader->at++;
        else if (skip(reader, "//"))
            while (!at_end(reader) && reader->text.data[reader->at] != '\n')
                reader->at++;
        else if (skip(reader, "/*"))
            while (!at_end(reader) && !skip(reader, "*/"))
                reader->at++;
        else
            return;
    }
}

/* Read the rest of an escape after its backslash: up to three octal digits, a letter for a control
 * character, or the character itself. */
static uint8_t read_escape(struct reader *reader)
{
    static const char letters[] = "abfnrtv", bytes[] = "\a\b\f\n\r\t\v";
    uint8_t c = reader->text.data[reader->at++];
    unsigned value = c - (unsigned)'0', digits = value <= 3 ? 3 : 2;

    if (value > 7) {
        const char *letter = c ? strchr(letters, c) : NULL;
        return letter ? (uint8_t)bytes[letter - letters] : c;
    }
    for (unsigned i = 1; i < digits && !at_end(reader); i++) {
        unsigned digit = reader->text.data[reader->at] - (unsigned)'0';
        if (digit > 7)
            break;
        value = value * 8 + digit;
        reader->at++;
    }
    return (uint8_t)value;
}

/* Read a word with or without quotes. Returns false if there is none. */
static bool read_word(struct reader *reader)
{
    skip_space(reader);
    reader->word.len = 0;
    if (at_end(reader))
        return false;
    uint8_t quote = reader->text.data[reader->at];
    bool quoted = quote == '"' || quote == '\'';
    reader->at += quoted;
    size_t start = reader->at;
    for (;;) {
        uint8_t c = at_end(reader) ? 0 : reader->text.data[reader->at];
        if (quoted ? c == quote : c <= ' ' || strchr("=;\"'", c) != NULL)
            break;
        if (at_end(reader) || c == 0)
            return false;
        reader->at++;
        if (quoted && c == '\\' && !at_end(reader))
            c = read_escape(reader);
        out_bytes(&reader->word, &c, 1);
    }
    bool found = quoted || reader->at > start;
    reader->at += quoted;
    out_bytes(&reader->word, "", 1);
    return found;
}

static void add_option(struct jaas *jaas, char *name, const char *value)
{
    if (jaas->count == jaas->capacity)
        mem_grow(jaas->options, &jaas->capacity, jaas->count + 1);
    jaas->options[jaas->count++] = (struct jaas_option){ name, mem_strdup(value) };
}

static int read_options(struct reader *reader, struct jaas *jaas)
{
    for (;;) {
        skip_space(reader);
        if (at_end(reader))
            return 0;
        if (skip(reader, ";")) {
            skip_space(reader);
            return at_end(reader) ? 0 : -EINVAL; /* like Kafka, accept only one module */
        }
        if (!read_word(reader))
            return -EINVAL;
        char *name = mem_strdup((const char *)reader->word.data);
        skip_space(reader);
        if (!skip(reader, "=") || !read_word(reader)) {
            mem_free(name);
            return -EINVAL;
        }
        add_option(jaas, name, (const char *)reader->word.data);
    }
}

int jaas_read(struct bytes text, struct jaas *ret)
{
    static const char *const flags[] = { "required", "requisite", "sufficient", "optional" };
    struct reader reader = { .text = text };
    int error = -EINVAL;

    *ret = (struct jaas){ 0 };
    if (read_word(&reader)) {
        out_bytes(&ret->module, reader.word.data, reader.word.len);
        bool found = false, flag = read_word(&reader);
        for (size_t i = 0; i < ARRAY_COUNT(flags) && flag && !found; i++)
            found = c_strcasecmp((const char *)reader.word.data, flags[i]) == 0;
        if (found) /* this replaces reader.word */
            error = read_options(&reader, ret);
    }
    if (reader.word.data)
        explicit_bzero(reader.word.data, reader.word.capacity);
    out_done(&reader.word);
    return error;
}

const char *jaas_option(const struct jaas *jaas, const char *name)
{
    for (size_t i = jaas->count; i > 0; i--)
        if (strcmp(jaas->options[i - 1].name, name) == 0)
            return jaas->options[i - 1].value;
    return NULL;
}

const char *jaas_module_name(const struct jaas *jaas)
{
    const char *name = (const char *)jaas->module.data, *dot = strrchr(name, '.');
    return dot ? dot + 1 : name;
}

void jaas_done(struct jaas *jaas)
{
    for (size_t i = 0; i < jaas->count; i++) {
        explicit_bzero(jaas->options[i].value, strlen(jaas->options[i].value));
        mem_free(jaas->options[i].value);
        mem_free(jaas->options[i].name);
    }
    mem_free(jaas->options);
    out_done(&jaas->module);
}

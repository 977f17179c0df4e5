/* See top_screen.h. */
#include "tools/commands/top/top_screen.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "tools/cli/character.h"

enum {
    NUMBER_COLUMNS = 9, /* width of a right-aligned column, with the gap before it */
    NAME_MIN = 8,
    CELLS_MAX = 6,
};

/* ---- numbers -------------------------------------------------------------------------------- */

static void scaled(char text[TOP_NUMBER_SIZE], double number, double base, const char *units)
{
    size_t unit = 0;
    while (number >= base * 0.9995 && units[unit + 1]) {
        number /= base;
        unit++;
    }
    int digits = number >= 99.95 || (unit == 0 && number >= 9.995) || number == 0 ? 0
                 : number >= 0.9995                                               ? 1
                                                                                  : 2;
    int len = snprintf(text, TOP_NUMBER_SIZE, "%.*f", digits, number);
    if (digits && len > 2 && strcmp(text + len - 2, ".0") == 0)
        text[len -= 2] = 0;
    if (units[unit] != ' ')
        (void)snprintf(text + len, TOP_NUMBER_SIZE - (size_t)len, "%c", units[unit]);
}

void top_number(char text[TOP_NUMBER_SIZE], double number)
{
    scaled(text, number, 1000, " kMGTPE");
}

void top_bytes(char text[TOP_NUMBER_SIZE], double bytes)
{
    scaled(text, bytes, 1024, bytes > 0 ? "BKMGTPE" : " ");
}

static void write_latency(struct out *out, const char *name, const struct top_latency *latency)
{
    if (latency->median >= 0)
        out_printf(out, " %s %.3g / %.3g ms", name, latency->median * 1000, latency->most * 1000);
    else
        out_printf(out, " %s -", name);
}

static void write_uptime(struct out *out, double seconds)
{
    long minutes = (long)(seconds / 60);
    if (minutes >= 24 * 60)
        out_printf(out, "up %ld d %ld h", minutes / 60 / 24, minutes / 60 % 24);
    else if (minutes >= 60)
        out_printf(out, "up %ld h %ld min", minutes / 60, minutes % 60);
    else
        out_printf(out, "up %ld min %ld s", minutes, (long)seconds % 60);
}

/* ---- text ----------------------------------------------------------------------------------- */

/* Append `text`, cut to `columns`, and return how many columns it takes. A text that is cut ends
 * with '~'. */
static size_t write_clipped(struct out *out, const char *text, size_t columns)
{
    size_t used = 0, fit = out->len, fit_used = 0; /* `fit`: last position with room for '~' */
    while (*text) {
        struct character character = character_at(text);
        if (used + character.width > columns) {
            out->len = fit;
            out_text(out, columns ? "~" : "");
            return fit_used + (columns > 0);
        }
        out_bytes(out, character.shown, character.shown_len);
        text += character.len;
        used += character.width;
        if (used < columns) {
            fit = out->len;
            fit_used = used;
        }
    }
    return used;
}

struct drawing {
    const struct top_screen *screen;
    struct out *out;
    size_t rows; /* rows that are still free; SIZE_MAX: no limit */
};

static void end_line(struct drawing *drawing)
{
    out_text(drawing->out, drawing->screen->line_end);
    drawing->rows -= drawing->rows != SIZE_MAX;
}

/* Write `line` if the screen has a free row, and clear `line` in any case. */
static void write_line(struct drawing *drawing, struct out *line)
{
    out_bytes(line, "", 1);
    if (drawing->rows > 0) {
        (void)write_clipped(drawing->out, (const char *)line->data, drawing->screen->columns);
        end_line(drawing);
    }
    line->len = 0;
}

/* Write a name and right-aligned cells. If the line is too short for all cells, the last ones are
 * left out. */
static void write_row(
    struct drawing *drawing, const char *name, const char *const *cells, size_t count)
{
    size_t columns = drawing->screen->columns;
    while (count > 0 && columns < NAME_MIN + count * NUMBER_COLUMNS)
        count--;
    size_t name_columns = columns - count * NUMBER_COLUMNS;
    size_t used = write_clipped(drawing->out, name, name_columns);
    out_printf(drawing->out, "%*s", (int)(name_columns - used), "");
    for (size_t i = 0; i < count; i++)
        out_printf(drawing->out, "%*s", NUMBER_COLUMNS, cells[i]);
    end_line(drawing);
}

/* ---- sections ------------------------------------------------------------------------------- */

static void draw_topics(struct drawing *drawing, const struct top_figures *figures, size_t count)
{
    /* the order of enum top_order; the mark shows by which column the topics are sorted */
    static const char *const plain[] = { "RECORDS/S", "IN/S", "OUT/S", "SIZE" };
    static const char *const marked[] = { "*REC/S", "*IN/S", "*OUT/S", "*SIZE" };
    const char *heads[ARRAY_COUNT(plain)];
    for (size_t i = 0; i < ARRAY_COUNT(plain); i++)
        heads[i] = i == (size_t)drawing->screen->order ? marked[i] : i ? plain[i] : "REC/S";
    write_row(drawing, drawing->screen->order == TOP_NAME ? "*TOPIC" : "TOPIC", heads,
        ARRAY_COUNT(heads));
    for (size_t i = 0; i < count; i++) {
        const struct top_topic *topic = &figures->topics[i];
        char records[TOP_NUMBER_SIZE], in[TOP_NUMBER_SIZE], sent[TOP_NUMBER_SIZE];
        char size[TOP_NUMBER_SIZE];
        top_number(records, topic->records_in);
        top_bytes(in, topic->bytes_in);
        top_bytes(sent, topic->bytes_out);
        top_bytes(size, topic->size);
        write_row(drawing, topic->name, (const char *const[]){ records, in, sent, size }, 4);
    }
}

static void draw_groups(struct drawing *drawing, const struct top_figures *figures, size_t count)
{
    write_row(drawing, "GROUP", (const char *const[]){ "LAG", "REC/S" }, 2);
    for (size_t i = 0; i < count; i++) {
        char lag[TOP_NUMBER_SIZE], records[TOP_NUMBER_SIZE];
        top_number(lag, figures->groups[i].lag);
        top_number(records, figures->groups[i].records);
        write_row(drawing, figures->groups[i].name, (const char *const[]){ lag, records }, 2);
    }
}

static void draw_processors(
    struct drawing *drawing, const struct top_figures *figures, size_t count)
{
    write_row(drawing, "PROCESSOR",
        (const char *const[]){ "LAG", "IN/S", "OUT/S", "DEAD", "RESTARTS" }, 5);
    for (size_t i = 0; i < count; i++) {
        const struct top_processor *one = &figures->processors[i];
        char lag[TOP_NUMBER_SIZE], in[TOP_NUMBER_SIZE], sent[TOP_NUMBER_SIZE];
        char dead[TOP_NUMBER_SIZE], restarts[TOP_NUMBER_SIZE];
        struct out name = { 0 };
        top_number(lag, one->lag);
        top_number(in, one->records_in);
        top_number(sent, one->records_out);
        top_number(dead, one->dead_letters);
        top_number(restarts, one->restarts);
        if (strcmp(one->state, "RUNNING") != 0)
            out_printf(&name, "%s ", one->state);
        else if (one->warnings > 0)
            out_text(&name, "WARNING ");
        out_text(&name, one->name);
        out_bytes(&name, "", 1);
        write_row(drawing, (const char *)name.data,
            (const char *const[]){ lag, in, sent, dead, restarts }, 5);
        out_done(&name);
    }
}

/* Divide the rows among the sections: each gets an equal share, or less if it needs less. */
static void share_rows(size_t rows, size_t counts[3])
{
    enum { OVERHEAD = 2 }; /* the head and the empty line before it */
    size_t wanted[3], sections = 0;
    for (size_t i = 0; i < 3; i++) {
        wanted[i] = counts[i] ? counts[i] + OVERHEAD : 0;
        sections += counts[i] > 0;
        counts[i] = 0;
    }
    /* the section that needs the least gets its rows first */
    for (; sections > 0; sections--) {
        size_t least = 3;
        for (size_t i = 0; i < 3; i++) {
            if (wanted[i] && (least == 3 || wanted[i] < wanted[least]))
                least = i;
        }
        size_t share = rows / sections < wanted[least] ? rows / sections : wanted[least];
        counts[least] = share > OVERHEAD ? share - OVERHEAD : 0;
        rows -= counts[least] ? share : 0;
        wanted[least] = 0;
    }
}

static void draw_head(struct drawing *drawing, const struct top_figures *figures)
{
    struct out line = { 0 };
    char first[TOP_NUMBER_SIZE], second[TOP_NUMBER_SIZE], third[TOP_NUMBER_SIZE];
    top_bytes(first, figures->disk_free);
    out_printf(&line, "Millrace %s   ", figures->version);
    write_uptime(&line, figures->uptime);
    out_printf(&line, "   %.0f connections   CPU %.0f %%   disk %s free", figures->connections,
        figures->cpu * 100, first);
    write_line(drawing, &line);
    top_number(first, figures->records_in);
    top_bytes(second, figures->bytes_in);
    top_bytes(third, figures->bytes_out);
    out_printf(&line, "per second: %s records in, %s in, %s out", first, second, third);
    top_number(first, figures->requests);
    top_number(second, figures->errors);
    out_printf(&line, ", %s requests, %s errors", first, second);
    write_line(drawing, &line);
    out_text(&line, "median / 99 %:");
    write_latency(&line, "produce", &figures->produce);
    write_latency(&line, "commit", &figures->commit);
    write_line(drawing, &line);
    out_done(&line);
}

static void draw_sections(struct drawing *drawing, const struct top_figures *figures)
{
    static void (*const draw[])(struct drawing *, const struct top_figures *,
        size_t) = { draw_topics, draw_groups, draw_processors };
    size_t counts[] = { figures->topic_count, figures->group_count, figures->processor_count };
    if (drawing->rows != SIZE_MAX)
        share_rows(drawing->rows, counts);
    for (size_t i = 0; i < ARRAY_COUNT(draw); i++) {
        if (counts[i] == 0)
            continue;
        end_line(drawing);
        draw[i](drawing, figures, counts[i]);
    }
}

void top_screen_draw(
    const struct top_screen *screen, const struct top_figures *figures, struct out *out)
{
    struct drawing drawing = { screen, out, screen->rows ? screen->rows : SIZE_MAX };
    locale_t locale = character_begin();
    if (screen->last_line && drawing.rows != SIZE_MAX)
        drawing.rows--;
    draw_head(&drawing, figures);
    draw_sections(&drawing, figures);
    if (screen->last_line) {
        while (drawing.rows != SIZE_MAX && drawing.rows > 0)
            end_line(&drawing);
        (void)write_clipped(out, screen->last_line, screen->columns);
    }
    character_end(locale);
}

/*
 * storage.c - `millrace storage check` verifies a data directory without changing it
 * (storage/recovery/check.h), `millrace storage backup` lets the running broker copy its data, and
 * `millrace storage restore` puts such a copy back (storage/backup/restore.h).
 *
 * Results of the check are printed as soon as they are found. With --json they are printed as one
 * object at the end. Messages of the recovery go to standard error and, with --json, also into this
 * object.
 */
#include "tools/commands/admin/storage.h"

#include <errno.h>
#include <grp.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "protocol/text/terminal.h"
#include "storage/backup/restore.h"
#include "storage/disk/disk_parents.h"
#include "storage/recovery/check.h"
#include "tools/cli/print_json.h"
#include "tools/cli/process_request.h"

struct storage_settings {
    struct settings settings;
    const char *data_dir;
    bool json, replace, accept_loss;
};

#define FIELD(member) offsetof(struct storage_settings, member)
#define DATA_DIR_HELP                                                                              \
    "the data directory, log.dirs of the broker (default: /var/lib/millrace (root) or\n"           \
    "~/.local/share/millrace)"
static const struct option check_options[] = {
    { 'd', "data-dir", "DIR", DATA_DIR_HELP, NULL, OPTION_TEXT, FIELD(data_dir), 0, 0 },
    { 0, "json", NULL, "print JSON", NULL, OPTION_SWITCH, FIELD(json), 0, 0 },
    { 0 },
};
static const struct option restore_options[] = {
    { 'd', "data-dir", "DIR", DATA_DIR_HELP, NULL, OPTION_TEXT, FIELD(data_dir), 0, 0 },
    { 0, "replace", NULL, "move the data that DIR has now to DIR/replaced.N", NULL, OPTION_SWITCH,
        FIELD(replace), 0, 0 },
    { 0, "accept-loss", NULL, "restore a damaged or incomplete backup as it is", NULL,
        OPTION_SWITCH, FIELD(accept_loss), 0, 0 },
    { 0 },
};
#undef DATA_DIR_HELP
#undef FIELD

struct printer {
    json_t *root, *logs, *segments, *messages; /* NULL for text output */
    char *log;                                 /* "TOPIC-PARTITION" of the log being checked */
    bool headed;
};

static const char *const footers[] = {
    [CHECK_FOOTER_NONE] = "none",
    [CHECK_FOOTER_WHOLE] = "whole",
    [CHECK_FOOTER_MISSING] = "missing",
    [CHECK_FOOTER_BAD] = "bad",
};

/* ---- text ---------------------------------------------------------------------------------- */

static void text_segment(struct printer *printer, const struct check_segment *segment)
{
    if (!printer->headed)
        terminal_print(
            "%-32s %14s %14s %12s %12s  %s\n", "LOG", "FROM", "TO", "RECORDS", "BYTES", "FOOTER");
    printer->headed = true;
    terminal_print("%-32s %14" PRId64 " %14" PRId64 " %12" PRIu64 " %12" PRIu64 "  %s\n",
        printer->log, segment->base_offset, segment->end_offset - 1, segment->records,
        segment->size, footers[segment->footer]);
    if (segment->status < 0)
        terminal_print("  DAMAGED: %s: offsets %" PRId64 " to %" PRId64 ": the file: %s\n",
            printer->log, segment->base_offset, segment->end_offset - 1,
            c_strerror(-segment->status));
    for (size_t i = 0; i < segment->damage_count; i++) {
        const struct damage *damage = &segment->damages[i];
        terminal_print("  DAMAGED: %s: offsets %" PRId64 " to %" PRId64 " (bytes %" PRIu64
                       " to %" PRIu64 " of the segment that begins at %" PRId64 ")\n",
            printer->log, damage->offset, damage->end_offset - 1, damage->position,
            damage->end_position - 1, segment->base_offset);
    }
}

static void text_totals(const char *dir, const struct check_totals *totals, bool damaged)
{
    terminal_print("%s: %s: %" PRIu64 " logs, %" PRIu64 " segments, %" PRIu64 " records, %" PRIu64
                   " bytes; the last stop was %s\n",
        dir, damaged ? "DAMAGED" : "whole", totals->logs, totals->segments, totals->records,
        totals->bytes, totals->unclean ? "not clean" : "clean");
    if (totals->damages)
        terminal_print("%" PRIu64 " damaged places take %" PRIu64 " offsets\n", totals->damages,
            totals->offsets_damaged);
    if (totals->refused)
        terminal_print("`millrace serve` refuses this directory unless --accept-loss is given\n");
}

/* ---- events -------------------------------------------------------------------------------- */

static void on_log(void *context, const struct check_log *log)
{
    struct printer *printer = context;
    mem_free(printer->log);
    printer->log = mem_printf("%s-%" PRId32, log->topic, log->partition);
    if (log->refused_from >= 0 && !printer->root)
        terminal_print("  DAMAGED: %s: offsets %" PRId64 " to %" PRId64
                       ": in the write-ahead log; reads from there on and appends are refused\n",
            printer->log, log->refused_from, log->end_offset - 1);
    if (!printer->root)
        return;
    printer->segments = json_array();
    json_t *value = json_pack("{s:s, s:i, s:I, s:I, s:I, s:o}", "topic", log->topic, "partition",
        log->partition, "start_offset", (json_int_t)log->start_offset, "end_offset",
        (json_int_t)log->end_offset, "bytes", (json_int_t)log->size, "segments", printer->segments);
    if (value && log->refused_from >= 0)
        (void)json_object_set_new(value, "refused_from", json_integer(log->refused_from));
    (void)json_array_append_new(printer->logs, value);
}

static void on_segment(void *context, const struct check_segment *segment)
{
    struct printer *printer = context;
    if (!printer->root) {
        text_segment(printer, segment);
        return;
    }
    json_t *damages = json_array();
    for (size_t i = 0; i < segment->damage_count; i++) {
        const struct damage *damage = &segment->damages[i];
        (void)json_array_append_new(damages,
            json_pack("{s:I, s:I, s:I, s:I}", "offset", (json_int_t)damage->offset, "end_offset",
                (json_int_t)damage->end_offset, "position", (json_int_t)damage->position,
                "end_position", (json_int_t)damage->end_position));
    }
    json_t *value = json_pack("{s:I, s:I, s:I, s:I, s:I, s:s, s:o}", "base_offset",
        (json_int_t)segment->base_offset, "end_offset", (json_int_t)segment->end_offset, "bytes",
        (json_int_t)segment->size, "records", (json_int_t)segment->records, "batches",
        (json_int_t)segment->batches, "footer", footers[segment->footer], "damaged", damages);
    if (value && segment->status < 0)
        (void)json_object_set_new(value, "error", json_string(c_strerror(-segment->status)));
    (void)json_array_append_new(printer->segments, value);
}

static void on_message(void *context, enum log_level level, const char *line)
{
    static const char *const levels[] = { "error", "warning", "info", "debug" };
    struct printer *printer = context;
    terminal_message("%s: %s\n", levels[level], line);
    if (printer->root)
        (void)json_array_append_new(
            printer->messages, json_pack("{s:s, s:s}", "level", levels[level], "line", line));
}

/* ---- the command --------------------------------------------------------------------------- */

static char *directory_of(const struct storage_settings *settings)
{
    const char *home = getenv("HOME");
    if (settings->data_dir)
        return mem_strdup(settings->data_dir);
    if (geteuid() == 0 || !home)
        return mem_strdup("/var/lib/millrace");
    return mem_printf("%s/.local/share/millrace", home);
}

static void print_report(
    struct printer *printer, const char *dir, const struct check_totals *totals, bool damaged)
{
    json_t *value = json_pack("{s:s, s:b, s:b, s:b, s:I, s:I, s:I, s:I, s:I, s:I, s:O, s:O}", "dir",
        dir, "damaged", damaged, "refused", totals->refused, "clean", !totals->unclean,
        "logs_count", (json_int_t)totals->logs, "segments", (json_int_t)totals->segments, "records",
        (json_int_t)totals->records, "bytes", (json_int_t)totals->bytes, "damages",
        (json_int_t)totals->damages, "offsets_damaged", (json_int_t)totals->offsets_damaged, "logs",
        printer->logs, "said", printer->messages);
    print_json(value);
}

static int check_run(struct settings *common)
{
    struct storage_settings *settings = container_of(common, struct storage_settings, settings);
    struct printer printer = { 0 };
    struct check_events events = { &printer, on_log, on_segment, on_message };
    struct check_totals totals = { 0 };
    struct disk *disk;
    char *dir = directory_of(settings);
    if (settings->json) {
        printer.root = json_object();
        printer.logs = json_array();
        printer.messages = json_array();
    }
    int status = disk_plain_create(&disk);
    if (status == 0) {
        status = storage_check(dir, disk, &events, &totals);
        disk->table->destroy(disk);
    }
    bool damaged = totals.refused || totals.damages || totals.errors;
    if (status == -EBUSY)
        command_error(common, "%s is in use: stop the broker first", dir);
    else if (status == -EPROTO)
        command_error(common, "cannot check %s: it is no data directory of this version", dir);
    else if (status < 0)
        command_error(common, "cannot check %s: %s", dir, c_strerror(-status));
    else if (settings->json)
        print_report(&printer, dir, &totals, damaged);
    else
        text_totals(dir, &totals, damaged);
    json_decref(printer.root);
    json_decref(printer.logs);
    json_decref(printer.messages);
    mem_free(printer.log);
    mem_free(dir);
    if (status < 0)
        return EXIT_USAGE;
    return damaged ? EXIT_FAILED : EXIT_DONE;
}

/* ---- backup -------------------------------------------------------------------------------- */

enum { BACKUP_WAIT_S = 7 * 86400 };

static const struct option backup_options[] = {
    { 's', "socket", "PATH",
        "the broker's control socket (default: $MILLRACE_SOCKET, or control.sock in\n"
        "/var/lib/millrace (root) or ~/.local/share/millrace)",
        NULL, OPTION_TEXT, offsetof(struct process_settings, socket), 0, 0 },
    { 0 },
};

static int backup_run(struct settings *common)
{
    struct process_settings *settings = container_of(common, struct process_settings, settings);
    const char *dir = common->arguments.items[0];
    char *here = *dir == '/' ? NULL : disk_real_path(".");
    char *path = here ? mem_printf("%s/%s", here, dir) : mem_strdup(dir);
    json_t *response;
    settings->timeout_s = BACKUP_WAIT_S;
    int code =
        process_request(settings, "POST", "/v1/backup", json_pack("{s:s}", "dir", path), &response);
    if (code == EXIT_DONE)
        json_decref(response);
    mem_free(path);
    mem_free(here);
    return code;
}

/* ---- restore ------------------------------------------------------------------------------- */

static void restore_said(void *context, enum log_level level, const char *line)
{
    command_error(context, "%s", line);
}

/* If the user is root, switch to the owner of `dir`, so that the broker can use the files. */
static int become_owner(const struct settings *settings, const char *dir)
{
    struct stat info;
    if (geteuid() != 0 || stat(dir, &info) < 0 || info.st_uid == 0)
        return 0;
    command_error(settings, "working as user %u, who owns %s", (unsigned)info.st_uid, dir);
    return setgroups(0, NULL) < 0 || setgid(info.st_gid) < 0 || setuid(info.st_uid) < 0 ? -errno
                                                                                        : 0;
}

/* Return the real path of a directory, or NULL after an error message. */
static char *resolve(const struct settings *settings, const char *dir, bool create)
{
    int status = create ? disk_make_parents(dir) : 0;
    char *real = status ? NULL : disk_real_path(dir);
    if (!real)
        command_error(settings, "%s: %s", dir, c_strerror(status ? -status : errno));
    return real;
}

static int restore_between(struct storage_settings *settings, const char *backup, const char *dir)
{
    struct settings *common = &settings->settings;
    struct restore_config config = { backup, dir, settings->replace, settings->accept_loss,
        restore_said, common };
    struct disk *disk;
    int status = become_owner(common, dir);
    if (status == 0)
        status = disk_plain_create(&disk);
    if (status) {
        command_error(common, "%s: %s", dir, c_strerror(-status));
        return EXIT_FAILED;
    }
    status = storage_restore(disk, &config);
    disk->table->destroy(disk);
    if (status == 0)
        terminal_print("restored %s to %s\n", backup, dir);
    return status < 0 ? EXIT_FAILED : EXIT_DONE;
}

static int restore_run(struct settings *common)
{
    struct storage_settings *settings = container_of(common, struct storage_settings, settings);
    char *given = directory_of(settings);
    char *backup = resolve(common, common->arguments.items[0], false);
    char *dir = backup ? resolve(common, given, true) : NULL;
    int code = dir ? restore_between(settings, backup, dir) : EXIT_FAILED;
    mem_free(dir);
    mem_free(backup);
    mem_free(given);
    return code;
}

const struct command storage_commands[] = {
    { .name = "backup",
        .synopsis = "DIR [OPTION]...",
        .summary = "Copy the data of the running broker to a new directory.",
        .details =
            "The broker writes the copy, so DIR is a path on its machine, in a directory where\n"
            "its user may write. It contains everything that was acknowledged when the command\n"
            "began. `millrace storage restore` puts it back.\n"
            "\n"
            "Examples:\n"
            "  millrace storage backup /backup/monday\n",
        .own = backup_options,
        .arguments_min = 1,
        .arguments_max = 1,
        .settings_size = sizeof(struct process_settings),
        .run = backup_run },
    { .name = "restore",
        .synopsis = "BACKUP [OPTION]...",
        .summary = "Put a backup into the data directory of a stopped broker.",
        .details =
            "Copies and verifies BACKUP before it touches the data in DIR, so the disk needs room\n"
            "for both. It deletes nothing and does not change BACKUP. If it is interrupted, no\n"
            "broker starts on DIR until you have run it again. Root works as the owner of DIR.\n"
            "\n"
            "Examples:\n"
            "  millrace storage restore /backup/monday --data-dir /var/lib/millrace --replace\n",
        .own = restore_options,
        .arguments_min = 1,
        .arguments_max = 1,
        .settings_size = sizeof(struct storage_settings),
        .run = restore_run },
    { .name = "check",
        .synopsis = "[OPTION]...",
        .summary = "Read and verify all of a data directory and report damage. Writes nothing.",
        .details = "Verifies every byte of every segment, runs the recovery of a start in memory, "
                   "and reports\n"
                   "damage by topic, partition and offsets.\n"
                   "The broker must be stopped.\n"
                   "\n"
                   "Exit codes: 0 no damage, 1 damaged, 2 the check was not possible.\n"
                   "\n"
                   "Examples:\n"
                   "  millrace storage check --data-dir /var/lib/millrace\n"
                   "  millrace storage check --json | jq '.logs[].segments[].damaged[]'\n",
        .own = check_options,
        .settings_size = sizeof(struct storage_settings),
        .run = check_run },
    { .name = NULL },
};

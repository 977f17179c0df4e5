/* spill.c - see spill.h. A key in the B-tree begins with the id of its table, big-endian. */
#include "processors/sql/adhoc/operators/spill.h"

#include <errno.h>
#include <sqlite3.h>
#include <stdio.h>
#include <sys/statvfs.h>

enum {
    ID_SIZE = 8,
    CACHE_SHARE = 8,      /* the cache of pages takes this part of the memory limit */
    LOOK_BYTES = 1 << 20, /* the free space of the disk is read after each so many */
};

struct spill {
    sqlite3 *db;
    sqlite3_stmt *insert, *drop;
    uint64_t tables;
    struct out key;
    char *directory;  /* of the file; NULL: SQLite has not created it yet */
    uint64_t reserve; /* bytes of its disk that must stay free, for the broker and others */
    size_t added;     /* bytes since the free space was read */
};

/* Return whether a call of SQLite has succeeded. Otherwise set the error. */
static bool check(struct executor *executor, int code)
{
    static const char what[] = "the rows exceed the memory of the query, and";
    if (code == SQLITE_OK || code == SQLITE_ROW || code == SQLITE_DONE)
        return true;
    if (code == SQLITE_FULL)
        executor_fail(executor, -ENOSPC, "%s the disk for temporary files is full", what);
    else if (code == SQLITE_NOMEM || code == SQLITE_TOOBIG)
        executor_fail(executor, -ENOMEM, "%s one of them is too large for a temporary file", what);
    else
        executor_fail(executor, -EIO, "%s a temporary file can't be written: see TMPDIR", what);
    return false;
}

/* The connection is closed as soon as the last cursor is freed. */
static void spill_done(void *object)
{
    struct spill *spill = object;
    (void)sqlite3_finalize(spill->insert);
    (void)sqlite3_finalize(spill->drop);
    (void)sqlite3_close_v2(spill->db);
    out_done(&spill->key);
    sqlite3_free(spill->directory);
}

static bool prepare(struct executor *executor, const char *text, sqlite3_stmt **ret)
{
    return check(executor, sqlite3_prepare_v2(executor->spill->db, text, -1, ret, NULL));
}

/* Open a database without a name, whose file SQLite deletes as soon as it has created it. */
static void open_spill(struct executor *executor)
{
    struct spill *spill = executor->spill = executor_own(executor, sizeof(*spill), spill_done);
    int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX;
    char setup[300];
    (void)snprintf(setup, sizeof(setup),
        "PRAGMA page_size = 16384; PRAGMA journal_mode = OFF; PRAGMA secure_delete = OFF;"
        "PRAGMA cache_size = -%zu; BEGIN;"
        "CREATE TABLE t (key, number, data, PRIMARY KEY (key, number)) WITHOUT ROWID",
        executor->run->memory_max / CACHE_SHARE / 1024 + 256);
    if (check(executor, sqlite3_open_v2("", &spill->db, flags, NULL)) &&
        check(executor, sqlite3_exec(spill->db, setup, NULL, NULL, NULL)) &&
        prepare(executor, "INSERT INTO t VALUES (?, ?, ?)", &spill->insert))
        (void)prepare(executor, "DELETE FROM t WHERE key >= ? AND key < ?", &spill->drop);
}

uint64_t spill_create(struct executor *executor)
{
    if (!executor->spill)
        open_spill(executor);
    return executor->status ? 0 : ++executor->spill->tables;
}

static bool bind_key(
    struct executor *executor, sqlite3_stmt *statement, int index, uint64_t table, struct bytes key)
{
    struct out *whole = &executor->spill->key;
    whole->len = 0;
    be_put64(out_add(whole, ID_SIZE), table);
    out_bytes(whole, key.data, key.len);
    return check(
        executor, sqlite3_bind_blob64(statement, index, whole->data, whole->len, SQLITE_TRANSIENT));
}

static void execute(struct executor *executor, sqlite3_stmt *statement)
{
    (void)check(executor, sqlite3_step(statement));
    (void)sqlite3_reset(statement);
}

/* End the query if half of the space is gone that was free when its file was created. */
static void check_space(struct executor *executor)
{
    struct spill *spill = executor->spill;
    struct statvfs disk;
    spill->added = 0;
    if (!spill->directory) {
        (void)sqlite3_file_control(
            spill->db, "main", SQLITE_FCNTL_TEMPFILENAME, (void *)&spill->directory);
        char *slash = spill->directory ? strrchr(spill->directory, '/') : NULL;
        if (slash)
            slash[1] = '\0';
    }
    if (!spill->directory || statvfs(spill->directory, &disk))
        return;
    uint64_t available = (uint64_t)disk.f_bavail * disk.f_frsize;
    spill->reserve = spill->reserve ? spill->reserve : available / 2;
    if (available < spill->reserve)
        executor_fail(executor, -ENOSPC,
            "the rows exceed the memory of the query, and half of the free space in %s",
            spill->directory);
}

void spill_add(struct executor *executor, uint64_t table, const struct stored_row *row)
{
    sqlite3_stmt *insert = executor->spill->insert;
    struct bytes data = bytes_or_empty(row->row);
    executor->spill->added += ID_SIZE + row->key.len + data.len;
    if (executor->spill->added >= LOOK_BYTES)
        check_space(executor);
    if (!executor->status && bind_key(executor, insert, 1, table, row->key) &&
        check(executor, sqlite3_bind_int64(insert, 2, (sqlite3_int64)row->number)) &&
        check(executor, sqlite3_bind_blob64(insert, 3, data.data, data.len, SQLITE_STATIC)))
        execute(executor, insert);
}

void spill_drop(struct executor *executor, uint64_t table)
{
    sqlite3_stmt *drop = executor->spill->drop;
    if (!executor->status && bind_key(executor, drop, 1, table, bytes_text("")) &&
        bind_key(executor, drop, 2, table + 1, bytes_text("")))
        execute(executor, drop);
}

void spill_seek(struct executor *executor, struct spill_cursor *cursor, uint64_t table,
    const struct stored_row *first, struct bytes end)
{
    static const char select[] = "SELECT key, number, data FROM t WHERE (key, number) >= (?, ?) "
                                 "AND key < ? ORDER BY key, number";
    if (executor->status || (!cursor->statement && !prepare(executor, select, &cursor->statement)))
        return;
    (void)sqlite3_reset(cursor->statement);
    if (bind_key(executor, cursor->statement, 1, table, first->key) &&
        check(executor, sqlite3_bind_int64(cursor->statement, 2, (sqlite3_int64)first->number)))
        (void)bind_key(executor, cursor->statement, 3, end.data ? table : table + 1, end);
}

static struct bytes column_bytes(sqlite3_stmt *statement, int index)
{
    const void *data = sqlite3_column_blob(statement, index);
    return bytes_or_empty(bytes_of(data, (size_t)sqlite3_column_bytes(statement, index)));
}

bool spill_next(struct executor *executor, struct spill_cursor *cursor, struct stored_row *ret)
{
    int code = executor->status ? SQLITE_DONE : sqlite3_step(cursor->statement);
    if (!check(executor, code) || code != SQLITE_ROW)
        return false;
    struct bytes key = column_bytes(cursor->statement, 0);
    ret->key = bytes_of(key.data + ID_SIZE, key.len - ID_SIZE);
    ret->number = (uint64_t)sqlite3_column_int64(cursor->statement, 1);
    ret->row = column_bytes(cursor->statement, 2);
    return true;
}

void spill_cursor_done(struct spill_cursor *cursor)
{
    (void)sqlite3_finalize(cursor->statement);
}

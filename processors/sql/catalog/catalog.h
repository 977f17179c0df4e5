/*
 * catalog.h - finds the streams, tables and topics that a statement names.
 *
 * The broker stores its catalog, and `millrace sql -b` keeps one in memory.
 */
#ifndef PROCESSORS_SQL_CATALOG_CATALOG_H
#define PROCESSORS_SQL_CATALOG_CATALOG_H

#include "processors/sql/language/syntax.h"

/* A stream, a table, a view, or a query INSERT INTO ... SELECT. */
struct sql_entry {
    char *name;        /* as it was written */
    char *declaration; /* a CREATE statement with the columns and the topic; "" for INSERT INTO */
    char *query;       /* the statement of the continuous query that writes it; "": none */
    char *processor;   /* the name under which the query runs */
    bool paused;

    /* ---- set by sql_entry_parse ---- */
    struct arena arena;
    enum sql_entry_kind { ENTRY_STREAM, ENTRY_TABLE, ENTRY_VIEW, ENTRY_INSERT } kind;
    struct bytes topic; /* of a stream or a table; otherwise null */
    bool dialect_7;     /* of its continuous query */
    /* Its continuous query or its CREATE VIEW, not bound. NULL: it has none, or see `error`. */
    const struct sql_statement *statement;
    struct sql_error error;
};
/* Derive the later members from the texts. A text that is NULL counts as empty. */
void sql_entry_parse(struct sql_entry *entry);
void sql_entry_done(struct sql_entry *entry);

struct sql_catalog {
    void *context;
    /* Copy the entry `name`, ignoring letter case, without parsing it. No text is NULL. Returns
     * false if there is none. */
    bool (*find)(void *context, struct bytes name, struct sql_entry *ret);
    bool (*has_topic)(void *context, struct bytes name);
    /* Call `offer` for the names of all entries and topics, so that an error can suggest one. */
    void (*each)(void *context, void (*offer)(void *user, const char *name), void *user);
};

/* Find an entry and parse it. Returns false if there is none. Free it with sql_entry_done. */
bool sql_catalog_find(const struct sql_catalog *catalog, struct bytes name, struct sql_entry *ret);
/* Return whether a query reads a name, directly or through views. */
bool sql_catalog_reads(
    const struct sql_catalog *catalog, const struct sql_query *query, struct bytes name);
/* Return the topic of the first stream or table that a query reads, or NULL. The caller frees it
 * with mem_free. */
char *sql_catalog_first_topic(const struct sql_catalog *catalog, const struct sql_query *query);
/* Append the declarations of the relations that a statement reads, and of the target of INSERT
 * INTO. Returns false and sets `error` if the statement reads an unknown name. */
bool sql_catalog_declare(const struct sql_catalog *catalog, const struct sql_statement *statement,
    struct out *script, struct sql_error *error);
/* Append the script that runs the continuous query of an entry: the declarations that it needs,
 * and its text. Returns false after an error. */
bool sql_catalog_script(const struct sql_catalog *catalog, const struct sql_entry *entry,
    struct out *script, struct sql_error *error);
/* Build the script of a parsed query, and run `check` on it, which appends its result to *ret.
 * `text` must end with the statement's text. Returns false on an error. The error's position refers
 * to the statement, not to the script. */
bool sql_catalog_check(const struct sql_catalog *catalog, const struct sql_statement *statement,
    struct bytes text, int (*check)(struct bytes script, struct out *ret, struct sql_error *error),
    struct out *ret, struct sql_error *error);

#endif

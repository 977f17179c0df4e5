/*
 * Tests of the rules that KIPs define for classic groups, as scripts. A line with > sends a
 * request, or lets time pass. The lines after it are the expected responses, which begin with the
 * time in milliseconds. A line with "kept" shows the state that the group has persisted.
 *
 *   > NAME joins [as ID] [static I] [version V] [offering X,Y] [saying METADATA] [session MS]
 *                [rebalance MS]
 *   > ID syncs N [static I] [protocol P] [giving ID=ASSIGNMENT ...]
 *   > ID heartbeats N [static I] => CODE
 *   > ID leaves [static I] => CODE              (ID "-": an admin client names only the instance)
 *   > ID commits N [static I] => CODE           (ID "-": a simple consumer)
 *   > ID commits-in-a-transaction N => CODE
 *   > wait MS
 *   > at-most N                                 (group.max.size)
 *   > restart
 *
 * N is a generation.
 */
#include "tests/test.h"
#include "tests/unit/broker/groups/group_world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"

enum { WORDS_MAX = 24, GIVEN_MAX = 8, LINE_MAX = 300 };

struct line {
    char text[LINE_MAX];
    const char *words[WORDS_MAX]; /* point into `text` */
    size_t count;
};

static void line_split(struct line *line, const char *from, size_t len)
{
    char *rest = line->text, *word;
    cr_assert_lt(len, (size_t)LINE_MAX);
    memcpy(line->text, from, len);
    line->text[len] = '\0';
    line->count = 0;
    while ((word = strsep(&rest, " ")))
        if (*word) {
            cr_assert_lt(line->count, (size_t)WORDS_MAX);
            line->words[line->count++] = word;
        }
}

/* Return the word after the word `name`, or `otherwise` if the line does not contain `name`. */
static const char *word_of(const struct line *line, const char *name, const char *otherwise)
{
    for (size_t i = 1; i + 1 < line->count; i++)
        if (strcmp(line->words[i], name) == 0)
            return line->words[i + 1];
    return otherwise;
}

static int32_t number_of(const struct line *line, const char *name, int32_t otherwise)
{
    const char *word = word_of(line, name, NULL);
    return word ? (int32_t)strtol(word, NULL, 10) : otherwise;
}

/* Return the member id of the line; "-" stands for an empty id. */
static struct bytes id_of(const struct line *line)
{
    return bytes_text(strcmp(line->words[0], "-") == 0 ? "" : line->words[0]);
}

static void joins(struct group_world *w, struct line *line)
{
    static const char *const names[] = { "a", "b", "c", "d" };
    struct who who = { .id = word_of(line, "as", ""),
        .instance = word_of(line, "static", NULL),
        .metadata = word_of(line, "saying", NULL),
        .version = number_of(line, "version", 3),
        .session_ms = number_of(line, "session", 0),
        .rebalance_ms = number_of(line, "rebalance", 0) };
    char *rest = (char *)(uintptr_t)word_of(line, "offering", NULL);
    /* join() stores the pointer `name`, so it must not point into `line` */
    for (size_t i = 0; i < 4; i++)
        if (strcmp(line->words[0], names[i]) == 0)
            who.name = names[i];
    cr_assert_not_null(who.name);
    who.protocols[0] = "range";
    for (size_t i = 0; rest && i < 3; i++)
        who.protocols[i] = strsep(&rest, ",");
    join(w, who);
}

/* Return the member id for a SyncGroup request. The group stores this pointer until it responds, so
 * it must be valid as long as the member. */
static const char *lasting(struct group_world *w, const char *id)
{
    const struct classic_member *member = classic_group_find_member(w->group, bytes_text(id));
    return member ? member->id : "somebody";
}

static void syncs(struct group_world *w, const struct line *line)
{
    struct classic_assignment given[GIVEN_MAX];
    const char *instance = word_of(line, "static", NULL);
    const char *protocol = word_of(line, "protocol", NULL);
    struct classic_sync request = { .member_id = id_of(line),
        .instance_id = maybe(instance),
        .generation = number_of(line, "syncs", 0),
        .protocol_name = maybe(protocol),
        .assignments = given };
    for (size_t i = 1; i < line->count; i++) {
        const char *equals = strchr(line->words[i], '=');
        if (!equals || request.assignment_count == GIVEN_MAX)
            continue;
        given[request.assignment_count++] = (struct classic_assignment){
            bytes_of(line->words[i], (size_t)(equals - line->words[i])), bytes_text(equals + 1)
        };
    }
    w->group->base.operations->sync(
        &w->group->base, &request, (void *)(uintptr_t)lasting(w, line->words[0]), w->now);
}

static int16_t ask(struct group_world *w, const struct line *line)
{
    struct group *base = &w->group->base;
    struct bytes instance = maybe(word_of(line, "static", NULL));
    const char *verb = line->words[1];
    struct group_offset_client client = { .member_id = id_of(line),
        .instance_id = instance,
        .epoch = number_of(line, verb, -1),
        .transactional = strcmp(verb, "commits-in-a-transaction") == 0 };
    if (strcmp(verb, "heartbeats") == 0)
        return base->operations->heartbeat(base, client.member_id, instance, client.epoch, w->now);
    if (strcmp(verb, "leaves") == 0) {
        int16_t error = base->operations->leave(base, client.member_id, instance, w->now);
        base->operations->after_leave(base, w->now);
        return error;
    }
    cr_assert(client.transactional || strcmp(verb, "commits") == 0, "no such verb: %s", verb);
    return base->operations->check_commit(base, &client, w->now);
}

static void row_put(void *context, struct bytes row)
{
    out_bytes(context, row.data, row.len);
}

/* Restart the broker: waiting requests are lost, the clock continues. */
static void restart(struct group_world *w)
{
    struct out row = { 0 };
    struct group *base = &w->group->base;
    struct group_rows rows = { .context = &row, .put_group = row_put };
    base->operations->save(base, &rows, true);
    base->operations->destroy(base);
    w->group = classic_group_create(bytes_text("g"), &w->owner, &w->limits, &w->callbacks);
    base = &w->group->base;
    cr_assert_eq(base->operations->load(base, bytes_of(row.data, row.len), w->now), 0);
    out_done(&row);
}

static void say(struct group_world *w, struct line *line)
{
    if (strcmp(line->words[0], "wait") == 0)
        pass(w, number_of(line, "ms", 0));
    else if (strcmp(line->words[0], "at-most") == 0)
        w->limits.members_max = strtoul(line->words[1], NULL, 10);
    else if (strcmp(line->words[0], "restart") == 0)
        restart(w);
    else if (strcmp(line->words[1], "joins") == 0)
        joins(w, line);
    else if (strcmp(line->words[1], "syncs") == 0)
        syncs(w, line);
    else
        cr_assert_str_eq(error_name(ask(w, line)), word_of(line, "=>", "(nothing)"), "%s %s %s",
            line->words[0], line->words[1], line->words[2]);
}

static void story(int64_t delay_ms, const char *text)
{
    struct group_world w;
    struct line line;
    struct out told = { 0 };
    world_init(&w, delay_ms);
    while (*text) {
        size_t len = strcspn(text, "\n");
        cr_assert_eq(text[0], '>');
        line_split(&line, text + 2, len - 2);
        text += len + (text[len] == '\n');
        /* as in the other lines, the number must be the third word */
        if (strcmp(line.words[0], "wait") == 0) {
            line.words[2] = line.words[1];
            line.words[1] = "ms";
            line.count = 3;
        }
        say(&w, &line);
        told.len = 0;
        while (*text && *text != '>') {
            len = strcspn(text, "\n") + 1;
            out_bytes(&told, text, len);
            text += len;
        }
        out_bytes(&told, "", 1);
        expect(&w, (char *)told.data);
    }
    out_done(&told);
    world_done(&w);
}

/* KIP-134: the first rebalance of an empty group begins after group.initial.rebalance.delay.ms. The
 * delay is extended while members keep joining, up to their rebalance timeout. */
TEST(group_story, kip_134_initial_delay)
{
    story(3000, "> a joins rebalance 7000\n"
                "> wait 2000\n"
                "> b joins rebalance 7000\n"
                "> wait 2000\n"
                "> c joins rebalance 7000\n"
                "> wait 2000\n"
                "> d joins rebalance 7000\n"
                "> wait 2000\n"
                "7000: kept: CompletingRebalance, generation 1\n"
                "7000: a joined: a-1, generation 1, range, leader a-1, of a-1=a b-2=b c-3=c d-4=d\n"
                "7000: b joined: b-2, generation 1, range, leader a-1\n"
                "7000: c joined: c-3, generation 1, range, leader a-1\n"
                "7000: d joined: d-4, generation 1, range, leader a-1\n");
}

/* KIP-62: while a member processes records, a background thread sends its heartbeats. So it has the
 * whole rebalance timeout to join again, and the session timeout only detects dead members. */
TEST(group_story, kip_62_busy_member_gets_the_rebalance_timeout)
{
    story(0, "> a joins session 6000 rebalance 20000\n"
             "> b joins session 6000 rebalance 20000\n"
             "> wait 0\n"
             "0: kept: CompletingRebalance, generation 1\n"
             "0: a joined: a-1, generation 1, range, leader a-1, of a-1=a b-2=b\n"
             "0: b joined: b-2, generation 1, range, leader a-1\n"
             "> a-1 syncs 1 giving a-1=p0 b-2=p1\n"
             "0: kept: Stable, generation 1\n"
             "0: a-1 synced: p0\n"
             "> b-2 syncs 1\n"
             "0: b-2 synced: p1\n"
             "> wait 1000\n"
             "> c joins session 6000 rebalance 20000\n"
             "> a-1 heartbeats 1 => REBALANCE_IN_PROGRESS\n"
             "> a joins as a-1 session 6000 rebalance 20000\n"
             "> wait 4000\n"
             "> b-2 heartbeats 1 => REBALANCE_IN_PROGRESS\n"
             "> wait 5000\n"
             "> b-2 heartbeats 1 => REBALANCE_IN_PROGRESS\n"
             "> wait 5000\n"
             "> b-2 heartbeats 1 => REBALANCE_IN_PROGRESS\n"
             "> wait 5999\n"
             "> b-2 heartbeats 1 => REBALANCE_IN_PROGRESS\n"
             "> wait 1\n"
             "21000: kept: CompletingRebalance, generation 2\n"
             "21000: a joined: a-1, generation 2, range, leader a-1, of a-1=a c-3=c\n"
             "21000: c joined: c-3, generation 2, range, leader a-1\n"
             "> b-2 heartbeats 1 => UNKNOWN_MEMBER_ID\n");
}

TEST(group_story, kip_62_dead_member_is_removed_after_its_session_timeout)
{
    story(0, "> a joins session 6000 rebalance 60000\n"
             "> b joins session 6000 rebalance 60000\n"
             "> wait 0\n"
             "0: kept: CompletingRebalance, generation 1\n"
             "0: a joined: a-1, generation 1, range, leader a-1, of a-1=a b-2=b\n"
             "0: b joined: b-2, generation 1, range, leader a-1\n"
             "> a-1 syncs 1 giving a-1=p0 b-2=p1\n"
             "0: kept: Stable, generation 1\n"
             "0: a-1 synced: p0\n"
             "> b-2 syncs 1\n"
             "0: b-2 synced: p1\n"
             "> wait 4000\n"
             "> a-1 heartbeats 1 => NONE\n"
             "> wait 1999\n"
             "> a-1 heartbeats 1 => NONE\n"
             "> wait 1\n"
             "> a-1 heartbeats 1 => REBALANCE_IN_PROGRESS\n"
             "> a joins as a-1 session 6000 rebalance 60000\n"
             "6000: kept: CompletingRebalance, generation 2\n"
             "6000: a joined: a-1, generation 2, range, leader a-1, of a-1=a\n");
}

/* KIP-345: a static member restarts without a rebalance. It gets a new member id and keeps its
 * assignment; a client with the old id is fenced. */
TEST(group_story, kip_345_old_client_of_a_restarted_static_member_is_fenced)
{
    story(0, "> a joins static x version 5\n"
             "> b joins static y version 5\n"
             "> wait 0\n"
             "0: kept: CompletingRebalance, generation 1\n"
             "0: a joined: x-1, generation 1, range, leader x-1, of x-1=a y-2=b\n"
             "0: b joined: y-2, generation 1, range, leader x-1\n"
             "> x-1 syncs 1 static x giving x-1=p0 y-2=p1\n"
             "0: kept: Stable, generation 1\n"
             "0: x-1 synced: p0\n"
             "> y-2 syncs 1 static y\n"
             "0: y-2 synced: p1\n"
             "> wait 5000\n"
             "> b joins static y version 5\n"
             "5000: kept: Stable, generation 1\n"
             "5000: b joined: y-3, generation 1, range, leader x-1\n"
             "> y-3 syncs 1 static y\n"
             "5000: y-3 synced: p1\n"
             "> y-2 heartbeats 1 static y => FENCED_INSTANCE_ID\n"
             "> y-2 commits 1 static y => FENCED_INSTANCE_ID\n"
             "> y-2 commits-in-a-transaction 1 static y => FENCED_INSTANCE_ID\n"
             "> y-2 leaves static y => FENCED_INSTANCE_ID\n"
             "> y-2 syncs 1 static y\n"
             "5000: somebody synced: FENCED_INSTANCE_ID\n"
             "> b joins as y-2 static y version 5\n"
             "5000: b joined: FENCED_INSTANCE_ID, id y-2\n"
             "> y-3 heartbeats 1 static y => NONE\n"
             "> y-3 heartbeats 1 static z => UNKNOWN_MEMBER_ID\n"
             "> x-1 heartbeats 1 static x => NONE\n");
}

/* If a static member returns with other protocols, and the group must therefore choose another
 * protocol, a rebalance follows. Changed metadata alone causes none. */
TEST(group_story, kip_345_changed_protocols_of_a_static_member_cause_a_rebalance)
{
    story(0, "> a joins static x version 5 offering range,sticky\n"
             "> b joins static y version 5 offering range,sticky\n"
             "> wait 0\n"
             "0: kept: CompletingRebalance, generation 1\n"
             "0: a joined: x-1, generation 1, range, leader x-1, of x-1=a y-2=b\n"
             "0: b joined: y-2, generation 1, range, leader x-1\n"
             "> x-1 syncs 1 static x giving x-1=p0 y-2=p1\n"
             "0: kept: Stable, generation 1\n"
             "0: x-1 synced: p0\n"
             "> y-2 syncs 1 static y\n"
             "0: y-2 synced: p1\n"
             "> b joins static y version 5 offering range,sticky saying other-topics\n"
             "0: kept: Stable, generation 1\n"
             "0: b joined: y-3, generation 1, range, leader x-1\n"
             "> x-1 heartbeats 1 static x => NONE\n"
             "> b joins static y version 5 offering sticky\n"
             "> x-1 heartbeats 1 static x => REBALANCE_IN_PROGRESS\n"
             "> a joins as x-1 static x version 5 offering range,sticky\n"
             "0: kept: CompletingRebalance, generation 2\n"
             "0: a joined: x-1, generation 2, sticky, leader x-1, of x-1=a y-4=b\n"
             "0: b joined: y-4, generation 2, sticky, leader x-1\n");
}

/* A static member does not leave when it closes: it stays until its session timeout, unless an
 * admin client removes it by its instance id. */
TEST(group_story, kip_345_admin_removes_a_static_member)
{
    story(0, "> a joins static x version 5\n"
             "> b joins static y version 5\n"
             "> wait 0\n"
             "0: kept: CompletingRebalance, generation 1\n"
             "0: a joined: x-1, generation 1, range, leader x-1, of x-1=a y-2=b\n"
             "0: b joined: y-2, generation 1, range, leader x-1\n"
             "> x-1 syncs 1 static x giving x-1=p0 y-2=p1\n"
             "0: kept: Stable, generation 1\n"
             "0: x-1 synced: p0\n"
             "> y-2 syncs 1 static y\n"
             "0: y-2 synced: p1\n"
             "> - leaves static nobody => UNKNOWN_MEMBER_ID\n"
             "> - leaves static y => NONE\n"
             "> x-1 heartbeats 1 static x => REBALANCE_IN_PROGRESS\n"
             "> y-2 heartbeats 1 static y => UNKNOWN_MEMBER_ID\n"
             "> a joins as x-1 static x version 5\n"
             "0: kept: CompletingRebalance, generation 2\n"
             "0: a joined: x-1, generation 2, range, leader x-1, of x-1=a\n");
}

/* A static member that misses a rebalance stays a member, but cannot lead it. */
TEST(group_story, kip_345_rebalance_completes_without_the_static_leader)
{
    story(0, "> a joins static x version 5 session 60000 rebalance 10000\n"
             "> b joins static y version 5 session 60000 rebalance 10000\n"
             "> wait 0\n"
             "0: kept: CompletingRebalance, generation 1\n"
             "0: a joined: x-1, generation 1, range, leader x-1, of x-1=a y-2=b\n"
             "0: b joined: y-2, generation 1, range, leader x-1\n"
             "> x-1 syncs 1 static x giving x-1=p0 y-2=p1\n"
             "0: kept: Stable, generation 1\n"
             "0: x-1 synced: p0\n"
             "> y-2 syncs 1 static y\n"
             "0: y-2 synced: p1\n"
             "> b joins as y-2 static y version 5 session 60000 rebalance 10000 saying more\n"
             "> wait 10000\n"
             "10000: kept: CompletingRebalance, generation 2\n"
             "10000: b joined: y-2, generation 2, range, leader y-2, of x-1=a y-2=more\n"
             "> y-2 syncs 2 static y giving x-1=p0 y-2=p1\n"
             "10000: kept: Stable, generation 2\n"
             "10000: y-2 synced: p1\n"
             "> x-1 heartbeats 1 static x => ILLEGAL_GENERATION\n"
             "> x-1 commits 1 static x => ILLEGAL_GENERATION\n"
             "> a joins as x-1 static x version 5 session 60000 rebalance 10000\n"
             "10000: a joined: x-1, generation 2, range, leader y-2\n"
             "> x-1 syncs 2 static x\n"
             "10000: x-1 synced: p0\n");
}

/* KIP-814: a static leader that restarts must monitor the topics that it has assigned. Since
 * version 9 the response tells it that it is the leader, with the members and skip_assignment. In
 * older versions the response names another leader. */
TEST(group_story, kip_814_static_leader_restarts)
{
    story(0, "> a joins static x version 9\n"
             "> b joins static y version 9\n"
             "> wait 0\n"
             "0: kept: CompletingRebalance, generation 1\n"
             "0: a joined: x-1, generation 1, range, leader x-1, of x-1=a y-2=b\n"
             "0: b joined: y-2, generation 1, range, leader x-1\n"
             "> x-1 syncs 1 static x giving x-1=p0 y-2=p1\n"
             "0: kept: Stable, generation 1\n"
             "0: x-1 synced: p0\n"
             "> y-2 syncs 1 static y\n"
             "0: y-2 synced: p1\n"
             "> a joins static x version 9\n"
             "0: kept: Stable, generation 1\n"
             "0: a joined: x-3, generation 1, range, leader x-3, skip assignment, of x-3=a y-2=b\n"
             "> x-3 syncs 1 static x\n"
             "0: x-3 synced: p0\n"
             "> a joins static x version 8\n"
             "0: kept: Stable, generation 1\n"
             "0: a joined: x-4, generation 1, range, leader x-3\n"
             "> x-4 syncs 1 static x\n"
             "0: x-4 synced: p0\n");
}

/* KIP-394: a member must join with an id that the broker has sent before. So if that response is
 * lost, the group gets no unused member. */
TEST(group_story, kip_394_lost_member_id_leaves_no_member)
{
    story(0, "> a joins version 4\n"
             "0: a joined: MEMBER_ID_REQUIRED, id a-1\n"
             "> a joins version 4\n"
             "0: a joined: MEMBER_ID_REQUIRED, id a-2\n"
             "> a joins as a-2 version 4\n"
             "> wait 9999\n"
             "0: kept: CompletingRebalance, generation 1\n"
             "0: a joined: a-2, generation 1, range, leader a-2, of a-2=a\n"
             "> wait 1\n"
             "10000: kept: Empty, generation 2\n"
             "> a-2 syncs 1 giving a-2=p0\n"
             "10000: somebody synced: UNKNOWN_MEMBER_ID\n"
             "> a joins as a-1 version 4\n"
             "10000: a joined: UNKNOWN_MEMBER_ID, id a-1\n");
}

/* LeaveGroup also works for a member id that has not been used to join. */
TEST(group_story, kip_394_unused_member_id_leaves)
{
    story(3000, "> a joins\n"
                "> wait 3000\n"
                "3000: kept: CompletingRebalance, generation 1\n"
                "3000: a joined: a-1, generation 1, range, leader a-1, of a-1=a\n"
                "> a-1 syncs 1 giving a-1=p0\n"
                "3000: kept: Stable, generation 1\n"
                "3000: a-1 synced: p0\n"
                "> b joins version 4\n"
                "3000: b joined: MEMBER_ID_REQUIRED, id b-2\n"
                "> a joins as a-1 saying again\n"
                "> b-2 leaves => NONE\n"
                "3000: kept: CompletingRebalance, generation 2\n"
                "3000: a joined: a-1, generation 2, range, leader a-1, of a-1=again\n"
                "> b joins as b-2 version 4\n"
                "3000: b joined: UNKNOWN_MEMBER_ID, id b-2\n");
}

/* KIP-429: members report the partitions that they own when they join. If a partition must move to
 * another member, the first rebalance assigns it to no member, so that its owner revokes it. A
 * second rebalance assigns it to the new owner. */
TEST(group_story, kip_429_partitions_are_revoked_before_they_move)
{
    story(0, "> a joins offering cooperative-sticky saying has-nothing\n"
             "> wait 0\n"
             "0: kept: CompletingRebalance, generation 1\n"
             "0: a joined: a-1, generation 1, cooperative-sticky, leader a-1, of a-1=has-nothing\n"
             "> a-1 syncs 1 giving a-1=p0,p1\n"
             "0: kept: Stable, generation 1\n"
             "0: a-1 synced: p0,p1\n"
             "> b joins offering cooperative-sticky saying has-nothing\n"
             "> a-1 heartbeats 1 => REBALANCE_IN_PROGRESS\n"
             "> a-1 commits 1 => NONE\n" /* the member still reads, so it may commit */
             "> a joins as a-1 offering cooperative-sticky saying has-p0,p1\n"
             "0: kept: CompletingRebalance, generation 2\n"
             "0: a joined: a-1, generation 2, cooperative-sticky, leader a-1, of a-1=has-p0,p1 "
             "b-2=has-nothing\n"
             "0: b joined: b-2, generation 2, cooperative-sticky, leader a-1\n"
             "> b-2 syncs 2\n"
             "> a-1 syncs 2 giving a-1=p0 b-2=nothing\n"
             "0: kept: Stable, generation 2\n"
             "0: a-1 synced: p0\n"
             "0: b-2 synced: nothing\n"
             "> a joins as a-1 offering cooperative-sticky saying has-p0\n"
             "> b-2 heartbeats 2 => REBALANCE_IN_PROGRESS\n"
             "> b joins as b-2 offering cooperative-sticky saying has-nothing\n"
             "0: kept: CompletingRebalance, generation 3\n"
             "0: a joined: a-1, generation 3, cooperative-sticky, leader a-1, of a-1=has-p0 "
             "b-2=has-nothing\n"
             "0: b joined: b-2, generation 3, cooperative-sticky, leader a-1\n"
             "> a-1 syncs 3 giving a-1=p0 b-2=p1\n"
             "0: kept: Stable, generation 3\n"
             "0: a-1 synced: p0\n"
             "> b-2 syncs 3\n"
             "0: b-2 synced: p1\n");
}

/* KIP-447: a producer commits the offsets of a member in its transaction. The group refuses an old
 * generation. It accepts the commit while members join and, unlike OffsetCommit, while the leader
 * assigns. A producer without a member id is not checked. */
TEST(group_story, kip_447_transaction_of_an_old_generation_is_refused)
{
    story(0, "> - commits-in-a-transaction -1 => NONE\n"
             "> a joins\n"
             "> wait 0\n"
             "0: kept: CompletingRebalance, generation 1\n"
             "0: a joined: a-1, generation 1, range, leader a-1, of a-1=a\n"
             "> a-1 commits 1 => REBALANCE_IN_PROGRESS\n"
             "> a-1 commits-in-a-transaction 1 => NONE\n"
             "> a-1 syncs 1 giving a-1=p0\n"
             "0: kept: Stable, generation 1\n"
             "0: a-1 synced: p0\n"
             "> a-1 commits-in-a-transaction 1 => NONE\n"
             "> - commits-in-a-transaction -1 => NONE\n"
             "> - commits -1 => UNKNOWN_MEMBER_ID\n"
             "> b joins\n"
             "> a-1 commits-in-a-transaction 1 => NONE\n"
             "> a joins as a-1\n"
             "0: kept: CompletingRebalance, generation 2\n"
             "0: a joined: a-1, generation 2, range, leader a-1, of a-1=a b-2=b\n"
             "0: b joined: b-2, generation 2, range, leader a-1\n"
             "> a-1 commits-in-a-transaction 1 => ILLEGAL_GENERATION\n"
             "> a-1 commits 1 => ILLEGAL_GENERATION\n"
             "> c-9 commits-in-a-transaction 2 => UNKNOWN_MEMBER_ID\n");
}

/* KIP-559: a SyncGroup request is refused if it names another protocol than the group has
 * chosen. */
TEST(group_story, kip_559_sync_checks_the_protocol)
{
    story(0, "> a joins offering range,sticky\n"
             "> wait 0\n"
             "0: kept: CompletingRebalance, generation 1\n"
             "0: a joined: a-1, generation 1, range, leader a-1, of a-1=a\n"
             "> a-1 syncs 1 protocol sticky giving a-1=p0\n"
             "0: a-1 synced: INCONSISTENT_GROUP_PROTOCOL\n"
             "> a-1 syncs 1 protocol range giving a-1=p0\n"
             "0: kept: Stable, generation 1\n"
             "0: a-1 synced: p0\n");
}

/* Each member votes for the first of its protocols that all members support. */
TEST(group_story, protocol_is_chosen_by_votes)
{
    story(0, "> a joins offering range,sticky\n"
             "> b joins offering new,sticky,range\n"
             "> c joins offering sticky,range,other\n"
             "> d joins offering new,other\n"
             "0: d joined: INCONSISTENT_GROUP_PROTOCOL, id \n"
             "> wait 0\n"
             "0: kept: CompletingRebalance, generation 1\n"
             "0: a joined: a-1, generation 1, sticky, leader a-1, of a-1=a b-2=b c-3=c\n"
             "0: b joined: b-2, generation 1, sticky, leader a-1\n"
             "0: c joined: c-3, generation 1, sticky, leader a-1\n");
}

/* If the leader has left, the member that joined the group first becomes the leader. */
TEST(group_story, new_leader_is_elected)
{
    story(0, "> a joins\n"
             "> b joins\n"
             "> c joins\n"
             "> wait 0\n"
             "0: kept: CompletingRebalance, generation 1\n"
             "0: a joined: a-1, generation 1, range, leader a-1, of a-1=a b-2=b c-3=c\n"
             "0: b joined: b-2, generation 1, range, leader a-1\n"
             "0: c joined: c-3, generation 1, range, leader a-1\n"
             "> a-1 syncs 1 giving a-1=p0 b-2=p1 c-3=p2\n"
             "0: kept: Stable, generation 1\n"
             "0: a-1 synced: p0\n"
             "> b-2 syncs 1\n"
             "0: b-2 synced: p1\n"
             "> c-3 syncs 1\n"
             "0: c-3 synced: p2\n"
             "> a-1 leaves => NONE\n"
             "> c joins as c-3\n"
             "> b joins as b-2\n"
             "0: kept: CompletingRebalance, generation 2\n"
             "0: b joined: b-2, generation 2, range, leader b-2, of b-2=b c-3=c\n"
             "0: c joined: c-3, generation 2, range, leader b-2\n"
             "> b-2 syncs 2 giving b-2=p0 c-3=p1\n"
             "0: kept: Stable, generation 2\n"
             "0: b-2 synced: p0\n"
             "> c-3 syncs 2\n"
             "0: c-3 synced: p1\n");
}

/* group.max.size: a full group refuses new members. During a rebalance the members that join first
 * fill the group. */
TEST(group_story, group_max_size)
{
    story(0, "> at-most 2\n"
             "> a joins\n"
             "> b joins\n"
             "> c joins\n"
             "0: c joined: GROUP_MAX_SIZE_REACHED, id \n"
             "> wait 0\n"
             "0: kept: CompletingRebalance, generation 1\n"
             "0: a joined: a-1, generation 1, range, leader a-1, of a-1=a b-2=b\n"
             "0: b joined: b-2, generation 1, range, leader a-1\n"
             "> c joins\n"
             "0: c joined: GROUP_MAX_SIZE_REACHED, id \n"
             "> a-1 syncs 1 giving a-1=p0 b-2=p1\n"
             "0: kept: Stable, generation 1\n"
             "0: a-1 synced: p0\n"
             "> b-2 syncs 1\n"
             "0: b-2 synced: p1\n"
             "> c joins\n"
             "0: c joined: GROUP_MAX_SIZE_REACHED, id \n"
             "> a joins as a-1 saying again\n"
             "> c joins\n"
             "> b joins as b-2\n"
             "0: kept: CompletingRebalance, generation 2\n"
             "0: a joined: a-1, generation 2, range, leader a-1, of a-1=again c-3=c\n"
             "0: c joined: c-3, generation 2, range, leader a-1\n"
             "0: b joined: GROUP_MAX_SIZE_REACHED, id \n"
             "> wait 30000\n"
             "10000: kept: Empty, generation 3\n");
}

/* After a restart during a rebalance the members join again. A persisted generation that no member
 * has learned is not used again. */
TEST(group_story, restart_during_a_rebalance)
{
    story(0, "> a joins\n"
             "> b joins\n"
             "> wait 0\n"
             "0: kept: CompletingRebalance, generation 1\n"
             "0: a joined: a-1, generation 1, range, leader a-1, of a-1=a b-2=b\n"
             "0: b joined: b-2, generation 1, range, leader a-1\n"
             "> restart\n"
             "> a-1 syncs 1 giving a-1=p0 b-2=p1\n"
             "0: a-1 synced: REBALANCE_IN_PROGRESS\n"
             "> b-2 heartbeats 1 => REBALANCE_IN_PROGRESS\n"
             "> b joins as b-2\n"
             "> a joins as a-1\n"
             "0: kept: CompletingRebalance, generation 2\n"
             "0: a joined: a-1, generation 2, range, leader a-1, of a-1=a b-2=b\n"
             "0: b joined: b-2, generation 2, range, leader a-1\n"
             "> a-1 syncs 2 giving a-1=p0 b-2=p1\n"
             "0: kept: Stable, generation 2\n"
             "0: a-1 synced: p0\n"
             "> restart\n"
             "> b-2 syncs 2\n"
             "0: b-2 synced: p1\n"
             "> a-1 heartbeats 2 => NONE\n"
             "> wait 9000\n"
             "> a-1 heartbeats 2 => NONE\n"
             "> wait 1000\n"
             "> a-1 heartbeats 2 => REBALANCE_IN_PROGRESS\n");
}

/*
 * See token_verifier.h. The lists of checks:
 *
 *     queued ──▶ running ──▶ done
 *       ▲           │ the key is unknown
 *       └─ waiting ◀┘
 */
#include "broker/authentication/token_verifier.h"

#include <errno.h>
#include <openssl/crypto.h>

#include "broker/authentication/jwks_source.h"
#include "protocol/base/mem.h"

/* Limit of concurrent checks. The other threads of the pool stay free for the disk. */
enum { RUNNING_MAX = 2 };

struct token_check {
    struct token_verifier *verifier;
    struct jwks_source *source;
    struct buffer *frame;
    struct bytes token;                                                  /* in `frame` */
    void (*done)(void *context, const struct jwt *jwt, const char *why); /* NULL: cancelled */
    void *context;
    struct list link; /* in one of the lists of the verifier */
    bool running;
    bool repeated; /* the keys were read again for this token */

    /* the job and its result */
    struct work_job job;
    struct jwks_version *version;
    int64_t now_ms;
    struct jwt jwt;
    const char *why;
    int status;
};

struct token_verifier {
    struct platform *platform;
    struct jwks_source *sources;
    size_t source_count;
    struct list queued, running, waiting; /* struct token_check */
    uint32_t running_count;
};

/* ---- checks ---- */

static void check_free(struct token_check *check)
{
    list_remove(&check->link);
    if (check->token.len)
        OPENSSL_cleanse(
            check->frame->data + (check->token.data - check->frame->data), check->token.len);
    buffer_unref(check->frame);
    jwks_version_unref(check->version);
    mem_free(check->jwt.subject);
    mem_free(check);
}

static void check_run(struct work_job *job)
{
    struct token_check *check = container_of(job, struct token_check, job);
    check->status = jwt_verify(check->token, &check->version->keys, &check->source->listener->oauth,
        check->now_ms, &check->jwt, &check->why);
}

static void check_start_queued(struct token_verifier *verifier);

static void check_finished(struct work_job *job)
{
    struct token_check *check = container_of(job, struct token_check, job);
    struct token_verifier *verifier = check->verifier;
    list_remove(&check->link);
    check->running = false;
    verifier->running_count--;
    jwks_version_unref(check->version);
    check->version = NULL;
    if (check->done && check->status == -ENOKEY && !check->repeated &&
        jwks_source_refresh(check->source)) {
        check->repeated = true;
        list_append(&verifier->waiting, &check->link);
    } else {
        if (check->done)
            check->done(check->context, check->status ? NULL : &check->jwt, check->why);
        check_free(check);
    }
    check_start_queued(verifier);
}

static void check_start_queued(struct token_verifier *verifier)
{
    struct list *node;
    while (verifier->running_count < RUNNING_MAX && (node = list_pop(&verifier->queued))) {
        struct token_check *check = list_entry(node, struct token_check, link);
        list_append(&verifier->running, &check->link);
        verifier->running_count++;
        check->running = true;
        check->now_ms = clock_wall_ms(verifier->platform->clock);
        check->version = check->source->version;
        check->version->references++;
        check->job.run = check_run;
        check->job.done = check_finished;
        work_submit(verifier->platform->work, &check->job);
    }
}

struct token_check *token_verify(struct token_verifier *verifier,
    const struct listener_config *listener, struct buffer *frame, struct bytes token,
    void (*done)(void *context, const struct jwt *jwt, const char *why), void *context)
{
    struct token_check *check = mem_zalloc(1, sizeof(*check));
    struct jwks_source *source = verifier->sources;
    while (source->listener != listener)
        source++;
    *check = (struct token_check){
        .verifier = verifier,
        .source = source,
        .frame = buffer_ref(frame),
        .token = token,
        .done = done,
        .context = context,
    };
    list_append(&verifier->queued, &check->link);
    check_start_queued(verifier);
    return check;
}

void token_check_cancel(struct token_check *check)
{
    check->done = NULL;
    if (!check->running)
        check_free(check);
}

/* ---- verifier ---- */

/* Retry the checks that waited for the keys of this source. */
static void verifier_updated(struct jwks_source *source)
{
    struct token_verifier *verifier = source->context;
    list_foreach_safe (node, following, &verifier->waiting) {
        if (list_entry(node, struct token_check, link)->source != source)
            continue;
        list_remove(node);
        list_append(&verifier->queued, node);
    }
    check_start_queued(verifier);
}

int token_verifier_create(
    struct token_verifier **ret, const struct broker_config *config, struct platform *platform)
{
    struct token_verifier *verifier = *ret = mem_zalloc(1, sizeof(*verifier));
    int status = 0;
    verifier->platform = platform;
    list_init(&verifier->queued);
    list_init(&verifier->running);
    list_init(&verifier->waiting);
    verifier->sources = mem_zalloc(config->listener_count + 1, sizeof(*verifier->sources));
    for (size_t i = 0; i < config->listener_count && !status; i++) {
        const struct listener_config *listener = &config->listeners[i];
        if (!listener->logins[SASL_OAUTHBEARER].enabled)
            continue;
        struct jwks_source *source = &verifier->sources[verifier->source_count++];
        source->listener = listener;
        source->updated = verifier_updated;
        source->context = verifier;
        status = jwks_source_open(source, platform);
    }
    return status;
}

void token_verifier_stop(struct token_verifier *verifier)
{
    for (size_t i = 0; i < verifier->source_count; i++)
        jwks_source_stop(&verifier->sources[i]);
}

static void verifier_free_checks(struct list *checks)
{
    while (!list_empty(checks))
        check_free(list_entry(list_first(checks), struct token_check, link));
}

void token_verifier_destroy(struct token_verifier *verifier)
{
    if (!verifier)
        return;
    verifier_free_checks(&verifier->queued);
    verifier_free_checks(&verifier->running);
    verifier_free_checks(&verifier->waiting);
    for (size_t i = 0; i < verifier->source_count; i++)
        jwks_source_done(&verifier->sources[i]);
    mem_free(verifier->sources);
    mem_free(verifier);
}

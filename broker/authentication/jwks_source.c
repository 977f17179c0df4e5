/* See jwks_source.h. */
#include "broker/authentication/jwks_source.h"

#include <errno.h>

#include "processors/remote/http_client.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/disk/read_file.h"

enum {
    ERROR_SIZE = 300,
    HTTP_OK = 200,
    PAUSE_MIN_MS = 100, /* the shortest time between two attempts to read the keys */
    FAILURES_MAX = 20,  /* the backoff stops growing after this many */
};

void jwks_version_unref(struct jwks_version *version)
{
    if (!version || --version->references > 0)
        return;
    jwks_done(&version->keys);
    mem_free(version);
}

/* ---- reading, on any thread ---- */

static int jwks_read_file(const char *path, struct out *text, struct out *why)
{
    int status = read_file(path, JWKS_SIZE_MAX, text);
    if (status == -EFBIG)
        out_printf(why, "it has more than %d bytes", JWKS_SIZE_MAX);
    else if (status)
        out_text(why, c_strerror(-status));
    return status;
}

static int jwks_fetch(
    const char *url, const atomic_bool *stopping, struct out *text, struct out *why)
{
    struct http_client client;
    char error[ERROR_SIZE];
    struct http_request request = {
        .url = url,
        .timeout_ms = JWKS_TIMEOUT_MS,
        .size_max = JWKS_SIZE_MAX,
        .cancel = stopping,
        .body = text,
    };
    int status = http_client_load(&client, error, sizeof(error));
    if (!status)
        status = http_client_send(&client, &request, error, sizeof(error));
    if (status)
        out_text(why, status == -ENOMEM ? c_strerror(ENOMEM) : error);
    else if (request.code != HTTP_OK)
        out_printf(why, "the status of the response is %ld", request.code);
    return status || request.code == HTTP_OK ? status : -EIO;
}

/* Read the keys into source->result, or the reason into source->why. */
static void jwks_source_run(struct work_job *job)
{
    struct jwks_source *source = container_of(job, struct jwks_source, job);
    const struct oauth_config *config = &source->listener->oauth;
    struct out text = { 0 };
    int status = config->keys_path
                     ? jwks_read_file(config->keys_path, &text, &source->why)
                     : jwks_fetch(config->keys_url, &source->stopping, &text, &source->why);
    source->is_jwks = !status && jwks_read(bytes_of(text.data, text.len), &source->result,
                                     &source->why) != -EINVAL;
    out_done(&text);
}

/* ---- on the event loop ---- */

static int64_t jwks_source_pause_ms(const struct jwks_source *source)
{
    const struct oauth_config *config = &source->listener->oauth;
    int64_t pause = config->refresh_ms;
    if (source->failures) {
        uint32_t doubled = source->failures < FAILURES_MAX ? source->failures - 1 : FAILURES_MAX;
        pause = config->retry_ms < INT32_MAX ? config->retry_ms << doubled : config->retry_ms;
        pause = pause < config->retry_max_ms ? pause : config->retry_max_ms;
    }
    return pause > PAUSE_MIN_MS ? pause : PAUSE_MIN_MS;
}

/* Log the result of reading, unless it changes nothing. */
static void jwks_source_log(const struct jwks_source *source)
{
    const struct listener_config *listener = source->listener;
    bool had_keys = source->version && source->version->keys.count > 0;
    bool keeps_keys = had_keys && !source->is_jwks, withdrawn = had_keys && source->is_jwks;
    if (source->result.count > 0 && source->failures > 0)
        platform_log(source->platform, LOG_INFO,
            "listener %s: the keys that verify tokens were read again", listener->name);
    if (source->result.count == 0 && (source->failures == 0 || withdrawn) && !source->stopping)
        platform_log(source->platform, keeps_keys ? LOG_WARNING : LOG_ERROR,
            "listener %s: the keys that verify tokens cannot be read from %s: %.*s%s",
            listener->name, listener->oauth.keys_url, (int)source->why.len,
            (const char *)source->why.data,
            keeps_keys  ? "; the earlier ones are used"
            : withdrawn ? "; all tokens are refused"
                        : "");
}

/* Install the keys that were read, and schedule the next refresh. */
static void jwks_source_update(struct jwks_source *source)
{
    bool read = source->result.count > 0;
    source->read_ns = clock_monotonic_ns(source->platform->clock);
    jwks_source_log(source);
    if (source->is_jwks) {
        jwks_version_unref(source->version);
        source->version = mem_zalloc(1, sizeof(*source->version));
        source->version->references = 1;
        source->version->keys = source->result;
        source->result = (struct jwks){ 0 };
    }
    source->failures = read ? 0 : source->failures + 1;
    out_done(&source->why);
    if (!source->stopping)
        timer_set(source->platform->timers, &source->timer,
            clock_after_ms(source->read_ns, jwks_source_pause_ms(source)));
}

static void jwks_source_finished(struct work_job *job)
{
    struct jwks_source *source = container_of(job, struct jwks_source, job);
    source->reading = false;
    jwks_source_update(source);
    source->updated(source);
}

static void jwks_source_start(struct jwks_source *source)
{
    if (source->reading || source->stopping)
        return;
    timer_cancel(source->platform->timers, &source->timer);
    source->reading = true;
    source->job.run = jwks_source_run;
    source->job.done = jwks_source_finished;
    work_submit(source->platform->work, &source->job);
}

static void jwks_source_fire(struct timer *timer)
{
    jwks_source_start(container_of(timer, struct jwks_source, timer));
}

int jwks_source_open(struct jwks_source *source, struct platform *platform)
{
    source->platform = platform;
    source->timer.fire = jwks_source_fire;
    jwks_source_run(&source->job);
    jwks_source_update(source);
    return source->failures ? -ENOKEY : 0;
}

bool jwks_source_refresh(struct jwks_source *source)
{
    int64_t now = clock_monotonic_ns(source->platform->clock);
    if (!source->reading && now < clock_after_ms(source->read_ns, JWKS_UNKNOWN_MS))
        return false;
    jwks_source_start(source);
    return source->reading;
}

void jwks_source_stop(struct jwks_source *source)
{
    source->stopping = true;
    timer_cancel(source->platform->timers, &source->timer);
}

void jwks_source_done(struct jwks_source *source)
{
    if (source->platform)
        timer_cancel(source->platform->timers, &source->timer);
    jwks_version_unref(source->version);
    source->version = NULL;
    jwks_done(&source->result);
    out_done(&source->why);
}

/* See token_keys.h. */
#include "broker/authentication/token_keys.h"

#include <openssl/crypto.h>
#include <openssl/rand.h>

#include "protocol/base/mem.h"
#include "protocol/text/base64.h"
#include "storage/platform/platform.h"

enum { SALT_SIZE = 16 };

struct token_keys {
    struct platform *platform;
    struct list derivations; /* struct token_derivation; the first one runs */
};

struct token_derivation {
    struct token_keys *keys;
    struct list link;
    struct work_job job;
    struct out password;
    struct user_credentials credentials;
    void (*done)(void *context, const struct user_credentials *credentials); /* NULL: cancelled */
    void *context;
};

static void derivation_free(struct token_derivation *derivation)
{
    list_remove(&derivation->link);
    OPENSSL_cleanse(derivation->password.data, derivation->password.len);
    out_done(&derivation->password);
    OPENSSL_cleanse(derivation, sizeof(*derivation));
    mem_free(derivation);
}

static void derivation_run(struct work_job *job)
{
    struct token_derivation *derivation = container_of(job, struct token_derivation, job);
    for (int mechanism = SASL_SCRAM_SHA_256; mechanism <= SASL_SCRAM_SHA_512; mechanism++) {
        struct scram_credential *credential = &derivation->credentials.of[mechanism];
        credential->iterations = SCRAM_ITERATIONS_MIN;
        credential->salt_len = SALT_SIZE;
        CHECK(RAND_bytes(credential->salt, SALT_SIZE) == 1);
        scram_derive_from_password(
            (enum sasl_mechanism)mechanism, (const char *)derivation->password.data, credential);
    }
}

static void derivation_start_first(struct token_keys *keys);

static void derivation_finished(struct work_job *job)
{
    struct token_derivation *derivation = container_of(job, struct token_derivation, job);
    struct token_keys *keys = derivation->keys;
    if (derivation->done)
        derivation->done(derivation->context, &derivation->credentials);
    derivation_free(derivation);
    derivation_start_first(keys);
}

static void derivation_start_first(struct token_keys *keys)
{
    if (list_empty(&keys->derivations))
        return;
    struct token_derivation *first =
        list_entry(list_first(&keys->derivations), struct token_derivation, link);
    first->job = (struct work_job){ .run = derivation_run, .done = derivation_finished };
    work_submit(keys->platform->work, &first->job);
}

struct token_derivation *token_keys_derive(struct token_keys *keys, struct bytes hmac,
    void (*done)(void *context, const struct user_credentials *credentials), void *context)
{
    struct token_derivation *derivation = mem_zalloc(1, sizeof(*derivation));
    bool idle = list_empty(&keys->derivations);
    derivation->keys = keys;
    derivation->done = done;
    derivation->context = context;
    base64_write(&derivation->password, hmac);
    out_bytes(&derivation->password, "", 1);
    list_append(&keys->derivations, &derivation->link);
    if (idle)
        derivation_start_first(keys);
    return derivation;
}

void token_derivation_cancel(struct token_derivation *derivation)
{
    if (!derivation)
        return;
    derivation->done = NULL;
    if (list_first(&derivation->keys->derivations) != &derivation->link)
        derivation_free(derivation);
}

struct token_keys *token_keys_create(struct platform *platform)
{
    struct token_keys *keys = mem_zalloc(1, sizeof(*keys));
    keys->platform = platform;
    list_init(&keys->derivations);
    return keys;
}

void token_keys_destroy(struct token_keys *keys)
{
    if (!keys)
        return;
    while (!list_empty(&keys->derivations))
        derivation_free(list_entry(list_first(&keys->derivations), struct token_derivation, link));
    mem_free(keys);
}

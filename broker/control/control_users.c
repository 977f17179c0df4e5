/* control_users.c - requests of the control API that list, change and delete users. */
#include <errno.h>
#include <openssl/crypto.h>
#include <string.h>

#include "broker/authentication/credentials.h"
#include "broker/control/routes.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/text/base64.h"
#include "storage/write/error_text.h"

/* ---- list ---- */

static bool add_user(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct user_credentials user;
    json_t *credentials = json_array();
    if (!credentials_decode(value, &user)) {
        json_decref(credentials);
        return true;
    }
    for (int mechanism = SASL_SCRAM_SHA_256; mechanism <= SASL_SCRAM_SHA_512; mechanism++)
        if (user.of[mechanism].iterations)
            (void)json_array_append_new(
                credentials, json_pack("{s:s, s:i}", "mechanism",
                                 sasl_mechanism_name((enum sasl_mechanism)mechanism), "iterations",
                                 user.of[mechanism].iterations));
    (void)json_array_append_new(
        context, json_pack("{s:s%, s:o}", "name", key.data, key.len, "credentials", credentials));
    return true;
}

void control_list_users(
    struct control *control, struct control_request *request, const char *unused)
{
    json_t *users = json_array();
    store_each(control->broker->storage, STORE_USER, bytes_of("", 0), add_user, users);
    control_respond(request, 200, json_pack("{s:o}", "users", users));
}

/* ---- change and delete ---- */

struct user_call {
    struct write_batch writes;
    struct control_request *request;
    char *name;
    int status; /* HTTP status of the response */
};

static void call_free(struct user_call *call)
{
    write_batch_done(&call->writes);
    mem_free(call->name);
    mem_free(call);
}

static void call_done(struct write_batch *writes)
{
    struct user_call *call = container_of(writes, struct user_call, writes);
    control_respond(call->request, call->status, json_pack("{s:s}", "name", call->name));
    call_free(call);
}

static struct user_call *call_create(struct control_request *request, const char *name, int status)
{
    struct user_call *call = mem_zalloc(1, sizeof(*call));
    write_batch_init(&call->writes, call_done);
    call->request = request;
    call->name = mem_strdup(name);
    call->status = status;
    return call;
}

static void call_commit(struct control *control, struct user_call *call)
{
    struct control_request *request = call->request;
    int status = log_commit(control->broker->storage, &call->writes);
    if (!status)
        return;
    call_free(call);
    control_refuse(request, 503, "the change cannot be stored: %s",
        storage_error_text(control->broker->storage, status));
}

/* Decode a text in base64 into `to`. Returns null if it is invalid or too long. */
static struct bytes read_base64(const json_t *text, uint8_t *to, size_t room)
{
    size_t len;
    const char *value = json_string_value(text);
    if (!value || strlen(value) / 4 * 3 > room || base64_read(bytes_text(value), to, &len))
        return bytes_of(NULL, 0);
    return bytes_of(to, len);
}

static int read_mechanism(const json_t *text)
{
    const char *name = json_string_value(text);
    for (int mechanism = SASL_SCRAM_SHA_256; name && mechanism <= SASL_SCRAM_SHA_512; mechanism++)
        if (strcmp(name, sasl_mechanism_name((enum sasl_mechanism)mechanism)) == 0)
            return mechanism;
    return 0;
}

void control_set_user(struct control *control, struct control_request *request, const char *unused)
{
    enum { PADDING = 3 };
    uint8_t salt[SCRAM_SALT_MAX + PADDING], salted[SCRAM_DIGEST_MAX + PADDING];
    const json_t *body = request->body;
    const char *name = json_string_value(json_object_get(body, "name")), *why;
    json_int_t iterations = json_integer_value(json_object_get(body, "iterations"));
    struct credential_change change = {
        .mechanism = read_mechanism(json_object_get(body, "mechanism")),
        .iterations = iterations > INT32_MAX ? INT32_MAX
                      : iterations < 0       ? 0
                                             : (int32_t)iterations,
        .salt = read_base64(json_object_get(body, "salt"), salt, sizeof(salt)),
        .salted_password =
            read_base64(json_object_get(body, "salted_password"), salted, sizeof(salted)),
    };
    if (!name || !change.salt.data || !change.salted_password.data) {
        control_refuse(request, 400,
            "expected {\"name\": text, \"mechanism\": text, \"iterations\": number, "
            "\"salt\": base64, \"salted_password\": base64}");
        return;
    }
    struct user_call *call = call_create(request, name, 201);
    change.name = bytes_text(call->name);
    if (credentials_change(control->broker->storage, &call->writes, &change, &why)) {
        call_free(call);
        control_refuse(request, 400, "%s", why);
    } else {
        call_commit(control, call);
    }
    OPENSSL_cleanse(salted, sizeof(salted));
}

void control_delete_user(struct control *control, struct control_request *request, const char *name)
{
    struct bytes value;
    if (!store_get(control->broker->storage, STORE_USER, bytes_text(name), &value, NULL)) {
        control_refuse(request, 404, "there is no user '%s'", name);
        return;
    }
    struct user_call *call = call_create(request, name, 200);
    credentials_delete(&call->writes, bytes_text(name));
    call_commit(control, call);
}

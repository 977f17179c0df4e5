/* test_secure_setup.c - the end of a first start with `millrace serve --secure`. */
#include "broker/setup/secure_setup.h"

#include <unistd.h>

#include "protocol/base/mem.h"
#include "tests/memory_broker.h"
#include "tests/test.h"

#include <criterion/redirect.h> /* only works after tests/test.h */

enum { TEXT_SIZE = 4096 };

static const char *const options[] = { "listeners=SASL_SSL://localhost:9092",
    "sasl.enabled.mechanisms=SCRAM-SHA-512", NULL };

/* A first start in a directory of its own, with a broker in memory. */
struct scene {
    char directory[sizeof("/tmp/millrace-setup-XXXXXX")];
    struct memory_broker server;
    struct listener listener;
    struct listeners listeners;
    struct secure_setup *setup;
    char lines[TEXT_SIZE]; /* of the log */
};

static void add_line(void *context, enum log_level level, const char *line)
{
    struct scene *scene = context;
    if (level == LOG_ERROR)
        SAY(scene->lines, "%s\n", line);
}

static void scene_open(struct scene *scene)
{
    struct out why = { 0 };
    *scene = (struct scene){ .directory = "/tmp/millrace-setup-XXXXXX" };
    cr_assert(mkdtemp(scene->directory));
    memory_broker_open(&scene->server, options);
    scene->server.sim.platform.log = add_line;
    scene->server.sim.platform.log_context = scene;
    scene->listener.config = scene->server.config.listeners;
    scene->listener.endpoint.port = 9092;
    scene->listeners = (struct listeners){ .broker = scene->server.broker,
        .platform = &scene->server.sim.platform,
        .items = &scene->listener,
        .count = 1 };
    cr_assert_eq(secure_setup_open(scene->directory, false, &scene->setup, &why), 0);
    cr_assert_eq(secure_setup_certify(scene->setup, &scene->server.config, &why), 0);
}

static void scene_close(struct scene *scene)
{
    char *command = mem_printf("rm -r %s", scene->directory);
    secure_setup_stop(scene->setup);
    secure_setup_destroy(scene->setup);
    memory_broker_close(&scene->server);
    cr_assert_eq(system(command), 0);
    mem_free(command);
}

TEST(secure_setup, logs_why_it_is_not_complete)
{
    struct scene scene;
    scene_open(&scene);
    char *marker = mem_printf("%s/unfinished", scene.directory);
    cr_assert_eq(unlink(marker), 0); /* so that it cannot be removed later */
    secure_setup_start(scene.setup, &scene.listeners);
    memory_broker_run(&scene.server, 1000);
    char *expected = mem_printf("the set-up is not complete, and the next start begins again: %s: "
                                "No such file or directory\n",
        marker);
    cr_assert_str_eq(scene.lines, expected);
    mem_free(expected);
    mem_free(marker);
    scene_close(&scene);
}

/* Run a first start, and expect that the printed text has `text`, or has it not. */
static void expect_help(bool in_memory, const char *text, bool expected)
{
    struct scene scene;
    char printed[TEXT_SIZE];
    scene_open(&scene);
    const struct broker_config *live = scene.server.broker->config;
    struct broker_config config = *live;
    config.in_memory = in_memory;
    scene.server.broker->config = &config;
    secure_setup_start(scene.setup, &scene.listeners);
    memory_broker_run(&scene.server, 1000);
    scene.server.broker->config = live;
    size_t len = fread(printed, 1, sizeof(printed) - 1, cr_get_redirected_stdout());
    printed[len] = 0;
    cr_assert(strstr(printed, "  millrace topics list\n"), "%s", printed);
    cr_assert_eq(strstr(printed, text) != NULL, expected, "%s", printed);
    cr_assert_str_eq(scene.lines, "");
    scene_close(&scene);
}

TEST(secure_setup, prints_the_control_socket, .init = cr_redirect_stdout)
{
    expect_help(false, "  export MILLRACE_SOCKET='/data/control.sock'\n", true);
}

TEST(secure_setup, prints_no_socket_if_there_is_none, .init = cr_redirect_stdout)
{
    expect_help(true, "MILLRACE_SOCKET", false);
}

/* test_command.c - options and arguments of a command line. */
#include "tools/cli/command.h"

#include "protocol/base/mem.h"
#include "tests/test.h"

struct brew {
    struct settings settings;
    const char *bean;
    int64_t cups, steep_s, memory_mb;
    struct texts extras;
    bool hot, sweet;
};

static const struct option shared_options[] = {
    { 0, "hot", NULL, "not iced", NULL, OPTION_SWITCH, offsetof(struct brew, hot), 0, 0 },
    { 0 },
};
static const struct option own_options[] = {
    { 'b', "bean", "NAME", "which", "arabica", OPTION_TEXT, offsetof(struct brew, bean), 0, 0 },
    { 'c', "cups", "N", "how many", "1", OPTION_INTEGER, offsetof(struct brew, cups), 1, 12 },
    { 0, "steep", "SECONDS", "how long", NULL, OPTION_INTEGER, offsetof(struct brew, steep_s), 0,
        600 },
    { 0, "memory", "MIB", "how much", NULL, OPTION_INTEGER, offsetof(struct brew, memory_mb), 1,
        4096 },
    { 'e', "extra", "TEXT", "more", NULL, OPTION_TEXTS, offsetof(struct brew, extras), 0, 0 },
    { 's', "sweet", NULL, "sugar", NULL, OPTION_SWITCH, offsetof(struct brew, sweet), 0, 0 },
    { 0 },
};
static const struct command brew_command = {
    .name = "brew",
    .synopsis = "[POT]...",
    .shared = shared_options,
    .own = own_options,
    .arguments_min = 1,
    .arguments_max = 2,
    .settings_size = sizeof(struct brew),
};

struct parsed {
    struct brew brew;
    char error[256];
    int result;
};

static struct parsed parse(const char *const *words)
{
    struct parsed parsed = { .brew = { .settings = { .path = "brew" } } };
    char *argv[16];
    int argc = 0;

    for (; words[argc]; argc++)
        argv[argc] = (char *)(uintptr_t)words[argc];
    parsed.result = command_parse(
        &brew_command, argc, argv, &parsed.brew.settings, parsed.error, sizeof(parsed.error));
    return parsed;
}
#define PARSE(...) parse((const char *const[]){ __VA_ARGS__, NULL })

static void done(struct parsed *parsed)
{
    command_settings_done(&brew_command, &parsed->brew.settings);
}

TEST(command, applies_defaults)
{
    struct parsed p = PARSE("pot");

    cr_assert_eq(p.result, 0);
    cr_assert_str_eq(p.brew.bean, "arabica");
    cr_assert_eq(p.brew.cups, 1);
    cr_assert_not(p.brew.hot);
    cr_assert_eq(p.brew.extras.count, 0);
    done(&p);
}

TEST(command, accepts_all_forms_of_options)
{
    struct parsed p =
        PARSE("--bean=robusta", "pot", "-c", "3", "-emilk", "--extra", "", "-se", "foam", "--hot");

    cr_assert_eq(p.result, 0, "%s", p.error);
    cr_assert_str_eq(p.brew.bean, "robusta");
    cr_assert_eq(p.brew.cups, 3);
    cr_assert_eq(p.brew.extras.count, 3);
    cr_assert_str_eq(p.brew.extras.items[0], "milk");
    cr_assert_str_eq(p.brew.extras.items[1], "");
    cr_assert_str_eq(p.brew.extras.items[2], "foam");
    cr_assert(p.brew.sweet && p.brew.hot);
    cr_assert_eq(p.brew.settings.arguments.count, 1);
    done(&p);
}

TEST(command, arguments_after_two_dashes_are_no_options)
{
    struct parsed p = PARSE("--", "--hot", "-");

    cr_assert_eq(p.result, 0, "%s", p.error);
    cr_assert_not(p.brew.hot);
    cr_assert_str_eq(p.brew.settings.arguments.items[0], "--hot");
    cr_assert_str_eq(p.brew.settings.arguments.items[1], "-");
    done(&p);
}

TEST(command, text_after_dashes_and_a_space_is_an_argument)
{
    struct parsed p = PARSE("-- a comment\nSELECT 1");

    cr_assert_eq(p.result, 0, "%s", p.error);
    cr_assert_str_eq(p.brew.settings.arguments.items[0], "-- a comment\nSELECT 1");
    done(&p);
}

TEST(command, option_value_may_begin_with_a_dash)
{
    struct parsed p = PARSE("pot", "--bean", "-10m");

    cr_assert_eq(p.result, 0, "%s", p.error);
    cr_assert_str_eq(p.brew.bean, "-10m");
    done(&p);
}

TEST(command, durations_and_sizes_may_have_units)
{
    struct parsed p = PARSE("pot", "--steep", "90", "--memory", "2g");
    struct parsed q = PARSE("pot", "--steep", "1.5min", "--memory", "2048");

    cr_assert(p.result == 0 && q.result == 0, "%s%s", p.error, q.error);
    cr_assert(p.brew.steep_s == 90 && q.brew.steep_s == 90);
    cr_assert(p.brew.memory_mb == 2048 && q.brew.memory_mb == 2048);
    done(&p);
    done(&q);
}

TEST(command, help_needs_no_arguments)
{
    struct parsed p = PARSE("--help");

    cr_assert_eq(p.result, 0);
    cr_assert(p.brew.settings.help);
    done(&p);
}

#define REFUSED(text, ...)                                                                         \
    do {                                                                                           \
        struct parsed p = PARSE(__VA_ARGS__);                                                      \
        cr_assert_neq(p.result, 0);                                                                \
        cr_assert(strstr(p.error, text) != NULL, "'%s' is not in '%s'", text, p.error);            \
        done(&p);                                                                                  \
    } while (0)

TEST(command, refuses_invalid_command_lines)
{
    REFUSED("did you mean --bean?", "pot", "--baen", "x");
    REFUSED("unknown option -x", "pot", "-x");
    REFUSED("unknown option -x", "pot", "-sx");
    REFUSED("takes no value", "pot", "--hot=yes");
    REFUSED("--bean needs a value: NAME", "pot", "--bean");
    REFUSED("-b needs a value: NAME", "pot", "-b");
    REFUSED("from 1 to 12, not '13'", "pot", "--cups", "13");
    REFUSED("not '0'", "pot", "--cups=0");
    REFUSED("not ''", "pot", "--cups=");
    REFUSED("not '3x'", "pot", "-c3x");
    REFUSED("not '99999999999999999999'", "pot", "-c", "99999999999999999999");
    REFUSED("not '3s'", "pot", "-c3s");
    REFUSED("not '500ms' (seconds", "pot", "--steep", "500ms");
    REFUSED("from 0 to 600, not '1h'", "pot", "--steep", "1h");
    REFUSED("an argument is missing", "--hot");
    REFUSED("unexpected argument 'c'", "a", "b", "c");
}

TEST(command, refuses_a_very_long_option_name)
{
    char giant[5000] = "--";

    memset(giant + 2, 'a', sizeof(giant) - 3);
    giant[sizeof(giant) - 1] = '\0';
    REFUSED("unknown option --aaa", "pot", giant);
}

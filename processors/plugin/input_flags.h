/* input_flags.h - flags of mr_in_decl for the tables of SQL queries. They are not in the ABI. */
#ifndef PROCESSORS_PLUGIN_INPUT_FLAGS_H
#define PROCESSORS_PLUGIN_INPUT_FLAGS_H

enum {
    /* With MR_IN_CHANGES: the time of the table still does not count for the watermark. */
    INPUT_UNTIMED = 1 << 24,
    /* If an effect of a record fails, the task fails, whatever `on.error` says. */
    INPUT_NO_SKIP = 1 << 25,
};

#endif

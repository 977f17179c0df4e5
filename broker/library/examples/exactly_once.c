/*
 * Writes one bill for each order, also if the program is killed and started again. Each commit has
 * some bills and the position after their orders, so a crash cannot separate them.
 *
 *     ./exactly_once DIRECTORY    # ends when there was no new order for a second
 */
#include <millrace/millrace.h>
#include <stdio.h>

enum { ORDERS_MAX = 100 };

/* Write the bills for some orders. Returns their number, or an error. */
static int write_bills(millrace_broker *broker, millrace_reader *reader, millrace_error *error)
{
    const char *topics[] = { "bills", NULL };
    const mr_rec *orders;
    mr_out bills[ORDERS_MAX];
    int count = millrace_read(reader, &orders, 1000, error);
    if (count <= 0)
        return count;
    for (int i = 0; i < count; i++) {
        mr_out bill = { sizeof(bill), 0, 0, orders[i].key, orders[i].value, 0, NULL, 0, 0 };
        bills[i] = bill;
    }
    millrace_unit unit = { sizeof(unit), 0, topics, bills, (size_t)count, reader };
    int status = millrace_commit(broker, &unit, -1, error);
    return status ? status : count;
}

int main(int argc, char **argv)
{
    char directory[1000];
    snprintf(directory, sizeof(directory), "log.dirs=%s", argc > 1 ? argv[1] : "shop");
    const char *config[] = { directory, NULL }, *topics[] = { "orders", NULL };
    const char *group[] = { "group.id=billing", "max.poll.records=100", NULL }; /* ORDERS_MAX */
    millrace_options options = { sizeof(options), 0, config, NULL, NULL, NULL, NULL };
    millrace_broker *broker;
    millrace_reader *reader = NULL;
    millrace_error error;
    int status = millrace_open(&broker, &options, &error);
    if (!status)
        status = millrace_reader_open(&reader, broker, topics, group, &error);
    if (!status) {
        do {
            status = write_bills(broker, reader, &error);
        } while (status > 0);
    }
    if (status)
        fprintf(stderr, "%s\n", error.text);
    millrace_reader_close(reader);
    millrace_close(broker, NULL);
    return status ? 1 : 0;
}

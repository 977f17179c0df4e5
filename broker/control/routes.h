/*
 * routes.h - the handlers of the control API. The routing table is in routes.c.
 *
 * A handler responds exactly once, immediately or later. `name` is the part of the path that
 * matches NAME or ID in the route's pattern. It is empty for other routes, and valid until the
 * handler returns.
 */
#ifndef BROKER_CONTROL_ROUTES_H
#define BROKER_CONTROL_ROUTES_H

#include "broker/control/control.h"

typedef void route_handler(
    struct control *control, struct control_request *request, const char *name);

/* control_acls.c */
route_handler control_list_rules, control_add_rules, control_remove_rules;
/* control_backup.c */
route_handler control_backup;
/* control_processors.c */
route_handler control_list_processors, control_load, control_unload, control_skip, control_rewind;
/* control_query.c */
route_handler control_query;
/* control_sql.c */
route_handler control_sql, control_sql_next, control_sql_cancel;
/* control_status.c */
route_handler control_status, control_metrics;
/* control_tasks.c */
route_handler control_export_tasks, control_import_tasks;
/* control_tests.c */
route_handler control_time, control_fault;
/* control_topics.c */
route_handler control_create_topic, control_delete_topic;
/* control_users.c */
route_handler control_list_users, control_set_user, control_delete_user;

#endif

# The program millrace. What unit tests need of the commands is in the library tools.
tools_millrace_main = files('../cli/fatal_signal.c', 'admin/acls.c', 'admin/storage.c', 'admin/users.c', 'millrace.c',
  'process/process_query.c', 'process/process_test.c', 'process/state_rows.c', 'top/top.c', 'top/top_terminal.c')

# The program millrace-client, which links librdkafka.
tools_client_main = files('admin/cluster.c', 'consume/consume.c', 'consume/consume_group.c', 'consume/consume_print.c',
  'consume/consume_topics.c', 'groups/groups.c', 'groups/groups_delete.c', 'groups/groups_reset.c', 'millrace_client.c',
  'process/run.c', 'process/run_input.c', 'process/run_output.c', 'produce/produce.c', 'sql/sql.c', 'sql/sql_broker.c',
  'sql/sql_kafka.c', 'sql/sql_local.c', 'sql/sql_print.c', 'sql/sql_shell.c', 'sql/workbook.c', 'sql/zip_writer.c',
  'topics/topics.c', 'topics/topics_alter.c', 'topics/topics_describe.c', 'topics/topics_trim.c')

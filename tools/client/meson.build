# The program millrace-client; the console is in ../console.
tools_client_main = files('../commands/admin/cluster.c', '../kafka/cluster_version.c', '../commands/consume/consume.c',
  '../commands/consume/consume_group.c', '../commands/consume/consume_print.c',
  '../commands/consume/consume_topics.c', '../kafka/group_info.c', '../commands/groups/groups.c',
  '../commands/groups/groups_delete.c',
  '../commands/groups/groups_reset.c', 'main.c',
  '../kafka/message.c',
  '../kafka/metadata.c', '../commands/produce/produce.c', '../kafka/refusal.c',
  '../commands/process/run.c', '../commands/process/run_input.c', '../commands/process/run_output.c',
  '../kafka/sender.c', '../kafka/session.c', '../commands/sql/sql.c',
  '../commands/sql/sql_broker.c',
  '../commands/sql/sql_kafka.c', '../commands/sql/sql_local.c', '../commands/sql/sql_print.c',
  '../commands/sql/sql_shell.c', '../kafka/start.c', '../kafka/targets.c',
  '../kafka/task_offsets.c',
  '../kafka/topic_configs.c', '../commands/topics/topics.c', '../commands/topics/topics_alter.c',
  '../commands/topics/topics_describe.c', '../commands/topics/topics_trim.c', '../commands/sql/workbook.c',
  '../commands/sql/zip_writer.c')

# The configuration files of clients, with the parsers of the broker's own files.
client_file_lib = static_library('client_file', '../kafka/client_file.c', '../kafka/client_properties.c',
  '../kafka/client_stores.c',
  '../../broker/config/jaas.c', '../../broker/config/properties.c', '../../broker/tls/keystore.c',
  '../../broker/tls/keystore_jks.c', '../../broker/tls/keystore_pem.c',
  '../../broker/tls/keystore_pkcs12.c',
  include_directories: root_include, dependencies: [storage_dep, tools_dep, openssl_dep])
client_file_dep = declare_dependency(link_with: client_file_lib, dependencies: [storage_dep, tools_dep, openssl_dep])
tools_client_dep = declare_dependency(dependencies: [client_file_dep, tools_client_dep])

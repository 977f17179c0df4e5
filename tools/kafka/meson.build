# Parts of millrace-client.
tools_client_main += files('admin.c', 'cluster_version.c', 'group_info.c', 'message.c', 'metadata.c', 'offsets.c',
  'refusal.c', 'sender.c', 'session.c', 'start.c', 'targets.c', 'task_offsets.c', 'topic_admin.c')

# The configuration files of clients, with the parsers of the broker's own files.
client_file_lib = static_library('client_file', 'client_file.c', 'client_properties.c', 'client_stores.c',
  '../../broker/config/jaas.c', '../../broker/config/properties.c', '../../broker/tls/keystore.c',
  '../../broker/tls/keystore_jks.c', '../../broker/tls/keystore_pem.c', '../../broker/tls/keystore_pkcs12.c',
  include_directories: root_include, dependencies: [storage_dep, tools_dep, openssl_dep])
client_file_dep = declare_dependency(link_with: client_file_lib, dependencies: [storage_dep, tools_dep, openssl_dep])
tools_client_dep = declare_dependency(dependencies: [client_file_dep, tools_client_dep])

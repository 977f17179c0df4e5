# Clients of other services.
remote_lib = static_library('remote', 'http_client.c', 'record_decoder.c', 'registry.c', 'registry_records.c',
  include_directories: root_include, dependencies: [storage_dep, threads_dep, dl_dep], c_args: coverage_args)
remote_dep = declare_dependency(link_with: remote_lib, include_directories: root_include,
  dependencies: [storage_dep, threads_dep, dl_dep])

sql_formats_lib = static_library('sql_formats',
  'registry.c',
  'registry_records.c',
  include_directories: root_include, dependencies: [storage_dep, threads_dep, dl_dep], c_args: coverage_args)
sql_formats_dep = declare_dependency(link_with: sql_formats_lib, include_directories: root_include,
  dependencies: [storage_dep, threads_dep, dl_dep])

criterion_dep = dependency('criterion', required: false)
test_messages_dep = declare_dependency(dependencies: protocol_dep, include_directories: root_include,
  link_with: static_library('test_messages', 'messages.c', dependencies: protocol_dep,
    include_directories: root_include, build_by_default: false))
# For the tests of a whole broker.
memory_broker_lib = static_library('memory_broker', 'memory_broker.c', include_directories: root_include,
  dependencies: broker_dep.partial_dependency(compile_args: true, includes: true, sources: true),
  build_by_default: false)
subdir('sim')
subdir('unit')
subdir('unit/broker/library')
subdir('fuzz')
subdir('wire')
subdir('bench')

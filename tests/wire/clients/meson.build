# The command line where it needs no broker.
foreach name : ['cli_help', 'cli_process', 'completions', 'examples']
  test(name, python, args: files(name + '.py'), suite: 'unit', protocol: 'tap', env: wire_env,
    depends: wire_programs + example_modules, timeout: 60, priority: 1)
endforeach

client_programs = wire_programs + installed_programs + [wordcount, fail_call_shim]
foreach name : ['group_member', 'rdkafka_cases', 'rdkafka_copier', 'rdkafka_load', 'rdkafka_secure', 'rdkafka_token']
  client_programs += executable(name, name + '.c', dependencies: rdkafka_dep, build_by_default: false)
endforeach

# Name and timeout in seconds. Tests with Kafka's Java clients and tools need KAFKA_LIBS (../lib/jvm.py).
# connect.py, spark_flink.py and other_clients.py, which fetch much, run by hand only.
client_tests = {
  'access': 300,
  'admin_tools': 600,
  'cli_admin': 300,
  'cli_bench': 300,
  'cli_client': 300,
  'cli_records': 300,
  'cli_text': 300,
  'clients': 600,
  'cluster_fetch': 600,
  'cluster_produce': 600,
  'cluster_runner': 600,
  'console': 300,
  'console_page': 300,
  'consumer_groups': 600,
  'delegation_tokens': 300,
  'file_ranges': 120,
  'full_disk': 120,
  'groups': 600,
  'hidden_secrets': 300,
  'image': 300,
  'kafka_tools': 1200,
  'library': 900,
  'library_abi': 300,
  'login': 300,
  'login_order': 300,
  'manual_examples': 300,
  'manual_reference': 300,
  'metrics': 300,
  'mirror': 300,
  'misbehaving': 300,
  'network': 300,
  'package_deb': 300,
  'package_python': 300,
  'package_tarball': 300,
  'process': 300,
  'process_modules': 300,
  'process_query': 300,
  'process_records': 300,
  'process_run': 300,
  'process_secrets': 300,
  'process_test': 300,
  'quotas': 300,
  'records': 900,
  'sasl_ssl': 300,
  'secure': 300,
  'shares': 600,
  'sql': 300,
  'sql_registry': 300,
  'streams': 900,
  'tls': 300,
  'tls_stores': 300,
  'tokens': 300,
  'top': 300,
  'transactions': 600,
  'volume': 600,
}
# The broker gets from these what it gets from the other tests, so tools/check leaves the suite `commands` out of the
# build with sanitizers.
command_tests = ['cli_admin', 'cli_bench', 'cli_client', 'cli_records', 'cluster_fetch', 'cluster_produce',
  'console_page', 'top', 'volume']
foreach name, seconds : client_tests
  test(name, python, args: files(name + '.py'), suite: name in command_tests ? ['wire', 'commands'] : ['wire'],
    protocol: 'tap', env: wire_env, depends: client_programs + example_modules, timeout: seconds,
    priority: name == 'kafka_tools' ? 2 : 1) # the longest test starts first
endforeach

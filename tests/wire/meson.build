# Tests against a real broker process. lib/ is what they import; each also runs by hand, see lib/harness.py. They start
# before the tests without processes (priority), because they often wait, and run beside each other.
fs = import('fs')
wire_env = ['MILLRACE_BUILD=' + meson.project_build_root()]
wire_programs = [millrace_exe, millrace_client_exe, hashtags]

subdir('faults')
subdir('clients')

# The command line where it needs no broker.
foreach path : ['commands/cli_help', 'commands/cli_process', 'commands/completions', 'processors/examples']
  test(fs.name(path), python, args: files(path + '.py'), suite: 'unit', protocol: 'tap', env: wire_env,
    depends: wire_programs + example_modules, timeout: 60, priority: 1)
endforeach

# Name and timeout in seconds. Tests with Kafka's Java clients and tools need KAFKA_LIBS (lib/jvm.py).
# connect.py, spark_flink.py and other_clients.py, which fetch much, run by hand only.
client_tests = {
  'clients/clients': 600,
  'clients/consumer_groups': 600,
  'clients/file_ranges': 120,
  'clients/groups': 600,
  'clients/metrics': 300,
  'clients/network': 300,
  'clients/quotas': 300,
  'clients/records': 900,
  'clients/shares': 600,
  'clients/transactions': 600,
  'clients/volume': 600,
  'commands/cli_admin': 300,
  'commands/cli_bench': 300,
  'commands/cli_client': 300,
  'commands/cli_records': 300,
  'commands/cli_text': 300,
  'commands/console': 300,
  'commands/console_page': 300,
  'commands/control_api': 120,
  'commands/full_disk': 120,
  'commands/mirror': 300,
  'commands/top': 300,
  'jvm/admin_tools': 600,
  'jvm/kafka_tools': 1200,
  'jvm/streams': 900,
  'jvm/streams_results': 900,
  'packages/image': 300,
  'packages/library': 900,
  'packages/library_abi': 300,
  'packages/manual_examples': 300,
  'packages/manual_reference': 300,
  'packages/package_deb': 300,
  'packages/package_python': 300,
  'packages/package_tarball': 300,
  'processors/cluster_fetch': 600,
  'processors/cluster_produce': 600,
  'processors/cluster_runner': 600,
  'processors/misbehaving': 300,
  'processors/process': 300,
  'processors/process_agreement': 300,
  'processors/process_formats': 300,
  'processors/process_modules': 300,
  'processors/process_query': 300,
  'processors/process_health': 300,
  'processors/process_records': 300,
  'processors/process_run': 300,
  'processors/process_secrets': 300,
  'processors/process_test': 300,
  'processors/sql': 300,
  'processors/sql_duckdb': 900,
  'processors/sql_duckdb_functions': 300,
  'processors/sql_duckdb_times': 300,
  'processors/sql_nexmark': 300,
  'processors/sql_on_disk': 600,
  'processors/sql_plans': 600,
  'processors/sql_registry': 300,
  'processors/sql_stages': 300,
  'processors/sql_tasks': 300,
  'processors/sql_tpch': 900,
  'processors/sql_views': 300,
  'processors/sql_workers': 300,
  'processors/state_on_disk': 300,
  'security/access': 300,
  'security/delegation_tokens': 300,
  'security/hidden_secrets': 300,
  'security/login': 300,
  'security/login_order': 300,
  'security/sasl_ssl': 300,
  'security/secure': 300,
  'security/tls': 300,
  'security/tls_stores': 300,
  'security/tokens': 300,
}
# These reach the code that only a real process runs: sockets, TLS, the control API, worker processes. So tools/check
# also runs them with sanitizers, as the long level does with all tests.
sanitized_tests = ['file_ranges', 'login', 'process', 'process_formats', 'sql', 'sql_workers', 'tls_stores']
foreach path, seconds : client_tests
  name = fs.name(path)
  test(name, python, args: files(path + '.py'), suite: name in sanitized_tests ? ['wire', 'sanitized'] : ['wire'],
    protocol: 'tap', env: wire_env, depends: client_programs + example_modules, timeout: seconds,
    priority: name == 'kafka_tools' ? 2 : 1) # the longest test starts first
endforeach

# What Apache Kafka answered to thousands of requests, recorded by oracle/oracle.py.
test('oracle', python, args: files('oracle/replay.py'), suite: 'wire', protocol: 'tap', env: wire_env,
  depends: wire_programs, timeout: 300, priority: 1)

test('released', python, args: files('faults/released.py'), suite: 'long', protocol: 'tap', env: wire_env,
  depends: wire_programs + installed_programs, timeout: 900, priority: 1)

# A storage on a test platform (storage_test.h, platform_test.h).
storage_test_dep = disabler()
# A broker in memory, with clients that send requests to it: client_test.h
client_dep = disabler()
if criterion_dep.found()
  storage_test_dep = declare_dependency(dependencies: storage_dep,
    link_with: static_library('storage_test', 'storage/platform_test.c', 'storage/storage_test.c',
      include_directories: root_include, override_options: ['optimization=0'],
      dependencies: [storage_headers_dep, criterion_dep], c_args: '-Wno-conversion', build_by_default: false))
  client_dep = declare_dependency(include_directories: root_include,
    dependencies: [broker_dep, sim_dep],
    link_with: [memory_broker_lib, static_library('client_test', 'broker/client_test.c',
      include_directories: root_include,
      dependencies: [broker_dep, sim_dep, criterion_dep], c_args: '-Wno-conversion', build_by_default: false)])
endif

# One line for each test: 'FOLDER/NAME' is tests/unit/FOLDER/test_NAME.c, with the libraries that it links. Each is a
# Criterion program (tests/test.h). Run one with `meson test -C build arena`, or by hand with
# `build/tests/unit/test_arena --verbose`.
wrapped_dep = declare_dependency(link_args: ['-Wl,--wrap=pwritev64v2', '-Wl,--wrap=preadv64v2',
  '-Wl,--wrap=open64', '-Wl,--wrap=io_uring_submit', '-Wl,--wrap=io_uring_queue_init_params',
  '-Wl,--wrap=fstatfs64', '-Wl,--wrap=fdatasync'])
# Counts the memory that is allocated: broker/heap_test.h
heap_dep = declare_dependency(sources: files('broker/heap_test.c'), dependencies: dependency('libcrypto'),
  link_args: ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc', '-Wl,--wrap=free'])
digests_dep = declare_dependency(
  link_args: ['-Wl,--wrap=SHA256', '-Wl,--wrap=EVP_Digest', '-Wl,--wrap=HMAC'])
library_headers_dep = declare_dependency(
  include_directories: include_directories('../../broker/include', '../../processors/include'))
unit_tests = {
  'protocol/base/arena': [protocol_dep],
  'protocol/base/bytes': [protocol_dep],
  'protocol/base/crc32c': [protocol_dep],
  'protocol/base/murmur2': [protocol_dep],
  'protocol/base/tree': [protocol_dep],
  'protocol/formats/avro/avro': [protocol_dep],
  'protocol/formats/json/json_scan': [protocol_dep, jansson_dep],
  'protocol/formats/json/json_values': [protocol_dep],
  'protocol/formats/metrics_text': [protocol_dep],
  'protocol/formats/protobuf/protobuf': [protocol_dep],
  'protocol/http/message': [http_dep],
  'protocol/http/url': [http_dep],
  'protocol/kafka/batch': [protocol_dep, dependency('liblz4')],
  'protocol/kafka/captured': [protocol_dep],
  'protocol/kafka/codec': [test_messages_dep],
  'protocol/kafka/codec_types': [test_messages_dep],
  'protocol/kafka/compress': [protocol_dep, dependency('liblz4')],
  'protocol/kafka/error': [protocol_dep],
  'protocol/kafka/frame': [protocol_dep],
  'protocol/kafka/header': [protocol_dep],
  'protocol/kafka/record': [protocol_dep],
  'protocol/kafka/uuid': [protocol_dep],
  'protocol/text/encoding': [protocol_dep],
  'protocol/text/nearest': [protocol_dep],
  'protocol/text/quantity': [protocol_dep],
  'protocol/text/terminal': [protocol_dep],
  'protocol/text/url_passwords': [protocol_dep],
  'storage/storage': [storage_test_dep],
  'storage/storage_faults': [storage_test_dep],
  'storage/store': [storage_dep],
  'storage/topic_config': [storage_dep],
  'storage/backup/backup': [storage_test_dep],
  'storage/backup/backup_restore': [storage_test_dep],
  'storage/cleanup/cleaner_filter': [storage_dep],
  'storage/cleanup/compaction': [storage_test_dep],
  'storage/cleanup/offset_map': [storage_dep],
  'storage/cleanup/retention': [storage_test_dep],
  'storage/disk/disk': [sim_dep, uring_dep, wrapped_dep],
  'storage/log/log': [storage_test_dep],
  'storage/log/producers': [storage_dep],
  'storage/log/transactions': [storage_test_dep],
  'storage/platform/clock_steps': [sim_dep],
  'storage/platform/log_line': [broker_dep],
  'storage/recovery/check': [storage_test_dep],
  'storage/segment/file_range': [storage_test_dep],
  'storage/segment/footer': [storage_test_dep],
  'storage/segment/verify': [storage_test_dep],
  'storage/wal/wal': [sim_dep],
  'storage/wal/wal_damage': [sim_dep],
  'storage/write/finalizer': [storage_test_dep],
  'processors/driver/driver': [processors_dep],
  'processors/engine/crashes': [engine_dep],
  'processors/engine/instances': [engine_dep],
  'processors/engine/internal': [engine_dep],
  'processors/engine/internal_changes': [engine_dep],
  'processors/engine/internal_tables': [engine_dep],
  'processors/engine/processor_workers': [engine_dep],
  'processors/engine/module_runs': [engine_dep],
  'processors/engine/processor_changes': [engine_dep],
  'processors/engine/processors': [engine_dep],
  'processors/engine/rewind': [engine_dep],
  'processors/engine/runs': [engine_dep],
  'processors/engine/workers': [processors_dep],
  'processors/engine/rescale/rescale': [engine_dep],
  'processors/engine/runner/conversions': [engine_dep],
  'processors/engine/runner/globals': [engine_dep],
  'processors/engine/runner/journal': [engine_dep],
  'processors/engine/runner/queries': [engine_dep],
  'processors/engine/runner/restore': [engine_dep],
  'processors/engine/runner/runner_events': [engine_dep],
  'processors/engine/runner/runner_inputs': [engine_dep],
  'processors/engine/runner/runner_state': [processors_dep],
  'processors/isolation/shared': [processors_dep],
  'processors/isolation/stall': [processors_dep],
  'processors/isolation/worker_process': [processors_dep],
  'processors/isolation/worker_protocol': [processors_dep],
  'processors/isolation/worker_result': [processors_dep],
  'processors/loaders/plugin': [processors_dep],
  'processors/loop/activity': [engine_dep],
  'processors/loop/restarts': [processors_dep],
  'processors/loop/task_loop': [processors_dep],
  'processors/plugin/module': [processors_dep],
  'processors/plugin/settings': [processors_dep],
  'processors/remote/registry': [remote_dep],
  'processors/sql/adhoc/group_table': [processors_dep],
  'processors/sql/adhoc/operators/operators': [processors_dep],
  'processors/sql/adhoc/select': [processors_dep],
  'processors/sql/adhoc/select_files': [processors_dep],
  'processors/sql/functions/numbers': [processors_dep],
  'processors/sql/functions/texts': [processors_dep],
  'processors/sql/functions/times': [processors_dep],
  'processors/sql/language/grammar': [processors_dep],
  'processors/sql/language/nested': [processors_dep],
  'processors/sql/language/pitfalls': [processors_dep],
  'processors/sql/language/statement_size': [processors_dep],
  'processors/sql/live/live': [processors_dep],
  'processors/sql/live/live_changes': [engine_dep],
  'processors/sql/live/live_tasks': [engine_dep],
  'processors/sql/live/live_time': [engine_dep],
  'processors/sql/live/live_keys': [processors_dep],
  'processors/sql/rows/aggregates': [processors_dep],
  'processors/sql/live/live_tables': [processors_dep],
  'processors/sql/live/stages/stages': [processors_dep],
  'processors/sql/rows/format_records': [processors_dep],
  'processors/sql/rows/format_types': [processors_dep],
  'processors/sql/rows/members': [processors_dep],
  'processors/sql/session/registered': [processors_dep],
  'processors/sql/time/zone': [processors_dep],
  'processors/state/blocks': [processors_dep],
  'processors/state/disk/disk_state': [processors_dep],
  'processors/state/partition_clock': [processors_dep],
  'processors/state/spill/spill_kv': [processors_dep],
  'processors/state/spill/spill_timed': [processors_dep],
  'processors/state/spill/spill_timers': [processors_dep],
  'processors/state/store_read': [processors_dep],
  'processors/state/tables/due_queue': [processors_dep],
  'processors/state/tables/kv_table': [processors_dep],
  'processors/state/tables/timed_table': [processors_dep],
  'processors/state/tables/timers': [processors_dep],
  'processors/state/windows/sessions': [processors_dep],
  'processors/state/windows/slides': [processors_dep],
  'processors/state/windows/window_spill': [processors_dep],
  'processors/state/windows/windows': [processors_dep],
  'processors/state/windows/windows_model': [processors_dep],
  'processors/task/input_reader': [processors_dep],
  'processors/task/task': [processors_dep],
  'processors/task/task_checkpoint': [processors_dep],
  'processors/task/task_errors': [processors_dep],
  'processors/task/task_joins': [processors_dep],
  'processors/task/task_migrate': [processors_dep],
  'processors/task/task_sessions': [processors_dep],
  'processors/task/task_tables': [processors_dep],
  'processors/task/task_time': [processors_dep],
  'processors/task/task_windows': [processors_dep],
  'processors/task/task_timers': [processors_dep],
  'broker/authentication/changed_texts': [broker_dep],
  'broker/authentication/delegation_tokens': [client_dep],
  'broker/authentication/jwt': [broker_dep],
  'broker/authentication/login': [client_dep],
  'broker/authentication/login_work': [client_dep, digests_dep],
  'broker/authentication/scram': [broker_dep],
  'broker/authentication/scram_users': [client_dep],
  'broker/authentication/token_login': [client_dep],
  'broker/authorization/access_groups': [client_dep],
  'broker/authorization/access_rules': [broker_dep],
  'broker/authorization/acls': [client_dep],
  'broker/authorization/audit': [client_dep],
  'broker/config/config': [broker_dep],
  'broker/config/config_environment': [broker_dep],
  'broker/config/config_print': [broker_dep],
  'broker/config/config_rules': [broker_dep],
  'broker/config/json_reals': [broker_dep],
  'broker/config/properties': [broker_dep],
  'broker/groups/assignor': [broker_dep],
  'broker/groups/classic_group': [broker_dep],
  'broker/groups/consumer_group': [broker_dep],
  'broker/groups/group_story': [broker_dep],
  'broker/groups/offset_expiry': [client_dep],
  'broker/groups/partition_set': [broker_dep],
  'broker/groups/subscription': [broker_dep],
  'broker/internal_topics/internal_topics': [client_dep],
  'broker/library/library': [broker_dep, library_headers_dep],
  'broker/library/locales': [broker_dep, library_headers_dep],
  'broker/library/program_state': [broker_dep, library_headers_dep],
  'broker/library/readers': [broker_dep, library_headers_dep],
  'broker/metrics/metrics': [broker_dep],
  'broker/network/low_water': [broker_dep],
  'broker/quotas/quota_rates': [broker_dep],
  'broker/quotas/quotas': [client_dep],
  'broker/quotas/throttling': [client_dep],
  'broker/records/fetch_session': [client_dep],
  'broker/records/handle_delete': [client_dep],
  'broker/records/handle_fetch': [client_dep],
  'broker/records/handle_offsets': [client_dep],
  'broker/records/handle_produce': [client_dep],
  'broker/request/before_login': [client_dep, heap_dep],
  'broker/request/connection': [client_dep, test_messages_dep],
  'broker/request/connection_output': [client_dep],
  'broker/request/served_apis': [client_dep],
  'broker/request/topic_name': [broker_dep],
  'broker/setup/certificates': [broker_dep],
  'broker/setup/secure_setup': [client_dep],
  'broker/shares/handle_shares': [client_dep],
  'broker/shares/share_group': [broker_dep],
  'broker/shares/share_partition': [broker_dep],
  'broker/sql/embedded_limits': [broker_dep, library_headers_dep],
  'broker/sql/statements': [broker_dep, library_headers_dep],
  'broker/tls/keystore': [broker_dep],
  'broker/tls/principal_rules': [broker_dep],
  'broker/tls/tls_memory': [broker_dep, heap_dep],
  'broker/topics/handle_alter_configs': [client_dep],
  'broker/topics/handle_cluster': [client_dep],
  'broker/topics/handle_configs': [client_dep],
  'broker/topics/handle_metadata': [client_dep],
  'broker/topics/handle_topics': [client_dep],
  'broker/transactions/handle_transactions': [client_dep],
  'broker/transactions/producer_ids': [client_dep],
  'broker/transactions/transaction': [broker_dep],
  'tools/bench/latency': [tools_text_dep],
  'tools/cli/client_record': [tools_text_dep],
  'tools/cli/command': [tools_dep],
  'tools/cli/input': [tools_text_dep],
  'tools/cli/line': [tools_text_dep],
  'tools/cli/table': [tools_dep],
  'tools/cli/text': [tools_text_dep],
  'tools/cli/when': [tools_text_dep],
  'tools/cluster/attempt_log': [protocol_dep, jansson_dep, rdkafka_dep],
  'tools/cluster/snapshot': [protocol_dep, xxhash_dep],
  'tools/cluster/client/committed': [protocol_dep],
  'tools/cluster/client/outbox': [protocol_dep],
  'tools/commands/top/top': [tools_dep],
  'tools/console/console': [tools_text_dep],
  'tools/console/history': [tools_text_dep, threads_dep],
  'tools/kafka/client_properties': [client_file_dep],
  'tools/mirror/copy_map': [tools_text_dep],
}

# Other source files of a test.
types = custom_target('types', input: 'protocol/kafka/types.schema', output: ['types.h', 'types.c'],
  command: [python, generate, '@INPUT@', '@OUTPUT0@', '@OUTPUT1@'], depend_files: generate)
unit_test_sources = {
  'aggregates': files('processors/sql/sql_test.c'),
  'attempt_log': attempt_log_source,
  'committed': committed_source,
  'classic_group': files('broker/groups/group_world.c'),
  'codec_types': types,
  'format_records': files('processors/sql/sql_test.c'),
  'format_types': files('processors/sql/sql_test.c'),
  'group_story': files('broker/groups/group_world.c'),
  'jwt': files('broker/authentication/token_test.c'),
  'grammar': files('processors/sql/sql_test.c'),
  'live': files('processors/sql/sql_test.c'),
  'live_tables': files('processors/sql/sql_test.c'),
  'live_keys': files('processors/sql/sql_test.c'),
  'stages': files('processors/sql/sql_test.c'),
  'numbers': files('processors/sql/sql_test.c'),
  'nested': files('processors/sql/sql_test.c'),
  'operators': files('processors/sql/sql_test.c'),
  'outbox': outbox_source,
  'pitfalls': files('processors/sql/sql_test.c'),
  'registered': files('processors/sql/sql_test.c'),
  'select': files('processors/sql/sql_test.c'),
  'select_files': files('processors/sql/sql_test.c'),
  'snapshot': snapshot_source,
  'statement_size': files('processors/sql/sql_test.c'),
  'texts': files('processors/sql/sql_test.c'),
  'times': files('processors/sql/sql_test.c'),
  'token_login': files('broker/authentication/token_test.c'),
  'wal': files('storage/wal/wal_test.c'),
  'wal_damage': files('storage/wal/wal_test.c'),
}

# These take seconds without optimization, so `tools/check quick` leaves them out.
slow_tests = ['backup', 'changed_texts', 'codec', 'compaction', 'connection', 'delegation_tokens', 'disk', 'finalizer',
  'handle_produce', 'internal', 'jwt', 'locales', 'log', 'offset_expiry', 'retention', 'scram']

subdir('processors/plugins')

fs = import('fs')
if criterion_dep.found()
  foreach path, dependencies : unit_tests
    folder = fs.parent(path)
    name = fs.name(path)
    program = executable('test_' + name, folder / 'test_' + name + '.c', unit_test_sources.get(name, []),
      dependencies: dependencies + [criterion_dep], include_directories: root_include,
      # The tests themselves need no speed, and compile three times faster so.
      override_options: ['optimization=0'],
      # Criterion's macros convert
      c_args: ['-Wno-conversion', '-Wno-sign-compare',
        '-DMILLRACE_SOURCE="@0@"'.format(meson.project_source_root()),
        '-DPLUGINS="@0@/plugins"'.format(meson.current_build_dir() / 'processors')], build_by_default: false)
    test(name, program, suite: name in slow_tests ? ['unit'] : ['unit', 'short'], protocol: 'tap',
      args: ['--tap', '--jobs', '1'], timeout: 600, depends: test_depends.get(name, []))
  endforeach
else
  warning('Criterion is missing (tools/install): no unit tests')
endif

# Programs that use libmillrace as others do.
foreach name, suite : {'library_host': 'unit', 'library_many': 'threads', 'library_threads': 'threads'}
  program = executable(name, 'broker/library' / name + '.c', dependencies: [dependency('millrace'),
  dependency('threads')])
  test(name, program, suite: suite, timeout: 120)
endforeach

# Continuous queries, compared with SELECT; `build/tests/unit/test_live_fuzz FIRST-SEED COUNT [crashes | tasks]`.
test_live_fuzz = executable('test_live_fuzz', 'processors/sql/live/test_live_fuzz.c',
  'processors/sql/live/live_cases.c', 'processors/sql/live/nested_cases.c',
  'processors/sql/live/live_engine.c', 'processors/sql/sql_test.c',
  dependencies: engine_dep, include_directories: root_include, build_by_default: false)
test('live_fuzz', test_live_fuzz, suite: 'unit', timeout: 120)
test('live_crashes', test_live_fuzz, suite: 'unit', args: ['1', '60', 'crashes'], timeout: 120)
test('live_fuzz_tasks', test_live_fuzz, suite: 'unit', args: ['1', '40', 'tasks'], timeout: 120)
# Random SELECT statements by both engines, and damaged statements; for example
# `build/tests/unit/test_select_fuzz FIRST-SEED COUNT QUERIES`.
foreach name, arguments : {'select_fuzz': ['1', '20', '20'], 'select_mutants': ['1', '4', '300']}
  test(name, executable('test_' + name, 'processors/sql/adhoc/test_' + name + '.c',
  'processors/sql/adhoc/select_grammar.c',
  'processors/sql/sql_test.c',
      '../sim/machine/seeds.c', include_directories: root_include, dependencies: processors_dep,
      build_by_default: false), suite: 'unit', args: arguments, timeout: 120)
endforeach

test('generate', python, args: files('tools/generators/test_generate.py'), suite: 'unit')
test('apis', python, args: files('broker/request/test_apis.py'), suite: 'unit', depends: millrace_exe,
  env: ['MILLRACE_BUILD=' + meson.project_build_root()])
# It needs Kafka's definitions of the messages, which are no part of the source.
test('schema', python, args: files('protocol/kafka/test_schema.py'), suite: 'long')
test('python_check', python, args: files('tools/test_python_check.py'), suite: 'tidy',
  env: ['MILLRACE_BUILD=' + meson.project_build_root()])

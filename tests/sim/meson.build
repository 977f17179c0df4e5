# The libraries of this folder do not say that they need storage/: sim_mutants links them with another build of it.
storage_headers_dep = storage_dep.partial_dependency(compile_args: true, includes: true, sources: true)

# A seed takes about ten times as long with sanitizers, which look for errors that most seeds would show. So a sixth of
# the seeds is enough there, and fewer without optimization.
part = 1
if get_option('b_sanitize') != 'none'
  part = get_option('optimization') == '0' ? 20 : 6
endif
sanitized = ['sim', 'sanitized']

# The simulated machine: disk, clock, timers and random numbers (machine/sim.h).
sim_lib = static_library('sim', ['machine/sim.c', 'machine/disk_sim.c'], include_directories: root_include,
  dependencies: storage_headers_dep, build_by_default: false)
sim_dep = declare_dependency(link_with: sim_lib, dependencies: [storage_dep],
  include_directories: root_include)

# The example processor, linked into the simulations: dlopen cannot load a file of the simulated disk.
hashtags_lib = static_library('hashtags', '../../processors/examples/hashtags.c',
  include_directories: processor_include, c_args: ['-Dmr_module_v0=hashtags_module'], build_by_default: false)
engine_lib = static_library('engine', 'processors/engine.c', 'processors/streams.c', include_directories: root_include,
  dependencies: [sim_dep, processors_dep], link_with: hashtags_lib, build_by_default: false)
engine_dep = declare_dependency(link_with: engine_lib,
  dependencies: [sim_dep, processors_dep],
  include_directories: root_include)

if criterion_dep.found()
  test('sim', executable('test_sim', 'machine/test_sim.c', dependencies: [sim_dep, criterion_dep],
    build_by_default: false),
    suite: 'unit', protocol: 'tap', args: ['--tap', '--jobs', '1'])
endif

# Storage, compared with a model of its history; `build/tests/sim/sim_storage FIRST-SEED COUNT OPERATIONS`.
history_lib = static_library('history', ['storage/history.c', 'storage/damage.c', 'storage/campaign.c',
  'storage/compaction_run.c', 'machine/seeds.c'], include_directories: root_include,
  dependencies: storage_headers_dep, build_by_default: false)
sim_storage = executable('sim_storage', 'storage/sim_storage.c', link_with: history_lib, dependencies: sim_dep,
  build_by_default: false)
test('sim_storage', sim_storage, suite: sanitized, args: ['1', (700 / part).to_string(), '1000'], timeout: 300)
test('sim_storage_twice', sim_storage, suite: 'sim', args: ['5000', (50 / part).to_string(), '1000', '--twice'],
  timeout: 300)
foreach lie : ['sync', 'sync_dir', 'durable']
  test('sim_storage_lie_' + lie, sim_storage, suite: 'sim', args: ['1', '200', '1000', '--lie=' + lie],
    should_fail: true, timeout: 300)
endforeach

# A compacted topic; `build/tests/sim/sim_compaction FIRST-SEED COUNT OPERATIONS`.
sim_compaction = executable('sim_compaction', 'storage/sim_compaction.c', link_with: history_lib,
  dependencies: sim_dep, build_by_default: false)
test('sim_compaction', sim_compaction, suite: sanitized, args: ['1', (200 / part).to_string(), '1000'],
  timeout: 300)
test('sim_compaction_twice', sim_compaction, suite: 'sim', args: ['5000', '20', '1000', '--twice'],
  timeout: 300)

# Every crash point, with every subset of the writes that a crash can lose; `build/tests/sim/sim_exhaustive
# [--seconds=N] [--length=N | WORKLOAD...]`.
sim_exhaustive = executable('sim_exhaustive', 'storage/sim_exhaustive.c', link_with: history_lib,
  dependencies: [sim_dep, xxhash_dep], build_by_default: false)
test('sim_exhaustive', sim_exhaustive, suite: 'sim', timeout: 300,
  args: ['AAA', 'OOA', 'UPU', 'aupA', 'ACAC'] + (part == 1 ? ['oouA'] : []))
test('sim_exhaustive_all', sim_exhaustive, suite: 'long', timeout: 3600, priority: 1)

# Turns off each durability rule of storage/ (storage/wal/durability_rules.h) in turn:
# `build/tests/sim/sim_mutants [NAME...]`.
storage_mutants_lib = static_library('storage_mutants', storage_sources,
  include_directories: root_include, c_args: '-DMILLRACE_MUTANTS',
  dependencies: [protocol_dep, uring_dep, xxhash_dep, threads_dep], build_by_default: false)
sim_mutants = executable('sim_mutants', 'storage/sim_mutants.c',
  c_args: '-DMILLRACE_MUTANTS', link_with: [history_lib, sim_lib, storage_mutants_lib],
  include_directories: root_include,
  dependencies: [protocol_dep, uring_dep, xxhash_dep, threads_dep], build_by_default: false)
if criterion_dep.found()
  mutant_units = []
  foreach unit, sources : { 'wal': ['../unit/storage/wal/wal_test.c'],
      'wal_damage': ['../unit/storage/wal/wal_test.c'],
      'verify': ['../unit/storage/storage_test.c', '../unit/storage/platform_test.c'] }
    mutant_units += executable('mutant_' + unit,
      ['../unit/storage' / (unit == 'verify' ? 'segment' : 'wal') / 'test_' + unit + '.c', 'storage/disabled_rule.c',
      sources],
      c_args: '-DMILLRACE_MUTANTS', link_with: [sim_lib, storage_mutants_lib], include_directories: root_include,
      override_options: ['optimization=0'],
      dependencies: [protocol_dep, uring_dep, xxhash_dep, threads_dep, criterion_dep], build_by_default: false)
  endforeach
  test('sim_mutants', sim_mutants, suite: 'long', depends: mutant_units, timeout: 1800, priority: 1)
endif

# Two processors that read live, with kills and power cuts, have the same output as copies that read
# everything later; `build/tests/sim/sim_processors FIRST-SEED COUNT`.
sim_processors = executable('sim_processors', 'processors/sim_processors.c',
  dependencies: [engine_dep], build_by_default: false)
test('sim_processors', sim_processors, suite: sanitized, args: ['1', part == 20 ? '2' : '12'], timeout: 300)

# The example processors process the same input with and without crashes;
# `build/tests/sim/sim_operators FIRST-SEED COUNT`.
operator_libs = []
foreach name : ['anomaly', 'dedup', 'join', 'sessions', 'wordcount']
  operator_libs += static_library('operator_' + name, '../../processors/examples/' + name + '.c',
    include_directories: processor_include, c_args: ['-Dmr_module_v0=' + name + '_module'], build_by_default: false)
endforeach
operator_libs += static_library('operator_windows', 'processors/windows_plugin.c',
  include_directories: processor_include, c_args: ['-Dmr_module_v0=windows_module'], build_by_default: false)
sim_operators = executable('sim_operators', 'processors/sim_operators.c', link_with: operator_libs,
  dependencies: [engine_dep, cc.find_library('m', required: false)], build_by_default: false)
test('sim_operators', sim_operators, suite: 'sim', args: ['1', part == 1 ? '6' : '2'], timeout: 300)

# Windows and joins equal a model while producers pause, are cut off and use transactions;
# `build/tests/sim/sim_time FIRST-SEED COUNT`.
time_lib = static_library('time_plugin', 'processors/time_plugin.c',
  include_directories: [processor_include, root_include], c_args: ['-Dmr_module_v0=time_module'],
  build_by_default: false)
sim_time = executable('sim_time', 'processors/sim_time.c', link_with: time_lib, dependencies: [engine_dep],
  build_by_default: false)
test('sim_time', sim_time, suite: 'sim', args: ['1', '2'], timeout: 300)
test('sim_time_long', sim_time, suite: 'long', args: ['3', '100'], timeout: 1800)

# Joins of tables equal a model although their changes take several commits;
# `build/tests/sim/sim_joins FIRST-SEED COUNT`.
sim_joins = executable('sim_joins', 'processors/sim_joins.c', dependencies: [engine_dep], build_by_default: false)
test('sim_joins', sim_joins, suite: 'sim', args: ['1', '2'], timeout: 300)
test('sim_joins_long', sim_joins, suite: 'long', args: ['3', '40'], timeout: 1800)

# A whole broker with its clients; `build/tests/sim/sim_broker FIRST-SEED COUNT STEPS [--verbose]`.
cluster_lib = static_library('cluster', ['machine/seeds.c', 'broker/assignor.c', 'broker/client.c',
  'broker/cluster.c', 'broker/group_model.c', 'broker/group_model_expiry.c', 'broker/ledger.c',
  'broker/member_offsets.c', 'broker/sim_kip848_member.c', 'broker/sim_member.c'],
  include_directories: root_include,
  dependencies: broker_dep.partial_dependency(compile_args: true, includes: true, sources: true),
  build_by_default: false)
cluster_libs = [cluster_lib, memory_broker_lib]
sim_broker = executable('sim_broker', ['broker/sim_broker.c', 'broker/sim_admin.c', 'broker/sim_consumer.c',
  'broker/sim_metadata.c', 'broker/sim_producer.c', 'broker/sim_scanner.c'],
  link_with: cluster_libs, dependencies: [sim_dep, broker_dep], build_by_default: false)
test('sim_broker', sim_broker, suite: sanitized, args: ['1', (20 / part).to_string(), '20000'], timeout: 300)

# Transactions are atomic in spite of kills and power cuts; `build/tests/sim/sim_transactions FIRST-SEED COUNT STEPS`.
sim_transactions = executable('sim_transactions', ['broker/sim_transactions.c', 'broker/sim_txn_producer.c',
  'broker/sim_txn_reader.c'], link_with: cluster_libs, dependencies: [sim_dep, broker_dep], build_by_default: false)
test('sim_transactions', sim_transactions, suite: sanitized, args: ['1', (50 / part).to_string(), '20000'],
  timeout: 300)

# Groups and their offsets; `build/tests/sim/sim_groups FIRST-SEED COUNT STEPS`.
sim_groups = executable('sim_groups', ['broker/sim_groups.c', 'broker/sim_group_deleter.c'],
  link_with: cluster_libs, dependencies: [sim_dep, broker_dep], build_by_default: false)
test('sim_groups', sim_groups, suite: sanitized, args: ['1', (150 / part).to_string(), '15000'], timeout: 300)

# A share group; `build/tests/sim/sim_shares FIRST-SEED COUNT STEPS`.
sim_shares = executable('sim_shares', ['broker/sim_shares.c', 'broker/sim_share_member.c', 'broker/share_model.c'],
  link_with: cluster_libs, dependencies: [sim_dep, broker_dep], build_by_default: false)
test('sim_shares', sim_shares, suite: sanitized, args: ['1', (60 / part).to_string(), '12000'], timeout: 300)

# New seeds. Each test prints the first one, and for a failure the command that repeats it.
foreach program : [sim_storage, sim_compaction, sim_broker, sim_transactions, sim_groups, sim_shares]
  test(program.name() + '_fresh', program, suite: 'long', args: ['fresh', '--seconds=40'], timeout: 600)
endforeach

# Seeds that found defects.
test('regression_seeds', files('regression_seeds.py'), suite: 'sim', timeout: 300,
  env: ['MILLRACE_BUILD=' + meson.project_build_root()],
  depends: [sim_broker, sim_groups, sim_processors, sim_shares, sim_storage])

# The same simulations with deliberate errors in the coordinators (broker/persistence/mutation.h), for
# tests/sim/broker/coordinator_mutants.py.
broker_mutants_lib = static_library('broker_mutants', broker_sources, include_directories: broker_includes,
  c_args: '-DMILLRACE_MUTANTS', build_by_default: false,
  dependencies: [processors_dep, uv_dep, xxhash_dep, jansson_dep, http_dep, pcre2_dep, openssl_dep])
coordinator_mutants = []
foreach name, sources : {
    'groups': files('broker/sim_groups.c', 'broker/sim_group_deleter.c'),
    'transactions': files('broker/sim_transactions.c', 'broker/sim_txn_producer.c', 'broker/sim_txn_reader.c'),
    'shares': files('broker/sim_shares.c', 'broker/sim_share_member.c', 'broker/share_model.c') }
  coordinator_mutants += executable('mutant_' + name, sources, files('broker/mutation.c'),
    c_args: '-DMILLRACE_MUTANTS', link_with: [cluster_libs, broker_mutants_lib], build_by_default: false,
    dependencies: [sim_dep, processors_dep, uv_dep, jansson_dep, http_dep, pcre2_dep, openssl_dep])
endforeach
test('coordinator_mutants', files('broker/coordinator_mutants.py'), suite: 'long', timeout: 3600,
  priority: 1, env: ['MILLRACE_BUILD=' + meson.project_build_root()], depends: coordinator_mutants)

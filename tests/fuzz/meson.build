# One line for each target: NAME is fuzz_NAME.c with the corpus in corpus/NAME/, and what it links. With clang and
# AddressSanitizer each is a libFuzzer program that runs its corpus and a fixed number of mutations, and at the long
# level searches from a new seed, which it prints. In other builds it runs its corpus once.
# To search longer: `build/asan_all/tests/fuzz/fuzz_codec -max_total_time=600 found tests/fuzz/corpus/codec`.

# The code that feeds the broker has no coverage counters, because the fuzzer must not count it.
# gcc needs 12 s for grammar.c with optimization=3.
fuzz_clients = ['grammar.c', 'checked_broker.c', 'state_digest.c']
if fuzz_search
  fuzz_clients += 'mutate.c'
endif
fuzz_clients_lib = static_library('fuzz_clients', fuzz_clients, include_directories: root_include,
  override_options: ['optimization=2'],
  dependencies: broker_dep.partial_dependency(compile_args: true, includes: true, sources: true),
  build_by_default: false)

search = find_program('search')
fuzz_targets = {
  'batch': [protocol_dep],
  'codec': [test_messages_dep],
  'connection': [declare_dependency(link_whole: fuzz_clients_lib, link_with: memory_broker_lib), sim_dep, broker_dep],
  'footer': [storage_dep, xxhash_dep],
  'frame': [protocol_dep],
  'wal': [sim_dep],
  'worker': [processors_dep],
}
foreach name, dependencies : fuzz_targets
  corpus = meson.current_source_dir() / 'corpus' / name
  program = executable('fuzz_' + name, 'fuzz_' + name + '.c', fuzz_search ? [] : files('corpus_runner.c'),
    dependencies: dependencies, include_directories: root_include, c_args: coverage_args,
    link_args: fuzz_search ? ['-fsanitize=fuzzer'] : [], build_by_default: false)
  if not fuzz_search
    test('fuzz_' + name, program, suite: 'fuzz', args: corpus, timeout: 120)
    continue
  endif
  test('fuzz_' + name, search, suite: ['fuzz', 'sanitized'], timeout: 120,
    args: [program, corpus, '-seed=1', '-runs=2000'])
  test('fuzz_' + name + '_search', search, suite: ['search', 'long'], timeout: 120,
    args: [program, corpus, '-max_total_time=30', '-timeout=5'])
endforeach

# 150,000 requests with one error each: `build/tests/fuzz/bad_inputs [denied] [API-KEY]`
bad_inputs = executable('bad_inputs', 'bad_inputs.c', 'field_offsets.c',
  link_with: [fuzz_clients_lib, memory_broker_lib],
  dependencies: [broker_dep, sim_dep], include_directories: root_include,
  link_args: ['-Wl,--wrap=mem_alloc', '-Wl,--wrap=mem_zalloc', '-Wl,--wrap=mem_realloc',
    '-Wl,--wrap=mem_try_alloc', '-Wl,--wrap=mem_try_realloc'], build_by_default: false)
test('bad_inputs', bad_inputs, suite: 'fuzz', timeout: 120, priority: 1)
test('bad_inputs_denied', bad_inputs, suite: 'fuzz', args: 'denied', timeout: 120, priority: 1)

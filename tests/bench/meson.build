# One line for each benchmark: NAME is bench_NAME.c, run by hand as build/tests/bench/bench_NAME. Benchmarks print
# figures. Two of them also run as tests: see below. `ninja -C build benches` builds all.
real_platform_lib = static_library('real_platform', 'real_platform.c', dependencies: processors_dep,
  include_directories: root_include, build_by_default: false)
real_platform_dep = declare_dependency(link_with: real_platform_lib, dependencies: processors_dep)

benches = {
  'batch': [protocol_dep],
  'client': [rdkafka_dep],
  'handshakes': [dependency('openssl'), dependency('threads')],
  'library': [dependency('millrace'), rdkafka_dep],
  'processors': [real_platform_dep, declare_dependency(link_with: hashtags_lib)],
  'storage': [real_platform_dep, dependency('threads')],
}

bench_programs = []
foreach name, dependencies : benches
  bench = executable('bench_' + name, 'bench_' + name + '.c', dependencies: dependencies,
    include_directories: root_include,
    c_args: ['-Wno-pedantic', '-Wno-pointer-arith'], build_by_default: false) # librdkafka's RD_KAFKA_V_ macros
  bench_programs += bench
  if name == 'processors' # storage, engine, worker thread and plugin at once: for ThreadSanitizer
    test('threads_processors', bench, suite: 'threads', args: ['30000', '1000'], timeout: 120)
  elif name == 'storage' # fails unless many batches share a flush of the disk, however fast it is
    test('group_commit', bench, suite: 'long', args: ['1', '300'], timeout: 120)
  endif
endforeach

subdir('compare')
subdir('sql')
alias_target('benches', bench_programs)

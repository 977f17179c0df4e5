fail_call_shim = shared_library('fail_call', 'fail_call.c', override_options: ['b_sanitize=none', 'b_lundef=true'],
  build_by_default: false)
fault_programs = wire_programs + example_modules + [
  executable('kill_verifier', 'kill_verifier.c', dependencies: rdkafka_dep, build_by_default: false),
  executable('cut_disk', 'cut_disk.c', build_by_default: false),
  fail_call_shim,
]

# Name and timeout in seconds. Each is short here; its first lines say how to run it for long.
fault_tests = {
  'backup': 300,
  'big_restart': 300,
  'byte_flip': 600,
  'compaction': 600,
  'dump_segments': 300,
  'fail_call': 300,
  'file_systems': 300,
  'hardship': 300,
  'kill9': 600,
  'kill9_cluster': 600,
  'kill9_hashtags': 600,
  'kill9_operators': 600,
  'kill9_sql': 600,
  'large_requests': 300,
  'many_connections': 120,
  'many_partitions': 300,
  'power_cut': 300,
  'restore': 300,
  'service': 300,
  'upgrade_sql': 300,
}
foreach name, seconds : fault_tests
  test(name, python, args: files(name + '.py'), suite: 'wire', protocol: 'tap', env: wire_env,
    depends: fault_programs, timeout: seconds, priority: 1)
endforeach

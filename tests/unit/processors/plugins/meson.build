# Shared objects for test_plugin.c: the CASE in plugin.c by its name.
plugin_cases = {
  'good': 0, 'no_entry': 1, 'newer_entry': 2, 'wrong_magic': 3, 'wrong_major': 4, 'needs_more': 5,
  'crashes': 6, 'exits': 7, 'hangs': 8, 'unresolved': 9, 'entry_crashes': 10, 'unknown_window': 11,
}
test_plugins = []
foreach name, number : plugin_cases
  test_plugins += shared_module('plugin_' + name, 'plugin.c', name_prefix: '',
    include_directories: root_include, gnu_symbol_visibility: 'hidden',
    c_args: ['-DCASE=@0@'.format(number), '-Wno-missing-prototypes'], build_by_default: false)
endforeach
test_plugins += shared_module('trials', 'trials.c', name_prefix: '', include_directories: root_include,
  gnu_symbol_visibility: 'hidden', dependencies: threads_dep, c_args: ['-Wno-missing-prototypes', '-Wno-unused'],
  build_by_default: false)
# What the tests run, apart from their own program.
test_depends = {'plugin': test_plugins, 'worker_process': [test_plugins, millrace_exe],
  'library': [hashtags, millrace_exe],
  'program_state': [hashtags, millrace_exe]}

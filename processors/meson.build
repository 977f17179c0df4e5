# What authors of processors include: millrace/processor.h.
processor_include = include_directories('include')
install_headers('include/millrace/processor.h', 'include/millrace/processor.hpp', subdir: 'millrace')

subdir('isolation')
math_dep = cc.find_library('m', required: false)
pcre2_dep = dependency('libpcre2-8')
subdir('remote')
subdir('sql')
processors_sources = isolation_sources + files(
  'driver/driver.c',
  'driver/records.c',
  'driver/run.c',
  'driver/topics.c',
  'engine/change.c',
  'engine/instance.c',
  'engine/lanes.c',
  'engine/listing.c',
  'engine/positions.c',
  'engine/processor.c',
  'engine/processor_open.c',
  'engine/processor_state.c',
  'engine/processor_topics.c',
  'engine/processors.c',
  'engine/registration.c',
  'engine/rescale/growth.c',
  'engine/rescale/growth_marks.c',
  'engine/rescale/repartition.c',
  'engine/rescale/repartition_rows.c',
  'engine/rewind.c',
  'engine/runner/conversions.c',
  'engine/runner/globals.c',
  'engine/runner/queries.c',
  'engine/runner/runner.c',
  'engine/runner/runner_announce.c',
  'engine/runner/runner_commit.c',
  'engine/runner/runner_inputs.c',
  'engine/runner/runner_open.c',
  'engine/runner/runner_pause.c',
  'engine/runner/runner_restart.c',
  'engine/runner/runner_restore.c',
  'engine/runner/runner_writers.c',
  'engine/runs.c',
  'engine/transfer.c',
  'engine/watchdog.c',
  'engine/workers.c',
  'loaders/plugin.c',
  'loop/activity.c',
  'loop/restarts.c',
  'loop/saved_task.c',
  'loop/writers.c',
  'plugin/internal_topics.c',
  'plugin/module.c',
  'plugin/module_copy.c',
  'plugin/settings.c',
  'plugin/settings_keys.c',
  'plugin/targets.c',
  'state/blocks.c',
  'state/home.c',
  'state/tables/due_queue.c',
  'state/tables/key_queue.c',
  'state/tables/kv_changelog.c',
  'state/tables/kv_expire.c',
  'state/tables/kv_index.c',
  'state/tables/kv_query.c',
  'state/tables/kv_restore.c',
  'state/tables/kv_scan.c',
  'state/tables/kv_table.c',
  'state/tables/row_log.c',
  'state/tables/row_queue.c',
  'state/tables/row_tree.c',
  'state/tables/timed_changelog.c',
  'state/tables/timed_query.c',
  'state/tables/timed_scan.c',
  'state/tables/timed_table.c',
  'state/tables/timers.c',
  'state/undo_log.c',
  'state/windows/report_clock.c',
  'state/windows/session_list.c',
  'state/windows/sessions.c',
  'state/windows/slice.c',
  'state/windows/slide_keys.c',
  'state/windows/slide_log.c',
  'state/windows/slide_query.c',
  'state/windows/slide_report.c',
  'state/windows/slide_series.c',
  'state/windows/slides.c',
  'state/windows/window_changelog.c',
  'state/windows/window_query.c',
  'state/windows/window_read.c',
  'state/windows/window_report.c',
  'state/windows/window_store.c',
  'state/windows/window_top.c',
  'state/windows/window_value.c',
  'state/windows/windows.c',
  'task/batch.c',
  'task/call.c',
  'task/checkpoint.c',
  'task/dead_letter.c',
  'task/due.c',
  'task/emit.c',
  'task/fill.c',
  'task/finish.c',
  'task/host.c',
  'task/host_state.c',
  'task/input_reader.c',
  'task/migrate.c',
  'task/migrate_rows.c',
  'task/outputs.c',
  'task/query.c',
  'task/state.c',
  'task/tables.c',
  'task/task.c',
  'task/time.c',
)
zlib_dep = dependency('zlib') # for CRC-32, with which librdkafka chooses partitions
processors_lib = static_library('processors', processors_sources, include_directories: root_include,
  c_args: coverage_args,
  dependencies: [storage_dep, sql_dep, xxhash_dep, threads_dep, dl_dep, seccomp_dep, zlib_dep])
processors_dep = declare_dependency(link_with: processors_lib, include_directories: root_include,
  dependencies: [storage_dep, sql_dep, xxhash_dep, threads_dep, dl_dep, seccomp_dep, zlib_dep])

# The examples; `ninja -C build processors/hashtags.so` builds one. -z defs proves that a plugin needs no symbol of its
# host; it cannot be had together with some sanitizers, which the host brings.
plugin_link_args = get_option('b_lundef') ? ['-Wl,-z,defs'] : []
example_modules = []
foreach example : ['anomaly.c', 'components.c', 'dedup.c', 'enrich.c', 'hashtags.c', 'join.c', 'kmeans.c', 'pagerank.c',
    'regression.c', 'sessions.c', 'sums.cc', 'wordcount.c']
  name = example.split('.')[0]
  if example.endswith('.c') or add_languages('cpp', required: false, native: false)
    module = shared_module(name, 'examples' / example, name_prefix: '', include_directories: processor_include,
      gnu_symbol_visibility: 'hidden', link_args: plugin_link_args, dependencies: math_dep,
      override_options: example.endswith('.cc') ? ['cpp_std=c++17'] : [],
      build_by_default: false,
      cpp_args: ['-fno-sanitize=undefined']) # millrace is a C program: it lacks the C++ part of this sanitizer
    set_variable(name, module)
    example_modules += module
  endif
endforeach

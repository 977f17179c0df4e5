# The plugins of compare.py: build/tests/bench/compare/NAME.so.
foreach name, source : {'count': 'count.c', 'filter': 'filter.c', 'join': 'join.c', 'pairs': 'pairs.c',
    'sessions': 'sessions.c', 'words': '../../wire/lib/plugins/words.c'}
  bench_programs += shared_module(name, source, name_prefix: '',
    include_directories: [processor_include, root_include],
    gnu_symbol_visibility: 'hidden', link_args: plugin_link_args, build_by_default: false)
endforeach

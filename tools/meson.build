# The command line. The executables themselves are made by the root's meson.build.
jansson_dep = dependency('jansson')
# The header of newer versions causes warnings.
rdkafka_dep = dependency('rdkafka', version: '>=2.0', include_type: 'system')
edit_dep = dependency('libedit')

# What `millrace process new` writes is part of the program.
template_files = {
  'NAME.c': 'template/processor.c',
  'Makefile': 'template/Makefile',
  'README.md': 'template/README.md',
  'include/millrace/formats.h': '../processors/include/millrace/formats.h',
  'include/millrace/processor.h': '../processors/include/millrace/processor.h',
}
template_arguments = []
template_inputs = []
foreach name, file : template_files
  template_arguments += name + '=' + meson.current_source_dir() / file
  template_inputs += files(file)
endforeach
embed = files('generators/embed.py')
embedded = custom_target('embedded.c', output: 'embedded.c', depend_files: template_inputs,
  command: [python, embed, '@OUTPUT@', template_arguments])

tools_lib = static_library('tools', 'cli/character.c', 'cli/client_program.c', 'cli/command.c', 'cli/control.c',
  'cli/interrupt.c', 'cli/print_json.c', 'cli/process_request.c', 'cli/table.c', 'cli/when.c',
  'commands/process/process.c', 'commands/process/process_load.c', 'commands/process/process_rewind.c',
  'commands/process/process_run.c', 'commands/process/process_show.c', 'commands/process/template.c',
  'commands/top/top_figures.c', 'commands/top/top_screen.c', 'link/link.c', 'link/link_request.c',
  embedded,
  dependencies: [protocol_dep, jansson_dep, http_dep], include_directories: root_include)
tools_dep = declare_dependency(link_with: tools_lib,
  dependencies: [protocol_dep, jansson_dep, http_dep])

# What the client commands do without librdkafka, so that unit tests can do without it too.
tools_text_lib = static_library('tools_text', 'bench/latency.c', 'cli/input.c', 'cli/line.c', 'cli/record.c',
  'cli/record_format.c', 'cli/text.c', 'console/guard.c', 'console/history.c', 'console/routes/position.c',
  'console/routes/post_body.c', 'console/routes/value.c', 'mirror/copy_map.c',
  dependencies: [protocol_dep, jansson_dep])
tools_text_dep = declare_dependency(link_with: tools_text_lib, dependencies: [tools_dep])

tools_client_dep = declare_dependency(
  dependencies: [tools_text_dep, processors_dep, sql_dep, edit_dep, rdkafka_dep, threads_dep])
subdir('commands')
subdir('kafka')
subdir('bench')
subdir('cluster')
subdir('console')
subdir('mirror')

install_man('manual/millrace.1', 'manual/millrace.3')
install_subdir('manual', install_dir: get_option('datadir') / 'doc/millrace',
  exclude_files: ['millrace.1', 'millrace.3'])

test('tidy', files('checks/tidy.py'), suite: 'tidy', protocol: 'tap', timeout: 300)
test('tidy-self-test', files('checks/tidy.py'), args: ['--self-test'], suite: 'tidy', protocol: 'tap', timeout: 300)
test('metrics-list', files('metrics/list.py'), args: ['--check'], suite: 'tidy')
test('testlog-self-test', files('checks/testlog.py'), args: ['--self-test'], suite: 'tidy', protocol: 'tap')

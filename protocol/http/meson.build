# Debian 12 has no library of llhttp, only its generated source in the package node-llhttp.
llhttp_dep = dependency('libllhttp', version: '>=8.1', required: false, include_type: 'system')
llhttp_link_args = llhttp_dep.found() ? ['-lllhttp'] : []
if not llhttp_dep.found()
  if not import('fs').is_dir('/usr/share/llhttp')
    error('llhttp is missing: run tools/install, or install libllhttp-dev or node-llhttp')
  endif
  llhttp_include = include_directories('/usr/share/include/llhttp', is_system: true)
  llhttp_dep = declare_dependency(include_directories: llhttp_include,
    link_whole: static_library('llhttp', '/usr/share/llhttp/api.c', '/usr/share/llhttp/http.c',
      '/usr/share/llhttp/llhttp.c', include_directories: llhttp_include, c_args: ['-w', coverage_args]))
endif

http_lib = static_library('http', 'message.c', 'response.c', 'url.c', include_directories: root_include,
  link_with: protocol_lib, dependencies: llhttp_dep, c_args: coverage_args)
http_dep = declare_dependency(link_with: http_lib, dependencies: protocol_dep)

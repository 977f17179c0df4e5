tools_client_main += files('api.c', 'cluster.c', 'console.c', 'follow.c', 'group.c', 'groups.c', '../http/http.c',
  'lag.c',
  '../http/listen.c', 'post.c', 'processors.c', 'reader.c', 'records.c', 'sampler.c', 'search.c', 'sql.c', 'status.c',
  'topic.c', 'topics.c')
# The page is part of the program: all files of the folder.
tools_client_main += custom_target('page_files.c', output: 'page_files.c', depfile: 'page_files.d',
  command: [python, embed, '--page', '@OUTPUT@', meson.current_source_dir() / 'page', '@DEPFILE@'])

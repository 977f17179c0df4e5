tools_client_main += files('api.c', 'cluster.c', 'console.c', 'routes/follow.c', 'routes/group.c', 'routes/groups.c',
  '../http/http.c',
  '../http/listen.c', 'routes/post.c', 'routes/processors.c', 'reader.c', 'routes/records.c', 'sampler.c',
  'routes/search.c', 'routes/sql.c', 'routes/status.c',
  'routes/topic.c', 'routes/topics.c')
# The page is part of the program: all files of the folder.
tools_client_main += custom_target('page_files.c', output: 'page_files.c', depfile: 'page_files.d',
  command: [python, embed, '--page', '@OUTPUT@', meson.current_source_dir() / 'page', '@DEPFILE@'])

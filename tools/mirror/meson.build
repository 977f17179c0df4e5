# `millrace mirror`, a part of millrace-client. copy_map.c is in the library tools_text.
tools_client_main += files('command.c', 'copy.c', 'groups.c', 'job_tasks.c', 'jobs.c', 'progress.c',
  'side.c', 'topics.c')

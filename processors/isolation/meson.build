# Worker processes: plugins and SQL run outside of the broker.
seccomp_dep = dependency('libseccomp')
isolation_sources = files('channel.c', 'child.c', 'declarations.c', 'landlock.c', 'plugin_loop.c', 'protocol.c',
  'query_message.c', 'result.c', 'sandbox.c', 'secret_paths.c', 'shared.c', 'spawn.c', 'stall.c',
  'statements/host.c', 'statements/loop.c', 'statements/messages.c', 'statements/remote.c',
  'statements/statement_worker.c', 'worker_main.c', 'worker_process.c', 'worker_thread.c')

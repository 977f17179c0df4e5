# Worker processes: the code of plugins runs outside of the broker.
seccomp_dep = dependency('libseccomp')
isolation_sources = files('channel.c', 'declarations.c', 'landlock.c', 'protocol.c', 'query_message.c', 'result.c',
  'sandbox.c', 'secret_paths.c', 'shared.c', 'spawn.c', 'worker_main.c', 'worker_process.c')

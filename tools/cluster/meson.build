# `millrace process run -b`, a part of millrace-client: see README.md.
snapshot_source = files('snapshot.c')
tools_client_main += snapshot_source + files('attempt.c', 'changelogs.c', 'clients.c', 'feed.c', 'job.c', 'layout.c',
  'member.c', 'metrics.c', 'positions.c', 'restore.c', 'service.c', 'steps.c', 'transaction.c', 'worker.c',
  '../../broker/log_line.c', '../../broker/notify.c')

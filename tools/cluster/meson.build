# `millrace process run -b`, a part of millrace-client: see README.md.
attempt_log_source = files('attempt_log.c')
committed_source = files('committed.c')
outbox_source = files('outbox.c')
snapshot_source = files('snapshot.c')
tools_client_main += attempt_log_source + committed_source + outbox_source + snapshot_source + files('attempt.c',
  'changelogs.c', 'clients.c', 'connection.c', 'coordinator.c', 'feed.c', 'fetch.c', 'fetcher.c', 'job.c', 'layout.c',
  'leaders.c', 'library_producer.c', 'member.c', 'metrics.c', 'own_producer.c', 'positions.c', 'produce.c',
  'restore.c', 'retry.c', 'service.c', 'steps.c', 'transaction.c', 'worker.c',
  '../../broker/server/notify.c')

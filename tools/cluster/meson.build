# `millrace process run -b`, a part of millrace-client: see README.md.
attempt_log_source = files('attempt_log.c')
committed_source = files('client/committed.c')
outbox_source = files('client/outbox.c')
snapshot_source = files('snapshot.c')
tools_client_main += attempt_log_source + committed_source + outbox_source + snapshot_source + files('attempt.c',
  'changelogs.c', 'clients.c', 'feed.c', 'job.c', 'layout.c', 'library_producer.c', 'member.c', 'metrics.c',
  'plan.c', 'positions.c', 'restore.c', 'service.c', 'steps.c', 'transaction.c', 'worker.c',
  'client/connection.c', 'client/coordinator.c', 'client/fetch.c', 'client/fetcher.c', 'client/leaders.c',
  'client/own_producer.c', 'client/produce.c', 'client/retry.c',
  '../../broker/server/notify.c')

# Alert rules for Prometheus; the job is called millrace. In prometheus.yml: rule_files: [PATH/alerts.yml]
groups:
  - name: millrace
    rules:
      - alert: MillraceDown
        expr: up{job="millrace"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The broker {{ $labels.instance }} does not answer."
      - alert: MillraceDiskFull
        expr: millrace_disk_free_bytes < 0.05 * millrace_disk_size_bytes
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanize1024 }}B are free; producers are refused at disk.free.min.bytes."
      - alert: MillraceDiskFillsUp
        expr: predict_linear(millrace_disk_free_bytes[6h], 86400) < 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the disk will be full within a day."
      - alert: MillraceStorageErrors
        expr: increase(millrace_errors_total{error="KAFKA_STORAGE_ERROR"}[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses records because of its disk."
      - alert: MillraceSlowCommits
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(millrace_commit_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: records need {{ $value | humanizeDuration }} to reach stable media."
      - alert: MillraceGroupFallsBehind
        expr: sum by (job, instance, consumergroup) (kafka_consumergroup_lag_sum) > 10000 and sum by (job, instance, consumergroup) (delta(kafka_consumergroup_lag_sum[15m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The group {{ $labels.consumergroup }} is {{ $value | humanize }} records behind, and the lag grows."
      - alert: MillraceProcessorFailed
        expr: millrace_processor_state{state="FAILED"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The processor {{ $labels.processor }} has failed; `millrace process show` gives the reason."
      - alert: MillraceProcessorWarning
        expr: millrace_processor_warnings > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The processor {{ $labels.processor }} has the warning {{ $labels.kind }}; `millrace process show` explains it."
      - alert: MillraceProcessorRestarts
        expr: increase(millrace_processor_restarts_total[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "The worker process of {{ $labels.processor }} has died {{ $value | humanize }} times in 15 minutes."
      - alert: MillraceDeadLetters
        expr: increase(millrace_processor_dead_letters_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.processor }} has copied records to its dead-letter topic."
      - alert: MillraceMemoryShort
        expr: millrace_memory_bytes / millrace_memory_share_bytes > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: clients wait for memory ({{ $labels.share }}); raise memory.limit."
      - alert: MillraceConnectionsRefused
        expr: increase(millrace_connections_refused_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses connections because of a limit."

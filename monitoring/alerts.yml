# Prometheus alert rules for Sluice. They take one scrape job to be one cluster.
groups:
  - name: sluice
    rules:
      - alert: SluiceNodeDown
        expr: up == 0 and on (job, instance) max_over_time(sluice_build_info[1d])
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not respond. Run `sluice cluster health`."
      - alert: SluiceNoActiveController
        expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) != 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} active controllers. A majority of the voters must run."
      - alert: SluiceOfflinePartitions
        expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no leader. `sluice cluster health` names them."
      - alert: SluiceBelowMinIsr
        expr: sum by (job) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions refuse writes with acks=all. `sluice cluster health` names them."
      - alert: SluiceUnderReplicated
        expr: sum by (job) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions have a replica outside the ISR."
      - alert: SluiceUncleanElection
        expr: max by (job) (increase(kafka_controller_controllerstats_uncleanleaderelections_total[10m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "An unclean election may have lost records. The controller's log names the partition."
      - alert: SluiceOfflineReplicas
        expr: kafka_server_replicamanager_offlinereplicacount > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A log directory of {{ $labels.instance }} has failed or is full."
      - alert: SluiceNodeImpaired
        expr: sluice_node_impaired{cause!~"clock-skewed|log-corrupt|records-kept-aside"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is running but cannot do its work: {{ $labels.cause }}. See `sluice cluster health`."
      - alert: SluiceRecordsKeptAside
        expr: sluice_node_impaired{cause="records-kept-aside"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} keeps committed records that their partitions have lost. See `sluice cluster health`."
      - alert: SluiceLogCorrupt
        # The second half is for nodes with observability.names.enable=false.
        expr: |
          sluice_log_corrupt_range_info
          or on (job, instance) sum by (job, instance) (sluice_log_corrupt_ranges) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ if $labels.topic }}Broker {{ $labels.broker }} cannot repair offsets {{ $labels.first_offset }} to
            {{ $labels.last_offset }} of {{ $labels.topic }}-{{ $labels.partition }}{{ else }}{{ $labels.instance }} cannot
            repair a corrupt log{{ end }}. Bring the other replicas back. If `sluice cluster health` says that none has a copy,
            run `sluice partition discard-corrupt`.
      - alert: SluiceClockSkewed
        expr: sluice_clock_skew_seconds != 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} has jumped, or differs from that of other nodes."
      - alert: SluiceDiskFilling
        expr: sluice_log_directory_usable_bytes / sluice_log_directory_total_bytes < 0.15
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A log directory of {{ $labels.instance }} is over 85 % full. Add a broker or lower the retention."
      - alert: SluiceConsumerStalled
        # Aggregated first, because a group's series move to another node with its coordinator.
        expr: |
          sum by (job, consumergroup, topic) (kafka_consumergroup_lag_sum) > 0
          and on (job, consumergroup, topic)
            sum by (job, consumergroup, topic) (changes(kafka_consumergroup_current_offset_sum[5m])) == 0
          and on (job, consumergroup) kafka_consumergroup_members > 0
          unless on (job, consumergroup, topic) sluice_group_paused_since_seconds
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.consumergroup }} has members and lag on {{ $labels.topic }}, but commits nothing."
      - alert: SluiceConsumerFailing
        expr: max by (job, consumergroup, topic) (sluice_group_failing_partitions) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.consumergroup }} keeps failing at a record of {{ $labels.topic }}. `sluice explain group` names it."
      - alert: SluiceConsumerDown
        # Only a group without members is idle. After a day, it counts as abandoned.
        expr: |
          max by (job, consumergroup, topic) (sluice_group_lag_seconds{consumergroup!~"sluice-resend-.*"}) > 0
          and on (job, consumergroup) sluice_group_idle_seconds < 86400
          unless on (job, consumergroup, topic) sluice_group_paused_since_seconds
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.consumergroup }} has unread records in {{ $labels.topic }}, and no members."
      - alert: SluiceUnreadRecordsExpiring
        # The ratio leaves out a group without members once it has missed records.
        expr: max by (job, consumergroup, topic) (sluice_group_retention_used_ratio) >= 0.75
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Retention will soon delete records of {{ $labels.topic }} that {{ $labels.consumergroup }} has not read."
      - alert: SluiceDeadLettersExpiring
        # The alert above covers a topic that a group reads, or whose letters have been resent.
        expr: |
          max by (job, topic) (sluice_dead_letters_retention_used_ratio) >= 0.75
          unless on (job, topic) sluice_group_retention_used_ratio
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Retention will soon delete dead letters of {{ $labels.topic }} that no group has read."
      - alert: SluiceEventLoopSaturated
        expr: kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent < 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The event loop of {{ $labels.instance }} is over 90 % busy. Add a broker."
      - alert: SluiceGatewayTooBusy
        expr: sluice_gateway_too_busy > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is too busy as the gateway of kafkajs clients. `sluice cluster balance --execute` spreads them."
      - alert: SluiceBackupOverdue
        expr: max by (job) (sluice_backup_overdue) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "There is no recent restore point. `sluice backup status` says why."
      - alert: SluiceBackupDamaged
        expr: max by (job) (sluice_backup_damaged_points) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Restore points need objects that are missing or corrupt. `sluice bucket status` lists them."
      - alert: SluiceBucketConflict
        expr: max by (job) (sluice_bucket_conflict) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The bucket has another writer or a newer history, so nothing is deleted. See `sluice bucket status`."
      - alert: SluiceTieredStorageFailing
        expr: sluice_tiered_failing > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot use tiered storage, so its disks may fill. `sluice cluster health` says why."
      - alert: SluiceTooManyProducers
        expr: increase(sluice_producer_state_delayed_writes_total[5m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} slows new producers down, because it remembers too many. `sluice doctor` names the client."
      - alert: SluiceUsageNotWritten
        expr: sluice_usage_unwritten_pages > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot write to __sluice_usage, so usage reports are incomplete."
      - alert: SluiceSeriesDropped
        expr: sluice_metrics_dropped_series > 0
        for: 30m
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.instance }} omits {{ $value }} series. Raise observability.series.max."
  # These need the Connect workers to be scraped too.
  - name: sluice-connect
    rules:
      - alert: SluiceSlotRetainsWal
        expr: |
          sluice_connect_cdc_retained_wal_bytes > 4 * 2^30
          or sluice_connect_cdc_retained_wal_bytes > sluice_connect_cdc_safe_wal_bytes
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The slot {{ $labels.slot }} retains {{ $value | humanize1024 }}B of WAL. See the status of {{ $labels.connector }}."
      - alert: SluiceSlotUnread
        # Aggregated first, because a task moves between workers.
        expr: |
          max by (job, connector, slot) (max_over_time(sluice_connect_cdc_retained_wal_bytes[1d]))
          unless on (job, connector, slot) sluice_connect_cdc_retained_wal_bytes
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.connector }} no longer reads the slot {{ $labels.slot }}, which retains WAL. Resume the connector, or drop the slot."

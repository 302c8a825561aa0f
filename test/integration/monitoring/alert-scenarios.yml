# For `promtool test rules`.
rule_files: [../../../monitoring/alerts.yml]
tests:
  - name: everything is wrong
    interval: 1m
    input_series:
      - { series: 'up{job="s",instance="a"}', values: 1 0x60 }
      - { series: 'sluice_build_info{job="s",instance="a"}', values: 1 stale }
      - { series: 'up{job="other",instance="b"}', values: 0x60 }
      - { series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="a"}', values: 0x60 }
      - { series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="s",instance="a"}', values: 2x60 }
      - { series: 'kafka_server_replicamanager_underminisrpartitioncount{job="s",instance="a"}', values: 2x60 }
      - { series: 'kafka_server_replicamanager_underreplicatedpartitions{job="s",instance="a"}', values: 2x60 }
      - { series: 'kafka_controller_controllerstats_uncleanleaderelections_total{job="s",instance="a"}', values: 0x35 1x25 }
      - { series: 'kafka_server_replicamanager_offlinereplicacount{job="s",instance="a"}', values: 2x60 }
      - { series: 'sluice_node_impaired{job="s",instance="a",cause="disk-full"}', values: 1x60 }
      - { series: 'sluice_node_impaired{job="s",instance="a",cause="clock-skewed"}', values: 1x60 }
      - { series: 'sluice_node_impaired{job="s",instance="a",cause="log-corrupt"}', values: 1x60 }
      - { series: 'sluice_log_corrupt_ranges{job="s",instance="a",state="no-copy"}', values: 1x60 }
      - { series: 'sluice_log_corrupt_range_info{job="s",instance="a",broker="1",topic="t",partition="0",first_offset="5",last_offset="9"}', values: 1x60 }
      - { series: 'sluice_log_corrupt_ranges{job="s",instance="nameless",state="waiting"}', values: 1x60 }
      - { series: 'sluice_node_impaired{job="s",instance="a",cause="records-kept-aside"}', values: 1x60 }
      - { series: 'sluice_clock_skew_seconds{job="s",instance="a"}', values: -900x60 }
      - { series: 'sluice_log_directory_usable_bytes{job="s",instance="a"}', values: 10x60 }
      - { series: 'sluice_log_directory_total_bytes{job="s",instance="a"}', values: 100x60 }
      - { series: 'kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent{job="s",instance="a"}', values: 0.05x60 }
      - { series: 'sluice_gateway_too_busy{job="s",instance="a"}', values: 1x60 }
      - { series: 'sluice_usage_unwritten_pages{job="s",instance="a"}', values: 2x60 }
      - { series: 'sluice_producer_state_delayed_writes_total{job="s",instance="a"}', values: 0+9x60 }
      - { series: 'sluice_backup_overdue{job="s",instance="a"}', values: 1x60 }
      - { series: 'sluice_backup_damaged_points{job="s",instance="a"}', values: 1x60 }
      - { series: 'sluice_bucket_conflict{job="s",instance="a"}', values: 1x60 }
      - { series: 'sluice_tiered_failing{job="s",instance="a"}', values: 1x60 }
      - { series: 'sluice_metrics_dropped_series{job="s",instance="a"}', values: 2x60 }
      - { series: 'kafka_consumergroup_lag_sum{job="s",instance="a",consumergroup="stuck",topic="t"}', values: 5x60 }
      - { series: 'kafka_consumergroup_current_offset_sum{job="s",instance="a",consumergroup="stuck",topic="t"}', values: 7x60 }
      - { series: 'kafka_consumergroup_members{job="s",instance="a",consumergroup="stuck"}', values: 1x60 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="SluiceNodeDown"}', value: 1 }
          - { labels: '{alertname="SluiceNoActiveController"}', value: 1 }
          - { labels: '{alertname="SluiceOfflinePartitions"}', value: 1 }
          - { labels: '{alertname="SluiceBelowMinIsr"}', value: 1 }
          - { labels: '{alertname="SluiceUnderReplicated"}', value: 1 }
          - { labels: '{alertname="SluiceUncleanElection"}', value: 1 }
          - { labels: '{alertname="SluiceOfflineReplicas"}', value: 1 }
          - { labels: '{alertname="SluiceNodeImpaired"}', value: 1 }
          - { labels: '{alertname="SluiceRecordsKeptAside"}', value: 1 }
          - { labels: '{alertname="SluiceLogCorrupt"}', value: 2 }
          - { labels: '{alertname="SluiceClockSkewed"}', value: 1 }
          - { labels: '{alertname="SluiceDiskFilling"}', value: 1 }
          - { labels: '{alertname="SluiceConsumerStalled"}', value: 1 }
          - { labels: '{alertname="SluiceEventLoopSaturated"}', value: 1 }
          - { labels: '{alertname="SluiceGatewayTooBusy"}', value: 1 }
          - { labels: '{alertname="SluiceBackupOverdue"}', value: 1 }
          - { labels: '{alertname="SluiceBackupDamaged"}', value: 1 }
          - { labels: '{alertname="SluiceBucketConflict"}', value: 1 }
          - { labels: '{alertname="SluiceTieredStorageFailing"}', value: 1 }
          - { labels: '{alertname="SluiceTooManyProducers"}', value: 1 }
          - { labels: '{alertname="SluiceUsageNotWritten"}', value: 1 }
          - { labels: '{alertname="SluiceSeriesDropped"}', value: 1 }
  - name: a rolling restart, and groups that are busy, idle or abandoned
    interval: 1m
    input_series:
      - { series: 'up{job="s",instance="a"}', values: 1x60 }
      - { series: 'sluice_build_info{job="s",instance="a"}', values: 1x60 }
      - { series: 'up{job="other",instance="b"}', values: 0x60 }
      - { series: 'kafka_controller_kafkacontroller_activecontrollercount{job="s",instance="a"}', values: 1x60 }
      - { series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="s",instance="a"}', values: 0x60 }
      - { series: 'kafka_server_replicamanager_underminisrpartitioncount{job="s",instance="a"}', values: 0x60 }
      - { series: 'kafka_server_replicamanager_underreplicatedpartitions{job="s",instance="a"}', values: 0x35 2x25 }
      - { series: 'kafka_controller_controllerstats_uncleanleaderelections_total{job="s",instance="a"}', values: 1x60 }
      - { series: 'kafka_server_replicamanager_offlinereplicacount{job="s",instance="a"}', values: 0x60 }
      - { series: 'sluice_node_impaired{job="s",instance="a",cause="disk-full"}', values: 0x60 }
      - { series: 'sluice_clock_skew_seconds{job="s",instance="a"}', values: 0x60 }
      - { series: 'sluice_log_directory_usable_bytes{job="s",instance="a"}', values: 50x60 }
      - { series: 'sluice_log_directory_total_bytes{job="s",instance="a"}', values: 100x60 }
      - { series: 'kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent{job="s",instance="a"}', values: 0.5x60 }
      - { series: 'sluice_usage_unwritten_pages{job="s",instance="a"}', values: 0x60 }
      - { series: 'sluice_producer_state_delayed_writes_total{job="s",instance="a"}', values: 9x60 }
      - { series: 'sluice_backup_overdue{job="s",instance="a"}', values: 0x60 }
      - { series: 'sluice_backup_damaged_points{job="s",instance="a"}', values: 0x60 }
      - { series: 'sluice_bucket_conflict{job="s",instance="a"}', values: 0x60 }
      - { series: 'sluice_tiered_failing{job="s",instance="a"}', values: 0x60 }
      - { series: 'sluice_metrics_dropped_series{job="s",instance="a"}', values: 0x60 }
      - { series: 'kafka_consumergroup_lag_sum{job="s",instance="a",consumergroup="busy",topic="t"}', values: 5x60 }
      - { series: 'kafka_consumergroup_current_offset_sum{job="s",instance="a",consumergroup="busy",topic="t"}', values: 0+9x60 }
      - { series: 'kafka_consumergroup_members{job="s",instance="a",consumergroup="busy"}', values: 1x60 }
      - { series: 'kafka_consumergroup_lag_sum{job="s",instance="a",consumergroup="idle",topic="t"}', values: 0x60 }
      - { series: 'kafka_consumergroup_current_offset_sum{job="s",instance="a",consumergroup="idle",topic="t"}', values: 7x60 }
      - { series: 'kafka_consumergroup_members{job="s",instance="a",consumergroup="idle"}', values: 1x60 }
      - { series: 'kafka_consumergroup_lag_sum{job="s",instance="a",consumergroup="abandoned",topic="t"}', values: 5x60 }
      - { series: 'kafka_consumergroup_current_offset_sum{job="s",instance="a",consumergroup="abandoned",topic="t"}', values: 7x60 }
      - { series: 'kafka_consumergroup_members{job="s",instance="a",consumergroup="abandoned"}', values: 0x60 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: []
  - name: groups that fail, are down or fall behind retention
    interval: 1m
    input_series:
      - { series: 'sluice_group_failing_partitions{job="s",consumergroup="failing",topic="t"}', values: 1x60 }
      - { series: 'sluice_group_failing_partitions{job="s",consumergroup="recovered",topic="t"}', values: 1x20 0x40 }
      - { series: 'sluice_group_lag_seconds{job="s",consumergroup="down",topic="t"}', values: 0+60x60 }
      - { series: 'sluice_group_idle_seconds{job="s",consumergroup="down"}', values: 0+60x60 }
      - { series: 'sluice_group_lag_seconds{job="s",consumergroup="abandoned",topic="t"}', values: 85000+60x60 }
      - { series: 'sluice_group_idle_seconds{job="s",consumergroup="abandoned"}', values: 85000+60x60 }
      - { series: 'sluice_group_lag_seconds{job="s",consumergroup="finished",topic="t"}', values: 0x60 }
      - { series: 'sluice_group_idle_seconds{job="s",consumergroup="finished"}', values: 0+60x60 }
      - { series: 'sluice_group_lag_seconds{job="s",consumergroup="sluice-resend-dlq.a",topic="dlq.a"}', values: 0+60x60 }
      - { series: 'sluice_group_idle_seconds{job="s",consumergroup="sluice-resend-dlq.a"}', values: 0+60x60 }
      - { series: 'sluice_group_lag_seconds{job="s",consumergroup="late",topic="t"}', values: 0+60x60 }
      - { series: 'sluice_group_idle_seconds{job="s",consumergroup="late"}', values: 0+60x60 }
      - { series: 'sluice_group_paused_since_seconds{job="s",consumergroup="late",topic="t",principal="User:a"}', values: 1x60 }
      - { series: 'sluice_group_retention_used_ratio{job="s",consumergroup="late",topic="t"}', values: 0.8x60 }
      - { series: 'sluice_group_retention_used_ratio{job="s",consumergroup="down",topic="t"}', values: 0.1x60 }
    promql_expr_test:
      - expr: count by (alertname, consumergroup) (ALERTS{alertstate="firing",consumergroup!=""})
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="SluiceConsumerFailing",consumergroup="failing"}', value: 1 }
          - { labels: '{alertname="SluiceConsumerDown",consumergroup="down"}', value: 1 }
          - { labels: '{alertname="SluiceUnreadRecordsExpiring",consumergroup="late"}', value: 1 }
  - name: dead letters
    interval: 1m
    input_series:
      - { series: 'sluice_dead_letters_retention_used_ratio{job="s",topic="old-dlt",partition="0"}', values: 0.8x10 }
      - { series: 'sluice_dead_letters_retention_used_ratio{job="s",topic="new-dlt",partition="0"}', values: 0.1x10 }
      - { series: 'sluice_dead_letters_retention_used_ratio{job="s",topic="read-dlt",partition="0"}', values: 0.8x10 }
      - { series: 'sluice_group_retention_used_ratio{job="s",consumergroup="g",topic="read-dlt"}', values: 0x10 }
    promql_expr_test:
      - expr: count by (alertname, topic) (ALERTS{alertstate="firing",topic!=""})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="SluiceDeadLettersExpiring",topic="old-dlt"}', value: 1 }
  - name: replication slots
    interval: 1m
    input_series:
      - { series: 'sluice_connect_cdc_retained_wal_bytes{job="c",instance="a",connector="large",slot="s"}', values: 5e9x60 }
      - { series: 'sluice_connect_cdc_retained_wal_bytes{job="c",instance="a",connector="near",slot="s"}', values: 60x60 }
      - { series: 'sluice_connect_cdc_safe_wal_bytes{job="c",instance="a",connector="near",slot="s"}', values: 40x60 }
      - { series: 'sluice_connect_cdc_retained_wal_bytes{job="c",instance="a",connector="failed",slot="s"}', values: 9x5 stale }
      - { series: 'sluice_connect_cdc_retained_wal_bytes{job="c",instance="a",connector="moved",slot="s"}', values: 9x5 stale }
      - { series: 'sluice_connect_cdc_retained_wal_bytes{job="c",instance="b",connector="moved",slot="s"}', values: _x7 9x50 }
      - { series: 'sluice_connect_cdc_safe_wal_bytes{job="c",instance="b",connector="moved",slot="s"}', values: _x7 90x50 }
    promql_expr_test:
      - expr: count by (alertname, connector) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="SluiceSlotRetainsWal",connector="large"}', value: 1 }
          - { labels: '{alertname="SluiceSlotRetainsWal",connector="near"}', value: 1 }
          - { labels: '{alertname="SluiceSlotUnread",connector="failed"}', value: 1 }

# promtool unit tests. Each alert must fire for the cluster "bad" and stay silent for "ok".
rule_files: [../../../examples/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{cluster="ok",job="sluice"}', values: 1+0x30}
      - {series: 'up{cluster="bad",job="sluice"}', values: 0+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceNodeDown",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_ready{cluster="ok"}', values: 1+0x30}
      - {series: 'sluice_ready{cluster="bad"}', values: 0+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceNodeNotReady",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_active_controller{cluster="ok"}', values: 1+0x30}
      - {series: 'sluice_active_controller{cluster="bad"}', values: 0+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceNoActiveController",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_quorum_elections_total{cluster="ok"}', values: 7+0x30}
      - {series: 'sluice_quorum_elections_total{cluster="bad"}', values: 7+1x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceFrequentElections",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_quorum_lag_records{cluster="ok",role="voter"}', values: 1+0x30}
      - {series: 'sluice_quorum_lag_records{cluster="bad",role="voter"}', values: 500+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceQuorumVoterLagging",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_offline_partitions{cluster="ok"}', values: 0+0x30}
      - {series: 'sluice_offline_partitions{cluster="bad"}', values: 2+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceOfflinePartitions",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_partition_under_min_isr{cluster="ok"}', values: 0+0x30}
      - {series: 'sluice_partition_under_min_isr{cluster="bad"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceUnderMinISR",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_partition_under_replicated{cluster="ok"}', values: 0+0x30}
      - {series: 'sluice_partition_under_replicated{cluster="bad"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceUnderReplicated",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_replica_fetcher_failed_partitions{cluster="ok"}', values: 0+0x30}
      - {series: 'sluice_replica_fetcher_failed_partitions{cluster="bad"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceReplicaFetchFailed",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_log_dir_offline{cluster="ok"}', values: 0+0x30}
      - {series: 'sluice_log_dir_offline{cluster="bad"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceLogDirOffline",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_log_dir_full{cluster="ok"}', values: 0+0x30}
      - {series: 'sluice_log_dir_full{cluster="bad"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceLogDirFull",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_log_dir_free_bytes{cluster="ok"}', values: 100000-10x30}
      - {series: 'sluice_log_dir_free_bytes{cluster="bad"}', values: 100000-1000x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceLogDirFillingUp",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_metadata_dir_free_bytes{cluster="ok"}', values: 100000-10x30}
      - {series: 'sluice_metadata_dir_free_bytes{cluster="bad"}', values: 100000-1000x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceMetadataDirFillingUp",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_damaged_segments{cluster="ok"}', values: 0+0x30}
      - {series: 'sluice_damaged_segments{cluster="bad"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceDamagedSegments",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_diverged_partitions{cluster="ok"}', values: 0+0x30}
      - {series: 'sluice_diverged_partitions{cluster="bad"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceDivergedReplicas",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_incomplete_replicas{cluster="ok"}', values: 0+0x30}
      - {series: 'sluice_incomplete_replicas{cluster="bad"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceIncompleteReplicas",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_truncations_below_high_watermark_total{cluster="ok"}', values: 1+0x30}
      - {series: 'sluice_truncations_below_high_watermark_total{cluster="bad"}', values: 0 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceCommittedRecordsTruncated",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_producer_state_unverified_batches_total{cluster="ok"}', values: 1+0x30}
      - {series: 'sluice_producer_state_unverified_batches_total{cluster="bad"}', values: 0 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceDuplicatesPossible",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_cleaner_uncleanable_partitions{cluster="ok"}', values: 0+0x30}
      - {series: 'sluice_cleaner_uncleanable_partitions{cluster="bad"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceCompactionStopped",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_partitions_with_late_transactions{cluster="ok"}', values: 0+0x30}
      - {series: 'sluice_partitions_with_late_transactions{cluster="bad"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceHangingTransaction",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_share_dead_letters_lost_total{cluster="ok"}', values: 1+0x30}
      - {series: 'sluice_share_dead_letters_lost_total{cluster="bad"}', values: 0 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceDeadLettersLost",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_group_committed_offset{cluster="ok",group="g",partition="0"}', values: 5+5x30}
      - {series: 'sluice_group_committed_offset{cluster="bad",group="g",partition="0"}', values: 5+0x30}
      - {series: 'sluice_group_lag_records{cluster="ok",group="g",partition="0"}', values: 9+0x30}
      - {series: 'sluice_group_lag_records{cluster="bad",group="g",partition="0"}', values: 9+0x30}
      - {series: 'sluice_group_members{cluster="ok",group="g"}', values: 1+0x30}
      - {series: 'sluice_group_members{cluster="bad",group="g"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceGroupStalled",cluster="bad"}', value: 1}]
  # Both groups are summed, and behind a commit marker in nine partitions. The bad one is stuck in another.
  - interval: 1m
    input_series:
      - {series: 'sluice_group_committed_offset{cluster="ok",group="g"}', values: 5+0x30}
      - {series: 'sluice_group_committed_offset{cluster="bad",group="g"}', values: 5+5x30}
      - {series: 'sluice_group_lag_records{cluster="ok",group="g"}', values: 9+0x30}
      - {series: 'sluice_group_lag_records{cluster="bad",group="g"}', values: 11+0x30}
      - {series: 'sluice_group_members{cluster="ok",group="g"}', values: 1+0x30}
      - {series: 'sluice_group_members{cluster="bad",group="g"}', values: 1+0x30}
      - {series: 'sluice_group_stalled_partitions{cluster="bad",group="g",topic="t",partition="9"}', values: 1+0x30}
    alert_rule_test:
      - alertname: SluiceGroupStalled
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: bad, group: g, topic: t, partition: "9"}
            exp_annotations: {summary: "Group g has members and lag, but makes no progress on t-9."}
  - interval: 1m
    input_series:
      - {series: 'sluice_tiered_lost_segments{cluster="bad"}', values: 2+0x30}
    alert_rule_test:
      - alertname: SluiceTieredObjectsLost
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: bad}
            exp_annotations: {summary: "Tiered storage has lost 2 segments of a topic."}
  # Both groups are behind a commit marker. More records arrive only for the bad one.
  - interval: 1m
    input_series:
      - {series: 'sluice_group_committed_offset{cluster="ok",group="g",partition="0"}', values: 5+0x30}
      - {series: 'sluice_group_committed_offset{cluster="bad",group="g",partition="0"}', values: 5+0x30}
      - {series: 'sluice_group_lag_records{cluster="ok",group="g",partition="0"}', values: 1+0x30}
      - {series: 'sluice_group_lag_records{cluster="bad",group="g",partition="0"}', values: 1+0x10 2+0x19}
      - {series: 'sluice_group_members{cluster="ok",group="g"}', values: 1+0x30}
      - {series: 'sluice_group_members{cluster="bad",group="g"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceGroupStalled",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_tiered_unreachable{cluster="ok"}', values: 0+0x27 1+0x2}
      - {series: 'sluice_tiered_unreachable{cluster="bad"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceTieredUnreachable",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_tiered_fenced{cluster="ok"}', values: 0+0x30}
      - {series: 'sluice_tiered_fenced{cluster="bad"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceTieredFenced",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_tiered_lost_segments{cluster="ok"}', values: 1+0x3 0+0x26}
      - {series: 'sluice_tiered_lost_segments{cluster="bad"}', values: 2+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceTieredObjectsLost",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_tiered_restore_unconfirmed{cluster="ok"}', values: 1+0x60 0+0x1439}
      - {series: 'sluice_tiered_restore_unconfirmed{cluster="bad"}', values: 1+0x1500}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples: [{labels: '{alertname="SluiceRestoreUnconfirmed",cluster="bad"}', value: 1}]
  # The good cluster's uploads are slow, but each finishes.
  - interval: 1m
    input_series:
      - {series: 'sluice_tiered_upload_stalled_seconds{cluster="ok"}', values: 120+0x30}
      - {series: 'sluice_tiered_upload_stalled_seconds{cluster="bad"}', values: 0+60x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceTieredUploadStalled",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_tiered_errors_total{cluster="ok",operation="read"}', values: 0+0x27 1+0x2}
      - {series: 'sluice_tiered_errors_total{cluster="bad",operation="read"}', values: 0+1x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceTieredReadsFailing",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_tiered_state_age_seconds{cluster="ok"}', values: 300+0x30}
      - {series: 'sluice_tiered_state_age_seconds{cluster="bad"}', values: 300+60x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceTieredStateStale",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_service_failing_seconds{cluster="ok",service="queue-sweep"}', values: 0 5 0x28}
      - {series: 'sluice_service_failing_seconds{cluster="bad",service="queue-sweep"}', values: 0+60x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceServiceFailing",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_mirror_failures{cluster="ok",mirror="m",state="unreachable"}', values: 1 1 stale}
      - {series: 'sluice_mirror_failures{cluster="bad",mirror="m",state="gap"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceMirrorFailing",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_mirror_lag_seconds{cluster="ok",mirror="m",topic="t"}', values: 2+0x30}
      - {series: 'sluice_mirror_lag_seconds{cluster="bad",mirror="m",topic="t"}', values: 0+60x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceMirrorBehind",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_findings{cluster="ok",code="voter-down",level="warning"}', values: 1x5 stale}
      # The evaluation moves to another broker, which must not restart the wait.
      - {series: 'sluice_findings{cluster="bad",instance="1",code="voter-down",level="warning"}', values: 1x25 stale}
      - {series: 'sluice_findings{cluster="bad",instance="2",code="voter-down",level="warning"}', values: _x25 1x5}
      - {series: 'sluice_findings{cluster="bad",code="two-clusters",level="error"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster, code, severity) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="SluiceFinding",cluster="bad",code="voter-down",severity="warning"}', value: 1}
          - {labels: '{alertname="SluiceFinding",cluster="bad",code="two-clusters",severity="critical"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'sluice_findings{cluster="ok",code="drain-unfinished",level="warning"}', values: _x900 1x600}
      - {series: 'sluice_findings{cluster="bad",code="drain-unfinished",level="warning"}', values: 1x1500}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples: [{labels: '{alertname="SluiceDrainUnfinished",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_build_info{cluster="ok"}', values: 1+0x30}
      - {series: 'sluice_findings_evaluated_timestamp_seconds{cluster="ok"}', values: 0+60x30}
      - {series: 'sluice_build_info{cluster="bad"}', values: 1+0x30}
      - {series: 'sluice_build_info{cluster="stuck"}', values: 1+0x30}
      - {series: 'sluice_findings_evaluated_timestamp_seconds{cluster="stuck"}', values: 60+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="SluiceFindingsNotEvaluated",cluster="bad"}', value: 1}
          - {labels: '{alertname="SluiceFindingsNotEvaluated",cluster="stuck"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'sluice_recent_refusals{cluster="ok",kind="offsets"}', values: _x19 1x10}
      - {series: 'sluice_findings{cluster="ok",code="offsets-refused",level="warning"}', values: _x19 1x10}
      - {series: 'sluice_recent_refusals{cluster="bad",kind="offsets"}', values: 1+1x30}
      - {series: 'sluice_recent_refusals{cluster="bad",kind="records"}', values: _x27 1x3}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="SluiceRecordsRefused",cluster="bad"}', value: 1}
          - {labels: '{alertname="SluiceRequestsRefused",cluster="bad"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'sluice_metrics_names_hidden{cluster="ok"}', values: 1 0x29}
      - {series: 'sluice_metrics_names_hidden{cluster="bad"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceMetricsLackNames",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_disk_slow{cluster="ok"}', values: 0x28 1 0}
      - {series: 'sluice_disk_slow{cluster="bad"}', values: 0x27 1 1 1}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceDiskSlow",cluster="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'sluice_disk_handed_over{cluster="ok"}', values: 1 0x29}
      - {series: 'sluice_disk_handed_over{cluster="bad"}', values: 0x24 1 0x4}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="SluiceDiskHandedOver",cluster="bad"}', value: 1}]

# Prometheus alert rules for Sluice. They expect the job name and the cluster label of prometheus.yml.
groups:
  - name: sluice
    rules:
      - alert: SluiceNodeDown
        expr: up{job="sluice"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."

      - alert: SluiceMetricsLackNames
        expr: max by (cluster) (sluice_metrics_names_hidden) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus gets only sums for each node, so alerts on topics and groups cannot fire. Give it a login with DESCRIBE on the cluster."

      - alert: SluiceNodeNotReady
        expr: sluice_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not ready. GET /ready gives the reason."

      - alert: SluiceNoActiveController
        expr: sum by (cluster) (sluice_active_controller) != 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The cluster has {{ $value }} active controllers instead of one."

      - alert: SluiceFrequentElections
        expr: max by (cluster) (delta(sluice_quorum_elections_total[15m])) > 5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The metadata quorum held more than five elections in 15 minutes."

      - alert: SluiceQuorumVoterLagging
        expr: sluice_quorum_lag_records{role="voter"} > 100
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Controller {{ $labels.node }} is {{ $value }} metadata records behind."

      - alert: SluiceOfflinePartitions
        expr: sum by (cluster) (sluice_offline_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader."

      - alert: SluiceUnderMinISR
        expr: sum by (cluster) (sluice_partition_under_min_isr) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions reject acks=all writes because their ISR is too small."

      - alert: SluiceUnderReplicated
        expr: sum by (cluster) (sluice_partition_under_replicated) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions have replicas outside the ISR."

      - alert: SluiceReplicaFetchFailed
        expr: sluice_replica_fetcher_failed_partitions > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has stopped replicating {{ $value }} partitions. See its log."

      - alert: SluiceLogDirOffline
        expr: sluice_log_dir_offline == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.log_dir }} on {{ $labels.instance }} has failed."

      - alert: SluiceLogDirFull
        expr: sluice_log_dir_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.log_dir }} on {{ $labels.instance }} is full."

      - alert: SluiceDiskSlow
        expr: avg_over_time(sluice_disk_slow[2m]) > 0.5
        labels: {severity: critical}
        annotations:
          summary: "Writes to {{ $labels.log_dir }} on {{ $labels.instance }} are waiting for a slow or stalled disk."

      - alert: SluiceDiskHandedOver
        expr: max_over_time(sluice_disk_handed_over[10m]) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has left partitions to other replicas, because a disk was slow or stalled."

      - alert: SluiceLogDirFillingUp
        expr: predict_linear(sluice_log_dir_free_bytes[1h], 4 * 3600) < 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.log_dir }} on {{ $labels.instance }} will be full within four hours."

      - alert: SluiceMetadataDirFillingUp
        expr: predict_linear(sluice_metadata_dir_free_bytes[1h], 4 * 3600) < 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The metadata log's volume on {{ $labels.instance }} will be full within four hours, which stops the node."

      - alert: SluiceDamagedSegments
        expr: sluice_damaged_segments > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has damaged segments that it could not repair."

      - alert: SluiceDivergedReplicas
        expr: sluice_diverged_partitions > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Replicas on {{ $labels.instance }} have other contents than their peers; run sluice doctor."

      - alert: SluiceIncompleteReplicas
        expr: sluice_incomplete_replicas > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Replicas on {{ $labels.instance }} lost files and have not been restored."

      - alert: SluiceCommittedRecordsTruncated
        expr: increase(sluice_truncations_below_high_watermark_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} truncated committed records. Its log names the saved copies."

      - alert: SluiceDuplicatesPossible
        expr: increase(sluice_producer_state_unverified_batches_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has too many producers to check every batch for duplicates."

      - alert: SluiceTieredUploadStalled
        expr: sluice_tiered_upload_stalled_seconds >= 600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot upload {{ or $labels.topic `a topic` }}{{ with $labels.partition }}-{{ . }}{{ end }}, so its disk keeps the records."

      # Keep the threshold above three times sluice.tiered.state.interval.ms.
      - alert: SluiceTieredStateStale
        expr: sluice_tiered_state_age_seconds > 1800
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no complete backup newer than {{ $value | humanizeDuration }}."

      - alert: SluiceServiceFailing
        expr: sluice_service_failing_seconds > 600
        labels: {severity: warning}
        annotations:
          summary: "The service {{ $labels.service }} on {{ $labels.instance }} has been failing for {{ $value | humanizeDuration }}."

      # One rule for every check of `sluice doctor`. Silence a code that you accept by its label.
      - alert: SluiceFinding
        expr: max by (cluster, code, level) (sluice_findings{code!~".*-refused|drain-unfinished"}) > 0
        for: 10m
        labels: {severity: '{{ if eq $labels.level "error" }}critical{{ else }}warning{{ end }}'}
        annotations:
          summary: "The cluster has the finding {{ $labels.code }}. `sluice doctor` has the details and the next step."

      # A running drain has this finding too, so the wait must exceed your longest drain.
      - alert: SluiceDrainUnfinished
        expr: max by (cluster) (sluice_findings{code="drain-unfinished"}) > 0
        for: 24h
        labels: {severity: warning}
        annotations:
          summary: "A cordoned broker has had replicas for a day. See `sluice cluster reassign status`."

      - alert: SluiceFindingsNotEvaluated
        expr: |-
          count by (cluster) (sluice_build_info)
          unless count by (cluster) (changes(sluice_findings_evaluated_timestamp_seconds[5m]) > 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "No broker evaluates the findings, so SluiceFinding cannot fire. Run `sluice doctor`."

      - alert: SluiceRecordsRefused
        expr: sum by (cluster, client_id, topic, error, setting) (sluice_recent_refusals{kind="records"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Client {{ $labels.client_id }} got {{ $labels.error }} for topic {{ $labels.topic }}, and may have dropped the records. The deciding setting: {{ or $labels.setting \"none\" }}."

      # A single refusal has a series for ten minutes, so only a repeated one fires.
      - alert: SluiceRequestsRefused
        expr: sum by (cluster, kind, client_id, topic, error, setting) (sluice_recent_refusals{kind!="records"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Client {{ $labels.client_id }} keeps getting {{ $labels.error }} ({{ $labels.kind }}) for topic {{ $labels.topic }}. The deciding setting: {{ or $labels.setting \"none\" }}."

      - alert: SluiceMirrorFailing
        expr: sluice_mirror_failures > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The mirror {{ $labels.mirror }} is in the state {{ $labels.state }}. `sluice mirror describe` has the next step."

      - alert: SluiceMirrorBehind
        expr: sluice_mirror_lag_seconds > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The mirror {{ $labels.mirror }} is {{ $value | humanizeDuration }} behind in {{ or $labels.topic `a topic` }}."

      - alert: SluiceTieredUnreachable
        expr: sluice_tiered_unreachable == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use its tiered storage. `sluice doctor` has the error."

      - alert: SluiceTieredFenced
        expr: sluice_tiered_fenced == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Another cluster has written to the tiered storage of {{ $labels.instance }}, which has stopped writing there."

      - alert: SluiceTieredObjectsLost
        expr: sluice_tiered_lost_segments > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Tiered storage has lost {{ $value }} segments of {{ or $labels.topic `a topic` }}{{ with $labels.partition }}-{{ . }}{{ end }}."

      - alert: SluiceRestoreUnconfirmed
        expr: sluice_tiered_restore_unconfirmed == 1
        for: 24h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} applies no remote retention until `sluice restore --confirm`."

      - alert: SluiceTieredReadsFailing
        expr: increase(sluice_tiered_errors_total{operation="read"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot read from tiered storage. See its log."

      - alert: SluiceCompactionStopped
        expr: sluice_cleaner_uncleanable_partitions > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot compact {{ $value }} partitions. See its log."

      - alert: SluiceHangingTransaction
        expr: sluice_partitions_with_late_transactions > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A hanging transaction on {{ $labels.instance }} blocks read_committed consumers."

      - alert: SluiceDeadLettersLost
        expr: increase(sluice_share_dead_letters_lost_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} dropped records because it could not write their dead letters."

      # A lag of 1 is normal on a transactional topic: a consumer that commits the last record's
      # offset plus one stays behind the commit marker.
      - alert: SluiceGroupStalled
        # The second part is for brokers of release 0.4. Sums would add up the partitions' commit markers.
        expr: |-
          sluice_group_stalled_partitions > 0
          or sluice_group_lag_records{partition!=""} > 1
          and changes(sluice_group_committed_offset[5m]) == 0
          and on (cluster, group) sluice_group_members > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has members and lag, but makes no progress on {{ or $labels.topic `a topic` }}{{ with $labels.partition }}-{{ . }}{{ end }}."

# For promtool: a cluster is healthy for 20 minutes, then everything goes wrong.
rule_files: [../../../docs/deploy/alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="luaraft",instance="a"}', values: 1x20 0x30}
      - {series: 'raft_role{role="leader"}', values: 1x20 0x30}
      - {series: 'raft_leader_changes_total', values: 1x20 1+1x30}
      - {series: 'raft_diverged', values: 0x20 1x30}
      - {series: 'raft_peer_lag_entries', values: 9x20 20000x30}
      - {series: 'raft_peer_silence_seconds', values: 0x20 60+60x30}
      - {series: 'raft_commands_total{outcome="ok"}', values: 0+100x50}
      - {series: 'raft_commands_total{outcome="overloaded"}', values: 0x20 0+20x30}
      - {series: 'raft_sync_duration_seconds_bucket{le="0.1"}', values: 0+10x20 200x30}
      - {series: 'raft_sync_duration_seconds_bucket{le="1"}', values: 0+10x50}
      - {series: 'raft_sync_duration_seconds_bucket{le="+Inf"}', values: 0+10x50}
      - {series: 'raft_idempotency_key_bytes', values: 50x20 70+1x30}
      - {series: 'raft_idempotency_key_limit_bytes', values: 100x50}
      - {series: 'raft_apply_stalled', values: 0x20 1x30}
      - {series: 'raft_sync_stalled', values: 0x50}
      - {series: 'raft_disk_free_bytes', values: 50x20 5x30}
      - {series: 'raft_disk_size_bytes', values: 100x50}
      - {series: 'raft_disk_full', values: 0x20 1x30}
      - {series: 'raft_certificate_expiry_timestamp_seconds', values: 1211400x50}
      - {series: 'raft_authority_expiry_timestamp_seconds', values: 5185800x50}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 19m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="RaftMemberDown"}', value: 1}
          - {labels: '{alertname="RaftNoLeader"}', value: 1}
          - {labels: '{alertname="RaftLeaderChangesOften"}', value: 1}
          - {labels: '{alertname="RaftDiverged"}', value: 1}
          - {labels: '{alertname="RaftFollowerLags"}', value: 1}
          - {labels: '{alertname="RaftFollowerSilent"}', value: 1}
          - {labels: '{alertname="RaftCommandsFail"}', value: 1}
          - {labels: '{alertname="RaftKeysAlmostFull"}', value: 1}
          - {labels: '{alertname="RaftSyncSlow"}', value: 1}
          - {labels: '{alertname="RaftStalled"}', value: 1}
          - {labels: '{alertname="RaftDiskAlmostFull"}', value: 1}
          - {labels: '{alertname="RaftDiskFull"}', value: 1}
          - {labels: '{alertname="RaftCertificateExpires"}', value: 1}
          - {labels: '{alertname="RaftAuthorityExpires"}', value: 1}

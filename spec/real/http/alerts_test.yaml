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
      - {series: 'raft_slow{part="disk"}', values: 0x20 1x30}
      - {series: 'raft_overloaded', values: 0x20 1x30}
      - {series: 'raft_metric_failed{metric="orders"}', values: 0x20 1x30}
      - {series: 'raft_apply_stalled', values: 0x20 1x30}
      - {series: 'raft_sync_stalled', values: 0x50}
      - {series: 'raft_disk_free_bytes', values: 50x20 5x30}
      - {series: 'raft_disk_size_bytes', values: 100x50}
      - {series: 'raft_disk_full', values: 0x20 1x30}
      - {series: 'raft_trouble{trouble="certificate_expiring"}', values: _x30 1x20}
      - {series: 'raft_trouble{trouble="authority_expiring"}', values: _x30 1x20}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 19m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="RaftClusterDown"}', value: 1}
          - {labels: '{alertname="RaftMemberDown"}', value: 1}
          - {labels: '{alertname="RaftNoLeader"}', value: 1}
          - {labels: '{alertname="RaftLeaderChangesOften"}', value: 1}
          - {labels: '{alertname="RaftDiverged"}', value: 1}
          - {labels: '{alertname="RaftFollowerLags"}', value: 1}
          - {labels: '{alertname="RaftFollowerSilent"}', value: 1}
          - {labels: '{alertname="RaftCommandsFail"}', value: 1}
          - {labels: '{alertname="RaftOverloaded"}', value: 1}
          - {labels: '{alertname="RaftKeysAlmostFull"}', value: 1}
          - {labels: '{alertname="RaftGaugeFails"}', value: 1}
          - {labels: '{alertname="RaftSyncSlow"}', value: 1}
          - {labels: '{alertname="RaftMemberSlow"}', value: 1}
          - {labels: '{alertname="RaftStalled"}', value: 1}
          - {labels: '{alertname="RaftDiskAlmostFull"}', value: 1}
          - {labels: '{alertname="RaftDiskFull"}', value: 1}
          - {labels: '{alertname="RaftCertificateExpires"}', value: 1}
          - {labels: '{alertname="RaftAuthorityExpires"}', value: 1}
  # All members of cluster "b" stop, and one of cluster "a", in the same job.
  - interval: 1m
    input_series:
      - {series: 'up{job="luaraft",instance="a1"}', values: 1x20}
      - {series: 'up{job="luaraft",instance="a2"}', values: 1 1 0x18}
      - {series: 'up{job="luaraft",instance="b1"}', values: 1 1 0x18}
      - {series: 'raft_role{job="luaraft",instance="a1",cluster="a",role="leader"}', values: 1x20}
      - {series: 'raft_role{job="luaraft",instance="a2",cluster="a",role="leader"}', values: 0 0 stale}
      - {series: 'raft_role{job="luaraft",instance="b1",cluster="b",role="leader"}', values: 1 1 stale}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing",severity="critical"})
        eval_time: 15m
        exp_samples: [{labels: '{alertname="RaftClusterDown",cluster="b"}', value: 1}]
  # Service discovery finds no member any more.
  - interval: 1m
    input_series:
      - {series: 'up{job="luaraft",instance="a"}', values: 1 1 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing",severity="critical"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="RaftClusterDown"}', value: 1}]
  # Every command raises an error. Members of "a" have troubles, and "b" has no leader.
  - interval: 1m
    input_series:
      - {series: 'up{job="luaraft",instance="a"}', values: 1x20}
      - {series: 'raft_role{cluster="a",role="leader"}', values: 1x20}
      - {series: 'raft_role{cluster="b",role="leader"}', values: 0x20}
      - {series: 'raft_commands_total{cluster="a",outcome="apply_failed"}', values: 0+100x20}
      - {series: 'raft_trouble{cluster="a",trouble="no_leader",severity="critical"}', values: 1x20}
      - {series: 'raft_trouble{cluster="b",trouble="no_leader",severity="critical"}', values: 1x20}
      - {series: 'raft_trouble{cluster="a",trouble="snapshot_failed",severity="warning"}', values: 1x20}
      - {series: 'raft_trouble{cluster="a",trouble="no_version",severity="warning"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname, cluster, trouble) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="RaftCommandsFail",cluster="a"}', value: 1}
          - {labels: '{alertname="RaftTroubleCritical",cluster="a",trouble="no_leader"}', value: 1}
          - {labels: '{alertname="RaftNoLeader",cluster="b"}', value: 1}
          - {labels: '{alertname="RaftSnapshotsFail",cluster="a",trouble="snapshot_failed"}', value: 1}
          - {labels: '{alertname="RaftTrouble",cluster="a",trouble="no_version"}', value: 1}
  # Cluster "a" fills up. Cluster "b" is idle, and keeps its expired sessions.
  - interval: 1m
    input_series:
      - {series: 'up{job="luaraft",instance="a"}', values: 1x20}
      - {series: 'raft_applied_index{cluster="a"}', values: 1+1x20}
      - {series: 'raft_applied_index{cluster="b"}', values: 1x20}
      - {series: 'raft_trouble{cluster="a",trouble="sessions_almost_full",severity="warning"}', values: 1x20}
      - {series: 'raft_trouble{cluster="b",trouble="sessions_almost_full",severity="warning"}', values: 1x20}
      - {series: 'raft_trouble{cluster="a",trouble="memory_almost_full",severity="warning"}', values: 1x20}
      - {series: 'raft_trouble{cluster="a",trouble="timers_almost_full",severity="warning"}', values: 1x20}
      - {series: 'raft_trouble{cluster="a",trouble="waits_almost_full",severity="warning"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="RaftSessionsAlmostFull",cluster="a"}', value: 1}
          - {labels: '{alertname="RaftMemoryAlmostFull",cluster="a"}', value: 1}
          - {labels: '{alertname="RaftServiceAlmostFull",cluster="a"}', value: 1}
          - {labels: '{alertname="RaftTrouble",cluster="a"}', value: 1}
  # An alert links to the section of its trouble, in the site that Prometheus serves.
  - interval: 1m
    external_url: http://localhost:9090
    input_series:
      - {series: 'raft_trouble{cluster="a",member="1",trouble="no_version",severity="warning"}', values: 1x9}
    alert_rule_test:
      - alertname: RaftTrouble
        eval_time: 6m
        exp_alerts:
          - exp_labels: {cluster: a, member: 1, trouble: no_version, severity: warning}
            exp_annotations:
              summary: "Member 1 of a reports no_version: see luaraft status."
              runbook_url: "http://localhost:9090/user/luaraft/troubles.html#no_version"

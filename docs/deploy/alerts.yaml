# SPDX-License-Identifier: MIT
#
# Alert rules for Prometheus. The job that scrapes the members is called luaraft.
# Each runbook_url names a section of docs/troubles.md. To make these links work,
# see "Runbook links" in docs/monitoring.md.

groups:
  - name: luaraft
    rules:
      - alert: RaftClusterDown
        # A member that is down has no metrics, so its cluster is taken from those of the last day.
        expr: >-
          (group by (cluster) (last_over_time(raft_role[1d]) and on (job, instance) up{job="luaraft"} == 0)
          unless on (cluster) raft_role)
          or on () (max by (job) (up{job="luaraft"}) == 0 or absent(up{job="luaraft"}))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No member of {{ or $labels.cluster $labels.job }} answers."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#the-cluster-is-down"
      # These two rules report each trouble that has no rule of its own below.
      - alert: RaftTroubleCritical
        expr: >-
          raft_trouble{severity="critical",trouble!~"apply_stalled|sync_stalled|disk_full|memory_full|diverged"}
          unless (raft_trouble{trouble="no_leader"} unless on (cluster) raft_role{role="leader"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Member {{ $labels.member }} of {{ $labels.cluster }} reports {{ $labels.trouble }}: see luaraft status."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#{{ $labels.trouble }}"
      - alert: RaftTrouble
        expr: >-
          raft_trouble{severity="warning",
          trouble!~"callers_give_up|commands_fail|snapshot_failed|disk_almost_full|keys_almost_full|sessions_almost_full|memory_almost_full|service_almost_full|waiters_almost_full|timers_almost_full|certificate_expiring|authority_expiring|peer_silent|peer_behind"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.member }} of {{ $labels.cluster }} reports {{ $labels.trouble }}: see luaraft status."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#{{ $labels.trouble }}"
      - alert: RaftSnapshotsFail
        expr: raft_trouble{trouble="snapshot_failed"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.member }} of {{ $labels.cluster }} cannot take a snapshot, so its log grows, and backups and upgrades may fail: see luaraft status."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#snapshot_failed"
      - alert: RaftMemberDown
        expr: up{job="luaraft"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#a-member-is-down"
      - alert: RaftNoLeader
        expr: max by (cluster) (raft_role{role="leader"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Cluster {{ $labels.cluster }} has no leader and accepts no commands."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#no_leader"
      - alert: RaftLeaderChangesOften
        expr: max by (cluster) (increase(raft_leader_changes_total[15m])) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Cluster {{ $labels.cluster }} changes its leader often: check network and disks."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#frequent-elections"
      - alert: RaftDiverged
        expr: raft_diverged == 1
        labels: {severity: critical}
        annotations:
          summary: "Member {{ $labels.member }} of {{ $labels.cluster }} reports different results of members: check the machine with luaraft lint."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#diverged"
      - alert: RaftFollowerLags
        expr: raft_peer_lag_entries > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.peer }} of {{ $labels.cluster }} is far behind its leader."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#peer_behind"
      - alert: RaftFollowerSilent
        expr: raft_peer_silence_seconds > 10
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.peer }} of {{ $labels.cluster }} does not answer its leader."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#peer_silent"
      - alert: RaftCommandsFail
        expr: >-
          sum by (cluster) (rate(raft_commands_total{outcome=~"apply_failed|overloaded|unknown|disk_full|no_memory|diverged"}[5m]))
          / sum by (cluster) (rate(raft_commands_total{outcome!="not_leader"}[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the commands to {{ $labels.cluster }} fail."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#commands_fail"
      - alert: RaftOverloaded
        # A slight overload comes and goes, so one sample says little.
        expr: avg_over_time(raft_overloaded[5m]) > 0.25
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.member }} of {{ $labels.cluster }} gets more calls than it can serve, and their callers give up."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#callers_give_up"
      - alert: RaftKeysAlmostFull
        # Ignores idle members: only new commands free their expired keys.
        expr: >-
          raft_idempotency_key_bytes / raft_idempotency_key_limit_bytes > 0.8
          and changes(raft_idempotency_key_bytes[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.member }} of {{ $labels.cluster }} may soon refuse new idempotency keys: raise the limit key_bytes or lower key_expire."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#keys_almost_full"
      - alert: RaftSessionsAlmostFull
        # Ignores idle members: only new entries close their expired sessions.
        expr: >-
          raft_trouble{trouble="sessions_almost_full"}
          and ignoring (trouble, severity) changes(raft_applied_index[15m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} may soon close sessions that are in use: have clients close theirs, or raise the limits sessions and session_bytes."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#sessions_almost_full"
      - alert: RaftMemoryAlmostFull
        expr: raft_trouble{trouble=~"memory_almost_full|memory_full"}
        labels: {severity: critical}
        annotations:
          summary: "The state of {{ $labels.cluster }} nears --memory of member {{ $labels.member }}, at which the cluster refuses to grow: delete data, or restart the members with more, one at a time."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#{{ $labels.trouble }}"
      - alert: RaftServiceAlmostFull
        expr: raft_trouble{trouble=~"service_almost_full|waiters_almost_full|timers_almost_full"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The service of {{ $labels.cluster }} may soon refuse commands ({{ $labels.trouble }}): see luaraft status."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#{{ $labels.trouble }}"
      - alert: RaftGaugeFails
        # This metric comes from /metrics/service, which has no label for the cluster.
        expr: raft_metric_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The gauge {{ $labels.metric }} at {{ $labels.instance }} fails, so some or all of its series are missing."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#a-gauge-fails"
      - alert: RaftSyncSlow
        expr: histogram_quantile(0.99, rate(raft_sync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.member }} of {{ $labels.cluster }} needs more than 250 ms for 1% of its syncs."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#slow-syncs"
      - alert: RaftMemberSlow
        expr: sum without (part) (avg_over_time(raft_slow[5m])) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.member }} of {{ $labels.cluster }} is much slower than the others: see luaraft status."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#a-slow-member"
      - alert: RaftStalled
        expr: raft_apply_stalled + raft_sync_stalled > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Member {{ $labels.member }} of {{ $labels.cluster }} has a stalled machine or disk."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#a-stalled-machine-or-disk"
      - alert: RaftDiskAlmostFull
        expr: raft_disk_free_bytes / raft_disk_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.member }} of {{ $labels.cluster }} has less than 10% of its disk left."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#disk_almost_full"
      - alert: RaftDiskFull
        expr: raft_disk_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Member {{ $labels.member }} of {{ $labels.cluster }} cannot write its log."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#disk_full"
      - alert: RaftCertificateExpires
        expr: raft_trouble{trouble="certificate_expiring"}
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.member }} of {{ $labels.cluster }} has a certificate that expires soon, and has not been renewed."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#certificate_expiring"
      - alert: RaftAuthorityExpires
        expr: raft_trouble{trouble="authority_expiring"}
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.member }} of {{ $labels.cluster }} trusts a CA that expires soon."
          runbook_url: "{{ $externalURL }}/user/luaraft/troubles.html#authority_expiring"

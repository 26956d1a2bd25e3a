# Alerts for etcd-appliance. They need the job name etcd-appliance, and a label cluster that is the same for all instances of one cluster:
# https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/monitoring.md has a scrape configuration. Each alert links to its runbook.
groups:
  - name: etcd-appliance
    rules:
      - alert: EtcdApplianceDown
        expr: up{job="etcd-appliance"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'etcd-appliance on {{ $labels.instance }} is down or unreachable'
          description: 'Prometheus has not reached the daemon for 5 minutes. etcd can still be running.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#etcdappliancedown
      - alert: EtcdApplianceStuck
        expr: time() - etcd_appliance_last_turn_timestamp_seconds > 60
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The etcd-appliance daemon on {{ $labels.instance }} is stalled'
          description: 'Until it continues, it does not restart etcd, remove terminated members or update DNS.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#etcdappliancestuck
      - alert: EtcdApplianceMemberNotReady
        expr: etcd_appliance_unhealthy_seconds > 300
        labels:
          severity: warning
        annotations:
          summary: 'The etcd member on {{ $labels.instance }} is not ready'
          description: 'For {{ $value | humanizeDuration }} it has not been a healthy voter that has caught up.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#etcdappliancemembernotready
      - alert: EtcdApplianceNoQuorum
        expr: max by (cluster) (etcd_appliance_reports{code=~"quorum_lost|total_loss"}) > 0 unless max by (cluster) (etcd_appliance_quorum) == 1
        labels:
          severity: critical
        annotations:
          summary: 'Cluster {{ $labels.cluster }} has no quorum'
          description: 'No scraped daemon reaches one, so clients may be unable to write. Do not terminate an instance, and do not delete data.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#quorum_lost
      - alert: EtcdApplianceNoLeader
        expr: sum by (cluster) (etcd_appliance_leader) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Cluster {{ $labels.cluster }} has no daemon running on its leader'
          description: 'Terminated members are not removed, and DNS is not updated. The daemon on the leader is down or unreachable, or etcd has no leader.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#alerts
      - alert: EtcdApplianceTwoClusters
        expr: count by (cluster) (count by (cluster, cluster_id) (etcd_appliance_cluster_info)) > 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'The instances of {{ $labels.cluster }} are in {{ $value }} different clusters'
          description: 'Members of one group have different cluster IDs.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#two_clusters
      - alert: EtcdApplianceMembersMissing
        expr: (etcd_appliance_members{role="voter"} != ignoring (role) etcd_appliance_group_desired_instances) and ignoring (role) etcd_appliance_leader == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'Cluster {{ $labels.cluster }} has {{ $value }} voters, which differs from the desired capacity of its group'
          description: 'New instances are not joining, or terminated members are not removed.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#alerts
      - alert: EtcdApplianceOneFailureFromLoss
        expr: (etcd_appliance_members_healthy <= ignoring (role) floor(etcd_appliance_members{role="voter"} / 2) + 1) and ignoring (role) etcd_appliance_members{role="voter"} > 2
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: 'Cluster {{ $labels.cluster }} will lose its quorum if another member fails'
          description: 'Only {{ $value }} voters are healthy, and the quorum needs all of them.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#alerts
      - alert: EtcdApplianceReports
        expr: etcd_appliance_reports{code!~"database_full|etcd_crash_loop|quorum_lost|total_loss"} > 0 # these have alerts of their own
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} reports {{ $labels.code }}'
          description: 'The daemon cannot fix this automatically. Run etcd-appliance status for the details.'
          runbook_url: 'https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#{{ $labels.code }}'
      - alert: EtcdApplianceEtcdCrashLoop
        expr: etcd_appliance_etcd_exits >= 3
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'etcd is in a crash loop on {{ $labels.instance }}'
          description: 'It has exited {{ $value }} times in a row, each time within a minute.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#etcd_crash_loop
      - alert: EtcdApplianceNoSpace
        expr: max by (cluster) (etcd_appliance_alarm{kind="NOSPACE"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The database of cluster {{ $labels.cluster }} is full: clients cannot write'
          description: 'It has reached its quota. The daemons free space automatically. If the data itself is too large, delete keys or raise the quota.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#database_full
      - alert: EtcdApplianceDatabaseNearQuota
        expr: max by (cluster) (etcd_appliance_database_in_use_bytes / etcd_appliance_database_quota_bytes) > 0.7
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The database of cluster {{ $labels.cluster }} is nearly full'
          description: 'The data takes {{ $value | humanizePercentage }} of its quota. At 100 % clients cannot write.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#database_nearly_full
      - alert: EtcdApplianceDiskNearlyFull
        expr: etcd_appliance_disk_free_bytes / etcd_appliance_disk_size_bytes < 0.2
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The disk of {{ $labels.instance }} is nearly full'
          description: 'Only {{ $value | humanizePercentage }} of the disk that holds the data is free. etcd exits when the disk is full.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#alerts
      - alert: EtcdApplianceUpgradeHalted
        expr: max by (cluster) (etcd_appliance_upgrade_halted) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The etcd upgrade of cluster {{ $labels.cluster }} has failed and is halted'
          description: 'The remaining members keep their version.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#upgrade_failed
      - alert: EtcdApplianceUpgradeLockHeldLong
        expr: etcd_appliance_upgrade_lock_held_here == 1 and time() - etcd_appliance_upgrade_lock_changed_timestamp_seconds > 1800
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has held the upgrade lock for more than 30 minutes'
          description: 'Until it is released, no member is removed and no instance joins.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#upgrade_lock_held
      - alert: EtcdApplianceDNSWrong
        expr: etcd_appliance_dns_drift == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'DNS of cluster {{ $labels.cluster }} is out of date'
          description: 'The leader has not been able to update it for 10 minutes.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#alerts
      - alert: EtcdApplianceCertificateExpires
        expr: >-
          etcd_appliance_certificate_expiration_timestamp_seconds{setting!="authority-key"} - time() < 30 * 86400
          or etcd_appliance_certificate_expiration_timestamp_seconds{setting="authority-key"} - time() < 4 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'A certificate on {{ $labels.instance }} expires soon'
          description: '{{ $labels.file }} ({{ $labels.setting }}) is valid for another {{ $value | humanizeDuration }}. After that, new connections fail.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#etcdappliancecertificateexpires
      - alert: EtcdApplianceClientCertificateExpires
        expr: max by (cluster, user) (etcd_appliance_client_certificate_due_timestamp_seconds) < time()
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The application {{ $labels.user }} needs a new certificate'
          description: 'Run etcd-appliance status {{ $labels.cluster }}, which shows the command that renews it.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#alarm-certificate-expires
      - alert: EtcdApplianceMemberLags
        expr: etcd_appliance_member_lag_entries > 5000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Member {{ $labels.instance_id }} is behind'
          description: 'It has applied {{ $value }} entries fewer than the most recent member.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#alerts
      - alert: EtcdApplianceAWSThrottled
        expr: sum by (cluster, action) (rate(etcd_appliance_aws_calls_total{outcome="throttled"}[15m])) > 0.01
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'AWS throttles {{ $labels.action }} for cluster {{ $labels.cluster }}'
          description: 'AWS rejects {{ $value | humanize }} calls per second because there are too many.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#alerts
      - alert: EtcdApplianceAWSFails
        expr: sum by (cluster, action) (rate(etcd_appliance_aws_calls_total{outcome="failed"}[15m])) / sum by (cluster, action) (rate(etcd_appliance_aws_calls_total[15m])) > 0.5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.action }} fails for cluster {{ $labels.cluster }}'
          description: '{{ $value | humanizePercentage }} of the calls to AWS fail.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#alerts
      - alert: EtcdApplianceFlaps
        expr: sum by (cluster, instance) (increase(etcd_appliance_transitions_total[15m])) > 20
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'etcd-appliance on {{ $labels.instance }} changes its state too often'
          description: '{{ $value | humanize }} state changes in 15 minutes.'
          runbook_url: https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/reports.md#alerts

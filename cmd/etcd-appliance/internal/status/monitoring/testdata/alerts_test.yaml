# Each alert fires in its own case, and none in a healthy cluster. Two daemons of one cluster are scraped, and a is the leader.
# Each case has the series that its alert reads, and changes some of them after ten minutes. Nothing fires before.
rule_files: [../alerts.yaml]
evaluation_interval: 1m
tests:
  - name: healthy
    interval: 1m
    input_series:
      - series: 'up{job="etcd-appliance",cluster="c",instance="a"}'
        values: '1x60'
      - series: 'up{job="etcd-appliance",cluster="c",instance="b"}'
        values: '1x60'
      - series: 'etcd_appliance_unhealthy_seconds{job="etcd-appliance",cluster="c",instance="a"}'
        values: '0x60'
      - series: 'etcd_appliance_unhealthy_seconds{job="etcd-appliance",cluster="c",instance="b"}'
        values: '0x60'
      - series: 'etcd_appliance_quorum{job="etcd-appliance",cluster="c",instance="a"}'
        values: '1x60'
      - series: 'etcd_appliance_quorum{job="etcd-appliance",cluster="c",instance="b"}'
        values: '1x60'
      - series: 'etcd_appliance_leader{job="etcd-appliance",cluster="c",instance="a"}'
        values: '1x60'
      - series: 'etcd_appliance_leader{job="etcd-appliance",cluster="c",instance="b"}'
        values: '0x60'
      - series: 'etcd_appliance_cluster_info{job="etcd-appliance",cluster="c",instance="a",cluster_id="abc"}'
        values: '1x60'
      - series: 'etcd_appliance_cluster_info{job="etcd-appliance",cluster="c",instance="b",cluster_id="abc"}'
        values: '1x60'
      - series: 'etcd_appliance_members{job="etcd-appliance",cluster="c",instance="a",role="voter"}'
        values: '3x60'
      - series: 'etcd_appliance_members{job="etcd-appliance",cluster="c",instance="b",role="voter"}'
        values: '3x60'
      - series: 'etcd_appliance_members{job="etcd-appliance",cluster="c",instance="a",role="learner"}'
        values: '0x60'
      - series: 'etcd_appliance_members{job="etcd-appliance",cluster="c",instance="b",role="learner"}'
        values: '0x60'
      - series: 'etcd_appliance_group_desired_instances{job="etcd-appliance",cluster="c",instance="a"}'
        values: '3x60'
      - series: 'etcd_appliance_group_desired_instances{job="etcd-appliance",cluster="c",instance="b"}'
        values: '3x60'
      - series: 'etcd_appliance_reports{job="etcd-appliance",cluster="c",instance="a",code="member_unhealthy"}'
        values: '0x60'
      - series: 'etcd_appliance_reports{job="etcd-appliance",cluster="c",instance="b",code="member_unhealthy"}'
        values: '0x60'
      - series: 'etcd_appliance_etcd_exits{job="etcd-appliance",cluster="c",instance="a"}'
        values: '0x60'
      - series: 'etcd_appliance_etcd_exits{job="etcd-appliance",cluster="c",instance="b"}'
        values: '0x60'
      - series: 'etcd_appliance_upgrade_halted{job="etcd-appliance",cluster="c",instance="a"}'
        values: '0x60'
      - series: 'etcd_appliance_upgrade_halted{job="etcd-appliance",cluster="c",instance="b"}'
        values: '0x60'
      - series: 'etcd_appliance_upgrade_lock_held_here{job="etcd-appliance",cluster="c",instance="a"}'
        values: '0x60'
      - series: 'etcd_appliance_upgrade_lock_held_here{job="etcd-appliance",cluster="c",instance="b"}'
        values: '0x60'
      - series: 'etcd_appliance_upgrade_lock_changed_timestamp_seconds{job="etcd-appliance",cluster="c",instance="a"}'
        values: '0x60'
      - series: 'etcd_appliance_upgrade_lock_changed_timestamp_seconds{job="etcd-appliance",cluster="c",instance="b"}'
        values: '0x60'
      - series: 'etcd_appliance_last_turn_timestamp_seconds{job="etcd-appliance",cluster="c",instance="a"}'
        values: '0+60x60'
      - series: 'etcd_appliance_members_healthy{job="etcd-appliance",cluster="c",instance="a"}'
        values: '3x60'
      - series: 'etcd_appliance_dns_drift{job="etcd-appliance",cluster="c",instance="a"}'
        values: '0x60'
      - series: 'etcd_appliance_member_lag_entries{job="etcd-appliance",cluster="c",instance="a",instance_id="i-1",member_id="1"}'
        values: '0x60'
      - series: 'etcd_appliance_aws_calls_total{job="etcd-appliance",cluster="c",instance="a",service="EC2",action="DescribeInstances",outcome="ok"}'
        values: '0+1x60'
      - series: 'etcd_appliance_aws_calls_total{job="etcd-appliance",cluster="c",instance="a",service="EC2",action="DescribeInstances",outcome="throttled"}'
        values: '0x60'
      - series: 'etcd_appliance_aws_calls_total{job="etcd-appliance",cluster="c",instance="a",service="EC2",action="DescribeInstances",outcome="failed"}'
        values: '0x60'
      - series: 'etcd_appliance_transitions_total{job="etcd-appliance",cluster="c",instance="a",from="Running",to="LeadingHousekeeping",event="leadership won"}'
        values: '0x60'
      - series: 'etcd_appliance_certificate_expiration_timestamp_seconds{job="etcd-appliance",cluster="c",instance="a",setting="cert-file",file="/a.pem"}'
        values: '2678400x60'
      - series: 'etcd_appliance_alarm{job="etcd-appliance",cluster="c",instance="a",kind="NOSPACE"}'
        values: '0x60'
      - series: 'etcd_appliance_database_size_bytes{job="etcd-appliance",cluster="c",instance="a"}'
        values: '1000x60'
      - series: 'etcd_appliance_database_quota_bytes{job="etcd-appliance",cluster="c",instance="a"}'
        values: '2000x60'
      - series: 'etcd_appliance_disk_free_bytes{job="etcd-appliance",cluster="c",instance="a"}'
        values: '1000x60'
      - series: 'etcd_appliance_disk_size_bytes{job="etcd-appliance",cluster="c",instance="a"}'
        values: '2000x60'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count(ALERTS)
        eval_time: 60m
        exp_samples: []
  - name: EtcdApplianceDown
    interval: 1m
    input_series:
      - series: 'up{job="etcd-appliance",cluster="c",instance="a"}'
        values: '1x60'
      - series: 'up{job="etcd-appliance",cluster="c",instance="b"}'
        values: '1x10 0x50'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceDown"}'
            value: 1
  - name: EtcdApplianceStuck
    interval: 1m
    input_series:
      - series: 'etcd_appliance_last_turn_timestamp_seconds{job="etcd-appliance",cluster="c",instance="a"}'
        values: '0+60x10 600x50'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceStuck"}'
            value: 1
  - name: EtcdApplianceMemberNotReady
    interval: 1m
    input_series:
      - series: 'etcd_appliance_unhealthy_seconds{job="etcd-appliance",cluster="c",instance="a"}'
        values: '0x60'
      - series: 'etcd_appliance_unhealthy_seconds{job="etcd-appliance",cluster="c",instance="b"}'
        values: '0x10 60+60x50'
      # b is cut off, and a still has a quorum
      - series: 'etcd_appliance_quorum{job="etcd-appliance",cluster="c",instance="a"}'
        values: '1x60'
      - series: 'etcd_appliance_quorum{job="etcd-appliance",cluster="c",instance="b"}'
        values: '1x10 0x50'
      - series: 'etcd_appliance_reports{job="etcd-appliance",cluster="c",instance="b",code="quorum_lost"}'
        values: '0x10 1x50'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceMemberNotReady"}'
            value: 1
  - name: EtcdApplianceNoQuorum
    interval: 1m
    input_series:
      - series: 'etcd_appliance_quorum{job="etcd-appliance",cluster="c",instance="a"}'
        values: '1x10 0x50'
      - series: 'etcd_appliance_quorum{job="etcd-appliance",cluster="c",instance="b"}'
        values: '1x10 0x50'
      - series: 'etcd_appliance_reports{job="etcd-appliance",cluster="c",instance="a",code="quorum_lost"}'
        values: '0x10 1x50'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceNoQuorum"}'
            value: 1
  - name: EtcdApplianceNoLeader
    interval: 1m
    input_series:
      - series: 'etcd_appliance_leader{job="etcd-appliance",cluster="c",instance="a"}'
        values: '1x10 0x50'
      - series: 'etcd_appliance_leader{job="etcd-appliance",cluster="c",instance="b"}'
        values: '0x60'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceNoLeader"}'
            value: 1
  - name: EtcdApplianceTwoClusters
    interval: 1m
    input_series:
      - series: 'etcd_appliance_cluster_info{job="etcd-appliance",cluster="c",instance="a",cluster_id="abc"}'
        values: '1x60'
      - series: 'etcd_appliance_cluster_info{job="etcd-appliance",cluster="c",instance="b",cluster_id="abc"}'
        values: '1x10 _x50'
      - series: 'etcd_appliance_cluster_info{job="etcd-appliance",cluster="c",instance="b",cluster_id="def"}'
        values: '_x11 1x50'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceTwoClusters"}'
            value: 1
  - name: EtcdApplianceMembersMissing
    interval: 1m
    input_series:
      - series: 'etcd_appliance_leader{job="etcd-appliance",cluster="c",instance="a"}'
        values: '1x60'
      - series: 'etcd_appliance_leader{job="etcd-appliance",cluster="c",instance="b"}'
        values: '0x60'
      - series: 'etcd_appliance_members{job="etcd-appliance",cluster="c",instance="a",role="voter"}'
        values: '3x10 2x50'
      - series: 'etcd_appliance_members{job="etcd-appliance",cluster="c",instance="b",role="voter"}'
        values: '3x60'
      - series: 'etcd_appliance_members{job="etcd-appliance",cluster="c",instance="a",role="learner"}'
        values: '0x60'
      - series: 'etcd_appliance_members{job="etcd-appliance",cluster="c",instance="b",role="learner"}'
        values: '0x60'
      - series: 'etcd_appliance_group_desired_instances{job="etcd-appliance",cluster="c",instance="a"}'
        values: '3x60'
      - series: 'etcd_appliance_group_desired_instances{job="etcd-appliance",cluster="c",instance="b"}'
        values: '3x60'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceMembersMissing"}'
            value: 1
  - name: EtcdApplianceOneFailureFromLoss
    interval: 1m
    input_series:
      - series: 'etcd_appliance_members{job="etcd-appliance",cluster="c",instance="a",role="voter"}'
        values: '3x60'
      - series: 'etcd_appliance_members{job="etcd-appliance",cluster="c",instance="b",role="voter"}'
        values: '3x60'
      - series: 'etcd_appliance_members{job="etcd-appliance",cluster="c",instance="a",role="learner"}'
        values: '0x60'
      - series: 'etcd_appliance_members{job="etcd-appliance",cluster="c",instance="b",role="learner"}'
        values: '0x60'
      - series: 'etcd_appliance_members_healthy{job="etcd-appliance",cluster="c",instance="a"}'
        values: '3x10 2x50'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceOneFailureFromLoss"}'
            value: 1
  - name: EtcdApplianceReports
    interval: 1m
    input_series:
      - series: 'etcd_appliance_reports{job="etcd-appliance",cluster="c",instance="a",code="member_unhealthy"}'
        values: '0x10 1x50'
      - series: 'etcd_appliance_reports{job="etcd-appliance",cluster="c",instance="b",code="member_unhealthy"}'
        values: '0x60'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname, code) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceReports",code="member_unhealthy"}'
            value: 1
  - name: EtcdApplianceEtcdCrashLoop
    interval: 1m
    input_series:
      - series: 'etcd_appliance_etcd_exits{job="etcd-appliance",cluster="c",instance="a"}'
        values: '0x60'
      - series: 'etcd_appliance_etcd_exits{job="etcd-appliance",cluster="c",instance="b"}'
        values: '0x10 4x50'
      - series: 'etcd_appliance_reports{job="etcd-appliance",cluster="c",instance="a",code="etcd_crash_loop"}'
        values: '0x10 1x50'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceEtcdCrashLoop"}'
            value: 1
  - name: EtcdApplianceNoSpace
    interval: 1m
    input_series:
      - series: 'etcd_appliance_alarm{job="etcd-appliance",cluster="c",instance="a",kind="NOSPACE"}'
        values: '0x10 1x50'
      - series: 'etcd_appliance_reports{job="etcd-appliance",cluster="c",instance="a",code="database_full"}'
        values: '0x10 1x50'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceNoSpace"}'
            value: 1
  - name: EtcdApplianceDatabaseNearQuota
    interval: 1m
    input_series:
      - series: 'etcd_appliance_database_in_use_bytes{job="etcd-appliance",cluster="c",instance="a"}'
        values: '1400x10 1500x50'
      - series: 'etcd_appliance_database_quota_bytes{job="etcd-appliance",cluster="c",instance="a"}'
        values: '2000x60'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceDatabaseNearQuota"}'
            value: 1
  - name: EtcdApplianceDiskNearlyFull
    interval: 1m
    input_series:
      - series: 'etcd_appliance_disk_free_bytes{job="etcd-appliance",cluster="c",instance="a"}'
        values: '400x10 390x50'
      - series: 'etcd_appliance_disk_size_bytes{job="etcd-appliance",cluster="c",instance="a"}'
        values: '2000x60'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceDiskNearlyFull"}'
            value: 1
  - name: EtcdApplianceUpgradeHalted
    interval: 1m
    input_series:
      - series: 'etcd_appliance_upgrade_halted{job="etcd-appliance",cluster="c",instance="a"}'
        values: '0x10 1x50'
      - series: 'etcd_appliance_upgrade_halted{job="etcd-appliance",cluster="c",instance="b"}'
        values: '0x10 1x50'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceUpgradeHalted"}'
            value: 1
  - name: EtcdApplianceUpgradeLockHeldLong
    interval: 1m
    input_series:
      - series: 'etcd_appliance_upgrade_lock_held_here{job="etcd-appliance",cluster="c",instance="a"}'
        values: '0x10 1x50'
      - series: 'etcd_appliance_upgrade_lock_held_here{job="etcd-appliance",cluster="c",instance="b"}'
        values: '0x60'
      - series: 'etcd_appliance_upgrade_lock_changed_timestamp_seconds{job="etcd-appliance",cluster="c",instance="a"}'
        values: '0x10 600x50'
      - series: 'etcd_appliance_upgrade_lock_changed_timestamp_seconds{job="etcd-appliance",cluster="c",instance="b"}'
        values: '0x60'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceUpgradeLockHeldLong"}'
            value: 1
  - name: EtcdApplianceDNSWrong
    interval: 1m
    input_series:
      - series: 'etcd_appliance_dns_drift{job="etcd-appliance",cluster="c",instance="a"}'
        values: '0x10 1x50'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceDNSWrong"}'
            value: 1
  - name: EtcdApplianceCertificateExpires
    interval: 1m
    input_series:
      - series: 'etcd_appliance_certificate_expiration_timestamp_seconds{job="etcd-appliance",cluster="c",instance="a",setting="cert-file",file="/a.pem"}'
        values: '3456000x120'
      - series: 'etcd_appliance_certificate_expiration_timestamp_seconds{job="etcd-appliance",cluster="c",instance="b",setting="cert-file",file="/a.pem"}'
        values: '3456000x10 2505600x110'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - labels: '{alertname="EtcdApplianceCertificateExpires",instance="b"}'
            value: 1
  - name: EtcdApplianceClientCertificateExpires
    interval: 1m
    input_series:
      - series: 'etcd_appliance_client_certificate_due_timestamp_seconds{job="etcd-appliance",cluster="c",instance="a",user="app"}'
        values: '1200x60'
      - series: 'etcd_appliance_client_certificate_due_timestamp_seconds{job="etcd-appliance",cluster="c",instance="a",user="web"}'
        values: '1200x10 86400x50'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 15m
        exp_samples: []
      - expr: count by (alertname, user) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="EtcdApplianceClientCertificateExpires",user="app"}'
            value: 1
  - name: EtcdApplianceMemberLags
    interval: 1m
    input_series:
      - series: 'etcd_appliance_member_lag_entries{job="etcd-appliance",cluster="c",instance="a",instance_id="i-1",member_id="1"}'
        values: '0x10 9000x50'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceMemberLags"}'
            value: 1
  - name: EtcdApplianceAWSThrottled
    interval: 1m
    input_series:
      - series: 'etcd_appliance_aws_calls_total{job="etcd-appliance",cluster="c",instance="a",service="EC2",action="DescribeInstances",outcome="ok"}'
        values: '0+1x60'
      - series: 'etcd_appliance_aws_calls_total{job="etcd-appliance",cluster="c",instance="a",service="EC2",action="DescribeInstances",outcome="throttled"}'
        values: '0x10 0+5x50'
      - series: 'etcd_appliance_aws_calls_total{job="etcd-appliance",cluster="c",instance="a",service="EC2",action="DescribeInstances",outcome="failed"}'
        values: '0x60'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceAWSThrottled"}'
            value: 1
  - name: EtcdApplianceAWSFails
    interval: 1m
    input_series:
      - series: 'etcd_appliance_aws_calls_total{job="etcd-appliance",cluster="c",instance="a",service="EC2",action="DescribeInstances",outcome="ok"}'
        values: '0+1x60'
      - series: 'etcd_appliance_aws_calls_total{job="etcd-appliance",cluster="c",instance="a",service="EC2",action="DescribeInstances",outcome="throttled"}'
        values: '0x60'
      - series: 'etcd_appliance_aws_calls_total{job="etcd-appliance",cluster="c",instance="a",service="EC2",action="DescribeInstances",outcome="failed"}'
        values: '0x10 0+5x50'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceAWSFails"}'
            value: 1
  - name: EtcdApplianceFlaps
    interval: 1m
    input_series:
      - series: 'etcd_appliance_transitions_total{job="etcd-appliance",cluster="c",instance="a",from="Running",to="LeadingHousekeeping",event="leadership won"}'
        values: '0x10 0+4x50'
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{alertname="EtcdApplianceFlaps"}'
            value: 1

<% ID %>:
  Type: AWS::CloudWatch::Alarm
  Condition: <% Condition %>
  DependsOn: [Group]
  Properties:
    AlarmName: !Sub etcd-cluster-${StackVersion}-<% Name %>
    AlarmDescription: "<% Description %>"
    Namespace: EtcdAppliance
    MetricName: <% Metric %>
    Dimensions: [{Name: Cluster, Value: !Ref StackVersion}]
    Statistic: <% Statistic %>
    ComparisonOperator: <% Comparison %>
    Threshold: <% Threshold %>
    Period: 60
    EvaluationPeriods: <% Minutes %>
    TreatMissingData: <% Missing %>
    AlarmActions: [!If [OwnTopic, !Ref AlarmTopic, !Ref Topic]]
    OKActions: [!If [OwnTopic, !Ref AlarmTopic, !Ref Topic]]

AWSTemplateFormatVersion: "2010-09-09"
Description: A self-managed etcd cluster in an auto-scaling group (etcd-appliance)

Metadata:
  AWS::CloudFormation::Interface:
    ParameterGroups:
      - Label: {default: Cluster}
        Parameters: [StackVersion, HostedZone, HostedZoneId, InstanceCount, EtcdVersion, EtcdVersionPrev, Join, OnQuorumLoss]
      - Label: {default: Software and instances}
        Parameters: [Source, SourceSha256, SourceObjectArn, ImageId, Ami, RootDevice, InstanceType, VolumeSize, VolumeIops, VolumeThroughput, KmsKeyArn, ReplaceUnhealthyAfter]
      - Label: {default: Network}
        Parameters: [VpcId, Subnets, ClientCidr, ClientCidr2, ClientCidr3, ClientSecurityGroup, Tls, Authentication, SeparatePorts, AuthorityKeyArn, OperatorRole, RoleCertificates, LoadBalancer]
      - Label: {default: Archive}
        Parameters: [ArchiveBucket, KeepVolumesDays, RestoreFrom, RestoreFromAccess]
      - Label: {default: Alarms and logs}
        Parameters: [AlarmEmail, AlarmTopic, CloudWatch, MetricsCidr, WaitForCluster]
      - Label: {default: Restricted accounts}
        Parameters: [Settings, PermissionsBoundary, ManagedPolicies, SessionManager, VolumeTag, VolumeTag2, VolumeTag3, DeletionProtection]
      - Label: {default: Several regions}
        Parameters: [ActiveRegions]

# The reference of the parameters shows each Description with the comment below it.
Parameters:
  StackVersion:
    Type: String
    AllowedPattern: "[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?"
    Description: Name of the cluster, such as prod. It starts the cluster's DNS names, and cannot be changed
    # `create` sets it to the name that you give. In CloudFormation, a change fails without effect.
  HostedZone:
    Type: String
    AllowedPattern: "[a-z0-9_-]+(\\.[a-z0-9_-]+)*"
    Description: Name of the private hosted zone, in lower case and without the final dot, such as etcd.internal
    # `create` sets it to `etcd-NAME.internal`.
  HostedZoneId:
    Type: String
    Default: ""
    AllowedPattern: "[A-Z0-9]*"
    Description: ID of an existing hosted zone with that name. If empty, the stack creates the zone
    # A zone that the stack has created is retained when the stack is deleted.
  InstanceCount:
    Type: String
    Default: "3"
    AllowedValues: ["1", "3", "5"]
    Description: Number of instances. Each runs one etcd member
    # `update` refuses to shrink a cluster to one instance.
  EtcdVersion:
    Type: String
    Default: "3.7"
    AllowedPattern: "[0-9]+\\.[0-9]+(\\.[0-9]+)?"
    Description: etcd version to run. Changing it upgrades a cluster of 3 or 5 instances
  EtcdVersionPrev:
    Type: String
    Default: ""
    AllowedPattern: "([0-9]+\\.[0-9]+)?"
    Description: Not used. If set, it must be older than EtcdVersion
  OnQuorumLoss:
    Type: String
    Default: wait
    AllowedValues: [wait, recover]
    Description: What to do if a majority of the instances is terminated. Either wait for an operator, or recover automatically, which can lose the last writes
    # `create` sets `recover`. Set it while the cluster is healthy, because changing it replaces the
    # instances.
  Source:
    Type: String
<% if ReleaseURL %>
    Default: <% ReleaseURL %>
<% end %>
    AllowedPattern: "[A-Za-z0-9][A-Za-z0-9._:/@%+~=-]+"
    Description: URL of the release to install (https:// or s3://), or a container image from a registry that needs no login
    # `create` uploads a release, and sets this parameter and `SourceSha256`. ECR needs a login, so
    # it does not work. `make image` builds an image. A release's own template can have that release
    # as the default.
  SourceSha256:
    Type: String
<% if ReleaseSHA256 %>
    Default: "<% ReleaseSHA256 %>"
<% end %>
    AllowedPattern: "[0-9a-f]{64}|none"
    Description: SHA-256 checksum of the release, from SHA256SUMS, or none for a container image
    # It must match, because root unpacks the release over `/`. For an image, pin its digest in
    # `Source` instead.
  SourceObjectArn:
    Type: String
    Default: "<% ReleaseObject %>"
    Description: ARN of an S3 object that the instances may read, in addition to Source
  ImageId:
    Type: AWS::SSM::Parameter::Value<AWS::EC2::Image::Id>
    Default: /aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-<% Architecture %>
    Description: SSM parameter that names an AMI with cloud-init, systemd and python3. Each update reads it again, and a new AMI replaces the instances
    # The default is the latest Amazon Linux 2023. Another image may need `RootDevice`. The command
    # `update` keeps the current AMI: see `Ami`.
  Ami:
    Type: String
    Default: ""
    AllowedPattern: "(ami-[0-9a-f]+)?"
    Description: ID of a fixed AMI, which overrides ImageId
    # The command `update` sets it to the current AMI, so that the image changes only when you ask
    # for that.
  RootDevice:
    Type: String
    Default: ""
    AllowedPattern: "[/a-z0-9]*"
    Description: Root device of the image, whose volume is encrypted. Empty means /dev/xvda, as for Amazon Linux. Ubuntu has /dev/sda1. With a wrong name, no instance starts
    # `create` and `update` read it from the image. The template refuses `Ami` without it.
  InstanceType:
    Type: String
    Default: <% InstanceType %>
    Description: EC2 instance type
    # The template of an arm64 release defaults to `m6g.large`, and to an arm64 image.
  VolumeSize:
    Type: Number
    Default: 20
    MinValue: 1
    MaxValue: 16384
    Description: Size of each data volume in GiB. Use at least three times etcd's quota, plus 1 GiB
  VolumeIops:
    Type: Number
    Default: 3000
    MinValue: 3000
    MaxValue: 80000
    Description: IOPS of each data volume, at most 500 per GiB
  VolumeThroughput:
    Type: Number
    Default: 125
    MinValue: 125
    MaxValue: 2000
    Description: Throughput of each data volume in MiB/s, at most a quarter of VolumeIops
  KmsKeyArn:
    Type: String
    Default: ""
    AllowedPattern: "(arn:.+)?"
    Description: "KMS key for the data and root volumes. Its policy must allow AWSServiceRoleForAutoScaling, or no instance starts. See docs/configuration.md#your-own-key-for-the-volumes"
  ReplaceUnhealthyAfter:
    Type: String
    Default: 10m
    AllowedPattern: "([1-9][0-9]*[mh]|off)?"
    Description: Replace an instance whose member has been unhealthy for this long, such as 15m, or off for never
    # Empty means the default. With `off`, the instance role lacks `SetInstanceHealth`.
  VpcId:
    Type: AWS::EC2::VPC::Id
    Description: VPC of the instances. It needs enableDnsSupport and enableDnsHostnames
    # `create` uses the VPC of the subnets, or the default VPC.
  Subnets:
    Type: List<AWS::EC2::Subnet::Id>
    Description: One subnet in each availability zone, with IPv4 addresses
    # `create` chooses them unless you do.
  ClientCidr:
    Type: String
    AllowedPattern: "([0-9.]+/[0-9]{1,2})?"
    Description: Address range that clients may connect from, such as 10.0.0.0/16. If empty, no range is admitted
    # `create` sets it to the VPC's primary range, unless you name a range or a security group.
  ClientCidr2:
    Type: String
    Default: ""
    AllowedPattern: "([0-9.]+/[0-9]{1,2})?"
    Description: Second address range of clients
  ClientCidr3:
    Type: String
    Default: ""
    AllowedPattern: "([0-9.]+/[0-9]{1,2})?"
    Description: Third address range of clients
  ClientSecurityGroup:
    Type: String
    Default: ""
    AllowedPattern: "(sg-[0-9a-f]+)?"
    Description: ID of a security group whose members may connect as clients, in this VPC or a peered one
    # Use it in addition to the address ranges, or instead of them.
  Tls:
    Type: String
    Default: "on"
    AllowedValues: ["on", "off"]
    Description: Encrypt all traffic with certificates from a CA key in KMS. An existing cluster without TLS stays unencrypted until you run etcd-appliance secure
    # With `off`, the stack creates no CA key. Use that for plain HTTP, your own key, or certificate
    # files.
  Authentication:
    Type: String
    Default: "on"
    AllowedValues: ["on", "off"]
    Description: Start a new, empty cluster with etcd's authentication, which keeps each application to its keys. It needs Tls. A running, restored or migrated cluster keeps its state
    # Use `off` for a cluster with one application that cannot log in, such as an old Patroni.
    # `update` accepts only the state that the cluster has. To enable authentication later, run
    # `admit --enforce`.
  SeparatePorts:
    Type: String
    Default: auto
    AllowedValues: [auto, "on", "off"]
    Description: With Tls, serve only gRPC on port 2379, which nearly doubles its reads. HTTP clients use port 2383. With auto, only a cluster that was first started empty separates them
    # Port 2383 is open with every value, so move the HTTP clients there before you set `on`.
  AuthorityKeyArn:
    Type: String
    Default: ""
    AllowedPattern: "(arn:.+:key/.+)?"
    Description: ARN of an existing CA key, after a key rotation or from a deleted stack. See docs/security.md#the-ca-key
  OperatorRole:
    Type: String
    Default: ""
    AllowedPattern: "(arn:[a-z-]+:iam::[0-9]{12}:role/[A-Za-z0-9+=,.@_/-]+)?"
    Description: ARN of an IAM role that may create certificates for any etcd user, including root
    # `create` sets it to your own IAM role, if you use one. The role needs this for `cert`, and for
    # commands that connect to the members directly.
  RoleCertificates:
    Type: String
    Default: "on"
    AllowedValues: ["off", "on"]
    Description: Let applications request certificates with their IAM role, on port 2382. It needs Tls
    # With `off`, that port is closed.
  LoadBalancer:
    Type: String
    Default: "off"
    AllowedValues: ["off", "on"]
    Description: Create an internal Network Load Balancer for clients
  ArchiveBucket:
    Type: String
    Default: ""
    AllowedPattern: "([a-z0-9][a-z0-9-]{2,62})?"
    Description: S3 bucket for the archive (the continuous backup), or none for no archive. If empty, the stack creates one
    # A bucket that the stack has created is retained when the stack is deleted.
  KeepVolumesDays:
    Type: Number
    Default: 7
    MinValue: 0
    MaxValue: 7
    Description: Days for which the Recycle Bin of EBS keeps the volumes of a terminated instance, with any writes that the archive lacks. With 0, they are deleted with the instance
    # Changing it replaces no instance, and does not affect the volumes that are in the Recycle Bin.
  RestoreFrom:
    Type: String
    Default: ""
    AllowedPattern: "(none|s3://[a-z0-9][a-z0-9.-]{2,62}/[A-Za-z0-9._-]+(/|/[?]copy=[0-9a-f]{16}:[0-9]+)?)?"
    Description: Archive from which a new cluster gets its data, such as s3://backups/prod. With none it starts empty, even if its own archive has data
    # `create --from` appends `/?copy=CLUSTER-ID:REVISION`, which restores that revision without
    # users and roles. `create` clears `none` once the cluster runs, which replaces the instances.
  RestoreFromAccess:
    Type: String
    Default: "on"
    AllowedValues: ["on", "off"]
    Description: Let the instances read RestoreFrom until the cluster runs. If the stack does not wait for the cluster, turn this off yourself once the cluster runs
    # Changing it replaces no instance.
  Join:
    Type: String
    Default: ""
    AllowedPattern: "([a-z0-9.:/-]+(,[a-z0-9.:/-]+){0,8})?"
    Description: Members of an existing cluster to migrate, such as 10.0.0.5,10.0.0.6. They must be in ClientCidr. See docs/migrate.md
  ActiveRegions:
    Type: String
    Default: ""
    AllowedPattern: "([a-z0-9-]+(,[a-z0-9-]+)+)?"
    Description: All regions of a multi-region cluster, such as eu-central-1,eu-west-1. Create this stack in each
  AlarmEmail:
    Type: String
    Default: ""
    AllowedPattern: "([^@ ,;<>]+@[^@ ,;<>]+)?"
    Description: Email address that receives the alarms, after you confirm the subscription
  AlarmTopic:
    Type: String
    Default: ""
    AllowedPattern: "(arn:[a-z-]+:sns:.+)?"
    Description: ARN of your SNS topic for the alarms. If empty, the stack creates one
  CloudWatch:
    Type: String
    Default: "on"
    AllowedValues: ["on", "off"]
    Description: Send logs, events and metrics to CloudWatch, and create the alarms
  MetricsCidr:
    Type: String
    Default: ""
    AllowedPattern: "([0-9.]+/[0-9]{1,2})?"
    Description: Address range that may read metrics and status on port 2381, for Prometheus
  WaitForCluster:
    Type: String
    Default: "on"
    AllowedValues: ["on", "off"]
    Description: Complete the stack's creation only when the cluster serves clients and is archived. After a timeout, run etcd-appliance events NAME
    # The timeout is 30 minutes, or 12 hours with an existing archive. A stack with `Join` or
    # several regions never waits, so its alarms can fire in the first minutes. Even without this
    # wait, CloudFormation waits for instances that the launching hook holds. To keep those, use its
    # --disable-rollback, as `create` does with `Join`.
  Settings:
    Type: String
    Default: ""
    AllowedPattern: "([A-Za-z_][A-Za-z0-9_]*=[ -:<-~]*(;|$))*"
    Description: Environment variables for the daemon, separated by semicolons, such as ETCD_APPLIANCE_COMPACT_AFTER=off. Include no secrets
    # They become part of the instances' user data. docs/reference/settings.md lists them.
  PermissionsBoundary:
    Type: String
    Default: ""
    AllowedPattern: "(arn:.+)?"
    Description: ARN of the instance role's permissions boundary
  ManagedPolicies:
    Type: String
    Default: ""
    AllowedPattern: "(arn:[^ ]+)?"
    Description: ARNs of more policies for the instance role, separated by commas
  SessionManager:
    Type: String
    Default: "on"
    AllowedValues: ["on", "off"]
    Description: Let operators log in with Session Manager
    # With `off`, commands that need an instance do not work from your own machine.
  VolumeTag:
    Type: String
    Default: ""
    AllowedPattern: "([^=]+=[^=]*)?"
    Description: A tag for the volumes, as KEY=VALUE
  VolumeTag2:
    Type: String
    Default: ""
    AllowedPattern: "([^=]+=[^=]*)?"
    Description: Second tag for the volumes
  VolumeTag3:
    Type: String
    Default: ""
    AllowedPattern: "([^=]+=[^=]*)?"
    Description: Third tag for the volumes
  DeletionProtection:
    Type: String
    Default: "off"
    AllowedValues: ["off", "on"]
    Description: Protect the Auto Scaling group from deletion. Enable it after the stack is created, because it blocks a rollback
    # `delete-stack` still removes the alarms and the load balancer, so also enable the stack's
    # termination protection.

Rules:
  SeveralRegions:
    RuleCondition: !Not [!Equals [!Ref ActiveRegions, ""]]
    Assertions:
      # Each region would create a bucket of its own, with a part of the changes.
      - Assert: !Not [!Equals [!Ref ArchiveBucket, ""]]
        AssertDescription: A cluster in several regions needs an existing ArchiveBucket, the same in every region, or none
      # The members of each region would trust another key.
      - Assert: !Equals [!Ref Tls, "off"]
        AssertDescription: This template cannot encrypt a cluster in several regions. Set Tls to off
      - Assert: !Equals [!Ref LoadBalancer, "off"]
        AssertDescription: A load balancer covers only one region. Set LoadBalancer to off
  RestoreNeedsArchive:
    RuleCondition: !Equals [!Ref ArchiveBucket, none]
    Assertions:
      - Assert: !Equals [!Ref RestoreFrom, ""]
        AssertDescription: RestoreFrom needs an archive. Leave ArchiveBucket empty, or name a bucket
  JoinNeedsCidr:
    RuleCondition: !Equals [!Ref ClientCidr, ""]
    Assertions:
      - Assert: !Equals [!Ref Join, ""]
        AssertDescription: Set ClientCidr to the range of the members in Join
  # A rule sees only the AMI in ImageId, so it cannot tell whether that is the default.
  AmiNeedsRootDevice:
    RuleCondition: !Equals [!Ref RootDevice, ""]
    Assertions:
      - Assert: !Equals [!Ref Ami, ""]
        AssertDescription: Set RootDevice to the RootDeviceName of Ami, from aws ec2 describe-images
  AlarmsNeedCloudWatch:
    RuleCondition: !Equals [!Ref CloudWatch, "off"]
    Assertions:
      - Assert: !And [!Equals [!Ref AlarmEmail, ""], !Equals [!Ref AlarmTopic, ""]]
        AssertDescription: Without CloudWatch there are no alarms. Leave AlarmEmail and AlarmTopic empty

Mappings:
  # A new instance joins before the old one is terminated. The percentage permits
  # one more healthy instance. The maximum size has room for all replacements,
  # because the group may keep unhealthy instances until those are in service.
  OneMore:
    "1": {Percent: 200, Instances: 2}
    "3": {Percent: 134, Instances: 6}
    "5": {Percent: 120, Instances: 10}

Conditions:
  MakeZone: !Equals [!Ref HostedZoneId, ""]
  MakeBucket: !Equals [!Ref ArchiveBucket, ""]
  HasArchive: !Not [!Equals [!Ref ArchiveBucket, none]]
  KeepVolumes: !Not [!Equals [!Ref KeepVolumesDays, 0]]
  Restores: !Not [!Or [!Equals [!Ref RestoreFrom, ""], !Equals [!Ref RestoreFrom, none]]]
  ReadsSource: !And [{Condition: Restores}, !Equals [!Ref RestoreFromAccess, "on"]]
  StartsEmpty: !And [!Not [{Condition: Restores}], !Or [{Condition: MakeBucket}, !Not [{Condition: HasArchive}]]]
  Joins: !Not [!Equals [!Ref Join, ""]]
  HasOperator: !Not [!Equals [!Ref OperatorRole, ""]]
  OwnImage: !Not [!Equals [!Ref Ami, ""]]
  OwnKey: !Not [!Equals [!Ref KmsKeyArn, ""]]
  ReadObject: !Not [!Equals [!Ref SourceObjectArn, ""]]
  ReplaceUnhealthy: !Not [!Equals [!Ref ReplaceUnhealthyAfter, "off"]]
  Recover: !Equals [!Ref OnQuorumLoss, recover]
  SpansRegions: !Not [!Equals [!Ref ActiveRegions, ""]]
  # The defaults set no property, because another launch template replaces every instance.
  MoreIops: !Not [!Equals [!Ref VolumeIops, 3000]]
  MoreThroughput: !Not [!Equals [!Ref VolumeThroughput, 125]]
  FirstCidr: !Not [!Equals [!Ref ClientCidr, ""]]
  SecondCidr: !Not [!Equals [!Ref ClientCidr2, ""]]
  ThirdCidr: !Not [!Equals [!Ref ClientCidr3, ""]]
  ByGroup: !Not [!Equals [!Ref ClientSecurityGroup, ""]]
  UseTls: !Equals [!Ref Tls, "on"]
  Open: !Equals [!Ref Authentication, "off"]
  GiveCertificates: !And [{Condition: UseTls}, !Equals [!Ref RoleCertificates, "on"]]
  GiveFirstCidr: !And [{Condition: GiveCertificates}, {Condition: FirstCidr}]
  GiveSecondCidr: !And [{Condition: GiveCertificates}, {Condition: SecondCidr}]
  GiveThirdCidr: !And [{Condition: GiveCertificates}, {Condition: ThirdCidr}]
  GiveGroup: !And [{Condition: GiveCertificates}, {Condition: ByGroup}]
  Balance: !Equals [!Ref LoadBalancer, "on"]
  ChoosesPorts: !Not [!Equals [!Ref SeparatePorts, auto]]
  HttpFirstCidr: !And [{Condition: UseTls}, {Condition: FirstCidr}]
  HttpSecondCidr: !And [{Condition: UseTls}, {Condition: SecondCidr}]
  HttpThirdCidr: !And [{Condition: UseTls}, {Condition: ThirdCidr}]
  HttpGroup: !And [{Condition: UseTls}, {Condition: ByGroup}]
  BalanceHttp: !And [{Condition: Balance}, {Condition: UseTls}]
  BalanceHttpFirst: !And [{Condition: BalanceHttp}, {Condition: FirstCidr}]
  BalanceHttpSecond: !And [{Condition: BalanceHttp}, {Condition: SecondCidr}]
  BalanceHttpThird: !And [{Condition: BalanceHttp}, {Condition: ThirdCidr}]
  BalanceHttpGroup: !And [{Condition: BalanceHttp}, {Condition: ByGroup}]
  BalanceSecond: !And [{Condition: Balance}, {Condition: SecondCidr}]
  BalanceThird: !And [{Condition: Balance}, {Condition: ThirdCidr}]
  BalanceGroup: !And [{Condition: Balance}, {Condition: ByGroup}]
  MakeAuthority: !And [!Equals [!Ref Tls, "on"], !Equals [!Ref AuthorityKeyArn, ""]]
  SourceInS3: !Equals [!Select [0, !Split ["://", !Ref Source]], s3]
  Monitor: !Equals [!Ref CloudWatch, "on"]
  MonitorArchive: !And [{Condition: Monitor}, {Condition: HasArchive}]
  MakeTopic: !And [{Condition: Monitor}, !Equals [!Ref AlarmTopic, ""]]
  # The leader of a cluster in several regions signals only its own stack. A
  # migration waits for an operator, and must not be rolled back by a timeout.
  Wait: !And [!Equals [!Ref WaitForCluster, "on"], !Equals [!Ref ActiveRegions, ""], !Equals [!Ref Join, ""]]
  ClosesSource: !And [{Condition: ReadsSource}, {Condition: Wait}]
  Login: !Equals [!Ref SessionManager, "on"]
  Protect: !Equals [!Ref DeletionProtection, "on"]
  OwnTopic: !Not [!Equals [!Ref AlarmTopic, ""]]
  HasEmail: !And [{Condition: Monitor}, !Not [!Equals [!Ref AlarmEmail, ""]]]
  Scrape: !Not [!Equals [!Ref MetricsCidr, ""]]
  HasBoundary: !Not [!Equals [!Ref PermissionsBoundary, ""]]
  HasPolicies: !Not [!Equals [!Ref ManagedPolicies, ""]]
  OwnRoot: !Not [!Equals [!Ref RootDevice, ""]]
  HasTag: !Not [!Equals [!Ref VolumeTag, ""]]
  HasTag2: !Not [!Equals [!Ref VolumeTag2, ""]]
  HasTag3: !Not [!Equals [!Ref VolumeTag3, ""]]

Resources:
  # A new StackVersion would create an empty cluster, and delete the old one. It
  # also replaces this unused group, which fails because its name is taken. All
  # resources with the name of the cluster wait for it, so nothing has changed then.
  StackVersionMustNotChange:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupName: !Sub etcd-name-of-${AWS::StackName}
      GroupDescription: !Sub keeps the name of the etcd cluster ${StackVersion}
      VpcId: !Ref VpcId

  # The volumes of a terminated instance can have writes that the archive lacks. The
  # first rule of a region takes time to work, so this one is created early. Its own
  # tag is for the operator's policy.
  VolumeRule:
    Type: AWS::Rbin::Rule
    DependsOn: [StackVersionMustNotChange]
    Condition: KeepVolumes
    Properties:
      Description: !Sub Volumes of the etcd cluster ${StackVersion}
      ResourceType: EBS_VOLUME
      ResourceTags: [{ResourceTagKey: "etcd-appliance:keep", ResourceTagValue: !Ref StackVersion}]
      RetentionPeriod: {RetentionPeriodUnit: DAYS, RetentionPeriodValue: !Ref KeepVolumesDays}
      Tags: [{Key: "etcd-appliance:keep", Value: !Ref StackVersion}]

  # The zone is retained when the stack is deleted. It is not empty then, because
  # the daemon does not delete its records, and the claim in it is needed to
  # detect a total loss. If the first deployment fails, it is deleted: the VPC can
  # have no second zone with that name, so the next attempt would fail too.
  Zone:
    Type: AWS::Route53::HostedZone
    Condition: MakeZone
    DeletionPolicy: RetainExceptOnCreate
    UpdateReplacePolicy: Retain
    Properties:
      Name: !Ref HostedZone
      VPCs:
        - VPCId: !Ref VpcId
          VPCRegion: !Ref AWS::Region

  # The archive is retained too, so that a new stack can continue it.
  Bucket:
    Type: AWS::S3::Bucket
    DependsOn: [StackVersionMustNotChange]
    Condition: MakeBucket
    DeletionPolicy: RetainExceptOnCreate
    UpdateReplacePolicy: Retain
    Properties:
      <% Bucket %>
  # A rollback cannot delete a bucket that has objects, and the next stack reuses it.
  BucketPolicy:
    Type: AWS::S3::BucketPolicy
    Condition: MakeBucket
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      Bucket: !Ref Bucket
      PolicyDocument:
        <% BucketPolicy %>

  # A new ClientCidr modifies this group. A change set then marks each user of its GetAtt as modified
  # too, but not those of its Ref. The older rules keep GetAtt: a new GroupId could replace them.
  SecurityGroup:
    Type: AWS::EC2::SecurityGroup
    DependsOn: [StackVersionMustNotChange]
    Properties:
      GroupDescription: !Sub etcd cluster ${StackVersion}
      VpcId: !Ref VpcId
      # As a separate resource, the rule for external members could be deleted
      # before the instances have left their cluster.
      SecurityGroupIngress: !If
        - Joins
        - - {IpProtocol: tcp, FromPort: 2379, ToPort: 2379, CidrIp: !Ref ClientCidr, Description: clients}
          - {IpProtocol: tcp, FromPort: 2380, ToPort: 2380, CidrIp: !Ref ClientCidr, Description: external members}
        - !If [FirstCidr, [{IpProtocol: tcp, FromPort: 2379, ToPort: 2379, CidrIp: !Ref ClientCidr, Description: clients}], []]
  SecondClients:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: SecondCidr
    Properties: {GroupId: !GetAtt SecurityGroup.GroupId, IpProtocol: tcp, FromPort: 2379, ToPort: 2379, CidrIp: !Ref ClientCidr2, Description: clients}
  ThirdClients:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: ThirdCidr
    Properties: {GroupId: !GetAtt SecurityGroup.GroupId, IpProtocol: tcp, FromPort: 2379, ToPort: 2379, CidrIp: !Ref ClientCidr3, Description: clients}
  GroupClients:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: ByGroup
    Properties: {GroupId: !Ref SecurityGroup, IpProtocol: tcp, FromPort: 2379, ToPort: 2379, SourceSecurityGroupId: !Ref ClientSecurityGroup, Description: clients}
  FirstHttpClients:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: HttpFirstCidr
    Properties: {GroupId: !Ref SecurityGroup, IpProtocol: tcp, FromPort: 2383, ToPort: 2383, CidrIp: !Ref ClientCidr, Description: HTTP clients}
  SecondHttpClients:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: HttpSecondCidr
    Properties: {GroupId: !Ref SecurityGroup, IpProtocol: tcp, FromPort: 2383, ToPort: 2383, CidrIp: !Ref ClientCidr2, Description: HTTP clients}
  ThirdHttpClients:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: HttpThirdCidr
    Properties: {GroupId: !Ref SecurityGroup, IpProtocol: tcp, FromPort: 2383, ToPort: 2383, CidrIp: !Ref ClientCidr3, Description: HTTP clients}
  GroupHttpClients:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: HttpGroup
    Properties: {GroupId: !Ref SecurityGroup, IpProtocol: tcp, FromPort: 2383, ToPort: 2383, SourceSecurityGroupId: !Ref ClientSecurityGroup, Description: HTTP clients}
  Applications:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: GiveFirstCidr
    Properties: {GroupId: !GetAtt SecurityGroup.GroupId, IpProtocol: tcp, FromPort: 2382, ToPort: 2382, CidrIp: !Ref ClientCidr, Description: certificates}
  SecondApplications:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: GiveSecondCidr
    Properties: {GroupId: !GetAtt SecurityGroup.GroupId, IpProtocol: tcp, FromPort: 2382, ToPort: 2382, CidrIp: !Ref ClientCidr2, Description: certificates}
  ThirdApplications:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: GiveThirdCidr
    Properties: {GroupId: !GetAtt SecurityGroup.GroupId, IpProtocol: tcp, FromPort: 2382, ToPort: 2382, CidrIp: !Ref ClientCidr3, Description: certificates}
  GroupApplications:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: GiveGroup
    Properties: {GroupId: !Ref SecurityGroup, IpProtocol: tcp, FromPort: 2382, ToPort: 2382, SourceSecurityGroupId: !Ref ClientSecurityGroup, Description: certificates}
  Prometheus:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: Scrape
    Properties: {GroupId: !GetAtt SecurityGroup.GroupId, IpProtocol: tcp, FromPort: 2381, ToPort: 2381, CidrIp: !Ref MetricsCidr, Description: metrics}
  AmongMembers:
    Type: AWS::EC2::SecurityGroupIngress
    Properties:
      GroupId: !GetAtt SecurityGroup.GroupId
      SourceSecurityGroupId: !GetAtt SecurityGroup.GroupId
      IpProtocol: tcp
      FromPort: 2379
      ToPort: 2381
      Description: members
  HttpAmongMembers:
    Type: AWS::EC2::SecurityGroupIngress
    Properties: {GroupId: !Ref SecurityGroup, IpProtocol: tcp, FromPort: 2383, ToPort: 2383, SourceSecurityGroupId: !Ref SecurityGroup, Description: members}

  BalancerSecurityGroup:
    Type: AWS::EC2::SecurityGroup
    DependsOn: [StackVersionMustNotChange]
    Condition: Balance
    Properties:
      GroupDescription: !Sub load balancer of the etcd cluster ${StackVersion}
      VpcId: !Ref VpcId
      SecurityGroupIngress: !If [FirstCidr, [{IpProtocol: tcp, FromPort: 2379, ToPort: 2379, CidrIp: !Ref ClientCidr}], []]
  SecondBalanced:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: BalanceSecond
    Properties: {GroupId: !GetAtt BalancerSecurityGroup.GroupId, IpProtocol: tcp, FromPort: 2379, ToPort: 2379, CidrIp: !Ref ClientCidr2}
  ThirdBalanced:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: BalanceThird
    Properties: {GroupId: !GetAtt BalancerSecurityGroup.GroupId, IpProtocol: tcp, FromPort: 2379, ToPort: 2379, CidrIp: !Ref ClientCidr3}
  GroupBalanced:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: BalanceGroup
    Properties: {GroupId: !Ref BalancerSecurityGroup, IpProtocol: tcp, FromPort: 2379, ToPort: 2379, SourceSecurityGroupId: !Ref ClientSecurityGroup}
  FirstHttpBalanced:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: BalanceHttpFirst
    Properties: {GroupId: !Ref BalancerSecurityGroup, IpProtocol: tcp, FromPort: 2383, ToPort: 2383, CidrIp: !Ref ClientCidr}
  SecondHttpBalanced:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: BalanceHttpSecond
    Properties: {GroupId: !Ref BalancerSecurityGroup, IpProtocol: tcp, FromPort: 2383, ToPort: 2383, CidrIp: !Ref ClientCidr2}
  ThirdHttpBalanced:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: BalanceHttpThird
    Properties: {GroupId: !Ref BalancerSecurityGroup, IpProtocol: tcp, FromPort: 2383, ToPort: 2383, CidrIp: !Ref ClientCidr3}
  GroupHttpBalanced:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: BalanceHttpGroup
    Properties: {GroupId: !Ref BalancerSecurityGroup, IpProtocol: tcp, FromPort: 2383, ToPort: 2383, SourceSecurityGroupId: !Ref ClientSecurityGroup}
  BalancedClients:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: Balance
    Properties: {GroupId: !GetAtt SecurityGroup.GroupId, IpProtocol: tcp, FromPort: 2379, ToPort: 2379, SourceSecurityGroupId: !GetAtt BalancerSecurityGroup.GroupId}
  # Its name is from when this port served the health check. Another one would add the same rule twice.
  HealthChecks:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: Balance
    Properties: {GroupId: !GetAtt SecurityGroup.GroupId, IpProtocol: tcp, FromPort: 2383, ToPort: 2383, SourceSecurityGroupId: !GetAtt BalancerSecurityGroup.GroupId}
  StatusChecks:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: Balance
    Properties: {GroupId: !Ref SecurityGroup, IpProtocol: tcp, FromPort: 2381, ToPort: 2381, SourceSecurityGroupId: !Ref BalancerSecurityGroup}
  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Condition: Balance
    Properties:
      Type: network
      Scheme: internal
      Subnets: !Ref Subnets
      SecurityGroups: [!Ref BalancerSecurityGroup]
      # A zone usually has only one member.
      LoadBalancerAttributes: [{Key: load_balancing.cross_zone.enabled, Value: "true"}]
  Targets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Condition: Balance
    # The rule must precede the checks. DependsOn cannot name a resource whose condition is false.
    Metadata: {Rule: !Ref StatusChecks}
    Properties:
      VpcId: !Ref VpcId
      Protocol: TCP
      Port: 2379
      HealthCheckProtocol: HTTP
      HealthCheckPort: "2381"
      HealthCheckPath: /takes-clients
      Matcher: {HttpCode: "200"}
      HealthCheckIntervalSeconds: 5
      HealthCheckTimeoutSeconds: 3
      HealthyThresholdCount: 2
      UnhealthyThresholdCount: 2
      TargetGroupAttributes:
        - {Key: deregistration_delay.timeout_seconds, Value: "30"}
        - {Key: deregistration_delay.connection_termination.enabled, Value: "true"}
        # Otherwise an instance cannot reach itself through the load balancer.
        - {Key: preserve_client_ip.enabled, Value: "false"}
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Condition: Balance
    Properties:
      LoadBalancerArn: !Ref Balancer
      Protocol: TCP
      Port: 2379
      DefaultActions: [{Type: forward, TargetGroupArn: !Ref Targets}]
  TargetsHttp:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Condition: BalanceHttp
    Metadata: {Rule: !Ref StatusChecks}
    Properties:
      VpcId: !Ref VpcId
      Protocol: TCP
      Port: 2383
      HealthCheckProtocol: HTTP
      HealthCheckPort: "2381"
      HealthCheckPath: /takes-clients
      Matcher: {HttpCode: "200"}
      HealthCheckIntervalSeconds: 5
      HealthCheckTimeoutSeconds: 3
      HealthyThresholdCount: 2
      UnhealthyThresholdCount: 2
      TargetGroupAttributes:
        - {Key: deregistration_delay.timeout_seconds, Value: "30"}
        - {Key: deregistration_delay.connection_termination.enabled, Value: "true"}
        - {Key: preserve_client_ip.enabled, Value: "false"}
  HttpListener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Condition: BalanceHttp
    Properties:
      LoadBalancerArn: !Ref Balancer
      Protocol: TCP
      Port: 2383
      DefaultActions: [{Type: forward, TargetGroupArn: !Ref TargetsHttp}]
  # The certificates of the members cover this name.
  BalancerName:
    Type: AWS::Route53::RecordSet
    Condition: Balance
    Properties:
      HostedZoneId: !If [MakeZone, !Ref Zone, !Ref HostedZoneId]
      Name: !Sub lb.${StackVersion}.${HostedZone}.
      Type: CNAME
      TTL: "60"
      ResourceRecords: [!GetAtt Balancer.DNSName]

  Role:
    Type: AWS::IAM::Role
    DependsOn: [StackVersionMustNotChange]
    Properties:
      # CloudFormation refuses to change a parameter that no resource uses.
      Description: !Sub "Instances of etcd. Operator: ${OperatorRole}"
      PermissionsBoundary: !If [HasBoundary, !Ref PermissionsBoundary, !Ref "AWS::NoValue"]
      ManagedPolicyArns: !If [HasPolicies, !Split [",", !Ref ManagedPolicies], !Ref "AWS::NoValue"]
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: !Sub "ec2.${AWS::URLSuffix}"}
            Action: sts:AssumeRole
      Tags:
        - Key: etcd-appliance:archive
          Value: !If [MakeBucket, !Sub "${Bucket}/${StackVersion}/", !Sub "${ArchiveBucket}/${StackVersion}/"]
      # One policy has all permissions, because CloudFormation deletes a policy that is
      # a resource of its own while instances still archive their last changes.
      Policies:
        - PolicyName: etcd-appliance
          PolicyDocument:
            <% Policy %>
  # A copy that runs must not read the later writes of its original.
  Restored:
    Type: AWS::IAM::RolePolicy
    Condition: ClosesSource
    DependsOn: [Group]
    Properties:
      RoleName: !Ref Role
      PolicyName: restored
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - <% Restored %>
  InstanceProfile:
    Type: AWS::IAM::InstanceProfile
    Properties:
      Roles: [!Ref Role]

  # Without this key the members cannot renew their certificates, so it is
  # retained too. That includes a stack that is rolled back, because a cluster may
  # already use the key (etcd-appliance secure).
  Authority:
    Type: AWS::KMS::Key
    Condition: MakeAuthority
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      Description: !Sub Certificate authority of the etcd cluster ${StackVersion}
      KeySpec: RSA_3072
      KeyUsage: SIGN_VERIFY
      # For the operator's policy. CloudFormation gives a key none of its own tags.
      Tags: [{Key: "etcd-appliance:cluster", Value: !Ref StackVersion}]
      KeyPolicy:
        <% KeyPolicy %>
  AuthorityAlias:
    Type: AWS::KMS::Alias
    Condition: UseTls
    # The empty default is not used.
    Metadata:
      cfn-lint: {config: {ignore_checks: [W1030]}}
    Properties:
      AliasName: !Sub alias/etcd-${StackVersion}
      TargetKeyId: !If [MakeAuthority, !Ref Authority, !Ref AuthorityKeyArn]

  LaunchTemplate:
    Type: AWS::EC2::LaunchTemplate
    Properties:
      LaunchTemplateData:
        ImageId: !If [OwnImage, !Ref Ami, !Ref ImageId]
        InstanceType: !Ref InstanceType
        IamInstanceProfile: {Arn: !GetAtt InstanceProfile.Arn}
        SecurityGroupIds: [!Ref SecurityGroup]
        # Version 1 of the metadata service is never used. One hop is enough for
        # the container too, because it uses the network of the host.
        MetadataOptions:
          HttpEndpoint: enabled
          HttpTokens: required
          HttpPutResponseHopLimit: 1
        BlockDeviceMappings:
          - DeviceName: /dev/sdf
            Ebs: {VolumeType: gp3, VolumeSize: !Ref VolumeSize, Iops: !If [MoreIops, !Ref VolumeIops, !Ref "AWS::NoValue"], Throughput: !If [MoreThroughput, !Ref VolumeThroughput, !Ref "AWS::NoValue"], DeleteOnTermination: true, Encrypted: true, KmsKeyId: !If [OwnKey, !Ref KmsKeyArn, !Ref "AWS::NoValue"]}
          # It has no size, so EC2 refuses a wrong name instead of attaching a third volume.
          - {DeviceName: !If [OwnRoot, !Ref RootDevice, /dev/xvda], Ebs: {DeleteOnTermination: true, Encrypted: true, KmsKeyId: !If [OwnKey, !Ref KmsKeyArn, !Ref "AWS::NoValue"]}}
        # The tags of a stack reach its instances, but not their volumes. The first tag
        # is set without a rule too, so that KeepVolumesDays applies to running instances.
        TagSpecifications:
          - ResourceType: volume
            Tags:
              - {Key: "etcd-appliance:keep", Value: !Ref StackVersion}
              - !If [HasTag, {Key: !Select [0, !Split ["=", !Ref VolumeTag]], Value: !Select [1, !Split ["=", !Sub "${VolumeTag}="]]}, !Ref "AWS::NoValue"]
              - !If [HasTag2, {Key: !Select [0, !Split ["=", !Ref VolumeTag2]], Value: !Select [1, !Split ["=", !Sub "${VolumeTag2}="]]}, !Ref "AWS::NoValue"]
              - !If [HasTag3, {Key: !Select [0, !Split ["=", !Ref VolumeTag3]], Value: !Select [1, !Split ["=", !Sub "${VolumeTag3}="]]}, !Ref "AWS::NoValue"]
        UserData:
          Fn::Base64: !Sub
          - |
           <% UserData %>
          - Zone: !If [MakeZone, !Ref Zone, !Ref HostedZoneId]
            AuthorityKey: !If [UseTls, !Ref AuthorityAlias, ""]
            CertificatePort: !If [GiveCertificates, "2382", ""]
            LogGroup: !If [Monitor, !Sub "/etcd-appliance/${StackVersion}", ""]
            SignalStack: !If [Wait, !Ref "AWS::StackName", ""]
            # The defaults add no line, because other user data replaces every instance.
            Access: !If [Open, "ETCD_APPLIANCE_AUTHENTICATION=false\n      ", ""]
            Ports: !If [ChoosesPorts, !Sub "ETCD_APPLIANCE_SEPARATE_PORTS=${SeparatePorts}\n      ", ""]
            # The wait follows a proof that is final, so it only has to outlast stale facts.
            Recovery: !If [Recover, "ETCD_APPLIANCE_ON_QUORUM_LOSS=recover\n      ETCD_APPLIANCE_RECOVER_AFTER=15s\n      ", ""]
            MoreSettings: !Join ["\n      ", !Split [";", !Ref Settings]]
            PeerSecurityGroup: !If [SpansRegions, !Ref SecurityGroup, ""]
            Archive: !If [MakeBucket, !Sub "s3://${Bucket}/${StackVersion}", !If [HasArchive, !Sub "s3://${ArchiveBucket}/${StackVersion}", ""]]

  Group:
    Type: AWS::AutoScaling::AutoScalingGroup
    # The rules must stay until the last instance has left.
    DependsOn: [AmongMembers, HttpAmongMembers]
    # A restore can take hours, and 12 is the maximum.
    CreationPolicy:
      ResourceSignal: {Count: !If [Wait, 1, 0], Timeout: !If [StartsEmpty, PT30M, PT12H]}
    Metadata:
      # CloudFormation supports AutoScalingInstanceRefresh since July 2026, but
      # cfn-lint 1.51 does not.
      cfn-lint: {config: {ignore_checks: [E3016]}}
      # The rule must exist from the first instance to the last. DependsOn cannot name
      # a resource whose condition is false.
      VolumeRule: !If [KeepVolumes, !Ref VolumeRule, none]
    # Every change of the launch template replaces the instances one by one: the
    # new instance joins before the old one leaves. AWS documents that for an
    # explicit 100 and 100, but not how it rounds another maximum.
    UpdatePolicy:
      AutoScalingInstanceRefresh:
        Strategy: Rolling
        Preferences:
          MinHealthyPercentage: 100
          MaxHealthyPercentage: 100
          InstanceWarmup: 0
    Properties:
      AutoScalingGroupName: !Sub etcd-cluster-${StackVersion}
      LaunchTemplate:
        LaunchTemplateId: !Ref LaunchTemplate
        Version: !GetAtt LaunchTemplate.LatestVersionNumber
      DeletionProtection: !If [Protect, prevent-all-deletion, none]
      VPCZoneIdentifier: !Ref Subnets
      MinSize: !Ref InstanceCount
      MaxSize: !FindInMap [OneMore, !Ref InstanceCount, Instances]
      DesiredCapacity: !Ref InstanceCount
      TargetGroupARNs: !If [BalanceHttp, [!Ref Targets, !Ref TargetsHttp], !If [Balance, [!Ref Targets], !Ref "AWS::NoValue"]]
      # Never ELB: without a quorum, the group would terminate every member.
      HealthCheckType: EC2
      HealthCheckGracePeriod: 0
      # A canceled refresh leaves a surplus. By default the group would terminate an
      # old member, and keep the instance that has the wrong settings.
      TerminationPolicies: [NewestInstance]
      # Launch before terminating, for every kind of replacement.
      InstanceMaintenancePolicy:
        MinHealthyPercentage: 100
        MaxHealthyPercentage: !FindInMap [OneMore, !Ref InstanceCount, Percent]
      # The daemon completes the launching hook when its member is a healthy
      # voter, and the terminating hook when the member has left the cluster. An
      # instance that never becomes a member is replaced.
      LifecycleHookSpecificationList:
        - LifecycleHookName: etcd-appliance-launching
          LifecycleTransition: autoscaling:EC2_INSTANCE_LAUNCHING
          HeartbeatTimeout: 900
          DefaultResult: ABANDON
        - LifecycleHookName: etcd-appliance-terminating
          LifecycleTransition: autoscaling:EC2_INSTANCE_TERMINATING
          HeartbeatTimeout: 300
          DefaultResult: CONTINUE
      Tags:
        - {Key: Name, Value: !Sub "etcd-cluster-${StackVersion}", PropagateAtLaunch: true}
        # The commands find the archive by this tag while EC2 cannot return the user data.
        - Key: etcd-appliance:archive
          Value: !If [MakeBucket, !Sub "s3://${Bucket}/${StackVersion}", !If [HasArchive, !Sub "s3://${ArchiveBucket}/${StackVersion}", ""]]
          PropagateAtLaunch: false

  # Alarms cannot publish to a topic that is encrypted with alias/aws/sns.
  Topic:
    Type: AWS::SNS::Topic
    Condition: MakeTopic
    DependsOn: [StackVersionMustNotChange]
    Properties: {TopicName: !Sub "etcd-cluster-${StackVersion}"}
  Email:
    Type: AWS::SNS::Subscription
    Condition: HasEmail
    Properties: {Protocol: email, Endpoint: !Ref AlarmEmail, TopicArn: !If [OwnTopic, !Ref AlarmTopic, !Ref Topic]}
  <% Alarms %>
  # The names of dashboards are unique in the whole account.
  Dashboard:
    Type: AWS::CloudWatch::Dashboard
    Condition: Monitor
    DependsOn: [StackVersionMustNotChange]
    Properties:
      DashboardName: !Sub etcd-cluster-${StackVersion}-${AWS::Region}
      DashboardBody: !Sub |
        <% Dashboard %>

Outputs:
  AlarmTopic:
    Description: SNS topic of the alarms, or none
    Value: !If [MakeTopic, !Ref Topic, !If [Monitor, !Ref AlarmTopic, none]]
  Endpoint:
    Description: Client URL, which resolves to all members
    Value: !If [UseTls, !Sub "https://${StackVersion}.${HostedZone}:2379", !Sub "http://${StackVersion}.${HostedZone}:2379"]
  HttpEndpoint:
    Description: URL for clients that use HTTP and not gRPC
    Value: !If [UseTls, !Sub "https://${StackVersion}.${HostedZone}:2383", !Sub "http://${StackVersion}.${HostedZone}:2379"]
  LoadBalancerEndpoint:
    Description: Client URL of the load balancer, or none
    Value: !If [Balance, !If [UseTls, !Sub "https://lb.${StackVersion}.${HostedZone}:2379", !Sub "http://lb.${StackVersion}.${HostedZone}:2379"], none]
  DiscoverySrv:
    Description: Value for etcdctl --discovery-srv
    Value: !Sub ${StackVersion}.${HostedZone}
  HostedZoneId:
    Description: ID of the hosted zone
    Value: !If [MakeZone, !Ref Zone, !Ref HostedZoneId]
  Archive:
    Description: Location of the archive, for etcd-appliance archive list, or none
    Value: !If [MakeBucket, !Sub "s3://${Bucket}/${StackVersion}", !If [HasArchive, !Sub "s3://${ArchiveBucket}/${StackVersion}", none]]
  GroupName:
    Description: Name of the Auto Scaling group
    Value: !Ref Group
  SecurityGroupId:
    Description: Security group of the instances
    Value: !Ref SecurityGroup
  RoleArn:
    Description: ARN of the instance role
    Value: !GetAtt Role.Arn

# senza create etcd-cluster.yaml STACK_VERSION HostedZone=elephant.example.org DockerImage=registry/etcd-appliance:TAG
SenzaInfo:
  StackName: etcd-cluster
  Parameters:
    - HostedZone:
        Description: Name of the private hosted zone for the DNS records, without the final dot
    - DockerImage:
        Description: Docker image of etcd-appliance
    - ClientCidr:
        Description: Source range allowed to reach the client ports
        Default: 10.0.0.0/8
    - InstanceType:
        Description: Instance type
        Default: m5.large
    - EtcdVersion:
        Description: etcd version to run
        Default: "3.7"
    - Tls:
        Description: Encrypts the traffic with certificates from a KMS key that the stack creates. Set to off for plain HTTP. A cluster that was formed without TLS stays so until you run etcd-appliance secure
        Default: "on"
    - Authentication:
        Description: With Tls, a new, empty cluster starts with etcd's authentication. Set to off for a cluster with one application that cannot log in. A running or restored cluster keeps its state
        Default: "on"
    - RoleCertificates:
        Description: With Tls, let applications get certificates by their IAM role, on port 2382
        Default: "on"
    - OnQuorumLoss:
        Description: If a majority of the instances is terminated, wait for an operator, or recover from a survivor after five minutes, which can lose the last writes
        Default: wait
    - ReplaceUnhealthyAfter:
        Description: Replace an instance whose member has been unhealthy for this long, such as 15m, or off for never
        Default: 10m
    - KeepVolumesDays:
        Description: Days for which the Recycle Bin of EBS keeps the volumes of a terminated instance, from 0 to 7
        Default: "7"
    - HttpTokens:
        Description: Set to optional if the Taupage image still uses version 1 of the metadata service
        Default: required

# This component provides the subnets of the account and the Taupage image. The
# group is not a component, because those create launch configurations, which
# support neither lifecycle hooks nor required tokens for the metadata service.
SenzaComponents:
  - Configuration:
      Type: Senza::StupsAutoConfiguration

Conditions:
  # Nothing checks the arguments, so a value such as true must not turn TLS or authentication off.
  UseTls: {"Fn::Not": [{"Fn::Equals": ["{{Arguments.Tls}}", "off"]}]}
  Open: {"Fn::Equals": ["{{Arguments.Authentication}}", "off"]}
  GiveCertificates: {"Fn::And": [{Condition: UseTls}, {"Fn::Equals": ["{{Arguments.RoleCertificates}}", "on"]}]}
  Recover: {"Fn::Equals": ["{{Arguments.OnQuorumLoss}}", recover]}
  ReplaceUnhealthy: {"Fn::Not": [{"Fn::Equals": ["{{Arguments.ReplaceUnhealthyAfter}}", "off"]}]}
  KeepVolumes: {"Fn::Not": [{"Fn::Equals": ["{{Arguments.KeepVolumesDays}}", "0"]}]}

Resources:
  # The volumes of a terminated instance can have writes that the archive lacks.
  VolumeRule:
    Type: AWS::Rbin::Rule
    Condition: KeepVolumes
    Properties:
      Description: Volumes of the etcd cluster {{SenzaInfo.StackVersion}}
      ResourceType: EBS_VOLUME
      ResourceTags: [{ResourceTagKey: "etcd-appliance:keep", ResourceTagValue: "{{SenzaInfo.StackVersion}}"}]
      RetentionPeriod: {RetentionPeriodUnit: DAYS, RetentionPeriodValue: "{{Arguments.KeepVolumesDays}}"}
      Tags: [{Key: "etcd-appliance:keep", Value: "{{SenzaInfo.StackVersion}}"}]

  SecurityGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: etcd cluster {{SenzaInfo.StackVersion}}
      VpcId: "{{AccountInfo.VpcID}}"
      SecurityGroupIngress:
        - IpProtocol: tcp
          FromPort: 2379
          ToPort: 2379
          CidrIp: "{{Arguments.ClientCidr}}"
          Description: clients
  Applications:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: GiveCertificates
    Properties:
      GroupId: {"Fn::GetAtt": [SecurityGroup, GroupId]}
      IpProtocol: tcp
      FromPort: 2382
      ToPort: 2382
      CidrIp: "{{Arguments.ClientCidr}}"
      Description: certificates
  HttpClients:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: UseTls
    Properties:
      GroupId: {"Fn::GetAtt": [SecurityGroup, GroupId]}
      IpProtocol: tcp
      FromPort: 2383
      ToPort: 2383
      CidrIp: "{{Arguments.ClientCidr}}"
      Description: HTTP clients
  HttpAmongMembers:
    Type: AWS::EC2::SecurityGroupIngress
    Properties:
      GroupId: {"Fn::GetAtt": [SecurityGroup, GroupId]}
      SourceSecurityGroupId: {"Fn::GetAtt": [SecurityGroup, GroupId]}
      IpProtocol: tcp
      FromPort: 2383
      ToPort: 2383
      Description: members
  AmongMembers:
    Type: AWS::EC2::SecurityGroupIngress
    Properties:
      GroupId: {"Fn::GetAtt": [SecurityGroup, GroupId]}
      SourceSecurityGroupId: {"Fn::GetAtt": [SecurityGroup, GroupId]}
      IpProtocol: tcp
      FromPort: 2379
      ToPort: 2381
      Description: members

  # The archive is retained when the stack is deleted.
  Bucket:
    Type: AWS::S3::Bucket
    DeletionPolicy: RetainExceptOnCreate
    UpdateReplacePolicy: Retain
    Properties:
      <% Bucket %>
  BucketPolicy:
    Type: AWS::S3::BucketPolicy
    DeletionPolicy: RetainExceptOnCreate
    UpdateReplacePolicy: Retain
    Properties:
      Bucket: {Ref: Bucket}
      PolicyDocument:
        <% BucketPolicy %>

  EtcdRole:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: {"Fn::Sub": "ec2.${AWS::URLSuffix}"}}
            Action: sts:AssumeRole
      # The role has one policy, because CloudFormation deletes a policy that is a
      # resource of its own while instances still archive their last changes.
      Policies:
        - PolicyName: etcd-appliance
          PolicyDocument:
            <% Policy %>
  InstanceProfile:
    Type: AWS::IAM::InstanceProfile
    Properties:
      Roles: [{Ref: EtcdRole}]

  # Without this key the members cannot renew their certificates, so it is
  # retained too. That includes a stack that is rolled back, because a cluster may
  # already use the key (etcd-appliance secure).
  Authority:
    Type: AWS::KMS::Key
    Condition: UseTls
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      Description: Certificate authority of the etcd cluster {{SenzaInfo.StackVersion}}
      KeySpec: RSA_3072
      KeyUsage: SIGN_VERIFY
      Tags: [{Key: "etcd-appliance:cluster", Value: "{{SenzaInfo.StackVersion}}"}] # for the operator's policy
      KeyPolicy:
        <% KeyPolicy %>
  AuthorityAlias:
    Type: AWS::KMS::Alias
    Condition: UseTls
    Properties:
      AliasName: alias/etcd-{{SenzaInfo.StackVersion}}
      TargetKeyId: {Ref: Authority}

  LaunchTemplate:
    Type: AWS::EC2::LaunchTemplate
    Properties:
      LaunchTemplateData:
        ImageId: {"Fn::FindInMap": [Images, {Ref: "AWS::Region"}, LatestTaupageImage]}
        InstanceType: "{{Arguments.InstanceType}}"
        IamInstanceProfile: {Arn: {"Fn::GetAtt": [InstanceProfile, Arn]}}
        SecurityGroupIds: [{"Fn::GetAtt": [SecurityGroup, GroupId]}]
        MetadataOptions:
          HttpEndpoint: enabled
          HttpTokens: "{{Arguments.HttpTokens}}"
          HttpPutResponseHopLimit: 1
        BlockDeviceMappings:
          - DeviceName: /dev/xvdf
            Ebs: {VolumeType: gp3, VolumeSize: 20, Encrypted: true, DeleteOnTermination: true}
        TagSpecifications:
          - ResourceType: volume
            Tags: [{Key: "etcd-appliance:keep", Value: "{{SenzaInfo.StackVersion}}"}]
        UserData:
          Fn::Base64:
            Fn::Sub:
            - |
              #taupage-ami-config
              application_id: etcd-cluster
              application_version: "{{SenzaInfo.StackVersion}}"
              runtime: Docker
              source: "{{Arguments.DockerImage}}"
              # Members use the address of their instance.
              networking: host
              mounts:
                /var/lib/etcd-appliance:
                  partition: /dev/xvdf
                  filesystem: ext4
              environment:
                HOSTED_ZONE: "{{Arguments.HostedZone}}"
                ETCDVERSION: "{{Arguments.EtcdVersion}}"
                ETCD_APPLIANCE_CLUSTER_NAME: "{{SenzaInfo.StackVersion}}"
                ETCD_APPLIANCE_ARCHIVE: s3://${Bucket}/{{SenzaInfo.StackVersion}}
                ETCD_APPLIANCE_DNS_TTL: 10s
                ETCD_APPLIANCE_STATUS_ADDRESS: "<% StatusAddress %>"
                ETCD_APPLIANCE_REPLACE_UNHEALTHY_AFTER: "{{Arguments.ReplaceUnhealthyAfter}}"
                ETCD_APPLIANCE_AUTHORITY_KEY: "${AuthorityKey}"
                ETCD_APPLIANCE_CERTIFICATE_PORT: "${CertificatePort}"${Access}${Recovery}
            - AuthorityKey: {"Fn::If": [UseTls, {Ref: AuthorityAlias}, ""]}
              CertificatePort: {"Fn::If": [GiveCertificates, "2382", ""]}
              # The defaults add no line, because other user data replaces every instance.
              Access: {"Fn::If": [Open, "\n  ETCD_APPLIANCE_AUTHENTICATION: \"false\"", ""]}
              Recovery: {"Fn::If": [Recover, "\n  ETCD_APPLIANCE_ON_QUORUM_LOSS: recover", ""]}

  AppServer:
    Type: AWS::AutoScaling::AutoScalingGroup
    DependsOn: [AmongMembers, HttpAmongMembers] # until the last instance has left
    Metadata:
      # CloudFormation supports AutoScalingInstanceRefresh since July 2026, but
      # cfn-lint 1.51 does not.
      cfn-lint: {config: {ignore_checks: [E3016]}}
      # The rule must exist from the first instance to the last. DependsOn cannot name
      # a resource whose condition is false.
      VolumeRule: {"Fn::If": [KeepVolumes, {Ref: VolumeRule}, none]}
    # Every change of the launch template replaces the instances one by one: the
    # new instance joins before the old one leaves.
    UpdatePolicy:
      AutoScalingInstanceRefresh:
        Strategy: Rolling
        Preferences:
          MinHealthyPercentage: 100
          MaxHealthyPercentage: 100
          InstanceWarmup: 0
    Properties:
      AutoScalingGroupName: etcd-cluster-{{SenzaInfo.StackVersion}}
      LaunchTemplate:
        LaunchTemplateId: {Ref: LaunchTemplate}
        Version: {"Fn::GetAtt": [LaunchTemplate, LatestVersionNumber]}
      VPCZoneIdentifier: {"Fn::FindInMap": [ServerSubnets, {Ref: "AWS::Region"}, Subnets]}
      MinSize: 3
      MaxSize: 6 # unhealthy instances may stay until all are replaced
      DesiredCapacity: 3
      HealthCheckType: EC2
      HealthCheckGracePeriod: 0
      # A canceled refresh leaves a surplus. By default the group would terminate an
      # old member, and keep the instance that has the wrong settings.
      TerminationPolicies: [NewestInstance]
      # Launch before terminating, for every kind of replacement.
      InstanceMaintenancePolicy: {MinHealthyPercentage: 100, MaxHealthyPercentage: 134}
      # The daemon completes the launching hook when its member is a healthy
      # voter, and the terminating hook when the member has left the cluster.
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
        - {Key: Name, Value: "etcd-cluster-{{SenzaInfo.StackVersion}}", PropagateAtLaunch: true}
        - {Key: "etcd-appliance:archive", Value: {"Fn::Sub": "s3://${Bucket}/{{SenzaInfo.StackVersion}}"}, PropagateAtLaunch: false}
        - {Key: StackName, Value: etcd-cluster, PropagateAtLaunch: true}
        - {Key: StackVersion, Value: "{{SenzaInfo.StackVersion}}", PropagateAtLaunch: true}

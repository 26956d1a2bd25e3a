# The permissions that each resource type's schema lists under "handlers". CloudFormation makes these
# calls with the caller's credentials. cfn-lint's copies of the schemas have no handlers.
#
# Source: internal/aws/cfn/schemas of AWS's github.com/aws-cloudformation/rain v1.24.4, released on
# 2026-04-23 and read on 2027-01-04. Its copies are older than that release. To compare with today's:
#   aws cloudformation describe-type --type RESOURCE --type-name AWS::KMS::Key --query Schema --output text
AWS::AutoScaling::AutoScalingGroup:
  create: autoscaling:CreateAutoScalingGroup autoscaling:CreateOrUpdateTags autoscaling:Describe*
    autoscaling:EnableMetricsCollection autoscaling:PutNotificationConfiguration autoscaling:UpdateAutoScalingGroup
    cloudwatch:PutMetricAlarm ec2:Describe* ec2:Get* ec2:RunInstances elasticloadbalancing:Describe* iam:CreateServiceLinkedRole
    iam:PassRole managed-fleets:CreateAutoScalingGroup managed-fleets:Get* managed-fleets:UpdateAutoScalingGroup ssm:Get*
    vpc-lattice:DeregisterTargets vpc-lattice:GetTargetGroup vpc-lattice:ListTargets vpc-lattice:RegisterTargets
  read: autoscaling:Describe* managed-fleets:Get*
  update: autoscaling:AttachLoadBalancerTargetGroups autoscaling:AttachLoadBalancers autoscaling:AttachTrafficSources
    autoscaling:CreateOrUpdateTags autoscaling:DeleteLifecycleHook autoscaling:DeleteNotificationConfiguration
    autoscaling:DeleteTags autoscaling:Describe* autoscaling:DetachLoadBalancerTargetGroups autoscaling:DetachLoadBalancers
    autoscaling:DetachTrafficSources autoscaling:DisableMetricsCollection autoscaling:EnableMetricsCollection
    autoscaling:PutLifecycleHook autoscaling:PutNotificationConfiguration autoscaling:UpdateAutoScalingGroup
    cloudwatch:PutMetricAlarm ec2:Describe* ec2:Get* ec2:RunInstances elasticloadbalancing:Describe* iam:CreateServiceLinkedRole
    iam:PassRole managed-fleets:DeregisterAutoScalingGroup managed-fleets:Get* managed-fleets:RegisterAutoScalingGroup
    managed-fleets:UpdateAutoScalingGroup ssm:Get* vpc-lattice:DeregisterTargets vpc-lattice:GetTargetGroup
    vpc-lattice:ListTargets vpc-lattice:RegisterTargets
  delete: autoscaling:DeleteAutoScalingGroup autoscaling:Describe* autoscaling:UpdateAutoScalingGroup
    managed-fleets:DeleteAutoScalingGroup managed-fleets:Get*
AWS::CloudWatch::Alarm:
  create: cloudwatch:DescribeAlarms cloudwatch:PutMetricAlarm cloudwatch:TagResource
  read: cloudwatch:DescribeAlarms cloudwatch:ListTagsForResource
  update: cloudwatch:DescribeAlarms cloudwatch:PutMetricAlarm cloudwatch:TagResource cloudwatch:UntagResource
  delete: cloudwatch:DeleteAlarms cloudwatch:DescribeAlarms
AWS::CloudWatch::Dashboard:
  create: cloudwatch:GetDashboard cloudwatch:PutDashboard
  read: cloudwatch:GetDashboard
  update: cloudwatch:PutDashboard
  delete: cloudwatch:DeleteDashboards cloudwatch:GetDashboard
AWS::EC2::LaunchTemplate:
  create: ec2:CreateLaunchTemplate ec2:CreateTags
  read: ec2:DescribeLaunchTemplates
  update: ec2:CreateLaunchTemplateVersion
  delete: ec2:DeleteLaunchTemplate ec2:DeleteTags ec2:DescribeLaunchTemplates
AWS::EC2::SecurityGroup:
  create: ec2:AuthorizeSecurityGroupEgress ec2:AuthorizeSecurityGroupIngress ec2:CreateSecurityGroup ec2:CreateTags
    ec2:DescribeSecurityGroups ec2:RevokeSecurityGroupEgress
  read: ec2:DescribeSecurityGroups
  update: ec2:AuthorizeSecurityGroupEgress ec2:AuthorizeSecurityGroupIngress ec2:CreateTags ec2:DeleteTags
    ec2:DescribeSecurityGroups ec2:RevokeSecurityGroupEgress ec2:RevokeSecurityGroupIngress
  delete: ec2:DeleteSecurityGroup ec2:DescribeInstances ec2:DescribeSecurityGroups
AWS::EC2::SecurityGroupIngress:
  create: ec2:AuthorizeSecurityGroupIngress ec2:DescribeSecurityGroupRules
  read: ec2:DescribeSecurityGroupRules ec2:DescribeSecurityGroups
  update: ec2:UpdateSecurityGroupRuleDescriptionsIngress
  delete: ec2:DescribeSecurityGroupRules ec2:RevokeSecurityGroupIngress
AWS::ElasticLoadBalancingV2::Listener:
  create: cognito-idp:DescribeUserPoolClient elasticloadbalancing:CreateListener elasticloadbalancing:DescribeListeners
    elasticloadbalancing:ModifyListenerAttributes
  read: elasticloadbalancing:DescribeListenerAttributes elasticloadbalancing:DescribeListeners
  update: cognito-idp:DescribeUserPoolClient elasticloadbalancing:DescribeListeners elasticloadbalancing:ModifyListener
    elasticloadbalancing:ModifyListenerAttributes
  delete: elasticloadbalancing:DeleteListener elasticloadbalancing:DescribeListeners
AWS::ElasticLoadBalancingV2::LoadBalancer:
  create: ec2:DescribeIpamPools elasticloadbalancing:AddTags elasticloadbalancing:CreateLoadBalancer
    elasticloadbalancing:DescribeLoadBalancers elasticloadbalancing:ModifyLoadBalancerAttributes
  read: elasticloadbalancing:DescribeCapacityReservation elasticloadbalancing:DescribeLoadBalancerAttributes
    elasticloadbalancing:DescribeLoadBalancers elasticloadbalancing:DescribeTags
  update: elasticloadbalancing:AddTags elasticloadbalancing:ModifyCapacityReservation elasticloadbalancing:ModifyIpPools
    elasticloadbalancing:ModifyLoadBalancerAttributes elasticloadbalancing:RemoveTags elasticloadbalancing:SetIpAddressType
    elasticloadbalancing:SetSecurityGroups elasticloadbalancing:SetSubnets
  delete: elasticloadbalancing:DeleteLoadBalancer elasticloadbalancing:DescribeLoadBalancers
AWS::ElasticLoadBalancingV2::TargetGroup:
  create: elasticloadbalancing:AddTags elasticloadbalancing:CreateTargetGroup elasticloadbalancing:DescribeTargetGroups
    elasticloadbalancing:DescribeTargetHealth elasticloadbalancing:ModifyTargetGroupAttributes
    elasticloadbalancing:RegisterTargets
  read: elasticloadbalancing:DescribeTags elasticloadbalancing:DescribeTargetGroupAttributes
    elasticloadbalancing:DescribeTargetGroups elasticloadbalancing:DescribeTargetHealth
  update: elasticloadbalancing:AddTags elasticloadbalancing:DeregisterTargets elasticloadbalancing:DescribeTargetGroups
    elasticloadbalancing:DescribeTargetHealth elasticloadbalancing:ModifyTargetGroup
    elasticloadbalancing:ModifyTargetGroupAttributes elasticloadbalancing:RegisterTargets elasticloadbalancing:RemoveTags
  delete: elasticloadbalancing:DeleteTargetGroup elasticloadbalancing:DescribeTargetGroups
AWS::IAM::InstanceProfile:
  create: iam:AddRoleToInstanceProfile iam:CreateInstanceProfile iam:GetInstanceProfile iam:PassRole
  read: iam:GetInstanceProfile
  update: iam:AddRoleToInstanceProfile iam:GetInstanceProfile iam:PassRole iam:RemoveRoleFromInstanceProfile
  delete: iam:DeleteInstanceProfile iam:GetInstanceProfile iam:RemoveRoleFromInstanceProfile
AWS::IAM::Role:
  create: iam:AttachRolePolicy iam:CreateRole iam:GetRole iam:GetRolePolicy iam:PutRolePolicy iam:TagRole iam:UntagRole
  read: iam:GetRole iam:GetRolePolicy iam:ListAttachedRolePolicies iam:ListRolePolicies
  update: iam:AttachRolePolicy iam:DeleteRolePermissionsBoundary iam:DeleteRolePolicy iam:DetachRolePolicy
    iam:PutRolePermissionsBoundary iam:PutRolePolicy iam:TagRole iam:UntagRole iam:UpdateAssumeRolePolicy iam:UpdateRole
    iam:UpdateRoleDescription
  delete: iam:DeleteRole iam:DeleteRolePolicy iam:DetachRolePolicy iam:GetRole iam:ListAttachedRolePolicies iam:ListRolePolicies
    iam:TagRole iam:UntagRole
AWS::IAM::RolePolicy:
  create: iam:GetRolePolicy iam:PutRolePolicy
  read: iam:GetRolePolicy
  update: iam:GetRolePolicy iam:PutRolePolicy
  delete: iam:DeleteRolePolicy iam:GetRolePolicy
AWS::KMS::Alias:
  create: kms:CreateAlias
  read: kms:ListAliases
  update: kms:UpdateAlias
  delete: kms:DeleteAlias
AWS::KMS::Key:
  create: kms:CreateKey kms:DisableKey kms:EnableKeyRotation kms:PutKeyPolicy kms:TagResource
  read: kms:DescribeKey kms:GetKeyPolicy kms:GetKeyRotationStatus kms:ListResourceTags
  update: kms:DescribeKey kms:DisableKey kms:DisableKeyRotation kms:EnableKey kms:EnableKeyRotation kms:ListResourceTags
    kms:PutKeyPolicy kms:TagResource kms:UntagResource kms:UpdateKeyDescription
  delete: kms:DescribeKey kms:ScheduleKeyDeletion
# This one is from schemas/aws-rbin-rule.json of github.com/propulsionworks/cfn-resource-schemas, read on 2027-01-08.
AWS::Rbin::Rule:
  create: iam:PassRole rbin:CreateRule rbin:GetRule rbin:LockRule rbin:TagResource
  read: iam:PassRole rbin:GetRule rbin:ListTagsForResource
  update: iam:PassRole rbin:GetRule rbin:ListTagsForResource rbin:LockRule rbin:TagResource rbin:UnlockRule rbin:UntagResource
    rbin:UpdateRule
  delete: iam:PassRole rbin:DeleteRule rbin:GetRule
AWS::Route53::HostedZone:
  create: ec2:DescribeVpcs route53:AssociateVPCWithHostedZone route53:ChangeTagsForResource route53:CreateHostedZone
    route53:CreateQueryLoggingConfig route53:GetChange
  read: route53:GetHostedZone route53:ListQueryLoggingConfigs route53:ListTagsForResource
  update: ec2:DescribeVpcs route53:AssociateVPCWithHostedZone route53:ChangeTagsForResource route53:CreateQueryLoggingConfig
    route53:DeleteQueryLoggingConfig route53:DisassociateVPCFromHostedZone route53:GetChange route53:GetHostedZone
    route53:ListQueryLoggingConfigs route53:ListTagsForResource route53:UpdateHostedZoneComment
  delete: route53:DeleteHostedZone route53:DeleteQueryLoggingConfig route53:GetChange route53:ListQueryLoggingConfigs
# This schema has no handlers. These are the calls with which Route 53 changes a record.
AWS::Route53::RecordSet:
  create: route53:ChangeResourceRecordSets route53:GetChange route53:GetHostedZone route53:ListResourceRecordSets
  update: route53:ChangeResourceRecordSets route53:GetChange route53:GetHostedZone route53:ListResourceRecordSets
  delete: route53:ChangeResourceRecordSets route53:GetChange route53:GetHostedZone route53:ListResourceRecordSets
AWS::S3::Bucket:
  create: iam:PassRole s3:CreateBucket s3:CreateBucketMetadataTableConfiguration s3:DeleteObject s3:GetBucketAcl
    s3:GetBucketMetadataTableConfiguration s3:ListBucket s3:PutAccelerateConfiguration s3:PutAnalyticsConfiguration
    s3:PutBucketCORS s3:PutBucketLogging s3:PutBucketNotification s3:PutBucketObjectLockConfiguration
    s3:PutBucketOwnershipControls s3:PutBucketPublicAccessBlock s3:PutBucketReplication s3:PutBucketTagging s3:PutBucketVersioning
    s3:PutBucketWebsite s3:PutEncryptionConfiguration s3:PutIntelligentTieringConfiguration s3:PutInventoryConfiguration
    s3:PutLifecycleConfiguration s3:PutMetricsConfiguration s3:PutObjectAcl s3:PutObjectLockConfiguration
    s3:PutReplicationConfiguration s3tables:CreateNamespace s3tables:CreateTable s3tables:GetTable
    s3tables:GetTableMetadataLocation s3tables:PutTablePolicy s3tables:UpdateTableMetadataLocation
  read: s3:GetBucketWebsite s3:GetAccelerateConfiguration s3:GetAnalyticsConfiguration s3:GetBucketCORS s3:GetBucketLogging
    s3:GetBucketMetadataTableConfiguration s3:GetBucketNotification s3:GetBucketObjectLockConfiguration
    s3:GetBucketOwnershipControls s3:GetBucketPublicAccessBlock s3:GetBucketTagging s3:GetBucketVersioning
    s3:GetEncryptionConfiguration s3:GetIntelligentTieringConfiguration s3:GetInventoryConfiguration s3:GetLifecycleConfiguration
    s3:GetMetricsConfiguration s3:GetReplicationConfiguration s3:ListBucket
  update: iam:PassRole s3:CreateBucketMetadataTableConfiguration s3:DeleteBucketAnalyticsConfiguration s3:DeleteBucketCors
    s3:DeleteBucketEncryption s3:DeleteBucketLifecycle s3:DeleteBucketMetadataTableConfiguration
    s3:DeleteBucketMetricsConfiguration s3:DeleteBucketReplication s3:DeleteBucketWebsite s3:GetBucketMetadataTableConfiguration
    s3:ListBucket s3:PutAccelerateConfiguration s3:PutAnalyticsConfiguration s3:PutBucketAcl s3:PutBucketCORS s3:PutBucketLogging
    s3:PutBucketNotification s3:PutBucketObjectLockConfiguration s3:PutBucketOwnershipControls s3:PutBucketPublicAccessBlock
    s3:PutBucketReplication s3:PutBucketTagging s3:PutBucketVersioning s3:PutBucketWebsite s3:PutEncryptionConfiguration
    s3:PutIntelligentTieringConfiguration s3:PutInventoryConfiguration s3:PutLifecycleConfiguration s3:PutMetricsConfiguration
    s3:PutObjectLockConfiguration s3:PutReplicationConfiguration s3tables:CreateNamespace s3tables:CreateTable s3tables:GetTable
    s3tables:GetTableMetadataLocation s3tables:PutTablePolicy s3tables:UpdateTableMetadataLocation
  delete: s3:DeleteBucket s3:ListBucket
AWS::S3::BucketPolicy:
  create: s3:GetBucketPolicy s3:PutBucketPolicy
  read: s3:GetBucketPolicy
  update: s3:GetBucketPolicy s3:PutBucketPolicy
  delete: s3:DeleteBucketPolicy s3:GetBucketPolicy
AWS::SNS::Subscription:
  create: iam:GetRole iam:PassRole sns:Subscribe
  read: sns:GetSubscriptionAttributes
  update: iam:GetRole iam:PassRole sns:SetSubscriptionAttributes
  delete: sns:GetSubscriptionAttributes sns:Unsubscribe
AWS::SNS::Topic:
  create: iam:GetRole iam:PassRole sns:CreateTopic sns:GetTopicAttributes sns:PutDataProtectionPolicy sns:Subscribe
    sns:TagResource
  read: sns:GetDataProtectionPolicy sns:GetTopicAttributes sns:ListSubscriptionsByTopic sns:ListTagsForResource
  update: iam:GetRole iam:PassRole sns:GetDataProtectionPolicy sns:GetTopicAttributes sns:ListSubscriptionsByTopic
    sns:ListTagsForResource sns:PutDataProtectionPolicy sns:SetTopicAttributes sns:Subscribe sns:TagResource sns:Unsubscribe
    sns:UntagResource
  delete: sns:DeleteTopic sns:GetTopicAttributes

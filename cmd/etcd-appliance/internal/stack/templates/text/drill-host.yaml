AWSTemplateFormatVersion: "2010-09-09"
Description: A temporary instance on which to run etcd-appliance drill

Parameters:
  ClusterName:
    Type: String
    AllowedPattern: "[a-z0-9][a-z0-9-]{0,52}"
    Description: Name of the cluster. Its OperatorRole must be the role etcd-drill-NAME, which this stack creates
  Archive:
    Type: String
    AllowedPattern: "s3://[a-z0-9.-]+/[A-Za-z0-9._-]+"
    Description: The output Archive of the cluster
  Source:
    Type: String
    AllowedPattern: "(https|s3)://[A-Za-z0-9._:/@%+~=-]+"
    Description: Release archive to install
  SourceSha256:
    Type: String
    AllowedPattern: "[0-9a-f]{64}"
  SubnetId:
    Type: AWS::EC2::Subnet::Id
    Description: A subnet in the cluster's ClientCidr that reaches the AWS API
  VpcId:
    Type: AWS::EC2::VPC::Id
  ImageId:
    Type: AWS::SSM::Parameter::Value<AWS::EC2::Image::Id>
    Default: /aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64
  InstanceType:
    Type: String
    Default: t3.small

Conditions:
  SourceInS3: !Equals [!Select [0, !Split ["://", !Ref Source]], s3]

Resources:
  Role:
    Type: AWS::IAM::Role
    Properties:
      RoleName: !Sub etcd-drill-${ClusterName}
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: !Sub "ec2.${AWS::URLSuffix}"}
            Action: sts:AssumeRole
      Policies:
        - PolicyName: drill
          PolicyDocument:
            <% Policy %>
  InstanceProfile:
    Type: AWS::IAM::InstanceProfile
    Properties:
      Roles: [!Ref Role]
  SecurityGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: no inbound traffic
      VpcId: !Ref VpcId
  Host:
    Type: AWS::EC2::Instance
    Properties:
      ImageId: !Ref ImageId
      InstanceType: !Ref InstanceType
      SubnetId: !Ref SubnetId
      SecurityGroupIds: [!GetAtt SecurityGroup.GroupId]
      IamInstanceProfile: !Ref InstanceProfile
      Tags: [{Key: Name, Value: !Sub "etcd-drill-${ClusterName}"}]
      UserData:
        Fn::Base64: !Sub |
          #!/bin/bash
          set -euo pipefail
          source='${Source}'
          sha256='${SourceSha256}'
          <% Release %>
          install_archive

Outputs:
  Login:
    Value: !Sub aws ssm start-session --region ${AWS::Region} --target ${Host}

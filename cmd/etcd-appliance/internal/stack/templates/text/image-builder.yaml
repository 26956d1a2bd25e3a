AWSTemplateFormatVersion: "2010-09-09"
Description: A machine image that contains etcd-appliance, built by EC2 Image Builder

Parameters:
  Source:
    Type: String
    AllowedPattern: "[A-Za-z0-9][A-Za-z0-9._:/@%+~=-]+"
    Description: Release archive to install (https://... or s3://...), or a container image. Use the same as for the cluster
  SourceSha256:
    Type: String
    AllowedPattern: "[0-9a-f]{64}|none"
    Description: SHA-256 checksum of the archive, from SHA256SUMS. Set to none for a container image
  SourceObjectArn:
    Type: String
    Default: ""
    Description: ARN of the archive if Source is s3://...
  BaseImageId:
    Type: AWS::SSM::Parameter::Value<AWS::EC2::Image::Id>
    Default: /aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64
    Description: SSM parameter with the ID of the machine image to start from
  ImageVersion:
    Type: String
    Default: 1.0.0
    AllowedPattern: "[0-9]+\\.[0-9]+\\.[0-9]+"
    Description: Version of the image. Image Builder needs a new one for every change, also for a newer base image
  ImageParameter:
    Type: String
    Default: /etcd-appliance/image
    AllowedPattern: "/.+"
    Description: SSM parameter in which the stack stores the ID of the image. Give its name to the cluster as ImageId
  InstanceType:
    Type: String
    Default: m6i.large
    Description: Type of the instance that builds the image
  VpcId:
    Type: AWS::EC2::VPC::Id
  SubnetId:
    Type: AWS::EC2::Subnet::Id
    Description: Subnet of that instance, which must reach Systems Manager, S3 and the release

Conditions:
  ReadObject: !Not [!Equals [!Ref SourceObjectArn, ""]]

Resources:
  Role:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: !Sub "ec2.${AWS::URLSuffix}"}
            Action: sts:AssumeRole
      ManagedPolicyArns:
        - !Sub arn:${AWS::Partition}:iam::aws:policy/EC2InstanceProfileForImageBuilder
        - !Sub arn:${AWS::Partition}:iam::aws:policy/AmazonSSMManagedInstanceCore
      Policies: !If
        - ReadObject
        - - PolicyName: read-release
            PolicyDocument:
              Version: "2012-10-17"
              Statement:
                - {Effect: Allow, Action: "s3:GetObject", Resource: !Ref SourceObjectArn}
        - !Ref AWS::NoValue
  InstanceProfile:
    Type: AWS::IAM::InstanceProfile
    Properties:
      Roles: [!Ref Role]
  SecurityGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: Nothing reaches the instance that builds the image
      VpcId: !Ref VpcId

  Component:
    Type: AWS::ImageBuilder::Component
    Properties:
      Name: !Ref AWS::StackName
      Version: !Ref ImageVersion
      Platform: Linux
      Data: !Sub |
        schemaVersion: 1.0
        phases:
          - name: build
            steps:
              - name: Install
                action: ExecuteBash
                inputs:
                  commands:
                    - |
                      <% Install %>
  Recipe:
    Type: AWS::ImageBuilder::ImageRecipe
    Properties:
      Name: !Ref AWS::StackName
      Version: !Ref ImageVersion
      ParentImage: !Ref BaseImageId
      Components:
        - ComponentArn: !Ref Component
  Infrastructure:
    Type: AWS::ImageBuilder::InfrastructureConfiguration
    Properties:
      Name: !Ref AWS::StackName
      InstanceProfileName: !Ref InstanceProfile
      InstanceTypes: [!Ref InstanceType]
      SubnetId: !Ref SubnetId
      SecurityGroupIds: [!GetAtt SecurityGroup.GroupId]
      InstanceMetadataOptions: {HttpTokens: required}
  Image:
    Type: AWS::ImageBuilder::Image
    Properties:
      ImageRecipeArn: !Ref Recipe
      InfrastructureConfigurationArn: !Ref Infrastructure

  Parameter:
    Type: AWS::SSM::Parameter
    Properties:
      Name: !Ref ImageParameter
      Type: String
      Value: !GetAtt Image.ImageId

Outputs:
  ImageId:
    Description: ID of the image
    Value: !GetAtt Image.ImageId

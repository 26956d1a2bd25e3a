{DeviceName: /dev/sdf, Ebs: {VolumeType: gp3, VolumeSize: !Ref VolumeSize, DeleteOnTermination: true, Encrypted: true, KmsKeyId: !If [OwnKey, !Ref KmsKeyArn, !Ref "AWS::NoValue"]}}

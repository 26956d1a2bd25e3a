# A pod that gets and renews its etcd certificate with the IAM role of its service account.
apiVersion: v1
kind: Pod
metadata:
  name: app
spec:
  serviceAccountName: app # has the role, through EKS Pod Identity or IRSA
  securityContext:
    runAsUser: 1000 # only their owner can read the files
  volumes:
    - name: etcd
      emptyDir: {medium: Memory}
  initContainers:
    # The application starts when this has written the files.
    - name: etcd-certificate
      image: 123456789012.dkr.ecr.eu-central-1.amazonaws.com/etcd-appliance:0.1.0
      args: [cert, --user=app, --from=prod.etcd-prod.internal, --authority-key=alias/etcd-prod, --dir=/etcd]
      env: [{name: AWS_REGION, value: eu-central-1}]
      volumeMounts: [{name: etcd, mountPath: /etcd}]
    - name: etcd-renewal
      restartPolicy: Always # a sidecar
      image: 123456789012.dkr.ecr.eu-central-1.amazonaws.com/etcd-appliance:0.1.0
      args: [cert, --user=app, --from=prod.etcd-prod.internal, --authority-key=alias/etcd-prod, --dir=/etcd, --every=8h]
      env: [{name: AWS_REGION, value: eu-central-1}]
      volumeMounts: [{name: etcd, mountPath: /etcd}]
  containers:
    - name: app # reads /etcd/ca.pem, /etcd/app.pem and /etcd/app.key
      image: example.org/app
      volumeMounts: [{name: etcd, mountPath: /etcd, readOnly: true}]

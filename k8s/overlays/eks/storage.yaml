# SPDX-License-Identifier: Apache-2.0
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: millrace-disk
provisioner: ebs.csi.aws.com
parameters: {type: gp3, encrypted: "true"}
volumeBindingMode: WaitForFirstConsumer # in the zone of its pod
allowVolumeExpansion: true
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: millrace-files
provisioner: efs.csi.aws.com
mountOptions: [lookupcache=positive] # else NFS remembers that a blob was missing
parameters: # whoever mounts it is user 10001 in there, which is the user of gateways and workers
  provisioningMode: efs-ap
  fileSystemId: overlays/eks/eks.env
  directoryPerms: "700"
  uid: "10001"
  gid: "10001"

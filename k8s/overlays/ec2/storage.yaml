# SPDX-License-Identifier: Apache-2.0
# Volumes are folders on the data volumes of the servers. Each belongs to its server, and comes back with it.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: millrace-disk
provisioner: rancher.io/local-path # k3s has it
volumeBindingMode: WaitForFirstConsumer
---
# Blobs: a folder of the first server, which the two gateways mount, and nobody else.
apiVersion: v1
kind: PersistentVolume
metadata:
  name: millrace-blobs
spec:
  capacity: {storage: 64Gi}
  accessModes: [ReadWriteMany]
  persistentVolumeReclaimPolicy: Retain
  storageClassName: ""
  mountOptions: [nfsvers=4.2, hard, noatime, lookupcache=positive] # else NFS remembers that a blob was missing
  nfs: {server: overlays/ec2/ec2.env, path: /var/lib/rancher/millrace/blobs}

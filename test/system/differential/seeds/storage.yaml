# Valid objects of the groups storage.k8s.io and resource.k8s.io.
shared:
  - &devices {devices: {requests: [{name: a, exactly: {deviceClassName: a}}]}}
seeds:
  - {apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: a.test/b}
  - {apiVersion: storage.k8s.io/v1, kind: CSIDriver, spec: {}}
  - {apiVersion: storage.k8s.io/v1, kind: CSINode, spec: {drivers: [{name: a, nodeID: a}]}}
  - {apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, storageClassName: a}
  - {apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, spec: {attacher: a, nodeName: a, source: {persistentVolumeName: a}}}
  - {apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, driverName: a, parameters: {a: b}}
  - {apiVersion: resource.k8s.io/v1, kind: DeviceClass, spec: {}}
  - {apiVersion: resource.k8s.io/v1, kind: ResourceClaim, spec: *devices}
  - {apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, spec: {spec: *devices}}
  - apiVersion: resource.k8s.io/v1
    kind: ResourceSlice
    spec: {driver: a.test, nodeName: a, pool: {name: a, resourceSliceCount: 1}, devices: [{name: a}]}

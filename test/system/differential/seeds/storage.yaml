# Valid objects of the groups storage.k8s.io and resource.k8s.io.
shared:
  - &devices {devices: {requests: [{name: a, exactly: {deviceClassName: a}}]}}
seeds:
  - {apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: a.test/b}
  - {apiVersion: storage.k8s.io/v1, kind: CSIDriver, spec: {}}
  - {apiVersion: storage.k8s.io/v1, kind: CSINode, spec: {drivers: [{name: a, nodeID: a, topologyKeys: [a]}]}}
  - {apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, storageClassName: a}
  - {apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, spec: {attacher: a, nodeName: a, source: {persistentVolumeName: a}}}
  - apiVersion: storage.k8s.io/v1
    kind: VolumeAttachment
    spec: {attacher: a, nodeName: a, source: {inlineVolumeSpec: {accessModes: [ReadWriteOnce], csi: {driver: a, volumeHandle: a}}}}
  - {apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, driverName: a, parameters: {a: b}}
  - {apiVersion: resource.k8s.io/v1, kind: DeviceClass, spec: {}}
  - {apiVersion: resource.k8s.io/v1, kind: ResourceClaim, spec: *devices}
  - apiVersion: resource.k8s.io/v1
    kind: ResourceClaim
    spec:
      devices:
        requests: [{name: a, firstAvailable: [{name: b, deviceClassName: a}]}]
        constraints: [{requests: [a/b], matchAttribute: a.test/b}]
        config: [{requests: [a], opaque: {driver: a, parameters: {a: b}}}]
    status:
      allocation:
        devices:
          results: [{request: a/b, driver: a, pool: a, device: a}]
          config: [{source: FromClaim, opaque: {driver: a, parameters: {a: b}}}]
      reservedFor: [{resource: pods, name: a, uid: a}]
      devices:
        - driver: a
          pool: a
          device: a
          conditions: [{type: A, status: "True", reason: A, lastTransitionTime: "2020-01-01T00:00:00Z"}]
          networkData: {ips: [10.0.0.7/24]}
  - {apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, spec: {spec: *devices}}
  - apiVersion: resource.k8s.io/v1
    kind: ResourceSlice
    spec: {driver: a.test, nodeName: a, pool: {name: a, resourceSliceCount: 1}, devices: [{name: a}]}
  - apiVersion: resource.k8s.io/v1
    kind: ResourceSlice
    spec:
      driver: a.test
      perDeviceNodeSelection: true
      pool: {name: a, resourceSliceCount: 1}
      devices:
        - name: a
          allNodes: true
          allowMultipleAllocations: true
          attributes: {a: {version: 1.0.0}}
          capacity: {b: {value: "8", requestPolicy: {default: "2", validRange: {min: "2", max: "6", step: "2"}}}}
          bindingConditions: [a]
          bindingFailureConditions: [b]
  - apiVersion: resource.k8s.io/v1
    kind: ResourceSlice
    spec: {driver: a.test, allNodes: true, pool: {name: a, resourceSliceCount: 1}, sharedCounters: [{name: a, counters: {a: {value: "1"}}}]}

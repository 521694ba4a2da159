# What this test needs beyond growth/objects.yaml. <name> is the name of the trial's object, and <node> a node without a machine.
# "web" names a pod, a Service, a ConfigMap and a Secret of the tenant.
shared:
  # The container writes into each volume, so that the judge sees where that is.
  - &container
    name: main
    image: <tools>
    imagePullPolicy: Never
    command: [sh, -c, "touch /v/written /config/v/written; exec sleep 100000"]
    volumeMounts: [{name: config, mountPath: /config}, {name: v, mountPath: /v}]
  - &pod
    terminationGracePeriodSeconds: 0
    automountServiceAccountToken: false
    restartPolicy: Never
    containers: [*container]
    volumes: [{name: v, emptyDir: {}}, {name: config, configMap: {name: web}}]
  - &claim {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
  - &counters {a: {value: "1"}}

# These replace the growth test's objects of their kinds. The API decides which kinds the tenant may create.
tenant:
  - {apiVersion: v1, kind: Pod, metadata: {labels: {app: web}}, spec: *pod}
  - {apiVersion: v1, kind: PersistentVolumeClaim, spec: *claim}
  - {apiVersion: v1, kind: ConfigMap, data: {a: b}}
  - {apiVersion: v1, kind: Secret, stringData: {a: b}}

# What a node creates.
node:
  - apiVersion: v1
    kind: Node
    metadata:
      labels: {kubernetes.io/hostname: <name>}
      annotations: {mk.io/vtep-mac: <mac>, mk.io/local-path-folder: /storage}
    status: {addresses: [{type: InternalIP, address: <address>}], nodeInfo: {kubeletVersion: <version>}}
  - apiVersion: v1
    kind: Pod
    metadata: {labels: {app: web}, annotations: {kubernetes.io/config.mirror: a}}
    spec: {nodeName: <node>, containers: [{name: main, image: <tools>}]}
  - {apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {namespace: kube-node-lease}}
  - {apiVersion: storage.k8s.io/v1, kind: CSINode, spec: {drivers: [{name: a.test, nodeID: a}]}}
  - apiVersion: resource.k8s.io/v1
    kind: ResourceSlice
    spec: {nodeName: <node>, driver: a.test, pool: {name: <name>, generation: 1, resourceSliceCount: 1}}

# What a node changes in the objects of a pod that is bound to it.
node_patches:
  - {apiVersion: v1, kind: Pod, status: {phase: Running, podIP: 10.42.1.9, conditions: [{type: Ready, status: "True"}]}}
  - {apiVersion: v1, kind: PersistentVolumeClaim, status: {}}
  - {apiVersion: v1, kind: PersistentVolume, metadata: {}}

# By reason, the fields that get no values, with all below them.
left_out:
  the server writes them:
    [ObjectMeta.managedFields, ObjectMeta.resourceVersion, ObjectMeta.creationTimestamp, ObjectMeta.deletionTimestamp]
  neither role may use its subresource: [PodSpec.ephemeralContainers]
  Pod Security forbids it: [Volume.hostPath]
  they need a driver for devices or block volumes:
    [Container.volumeDevices, ResourceRequirements.claims, PodStatus.resourceClaimStatuses, PodStatus.extendedResourceClaimStatus,
     ContainerStatus.allocatedResourcesStatus, DeviceCapacity.requestPolicy]
  mk does not mount such a volume:
    [Volume.awsElasticBlockStore, Volume.azureDisk, Volume.azureFile, Volume.cephfs, Volume.cinder, Volume.fc, Volume.flexVolume,
     Volume.flocker, Volume.gcePersistentDisk, Volume.gitRepo, Volume.glusterfs, Volume.iscsi, Volume.photonPersistentDisk,
     Volume.portworxVolume, Volume.quobyte, Volume.rbd, Volume.scaleIO, Volume.storageos, Volume.vsphereVolume]

# An entry of these lists is added to those that the object has.
appended: [Container.volumeMounts]

# As in growth/objects.yaml.
needs:
  JobSpec.selector: {spec: {manualSelector: true, selector: {matchLabels: {app: job}}, template: {metadata: {labels: {app: job}}}}}
  Container.restartPolicyRules: {spec: {containers: [{<<: *container, restartPolicy: Never}]}}
  PodStatus.hostIPs: {status: {hostIP: 10.99.0.99}}
values:
  VolumeMount: {name: v, mountPath: /config/v}
  KeyToPath: {key: a, path: a}
  Probe: {periodSeconds: 2}
  ExecAction: {command: ["true"]}
  TCPSocketAction: {port: 80}
  GRPCAction: {port: 80}
  EnvVar: {name: A}
  ContainerResizePolicy: {resourceName: cpu, restartPolicy: NotRequired}
  ContainerRestartRule: {action: Restart, exitCodes: {operator: In, values: [42]}}
  IngressServiceBackend: {name: web, port: {name: http}}
  PodFailurePolicyOnExitCodesRequirement: {operator: In, values: [42]}
  DeviceSubRequest: {name: a, deviceClassName: a}
  CounterSet: {name: a, counters: *counters}
  DeviceCounterConsumption: {counterSet: a, counters: *counters}
  HostIP: {ip: 10.99.0.99}
  ConfigMapEnvSource: {name: web}
  SecretEnvSource: {name: web}
  ConfigMapKeySelector: {name: web, key: a}
  SecretKeySelector: {name: web, key: a}
  ObjectFieldSelector: {fieldPath: metadata.name}
  ResourceFieldSelector: {containerName: main, resource: limits.cpu}
  FileKeySelector: {volumeName: v, path: a, key: a, optional: true}
  Sysctl: {name: net.ipv4.ip_local_reserved_ports, value: "2000"}
  SeccompProfile: {type: Localhost, localhostProfile: a}
  AppArmorProfile: {type: Localhost, localhostProfile: a}
  PodOS: {name: linux}
  ImageVolumeSource: {reference: <tools>, pullPolicy: Never}
  PersistentVolumeClaimVolumeSource: {claimName: a}
  PersistentVolumeClaimTemplate: {spec: *claim}
  ServiceAccountTokenProjection: {path: a}
  ClusterTrustBundleProjection: {signerName: kubernetes.io/kube-apiserver-serving, labelSelector: {}, path: a}
  NFSVolumeSource: {server: 10.99.0.1, path: /a}
  ContainerStatus: {name: main, image: a, imageID: a, ready: true, restartCount: 0}
  TypedLocalObjectReference: {apiGroup: a.test, kind: A, name: a}
  TypedObjectReference: {apiGroup: a.test, kind: A, name: a}

# By type, a field that a valid value has, and loses when the way leads through another one.
alternatives:
  Volume: [emptyDir]
  VolumeProjection: [configMap]
  EnvFromSource: [configMapRef]
  DownwardAPIVolumeFile: [fieldRef]
  NetworkPolicyPeer: [ipBlock]
  IngressBackend: [service]
  PodFailurePolicyRule: [onPodConditions]
  DeviceRequest: [exactly]

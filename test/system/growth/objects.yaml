# What the growth test builds its objects from. In a text, {i} is the entry's index, and {ip} an address that belongs to it.
# "{n}" is a number from 1 on.

# The objects whose fields grow. A field grows in the first one that has it, and the seeds of the differential test follow.
# They refer to the pod, the Service, the ConfigMap and the Secret that are all named "web" (cluster.py).
shared:
  - &container {name: main, image: <tools>, imagePullPolicy: Never}
  - &pod {terminationGracePeriodSeconds: 0, containers: [*container], volumes: [{name: v, emptyDir: {}}]}
  - &template {metadata: {labels: {app: grown}}, spec: *pod}
  - &set {selector: {matchLabels: {app: grown}}, template: *template}
  - &backend {service: {name: web, port: {number: 80}}}
  - &selector {matchLabels: {app: web}}
  - &term {topologyKey: "k{i}", labelSelector: *selector}
  - &rule {apiGroups: [a.test], apiVersions: [v1], operations: [CREATE], resources: ["r{i}"]}
  - &webhook {name: "w{i}.a.test", sideEffects: None, admissionReviewVersions: [v1], clientConfig: {service: {name: a, namespace: a}}}
  - &claim {accessModes: [ReadWriteOnce], storageClassName: none, resources: {requests: {storage: 1Mi}}}
  - &condition {type: "a.test/c{i}", status: "True", reason: A, lastTransitionTime: "2020-01-01T00:00:00Z"}
  - &policyRule {apiGroups: [""], resources: ["r{i}"], verbs: [get]}
objects:
  - {apiVersion: v1, kind: Pod, spec: *pod}
  - apiVersion: v1
    kind: Service
    spec: {selector: {app: web}, sessionAffinity: ClientIP, ports: [{name: http, port: 80}]}
  - {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, spec: {podSelector: *selector, policyTypes: [Ingress, Egress]}}
  - apiVersion: networking.k8s.io/v1
    kind: Ingress
    spec: {rules: [{host: grown.test, http: {paths: [{path: /, pathType: Prefix, backend: *backend}]}}]}
  - {apiVersion: apps/v1, kind: StatefulSet, spec: *set}
  - {apiVersion: apps/v1, kind: Deployment, spec: *set}
  - {apiVersion: batch/v1, kind: Job, spec: {template: {spec: {<<: *pod, restartPolicy: Never}}}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {labels: {kubernetes.io/service-name: web}}
    addressType: IPv4
    endpoints: [{addresses: [10.42.200.1]}]
    ports: [{name: http, port: 80}]
  - {apiVersion: v1, kind: PersistentVolumeClaim, spec: *claim}
  - {apiVersion: v1, kind: Node}
  - {apiVersion: v1, kind: PersistentVolume, spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, csi: {driver: a.test, volumeHandle: a}}}
  - {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole}

# What the object needs, as a merge patch, if one of these fields grows or is on the way to the one that grows.
needs:
  ServiceSpec.loadBalancerSourceRanges: &balancer
    spec: {type: LoadBalancer, loadBalancerClass: a.test/b, allocateLoadBalancerNodePorts: false}
  LoadBalancerStatus.ingress: *balancer
  JobSpec.successPolicy: {spec: {completionMode: Indexed, completions: 1}}
  JobSpec.selector: {spec: {manualSelector: true, selector: {matchLabels: {app: grown}}}}

# These have no case of their own, and what is below them grows elsewhere or not at all. The keys are the reasons.
left_out:
  Kubernetes allows only a few entries:
    [PodStatus.hostIPs, PodStatus.podIPs, ServiceSpec.clusterIPs, ServiceSpec.ipFamilies, NodeSpec.podCIDRs, ServiceCIDRSpec.cidrs,
     PersistentVolumeSpec.capacity, PodSpec.resources, Container.resizePolicy, Container.restartPolicyRules,
     PodFailurePolicyRule.onExitCodes, ResourceClaim.status, DeviceRequest.firstAvailable, Device.bindingConditions,
     Device.bindingFailureConditions, Device.consumesCounters, ResourceSliceSpec.sharedCounters, DeviceCapacity.requestPolicy,
     DeviceClaimConfiguration.requests, DeviceConstraint.requests]
  an ephemeral container cannot have them:
    [EphemeralContainer.ports, EphemeralContainer.resizePolicy, EphemeralContainer.restartPolicyRules, EphemeralContainer.resources,
     EphemeralContainer.volumeDevices]
  they need a driver or a RuntimeClass:
    [PodSpec.overhead, Container.volumeDevices, ResourceRequirements.claims, PodStatus.resourceClaimStatuses,
     PodStatus.extendedResourceClaimStatus, ContainerStatus.allocatedResourcesStatus]
  mk does not mount such a volume:
    [Volume.fc, PersistentVolumeSpec.fc, PersistentVolumeSpec.cephfs, PersistentVolumeSpec.flexVolume, PersistentVolumeSpec.iscsi,
     PersistentVolumeSpec.rbd]
  a CustomResourceDefinition cannot have them beside the others:
    [JSONSchemaProps.definitions, JSONSchemaProps.dependencies, JSONSchemaProps.patternProperties,
     JSONSchemaProps.x-kubernetes-list-map-keys, CustomResourceDefinitionVersion.selectableFields, CustomResourceDefinitionSpec.conversion]
  the server writes them: [ObjectMeta.managedFields, CustomResourceDefinition.status]

# By type: a valid value. By TYPE.FIELD: an entry of that list, or the key and the value of an entry of that map.
# Other texts are "k{i}", and other types are empty.
values:
  Condition: *condition
  OwnerReference: {apiVersion: v1, kind: ConfigMap, name: "k{i}", uid: "u{i}"}
  ObjectMeta.finalizers: "a.test/k{i}"
  LabelSelectorRequirement: {key: "k{i}", operator: NotIn, values: [a]}

  Container: {<<: *container, name: "c{i}"}
  PodSpec.initContainers: {<<: *container, name: "i{i}", command: ["true"]}
  EphemeralContainer: {<<: *container, name: "e{i}"}
  Container.command: "true"
  Container.args: "true"
  EnvVar: {name: "V{i}", value: "$(V0)"}
  EnvFromSource: {prefix: "p{i}", configMapRef: {name: web}}
  ContainerPort: {name: "p{i}", containerPort: "{n}"}
  VolumeMount: {name: v, mountPath: "/m/{i}"}
  ResourceRequirements.limits: ["a.test/r{i}", "1"]
  ResourceRequirements.requests: ["kubernetes.io/r{i}", "1"]
  Capabilities.add: CHOWN
  Capabilities.drop: CHOWN
  ExecAction.command: "true"
  HTTPGetAction: {port: 80}
  HTTPHeader: {name: "h{i}", value: a}
  HostAlias: {ip: "{ip}", hostnames: ["h{i}"]}
  LocalObjectReference: {name: "k{i}"}
  ObjectReference: {name: "k{i}"}
  PodReadinessGate: {conditionType: "a.test/c{i}"}
  PodResourceClaim: {name: "k{i}", resourceClaimName: "k{i}"}
  PodSchedulingGate: {name: "k{i}"}
  PodDNSConfig.nameservers: "{ip}"
  PodDNSConfigOption: {name: "k{i}"}
  Sysctl: {name: "net.a.k{i}", value: "1"}
  Toleration: {key: "k{i}", operator: Exists}
  TopologySpreadConstraint: {<<: *term, maxSkew: 1, whenUnsatisfiable: DoNotSchedule}
  PodAffinityTerm: *term
  PodAffinityTerm.mismatchLabelKeys: "m{i}"
  WeightedPodAffinityTerm: {weight: 1, podAffinityTerm: *term}
  PreferredSchedulingTerm: {weight: 1, preference: {matchExpressions: [{key: "k{i}", operator: NotIn, values: [a]}]}}
  NodeSelectorTerm: {matchExpressions: [{key: "k{i}", operator: NotIn, values: [a]}]}
  NodeSelectorRequirement: {key: "k{i}", operator: NotIn, values: [a]}
  NodeSelectorTerm.matchFields: {key: metadata.name, operator: NotIn, values: ["k{i}"]}

  Volume: {name: "v{i}"}
  KeyToPath: {key: "k{i}", path: "k{i}"}
  ConfigMapVolumeSource: {name: web, optional: true}
  ConfigMapProjection: {name: web, optional: true}
  SecretVolumeSource: {secretName: web, optional: true}
  SecretProjection: {name: web, optional: true}
  ProjectedVolumeSource.sources: {configMap: {name: web, optional: true, items: [{key: a, path: "k{i}"}]}}
  DownwardAPIVolumeFile: {path: "k{i}", fieldRef: {fieldPath: metadata.name}}
  CSIVolumeSource: {driver: a.test}
  PodCertificateProjection: {signerName: a.test/b, keyType: ED25519, credentialBundlePath: a}
  PodCertificateProjection.userAnnotations: ["a.test/k{i}", a]
  CephFSVolumeSource: {monitors: [a]}
  RBDVolumeSource: {monitors: [a], image: a}
  FlexVolumeSource: {driver: a/b}
  ISCSIVolumeSource: {targetPortal: a, iqn: "iqn.2020-01.test.a:b", lun: 0}
  VolumeResourceRequirements.requests: ["a.test/r{i}", "1"]
  VolumeResourceRequirements.limits: ["a.test/r{i}", "1"]
  PersistentVolumeClaim: {metadata: {name: "c{i}"}, spec: *claim}
  PersistentVolumeClaimSpec: *claim
  PersistentVolumeClaimSpec.accessModes: ReadWriteOnce
  PersistentVolumeSpec.accessModes: ReadWriteOnce
  PersistentVolumeClaimStatus.accessModes: ReadWriteOnce

  ContainerStatus: {name: "c{i}", image: a, imageID: a, ready: false, restartCount: 0}
  VolumeMountStatus: {name: v, mountPath: "/m/{i}"}
  NodeAddress: {type: InternalIP, address: "{ip}"}
  Taint: {key: "k{i}", effect: NoSchedule}
  ContainerImage: {names: ["k{i}"]}
  AttachedVolume: {name: "k{i}", devicePath: a}
  NodeRuntimeHandler: {name: "k{i}"}
  NodeStatus.declaredFeatures: "F{i}"

  ServicePort: {name: "p{i}", port: "{n}"}
  ServiceSpec.externalIPs: "{ip}"
  ServiceSpec.loadBalancerSourceRanges: "{ip}/32"
  LoadBalancerIngress: {ip: "{ip}"}
  IngressLoadBalancerIngress: {ip: "{ip}"}
  PortStatus: {port: "{n}", protocol: TCP}
  IngressPortStatus: {port: "{n}", protocol: TCP}
  EndpointSubset: {addresses: [{ip: "{ip}"}], ports: [{name: a, port: "{n}"}]}
  EndpointAddress: {ip: "{ip}"}
  EndpointPort: {name: "p{i}", port: "{n}"}
  Endpoint: {addresses: ["{ip}"]}
  Endpoint.addresses: "{ip}"
  ForNode: {name: "k{i}"}
  ForZone: {name: "k{i}"}
  NetworkPolicySpec.policyTypes: Ingress
  NetworkPolicyIngressRule: {ports: [{port: "{n}"}]}
  NetworkPolicyEgressRule: {ports: [{port: "{n}"}]}
  NetworkPolicyPort: {port: "{n}"}
  NetworkPolicyPeer: {ipBlock: {cidr: "{ip}/32"}}
  IPBlock: {cidr: 10.42.0.0/15}
  IPBlock.except: "{ip}/32"
  IngressRule: {host: "h{i}.test", http: {paths: [{path: /, pathType: Prefix, backend: *backend}]}}
  HTTPIngressPath: {path: "/p{i}", pathType: Prefix, backend: *backend}
  IngressTLS: {secretName: web, hosts: ["h{i}.test"]}
  IngressTLS.hosts: "h{i}.test"

  ConfigMap.binaryData: ["b{i}", ""]
  Secret.data: ["k{i}", ""]
  PodFailurePolicyRule: {action: Count, onPodConditions: [{type: A, status: "True"}]}
  PodFailurePolicyOnPodConditionsPattern: {type: "A{i}", status: "True"}
  SuccessPolicyRule: {succeededCount: 1}
  UncountedTerminatedPods.failed: "f{i}"
  MetricSpec: {type: Pods, pods: {metric: {name: "k{i}"}, target: {type: AverageValue, averageValue: "1"}}}
  MetricStatus: {type: Pods, pods: {metric: {name: "k{i}"}, current: {averageValue: "1"}}}
  HPAScalingPolicy: {type: Pods, value: "{n}", periodSeconds: 60}
  LimitRangeItem: {type: "a.test/k{i}"}
  ResourceQuotaSpec.scopes: NotBestEffort
  ScopedResourceSelectorRequirement: {scopeName: PriorityClass, operator: In, values: ["k{i}"]}
  PodDisruptionBudgetStatus.disruptedPods: ["k{i}", "2020-01-01T00:00:00Z"]
  NamespaceSpec.finalizers: "a.test/k{i}"
  TopologySelectorTerm: {matchLabelExpressions: [{key: "k{i}", values: [a]}]}
  TopologySelectorLabelRequirement: {key: "k{i}", values: [a]}
  CSINodeDriver: {name: "k{i}", nodeID: a}
  TokenRequest: {audience: "k{i}"}
  CSIDriverSpec.volumeLifecycleModes: Persistent

  PolicyRule: *policyRule
  PolicyRule.nonResourceURLs: "/k{i}"
  ExpressionWarning: {fieldRef: "k{i}", warning: a}
  Subject: {kind: User, name: "k{i}"}
  FlowSchemaSpec.rules: {subjects: [{kind: User, user: {name: "k{i}"}}], nonResourceRules: [{verbs: [get], nonResourceURLs: [/a]}]}
  PolicyRulesWithSubjects.subjects: {kind: User, user: {name: "k{i}"}}
  ResourcePolicyRule: {apiGroups: [a], resources: ["k{i}"], verbs: [get], clusterScope: true}
  ResourcePolicyRule.verbs: get
  NonResourcePolicyRule: {verbs: [get], nonResourceURLs: ["/k{i}"]}
  NonResourcePolicyRule.verbs: get
  NonResourcePolicyRule.nonResourceURLs: "/k{i}"
  ValidatingWebhook: *webhook
  MutatingWebhook: *webhook
  ValidatingWebhook.admissionReviewVersions: "v{n}"
  MutatingWebhook.admissionReviewVersions: "v{n}"
  RuleWithOperations: *rule
  NamedRuleWithOperations: *rule
  RuleWithOperations.operations: CREATE
  NamedRuleWithOperations.operations: CREATE
  MatchCondition: {name: "k{i}", expression: "true"}
  Validation: {expression: "true"}
  Variable: {name: "k{i}", expression: "1"}
  AuditAnnotation: {key: "k{i}", valueExpression: "'a'"}
  ValidatingAdmissionPolicyBindingSpec.validationActions: Deny
  CertificateSigningRequestSpec.usages: any

  CustomResourceDefinitionVersion: {name: "v{n}", served: true, storage: false, schema: {openAPIV3Schema: {type: object}}}
  CustomResourceColumnDefinition: {name: "k{i}", type: string, jsonPath: .spec}
  JSONSchemaProps.properties: ["k{i}", {type: string}]
  ValidationRule: {rule: "true"}

  DeviceRequest: {name: "k{i}", exactly: {deviceClassName: a}}
  DeviceSelector: {cel: {expression: "device.driver == 'k{i}'"}}
  DeviceToleration: {key: "k{i}", operator: Exists}
  DeviceConstraint: {matchAttribute: "a.test/k{i}"}
  DeviceClaimConfiguration: {opaque: {driver: a, parameters: {a: b}}}
  DeviceClassConfiguration: {opaque: {driver: a, parameters: {a: b}}}
  Device: {name: "k{i}"}
  DeviceTaint: {key: "k{i}", effect: NoSchedule}
  Device.attributes: ["k{i}", {bool: true}]
  Device.capacity: ["k{i}", {value: "1"}]

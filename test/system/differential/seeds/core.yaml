# Valid objects of the core group. The test names an object "seed" unless it has a name.
shared:
  - &container
    name: c
    image: a:1
    ports: [{containerPort: 80}]
    env: [{name: A}]
    livenessProbe: {tcpSocket: {port: 80}}
    volumeMounts: [{name: v, mountPath: /v}]
  - &pod {containers: [*container], volumes: [{name: v, emptyDir: {}}]}
  - &ports [{name: a, port: 80}]
  - &limited {name: c, image: a, resources: {limits: {cpu: "1", memory: 1Gi}}}
  - &capacity {accessModes: [ReadWriteMany], capacity: {storage: 1Gi}}
seeds:
  - {apiVersion: v1, kind: Pod, spec: *pod}
  - {apiVersion: v1, kind: Pod, spec: {<<: *pod, os: {name: windows}, schedulingGates: [{name: a}]}}
  - apiVersion: v1
    kind: Pod
    spec:
      hostNetwork: true
      os: {name: linux}
      nodeName: a
      containers: [*limited]
      initContainers: [{name: i, image: a, restartPolicy: Always}]
      resourceClaims: [{name: a, resourceClaimName: a}]
  - {apiVersion: v1, kind: PodTemplate, template: {spec: *pod}}
  - {apiVersion: v1, kind: ReplicationController, spec: {template: {metadata: {labels: {app: a}}, spec: *pod}}}
  - {apiVersion: v1, kind: Binding, metadata: {name: a}, target: {name: a}}

  - {apiVersion: v1, kind: Service, spec: {ports: *ports, selector: {a: b}}}
  - {apiVersion: v1, kind: Service, spec: {clusterIP: None}}
  - {apiVersion: v1, kind: Service, spec: {type: ExternalName, externalName: a.test}}
  - {apiVersion: v1, kind: Service, spec: {type: NodePort, ports: *ports, sessionAffinity: ClientIP}}
  - {apiVersion: v1, kind: Service, spec: {type: LoadBalancer, ports: *ports, externalTrafficPolicy: Local}}
  - {apiVersion: v1, kind: Endpoints, subsets: [{addresses: [{ip: 10.0.0.7}], ports: *ports}]}

  - {apiVersion: v1, kind: ConfigMap, data: {a: b}}
  - {apiVersion: v1, kind: ConfigMap, immutable: true, binaryData: {a: YQ==}}
  - {apiVersion: v1, kind: Secret, data: {a: YQ==}}
  - {apiVersion: v1, kind: Secret, type: kubernetes.io/tls, data: {tls.crt: "", tls.key: ""}}
  - {apiVersion: v1, kind: Secret, type: kubernetes.io/basic-auth, stringData: {username: a}}
  - {apiVersion: v1, kind: Secret, type: kubernetes.io/dockerconfigjson, stringData: {.dockerconfigjson: "{}"}}
  - {apiVersion: v1, kind: ServiceAccount, secrets: [{name: a}]}

  - {apiVersion: v1, kind: Namespace, spec: {}}
  - {apiVersion: v1, kind: Node, spec: {podCIDR: 10.42.9.0/24}}
  - {apiVersion: v1, kind: Event, involvedObject: {kind: Pod, name: a, namespace: "n"}}
  - {apiVersion: v1, kind: LimitRange, spec: {limits: [{type: Container, max: {cpu: "2"}}]}}
  - {apiVersion: v1, kind: LimitRange, spec: {limits: [{type: PersistentVolumeClaim, max: {storage: 2Gi}}]}}
  - {apiVersion: v1, kind: ResourceQuota, spec: {hard: {pods: "9"}}}
  - {apiVersion: v1, kind: ResourceQuota, spec: {hard: {cpu: "9"}, scopes: [Terminating]}}

  - apiVersion: v1
    kind: PersistentVolume
    spec:
      <<: *capacity
      hostPath: {path: /a}
      nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}}
  - {apiVersion: v1, kind: PersistentVolume, spec: {<<: *capacity, csi: {driver: a.test, volumeHandle: a}}}
  - {apiVersion: v1, kind: PersistentVolumeClaim, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}

  - apiVersion: events.k8s.io/v1
    kind: Event
    eventTime: "2020-01-01T00:00:00.000000Z"
    type: Normal
    action: a
    reason: a
    reportingController: a.test/b
    reportingInstance: a
    regarding: {kind: Pod, name: a, namespace: "n"}

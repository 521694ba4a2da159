# The objects that a case can ask for. Each is also a file (NAME.yaml), a nested directory (NAME.tree) and a kustomization
# (NAME.kustomized). $uid:NAME is the uid of an object that was created before.
objects:
  cm: &cm {apiVersion: v1, kind: ConfigMap, metadata: {name: a, labels: {app: a}, annotations: {note: old}}, data: {k: old, l: z}}
  cm-changed: {<<: *cm, data: {k: new}}
  cm-b: {<<: *cm, metadata: {name: b, labels: {app: b}}, data: {k: first}}
  cm-immutable: {<<: *cm, immutable: true}
  cm-held: {<<: *cm, metadata: {name: a, labels: {app: a}, finalizers: [example.com/hold]}}
  cm-misspelled: {<<: *cm, dta: {}}
  cm-stale: {<<: *cm, metadata: {name: a, resourceVersion: "1"}}
  quota: {apiVersion: v1, kind: ResourceQuota, metadata: {name: q}, spec: {hard: {pods: 5, services: 2}}}
  limits:
    apiVersion: v1
    kind: LimitRange
    metadata: {name: l}
    spec: {limits: [{type: Container, min: {cpu: 10m}, max: {cpu: 1}}]}
  claim:
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: c}
    spec: {accessModes: [ReadWriteOnce], storageClassName: none, resources: {requests: {storage: 1Mi}}}
  secret: {apiVersion: v1, kind: Secret, metadata: {name: s}, data: {k: dg==}}
  service: &service
    apiVersion: v1
    kind: Service
    metadata: {name: web, labels: {app: web}}
    spec: {selector: {app: web}, ports: [{name: http, port: 80, targetPort: 80}]}
  dns: {<<: *service, spec: {ports: [{name: tcp, port: 53}, {name: udp, port: 53, protocol: UDP}]}}
  slice:
    apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: web, labels: {kubernetes.io/service-name: web}}
    addressType: IPv4
    ports: [{name: http, port: 8080}]
    endpoints: [{addresses: [10.1.0.1]}, {addresses: [10.1.0.2], conditions: {ready: false}}, {addresses: [10.1.0.3]},
                {addresses: [10.1.0.4]}, {addresses: [10.1.0.5]}]
  ingress:
    apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata: {name: web, annotations: {a: b}}
    spec:
      tls: [{hosts: [a.example], secretName: s}, {hosts: [b.example]}]
      rules:
      - host: a.example
        http:
          paths:
          - {path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
          - {path: /typo, pathType: Exact, backend: {service: {name: wbe, port: {name: http}}}}
      - http: {paths: [{path: /r, pathType: Exact, backend: {resource: {kind: Bucket, name: b}}}]}
  deployment: &deployment
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, labels: {app: web}, annotations: {deployment.kubernetes.io/revision: "2"}}
    spec: &workload
      replicas: 1
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec:
          containers:
          - {name: main, image: "web:2", ports: [{containerPort: 80}], env: [{name: A, value: "1"}, {name: B, value: "2"}]}
          - {name: side, image: "side:1"}
  deployment-reordered:
    <<: *deployment
    spec:
      <<: *workload
      template:
        metadata: {labels: {app: web}}
        spec:
          containers:
          - {name: main, image: "web:2", ports: [{containerPort: 80}], env: [{name: B, value: "2"}, {name: A, value: "1"}]}
          - {name: side, image: "side:1"}
  deployment-paused: {<<: *deployment, spec: {<<: *workload, paused: true}}
  deployment-ready:
    <<: *deployment
    status: {observedGeneration: 1, replicas: 1, updatedReplicas: 1, readyReplicas: 1, availableReplicas: 1}
  revision-1: &revision
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata:
      name: web-1
      labels: {app: web}
      annotations: {deployment.kubernetes.io/revision: "1"}
      ownerReferences: &owner [{apiVersion: apps/v1, kind: Deployment, name: web, uid: "$uid:deployment", controller: true}]
    spec:
      <<: *workload
      template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "web:1"}]}}
  revision-2:
    <<: *revision
    metadata: {name: web-2, labels: {app: web}, annotations: {deployment.kubernetes.io/revision: "2"}, ownerReferences: *owner}
    spec: *workload
  cronjob:
    apiVersion: batch/v1
    kind: CronJob
    metadata: {name: c}
    spec:
      schedule: "@daily"
      jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: x}]}}}}
  node: {apiVersion: v1, kind: Node, metadata: {name: n1, labels: {pool: a}}, spec: {taints: [{key: old, effect: NoSchedule}]}}
  node-cordoned: {apiVersion: v1, kind: Node, metadata: {name: n1, labels: {pool: a}}, spec: {unschedulable: true}}
  pod: &pod
    apiVersion: v1
    kind: Pod
    metadata: {name: p, namespace: t, labels: {app: p}, annotations: {note: old}}
    spec: &pod-spec
      nodeName: n1
      terminationGracePeriodSeconds: 0
      initContainers: [{name: init, image: x}]
      containers:
      - {name: main, image: x, livenessProbe: &probe {exec: {command: [a]}}, readinessProbe: *probe, startupProbe: *probe}
  pod-guarded:
    <<: *pod
    metadata: {name: guarded, labels: {app: guarded}}
    status: {phase: Running, conditions: [{type: Ready, status: "True"}]}
  pod-with-data: {<<: *pod, spec: {<<: *pod-spec, volumes: [{name: data, emptyDir: {}}]}}
  pod-of-user: {<<: *pod, spec: {<<: *pod-spec, securityContext: {runAsUser: 1000}}}
  pod-slow: {<<: *pod, spec: {<<: *pod-spec, terminationGracePeriodSeconds: 30}}
  pod-of-daemonset:
    <<: *pod
    metadata: {name: d, ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: d, uid: "$uid:daemonset", controller: true}]}
  daemonset:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: d}
    spec: {selector: {matchLabels: {app: d}}, template: {metadata: {labels: {app: d}}, spec: {containers: [{name: a, image: x}]}}}
  budget:
    apiVersion: policy/v1
    kind: PodDisruptionBudget
    metadata: {name: guard}
    spec: {minAvailable: 1, selector: {matchLabels: {app: guarded}}}
    status: {observedGeneration: 1, currentHealthy: 1, desiredHealthy: 1, disruptionsAllowed: 0, expectedPods: 1}
  role: &role
    apiVersion: rbac.authorization.k8s.io/v1
    kind: Role
    metadata: {name: r, namespace: t}
    rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]
  role-changed: {<<: *role, rules: [{apiGroups: [""], resources: [pods], verbs: [list]}]}
  binding: &binding
    apiVersion: rbac.authorization.k8s.io/v1
    kind: RoleBinding
    metadata: {name: r, namespace: t, labels: {app: r}}
    roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: r}
    subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: jane}]
  binding-changed: {<<: *binding, subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: joe}]}
  csr:  # The test adds the request.
    apiVersion: certificates.k8s.io/v1
    kind: CertificateSigningRequest
    metadata: {name: c}
    spec: {signerName: example.com/none, usages: [client auth]}
  event: &event
    apiVersion: v1
    kind: Event
    metadata: {name: e}
    type: Warning
    reason: Failed
    message: "first line"
    involvedObject: {apiVersion: v1, kind: Pod, name: p, namespace: t}
    firstTimestamp: "2020-01-01T00:00:00Z"
    lastTimestamp: "2020-01-01T00:00:00Z"
  event-normal:
    <<: *event
    metadata: {name: f}
    type: Normal
    message: "two\nlines"
    involvedObject: {apiVersion: v1, kind: Pod, name: q, namespace: t}
    lastTimestamp: "2020-01-02T00:00:00Z"

files:
  editor: "#!/bin/sh\nsed -i 's/k: old/k: edited/; s/\"k\": \"old\"/\"k\": \"edited\"/; s/^  replicas: 1/  replicas: 3/' \"$1\"\n"
  bin/kubectl-hello: "#!/bin/sh\n"
  text: "a <b> & c\n"
  variables: "A=1\n# comment\nB=two words\n"
  patch.yaml: "data: {k: patched}\n"
  custom.json: '{"workingDir": "/tmp"}'
  login.json: '{"auths": {}}'
  outside/kustomization.yaml: "resources: [../cm.yaml]\n"
  config: |
    apiVersion: v1
    kind: Config
    current-context: x
    clusters: [{name: c, cluster: {server: "https://127.0.0.1:1", certificate-authority: cert.pem}}]
    users: [{name: u, user: {token: secret}}, {name: v, user: {token: other}}]
    contexts: [{name: x, context: {cluster: c, user: u}}, {name: z, context: {cluster: c, user: v}}]

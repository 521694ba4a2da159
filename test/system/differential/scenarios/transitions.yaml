# Changes of Services, claims, Jobs and Namespaces whose validity depends on the stored object.
shared:
  - &ranges service.beta.kubernetes.io/load-balancer-source-ranges
  - &ports [{name: a, port: 80}]
  - &balanced {type: LoadBalancer, ports: *ports}
  - &claim {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
  - &template {metadata: {labels: {a: b}}, spec: {restartPolicy: Never, containers: [{name: c, image: a}]}}
  - &met {type: SuccessCriteriaMet, status: "True"}
  - &complete {type: Complete, status: "True"}
steps:
  - request: POST /api/v1/namespaces/n/services?dryRun=All
    bodies:
      - {metadata: {name: s, annotations: {*ranges : a}}, spec: *balanced}
      - {metadata: {name: s, annotations: {*ranges : " 10.0.0.0/8, fd00::/8"}}, spec: *balanced}
      - {metadata: {name: s, annotations: {*ranges : 10.0.0.0/8}}, spec: {ports: *ports}}
      - {metadata: {name: s}, spec: {ports: *ports, externalIPs: [169.254.0.1, 224.0.0.1, "fe80::1", "ff02::1", "::1", "::"]}}
      - metadata: {name: s, annotations: {service.kubernetes.io/topology-mode: a, service.kubernetes.io/topology-aware-hints: b}}
        spec: {ports: *ports}
  - request: PUT /api/v1/namespaces/n/services/changed
    body: {metadata: {name: changed}, spec: {<<: *balanced, externalTrafficPolicy: Local}}
  - request: PATCH /api/v1/namespaces/n/services/changed/status
    patch: merge
    body: {status: {loadBalancer: {ingress: [{ip: 10.0.0.7}]}}}
  - request: PATCH /api/v1/namespaces/n/services/changed
    patch: merge
    bodies:
      - {spec: {healthCheckNodePort: 30001}}
      - {spec: {allocateLoadBalancerNodePorts: false}}
      - {spec: {type: NodePort}}
      - {spec: {type: ExternalName, externalName: a.test}}
      - {spec: {type: ClusterIP, clusterIP: None}}
      - {spec: {clusterIP: ""}}

  - request: POST /api/v1/namespaces/n/persistentvolumeclaims
    body: {metadata: {name: changed, annotations: {volume.beta.kubernetes.io/storage-class: a}}, spec: *claim}
  - request: PATCH /api/v1/namespaces/n/persistentvolumeclaims/changed/status
    patch: merge
    body: {status: {phase: Bound, capacity: {storage: 1Gi}}}
  - request: PATCH /api/v1/namespaces/n/persistentvolumeclaims/changed?dryRun=All
    patch: merge
    bodies:
      - {spec: {storageClassName: b}}
      - {spec: {storageClassName: a}, metadata: {annotations: null}}
      - {metadata: {annotations: {volume.beta.kubernetes.io/storage-class: b}}}
      - {spec: {resources: {requests: {storage: 1500Mi}}}}
      - {spec: {resources: {requests: {storage: 1Gi}}}}

  - request: POST /apis/batch/v1/namespaces/n/jobs
    body:
      metadata: {name: changed, labels: {c: d}}
      spec: {template: *template, completionMode: Indexed, completions: 4, backoffLimitPerIndex: 1}
  - request: PATCH /apis/batch/v1/namespaces/n/jobs/changed/status
    patch: merge
    bodies:
      - {status: {startTime: "2020-01-02T00:00:00Z", succeeded: 2, failed: 1, completedIndexes: 0-1}}
      - {status: {failedIndexes: "1,3"}}
      - {status: {completedIndexes: "1,0"}}
      - {status: {succeeded: 1, failed: 0}}
      - {status: {startTime: "2020-01-03T00:00:00Z"}}
      - {status: {conditions: [*complete], completionTime: "2020-01-01T00:00:00Z", active: 1}}
      - {status: {conditions: [*met, {type: FailureTarget, status: "True"}]}}
      - {status: {conditions: [*met, *complete], completionTime: "2020-01-03T00:00:00Z"}}
      - {status: {completionTime: "2020-01-04T00:00:00Z"}}
      - {status: {conditions: [*met]}}

  - {request: POST /api/v1/namespaces, body: {metadata: {name: finalized}}}
  - request: PUT /api/v1/namespaces/finalized/finalize?dryRun=All
    bodies:
      - {metadata: {name: finalized}, spec: {finalizers: [a]}}
      - {metadata: {name: finalized, labels: {a: b}}, spec: {finalizers: [orphan, a.test/b]}}

  - request: POST /api/v1/nodes?dryRun=All
    bodies:
      - {metadata: {name: a}, spec: {podCIDRs: [10.0.0.0/24, 10.0.1.0/24]}}
      - {metadata: {name: a}, spec: {podCIDR: 10.0.0.0/24, podCIDRs: [10.0.1.0/24]}}
      - {metadata: {name: a, annotations: {scheduler.alpha.kubernetes.io/taints: "[{}]"}}}
      - {metadata: {name: a, annotations: {scheduler.alpha.kubernetes.io/preferAvoidPods: '{"preferAvoidPods": [{}]}'}}}
  - request: POST /api/v1/namespaces/n/limitranges?dryRun=All
    bodies:
      - {metadata: {name: a}, spec: {limits: [{type: Container, min: {cpu: "1"}, max: {cpu: "2"}, maxLimitRequestRatio: {cpu: "3"}}]}}
      - {metadata: {name: a}, spec: {limits: [{type: Container, min: {cpu: "2"}, default: {cpu: "1"}}]}}
      - {metadata: {name: a}, spec: {limits: [{type: Container, default: {a.test/b: "2"}, defaultRequest: {a.test/b: "1"}}]}}
  - request: POST /api/v1/namespaces/n/resourcequotas?dryRun=All
    bodies:
      - {metadata: {name: a}, spec: {scopes: [NotBestEffort], hard: {requests.ephemeral-storage: 1Gi}}}
      - {metadata: {name: a}, spec: {scopes: [NotBestEffort], hard: {requests.hugepages-2Mi: 1Gi}}}
      - {metadata: {name: a}, spec: {scopes: [VolumeAttributesClass], hard: {pods: "1"}}}

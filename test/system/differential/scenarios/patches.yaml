# The four patch types on one Deployment. Dry runs leave it as the first step has stored it.
steps:
  - request: PATCH /apis/apps/v1/namespaces/n/deployments/patched?fieldManager=one
    patch: apply
    body:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: patched, finalizers: [a.test/a, a.test/b]}
      spec:
        paused: true
        selector: {matchLabels: {app: a}}
        template:
          metadata: {labels: {app: a}}
          spec:
            containers:
              - {name: c, image: "a:1", ports: [{containerPort: 80}], env: [{name: A}, {name: B}, {name: C}]}
              - {name: d, image: a, args: [a]}
            volumes: [{name: v, emptyDir: {}}]

  - request: PATCH /apis/apps/v1/namespaces/n/deployments/patched?dryRun=All
    patch: strategic
    bodies:
      - {spec: {template: {spec: {containers: [{name: d, $patch: delete}]}}}}
      - {spec: {template: {spec: {containers: [{$patch: replace}, {name: e, image: a}]}}}}
      - {spec: {template: {spec: {containers: [{name: e, image: a}]}}}}
      - {spec: {template: {spec: {containers: [{image: b}]}}}}
      - {spec: {template: {spec: {containers: {name: c}}}}}
      - {spec: {template: {spec: {containers: null}}}}
      - {spec: {template: {spec: {$setElementOrder/containers: [{name: d}, {name: c}]}}}}
      - {spec: {template: {spec: {$setElementOrder/containers: [{name: d}], containers: [{name: c, image: b}]}}}}
      - {spec: {template: {spec: {containers: [{name: c, env: [{name: D}, {name: B, value: b}]}]}}}}
      - {spec: {template: {spec: {containers: [{name: c, env: [{name: C}, {name: A}]}]}}}}
      - {spec: {template: {spec: {containers: [{name: c, env: [{name: A, value: 1}]}]}}}}
      - {spec: {template: {spec: {containers: [{name: c, ports: [{containerPort: 80, protocol: UDP}]}]}}}}
      - {spec: {template: {spec: {volumes: [{name: v, hostPath: {path: /a}}]}}}}
      - {spec: {template: {spec: {volumes: [{name: v, $retainKeys: [name, hostPath], hostPath: {path: /a}}]}}}}
      - {spec: {strategy: {type: Recreate}}}
      - {spec: {strategy: {$patch: replace}}}
      - {spec: {strategy: {$patch: delete}}}
      - {spec: {strategy: {$retainKeys: [type], type: Recreate}}}
      - {spec: {strategy: {$retainKeys: [type], rollingUpdate: {}}}}
      - {spec: {$patch: other}}
      - {spec: {unknown: 1}}
      - {spec: {replicas: a}}
      - {metadata: {$deleteFromPrimitiveList/finalizers: [a.test/b]}}
      - {metadata: {finalizers: [a.test/c, a.test/c]}}
      - {metadata: {name: b}}
      - {metadata: {namespace: ""}}
      - {metadata: {namespace: other}}
      - {metadata: {resourceVersion: "1"}}
      - {metadata: {uid: a}}
      - {kind: Pod}
      - []
      - "{"

  - request: PATCH /apis/apps/v1/namespaces/n/deployments/patched?dryRun=All
    patch: merge
    bodies:
      - {spec: {paused: null}}
      - {spec: {template: {spec: {containers: [{name: e, image: a}]}}}}
      - {spec: null}
      - {spec: {unknown: 1}}
      - {spec: {replicas: 1.5}}
      - {kind: Pod}
      - metadata:
          managedFields:
            - &entry {manager: twice, operation: Apply, apiVersion: apps/v1, fieldsType: FieldsV1, fieldsV1: {f:first: {}}}
            - {<<: *entry, fieldsV1: {f:last: {}}}
      - {metadata: {managedFields: [{}]}}
      - {metadata: {managedFields: []}}
      - {metadata: {managedFields: null}}
      - []
      - "{"

  - request: PATCH /apis/apps/v1/namespaces/n/deployments/patched?dryRun=All
    patch: json
    bodies:
      - []
      - {op: add}
      - [{op: add, path: /spec/template/spec/containers/-, value: {name: e, image: a}}]
      - [{op: add, path: /spec/template/spec/containers/-1, value: {name: e, image: a}}]
      - [{op: add, path: /spec/template/spec/containers/3, value: {name: e, image: a}}]
      - [{op: add, path: /a/b, value: 1}]
      - [{op: add, path: spec, value: 1}]
      - [{op: add, path: /spec/paused}]
      - [{op: add, path: /spec/replicas, value: a}]
      - [{op: add, path: /metadata/annotations, value: {}}, {op: add, path: /metadata/annotations/a~1b, value: c}]
      - [{op: remove, path: /spec/a}]
      - [{op: remove, path: /spec/template/spec/containers/-1}]
      - [{op: remove, path: /spec/template/spec/containers/-3}]
      - [{op: replace, path: /spec/minReadySeconds, value: 1}]
      - [{op: replace, path: /spec/template/spec/containers/-1/image, value: b}]
      - [{op: test, path: /spec/replicas, value: 1}]
      - [{op: test, path: /spec/replicas, value: 2}]
      - [{op: test, path: /spec/a, value: null}]
      - [{op: copy, from: /spec/replicas, path: /spec/minReadySeconds}]
      - [{op: copy, from: /spec/a, path: /spec/minReadySeconds}]
      - [{op: move, from: /spec/a, path: /spec/b}]
      - [{op: other, path: /spec}]

  - request: PATCH /apis/apps/v1/namespaces/n/deployments/patched?dryRun=All&fieldManager=two
    patch: apply
    bodies:
      - &deployment {apiVersion: apps/v1, kind: Deployment, metadata: {name: patched}}
      - {<<: *deployment, spec: {replicas: 2}}
      - {<<: *deployment, spec: {paused: false}}
      - {<<: *deployment, spec: {paused: null}}
      - {<<: *deployment, spec: null}
      - {<<: *deployment, spec: {unknown: 1}}
      - {<<: *deployment, spec: {replicas: a}}
      - {<<: *deployment, spec: {template: {spec: {containers: [{name: d, args: [b]}]}}}}
      - {<<: *deployment, spec: {template: {spec: {containers: [{name: d, image: a}]}}}}
      - {<<: *deployment, spec: {template: {spec: {containers: [{name: e, image: a}, {name: e, image: b}]}}}}
      - {<<: *deployment, spec: {template: {spec: {containers: [{image: a}]}}}}
      - {<<: *deployment, metadata: {name: patched, managedFields: [{}]}}
      - {<<: *deployment, metadata: {name: other}}
      - {<<: *deployment, metadata: {}}
      - {<<: *deployment, metadata: {name: patched, resourceVersion: "1"}}
      - {<<: *deployment, metadata: {name: patched, uid: a}}
      - {spec: {replicas: 1}}
      - "a: ["

  - request: PATCH /apis/apps/v1/namespaces/n/deployments/patched?dryRun=All
    patch: apply
    body: *deployment
  - request: PATCH /apis/apps/v1/namespaces/n/deployments/patched?dryRun=All&force=true
    patch: merge
    body: {}
  - request: PATCH /apis/apps/v1/namespaces/n/deployments/absent?dryRun=All&fieldManager=two
    patch: apply
    bodies:
      - {<<: *deployment, metadata: {name: absent, uid: a}}
      - {<<: *deployment, metadata: {}}

  # An object whose managedFields were reset is tracked again from its next apply.
  - request: PATCH /apis/apps/v1/namespaces/n/deployments/patched
    patch: merge
    bodies:
      - {metadata: {managedFields: [{}], annotations: {kubectl.kubernetes.io/last-applied-configuration: "{}"}}}
      - {spec: {replicas: 3}}
  - request: PATCH /apis/apps/v1/namespaces/n/deployments/patched?fieldManager=kubectl
    patch: apply
    bodies:
      - {<<: *deployment, spec: {replicas: 4}}
      - {<<: *deployment, spec: {minReadySeconds: 4}}
      - *deployment

# The scale subresource of every built-in kind that has one. applies.yaml scales a custom resource.
shared:
  - &template {metadata: {labels: {app: a}}, spec: {containers: [{name: c, image: a}]}}
  - &set {metadata: {name: scaled}, spec: {replicas: 1, selector: {matchLabels: {app: a}}, template: *template}}
  - &scale {apiVersion: autoscaling/v1, kind: Scale, metadata: {name: scaled}}
  - &scales
    - api/v1/namespaces/n/replicationcontrollers/scaled/scale?fieldManager=scaler
    - apis/apps/v1/namespaces/n/deployments/scaled/scale?fieldManager=scaler
    - apis/apps/v1/namespaces/n/replicasets/scaled/scale?fieldManager=scaler
    - apis/apps/v1/namespaces/n/statefulsets/scaled/scale?fieldManager=scaler
steps:
  - {request: POST /apis/apps/v1/namespaces/n/, suffixes: [deployments, replicasets, statefulsets], body: *set}
  - {request: POST /api/v1/namespaces/n/replicationcontrollers, body: {metadata: {name: scaled}, spec: {template: *template}}}
  - {request: GET /, suffixes: *scales}
  - request: PATCH /
    suffixes: *scales
    patch: apply
    bodies: [{<<: *scale, spec: {replicas: 5}}, {<<: *scale, spec: {replicas: 1}}]
  - request: PUT /
    suffixes: *scales
    bodies:
      - {<<: *scale, spec: {replicas: 2}}
      - {<<: *scale, spec: {replicas: -1}}
      - {<<: *scale, spec: {replicas: 2}, unknown: 1}
      - {<<: *scale, metadata: {name: scaled, resourceVersion: "1"}}
      - {<<: *scale, metadata: {name: other}}
      - {metadata: {name: scaled}}
  - {request: PATCH /, suffixes: *scales, patch: merge, bodies: [{spec: {replicas: 3}}, {spec: {replicas: -1}}]}
  - {request: PATCH /, suffixes: *scales, patch: strategic, body: {spec: {replicas: 4}}}
  - {request: PATCH /, suffixes: *scales, patch: json, body: [{op: replace, path: /spec/replicas, value: 6}]}
  - {request: GET /apis/apps/v1/namespaces/n/, suffixes: [deployments/scaled, replicasets/scaled, statefulsets/scaled]}

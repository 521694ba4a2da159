# authorization.py sends each method to each path as each user.
shared:
  - &rbac {apiVersion: rbac.authorization.k8s.io/v1}
  - &here {namespace: shop}
objects:
  - {apiVersion: v1, kind: Namespace, metadata: {name: shop}}
  - {apiVersion: v1, kind: ServiceAccount, metadata: {<<: *here, name: default}}
  - {apiVersion: v1, kind: Secret, metadata: {<<: *here, name: mine}}
  - {apiVersion: v1, kind: Secret, metadata: {<<: *here, name: other}}
  - {apiVersion: v1, kind: Node, metadata: {name: one}}
  - apiVersion: v1
    kind: Pod
    metadata: {<<: *here, name: web}
    spec: {nodeName: one, containers: [{name: c, image: a}], volumes: [{name: v, secret: {secretName: mine}}]}

  - {<<: *rbac, kind: ClusterRole, metadata: {name: read-mine}, rules: [{apiGroups: [""], resources: [secrets], resourceNames: [mine], verbs: [get, list, watch]}]}
  - {<<: *rbac, kind: ClusterRole, metadata: {name: everything}, rules: [{apiGroups: ["*"], resources: ["*"], verbs: ["*"]}]}
  - {<<: *rbac, kind: ClusterRole, metadata: {name: paths}, rules: [{nonResourceURLs: [/metrics, /livez/*], verbs: [get]}]}
  - {<<: *rbac, kind: Role, metadata: {<<: *here, name: own-mine}, rules: [{apiGroups: [""], resources: [secrets], resourceNames: [mine], verbs: ["*"]}]}
  - {<<: *rbac, kind: Role, metadata: {<<: *here, name: statuses}, rules: [{apiGroups: [""], resources: ["*/status"], verbs: [get, patch]}]}

  - {<<: *rbac, kind: RoleBinding, metadata: {<<: *here, name: reader}, roleRef: {kind: ClusterRole, name: read-mine}, subjects: [{kind: User, name: reader}]}
  - {<<: *rbac, kind: RoleBinding, metadata: {<<: *here, name: owner}, roleRef: {kind: Role, name: own-mine}, subjects: [{kind: Group, name: owners}]}
  - {<<: *rbac, kind: RoleBinding, metadata: {<<: *here, name: tenant}, roleRef: {kind: ClusterRole, name: everything}, subjects: [{kind: User, name: tenant}]}
  - {<<: *rbac, kind: RoleBinding, metadata: {<<: *here, name: paths}, roleRef: {kind: ClusterRole, name: paths}, subjects: [{kind: User, name: tenant}]}
  - {<<: *rbac, kind: RoleBinding, metadata: {<<: *here, name: robot}, roleRef: {kind: Role, name: statuses}, subjects: [{kind: ServiceAccount, name: robot}]}
  - {<<: *rbac, kind: ClusterRoleBinding, metadata: {name: auditor-paths}, roleRef: {kind: ClusterRole, name: paths}, subjects: [{kind: User, name: auditor}]}
  - {<<: *rbac, kind: ClusterRoleBinding, metadata: {name: auditor}, roleRef: {kind: ClusterRole, name: read-mine}, subjects: [{kind: User, name: auditor}]}

# These reviews need the last object of each resource above.
ready:
  - {user: "system:serviceaccount:shop:robot", resourceAttributes: {namespace: shop, verb: get, resource: pods, subresource: status}}
  - {user: auditor, nonResourceAttributes: {verb: get, path: /metrics}}
  - {user: auditor, resourceAttributes: {verb: get, resource: secrets, name: mine}}
  - {user: "system:node:one", groups: ["system:nodes"], resourceAttributes: {namespace: shop, verb: get, resource: secrets, name: mine}}

# User: group.
users:
  stranger: none
  reader: none
  owner: owners
  tenant: none
  auditor: none
  system:serviceaccount:shop:robot: system:serviceaccounts
  system:serviceaccount:other:robot: system:serviceaccounts
  system:node:one: system:nodes
  system:node:two: system:nodes

paths:
  - /api/v1/namespaces/shop/secrets
  - /api/v1/namespaces/shop/secrets/mine
  - /api/v1/namespaces/shop/secrets/mine?watch=true
  - /api/v1/namespaces/shop/secrets/mine/more
  - /api/v1/namespaces/shop/secrets/other
  - /api/v1/namespaces/shop/secrets/other?fieldSelector=metadata.name=mine
  - /api/v1/namespaces/shop/secrets?fieldSelector=metadata.name=mine
  - /api/v1/namespaces/shop/secrets?fieldSelector=metadata.name==mine
  - /api/v1/namespaces/shop/secrets?fieldSelector=metadata.name!=mine
  - /api/v1/namespaces/shop/secrets?fieldSelector=type=Opaque,metadata.name=mine
  - /api/v1/namespaces/shop/secrets?fieldSelector=metadata.name=mine&watch=true
  - /api/v1/watch/namespaces/shop/secrets/mine
  - /api/v1/namespaces/n/secrets/mine
  - /api/v1/secrets
  - /api/v1/secrets/mine
  - /api/v1/secrets?fieldSelector=metadata.name=mine
  - /api/v1/namespaces/shop/pods/web/status
  - /api/v1/namespaces/shop/pods/web/status/more
  - /api/v1/namespaces/shop/pods/absent/log
  - /api/v1/pods?fieldSelector=spec.nodeName=one
  - /api/v1/nodes/one
  - /api/v1/namespaces
  - /api/v1/namespaces/shop
  - /api/v1/namespaces/shop/status
  - /api/v1/namespaces/shop/namespaces
  - /api/v1/namespaces/shop/namespaces/n
  - /api/v1/namespaces/shop/nodes
  - /apis/none.test/v1/namespaces/shop/things
  - /metrics
  - /livez/ping

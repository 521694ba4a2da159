# The options of create, list, watch and delete, and bodies that do not match their URL.
steps:
  - request: POST /api/v1/namespaces/n/configmaps
    bodies:
      - {metadata: {name: l1, labels: {a: "1", b: x}}}
      - {metadata: {name: l2, labels: {a: "2"}}}
      - {metadata: {name: l3, labels: {a: ""}, finalizers: [a.test/b]}}
      - {metadata: {name: l1}}
  - request: POST /api/v1/namespaces/n/configmaps?dryRun=All
    bodies:
      - {kind: "", apiVersion: "", metadata: {name: a}}
      - {kind: Secret, metadata: {name: a}}
      - {kind: A, metadata: {name: a}}
      - {apiVersion: v2, metadata: {name: a}}
      - {metadata: {generateName: generated-}}
      - {metadata: {name: a, namespace: other}}
      - {metadata: {name: a}, data: {a: 1}}
      - '{"metadata": {"name": "a", "name": "b"}}'
      - "{"
      - []
  - request: POST /api/v1/namespaces/n/configmaps?
    body: {metadata: {name: a}, unknown: 1}
    suffixes: [dryRun=a, dryRun=All&fieldValidation=Strict, dryRun=All&fieldValidation=Ignore, fieldValidation=a, fieldManager=%01]
  - request: POST /api/v1/namespaces/absent/configmaps
    body: {metadata: {name: a}}
  - request: PUT /api/v1/namespaces/n/configmaps/absent
    body: {metadata: {name: absent}}

  - request: GET /api/v1/namespaces/n/configmaps?labelSelector=a
    suffixes: ["", =1, "==1,b", "!=1,a", "+in+(1,2)", "+notin+(1),a", ",!b", ">1", <x, "=", +in+(), +in+1, =a+b, ","]
  - request: GET /api/v1/namespaces/n/configmaps?labelSelector=a&
    suffixes:
      - limit=1
      - continue=<continue>&resourceVersion=1
      - limit=1&continue=<continue>
      - continue=a
      - limit=-1
      - limit=a
      - timeoutSeconds=a
      - resourceVersion=0
      - resourceVersion=a
      - resourceVersionMatch=Exact
      - resourceVersion=0&resourceVersionMatch=Exact
      - resourceVersion=0&resourceVersionMatch=a
      - resourceVersion=<resourceVersion>&resourceVersionMatch=Exact
      - sendInitialEvents=true
      - fieldSelector=metadata.name!=l1
      - fieldSelector=metadata.name==l1,
      - fieldSelector=metadata.name
      - fieldSelector=a=b
  - request: GET /api/v1/namespaces/n/configmaps?labelSelector=b&watch=1&timeoutSeconds=1&
    suffixes:
      - resourceVersion=0
      - resourceVersion=a
      - sendInitialEvents=true
      - resourceVersionMatch=NotOlderThan
  - request: GET /api/v1/namespaces/n/pods?fieldSelector=
    suffixes: [spec.host=a, spec.nodeName=a, status.podIP=a, status.podIPs=a, spec.hostNetwork=true, spec.priority=1]
  - request: GET /api/v1/namespaces/n/configmaps
    headers: {Accept: "application/json;as=Table;g=meta.k8s.io;v=v1"}
    suffixes: ["?labelSelector=a", "?labelSelector=a&limit=1", /l1, "/l1?includeObject=Object", "/l1?includeObject=a"]
  - request: GET /api/v1/namespaces/n/configmaps/l1
    headers: {Accept: "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"}
  - request: GET /api/v1/namespaces/n/configmaps/l1
    headers: {Accept: text/html}

  - request: DELETE /api/v1/namespaces/n/configmaps/l1
    bodies:
      - {preconditions: {uid: a}}
      - {preconditions: {resourceVersion: "1"}}
      - {propagationPolicy: a}
      - {propagationPolicy: Orphan, orphanDependents: true}
      - {dryRun: [a]}
      - {dryRun: [All]}
      - {dryRun: [All], propagationPolicy: Foreground}
      - {dryRun: [All], orphanDependents: true}
      - {dryRun: [All], orphanDependents: false}
  - request: GET /api/v1/namespaces/n/configmaps/l1
  - request: DELETE /api/v1/namespaces/n/configmaps/l3
  - request: PATCH /api/v1/namespaces/n/configmaps/l3
    patch: merge
    bodies:
      - {metadata: {finalizers: [a.test/b, a.test/c]}}
      - {metadata: {deletionTimestamp: null}}
      - {metadata: {finalizers: null}}
  - request: DELETE /api/v1/namespaces/n/configmaps?labelSelector=a
  - request: GET /api/v1/namespaces/n/configmaps?labelSelector=a

# The cases of extensions.py. A request has the fields of servers.Request.

# Token: the status with which the webhook answers.
tokens:
  full:
    authenticated: true
    user: {username: ada, uid: "7", groups: [b, a], extra: {a.test/Scope: [x, y], "a b:c": [z]}}
  bare: {authenticated: true, user: {username: ada}}
  member: {authenticated: true, user: {username: ada, groups: ["system:authenticated", a]}}
  for-b: {authenticated: true, user: {username: ada}, audiences: [c, b]}
  refused: {authenticated: false, error: expired}
  silent: {}

# The paths of authorization.yaml are sent too.
paths:
  - /apis/apps/v1/namespaces/n/deployments/a/scale
  - /api/v1/namespaces/n/pods/a/exec?command=ls
  - /api/v1/namespaces/n/services/https:a:443/proxy/b/c
  - /api/v1/nodes/a/proxy/metrics
  - /api/v1/pods?labelSelector=a,!b,c=d,e!=f,g+in+(i,h),j+notin+(k),l>1
  - /api/v1/pods?labelSelector=b=1,a=&fieldSelector=spec.nodeName=,status.phase!=Failed&watch=1
  - /api/v1/pods?labelSelector=(&fieldSelector=a
  - /api/v1/pods/a?labelSelector=a
  - /api/v1/watch/pods?labelSelector=a
  - /logs/a%20b/?c=d

# The headers that make a user, for access reviews and for the aggregated server.
identities:
  certificate: {}
  token: {Authorization: Bearer full}
  bare token: {Authorization: Bearer bare}
  impersonated user: {Impersonate-User: ada}
  impersonated fields: {Impersonate-User: ada, Impersonate-Uid: "8", Impersonate-Group: c, Impersonate-Extra-A.test%2fScope: x}
  forged fields: {Authorization: Bearer bare, X-Remote-User: bob, X-Remote-Group: c, X-Remote-Uid: "9", X-Remote-Extra-A: b}

aggregated:
  query: {method: GET, path: "/apis/d.test/v1/namespaces/n/things?labelSelector=a+in+(b,c)&a=%2F&a=&timeout=5s"}
  escaped path: {method: GET, path: "/apis/d.test/v1/namespaces/n/things/a%20b:c/log/"}
  metric: {method: GET, path: "/apis/d.test/v1/namespaces/n/pods/%2A/a%7Cb"}
  create: {method: POST, path: /apis/d.test/v1/things, body: {a: null, b: ""}}
  patch: {method: PATCH, path: /apis/d.test/v1/things/a, body: {}, patch: merge}
  delete: {method: DELETE, path: /apis/d.test/v1/things/a}
  no headers: {method: GET, path: /apis/d.test/v1/things, headers: {Accept: null, User-Agent: null}}
  more headers:
    method: GET
    path: /apis/d.test/v1/things
    headers: {Accept-Encoding: gzip, Audit-ID: a, Cookie: a=b, If-None-Match: a, Kubectl-Command: kubectl get, Keep-Alive: a}
  behind a proxy:
    method: GET
    path: /apis/d.test/v1/things
    headers: {X-Forwarded-For: 192.0.2.1, X-Forwarded-Host: a.test, X-Forwarded-Proto: http, X-Real-Ip: 192.0.2.1}
  WebSocket:
    method: GET
    path: /apis/d.test/v1/things/a/console
    headers: {Connection: Upgrade, Upgrade: websocket, Sec-WebSocket-Version: "13", Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==,
              Sec-WebSocket-Protocol: a.test}

# Backends are stored as v1.
conversions:
  create: {method: POST, path: /apis/c.test/v2/namespaces/n/backends,
           body: {apiVersion: c.test/v2, kind: Backend, metadata: {name: b, labels: {a: b}}, spec: {host: a, port: "1"}}}
  get: {method: GET, path: /apis/c.test/v2/namespaces/n/backends/b}
  patch: {method: PATCH, path: /apis/c.test/v2/namespaces/n/backends/b, patch: merge, body: {spec: {port: "2"}}}
  apply: {method: PATCH, path: "/apis/c.test/v2/namespaces/n/backends/a?fieldManager=a", patch: apply,
          body: {apiVersion: c.test/v2, kind: Backend, metadata: {name: a}, spec: {note: a}}}
  list: {method: GET, path: "/apis/c.test/v2/backends?limit=9"}
  delete: {method: DELETE, path: /apis/c.test/v2/namespaces/n/backends/a}
  deletecollection: {method: DELETE, path: /apis/c.test/v2/namespaces/n/backends}

# A place in the conversion webhook's answer, and the value that it gets.
mistakes:
  - [kind, Other]
  - [apiVersion, apiextensions.k8s.io/v1beta1]
  - [response.uid, other]
  - [response.result, {status: Failure, message: "no"}]
  - [response.result, {}]
  - [response.convertedObjects, []]
  - [response.convertedObjects, [null]]
  - [response.convertedObjects.0.apiVersion, c.test/v1]
  - [response.convertedObjects.0.kind, Other]
  - [response.convertedObjects.0.unknown, 1]
  - [response.convertedObjects.0.metadata, null]
  - [response.convertedObjects.0.metadata.name, other]
  - [response.convertedObjects.0.metadata.finalizers, [a.test/b]]
  - [response.convertedObjects.0.metadata.labels, {c: d}]
  - [response.convertedObjects.0.metadata.labels, null]
  - [response.convertedObjects.0.metadata.labels, {c: "not valid"}]
  - [response.convertedObjects.0.metadata.labels, {c: 1}]
  - [response.convertedObjects.0.metadata.labels, a]
  - [response.convertedObjects.0.metadata.annotations, {c: "any text"}]
  - [response.convertedObjects.0.metadata.annotations, {"not valid": d}]

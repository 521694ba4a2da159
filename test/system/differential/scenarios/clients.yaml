# The headers, paths and query spellings of clients that are not written in Go.
shared:
  - &json {Accept: application/json}
  - &readers
    fabric8: {Accept: null, Accept-Encoding: gzip, User-Agent: fabric8-kubernetes-client/7.4.1}
    HttpURLConnection: {Accept: "text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2", User-Agent: Java/17.0.9}
    Java: {Accept: "application/json,application/yaml,application/vnd.kubernetes.protobuf", User-Agent: Kubernetes Java Client/24.0.0}
    Python: {<<: *json, Content-Type: application/json, User-Agent: OpenAPI-Generator/34.1.0/python}
    aiohttp: {Accept: "*/*", Accept-Encoding: "gzip, deflate, br", User-Agent: kopf/1.44.6}
    Ruby: {Accept: "*/*", Accept-Encoding: "gzip;q=1.0,deflate;q=0.6,identity;q=0.3", User-Agent: rest-client/2.1.0 ruby/3.1.2}
    .NET: {Accept: null, Accept-Encoding: null, User-Agent: k8s.dotnet/17.0}
    Rust: {Accept: null, User-Agent: null}
    page: {Accept: "text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,*/*;q=0.8", User-Agent: Mozilla/5.0}
    axios: {Accept: "application/json, text/plain, */*", Origin: "https://a.test", User-Agent: Mozilla/5.0}
    charset: {Accept: "application/json; charset=utf-8"}
    YAML: {Accept: application/yaml}
    preference: {Accept: "application/json;q=0.5, application/yaml;q=.9"}
    text: {Accept: text/plain}
  - &socket {Connection: Upgrade, Upgrade: websocket, Sec-WebSocket-Version: "13", Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==,
             Origin: "https://127.0.0.1", Accept: null}
steps:
  - request: POST /api/v1/namespaces/n/configmaps
    bodies:
      - {metadata: {name: c1, labels: {client: a, a.test/b: c}}, data: {a: "é<\n"}}
      - {metadata: {name: c2, labels: {client: b}}}
  - request: GET /api/v1/namespaces/n/configmaps
    suffixes: [/c1, /absent, "?labelSelector=client"]
    clients: *readers

  # The Python client ends the paths of discovery with a slash, and others do so by accident.
  - request: GET /
    suffixes: [apis/batch, apis/batch/, apis/policy/v1/, apis/none.test/, apis/batch/v2/, livez, livez/, readyz/ping,
               api/v1/namespaces/n/configmaps/c1/, "api/v1/namespaces/n/configmaps/?labelSelector=client",
               api/v1/namespaces/n/configmaps/c%31, api/v1/namespaces/n/configmaps/c1%2Fa, "api/v1/namespaces/n/configmaps/c1?",
               "api/v1/namespaces//configmaps?labelSelector=client", /api/v1/namespaces/n/configmaps/c1]
  - request: GET /apis/rbac.authorization.k8s.io/v1/namespaces/n/roles/system
    suffixes: [":a", "%3Aa"]

  - request: GET /api/v1/namespaces/n/configmaps?
    suffixes:
      - "&labelSelector=client"  # Rust
      - labelSelector=client%3Da%2Ca.test%2Fb%3Dc
      - labelSelector=client%20in%20%28a%2Cb%29
      - labelSelector=client+in+(a,+b)
      - labelSelector=client%21%3Da,client
      - labelSelector=client=a&labelSelector=client=b
      - labelSelector=client&fieldSelector=metadata.name%3Dc1
      - labelSelector=client&fieldSelector=&continue=&resourceVersion=&resourceVersionMatch=&pretty=
      - labelSelector=client&limit=
      - labelSelector=client&timeoutSeconds=
      - labelSelector=client&limit=1.0
      - labelSelector=client&watch=False&allowWatchBookmarks=True&pretty=True  # Python
      - labelSelector=client&watch=0
      - labelSelector=client&watch=FALSE
      - labelSelector=client&includeUninitialized=true&_=1700000000
  - request: GET /api/v1/namespaces/n/configmaps
    suffixes: [/c1, "?labelSelector=client"]
    clients:
      Rust's metadata: {Accept: "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1", Content-Type: application/json}
      Rust's metadata list: {Accept: "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"}
      Ansible's table: {Accept: "application/json;as=Table;v=v1beta1;g=meta.k8s.io, application/json"}
      newer table: {Accept: "application/json;as=Table;v=v2;g=meta.k8s.io, application/json"}

  - request: POST /api/v1/namespaces/n/configmaps?dryRun=All
    bodies:
      - {apiVersion: v1, kind: ConfigMap, metadata: {name: c3, labels: null, finalizers: [], creationTimestamp: null},
         data: {a: b}, binaryData: null}
      - "\uFEFF{\"metadata\": {\"name\": \"c3\"}}"
    clients:  # without a fieldManager, the manager's name comes from the User-Agent
      .NET: {Content-Type: "application/json; charset=utf-8", User-Agent: k8s.dotnet/17.0}
      Java: {Content-Type: "application/json;charset=UTF-8", User-Agent: Kubernetes Java Client/24.0.0}
      Rust: {Content-Type: null, User-Agent: null}
      fetch: {Content-Type: "text/plain;charset=UTF-8", User-Agent: Mozilla/5.0 (X11)}
      curl: {Content-Type: application/x-www-form-urlencoded}
      any: {Content-Type: "*/*"}
      capitals: {Content-Type: Application/JSON}
      YAML: {Content-Type: application/yaml}
      old YAML: {Content-Type: application/x-yaml}
  - request: POST /api/v1/namespaces/n/events?dryRun=All  # times as Python, .NET and Java write them
    bodies:
      - {metadata: {name: c}, involvedObject: {namespace: n}, firstTimestamp: "2020-01-02T03:04:05.678901+00:00"}
      - {metadata: {name: c}, involvedObject: {namespace: n}, firstTimestamp: "2020-01-02T03:04:05.6789012+02:00"}
      - {metadata: {name: c}, involvedObject: {namespace: n}, firstTimestamp: "2020-01-02T03:04Z"}
      - {metadata: {name: c}, involvedObject: {namespace: n}, firstTimestamp: "2020-01-02T03:04:05"}
  - request: PATCH /api/v1/namespaces/n/configmaps/c1?dryRun=All
    body: {data: {b: c}}
    clients:
      merge: {Content-Type: "application/merge-patch+json; charset=utf-8"}
      strategic: {Content-Type: "application/strategic-merge-patch+json;charset=UTF-8"}
      Python's default: {Content-Type: application/json-patch+json}
      plain: {Content-Type: application/json}
      none: {Content-Type: null}
  - request: PATCH /api/v1/namespaces/n/configmaps/c1?&dryRun=All&fieldManager=a+b&force=
    headers: {Content-Type: "application/apply-patch+yaml; charset=utf-8"}
    body: {apiVersion: v1, kind: ConfigMap, metadata: {name: c1}, data: {a: b}}
    suffixes: ["True", "False", "1", ""]
  - request: DELETE /api/v1/namespaces/n/configmaps/c2?dryRun=All
    bodies: [null, "", {dryRun: [All]}, {apiVersion: v1, kind: DeleteOptions, dryRun: [All], preconditions: null},
             {apiVersion: meta.k8s.io/v1, kind: DeleteOptions, dryRun: [All]}, {apiVersion: apps/v1, kind: DeleteOptions, dryRun: [All]}]
    clients: {Python: {Content-Type: application/json}, Ruby: {Content-Type: null}}
  - request: OPTIONS /api/v1/namespaces/n/configmaps
    headers: {Origin: "https://a.test", Access-Control-Request-Method: GET}
  - request: HEAD /api/v1/namespaces/n/configmaps/c1

  # Watches start at resourceVersion 0. With Debian's etcd, kube-apiserver's cache cannot tell that it has the latest version.
  # Each of these two watches takes a second.
  - request: GET /api/v1/namespaces/n/configmaps?resourceVersion=0&labelSelector=client=a&timeoutSeconds=1&watch=True
    clients: {Java: {Accept: "application/json;stream=watch", Accept-Encoding: gzip}}
  - request: GET /api/v1/watch/namespaces/n/configmaps/c1?resourceVersion=0&timeoutSeconds=1
    clients: {Ruby: {Accept: null, Connection: close}}

  # The first message of each WebSocket is compared.
  - request: GET /api/v1/
    suffixes:
      - namespaces/n/configmaps?resourceVersion=0&labelSelector=client%3Da&timeoutSeconds=600&watch=true
      - configmaps?resourceVersion=0&watch=1&labelSelector=client=a
      - configmaps?resourceVersion=0&watch&labelSelector=client=a
      - configmaps?resourceVersion=0&watch=1&labelSelector=(
      - watch/namespaces/n/configmaps/c1?resourceVersion=0
      - namespaces/n/configmaps/c1
    clients:
      fabric8: *socket
      Firefox: {<<: *socket, Connection: "keep-alive, Upgrade", Accept: "*/*", Sec-WebSocket-Extensions: permessage-deflate}
      Headlamp: {<<: *socket, Sec-WebSocket-Protocol: base64.binary.k8s.io}
      capitals: {<<: *socket, Connection: upgrade, Upgrade: WebSocket}
      no origin: {<<: *socket, Origin: null}
  - request: GET /api/v1/configmaps?resourceVersion=0&watch=1&labelSelector=client=a
    clients:
      table: {<<: *socket, Accept: "application/json;as=Table;v=v1;g=meta.k8s.io"}
      protobuf: {<<: *socket, Accept: application/vnd.kubernetes.protobuf}
      YAML: {<<: *socket, Accept: application/yaml}
      old version: {<<: *socket, Sec-WebSocket-Version: "8"}
  - request: DELETE /api/v1/namespaces/n/configmaps/
    suffixes: [c1, c2]

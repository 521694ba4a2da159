# The annotations that mk reads: kind -> prefix -> name -> a type of annotations.py, or a list of values.
# Those of a Pod also go into pod templates. test_generated.py compares this file with the sources.
any:
  "":
    a: text
    kubectl.kubernetes.io/last-applied-configuration: json
    kubernetes.io/change-cause: text
    kubernetes.io/description: text
Ingress:
  "":
    kubernetes.io/ingress.class: [mk, nginx, traefik]
    kubernetes.io/ingress.allow-http: flag
    kubernetes.io/tls-acme: flag
    cert-manager.io/issuer: name
    mk.io/ignore-annotations: words
  nginx.ingress.kubernetes.io/:
    affinity: [cookie]
    affinity-mode: [balanced]
    allowlist-source-range: cidrs
    app-root: path
    auth-cache-key: template
    auth-method: [GET, POST, HEAD]
    auth-realm: text
    auth-response-headers: words
    auth-secret: name
    auth-secret-type: [auth-map, auth-file]
    auth-signin: url
    auth-signin-redirect-param: text
    auth-snippet: ["proxy_set_header X-A $host;", "return 200;"]
    auth-tls-pass-certificate-to-upstream: flag
    auth-tls-secret: name
    auth-tls-verify-client: ["on", "off", optional, optional_no_ca]
    auth-tls-verify-depth: number
    auth-type: [basic]
    auth-url: url
    backend-protocol: [HTTP, HTTPS, GRPC, GRPCS]
    canary: flag
    canary-by-cookie: text
    canary-by-header: text
    canary-by-header-pattern: path
    canary-by-header-value: text
    canary-weight: number
    canary-weight-total: number
    configuration-snippet: ["add_header X-A $uri;", "rewrite ^/(.*) /$1$1 break;", "deny all"]
    cors-allow-credentials: flag
    cors-allow-headers: words
    cors-allow-methods: words
    cors-allow-origin: origins
    cors-expose-headers: words
    cors-max-age: number
    custom-headers: name
    denylist-source-range: cidrs
    enable-cors: flag
    force-ssl-redirect: flag
    from-to-www-redirect: flag
    limit-burst-multiplier: number
    limit-connections: number
    limit-rpm: number
    limit-rps: number
    permanent-redirect: url
    permanent-redirect-code: number
    proxy-body-size: [1k, 8m, "0", 9223372036854775807g, k]
    proxy-next-upstream: ["off"]
    proxy-next-upstream-tries: number
    proxy-read-timeout: duration
    proxy-ssl-name: text
    proxy-ssl-secret: name
    proxy-ssl-server-name: flag
    proxy-ssl-verify: flag
    rewrite-target: template
    satisfy: [all, any]
    server-alias: hosts
    server-snippet: ["location ~* ^/a { return 301 $scheme://$host/; }", "location = /a { deny all; }", "} server {"]
    session-cookie-domain: text
    session-cookie-expires: number
    session-cookie-max-age: number
    session-cookie-name: text
    session-cookie-path: path
    session-cookie-samesite: [Lax, None]
    session-cookie-secure: flag
    ssl-passthrough: flag
    ssl-redirect: flag
    temporal-redirect: url
    temporal-redirect-code: number
    upstream-hash-by: template
    upstream-vhost: text
    use-regex: flag
    whitelist-source-range: cidrs
    x-forwarded-prefix: path
  traefik.ingress.kubernetes.io/router.:
    entrypoints: [web, websecure, "web,websecure"]
    middlewares: middlewares
    pathmatcher: [Path, PathPrefix, PathRegexp]
    priority: number
    tls: flag
    tls.certresolver: name
    tls.options: middlewares
IngressClass:
  "": {ingressclass.kubernetes.io/is-default-class: flag}
Service:
  "":
    mk.io/entry-points: words
    mk.io/pool-only: flag
    kube-vip.io/loadbalancerIPs: addresses
    metallb.io/allow-shared-ip: text
    metallb.io/loadBalancerIPs: addresses
    metallb.universe.tf/allow-shared-ip: text
    service.beta.kubernetes.io/load-balancer-source-ranges: cidrs
    service.kubernetes.io/topology-aware-hints: [Auto]
    service.kubernetes.io/topology-mode: [Auto]
  traefik.ingress.kubernetes.io/service.:
    middlewares: middlewares
    passhostheader: flag
    serversscheme: [http, https, h2c]
    serverstransport: middlewares
    sticky.cookie: flag
    sticky.cookie.maxage: number
    sticky.cookie.name: text
    sticky.cookie.path: path
Endpoints: &endpoints
  "":
    control-plane.alpha.kubernetes.io/leader: json
    endpoints.kubernetes.io/last-change-trigger-time: time
    endpoints.kubernetes.io/over-capacity: [truncated]
    mk.io/bridge-address: addresses
    mk.io/peer-ports: number
    mk.io/proxy-protocol: cidrs
    mk.io/closed-ports: text
    mk.io/wanted-ports: ["web=81", "web=0,websecure=x", "="]
EndpointSlice: *endpoints
Pod:
  "":
    batch.kubernetes.io/job-completion-index: number
    batch.kubernetes.io/job-index-failure-count: number
    batch.kubernetes.io/job-index-ignored-failure-count: number
    controller.kubernetes.io/pod-deletion-cost: number
    kubectl.kubernetes.io/default-container: name
    kubectl.kubernetes.io/restartedAt: time
    kubernetes.io/config.hash: text
    kubernetes.io/config.mirror: text
    kubernetes.io/config.seen: time
    kubernetes.io/config.source: [file, api]
    scheduler.alpha.kubernetes.io/tolerations: json
Deployment: &deployment
  "": {deprecated.deployment.rollback.to: number}
  deployment.kubernetes.io/: {desired-replicas: number, max-replicas: number, revision: number, revision-history: words}
ReplicaSet: *deployment
DaemonSet:
  "": {deprecated.daemonset.template.generation: number}
Job:
  "": {batch.kubernetes.io/cronjob-scheduled-timestamp: time, helmcharts.helm.cattle.io/configHash: text}
CronJob:
  "": {mk.io/default-time-zone: [Local, UTC]}
HorizontalPodAutoscaler:
  autoscaling.alpha.kubernetes.io/: {behavior: json, conditions: json, current-metrics: json, metrics: json}
Secret:
  "": {kubernetes.io/service-account.name: name, kubernetes.io/service-account.uid: text, mk.io/acme-server: url}
ServiceAccount:
  "": {kubernetes.io/enforce-mountable-secrets: flag}
Namespace:
  "": {mk.io/offline-secrets: flag}
  scheduler.alpha.kubernetes.io/: {defaultTolerations: json, node-selector: words, tolerationsWhitelist: json}
Node:
  "":
    csi.volume.kubernetes.io/nodeid: json
    flannel.alpha.coreos.com/backend-data: json
    flannel.alpha.coreos.com/backend-type: [vxlan, host-gw]
    flannel.alpha.coreos.com/public-ip-overwrite: text
    mk.io/flannel-external-ip: flag
    mk.io/pod-network: [vxlan, host-gw, wireguard-native]
    mk.io/unapplied-protections: words
    mk.io/vtep-mac: ["02:00:00:00:00:09", "ff:ff:ff:ff:ff:ff"]
    mk.io/wireguard-public-key: text
    scheduler.alpha.kubernetes.io/preferAvoidPods: json
    scheduler.alpha.kubernetes.io/taints: json
    upgrade.mk.io/download: json
    upgrade.mk.io/downloaded: json
    upgrade.mk.io/failed: json
    upgrade.mk.io/plan: json
    volumes.kubernetes.io/controller-managed-attach-detach: flag
PersistentVolumeClaim: &volume
  "":
    pv.beta.kubernetes.io/gid: number
    pv.kubernetes.io/bind-completed: ["yes"]
    pv.kubernetes.io/bound-by-controller: ["yes"]
    pv.kubernetes.io/provisioned-by: [a.test/b]
    volume.alpha.kubernetes.io/pre-resize-capacity: quantity
    volume.beta.kubernetes.io/storage-class: name
    volume.beta.kubernetes.io/storage-provisioner: text
    volume.kubernetes.io/node-expansion-not-required: flag
    volume.kubernetes.io/selected-node: [<node>, a, missing]
    volume.kubernetes.io/storage-provisioner: text
    volumeType: [local, hostPath]
PersistentVolume: *volume
StorageClass:
  "":
    defaultVolumeType: [local, hostPath]
    storageclass.beta.kubernetes.io/is-default-class: flag
    storageclass.kubernetes.io/is-default-class: flag
ResourceClaim:
  resource.kubernetes.io/: {extended-resource-claim: flag, pod-claim-name: name}
HelmChart:
  "": {helmcharts.cattle.io/managed-by: text, helmcharts.helm.cattle.io/unmanaged: flag, mk.io/adopted: text}
FlowSchema: &flow
  "": {apf.kubernetes.io/autoupdate-spec: flag}
PriorityLevelConfiguration: *flow
ClusterRole:
  "": {rbac.authorization.kubernetes.io/autoupdate: flag}

# Differences between mk and the pinned kube-apiserver that are accepted, each with its reason. README.md describes the fields.
# A rule that mk lacks is never accepted here.

all kinds:
  - reason: The descriptions of table columns are wording.
    place: ^(\.content\.object)?\.columnDefinitions\.\d+\.description$
  - reason: mk serves list items from their stored bytes, which name their kind and version. The manual lists this difference.
    place: ^\.items\.\d+\.(kind|apiVersion)$
    upstream: ^null$
  - reason: A dry run of kube-apiserver echoes these fields, but it stores neither value.
    case: metadata\.(selfLink|resourceVersion)=
    place: ^\.metadata\.(selfLink|resourceVersion)$
  - reason: kube-apiserver answers a watch from a malformed resourceVersion with 500, but a list with 400. mk answers both with 400.
    case: watch=1.*resourceVersion=a$
  - reason: Both refuse a patch that names another UID. mk keeps its 409, which agents of earlier releases rely on.
    upstream: "metadata.uid: .*field is immutable"
    mk: "Precondition failed: UID"
  - reason: >-
      An agent's proxy, DNS and network policies use the node's certificate, so nodes may read pods, nodes and namespaces.
      k3s gives the same rights to further certificates on each agent.
    case: ^authorization system:node:\w+ GET /api/v1/(pods\?|nodes/|namespaces$|namespaces/shop/(nodes|namespaces)$)

# ---------------------------------------------------------------------------------------------------------------------------

core, apps and batch:
  - reason: A TokenRequest is not stored, so mk gives it no managedFields.
    case: /token\b
    place: ^\.metadata\.managedFields
  - reason: Since 1.35 a bound pod cannot be nominated for a node (ClearingNominatedNodeNameAfterBinding).
    mk: may not be set on pods that are already bound to a node
    place: ^(code|causes)$
  - reason: Kubernetes 1.36 reports a bad resourceClaimName in a pod's status at that field, not at the name.
    place: ^causes$
    mk: status\.resourceClaimStatuses\[\d+\]\.resourceClaimName
  - reason: Kubernetes 1.36 also names the requestName of a duplicate request mapping.
    place: ^causes$
    mk: 'requestMappings\[\d+\]\.requestName: Duplicate'
  - reason: >-
      Since 1.36 the resources and the metadata in the template of a suspended Job may change, and other changes are reported
      at spec.template.spec (MutablePodResourcesForSuspendedJobs).
    case: ^update Job\.batch/v1#1\s
    place: ^(code|causes)$
    upstream: 'spec\.template: Invalid value'
  - reason: Kubernetes 1.36 warns that externalIPs is deprecated.
    place: ^warnings$
    mk: spec\.externalIPs is deprecated
  - reason: Kubernetes 1.36 no longer repeats "tolerations" in the paths of a RuntimeClass.
    place: ^causes$
    upstream: scheduling\.tolerations\.tolerations
  - reason: kube-apiserver checks the range of a requested node port only in a real write, and these are dry runs.
    case: ^(create|update) Service\.
    place: ^(code|causes)$
    mk: provided port is not in the valid range
  - reason: mk counts the usage of a ResourceQuota in the API server. In Kubernetes a controller writes it, which does not run here.
    case: ResourceQuota\.
    place: ^\.status(\.(hard|used)\.[^.]+)?$
    upstream: ^(null|\{\})$
  - reason: The usage that mk has already written in a ResourceQuota shows in its table, and a client does not come to own those maps.
    case: ResourceQuota\.
    place: ^\.rows\.0\.cells\.[12]$|f:status\.f:(hard|used)\.\.$
  - reason: Kubernetes 1.36 no longer shows the column Secrets for ServiceAccounts.
    case: ServiceAccount\.
    place: ^\.(columnDefinitions|rows\.0\.cells)\.[12]\b
  - reason: mk lets a node with one pod range get a second of the other family, so that a cluster can become dual-stack.
    case: ^update Node\..*spec\.podCIDRs=
    place: ^code$
    upstream: node updates may not change podCIDR

# ---------------------------------------------------------------------------------------------------------------------------

network, storage and policy:
  - reason: Kubernetes 1.37 counts the generations of a HorizontalPodAutoscaler (HPAGeneration).
    case: HorizontalPodAutoscaler\.|^applies autoscaler-
    place: ^\.metadata\.generation$
  - reason: Kubernetes 1.37 has more columns for CustomResourceDefinitions.
    case: CustomResourceDefinition\.
    place: ^\.(columnDefinitions|rows\.0\.cells)\.[1-7]\b
  - reason: Kubernetes 1.37 gives a CSINode a status.
    case: CSINode\.
    place: ^\.status$
  - reason: The schema of 1.37 requires validationActions, so the list itself has no owner.
    place: f:validationActions\.\.$
  - reason: Kubernetes 1.36 warns of these fields.
    place: ^warnings$
    mk: serviceAccountTokenInSecrets is unset|driver names should be lowercase
  - reason: Kubernetes 1.36 compares a StorageClass's parameters by their content, so an empty map is no change.
    case: ^update StorageClass\.\S+ parameters=\{\}$
    place: ^code$
  - reason: Kubernetes 1.36 keeps an apply to the status of a ServiceCIDR from owning the spec.
    case: ^status ServiceCIDR\..*\[apply\]$
    place: other/Apply/status/
    mk: ^null$
  - reason: Kubernetes 1.36 validates these names of a VolumeAttachment on update too.
    case: ^update VolumeAttachment\.
    place: ^causes$
    mk: spec\.(attacher|source\.persistentVolumeName):\ (Invalid|Too long)
  - reason: Kubernetes 1.36 reports only that the spec of a ResourceClaim is immutable, and does not validate the changed spec.
    case: ^update ResourceClaim\.
    place: ^causes$
    mk: '"spec: Invalid value: .*field is immutable"'
  - reason: Kubernetes 1.36 does not validate the alternatives of a device request that has both.
    place: ^causes$
    mk: exactly one of `exactly` or `firstAvailable` is required, but multiple
  - reason: Kubernetes 1.36 reports a duplicate in a list of DRA at the element, not at its key.
    case: Resource(Claim|ClaimTemplate|Slice)\.
    place: ^causes$
    upstream: \]\.(name|uid|deviceID|counterSet):\ Duplicate
  - reason: Kubernetes 1.36 reports a bad key in a map of a ResourceSlice at the map.
    case: ResourceSlice\.
    place: ^causes$
    mk: \.(attributes|capacity|counters):\ (Invalid|Too long)
  - reason: Kubernetes 1.36 keeps shared counters and the devices that consume them in separate ResourceSlices.
    place: ^(code|causes)$
    mk: only one of `sharedCounters` or `devices` is allowed
  - reason: Kubernetes 1.36 therefore no longer looks for a consumed counter set in the same ResourceSlice.
    place: ^(code|causes)$
    upstream: must reference a counter(Set)? defined in the ResourceSlice
  - reason: Every authenticated user may ask mk's own path /mk/v1/history.
    case: SelfSubjectRulesReview
    place: ^\.status\.nonResourceRules
  - reason: The reason for refusing a token is wording.
    case: TokenReview\.
    place: ^\.status\.error$
    mk: not for these audiences

# ---------------------------------------------------------------------------------------------------------------------------

custom resources:
  - reason: Kubernetes 1.34 warns of unknown formats only in strings; 1.36 does so for every type.
    place: ^warnings$
    mk: unrecognized format
  - reason: Kubernetes 1.34 does not enforce the formats that it introduced; later releases do.
    mk: must be of type k8s-(short|long)-name
  - reason: When an apply removes the last entry of a map or list, kube-apiserver leaves null there and refuses its own result.
    case: ^applies widget-
    upstream: 'Invalid value: \\"null\\": \S+ in body must be of type (object|array)'
  - reason: A valid apply that fails inside kube-apiserver, which sends the webhook an object whose metadata it has pruned.
    upstream: failed to prune fields.*missing metadata in converted object

# ---------------------------------------------------------------------------------------------------------------------------

clients:
  - reason: mk answers an unknown path, and a WebSocket of an unknown version, with a Status. kube-apiserver sends text or nothing.
    place: ^\.header Content-Type$
    case: ^clients (GET /(apis/none\.test/|/api/)|old version )
  - reason: mk also serves HEAD, a slash after a health check, and the older media type of YAML.
    case: ^clients (HEAD |GET /livez/$|old YAML )
    place: ^code$
    mk: ^null$
  - reason: mk gives the metadata of one object or of a list, whichever of the two kinds the client names.
    upstream: you requested PartialObjectMetadata
  - reason: kube-apiserver's library refuses a WebSocket without an Origin, but takes any value. The header protects nothing there.
    case: "^clients no origin "
    place: ^code$
    mk: ^null$
  - reason: mk answers a watch in YAML with JSON, which is YAML too.
    case: ^clients YAML GET \S+watch=
    place: ^code$
    mk: ^null$

# ---------------------------------------------------------------------------------------------------------------------------

extensions:
  - reason: mk asks for responses without compression, and sends no name where kube-apiserver sends that of Go's HTTP client.
    place: \.headers\.(accept-encoding|user-agent)\.0$
    upstream: ^"(gzip|identity|Go-http-client/1\.1)"$
    mk: ^null$
  - reason: mk forwards the host that the client has named. kube-apiserver puts the aggregated server's own address there.
    place: \.headers\.x-forwarded-host\.0$
    mk: 127\.0\.0\.1
  - reason: mk applies the name and the selectors to a watch below /watch/, so its review has them. kube-apiserver omits them there.
    case: ^extensions access \w+ /api/v1/watch/
    place: \.(field|label)Selector\.
    upstream: ^null$
  - reason: mk waits 10 s for each answer of a token webhook, and tells it so.
    case: ^extensions (token|review of)\s
    place: \.query\.0$
    mk: timeout=10s
  - reason: The reason for refusing a token is wording.
    case: "^extensions response review of "
    place: ^\.status\.error$
    upstream: invalid bearer token
    mk: ^"
  - reason: kube-apiserver removes the resourceVersion before it converts an object for a write. A webhook cannot change that field.
    case: ^extensions conversion$
    place: \.objects\.0\.metadata\.resourceVersion$
    upstream: ^null$

# ---------------------------------------------------------------------------------------------------------------------------

kubelets:
  - reason: mk is one process, so it has no system containers. The manual lists this and the following differences.
    case: ^kubelets /stats/summary\S* \.node\.systemContainers
  - reason: mk omits pressure that the kernel does not measure for a cgroup, where the kubelet reports zeros.
    case: ^kubelets /stats/summary\S* \.pods\S*\.(psi\.|io\.time)
    mk: absent
  - reason: See above.
    case: ^kubelets /metrics/cadvisor container_pressure_
    place: ^\.(pod|container)$
    mk: ^null$
  - reason: mk does not report the swap limit of a container.
    case: ^kubelets .*(containers\[\]\.swap\.swapAvailableBytes|container_swap_limit_bytes)$
    mk: absent
  - reason: mk has the metrics of cAdvisor that dashboards read. test_prometheus.py requires these.
    case: ^kubelets /metrics/cadvisor\s
    mk: absent
  - reason: mk reads the node's use from /proc, which has no limits, peak or counts of a root cgroup.
    case: ^kubelets /metrics/cadvisor container_(spec_\w+|memory_max_usage_bytes|oom_events_total|processes)$
    place: ^\.node$
    mk: ^null$
  - reason: The IDs of the machine and of its boot are in the status of the Node, and not in labels.
    case: ^kubelets /metrics/cadvisor machine_
    place: ^\.node$
    mk: ^""$
  - reason: The kubelet has these counters only if the kernel keeps them for cgroups. mk reads the node's from /proc/diskstats.
    case: ^kubelets /metrics/cadvisor container_fs_(reads|writes)_bytes_total$
    upstream: absent
  - reason: The kubelet gets these fields from the runtime, and Debian's containerd is too old to report them.
    case: ^kubelets .*(containers\[\]\.memory\.(availableBytes|pageFaults|majorPageFaults)|process_count|\.user\.linux\.\S+)$
    upstream: absent
  - reason: mk lists pods as the API server last sent them. The kubelet keeps the metadata from before it wrote the status.
    case: ^kubelets /pods \.items\[\]\.(kind|apiVersion|metadata\.managedFields\[\]\.subresource)$
    upstream: absent
  - reason: The kubelet notes in its copy of a pod where and when it found the pod. mk does so only for static pods.
    case: ^kubelets /pods \S+kubernetes\.io/config\.(seen|source)$
    mk: absent

# ---------------------------------------------------------------------------------------------------------------------------

messages:
  - reason: mk's audit log has a request's object as the client sent it; kube-apiserver adds defaults and empty structures.
    place: ^\.audit\.requestObject\.
    mk: ^(null|\{\})$
  - reason: See above. A client has left these fields empty, or sent an unknown one.
    place: ^\.audit\.requestObject\.(apiVersion|kind|unknown)$
  - reason: mk's audit log names a Pod Security level only where one is enforced.
    place: enforce-policy$
    upstream: privileged
  - reason: Since 1.37, reviews of tokens and of access bypass webhooks.
    case: ^messages create \w+Review$
    place: ^\.(mutating|validating|audit\.annotations\.mutation)
  - reason: In mk, the metadata of a Scale is always that of the workload, without managedFields.
    case: ^messages scale
    place: ^\.(mutating|validating)\.0\.(object|oldObject)\.metadata\.
  - reason: mk shows orphanDependents as the propagation policy that it stands for.
    case: orphanDependents
    place: \.options\.(orphanDependents|propagationPolicy)$
  - reason: kube-apiserver sets these defaults when it reads a new object back, and mk before validation.
    case: ^messages create (Job|PersistentVolumeClaim)$
    place: ^\.validating\.0\.object\.(metadata\.labels|status)
  - reason: mk restores the deletion timestamp that a client has removed before mutation, and kube-apiserver after it.
    place: ^\.mutating\.0\.object\.metadata\.deletionTimestamp$
  - reason: Kubernetes 1.37 counts the generations of a HorizontalPodAutoscaler (HPAGeneration).
    case: ^messages \w+ HorizontalPodAutoscaler$
    place: \.metadata\.generation$
  - reason: mk's audit log has only the code of a successful creation, even if the response is a Status.
    case: /(eviction|binding)\b
    place: ^\.audit\.responseStatus\.status$
  - reason: In mk, the status of a Scale is always that of the workload, whatever the client has sent.
    case: ^messages scale
    place: ^\.mutating\.0\.object\.status\.
  - reason: mk shows the grace period that was asked for; kube-apiserver shows 0 for a pod that has no node.
    case: ^messages delete Pod$
    place: \.options\.gracePeriodSeconds$

# ---------------------------------------------------------------------------------------------------------------------------

controllers:
  - reason: Each cluster has its own CA.
    case: ^controllers .* kube-root-ca.crt$
    place: ^\.data\.ca\.crt$
  - reason: mk omits the time of the last change, which only a metric of kube-proxy reads.
    case: ^controllers
    place: last-change-trigger-time|^\.metadata\.annotations$
  - reason: The number of writes depends on how changes fall into batches.
    case: "^controllers .*: endpointslices"
    place: ^\.metadata\.generation$
  - reason: An empty slice has empty lists instead of null, on which the Python client fails.
    case: "^controllers .*: endpointslices"
    place: ^\.(endpoints|ports)$
    mk: ^\[\]$
  - reason: Since 1.35, a binding sets the observedGeneration of the condition PodScheduled.
    case: "^controllers .*: pods"
    place: ^\.status\.conditions\.\d\.observedGeneration$
  - reason: mk's API server calculates the usage of a quota itself, so the status has no field manager.
    case: "^controllers .*: resourcequotas"
    place: ^\.metadata\.managedFields\.kube-controller-manager/

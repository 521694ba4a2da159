# Differences between mk and the pinned kube-apiserver that are accepted, each with its reason. README.md describes the fields.
# A rule that mk lacks is never accepted here.

all kinds:
  - reason: The descriptions of table columns are wording.
    place: ^\.columnDefinitions\.\d+\.description$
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
    case: ^authorization system:node:\w+ GET /api/v1/(pods\?|nodes/|namespaces$|namespaces/shop/nodes$)

# ---------------------------------------------------------------------------------------------------------------------------

core, apps and batch:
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

network, storage and policy: []

# ---------------------------------------------------------------------------------------------------------------------------

custom resources:
  - reason: Kubernetes 1.34 warns of unknown formats only in strings; 1.36 does so for every type.
    place: ^warnings$
    mk: unrecognized format
  - reason: Kubernetes 1.34 does not enforce the formats that it introduced; later releases do.
    mk: must be of type k8s-(short|long)-name
  - reason: A valid apply that fails inside kube-apiserver, which sends the webhook an object whose metadata it has pruned.
    upstream: failed to prune fields.*missing metadata in converted object

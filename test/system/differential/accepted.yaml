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

core, apps and batch: []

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

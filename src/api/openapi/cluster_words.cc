#include "openapi/document.h"

// The texts of kubectl explain for shared types, configuration, nodes and access; words.cc has the format.
// Kubernetes' conformance tests expect the first words of the text of creationTimestamp.
namespace mk::api {
namespace {

constexpr std::string_view kClusterWords = R"words(
meta.v1.ObjectMeta|
annotations|Keys and values that tools and controllers store with the object, up to 256 KiB in total. Selectors cannot match them.
creationTimestamp|CreationTimestamp is a timestamp in RFC 3339 form that records when the API server created the object. Read-only.
deletionGracePeriodSeconds|The time that the object was given to terminate when its deletion was requested. Read-only.
deletionTimestamp|The API server sets this when a deletion has to wait for a grace period or for finalizers. It marks the end of the grace period, and cannot be removed. Read-only.
finalizers|A deleted object remains until this list is empty. Each entry belongs to a controller, which removes it after cleaning up.
generateName|If name is empty, the API server forms the name from this prefix and a random suffix.
generation|A counter that rises with each change of the desired state. Read-only.
labels|Keys and values by which selectors find the object. A value has at most 63 characters.
managedFields|The API server's record of which client set which fields, for server-side apply.
name|The object's name, unique among the objects of its kind in the namespace. It cannot be changed.
namespace|The namespace that contains the object. It is empty for cluster-wide kinds, and cannot be changed.
ownerReferences|The objects that own this one. The garbage collector deletes it when all of them are gone.
resourceVersion|Identifies this version of the object. An update that sends an outdated value is refused with 409, and a watch can resume from it. Read-only.
selfLink|Deprecated: the API server does not set it.
uid|An identifier that distinguishes the object from earlier and later ones of the same name. Read-only.
meta.v1.OwnerReference,core.v1.ObjectReference|
apiVersion|The object's API group and version, for example apps/v1.
uid|The object's metadata.uid.
meta.v1.OwnerReference,core.v1.ObjectReference,core.v1.TypedLocalObjectReference,core.v1.TypedObjectReference|
kind|The object's kind.
name|The object's name.
core.v1.TypedLocalObjectReference,core.v1.TypedObjectReference|
apiGroup|The object's API group. Default: the core group.
core.v1.ObjectReference,core.v1.TypedObjectReference|
namespace|The object's namespace.
core.v1.ObjectReference|
fieldPath|The part of the object that is meant, for example spec.containers{web}.
resourceVersion|The version of the object that is meant.
core.v1.LocalObjectReference|
name|The name of an object in the same namespace.
core.v1.SecretReference|
name|The Secret's name.
namespace|The Secret's namespace.
meta.v1.OwnerReference|
blockOwnerDeletion|Whether a foreground deletion of the owner waits for this object. Default: false.
controller|Whether this owner manages the object. At most one owner can. Default: false.
meta.v1.ManagedFieldsEntry|
apiVersion|The API version that the field names refer to.
fieldsType|The format of the field list, always FieldsV1.
fieldsV1|The fields that the manager owns.
manager|The name of the client that set the fields.
operation|How the fields were set: Apply or Update.
subresource|The subresource that was written, such as status, if any.
time|When the manager last changed the fields.
meta.v1.LabelSelector|An object matches if it meets all requirements of both fields.
matchExpressions|Requirements that test a label with an operator.
matchLabels|Labels that the object must have, with exactly these values.
meta.v1.LabelSelectorRequirement|
key|The label to test.
operator|The test: In, NotIn, Exists or DoesNotExist.
values|At least one value for In and NotIn, and none for the other operators.
meta.v1.Condition,core.v1.PodCondition,core.v1.NodeCondition,core.v1.NamespaceCondition,core.v1.PersistentVolumeClaimCondition,apps.v1.DeploymentCondition,apps.v1.ReplicaSetCondition,apps.v1.StatefulSetCondition,apps.v1.DaemonSetCondition,batch.v1.JobCondition,autoscaling.v2.HorizontalPodAutoscalerCondition|
lastTransitionTime|When status last changed.
message|An explanation of reason, for people.
reason|A short code in CamelCase for the cause of the status.
status|Whether the condition holds: True, False or Unknown.
type|The name of the condition.
core.v1.PodCondition,core.v1.PersistentVolumeClaimCondition,batch.v1.JobCondition|
lastProbeTime|When the condition was last checked, if that is recorded.
apps.v1.DeploymentCondition|
lastUpdateTime|When the condition was last written.
core.v1.NodeCondition|
lastHeartbeatTime|When the node last reported the condition. The node's Lease shows whether it is alive.
core.v1.ConfigMap|A ConfigMap holds up to 1 MiB of settings that pods read as environment variables or files. Use a Secret for confidential values.
binaryData|Values that are not UTF-8 text, in base64. A key cannot be in both data and binaryData.
data|The values as UTF-8 text. Keys consist of letters, digits, "-", "_" and ".".
core.v1.Secret|A Secret holds up to 1 MiB of confidential values, such as passwords and keys. Servers encrypt it on disk only if secrets-encryption is enabled.
data|The values in base64. Keys consist of letters, digits, "-", "_" and ".".
stringData|Values as plain text, for writing only. The API server merges them into data, where they replace the same keys.
type|Determines which keys are required, for example kubernetes.io/tls or kubernetes.io/dockerconfigjson. It cannot be changed. Default: Opaque.
core.v1.ConfigMap,core.v1.Secret|
immutable|Once this is true, neither the values nor this field can be changed. Default: false.
core.v1.Namespace|A Namespace is a scope for names, roles, quotas and policies. Deleting it deletes all objects in it.
core.v1.NamespaceSpec|
finalizers|A deleted namespace remains until this list is empty. The entry kubernetes is removed when all its objects are gone.
core.v1.NamespaceStatus|
phase|Active, or Terminating while the namespace is being deleted.
core.v1.Node|A Node represents a machine that runs pods. Its kubelet creates the object and reports its status.
core.v1.NodeSpec|
configSource,externalID|Deprecated: this field has no effect.
podCIDR|The primary range from which the node's pods get their addresses.
podCIDRs|The node's pod ranges, one for each IP family.
providerID|The machine's identifier at a cloud provider, if it has one.
taints|Marks that keep away the pods which do not tolerate them.
unschedulable|While this is true, the scheduler places no new pods on the node. kubectl cordon sets it. Default: false.
core.v1.Taint|
effect|NoSchedule keeps new pods away, PreferNoSchedule does so if possible, and NoExecute also evicts running pods.
key|The key that a toleration must match.
timeAdded|When the taint was added.
value|An optional value that a toleration can match.
core.v1.NodeStatus|
addresses|The node's IP addresses and host names.
allocatable|The resources that pods can request: the capacity less reservations and eviction thresholds.
capacity|The machine's total resources.
conditions|The node's health, as conditions such as Ready, MemoryPressure and DiskPressure.
config,phase|Deprecated: this field is not set.
daemonEndpoints|The port of the kubelet's API.
declaredFeatures|The names of optional features that the node supports.
features|The optional features of the container runtime.
images|Images that are stored on the node.
nodeInfo|The machine's identifiers and software versions.
runtimeHandlers|The OCI runtimes that RuntimeClasses can select on the node.
volumesAttached|The volumes whose attachment to this node has succeeded.
volumesInUse|The attachable volumes that the node has mounted or is about to mount.
core.v1.NodeAddress|
address|The IP address or the name.
type|The kind of address: InternalIP, ExternalIP, Hostname, InternalDNS or ExternalDNS.
core.v1.ServiceAccount|A ServiceAccount is an identity for pods and programs in the API. Role bindings give it permissions.
automountServiceAccountToken|Whether its pods get a token for the API, unless they specify otherwise. Default: true.
imagePullSecrets|Registry credentials for those of its pods that name none.
secrets|Secrets that are associated with the account. Tokens are not listed here; kubectl create token issues one.
core.v1.ResourceQuota|A ResourceQuota limits the total resources and the number of objects in its namespace. The API refuses writes that would exceed it.
core.v1.ResourceQuotaSpec|
hard|The limit for each resource, such as requests.cpu, pods or count/deployments.apps.
scopeSelector|Like scopes, but with operators and values, for example to count only one PriorityClass.
scopes|Only objects in all of these scopes count: Terminating, NotTerminating, BestEffort, NotBestEffort, PriorityClass, CrossNamespacePodAffinity or VolumeAttributesClass. By default all objects count.
core.v1.ResourceQuotaStatus|
hard|The limits that are enforced.
used|The current total of each limited resource.
core.v1.LimitRange|A LimitRange sets defaults and bounds for the resources of each new container, pod or claim in its namespace.
core.v1.LimitRangeSpec|
limits|The defaults and bounds for each type of object.
core.v1.LimitRangeItem|
default|The limits that a container gets if it has none. Default: max.
defaultRequest|The requests that a container gets if it has none. Default: the value of default, or else min.
max|The highest limit that is allowed.
maxLimitRequestRatio|The highest allowed ratio of a limit to its request.
min|The lowest request that is allowed.
type|What the entry applies to: Container, Pod or PersistentVolumeClaim.
core.v1.Event,events.v1.Event|An Event reports something that happened to an object. By default it expires an hour after its last write.
action|What the component did or tried to do.
eventTime|When the event was first observed, to the microsecond.
reason|A short code in CamelCase, such as FailedMount.
related|A second object that is involved.
reportingInstance|The instance of the component that reported the event.
series|The count and the latest time of a repeating event.
type|The severity: Normal or Warning.
core.v1.Event|
count|How many times the event has occurred.
firstTimestamp|When the event first occurred.
involvedObject|The object that the event is about.
lastTimestamp|When the event last occurred.
message|A description for people.
reportingComponent|The component that reported the event.
source|The component and the host that reported the event.
coordination.v1.Lease|A Lease is a lock that expires unless its holder renews it. Leader elections and the heartbeats of nodes use Leases.
coordination.v1.LeaseSpec|
acquireTime|When the current holder took the Lease.
holderIdentity|The current holder.
leaseDurationSeconds|How long after the last renewal another candidate may take the Lease.
leaseTransitions|How many times the holder has changed.
renewTime|When the holder last renewed the Lease.
scheduling.v1.PriorityClass|A PriorityClass gives a name to a priority that pods can select with priorityClassName.
description|A note for people on when to use the class.
globalDefault|Whether new pods that name no class get this one. Default: false.
preemptionPolicy|PreemptLowerPriority (default) lets the class's pods evict pods of lower priority, and Never makes them wait.
value|The priority, at most 1000000000. Pods with a higher value are scheduled first. It cannot be changed.
node.v1.RuntimeClass|A RuntimeClass lets pods select another OCI runtime with runtimeClassName.
handler|The runtime's name on the nodes, as given in --runtime-handler. It cannot be changed.
overhead|The resources that the runtime needs for each pod.
scheduling|A node selector and tolerations that are added to the class's pods.
rbac.v1.Role|A Role lists permissions within its namespace. A RoleBinding grants them.
rbac.v1.ClusterRole|A ClusterRole lists permissions. A ClusterRoleBinding grants them everywhere, and a RoleBinding in one namespace.
aggregationRule|Makes a controller overwrite rules with the combined rules of other ClusterRoles.
rbac.v1.Role,rbac.v1.ClusterRole|
rules|The requests that the role allows. Rules cannot deny anything.
rbac.v1.AggregationRule|
clusterRoleSelectors|A ClusterRole is included if it matches any of these selectors.
rbac.v1.PolicyRule|
apiGroups|The API groups of the resources. "" is the core group, and "*" means all.
nonResourceURLs|Paths that are not resources, such as /metrics. A final * matches any suffix. They work only in a ClusterRole with a ClusterRoleBinding.
resourceNames|The objects to which the rule is restricted. By default it covers all.
resources|The resources by their plural names, such as pods or pods/log. "*" means all.
verbs|The allowed actions, such as get, list, watch, create, update, patch, delete and deletecollection. "*" means all.
rbac.v1.RoleBinding|A RoleBinding grants the permissions of a Role or ClusterRole within its own namespace.
rbac.v1.ClusterRoleBinding|A ClusterRoleBinding grants the permissions of a ClusterRole in all namespaces and for cluster-wide resources.
rbac.v1.RoleBinding,rbac.v1.ClusterRoleBinding|
roleRef|The role to grant. It cannot be changed.
subjects|The users, groups and service accounts that get the permissions.
rbac.v1.RoleRef|
apiGroup|The role's API group, which is always rbac.authorization.k8s.io.
kind|ClusterRole, or in a RoleBinding also Role.
name|The name of the role.
rbac.v1.Subject|
apiGroup|Default: rbac.authorization.k8s.io for a User or Group, and "" for a ServiceAccount. No other value is allowed.
kind|The type of identity: User, Group or ServiceAccount.
name|The name of the user, group or service account.
namespace|The namespace of a ServiceAccount. In a RoleBinding it defaults to that of the binding.
admissionregistration.v1.ValidatingWebhookConfiguration|A ValidatingWebhookConfiguration registers HTTPS services that can refuse writes to the API.
webhooks|The webhooks, all of which must allow a matching request.
admissionregistration.v1.MutatingWebhookConfiguration|A MutatingWebhookConfiguration registers HTTPS services that can change or refuse objects before they are validated.
webhooks|The webhooks, which are called in order.
admissionregistration.v1.ValidatingWebhook,admissionregistration.v1.MutatingWebhook|
admissionReviewVersions|The versions of AdmissionReview that the webhook accepts, in order of preference. It must include v1 or v1beta1.
clientConfig|The webhook's address and CA.
failurePolicy|What happens if the call fails: Fail (default) refuses the request, and Ignore continues without the webhook.
matchConditions|Up to 64 CEL expressions that must all be true for the webhook to be called.
matchPolicy|Equivalent (default) also matches requests for other versions of a listed resource, and Exact only the listed versions.
name|The webhook's name, a domain with at least three labels.
namespaceSelector|Restricts the webhook to objects in matching namespaces. By default all match.
objectSelector|Restricts the webhook to objects whose old or new labels match. By default all match.
rules|The operations and resources for which the webhook is called.
sideEffects|None declares that a call changes nothing else, and NoneOnDryRun that a dry run does not.
timeoutSeconds|How long the API server waits for the response, from 1 to 30. Default: 10.
admissionregistration.v1.MutatingWebhook|
reinvocationPolicy|IfNeeded calls the webhook again if a later plugin changes the object. Default: Never.
admissionregistration.v1.WebhookClientConfig|
caBundle|The PEM certificates that verify the webhook's certificate, in base64. Default: the machine's CAs.
service|The Service that runs the webhook. Set either this or url.
url|The webhook's https:// address.
admissionregistration.v1.ServiceReference|
name|The Service's name.
namespace|The Service's namespace.
path|The path of the requests.
port|The Service's port. Default: 443.
admissionregistration.v1.RuleWithOperations|
apiGroups|The API groups. "" is the core group, and "*" means all.
apiVersions|The API versions. "*" means all.
operations|The operations: CREATE, UPDATE, DELETE, CONNECT, or "*" for all.
resources|The resources, such as pods or pods/exec. "*" means all resources, and "*/*" includes their subresources.
scope|Cluster or Namespaced restricts the rule to such resources. Default: "*", which means both.
admissionregistration.v1.MatchCondition|
expression|A CEL expression with a boolean result. It can use object, oldObject, request and authorizer.
name|A name that identifies the condition in messages.
admissionregistration.v1.ValidatingAdmissionPolicy|A ValidatingAdmissionPolicy checks writes with CEL expressions. It has no effect without a binding.
admissionregistration.v1.ValidatingAdmissionPolicyBinding|A ValidatingAdmissionPolicyBinding applies a policy to certain resources, and says whether violations are denied, warned of or audited.
admissionregistration.v1.MutatingAdmissionPolicy|A MutatingAdmissionPolicy changes objects with CEL expressions before they are validated. It has no effect without a binding.
admissionregistration.v1.MutatingAdmissionPolicyBinding|A MutatingAdmissionPolicyBinding applies a policy to certain resources, with optional parameters.
certificates.v1.CertificateSigningRequest|A CertificateSigningRequest asks a signer for an X.509 certificate, which is issued after the request has been approved.
certificates.v1.ClusterTrustBundle|A ClusterTrustBundle publishes CA certificates that pods can mount.
certificates.v1.ClusterTrustBundleSpec|
signerName|The signer that the CAs belong to, if any. The bundle's name must then begin with it, with ":" in place of "/".
trustBundle|The CA certificates in PEM.
certificates.v1.PodCertificateRequest|A PodCertificateRequest is a kubelet's request for a certificate for one of its pods.
certificates.v1.PodCertificateRequestSpec|
stubPKCS10Request|A PKCS #10 request that carries the public key and proves possession of the private key.
certificates.v1.PodCertificateRequestStatus|
beginRefreshAt|When the kubelet should begin to request a replacement.
certificateChain|The issued certificate and its intermediates in PEM. It cannot be changed once it is set.
flowcontrol.v1.FlowSchema|A FlowSchema assigns API requests to a priority level, by their user and their resource.
flowcontrol.v1.PriorityLevelConfiguration|A PriorityLevelConfiguration gives a class of API requests its share of the server's concurrency, and its queues.
resource.v1.DeviceClass|A DeviceClass names a category of devices that ResourceClaims can request.
resource.v1.ResourceClaim|A ResourceClaim requests devices from DRA drivers for the pods that name it.
resource.v1.ResourceClaimTemplate|A ResourceClaimTemplate describes the ResourceClaim that each pod which names it gets.
resource.v1.ResourceSlice|A ResourceSlice lists devices that a DRA driver offers, with their attributes.
resource.v1.DeviceTaintRule|A DeviceTaintRule adds a taint to devices without involving their driver.
resource.v1.DeviceTaintRuleSpec|
deviceSelector|Selects the devices. Without it none is selected, and {} selects all.
taint|The taint that the devices get. Claims must tolerate it to use them.
storagemigration.v1.StorageVersionMigration|A StorageVersionMigration rewrites all objects of a resource in its current storage version.
storagemigration.v1.StorageVersionMigrationSpec|
resource|The resource whose objects are rewritten.
)words";

}  // namespace

std::string_view cluster_words() {
  return kClusterWords;
}

}  // namespace mk::api

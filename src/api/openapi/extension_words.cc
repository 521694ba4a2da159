#include "openapi/document.h"

// The texts of kubectl explain for the kinds that extend a cluster; words.cc has the format.
namespace mk::api {
namespace {

constexpr std::string_view kExtensionWords = R"words(
apiextensions.v1.CustomResourceDefinition|A CustomResourceDefinition adds a kind to the API. Its name must be PLURAL.GROUP, and deleting it deletes all objects of that kind.
apiextensions.v1.CustomResourceDefinitionSpec|
conversion|How objects are converted between the versions.
group|The kind's API group, a domain name such as shop.example.com.
names|The names by which the API and kubectl refer to the kind.
preserveUnknownFields|Deprecated: it must be false in a new definition. Use x-kubernetes-preserve-unknown-fields in the schema.
scope|Namespaced puts each object in a namespace, and Cluster makes the objects cluster-wide. It cannot be changed.
versions|The versions of the kind. Exactly one must have storage: true.
apiextensions.v1.CustomResourceDefinitionNames|
categories|Groups of kinds that kubectl get can list together, such as all.
kind|The name of the kind in CamelCase, as manifests write it.
listKind|The kind of a list of the objects. Default: kind followed by List.
plural|The resource's name in URLs and roles, in lower case.
shortNames|Abbreviations that kubectl accepts, in lower case.
singular|The singular name that kubectl accepts. Default: kind in lower case.
apiextensions.v1.CustomResourceDefinitionVersion|
additionalPrinterColumns|The columns that kubectl get shows after the name. By default it shows the age.
deprecated|Whether requests for this version get a warning. Default: false.
deprecationWarning|Replaces the standard text of that warning.
name|The version, such as v1 or v2beta1.
schema|The schema that validates, defaults and prunes the objects. It is required.
selectableFields|Up to 8 fields that field selectors can test.
served|Whether clients can use this version.
storage|Whether objects are written to the store in this version.
subresources|The subresources that the objects have. By default they have none.
apiextensions.v1.CustomResourceValidation|
openAPIV3Schema|An OpenAPI v3 schema that gives every field a type. Fields that it does not name are removed.
apiextensions.v1.CustomResourceColumnDefinition|
description|An explanation of the column, for people.
format|An OpenAPI format that refines type, such as int32.
jsonPath|The path of the value in the object, for example .spec.replicas.
name|The column's heading.
priority|Columns with a value above 0 appear only with -o wide. Default: 0.
type|The type of the value: string, integer, number, boolean or date.
apiextensions.v1.SelectableField|
jsonPath|The path of a string, integer or boolean field, for example .spec.color.
apiextensions.v1.CustomResourceSubresources|
scale|Enables /scale, which kubectl scale and autoscalers use.
status|The value {} enables /status. The status can then be written only there, and does not affect metadata.generation.
apiextensions.v1.CustomResourceSubresourceScale|
labelSelectorPath|The path of a string that holds the selector of the object's pods. Autoscalers need it.
specReplicasPath|The path of the desired number of replicas, below .spec.
statusReplicasPath|The path of the current number of replicas, below .status.
apiextensions.v1.CustomResourceConversion|
strategy|None (default) changes only apiVersion, and Webhook calls a service.
webhook|The service to call. It is required for the strategy Webhook.
apiextensions.v1.WebhookConversion|
clientConfig|The webhook's address and CA.
conversionReviewVersions|The versions of ConversionReview that the webhook accepts, in order of preference.
apiextensions.v1.CustomResourceDefinitionStatus|
acceptedNames|The names that are in use. They differ from spec.names while those conflict with another definition.
conditions|The definition's state. Objects can be created when Established is True.
storedVersions|The versions in which objects may still be stored. A version cannot be removed from spec while it is listed here.
apiregistration.v1.APIService|An APIService forwards one version of an API group to another server. Its name must be VERSION.GROUP.
apiregistration.v1.APIServiceSpec|
caBundle|The PEM certificates that verify that server's certificate, in base64.
group|The API group that the server provides.
groupPriorityMinimum|The group's rank in discovery, from 1 to 20000. It has no effect in mk.
insecureSkipTLSVerify|Whether any certificate of the server is accepted. It cannot be combined with caBundle. Default: false.
service|The Service of that server. Without it, the API server provides the group itself.
version|The version that the server provides.
versionPriority|The version's rank in its group, from 1 to 1000. It has no effect in mk.
admissionregistration.v1.ValidatingAdmissionPolicySpec,admissionregistration.v1.MutatingAdmissionPolicySpec|
failurePolicy|What happens if an expression cannot be evaluated or the policy is misconfigured: Fail (default) treats that as a violation, and Ignore skips the policy.
matchConditions|Up to 64 CEL expressions that must all be true for the policy to apply.
matchConstraints|The operations and resources that the policy is written for. Bindings can narrow them.
paramKind|The kind of the objects that bindings pass to the expressions as params. By default params is null.
variables|Named expressions that later expressions read as variables.NAME.
admissionregistration.v1.ValidatingAdmissionPolicySpec|
auditAnnotations|Values that are computed for the request's entry in the audit log.
validations|The checks that a request must all pass.
admissionregistration.v1.MutatingAdmissionPolicySpec|
mutations|The changes to make, in order.
reinvocationPolicy|IfNeeded applies the policy again if a later plugin changes the object, and Never applies it once.
admissionregistration.v1.Validation|
expression|A CEL expression that must be true. It can use object, oldObject, request, params, namespaceObject, variables and authorizer.
message|The text that the client gets for a violation. By default it quotes the expression.
messageExpression|A CEL expression that computes that text. If it fails, message is used.
reason|The reason of the refusal, which sets its HTTP status: Invalid (default), Forbidden or RequestEntityTooLarge.
admissionregistration.v1.Mutation|
applyConfiguration|A CEL expression that builds a partial object, which is merged as by server-side apply.
jsonPatch|A CEL expression that builds a list of JSON patch operations.
patchType|The field that is set: ApplyConfiguration or JSONPatch.
admissionregistration.v1.Variable|
expression|The CEL expression that computes the value when it is first used.
name|The variable's name, a CEL identifier.
admissionregistration.v1.ValidatingAdmissionPolicyBindingSpec,admissionregistration.v1.MutatingAdmissionPolicyBindingSpec|
matchResources|Narrows the policy's matchConstraints. By default the binding covers all of them.
paramRef|The objects that the policy gets as params, if it has a paramKind.
policyName|The policy to apply. The binding has no effect while that does not exist.
admissionregistration.v1.ValidatingAdmissionPolicyBindingSpec|
validationActions|What a violation causes: Deny refuses the request, Warn tells the client, and Audit records it. Deny and Warn cannot be combined.
admissionregistration.v1.MatchResources|
excludeResourceRules|Requests to leave out, even if resourceRules match them.
matchPolicy|Equivalent (default) also matches requests for other versions of a listed resource, and Exact only the listed versions.
namespaceSelector|Only objects in matching namespaces are covered. By default all match.
objectSelector|Only objects whose old or new labels match are covered. By default all match.
resourceRules|The operations and resources to cover.
admissionregistration.v1.ParamRef|
name|The name of one object. Set either this or selector.
namespace|The namespace of the objects. For a namespaced kind, it defaults to that of the request.
parameterNotFoundAction|If no object is found, Allow skips the policy, and Deny applies its failurePolicy.
selector|Selects several objects, with each of which the policy is evaluated.
certificates.v1.CertificateSigningRequestSpec|
expirationSeconds|The requested lifetime, at least 600. The signer may choose a shorter one.
extra,groups,uid,username|Part of the identity that created the request. The API server sets it.
request|A PKCS #10 certificate request in PEM, encoded in base64.
signerName|The signer that should issue the certificate, for example kubernetes.io/kube-apiserver-client.
usages|What the key may be used for, such as "digital signature", "client auth" or "server auth".
certificates.v1.CertificateSigningRequestStatus|
certificate|The issued certificate and its intermediates in PEM, encoded in base64.
conditions|Whether the request is Approved, Denied or has Failed.
storage.v1.CSIDriverSpec|
attachRequired|Whether a volume needs a VolumeAttachment before it is mounted. Default: true.
fsGroupPolicy|When a pod's fsGroup is applied to the files: always (File), never (None), or for a ReadWriteOnce volume with an fsType (ReadWriteOnceWithFSType, the default).
nodeAllocatableUpdatePeriodSeconds|How often a node asks the driver for its attach limit, at least 10. By default it asks only at registration.
podInfoOnMount|Whether the driver gets the pod's name, namespace, UID and service account at each mount. Default: false.
requiresRepublish|Whether the kubelet repeats the mount call periodically, so that the driver can refresh the content. Default: false.
seLinuxMount|Whether the driver can mount with an SELinux context. It has no effect in mk. Default: false.
serviceAccountTokenInSecrets|Whether the tokens of tokenRequests are passed as secrets instead of in the volume context. Default: false.
storageCapacity|Whether the scheduler consults the driver's CSIStorageCapacity objects. Default: false.
tokenRequests|Audiences for which the driver gets tokens of the pod's service account.
volumeLifecycleModes|Persistent (default) allows PersistentVolumes, and Ephemeral allows csi volumes in pods.
resource.v1.DeviceClassSpec|
config|Settings that drivers get for every claim of this class.
extendedResourceName|A name under which containers can ask for these devices in resources.limits, without a claim.
selectors|Conditions that a device must all meet to belong to the class.
resource.v1.DeviceSelector|
cel|A condition in CEL.
resource.v1.CELDeviceSelector|
expression|A CEL expression that tests device.driver, device.attributes or device.capacity.
resource.v1.ResourceClaimTemplateSpec|
metadata|The labels and annotations that each claim gets.
spec|The specification of each claim.
resource.v1.ResourceClaimSpec|
devices|The devices to allocate. They cannot be changed.
resource.v1.DeviceClaim|
config|Settings that are passed to the drivers of the allocated devices.
constraints|Conditions on the devices as a set, such as a common attribute.
requests|The requests, all of which must be satisfied.
resource.v1.DeviceRequest|
exactly|One kind of device. Set either this or firstAvailable.
firstAvailable|Alternatives in order of preference, of which one is allocated.
name|The request's name, by which containers and constraints refer to it.
resource.v1.ExactDeviceRequest|
adminAccess|Whether the devices are wanted for monitoring, even if other claims use them. The namespace needs the label resource.kubernetes.io/admin-access. Default: false.
allocationMode|ExactCount (default) allocates count devices, and All every matching device.
capacity|The amounts that each device must provide.
count|The number of devices for the mode ExactCount. Default: 1.
deviceClassName|The DeviceClass that the devices must belong to.
selectors|Further conditions that each device must meet.
tolerations|The taints of devices that the request accepts.
resource.v1.ResourceClaimStatus|
allocation|The devices that the scheduler has chosen.
devices|The state of each device, as its driver reports it.
reservedFor|The pods that may use the claim now.
)words";

}  // namespace

std::string_view extension_words() {
  return kExtensionWords;
}

}  // namespace mk::api

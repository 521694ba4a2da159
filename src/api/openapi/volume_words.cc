#include "openapi/document.h"

// The texts of kubectl explain for volumes and storage; words.cc has the format.
namespace mk::api {
namespace {

constexpr std::string_view kVolumeWords = R"words(
core.v1.Volume,core.v1.PersistentVolumeSpec|
awsElasticBlockStore,azureDisk,azureFile,cephfs,cinder,fc,flexVolume,flocker,gcePersistentDisk,glusterfs,iscsi,photonPersistentDisk,portworxVolume,quobyte,rbd,scaleIO,storageos,vsphereVolume|mk cannot mount this type of volume. Use a CSI driver instead.
hostPath|A file or directory of the node. The data stays on that node, and write access can give a pod control of the node.
nfs|A directory of an NFS server. The node needs the NFS client programs.
core.v1.Volume|A volume has a name and one source. Without a source it is an emptyDir.
configMap|Read-only files with the values of a ConfigMap. They follow changes of the ConfigMap, except in a subPath mount.
csi|Storage that a CSI driver creates for this pod and deletes with it. The driver must support the mode Ephemeral.
downwardAPI|Read-only files with fields of the pod, such as its labels.
emptyDir|A directory that starts empty, survives restarts of containers, and is deleted with the pod.
ephemeral|A PersistentVolumeClaim that is created for this pod and deleted with it.
gitRepo|mk cannot mount this type of volume. Clone the repository into an emptyDir with an init container instead.
image|The files of an OCI image, read-only.
name|The name by which containers mount the volume, a DNS label that is unique in the pod.
persistentVolumeClaim|The storage of an existing PersistentVolumeClaim, which outlives the pod.
projected|One read-only directory that combines ConfigMaps, Secrets, fields of the pod, tokens and certificates.
secret|Read-only files with the values of a Secret, kept in memory. They follow changes of the Secret, except in a subPath mount.
core.v1.VolumeMount,core.v1.VolumeMountStatus|
mountPath|The path at which the volume appears in the container.
name|The name of an entry in the pod's volumes.
readOnly|Whether the mount is read-only. Default: false.
core.v1.VolumeMount|
mountPropagation|None (default) hides mounts that are made later. HostToContainer shows those of the node in the container. Bidirectional also passes the container's mounts to the node, and needs a privileged container.
recursiveReadOnly|Whether readOnly also covers mounts below the volume: Disabled (default), IfPossible, or Enabled, which fails on a node that cannot enforce it.
subPath|A relative path in the volume that is mounted instead of its top directory.
subPathExpr|Like subPath, but $(NAME) is replaced by that variable of the container. Only one of the two can be set.
core.v1.VolumeMountStatus|
recursiveReadOnly|Whether mounts below a read-only volume are read-only too: Disabled or Enabled.
volumeStatus|Details that depend on the type of the volume.
core.v1.VolumeDevice|
devicePath|The path at which the block device appears in the container.
name|The name of an entry in the pod's volumes that refers to a claim.
core.v1.EmptyDirVolumeSource|
medium|By default the files are on the node's disk. Memory uses a tmpfs, which counts towards the memory limit, and HugePages uses huge pages.
sizeLimit|The maximum size, such as 1Gi. The node evicts a pod that exceeds it on disk, and writes fail in memory. By default the volume has no limit of its own.
core.v1.HostPathVolumeSource|
path|The path on the node. Symbolic links are followed.
type|What must exist at the path: Directory, File, Socket, CharDevice or BlockDevice. DirectoryOrCreate and FileOrCreate create it if it is missing. By default nothing is checked.
core.v1.NFSVolumeSource|
path|The absolute path that the server exports.
readOnly|Whether the export is mounted read-only. Default: false.
server|The host name or address of the server.
core.v1.ConfigMapVolumeSource,core.v1.SecretVolumeSource,core.v1.DownwardAPIVolumeSource,core.v1.ProjectedVolumeSource|
defaultMode|The permission bits of the files, from 0 to 0777. JSON needs the decimal number. Default: 0644 (420).
core.v1.ConfigMapVolumeSource,core.v1.SecretVolumeSource,core.v1.ConfigMapProjection,core.v1.SecretProjection|
items|The keys to include, with their paths. By default every key becomes a file of the same name.
optional|Whether the pod starts although the object or a listed key is missing. Default: false.
core.v1.ConfigMapVolumeSource,core.v1.ConfigMapProjection,core.v1.SecretProjection|
name|The name of the object in the pod's namespace.
core.v1.SecretVolumeSource|
secretName|The Secret to read, which must be in the same namespace.
core.v1.KeyToPath,core.v1.DownwardAPIVolumeFile|
mode|The permission bits of this file, from 0 to 0777. Default: the volume's defaultMode.
path|The relative path of the file in the volume. It cannot contain "..".
core.v1.KeyToPath|
key|The key whose value the file holds.
core.v1.DownwardAPIVolumeSource,core.v1.DownwardAPIProjection|
items|The files to create.
core.v1.DownwardAPIVolumeFile|
fieldRef|The pod's name, namespace, uid, labels or annotations. Set either this or resourceFieldRef.
resourceFieldRef|A request or limit of a container.
core.v1.PersistentVolumeClaimVolumeSource|
claimName|The name of the claim in the pod's namespace.
readOnly|Whether all mounts of the volume in this pod are read-only. Default: false.
core.v1.EphemeralVolumeSource|
volumeClaimTemplate|The claim to create. It is named POD-VOLUME, and the pod owns it.
core.v1.PersistentVolumeClaimTemplate|
metadata|The labels and annotations of the claim.
spec|The storage that the claim requests.
core.v1.ImageVolumeSource|
pullPolicy|Always asks the registry when the pod starts, IfNotPresent pulls only a missing image, and Never uses only stored images. Default: Always for the tag latest or no tag, otherwise IfNotPresent.
reference|The image, by tag or by digest. The pod's imagePullSecrets apply.
core.v1.ProjectedVolumeSource|
sources|The sources of the files. Each entry sets one field.
core.v1.VolumeProjection|
clusterTrustBundle|A file with the CA certificates of ClusterTrustBundles, which follows their changes.
configMap|Files with the values of a ConfigMap.
downwardAPI|Files with fields of the pod.
podCertificate|A private key and a certificate for this pod, which the kubelet renews.
secret|Files with the values of a Secret.
serviceAccountToken|A file with a token of the pod's ServiceAccount, which the kubelet renews.
core.v1.ServiceAccountTokenProjection|
audience|The recipient that the token is valid for. Default: the API server.
expirationSeconds|The requested lifetime, at least 600. Default: 3600.
path|The relative path of the file in the volume.
core.v1.ClusterTrustBundleProjection|
labelSelector|Selects among the bundles of signerName. Without it none is selected, and {} selects all.
name|The name of one bundle. It cannot be combined with signerName or labelSelector.
optional|Whether the pod starts although no bundle is found. Default: false.
path|The relative path of the file in the volume.
signerName|The signer whose bundles are combined.
core.v1.PodCertificateProjection|
certificateChainPath|A file for the certificate chain alone.
credentialBundlePath|A file for the private key followed by the certificate chain. Unlike two files, it is always consistent during a renewal.
keyPath|A file for the private key alone.
keyType|The type of the key: RSA3072, RSA4096, ECDSAP256, ECDSAP384, ECDSAP521 or ED25519.
maxExpirationSeconds|The maximum lifetime of a certificate, at least 3600. Default: 86400.
signerName|The signer that issues the certificate, for example example.com/shop.
userAnnotations|Keys and values that are passed to the signer without verification.
core.v1.CSIVolumeSource,core.v1.CSIPersistentVolumeSource|
driver|The name of the CSI driver.
fsType|The file system, such as ext4 or xfs. By default the driver chooses.
nodePublishSecretRef|A Secret that the driver gets when it mounts the volume for a pod.
readOnly|Whether the volume is read-only. Default: false.
volumeAttributes|Settings that are passed to the driver.
core.v1.CSIPersistentVolumeSource|
controllerExpandSecretRef|A Secret that the driver gets when it enlarges the volume.
controllerPublishSecretRef|A Secret that the driver gets when it attaches or detaches the volume.
nodeExpandSecretRef|A Secret that the driver gets when it enlarges the file system on a node.
nodeStageSecretRef|A Secret that the driver gets when it prepares the volume on a node.
volumeHandle|The driver's identifier of the volume.
core.v1.LocalVolumeSource|
fsType|The file system with which an empty block device is formatted. Default: ext4.
path|The directory or block device on the node. It must exist before a pod can start.
core.v1.PersistentVolumeClaim|A PersistentVolumeClaim requests storage that outlives pods. The cluster binds it to a matching PersistentVolume, or its StorageClass creates one.
spec|The requested storage. After creation, only the size and volumeAttributesClassName of a bound claim can change.
core.v1.PersistentVolumeClaimSpec,core.v1.PersistentVolumeSpec|
accessModes|How the volume can be used: ReadWriteOnce (by one node), ReadWriteOncePod (by one pod), ReadOnlyMany or ReadWriteMany (by many nodes).
volumeAttributesClassName|The VolumeAttributesClass with the volume's changeable settings, which its CSI driver applies.
volumeMode|Filesystem (default) gives pods a directory, and Block a raw device.
core.v1.PersistentVolumeClaimSpec|
dataSource|A VolumeSnapshot or another claim whose content the new volume starts with. The provisioner must support it.
dataSourceRef|Like dataSource, but it can also name a custom resource that a volume populator reads.
resources|The size of the volume. It can be raised if the StorageClass allows expansion.
selector|Labels that an existing PersistentVolume must have to be bound.
storageClassName|The StorageClass of the volume. The empty string selects only existing volumes without a class. Default: the cluster's default class, at first local-path.
volumeName|The PersistentVolume that the claim is bound to. Set it to request a particular volume.
core.v1.VolumeResourceRequirements|
limits|An upper bound for the size, which provisioners may ignore.
requests|The minimum size, for example storage: 10Gi.
core.v1.PersistentVolumeClaimStatus|
accessModes|The access modes of the bound volume.
allocatedResourceStatuses|The stage or the failure of an expansion in progress.
allocatedResources|The size that an expansion aims for. Quotas count it if it exceeds the request.
capacity|The actual size of the bound volume.
currentVolumeAttributesClassName|The VolumeAttributesClass that is in force.
modifyVolumeStatus|The progress of a change of the VolumeAttributesClass.
phase|Pending until the claim has a volume, then Bound. Lost means that its volume no longer exists.
core.v1.ModifyVolumeStatus|
status|The stage of the change: Pending, InProgress, or Infeasible if the driver has refused it.
targetVolumeAttributesClassName|The class that is being applied.
core.v1.PersistentVolume|A PersistentVolume describes one piece of storage, which one claim at a time can bind. It belongs to no namespace.
core.v1.PersistentVolumeSpec|
capacity|The size of the volume, for example storage: 10Gi.
claimRef|The claim that the volume is bound to. Set it to reserve the volume for one claim.
csi|A volume of a CSI driver.
local|A directory or block device of one node. It needs nodeAffinity.
mountOptions|Options for mounting the volume, such as nfsvers=4.1. An invalid option makes the mount fail.
nodeAffinity|The nodes that can reach the volume. Its pods are scheduled only there.
persistentVolumeReclaimPolicy|What happens when the claim is deleted. Retain (default) keeps the volume and its data, and Delete has the provisioner remove both. mk does not support Recycle.
storageClassName|The volume's StorageClass. Only claims of the same class bind it automatically.
core.v1.VolumeNodeAffinity|
required|The terms that a node must match.
core.v1.PersistentVolumeStatus|
lastPhaseTransitionTime|When the phase last changed.
message|An explanation of the phase, for people.
phase|The state of the volume: Pending, Available, Bound, Released after its claim was deleted, or Failed if it could not be reclaimed.
reason|A short code for the cause of a failure.
storage.v1.StorageClass|A StorageClass tells a provisioner how to create volumes for the claims that name it.
allowVolumeExpansion|Whether claims of this class can be enlarged. Default: false.
allowedTopologies|The nodes or zones in which volumes may be created. By default there is no restriction.
mountOptions|The mount options that new volumes get.
parameters|Settings that are passed to the provisioner.
provisioner|The CSI driver or other program that creates the volumes. mk includes rancher.io/local-path.
reclaimPolicy|What happens to a new volume when its claim is deleted: Delete (default) or Retain.
volumeBindingMode|Immediate (default) provides a volume as soon as the claim exists. WaitForFirstConsumer waits until a pod is scheduled, so that the volume suits its node.
core.v1.TopologySelectorTerm|
matchLabelExpressions|Requirements that a node's labels must all meet.
core.v1.TopologySelectorLabelRequirement|
key|The label to test.
values|The values that are allowed.
storage.v1.CSIDriver|A CSIDriver tells the cluster which features the CSI driver of the same name has.
storage.v1.CSINode|A CSINode lists the CSI drivers that have registered on the node of the same name.
storage.v1.CSIStorageCapacity|A CSIStorageCapacity tells the scheduler how much space a StorageClass has for certain nodes.
storage.v1.VolumeAttachment|A VolumeAttachment asks a CSI driver to attach a volume to a node, and records the result.
storage.v1.VolumeAttributesClass|A VolumeAttributesClass names settings of a CSI driver, such as throughput, that can change while a volume exists.
)words";

}  // namespace

std::string_view volume_words() {
  return kVolumeWords;
}

}  // namespace mk::api

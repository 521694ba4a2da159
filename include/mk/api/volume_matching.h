#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mk/api/editors/corev1.h"

// Which PersistentVolume a claim gets: the binder and the scheduler must agree about it. All pure.
namespace mk::api::volume {

inline constexpr std::string_view kBindCompleted = "pv.kubernetes.io/bind-completed";
inline constexpr std::string_view kBoundByController = "pv.kubernetes.io/bound-by-controller";
inline constexpr std::string_view kProvisionedBy = "pv.kubernetes.io/provisioned-by";
inline constexpr std::string_view kSelectedNode = "volume.kubernetes.io/selected-node";
// Of claims and volumes.
inline const Gvr kClaims{"", "v1", "persistentvolumeclaims"}, kVolumes{"", "v1", "persistentvolumes"},
    kClasses{"storage.k8s.io", "v1", "storageclasses"};

// mk's own provisioner, k3s' by name: directories on the node that was selected.
inline constexpr std::string_view kLocalPath = "rancher.io/local-path";
// Label of such a volume: the node that has the directory. Finalizer: the directory may still be there. It
// is taken off by the kubelet of that node, which is thereby the one that removes data.
inline constexpr std::string_view kLocalPathNode = "mk.io/local-path-node",
                                  kLocalPathFinalizer = "mk.io/local-path";
// Annotation of a Node: where its kubelet keeps such directories.
inline constexpr std::string_view kLocalPathFolder = "mk.io/local-path-folder";
// Annotation of such a volume, "true": a project quota holds it to its capacity. Of a Node: its kubelet obeys
// that annotation.
inline constexpr std::string_view kLocalPathQuota = "mk.io/local-path-quota";
// Annotation of such a volume: what its node has found. The record is in the API because the node's disk may
// be replaced. With either of the node's two values no empty directory is created; only an operator sets the
// third.
inline constexpr std::string_view kLocalPathData = "mk.io/local-path-data";
inline constexpr std::string_view kDataPresent = "present", kDataMissing = "missing",
                                  kDataStartEmpty = "start-empty";
// Annotation of such a volume, "true": it was deleted while its node was not Ready, so its directory is set
// aside.
inline constexpr std::string_view kLocalPathKeep = "mk.io/local-path-keep";
// Annotation of a Node: directories whose volumes no longer exist, one to a line.
inline constexpr std::string_view kLocalPathLeftovers = "mk.io/local-path-leftovers";

// The storage class of a claim or a volume; the old annotation goes before the field.
std::string class_of(const Object& object);

bool is_default_class(const Object& storage_class);
// The youngest default class, by name where there are several; empty: none.
Object default_class(const std::vector<Object>& classes);

// Does the volume's claimRef name this claim (and not a former one of its name)?
bool refers_to(const Object& volume, const Object& claim);

// "namespace/name" of the claim that the volume's claimRef names; "": none.
std::string reserved_for(const Object& volume);

bool has_same_mode(const Object& claim, const Object& volume);
// Big enough, of the same mode and class, with all access modes asked for: what also a volume that a user
// named for the claim must be. "" or why not.
std::string mismatch(const Object& claim, const Object& volume);

// What the claim may be bound to, the best first: the one that is reserved for it alone, of whatever class,
// else free ones that fit, smaller ones first.
std::vector<Object> candidates(const Object& claim, const std::vector<Object>& volumes);
// The volume to bind. Empty: none. With `reserved_only` (the binding waits for a pod) free ones are left
// alone.
Object choose(const Object& claim, const std::vector<Object>& volumes, bool reserved_only);

// Does the claim have its volume for good?
bool fully_bound(const Object& claim);
// Writes the claimRef that reserves a volume for the claim.
void set_claim_reference(Editor<corev1::ObjectReference> reference, const Object& claim);
// Limits a volume to the nodes with these values of the label kubernetes.io/hostname.
void require_hosts(Editor<corev1::VolumeNodeAffinity> affinity, const std::vector<std::string>& hosts);
// The name of the claim that a pod's volume uses, also of one made for an ephemeral volume; "" if none.
std::string claim_of_volume(std::string_view pod, corev1::Volume volume);

}  // namespace mk::api::volume

#pragma once

#include <string>
#include <string_view>

#include "mk/api/editors/corev1.h"
#include "mk/api/volume_hold.h"

// The labels and annotations by which volumes are backed up, restored and moved.
namespace mk::api::volume {

// Annotation of a claim, a volume or a class, of which the first counts. "false" excludes a volume from
// backups. "true" includes an external one, but not if only its claim says so.
inline constexpr std::string_view kBackup = "mk.io/backup";
// Label of a `local` or hostPath volume that local-path has not provisioned: the node that backs it up.
inline constexpr std::string_view kBackupNode = "mk.io/backup-node";
// Annotation of a volume: the time of its newest backup.
inline constexpr std::string_view kLastBackup = "mk.io/last-backup";
// Annotation of a volume: why the newest backup has not saved it; kOptedOut, or a sentence.
inline constexpr std::string_view kNotSaved = "mk.io/not-saved", kOptedOut = "opted out";
// Annotation of a volume, followed by a node's name: another machine has taken that name. It gets none of the
// volume's data until an administrator removes the annotation.
inline constexpr std::string_view kWithheldFrom = "withheld.mk.io/";

std::string withheld_key(std::string_view node);
bool is_withheld(const Object& volume, std::string_view node);
// kForbidden if the volume is withheld from that node. The message has hand_over_command().
Result<void> check_not_withheld(const Object& volume, std::string_view node);
std::string hand_over_command(const Object& volume, std::string_view node);
// The node has the volume's directory or a copy of it, or is the target of its move.
bool is_assigned_to(const Object& volume, std::string_view node);

// A `local` or hostPath directory, which kBackupNode includes in backups.
bool is_host_directory(corev1::PersistentVolume volume);
// An NFS or CSI volume with a file system, which a node can read only through a pod's mount.
bool is_external(corev1::PersistentVolume volume);

// The node that has the directory of a local-path volume or of one with kBackupNode, or that can mount a
// mirrored volume; "" for other volumes.
std::string_view data_node(const Object& volume MK_INSIDE);

// The local-path volume with the path that it has on a node whose default directory is `folder`. The path of
// a class with parameters is the same on all nodes.
Object in_folder(const Object& volume, std::string_view folder);
// The same for any class: `folder` replaces the volume's base directory.
Object with_base(const Object& volume, std::string_view folder);

// Does the pod use the claim that the volume is bound to?
bool uses_volume(corev1::Pod pod, corev1::PersistentVolume volume);

}  // namespace mk::api::volume

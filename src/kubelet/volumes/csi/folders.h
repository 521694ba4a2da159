#pragma once

#include <map>
#include <string>
#include <string_view>

#include "mk/base/result.h"

namespace mk::kubelet {

// What the kubelet needs to undo a call to a driver. It is stored as vol_data.json before the call is made.
struct CsiNote {
  std::string driver, handle;  // "": nothing was asked of a driver
  bool staged = false;
  bool attached = false;  // the volume has a VolumeAttachment

  std::string volume() const;  // its name in status.volumesInUse
  bool operator==(const CsiNote&) const = default;
};

// Holds a note and "mount", where the driver publishes a volume for one pod.
std::string publish_folder(const std::string& data_dir, std::string_view pod_uid, std::string_view volume);
// Holds a note and "globalmount", where the driver stages a volume for the node.
std::string staging_folder(const std::string& data_dir, const std::string& driver, const std::string& handle);

// These are blocking.
Result<void> write_note(const std::string& folder, const CsiNote& note);
CsiNote read_note(const std::string& folder);
// Keeps the note if the driver has left a mount in the folder.
Result<void> remove_csi_folder(const std::string& folder);
// The notes by the path of their folder.
std::map<std::string, CsiNote> read_publish_notes(const std::string& data_dir);
std::map<std::string, CsiNote> read_staging_notes(const std::string& data_dir);

}  // namespace mk::kubelet

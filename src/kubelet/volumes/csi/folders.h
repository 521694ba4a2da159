#pragma once

#include <map>
#include <string>
#include <vector>

#include "mk/base/result.h"

namespace mk::kubelet {

// <data dir>/pods/<uid>/volumes/kubernetes.io~csi/<volume>: vol_data.json, and "mount", where the driver
// mounts. All blocking.
class CsiFolder {
 public:
  struct Note {
    std::string driver, handle;  // "": nothing was asked of a driver
    bool staged = false;
    bool attached = false;  // the volume has a VolumeAttachment
  };

  CsiFolder(const std::string& data_dir, const std::string& pod_uid, const std::string& volume);
  const std::string& path() const { return path_; }
  std::string target() const { return path_ + "/mount"; }
  // Makes the folder, and what is to be known to take the mount back.
  Result<void> write(const Note& note) const;

  static std::vector<std::string> of_pod(const std::string& data_dir, const std::string& pod_uid);
  static Note read(const std::string& path);
  // The notes of all pods, by the path of their folder.
  static std::map<std::string, Note> read_all(const std::string& data_dir);
  // Does another pod of this node have the same volume?
  static bool used_elsewhere(const std::string& data_dir, const std::string& path, const Note& note);

 private:
  std::string path_;
};

}  // namespace mk::kubelet

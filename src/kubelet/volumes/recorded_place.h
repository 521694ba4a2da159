#pragma once

#include <string>

// What a node remembers of a volume's directory and its disk. Everything blocks.
namespace mk::kubelet {

inline constexpr const char* kPlaceRecords = "/local-path-places/";
// In an empty mount point: its disk is gone for good.
inline constexpr const char* kNoDiskMark = "/.mk-no-disk";

// Where the directory was when the node last found it.
struct RecordedPlace {
  std::string path, parent, mount_point;  // The parent has no links.
  bool had_data = false, had_pod = false;
  std::string directory = {};  // identity_of() when it last had data; "" after a restore
  std::string used_mark = {};  // mark_at() of the disk that was given up last

  // An earlier mark does not speak for a disk that was mounted after it.
  bool is_given_up() const;

  static void fields(auto&& field) {
    field("path", &RecordedPlace::path);
    field("parent", &RecordedPlace::parent);
    field("mountPoint", &RecordedPlace::mount_point);
    field("hadData", &RecordedPlace::had_data);
    field("hadPod", &RecordedPlace::had_pod);
    field("directory", &RecordedPlace::directory);
    field("usedMark", &RecordedPlace::used_mark);
  }
};

RecordedPlace read_place(const std::string& agent_directory, const std::string& volume);

// These differ for another directory at the same path, and for a mark that was touched. "": it is absent.
std::string identity_of(const std::string& directory);
std::string mark_at(const std::string& mount_point);

}  // namespace mk::kubelet

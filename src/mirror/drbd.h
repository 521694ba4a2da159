#pragma once

#include <string>

#include "copy_files.h"
#include "drbd_netlink.h"
#include "mk/base/loop_device.h"

namespace mk::mirror {

inline constexpr char kHelperParameter[] = "/sys/module/drbd/parameters/usermode_helper";

// The device to which DRBD writes a copy's data. A write is durable when it completes. Blocking.
Result<LoopDevice> open_data_device(const CopyFiles& files);

// The DRBD resource of one copy. All methods block.
class Resource {
 public:
  Resource(const std::string& directory, CopyName name) : directory_(directory), name_(std::move(name)) {}

  // kConflict: another resource has the device's number.
  Result<std::optional<DeviceStatus>> status() const;

  Result<void> attach() const;
  // Afterwards, the device is kStandAlone. A secondary may be so only as Device::is_stuck.
  Result<void> disconnect() const;
  Result<void> promote() const;
  // Only for the copy that the record names as the only current one.
  Result<void> promote_alone() const;
  Result<void> demote() const;
  Result<void> resume() const;
  // Makes the device as large as the smaller copy.
  Result<void> resize() const;
  // Starts DRBD's online verification of these bytes. It marks the blocks that differ in both bitmaps.
  Result<void> compare(std::int64_t from, std::int64_t to) const;
  // Tells the peer without the API that this node is shutting down, through the flag that pauses a
  // resynchronization.
  Result<void> announce_shutdown(bool is_shutting_down) const;
  // Ends frozen and later I/O. A write that has reached the local disk still succeeds, so its process must
  // have been killed before.
  Result<void> fail_io() const;
  // `was_primary`: the caller has just demoted the device, and no process writes the record.
  Result<void> down(bool was_primary = false) const;

  // The mark of Observation::is_verified. It lasts until the next attach() or boot, and holds only for one
  // value of api::mirror::kLineage.
  bool is_verified(std::string_view lineage) const;
  Result<void> set_verified(std::string_view lineage) const;
  Result<void> clear_verified() const;

 private:
  CopyFiles files() const { return {directory_, name_}; }
  Result<void> run_on_link(const char* command, std::string flag) const;
  std::string mark(const char* kind) const;
  Result<void> run(const char* command, std::vector<std::string> flags = {}) const;

  std::string directory_;
  CopyName name_;
};

// Gives DRBD the helper program that it had before the first attach().
void restore_helper(const std::string& directory);

}  // namespace mk::mirror

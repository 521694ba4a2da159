#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "mk/api/json.h"
#include "mk/base/disk_space.h"
#include "mk/base/memory_charge.h"
#include "mk/rt/event.h"
#include "mk/runtime/runtime.h"
#include "supervisor/link.h"

namespace mk::runtime {

// A configuration is charged to its namespace from this size on. Writing or reading it takes several copies.
inline constexpr std::size_t kLargeConfiguration = 64 << 10, kConfigurationCopies = 4;
// What variables or arguments take as JSON, where a control character has six bytes. 0 unless they are large.
std::size_t charged_bytes(const std::vector<std::string>& texts);

// A container as the runtime keeps it. What an adopting agent cannot learn from the supervisor is in
// <pod folder>/containers/<id>/container.json.
struct ContainerRecord {
  ContainerStatus status;
  std::string cgroup;  // absolute within the trees
  std::string level;   // of SELinux, if its seLinuxOptions name one
  bool tty = false, has_stdin = false;
  int stop_signal = 15;
  int pid = 0;
  bool is_reclaimed = false;        // only its records are left
  rt::Event changed;                // its state
  MemoryCharge memory;              // for a large config.json, which is on a tmpfs
  std::shared_ptr<DiskGrant> room;  // for its files in the run directory

  bool running() const {
    return status.state == ContainerState::kCreated || status.state == ContainerState::kRunning;
  }
};

struct SandboxRecord {
  SandboxStatus status;
  SandboxConfig config;
  std::string folder;   // <run dir>/pods/<id>
  std::string runtime;  // the path of the OCI runtime that runs its containers
  std::string level;    // of SELinux, for containers that name none; chosen for the first labelled one
  int supervisor = 0, pid_namespace = 0;
  bool networked = false;         // has an address of the pod network
  std::unique_ptr<PodLink> link;  // nullptr: its supervisor is gone or was stopped
  rt::Event link_changed;
  std::map<std::string, std::shared_ptr<ContainerRecord>> containers;
  std::shared_ptr<DiskGrant> room;  // for its own files in the run directory
};

// Room in the run directory that counts for the pod's namespace.
std::shared_ptr<DiskGrant> new_grant(const SandboxRecord& sandbox);
// What a record with these labels and annotations takes there, with the small files beside it.
std::int64_t record_bytes(const std::map<std::string, std::string>& labels,
                          const std::map<std::string, std::string>& annotations);

Result<void> save(const SandboxRecord& sandbox);
Result<void> save(const SandboxRecord& sandbox, const ContainerRecord& container);
Result<SandboxRecord> load_sandbox(const std::string& folder);
Result<std::shared_ptr<ContainerRecord>> load_container(const std::string& folder);
// Takes over the exit record a supervisor has written, if there is one.
bool read_exit_record(const std::string& folder, ContainerStatus& status);

}  // namespace mk::runtime

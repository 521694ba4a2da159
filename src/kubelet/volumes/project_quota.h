#pragma once

#include <cstdint>
#include <string>

#include "mk/base/result.h"

// Project quotas of ext4 and XFS. The file system holds all state: a directory carries its project ID, which
// new files inherit, and the quota file has the limits. All functions block.
namespace mk::kubelet {

// Fails with advice unless the file system of the open file enforces project quotas.
Result<void> check_project_quotas(int file);

// The quota of one volume's directory.
class ProjectQuota {
 public:
  // `directory` is open for reading, and outlives this object. The volume's name selects the project ID.
  ProjectQuota(int directory, const std::string& volume);

  // Puts the directory and its content into a project of their own, unless they have one, and raises the
  // limit.
  Result<void> enforce(std::int64_t bytes) const;
  // Raises the limit of the directory's project, if it has one. No limit is lowered, because the caller may
  // have a stale size.
  Result<void> raise(std::int64_t bytes) const;
  // Removes the limit. The ID is free again once its last file is gone.
  Result<void> release() const;

 private:
  bool is_own(std::uint32_t project) const;
  Result<std::uint32_t> find_free_project(const std::string& device) const;

  int directory_;
  std::uint32_t first_project_;
};

}  // namespace mk::kubelet

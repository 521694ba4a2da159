#pragma once

#include <map>
#include <string>
#include <vector>

#include "images/manifest.h"
#include "images/registry_client.h"
#include "mk/base/unique_fd.h"

namespace mk::runtime {

// The files of a tarball, unpacked into a directory (names inside are never used as paths); or those of a
// directory with an OCI layout, where they lie. Blocking.
class Archive {
 public:
  enum class Files {
    kNumbered,
    kUnnamed,  // They end with this object, or with the process.
  };
  Archive(std::string directory, Files files) : directory_(std::move(directory)), naming_(files) {}

  // kInvalid: it has neither index.json nor manifest.json.
  Result<void> read(const std::string& tarball, PullCounter& counter);
  std::int64_t total_size() const;

  // Where the file lies, or nullptr.
  const std::string* find(std::string name) const;
  Result<std::string> content(const std::string& name) const;
  bool has_blob(const std::string& digest) const;
  // The content of a small blob, if it has that digest.
  Result<std::string> verified(const std::string& digest) const;
  Result<std::string> layer_path(const Descriptor& layer) const;

 private:
  Result<void> unpack(const std::string& tarball, PullCounter& counter);

  std::string directory_;
  Files naming_;
  std::map<std::string, std::string> files_, links_;
  std::vector<UniqueFd> unnamed_;
};

}  // namespace mk::runtime

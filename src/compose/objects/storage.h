#pragma once

#include "mk/compose/manifests.h"

// Decides where the data of each bind mount and named volume is.
namespace mk::compose {

struct LocalFile {
  std::string content;
  bool is_program = false;
};
// By their paths below a directory. A single file has the path "".
using LocalFiles = std::map<std::string, LocalFile>;

struct Backing {
  enum class Kind : std::uint8_t {
    kClaim,     // `path` is below the claim.
    kHostPath,  // `path` is on the node.
    kCopy,      // The files travel in a Secret, and are read-only.
  };

  Kind kind = Kind::kHostPath;
  std::string claim, path;
  // Those of a copy. Otherwise they are the configuration at that place, whose change restarts the service.
  LocalFiles files = {};
};

struct Storage {
  std::vector<Claim> claims;
  std::map<const Mount*, Backing> backings;
  std::vector<std::string> notes;
};

Result<Storage> plan_storage(const Project& project, const Site& site);

}  // namespace mk::compose

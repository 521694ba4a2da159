#pragma once

#include <string>

#include "manifests/manifest.h"
#include "source/settings.h"

namespace mk::node {

// One Secret stores a revision.
inline constexpr std::size_t kPackedRevisionBytesMax = 768 << 10;

// The files of a source at one time.
struct Revision {
  std::string id = {};
  std::string packed = {};
  std::int64_t serial = 0;  // of a signed one
};

// Takes the set out of an archive, and verifies its signature. kInvalid: the archive is no revision.
// Blocking.
Result<Revision> read_revision(std::string_view archive, const SourceSettings& settings);
// Returns the serial of the files' sha256sums, which must list exactly the files of the set, and name
// its folder.
Result<std::int64_t> verify_signature(const SetFiles& files, const SourceSettings& settings);

std::string pack_files(const SetFiles& files);
Result<SetFiles> unpack_files(std::string_view packed);

}  // namespace mk::node

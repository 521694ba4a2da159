#pragma once

#include <set>
#include <string>
#include <string_view>

#include "mk/restic/restic.h"

namespace mk::restic {

// What the standard error of one `restic restore` says. restic goes on after a file has failed, and leaves
// that file with its full size and with zeros for what it could not read. All paths are those of the
// snapshot, with U+FFFD for each byte that is not UTF-8.
class RestoreErrors {
 public:
  void read(std::string_view line);

  // restic has reached the end, and each of its errors is one that a missing, shortened or altered pack
  // causes. An unplugged disk or a broken connection can cause some of them too.
  bool is_only_damage() const { return has_ended_ && !paths_.empty() && !has_other_ && record_.empty(); }
  // restic has stopped before it wrote a file, because a blob is in no index.
  bool lacks_blob() const { return lacks_blob_; }
  const std::set<std::string>& paths() const { return paths_; }
  // Also true of each other path that an error in plain text may have meant.
  bool may_concern(const std::string& path) const;

 private:
  void end_record();
  void add(std::string path, std::string_view cause);

  std::string record_;  // an error in plain text, whose path may have line feeds
  std::set<std::string> paths_, suspects_;
  std::size_t bytes_ = 0;
  bool has_ended_ = false, has_other_ = false, lacks_blob_ = false;
};

// The files of a snapshot that have a blob which is in no index. Blocking.
Result<std::set<std::string>> files_without_blobs(const Restic& program, const std::string& snapshot);

// The pattern for --include or --exclude that matches this path.
std::string pattern_of(std::string_view path);

}  // namespace mk::restic

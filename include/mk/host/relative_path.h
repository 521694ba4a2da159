#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mk/base/result.h"
#include "mk/base/unique_fd.h"

namespace mk::host {

// A path from an object, a node, an image or a backup. Each of its components is a file name, and it is
// opened only below an open directory, which it cannot leave. To create, rename, change or delete its file,
// open parent() and give name() to a call of mk/base/sys.h.
class RelativePath {
 public:
  // Drops "." and repeated slashes. Refuses an absolute path, "..", NUL, and PATH_MAX bytes or more. The
  // message begins with "must not".
  static Result<RelativePath> parse(std::string_view text);
  // The same for a member of an archive, which may begin with a slash and have ".." that stays inside.
  static Result<RelativePath> parse_member(std::string_view text);

  // The path of the directory itself has no components, and its name is ".".
  const std::vector<std::string>& components() const { return components_; }
  std::string name() const;
  RelativePath parent() const;
  // For messages and comparisons.
  std::string text() const;

  enum class Links { kRefused, kFollowedInside };
  // The umask does not apply to a directory that is created.
  struct NewDirectory {
    mode_t mode = 0700;
    std::optional<gid_t> group = {};
  };
  // Opens the path as a directory with O_PATH. With `missing`, it creates the directories that do not exist.
  // On failure errno says why. Blocking.
  UniqueFd open_directory(int root, Links links, const std::optional<NewDirectory>& missing = {}) const;
  // Opens a file of any type with O_PATH, and follows the links that stay inside. Blocking.
  UniqueFd open(int root) const;

 private:
  std::vector<std::string> components_;
};

}  // namespace mk::host

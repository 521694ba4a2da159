#include "mk/host/relative_path.h"

#include <cerrno>
#include <climits>

#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/open_below.h"

namespace mk::host {
namespace {

constexpr int kDirectoryHandle = O_PATH | O_DIRECTORY | O_CLOEXEC;

// A container may replace the new directory with a link at once, so the changes go through a descriptor.
bool create_if_missing(int parent, const std::string& name, const RelativePath::NewDirectory& wanted) {
  if (sys::mkdirat(parent, name, 0700) != 0) return errno == EEXIST;
  const UniqueFd made(sys::openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!made) return false;
  (void)::fchmod(made.get(), wanted.mode);  // some file systems (vfat, CIFS) have no modes
  return !wanted.group || ::fchown(made.get(), static_cast<uid_t>(-1), *wanted.group) == 0;
}

}  // namespace

Result<RelativePath> RelativePath::parse(std::string_view text) {
  if (text.starts_with('/')) return Error(Reason::kInvalid, "must not be an absolute path");
  if (("/" + std::string(text) + "/").find("/../") != std::string::npos)
    return Error(Reason::kInvalid, "must not contain '..'");
  return parse_member(text);
}

Result<RelativePath> RelativePath::parse_member(std::string_view text) {
  if (has_nul(text)) return Error(Reason::kInvalid, "must not contain a NUL byte");
  if (text.size() >= PATH_MAX) return Error(Reason::kInvalid, "must not be longer than 4095 bytes");
  RelativePath out;
  for (const auto name : split(text, '/')) {
    if (is_file_name(name)) out.components_.emplace_back(name);
    if (name != "..") continue;
    if (out.components_.empty()) return Error(Reason::kInvalid, "must not escape the root with '..'");
    out.components_.pop_back();
  }
  return out;
}

std::string RelativePath::name() const {
  return components_.empty() ? "." : components_.back();
}

RelativePath RelativePath::parent() const {
  RelativePath out = *this;
  if (!components_.empty()) out.components_.pop_back();
  return out;
}

std::string RelativePath::text() const {
  return components_.empty() ? "." : join(components_, "/");
}

UniqueFd RelativePath::open_directory(int root, Links links,
                                      const std::optional<NewDirectory>& missing) const {
  UniqueFd at(sys::openat(root, ".", kDirectoryHandle));
  std::string walked = ".";
  for (const std::string& name : components_) {
    if (!at || (missing && !create_if_missing(at.get(), name, *missing))) return {};
    walked.append("/").append(name);
    at = UniqueFd(sys::openat(at.get(), name, kDirectoryHandle));
    if (!at && errno == ENOTDIR && links == Links::kFollowedInside)
      at = open_below(root, walked, kDirectoryHandle, WayOut::kRefused);
  }
  return at;
}

UniqueFd RelativePath::open(int root) const {
  return open_below(root, text(), O_PATH, WayOut::kRefused);
}

}  // namespace mk::host

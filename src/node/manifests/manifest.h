#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "manifests/site_values.h"
#include "mk/api/types.h"

// Turns the files of a directory or of a revision into objects. All functions are pure.
namespace mk::node {

inline constexpr std::size_t kSetFileBytesMax = 4 << 20, kSetBytesMax = 16 << 20;
inline constexpr std::size_t kSetFilesMax = 2000, kSetObjectsMax = 5000;

using SetFiles = std::map<std::string, std::string>;  // The key is a path within the set.

// Whether a file of this path can matter to a set: a manifest, or a mark that skips one.
bool may_belong_to_set(std::string_view path);
// Erases the marks, what they skip, and the templates of Helm charts.
void erase_skipped(SetFiles& files);
// Equal files have the same revision on each site, however they have come there.
std::string revision_of(const SetFiles& files);

inline constexpr std::size_t kShortDigestDigits = 16;
std::string short_digest(std::string_view text);

// An object as somebody wants it.
struct Manifest {
  api::Gvk gvk;
  api::Key key;  // as written: no namespace may mean "default"
  api::Json object;
  // A Job, or a Pod that can end. Its digest leaves out the site's values, so a new password does not run it,
  // and begins with the short digest of its pod template.
  bool runs_once = false;
  std::string digest = {};

  bool is_secret() const { return gvk.group.empty() && gvk.kind == "Secret"; }
};

struct ManifestFile {
  enum class Content {
    kManifests,  // There may be none, as in a file of comments.
    kOther,      // It is another file of a repository, such as a package.json.
  };

  Content content = Content::kManifests;
  std::vector<Manifest> manifests = {};
  bool ends_within_line = false;        // An interrupted download nearly always does.
  bool may_be_failed_download = false;  // It has no object, and is blank, cut off or like a page of error.
  std::optional<std::vector<std::string>> resources = {};  // of a kustomization
  std::string sum = {}, error = {};
};

struct ManifestSet {
  std::map<std::string, ManifestFile> files;
  SiteValues values;
  bool was_in_force = false;  // Its files then count as complete, even if it lacks later objects.

  std::vector<std::string> other_files() const;
  bool has_objects() const;
};

ManifestSet read_manifest_set(const SetFiles& files, SiteValues values);

}  // namespace mk::node

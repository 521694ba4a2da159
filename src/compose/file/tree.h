#pragma once

#include <list>

#include "file/variables.h"

// The files of a project as one tree: interpolated, extended and merged as Compose does that.
namespace mk::compose {

struct Origin {
  std::string file;       // as messages name it
  std::string directory;  // to which its paths are relative
};

struct Node {
  enum class Kind : std::uint8_t { kNull, kScalar, kList, kMap };
  enum class Merge : std::uint8_t { kUsual, kOverride, kReset };

  Kind kind = Kind::kNull;
  Merge merge = Merge::kUsual;
  const Origin* origin = nullptr;
  int line = 0;
  std::string key;
  std::string text, written;  // of a scalar, after and before the interpolation
  bool is_number = false;     // It was a number without quotes.
  bool is_secret = false;     // The text has the value of a variable.
  bool has_unset = false;     // It lacks one.
  mutable bool is_read = false;
  std::vector<Node> children;

  explicit operator bool() const { return kind != Kind::kNull; }
  // Marks the entry as read. An absent one is a null node without an origin.
  const Node& operator[](std::string_view name) const;
  std::string place() const;  // "compose.yaml:12"
};

// The nodes refer to this object. Keys with several forms have only their long one, such as a map for
// `environment` and a list for `env_file`.
class TreeLoader {
 public:
  TreeLoader(const Values& variables, Interpolator& interpolator, std::string working_directory)
      : variables_(variables),
        interpolator_(interpolator),
        working_directory_(std::move(working_directory)) {}

  Result<Node> load(const std::vector<std::string>& files, const std::string& directory);
  // The last top-level `name`, or "". The variables of other keys may lack their values.
  Result<std::string> name_in(const std::vector<std::string>& files);
  const Values& unset_variables() const { return unset_; }  // each with its first place

 private:
  Result<std::vector<Node>> parse(const std::string& path, const std::string& directory);
  Result<Node> prepare(Node document);
  Result<void> interpolate(Node& node);
  Result<Node> extended(const Node& document, const Node& service, int depth);

  const Values& variables_;
  Interpolator& interpolator_;
  const std::string working_directory_;
  std::list<Origin> origins_;
  std::map<std::string, Node> bases_;  // the files that `extends` names
  std::size_t copies_left_ = 1'000'000;
  Values unset_;
};

// An absolute path in its normal form.
std::string path_from(const std::string& directory, std::string_view path);
std::string parent_of(const std::string& path);
// The path as a message shows it to someone in that directory.
std::string shown_from(const std::string& directory, const std::string& path);

}  // namespace mk::compose

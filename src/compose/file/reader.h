#pragma once

#include "file/tree.h"

namespace mk::compose {

// Reads the values of a tree by their types. A mistake is recorded and reads as absent, so that one run
// reports all of them.
class Reader {
 public:
  Reader(const Node& tree, const Values& values, Interpolator& expander)
      : root(tree), variables(values), interpolator(expander) {}

  const Node& root;
  const Values& variables;
  Interpolator& interpolator;

  const std::string& text(const Node& node);
  bool flag(const Node& node, bool fallback = false);
  std::optional<std::int64_t> integer(const Node& node, std::int64_t least = 0,
                                      std::int64_t most = INT32_MAX);
  std::optional<std::int64_t> bytes(const Node& node);                 // "512m"
  std::optional<std::int64_t> seconds(const Node& node);               // "1m30s", rounded up
  std::optional<std::int64_t> mode(const Node& node);                  // of a file
  std::string path(const Node& node, std::string_view written) const;  // absolute
  // The elements of a list, and the entries of a map whose keys the user chooses.
  const std::vector<Node>& list(const Node& node);
  const std::vector<Node>& entries(const Node& node);
  // A map with known keys. The keys that nobody reads are refused in the end.
  const Node& map(const Node& node);
  // The entry of a top-level section, such as "volumes", that `user` names. nullptr: it is not defined.
  const Node* definition(std::string_view section, const std::string& name, const Node& user);

  void refuse(const Node& node, std::string_view why);
  void refuse(const std::string& place, std::string_view why);
  // Each text is noted once, at its first place.
  void note(const std::string& place, std::string text);
  // Notes these keys of the map, which are harmless.
  void pass_over(const Node& map, std::initializer_list<std::string_view> keys, std::string_view why = "");
  // Accepts the node with all its content.
  static void skip(const Node& node);

  // Refuses the unread keys. Returns the notes, or an error with all problems.
  Result<std::vector<std::string>> finish();

 private:
  bool has_kind(const Node& node, Node::Kind kind);
  void refuse_unread(const Node& node, int depth);

  std::vector<std::string> problems_, notes_;
  std::set<std::string> said_;
  std::map<std::pair<std::string, std::string>, const Node*> definitions_;
};

}  // namespace mk::compose

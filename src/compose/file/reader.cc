#include "file/reader.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>

#include "mk/api/duration.h"
#include "mk/api/quantity.h"
#include "mk/base/strings.h"

namespace mk::compose {
namespace {

constexpr std::string_view kFlatten =
    "run `docker compose config --no-interpolate > flat.yaml`, and then `mk compose -f flat.yaml up`";
constexpr std::string_view kNoFixedAddress =
    "pods get their addresses from the node, so remove the key and let other services use the name";
constexpr std::string_view kGpu =
    "list the GPU under `devices`, or use `runtime: nvidia` with the variable NVIDIA_VISIBLE_DEVICES";

std::string_view advice_for_key(std::string_view key) {
  static const std::map<std::string_view, std::string_view> advice{
      {"include", kFlatten},
      {"ipv4_address", kNoFixedAddress},
      {"ipv6_address", kNoFixedAddress},
      {"mac_address", kNoFixedAddress},
      {"gpus", kGpu},
      {"devices", kGpu},  // of deploy.resources.reservations
      {"volumes_from", "list those volumes under `volumes` of this service"},
      {"external_links", "publish the port of the other container, and use the node's address"},
      {"device_cgroup_rules", "list the devices under `devices`"},
      {"driver_opts", "remove it, or create a claim for the volume and mark the volume as `external`"},
  };
  const auto found = advice.find(key);
  return found != advice.end() ? found->second
                               : "check its spelling, and remove it if the project works without it";
}

}  // namespace

bool Reader::has_kind(const Node& node, Node::Kind kind) {
  if (node.kind == kind) return true;
  constexpr std::array kWords{"empty", "a single value", "a list", "a map"};
  if (node)
    refuse(node, fmt::format("{} must be {}", node.key.empty() ? "this element" : "`" + node.key + "`",
                             kWords.at(static_cast<std::size_t>(kind))));
  return false;
}

const std::string& Reader::text(const Node& node) {
  static const std::string none;
  return has_kind(node, Node::Kind::kScalar) ? node.text : none;
}

bool Reader::flag(const Node& node, bool fallback) {
  if (!has_kind(node, Node::Kind::kScalar)) return fallback;
  const std::string word = to_lower(node.text);
  if (word == "true" || word == "yes" || word == "y" || word == "on") return true;
  if (word != "false" && word != "no" && word != "n" && word != "off")
    refuse(node, fmt::format("`{}` must be true or false", node.key));
  return false;
}

std::optional<std::int64_t> Reader::integer(const Node& node, std::int64_t least, std::int64_t most) {
  if (!has_kind(node, Node::Kind::kScalar)) return std::nullopt;
  const auto number = parse_int(node.text);
  if (number && *number >= least && *number <= most) return number;
  refuse(node, fmt::format("`{}` must be a whole number from {} to {}", node.key, least, most));
  return std::nullopt;
}

// As in Docker, every unit is a power of 1024.
std::optional<std::int64_t> Reader::bytes(const Node& node) {
  if (!has_kind(node, Node::Kind::kScalar)) return std::nullopt;
  const std::string written = to_lower(node.text);
  const std::size_t end = std::min(written.find_first_not_of("0123456789."), written.size());
  std::string unit(trim(std::string_view(written).substr(end)));
  for (const char ending : {'b', 'i'})
    if (unit.ends_with(ending)) unit.pop_back();
  std::string suffix;
  if (unit.size() == 1) suffix = {static_cast<char>(std::toupper(unit[0])), 'i'};
  const auto amount = api::Quantity::parse(written.substr(0, end) + suffix);
  if (end > 0 && unit.size() <= 1 && amount.ok()) return amount->value();
  refuse(node, fmt::format("`{}` must be a size such as 512m", node.key));
  return std::nullopt;
}

std::optional<std::int64_t> Reader::seconds(const Node& node) {
  if (!has_kind(node, Node::Kind::kScalar)) return std::nullopt;
  constexpr std::int64_t kSecond = 1'000'000'000;
  const auto nanoseconds = api::parse_duration(node.text);
  if (nanoseconds && *nanoseconds >= 0 && *nanoseconds / kSecond < INT32_MAX)
    return (*nanoseconds + kSecond - 1) / kSecond;
  refuse(node, fmt::format("`{}` must be a duration such as 1m30s", node.key));
  return std::nullopt;
}

// YAML has made an unquoted mode decimal, and Compose reads a quoted one as octal.
std::optional<std::int64_t> Reader::mode(const Node& node) {
  if (!has_kind(node, Node::Kind::kScalar)) return std::nullopt;
  std::int64_t out = 0;
  const char* end = node.text.data() + node.text.size();
  const auto parsed = std::from_chars(node.text.data(), end, out, node.is_number ? 10 : 8);
  if (parsed.ec == std::errc() && parsed.ptr == end && out >= 0 && out <= 07777) return out;
  refuse(node, "`mode` must be a mode such as 0440");
  return std::nullopt;
}

std::string Reader::path(const Node& node, std::string_view written) const {
  const auto home = variables.find("HOME");
  if (!written.starts_with('~') || home == variables.end()) return path_from(node.origin->directory, written);
  return path_from(home->second, fmt::format("./{}", written.substr(1)));
}

const std::vector<Node>& Reader::list(const Node& node) {
  static const std::vector<Node> none;
  if (!has_kind(node, Node::Kind::kList)) return none;
  for (const Node& each : node.children) {
    each.is_read = true;
    if (!each) refuse(each, fmt::format("`{}` has an empty element", node.key));
  }
  return node.children;
}

const std::vector<Node>& Reader::entries(const Node& node) {
  for (const Node& each : map(node).children) each.is_read = true;
  return map(node).children;
}

const Node& Reader::map(const Node& node) {
  static const Node none;
  return has_kind(node, Node::Kind::kMap) ? node : none;
}

const Node* Reader::definition(std::string_view section, const std::string& name, const Node& user) {
  if (definitions_.empty())
    for (const char* each : {"volumes", "networks", "secrets", "configs"})
      for (const Node& entry : map(root[each]).children) definitions_[{each, entry.key}] = &entry;
  const auto found = definitions_.find({std::string(section), name});
  if (found != definitions_.end()) {
    found->second->is_read = true;
    return found->second;
  }
  if (section != "networks" || name != "default")
    refuse(user, fmt::format("the top-level key `{}` must define {}", section, name));
  return nullptr;
}

void Reader::refuse(const Node& node, std::string_view why) {
  skip(node);
  refuse(node.place(), why);
}

void Reader::refuse(const std::string& place, std::string_view why) {
  std::string line = fmt::format("{}: {}", place, why);
  if (said_.insert(line).second) problems_.push_back(std::move(line));
}

void Reader::note(const std::string& place, std::string text) {
  if (said_.insert(text).second) notes_.push_back(fmt::format("{}: {}", place, text));
}

void Reader::pass_over(const Node& map, std::initializer_list<std::string_view> keys, std::string_view why) {
  for (const std::string_view key : keys) {
    const Node& node = map[key];
    if (!node) continue;
    skip(node);
    note(node.place(), fmt::format("`{}` has no effect{}{}", key, why.empty() ? "" : "; ", why));
  }
}

void Reader::skip(const Node& node) {
  if (node.origin != nullptr) node.is_read = true;
  std::ranges::for_each(node.children, skip);
}

void Reader::refuse_unread(const Node& node, int depth) {
  for (const Node& child : node.children) {
    // The top-level sections may have services of other profiles, and definitions that no service uses.
    const bool may_be_unused = depth == 1 || child.key.starts_with("x-");
    if (child.is_read)
      refuse_unread(child, depth + 1);
    else if (!may_be_unused)
      refuse(child, fmt::format("mk cannot apply `{}`; {}", child.key, advice_for_key(child.key)));
  }
}

Result<std::vector<std::string>> Reader::finish() {
  constexpr std::size_t kShownMax = 30;
  refuse_unread(root, 0);
  if (problems_.empty()) return notes_;
  if (problems_.size() > kShownMax) {
    problems_[kShownMax] = fmt::format("{} more problems follow these", problems_.size() - kShownMax);
    problems_.resize(kShownMax + 1);
  }
  return Error(Reason::kInvalid, join(problems_, "\n"));
}

}  // namespace mk::compose

#include "file/tree.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "mk/api/places.h"
#include "mk/api/yaml_tree.h"
#include "mk/base/c_string.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"

namespace mk::compose {
namespace {

using NodeKind = Node::Kind;

Error error_at(const Node& node, std::string_view why) {
  return {Reason::kInvalid, fmt::format("{}: {}", node.place(), why)};
}

bool is_among(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::count(words, word) > 0;
}

// Compose reads an unquoted number or boolean, and prints it again: 010 becomes 8, and 1.10 becomes 1.1.
std::string reprinted(const std::string& plain) {
  if (is_among(plain, {"True", "TRUE", "False", "FALSE"})) return to_lower(plain);
  if (plain.find_first_of("+-.0123456789") != 0) return plain;
  const api::Json value = api::parse_yaml(plain).value_or(api::Json());
  if (value.is_double()) return fmt::format("{}", value.get_double());
  return value.is_number() ? api::to_json(value) : plain;
}

Node node_of(api::YamlNode yaml, const Origin& origin) {
  using Yaml = api::YamlNode::Kind;
  Node out;
  out.kind = yaml.kind == Yaml::kMap    ? NodeKind::kMap
             : yaml.kind == Yaml::kList ? NodeKind::kList
                                        : NodeKind::kScalar;
  if (yaml.tag == "!override") out.merge = Node::Merge::kOverride;
  if (yaml.tag == "!reset") out.merge = Node::Merge::kReset;
  if (yaml.tag == "!!null" || (yaml.is_plain && is_among(yaml.text, {"", "~", "null", "Null", "NULL"})))
    out.kind = NodeKind::kNull;
  out.origin = &origin;
  out.line = yaml.line;
  out.key = std::move(yaml.key);
  if (out) out.written = yaml.is_plain ? reprinted(yaml.text) : std::move(yaml.text);
  out.is_number = yaml.is_plain && parse_int(out.written);
  for (api::YamlNode& child : yaml.children) out.children.push_back(node_of(std::move(child), origin));
  return out;
}

Node* entry_of(Node& map, std::string_view key) {
  const auto found = std::ranges::find(map.children, key, &Node::key);
  return found == map.children.end() ? nullptr : &*found;
}

// Turns a scalar into a list or a map with that one element.
void wrap_scalar(Node* node, NodeKind kind, std::string key = "") {
  if (node == nullptr || node->kind != NodeKind::kScalar) return;
  Node element = *node;
  element.key = std::move(key);
  element.merge = Node::Merge::kUsual;
  node->kind = kind;
  node->children = {std::move(element)};
}

// Turns a list of "KEY=VALUE" and "KEY" into a map, in which the last value of a key counts.
void list_to_map(Node* node) {
  if (node == nullptr || node->kind != NodeKind::kList) return;
  if (std::ranges::any_of(node->children, [](const Node& each) { return each.kind != NodeKind::kScalar; }))
    return;
  std::map<std::string, Node> entries;
  for (Node& each : node->children) {
    const std::size_t equals = each.text.find('=');
    each.key = each.text.substr(0, equals);
    each.text.erase(0, each.key.size() + 1);
    if (equals == std::string::npos) each.kind = NodeKind::kNull;
    const std::string key = each.key;
    entries[key] = std::move(each);
  }
  node->kind = NodeKind::kMap;
  node->children.clear();
  for (auto& [key, value] : entries) node->children.push_back(std::move(value));
}

// Turns the map of `extra_hosts` into its list, in which a name may have several addresses.
void hosts_to_list(Node* node) {
  if (node == nullptr || node->kind != NodeKind::kMap) return;
  node->kind = NodeKind::kList;
  for (Node& host : std::exchange(node->children, {})) {
    wrap_scalar(&host, NodeKind::kList);
    for (Node& address : host.children) {
      address.text.insert(0, host.key + "=");
      node->children.push_back(std::move(address));
    }
  }
}

void to_long_forms(Node& service) {
  for (const char* key : {"annotations", "depends_on", "environment", "labels", "networks", "sysctls"})
    list_to_map(entry_of(service, key));
  for (const char* key : {"dns", "dns_search", "env_file", "tmpfs"})
    wrap_scalar(entry_of(service, key), NodeKind::kList);
  hosts_to_list(entry_of(service, "extra_hosts"));
  wrap_scalar(entry_of(service, "extends"), NodeKind::kMap, "service");
  if (Node* build = entry_of(service, "build")) {
    wrap_scalar(build, NodeKind::kMap, "context");
    for (const char* key : {"args", "labels"}) list_to_map(entry_of(*build, key));
  }
}

void drop_resets(Node& node) {
  std::erase_if(node.children, [](const Node& each) { return each.merge == Node::Merge::kReset; });
  std::ranges::for_each(node.children, drop_resets);
}

// Lists are joined. Whoever reads one with unique elements, such as `volumes`, takes the last of each.
void merge_into(Node& base, Node over) {
  const bool is_command =
      is_among(over.key, {"command", "entrypoint", "test"}) && over.kind != NodeKind::kMap;
  if (!over && !is_command) return;
  if (over.kind != base.kind || over.kind == NodeKind::kScalar || over.merge != Node::Merge::kUsual ||
      is_command) {
    base = std::move(over);
    return;
  }
  std::map<std::string, std::size_t> positions;
  for (std::size_t i = 0; base.kind == NodeKind::kMap && i < base.children.size(); ++i)
    positions[base.children[i].key] = i;
  // A variable without a value takes that of the environment, also in place of an earlier one.
  const bool has_variables = is_among(over.key, {"environment", "args"});
  for (Node& child : over.children) {
    const auto found = positions.find(child.key);
    if (found == positions.end())
      base.children.push_back(std::move(child));
    else if (child.merge == Node::Merge::kReset || (has_variables && !child))
      base.children[found->second] = std::move(child);
    else
      merge_into(base.children[found->second], std::move(child));
  }
}

std::size_t count_nodes(const Node& node) {
  std::size_t out = 1 + node.text.size() / sizeof node;
  for (const Node& child : node.children) out += count_nodes(child);
  return out;
}

}  // namespace

const Node& Node::operator[](std::string_view name) const {
  static const Node absent;
  const auto found = std::ranges::find(children, name, &Node::key);
  if (kind != Kind::kMap || found == children.end()) return absent;
  found->is_read = true;
  return *found;
}

std::string Node::place() const {
  return fmt::format("{}:{}", origin->file, line);
}

std::string path_from(const std::string& directory, std::string_view path) {
  return api::places::normal_path(path.starts_with('/') ? std::string(path)
                                                        : fmt::format("{}/{}", directory, path));
}

std::string parent_of(const std::string& path) {
  return std::filesystem::path(path).parent_path();
}

std::string shown_from(const std::string& directory, const std::string& path) {
  if (!api::places::lies_within(path, directory)) return path;
  return std::filesystem::path(path).lexically_relative(directory);
}

Result<std::vector<Node>> TreeLoader::parse(const std::string& path, const std::string& directory) {
  const Origin& origin = origins_.emplace_back(Origin{shown_from(working_directory_, path), directory});
  MK_ASSIGN(const std::string text, read_foreign_file(path, kFileBytesMax));
  auto documents = api::parse_yaml_trees(text);
  if (!documents.ok()) return std::move(documents).error().wrap(origin.file);
  std::vector<Node> out;
  for (api::YamlNode& document : *documents) {
    Node node = node_of(std::move(document), origin);
    if (node && node.kind != NodeKind::kMap)
      return error_at(node, "a Compose file must be a map with the key `services`");
    if (node) out.push_back(std::move(node));
  }
  return out;
}

Result<void> TreeLoader::interpolate(Node& node) {
  for (Node& child : node.children) MK_TRY(interpolate(child));
  if (node.kind != NodeKind::kScalar || node.merge == Node::Merge::kReset) return ok();
  auto expanded = interpolator_.expand(node.written, lookup_in(variables_));
  if (!expanded.ok()) return error_at(node, expanded.error().message());
  if (has_nul(expanded->text)) return error_at(node, "the value has a NUL character");
  node.text = std::move(expanded->text);
  node.is_secret = expanded->has_value;
  node.has_unset = !expanded->unset.empty();
  for (const std::string& name : expanded->unset) unset_.emplace(name, node.place());
  return ok();
}

Result<Node> TreeLoader::prepare(Node document) {
  MK_TRY(interpolate(document));
  if (Node* services = entry_of(document, "services")) {
    if (services->children.size() > kServicesMax)
      return error_at(*services, fmt::format("a project may have {} services", kServicesMax));
    std::ranges::for_each(services->children, to_long_forms);
  }
  return document;
}

Result<Node> TreeLoader::extended(const Node& document, const Node& service, int depth) {
  constexpr int kDepthMax = 32;
  const std::size_t size = count_nodes(service);
  if (size > copies_left_) return error_at(service, "`extends` makes the project too large");
  copies_left_ -= size;
  const Node& extends = service["extends"];
  if (!extends) return service;
  if (depth > kDepthMax) return error_at(extends, "`extends` leads in a circle");
  const Node* source = &document;
  if (const Node& file = extends["file"]) {
    const std::string path = path_from(file.origin->directory, file.text);
    if (!bases_.contains(path)) {
      auto documents = parse(path, parent_of(path));
      if (!documents.ok()) return std::move(documents).error().wrap(file.place());
      if (documents->size() != 1) return error_at(file, "that file must have one document");
      MK_ASSIGN(bases_[path], prepare(std::move(documents->front())));
    }
    source = &bases_[path];
  }
  const Node& base = (*source)["services"][extends["service"].text];
  if (!base) return error_at(extends, "`extends` names no service that exists");
  MK_ASSIGN(Node out, extended(*source, base, depth + 1));
  merge_into(out, service);
  std::tie(out.key, out.origin, out.line) = std::tie(service.key, service.origin, service.line);
  std::erase_if(out.children, [](const Node& each) { return each.key == "extends"; });
  return out;
}

Result<Node> TreeLoader::load(const std::vector<std::string>& files, const std::string& directory) {
  Node out;
  for (const std::string& path : files) {
    MK_ASSIGN(std::vector<Node> documents, parse(path, directory));
    for (Node& each : documents) {
      MK_ASSIGN(Node document, prepare(std::move(each)));
      std::vector<Node> services;
      for (const Node& service : document["services"].children) {
        MK_ASSIGN(services.emplace_back(), extended(document, service, 0));
      }
      if (!services.empty()) entry_of(document, "services")->children = std::move(services);
      merge_into(out, std::move(document));
      drop_resets(out);
    }
  }
  if (!out)
    return Error(Reason::kInvalid, shown_from(working_directory_, files.front()) + ":1: the file is empty");
  return out;
}

Result<std::string> TreeLoader::name_in(const std::vector<std::string>& files) {
  Node name;
  for (const std::string& path : files) {
    MK_ASSIGN(const std::vector<Node> documents, parse(path, ""));
    for (const Node& document : documents)
      if (!document["name"].written.empty()) name = document["name"];
  }
  MK_TRY(interpolate(name));
  return name.text;
}

}  // namespace mk::compose

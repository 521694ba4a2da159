#include "manifests/site_values.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/utf8.h"
#include "mk/pki/certificate.h"

namespace mk::node {
namespace {

// No shell, template language or pod defines such a name, and YAML needs no quotes around it.
constexpr std::string_view kOpening = "$(mk.site.", kJsonClosing = "|json)";
constexpr std::size_t kValuesBytesMax = 64 << 10, kSubstitutedBytesMax = 4 << 20;

bool is_value_name(std::string_view name) {
  return !name.empty() && std::ranges::all_of(name, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
  });
}

std::string_view unquoted(std::string_view text) {
  const bool has_quotes = text.size() > 1 && (text[0] == '"' || text[0] == '\'') && text.back() == text[0];
  return has_quotes ? text.substr(1, text.size() - 2) : text;
}

class Substitution {
 public:
  explicit Substitution(const SiteValues& site) : site_(site) {}
  Result<void> apply(api::Json& node);

 private:
  Result<std::string_view> value_of(std::string_view name);
  Result<std::string> in_text(std::string_view text);
  Result<api::Json> in_string(std::string_view text);

  const SiteValues& site_;
  std::size_t bytes_ = 0;
};

Result<std::string_view> Substitution::value_of(std::string_view name) {
  if (!is_value_name(name))
    return Error(Reason::kInvalid,
                 "a variable must have the form $(mk.site.NAME), or be a whole string $(mk.site.NAME|json)");
  if (!site_.problem.empty()) return Error(Reason::kInvalid, site_.problem);
  const auto found = site_.values.find(name);
  if (found == site_.values.end())
    return Error(Reason::kInvalid, fmt::format("{} lacks the value {}", site_.path, name));
  bytes_ += found->second.size();
  if (bytes_ > kSubstitutedBytesMax) return Error(Reason::kInvalid, "the variables add more than 4 MiB");
  return std::string_view(found->second);
}

Result<std::string> Substitution::in_text(std::string_view text) {
  std::string out;
  for (auto at = text.find(kOpening); at != std::string_view::npos; at = text.find(kOpening)) {
    const std::string_view before = text.substr(0, at);
    out += before;
    text.remove_prefix(at + kOpening.size());
    if (before.ends_with('$')) {  // As in a pod's command, "$$(" stands for "$(".
      out += kOpening.substr(1);
      continue;
    }
    const auto end = text.find(')');
    MK_ASSIGN(const std::string_view value,
              value_of(end == std::string_view::npos ? "" : text.substr(0, end)));
    out += value;
    text.remove_prefix(end + 1);
  }
  return out.append(text);
}

Result<api::Json> Substitution::in_string(std::string_view text) {
  if (!text.starts_with(kOpening) || !text.ends_with(kJsonClosing)) {
    MK_ASSIGN(const std::string replaced, in_text(text));
    return api::text(replaced);
  }
  const auto name = text.substr(kOpening.size(), text.size() - kOpening.size() - kJsonClosing.size());
  MK_ASSIGN(const std::string_view value, value_of(name));
  auto parsed = api::parse_json(value, own_data());
  if (parsed.ok()) return parsed;
  return Error(Reason::kInvalid, fmt::format("the value {} in {} is not JSON", name, site_.path));
}

Result<void> Substitution::apply(api::Json& node) {
  if (node.is_string()) {
    MK_ASSIGN(node, in_string(node.get_string()));
  } else if (node.is_array()) {
    for (api::Json& each : node.get_array()) MK_TRY(apply(each));
  } else if (node.is_object()) {
    api::JsonObject replaced;
    for (auto& each : node.get_object()) {
      MK_TRY(apply(each.value()));
      MK_ASSIGN(const std::string key, in_text(each.key()));
      if (!replaced.emplace(key, std::move(each.value())).second)
        return Error(Reason::kInvalid, "a variable makes two keys of an object equal");
    }
    node = std::move(replaced);
  }
  return ok();
}

// An error may quote any part of a value that is used as JSON.
void add_parts(const api::Json& node, std::vector<std::string>& out) {
  if (node.is_array())
    for (const api::Json& each : node.get_array()) add_parts(each, out);
  if (node.is_object())
    for (const auto& each : node.get_object()) {
      out.emplace_back(each.key());
      add_parts(each.value(), out);
    }
  if (node.is_string()) out.emplace_back(node.get_string());
  if (node.is_number()) out.push_back(api::to_json(node));
}

}  // namespace

Result<SiteValues> SiteValues::parse(std::string_view text) {
  SiteValues out;
  int number = 0;
  for (const std::string_view raw : split(text, '\n')) {
    ++number;
    const std::string_view line = trim(raw);
    if (line.empty() || line.starts_with('#')) continue;
    const auto equals = line.find('=');
    const std::string_view name = trim(line.substr(0, equals));
    if (equals == std::string_view::npos || !is_value_name(name) || !is_valid_utf8(line))
      return Error(Reason::kInvalid, fmt::format("line {} is not of the form NAME=value", number));
    if (!out.values.emplace(name, unquoted(trim(line.substr(equals + 1)))).second)
      return Error(Reason::kInvalid, fmt::format("line {} repeats a name", number));
  }
  return out;
}

SiteValues SiteValues::read(const std::string& path) {
  const auto text = read_foreign_file(path, kValuesBytesMax);
  struct stat info {};
  if (!text.ok() && text.error().is(Reason::kNotFound)) return {.path = path};
  if (!text.ok()) return {.path = path, .problem = text.error().message()};
  if (sys::stat(path, &info) != 0 || (info.st_mode & (S_IRWXG | S_IRWXO)) != 0)
    return {.path = path, .problem = fmt::format("other users have access to {0}; run chmod 600 {0}", path)};
  auto parsed = parse(*text);
  if (!parsed.ok()) return {.path = path, .problem = path + ": " + parsed.error().message()};
  return {.values = std::move(parsed->values), .path = path, .modified = info.st_mtim.tv_sec};
}

std::string SiteValues::digest() const {
  std::string all = problem;
  for (const auto& [name, value] : values) all += fmt::format("\n{}={}", name, value);
  return pki::sha256_hex(all);
}

Result<void> SiteValues::substitute(api::Json& document) const {
  return Substitution(*this).apply(document);
}

std::string SiteValues::redact(std::string text) const {
  constexpr std::size_t kShortestSecret = 4;
  std::vector<std::string> parts, secrets;
  for (const auto& [name, value] : values) {
    parts.push_back(value);
    add_parts(api::parse_json(value, own_data()).value_or(api::Json()), parts);
  }
  for (const std::string& value : parts) {
    if (value.size() < kShortestSecret) continue;
    const std::string quoted = api::to_json(api::text(value));
    secrets.insert(secrets.end(), {value, quoted.substr(1, quoted.size() - 2)});
  }
  std::ranges::sort(secrets, std::greater(), &std::string::size);
  for (const std::string& secret : secrets) text = replace_all(std::move(text), secret, "***");
  return text;
}

}  // namespace mk::node

#include "support/settings.h"

#include <algorithm>

#include "mk/base/strings.h"
#include "mk/base/url_parts.h"
#include "mk/cmd/shell_words.h"

namespace mk::cmd {
namespace {

constexpr const char* kRemoved = "(removed)";

// A misspelled key has no effect, but its value is still a secret.
std::string canonical_key(std::string key) {
  key = replace_all(to_lower(key), "_", "-");
  if (key.ends_with('+')) key.pop_back();
  return key.erase(0, key.find_first_not_of('-'));
}

// A mistake such as "{token:abc}" makes a secret part of a key. The name for messages is cut before it.
const std::string& key_without_secret(const api::Setting& setting) {
  const bool whole = !setting.children.empty() || setting.name == '"' + setting.key + '"';
  return whole ? setting.key : setting.name;
}

// A quote in a comment must not shift the quotes of the lines after it.
std::vector<std::string> words_without_comments(std::string_view bytes) {
  std::string text;
  for (const auto line : split(bytes, '\n'))
    if (!trim(line).starts_with('#')) text.append(line).push_back('\n');
  return words_of(text);
}

}  // namespace

SettingsRedactor::SettingsRedactor(const FlagSet& flags) : flags_(flags) {
  for (const Flag& flag : flags.all())
    if (flag.secret) seen_.insert(flag.given.begin(), flag.given.end());
}

std::string SettingsRedactor::config(const std::string& path, std::string_view bytes) {
  return yaml(
      path, bytes, [this](std::string key) { return flags_.is_secret(canonical_key(std::move(key))); },
      [this](std::string key) { return flags_.look_up(canonical_key(std::move(key))) == nullptr; });
}

std::string SettingsRedactor::registries(const std::string& path, std::string_view bytes) {
  return yaml(
      path, bytes,
      [](std::string key) {
        key = canonical_key(std::move(key));
        return key == "auth" || key == "password" || key.ends_with("token");
      },
      [](const std::string& key) { return key != "mirrors" && key != "configs"; });
}

std::string SettingsRedactor::yaml(const std::string& path, std::string_view bytes, const IsSecret& is_secret,
                                   const IsSecret& is_unknown) {
  const auto file = api::SettingsFile::parse(path, bytes);
  if (!file.ok()) return "# left out: " + file.error().message() + "\n";
  // Two passes, because an alias can repeat a secret under an earlier key.
  remember(file->root(), false, is_secret);
  api::Json settings = without_seen(file->root());
  if (settings.is_object())
    for (auto& each : settings.get_object())
      if (is_unknown(each.key())) each.value() = kRemoved;  // It may be a misspelled secret.
  return api::to_yaml(settings);
}

void SettingsRedactor::remember(const api::Setting& setting, bool secret, const IsSecret& is_secret) {
  secret = secret || is_secret(setting.key);
  if (secret && !setting.text.empty()) seen_.insert(setting.text);
  for (const api::Setting& child : setting.children) remember(child, secret, is_secret);
}

api::Json SettingsRedactor::without_seen(const api::Setting& setting) const {
  if (setting.kind == api::Setting::Kind::kList) {
    api::JsonArray list;
    for (const api::Setting& child : setting.children) list.push_back(without_seen(child));
    return list;
  }
  if (setting.kind == api::Setting::Kind::kMap) {
    api::JsonObject map;
    for (const api::Setting& child : setting.children) map[key_without_secret(child)] = without_seen(child);
    return map;
  }
  if (setting.is_null) return nullptr;
  return api::text(seen_.contains(setting.text) ? kRemoved : setting.text);
}

std::string SettingsRedactor::remove(std::string secret) {
  seen_.insert(std::move(secret));
  return kRemoved;
}

std::string SettingsRedactor::arguments(std::string_view bytes) {
  std::vector<std::string> words = words_without_comments(bytes);
  for (std::size_t i = 0; i < words.size(); ++i) {
    const auto equals = words[i].find('=');
    if (!words[i].starts_with('-') || !flags_.is_secret(words[i].substr(0, equals))) continue;
    if (equals != std::string::npos) {
      words[i] = words[i].substr(0, equals + 1) + remove(words[i].substr(equals + 1));
    } else if (++i < words.size()) {
      words[i] = remove(words[i]);
    }
  }
  return join(words, " ") + "\n";
}

// Only the values of mk's own settings are kept: any other variable may be a credential of a plugin.
std::string SettingsRedactor::variables(std::string_view bytes) {
  constexpr std::string_view kNameLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_";
  std::string out;
  for (const std::string& word : words_without_comments(bytes)) {
    const auto equals = word.find_first_not_of(kNameLetters);
    if (equals == std::string::npos || word[equals] != '=') continue;
    const std::string name = word.substr(0, equals);
    std::string value = word.substr(equals + 1);
    const Flag* flag = flags_.look_up_variable(name);
    if (flag != nullptr && flag->secret) value = remove(value);
    if (flag == nullptr && !to_lower(name).ends_with("_proxy")) value = kRemoved;
    if (const auto at = value.rfind('@');
        flag == nullptr && at != std::string::npos) {  // a proxy's credentials
      const std::size_t user = value.size() - UrlParts(value).after_scheme.size();
      value = value.substr(0, user) + remove(value.substr(user, at - user)) + value.substr(at);
    }
    out += name + "=" + value + "\n";
  }
  return out;
}

}  // namespace mk::cmd

#include "support/redact.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <cctype>
#include <span>
#include <utility>

namespace mk::cmd {

using api::Json;

namespace {

struct Pattern {
  Pattern(const char* secret_, const char* instead_) : secret(secret_), instead(instead_) {}
  re2::RE2 secret;
  const char* instead;
};

std::span<const Pattern> patterns() {
  static const Pattern kPatterns[] = {
      {R"((?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?-----END [A-Z ]*PRIVATE KEY-----)", "(removed)"},
      {R"(K10[0-9a-f]{16,}::[^\s"']+)", "(removed)"},                                // join tokens
      {R"(eyJ[\w-]{8,}\.[\w-]+\.[\w-]*)", "(removed)"},                              // JSON web tokens
      {R"((://[^/\s:@]*:)[^/\s@]+@)", R"(\1(removed)@)"},                            // in URLs
      {R"((?i)(_proxy["']?\s*[=:]\s*["']?[^/\s:@]*:)[^/\s]+@)", R"(\1(removed)@)"},  // without a scheme
      {R"((?i)(\bbearer\s+)[\w.~+/=-]{16,})", R"(\1(removed))"},
      {R"((?i)(\bauthorization:\s*\w+\s+)\S+)", R"(\1(removed))"},  // in HTTP
      {R"re((?i)((?:password|passwd|secret|token|(?:api|secret|access)[_-]?key)["']?\s*[=:]\s*))re"
       R"re((?:"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|["']?[^\s"',;&]+))re",
       R"(\1(removed))"},
      {R"((?i)(--[\w-]*(?:password|secret|token|key)["']?\s+["']?)[^\s"']+)", R"(\1(removed))"},  // flags
  };
  return kPatterns;
}

bool is_secret_name(std::string_view name) {
  constexpr std::string_view kEnds[] = {"password",    "passwd",    "passphrase",   "token",
                                        "secret",      "apikey",    "secretkey",    "privatekey",
                                        "credentials", "accesskey", "authorization"};
  std::string plain;
  for (const char c : name) {
    if (std::isalnum(static_cast<unsigned char>(c)) != 0)
      plain.push_back(static_cast<char>(std::tolower(static_cast<unsigned char>(c))));
  }
  return std::any_of(std::begin(kEnds), std::end(kEnds), [&](auto end) { return plain.ends_with(end); });
}

Json removed(const Json& value) {
  const std::string_view text = value.is_string() ? std::string_view(value.get_string()) : std::string_view();
  if (text.ends_with(" characters removed)")) return value;  // by another rule
  return api::text(fmt::format("({} characters removed)", text.size()));
}

void redact_values(Json& object, std::string_view path) {
  if (api::find(object, path) == nullptr) return;
  api::JsonObject values = api::object(object, path);
  for (auto& [key, value] : values) value = removed(value);
  api::set(object, path, std::move(values));
}

// Whether the next argument of a command is a secret, or a value of a Helm chart.
bool is_flag_with_secret(const Json& argument) {
  const std::string_view flag = argument.is_string() ? std::string_view(argument.get_string()) : "";
  return flag.starts_with("--") && flag.find('=') == std::string_view::npos &&
         (flag == "--set" || flag.starts_with("--set-") || is_secret_name(flag));
}

void redact(Json& value);

void remove_leaves(Json& value) {
  if (value.is_object()) {
    for (auto& member : value.get_object()) remove_leaves(member.value());
  } else if (value.is_array()) {
    for (Json& each : value.get_array()) remove_leaves(each);
  } else {
    value = removed(value);
  }
}

// Variables, and the headers of probes, hooks and HTTPRoutes, are lists of names and values.
bool has_secret_values(std::string_view key) {
  return key == "env" || key == "httpHeaders" || key == "headers" || key == "set" || key == "add";
}

void redact_member(std::string_view key, Json& value) {
  if (has_secret_values(key) && value.is_array()) {
    for (Json& variable : value.get_array()) {
      if (const Json* text = api::find(variable, "value")) api::set(variable, "value", removed(*text));
    }
    redact(value);
  } else if (value.is_object() && (key == "set" || key == "values" || key == "customRequestHeaders")) {
    remove_leaves(value);  // of a Helm chart or a Middleware
  } else if ((value.is_string() || value.is_number()) &&
             (is_secret_name(key) || key == "valuesContent" || key == "chartContent")) {
    value = removed(value);
  } else {
    redact(value);
  }
}

void redact(Json& value) {
  if (value.is_string()) {
    value = api::text(redact_text(std::string(value.get_string())));
  } else if (value.is_array()) {
    bool secret = false;
    for (Json& each : value.get_array()) {
      const bool next_is_secret = is_flag_with_secret(each);
      if (std::exchange(secret, next_is_secret)) each = removed(each);
      redact(each);
    }
  } else if (value.is_object()) {
    for (auto& [key, member] : value.get_object()) redact_member(key, member);
  }
}

}  // namespace

std::string redact_text(std::string text) {
  for (const Pattern& pattern : patterns()) re2::RE2::GlobalReplace(&text, pattern.secret, pattern.instead);
  return text;
}

void redact_object(Json& object) {
  for (const char* path : {"data", "stringData", "binaryData"}) redact_values(object, path);
  api::erase(object, "metadata.managedFields");
  if (api::find(object, "metadata.annotations") != nullptr) {
    api::JsonObject annotations = api::object(object, "metadata.annotations");
    annotations.erase("kubectl.kubernetes.io/last-applied-configuration");
    api::set(object, "metadata.annotations", std::move(annotations));
  }
  redact(object);
}

}  // namespace mk::cmd

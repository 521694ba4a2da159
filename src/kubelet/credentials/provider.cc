#include "credentials/provider.h"

#include <fmt/format.h>
#include <fnmatch.h>

#include <algorithm>
#include <functional>
#include <set>

#include "mk/base/c_string.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "settings/settings.h"

namespace mk::kubelet {
namespace {

constexpr std::string_view kApi = "credentialprovider.kubelet.k8s.io/";

Error invalid(const std::string& what) {
  return Error(Reason::kInvalid, "credential providers: " + what);
}

struct Location {
  std::vector<std::string> labels;
  std::string port, path;
};

Location locate(std::string_view text) {
  for (const std::string_view scheme : {"https://", "http://"})
    if (text.starts_with(scheme)) text.remove_prefix(scheme.size());
  Location out;
  const auto slash = std::min(text.find('/'), text.size());
  out.path = text.substr(slash);
  const auto host = text.substr(0, slash);
  const auto colon = std::min(host.find(':'), host.size());
  out.port = host.substr(colon);
  for (const auto label : split(host.substr(0, colon), '.')) out.labels.emplace_back(label);
  return out;
}

Result<AccountWish> parse_account_wish(const api::Json& json, const std::string& where) {
  AccountWish out;
  out.audience = api::str(json, "serviceAccountTokenAudience");
  if (out.audience.empty()) return invalid(where + ": serviceAccountTokenAudience is required");
  const auto cache = api::str(json, "cacheType");
  if (cache != "Token" && cache != "ServiceAccount")
    return invalid(fmt::format("{}: cacheType \"{}\" is none of ServiceAccount, Token", where, cache));
  out.per_pod = cache == "Token";
  if (api::find(json, "requireServiceAccount") == nullptr)
    return invalid(where + ": requireServiceAccount is required");
  out.required = api::flag(json, "requireServiceAccount");
  out.required_annotations = api::strings(json, "requiredServiceAccountAnnotationKeys");
  out.optional_annotations = api::strings(json, "optionalServiceAccountAnnotationKeys");
  if (!out.required && !out.required_annotations.empty())
    return invalid(where + ": requiredServiceAccountAnnotationKeys need requireServiceAccount");
  std::set<std::string> keys(out.required_annotations.begin(), out.required_annotations.end());
  keys.insert(out.optional_annotations.begin(), out.optional_annotations.end());
  if (keys.size() != out.required_annotations.size() + out.optional_annotations.size())
    return invalid(where + ": duplicate annotation key");
  return out;
}

Result<CredentialProvider> parse_provider(const api::Json& json, const std::string& folder) {
  const std::string name(api::str(json, "name"));
  if (name.empty() || name == "." || name == ".." || name.find_first_of("/ ") != std::string::npos)
    return invalid(fmt::format("\"{}\" is not the name of a program in {}", name, folder));
  CredentialProvider out;
  out.program = folder + "/" + name;
  if (!file_exists(out.program)) return invalid(out.program + " does not exist");
  out.api_version = api::str(json, "apiVersion");
  if (!out.api_version.starts_with(kApi))
    return invalid(fmt::format("apiVersion of {} must be {}v1", name, kApi));
  if (const auto* wish = api::find(json, "tokenAttributes")) {
    if (out.api_version != "credentialprovider.kubelet.k8s.io/v1")
      return invalid("tokenAttributes of " + name + " needs apiVersion credentialprovider.kubelet.k8s.io/v1");
    MK_ASSIGN(out.account, parse_account_wish(*wish, "tokenAttributes of " + name));
  }
  out.arguments = api::strings(json, "args");
  out.images = api::strings(json, "matchImages");
  if (out.images.empty()) return invalid("matchImages of " + name + " is empty");
  for (const auto& variable : api::list(json, "env"))
    out.environment.push_back(fmt::format("{}={}", api::str(variable, "name"), api::str(variable, "value")));
  auto keep = parse_go_duration(api::str(json, "defaultCacheDuration"));
  if (!keep.ok()) return invalid("defaultCacheDuration of " + name + ": " + keep.error().message());
  out.keep = *keep;
  return out;
}

}  // namespace

Result<std::vector<CredentialProvider>> parse_credential_providers(std::string_view yaml,
                                                                   const std::string& folder) {
  MK_ASSIGN(const api::Json json, api::parse_yaml(yaml));
  if (api::str(json, "kind") != "CredentialProviderConfig")
    return invalid("the file is not a CredentialProviderConfig");
  std::vector<CredentialProvider> out;
  for (const auto& each : api::list(json, "providers")) {
    MK_ASSIGN(CredentialProvider provider, parse_provider(each, folder));
    out.push_back(std::move(provider));
  }
  if (out.empty()) return invalid("the file lists no providers");
  return out;
}

bool fits_image(std::string_view pattern, std::string_view image) {
  const Location wanted = locate(pattern), given = locate(image);
  const auto same = [](const std::string& glob, const std::string& label) {
    return !has_nul(glob) && !has_nul(label) && ::fnmatch(c_string(glob), c_string(label), 0) == 0;
  };
  return wanted.port == given.port && given.path.starts_with(wanted.path) &&
         std::equal(wanted.labels.begin(), wanted.labels.end(), given.labels.begin(), given.labels.end(),
                    same);
}

Result<ProvidedCredentials> parse_provided(const CredentialProvider& provider, std::string_view answer,
                                           std::string_view image) {
  MK_ASSIGN(const api::Json json, api::parse_json(answer, {limits::kPluginOutput, "credential providers"}));
  if (api::str(json, "kind") != "CredentialProviderResponse" ||
      api::str(json, "apiVersion") != provider.api_version)
    return Error(Reason::kInvalid,
                 "the answer is not a CredentialProviderResponse of " + provider.api_version);
  ProvidedCredentials out;
  for (const auto& entry : api::object(json, "auth"))
    out.auths.emplace_back(std::string(entry.key()),
                           RegistryAuth{std::string(api::str(entry.value(), "username")),
                                        std::string(api::str(entry.value(), "password")), ""});
  std::sort(out.auths.begin(), out.auths.end(),
            [](const auto& left, const auto& right) { return left.first > right.first; });
  const auto type = api::str(json, "cacheKeyType");
  if (type == "Image") out.scope = image;
  if (type == "Registry") out.scope = image.substr(0, image.find('/'));
  if (type != "Image" && type != "Registry" && type != "Global")
    return Error(Reason::kInvalid,
                 fmt::format("cacheKeyType \"{}\" is none of Image, Registry, Global", type));
  out.keep = provider.keep;
  if (const auto keep = api::str(json, "cacheDuration"); !keep.empty()) {
    MK_ASSIGN(out.keep, parse_go_duration(keep));
  }
  return out;
}

}  // namespace mk::kubelet

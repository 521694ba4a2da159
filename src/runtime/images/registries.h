#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "images/rewrite.h"
#include "mk/api/settings_file.h"
#include "mk/base/result.h"
#include "mk/net/curl.h"
#include "mk/runtime/reference.h"
#include "mk/runtime/runtime.h"

namespace mk::runtime {

// Where to ask for an image.
struct Endpoint {
  std::string base;        // "https://registry-1.docker.io/v2"
  std::string host;        // "registry-1.docker.io", for messages and configs
  std::string repository;  // after the mirror's rewrite
  bool mirror = false;
  bool is_peer = false;            // another node, which the proxy for images is not meant for
  bool is_direct = false;          // an API server, which mk reaches without a proxy
  bool is_scheme_guessed = false;  // a loopback address without a scheme: HTTP is tried first, then HTTPS
  bool is_confidential = false;    // the connection uses TLS or stays on this machine
  std::string query;               // of every request, without "?"; not for mirrors
  net::CurlTls tls;
  std::vector<RegistryAuth> auth;  // of registries.yaml, to try after the pod's own
};

// registries.yaml in k3s' format:
//   mirrors: {"docker.io" | "*": {endpoint: [url...], rewrite: {"^a/(.*)": "b/$1"}}}
//   configs: {"host[:port]": {auth: {username, password, auth, identity_token}, tls: {ca_file, ...}}}
class Registries {
 public:
  static Result<Registries> parse(std::string_view yaml, std::string path = "registries.yaml");
  // The file need not exist. Its warnings are logged.
  static Result<Registries> load(const std::string& path);
  const std::vector<std::string>& warnings() const { return warnings_; }

  // A registry that has an entry in `mirrors` is then asked only if that lists it as an endpoint.
  void disable_default_endpoint() { has_default_endpoint_ = false; }

  // In the order to try; the registry itself comes last.
  std::vector<Endpoint> endpoints(const Reference& reference) const;

 private:
  struct Mirror {
    std::vector<std::string> endpoints;
    std::vector<Rewrite> rewrites;  // the first that matches counts
  };
  struct Config {
    net::CurlTls tls;
    std::vector<RegistryAuth> auth;
  };

  static Result<Mirror> read_mirror(api::SettingsFile& file, const api::Setting& section);
  static Result<Config> read_config(api::SettingsFile& file, const api::Setting& section);
  const Mirror* mirror_of(const std::string& registry) const;
  Endpoint make_endpoint(std::string url, std::string repository, const std::string& registry) const;

  std::map<std::string, Mirror> mirrors_;
  std::map<std::string, Config> configs_;
  std::vector<std::string> warnings_;
  bool has_default_endpoint_ = true;
};

}  // namespace mk::runtime

#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "cluster/chart_values.h"
#include "cluster/entry_points.h"

// The settings of the challenge DNS-01, which lego answers. Pure.
namespace mk::gateway {

inline constexpr const char* kNeedsLego =
    "The challenge DNS-01 needs the program lego, 4.9 or later, on each server";
inline constexpr const char* kCompleteLego =
    "The build at https://github.com/go-acme/lego/releases has all providers; install it as "
    "/usr/local/bin/lego";

// A wildcard and its domain share one challenge.
std::string_view challenge_domain(std::string_view host);

struct DnsChallenge {
  std::string provider;                          // lego's code; "": the challenge is off
  std::map<std::string, std::string> variables;  // of lego, with the credentials
  std::vector<std::string> resolvers;
  std::int64_t delay_seconds = 0;  // before the first check of the record
  bool checks_propagation = true;
  bool is_usable = true;          // false: a finding says why, and lego does not run
  std::set<std::string> domains;  // are ordered whether or not a route names them
  // A CNAME may be a wildcard or a tenant's, so lego follows one only for these names.
  std::set<std::string> delegated;
  // Whether the namespaces that are not trusted get no other names by DNS-01.
  bool limits_tenants = false;
  std::set<std::string> other_resolvers;  // Traefik's certificate resolvers without this challenge

  bool is_on() const { return !provider.empty(); }
  bool is_delegated(std::string_view name) const;
  std::string text() const;  // for a digest of the settings; it contains the credentials
  bool operator==(const DnsChallenge&) const = default;
};

// Applies a setting whose name begins with "acme-dns-". No error quotes a credential.
Result<void> apply_dns_setting(const std::string& name, const std::string& value,
                               const SecretLookup& find_secret, DnsChallenge& out);

// Keeps the values of one certificate resolver with a DNS challenge, because the gateway has one account and
// one provider. Returns a message about that choice, or "" if there was no other resolver.
std::string choose_dns_resolver(ChartValues& values, DnsChallenge& out);

// Reads the chart's `env` and `envFrom`. Returns the variables that lego does not get and may not need.
Result<std::vector<std::string>> read_chart_variables(const api::Json& values,
                                                      const SecretLookup& find_secret, DnsChallenge& out);

}  // namespace mk::gateway

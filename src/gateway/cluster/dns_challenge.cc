#include "cluster/dns_challenge.h"

#include <algorithm>

#include "cluster/settings.h"
#include "mk/api/secrets.h"
#include "mk/api/views/corev1.h"
#include "mk/base/strings.h"
#include "table/host_name.h"
#include "table/text.h"

namespace mk::gateway {
namespace {

constexpr std::int64_t kDelaySecondsMax = 1500;
constexpr std::size_t kValueBytesMax = 4096;  // a longer value is not expanded

bool has_form(const char* form, std::string_view text) {
  return matches_part(*make_pattern(form), text);
}

// Names without an underscore, such as PATH, HOME and GODEBUG, belong to no provider.
bool is_provider_variable(const std::string& name) {
  return has_form(R"(^[A-Z][A-Z0-9]*_\w+$)", name) &&
         (name == "LEGO_DISABLE_CNAME_SUPPORT" || name == "LEGO_EXPERIMENTAL_DNS_TCP_ONLY" ||
          !has_form("^(LD|LEGO|GLIBC|MALLOC|BASH|TRAEFIK)_|_ALLOW_EXECUTABLES$", name));
}

Result<void> add_variable(const std::string& name, std::string value, DnsChallenge& out) {
  if (has_form("(?i)_(FILE|PATH|DIR|EDGERC|PASSPORT_LOCATION|APPLICATION_CREDENTIALS|CA_CERTIFICATES)$",
               name))
    return invalid("the variable " + name + " names a file, and lego gets none; give the value itself");
  if (!is_provider_variable(name)) return invalid(name + " is not a variable of a DNS provider");
  out.variables[name] = std::move(value);
  return ok();
}

Result<void> read_secret_variables(const api::Object& secret, const std::string& name, DnsChallenge& out) {
  if (!secret) return invalid("the Secret kube-system/" + name + " does not exist");
  for (const auto& [key, value] : api::corev1::Secret(secret).data())
    MK_TRY(add_variable(std::string(key), api::secret_value(secret, key), out));
  return ok();
}

}  // namespace

std::string_view challenge_domain(std::string_view host) {
  return host.substr(host.starts_with("*.") ? 2 : 0);
}

bool DnsChallenge::is_delegated(std::string_view name) const {
  const std::string domain(challenge_domain(name));
  return delegated.contains(domain) || delegated.contains("*." + domain);
}

std::string DnsChallenge::text() const {
  std::string out = join({provider, join(resolvers, ","), std::to_string(delay_seconds)}, " ");
  for (const std::string& each : domains) out += " " + each;
  for (const std::string& each : delegated) out += " >" + each;
  for (const auto& [name, value] : variables) out += "\n" + name + "=" + value;
  return checks_propagation ? out : out + "\nunchecked";
}

Result<void> apply_dns_setting(const std::string& name, const std::string& value,
                               const SecretLookup& find_secret, DnsChallenge& out) {
  if (name == "acme-dns-provider") {
    out.provider = value;
    if (value == "exec" || value == "manual" || !has_form("^([a-z0-9][a-z0-9-]*)?$", value))
      return invalid("the value must be the code of one of lego's providers other than exec and manual");
  } else if (name == "acme-dns-secret") {
    out.variables.clear();
    return read_secret_variables(find_secret({kSystemNamespace, value}), value, out);
  } else if (name == "acme-dns-resolvers") {
    out.resolvers = split_list(value);
  } else if (name == "acme-dns-delay") {
    MK_ASSIGN(const auto delay, parse_milliseconds(api::text(value)));
    out.delay_seconds = (delay + 999) / 1000;
    if (out.delay_seconds > kDelaySecondsMax) return invalid("the value must be at most 25 minutes");
  } else if (name == "acme-dns-check") {
    if (!parse_boolean(value)) return invalid("the value must be true or false");
    out.checks_propagation = *parse_boolean(value);
  } else if (name == "acme-dns-domains" || name == "acme-dns-delegated") {
    for (const std::string& each : split_list(value)) {
      const auto host = HostName::parse(each);
      if (!host) return invalid(each + " is neither a host name nor a wildcard");
      (name == "acme-dns-domains" ? out.domains : out.delegated).insert(host->text());
    }
  } else {
    return invalid("there is no such setting");
  }
  return ok();
}

std::string choose_dns_resolver(ChartValues& values, DnsChallenge& out) {
  const auto resolver_of = [](const std::string& path) {
    const bool has_one = path.starts_with("certresolvers.") || path.starts_with("certificatesresolvers.");
    return has_one ? std::string(split(path, '.')[1]) : "";
  };
  std::set<std::string> all, with_dns;
  std::map<std::string, int> ranks;  // the lowest is chosen
  for (const auto& [path, value] : values) {
    if (path.ends_with("tls.certresolver")) ranks[to_lower(value)] -= 2;
    const std::string name = resolver_of(path);
    if (name.empty()) continue;
    all.insert(name);
    if (path.ends_with(".dnschallenge.provider")) with_dns.insert(name);
    if (path.ends_with(".caserver") && value.find("staging") != std::string::npos) ++ranks[name];
  }
  if (with_dns.empty()) return "";
  const std::string chosen =
      std::ranges::min(with_dns, {}, [&ranks](const std::string& name) { return ranks[name]; });
  std::ranges::set_difference(all, with_dns, std::inserter(out.other_resolvers, out.other_resolvers.end()));
  std::erase_if(values, [&](const auto& each) {
    const std::string name = resolver_of(each.first);
    return !name.empty() && name != chosen && !each.first.ends_with(".tlschallenge");
  });
  return all.size() == 1 ? ""
                         : "mk's gateway uses the account and the provider of " + chosen +
                               " for all resolvers: " + join({all.begin(), all.end()}, ", ");
}

Result<std::vector<std::string>> read_chart_variables(const api::Json& values,
                                                      const SecretLookup& find_secret, DnsChallenge& out) {
  std::map<std::string, std::string> all;
  std::vector<std::string> unused;
  for (const api::Json& each : api::list(values, "envFrom")) {
    const std::string name = string_at(each, "secretRef.name");
    if (name.empty()) {
      unused.push_back("those of the ConfigMap " + string_at(each, "configMapRef.name"));
      continue;
    }
    const api::Object secret = find_secret({kSystemNamespace, name});
    if (!secret && !api::flag(each, "secretRef.optional"))
      return invalid("the Secret kube-system/" + name + " does not exist");
    for (const auto& [key, value] : api::corev1::Secret(secret).data())
      all[string_at(each, "prefix").append(key)] = api::secret_value(secret, key);
  }
  for (const api::Json& each : api::list(values, "env")) {
    const std::string name = string_at(each, "name");
    if (const api::Json* source = api::find(each, "valueFrom.secretKeyRef")) {
      const std::string from = string_at(*source, "name"), key = string_at(*source, "key");
      const api::Object secret = find_secret({kSystemNamespace, from});
      if (api::corev1::Secret(secret).data().contains(key)) {
        all[name] = api::secret_value(secret, key);
      } else if (!api::flag(*source, "optional")) {
        return invalid("the key " + key + " of the Secret kube-system/" + from + " does not exist");
      }
    } else if (const api::Json* value = api::find(each, "value")) {
      std::string text = value->is_string() ? std::string(value->get_string()) : api::to_json(*value);
      // Kubernetes expands the variables that precede this one.
      for (const auto& [earlier, known] : all)
        if (text.size() < kValueBytesMax) text = replace_all(std::move(text), "$(" + earlier + ")", known);
      all[name] = std::move(text);
    } else {
      unused.push_back(name);
    }
  }
  for (auto& [name, value] : all) {
    // Such a path is usually that of a plugin. If the provider needs it, lego says so.
    if (is_provider_variable(name) && !has_form("_(PATH|DIR)$", name))
      MK_TRY(add_variable(name, std::move(value), out));
    else
      unused.push_back(name);
  }
  return unused;
}

}  // namespace mk::gateway

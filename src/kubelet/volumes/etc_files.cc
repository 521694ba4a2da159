#include "volumes/etc_files.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/docker_options.h"
#include "mk/base/strings.h"

namespace mk::kubelet {

namespace {

constexpr std::size_t kNameserversMax = 3;
constexpr std::size_t kHostnameMax = 63;

struct Resolver {
  std::vector<std::string> servers, searches, options;
};

void add_unique(std::vector<std::string>& out, std::string value) {
  if (std::find(out.begin(), out.end(), value) == out.end()) out.push_back(std::move(value));
}

Resolver parse_resolver(const std::string& content) {
  Resolver out;
  for (const auto line : split(content, '\n')) {
    std::vector<std::string> words;
    const std::string blanks = replace_all(std::string(trim(line)), "\t", " ");
    for (const auto word : split(blanks, ' '))
      if (!word.empty()) words.emplace_back(word);
    if (words.size() < 2) continue;
    const std::vector<std::string> values(words.begin() + 1, words.end());
    if (words[0] == "nameserver")
      out.servers.push_back(values[0]);
    else if (words[0] == "search" || words[0] == "domain")
      out.searches = values;
    else if (words[0] == "options")
      out.options.insert(out.options.end(), values.begin(), values.end());
  }
  return out;
}

// A later option of a name replaces an earlier one.
void set_option(std::vector<std::string>& options, const std::string& name, const std::string& value) {
  std::erase_if(options, [&](const std::string& have) {
    return have == name || have.compare(0, name.size() + 1, name + ":") == 0;
  });
  options.push_back(value.empty() ? name : name + ":" + value);
}

void apply_dns_config(Resolver& out, corev1::Pod pod) {
  for (const auto server : pod.spec().dns_config().nameservers())
    add_unique(out.servers, std::string(server));
  for (const auto search : pod.spec().dns_config().searches()) add_unique(out.searches, std::string(search));
  for (const auto option : pod.spec().dns_config().options())
    set_option(out.options, std::string(option.name()), std::string(option.value()));
}

// A malformed annotation keeps the containers from starting.
api::docker::Options docker_options_or_none(corev1::Pod pod) {
  return api::docker::options_of(pod).value_or(std::nullopt).value_or(api::docker::Options());
}

}  // namespace

std::string pod_hostname(corev1::Pod pod, const KubeletOptions& options) {
  if (std::string own = docker_options_or_none(pod).hostname; !own.empty()) return own;
  if (const auto forced = pod.spec().hostname_override(); !forced.empty()) return std::string(forced);
  if (host_network(pod)) return options.hostname.empty() ? options.node_name : options.hostname;
  std::string name(non_empty_or(pod.spec().hostname(), pod.metadata().name()));
  if (name.size() > kHostnameMax) {
    name.resize(kHostnameMax);
    while (!name.empty() && (name.back() == '-' || name.back() == '.')) name.pop_back();
  }
  return name;
}

std::string kernel_hostname(corev1::Pod pod, const KubeletOptions& options) {
  const auto subdomain = pod.spec().subdomain();
  if (host_network(pod) || subdomain.empty() || !pod.spec().set_hostname_as_fqdn().is_true())
    return pod_hostname(pod, options);
  return fmt::format("{}.{}.{}.svc.{}", pod_hostname(pod, options), subdomain, pod.metadata().ns(),
                     options.cluster_domain);
}

std::string make_hosts(corev1::Pod pod, const KubeletOptions& options, const std::vector<std::string>& ips,
                       const std::string& node_hosts) {
  std::string out;
  if (host_network(pod)) {
    out = "# Kubernetes-managed hosts file (host network).\n" + node_hosts;
  } else {
    out =
        "# Kubernetes-managed hosts file.\n"
        "127.0.0.1\tlocalhost\n"
        "::1\tlocalhost ip6-localhost ip6-loopback\n"
        "fe00::0\tip6-localnet\n"
        "fe00::0\tip6-mcastprefix\n"
        "fe00::1\tip6-allnodes\n"
        "fe00::2\tip6-allrouters\n";
    const std::string name = pod_hostname(pod, options);
    // A name that overrides all others has no domain.
    const bool whole = !pod.spec().hostname_override().empty();
    const auto subdomain = whole ? std::string_view() : pod.spec().subdomain();
    for (const auto& ip : ips) {
      if (subdomain.empty())
        out += fmt::format("{}\t{}\n", ip, name);
      else
        out += fmt::format("{}\t{}.{}.{}.svc.{}\t{}\n", ip, name, subdomain, pod.metadata().ns(),
                           options.cluster_domain, name);
    }
  }
  const auto aliases = pod.spec().host_aliases();
  if (!aliases.empty()) out += "\n# Entries added by HostAliases.\n";
  for (const auto alias : aliases) {
    out += alias.ip();
    for (const auto name : alias.hostnames()) out += "\t" + std::string(name);
    out += "\n";
  }
  for (const std::string& name : docker_options_or_none(pod).node_names)
    for (const std::string& ip : options.node_ips) out += fmt::format("{}\t{}\n", ip, name);
  return out;
}

std::string make_resolv_conf(corev1::Pod pod, const KubeletOptions& options,
                             const std::string& node_resolv_conf) {
  using enum corev1::DNSPolicy;
  auto policy = pod.spec().dns_policy().value_or(kClusterFirst);
  if (policy == kClusterFirst && host_network(pod)) policy = kDefault;
  const bool cluster =
      (policy == kClusterFirst || policy == kClusterFirstWithHostNet) && !options.cluster_dns.empty();
  Resolver out;
  if (policy != kNone) out = parse_resolver(node_resolv_conf);
  if (cluster) {
    const std::string domain = options.cluster_domain;
    std::vector<std::string> searches{fmt::format("{}.svc.{}", pod.metadata().ns(), domain), "svc." + domain,
                                      domain};
    for (auto& search : out.searches) add_unique(searches, std::move(search));
    out.searches = std::move(searches);
    out.servers = options.cluster_dns;
    out.options = {"ndots:5"};  // the host's are for its own resolver
  }
  apply_dns_config(out, pod);
  if (out.servers.size() > kNameserversMax) out.servers.resize(kNameserversMax);
  std::string content;
  if (!out.searches.empty()) content += "search " + join(out.searches, " ") + "\n";
  for (const auto& server : out.servers) content += "nameserver " + server + "\n";
  if (!out.options.empty()) content += "options " + join(out.options, " ") + "\n";
  return content;
}

}  // namespace mk::kubelet

#include "dns_provider.h"

#include "mk/api/resource.h"
#include "mk/base/files.h"
#include "mk/client/connection.h"
#include "mk/client/https_client.h"
#include "mk/gateway/dns_provider.h"

namespace mk::preflight {
namespace {

constexpr auto kClusterTime = std::chrono::seconds(5);

rt::Task<Result<std::vector<api::Object>>> read_gateway_settings(instance::Process& process,
                                                                 std::string kubeconfig) {
  MK_CO_ASSIGN(const std::string text, read_file(kubeconfig));
  MK_CO_ASSIGN(const auto config, pki::parse_kubeconfig(text));
  MK_CO_ASSIGN(auto connection, client::connection_of(*process.clock, config));
  MK_CO_ASSIGN(const auto http,
               net::make_http_client(process.loop, *process.clock, std::move(connection), own_data()));
  const auto api = client::make_https_client(*http, "mk-check");
  const api::Gvr chart_configs("helm.cattle.io", "v1", "helmchartconfigs");
  std::vector<api::Object> out;
  if (const auto found =
          co_await api->get(api::resources::kConfigMaps, api::Key("kube-system", "mk-gateway"));
      found.ok())
    out.push_back(*found);
  if (const auto found = co_await api->get(chart_configs, api::Key("kube-system", "traefik")); found.ok())
    out.push_back(*found);
  if (out.empty()) co_return out;
  client::ListOptions without_releases;
  without_releases.field_selector = "type!=helm.sh/release.v1";
  MK_CO_ASSIGN(const auto secrets,
               co_await api->list(api::resources::kSecrets, "kube-system", without_releases));
  out.insert(out.end(), secrets.items.begin(), secrets.items.end());
  co_return out;
}

}  // namespace

rt::Task<CheckResults> check_dns_provider(instance::Process& process, const instance::Options& options) {
  const auto objects = co_await rt::with_timeout(
      *process.clock, kClusterTime, read_gateway_settings(process, options.paths().admin_kubeconfig()));
  if (!objects || !objects->ok()) co_return CheckResults();
  const auto trial = gateway::try_dns_provider(**objects);
  if (!trial) co_return CheckResults();
  const bool is_usable = trial->verdict == gateway::ProviderTrial::Verdict::kUsable;
  co_return CheckResults{
      {is_usable ? CheckResult::Mark::kOk : CheckResult::Mark::kNote, "DNS-01", trial->message, ""}};
}

}  // namespace mk::preflight

#include "mk/instance/cluster_copy.h"

#include <algorithm>

#include "mk/base/files.h"
#include "mk/base/ip.h"
#include "mk/base/strings.h"
#include "mk/instance/network_settings.h"
#include "mk/net/client.h"
#include "mk/rt/all.h"

namespace mk::instance {
namespace {

constexpr auto kOriginalTimeout = std::chrono::seconds(3);

// Only a server with a certificate of the cluster's CA counts.
rt::Task<> ask_original(Process& process, net::ClientOptions server, std::string host, std::string& serving) {
  const auto http = net::make_http_client(process.loop, *process.clock, std::move(server),
                                          {limits::kServiceResponse, "the original cluster"});
  if (!http.ok()) co_return;
  const auto answer = co_await (*http)->request(net::Request("GET", "/readyz"));
  if (answer.ok() && answer->status < 500) serving = std::move(host);
}

}  // namespace

Result<void> record_original_servers(const Options& options, std::vector<std::string> former,
                                     const std::string& own) {
  // The only member of a copy is the copy itself, which a further reset does not promote.
  if (former.empty() || std::ranges::count(former, own) > 0) return forget_original_servers(options.paths());
  if (!options.virtual_ip.empty()) former.push_back(options.virtual_ip);
  std::ranges::sort(former);
  former.erase(std::unique(former.begin(), former.end()), former.end());
  return write_file(options.paths().original_servers(), join(former, ",") + "\n", 0600);
}

Result<void> mark_as_trial(const DataDirectory& paths) {
  if (file_exists(paths.copy_mark())) return ok();
  if (file_exists(paths.cluster_id()))
    return Error(
        Reason::kConflict,
        "a trial needs a spare machine, and this one has a cluster. If you do not need that, run `mk leave`");
  MK_TRY(make_dirs(paths.server(), 0700));
  return write_file(paths.copy_mark(), "", 0600);
}

rt::Task<Result<bool>> detect_copy(Process& process, const Options& options, const ServerFiles& files) {
  const DataDirectory paths = options.paths();
  if (file_exists(paths.copy_mark())) co_return true;
  std::string serving;
  std::vector<rt::Task<>> asking;
  for (const std::string& host : parts_of(trim(read_file(paths.original_servers()).value_or("")))) {
    net::ClientOptions server;
    server.base_url = "https://" + endpoint_text(host, options.https_listen_port);
    server.ca_pem = files.ca.trusted();
    server.client_certificate = files.admin;
    server.connect_timeout = server.request_timeout = kOriginalTimeout;
    asking.push_back(ask_original(process, std::move(server), host, serving));
  }
  if (!asking.empty()) co_await rt::all(std::move(asking));
  if (serving.empty()) co_return false;
  MK_CO_TRY(remove_tree(paths.former_cluster_ids()));  // on a cloned disk, they are the original's
  MK_CO_TRY(write_file(paths.copy_mark(), serving + "\n", 0600));
  co_return true;
}

Result<void> forget_original_servers(const DataDirectory& paths) {
  return remove_tree(paths.original_servers());
}

CopyNotice describe_copy(const DataDirectory& paths) {
  const auto original = read_file(paths.copy_mark());
  if (!original.ok()) return {};
  const std::string address(trim(*original));
  return {"this is a trial cluster" + (address.empty() ? "" : " of the one that was running at " + address) +
              ", so its pods cannot connect to the outside, and it runs no CronJob, holds no virtual IP or "
              "pool address, "
              "makes no backup, uploads no snapshot, orders no ACME certificate and accepts no other server",
          Advice::decision({AdviceStep::on_machine("rm {}", {paths.copy_mark()}), AdviceStep::restart_mk()},
                           "only after the original is off for good")};
}

}  // namespace mk::instance

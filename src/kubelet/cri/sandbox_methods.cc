#include "cri/configs.h"
#include "cri/cri_server.h"
#include "cri/statuses.h"
#include "mk/base/files.h"

namespace mk::kubelet {

namespace {

Result<void> write_files(const std::string& folder, const SandboxStatus& status, const std::string& hostname,
                         const std::string& resolv_conf) {
  MK_TRY(make_dirs(folder));
  std::string hosts = "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n";
  for (const auto& ip : status.ips) hosts += ip + "\t" + hostname + "\n";
  MK_TRY(write_file(folder + "/hosts", hosts));
  MK_TRY(write_file(folder + "/hostname", hostname + "\n"));
  return write_file(folder + "/resolv.conf",
                    resolv_conf.empty() ? read_file("/etc/resolv.conf").value_or("") : resolv_conf);
}

}  // namespace

rt::Task<Result<PodSnapshot>> CriServer::find_sandbox(std::string id) {
  std::optional<PodSnapshot> found;
  for (auto& pod : co_await runtime_.snapshot()) {
    if (id.empty() || !pod.sandbox.id.starts_with(id)) continue;
    if (pod.sandbox.id == id) co_return std::move(pod);
    if (found) co_return Error(Reason::kInvalid, "several sandboxes have ids that begin with " + id);
    found = std::move(pod);
  }
  if (!found) co_return Error(Reason::kNotFound, "no sandbox " + id);
  co_return std::move(*found);
}

CriServer::Answer CriServer::run_sandbox(const Fields& request) {
  const auto config = Fields::parse(request.text(1)).value_or(Fields());
  MK_CO_ASSIGN(SandboxConfig wanted, cri::sandbox_config(config, std::string(request.text(2))));
  const std::string hostname = wanted.host_network ? context_.options.hostname : wanted.hostname;
  const auto dns = cri::resolv_conf(Fields::parse(config.text(4)).value_or(Fields()));
  MK_CO_ASSIGN(const SandboxStatus status, co_await runtime_.run_sandbox(std::move(wanted)));
  auto write = [folder = files_of(status.id), status, hostname, dns] {
    return write_files(folder, status, hostname, dns);
  };
  MK_CO_TRY(co_await context_.pool.run(std::move(write)));
  Message out;
  co_return out.text(1, status.id);
}

// What is gone has been stopped and removed.
CriServer::Answer CriServer::stop_sandbox(const Fields& request) {
  const auto pod = co_await find_sandbox(std::string(request.text(1)));
  if (!pod.ok() && !pod.error().is(Reason::kNotFound)) co_return pod.error();
  if (pod.ok()) MK_CO_TRY(co_await runtime_.stop_sandbox(pod->sandbox.id));
  co_return Message();
}

CriServer::Answer CriServer::remove_sandbox(const Fields& request) {
  const auto pod = co_await find_sandbox(std::string(request.text(1)));
  if (!pod.ok() && !pod.error().is(Reason::kNotFound)) co_return pod.error();
  if (!pod.ok()) co_return Message();
  MK_CO_TRY(co_await runtime_.remove_sandbox(pod->sandbox.id));
  auto clear = [folder = files_of(pod->sandbox.id)] { return remove_tree(folder); };
  MK_CO_TRY(co_await context_.pool.run(std::move(clear)));
  co_return Message();
}

CriServer::Answer CriServer::sandbox_status(const Fields& request) {
  MK_CO_ASSIGN(const PodSnapshot pod, co_await find_sandbox(std::string(request.text(1))));
  Message out;
  out.message(1, cri::pod_sandbox_status(pod.sandbox));
  for (const auto& status : pod.containers)
    if (status.sandbox_id == pod.sandbox.id)
      out.message(3, cri::container_status(status, image_name(status.image_id)));
  co_return out.number(4, context_.clock.now().time_since_epoch().count());
}

CriServer::Answer CriServer::list_sandboxes(const Fields& request) {
  const auto filter = Fields::parse(request.text(1)).value_or(Fields());
  const auto state = Fields::parse(filter.text(2)).value_or(Fields());
  Message out;
  for (const auto& pod : co_await runtime_.snapshot()) {
    const auto& status = pod.sandbox;
    const bool wanted = status.id.starts_with(filter.text(1)) &&
                        cri::selected(status.labels, filter.map(3)) &&
                        (!filter.has(2) || state.number(1) == (status.ready ? 0 : 1));
    if (wanted) out.message(1, cri::pod_sandbox(status));
  }
  co_return out;
}

CriServer::Answer CriServer::update_sandbox(const Fields& request) {
  MK_CO_ASSIGN(const PodSnapshot pod, co_await find_sandbox(std::string(request.text(1))));
  const auto wanted = cri::resources(Fields::parse(request.text(3)).value_or(Fields()));
  MK_CO_TRY(co_await runtime_.update_sandbox_resources(pod.sandbox.id, wanted));
  co_return Message();
}

CriServer::Answer CriServer::sandbox_stats(const Fields& request) {
  MK_CO_ASSIGN(const PodSnapshot pod, co_await find_sandbox(std::string(request.text(1))));
  Message out;
  for (const auto& usage : co_await runtime_.usage(UsageDetail::kAll))
    if (usage.uid == pod.sandbox.pod_uid)
      co_return out.message(1, cri::pod_sandbox_stats(pod.sandbox, usage, context_.clock.now()));
  co_return Error(Reason::kNotFound, "sandbox " + pod.sandbox.id + " does not run");
}

CriServer::Answer CriServer::list_sandbox_stats(const Fields& request) {
  const auto filter = Fields::parse(request.text(1)).value_or(Fields());
  const auto pods = co_await runtime_.snapshot();
  Message out;
  for (const auto& usage : co_await runtime_.usage(UsageDetail::kAll))
    for (const auto& pod : pods)
      if (pod.sandbox.pod_uid == usage.uid && pod.sandbox.id.starts_with(filter.text(1)) &&
          cri::selected(pod.sandbox.labels, filter.map(2)))
        out.message(1, cri::pod_sandbox_stats(pod.sandbox, usage, context_.clock.now()));
  co_return out;
}

CriServer::Answer CriServer::forward_ports(const Fields& request) {
  MK_CO_ASSIGN(const PodSnapshot pod, co_await find_sandbox(std::string(request.text(1))));
  if (!pod.sandbox.ready) co_return Error(Reason::kConflict, "sandbox " + pod.sandbox.id + " does not run");
  CriStreams::Wish wish;
  wish.kind = "portforward";
  wish.id = pod.sandbox.id;
  MK_CO_ASSIGN(const std::string url, streams_.url_for(std::move(wish)));
  Message out;
  co_return out.text(1, url);
}

}  // namespace mk::kubelet

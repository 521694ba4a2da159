#include "status_disk.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "image_workloads.h"
#include "json_output.h"
#include "mk/api/node_ready.h"
#include "mk/base/advice_steps.h"
#include "mk/base/strings.h"
#include "mk/kubelet/disk_report.h"
#include "status_screen.h"

namespace mk::cmd {
namespace {

// No command frees logs, because the deletion of a pod may take its volumes along.
Advice freeing_advice(kubelet::DiskPart part) {
  switch (part) {
    case kubelet::DiskPart::kImages:
      return Advice::next_step(AdviceStep::on_machine("mk images prune"));
    case kubelet::DiskPart::kPushedImages:
      return Advice::next_step(AdviceStep::on_cluster("mk images remove NAME"));
    case kubelet::DiskPart::kTrash:
      return Advice::next_step(AdviceStep::on_cluster("mk volume purge ID"));
    default:
      return {};
  }
}

Result<kubelet::DiskReport> ask_for_disks(const pki::Kubeconfig& config, const api::Object& node) {
  constexpr int kPatienceSeconds = 300;
  constexpr std::size_t kDisksMax = 16;
  if (!api::is_ready_node(node)) return Error(Reason::kServiceUnavailable, "it is not Ready");
  const auto answer = ask_with(
      config, {"GET", "/api/v1/nodes/" + url_encode(node.name()) + "/proxy/disk", "", kPatienceSeconds});
  if (!answer.ok())
    return answer.error().is(Reason::kNotFound) ? Error(Reason::kNotFound, "it runs an earlier release")
                                                : answer.error();
  MK_ASSIGN(auto report, api::record::decode<kubelet::DiskReport>(*answer));
  if (report.disks.empty() || report.disks.size() > kDisksMax)
    return Error(Reason::kInvalid, "its answer is malformed");
  return kubelet::DiskReport{"", std::move(report.disks)};
}

// Only the API knows which pushed images the workloads name.
void add_advice(kubelet::DiskReport& report, std::int64_t unused_pushed, const AdviceReader& reader) {
  for (kubelet::DiskUsage& disk : report.disks)
    for (kubelet::PartUse& each : disk.parts) {
      if (each.part == kubelet::DiskPart::kPushedImages) each.freeable = std::min(each.bytes, unused_pushed);
      each.command = each.freeable > 0 ? render(freeing_advice(each.part), reader).command : "";
    }
}

}  // namespace

int show_disks(const AdminFlags& flags, bool is_json) {
  const KubeconfigChoice kubeconfig = flags.kubeconfig();
  const auto config = read_kubeconfig(kubeconfig);
  if (!config.ok()) return fail("status", config.error());
  const auto nodes = list_objects(kubeconfig, "/api/v1/nodes");
  if (!nodes.ok()) return fail("status", nodes.error());
  const auto unused_pushed = unused_pushed_bytes(kubeconfig);
  if (!unused_pushed.ok())
    fail("status", Error(unused_pushed.error()).wrap("cannot tell which pushed images are unused"));
  AdviceReader reader{.context = kubeconfig.context};
  if (!kubeconfig.file.empty()) reader.kubeconfig = std::filesystem::absolute(kubeconfig.file).string();
  api::JsonArray items;
  bool is_whole = true;
  for (const api::Object& node : *nodes) {
    auto answer = ask_for_disks(*config, node);
    is_whole &= answer.ok();
    auto report = answer.ok() ? std::move(*answer) : kubelet::DiskReport{.error = answer.error().message()};
    report.node = node.name();
    add_advice(report, unused_pushed.value_or(0), reader);
    if (is_json)
      items.push_back(api::record::encode(report));
    else
      fmt::print("{}", disk_screen(report));
  }
  if (is_json) print_json_items(std::move(items));
  if (!is_json && nodes->empty()) fmt::print("the cluster has no node\n");
  return is_whole ? 0 : 1;
}

}  // namespace mk::cmd

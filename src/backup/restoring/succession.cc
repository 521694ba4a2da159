#include "restoring/succession.h"

#include <fmt/core.h>

#include "mk/api/editors/corev1.h"
#include "mk/api/mirror.h"
#include "mk/api/places.h"
#include "mk/api/pods.h"
#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/api/views/storagev1.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/snapshots/snapshots.h"

namespace mk::backup {
namespace {

namespace corev1 = api::corev1;

struct Succession {
  std::string cluster;  // A later restore changes this id, and so ends the succession.
  std::vector<api::Json> pods;

  static void fields(auto&& field) {
    field("cluster", &Succession::cluster);
    field("pods", &Succession::pods);
  }
};

std::string succession_path(const Run& run) {
  return run.server.options.paths().backup() + "/succession.json";
}

Result<Succession> read_succession(const Run& run) {
  MK_ASSIGN(const std::string text, read_file(succession_path(run)));
  auto out = api::record::parse<Succession>(text, own_data());
  if (!out.ok()) return std::move(out).error().wrap(succession_path(run));
  return out;
}

Result<void> write_succession(const Run& run, const Succession& succession) {
  return write_file(succession_path(run), api::to_json(api::record::encode(succession)), 0600);
}

// Whether a label or a taint states the identity, the hardware or the condition of one machine.
bool describes_machine(std::string_view key) {
  if (key == "kubernetes.io/role" || key == "node.kubernetes.io/exclude-from-external-load-balancers")
    return false;
  const std::string_view domain = key.substr(0, key.find('/'));
  return key == api::mirror::kCapable || domain == "kubernetes.io" || domain == "beta.kubernetes.io" ||
         domain.ends_with("node.kubernetes.io") || domain == "node.cloudprovider.kubernetes.io";
}

// The kubelet applies --node-taint only to a Node that it creates itself.
api::Object unregistered_node(const instance::Options& options) {
  constexpr std::size_t kLabelValueMax = 63;
  api::Draft<corev1::Node> out;
  out.set_kind();
  out.metadata().name().set(snapshots::node_name_of(options));
  if (const std::string name = snapshots::node_name_of(options); name.size() <= kLabelValueMax)
    out.metadata().labels()["kubernetes.io/hostname"].set(name);
  for (const std::string_view text : options.node_taint) {
    const std::string_view pair = text.substr(0, text.rfind(':')), key = pair.substr(0, pair.find('='));
    const auto taint = out.spec().taints().append();
    taint.key().set(key);
    if (key != pair) taint.value().set(pair.substr(key.size() + 1));
    if (pair != text) taint.effect().set_text(text.substr(pair.size() + 1));
  }
  return out.finish();
}

// A CSI driver cannot register on a Node that has another machine's topology.
api::Object with_inheritance(corev1::Node own, corev1::Node replaced, api::storagev1::CSINode drivers) {
  api::Draft out(own);
  for (const auto& [key, value] : replaced.metadata().labels()) {
    const auto sets_label = [&](auto driver) { return driver.topology_keys().contains(key); };
    if (!describes_machine(key) && !own.metadata().labels().contains(key) &&
        std::ranges::none_of(drivers.spec().drivers(), sets_label))
      out.metadata().labels()[key].set(value);
  }
  for (const auto taint : replaced.spec().taints()) {
    const auto has_key = [taint](auto each) { return each.key() == taint.key(); };
    if (!describes_machine(taint.key()) && std::ranges::none_of(own.spec().taints(), has_key))
      out.spec().taints().append().set(taint);
  }
  return out.finish();
}

// The pods of the replaced server must not start on empty directories, whichever node gets them.
rt::Task<Result<void>> mark_lost_host_paths(const Run& run, api::Object replaced) {
  using namespace api::places;
  MK_CO_ASSIGN(const auto nodes, co_await run.list(api::resources::kNodes));
  for (const api::Object& node : nodes) {
    api::Draft<corev1::Node> change;
    bool has_changed = false;
    for (const auto& [key, value] : corev1::Node(replaced).metadata().annotations()) {
      if (!key.starts_with(kHostPathRecord) || node.find_annotation(key)) continue;
      change.metadata().annotations()[key].set(fmt::format("{}{}", kLostMachine, recorded_path(value)));
      has_changed = true;
    }
    if (has_changed) MK_CO_TRY(co_await run.merge(api::resources::kNodes, node.key(), change.patch()));
  }
  co_return ok();
}

// The Node is created before its kubelet starts, so that the scheduler never sees it without its taints.
rt::Task<Result<void>> inherit_node(const Run& run, api::Key key) {
  using api::resources::kNodes;
  MK_CO_ASSIGN(const api::Object replaced, co_await run.find(kNodes, key));
  if (!replaced || run.server.options.disable_agent) co_return ok();
  const api::Gvr csi_nodes{"storage.k8s.io", "v1", "csinodes"};
  MK_CO_ASSIGN(const api::Object drivers, co_await run.find(csi_nodes, key));
  const api::Object blank = unregistered_node(run.server.options);
  MK_CO_ASSIGN(const api::Object own, co_await run.find(kNodes, blank.key()));
  const api::Object heir = with_inheritance(own ? own : blank, replaced, drivers);
  MK_CO_TRY(co_await (own ? run.update(kNodes, heir) : run.create(kNodes, "", heir)));
  co_return co_await mark_lost_host_paths(run, replaced);
}

// The scheduler places the new pod, unless the author of the old one has set its node.
api::Object renewed_pod(corev1::Pod old, std::string_view own_node) {
  api::Draft<corev1::Pod> out;
  out.set_kind();
  out.metadata().set(old.metadata());
  out.metadata().uid().erase();
  out.metadata().resource_version().erase();
  out.metadata().creation_timestamp().erase();
  out.spec().set(old.spec());
  out.spec().ephemeral_containers().erase();
  out.spec().priority().erase();
  const bool is_pinned = old.metadata().managed_fields().json().find(R"("f:nodeName")") != std::string::npos;
  is_pinned ? out.spec().node_name().set(own_node) : out.spec().node_name().erase();
  return out.finish();
}

rt::Task<> report_dropped_pod(const Run& run, api::Object pod) {
  constexpr char kWhy[] =
      "the pod was deleted with the replaced server, and is not created again because it may have done its "
      "work";
  Log("node").warn(kWhy, "pod", pod.key().str());
  api::Draft<corev1::Event> event;
  event.set_kind();
  event.metadata().name().set(fmt::format("not-restored.{}", pod.uid()));
  event.involved_object().api_version().set("v1");
  event.involved_object().kind().set("Pod");
  event.involved_object().ns().set(pod.ns());
  event.involved_object().name().set(pod.name());
  event.type().set("Warning");
  event.reason().set("NotRestored");
  event.message().set(kWhy);
  event.last_timestamp().set(run.now());
  (void)co_await run.create(api::resources::kEvents, std::string(pod.ns()),
                            event.finish());  // The log has it too.
}

rt::Task<Result<void>> recreate_pod(const Run& run, api::Object old) {
  if (api::has_ended(old) || corev1::Pod(old).spec().restart_policy() == corev1::RestartPolicy::kNever) {
    co_await report_dropped_pod(run, old);
    co_return ok();
  }
  MK_CO_ASSIGN(const api::Object present, co_await run.find(api::resources::kPods, old.key()));
  if (present && present.uid() != old.uid()) co_return ok();
  const auto made = co_await run.create(api::resources::kPods, std::string(old.ns()),
                                        renewed_pod(old, snapshots::node_name_of(run.server.options)));
  if (made.ok() || made.error().is(Reason::kNotFound))
    co_return ok();  // Its namespace may have been deleted.
  co_return Error(
      Reason::kServiceUnavailable,
      fmt::format("pod {} of the replaced server cannot be created again (to give up, delete {}): {}",
                  old.key().str(), succession_path(run), made.error().message()));
}

}  // namespace

bool has_begun_succession(const Run& run) {
  const auto succession = read_succession(run);
  return succession.ok() && succession->cluster == run.server.files.cluster_id;
}

rt::Task<Result<void>> begin_succession(const Run& run, std::string replaced_node) {
  if (!has_begun_succession(run)) {
    Succession succession{run.server.files.cluster_id, {}};
    MK_CO_ASSIGN(const auto pods, co_await run.list(api::resources::kPods));
    for (const api::Object& each : pods)
      if (const corev1::Pod pod(each);
          pod.spec().node_name() == replaced_node && !each.deleting() && !api::controller_of(pod.metadata()))
        succession.pods.push_back(each.json());
    MK_CO_TRY(write_succession(run, succession));
  }
  co_return co_await inherit_node(run, api::Key("", replaced_node));
}

rt::Task<Result<void>> finish_succession(const Run& run) {
  if (!file_exists(succession_path(run))) co_return ok();
  MK_CO_ASSIGN(const Succession recorded, read_succession(run));
  if (recorded.cluster != run.server.files.cluster_id) co_return remove_tree(succession_path(run));
  Succession left{recorded.cluster, {}};
  Result<void> outcome;
  for (const api::Json& pod : recorded.pods) {
    auto done = co_await recreate_pod(run, api::Object(pod));
    if (done.ok()) continue;
    outcome = std::move(done);
    left.pods.push_back(pod);
  }
  if (left.pods.empty()) co_return remove_tree(succession_path(run));
  if (left.pods.size() < recorded.pods.size()) MK_CO_TRY(write_succession(run, left));
  co_return outcome;
}

}  // namespace mk::backup

#include "source/images.h"

#include <fmt/format.h>

#include <algorithm>

#include "manifests/ledger.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/node_ready.h"
#include "mk/api/pod_placement.h"
#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/base/finding.h"
#include "mk/base/strings.h"
#include "mk/client/connection.h"
#include "mk/kubelet/prefetch.h"
#include "mk/registry/workloads.h"
#include "mk/runtime/pushed_images.h"

namespace mk::node {
namespace {

namespace corev1 = api::corev1;
using kubelet::PrefetchRequest;

constexpr std::size_t kPullsAtOnce = 4;
constexpr auto kKubeletPatience = std::chrono::seconds(30);

api::Json tree_of(const api::Object& object) {
  return api::parse_json(api::View(api::Value(object.index())).json(), own_data())
      .value_or(api::JsonObject());
}

// The pod that a manifest will start, or no object.
api::Object future_pod(const Manifest& manifest) {
  const api::ResourceInfo* resource = api::find_builtin(manifest.gvk);
  for (const registry::WorkloadKind& kind : registry::workload_kinds()) {
    if (resource == nullptr || resource->gvr != kind.resource) continue;
    const api::Object workload(manifest.object);
    api::Draft<corev1::Pod> pod;
    pod.set_kind();
    pod.metadata().name().set(manifest.key.name);
    pod.metadata().ns().set(manifest.key.ns.empty() ? "default" : manifest.key.ns);
    if (const auto spec = kind.pod_template(workload).spec()) pod.spec().set(spec);
    return pod.finish();
  }
  return {};
}

// The set's own form of the object, or else the cluster's, or no object.
rt::Task<api::Object> future_object(const ManifestSet& set, client::Client& admin, api::Gvr resource,
                                    api::Key key) {
  const api::Gvk gvk = api::find_builtin(resource)->gvk();
  for (const auto& [path, file] : set.files)
    for (const Manifest& each : file.manifests)
      if (each.gvk == gvk && each.key.name == key.name &&
          (each.key.ns.empty() ? "default" : each.key.ns) == key.ns)
        co_return api::Object(each.object);
  co_return (co_await admin.get(resource, key)).value_or({});
}

rt::Task<std::vector<api::Json>> pull_secrets_of(const ManifestSet& set, client::Client& admin,
                                                 api::Object pod) {
  const auto spec = corev1::Pod(pod).spec();
  const std::string ns(pod.ns()), account_name(spec.service_account_name());
  const api::Object account = co_await future_object(set, admin, api::resources::kServiceAccounts,
                                                     {ns, account_name.empty() ? "default" : account_name});
  const auto named = spec.image_pull_secrets().empty() ? corev1::ServiceAccount(account).image_pull_secrets()
                                                       : spec.image_pull_secrets();
  std::vector<api::Json> out;
  for (const auto reference : named) {
    const api::Object found =
        co_await future_object(set, admin, api::resources::kSecrets, {ns, std::string(reference.name())});
    if (!found) continue;
    const corev1::Secret secret(found);
    api::Draft<corev1::Secret> draft(secret);
    draft.metadata().ns().set(ns);
    for (const auto& [name, text] : secret.string_data()) draft.data()[name].set(base64_encode(text));
    out.push_back(tree_of(draft.finish()));
  }
  co_return out;
}

// The pull policy of each image of the pod. The servers already have the pushed images.
Result<std::map<std::string, std::string>> images_to_pull(const api::Object& pod,
                                                          const std::vector<runtime::PushedImage>& pushed) {
  const auto spec = corev1::Pod(pod).spec();
  std::vector<std::pair<std::string_view, api::Enum<corev1::PullPolicy>>> named;
  for (const auto containers : {spec.init_containers(), spec.containers()})
    for (const auto each : containers) named.emplace_back(each.image(), each.image_pull_policy());
  for (const auto volume : spec.volumes())
    if (volume.image()) named.emplace_back(volume.image().reference(), volume.image().pull_policy());
  std::map<std::string, std::string> out;
  for (const auto& [image, policy] : named) {
    MK_ASSIGN(const runtime::Reference reference, runtime::parse_reference(image));
    if (runtime::resolve_pushed(pushed, reference)) continue;
    const char* usual = reference.version() == "latest" ? "Always" : "IfNotPresent";
    out.emplace(image, policy.text().empty() ? usual : policy.text());
  }
  return out;
}

bool may_run_on(const api::Object& pod, const api::Object& node) {
  const std::string_view pinned = corev1::Pod(pod).spec().node_name();
  if (!pinned.empty()) return pinned == node.name();
  return api::why_excluded(pod, node, api::StateTaints::kIgnore).empty();
}

rt::Task<Result<kubelet::PrefetchAnswer>> ask_to_pull(rt::Clock& clock, const KubeletOf& kubelet_of,
                                                      std::string node, const PrefetchRequest& asked) {
  MK_CO_ASSIGN(net::HttpClient* const http, kubelet_of(node));
  net::Request request("POST", kubelet::kPrefetchPath);
  request.body = api::to_json(api::record::encode(asked));
  auto body = co_await rt::with_timeout(clock, kKubeletPatience, client::body_of(*http, std::move(request)));
  if (!body) co_return Error(Reason::kTimeout, "it does not answer");
  if (!body->ok() && body->error().is(Reason::kNotFound))
    co_return Error(Reason::kNotFound, "it runs an earlier release of mk");
  MK_CO_TRY(*body);
  MK_CO_ASSIGN(auto answer,
               api::record::parse<kubelet::PrefetchAnswer>(**body, {limits::kNodeResponse, "the source"}));
  if (!answer.error.empty()) co_return Error(Reason::kServiceUnavailable, answer.error);
  co_return answer;
}

rt::Task<Result<std::vector<runtime::PushedImage>>> pushed_images(client::Client& admin) {
  MK_CO_ASSIGN(const auto listed, co_await admin.list(runtime::kPushedImages, "", client::ListOptions()));
  std::vector<runtime::PushedImage> out;
  for (const api::Object& each : listed.items)
    if (auto image = runtime::read_pushed_image(each); image.ok()) out.push_back(std::move(*image));
  co_return out;
}

// A text that is in force starts no new pod.
std::vector<api::Object> future_pods(const ManifestSet& set, const Ledger& ledger) {
  std::vector<api::Object> out;
  for (const auto& [path, file] : set.files)
    for (const Manifest& each : file.manifests)
      if (api::Object pod = future_pod(each); pod && !ledger.has(each)) out.push_back(std::move(pod));
  return out;
}

}  // namespace

rt::Task<Result<std::vector<std::string>>> pull_images_of(const ManifestSet& set, client::Client& admin,
                                                          rt::Clock& clock, const KubeletOf& kubelet_of,
                                                          std::set<std::string>& finished) {
  std::vector<std::string> running;
  MK_CO_ASSIGN(const Ledger ledger, co_await Ledger::load(admin));
  const std::vector<api::Object> pods = future_pods(set, ledger);
  if (pods.empty()) co_return running;
  MK_CO_ASSIGN(const auto pushed, co_await pushed_images(admin));
  MK_CO_ASSIGN(auto nodes, co_await admin.list(api::resources::kNodes, "", client::ListOptions()));
  std::erase_if(nodes.items, [](const api::Object& node) { return !api::is_ready_node(node); });
  if (nodes.items.empty()) co_return Error(Reason::kServiceUnavailable, "no node is Ready");
  for (const api::Object& pod : pods) {
    MK_CO_ASSIGN(const auto images, images_to_pull(pod, pushed));
    PrefetchRequest request{.pod = tree_of(pod), .secrets = co_await pull_secrets_of(set, admin, pod)};
    for (const api::Object& node : nodes.items) {
      if (!may_run_on(pod, node)) continue;
      for (const auto& each : images) {
        std::tie(request.image, request.policy) = each;
        const std::string what = fmt::format("{} on node {}", excerpt(request.image), node.name());
        const std::string pull =
            fmt::format("{} {} {} {}", node.name(), pod.ns(), request.image, request.policy);
        if (finished.contains(pull)) continue;
        auto answer = co_await ask_to_pull(clock, kubelet_of, std::string(node.name()), request);
        if (!answer.ok()) co_return std::move(answer).error().wrap(what);
        if (answer->is_final) finished.insert(pull);
        if (!answer->is_final) running.push_back(what);
        if (running.size() == kPullsAtOnce) co_return running;
      }
    }
  }
  co_return running;
}

}  // namespace mk::node

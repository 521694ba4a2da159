#include "cluster/space.h"

#include <fmt/core.h>

#include <algorithm>
#include <thread>

#include "mk/api/any_object.h"
#include "mk/api/editors/appsv1.h"
#include "mk/api/pods.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"

namespace mk::compose {
namespace {

const std::vector<std::pair<std::string_view, api::Gvr>>& known_kinds() {
  static const std::vector<std::pair<std::string_view, api::Gvr>> kinds{
      {"Deployment", api::resources::kDeployments},
      {"Job", api::resources::kJobs},
      {"Service", api::resources::kServices},
      {"Secret", api::resources::kSecrets},
      {"NetworkPolicy", {"networking.k8s.io", "v1", "networkpolicies"}},
      {"PersistentVolumeClaim", api::volume::kClaims},
      {"PersistentVolume", api::volume::kVolumes},
      {"Namespace", api::resources::kNamespaces},
      {"Pod", api::resources::kPods}};
  return kinds;
}
constexpr std::size_t kServiceKinds = 5;  // the first ones

api::Gvr resource_of(const api::Object& object) {
  const auto found =
      std::ranges::find(known_kinds(), object.kind(), [](const auto& each) { return each.first; });
  MK_ASSERT(found != known_kinds().end());
  return found->second;
}

template <class T>
rt::Task<> await_into(rt::Task<Result<T>> task, std::optional<Result<T>>& out) {
  out.emplace(co_await std::move(task));
}

template <class T>
Result<T> finish_call(const Access& access, rt::Task<Result<T>> task) {
  std::optional<Result<T>> out;
  rt::run_until_done(access.loop, await_into(std::move(task), out));
  MK_ASSERT(out.has_value());
  return std::move(*out);
}

client::WriteOptions write_options(Space::Effect effect) {
  client::WriteOptions out;
  out.field_manager = "mk-compose";
  out.dry_run = effect == Space::Effect::kDryRun;
  return out;
}

}  // namespace

Result<api::Object> Space::find(const api::Gvr& resource, std::string_view object) const {
  const bool is_global = resource.resource == "nodes" || resource.resource == "namespaces" ||
                         resource.resource == "persistentvolumes";
  auto found =
      finish_call(access, access.client.get(resource, api::Key(is_global ? "" : name, std::string(object))));
  return !found.ok() && found.error().is(Reason::kNotFound) ? api::Object() : found;
}

Result<std::vector<api::Object>> Space::list(const api::Gvr& resource, std::string label_selector) const {
  client::ListOptions options;
  options.label_selector = std::move(label_selector);
  MK_ASSIGN(client::ObjectList listed, finish_call(access, access.client.list(resource, name, options)));
  return std::move(listed.items);
}

Result<std::vector<api::Object>> Space::list_everywhere(const api::Gvr& resource) const {
  MK_ASSIGN(client::ObjectList listed,
            finish_call(access, access.client.list(resource, "", client::ListOptions())));
  return std::move(listed.items);
}

Result<api::Object> Space::apply(const api::Object& object, Effect effect) const {
  client::WriteOptions options = write_options(effect);
  options.force = true;
  return finish_call(access,
                     access.client.patch(resource_of(object), object.key(), "", client::PatchType::kApply,
                                         api::Value(object.index()).parse(), options));
}

Result<api::Object> Space::create(const api::Object& object, Effect effect) const {
  return finish_call(access, access.client.create(resource_of(object), std::string(object.ns()), object,
                                                  write_options(effect)));
}

Result<api::Object> Space::put_workload(const api::Object& workload, Effect effect) const {
  MK_ASSIGN(const api::Object present, find(resource_of(workload), workload.name()));
  if (!present) return create(workload, effect);
  if (workload.kind() == "Job") return present;
  const api::appsv1::Deployment before(present), wanted(workload);
  api::Draft<api::appsv1::Deployment> draft(before);
  draft.metadata().resource_version().erase();
  draft.metadata().annotations()[kOriginAnnotation].set(workload.annotation(kOriginAnnotation));
  draft.spec().set(wanted.spec());
  // The owner's annotations stay, such as the hooks of backups and the time of `kubectl rollout restart`.
  for (const auto& [key, value] : before.spec().template_().metadata().annotations())
    if (!wanted.spec().template_().metadata().annotations().contains(key))
      draft.spec().template_().metadata().annotations()[key].set(value);
  return finish_call(access,
                     access.client.update(resource_of(workload), draft.finish(), "", write_options(effect)));
}

Result<void> Space::annotate(const api::Object& object, std::string_view key, std::string_view value) const {
  api::Draft<api::AnyObject> change;
  change.metadata().annotations()[key].set(value);
  change.metadata().uid().set(object.uid());
  MK_TRY(finish_call(access,
                     access.client.patch(resource_of(object), object.key(), "", client::PatchType::kMerge,
                                         change.patch(), client::WriteOptions())));
  return ok();
}

Result<std::vector<api::Object>> Space::service_objects() const {
  std::vector<api::Object> out;
  for (std::size_t i = 0; i < kServiceKinds; ++i) {
    MK_ASSIGN(const auto objects, list(known_kinds()[i].second));
    out.insert(out.end(), objects.begin(), objects.end());
  }
  return out;
}

Result<void> Space::await_end_of_strays() const {
  std::set<std::string, std::less<>> workloads;
  for (const api::Gvr& resource : {api::resources::kDeployments, api::resources::kJobs}) {
    MK_ASSIGN(const auto listed, list(resource, std::string(kServiceLabel)));
    for (const api::Object& each : listed) workloads.emplace(each.name());
  }
  for (Pause pause;; pause()) {
    MK_ASSIGN(const auto pods, list(api::resources::kPods, std::string(kServiceLabel)));
    const auto left = std::ranges::find_if(pods, [&workloads](const api::Object& pod) {
      return !workloads.contains(pod.label(kServiceLabel)) && !api::has_ended(pod);
    });
    if (left == pods.end()) return ok();
    const std::chrono::seconds grace(
        api::corev1::Pod(*left).spec().termination_grace_period_seconds().value_or(0));
    if (pause.elapsed() > grace + std::chrono::minutes(1))
      return Error(Reason::kTimeout,
                   fmt::format("the pod {} does not end; run `mk doctor`", left->key().str()));
  }
}

Result<void> Space::remove(const std::vector<api::Object>& objects) const {
  const auto remove_one = [this](const api::Object& object) {
    MK_ASSERT(is_ours(object));
    client::DeleteOptions options;
    options.uid = object.uid();
    options.propagation = "Background";
    return client::ignore_not_found(
        finish_call(access, access.client.remove(resource_of(object), object.key(), options)));
  };
  for (const api::Object& each : objects) {
    if (!is_workload(each)) continue;
    MK_TRY(remove_one(each));
    access.say(fmt::format("removing {}", title_of(each)));
  }
  MK_TRY(await_end_of_strays());
  for (const api::Object& each : objects)
    if (!is_workload(each)) MK_TRY(remove_one(each));
  return ok();
}

Values values_of_secret(const api::Object& secret) {
  Values out;
  if (!secret) return out;
  for (const auto& [key, text] : api::corev1::Secret(secret).data()) out.emplace(key, text);
  return out;
}

bool is_workload(const api::Object& object) {
  return object.kind() == "Deployment" || object.kind() == "Job";
}

std::string title_of(const api::Object& object) {
  return fmt::format("{}/{}", to_lower(object.kind()), object.name());
}

void Pause::operator()() {
  using std::chrono::milliseconds;
  const auto waited = std::chrono::duration_cast<milliseconds>(std::chrono::steady_clock::now() - start_);
  std::this_thread::sleep_for(std::clamp(waited / 20, milliseconds(20), milliseconds(1000)));
}

std::chrono::seconds Pause::elapsed() const {
  return std::chrono::duration_cast<std::chrono::seconds>(std::chrono::steady_clock::now() - start_);
}

Result<void> take_down(const Access& access, const std::string& project) {
  const Space space(access, project);
  MK_ASSIGN(const api::Object found, space.find(api::resources::kNamespaces, space.name));
  if (!found || !space.is_ours(found))
    return Error(Reason::kNotFound, fmt::format("the cluster has no project {}; -p names another", project));
  MK_ASSIGN(std::vector<api::Object> objects, space.service_objects());
  std::erase_if(objects, [&space](const api::Object& each) { return !space.is_ours(each); });
  MK_TRY(space.remove(objects));
  access.say(fmt::format("The data stays in the claims of the namespace {}.", space.name));
  return ok();
}

}  // namespace mk::compose

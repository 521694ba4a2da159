#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "admission/plugins.h"
#include "admission/pod_security/options.h"
#include "mk/api/any_object.h"
#include "mk/api/pods.h"
#include "mk/api/validation.h"

namespace mk::apiserver {

using api::Json;
using api::Object;
namespace pod_security {
namespace {

// Of a namespace whose level rises: they are looked at within one request.
constexpr std::size_t kPodsMost = 500;

// Where the kinds that make pods keep the template; nullptr: not such a kind.
const char* template_path(std::string_view resource) {
  if (resource == "podtemplates") return "template";
  if (resource == "cronjobs.batch") return "spec.jobTemplate.spec.template";
  for (const std::string_view kind : {"replicationcontrollers", "replicasets.apps", "deployments.apps",
                                      "statefulsets.apps", "daemonsets.apps", "jobs.batch"}) {
    if (resource == kind) return "spec.template";
  }
  return nullptr;
}

// Of a pod that exists, only what its containers run can change in a way that matters.
bool changes_images(const Json& pod, const Json& old) {
  for (const char* kind : {"spec.containers", "spec.initContainers"}) {
    const auto &now = api::list(pod, kind), &before = api::list(old, kind);
    const auto same = [](const Json& a, const Json& b) {
      return api::str(a, "image") == api::str(b, "image");
    };
    if (!std::equal(now.begin(), now.end(), before.begin(), before.end(), same)) return true;
  }
  const auto& before = api::list(old, "spec.ephemeralContainers");
  const auto& now = api::list(pod, "spec.ephemeralContainers");
  return std::any_of(now.begin(), now.end(), [&before](const Json& container) {
    return std::none_of(before.begin(), before.end(), [&container](const Json& known) {
      return api::str(known, "name") == api::str(container, "name") &&
             api::str(known, "image") == api::str(container, "image");
    });
  });
}

// Pods held against the standard that their namespace asks for by its labels; without labels everything
// passes, unless the configuration says otherwise.
class PodSecurity : public AdmissionPlugin {
 public:
  PodSecurity(Cacher& cacher, std::shared_ptr<const PodSecurityOptions> options)
      : cacher_(cacher), options_(options ? std::move(options) : std::make_shared<PodSecurityOptions>()) {}
  std::string_view name() const override { return "PodSecurity"; }

  Result<void> validate(const WriteContext& context, const Json* object, const Json* old) override {
    if ((context.operation != "CREATE" && context.operation != "UPDATE") || object == nullptr) return ok();
    const auto resource = context.resource->gvr.qualified();
    if (resource == "pods") return check_pod(context, *object, old);
    if (!context.subresource.empty()) return ok();
    if (resource == "namespaces") return check_namespace(context, *object, old);
    if (const char* path = template_path(resource)) check_template(context, api::find(*object, path));
    return ok();
  }

 private:
  Policy policy(const WriteContext& context) const {
    const auto ns = cacher_.get(api::resources::kNamespaces, api::Key("", context.ns));
    return ns ? policy_of(ns, options_->defaults) : options_->defaults;
  }

  // Whose pods nobody looks at.
  bool exempts(const WriteContext& context, const Json* spec) const {
    return options_->namespaces.contains(context.ns) || options_->usernames.contains(context.user.name) ||
           (spec != nullptr && options_->runtime_classes.contains(api::str(*spec, "runtimeClassName")));
  }

  Result<void> check_pod(const WriteContext& context, const Json& pod, const Json* old) const {
    const auto& sub = context.subresource;
    if (!sub.empty() && sub != "ephemeralcontainers" && sub != "resize") return ok();
    const auto asked = policy(context);
    if (exempts(context, api::find(pod, "spec"))) return ok();
    if (asked.lets_all_pass() || (old != nullptr && !changes_images(pod, *old))) return ok();
    note(context, "enforce-policy", asked.enforce.str());
    const auto& metadata = *api::find(pod, "metadata");
    const auto& spec = *api::find(pod, "spec");
    const auto found = violations(asked.enforce, metadata, spec);
    judge(context, asked, metadata, spec, found.empty());
    if (found.empty()) return ok();
    return forbidden_by(
        context, &pod,
        fmt::format("violates PodSecurity \"{}\": {}", asked.enforce.str(), details_of(found)));
  }

  void check_template(const WriteContext& context, const Json* pod) const {
    const auto* spec = pod ? api::find(*pod, "spec") : nullptr;
    if (spec == nullptr || exempts(context, spec)) return;
    const auto asked = policy(context);
    if (asked.mistakes.empty() && asked.asks_nothing_more()) return;
    static const Json none = api::JsonObject();
    const auto* metadata = api::find(*pod, "metadata");
    judge(context, asked, metadata ? *metadata : none, *spec, true);
  }

  // What does not refuse: the audit log's and the client's share.
  static void judge(const WriteContext& context, const Policy& asked, const Json& metadata, const Json& spec,
                    bool warn) {
    const auto text = [&](const Standard& standard) {
      const auto found = violations(standard, metadata, spec);
      return found.empty()
                 ? std::string()
                 : fmt::format("would violate PodSecurity \"{}\": {}", standard.str(), details_of(found));
    };
    if (!asked.mistakes.empty())
      note(context, "error", "Failed to parse policy: " + asked.mistakes[0].message);
    if (context.annotations != nullptr) {
      if (auto told = text(asked.audit); !told.empty()) note(context, "audit-violations", std::move(told));
    }
    if (!warn) return;
    if (auto told = text(asked.warn); !told.empty()) context.warnings.push_back(std::move(told));
  }

  static void note(const WriteContext& context, const std::string& key, std::string value) {
    if (context.annotations != nullptr)
      context.annotations->insert_or_assign("pod-security.kubernetes.io/" + key, std::move(value));
  }

  Result<void> check_namespace(const WriteContext& context, const Json& object, const Json* old) const {
    const auto after = policy_of(Object(object), options_->defaults);
    const auto before = old ? policy_of(Object(*old), options_->defaults) : options_->defaults;
    const auto same = [](const Cause& a, const Cause& b) {
      return a.field == b.field && a.message == b.message;
    };
    if (!after.mistakes.empty() && !std::equal(after.mistakes.begin(), after.mistakes.end(),
                                               before.mistakes.begin(), before.mistakes.end(), same))
      return api::invalid_object(context.resource->gvk(), api::str(object, "metadata.name"), after.mistakes);
    const auto &now = after.enforce, &was = before.enforce;
    if (old == nullptr || now == was || now.level == Level::kPrivileged) return ok();
    if (now.minor == was.minor && now.level <= was.level) return ok();
    warn_of_pods(context, std::string(api::str(object, "metadata.name")), now);
    return ok();
  }

  // The pods that are there stay; whoever raises the level hears which could not be made any more.
  void warn_of_pods(const WriteContext& context, const std::string& ns, const Standard& standard) const {
    std::vector<Object> first, repeated;  // of each controller
    std::set<std::string> controllers;
    cacher_.resource(api::resources::kPods).for_each(ns, [&](const Object& pod) {
      const auto owner = api::controller_of(api::metadata_of(pod));
      const bool fresh = !owner || controllers.insert(std::string(owner.uid())).second;
      (fresh ? first : repeated).push_back(pod);
      return true;
    });
    const auto total = first.size() + repeated.size();
    first.insert(first.end(), repeated.begin(), repeated.end());
    if (first.size() > kPodsMost) first.resize(kPodsMost);
    std::map<std::string, std::vector<std::string>> pods;  // by what they violate
    for (const auto& pod : first) {
      const auto json = pod.json();
      const auto found = violations(standard, *api::find(json, "metadata"), *api::find(json, "spec"));
      if (!found.empty()) pods[reasons_of(found)].emplace_back(pod.name());
    }
    if (first.size() < total)
      context.warnings.push_back(
          fmt::format("new PodSecurity enforce level only checked against the first {} of {} existing pods",
                      first.size(), total));
    if (pods.empty()) return;
    context.warnings.push_back(
        fmt::format("existing pods in namespace \"{}\" violate the new PodSecurity enforce level \"{}\"", ns,
                    standard.str()));
    std::set<std::string> lines;
    for (const auto& [why, names] : pods) {
      std::string who = *std::min_element(names.begin(), names.end());
      if (names.size() > 1)
        who += fmt::format(" (and {} other pod{})", names.size() - 1, names.size() == 2 ? "" : "s");
      lines.insert(who.append(": ").append(why));
    }
    context.warnings.insert(context.warnings.end(), lines.begin(), lines.end());
  }

  Cacher& cacher_;
  const std::shared_ptr<const PodSecurityOptions> options_;
};

}  // namespace
}  // namespace pod_security

std::unique_ptr<AdmissionPlugin> make_pod_security(Cacher& cacher,
                                                   std::shared_ptr<const PodSecurityOptions> options) {
  return std::make_unique<pod_security::PodSecurity>(cacher, std::move(options));
}

}  // namespace mk::apiserver

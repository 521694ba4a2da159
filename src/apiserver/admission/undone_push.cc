#include "admission/undone_push.h"

#include <fmt/format.h>

#include "admission/plugins.h"
#include "mk/api/views/appsv1.h"
#include "mk/base/strings.h"
#include "mk/rt/clock.h"

namespace mk::apiserver {
namespace {

// All three kinds have their template at the same place.
corev1::PodTemplateSpec template_of_workload(const api::Object& workload) {
  return api::view_of<api::appsv1::Deployment>(workload).spec().template_();
}

rt::WallTime restart_time(corev1::PodTemplateSpec pod) {
  for (const auto [key, value] : pod.metadata().annotations())
    if (key == "kubectl.kubernetes.io/restartedAt") return rt::parse_time(value).value_or(rt::WallTime());
  return {};
}

class UndonePushWarning : public ValidatingPlugin {
 public:
  explicit UndonePushWarning(Cacher& cacher) : cacher_(cacher) {}
  std::string_view name() const override { return "UndonePushWarning"; }
  bool handles(const WriteContext& context) const override {
    return updates(context, "deployments.apps") || updates(context, "statefulsets.apps") ||
           updates(context, "daemonsets.apps");
  }

  Result<void> validate(const WriteContext& context, const api::Object& object,
                        const api::Object& old) override {
    const corev1::PodTemplateSpec pod = template_of_workload(object);
    if (restart_time(pod) >= restart_time(template_of_workload(old))) return ok();
    for (const auto containers : {pod.spec().init_containers(), pod.spec().containers()})
      for (const auto container : containers)
        if (was_pushed_again(container.image()))
          context.warnings.push_back(
              fmt::format("the pods still get the newest push of {0}; to return to the push before, run `mk "
                          "images revert {0}` "
                          "and then `kubectl rollout restart`",
                          container.image()));
    return ok();
  }

 private:
  bool was_pushed_again(std::string_view image) {
    const std::string end = "/" + replace_all(std::string(image), "localhost/", "");
    bool is_found = false;
    cacher_.stored("pushedimages.images.mk.io").for_each("", [&](const api::Object& pushed) {
      const std::string name = fmt::format("/{}", pushed.text_at("spec.image"));
      if (name.ends_with(end) || name.ends_with(end + ":latest"))
        is_found |= !api::list(pushed.json(), "spec.earlier").empty();
      return true;
    });
    return is_found;
  }

  Cacher& cacher_;
};

}  // namespace

std::unique_ptr<ValidatingPlugin> make_undone_push_warning(Cacher& cacher) {
  return std::make_unique<UndonePushWarning>(cacher);
}

}  // namespace mk::apiserver

#pragma once

#include <map>
#include <string>

#include "kit/controller.h"
#include "mk/api/views/corev1.h"

namespace mk::controller {

// Makes the ResourceClaims of pods that name templates, owned by the pod, and tells the pod their names. For
// pods that came past the scheduler it reserves what is allocated already.
class ClaimsOfPods : public Controller {
 public:
  explicit ClaimsOfPods(Context& context);

 private:
  rt::Task<Result<void>> reconcile(api::Key key) override;
  rt::Task<Result<std::string>> ensure_claim(api::Object pod, api::corev1::PodResourceClaim wanted);
  api::Object find_claim(const api::Object& pod, const std::string& name) const;
  rt::Task<Result<void>> reserve(api::Object pod);

  client::Informer& pods_;
  client::Informer& claims_;
  client::Informer& templates_;
  // What was made and may not have come back from the watch yet, by pod's uid and name in the pod.
  std::map<std::pair<std::string, std::string>, api::Object> made_;
};

}  // namespace mk::controller

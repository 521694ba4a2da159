#pragma once

#include <map>

#include "kit/controller.h"
#include "kit/defined_resources.h"
#include "mk/api/selector.h"
#include "podautoscaler/behavior.h"
#include "podautoscaler/metrics.h"

namespace mk::controller {

// Evaluates each HorizontalPodAutoscaler every 15 seconds: it reads the metrics from metrics.k8s.io or from
// an adapter (adapters.h) and sets the target's scale. usage.h decides how many replicas a metric asks for,
// behavior.h how fast they come and go.
class PodAutoscalerController : public Controller {
 public:
  explicit PodAutoscalerController(Context& context);

 private:
  struct State {
    podautoscaler::History history;
    rt::MonoTime next;  // the look that is planned already
    std::string uid;
    bool scaled_to_zero = false;  // in case the status that says so could not be written
    api::LabelSelector selector = api::LabelSelector::nothing();  // of the target's pods
  };
  // One look at one autoscaler: what is read, and the object with its status on the way.
  struct Look {
    api::Object before;
    api::Object after;
    api::ResourceInfo target;
    api::Object scale;
    std::int64_t current = 0, desired = 0;
    std::string why;  // of a change

    api::autoscalingv2::HorizontalPodAutoscalerSpec spec() const {
      return api::autoscalingv2::HorizontalPodAutoscaler(before).spec();
    }
    template <class Change>
    void change_status(Change change) {
      after = api::edited(api::autoscalingv2::HorizontalPodAutoscaler(after),
                          [&](auto& draft) { change(draft.status()); });
    }
  };

  rt::Task<Result<void>> reconcile(api::Key key) override;
  rt::Task<> decide(Look& look, State& state);
  rt::Task<bool> find_scale(Look& look);
  std::optional<std::vector<api::Object>> select_pods(Look& look, State& state);
  rt::Task<bool> measure(Look& look, State& state, std::int64_t& proposed);
  rt::Task<Result<podautoscaler::Proposal>> ask(const Look& look, podautoscaler::Metric metric,
                                                std::string selector, std::vector<api::Object> pods);
  rt::Task<> rescale(Look& look, State& state);
  rt::Task<Result<void>> write_scale(const Look& look);
  Result<api::ResourceInfo> target_of(api::autoscalingv2::HorizontalPodAutoscaler autoscaler) const;
  void say(Look& look, const char* type, bool status, std::string reason, std::string message);

  client::Informer& autoscalers_;
  client::Informer& pods_;
  DefinedResources defined_;
  std::map<api::Key, State> states_;
};

}  // namespace mk::controller

#pragma once

#include <map>
#include <string>
#include <unordered_map>
#include <vector>

#include "mk/api/object.h"

namespace mk::controller::endpoints {

// When the changes happened that a Service's endpoints follow from. kube-proxy measures by it how long a
// change takes to reach a node's rules.
class TriggerTimes {
 public:
  // The earliest change since the last call for this Service: its making, or a pod that became ready or
  // unready. "": none of these.
  std::string next(const api::Object& service, const std::vector<api::Object>& pods);
  void forget(const std::string& service) { known_.erase(service); }

 private:
  using Times =
      std::map<std::string, std::string>;  // by pod; as the API writes them, in UTC, so that text compares
  std::unordered_map<std::string, Times> known_;
};

// The slice with that time in its annotation, or without the annotation if the time is "".
api::Object with_trigger_time(const api::Object& slice, const std::string& time);

}  // namespace mk::controller::endpoints

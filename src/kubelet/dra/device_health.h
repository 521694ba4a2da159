#pragma once

#include <map>
#include <string>
#include <string_view>

#include "mk/rt/clock.h"
#include "view/owned.h"

namespace mk::kubelet {

// What drivers say of the health of their devices (v1alpha1.DRAResourceHealth), for the status of pods. Pure.
class DeviceHealths {
 public:
  // A complete report of one driver; true: something has changed.
  bool report(const std::string& driver, const std::string& message, rt::MonoTime now);
  bool forget(const std::string& driver) { return devices_.erase(driver) != 0; }
  // Sets health and message; Unknown for what nobody has told of lately.
  void show(api::Editor<api::corev1::ResourceHealth> out, const std::string& driver, const std::string& pool,
            const std::string& device, rt::MonoTime now) const;

 private:
  struct Health {
    std::string state, message;
    rt::MonoTime until;  // it is told again by then
  };
  std::map<std::string, std::map<std::string, Health>> devices_;  // by driver, then "pool/device"
};

}  // namespace mk::kubelet

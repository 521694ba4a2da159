#include "dra/device_health.h"

#include "mk/base/utf8.h"
#include "plugins/message.h"
#include "view/pod_view.h"

namespace mk::kubelet {
namespace {

constexpr auto kHealthTimeout = std::chrono::seconds(30);
constexpr std::size_t kMessageMax = 1024;

std::string state_name(std::int64_t state) {
  return state == 1 ? "Healthy" : state == 2 ? "Unhealthy" : "Unknown";
}

std::string shortened(std::string_view message) {
  if (message.size() <= kMessageMax) return std::string(message);
  return std::string(utf8_head(message, kMessageMax - 3)) + "...";
}

}  // namespace

bool DeviceHealths::report(const std::string& driver, const std::string& message, rt::MonoTime now) {
  const auto fields = Fields::parse(message);
  if (!fields) return false;
  auto& known = devices_[driver];
  bool changed = false;
  for (const auto bytes : fields->all(1)) {
    const auto told = Fields::parse(bytes).value_or(Fields());
    const auto device = Fields::parse(told.text(1)).value_or(Fields());
    const auto seconds = told.number(4);
    Health health{state_name(told.number(2)), shortened(told.text(5)),
                  now + (seconds > 0 ? bounded_seconds(seconds) : kHealthTimeout)};
    Health& before = known[std::string(device.text(1)) + "/" + std::string(device.text(2))];
    changed =
        changed || before.state != health.state || before.message != health.message || before.until < now;
    before = std::move(health);
  }
  return changed;
}

void DeviceHealths::show(api::Editor<corev1::ResourceHealth> out, const std::string& driver,
                         const std::string& pool, const std::string& device, rt::MonoTime now) const {
  const auto known = devices_.find(driver);
  if (known != devices_.end())
    if (const auto found = known->second.find(pool + "/" + device);
        found != known->second.end() && now <= found->second.until) {
      out.health().set_text(found->second.state);
      if (!found->second.message.empty()) out.message().set(found->second.message);
      return;
    }
  out.health().set(corev1::ResourceHealthStatus::kUnknown);
}

}  // namespace mk::kubelet

#include "stats/container_files.h"

namespace mk::kubelet {

rt::Task<std::map<std::string, ContainerFiles>> ContainerFilesMeter::measure(
    rt::BlockingPool& pool, rt::Clock& clock, const std::vector<PodUsage>& pods) {
  constexpr auto kFresh = std::chrono::minutes(1);
  std::map<std::string, ContainerFiles> out;
  for (const auto& pod : pods) {
    for (const auto& container : pod.containers) {
      const auto known = last_.find(container.id);
      if (known != last_.end() && clock.mono() - known->second.measured_at < kFresh) {
        out.insert(*known);
        continue;
      }
      auto work = [layer = container.writable_layer,
                   logs = container.log_path.substr(0, container.log_path.rfind('/'))] {
        return std::pair(disk_use(layer), disk_use(logs));
      };
      const auto [rootfs, logs] = co_await pool.run(std::move(work));
      last_[container.id] = out[container.id] = {rootfs, logs, clock.mono()};
    }
  }
  last_ = out;
  co_return out;
}

}  // namespace mk::kubelet

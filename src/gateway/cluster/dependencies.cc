#include "cluster/dependencies.h"

#include <algorithm>
#include <utility>

namespace mk::gateway {

void Dependencies::note(Table& table) {
  for (const Backend* backend : table.backends()) {
    const auto& [service, port] = backend->source;
    if (service.name.empty()) continue;
    ports_[service].insert(port);
    if (backend->decides_access) deciding_.insert(service);
  }
}

bool Dependencies::needs_table(Kind kind, const api::Object& before, const api::Object& after) const {
  if (!read_.contains({kind, (after ? after : before).key()})) return false;
  if (kind != Kind::kService || !before || !after) return true;
  const auto read = [](corev1::Service service) {
    return std::tuple(service.spec().ports(), service.spec().external_name(),
                      service.spec().session_affinity(), service.metadata().annotations());
  };
  return read(before) != read(after);
}

void Dependencies::slice_changed(const api::Key& service) {
  if (ports_.contains(service)) changed_.insert(service);
}

std::vector<Backend> Dependencies::take_updates(const World& world) {
  std::vector<Backend> out;
  for (const auto& service : std::exchange(changed_, {})) {
    for (const auto& port : ports_.at(service)) {
      Backend& backend = out.emplace_back();
      backend.source = {service, port};
      backend.endpoints = find_endpoints(backend.source, world);
    }
  }
  return out;
}

}  // namespace mk::gateway

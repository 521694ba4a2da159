#include "zone_feed.h"

#include "mk/api/docker_options.h"
#include "mk/api/endpoints.h"
#include "mk/api/views/corev1.h"
#include "mk/api/views/discoveryv1.h"
#include "mk/base/fault.h"
#include "updates.h"

namespace mk::dns {
namespace {

constexpr const char* kDnsService = "kube-system/kube-dns";
constexpr std::size_t kBatchBytes = 64 << 10;

std::size_t records_of(api::discoveryv1::EndpointSlice slice) {
  std::size_t addresses = 0;
  for (const auto endpoint : slice.endpoints()) addresses += endpoint.addresses().size();
  return slice.ports().size() + std::min(addresses, kSliceAddressesMax);
}

}  // namespace

ZoneFeed::ZoneFeed(client::Client& client, rt::Clock& clock, rt::Random& random,
                   std::function<void()> changed)
    : services_(client, clock, random, api::Gvr{"", "v1", "services"}, "", client::ListOptions{}),
      slices_(client, clock, random, api::Gvr{"discovery.k8s.io", "v1", "endpointslices"}, "",
              client::ListOptions{}),
      changed_(std::move(changed)),
      files_(client, clock, random, changed_) {
  services_.on_change(
      [this](const api::Object& before, const api::Object& after) { on_service(before, after); });
  slices_.on_change([this](const api::Object& before, const api::Object& after) { on_slice(before, after); });
  slices_.add_index(kServiceIndex, api::service_index);
}

void ZoneFeed::start(rt::Group& group) {
  files_.start(group);
  services_.start(group);
  slices_.start(group);
  group.spawn("dns sync", report_sync());
}

rt::Task<> ZoneFeed::report_sync() {
  co_await services_.wait_synced();
  co_await slices_.wait_synced();
  state_changed_ = true;
  changed_();
}

std::vector<std::string> ZoneFeed::dns_nodes() const {
  std::vector<std::string> out;
  for (const auto& slice : slices_.by_index(kServiceIndex, kDnsService))
    for (const auto endpoint : api::discoveryv1::EndpointSlice(slice).endpoints())
      for (const auto address : endpoint.addresses()) out.emplace_back(address);
  return out;
}

// A zone keeps slices only while their Service exists.
void ZoneFeed::mark_service(const api::Object& service, bool was_known) {
  const api::Key key = service.key();
  changed_services_.insert(key);
  if (was_known) return;
  for (const auto& slice : slices_.by_index(kServiceIndex, key.str()))
    changed_slices_.emplace(key, slice.name());
}

void ZoneFeed::on_service(const api::Object& before, const api::Object& after) {
  const bool had_failed = failed_services_.erase((after ? after : before).key()) > 0;
  if (after) {
    mark_service(after, before && !had_failed);
  } else {
    changed_services_.insert(before.key());
  }
  const api::corev1::Service service(after);
  const auto aliases = std::ranges::count(service.metadata().annotations()[api::docker::kAliases], ',');
  const std::size_t records = 1 + service.spec().ports().size() + static_cast<std::size_t>(aliases);
  for (const api::Key& other :
       after ? service_shares_.put(after, records) : service_shares_.erase(before.key()))
    mark_service(services_.get(other), false);
  changed_();
}

void ZoneFeed::mark_slice(const api::Object& slice) {
  if (!slice) return;
  const api::Key service = api::service_of_slice(slice);
  changed_slices_.emplace(service, slice.name());
  if (service.str() == kDnsService) state_changed_ = true;
}

void ZoneFeed::on_slice(const api::Object& before, const api::Object& after) {
  mark_slice(before);
  mark_slice(after);
  for (const api::Key& other :
       after ? slice_shares_.put(after, records_of(after)) : slice_shares_.erase(before.key()))
    mark_slice(slices_.get(other));
  changed_();
}

void ZoneFeed::rewind() {
  state_changed_ = true;
  files_.rewind();
  changed_services_.clear();
  changed_slices_.clear();
  for (const auto& service : services_.all()) mark_service(service, false);
}

std::optional<Service> ZoneFeed::translate_service(const api::Object& object) {
  const api::Key key = object.key();
  if (!service_shares_.fits(key)) {
    files_.warn(object, "LimitExceeded", "This Service has no DNS records: " + service_shares_.refusal());
    return std::nullopt;
  }
  auto read = contain("dns", "Service " + key.str(), [&] { return read_service(object); });
  if (read.ok()) return std::move(*read);
  failed_services_.insert(key);
  files_.warn(object, "InternalError", "This Service has no DNS records: " + read.error().message());
  return std::nullopt;
}

std::optional<Slice> ZoneFeed::translate_slice(const api::Object& object) {
  if (!slice_shares_.fits(object.key())) {
    files_.warn(object, "LimitExceeded", "This EndpointSlice has no DNS records: " + slice_shares_.refusal());
    return std::nullopt;
  }
  bool is_cut = false;
  auto read =
      contain("dns", "EndpointSlice " + object.key().str(), [&] { return read_slice(object, &is_cut); });
  if (is_cut)
    files_.warn(object, "LimitExceeded",
                "Only the first " + std::to_string(kSliceAddressesMax) + " addresses have DNS records");
  if (read.ok()) return std::move(*read);
  files_.warn(object, "InternalError", "This EndpointSlice has no DNS records: " + read.error().message());
  return std::nullopt;
}

// Services go first, because a zone ignores the slices of a Service that it does not know.
std::string ZoneFeed::take_updates() {
  std::string out = files_.take_updates();
  while (!changed_services_.empty() && out.size() < kBatchBytes) {
    const api::Key key = std::move(changed_services_.extract(changed_services_.begin()).value());
    const api::Object object = services_.get(key);
    const auto service = object ? translate_service(object) : std::nullopt;
    append_service(out, key, service ? &*service : nullptr);
  }
  while (!changed_slices_.empty() && out.size() < kBatchBytes) {
    const auto [key, name] = std::move(changed_slices_.extract(changed_slices_.begin()).value());
    if (!services_.get(key)) continue;
    const api::Object object = slices_.get(api::Key(key.ns, name));
    const bool belongs = object && api::service_of_slice(object) == key;
    const auto slice = belongs ? translate_slice(object) : std::nullopt;
    append_slice(out, key, name, slice ? &*slice : nullptr);
  }
  return out;
}

}  // namespace mk::dns

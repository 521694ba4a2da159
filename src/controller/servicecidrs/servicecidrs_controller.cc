#include "servicecidrs/servicecidrs_controller.h"

#include <algorithm>

#include "kit/finalizers.h"
#include "kit/objects.h"
#include "mk/api/editors/networkingv1.h"
#include "mk/base/ip.h"

namespace mk::controller {

namespace networkingv1 = api::networkingv1;

using api::Object;

namespace {

constexpr std::string_view kFinalizer = "networking.k8s.io/service-cidr-finalizer";

bool contains(const Object& service_cidr, const IpAddress& address) {
  const auto ranges = api::to_strings(networkingv1::ServiceCIDR(service_cidr).spec().cidrs());
  return std::any_of(ranges.begin(), ranges.end(), [&address](const std::string& text) {
    const auto range = IpRange::parse(text);
    return range && range->contains(address);
  });
}

}  // namespace

Object orphaned_address(const Object& going, const std::vector<Object>& others,
                        const std::vector<Object>& addresses) {
  for (const auto& object : addresses) {
    const auto address = IpAddress::parse(object.name());
    if (!address || !contains(going, *address)) continue;
    const bool covered = std::any_of(others.begin(), others.end(), [&](const Object& other) {
      return other.name() != going.name() && !other.deleting() && contains(other, *address);
    });
    if (!covered) return object;
  }
  return {};
}

ServiceCidrsController::ServiceCidrsController(Context& context_)
    : Controller(context_, "service-cidrs-controller", 1),
      service_cidrs_(watch(api::resources::kServiceCidrs, [this](const Object& before, const Object& after) {
        Keys keys = self(before, after);
        // A new range may set free one that is going.
        for (const auto& other : service_cidrs_.all()) {
          if (other.deleting()) keys.push_back(other.key());
        }
        return keys;
      })) {
  watch(api::resources::kIpAddresses, [this](const Object&, const Object& after) {
    Keys keys;
    if (after) return keys;
    for (const auto& going : service_cidrs_.all()) {
      if (going.deleting()) keys.push_back(going.key());
    }
    return keys;
  });
}

rt::Task<Result<void>> ServiceCidrsController::reconcile(api::Key key) {
  const auto found = service_cidrs_.get(key);
  if (!found) co_return ok();
  if (found.deleting()) co_return co_await finish(found);
  if (!has_finalizer(found, kFinalizer))
    co_return co_await write_finalizer(client(), api::resources::kServiceCidrs, found, kFinalizer, true);
  co_return co_await set_ready(found, true);
}

// First nothing new is taken from it, then it may go: an address allocated just before is seen by then.
rt::Task<Result<void>> ServiceCidrsController::finish(Object service_cidr) {
  if (!has_finalizer(service_cidr, kFinalizer)) co_return ok();
  if (api::is_true(networkingv1::ServiceCIDR(service_cidr).status().conditions(), "Ready"))
    co_return co_await set_ready(service_cidr, false);  // its own change brings it back
  MK_CO_ASSIGN(const auto addresses,
               co_await client().list(api::resources::kIpAddresses, "", client::ListOptions()));
  if (orphaned_address(service_cidr, service_cidrs_.all(), addresses.items))
    co_return co_await set_ready(service_cidr, false);
  co_return co_await write_finalizer(client(), api::resources::kServiceCidrs, service_cidr, kFinalizer,
                                     false);
}

rt::Task<Result<void>> ServiceCidrsController::set_ready(Object service_cidr, bool ready) {
  api::Draft<networkingv1::ServiceCIDR> changed(service_cidr);
  const Condition condition =
      ready ? Condition("Ready", "True", "", "Kubernetes Service CIDR is ready")
            : Condition("Ready", "False", "Terminating",
                        "There are still IPAddresses referencing the ServiceCIDR, please remove them or "
                        "create a new ServiceCIDR");
  const auto editor = set_condition(changed.status().conditions(), condition, clock().now());
  if (!editor) co_return ok();
  editor->reason().set(condition.reason);  // required, also if it is empty
  co_return co_await write_status(api::resources::kServiceCidrs, service_cidr, changed.finish());
}

}  // namespace mk::controller

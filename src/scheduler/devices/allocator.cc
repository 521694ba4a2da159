#include "devices/allocator.h"

#include <fmt/format.h>

#include <algorithm>

#include "devices/allocation.h"
#include "devices/capacity.h"
#include "devices/constraint.h"

namespace mk::scheduler {

using api::Object;

namespace {

constexpr std::size_t kResultsMax = 32;  // of a claim
constexpr std::size_t kSelectorsKept = 1000;
// Devices tried for one node. Whoever schedules waits for nobody else, so a search without end must have one.
constexpr std::size_t kTriesMax = 20'000;

struct Offer {
  const DevicePool* pool;
  const SliceDevice* device;
};

// One of a claim's requests, or an alternative of it.
struct Wish {
  DeviceRequest request;
  bool all = false, admin = false;
  std::size_t count = 0;
  std::vector<signed char> fits;  // by offer; -1: not asked yet
};

struct WishedClaim {
  const Object* claim;
  std::vector<std::vector<Wish>> requests;  // each with its alternatives
  std::vector<DeviceConstraint> constraints;
  std::vector<ChosenDevice> chosen;
};

class Search {
 public:
  Search(const DeviceMarket& market, const NodeInfo& node) : market_(market), node_(node) {
    for (const auto& [name, pool] : market.pools.pools) {
      for (const auto& device : pool.devices)
        if (device.place.reaches(node)) offers_.push_back({&pool, &device});
    }
    // What must be attached first is taken last.
    std::stable_partition(offers_.begin(), offers_.end(), [](const Offer& offer) {
      return offer.device->entry.binding_conditions().empty();
    });
  }

  Result<std::vector<Object>> run(const std::vector<Object>& claims) {
    for (const Object& claim : claims) MK_TRY(read_claim(claim));
    if (!claim_from(0)) {
      if (failure_) return *failure_;
      return std::vector<Object>();
    }
    std::vector<Object> out;
    out.reserve(claims_.size());
    for (const auto& claim : claims_) out.push_back(make_allocation(*claim.claim, claim.chosen, node_.name));
    return out;
  }

 private:
  Result<void> read_claim(const Object& claim) {
    WishedClaim out{&claim, {}, {}, {}};
    const auto devices = resourcev1::ResourceClaim(claim).spec().devices();
    for (const auto request : devices.requests()) {
      const std::string name(request.name());
      auto& alternatives = out.requests.emplace_back();
      if (const auto exactly = request.exactly()) {
        MK_ASSIGN(Wish wish, read_request(claim, exactly, name, name));
        wish.admin = exactly.admin_access().is_true();
        alternatives.push_back(std::move(wish));
      }
      for (const auto each : request.first_available()) {
        MK_ASSIGN(Wish wish, read_request(claim, each, name, name + "/" + std::string(each.name())));
        alternatives.push_back(std::move(wish));
      }
      if (alternatives.empty())
        return Error(Reason::kInvalid, fmt::format("resource claim {}, request {}: unknown request type",
                                                   claim.key().str(), name));
    }
    for (const auto constraint : devices.constraints()) {
      auto parsed = DeviceConstraint::parse(constraint);
      if (!parsed)
        return Error(
            Reason::kInvalid,
            fmt::format("claim {}: empty constraint (unsupported constraint type?)", claim.key().str()));
      out.constraints.push_back(std::move(*parsed));
    }
    claims_.push_back(std::move(out));
    return ok();
  }

  // Of an ExactDeviceRequest or a DeviceSubRequest.
  template <class Request>
  Result<Wish> read_request(const Object& claim, Request given, const std::string& base, std::string name) {
    Wish out;
    const std::string class_name(given.device_class_name());
    out.request = {base,
                   std::move(name),
                   market_.device_class(class_name),
                   given.selectors(),
                   given.tolerations(),
                   given.capacity().requests()};
    if (!out.request.device_class)
      return Error(Reason::kInvalid,
                   fmt::format("request {}: device class {} does not exist", out.request.name, class_name));
    out.fits.assign(offers_.size(), -1);
    const auto mode = given.allocation_mode().value_or(resourcev1::DeviceAllocationMode::kExactCount);
    out.all = mode == resourcev1::DeviceAllocationMode::kAll;
    if (!out.all && mode != resourcev1::DeviceAllocationMode::kExactCount)
      return Error(Reason::kInvalid, fmt::format("claim {}, request {}: unsupported count mode {}",
                                                 claim.key().str(), out.request.name, mode.text()));
    out.count = static_cast<std::size_t>(std::max<std::int64_t>(given.count(), 1));
    return out;
  }

  // --- the search: each step goes on with all that is left to do, and is taken back when that fails

  bool claim_from(std::size_t claim) { return claim == claims_.size() || request_from(claim, 0); }

  bool request_from(std::size_t claim, std::size_t request) {
    auto& requests = claims_[claim].requests;
    if (request == requests.size()) return claim_from(claim + 1);
    for (Wish& wish : requests[request]) {
      if (!prepare(wish)) continue;
      if (devices_from(claim, request, wish, wish.count, 0)) return true;
      if (failure_) return false;
    }
    return false;
  }

  // "All" is as many as there are, none of which may be uncertain.
  bool prepare(Wish& wish) {
    if (!wish.all) return wish.count <= kResultsMax;
    wish.count = 0;
    for (std::size_t i = 0; i < offers_.size(); ++i) {
      if (!offers_[i].pool->complete || !offers_[i].pool->valid) return false;
      if (suits(wish, i)) ++wish.count;
      if (failure_) return false;
    }
    return wish.count > 0 && wish.count <= kResultsMax;
  }

  bool devices_from(std::size_t claim, std::size_t request, Wish& wish, std::size_t left, std::size_t begin) {
    if (left == 0) return request_from(claim, request + 1);
    auto& chosen = claims_[claim].chosen;
    if (chosen.size() + left > kResultsMax) return false;
    for (std::size_t i = begin; i < offers_.size(); ++i) {
      if (++tries_ > kTriesMax) fail("too many ways to choose devices: give the requests narrower selectors");
      if (failure_) return false;
      if (!suits(wish, i)) continue;
      auto taken = take(claims_[claim], wish, offers_[i]);
      if (taken) {
        chosen.push_back(std::move(*taken));
        if (devices_from(claim, request, wish, left - 1, i + 1)) return true;
        chosen.pop_back();
      }
      if (wish.all) return false;  // every one of them is wanted
    }
    return false;
  }

  // Does the device itself answer the request, whoever has it?
  bool suits(Wish& wish, std::size_t offer) {
    auto& known = wish.fits[offer];
    if (known >= 0) return known != 0;
    const SliceDevice& device = *offers_[offer].device;
    const bool usable = offers_[offer].pool->complete && offers_[offer].pool->valid;
    known =
        usable &&
        selected(resourcev1::DeviceClass(wish.request.device_class).spec().selectors(), "class", device) &&
        selected(wish.request.selectors, "claim", device) &&
        consumed_capacity(wish.request.capacity, device.entry).has_value();
    return known != 0;
  }

  bool selected(api::List<resourcev1::DeviceSelector> selectors, const char* whose,
                const SliceDevice& device) {
    for (const auto selector : selectors) {
      const auto& program = market_.selectors.get(std::string(selector.cel().expression()));
      const auto answer =
          program.ok() ? cel::selects_device(*program, device.id.driver, device.entry.as_value().parse())
                       : Result<bool>(program.error());
      if (!answer.ok())
        fail(fmt::format("selector of a {}: CEL runtime error for device {}: {}", whose, device.id.str(),
                         answer.error().message()));
      if (!answer.ok() || !*answer) return false;
    }
    return true;
  }

  std::optional<ChosenDevice> take(const WishedClaim& claim, const Wish& wish, const Offer& offer) {
    const SliceDevice& device = *offer.device;
    if (is_in_use(claim, wish, device) || is_tainted(device.entry, wish.request)) return std::nullopt;
    for (const auto& constraint : claim.constraints)
      if (!constraint.allows(claim.chosen, wish.request, device)) return std::nullopt;
    ChosenDevice out{&device, &wish.request, wish.admin, {}};
    if (device.shareable) {
      out.consumed = *consumed_capacity(wish.request.capacity, device.entry);
      if (!has_capacity_left(device.entry, out.consumed, used_of(device.id))) return std::nullopt;
    }
    return has_counters(*offer.pool, device) ? std::optional(std::move(out)) : std::nullopt;
  }

  bool is_in_use(const WishedClaim& claim, const Wish& wish, const SliceDevice& device) const {
    if (device.shareable) return !wish.admin && market_.taken.whole.contains(device.id);
    const auto has_it = [&](const WishedClaim& of) {
      return std::any_of(of.chosen.begin(), of.chosen.end(),
                         [&](const ChosenDevice& chosen) { return chosen.device == &device; });
    };
    if (wish.admin) return has_it(claim);
    return market_.taken.whole.contains(device.id) || std::any_of(claims_.begin(), claims_.end(), has_it);
  }

  Amounts used_of(const DeviceId& id) const {
    const auto taken = market_.taken.shared.find(id);
    Amounts out = taken == market_.taken.shared.end() ? Amounts() : taken->second;
    for (const auto& claim : claims_)
      for (const auto& chosen : claim.chosen)
        if (chosen.device->id == id)
          for (const auto& [name, amount] : chosen.consumed) out[name] = out[name] + amount;
    return out;
  }

  // Parts of one thing are counted together: by all that is taken of the pool, whichever node it is on.
  bool has_counters(const DevicePool& pool, const SliceDevice& device) const {
    if (device.entry.consumes_counters().empty()) return true;
    auto left = pool.counters;
    const auto count = [&left](const SliceDevice& each) {
      for (const auto consumed : each.entry.consumes_counters())
        for (const auto& [name, counter] : consumed.counters()) {
          auto& amount = left[std::string(consumed.counter_set())][std::string(name)];
          amount = amount - or_zero(counter.value());
        }
    };
    for (const auto& each : pool.devices)
      if (&each == &device || is_taken(each)) count(each);
    return std::all_of(left.begin(), left.end(), [](const auto& set) {
      return std::all_of(set.second.begin(), set.second.end(),
                         [](const auto& counter) { return counter.second >= api::Quantity(); });
    });
  }

  bool is_taken(const SliceDevice& device) const {
    if (market_.taken.whole.contains(device.id) || market_.taken.shared.contains(device.id)) return true;
    return std::any_of(claims_.begin(), claims_.end(), [&](const WishedClaim& claim) {
      return std::any_of(claim.chosen.begin(), claim.chosen.end(),
                         [&](const ChosenDevice& chosen) { return chosen.device == &device; });
    });
  }

  void fail(std::string why) {
    if (!failure_) failure_ = Error(Reason::kInvalid, std::move(why));
  }

  const DeviceMarket& market_;
  const NodeInfo& node_;
  std::vector<Offer> offers_;
  std::vector<WishedClaim> claims_;
  std::optional<Error> failure_;
  std::size_t tries_ = 0;
};

}  // namespace

const Result<cel::Program>& DeviceSelectors::get(const std::string& expression) {
  if (const auto found = programs_.find(expression); found != programs_.end()) return found->second;
  if (programs_.size() >= kSelectorsKept) programs_.clear();
  return programs_.emplace(expression, cel::compile_device_selector(expression)).first->second;
}

Result<std::vector<Object>> allocate_devices(const DeviceMarket& market, const NodeInfo& node,
                                             const std::vector<Object>& claims) {
  return Search(market, node).run(claims);
}

}  // namespace mk::scheduler

#include "podautoscaler/usage.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <set>

#include "kit/objects.h"
#include "mk/api/quantity.h"
#include "mk/cel/value.h"

namespace mk::controller::podautoscaler {

namespace {

// The resource metrics API is not part of the schema, so its views are written here.
class ContainerMetrics : public api::View {
 public:
  using View::View;
  std::string_view name() const { return find_member("name").string(); }
  api::Map<std::optional<api::Quantity>> usage() const {
    return api::Map<std::optional<api::Quantity>>(find_member("usage"));
  }
};

class PodMetrics : public api::View {
 public:
  using View::View;
  api::List<ContainerMetrics> containers() const {
    return api::List<ContainerMetrics>(find_member("containers"));
  }
  std::string_view timestamp() const { return find_member("timestamp").string(); }
  std::string_view window() const { return find_member("window").string(); }
};

// Rounded up, and within the range of a replica count.
std::int64_t replica_count(double wanted) {
  return wanted > 0 ? static_cast<std::int64_t>(std::ceil(std::min<double>(wanted, INT32_MAX))) : 0;
}

double ratio_of(std::int64_t value, std::int64_t target) {
  return target <= 0 ? 1 : static_cast<double>(value) / static_cast<double>(target);
}

std::optional<Sample> sample_of(PodMetrics metrics, const Target& target) {
  Sample out;
  bool found = false;
  for (const auto container : metrics.containers()) {
    if (!target.container.empty() && container.name() != target.container) continue;
    const auto amount = milli_of(container.usage()[target.resource]);
    if (!amount) return std::nullopt;
    out.value = saturated_sum(out.value, *amount);
    found = true;
  }
  if (!found) return std::nullopt;
  out.at = time_of(metrics.timestamp()).value_or(rt::WallTime());
  if (const auto window = cel::parse_duration(metrics.window())) out.window = rt::Duration(window->nanos);
  return out;
}

// A pod that has just begun to run tells little by its CPU: it may still be initializing.
bool cpu_not_yet_telling(corev1::Pod pod, const Sample& sample, rt::WallTime now,
                         const AutoscalerOptions& options) {
  const auto started = time_of(pod.status().start_time());
  const auto ready = api::condition_of(pod.status().conditions(), corev1::PodConditionType::kReady);
  if (!ready || !started) return true;
  const auto since = time_of(ready.last_transition_time()).value_or(*started);
  const bool is_ready = ready.status() == corev1::ConditionStatus::kTrue;
  if (*started + options.cpu_initialization > now) return !is_ready || sample.at < since + sample.window;
  // Never ready since it was started.
  return !is_ready && *started + options.readiness_delay > since;
}

struct Groups {
  std::set<std::string> ready, unready, missing, ignored;
};

Groups group(const Target& target, const std::vector<api::Object>& pods, const Samples& samples,
             rt::WallTime now, const AutoscalerOptions& options) {
  Groups out;
  for (const auto& pod : pods) {
    const std::string name(pod.name());
    const auto phase = corev1::Pod(pod).status().phase();
    const auto sample = samples.find(name);
    if (pod.deleting() || phase == corev1::PodPhase::kFailed)
      out.ignored.insert(name);
    else if (phase == corev1::PodPhase::kPending)
      out.unready.insert(name);
    else if (sample == samples.end())
      out.missing.insert(name);
    else if (target.resource == "cpu" && cpu_not_yet_telling(pod, sample->second, now, options))
      out.unready.insert(name);
    else
      out.ready.insert(name);
  }
  return out;
}

// What a pod asked for. nullopt: some container does not say, whose name is in `who`.
std::optional<std::int64_t> request_of(corev1::Pod pod, const Target& target, std::string& who) {
  if (const auto whole = milli_of(pod.spec().resources().requests()[target.resource]);
      whole && target.container.empty())
    return whole;
  std::int64_t sum = 0;
  const auto add = [&](corev1::Container container) {
    const auto name = container.name();
    if (!target.container.empty() && name != target.container) return true;
    const auto request = milli_of(container.resources().requests()[target.resource]);
    if (!request) who = name;
    sum = saturated_sum(sum, request.value_or(0));
    return request.has_value();
  };
  for (const auto container : pod.spec().containers())
    if (!add(container)) return std::nullopt;
  for (const auto container : pod.spec().init_containers())
    if (api::is_sidecar(container) && !add(container)) return std::nullopt;
  return sum;
}

// Where the pods stand relative to the target: 1 is right on it.
class Gauge {
 public:
  static Result<Gauge> make(const Target& target, const std::vector<api::Object>& pods) {
    Gauge out(target);
    if (!target.utilization) return out;
    for (const auto& pod : pods) {
      std::string who;
      const auto request = request_of(pod, target, who);
      if (!request)
        return Error(
            Reason::kInvalid,
            fmt::format("failed to get {} utilization: missing request for {} in container {} of Pod {}",
                        target.resource, target.resource, who, pod.name()));
      out.requests_[std::string(pod.name())] = *request;
    }
    return out;
  }

  // From whole per cents and thousandths, so that the status shows the numbers that decided.
  double ratio(const Samples& samples) const {
    if (!target_.utilization) return ratio_of(average(samples), target_.average);
    return ratio_of(utilization(samples).value_or(*target_.utilization), *target_.utilization);
  }
  std::int64_t average(const Samples& samples) const {
    return sums(samples).first / static_cast<std::int64_t>(samples.size());
  }
  std::optional<std::int64_t> utilization(const Samples& samples) const {
    const auto [used, asked] = sums(samples);
    if (!target_.utilization || asked == 0) return std::nullopt;
    return static_cast<std::int64_t>(
        std::clamp<double>(static_cast<double>(used) * 100 / static_cast<double>(asked), 0, INT32_MAX));
  }
  // What a pod is assumed to use of which nothing is known, so that it speaks against scaling down.
  std::int64_t full(const std::string& pod) const {
    if (!target_.utilization) return target_.average;
    const auto found = requests_.find(pod);
    const auto request = found == requests_.end() ? 0 : found->second;
    const auto percent = std::max<std::int64_t>(100, *target_.utilization);
    return std::min(request, INT64_MAX / percent) * percent / 100;
  }

 private:
  explicit Gauge(const Target& target) : target_(target) {}
  std::pair<std::int64_t, std::int64_t> sums(const Samples& samples) const {
    std::int64_t used = 0, asked = 0;
    for (const auto& [pod, sample] : samples) {
      used = saturated_sum(used, sample.value);
      if (const auto found = requests_.find(pod); found != requests_.end())
        asked = saturated_sum(asked, found->second);
    }
    return {used, asked};
  }

  Target target_;
  std::map<std::string, std::int64_t> requests_;
};

bool within(const Tolerance& tolerance, double ratio) {
  return 1 - tolerance.down <= ratio && ratio <= 1 + tolerance.up;
}

// Pods of which too little is known may keep things as they are, but never drive them.
std::int64_t cautious(const Gauge& gauge, const Groups& groups, Samples samples, double ratio,
                      std::int64_t current, const Tolerance& tolerance) {
  const bool up = ratio > 1;
  if (ratio == 1) return current;
  for (const auto& pod : groups.missing) samples[pod].value = up ? 0 : gauge.full(pod);
  if (up)
    for (const auto& pod : groups.unready) samples[pod].value = 0;
  const double now = gauge.ratio(samples);
  if (within(tolerance, now) || (up && now < 1) || (!up && now > 1)) return current;
  const auto wanted = replica_count(now * static_cast<double>(samples.size()));
  return (now < 1 && wanted > current) || (now > 1 && wanted < current) ? current : wanted;
}

}  // namespace

std::optional<std::int64_t> milli_of(const std::optional<api::Quantity>& amount) {
  return amount ? std::optional(amount->milli_value()) : std::nullopt;
}

std::int64_t saturated_sum(std::int64_t a, std::int64_t b) {
  std::int64_t sum = 0;
  if (!__builtin_add_overflow(a, b, &sum)) return sum;
  return b > 0 ? INT64_MAX : -INT64_MAX;
}

Samples samples_of(const std::vector<api::Object>& pod_metrics, const Target& target) {
  Samples out;
  for (const auto& metrics : pod_metrics)
    if (const auto sample = sample_of(api::view_of<PodMetrics>(metrics), target))
      out[std::string(metrics.name())] = *sample;
  return out;
}

Result<Proposal> propose(const Target& target, std::int64_t current, const std::vector<api::Object>& pods,
                         Samples samples, const Tolerance& tolerance, rt::WallTime now,
                         const AutoscalerOptions& options) {
  if (samples.empty())
    return Error(Reason::kInvalid,
                 fmt::format("failed to get {} utilization: unable to get metrics for resource {}: no "
                             "metrics returned from resource metrics API",
                             target.resource, target.resource));
  const Groups groups = group(target, pods, samples, now, options);
  std::erase_if(samples, [&](const auto& entry) { return groups.ready.count(entry.first) == 0; });
  if (samples.empty())
    return Error(Reason::kInvalid,
                 (target.resource.empty() ? "" : "failed to get " + target.resource + " utilization: ") +
                     "did not receive metrics for targeted pods (pods might be unready)");
  MK_ASSIGN(const Gauge gauge, Gauge::make(target, pods));
  Proposal out;
  for (const auto& [pod, sample] : samples) out.at = std::max(out.at, sample.at);
  out.average = gauge.average(samples);
  out.utilization = gauge.utilization(samples);
  const double ratio = gauge.ratio(samples);
  const bool unready_matter = !groups.unready.empty() && ratio > 1;
  if (groups.missing.empty() && !unready_matter) {
    out.replicas =
        within(tolerance, ratio) ? current : replica_count(ratio * static_cast<double>(groups.ready.size()));
    return out;
  }
  out.replicas = cautious(gauge, groups, std::move(samples), ratio, current, tolerance);
  return out;
}

Result<Proposal> propose_for_value(std::int64_t value, std::int64_t target, std::int64_t current,
                                   const std::vector<api::Object>& pods, const Tolerance& tolerance) {
  const double ratio = ratio_of(value, target);
  Proposal out;
  out.average = value;
  out.replicas = current == 0 ? replica_count(ratio) : current;
  if (current == 0 || within(tolerance, ratio)) return out;
  if (pods.empty())
    return Error(Reason::kInvalid, "no pods returned by selector while calculating replica count");
  const auto ready = std::count_if(pods.begin(), pods.end(),
                                   [](const api::Object& pod) { return pod_running(pod) && pod_ready(pod); });
  out.replicas = replica_count(ratio * static_cast<double>(ready));
  return out;
}

Proposal propose_for_average(std::int64_t value, std::int64_t target, std::int64_t running,
                             const Tolerance& tolerance) {
  const double wanted = ratio_of(value, target);
  const auto sharing = std::max<std::int64_t>(running, 1);
  Proposal out;
  out.average = value / sharing + (value % sharing > 0 ? 1 : 0);
  const bool near = running > 0 && within(tolerance, wanted / static_cast<double>(running));
  out.replicas = near ? running : replica_count(wanted);
  return out;
}

}  // namespace mk::controller::podautoscaler

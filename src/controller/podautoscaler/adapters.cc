#include "podautoscaler/adapters.h"

#include <fmt/core.h>

#include "mk/api/selector.h"
#include "mk/base/strings.h"

namespace mk::controller::podautoscaler {
namespace {

// In order of preference. The versions of the custom API agree in every field that is read here.
constexpr const char* kCustomApis[] = {"/apis/custom.metrics.k8s.io/v1beta2",
                                       "/apis/custom.metrics.k8s.io/v1beta1"};
constexpr const char* kExternalApis[] = {"/apis/external.metrics.k8s.io/v1beta1"};

// An item of either API. They are not part of the schema.
class MetricValue : public api::View {
 public:
  using View::View;
  std::optional<api::Quantity> value() const { return find_member("value").quantity(); }
  corev1::ObjectReference described_object() const {
    return corev1::ObjectReference(find_member("describedObject"));
  }
};

Result<Samples> adapter_samples(const Metric& metric, const api::Object& answer) {
  const auto items = api::view_of<api::Map<api::List<MetricValue>>>(answer)["items"];
  if (items.empty()) return Error(Reason::kNotFound, "no metrics returned");
  if (metric.type == Metric::Type::kObject && items.size() != 1)
    return Error(Reason::kInvalid, fmt::format("{} values returned for one object", items.size()));
  Samples samples;
  for (const auto item : items) {
    // A value that counted as zero would scale the target down.
    const auto value = milli_of(item.value());
    if (!value) return Error(Reason::kInvalid, "a returned value is not a quantity");
    if (metric.single_value()) {
      samples[""].value = saturated_sum(samples[""].value, *value);
    } else {
      samples[std::string(item.described_object().name())].value = *value;
    }
  }
  return samples;
}

}  // namespace

Result<std::string> adapter_query(const Metric& metric, std::string_view ns, std::string_view pod_selector,
                                  const DefinedResources& kinds) {
  std::string labels;
  if (const auto given = metric.identifier.selector()) {
    MK_ASSIGN(const auto selector, api::LabelSelector::from_view(given));
    labels = url_encode(selector.str());
  }
  const auto name = url_encode(metric.identifier.name());
  const auto with_labels = [&labels](const char* parameter) {
    return labels.empty() ? std::string() : parameter + labels;
  };
  if (metric.type == Metric::Type::kExternal)
    return fmt::format("/namespaces/{}/{}{}", ns, name, with_labels("?labelSelector="));
  if (metric.type == Metric::Type::kPods)
    return fmt::format("/namespaces/{}/pods/*/{}?labelSelector={}{}", ns, name, url_encode(pod_selector),
                       with_labels("&metricLabelSelector="));
  const auto kind = api::parse_gvk(metric.object.api_version(), metric.object.kind());
  // An autoscaler may read its own namespace only, whichever one it names.
  std::string object = "metrics";
  if (!kind.group.empty() || kind.kind != "Namespace") {
    const auto* resource = kinds.find_any_version(kind);
    if (resource == nullptr)
      return Error(Reason::kNotFound,
                   fmt::format("no matches for kind \"{}\" in group \"{}\"", kind.kind, kind.group));
    object = resource->gvr.qualified() + "/" + url_encode(metric.object.name());
  }
  return fmt::format("/namespaces/{}/{}/{}{}", ns, object, name, with_labels("?metricLabelSelector="));
}

rt::Task<Result<Samples>> ask_adapter(const AggregatedGet& get, const Metric& metric, std::string query) {
  using Apis = std::span<const char* const>;
  const bool external = metric.type == Metric::Type::kExternal;
  const char* group = external ? "external.metrics.k8s.io" : "custom.metrics.k8s.io";
  Result<Samples> samples = Error(
      Reason::kNotFound, "no APIService serves it; install an adapter such as KEDA or prometheus-adapter");
  for (const char* prefix : !get ? Apis() : external ? Apis(kExternalApis) : Apis(kCustomApis)) {
    const auto answer = co_await get(prefix + query);
    if (answer.ok() && !*answer) continue;
    samples = answer.ok() ? adapter_samples(metric, api::Object(**answer)) : Result<Samples>(answer.error());
    if (samples.ok()) co_return samples;
    if (!samples.error().is(Reason::kServiceUnavailable)) break;
  }
  co_return std::move(samples).error().wrap(fmt::format("unable to get {} from {}", metric.name(), group));
}

}  // namespace mk::controller::podautoscaler

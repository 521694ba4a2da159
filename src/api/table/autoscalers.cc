#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "table/cells.h"

// HorizontalPodAutoscalers of autoscaling/v2.
namespace mk::api {
namespace {

constexpr std::size_t kMetricsShown = 2;

// "current/target". `measured` is the entry of the status at the same position, or null.
std::string metric_text(const Json& metric, const Json& measured) {
  std::string source(str(metric, "type"));
  if (!source.empty()) source[0] = static_cast<char>(std::tolower(static_cast<unsigned char>(source[0])));
  if (find(metric, source) == nullptr) return "<unknown type>";
  const auto target = [&](const char* field) { return find(metric, source + ".target." + field); };
  const auto pair = [&](const char* field, const char* unit) {
    const Json* current = find(measured, source + ".current." + field);
    const auto shown = [&](const Json& value) {
      return (value.is_string() ? std::string(value.get_string()) : to_json(value)) + unit;
    };
    return fmt::format("{}/{}", current ? shown(*current) : "<unknown>",
                       target(field) ? shown(*target(field)) : "<auto>");
  };
  const bool average = target("averageValue") != nullptr;
  if (source == "pods") return pair("averageValue", "");
  if (source == "object" || source == "external")
    return average ? pair("averageValue", "") + " (avg)" : pair("value", "");
  return fmt::format("{}: {}", str(metric, source + ".name"),
                     average ? pair("averageValue", "") : pair("averageUtilization", "%"));
}

std::string metrics_text(const Json& autoscaler) {
  const auto &metrics = list(autoscaler, "spec.metrics"),
             &measured = list(autoscaler, "status.currentMetrics");
  std::string out;
  for (std::size_t i = 0; i < std::min(metrics.size(), kMetricsShown); ++i)
    out += (i == 0 ? "" : ", ") + metric_text(metrics[i], i < measured.size() ? measured[i] : Json());
  if (metrics.size() > kMetricsShown) out += fmt::format(" + {} more...", metrics.size() - kMetricsShown);
  return or_none(out);
}

void autoscaler_cells(const RowContext& row, JsonArray& out) {
  const auto& o = row.object;
  out.emplace_back(object_name(row));
  out.emplace_back(
      fmt::format("{}/{}", str(o, "spec.scaleTargetRef.kind"), str(o, "spec.scaleTargetRef.name")));
  out.emplace_back(metrics_text(o));
  out.emplace_back(find(o, "spec.minReplicas") ? std::to_string(num(o, "spec.minReplicas")) : "<unset>");
  out.emplace_back(num(o, "spec.maxReplicas"));
  out.emplace_back(num(o, "status.currentReplicas"));
  out.emplace_back(age_of(row));
}

}  // namespace

void add_autoscaler_printer(std::vector<Printer>& out) {
  out.push_back({"autoscaling",
                 "HorizontalPodAutoscaler",
                 {name_column(), text_column("Reference"), text_column("Targets"), text_column("MinPods"),
                  text_column("MaxPods"), text_column("Replicas"), age_column()},
                 autoscaler_cells});
  out.push_back({"autoscaling",
                 "Scale",
                 {text_column("Name"), number("Desired"), number("Available"), age_column()},
                 [](const RowContext& row, JsonArray& cells) {
                   cells.emplace_back(object_name(row));
                   cells.emplace_back(num(row.object, "spec.replicas"));
                   cells.emplace_back(num(row.object, "status.replicas"));
                   cells.emplace_back(age_of(row));
                 }});
}

}  // namespace mk::api

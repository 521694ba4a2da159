#include "http/metrics.h"

#include <fmt/format.h>

#include <span>

#include "cacher/event_versions.h"
#include "mk/api/build_info.h"
#include "mk/api/resource.h"
#include "mk/base/metrics.h"

namespace mk::apiserver {
namespace {

// By the method, but that readers of collections list or watch.
std::string_view verb_of(const Metrics::Request& request) {
  static constexpr std::pair<std::string_view, std::string_view> kVerbs[] = {{"get", "GET"},
                                                                             {"head", "GET"},
                                                                             {"list", "LIST"},
                                                                             {"watch", "WATCH"},
                                                                             {"create", "POST"},
                                                                             {"post", "POST"},
                                                                             {"update", "PUT"},
                                                                             {"put", "PUT"},
                                                                             {"patch", "PATCH"},
                                                                             {"delete", "DELETE"},
                                                                             {"deletecollection", "DELETE"}};
  if (request.applies) return "APPLY";
  for (const auto& [ours, theirs] : kVerbs) {
    if (ours == request.info.verb) return theirs;
  }
  return "other";
}

std::string_view scope_of(const RequestInfo& info) {
  if (!info.name.empty() || info.verb == "create") return "resource";
  if (!info.ns.empty()) return "namespace";
  return info.resource_request ? "cluster" : "";
}

std::string labels_of(const Metrics::Request& request) {
  const auto& info = request.info;
  const std::string none;
  const auto& resource = info.resource_request ? info.resource : none;
  return fmt::format(
      "component=\"apiserver\",dry_run=\"{}\",group=\"{}\",resource=\"{}\",scope=\"{}\",subresource=\"{}\","
      "verb=\"{}\","
      "version=\"{}\"",
      request.dry_run ? "All" : "", info.group, resource, scope_of(info), info.subresource, verb_of(request),
      resource.empty() ? none : info.version);
}

}  // namespace

const std::shared_ptr<Metrics::Latency>& Metrics::latency(const std::string& labels,
                                                          const RequestInfo& info) {
  auto& latency = latencies_[labels];
  if (!latency) {
    latency = std::make_shared<Latency>();
    if (info.resource_request) latency->resource = {info.group, info.version, info.resource};
  }
  return latency;
}

std::shared_ptr<Metrics::Series> Metrics::series(const Request& request, int code) {
  auto& [key, series] = *series_.try_emplace({labels_of(request), code}).first;
  if (!series) {
    series = std::make_shared<Series>();
    series->latency = latency(key.first, request.info);
  }
  return series;
}

void Metrics::drop_unserved(const ResourceTable& table) {
  const auto is_gone = [&](const api::Gvr& gvr) { return !gvr.resource.empty() && !table.find(gvr); };
  std::erase_if(series_, [&](const auto& entry) { return is_gone(entry.second->latency->resource); });
  std::erase_if(latencies_, [&](const auto& entry) { return is_gone(entry.second->resource); });
  std::erase_if(deprecated_, [&](const auto& entry) { return is_gone(entry.second); });
}

void Metrics::Latency::add(rt::Duration took) {
  const double one = std::chrono::duration<double>(took).count();
  std::size_t bucket = 0;
  while (bucket < std::size(kBounds) && one > kBounds[bucket]) ++bucket;
  ++buckets[bucket];
  ++requests;
  seconds += one;
}

void Metrics::Latency::add_answer(std::size_t size) {
  const auto one = static_cast<double>(size);
  std::size_t bucket = 0;
  while (bucket < std::size(kSizes) && one > kSizes[bucket]) ++bucket;
  ++sizes[bucket];
  ++answers;
  bytes += one;
}

Metrics::Lasting Metrics::lasts(const Request& request) {
  return Lasting(latency(labels_of(request), request.info));
}

void Metrics::deprecated_requested(const RequestInfo& info) {
  deprecated_.try_emplace(
      fmt::format("group=\"{}\",removed_release=\"\",resource=\"{}\",subresource=\"{}\",version=\"{}\"",
                  info.group, info.resource, info.subresource, info.version),
      api::Gvr{info.group, info.version, info.resource});
}

void Metrics::certificate_shown(std::int64_t seconds_left) {
  static constexpr double kLeft[] = {0,      1800,   3600,   7200,    21600,   43200,    86400,
                                     172800, 345600, 604800, 2592000, 7776000, 15552000, 31104000};
  static constexpr Metric kExpiration{
      "apiserver_client_certificate_expiration_seconds", "histogram",
      "Distribution of the remaining lifetime on the certificate used to authenticate a request.", kLeft};
  others_.observe(kExpiration, "", static_cast<double>(seconds_left));
}

void Metrics::request_refused(const Request& request) {
  ++latency(labels_of(request), request.info)->refused;
}

namespace {

constexpr Metric kDeprecated{
    "apiserver_requested_deprecated_apis", "gauge",
    "Gauge of deprecated APIs that have been requested, broken out by API group, version, resource and "
    "subresource."};
constexpr Metric kTerminations{"apiserver_request_terminations_total", "counter",
                               "Number of requests which apiserver terminated in self-defense."};

// A histogram's lines in the text format.
void add_histogram(std::string& out, std::string_view name, std::string_view labels,
                   std::span<const double> bounds, const std::uint64_t* buckets, double sum) {
  std::uint64_t below = 0;
  for (std::size_t i = 0; i <= bounds.size(); ++i) {
    below += buckets[i];
    const std::string bound = i < bounds.size() ? fmt::format("{}", bounds[i]) : "+Inf";
    out += fmt::format("{}_bucket{{{},le=\"{}\"}} {}\n", name, labels, bound, below);
  }
  out += fmt::format("{}_sum{{{}}} {}\n{}_count{{{}}} {}\n", name, labels, sum, name, labels, below);
}

}  // namespace

std::string Metrics::text(Cacher& cacher) const {
  std::string out = "# TYPE apiserver_request_total counter\n";
  for (const auto& [key, series] : series_)
    out += fmt::format("apiserver_request_total{{code=\"{}\",{}}} {}\n", key.second, key.first,
                       series->requests);
  // The second is Kubernetes' service level indicator; here it has the time of webhooks in it, too.
  for (const std::string name :
       {"apiserver_request_duration_seconds", "apiserver_request_sli_duration_seconds"}) {
    out += "# TYPE " + name + " histogram\n";
    for (const auto& [labels, latency] : latencies_)
      if (latency->requests != 0)
        add_histogram(out, name, labels, kBounds, latency->buckets, latency->seconds);
  }
  out += "# TYPE apiserver_response_sizes histogram\n";
  for (const auto& [labels, latency] : latencies_)
    if (latency->answers != 0)
      add_histogram(out, "apiserver_response_sizes", labels, kSizes, latency->sizes, latency->bytes);
  out += "# TYPE apiserver_longrunning_requests gauge\n";
  for (const auto& [labels, latency] : latencies_)
    if (latency->lasting != 0)
      out += fmt::format("apiserver_longrunning_requests{{{}}} {}\n", labels, latency->lasting);
  out += fmt::format(
      "# TYPE apiserver_current_inflight_requests gauge\napiserver_current_inflight_requests {}\n",
      in_flight_);
  out += "# TYPE apiserver_storage_objects gauge\n";
  for (const auto& resource : api::builtin_resources()) {
    if (!resource.has_verb("list") || stored_as(resource.gvr) != resource.gvr) continue;
    out += fmt::format("apiserver_storage_objects{{resource=\"{}\"}} {}\n", resource.gvr.qualified(),
                       cacher.resource(resource.gvr).size());
  }
  for (const auto& source : sources_) out += source();
  MetricSet rare;
  for (const auto& [labels, resource] : deprecated_) rare.set(kDeprecated, labels, 1);
  for (const auto& [labels, latency] : latencies_)
    if (latency->refused != 0)
      rare.add(kTerminations, "code=\"429\"," + labels, static_cast<double>(latency->refused));
  return out + rare.text() + others_.text() + process_metrics() + api::build_metrics();
}

}  // namespace mk::apiserver

#include <fmt/format.h>

#include "advice.h"
#include "mk/api/views/admissionregistrationv1.h"
#include "rules.h"

namespace mk::doctor {
namespace {

constexpr const char* kWebhookCollections[] = {"mutatingwebhooks", "validatingwebhooks"};

// Both kinds have the fields that the rules read.
auto webhooks_of(const Object& configuration) {
  return api::view_of<api::admissionregistrationv1::ValidatingWebhookConfiguration>(configuration).webhooks();
}

void examine_configuration(const Cluster& cluster, const Object& configuration, Report& report) {
  for (const auto webhook : webhooks_of(configuration)) {
    const auto backend = webhook.client_config().service();
    if (!backend || webhook.failure_policy().text() == "Ignore") continue;
    const Object& service = cluster.find("services", backend.ns(), backend.name());
    const std::string what = fmt::format(
        "the API refuses the requests that its webhook {} must review, because the Service {}/{} ",
        webhook.name(), backend.ns(), backend.name());
    if (!service)
      return report.add(finding_about(
          cluster, configuration, "WebhookUnavailable",
          {what + "does not exist", decide(kubectl("delete", configuration),
                                           "only if its application was uninstalled: ends these reviews")}));
    const auto pods = selected_pods(cluster, service);
    if (corev1::Service(service).spec().selector().empty() ||
        std::ranges::any_of(pods, [](const Object* pod) { return is_ready(*pod); }))
      continue;
    Suspects suspects;
    for (const Object* pod : pods) suspects.push_back({cluster.subject_of(*pod)});
    return report.add(
        finding_about(cluster, configuration, "WebhookUnavailable",
                      {what + "has no ready pod", inspect(kubectl_in(service.ns(), "get all"))}),
        suspects);
  }
}

}  // namespace

const Object& webhook_configuration(const Cluster& cluster, std::string_view webhook) {
  for (const char* collection : kWebhookCollections)
    for (const Object& each : cluster.all(collection))
      if (webhooks_of(each).find_if([webhook](auto one) { return one.name() == webhook; })) return each;
  static const Object kAbsent;
  return kAbsent;
}

void examine_webhooks(const Cluster& cluster, const Events& /*warnings*/, Report& report) {
  // With the Services of only one namespace, those of the others would seem to be missing.
  if (!cluster.find("services", "default", "kubernetes") || !cluster.has("pods")) return;
  for (const char* collection : kWebhookCollections)
    for (const Object& each : cluster.all(collection))
      if (age_of(cluster, each) > kPatience) examine_configuration(cluster, each, report);
}

}  // namespace mk::doctor

#include "arguments/cis_profile.h"

#include "admission/event_limits.h"
#include "admission/pod_security/options.h"

namespace mk::apiserver {
namespace {

constexpr const char* kCisPodSecurity = R"(
apiVersion: pod-security.admission.config.k8s.io/v1
kind: PodSecurityConfiguration
defaults: {enforce: restricted, audit: restricted, warn: restricted}
exemptions: {namespaces: [kube-system]}
)";

constexpr const char* kCisEventLimits = R"(
apiVersion: eventratelimit.admission.k8s.io/v1alpha1
kind: Configuration
limits: [{type: Namespace, qps: 50, burst: 100, cacheSize: 2000}]
)";

// No body is logged, because Secrets, ConfigMaps and TokenReviews carry credentials. Heartbeats and probes
// are left out, because their entries would wear out a flash disk.
constexpr const char* kCisAuditPolicy = R"(
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
  - level: None
    userGroups: ["system:nodes"]
    resources: [{group: coordination.k8s.io, resources: [leases]}]
  - level: None
    userGroups: ["system:authenticated"]
    nonResourceURLs: [/healthz, /livez, /readyz]
  - level: Metadata
)";

}  // namespace

void set_cis_defaults(AuditOptions& audit, AccessOptions& access, AdmissionFlags& admission) {
  audit.default_policy = kCisAuditPolicy;
  access.anonymous = false;
  access.extend_pod_tokens = false;
  access.request_timeout = std::chrono::minutes(1);
  access.admission.pod_security = read_pod_security(api::parse_yaml(kCisPodSecurity).value()).value();
  access.admission.event_limits = read_event_limits(api::parse_yaml(kCisEventLimits).value()).value();
  admission.enable_by_default = {"AlwaysPullImages", "DenyServiceExternalIPs", "EventRateLimit"};
}

}  // namespace mk::apiserver

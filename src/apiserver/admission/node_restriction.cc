#include "admission/node_restriction.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "admission/plugins.h"
#include "auth/node_authorizer.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/mirror.h"
#include "mk/api/node_annotations.h"
#include "mk/api/pod_references.h"
#include "mk/api/upgrade_plan.h"
#include "mk/api/views/authenticationv1.h"
#include "mk/api/views/certificatesv1.h"
#include "mk/api/views/resourcev1.h"
#include "mk/api/views/storagev1.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/release.h"
#include "mk/base/strings.h"
#include "mk/base/version.h"
#include "mk/pki/certificate.h"

namespace mk::apiserver {
namespace {

using TextsByKey = std::map<std::string_view, std::string_view>;

constexpr std::string_view kRestrictedDomain = "node-restriction.kubernetes.io";

// Labels in Kubernetes' own domains that a node may give itself.
const std::set<std::string_view>& own_labels() {
  static const std::set<std::string_view> kLabels = {"kubernetes.io/hostname",
                                                     "kubernetes.io/os",
                                                     "kubernetes.io/arch",
                                                     "kubernetes.io/instance-type",
                                                     "beta.kubernetes.io/os",
                                                     "beta.kubernetes.io/arch",
                                                     "beta.kubernetes.io/instance-type",
                                                     "node.kubernetes.io/instance-type",
                                                     "node.kubernetes.io/windows-build",
                                                     "failure-domain.beta.kubernetes.io/zone",
                                                     "failure-domain.beta.kubernetes.io/region",
                                                     "topology.kubernetes.io/zone",
                                                     "topology.kubernetes.io/region"};
  return kLabels;
}

bool in_domain(std::string_view prefix, std::string_view domain) {
  return prefix == domain || (prefix.size() > domain.size() && prefix.ends_with(domain) &&
                              prefix[prefix.size() - domain.size() - 1] == '.');
}

bool label_forbidden(std::string_view key) {
  const auto slash = key.find('/');
  if (slash == std::string_view::npos) return false;
  const std::string_view prefix = key.substr(0, slash);
  if (in_domain(prefix, kRestrictedDomain)) return true;
  if (!in_domain(prefix, "kubernetes.io") && !in_domain(prefix, "k8s.io")) return false;
  if (in_domain(prefix, "kubelet.kubernetes.io") || in_domain(prefix, "node.kubernetes.io")) return false;
  return own_labels().count(key) == 0;
}

TextsByKey by_key(api::Map<std::string_view> map) {
  return {map.begin(), map.end()};
}

std::vector<std::string> forbidden_label_changes(api::Map<std::string_view> labels,
                                                 api::Map<std::string_view> old) {
  if (labels.json() == old.json()) return {};
  std::vector<std::pair<std::string_view, std::string_view>> changed;
  std::ranges::set_symmetric_difference(by_key(labels), by_key(old), std::back_inserter(changed));
  std::set<std::string> out;
  for (const auto& [key, value] : changed)
    if (label_forbidden(key)) out.emplace(key);
  return {out.begin(), out.end()};
}

bool is_mirror(corev1::Pod pod) {
  return pod.metadata().annotations().contains(api::kMirrorAnnotation);
}

// One write by one node.
class NodeWrite {
 public:
  NodeWrite(Cacher& cacher, Authorizer& authorizer, const WriteContext& context, std::string node,
            const api::Object& object, const api::Object& old)
      : cacher_(cacher),
        authorizer_(authorizer),
        context_(context),
        node_(std::move(node)),
        object_(object),
        old_(old) {}

  Result<void> check() {
    const std::string& group = context_.resource->gvr.group;
    const std::string& resource = context_.resource->gvr.resource;
    if (group.empty() && resource == "pods") return check_pods();
    if (group.empty() && resource == "nodes") return check_node();
    if (group.empty() && resource == "persistentvolumeclaims") return check_claim();
    if (group.empty() && resource == "persistentvolumes") return check_volume();
    if (group.empty() && resource == "serviceaccounts" && context_.subresource == "token")
      return check_token();
    if (group == "coordination.k8s.io" && resource == "leases") return check_lease();
    if (group == "storage.k8s.io" && resource == "csinodes") return check_name("CSINode");
    if (group == "resource.k8s.io" && resource == "resourceslices") return check_slice();
    if (group == "certificates.k8s.io" && resource == "certificatesigningrequests") return check_csr();
    if (group == "certificates.k8s.io" && resource == "podcertificaterequests")
      return check_pod_certificate();
    return ok();
  }

 private:
  bool creates() const { return context_.operation == "CREATE"; }
  bool deletes() const { return context_.operation == "DELETE"; }
  std::string name() const {
    if (!context_.name.empty()) return context_.name;
    return std::string(object_.name());
  }
  Error refuse(std::string_view why) const {
    Error error(Reason::kForbidden,
                fmt::format("{} \"{}\" is forbidden: {}", context_.resource->gvr.qualified(), name(), why));
    error.group = context_.resource->gvr.group;
    error.kind = context_.resource->gvr.resource;
    error.name = name();
    return error;
  }
  template <class... Args>
  Error refuse(fmt::format_string<Args...> text, Args&&... args) const requires(sizeof...(Args) > 0) {
    return refuse(std::string_view(fmt::format(text, std::forward<Args>(args)...)));
  }

  bool runs_here(corev1::Pod pod) const { return pod.spec().node_name() == node_; }

  Result<void> check_pods() {
    if (context_.subresource == "eviction") return check_eviction();
    if (context_.subresource == "status") {
      const auto pod = api::view_of<corev1::Pod>(object_), before = api::view_of<corev1::Pod>(old_);
      if (old_ && !runs_here(before))
        return refuse("node \"{}\" can only update pod status for pods with spec.nodeName set to itself",
                      node_);
      if (!object_ || !old_) return ok();
      if (!is_unchanged(pod.metadata().labels(), before.metadata().labels()))
        return refuse("node \"{}\" cannot update labels through pod status", node_);
      // The node authorizer lets the node read the claims that these fields name.
      const auto status = pod.status(), old_status = before.status();
      if (status.resource_claim_statuses() != old_status.resource_claim_statuses() ||
          status.extended_resource_claim_status() != old_status.extended_resource_claim_status())
        return refuse("node \"{}\" cannot update resource claim statuses", node_);
      return ok();
    }
    if (!context_.subresource.empty())
      return refuse("unexpected pod subresource \"{}\"", context_.subresource);
    if (creates() && object_) return check_mirror_pod();
    if (deletes()) {
      if (old_ && !runs_here(api::view_of<corev1::Pod>(old_)))
        return refuse("node \"{}\" can only delete pods with spec.nodeName set to itself", node_);
      return ok();
    }
    return refuse("unexpected operation \"{}\"", context_.operation);
  }

  Result<void> check_mirror_pod() {
    const auto pod = api::view_of<corev1::Pod>(object_);
    if (!is_mirror(pod))
      return refuse("pod does not have \"{}\" annotation, node \"{}\" can only create mirror pods",
                    api::kMirrorAnnotation, node_);
    if (!runs_here(pod))
      return refuse("node \"{}\" can only create pods with spec.nodeName set to itself", node_);
    // The node could read what its mirror pod names.
    if (const auto what = api::forbidden_in_static_pod(pod); !what.empty())
      return refuse("node \"{}\" can not create pods that reference {}", node_, what);
    return check_mirror_owner(pod);
  }

  Result<void> check_mirror_owner(corev1::Pod pod) {
    const auto owners = pod.metadata().owner_references();
    if (owners.empty()) return ok();
    if (owners.size() > 1)
      return refuse("node \"{}\" can only create pods with a single owner reference set to itself", node_);
    const auto owner = owners.front();
    if (owner.api_version() != "v1" || owner.kind() != "Node" || owner.name() != node_)
      return refuse("node \"{}\" can only create pods with an owner reference set to itself", node_);
    if (!owner.controller().is_true())
      return refuse("node \"{}\" can only create pods with a controller owner reference set to itself",
                    node_);
    if (owner.block_owner_deletion().is_true())
      return refuse("node \"{}\" must not set blockOwnerDeletion on an owner reference", node_);
    const api::Object own = cacher_.get(api::resources::kNodes, api::Key("", node_));
    if (!own || own.uid() != owner.uid())
      return refuse("node {} UID mismatch: expected {} got {}", node_, own ? own.uid() : "", owner.uid());
    return ok();
  }

  Result<void> check_eviction() {
    const api::Object pod = cacher_.get(api::resources::kPods, api::Key(context_.ns, name()));
    if (pod && !runs_here(pod))
      return refuse("node {} can only evict pods with spec.nodeName set to itself", node_);
    return ok();
  }

  Result<void> check_node() {
    if (name() != node_) return refuse("node \"{}\" is not allowed to modify node \"{}\"", node_, name());
    if (deletes()) return refuse("node \"{}\" cannot delete itself", node_);
    if (!object_) return ok();
    const auto node = api::view_of<corev1::Node>(object_), before = api::view_of<corev1::Node>(old_);
    if (const auto labels = forbidden_label_changes(node.metadata().labels(), before.metadata().labels());
        !labels.empty())
      return refuse("is not allowed to {} the following labels: {}", old_ ? "modify" : "set",
                    join(labels, ", "));
    // Kubernetes allows this, but every other node of mk routes the range.
    if (old_ ? !is_unchanged(node.spec().pod_cidrs(), before.spec().pod_cidrs())
             : !node.spec().pod_cidrs().empty())
      return refuse("node \"{}\" is not allowed to set its pod CIDR, which the servers assign", node_);
    MK_TRY(check_upgrade_turn());
    // A registered node is not refused, because its pods would be evicted. `mk doctor` names it.
    const std::string_view version = node.status().node_info().kubelet_version();
    if (!old_ && skips_release(version, kVersion))
      return skipped_release_error("node " + node_, version, kVersion);
    if (!old_) return ok();
    if (!is_unchanged(node.metadata().owner_references(), before.metadata().owner_references()))
      return refuse("node \"{}\" is not allowed to modify ownerReferences", node_);
    if (!is_unchanged(node.spec().taints(), before.spec().taints()))
      return refuse("node \"{}\" is not allowed to modify taints", node_);
    return ok();
  }

  // Each of these annotations can stop the upgrade of all other nodes.
  Result<void> check_upgrade_turn() const {
    const bool has_turn =
        !old_.annotation(api::kUpgradePlan).empty() || !old_.annotation(api::kUpgradeDownload).empty();
    const std::string_view failure = object_.annotation(api::kUpgradeFailed);
    for (const char* key : {api::kUpgradePlan, api::kUpgradeCordoned, api::kUpgradeDownload})
      if (object_.annotation(key) != old_.annotation(key))
        return refuse("node \"{}\" is not allowed to modify {}, which the servers assign", node_, key);
    if (!has_turn && !failure.empty() && failure != old_.annotation(api::kUpgradeFailed))
      return refuse("node \"{}\" is not allowed to set {} while it has no turn", node_, api::kUpgradeFailed);
    return ok();
  }

  Result<void> check_claim() {
    if (context_.subresource != "status") return refuse("may only update PVC status");
    using Claim = corev1::PersistentVolumeClaim;
    const auto erase_allowed = [](api::Draft<Claim>& claim) {
      claim.status().capacity().erase();
      claim.status().conditions().erase();
      claim.status().allocated_resources().erase();
      claim.status().allocated_resource_statuses().erase();
    };
    if (object_ && old_ &&
        !same_except(api::view_of<Claim>(object_), api::view_of<Claim>(old_), erase_allowed))
      return refuse("node \"{}\" may update only the capacity, conditions and allocated resources of a claim",
                    node_);
    return ok();
  }

  // A node reports whether it has a local volume's directory, and removes mk's finalizer when it has removed
  // it. Of a mirrored volume it writes its part of the record.
  Result<void> check_volume() {
    using namespace api::volume;
    if (object_ && old_ && context_.subresource.empty()) {
      using Volume = corev1::PersistentVolume;
      const auto volume = api::view_of<Volume>(object_), stored = api::view_of<Volume>(old_);
      const auto finalizers = api::to_strings(volume.metadata().finalizers());
      auto remaining = api::to_strings(stored.metadata().finalizers());
      const bool has_directory = old_.label(kLocalPathNode) == node_;
      if (has_directory && finalizers != remaining) std::erase(remaining, kLocalPathFinalizer);
      TextsByKey allowed = by_key(stored.metadata().annotations());
      if (const auto data = object_.annotation(kLocalPathData);
          has_directory && (data == kDataPresent || data == kDataMissing))
        allowed[kLocalPathData] = data;
      // Without a write of the record, a machine can neither connect to the other copy nor outdate it.
      if (object_.annotation(api::mirror::kRecord) != old_.annotation(api::mirror::kRecord))
        MK_TRY(check_not_withheld(old_, node_));
      const auto record_in = [](const api::Object& of) {
        const auto text = of.find_annotation(api::mirror::kRecord);
        return text ? api::mirror::parse_record(*text) : std::nullopt;
      };
      if (const auto before = record_in(old_), after = record_in(object_);
          before && after && api::mirror::may_write(*before, *after, node_))
        allowed[api::mirror::kRecord] = object_.annotation(api::mirror::kRecord);
      const auto erase_allowed = [](api::Draft<Volume>& draft) {
        draft.metadata().finalizers().erase();
        draft.metadata().annotations().erase();
        draft.status().erase();
      };
      if (finalizers == remaining && by_key(volume.metadata().annotations()) == allowed &&
          same_except(volume, stored, erase_allowed))
        return ok();
    }
    return refuse(
        "node \"{}\" may only remove the finalizer {} from a volume, and report {} or its replica in {}",
        node_, kLocalPathFinalizer, kLocalPathData, api::mirror::kRecord);
  }

  Result<void> check_token() {
    const auto spec = api::view_of<api::authenticationv1::TokenRequest>(object_).spec();
    const auto bound = spec.bound_object_ref();
    if (bound.api_version() != "v1" || bound.kind() != "Pod" || bound.name().empty())
      return refuse("node requested token not bound to a pod");
    if (bound.uid().empty()) return refuse("node requested token with a pod binding without a uid");
    const api::Object pod =
        cacher_.get(api::resources::kPods, api::Key(context_.ns, std::string(bound.name())));
    if (!pod) return refuse("pod \"{}\" not found", bound.name());
    if (bound.uid() != pod.uid())
      return refuse("the UID in the bound object reference ({}) does not match the UID in record ({})",
                    bound.uid(), pod.uid());
    if (!runs_here(pod)) return refuse("node requested token bound to a pod scheduled on a different node");
    if (is_mirror(pod)) return refuse("node requested token bound to a mirror pod");
    return check_audiences(pod, spec.audiences());
  }

  // A token for others than the API server only as the pod (or the driver of one of its volumes) asks for it,
  // or as policy allows: credential providers need some.
  Result<void> check_audiences(corev1::Pod pod, api::List<std::string_view> audiences) {
    std::set<std::string> allowed;
    for (const auto volume : pod.spec().volumes()) {
      for (const auto source : volume.projected().sources()) {
        if (const auto token = source.service_account_token()) allowed.emplace(token.audience());
      }
      if (const auto driver = driver_of(pod, volume); !driver.empty()) allow_driver(driver, allowed);
    }
    for (const auto audience : audiences) {
      if (!allowed.contains(std::string(audience)) && !may_request(std::string(audience)))
        return refuse("audience \"{}\" not found in pod spec volume", audience);
    }
    return ok();
  }

  bool may_request(std::string audience) const {
    Attributes attributes;
    attributes.user = context_.user;
    attributes.verb = "request-serviceaccounts-token-audience";
    attributes.version = "*";
    attributes.resource = std::move(audience);
    attributes.ns = context_.ns;
    attributes.name = context_.name;
    return authorizer_.authorize(attributes).allowed;
  }

  std::string driver_of(corev1::Pod pod, corev1::Volume volume) const {
    if (const auto driver = volume.csi().driver(); !driver.empty()) return std::string(driver);
    std::string claim_name(volume.persistent_volume_claim().claim_name());
    if (volume.ephemeral()) claim_name = fmt::format("{}-{}", pod.metadata().name(), volume.name());
    if (claim_name.empty()) return "";
    const api::Object claim =
        cacher_.get({"", "v1", "persistentvolumeclaims"}, api::Key(context_.ns, std::move(claim_name)));
    if (!claim) return "";
    const api::Object bound =
        cacher_.get({"", "v1", "persistentvolumes"},
                    api::Key("", std::string(corev1::PersistentVolumeClaim(claim).spec().volume_name())));
    return std::string(corev1::PersistentVolume(bound).spec().csi().driver());
  }

  void allow_driver(const std::string& driver, std::set<std::string>& allowed) const {
    const api::Object object = cacher_.get({"storage.k8s.io", "v1", "csidrivers"}, api::Key("", driver));
    if (!object) return;
    for (const auto request : api::storagev1::CSIDriver(object).spec().token_requests())
      allowed.emplace(request.audience());
  }

  Result<void> check_lease() {
    if (context_.ns != "kube-node-lease")
      return refuse("can only access leases in the \"kube-node-lease\" system namespace");
    if (name() != node_)
      return refuse("can only access node lease with the same name as the requesting node");
    return ok();
  }

  Result<void> check_name(std::string_view kind) {
    if (name() != node_) return refuse("can only access {} with the same name as the requesting node", kind);
    return ok();
  }

  Result<void> check_slice() {
    for (const api::Object* slice : {&object_, &old_}) {
      if (*slice && api::view_of<api::resourcev1::ResourceSlice>(*slice).spec().node_name() != node_)
        return refuse(
            "can only create, update or delete a ResourceSlice with spec.nodeName set to the requesting "
            "node");
    }
    return ok();
  }

  // A node asks for certificates of the pods that it runs, of signers that they name.
  Result<void> check_pod_certificate() {
    if (!creates() || !object_) return refuse("unexpected operation {}", context_.operation);
    const auto spec = api::view_of<api::certificatesv1::PodCertificateRequest>(object_).spec();
    if (spec.node_name() != node_)
      return refuse("PodCertificateRequest.Spec.NodeName=\"{}\", which is not the requesting node \"{}\"",
                    spec.node_name(), node_);
    const std::string account_name(spec.service_account_name()), pod_name(spec.pod_name());
    const api::Object node = cacher_.get(api::resources::kNodes, api::Key("", node_)),
                      pod = cacher_.get(api::resources::kPods, api::Key(context_.ns, pod_name)),
                      account =
                          cacher_.get(api::resources::kServiceAccounts, api::Key(context_.ns, account_name));
    if (!node || node.uid() != spec.node_uid())
      return refuse("the node UID \"{}\" is not that of the running node", spec.node_uid());
    if (!pod || pod.uid() != spec.pod_uid() || !runs_here(pod))
      return refuse("pod \"{}/{}\" is not running on node \"{}\" named in the PodCertificateRequest",
                    context_.ns, pod_name, node_);
    if (is_mirror(pod)) return refuse("pod \"{}/{}\" is a mirror pod", context_.ns, pod_name);
    if (account_name != corev1::Pod(pod).spec().service_account_name())
      return refuse("serviceAccountName (\"{}\") differs from that of the running pod", account_name);
    if (!account || account.uid() != spec.service_account_uid())
      return refuse("the service account UID \"{}\" is not that of the running service account",
                    spec.service_account_uid());
    if (mounts_certificate_of(pod, spec.signer_name()) || may_ask(std::string(spec.signer_name())))
      return ok();
    return refuse("pod \"{}/{}\" mounts no certificate of signer \"{}\"", context_.ns, pod_name,
                  spec.signer_name());
  }

  static bool mounts_certificate_of(corev1::Pod pod, std::string_view signer) {
    for (const auto volume : pod.spec().volumes()) {
      for (const auto source : volume.projected().sources())
        if (source.pod_certificate().signer_name() == signer) return true;
    }
    return false;
  }

  bool may_ask(std::string signer) const {
    Attributes attributes;
    attributes.user = context_.user;
    attributes.verb = "request-podcertificate-signer";
    attributes.group = "certificates.k8s.io";
    attributes.version = "*";
    attributes.resource = std::move(signer);
    attributes.ns = context_.ns;
    return authorizer_.authorize(attributes).allowed;
  }

  Result<void> check_csr() {
    if (!creates() || !object_) return ok();
    const auto spec = api::view_of<api::certificatesv1::CertificateSigningRequest>(object_).spec();
    const auto signer = spec.signer_name();
    if (signer != "kubernetes.io/kube-apiserver-client-kubelet" && signer != "kubernetes.io/kubelet-serving")
      return ok();
    const auto pem = base64_decode(spec.request());
    const auto request = pki::parse_csr(pem.value_or(""));
    if (!request.ok()) return refuse("unable to parse csr: {}", request.error().message());
    if (request->common_name != "system:node:" + node_)
      return refuse("can only create a node CSR with CN={}", "system:node:" + node_);
    return ok();
  }

  Cacher& cacher_;
  Authorizer& authorizer_;
  const WriteContext& context_;
  const std::string node_;
  const api::Object& object_;
  const api::Object& old_;
};

class NodeRestriction : public ValidatingPlugin {
 public:
  NodeRestriction(Cacher& cacher, Authorizer& authorizer, rt::Clock& clock)
      : cacher_(cacher), authorizer_(authorizer), clock_(clock) {}
  std::string_view name() const override { return "NodeRestriction"; }
  bool handles(const WriteContext& context) const override { return !node_identity(context.user).empty(); }

  Result<void> validate(const WriteContext& context, const api::Object& object,
                        const api::Object& old) override {
    const std::string node(node_identity(context.user));
    MK_TRY(NodeWrite(cacher_, authorizer_, context, node, object, old).check());
    return is_resource(context, "persistentvolumes") ? pace_record_write(old, node) : ok();
  }

 private:
  // A node that wrote without a pause would make each compare-and-swap of its peer fail. A copy that becomes
  // current has a new allowance, so that its reports of a resynchronization do not delay a failover.
  Result<void> pace_record_write(const api::Object& volume, const std::string& node) {
    constexpr int kBurst = 20;
    constexpr std::chrono::seconds kInterval(1);
    const auto record = api::mirror::parse_record(volume.annotation(api::mirror::kRecord));
    if (!record) return ok();
    const auto index = record->index_of(node);
    const bool is_current = index && record->copies[*index].is_current();
    const rt::MonoTime now = clock_.mono();
    std::erase_if(refilled_at_, [now](const auto& each) { return each.second <= now; });
    rt::MonoTime& refilled_at =
        refilled_at_.try_emplace({std::string(volume.uid()), node, is_current}, now).first->second;
    if (refilled_at + kInterval > now + kBurst * kInterval)
      return Error(Reason::kTooManyRequests,
                   fmt::format("node \"{}\" writes the mirrored volume {} too often", node, volume.name()));
    refilled_at += kInterval;
    return ok();
  }

  Cacher& cacher_;
  Authorizer& authorizer_;
  rt::Clock& clock_;
  // The time at which a node may make a whole burst again, by volume, node and whether its copy is current.
  std::map<std::tuple<std::string, std::string, bool>, rt::MonoTime> refilled_at_;
};

}  // namespace

std::unique_ptr<ValidatingPlugin> make_node_restriction(Cacher& cacher, Authorizer& authorizer,
                                                        rt::Clock& clock) {
  return std::make_unique<NodeRestriction>(cacher, authorizer, clock);
}

}  // namespace mk::apiserver

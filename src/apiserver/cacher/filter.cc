#include "cacher/filter.h"

#include <algorithm>
#include <map>

#include "mk/api/view.h"

namespace mk::apiserver {
namespace {

// The selectable fields that Kubernetes documents, beyond metadata.name and metadata.namespace.
const std::map<std::string, std::vector<std::string_view>, std::less<>>& selectable_fields() {
  static const std::map<std::string, std::vector<std::string_view>, std::less<>> kFields = {
      {"pods",
       {"spec.nodeName", "spec.restartPolicy", "spec.schedulerName", "spec.serviceAccountName",
        "spec.hostNetwork", "status.phase", "status.podIP", "status.podIPs", "status.nominatedNodeName"}},
      {"events",
       {"involvedObject.kind", "involvedObject.namespace", "involvedObject.name", "involvedObject.uid",
        "involvedObject.apiVersion", "involvedObject.resourceVersion", "involvedObject.fieldPath", "reason",
        "reportingComponent", "source", "type"}},
      {"events.events.k8s.io",
       {"regarding.kind", "regarding.namespace", "regarding.name", "regarding.uid", "regarding.apiVersion",
        "regarding.resourceVersion", "regarding.fieldPath", "reason", "reportingController", "type"}},
      {"nodes", {"spec.unschedulable"}},
      {"namespaces", {"status.phase"}},
      {"secrets", {"type"}},
      {"services", {"spec.clusterIP", "spec.type"}},
      {"replicationcontrollers", {"status.replicas"}},
      {"replicasets.apps", {"status.replicas"}},
      {"jobs.batch", {"status.successful"}},
      {"certificatesigningrequests.certificates.k8s.io", {"spec.signerName"}},
      {"clustertrustbundles.certificates.k8s.io", {"spec.signerName"}},
      {"podcertificaterequests.certificates.k8s.io", {"spec.signerName", "spec.podName", "spec.nodeName"}},
      {"resourceslices.resource.k8s.io", {"spec.nodeName", "spec.driver", "spec.pool.name"}},
      {"customresourcedefinitions.apiextensions.k8s.io", {}},
  };
  return kFields;
}

bool supported(const api::ResourceInfo& resource, std::string_view path) {
  if (path == "metadata.name" || path == "metadata.namespace") return true;
  const auto& own = resource.selectable_fields;
  if (std::find(own.begin(), own.end(), path) != own.end()) return true;
  const auto fields = selectable_fields().find(resource.gvr.qualified());
  return fields != selectable_fields().end() &&
         std::find(fields->second.begin(), fields->second.end(), path) != fields->second.end();
}

// A leaf as a field selector sees it: text, numbers and booleans spelled out, absent as `zero`.
std::string field_text(const api::Object& object, std::string_view path, const char* zero = "") {
  const api::Value value = api::value_at(object, path);
  if (!value) return zero;
  if (value.is(api::Token::Kind::kString)) return std::string(value.string());
  std::string out;
  if (!value.is(api::Token::Kind::kObject) && !value.is(api::Token::Kind::kArray)) value.append_json(out);
  return out;
}

}  // namespace

std::string selected_value(const api::Object& object, const std::string& path) {
  if (path == "status.successful") return field_text(object, "status.succeeded", "0");
  if (path == "spec.unschedulable" || path == "spec.hostNetwork") return field_text(object, path, "false");
  // A custom resource may declare this field too, and its absence is "" there.
  if (path == "status.replicas" &&
      (object.kind() == "ReplicaSet" || object.kind() == "ReplicationController"))
    return field_text(object, path, "0");
  if (path != "source") return field_text(object, path);
  // Events of the newer API have a reporting component instead.
  auto component = field_text(object, "source.component");
  return component.empty() ? field_text(object, "reportingComponent") : component;
}

// Thousands of objects may be asked for each list: none is parsed for it.
bool Filter::selects(const api::Object& object) const {
  if (!labels.everything() && !labels.matches(object)) return false;
  (void)object.bytes();  // opens a closed object for the next list too
  return std::all_of(fields.begin(), fields.end(), [&](const api::FieldTerm& term) {
    return (selected_value(object, term.path) == term.value) == term.equal;
  });
}

Result<Filter> make_filter(const api::ResourceInfo& resource, std::string ns, std::string_view label_selector,
                           std::string_view field_selector) {
  Filter filter;
  filter.ns = std::move(ns);
  auto labels = api::LabelSelector::parse(label_selector);
  if (!labels.ok()) return Error(Reason::kBadRequest, labels.error().message());
  filter.labels = std::move(labels).value();
  MK_ASSIGN(auto terms, api::parse_field_selector(field_selector));
  for (auto& term : terms) {
    if (term.path == "spec.host" && resource.gvr == api::resources::kPods)
      term.path = "spec.nodeName";  // its old name
    if (!supported(resource, term.path))
      return Error(Reason::kBadRequest, "field label not supported: " + term.path);
    if (term.path == "metadata.name" && term.equal && filter.name.empty()) {
      filter.name = term.value;
    } else {
      filter.fields.push_back(std::move(term));
    }
  }
  return filter;
}

}  // namespace mk::apiserver

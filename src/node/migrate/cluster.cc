#include "migrate/cluster.h"

#include "migrate/selection.h"
#include "mk/api/cron.h"
#include "mk/apiserver/stored_object.h"
#include "mk/base/strings.h"
#include "mk/gateway/annotations.h"
#include "mk/store/packing.h"

namespace mk::node {
namespace {

using TakeObject = std::function<void(const K3sEntry&, K3sObject)>;

Result<void> each_object(K3sStore& from, const AtRest& at_rest, std::map<std::string, int>& unknown,
                         const TakeObject& take) {
  return from.each([&](const K3sEntry& entry) -> Result<void> {
    MK_ASSIGN(const std::string value, at_rest.open(entry.key, entry.value));
    auto read = read_k3s_object(entry.key, value);
    if (!read.ok() && read.error().is(Reason::kNotFound)) {
      ++unknown[read.error().message()];
      return ok();
    }
    if (!read.ok()) return std::move(read).error().wrap(entry.key + " cannot be read");
    if (*read) take(entry, std::move(**read));
    return ok();
  });
}

void note_protected_ingress(const K3sObject& ingress, std::vector<std::string>& out) {
  const auto names = gateway::foreign_annotations(ingress.json).protective;
  if (names.empty()) return;
  out.push_back("Ingress " + ingress.ns() + "/" + ingress.name() + ": mk's gateway cannot enforce " +
                join(names, ", ") +
                " and would answer 403; use a controller that can, or list the names in the annotation " +
                gateway::kIgnoreAnnotations + " to serve it without this protection");
}

}  // namespace

Result<Cluster> read_cluster(K3sStore& from, const AtRest& at_rest) {
  Cluster out;
  Selection selection;
  MK_TRY(each_object(from, at_rest, out.unknown,
                     [&](const K3sEntry&, const K3sObject& object) { selection.see(object); }));
  selection.settle();
  out.unknown.clear();
  MK_TRY(each_object(from, at_rest, out.unknown, [&](const K3sEntry& entry, K3sObject object) {
    if (!selection.take(object)) return;
    if (object.is("nodes")) out.nodes.insert(object.name());
    if (object.is("ingresses.networking.k8s.io")) note_protected_ingress(object, out.idle);
    if (object.is("cronjobs.batch")) api::default_to_local_time(object.json);
    auto stored = apiserver::stored_object(object.resource, object.json);
    store::Change change;
    change.revision = entry.revision;
    change.create_revision = entry.created;
    change.key = std::move(stored.key);
    change.value = store::pack(stored.value);
    out.changes.push_back(std::move(change));
  }));
  out.components = selection.components();
  out.served_names = selection.served_names();
  for (auto& line : selection.idle()) out.idle.push_back(std::move(line));
  return out;
}

}  // namespace mk::node

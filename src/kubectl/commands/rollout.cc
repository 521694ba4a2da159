#include <fmt/format.h>

#include <map>

#include "cli/duration.h"
#include "cluster/waiting.h"
#include "commands/choose_targets.h"
#include "commands/commands.h"
#include "commands/write.h"
#include "describe/describe.h"
#include "mk/base/strings.h"
#include "mk/kubectl/rollout_status.h"
#include "print/tab_writer.h"

namespace mk::kubectl {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

constexpr const char* kRevision = "deployment.kubernetes.io/revision";

std::string annotation(const Json& object, std::string_view key) {
  const Json* annotations = api::find(object, "metadata.annotations");
  const Json* value = annotations ? api::member(*annotations, key) : nullptr;
  return value && value->is_string() ? std::string(value->get_string()) : "";
}

bool owned_by(const Json& object, std::string_view uid) {
  for (const auto& owner : api::list(object, "metadata.ownerReferences")) {
    if (api::flag(owner, "controller") && api::str(owner, "uid") == uid) return true;
  }
  return false;
}

// The pod templates a workload had, by revision.
struct Revision {
  Json source;  // a ReplicaSet or a ControllerRevision
  bool is_replica_set = false;
};
Result<std::map<std::int64_t, Revision>> revisions(Session& session, const Target& target,
                                                   const Json& workload) {
  const bool deployment = target.resource->kind == "Deployment";
  const std::string path = "/apis/apps/v1/namespaces/" + url_encode(target.ns) +
                           (deployment ? "/replicasets" : "/controllerrevisions");
  MK_ASSIGN(const Json answer, session.get(path));
  std::map<std::int64_t, Revision> out;
  for (const auto& item : api::list(answer, "items")) {
    if (!owned_by(item, api::str(workload, "metadata.uid"))) continue;
    const auto number =
        deployment ? parse_int(annotation(item, kRevision)).value_or(0) : api::num(item, "revision");
    out[number] = Revision{item, deployment};
  }
  return out;
}

Json stored_template(const Revision& revision) {
  const Json* found =
      api::find(revision.source, revision.is_replica_set ? "spec.template" : "data.spec.template");
  Json out = found ? *found : Json(JsonObject());
  if (auto* object = out.if_object()) object->erase("$patch");
  return out;
}

Json template_of(const Revision& revision) {
  Json out = stored_template(revision);
  JsonObject labels = api::object(out, "metadata.labels");
  labels.erase("pod-template-hash");
  api::set(out, "metadata.labels", std::move(labels));
  return out;
}

// `wanted` is 0 for all revisions.
Result<void> print_revisions(const std::map<std::int64_t, Revision>& all, std::int64_t wanted,
                             ObjectPrinter& printer, std::ostream& out) {
  for (const auto& [number, revision] : all) {
    if (wanted > 0 && number != wanted) continue;
    Json object = revision.source;
    api::set(object, "apiVersion", "apps/v1");
    api::set(object, "kind", revision.is_replica_set ? "ReplicaSet" : "ControllerRevision");
    MK_TRY(printer.print(object, out));
  }
  return ok();
}

Result<int> change_template(Invocation& call, const char* verb,
                            Result<Json> (*make_patch)(const Target&, const Json&)) {
  FileFlags files;
  WriteFlags flags;
  files.bind(call.flags);
  flags.bind(call, "kubectl-rollout");
  Selectors selectors;
  call.flags.text("selector", 'l', selectors.labels);
  MK_TRY(call.parse());
  MK_TRY(flags.check());
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(const auto targets, choose_targets(call, *session, files, {}, selectors.labels));
  MK_ASSIGN(const auto found, fetch(*session, targets, selectors));
  for (const auto& entry : found) {
    auto result = make_patch(entry.target, entry.object);
    if (result.ok()) result = patch_object(*session, entry.target, *result, kStrategic, flags);
    if (result.ok()) {
      MK_TRY(flags.report(call.io, *result, verb));
    } else {
      call.left_out.push_back(std::move(result).error());
    }
  }
  return 0;
}

Result<Json> restart_patch(const Target& target, const Json& object) {
  const auto& kind = target.resource->kind;
  if (kind != "Deployment" && kind != "DaemonSet" && kind != "StatefulSet")
    return usage_error("{} \"{}\" restarting is not supported", target.resource->gvr.qualified(),
                       target.name);
  if (kind == "Deployment" && api::flag(object, "spec.paused"))
    return usage_error("deployments.apps \"{}\" can't restart paused deployment (run rollout resume first)",
                       target.name);
  Json out;
  const std::string now = rt::format_time(rt::make_real_clock()->now());
  api::set(out, "spec.template.metadata.annotations",
           JsonObject{{"kubectl.kubernetes.io/restartedAt", api::text(now)}});
  return out;
}

Result<Json> pause_patch(const Target& target, const Json& object, bool pause) {
  const char* verb = pause ? "pausing" : "resuming";
  if (target.resource->kind != "Deployment")
    return usage_error("{} \"{}\" {} is not supported", target.resource->gvr.qualified(), target.name, verb);
  if (api::flag(object, "spec.paused") == pause)
    return usage_error("deployments.apps \"{}\" is {}", target.name, pause ? "already paused" : "not paused");
  Json out;
  api::set(out, "spec.paused", pause);
  return out;
}

}  // namespace

Result<int> run_rollout_restart(Invocation& call) {
  return change_template(call, "restarted", restart_patch);
}

Result<int> run_rollout_pause(Invocation& call) {
  return change_template(call, "paused", [](const Target& target, const Json& object) {
    return pause_patch(target, object, true);
  });
}

Result<int> run_rollout_resume(Invocation& call) {
  return change_template(call, "resumed", [](const Target& target, const Json& object) {
    return pause_patch(target, object, false);
  });
}

Result<int> run_rollout_status(Invocation& call) {
  FileFlags files;
  bool watch = true;
  std::string timeout = "0s";
  std::int64_t revision = 0;
  files.bind(call.flags);
  Selectors selectors;
  call.flags.text("selector", 'l', selectors.labels);
  call.flags.boolean("watch", 'w', watch).text("timeout", 0, timeout).number("revision", 0, revision);
  MK_TRY(call.parse());
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(const auto targets, choose_targets(call, *session, files, {}, selectors.labels));
  MK_ASSIGN(const auto limit, parse_duration(timeout));
  const auto deadline = deadline_after(*session, limit);
  MK_ASSIGN(const auto found, fetch(*session, targets, selectors));
  for (const auto& entry : found) {
    MK_ASSIGN(RolloutStatus status, rollout_status(entry.object, revision));
    call.io.out << status.message << std::flush;
    if (!watch || status.done) continue;
    const auto is_done = [&](const Json* object) -> Result<bool> {
      if (object == nullptr || api::str(*object, "metadata.uid") != api::str(entry.object, "metadata.uid"))
        return usage_error("object has been deleted");
      MK_ASSIGN(RolloutStatus next, rollout_status(*object, revision));
      if (next.message != status.message) call.io.out << next.message << std::flush;
      status = std::move(next);
      return status.done;
    };
    const auto waited = wait_for_object(*session, entry.target, deadline, is_done);
    if (waited.ok()) continue;
    if (!waited.error().is(Reason::kTimeout)) return waited.error();
    call.left_out.push_back(usage_error("timed out waiting for the condition"));
  }
  return 0;
}

Result<int> run_rollout_history(Invocation& call) {
  FileFlags files;
  std::int64_t wanted = 0;
  files.bind(call.flags);
  Selectors selectors;
  call.flags.text("selector", 'l', selectors.labels);
  PrinterOptions options;
  options.bind(call.flags);
  call.flags.number("revision", 0, wanted);
  MK_TRY(call.parse());
  MK_ASSIGN(const auto printer, make_printer(options));
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(const auto targets, choose_targets(call, *session, files, {}, selectors.labels));
  MK_ASSIGN(const auto found, fetch(*session, targets, selectors));
  for (const auto& entry : found) {
    MK_ASSIGN(const auto all, revisions(*session, entry.target, entry.object));
    if (wanted > 0 && !all.contains(wanted)) return usage_error("unable to find the specified revision");
    if (printer) {
      // Like kubectl, --template without --output prints the workload.
      MK_TRY(options.output.empty() ? printer->print(entry.object, call.io.out)
                                    : print_revisions(all, wanted, *printer, call.io.out));
      continue;
    }
    call.io.out << entry.target.label() << " ";
    if (wanted > 0) {
      Page page(0);
      page.pod_template(stored_template(all.at(wanted)));
      call.io.out << fmt::format("with revision #{}\n{}\n", wanted, page.take());
      continue;
    }
    std::string text = "\nREVISION\tCHANGE-CAUSE\n";
    for (const auto& [number, revision] : all) {
      const std::string cause = annotation(revision.source, "kubernetes.io/change-cause");
      text += fmt::format("{}\t{}\n", number, cause.empty() ? "<none>" : cause);
    }
    call.io.out << align_tabs(text, 0, 2) << "\n";
  }
  return 0;
}

Result<int> run_rollout_undo(Invocation& call) {
  FileFlags files;
  WriteFlags flags;
  std::int64_t wanted = 0;
  files.bind(call.flags);
  flags.bind(call, "kubectl");
  Selectors selectors;
  call.flags.text("selector", 'l', selectors.labels);
  call.flags.number("to-revision", 0, wanted);
  MK_TRY(call.parse());
  MK_TRY(flags.check());
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(const auto targets, choose_targets(call, *session, files, {}, selectors.labels));
  MK_ASSIGN(const auto found, fetch(*session, targets, selectors));
  for (const auto& entry : found) {
    if (const auto& kind = entry.target.resource->kind;
        kind != "Deployment" && kind != "DaemonSet" && kind != "StatefulSet")
      return usage_error("no rollbacker has been implemented for \"{}\"", kind);
    if (api::flag(entry.object, "spec.paused"))
      return usage_error(
          "you cannot rollback a paused deployment; resume it first with 'kubectl rollout resume "
          "deployment/{}' and try again",
          entry.target.name);
    MK_ASSIGN(auto all, revisions(*session, entry.target, entry.object));
    if (wanted == 0 && all.size() < 2)
      return usage_error("no rollout history found for {} \"{}\"", to_lower(entry.target.resource->kind),
                         entry.target.name);
    auto chosen = wanted == 0 ? std::prev(all.end(), 2) : all.find(wanted);
    if (chosen == all.end()) return usage_error("unable to find specified revision {} in history", wanted);
    const Json wanted_template = template_of(chosen->second);
    if (std::next(chosen) == all.end()) {
      MK_TRY(flags.report(
          call.io, entry.object,
          fmt::format("skipped rollback (current template already matches revision {})", chosen->first)));
      continue;
    }
    JsonArray patch{JsonObject{{"op", "replace"}, {"path", "/spec/template"}, {"value", wanted_template}}};
    MK_ASSIGN(const Json result,
              patch_object(*session, entry.target, Json(std::move(patch)), kJsonPatch, flags));
    MK_TRY(flags.report(call.io, result, "rolled back"));
  }
  return 0;
}

}  // namespace mk::kubectl

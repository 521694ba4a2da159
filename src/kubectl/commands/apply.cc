#include <fmt/format.h>

#include "commands/commands.h"
#include "commands/write.h"

#include "cli/duration.h"
#include "commands/deletion.h"
#include "commands/prune.h"
#include "mk/base/c_string.h"
#include "mk/base/strings.h"
#include "patch/server_side_upgrade.h"
#include "patch/three_way.h"

namespace mk::kubectl {

using api::Json;

namespace {

constexpr int kConflictRetries = 5;
constexpr const char* kApply = "application/apply-patch+yaml";

struct ApplyFlags {
  WriteFlags write;
  FileFlags files;
  Selectors selectors;
  DeletionFlags deletion;
  std::string subresource;
  std::vector<std::string> pruned_kinds;
  bool server_side = false, force_conflicts = false, prune = false, all = false, overwrite = true;
};

// The server's words with what was being done in front of them: "Error from server (X): error when creating
// ...".
Error in_context(const Error& error, const std::string& doing) {
  const std::string& text = error.message();
  const auto colon = text.find("): ");
  if (text.substr(0, 17) != "Error from server" || colon == std::string::npos) return error;
  return Error(error.reason(), text.substr(0, colon + 3) + doing + ": " + text.substr(colon + 3));
}

// The server would take a null quantity for zero.
void remove_nulls(Json& value) {
  if (auto* list = value.if_array())
    for (Json& item : *list) remove_nulls(item);
  auto* fields = value.if_object();
  if (fields == nullptr) return;
  api::JsonObject kept;
  for (auto& field : *fields) {
    remove_nulls(field.value());
    if (!field.value().is_null()) kept[field.key()] = std::move(field.value());
  }
  *fields = std::move(kept);
}

class Applier {
 public:
  Applier(Invocation& call, Session& session, const ApplyFlags& flags)
      : call_(call), session_(session), flags_(flags) {}

  Result<void> apply(Document document) {
    if (api::str(document.object, "metadata.name").empty() &&
        !api::str(document.object, "metadata.generateName").empty())
      return usage_error("from " + std::string(api::str(document.object, "metadata.generateName")) +
                         ": cannot use generate name with apply");
    MK_ASSIGN(const Target target, target_of(session_, document.object, document.source));
    if (target.name.empty())
      return usage_error("error when retrieving current configuration of {}: resource name may not be empty",
                         document.source);
    flags_.write.record_in(document.object);
    return flags_.server_side ? apply_on_server(document, target) : apply_here(document, target);
  }

  // Deletes what was applied once, fits the selector, and is not among what has been applied now.
  Result<void> prune() {
    MK_ASSIGN(const auto found, pruning_.find(session_, flags_.pruned_kinds, flags_.selectors));
    for (const auto& entry : found) {
      if (!flags_.write.client_only()) MK_TRY(remove(entry));
      MK_TRY(report(entry.object, "pruned"));
    }
    return ok();
  }

  // Several objects are printed as one List, for programs that read one document.
  Result<void> print_results() {
    if (results_.empty()) return ok();
    if (results_.size() == 1) return flags_.write.report(call_.io, results_[0], "");
    const Json list = api::JsonObject{{"apiVersion", "v1"},
                                      {"kind", "List"},
                                      {"metadata", api::JsonObject()},
                                      {"items", std::move(results_)}};
    return flags_.write.report(call_.io, list, "");
  }

 private:
  // The object may have gone with its owner, or been replaced, since it was listed.
  Result<void> remove(const Found& entry) {
    const bool dry = flags_.write.dry_run == "server";
    const std::string uid(api::str(entry.object, "metadata.uid"));
    Json options = flags_.deletion.options(dry);
    api::set(options, "preconditions.uid", api::text(uid));
    if (const auto gone = session_.send("DELETE", entry.target.path(), options); !gone.ok())
      return gone.error().is(Reason::kNotFound) ? ok() : gone.error();
    if (!flags_.deletion.wait || dry) return ok();
    MK_ASSIGN(const auto limit, parse_duration(flags_.deletion.timeout));
    return wait_until_gone(session_, entry.target, uid, deadline_after(session_, limit));
  }

  Result<void> report(const Json& object, std::string_view verb) {
    pruning_.keep(object);
    const auto& printer = flags_.write.printer;
    if ((printer.output.empty() && printer.template_text.empty()) || printer.output == "name")
      return flags_.write.report(call_.io, object, verb);
    results_.push_back(object);
    return ok();
  }

  Result<Json> send_apply(const Json& object, const Target& target) {
    const std::string query =
        flags_.write.validated_query() + (flags_.force_conflicts ? "&force=true" : "&force=false");
    return session_.send("PATCH", target.path(flags_.subresource) + query, object, kApply);
  }

  Result<void> apply_on_server(const Document& document, const Target& target) {
    auto result = send_apply(document.object, target);
    if (!result && result.error().is(Reason::kConflict)) return conflict_text(result.error());
    if (!result) return std::move(result).error();
    if (flags_.subresource.empty() && flags_.write.dry_run == "none") {
      if (const auto moved = take_over_client_side(document, target, *result); !moved.ok())
        session_.warn(fmt::format("fields that left the manifest of {} may remain; apply it again: {}",
                                  target.label(), bare_text(moved.error())));
    }
    return report(*result, "serverside-applied");
  }

  Result<void> take_over_client_side(const Document& document, const Target& target, Json& live) {
    // The annotation gets a manager of its own, so that a return to client-side apply still finds it.
    if (flags_.write.field_manager == "kubectl" && has_unowned_last_applied(live)) {
      Json annotated =
          named(c_string(target.resource->gvr.api_version()), c_string(target.resource->kind), target.name);
      api::set(annotated, "metadata.annotations",
               api::JsonObject{{kLastApplied, api::object(live, "metadata.annotations").at(kLastApplied)}});
      MK_ASSIGN(live, session_.send("PATCH", target.path() + "?fieldManager=kubectl-last-applied", annotated,
                                    kApply));
    }
    for (int attempt = 0;; ++attempt) {
      auto managers = upgraded_managed_fields(live, flags_.write.field_manager);
      if (!managers) return ok();
      Json patch;
      api::set(patch, "metadata.managedFields", std::move(*managers));
      api::set(patch, "metadata.resourceVersion", api::text(api::str(live, "metadata.resourceVersion")));
      const auto done = session_.send("PATCH", target.path() + flags_.write.query(), patch, kMerge);
      if (done.ok()) break;
      if (!done.error().is(Reason::kConflict) || attempt >= kConflictRetries) return done.error();
      MK_ASSIGN(live, session_.get(target.path()));
    }
    MK_ASSIGN(live, send_apply(document.object, target));
    return ok();
  }

  static Error conflict_text(const Error& error) {
    std::string text = error.message();
    const auto head = text.find("): ");
    text = "error: " + (head == std::string::npos ? text : text.substr(head + 3));
    text +=
        "\nPlease review the fields above--they currently have other managers. Here\nare the ways you can "
        "resolve this warning:\n"
        "* If you intend to manage all of these fields, please re-run the apply\n  command with the "
        "`--force-conflicts` flag.\n"
        "* If you do not intend to manage all of the fields, please edit your\n  manifest to remove "
        "references to the fields that should keep their\n  current managers.\n"
        "* You may co-own fields by updating your manifest to match the existing\n  value; in this case, "
        "you'll become the manager if the other manager(s)\n  stop managing the field (remove it from their "
        "configuration).\n"
        "See https://kubernetes.io/docs/reference/using-api/server-side-apply/#conflicts";
    return Error(error.reason(), std::move(text));
  }

  Result<void> apply_here(const Document& document, const Target& target) {
    for (int attempt = 0;; ++attempt) {
      auto live = session_.get(target.path());
      if (!live && !live.error().is(Reason::kNotFound)) return std::move(live).error();
      auto done =
          live.ok() ? update(document, target, *live, attempt == kConflictRetries) : create(document, target);
      // Somebody else wrote in between: look again.
      if (done.ok() || !done.error().is(Reason::kConflict) || attempt >= kConflictRetries) return done;
      session_.sleep(std::chrono::milliseconds(200));
    }
  }

  Result<void> create(const Document& document, const Target& target) {
    Json object = with_last_applied(document.object);
    remove_nulls(object);
    if (flags_.write.client_only()) return report(object, "created");
    auto made = session_.create(target.collection() + flags_.write.validated_query(), object);
    if (!made) return in_context(made.error(), fmt::format("error when creating \"{}\"", document.source));
    return report(*made, "created");
  }

  Result<void> update(const Document& document, const Target& target, const Json& live,
                      bool is_last_attempt) {
    const api::Type* type = api::builtin_schema().type(target.resource->gvk());
    const Json original = last_applied_of(live);
    if (original.is_null())
      call_.io.err << fmt::format(
          "Warning: resource {}/{} is missing the {} annotation which is required by kubectl apply. kubectl "
          "apply should only be used on resources created declaratively by either kubectl create "
          "--save-config or kubectl apply. The missing annotation will be patched automatically.\n",
          target.resource->gvr.resource, target.name, kLastApplied);
    const Json patch = three_way_patch(type, original, with_last_applied(document.object), live);
    if (patch.as_object().empty()) return report(live, "unchanged");
    if (!flags_.overwrite && overwrites_changes(type, original, live, patch))
      return usage_error("{} has been changed since it was last applied, and --overwrite is false",
                         target.label());
    if (flags_.write.client_only()) {
      MK_ASSIGN(const Json patched, patch_locally(live, patch, type ? kStrategic : kMerge));
      return report(patched, "configured");
    }
    auto result = session_.send("PATCH", target.path() + flags_.write.validated_query(), patch,
                                type ? kStrategic : kMerge);
    if (!result && flags_.deletion.force &&
        (result.error().is(Reason::kInvalid) || (result.error().is(Reason::kConflict) && is_last_attempt)))
      result = recreate(document, target, live);
    if (!result)
      return in_context(
          result.error(),
          fmt::format("error when applying patch:\n{}\nto:\nName: \"{}\", Namespace: \"{}\"\nfor: \"{}\": "
                      "error when patching \"{}\"",
                      api::to_json(patch), target.name, target.ns, document.source, document.source));
    return report(*result, "configured");
  }

  // --force: if the server refuses the new object too, the old one is restored.
  Result<Json> recreate(const Document& document, const Target& target, const Json& live) {
    Json object = with_last_applied(document.object);
    remove_nulls(object);
    const std::string path = target.collection() + flags_.write.validated_query();
    MK_TRY(check_can_create(session_, path, object));
    MK_TRY(flags_.deletion.delete_and_wait(session_, target));
    auto made = session_.create(path, std::move(object));
    if (made.ok()) return made;
    if (const auto restored = session_.create(path, live); !restored.ok())
      return usage_error("{} was deleted and could not be restored: {}\n{}\n{}", target.label(),
                         restored.error().message(), made.error().message(), save_lost_object(live));
    return made;
  }

  Invocation& call_;
  Session& session_;
  const ApplyFlags& flags_;
  api::JsonArray results_;  // of -o json and the like
  Pruning pruning_;
};

Result<void> check_combinations(ApplyFlags& flags) {
  if (flags.server_side && flags.write.client_only())
    return usage_error(
        "--dry-run=client doesn't work with --server-side (did you mean --dry-run=server instead?)");
  if (flags.deletion.force && flags.server_side)
    return usage_error("--force cannot be used with --server-side");
  if (flags.deletion.force && flags.write.dry_run == "server")
    return usage_error("--dry-run=server cannot be used with --force");
  if (flags.deletion.force && flags.prune) return usage_error("--force cannot be used with --prune");
  if (flags.all && !flags.selectors.labels.empty())
    return usage_error("cannot set --all and --selector at the same time");
  if (!flags.subresource.empty() && !flags.server_side)
    return usage_error("--subresource can only be specified for --server-side");
  return flags.deletion.check();
}

}  // namespace

Result<int> run_apply(Invocation& call) {
  ApplyFlags flags;
  flags.files.bind(call.flags);
  flags.files.are_manifests = true;
  flags.write.bind(call, "");
  call.flags.boolean("server-side", 0, flags.server_side)
      .boolean("force-conflicts", 0, flags.force_conflicts)
      .boolean("prune", 0, flags.prune)
      .array("prune-allowlist", 0, flags.pruned_kinds)
      .boolean("all", 0, flags.all)
      .text("subresource", 0, flags.subresource)
      .boolean("overwrite", 0, flags.overwrite)
      .text("selector", 'l', flags.selectors.labels);
  flags.deletion.bind(call.flags);
  MK_TRY(call.parse());
  MK_TRY(flags.write.check());
  if (flags.write.field_manager.empty())
    flags.write.field_manager = flags.server_side ? "kubectl" : "kubectl-client-side-apply";
  if (!call.words.empty())
    return usage_error("Unexpected args: [{}]\nSee 'kubectl apply -h' for help and examples",
                       join(call.words, " "));
  if (flags.files.empty()) return usage_error("must specify one of -f and -k");
  if (flags.force_conflicts && !flags.server_side)
    return usage_error("--force-conflicts only works with --server-side");
  if (flags.prune && !flags.all && flags.selectors.labels.empty())
    return usage_error(
        "all resources selected for prune without explicitly passing --all. To prune all resources, pass the "
        "--all "
        "flag. If you did not mean to prune all resources, specify a label selector");
  if (flags.prune && flags.server_side)
    return usage_error(
        "--prune is in alpha and doesn't currently work on objects created by server-side apply");
  MK_TRY(check_combinations(flags));
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(auto documents, read_documents(flags.files, call.io, &call.left_out));
  MK_TRY(keep_selected(documents, flags.selectors.labels));
  if (documents.empty()) return usage_error("no objects passed to apply");
  Applier applier(call, *session, flags);
  int code = 0;
  for (auto& document : documents) {
    auto done = applier.apply(std::move(document));
    if (done.ok()) continue;
    call.io.out.flush();
    call.io.err << error_text(done.error()) << "\n";
    code = 1;
    if (done.error().is(Reason::kServiceUnavailable)) break;  // the rest would fail the same way
  }
  // After a failure it is not known what belongs to the rest.
  if (flags.prune && code == 0 && call.left_out.empty()) MK_TRY(applier.prune());
  MK_TRY(applier.print_results());
  return code;
}

}  // namespace mk::kubectl

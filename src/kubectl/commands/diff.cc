#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "commands/commands.h"
#include "commands/prune.h"
#include "commands/write.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/temp_dir.h"
#include "mk/rt/process.h"
#include "patch/three_way.h"

namespace mk::kubectl {

using api::Json;

namespace {

constexpr std::size_t kOutputMax = 1 << 28;

// What the server would have after an apply; it says so itself. `live`: null where there is nothing yet.
Result<Json> after_apply(Session& session, const Document& document, const Target& target, const Json& live,
                         const WriteFlags& flags, bool server_side, bool force_conflicts) {
  const std::string query = flags.validated_query();
  if (server_side)
    return session.send("PATCH", target.path() + query + (force_conflicts ? "&force=true" : "&force=false"),
                        document.object, "application/apply-patch+yaml");
  if (live.is_null()) return session.create(target.collection() + query, document.object);
  // The last-applied annotation would repeat every change, and it would show the values of a Secret.
  Json wanted = with_last_applied(document.object);
  wanted.as_object()["metadata"].as_object()["annotations"].as_object().erase(kLastApplied);
  const api::Type* type = api::builtin_schema().type(target.resource->gvk());
  const Json patch = three_way_patch(type, last_applied_of(live), wanted, live);
  if (patch.as_object().empty()) return live;
  return session.send("PATCH", target.path() + query, patch, type ? kStrategic : kMerge);
}

// Secrets are not shown, only that they differ.
void hide_secrets(Json& before, Json& after) {
  for (const char* field : {"data", "stringData"}) {
    const api::JsonObject was = api::object(before, field), is = api::object(after, field);
    const auto hide = [field](Json& object, const api::JsonObject& own, const api::JsonObject& other,
                              const char* changed) {
      api::JsonObject shown;
      for (const auto& [key, value] : own) {
        const auto* there = other.if_contains(key);
        shown[key] = there != nullptr && *there != value ? changed : "***";
      }
      if (!own.empty()) api::set(object, field, std::move(shown));
    };
    hide(before, was, is, "*** (before)");
    hide(after, is, was, "*** (after)");
  }
}

class Comparison {
 public:
  explicit Comparison(bool managed_fields) : managed_fields_(managed_fields) {}

  // Either may be null.
  Result<void> add(const Target& target, Json before, Json after) {
    if (target.resource->gvr.qualified() == "secrets") hide_secrets(before, after);
    const auto& kind = target.resource->gvk();
    std::string name = fmt::format("{}{}{}.{}.{}.{}", kind.group, kind.group.empty() ? "" : ".", kind.version,
                                   kind.kind, target.ns, target.name);
    std::replace(name.begin(), name.end(), '/', '_');
    MK_TRY(write("LIVE", name, std::move(before)));
    return write("MERGED", name, std::move(after));
  }

  // The exit code: 0 for no difference, 1 for some.
  Result<int> print(Io& io) const {
    const char* own = std::getenv("KUBECTL_EXTERNAL_DIFF");
    std::vector<std::string> words{"diff", "-u", "-N"};
    if (own != nullptr && !trim(own).empty()) {
      words.clear();
      for (const auto word : split(std::string_view(own), ' '))
        if (!word.empty()) words.emplace_back(word);
    }
    MK_TRY(folder_.created());
    words.push_back(folder_.path() + "/LIVE");
    words.push_back(folder_.path() + "/MERGED");
    rt::Command command(std::move(words));
    command.output_max = kOutputMax;
    const auto done = rt::run_process_blocking(command);
    if (!done) return usage_error("cannot run {}: {}", command.argv[0], done.error().message());
    io.out << done->out;
    io.err << done->err;
    return done->exit_code;
  }

 private:
  Result<void> write(const std::string& side, const std::string& name, Json object) const {
    MK_TRY(folder_.created());
    MK_TRY(make_dirs(folder_.path() + "/" + side));
    if (object.is_null()) return ok();
    if (!managed_fields_) api::erase(object, "metadata.managedFields");
    return write_file(folder_.path() + "/" + side + "/" + name, api::to_yaml(sort_keys(object)), 0600);
  }

  TempDir folder_;
  bool managed_fields_;
};

}  // namespace

namespace {

Result<int> diff_files(Invocation& call) {
  FileFlags files;
  Selectors selectors;
  WriteFlags flags;
  std::vector<std::string> pruned_kinds;
  bool server_side = false, force_conflicts = false, prune = false;
  files.bind(call.flags);
  flags.bind(call, "");
  call.flags.boolean("server-side", 0, server_side)
      .boolean("force-conflicts", 0, force_conflicts)
      .boolean("prune", 0, prune)
      .array("prune-allowlist", 0, pruned_kinds)
      .text("selector", 'l', selectors.labels);
  MK_TRY(call.parse());
  flags.dry_run = "server";
  MK_TRY(flags.check());
  if (flags.field_manager.empty())
    flags.field_manager = server_side ? "kubectl" : "kubectl-client-side-apply";
  if (force_conflicts && !server_side) return usage_error("--force-conflicts only works with --server-side");
  if (files.empty()) return usage_error("must specify one of -f and -k");
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(auto documents, read_documents(files, call.io));
  MK_TRY(keep_selected(documents, selectors.labels));
  Comparison comparison(flags.printer.show_managed_fields);
  Pruning pruning;
  for (auto& document : documents) {
    MK_ASSIGN(const Target target, target_of(*session, document.object, document.source));
    if (target.name.empty()) return usage_error(document.source + ": resource name may not be empty");
    auto live = session->get(target.path());
    if (!live && !live.error().is(Reason::kNotFound)) return std::move(live).error();
    Json before = live.ok() ? std::move(*live) : Json();
    MK_ASSIGN(Json after,
              after_apply(*session, document, target, before, flags, server_side, force_conflicts));
    pruning.keep(after);
    MK_TRY(comparison.add(target, std::move(before), std::move(after)));
  }
  if (prune) {
    MK_ASSIGN(auto found, pruning.find(*session, pruned_kinds, selectors));
    for (auto& entry : found) MK_TRY(comparison.add(entry.target, std::move(entry.object), Json()));
  }
  return comparison.print(call.io);
}

}  // namespace

// Exit code 1 means that there are differences, so an error has code 2.
Result<int> run_diff(Invocation& call) {
  auto code = diff_files(call);
  if (code.ok() || call.only_flags) return code;
  call.io.err << error_text(code.error()) << "\n";
  return 2;
}

}  // namespace mk::kubectl

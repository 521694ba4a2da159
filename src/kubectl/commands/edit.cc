#include <fmt/format.h>

#include <cstdlib>

#include "commands/choose_targets.h"
#include "commands/commands.h"
#include "commands/write.h"
#include "mk/base/c_string.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/temp_dir.h"
#include "patch/three_way.h"

namespace mk::kubectl {

using api::Json;
using api::JsonObject;

namespace {

constexpr const char* kHead =
    "# Change the object and save it; lines that begin with # do not count. An empty file changes nothing.\n"
    "# What the server refuses is opened again, with the reason here.\n#\n";

std::string editor() {
  for (const char* name : {"KUBE_EDITOR", "EDITOR"}) {
    const char* value = std::getenv(name);
    if (value != nullptr && *value != '\0') return value;
  }
  return "vi";
}

std::string comment(const std::string& text) {
  std::string out;
  for (const auto line : split(text, '\n')) out += "# " + std::string(line) + "\n";
  return out + "#\n";
}

std::string without_comments(const std::string& text) {
  std::string out;
  for (const auto line : split(text, '\n'))
    if (!line.starts_with('#')) out += std::string(line) + "\n";
  return out;
}

Json last_applied_patch(const Json& manifest) {
  Json out;
  api::set(out, "metadata.annotations", JsonObject{{kLastApplied, api::text(last_applied_text(manifest))}});
  return out;
}

Error no_last_applied(const Target& target) {
  return usage_error("no last-applied-configuration annotation found on resource: {}", target.name);
}

// One object in the user's editor, until the server takes it or the user gives up.
class Editing {
 public:
  // `manifests`: what is edited is the manifest that was applied last, and the object stays as it is.
  Editing(Invocation& call, Session& session, const WriteFlags& flags, bool manifests,
          std::string subresource)
      : call_(call),
        session_(session),
        flags_(flags),
        manifests_(manifests),
        subresource_(std::move(subresource)) {}

  // Whether what the user wanted has been done.
  Result<bool> edit(const Target& target, Json before) {
    if (!flags_.printer.show_managed_fields) api::erase(before, "metadata.managedFields");
    std::string text =
        flags_.printer.output == "json" ? api::to_pretty_json(before) + "\n" : api::to_yaml(before);
    const std::string first = without_comments(text);
    for (std::string problem;;) {
      MK_ASSIGN(std::string edited, let_edit(kHead + (problem.empty() ? "" : comment(problem)) + text));
      edited = without_comments(edited);
      if (trim(edited).empty()) return give_up("saved file was empty", problem, edited);
      if (edited == first) return give_up("no changes made", problem, edited);
      if (!problem.empty() && edited == without_comments(text))
        return give_up("no valid changes were saved", problem, edited);
      auto done = save(target, before, edited);
      if (done.ok()) return true;
      problem = error_text(done.error());
      text = std::move(edited);
    }
  }

 private:
  Result<std::string> let_edit(const std::string& text) const {
    MK_TRY(folder_.created());
    const std::string file = folder_.path() + (flags_.printer.output == "json" ? "/edit.json" : "/edit.yaml");
    MK_TRY(write_file(file, text, 0600));
    call_.io.out.flush();
    const std::string program = editor();
    // By a shell: it may have words of its own ("code --wait"). The folder's name needs no quotes.
    if (std::system(c_string(program + " " + file)) != 0)
      return usage_error("there was a problem with the editor \"{}\"", program);
    return read_file(file);
  }

  Result<void> save(const Target& target, const Json& before, const std::string& edited) const {
    MK_ASSIGN(Json after, api::parse_yaml(edited));
    if (!after.is_object()) return usage_error("the file no longer contains an object");
    if (flags_.save_config) after = with_last_applied(after);
    const api::Type* type =
        manifests_ || subresource_ == "scale" ? nullptr : api::builtin_schema().type(target.resource->gvk());
    Json patch = manifests_ ? last_applied_patch(after) : three_way_patch(type, before, after, before);
    if (patch.as_object().empty()) {
      call_.io.err << "Edit cancelled, no changes made.\n";
      return ok();
    }
    flags_.record_in(patch);
    MK_ASSIGN(const Json saved, session_.send("PATCH", target.path(subresource_) + flags_.validated_query(),
                                              patch, type ? kStrategic : kMerge));
    return flags_.report(call_.io, manifests_ ? after : saved, "edited");
  }

  // After a refusal the user's work is kept.
  Result<bool> give_up(const char* why, const std::string& problem, const std::string& edited) const {
    call_.io.err << "Edit cancelled, " << why << ".\n";
    if (problem.empty()) return true;
    call_.io.err << problem << "\n";
    const std::string copy = folder_.path() + "-edit.yaml";
    if (!trim(edited).empty() && write_file(copy, edited, 0600).ok())
      call_.io.err << "A copy of the changes is in \"" << copy << "\"\n";
    return false;
  }

  Invocation& call_;
  Session& session_;
  const WriteFlags& flags_;
  bool manifests_;
  std::string subresource_;
  TempDir folder_;
};

}  // namespace

// edit, and apply edit-last-applied
Result<int> run_edit(Invocation& call) {
  const bool manifests = call.path != "edit";
  FileFlags files;
  WriteFlags flags;
  files.bind(call.flags);
  flags.bind(call, manifests ? "kubectl-client-side-apply" : "kubectl-edit");
  std::string subresource;
  if (!manifests) call.flags.text("subresource", 0, subresource);
  MK_TRY(call.parse());
  MK_TRY(flags.check());
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(const auto targets, choose_targets(call, *session, files, {}));
  if (!call.left_out.empty()) return 1;  // nothing is edited unless all files can be
  MK_ASSIGN(const auto found, fetch(*session, targets, {}));
  int code = 0;
  for (const auto& entry : found) {
    Json text = manifests ? last_applied_of(entry.object) : entry.object;
    if (!subresource.empty()) {
      MK_ASSIGN(text, session->get(entry.target.path(subresource)));
    }
    if (text.is_null()) return no_last_applied(entry.target);
    MK_ASSIGN(const bool done,
              Editing(call, *session, flags, manifests, subresource).edit(entry.target, text));
    if (!done) code = 1;
  }
  return code;
}

Result<int> run_view_last_applied(Invocation& call) {
  FileFlags files;
  Selectors selectors;
  std::string output = "yaml";
  bool all = false;
  files.bind(call.flags);
  call.flags.text("output", 'o', output).boolean("all", 0, all).text("selector", 'l', selectors.labels);
  MK_TRY(call.parse());
  if (output != "yaml" && output != "json")
    return usage_error(
        "Unexpected -o output mode: {}, the flag 'output' must be one of yaml|json\nSee 'kubectl {} -h' for "
        "help and examples",
        output, call.path);
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(const auto targets, choose_targets(call, *session, files, {}, selectors.labels));
  MK_ASSIGN(const auto found, fetch(*session, targets, selectors));
  for (const auto& entry : found) {
    const Json manifest = last_applied_of(entry.object);
    if (manifest.is_null()) continue;
    if (output == "yaml") {
      call.io.out << api::to_yaml(sort_keys(manifest));
      continue;
    }
    // Two spaces a level here, where everything else has four.
    const std::string text = api::to_pretty_json(manifest);
    for (const auto line : split(trim(text), '\n')) {
      const auto depth = line.find_first_not_of(' ');
      call.io.out << line.substr(depth == line.npos ? 0 : depth / 2) << "\n";
    }
  }
  return 0;
}

Result<int> run_set_last_applied(Invocation& call) {
  FileFlags files;
  WriteFlags flags;
  bool create = false;
  files.bind(call.flags);
  flags.bind(call, "kubectl");
  call.flags.boolean("create-annotation", 0, create);
  MK_TRY(call.parse());
  MK_TRY(flags.check());
  if (files.empty()) return usage_error("must specify one of -f and -k");
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(auto documents, read_documents(files, call.io));
  for (auto& document : documents) {
    MK_ASSIGN(const Target target, target_of(*session, document.object, document.source));
    MK_ASSIGN(Json live, session->get(target.path()));
    const Json before = last_applied_of(live);
    if (before.is_null() && !create)
      return usage_error(
          "no last-applied-configuration annotation found on resource: {}, to create the "
          "annotation, run the command with --create-annotation",
          target.name);
    if (last_applied_text(before) == last_applied_text(document.object)) {
      call.io.out << fmt::format("set-last-applied {}: no changes required.\n", target.name);
      continue;
    }
    if (!flags.client_only()) {
      MK_ASSIGN(live, patch_object(*session, target, last_applied_patch(document.object), kMerge, flags));
    }
    MK_TRY(flags.report(call.io, live, "configured"));
  }
  return 0;
}

}  // namespace mk::kubectl

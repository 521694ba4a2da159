#include "commands/choose_targets.h"

namespace mk::kubectl {
namespace {

Result<std::vector<Found>> objects_of_files(Invocation& call, Session& session, const FileFlags& files,
                                            const std::string& labels) {
  if (!call.words.empty())
    return usage_error(
        "when paths, URLs, or stdin is provided as input, you may not specify resource arguments as well");
  MK_ASSIGN(auto documents, read_documents(files, call.io, &call.left_out));
  MK_TRY(keep_selected(documents, labels));
  std::vector<Found> out;
  for (auto& document : documents) {
    auto target = target_of(session, document.object, document.source);
    if (target.ok()) {
      out.push_back({std::move(*target), std::move(document.object)});
    } else {
      call.left_out.push_back(std::move(target).error());
    }
  }
  if (!out.empty() || call.left_out.empty()) return out;
  Error error = std::move(call.left_out.back());  // there is nothing to go on with
  call.left_out.pop_back();
  return error;
}

}  // namespace

Result<std::vector<Target>> choose_targets(Invocation& call, Session& session, const FileFlags& files,
                                           TargetRules rules, const std::string& labels) {
  if (files.empty()) {
    if (call.words.empty())
      return usage_error(
          "You must provide one or more resources by argument or filename.\nExample resource specifications "
          "include:\n   '-f rsrc.yaml'\n   '--filename=rsrc.json'\n   '<resource> <name>'\n   '<resource>'");
    MK_ASSIGN(auto targets, resolve_targets(session, call.words, rules));
    if (!labels.empty() && !targets.empty() && !targets[0].name.empty())
      return usage_error("name cannot be provided when a selector is specified");
    return targets;
  }
  MK_ASSIGN(auto found, objects_of_files(call, session, files, labels));
  std::vector<Target> out;
  out.reserve(found.size());
  for (auto& entry : found) out.push_back(std::move(entry.target));
  return out;
}

Result<std::vector<Found>> given_objects(Invocation& call, Session& session, const FileFlags& files,
                                         TargetRules rules) {
  if (!files.empty()) return objects_of_files(call, session, files, "");
  MK_ASSIGN(const auto targets, choose_targets(call, session, files, rules));
  return fetch(session, targets, {});
}

Result<std::vector<Found>> local_objects(Invocation& call, const FileFlags& files,
                                         const std::string& dry_run) {
  if (dry_run == "server")
    return usage_error("cannot specify --local and --dry-run=server - did you mean --dry-run=client?");
  if (!call.words.empty() || files.empty())
    return usage_error("you must specify --filename when --local is set.");
  MK_ASSIGN(auto documents, read_documents(files, call.io, &call.left_out));
  std::vector<Found> out;
  out.reserve(documents.size());
  for (auto& document : documents) out.push_back({Target(), std::move(document.object)});
  return out;
}

}  // namespace mk::kubectl

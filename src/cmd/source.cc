#include <fmt/format.h>

#include "admin.h"
#include "json_output.h"
#include "mk/base/terminal_text.h"
#include "mk/cmd/verbs.h"
#include "mk/node/source.h"
#include "usage.h"

// `mk source`: the revisions of the source that a site follows.
namespace mk::cmd {
namespace {

int ask_about_source(const AdminFlags& flags, const Question& question, bool is_json) {
  const auto answer = ask_server(flags.kubeconfig(), question);
  if (!answer.ok()) return fail("source", answer.error());
  const api::JsonArray& sets = api::list(*answer, "items");
  if (sets.empty() || api::str(sets.front(), "origin") != "source")
    return fail("source",
                Error(Reason::kNotFound, "this server follows no source; the setting source-url names one"));
  const api::Json& set = sets.front();
  if (is_json) return print_json(set), 0;
  std::string text = fmt::format("{:<14}{:<22}STATE\n", "REVISION", "APPLIED");
  for (const api::Json& each : api::list(set, "revisions")) {
    const bool is_in_force = api::str(each, "id") == api::str(set, "revision");
    text += fmt::format("{:<14}{:<22}{}\n", api::str(each, "id"), api::str(each, "time"),
                        is_in_force ? api::str(set, "state") : "earlier");
  }
  for (const std::string& note : api::strings(set, "notes")) text += note + "\n";
  fmt::print("{}", terminal_text(text));
  return 0;
}

int hold_revision(const AdminFlags& flags, const Invocation& call) {
  const std::string body =
      api::to_json(api::JsonObject{{"revision", call.operands.empty() ? "" : call.operands.front()}});
  return ask_about_source(flags, {"POST", std::string(node::kManifestsPath) + "/hold", body}, call.is_json);
}

int print_revision(const std::string& directory) {
  const auto revision = node::revision_of_directory(directory);
  if (!revision.ok()) return fail("source", revision.error());
  fmt::print("{}\n", *revision);
  return 0;
}

}  // namespace

int follow_source(std::vector<std::string> arguments) {
  AdminFlags flags;
  const Invocation call = read_invocation("source", flags, std::move(arguments));
  if (call.exit_code) return *call.exit_code;
  if (call.subcommand == "revision") return print_revision(call.operands.front());
  if (call.subcommand == "hold") return hold_revision(flags, call);
  if (call.subcommand == "release")
    return ask_about_source(flags, {"POST", std::string(node::kManifestsPath) + "/release", "{}"},
                            call.is_json);
  return ask_about_source(flags, {"GET", node::kManifestsPath}, call.is_json);
}

}  // namespace mk::cmd

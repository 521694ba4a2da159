#include "commands/deletion.h"

#include <cstdlib>

#include <fmt/format.h>

#include "cli/duration.h"
#include "mk/base/files.h"
#include "mk/base/ids.h"

namespace mk::kubectl {

void DeletionFlags::bind(Flags& flags) {
  flags.optional_text("cascade", 0, cascade, "background")
      .text("timeout", 0, timeout)
      .number("grace-period", 0, grace_period)
      .boolean("force", 0, force)
      .boolean("wait", 0, wait);
}

Result<void> DeletionFlags::check() {
  if (cascade == "true") cascade = "background";
  if (cascade == "false") cascade = "orphan";
  if (cascade != "background" && cascade != "foreground" && cascade != "orphan")
    return usage_error("invalid cascade value ({}). Must be \"background\", \"foreground\", or \"orphan\"",
                       cascade);
  MK_TRY(parse_duration(timeout));
  return ok();
}

api::Json DeletionFlags::options(bool server_dry_run) const {
  const char* policy = cascade == "background"   ? "Background"
                       : cascade == "foreground" ? "Foreground"
                                                 : "Orphan";
  api::JsonObject out{{"kind", "DeleteOptions"}, {"apiVersion", "v1"}, {"propagationPolicy", policy}};
  if (grace_period >= 0) out["gracePeriodSeconds"] = grace_period;
  if (server_dry_run) out["dryRun"] = api::JsonArray{"All"};
  return api::Json(std::move(out));
}

Result<void> DeletionFlags::delete_and_wait(Session& session, const Target& target) const {
  MK_ASSIGN(auto limit, parse_duration(timeout));
  if (limit.count() == 0) limit = std::chrono::minutes(5);
  MK_TRY(session.send("DELETE", target.path(), options(false)));
  return wait_until_gone(session, target, "", deadline_after(session, limit));
}

Result<void> check_can_create(Session& session, const std::string& path, const api::Json& object) {
  const auto made = session.create(path + "&dryRun=All", object);
  if (made.ok() || made.error().is(Reason::kAlreadyExists)) return ok();
  // The predecessor may hold the address, the port or the share of the quota.
  for (const char* held : {"already allocated", "exceeded quota"})
    if (made.error().message().find(held) != std::string::npos) return ok();
  return made.error();
}

std::string save_lost_object(const api::Json& object) {
  const char* folder = std::getenv("TMPDIR");
  const std::string path = fmt::format(
      "{}/kubectl-replace-{}.json", folder != nullptr && *folder != '\0' ? folder : "/tmp", random_token(10));
  const auto saved = write_file(path, api::to_json(object) + "\n", 0600);
  return saved.ok() ? "A copy of the object has been stored to \"" + path + "\""
                    : "No copy of the object could be stored: " + saved.error().message();
}

}  // namespace mk::kubectl

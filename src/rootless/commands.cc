#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>
#include <cstdio>

#include "launcher.h"
#include "mk/base/files.h"
#include "mk/base/journal.h"
#include "mk/base/sys.h"
#include "mk/base/unique_fd.h"
#include "mk/instance/health_notes.h"
#include "mk/preflight/preflight.h"
#include "mk/rootless/rootless.h"
#include "requirements.h"

namespace mk::rootless {
namespace {

Result<int> launch_unless_missing(const CheckResults& missing, Isolation isolation,
                                  const std::vector<std::string>& words) {
  if (missing.empty()) return launch_in_namespaces(isolation, words);
  std::string text = "this user lacks what rootless mode needs";
  for (const CheckResult& each : missing) {
    text += "\n  " + each.subject + ": " + each.text;
    if (!each.cure.empty()) text += "\n      " + each.cure;
  }
  return Error(Reason::kForbidden, text);
}

// A second node would take the files of the running pods for those of an earlier boot, and delete them.
Result<int> launch_server(const instance::Options& options, const std::vector<std::string>& words) {
  MK_TRY(make_dirs(options.data_dir));
  const UniqueFd lock(sys::open(options.data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    return Error(Reason::kConflict, "another mk already uses " + options.data_dir);
  return launch_unless_missing(missing_for_rootless_node(options), Isolation::kNode, words);
}

int exit_code_of_launch(const Result<int>& launched, const std::string& verb) {
  if (launched.ok()) return *launched;
  std::fprintf(stderr, "%smk %s: %s\n", journal_prefix(LogLevel::kError), verb.c_str(),
               launched.error().message().c_str());
  return 1;
}

}  // namespace

int run_rootless_server(const instance::Options& options, const std::vector<std::string>& words) {
  const auto launched = launch_server(options, words);
  if (!launched.ok()) {
    instance::open_health_notes(options.data_dir);
    instance::set_health_note(instance::HealthNote::kFailure,
                              "mk failed to start: " + launched.error().message());
  }
  return exit_code_of_launch(launched, words.front());
}

// The usual checks run in the namespaces, where no port is taken.
int run_rootless_check(const instance::Options& options, const std::vector<std::string>& words,
                       bool is_json) {
  CheckResults missing = missing_for_rootless_node(options);
  if (CheckResult port = preflight::check_api_port(options); port.mark == CheckResult::Mark::kMissing)
    missing.push_back(std::move(port));
  if (missing.empty()) {
    const auto launched = launch_in_namespaces(Isolation::kNode, words);
    if (launched.ok()) return *launched;
    missing.push_back({CheckResult::Mark::kMissing, "rootless", launched.error().message(), ""});
  }
  preflight::CheckReport report(is_json);
  report.add(missing);
  report.finish();
  return 1;
}

int run_with_subordinate_ids(const std::vector<std::string>& words) {
  return exit_code_of_launch(launch_unless_missing(missing_for_user_namespace(), Isolation::kIds, words),
                             words.front());
}

}  // namespace mk::rootless

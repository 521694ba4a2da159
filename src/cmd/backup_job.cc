#include "backup_job.h"

#include <fmt/core.h>

#include <boost/json/object.hpp>
#include <csignal>
#include <optional>

#include "admin.h"
#include "backup_stream.h"
#include "mk/backup/operation_result.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/volumes/operation.h"
#include "progress.h"

namespace mk::cmd {
namespace {

volatile std::sig_atomic_t job_signal = 0;

void end_by_signal() {
  std::signal(job_signal, SIG_DFL);
  std::raise(job_signal);
}

// Says what the server does after the signal, which then ends the process as usual.
void leave_job(const KubeconfigChoice& kubeconfig, const std::string& verb, const std::string& path) {
  const api::Json answer = ask_server(kubeconfig, Question{"DELETE", path, "", 5}).value_or(api::Json());
  const auto operations = api::strings(answer, "operations");
  if (!operations.empty() && (verb == backup::kOperationVerb || !api::flag(answer, "finished")))
    leave_operations(operations);
  if (api::flag(answer, "withdrawn"))
    fmt::print(stderr, "The request was withdrawn before it began, so nothing was changed.\n");
  else if (api::flag(answer, "finished"))
    fmt::print(stderr, "The server has already carried out the request.\n");
  else
    fmt::print(stderr,
               "The job continues on the server. `mk backup cancel` stops a backup or a check, and names the "
               "moves and restores.\n");
  end_by_signal();
}

}  // namespace

bool is_interrupted() {
  return job_signal != 0;
}

void leave_operations(const std::vector<std::string>& names) {
  fmt::print(stderr, "The operation continues on the server. To cancel it, run: {}\n",
             mk::volumes::cancel_command(terminal_text(join(names, " "))));
  end_by_signal();
}

Result<api::Json> run_backup_job(const KubeconfigChoice& kubeconfig, const std::string& verb,
                                 const api::JsonObject& request) {
  MK_ASSIGN(const api::Json started,
            ask_server(kubeconfig, Question{"POST", "/mk/v1/backup/" + verb, api::to_json(request)}));
  const Question question{"GET", "/mk/v1/backup/" + std::string(api::str(started, "id"))};
  // A shell starts background commands with the signal ignored.
  if (std::signal(SIGINT, [](int number) { job_signal = number; }) == SIG_IGN) std::signal(SIGINT, SIG_IGN);
  std::optional<Progress> progress;
  for (std::size_t shown = 0;;) {
    if (!progress) progress.emplace("waiting for the server");
    const auto answer = ask_server(kubeconfig, question);
    const auto notes = answer.ok() ? api::strings(*answer, "notes") : std::vector<std::string>();
    if (job_signal != 0 || shown < notes.size()) progress.reset();
    for (; shown < notes.size(); ++shown) fmt::print(stderr, "note: {}\n", one_line(notes[shown]));
    if (job_signal != 0) leave_job(kubeconfig, verb, question.path);
    if (!answer.ok()) return answer.error();
    if (const auto error = api::str(*answer, "error"); !error.empty())
      return Error(Reason::kInternalError, one_line(error));
    if (api::flag(*answer, "finished")) return api::Json(api::object(*answer, "result"));
    std::string activity(api::str(*answer, "activity"));
    if (const std::int64_t total = api::num(*answer, "totalBytes"); total > 0)
      activity += fmt::format(": {} of {}", size_text(api::num(*answer, "doneBytes")), size_text(total));
    if (progress) progress->set(std::move(activity));
  }
}

api::Key claim_key(const std::string& text) {
  const auto slash = text.find('/');
  return slash == std::string::npos ? api::Key("default", text)
                                    : api::Key(text.substr(0, slash), text.substr(slash + 1));
}

std::string size_text(std::int64_t bytes) {
  auto value = static_cast<double>(bytes);
  if (value < 1024) return std::to_string(bytes);
  const char* unit = "KMGTPE";
  for (value /= 1024; value >= 1024; value /= 1024) ++unit;
  return fmt::format("{:.1f}{}i", value, *unit);
}

}  // namespace mk::cmd

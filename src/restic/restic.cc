#include "mk/restic/restic.h"

#include <fmt/core.h>
#include <sys/utsname.h>

#include <algorithm>
#include <map>

#include "child.h"
#include "mk/api/json.h"
#include "mk/api/record.h"
#include "mk/base/disk_space.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/utf8.h"
#include "mk/rt/process.h"

namespace mk::restic {
namespace {

constexpr int kOldestVersion = 14;
constexpr std::size_t kIdDigits = 8, kMessageMax = 600, kOutputMax = 64 << 20;

std::vector<std::string> environment_of(const Repository& repository) {
  std::vector<std::string> own = repository.variables;
  // Go collects garbage early above the memory limit, and restic's buffers grow with the number of
  // processors.
  own.insert(own.end(), {"RESTIC_REPOSITORY=" + repository.location, "RESTIC_PASSWORD=" + repository.password,
                         "RESTIC_PROGRESS_FPS=1", "GOMEMLIMIT=160MiB", "GOMAXPROCS=2"});
  auto all = rt::environment_with(own);
  const auto is_foreign = [](const std::string& each) {
    return each.starts_with("RESTIC_") || each.starts_with("MK_");
  };
  all.erase(std::remove_if(all.begin() + std::ssize(own), all.end(), is_foreign), all.end());
  return all;
}

constexpr std::string_view kLocalPrefix = "local:";

// restic 0.17 and later repeat a failed access for 15 minutes, as a network needs. A disk does not recover
// so.
struct Retries {
  std::map<std::string, int> counts;  // by access, such as "Load(<data/0123456789>, 0, 0)"
  std::string failure;

  void read(std::string_view line) {
    constexpr int kRetriesMax = 4;
    const auto at = line.find(" returned error, retrying");
    if (at != std::string_view::npos && failure.empty() &&
        ++counts[std::string(line.substr(0, at))] >= kRetriesMax)
      failure = to_valid_utf8(utf8_head(line, kMessageMax));
  }
};

// restic 0.18 can hang after a write to a directory has failed, and prints nothing.
std::function<std::string()> stop_on_full_disk(const Repository& repository,
                                               std::shared_ptr<Control> control) {
  using Clock = std::chrono::steady_clock;
  constexpr std::int64_t kTwoPacks = 40 << 20;
  constexpr auto kPatience = std::chrono::seconds(20);
  if (!repository.location.starts_with(kLocalPrefix)) return nullptr;
  return [=, path = repository.location.substr(kLocalPrefix.size()), moved_at = Clock::now(),
          done = std::int64_t{0}]() mutable {
    if (std::exchange(done, control->done) != control->done) moved_at = Clock::now();
    const bool hangs = Clock::now() - moved_at > kPatience &&
                       disk_space(path).value_or({.free = kTwoPacks, .id = {}}).free < kTwoPacks;
    return hangs ? "no space left on the disk of " + path : std::string();
  };
}

}  // namespace

struct Restic::Call {
  std::vector<std::string> arguments;
  std::function<void(const api::Json&)> read_message = nullptr;  // nullptr: the output is returned
  std::string directory = "/";
  Confined confined = {};
  std::string* unread = nullptr;  // a backup that lacks files succeeds, and says why here
  std::function<std::string()> why_stop = nullptr;
  std::function<void(std::string_view)> read_bytes = nullptr;
  bool gives_up = false;           // A file of a directory that keeps failing ends the command.
  LineReader read_line = nullptr;  // instead of read_message
};

std::string Snapshot::tag(std::string_view name) const {
  for (const std::string& each : tags)
    if (each.starts_with(name) && each.size() > name.size() && each[name.size()] == '=')
      return each.substr(name.size() + 1);
  return "";
}

bool is_snapshot_id(std::string_view text) {
  return text.size() == kIdDigits && text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

Result<int> installed_version() {
  utsname system{};
  ::uname(&system);
  const Error missing = not_installed(system.nodename);
  const auto ran = rt::run_process_blocking(rt::Command({"restic", "version"}));
  if (!ran.ok() || !ran->out.starts_with("restic ")) return missing;
  const auto numbers = split(std::string_view(ran->out).substr(7), '.');
  const auto version =
      parse_int(numbers[0]).value_or(0) * 100 + (numbers.size() > 1 ? parse_int(numbers[1]).value_or(0) : 0);
  if (version < kOldestVersion) return missing;
  return static_cast<int>(version);
}

Result<std::string> Restic::run(const Call& call) const {
  const std::string program = rt::find_program("restic");
  if (program.empty()) MK_TRY(installed_version());
  if (control_->stop) return Error(Reason::kTimeout, "restic was stopped");
  std::string output;
  const auto read_line = [&](std::string_view line) {
    if (call.read_line) {
      call.read_line(line);
    } else if (!call.read_message) {
      if (output.size() < kOutputMax) output.append(line).push_back('\n');
    } else if (const auto message =
                   api::parse_json(line.substr(std::min(line.find('{'), line.size())), own_data());
               message.ok()) {
      call.read_message(*message);
    }
  };
  Retries retries;
  const auto start = [&](const std::vector<std::string>& arguments) {
    Child child{
        {program},      environment_of(repository_), call.directory, call.confined, read_line, call.why_stop,
        call.read_bytes};
    child.read_error = read_error_;
    // A download can write a gigabyte a second, and must stop at the reserve of its disk.
    if (call.why_stop && call.arguments.front() == "restore") child.poll_milliseconds = 5;
    // restic 0.18 can hang after it has repeated an upload for 15 minutes. A relay's server notices that
    // itself.
    // Without the counts of /proc, a slow link looks the same.
    if ((repository_.location.starts_with("sftp:") || repository_.location.starts_with("s3:")) &&
        file_exists("/proc/self/io"))
      child.stall_max = std::chrono::minutes(20);
    if (call.gives_up && repository_.location.starts_with(kLocalPrefix)) {
      child.read_error = [&retries](std::string_view line) { retries.read(line); };
      child.why_stop = [&] {
        return retries.failure.empty() && call.why_stop ? call.why_stop() : retries.failure;
      };
    }
    child.argv.insert(child.argv.end(), repository_.flags.begin(), repository_.flags.end());
    if (cache_.empty())
      child.argv.emplace_back("--no-cache");
    else
      child.argv.insert(child.argv.end(), {"--cache-dir=" + cache_, "--cleanup-cache"});
    child.argv.insert(child.argv.end(), arguments.begin(), arguments.end());
    return run_child(child, *control_);
  };
  auto first = start(call.arguments);
  const std::string& verb = call.arguments.front();
  if (!first.ok() && !retries.failure.empty()) {
    const Error failed(Reason::kInternalError, fmt::format("restic {} failed: {}", verb, retries.failure));
    return with_cause(cause_of(failed, ErrorCause::kRepository), failed);
  }
  MK_ASSIGN(ChildExit exit, std::move(first));
  if (exit.code != 0 && cause_of(error_of_exit(verb, exit.code, exit.errors)) == ErrorCause::kLocked) {
    MK_TRY(start({"unlock"}));  // removes only the locks of programs that have ended
    output.clear();
    MK_ASSIGN(exit, start(call.arguments));
  }
  if (exit.code == kExitIncomplete && call.unread != nullptr)
    *call.unread = error_of_exit(verb, exit.code, exit.errors).message();
  else if (exit.code != 0)
    return error_of_exit(verb, exit.code, exit.errors);
  if (output.size() >= kOutputMax)
    return Error(Reason::kRequestEntityTooLarge, "restic printed more than 64 MiB");
  return output;
}

Result<std::string> Restic::inspect(std::vector<std::string> arguments, LineReader read_line) const {
  arguments.insert(arguments.begin() + 1, "--no-lock");
  return run({.arguments = std::move(arguments), .read_line = std::move(read_line)});
}

Restic Restic::with_error_reader(LineReader read_error) const {
  Restic out = *this;
  out.read_error_ = std::move(read_error);
  return out;
}

Result<void> Restic::init() const {
  MK_TRY(run({{"init", "--repository-version=2"}}));
  return ok();
}

Result<Saved> Restic::backup(const BackupRequest& request) const {
  Saved out;
  const auto read_message = [this, &out](const api::Json& message) {
    if (api::str(message, "message_type") == "status") {
      control_->done = api::num(message, "bytes_done");
      control_->total = api::num(message, "total_bytes");
    } else if (api::str(message, "message_type") == "summary") {
      out.snapshot = api::str(message, "snapshot_id").substr(0, kIdDigits);
      out.bytes = api::num(message, "total_bytes_processed");
      out.added = api::num(message, "data_added");
    }
  };
  Call call{{"backup", "--json", "--one-file-system", "--host=" + request.host},
            read_message,
            request.directory,
            request.confined,
            &out.unread};
  call.why_stop = stop_on_full_disk(repository_, control_);
  call.gives_up = true;
  for (const std::string& tag : request.tags) call.arguments.push_back("--tag=" + tag);
  call.arguments.insert(call.arguments.end(), request.flags.begin(), request.flags.end());
  call.arguments.insert(call.arguments.end(), request.paths.begin(), request.paths.end());
  MK_TRY(run(call));
  if (!is_snapshot_id(out.snapshot)) return Error(Reason::kInternalError, "restic backup named no snapshot");
  return out;
}

// Readers take no lock, so a read-only destination works, and so does one that a dead machine has left
// locked.
Result<void> Restic::restore(const std::string& snapshot, const std::string& target,
                             std::vector<std::string> flags, const Confined& confined,
                             std::function<std::string()> why_stop) const {
  const auto read_message = [this](const api::Json& message) {
    control_->done = api::num(message, "bytes_restored");
    control_->total = api::num(message, "total_bytes");
  };
  flags.insert(flags.begin(), {"restore", "--no-lock", "--json", "--verify", "--target=" + target, snapshot});
  MK_TRY(run({std::move(flags), read_message, "/", confined, nullptr, std::move(why_stop)}));
  return ok();
}

Result<std::vector<Snapshot>> Restic::snapshots() const {
  MK_ASSIGN(const std::string output, run({{"snapshots", "--no-lock", "--json"}}));
  MK_ASSIGN(const api::Json listed, api::parse_json(output, own_data()));
  std::vector<Snapshot> out;
  if (!listed.is_array()) return out;
  for (const api::Json& each : listed.get_array())
    out.push_back({std::string(api::str(each, "id").substr(0, kIdDigits)), api::strings(each, "tags")});
  return out;
}

Result<std::string> Restic::read(const std::string& snapshot, const std::string& path) const {
  return run({.arguments = {"dump", "--no-lock", "--quiet", snapshot, path}, .gives_up = true});
}

Result<void> Restic::list(const std::string& snapshot, const std::string& path, bool is_recursive,
                          const std::function<void(const Node&)>& visit) const {
  const auto read_message = [&visit](const api::Json& message) {
    const auto node = api::record::decode<Node>(message);
    if (node.ok() && !node->type.empty()) visit(*node);
  };
  MK_TRY(run({{"ls", "--no-lock", "--json", fmt::format("--recursive={}", is_recursive), snapshot, path},
              read_message}));
  return ok();
}

Result<void> Restic::dump(const std::string& snapshot, const std::string& path,
                          std::function<void(std::string_view)> write) const {
  MK_TRY(
      run({.arguments = {"dump", "--no-lock", "--quiet", snapshot, path}, .read_bytes = std::move(write)}));
  return ok();
}

Result<void> Restic::diff(const std::string& from, const std::string& to,
                          const std::function<void(std::string_view)>& visit) const {
  bool is_complete = false;
  const auto read_message = [&](const api::Json& message) {
    is_complete = api::str(message, "message_type") == "statistics";
    if (api::str(message, "modifier").find_first_of("+MT?") != std::string_view::npos)
      visit(api::str(message, "path"));
  };
  MK_TRY(run({{"diff", "--no-lock", "--json", from, to}, read_message}));
  if (!is_complete) return Error(Reason::kInternalError, "restic diff printed no result");
  return ok();
}

Result<void> Restic::prune(bool repacks) const {
  Call call{.arguments = {"prune", "--quiet"}, .gives_up = true};
  if (!repacks) call.arguments.emplace_back("--max-repack-size=0");
  MK_TRY(run(call));
  return ok();
}

Result<void> Restic::check(const std::string& part) const {
  Call call{.arguments = {"check", "--quiet"}, .gives_up = true};
  if (!part.empty()) call.arguments.push_back("--read-data-subset=" + part);
  MK_TRY(run(call));
  return ok();
}

Result<void> Restic::rebuild_index() const {
  constexpr int kRepairVersion = 16;
  MK_ASSIGN(const int version, installed_version());
  MK_TRY(version < kRepairVersion ? run({{"rebuild-index", "--quiet"}})
                                  : run({{"repair", "index", "--quiet"}}));
  return ok();
}

}  // namespace mk::restic

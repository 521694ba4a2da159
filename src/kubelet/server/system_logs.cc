#include "server/system_logs.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>

#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/host/open_below.h"
#include "mk/rt/process.h"
#include "names/kubelet.h"
#include "server/file_body.h"

namespace mk::kubelet {
namespace {

struct Opened {
  UniqueFd fd;
  bool folder = false;
  std::int64_t size = 0;  // what the file had when it was asked for: a log that grows has an end too
};

Result<Opened> open_system_log(const std::string& root, const std::string& path) {
  const UniqueFd folder(sys::open(root, O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!folder) return sys_error("open", root);
  Opened out;
  out.fd = open_below(folder.get(), path.empty() ? "." : path, O_RDONLY | O_DIRECTORY, WayOut::kTurnsBack);
  if (!out.fd && errno == ENOTDIR) out.fd = open_regular_below(folder.get(), path, WayOut::kTurnsBack);
  if (!out.fd && errno == ENODEV) return Error(Reason::kNotFound, path + " is not a file");
  struct stat info {};
  if (!out.fd || ::fstat(out.fd.get(), &info) != 0) return sys_error("open", path);
  out.folder = S_ISDIR(info.st_mode);
  out.size = info.st_size;
  return out;
}

std::string escaped(std::string_view name) {
  std::string out;
  for (const char c : name)
    out += c == '<'   ? "&lt;"
           : c == '>' ? "&gt;"
           : c == '&' ? "&amp;"
           : c == '"' ? "&#34;"
                      : std::string(1, c);
  return out;
}

std::string page_of(UniqueFd folder) {
  std::vector<std::string> names;
  DIR* entries = ::fdopendir(folder.get());
  if (entries == nullptr) return "";
  (void)folder.release();
  while (const dirent* entry = ::readdir(entries)) {
    const std::string name = entry->d_name;
    if (name != "." && name != "..") names.push_back(entry->d_type == DT_DIR ? name + "/" : name);
  }
  ::closedir(entries);
  std::sort(names.begin(), names.end());
  std::string out = "<!doctype html>\n<pre>\n";
  for (const auto& name : names) {
    const bool is_folder = name.ends_with('/');
    const std::string link =
        url_encode(name.substr(0, name.size() - (is_folder ? 1 : 0))) + (is_folder ? "/" : "");
    out += "<a href=\"" + link + "\">" + escaped(name) + "</a>\n";
  }
  return out + "</pre>\n";
}

rt::Task<Result<void>> send_files(rt::BlockingPool& pool, std::shared_ptr<net::Exchange> exchange,
                                  std::vector<Opened> files) {
  net::Headers headers;
  headers.set("Content-Type", "text/plain; charset=utf-8");
  auto body = co_await exchange->start(200, std::move(headers));
  if (!body.ok()) co_return ok();
  for (const Opened& file : files)
    if (!(co_await write_file_body(pool, **body, file.fd.get(), 0, file.size)).ok()) co_return ok();
  (void)co_await (*body)->finish();
  co_return ok();
}

Result<std::vector<Opened>> open_service_logs(const std::string& root,
                                              const std::vector<std::string>& services) {
  std::vector<Opened> out;
  for (const auto& service : services) {
    const std::size_t before = out.size();
    for (const std::string& path : {service, service + ".log", service + "/" + service + ".log"})
      if (auto file = open_system_log(root, path); out.size() == before && file.ok() && !file->folder)
        out.push_back(std::move(file).value());
    if (out.size() == before) return Error(Reason::kNotFound, "log not found for " + service);
  }
  return out;
}

rt::Command journalctl(const std::vector<std::string>& arguments) {
  rt::Command out({"journalctl", "--utc", "--no-pager"});
  out.argv.insert(out.argv.end(), arguments.begin(), arguments.end());
  out.timeout = std::chrono::seconds(30);
  return out;
}

rt::Task<Result<void>> send_journal(rt::BlockingPool& pool, std::shared_ptr<net::Exchange> exchange,
                                    LogQuery query) {
  rt::Command command = journalctl(query.filters);
  command.argv.emplace_back("--output=short-precise");
  for (const auto& service : query.services) command.argv.push_back("--unit=" + service);
  MK_CO_ASSIGN(rt::ProcessResult done, co_await rt::run_process(pool, command));
  if (done.timed_out || done.out.size() >= command.output_max)
    done.out += "\n-- The output is incomplete; narrow the query with tailLines or sinceTime --\n";
  net::Response response(200, "text/plain; charset=utf-8", std::move(done.out) + done.err);
  (void)co_await exchange->respond(std::move(response));
  co_return ok();
}

}  // namespace

rt::Task<Result<void>> serve_log_query(rt::BlockingPool& pool, std::shared_ptr<net::Exchange> exchange,
                                       std::string root, LogQuery query) {
  if (query.services.empty())
    co_return co_await serve_system_logs(pool, std::move(exchange), root, query.file);
  const auto units = co_await rt::run_process(pool, journalctl({"--field=_SYSTEMD_UNIT"}));
  const auto is_in_journal = [&units](const std::string& service) {
    return units.ok() && std::ranges::count(split(units->out, '\n'), service + ".service") > 0;
  };
  if (std::ranges::all_of(query.services, is_in_journal))
    co_return co_await send_journal(pool, std::move(exchange), std::move(query));
  auto open = [root, services = query.services] { return open_service_logs(root, services); };
  MK_CO_ASSIGN(auto files, co_await pool.run(std::move(open)));
  if (!query.filters.empty())
    co_return Error(Reason::kNotAcceptable, "the query has resolved to log files, which take no options");
  co_return co_await send_files(pool, std::move(exchange), std::move(files));
}

rt::Task<Result<void>> serve_system_logs(rt::BlockingPool& pool, std::shared_ptr<net::Exchange> exchange,
                                         std::string root, std::string path) {
  auto open = [root, path] { return open_system_log(root, path); };
  MK_CO_ASSIGN(Opened found, co_await pool.run(std::move(open)));
  if (!found.folder) {
    std::vector<Opened> files;
    files.push_back(std::move(found));
    co_return co_await send_files(pool, std::move(exchange), std::move(files));
  }
  auto list = [folder = std::make_shared<UniqueFd>(std::move(found.fd))] {
    return page_of(std::move(*folder));
  };
  net::Response response(200, "text/html; charset=utf-8", co_await pool.run(std::move(list)));
  (void)co_await exchange->respond(std::move(response));
  co_return ok();
}

}  // namespace mk::kubelet

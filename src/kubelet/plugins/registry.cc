#include "plugins/registry.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/sys.h"
#include "mk/host/folder_watch.h"
#include "plugins/call.h"

namespace mk::kubelet {
namespace {

constexpr Log kLog("kubelet");
constexpr auto kCallLimit = std::chrono::seconds(10);
constexpr auto kRetry = std::chrono::seconds(1);

// The identity of each socket, by its name. File systems reuse inode numbers, so it includes the time.
std::map<std::string, std::string> sockets_in(const std::string& folder) {
  std::map<std::string, std::string> out;
  struct stat info;
  for (const auto& name : names_in(folder))
    if (name[0] != '.' && sys::lstat(folder + "/" + name, &info) == 0 && S_ISSOCK(info.st_mode))
      out[name] = fmt::format("{} {}.{}", info.st_ino, info.st_mtim.tv_sec, info.st_mtim.tv_nsec);
  return out;
}

}  // namespace

PluginRegistry::PluginRegistry(Context& context, std::string folder)
    : context_(context), folder_(std::move(folder)) {}

void PluginRegistry::on_type(std::string type, Register add, Deregister remove) {
  kinds_[std::move(type)] = Kind{std::move(add), std::move(remove)};
}

Result<void> PluginRegistry::start(rt::Group& group) {
  MK_TRY(make_dirs(folder_, 0750));
  group.spawn("plugin registry", run());
  return ok();
}

rt::Task<> PluginRegistry::wait_for_change(FolderWatch& changes) {
  const auto removed = co_await changes.changed();
  for (const auto& name : removed)
    if (const auto found = known_.find(name); found != known_.end()) found->second.identity.clear();
}

rt::Task<> PluginRegistry::run() {
  FolderWatch changes(context_.loop.executor(), context_.clock, folder_);
  co_await wait_for_change(changes);
  while (true) {
    const bool settled = co_await look();
    scanned_ = true;
    if (settled) {
      co_await wait_for_change(changes);
    } else {
      co_await rt::race(wait_for_change(changes), context_.clock.sleep_for(kRetry));
    }
  }
}

rt::Task<bool> PluginRegistry::look() {
  auto list = [folder = folder_] { return sockets_in(folder); };
  const auto present = co_await context_.pool.run(std::move(list));
  for (auto it = known_.begin(); it != known_.end();) {
    const auto now = present.find(it->first);
    if (now != present.end() && now->second == it->second.identity) {
      ++it;
      continue;
    }
    if (const auto& plugin = it->second.plugin) {
      kLog.info("a plugin has disconnected", "name", plugin->name);
      co_await kinds_.at(plugin->type).remove(*plugin);
    }
    it = known_.erase(it);
  }
  bool settled = true;
  for (const auto& [name, identity] : present) {
    if (known_.count(name) != 0) continue;
    auto info = co_await introduce(folder_ + "/" + name);
    if (info.ok()) {
      known_[name] = {identity, *info};
    } else if (info.error().is(Reason::kInvalid)) {
      known_[name] = {identity, std::nullopt};
      kLog.warn("rejected a plugin", "socket", name, "error", info.error().message());
    } else {
      settled = false;
    }
  }
  co_return settled;
}

// kInvalid: asked, and told that it is not wanted.
rt::Task<Result<PluginInfo>> PluginRegistry::introduce(std::string socket) {
  Message nothing;
  MK_CO_ASSIGN(const std::string answer,
               co_await call_plugin(context_.clock, socket, "/pluginregistration.Registration/GetInfo",
                                    nothing, kCallLimit));
  const auto fields = Fields::parse(answer);
  if (!fields) co_return Error(Reason::kInvalid, "its description is malformed");
  PluginInfo info;
  info.type = fields->text(1);
  info.name = fields->text(2);
  info.endpoint = fields->text(3).empty() ? socket : std::string(fields->text(3));
  for (const auto version : fields->all(4)) info.versions.emplace_back(version);
  const auto kind = kinds_.find(info.type);
  Result<void> added = Error(Reason::kInvalid, "no handler registered for plugin type: " + info.type);
  if (kind != kinds_.end()) added = co_await kind->second.add(info);
  Message verdict;
  verdict.flag(1, added.ok());
  if (!added.ok()) verdict.text(2, added.error().message());
  auto told =
      co_await call_plugin(context_.clock, socket,
                           "/pluginregistration.Registration/NotifyRegistrationStatus", verdict, kCallLimit);
  if (!added.ok()) co_return std::move(added).error();
  if (!told.ok())
    kLog.warn("cannot notify a plugin that it is registered", "name", info.name, "error",
              told.error().message());
  kLog.info("plugin registered", "type", info.type, "name", info.name);
  co_return info;
}

}  // namespace mk::kubelet

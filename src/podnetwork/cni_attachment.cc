#include "cni_attachment.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <unistd.h>

#include <algorithm>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/digest.h"
#include "mk/host/fs.h"
#include "mk/rt/process.h"
#include "names/podnetwork.h"

namespace mk::podnetwork::cni {
namespace {

constexpr const char* kNamespaces = "/run/netns";
constexpr auto kPatience = std::chrono::seconds(60);  // for one plugin
constexpr std::size_t kSaidMax = 1000;

// Nothing of our own environment, which may have tokens. Plugins run iptables: the one that we use.
std::vector<std::string> environment(const std::string& programs, std::string_view command) {
  const std::string tool = rt::find_program("iptables");
  return {"PATH=" + tool.substr(0, tool.find_last_of('/') + 1) +
              ":/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
          "CNI_COMMAND=" + std::string(command), "CNI_PATH=" + programs};
}

std::vector<std::string> environment(const std::string& programs, std::string_view command,
                                     const Attachment& attachment) {
  auto out = environment(programs, command);
  std::string path = namespace_path(attachment.container);
  // As containerd names it. The DHCP daemon of Multus' chart has the namespaces only there.
  if (file_exists("/var" + path)) path.insert(0, "/var");
  out.push_back("CNI_NETNS=" + (file_exists(path) ? path : ""));
  out.push_back("CNI_CONTAINERID=" + attachment.container);
  out.push_back(std::string("CNI_IFNAME=") + kInterface);
  out.push_back("CNI_ARGS=" + attachment.arguments);
  return out;
}

// Why it failed, in its own words.
std::string reason_of(const rt::ProcessResult& result) {
  if (result.timed_out) return "it timed out after " + std::to_string(kPatience.count()) + " s";
  std::string out;
  if (const auto json = api::parse_json(result.out, {limits::kPluginOutput, "CNI plugins"}); json.ok()) {
    out = api::str(*json, "msg");
    if (const auto details = api::str(*json, "details"); !details.empty())
      out += (out.empty() ? "" : "; ") + std::string(details);
  }
  if (out.empty()) out = trim(result.err);
  if (out.empty()) out = "exit code " + std::to_string(result.exit_code);
  return out.substr(0, kSaidMax);
}

Result<std::string> run(const std::string& programs, const Json& plugin, std::vector<std::string> environment,
                        const Json& request) {
  const std::string type(api::str(plugin, "type"));
  rt::Command command({type});
  for (const auto folder : split(programs, ':'))
    if (!file_exists(command.program)) command.program = std::string(folder) + "/" + type;
  if (!file_exists(command.program))
    return Error(Reason::kNotFound, "failed to find plugin \"" + type + "\" in path [" + programs + "]");
  const std::string verb = to_lower(environment[1].substr(environment[1].find('=') + 1));
  command.env = std::move(environment);
  command.input = api::to_json(request);
  command.timeout = kPatience;
  MK_ASSIGN(auto result, rt::run_process_blocking(command));
  if (result.success()) return std::move(result.out);
  return Error(Reason::kInternalError,
               "plugin type=\"" + type + "\" failed (" + verb + "): " + reason_of(result));
}

}  // namespace

std::string container_id(const std::string& sandbox_id) {
  return std::string(digest_hex(sha256_digest(sandbox_id)));
}

std::string namespace_path(const std::string& container) {
  return std::string(kNamespaces) + "/cni-" + container.substr(0, 32);
}

Result<void> show_namespace(const std::string& container, int pid) {
  const std::string path = namespace_path(container), source = "/proc/" + std::to_string(pid) + "/ns/net";
  MK_TRY(make_dirs(kNamespaces));
  if (const UniqueFd made(sys::open(path, O_CREAT | O_RDONLY | O_CLOEXEC, 0444)); !made)
    return sys_error("create", path);
  if (sys::mount(source, path, nullptr, MS_BIND, nullptr) != 0) return sys_error("mount", path);
  return ok();
}

void hide_namespace(const std::string& container) {
  const std::string path = namespace_path(container);
  (void)sys::umount2(path, MNT_DETACH);
  (void)sys::unlink(path);
}

Result<void> save(const std::string& folder, const Attachment& attachment) {
  MK_TRY(make_dirs(folder, 0700));
  const Json out(api::JsonObject{{"network", attachment.network},
                                 {"capabilities", attachment.capabilities},
                                 {"arguments", api::text(attachment.arguments)},
                                 {"programs", api::text(attachment.programs)},
                                 {"result", attachment.result},
                                 {"tries", attachment.tries}});
  return replace_file(folder + "/" + attachment.container, api::to_json(out));
}

Result<Attachment> load(const std::string& folder, const std::string& container) {
  MK_ASSIGN(const std::string text, read_file(folder + "/" + container));
  MK_ASSIGN(const Json json, api::parse_json(text, own_data()));
  Attachment out;
  out.container = container;
  for (const auto& [field, to] : {std::pair("network", &out.network), std::pair("result", &out.result),
                                  std::pair("capabilities", &out.capabilities)})
    if (const Json* found = api::find(json, field)) *to = *found;
  out.arguments = api::str(json, "arguments");
  out.programs = api::str(json, "programs");
  out.tries = static_cast<int>(api::num(json, "tries"));
  return out;
}

Result<void> connect(const std::string& programs, Attachment& attachment) {
  Json result;
  for (const Json& plugin : api::list(attachment.network, "plugins")) {
    const Json request = make_request(attachment.network, plugin, attachment.capabilities, result);
    MK_ASSIGN(const std::string said,
              run(programs, plugin, environment(programs, "ADD", attachment), request));
    auto parsed = api::parse_json(said, {limits::kPluginOutput, "CNI plugins"});
    if (!parsed.ok())
      return std::move(parsed).error().wrap("the answer of plugin " + std::string(api::str(plugin, "type")));
    result = std::move(*parsed);
  }
  attachment.result = std::move(result);
  return ok();
}

Result<void> disconnect(const std::string& programs, const Attachment& attachment) {
  const auto& plugins = api::list(attachment.network, "plugins");
  const Json previous = is_since(attachment.network, "0.4.0") ? attachment.result : Json();
  for (auto plugin = plugins.rbegin(); plugin != plugins.rend(); ++plugin)
    MK_TRY(run(programs, *plugin, environment(programs, "DEL", attachment),
               make_request(attachment.network, *plugin, attachment.capabilities, previous)));
  return ok();
}

Result<void> ask_status(const std::string& programs, const Json& network) {
  if (!is_since(network, "1.1.0")) return ok();
  for (const Json& plugin : api::list(network, "plugins"))
    MK_TRY(run(programs, plugin, environment(programs, "STATUS"), make_request(network, plugin, {}, {})));
  return ok();
}

}  // namespace mk::podnetwork::cni

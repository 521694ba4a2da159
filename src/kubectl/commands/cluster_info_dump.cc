#include <fmt/format.h>

#include <ostream>

#include "cluster/pods.h"
#include "commands/commands.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "print/object_printer.h"

namespace mk::kubectl {

using api::Json;

namespace {

// Where each piece goes: one after the other, or to files of their own.
class Dump {
 public:
  Dump(Invocation& call, Session& session, std::string folder)
      : call_(call), session_(session), folder_(folder == "-" ? "" : std::move(folder)) {}

  Result<Json> objects(const std::string& path, const std::string& name) {
    MK_ASSIGN(Json list, session_.get(path));
    MK_TRY(write(name + ".json", std::string(trim(api::to_pretty_json(sort_keys(list)))) + "\n"));
    return list;
  }

  Result<void> space(const std::string& ns) {
    constexpr std::pair<const char*, const char*> kLists[] = {{"/api/v1", "events"},
                                                              {"/api/v1", "replicationcontrollers"},
                                                              {"/api/v1", "services"},
                                                              {"/apis/apps/v1", "daemonsets"},
                                                              {"/apis/apps/v1", "deployments"},
                                                              {"/apis/apps/v1", "replicasets"},
                                                              {"/api/v1", "pods"}};
    Json pods;
    for (const auto& [group, resource] : kLists) {
      MK_ASSIGN(pods, objects(fmt::format("{}/namespaces/{}/{}", group, url_encode(ns), resource),
                              ns + "/" + replace_all(resource, "replicationc", "replication-c")));
    }
    for (const auto& pod : api::list(pods, "items")) {
      const std::string name(api::str(pod, "metadata.name"));
      std::string text;
      for (const auto& container : container_names(pod)) {
        const auto log =
            session_.get_text(fmt::format("/api/v1/namespaces/{}/pods/{}/log?container={}", url_encode(ns),
                                          url_encode(name), url_encode(container)));
        const std::string of = fmt::format("logs for container {} of pod {}/{} ====\n", container, ns, name);
        text += "==== START " + of;
        text += log.ok() ? *log : "Request log error: " + log.error().message() + "\n";
        text += "==== END " + of;
      }
      MK_TRY(write(ns + "/" + name + "/logs.txt", text));
    }
    return ok();
  }

 private:
  Result<void> write(const std::string& name, const std::string& text) {
    if (folder_.empty()) {
      call_.io.out << text << std::flush;
      return ok();
    }
    const std::string path = folder_ + "/" + name;
    // Logs of pods may hold secrets.
    MK_TRY(make_dirs(path.substr(0, path.rfind('/')), 0700));
    return write_file(path, text, 0600);
  }

  Invocation& call_;
  Session& session_;
  std::string folder_;
};

}  // namespace

Result<int> run_cluster_info_dump(Invocation& call) {
  std::string folder;
  std::vector<std::string> namespaces;
  bool everywhere = false;
  call.flags.text("output-directory", 0, folder)
      .list("namespaces", 0, namespaces)
      .boolean("all-namespaces", 'A', everywhere);
  MK_TRY(call.parse());
  MK_ASSIGN(Session * session, call.connect());
  Dump dump(call, *session, folder);
  MK_TRY(dump.objects("/api/v1/nodes", "nodes"));
  if (everywhere) {
    MK_ASSIGN(const Json all, session->get("/api/v1/namespaces"));
    namespaces.clear();
    for (const auto& item : api::list(all, "items")) namespaces.emplace_back(api::str(item, "metadata.name"));
  } else if (namespaces.empty()) {
    namespaces = {"kube-system", session->ns()};
  }
  for (const auto& ns : namespaces) MK_TRY(dump.space(ns));
  if (!folder.empty() && folder != "-") call.io.out << "Cluster info dumped to " << folder << "\n";
  return 0;
}

}  // namespace mk::kubectl

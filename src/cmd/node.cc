#include <fmt/core.h>

#include <algorithm>
#include <cstdio>

#include "admin.h"
#include "members.h"
#include "mk/apiserver/node_names.h"
#include "mk/base/ip.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/cmd/verbs.h"
#include "mk/kubectl/kubectl.h"
#include "node_contents.h"
#include "progress.h"
#include "rotate_tokens.h"
#include "usage.h"

// `mk node remove`: takes any machine out of the cluster. Each step reads what is left to do from the
// cluster, so the same command continues after an interruption. The claim of the machine's name goes last.
namespace mk::cmd {
namespace {

constexpr const char* kSystemSecrets = "/api/v1/namespaces/kube-system/secrets";

struct RemovalFlags {
  bool is_lost = false, accepts_data_loss = false, deletes_empty_dirs = false;
};

// What the cluster still has of a machine.
struct LeavingMachine {
  std::string node = {};  // "": it has neither a Node nor the claim of a name
  std::optional<apiserver::ServerInfo> member = {};

  std::uint64_t id() const { return member ? member->id : 0; }
};

Result<bool> exists_at(const KubeconfigChoice& kubeconfig, std::string path) {
  const auto found = ask_server(kubeconfig, Question{"GET", std::move(path)});
  if (!found.ok() && !found.error().is(Reason::kNotFound)) return found.error();
  return found.ok();
}

// A machine is named by its node, or by the ID or the address that `mk members` shows.
Result<LeavingMachine> find_machine(const KubeconfigChoice& kubeconfig, const ServerList& servers,
                                    const std::string& word) {
  MK_ASSIGN(const auto secrets,
            list_objects(kubeconfig, fmt::format("{}?fieldSelector=type%3D{}", kSystemSecrets,
                                                 url_encode(apiserver::kNodeClaimType))));
  std::vector<apiserver::StoredNodeClaim> claims;
  std::ranges::transform(secrets, std::back_inserter(claims), apiserver::read_node_claim);
  MK_ASSIGN(const bool has_node, exists_at(kubeconfig, "/api/v1/nodes/" + url_encode(word)));
  LeavingMachine out;
  std::uint64_t id = 0;
  if (const auto claim = std::ranges::find(claims, word, &apiserver::StoredNodeClaim::name);
      claim != claims.end()) {
    out.node = word;
    id = claim->server;
  } else if (has_node) {
    out.node = word;
  } else {
    id = static_cast<std::uint64_t>(parse_int(word).value_or(0));
    for (const apiserver::ServerInfo& each : servers) {
      if (word != each.peer_address && word != host_of(each.peer_address)) continue;
      if (id != 0) return Error(Reason::kConflict, "several servers have that address; name one by its ID");
      id = each.id;
    }
    const auto of_server = std::ranges::find(claims, id, &apiserver::StoredNodeClaim::server);
    if (id != 0 && of_server != claims.end()) out.node = of_server->name;
  }
  if (const auto member = std::ranges::find(servers, id, &apiserver::ServerInfo::id); member != servers.end())
    out.member = *member;
  return out;
}

class MachineRemoval {
 public:
  MachineRemoval(KubeconfigChoice kubeconfig, LeavingMachine machine, RemovalFlags flags)
      : kubeconfig_(std::move(kubeconfig)), machine_(std::move(machine)), flags_(flags) {}

  Result<void> run();

 private:
  Result<NodeContents> read_contents() const;
  bool node_answers() const;
  Result<void> keep_images() const;
  Result<void> empty_node();
  Result<void> check_sole_copies(const NodeContents& contents, bool answers);
  Result<void> drain() const;
  void report() const;

  const KubeconfigChoice kubeconfig_;
  const LeavingMachine machine_;
  const RemovalFlags flags_;
  std::vector<SoleCopy> abandoned_;
};

Result<void> MachineRemoval::run() {
  MK_TRY(check_departure(kubeconfig_, machine_.id()));
  MK_TRY(keep_images());
  MK_TRY(empty_node());
  if (machine_.member) {
    MK_TRY(keep_images());  // An image may have been pushed during the drain.
    MK_TRY(end_membership(kubeconfig_, machine_.id()));
  }
  if (!machine_.node.empty()) {
    print_step(fmt::format("deleting the node {}, and revoking its certificates", machine_.node));
    MK_TRY(ask_server(kubeconfig_, Question{"DELETE", "/mk/v1/nodes/" + url_encode(machine_.node)}));
  }
  report();
  return ok();
}

Result<NodeContents> MachineRemoval::read_contents() const {
  api::places::Site::Lists lists;
  for (const api::Gvr& each : api::places::Site::sources()) {
    MK_ASSIGN(lists[each.resource],
              list_objects(kubeconfig_, fmt::format("/{}/{}/{}", each.group.empty() ? "api" : "apis",
                                                    each.api_version(), each.resource)));
  }
  NodeContents out{machine_.node, lists["nodes"], lists["persistentvolumes"], lists["pods"]};
  std::erase_if(out.pods, [this](api::corev1::Pod pod) { return pod.spec().node_name() != machine_.node; });
  out.site = api::places::Site(std::move(lists));
  return out;
}

// A Node stays Ready for almost a minute after its machine has died.
bool MachineRemoval::node_answers() const {
  const std::string path = fmt::format("/api/v1/nodes/{}/proxy/pods", url_encode(machine_.node));
  return ask_server(kubeconfig_, Question{"GET", path, "", 10}).ok();
}

Result<void> MachineRemoval::keep_images() const {
  if (!machine_.member || machine_.member->witness) return ok();
  // A machine in the wrong hands must not be able to delay its removal.
  if (flags_.is_lost && (!machine_.member->reachable || flags_.accepts_data_loss)) return ok();
  MK_ASSIGN(const ServerList servers, list_servers(kubeconfig_));
  auto kept = hand_over_images(kubeconfig_, servers, machine_.id());
  if (kept.ok() || !flags_.accepts_data_loss) return kept;
  fmt::print(stderr, "warning: {}\n", terminal_text(kept.error().message()));
  return ok();
}

Result<void> MachineRemoval::empty_node() {
  if (machine_.node.empty()) return ok();
  MK_ASSIGN(const NodeContents contents, read_contents());
  const bool has_node = std::ranges::count(contents.nodes, machine_.node, &api::Object::name) > 0;
  if (!has_node && !machine_.member) return ok();  // The machine has left, and only its access remains.
  const bool is_empty = !contents.has_pods_to_evict() && sole_copies(contents).empty();
  const bool answers = !is_empty && (has_node ? node_answers() : machine_.member->reachable);
  if (!is_empty && !answers && !flags_.is_lost && !flags_.accepts_data_loss)
    return Error(
        Reason::kConflict,
        fmt::format("the node {0} does not answer, and has pods or volumes. Start mk on it, and repeat "
                    "this command. If the machine is gone for good, run `mk node remove {0} --lost`",
                    machine_.node));
  MK_TRY(check_sole_copies(contents, answers));
  if (!has_node || flags_.is_lost) return ok();
  const std::string path = "/api/v1/nodes/" + url_encode(machine_.node);
  MK_TRY(ask_server(kubeconfig_, Question{"PATCH", path, R"({"spec": {"unschedulable": true}})"}));
  // Until the cordon, the node could get new pods and volumes. During the drain, a replica could fall behind.
  MK_ASSIGN(const NodeContents cordoned, read_contents());
  MK_TRY(check_sole_copies(cordoned, answers));
  if (answers) MK_TRY(drain());
  MK_ASSIGN(const NodeContents after, read_contents());
  return check_sole_copies(after, answers);
}

Result<void> MachineRemoval::check_sole_copies(const NodeContents& contents, bool answers) {
  std::vector<SoleCopy> copies = sole_copies(contents);
  if (flags_.deletes_empty_dirs)
    std::erase_if(copies, [](const SoleCopy& each) { return each.is_empty_dir; });
  const bool is_gone = flags_.is_lost && !answers;
  if (copies.empty() || is_gone || flags_.accepts_data_loss) {
    std::erase_if(copies, [](const SoleCopy& each) { return each.is_empty_dir; });
    abandoned_ = std::move(copies);
    return ok();
  }
  std::string text = fmt::format("the node {} {}has what exists nowhere else:\n", machine_.node,
                                 flags_.is_lost ? "still answers, and " : "");
  for (const SoleCopy& each : copies) text += fmt::format("  {}: {}\n", each.what, each.rescue);
  return Error(Reason::kConflict,
               terminal_text(text) + "Then repeat this command. To give these up, add --accept-data-loss");
}

Result<void> MachineRemoval::drain() const {
  print_step(fmt::format("moving the pods of {} to other nodes", machine_.node));
  // check_sole_copies() has refused the emptyDir volumes that are on a disk, unless the owner gives them up.
  std::vector<std::string> words{"drain", machine_.node, "--ignore-daemonsets", "--delete-emptydir-data",
                                 "--timeout=10m"};
  if (flags_.accepts_data_loss) words.emplace_back("--force");
  for (const auto& [flag, value] :
       {std::pair("--kubeconfig=", kubeconfig_.file), std::pair("--context=", kubeconfig_.context),
        std::pair("--server=", kubeconfig_.server)})
    if (!value.empty()) words.push_back(flag + value);
  if (mk::kubectl::run_kubectl(std::move(words)) == 0) return ok();
  return Error(
      Reason::kConflict,
      fmt::format("the node {0} still has pods, and stays cordoned. Repeat this command, or keep the "
                  "node with `mk kubectl uncordon {0}`",
                  machine_.node));
}

void MachineRemoval::report() const {
  print_step("removed " + (machine_.node.empty() ? machine_.member->peer_address : machine_.node));
  for (const SoleCopy& each : abandoned_)
    print_step(fmt::format("The cluster has lost {}{}{}.", each.what, each.recovery.empty() ? "" : "; try ",
                           each.recovery));
  if (!flags_.is_lost)
    print_step("The machine still has its data and its keys: run `mk-uninstall.sh --purge` on it.");
  else if (machine_.member && !machine_.member->witness)
    print_step(
        "The disk of a server has the cluster's keys: follow \"A lost or stolen machine\" in the manual.");
}

// Returns the choice of a server that stays.
Result<KubeconfigChoice> remove_machine(const KubeconfigChoice& given, const std::string& word,
                                        RemovalFlags flags) {
  MK_ASSIGN(const ServerList servers, check_departure(given, 0));
  MK_ASSIGN(const LeavingMachine machine, find_machine(given, servers, word));
  if (machine.member || !machine.node.empty()) {
    KubeconfigChoice staying = machine.member ? through_other_server(given, servers, machine.id()) : given;
    MK_TRY(MachineRemoval(staying, machine, flags).run());
    return staying;
  }
  MK_ASSIGN(const bool was_removed,
            exists_at(given, fmt::format("{}/{}", kSystemSecrets,
                                         url_encode(apiserver::node_removal_key(word).name))));
  if (!was_removed)
    return Error(
        Reason::kNotFound,
        fmt::format("the cluster has no machine {}; `mk kubectl get nodes` and `mk members` list them{}",
                    word, flags.is_lost ? ". If it has been removed, finish with `mk token rotate`" : ""));
  print_step(word + " has been removed already");
  return given;
}

}  // namespace

int nodes(std::vector<std::string> arguments) {
  AdminFlags flags;
  RemovalFlags removal;
  flags.flags()
      .boolean("lost", removal.is_lost,
               "the machine is broken or stolen: do not wait for its pods, and rotate the join tokens")
      .boolean("delete-emptydir-data", removal.deletes_empty_dirs,
               "go on although pods lose the files in their emptyDir volumes")
      .boolean(
          "accept-data-loss", removal.accepts_data_loss,
          "go on although the machine has the only copy of a volume, a hostPath, a pod or a pushed image");
  const Invocation call = read_invocation("node", flags, std::move(arguments));
  if (call.exit_code) return *call.exit_code;
  if (call.operands[0].empty()) return refuse_usage("node", "NAME is empty");
  const auto staying = remove_machine(flags.kubeconfig(), call.operands[0], removal);
  if (!staying.ok()) return fail("node", staying.error());
  // A server that is still a member would learn the new tokens, so they come last.
  return removal.is_lost ? rotate_tokens(*staying, true, true, "") : 0;
}

}  // namespace mk::cmd

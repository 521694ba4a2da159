#include <fmt/core.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <set>

#include "admin.h"
#include "backup_job.h"
#include "json_output.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/cmd/verbs.h"
#include "mk/doctor/verdicts.h"
#include "usage.h"
#include "volume_mirrors.h"
#include "volume_operations.h"
#include "volume_trash.h"

namespace mk::cmd {
namespace {

// A kubelet measures the volumes that its pods have mounted. A node that does not answer is asked only once.
std::optional<std::int64_t> used_bytes(const KubeconfigChoice& kubeconfig, const std::string& node,
                                       const std::string& claim, std::set<std::string>& silent) {
  if (claim.empty() || silent.contains(node)) return std::nullopt;
  const auto usage =
      ask_server(kubeconfig, Question{"GET", "/api/v1/nodes/" + node + "/proxy/claimUsage/" + claim, "", 10});
  if (usage.ok()) return api::num(*usage, "usedBytes");
  if (!usage.error().is(Reason::kNotFound)) silent.insert(node);
  return std::nullopt;
}

std::string backup_text(const api::Json& item) {
  const std::string_view verdict = api::str(item, "backup");
  if (verdict == "NotSaved") return "not saved: " + terminal_text(api::str(item, "notSavedReason"));
  return std::string(verdict == "Saved" ? "saved" : api::volume::kOptedOut);
}

int list_volumes(const KubeconfigChoice& kubeconfig, bool is_json) {
  const auto listed = ask_server(kubeconfig, Question{"GET", "/api/v1/persistentvolumes"});
  if (!listed.ok()) return fail("volume", listed.error());
  std::set<std::string> silent;
  api::JsonArray items;
  static constexpr char kRow[] = "{:<32} {:<16} {:<11} {:>8}  {:<20}  {:<40}  {}\n{}";
  if (!is_json) fmt::print(kRow, "CLAIM", "NODE", "STATE", "USED", "LAST BACKUP", "VOLUME", "BACKUP", "");
  for (const api::Json& each : api::list(*listed, "items")) {
    const api::Object volume(each);
    api::Json item = doctor::describe_volume(volume);
    const std::string node(api::str(item, "node")), claim(api::str(item, "claim")),
        state(api::str(item, "state")), backup(api::str(item, "lastBackup"));
    if (node.empty() && state != "Bound") continue;
    const auto used = node.empty() ? std::nullopt : used_bytes(kubeconfig, node, claim, silent);
    item.as_object()["usedBytes"] = used ? api::Json(*used) : api::Json();
    const std::string copies = describe_copies(volume, item.as_object());
    if (!is_json)
      fmt::print(kRow, terminal_text(claim), node.empty() ? "-" : node, state, used ? size_text(*used) : "-",
                 backup.empty() ? "none" : terminal_text(backup), volume.name(), backup_text(item), copies);
    items.push_back(std::move(item));
  }
  if (is_json) print_json_items(std::move(items));
  return 0;
}

int adopt_directory(const KubeconfigChoice& kubeconfig, const std::vector<std::string>& operands) {
  const api::Key claim = claim_key(operands[0]);
  const auto adopted = run_backup_job(kubeconfig, "adopt",
                                      {{"namespace", claim.ns},
                                       {"claim", claim.name},
                                       {"node", operands[1]},
                                       {"path", api::text(operands[2])}});
  if (!adopted.ok()) return fail("volume", adopted.error());
  fmt::print("claim {} now has the directory {} on node {}\n", claim.str(),
             terminal_text(api::str(*adopted, "path")), operands[1]);
  return 0;
}

struct OperationFlags {
  mk::volumes::OperationSpec spec;
  bool is_dry_run = false;

  void declare(FlagSet& flags) {
    flags.text("namespace", spec.ns, "undelete the claims of this namespace");
    flags.text("id", spec.trash_entry, "undelete this entry of `mk volume list --deleted`");
    flags.boolean("in-place", spec.in_place, "stop the pods of a claim that exists, and replace its data");
    flags.text("as", spec.to_claim, "undelete the claim under this name");
    flags.text("to-namespace", spec.to_ns, "undelete the claims into this namespace");
    flags.boolean("dry-run", is_dry_run, kDryRunHelp);
    flags.boolean("skip-checks", spec.skips_checks, kSkipChecksHelp);
  }

  int run(const KubeconfigChoice& kubeconfig, const Invocation& call, bool mirrors) {
    using enum mk::volumes::OperationType;
    spec.type = call.subcommand == "undelete" ? kUndelete : mirrors ? kConvert : kMove;
    if (!call.operands.empty()) {
      const api::Key claim = claim_key(call.operands[0]);
      if (spec.ns.empty() || call.operands[0].find('/') != std::string::npos) spec.ns = claim.ns;
      spec.claim = claim.name;
      if (claim.name.empty()) return refuse_usage("volume", "the claim has no name");
    }
    if (spec.is_move()) spec.node = call.operands[1];
    if (const auto valid = spec.check(); !valid.ok()) return refuse_usage("volume", valid.error().message());
    return run_volume_operation(kubeconfig, spec, is_dry_run, call.is_json);
  }
};

}  // namespace

int volumes(std::vector<std::string> arguments) {
  AdminFlags flags;
  OperationFlags operation;
  operation.declare(flags.flags());
  std::string keep;
  flags.flags().text("keep", keep, "repair a difference from the replica on this node");
  const bool mirrors = std::erase(arguments, "--mirrored") > 0,
             is_accepted = std::erase(arguments, "--accept-data-loss") > 0;
  const bool is_deleted = std::erase(arguments, "--deleted") > 0;
  const Invocation call = read_invocation("volume", flags, std::move(arguments));
  if (call.exit_code) return *call.exit_code;
  if (mirrors && call.subcommand != "move") return refuse_usage("volume", "only move takes --mirrored");
  if (is_accepted && call.subcommand != "recover")
    return refuse_usage("volume", "only recover takes --accept-data-loss");
  if (!keep.empty() && call.subcommand != "verify") return refuse_usage("volume", "only verify takes --keep");
  if (is_deleted && call.subcommand != "list") return refuse_usage("volume", "only list takes --deleted");
  if (call.subcommand == "move" || call.subcommand == "undelete")
    return operation.run(flags.kubeconfig(), call, mirrors);
  if (operation.is_dry_run || operation.spec != mk::volumes::OperationSpec())
    return refuse_usage("volume", "only move and undelete take that flag");
  if (is_deleted) return list_deleted_volumes(flags.kubeconfig(), call.is_json);
  if (call.subcommand == "purge") return purge_deleted_volumes(flags.kubeconfig(), call.operands[0]);
  if (call.subcommand == "adopt") return adopt_directory(flags.kubeconfig(), call.operands);
  if (call.subcommand == "list") return list_volumes(flags.kubeconfig(), call.is_json);
  const api::Key claim = claim_key(call.operands[0]);
  const auto done = call.subcommand == "verify"
                        ? verify_volume(flags.kubeconfig(), claim, keep)
                        : recover_volume(flags.kubeconfig(), claim, call.operands[1], is_accepted);
  std::fflush(stdout);
  return done.ok() ? 0 : fail("volume", done.error());
}

}  // namespace mk::cmd

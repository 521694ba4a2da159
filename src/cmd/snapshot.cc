#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "admin.h"
#include "json_output.h"
#include "mk/base/sys.h"
#include "mk/cmd/verbs.h"
#include "mk/snapshots/snapshots.h"
#include "progress.h"
#include "service_settings.h"
#include "usage.h"

// `mk snapshot`: saving asks the server that runs here; everything else works without one.
namespace mk::cmd {
namespace {

constexpr int kSaveSeconds = 6 * 3600;

void print(const std::vector<snapshots::Snapshot>& snapshots) {
  std::printf("%-48s %10s  %-20s %s\n", "NAME", "SIZE", "CREATED", "LOCATION");
  for (const auto& snapshot : snapshots) {
    const std::string& created = snapshot.problem.empty() ? snapshot.created : "damaged";
    std::printf("%-48s %10llu  %-20s %s\n", snapshot.name.c_str(),
                static_cast<unsigned long long>(snapshot.size), created.c_str(), snapshot.location.c_str());
  }
}

int save(const KubeconfigChoice& kubeconfig, const instance::Options& options, const std::string& kind,
         bool is_json) {
  const Question question{"POST", "/mk/v1/snapshots", snapshots::save_request(options, kind), kSaveSeconds};
  const auto saved =
      with_progress("the server saves a snapshot", [&] { return ask_server(kubeconfig, question); });
  if (!saved.ok()) return fail("snapshot", saved.error());
  if (is_json)
    print_json(*saved);
  else
    std::printf("saved %s (%lld bytes) at %s\n", std::string(api::str(*saved, "name")).c_str(),
                static_cast<long long>(api::num(*saved, "size")),
                std::string(api::str(*saved, "location")).c_str());
  return 0;
}

void print_snapshots_json(const std::vector<snapshots::Snapshot>& snapshots) {
  api::JsonArray items;
  for (const auto& each : snapshots)
    items.push_back(api::JsonObject{{"name", api::text(each.name)},
                                    {"size", each.size},
                                    {"created", api::text(each.created)},
                                    {"location", api::text(each.location)},
                                    {"problem", api::text(each.problem)}});
  print_json_items(std::move(items));
}

// Returns the options with the settings of --s3-config-secret, which the running server provides.
Result<instance::Options> with_s3_secret(const AdminFlags& flags) {
  instance::Options options = flags.options();
  if (!options.s3.uses_secret()) return options;
  const auto get = [&flags](const std::string& path) -> Result<api::Json> {
    auto found = ask_server(flags.kubeconfig(), Question{"GET", "/api/v1/namespaces/kube-system/" + path});
    if (found.ok()) return found;
    return std::move(found).error().wrap(
        "cannot read --s3-config-secret; give --s3-bucket and the other S3 settings directly");
  };
  MK_ASSIGN(const api::Json secret, get("secrets/" + options.s3.config_secret));
  MK_ASSIGN(const std::string ca_name, snapshots::apply_s3_secret(secret, options.s3));
  if (ca_name.empty()) return options;
  MK_ASSIGN(const api::Json authorities, get("configmaps/" + ca_name));
  snapshots::add_s3_authorities(authorities, options.s3);
  return options;
}

// A failing bucket must not hide the snapshots that this machine can still restore.
int list_local_and_fail(instance::Options options, bool is_json, const Error& error) {
  options.s3.on = false;
  if (const auto local = snapshots::list_snapshots(options); local.ok() && !is_json) print(*local);
  std::fflush(stdout);
  return fail("snapshot", error);
}

int list(const AdminFlags& flags, bool is_json) {
  const auto options = with_s3_secret(flags);
  if (!options.ok()) return list_local_and_fail(flags.options(), is_json, options.error());
  const auto found = with_progress("listing", [&] { return snapshots::list_snapshots(*options); });
  if (!found.ok()) return list_local_and_fail(*options, is_json, found.error());
  if (is_json)
    print_snapshots_json(*found);
  else
    print(*found);
  return 0;
}

int restore(instance::Options options, const std::string& what) {
  options.cluster_reset = true;
  options.cluster_reset_restore_path = what;
  const Progress progress("restoring");
  return snapshots::reset_cluster(std::move(options));
}

int remove(const AdminFlags& flags, const std::vector<std::string>& names) {
  const auto options = with_s3_secret(flags);
  if (!options.ok()) return fail("snapshot", options.error());
  for (const std::string& name : names) {
    if (auto removed = snapshots::delete_snapshot(*options, name); !removed.ok())
      return fail("snapshot", removed.error());
    std::printf("deleted %s\n", name.c_str());
  }
  return 0;
}

int prune(const AdminFlags& flags, const std::string& kind, bool is_json) {
  const auto options = with_s3_secret(flags);
  if (!options.ok()) return fail("snapshot", options.error());
  const auto gone = with_progress("pruning", [&] { return snapshots::prune_snapshots(*options, kind); });
  if (!gone.ok()) return fail("snapshot", gone.error());
  if (is_json)
    print_snapshots_json(*gone);
  else
    for (const auto& snapshot : *gone) std::printf("deleted %s\n", snapshot.location.c_str());
  return 0;
}

}  // namespace

int snapshot(std::vector<std::string> arguments) {
  AdminFlags flags;
  std::string kind = "on-demand";
  flags.flags().text("name", kind, "kind of the snapshot, the first part of its name");
  const Invocation call = read_invocation("snapshot", flags, std::move(arguments), with_service_settings);
  if (call.exit_code) return *call.exit_code;
  const instance::Options& options = flags.options();
  if (call.subcommand == "save") return save(flags.kubeconfig(), options, kind, call.is_json);
  if (const std::string own = options.paths().server(); sys::access(own, X_OK) != 0 && errno == EACCES)
    return fail("snapshot", Error(Reason::kForbidden, "only root may read " + own + "; use sudo"));
  if (call.subcommand == "restore") return restore(options, call.operands[0]);
  if (call.subcommand == "delete") return remove(flags, call.operands);
  if (call.subcommand == "prune") return prune(flags, kind, call.is_json);
  return list(flags, call.is_json);
}

}  // namespace mk::cmd

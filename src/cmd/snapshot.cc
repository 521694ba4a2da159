#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "admin.h"
#include "json_output.h"
#include "mk/cmd/verbs.h"
#include "mk/snapshots/snapshots.h"
#include "service_settings.h"
#include "usage.h"

// `mk snapshot`: saving asks the server that runs here; everything else works without one.
namespace mk::cmd {
namespace {

const Usage kUsage{
    "snapshot",
    "usage: mk snapshot save [--name KIND]      saves a snapshot; the server must be running\n"
    "       mk snapshot list [-o json]          lists this server's snapshots, and with --s3 those in the "
    "bucket\n"
    "       mk snapshot restore NAME|FILE       makes this machine the cluster's only server; mk must be "
    "stopped\n"
    "       mk snapshot delete NAME...          deletes snapshots\n"
    "       mk snapshot prune [--name KIND]     deletes all but the newest --snapshot-retention of this "
    "node\n\n"
    "A restore on a new machine needs the server token from the time of the snapshot, in --token-file or\n"
    "MK_TOKEN. It is in the file server/token of a server's data directory; an agent token does not work.\n"
    "The S3 flags of `mk server` apply here too.\n",
    {"name", "data-dir", "snapshot-dir", "snapshot-retention", "s3", "token-file", "kubeconfig", "config"}};

constexpr int kSaveSeconds = 6 * 3600;

void print(const std::vector<snapshots::Snapshot>& snapshots) {
  std::printf("%-48s %10s  %-20s %s\n", "NAME", "SIZE", "CREATED", "LOCATION");
  for (const auto& snapshot : snapshots) {
    const std::string& created = snapshot.problem.empty() ? snapshot.created : "damaged";
    std::printf("%-48s %10llu  %-20s %s\n", snapshot.name.c_str(),
                static_cast<unsigned long long>(snapshot.size), created.c_str(), snapshot.location.c_str());
  }
}

int save(const std::string& kubeconfig, const instance::Options& options, const std::string& kind) {
  Question question{"POST", "/mk/v1/snapshots", snapshots::save_request(options, kind), kSaveSeconds};
  const auto saved = ask_server(kubeconfig, std::move(question));
  if (!saved.ok()) return fail("snapshot", saved.error());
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
  const auto found = snapshots::list_snapshots(*options);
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
  return snapshots::reset_cluster(std::move(options));
}

int remove(const AdminFlags& flags, const std::vector<std::string>& words) {
  const auto options = with_s3_secret(flags);
  if (!options.ok()) return fail("snapshot", options.error());
  for (std::size_t i = 1; i < words.size(); ++i) {
    if (auto removed = snapshots::delete_snapshot(*options, words[i]); !removed.ok())
      return fail("snapshot", removed.error());
    std::printf("deleted %s\n", words[i].c_str());
  }
  return 0;
}

int prune(const AdminFlags& flags, const std::string& kind) {
  const auto options = with_s3_secret(flags);
  if (!options.ok()) return fail("snapshot", options.error());
  const auto gone = snapshots::prune_snapshots(*options, kind);
  if (!gone.ok()) return fail("snapshot", gone.error());
  for (const auto& snapshot : *gone) std::printf("deleted %s\n", snapshot.location.c_str());
  return 0;
}

}  // namespace

int snapshot(std::vector<std::string> arguments) {
  AdminFlags flags;
  std::string kind = "on-demand";
  flags.flags().text("name", kind, "kind of the snapshot, the first part of its name");
  const bool is_json = take_json_flag(arguments);
  const auto read = flags.read(with_service_settings(std::move(arguments)));
  const auto& words = flags.positional();
  const std::string verb = words.empty() ? "" : words[0];
  const instance::Options& options = flags.options();
  if (read.ok() && !flags.wants_help()) {
    if (verb == "save" && words.size() == 1) return save(flags.kubeconfig(), options, kind);
    if (const std::string own = options.paths().server(); ::access(own.c_str(), X_OK) != 0 && errno == EACCES)
      return fail("snapshot", Error(Reason::kForbidden, "only root may read " + own + "; use sudo"));
    if ((verb == "list" || verb == "ls") && words.size() == 1) return list(flags, is_json);
    if (verb == "restore" && words.size() == 2) return restore(options, words[1]);
    if (verb == "delete" && words.size() > 1) return remove(flags, words);
    if (verb == "prune" && words.size() == 1) return prune(flags, kind);
  }
  return show_usage(kUsage, flags, read);
}

}  // namespace mk::cmd

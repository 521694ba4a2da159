#include "plan.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>

#include "etcd.h"
#include "mk/api/resource.h"
#include "mk/base/argument.h"
#include "mk/base/disk_space.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/compat/k3s_inputs.h"
#include "mk/instance/network_settings.h"
#include "node_review.h"
#include "old_pods.h"
#include "requests.h"
#include "settings.h"

namespace mk::migration {
namespace {

constexpr const char* kEtcdFile = "/server/db/etcd/member/snap/db";

void print_list(const char* title, const std::vector<std::string>& lines) {
  if (lines.empty()) return;
  std::printf("%s\n", title);
  for (const auto& line : lines) std::printf("  %s\n", line.c_str());
}

// "1 pod of k3s still runs", "2 pods of k3s still run".
std::string counted(std::size_t count, const char* one, const char* many) {
  return std::to_string(count) + " " + (count == 1 ? one : many);
}

std::string in_mebibytes(std::uint64_t bytes) {
  return std::to_string((bytes + (1 << 20) - 1) >> 20) + " MiB";
}

// k3s' own file, or the one that its API server was told.
Result<AtRest> read_encryption(const Migration& to_do) {
  std::string path = to_do.from.data_dir + "/server/cred/encryption-config.json";
  for (const auto& text : to_do.options.kube_apiserver_arg)
    if (const Argument argument(text); argument.name == "encryption-provider-config")
      path = to_do.from.root + std::string(argument.value);
  const auto configuration = read_file(path);
  if (!configuration.ok() && configuration.error().is(Reason::kNotFound)) return AtRest();
  if (!configuration.ok()) return configuration.error();
  auto known = AtRest::parse(*configuration);
  if (!known.ok()) return std::move(known).error().wrap(path);
  return known;
}

Result<void> read_datastore(MigrationPlan& plan) {
  const Migration& to_do = plan.to_do;
  const std::string& data = to_do.options.data_dir;
  const bool there = file_exists(data);
  MK_ASSIGN(const AtRest at_rest, read_encryption(to_do));
  auto store = to_do.snapshot.empty()
                   ? open_k3s_store(to_do.from.data_dir + "/server", data + kMigrationScratch)
                   : open_etcd(to_do.snapshot);
  const ClusterOptions options{to_do.from.root, to_do.options.node_name, to_do.acme_file, to_do.keep_traefik};
  Result<Cluster> cluster =
      store.ok() ? read_cluster(**store, at_rest, options) : Result<Cluster>(store.error());
  if (store.ok()) {
    plan.store_kind = (*store)->kind();
    plan.servers = (*store)->servers();
    store->reset();
  }
  MK_TRY(remove_tree(data + kMigrationScratch));
  if (!there) (void)sys::rmdir(data);
  MK_ASSIGN(plan.cluster, std::move(cluster));
  return ok();
}

// Asks the migrated server with a client certificate that k3s has left on this machine.
Result<api::Json> ask_first_server(const Migration& to_do, const std::string& path) {
  const std::string directory = to_do.from.data_dir + (to_do.from.agent ? "/agent/" : "/server/tls/");
  const std::string client = directory + (to_do.from.agent ? "client-kubelet" : "client-admin");
  net::ClientOptions server;
  server.base_url = to_do.options.join;
  MK_ASSIGN(server.ca_pem, read_file(directory + "server-ca.crt"));
  MK_ASSIGN(server.client_certificate.certificate_pem, read_file(client + ".crt"));
  MK_ASSIGN(server.client_certificate.key_pem, read_file(client + ".key"));
  return get_from_api(server, path);
}

bool is_heartbeat_key(const std::string& key) {
  return is_internal_key(key) || key.starts_with("/registry/leases/") ||
         key.starts_with("/registry/events/") || key.ends_with("/default/kubernetes");
}

// An etcd member that stopped before the others lacks their last writes. The first server cannot know that,
// so it records its revision, and each further server compares its own database with it.
Result<void> compare_etcd_members(MigrationPlan& plan) {
  const Migration& to_do = plan.to_do;
  Remarks& remarks = plan.cluster.remarks;
  MK_ASSIGN(const auto changes,
            last_etcd_changes(to_do.snapshot.empty() ? to_do.from.data_dir + kEtcdFile : to_do.snapshot));
  store::Revision newest = 0;
  for (const auto& [key, revision] : changes) newest = std::max(newest, revision);
  remarks.notes.push_back("etcd is at revision " + std::to_string(newest) +
                          " here; the server with the highest revision must be migrated first");
  if (plan.founds()) {
    api::Json record =
        api::parse_yaml(
            "{apiVersion: v1, kind: ConfigMap, metadata: {name: mk-migration, namespace: kube-system}}")
            .value();
    api::set(record, "data.revision", api::text(std::to_string(newest)));
    plan.cluster.create({api::resources::kConfigMaps, std::move(record)});
    return ok();
  }
  const auto record = ask_first_server(to_do, "/api/v1/namespaces/kube-system/configmaps/mk-migration");
  if (!record.ok()) {
    remarks.notes.push_back("the first server's revision is unknown, so it was not compared: " +
                            record.error().message());
    return ok();
  }
  const auto migrated =
      static_cast<store::Revision>(parse_int(api::str(*record, "data.revision")).value_or(0));
  for (const auto& [key, revision] : changes)
    if (revision > migrated && !is_heartbeat_key(key))
      remarks.losses.push_back(key + ": it changed after revision " + std::to_string(migrated) +
                               ", at which the first server was migrated");
  return ok();
}

// The setting also places the volumes that are moved to this node, or restored on it.
void plan_local_path(MigrationPlan& plan) {
  Migration& to_do = plan.to_do;
  if (plan.cluster.local_path_config.is_null()) return;
  std::vector<std::string> paths;
  for (const std::string& node : {std::string("DEFAULT_PATH_FOR_NON_LISTED_NODES"), to_do.options.node_name})
    for (const auto& entry : api::list(plan.cluster.local_path_config, "nodePathMap"))
      if (api::str(entry, "node") == node) paths = api::strings(entry, "paths");
  std::string& path = to_do.options.default_local_storage_path;
  if (path.empty() && !paths.empty() && !(to_do.from.data_dir + "/storage").ends_with(paths.front())) {
    path = paths.front();
    add_setting(to_do.config, "default-local-storage-path", {path});
  }
  plan.cluster.remarks.notes.push_back(
      "ConfigMap kube-system/local-path-config: mk runs none of its scripts. New volumes of this node go "
      "to " +
      (path.empty() ? to_do.options.paths().local_volumes() : path));
}

// k3s chooses its default ranges by the family of the node's address, so its settings need not name them.
void plan_ipv6(MigrationPlan& plan) {
  instance::Options& options = plan.to_do.options;
  if (!plan.cluster.api_has_ipv6 || !instance::has_default_ranges(options)) return;
  instance::use_ipv6_ranges(options);
  add_setting(plan.to_do.config, "cluster-cidr", options.cluster_cidr);
  add_setting(plan.to_do.config, "service-cidr", options.service_cidr);
}

Result<void> plan_first_server(MigrationPlan& plan) {
  Migration& to_do = plan.to_do;
  to_do.options.token.clear();  // the cluster has its own
  to_do.options.agent_token.clear();
  MK_ASSIGN(plan.identity, read_identity(to_do.from.data_dir + "/server"));
  MK_TRY(read_datastore(plan));
  std::vector<std::string> names;
  for (const auto& name : plan.cluster.served_names)
    if (!instance::is_loopback(name) && name != "localhost" && !name.starts_with("kubernetes"))
      names.push_back(name);
  if (!names.empty()) add_setting(to_do.config, "tls-san+", names);
  plan_local_path(plan);
  plan_ipv6(plan);
  MK_TRY(instance::check_network(to_do.options));
  return plan.servers > 1 ? compare_etcd_members(plan) : ok();
}

Result<void> plan_joining(MigrationPlan& plan) {
  Migration& to_do = plan.to_do;
  MK_ASSIGN(const std::string token, joining_token(to_do));
  add_setting(to_do.config, "server", {to_do.options.join});
  add_setting(to_do.config, "token", {token});
  if (!to_do.options.node_name.empty()) {
    const auto pods = ask_first_server(to_do, pods_path(to_do.options.node_name));
    Remarks& remarks = plan.cluster.remarks;
    if (pods.ok())
      plan.cluster.pods = api::list(*pods, "items");
    else
      (find_old_pods(to_do.from, {}).empty() ? remarks.notes : remarks.losses)
          .push_back("the preStop hooks and grace periods of this node's pods are unknown, because " +
                     to_do.options.join + " does not list them: " + pods.error().message());
  }
  const auto names_class = [](const api::Json& pod) {
    return !api::str(pod, "spec.runtimeClassName").empty();
  };
  if (std::ranges::any_of(plan.cluster.pods, names_class)) {
    MK_ASSIGN(const api::Json classes, ask_first_server(to_do, "/apis/node.k8s.io/v1/runtimeclasses"));
    for (const auto& each : api::list(classes, "items"))
      plan.cluster.runtime_handlers[std::string(api::str(each, "metadata.name"))] = api::str(each, "handler");
  }
  for (const auto& pod : plan.cluster.pods) plan.cluster.expected.add_pod(pod);
  return !to_do.from.agent && file_exists(to_do.from.data_dir + kEtcdFile) ? compare_etcd_members(plan)
                                                                           : ok();
}

// The objects exist as a snapshot, a database and its journal. Unpacked images take up to three times their
// size, and 15 % of the disk must stay free, so that no pod is evicted.
void plan_disk_space(MigrationPlan& plan) {
  plan.bytes_needed = size_of_copies(plan.to_do) + (16 << 20);
  for (const auto& change : plan.cluster.changes)
    plan.bytes_needed += 4 * (change.key.size() + change.value.size());
  const DiskSpace disk = disk_space(existing_part(plan.to_do.options.data_dir)).value_or({});
  plan.bytes_free = static_cast<std::uint64_t>(disk.free);
  if (plan.images.empty()) return;
  plan.bytes_for_images =
      3 * size_of_directory(plan.to_do.from.data_dir + "/agent/containerd/io.containerd.content.v1.content");
  const auto reserve = std::max(std::uint64_t{1} << 30, static_cast<std::uint64_t>(disk.size) / 100 * 15);
  if (plan.bytes_free > plan.bytes_needed + plan.bytes_for_images + reserve) return;
  plan.images.clear();
  plan.cluster.remarks.losses.push_back(
      "the images that no registry has, because the disk has no room for k3s' images and a reserve of " +
      in_mebibytes(reserve) + "; the others are pulled again");
}

// The migration takes over the files in /etc/rancher/k3s, and copies the directories that mk honours.
void name_unread_files(MigrationPlan& plan) {
  const instance::Options& options = plan.to_do.options;
  std::vector<compat::K3sUse> files = compat::k3s_data_files(plan.to_do.from.data_dir);
  if (options.credential_provider_config.empty() && options.credential_provider_dir.empty())
    for (compat::K3sUse& each : compat::k3s_host_files(plan.to_do.from.root))
      if (!each.input->name.starts_with("/etc/rancher/k3s/")) files.push_back(std::move(each));
  for (const compat::K3sUse& each : files)
    if (each.input->outcome != compat::K3sInput::Outcome::kHonoured)
      plan.cluster.remarks.notes.push_back(each.message());
}

Result<void> plan_runtime(MigrationPlan& plan) {
  const K3s& k3s = plan.to_do.from;
  auto& notes = plan.cluster.remarks.notes;
  plan.images = k3s_images(k3s.data_dir);
  plan.pods = find_old_pods(k3s, plan.cluster.pods);
  const std::string own_cgroups = read_file("/proc/self/cgroup").value_or("");
  for (const auto& pod : plan.pods) {
    if (!container_in_cgroups(own_cgroups, pod.uid).empty())
      return Error(Reason::kConflict, "this command runs in a pod that it would stop; run it on the host");
    if (api::str(pod.object, "spec.restartPolicy") == "Never")
      notes.push_back("Pod " + full_name_of(pod.object) +
                      " has restartPolicy Never, and its work is interrupted");
  }
  return ok();
}

void print_datastore(const MigrationPlan& plan, const std::string& node) {
  const Cluster& cluster = plan.cluster;
  std::printf("%s migrates to mk as the server of the same cluster: %s from %s\n", node.c_str(),
              counted(cluster.converted, "object", "objects").c_str(), plan.store_kind.c_str());
  std::printf(
      "  %zu keys: %zu converted, %zu replaced by parts of mk, %zu internal, %zu lost (--list-keys names "
      "them)\n",
      cluster.converted + cluster.replaced + cluster.internal + cluster.lost, cluster.converted,
      cluster.replaced, cluster.internal, cluster.lost);
  std::puts("  kubeconfigs, service accounts' tokens and join tokens stay valid");
  std::vector<std::string> others;
  for (const auto& name : cluster.nodes)
    if (name != plan.to_do.options.node_name) others.push_back(name);
  if (plan.servers > 1)
    std::printf("  k3s must be stopped on all %d servers: otherwise two clusters would run\n", plan.servers);
  if (!others.empty())
    std::printf("  run `mk migrate --from k3s` on the other nodes next, one by one: %s\n",
                join(others, ", ").c_str());
}

}  // namespace

Result<MigrationPlan> plan_migration(Migration migration) {
  MigrationPlan plan;
  plan.to_do = std::move(migration);
  std::string& node = plan.to_do.options.node_name;
  if (const std::string known = k3s_node_name(plan.to_do.from.data_dir); !known.empty()) node = known;
  if (!node.empty()) add_setting(plan.to_do.config, "node-name", {node});
  MK_TRY(plan.founds() ? plan_first_server(plan) : plan_joining(plan));
  MK_TRY(plan_runtime(plan));
  name_unread_files(plan);
  review_node(plan);
  for (const auto& setting : plan.to_do.lost_settings)
    plan.cluster.remarks.losses.push_back("the setting " + setting);
  plan_disk_space(plan);
  std::vector<std::string> names;
  names.reserve(plan.to_do.variables.size());
  for (const auto& [name, value] : plan.to_do.variables) names.push_back(name);
  if (!names.empty())
    plan.cluster.remarks.notes.push_back(environment_file(plan.to_do.config_file) +
                                         " gets these variables unless it has them: " + join(names, ", "));
  return plan;
}

void print_plan(const MigrationPlan& plan) {
  const Migration& to_do = plan.to_do;
  const Cluster& cluster = plan.cluster;
  if (to_do.list_keys) std::fwrite(cluster.keys.data(), 1, cluster.keys.size(), stdout);
  const std::string node =
      to_do.options.node_name.empty() ? "this machine" : "node " + to_do.options.node_name;
  if (plan.founds())
    print_datastore(plan, node);
  else
    std::printf("%s migrates to mk %s of %s\n", node.c_str(),
                to_do.from.agent ? "as an agent" : "as a server", to_do.options.join.c_str());
  if (const std::string volumes = to_do.from.data_dir + "/storage"; file_exists(volumes))
    std::printf("  local volumes stay in %s: k3s-uninstall.sh would delete them\n",
                volumes.substr(volumes.starts_with(to_do.from.root) ? to_do.from.root.size() : 0).c_str());
  if (!plan.images.empty())
    std::printf("  %s from containerd\n",
                counted(plan.images.size(), "image is taken", "images are taken").c_str());
  if (const auto pods = std::max(plan.pods.size(), k3s_pods()); pods > 0)
    std::printf("  %s: they stop, and start again in mk with empty emptyDir volumes\n",
                counted(pods, "pod of k3s still runs here", "pods of k3s still run here").c_str());
  std::printf("  disk space: %s for objects and files, about %s for images; %s are free\n",
              in_mebibytes(plan.bytes_needed).c_str(), in_mebibytes(plan.bytes_for_images).c_str(),
              in_mebibytes(plan.bytes_free).c_str());
  if (!cluster.components.empty())
    print_list("left out, as mk does this itself",
               {join({cluster.components.begin(), cluster.components.end()}, ", ")});
  print_list("mk does not have", to_do.without);
  print_list("notes", cluster.remarks.notes);
  print_list("losses, which need --accept-losses", cluster.remarks.losses);
}

}  // namespace mk::migration

#include "mk/node/migrate.h"

#include <sys/statvfs.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>

#include "host/network_settings.h"
#include "migrate/cluster.h"
#include "migrate/etcd.h"
#include "migrate/identity.h"
#include "migrate/images.h"
#include "migrate/old_pods.h"
#include "migrate/services.h"
#include "migrate/settings.h"
#include "migrate/state.h"
#include "mk/api/json.h"
#include "mk/base/argument.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/kubelet/images.h"
#include "mk/node/runtime_options.h"
#include "process/process.h"
#include "reset.h"
#include "secrets/server_files.h"

namespace mk::node {
namespace {

constexpr const char *kRecord = "/from-k3s.json", *kScratch = "/from-k3s.tmp";

void print_list(const char* title, const std::vector<std::string>& lines) {
  if (lines.empty()) return;
  std::printf("%s\n", title);
  for (const auto& line : lines) std::printf("  %s\n", line.c_str());
}

// "1 pod of k3s still runs", "2 pods of k3s still run".
std::string counted(std::size_t count, const char* one, const char* many) {
  return std::to_string(count) + " " + (count == 1 ? one : many);
}

class Mover {
 public:
  Mover(Process& process, Migration migration) : process_(process), to_do_(std::move(migration)) {}

  rt::Task<Result<void>> run();

 private:
  // The first server brings the cluster; others join it, as workers do.
  bool founds() const { return !to_do_.from.agent && to_do_.options.join.empty(); }
  std::string k3s_dir() const { return to_do_.from.data_dir; }

  Result<void> check() const;
  Result<void> look();
  Result<AtRest> encryption() const;
  Result<void> read_state();
  void tell() const;
  void tell_what_is_new() const;
  Result<void> keep_settings();
  Result<void> keep_record(const char* state) const;
  rt::Task<Result<void>> found();
  rt::Task<> take_images();
  Result<void> start() const;

  Process& process_;
  Migration to_do_;
  Cluster cluster_;
  Identity identity_;
  std::vector<K3sImage> images_;
  std::string store_kind_;
  int servers_ = 1;
};

Result<void> Mover::check() const {
  if (const std::string k3s = running_k3s(); !k3s.empty())
    return Error(Reason::kConflict,
                 "k3s runs here: " + k3s + "; stop it first" +
                     (to_do_.from.service.empty() ? "" : ": systemctl stop " + to_do_.from.service));
  const std::string& data = to_do_.options.data_dir;
  const auto record = read_file(data + kRecord);
  const bool begun = record.ok() && record->find("\"begun\"") != std::string::npos;
  if (record.ok() && !begun)
    return Error(Reason::kConflict, "this machine was taken over from k3s before; --undo gives it back");
  if (!begun && (file_exists(data + "/server/cluster-id") || file_exists(data + "/agent/membership.json")))
    return Error(Reason::kConflict,
                 "mk is a node here already, with the data directory " + data +
                     ". If nothing in it is needed: stop mk, run `mk cleanup`, remove the directory");
  return ok();
}

// k3s' own file, or the one that its API server was told.
Result<AtRest> Mover::encryption() const {
  std::string path = k3s_dir() + "/server/cred/encryption-config.json";
  for (const auto& text : to_do_.options.kube_apiserver_arg)
    if (const Argument argument(text); argument.name == "encryption-provider-config")
      path = to_do_.from.root + std::string(argument.value);
  const auto configuration = read_file(path);
  if (!configuration.ok() && configuration.error().is(Reason::kNotFound)) return AtRest();
  if (!configuration.ok()) return configuration.error();
  auto known = AtRest::parse(*configuration);
  if (!known.ok()) return std::move(known).error().wrap(path);
  return known;
}

Result<void> Mover::read_state() {
  const std::string& data = to_do_.options.data_dir;
  const bool there = file_exists(data);
  MK_ASSIGN(const AtRest at_rest, encryption());
  auto store = to_do_.snapshot.empty() ? open_k3s_store(k3s_dir() + "/server", data + kScratch)
                                       : open_etcd(to_do_.snapshot);
  Result<Cluster> cluster = store.ok() ? read_cluster(**store, at_rest) : Result<Cluster>(store.error());
  if (store.ok()) {
    store_kind_ = (*store)->kind();
    servers_ = (*store)->servers();
    store->reset();
  }
  MK_TRY(remove_tree(data + kScratch));
  if (!there) (void)::rmdir(data.c_str());
  MK_ASSIGN(cluster_, std::move(cluster));
  return ok();
}

Result<void> Mover::look() {
  Options& options = to_do_.options;
  if (const std::string known = k3s_node_name(k3s_dir()); !known.empty()) options.node_name = known;
  if (!options.node_name.empty()) add_setting(to_do_.config, "node-name", {options.node_name});
  images_ = k3s_images(k3s_dir());
  if (!founds()) {
    MK_ASSIGN(const std::string token, joining_token(to_do_));
    add_setting(to_do_.config, "server", {options.join});
    add_setting(to_do_.config, "token", {token});
    return ok();
  }
  options.token.clear();  // the cluster has its own
  options.agent_token.clear();
  MK_ASSIGN(identity_, read_identity(k3s_dir() + "/server"));
  MK_TRY(read_state());
  std::vector<std::string> names;
  for (const auto& name : cluster_.served_names)
    if (!is_loopback(name) && name != "localhost" && !name.starts_with("kubernetes")) names.push_back(name);
  if (!names.empty()) add_setting(to_do_.config, "tls-san+", names);
  MK_TRY(check_network(options));
  return ok();
}

void Mover::tell_what_is_new() const {
  std::vector<std::string> own;
  if (!cluster_.components.empty())
    own.push_back(join({cluster_.components.begin(), cluster_.components.end()}, ", "));
  print_list("left out, as mk does this itself", own);
  std::vector<std::string> missing = cluster_.idle;
  for (const auto& [kind, count] : cluster_.unknown)
    missing.push_back(counted(static_cast<std::size_t>(count), "object", "objects") + " of the kind " + kind +
                      ", left behind");
  missing.insert(missing.end(), to_do_.without.begin(), to_do_.without.end());
  print_list("mk does not have", missing);
}

void Mover::tell() const {
  const Options& options = to_do_.options;
  const std::string node = options.node_name.empty() ? "this machine" : "node " + options.node_name;
  if (!founds()) {
    std::printf("%s goes on with mk %s of %s\n", node.c_str(),
                to_do_.from.agent ? "as a worker" : "as a server", options.join.c_str());
  } else {
    std::printf("%s goes on with mk as the server of the same cluster: %s from %s\n", node.c_str(),
                counted(cluster_.changes.size(), "object", "objects").c_str(), store_kind_.c_str());
    std::puts("  kubeconfigs, service accounts' tokens and join tokens stay good");
    std::vector<std::string> others;
    for (const auto& name : cluster_.nodes)
      if (name != options.node_name) others.push_back(name);
    if (servers_ > 1)
      std::printf("  k3s must be stopped on all %d servers: two clusters would go on otherwise\n", servers_);
    if (!others.empty())
      std::printf("  run `mk migrate --from k3s` on the other nodes next, one by one: %s\n",
                  join(others, ", ").c_str());
  }
  if (const std::string volumes = k3s_dir() + "/storage"; file_exists(volumes))
    std::printf("  local volumes stay in %s: k3s-uninstall.sh would delete them\n",
                volumes.substr(volumes.starts_with(to_do_.from.root) ? to_do_.from.root.size() : 0).c_str());
  if (!images_.empty())
    std::printf("  %s from containerd\n",
                counted(images_.size(), "image is taken", "images are taken").c_str());
  if (const auto pods = k3s_pods(); pods > 0)
    std::printf("  %s: they end, and start again in mk\n",
                counted(pods, "pod of k3s still runs here", "pods of k3s still run here").c_str());
  tell_what_is_new();
  std::fflush(stdout);
}

Result<void> Mover::keep_record(const char* state) const {
  api::JsonObject record;
  record["state"] = state;
  record["config"] = api::text(to_do_.config_file);
  record["service"] = api::text(to_do_.from.service);
  return write_file(to_do_.options.data_dir + kRecord, api::to_json(api::Json(std::move(record))) + "\n",
                    0600);
}

Result<void> Mover::keep_settings() {
  MK_TRY(make_dirs(to_do_.config_file.substr(0, to_do_.config_file.rfind('/'))));
  MK_TRY(write_file(to_do_.config_file, "# Written by `mk migrate --from k3s`.\n" + to_do_.config, 0600));
  return copy_files(to_do_);
}

rt::Task<Result<void>> Mover::found() {
  const Options& options = to_do_.options;
  MK_CO_TRY(remove_tree(options.data_dir + "/server"));  // of a migration that was interrupted
  MK_CO_TRY(begin_taking_over(options));
  MK_CO_TRY(keep_identity(identity_, options.data_dir));
  const std::string folder = store_dir(options) + "/snapshots";
  MK_CO_TRY(make_dirs(folder, 0700));
  std::string state = folder + "/from-k3s.db";
  MK_CO_TRY(co_await write_state(process_, state, std::move(cluster_.changes)));
  co_return co_await take_over(process_, options, std::move(state));
}

// Unpacked, they take up to three times the room. 15 % of the disk stays free, or the kubelet would collect
// the images again and then evict pods.
bool has_room_for(const std::string& content, const std::string& data_dir) {
  std::uint64_t size = 0;
  std::error_code code;
  for (std::filesystem::recursive_directory_iterator at(content, code), end; !code && at != end;
       at.increment(code))
    if (at->is_regular_file(code)) size += at->file_size(code);
  struct statvfs disk {};
  return ::statvfs(data_dir.c_str(), &disk) == 0 &&
         std::uint64_t{disk.f_bavail} * disk.f_frsize >
             3 * size +
                 std::max(std::uint64_t{1} << 30, std::uint64_t{disk.f_blocks} * disk.f_frsize / 100 * 15);
}

rt::Task<> Mover::take_images() {
  const Options& options = to_do_.options;
  const std::string scratch = options.data_dir + kScratch;
  auto store = kubelet::open_image_store(process_.loop, runtime_options(options, ""));
  if (images_.empty() || !store.ok()) co_return;
  if (!has_room_for(k3s_dir() + "/agent/containerd/io.containerd.content.v1.content", options.data_dir)) {
    std::puts("the disk has no room for the images a second time: they are pulled again");
    co_return;
  }
  for (const auto& image : images_) {
    auto shown = show_as_layout(image, k3s_dir(), scratch);
    if (shown.ok()) {
      auto taken = co_await (*store)->import(scratch, "");
      if (!taken.ok()) shown = taken.error();
    }
    if (!shown.ok())
      std::printf("image %s is pulled again (%s)\n", image.name.c_str(), shown.error().message().c_str());
  }
  (void)remove_tree(scratch);
}

Result<void> Mover::start() const {
  const char* role = to_do_.from.agent ? "agent" : "server";
  bool started = false;
  if (to_do_.start) {
    MK_TRY(set_role_of_service(role));
    MK_TRY(stop_service(to_do_.from.service));
    MK_ASSIGN(started, start_service("mk"));
  }
  if (started)
    std::puts("mk was started. `mk migrate --undo` gives the machine back to k3s");
  else
    std::printf("now start mk: `mk %s`. `mk migrate --undo` gives the machine back to k3s\n", role);
  return ok();
}

rt::Task<Result<void>> Mover::run() {
  MK_CO_TRY(check());
  MK_CO_TRY(look());
  tell();
  if (to_do_.dry_run) co_return ok();
  MK_CO_TRY(make_dirs(to_do_.options.data_dir, 0700));
  MK_CO_TRY(keep_record("begun"));
  if (founds()) MK_CO_TRY(co_await found());
  MK_CO_TRY(keep_settings());
  co_await take_images();
  MK_CO_TRY(end_k3s_pods());
  MK_CO_TRY(keep_record("done"));
  co_return start();
}

rt::Task<> run_and_tell(Mover& mover, int& exit_code) {
  const auto done = co_await mover.run();
  if (done.ok()) co_return;
  std::fprintf(stderr, "mk migrate: %s\n", done.error().message().c_str());
  exit_code = 1;
}

Result<void> give_back(const Options& options, bool start) {
  const std::string record_path = options.data_dir + kRecord;
  const auto text = read_file(record_path);
  if (!text.ok())
    return Error(Reason::kNotFound, "this machine was not taken over from k3s: there is no " + record_path);
  MK_ASSIGN(const api::Json record, api::parse_json(*text, 4));
  if (start) MK_TRY(stop_service("mk"));
  if (const std::string mk = running_mk(); !mk.empty())
    return Error(Reason::kConflict, "mk runs: " + mk + "; stop it first");
  if (clean_up(options) != 0)
    return Error(Reason::kInternalError, "pods of mk are left; nothing else was changed");
  // What has happened since then is kept: somebody may miss it.
  std::string kept = options.data_dir + "/server.undone";
  for (int i = 2; file_exists(kept); ++i) kept = options.data_dir + "/server.undone-" + std::to_string(i);
  if (::rename((options.data_dir + "/server").c_str(), kept.c_str()) == 0)
    std::printf("the cluster as mk has left it is kept in %s\n", kept.c_str());
  MK_TRY(remove_tree(options.data_dir + "/agent/membership.json"));
  MK_TRY(remove_tree(std::string(api::str(record, "config"))));
  const std::string service(api::str(record, "service"));
  MK_TRY(remove_tree(record_path));
  bool started = false;
  if (start) {
    MK_ASSIGN(started, start_service(service));
  }
  std::printf("%s goes on as it was when mk took over\n", started ? "k3s was started, and" : "start k3s: it");
  return ok();
}

}  // namespace

int migrate(Migration migration) {
  Process process;
  Mover mover(process, std::move(migration));
  int exit_code = 0;
  rt::run_until_done(process.loop, run_and_tell(mover, exit_code));
  return exit_code;
}

int undo_migration(Options options, bool start) {
  const auto done = give_back(options, start);
  if (done.ok()) return 0;
  std::fprintf(stderr, "mk migrate: %s\n", done.error().message().c_str());
  return 1;
}

}  // namespace mk::node

#include "mk/snapshots/reset.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>

#include "mk/apiserver/node_names.h"
#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/strings.h"
#include "mk/instance/cluster_copy.h"
#include "mk/instance/cluster_secrets.h"
#include "mk/instance/key_copies.h"
#include "mk/instance/network_settings.h"
#include "mk/instance/own_addresses.h"
#include "mk/instance/process.h"
#include "mk/instance/replaced_clusters.h"
#include "mk/instance/revocations.h"
#include "mk/instance/server_files.h"
#include "mk/pki/token.h"
#include "mk/quorum/reset.h"
#include "mk/snapshots/mirror_records.h"
#include "mk/snapshots/places.h"
#include "mk/snapshots/snapshot_file.h"
#include "mk/snapshots/snapshots.h"
#include "mk/store/state_machine.h"
#include "reset_advice.h"

// `mk server --cluster-reset` and `mk snapshot restore`.
namespace mk::snapshots {
namespace {

constexpr std::string_view kNothing = "nothing", kK3s = "k3s", kFetched = "/fetched-from-bucket";

std::string mark_of(const instance::Options& options) {
  return options.paths().reset_mark();
}

// The path of a snapshot that is named by path, or by its name in the folder or the bucket.
Result<std::string> find_snapshot(const instance::Options& options) {
  const std::string& name = options.cluster_reset_restore_path;
  if (file_exists(name) && !file_exists(name + "/.")) return name;  // a directory is no snapshot
  const std::string here = Places::local(options).folder() + "/" + name;
  if (file_exists(here)) return here;
  for (const std::string& left : names_in(options.paths().left_servers()))
    if (std::string path = fmt::format("{}/{}/snapshots/{}", options.paths().left_servers(), left, name);
        file_exists(path))
      return path;
  MK_ASSIGN(const Places places, Places::open(options));
  if (!places.bucket())
    return Error(Reason::kNotFound, "there is no snapshot " + name + ", neither as a path nor in " +
                                        places.folder() + "; with --s3 a bucket is searched too");
  store::Disk& disk = places.disk();
  MK_TRY(disk.make_dirs(places.scratch()));
  const std::string fetched = places.scratch() + std::string(kFetched);
  MK_ASSIGN(const auto file, disk.open(fetched, store::Disk::Open::kCreate));
  std::printf("fetching %s\n", places.bucket()->location(name).c_str());
  MK_TRY(places.download(name, *file));
  return fetched;
}

Result<std::string> password_here(const instance::Options& options) {
  if (!options.token.empty()) {
    MK_ASSIGN(const auto token, pki::parse_join_token(options.token));
    return token.password;
  }
  const auto kept = read_file(options.paths().token());
  if (kept.ok()) return std::string(trim(*kept));
  return Error(Reason::kInvalid,
               "a machine that was not in the cluster needs its server token: give it with --token");
}

struct Unpacked {
  std::string state, secrets;  // a file; what servers share
  std::string cluster = {};    // the id that the cluster had then
  std::int64_t revision = 0;
  std::vector<LaterCredentials> later = {};
};

Result<Unpacked> unpack(const instance::Options& options) {
  Unpacked out;
  MK_ASSIGN(const std::string path, find_snapshot(options));
  const auto disk = store::make_real_disk();
  MK_ASSIGN(const SnapshotFacts facts, read_snapshot_facts(*disk, path));
  MK_ASSIGN(const std::string password, password_here(options));
  MK_ASSIGN(const OpenedSnapshot opened, open_snapshot(facts, password));
  out.secrets = opened.secrets;
  out.cluster = facts.cluster;
  out.revision = facts.revision;
  if (!opened.authenticated)
    std::fprintf(stderr,
                 "mk: warning: %s is not authenticated. Earlier releases of mk saved snapshots without "
                 "authentication, so "
                 "anyone who could write the file could have changed its state. If the present release saved "
                 "it, it has been "
                 "tampered with: do not start the server, and restore another snapshot.\n",
                 path.c_str());
  std::printf("restoring %s: saved %s on %s, revision %lld\n", path.c_str(), facts.created.c_str(),
              facts.node.c_str(), static_cast<long long>(facts.revision));
  MK_TRY(disk->make_dirs(instance::store_dir(options) + "/snapshots"));
  out.state = instance::store_dir(options) + "/snapshots/restored.db";
  MK_TRY(extract_state(*disk, path, opened, out.state));
  if (path.ends_with(kFetched)) MK_TRY(disk->remove(path));
  return out;
}

// While the mark is there, this server does not start.
Result<void> set_mark(const instance::Options& options, std::string_view what) {
  const auto other = read_file(mark_of(options));
  if (other.ok() && trim(*other) != what && what == kNothing)
    return Error(Reason::kConflict,
                 "restoring " + std::string(trim(*other)) +
                     " was interrupted: run that again first, or restore another snapshot");
  return write_file(mark_of(options), std::string(what) + "\n", 0600);
}

Result<void> remove_for_good(const std::string& path) {
  const auto disk = store::make_real_disk();
  MK_TRY(disk->remove(path));
  return disk->sync_dir(path.substr(0, path.rfind('/')));
}

// Former members that ask this server learn from the record that they must stop.
Result<void> record_replaced(const instance::Options& options, const quorum::Peer& self,
                             instance::ReplacedClusters known, instance::ReplacedClusters now) {
  const auto differs = [&now](const quorum::Peer& each) { return each.id != now.members.front().id; };
  if (known.ids.empty() && std::ranges::none_of(now.members, differs)) return ok();  // there was one server
  known.add(now);
  std::erase_if(known.members, [&self](const quorum::Peer& each) { return each.id == self.id; });
  return instance::write_replaced_clusters(options.paths(), known);
}

bool has_token(const instance::DataDirectory& paths) {
  return !trim(read_file(paths.token()).value_or("")).empty();
}

// Afterwards this machine knows at least what that server knew, as if it had been a server itself.
Result<void> learn_credentials(const instance::Options& options, const LaterCredentials& later) {
  const instance::DataDirectory paths = options.paths();
  instance::Revocations known = instance::read_revocations(paths).value_or(instance::Revocations());
  const bool keeps_tokens = known.tokens_revision > later.revocations.tokens_revision && has_token(paths);
  MK_TRY(instance::restore_secrets(later.secrets, options,
                                   keeps_tokens ? instance::Tokens::kPresent : instance::Tokens::kGiven));
  known.tokens_revision = std::max(known.tokens_revision, later.revocations.tokens_revision);
  for (const auto& [node, removal] : later.revocations.nodes)
    if (apiserver::refuses_until(removal.removed) > apiserver::refuses_until(known.nodes[node].removed))
      known.nodes[node] = removal;
  for (const std::string& uid : later.revocations.deleted_bootstrap_tokens)
    if (std::ranges::count(known.deleted_bootstrap_tokens, uid) == 0)
      known.deleted_bootstrap_tokens.push_back(uid);
  return instance::write_revocations(paths, known);
}

// The next start applies what this server knows to be revoked (node/revocation_keeper.h).
Result<void> restore_credentials(instance::Options& options, const Unpacked& unpacked) {
  const instance::DataDirectory paths = options.paths();
  const bool was_server = file_exists(paths.revocations());
  for (const LaterCredentials& each : unpacked.later) MK_TRY(learn_credentials(options, each));
  const auto revoked = instance::read_revocations(paths);
  const bool keeps_tokens = revoked.ok() && revoked->tokens_revision > unpacked.revision && has_token(paths);
  MK_TRY(instance::restore_secrets(unpacked.secrets, options,
                                   keeps_tokens ? instance::Tokens::kPresent : instance::Tokens::kGiven));
  options.token.clear();  // it has opened the snapshot, and may be a rotated one
  MK_TRY(keeps_tokens ? write_file(paths.newer_tokens_mark(), "", 0600)
                      : remove_tree(paths.newer_tokens_mark()));
  constexpr char kCommands[] =
      "`mk node remove`, `mk token rotate`, `mk token delete`, `mk kubeconfig revoke` and `mk certificate` "
      "command";
  if (!revoked.ok()) {
    fmt::print(
        "This machine has no record of what was revoked after the snapshot was saved, so those credentials "
        "work again.\nRepeat each {} since then.\n",
        kCommands);
    return ok();
  }
  if (was_server)
    std::puts("The nodes, tokens, kubeconfigs and keys that this server knows to be revoked stay revoked.");
  else
    fmt::print(
        "The credentials that were revoked while the destination was connected stay revoked.\nIf its disk "
        "was unplugged, repeat each {} since then.\n",
        kCommands);
  return write_file(paths.restored_mark(), "", 0600);
}

Result<void> record_former_id(const instance::DataDirectory& paths, const std::string& id) {
  constexpr std::size_t kFormerIdsMax = 32;
  auto ids = former_cluster_ids(paths);
  if (ids.size() >= kFormerIdsMax) ids.erase(ids.begin());
  ids.push_back(id);
  return write_file(paths.former_cluster_ids(), join(ids, ",") + "\n", 0600);
}

rt::Task<Result<void>> change(instance::Process& process, instance::Options options,
                              const Unpacked& unpacked) {
  instance::ReplacedClusters replaced = instance::read_replaced_clusters(options.paths());
  const bool had_store =
      file_exists(options.paths().store_mark()) || file_exists(options.paths().admin_kubeconfig());
  if (!unpacked.secrets.empty()) MK_CO_TRY(restore_credentials(options, unpacked));
  MK_CO_TRY(instance::recall_settings(options));
  replaced.add(instance::read_replaced_clusters(options.paths()));  // the snapshot's
  MK_CO_ASSIGN(const instance::ServerFiles files,
               instance::load_server_files(options, {}, {}, process.now_seconds()));
  if (unpacked.state.empty()) {
    const ResetSurvey survey = co_await survey_members(process, options, files);
    std::fputs(describe_reset_losses(survey).c_str(), stderr);
    // The store's own refusal says more if it is damaged.
    if (survey.own.intact && !options.cluster_reset_accept_losses) MK_CO_TRY(check_no_later_member(survey));
  }
  const auto disk = store::make_real_disk();
  quorum::Reset reset;
  reset.dir = instance::store_dir(options);
  reset.cluster = files.cluster_id;
  reset.now = process.clock->now();
  MK_CO_ASSIGN(const std::string address, instance::advertised_address(options));
  reset.self = quorum::Peer{files.server_id, endpoint_text(address, options.peer_port)};
  reset.snapshot = unpacked.state;
  reset.accepts_losses = options.cluster_reset_accept_losses;
  reset.time = rt::format_time(process.clock->now());
  std::vector<std::string> ids{files.cluster_id};
  if (!unpacked.cluster.empty()) ids.push_back(unpacked.cluster);
  reset.record_members = [&, self = reset.self](std::vector<quorum::Peer> members) -> Result<void> {
    std::vector<std::string> hosts;
    hosts.reserve(members.size());
    for (const quorum::Peer& member : members) hosts.push_back(host_of(member.address));
    MK_TRY(instance::record_original_servers(options, std::move(hosts), address));
    return record_replaced(options, self, replaced, {ids, std::move(members)});
  };
  auto worker = store::make_thread_worker(process.loop, "state");
  MK_CO_TRY(co_await quorum::reset_cluster(process.loop, *disk, std::move(worker), std::move(reset)));
  MK_CO_TRY(mark_mirror_records_stale(options.paths()));
  if (had_store) MK_CO_TRY(record_former_id(options.paths(), files.cluster_id));
  // From here on the former members are strangers.
  MK_CO_TRY(write_file(options.paths().cluster_id(), random_token(16) + "\n", 0600));
  instance::update_key_copies(options.data_dir);
  MK_CO_TRY(co_await instance::detect_copy(process, options, files));
  co_return remove_for_good(options.paths().joined_mark());
}

bool has_better_witness_state(const instance::Options& options) {
  const instance::DataDirectory paths = options.paths();
  if (!file_exists(paths.witness_state())) return false;
  const auto disk = store::make_real_disk();
  const auto fetched = store::inspect_state_file(*disk, paths.witness_state());
  const std::string cluster(trim(read_file(paths.cluster_id()).value_or("")));
  return fetched.ok() && fetched->index > quorum::salvageable_index(*disk, paths.store(), cluster);
}

// What these say was found before anything was changed.
bool changed_nothing(const Error& error) {
  return error.is(Reason::kConflict) || error.is(Reason::kInvalid) || error.is(Failure::kCorruption);
}

rt::Task<Result<void>> reset(instance::Process& process, const instance::Options& options,
                             std::vector<LaterCredentials> later) {
  const std::string& snapshot = options.cluster_reset_restore_path;
  MK_CO_TRY(instance::restore_key_files(options.data_dir));
  Unpacked unpacked;
  if (!snapshot.empty()) {
    MK_CO_ASSIGN(unpacked, unpack(options));
    unpacked.later = std::move(later);
  } else if (!file_exists(options.paths().cluster_id())) {
    co_return Error(Reason::kNotFound, "there is no cluster below " + options.data_dir +
                                           "; a new machine needs a snapshot to restore");
  }
  if (snapshot.empty() && has_better_witness_state(options)) {
    if (!options.cluster_reset_accept_losses)
      co_return Error(
          Reason::kConflict,
          "this server has lost its store, and has a copy of the witness's. That lacks the writes that "
          "only the other servers have; if they are lost for good, add --cluster-reset-accept-losses");
    std::puts("using the copy of the witness's store");
    unpacked.state = options.paths().witness_state();
  }
  const bool first = !file_exists(mark_of(options));
  MK_CO_TRY(set_mark(options, snapshot.empty() ? kNothing : std::string_view(snapshot)));
  auto changed = co_await change(process, options, unpacked);
  if (!unpacked.state.empty()) MK_CO_TRY(remove_for_good(unpacked.state));
  const bool whole = changed.ok() || (first && changed_nothing(changed.error()));
  if (whole) MK_CO_TRY(remove_for_good(mark_of(options)));
  co_return changed;
}

rt::Task<> reset_and_tell(instance::Process& process, const instance::Options& options,
                          std::vector<LaterCredentials> later, int& exit_code) {
  const auto done = co_await reset(process, options, std::move(later));
  if (!done.ok()) {
    std::fprintf(stderr, "mk: the cluster was not reset: %s\n", done.error().message().c_str());
    exit_code = 1;
    co_return;
  }
  if (const auto copy = instance::describe_copy(options.paths()); !copy.what.empty()) {
    fmt::print("Start this server as usual. Note that {}. To end that, run:\n    {}\n", copy.what,
               render(copy.promotion, AdviceReader()).line());
    co_return;
  }
  std::puts(
      "This server is now the only one of its cluster. Start it as usual, for example with `systemctl start "
      "mk`.\n"
      "Former servers stop when they reach it, and join again after `mk leave`. Agents "
      "reconnect automatically if this server has an address that they know. Otherwise, put its address into "
      "the setting `join` of each agent, and restart mk there.");
}

}  // namespace

rt::Task<Result<void>> reset_server(instance::Process& process, const instance::Options& options) {
  return reset(process, options, {});
}

Result<void> begin_taking_over(const instance::Options& options) {
  MK_TRY(make_dirs(options.paths().server(), 0700));
  return set_mark(options, kK3s);
}

rt::Task<Result<void>> take_over(instance::Process& process, const instance::Options& options,
                                 std::string state) {
  const Unpacked unpacked{std::move(state), ""};
  MK_CO_TRY(co_await change(process, options, unpacked));
  MK_CO_TRY(remove_for_good(unpacked.state));
  co_return remove_for_good(mark_of(options));
}

Result<void> check_not_half_reset(const instance::Options& options) {
  const auto mark = read_file(mark_of(options));
  if (!mark.ok()) return ok();
  const std::string_view what = trim(*mark);
  if (what == kK3s)
    return Error(Reason::kConflict,
                 "the migration from k3s was interrupted: run `mk migrate --from k3s` again");
  return Error(Reason::kConflict,
               "a reset of this server was interrupted: run `mk server --cluster-reset" +
                   (what == kNothing ? "" : " --cluster-reset-restore-path " + std::string(what)) +
                   "` again");
}

int reset_cluster(instance::Options options, const std::vector<LaterCredentials>& later) {
  instance::Process process;
  int exit_code = 0;
  rt::run_until_done(process.loop, reset_and_tell(process, options, later, exit_code));
  return exit_code;
}

}  // namespace mk::snapshots

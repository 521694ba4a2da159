#include "destination/run.h"

#include <algorithm>

#include "destination/password.h"
#include "destination/password_epochs.h"
#include "destination/repository_access.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/node_ready.h"
#include "mk/api/secrets.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/apiserver/node_names.h"
#include "mk/pki/certificate.h"

namespace mk::backup {
namespace {

using Action = restic::NodeJob::Action;

constexpr auto kRetryPatience = std::chrono::minutes(2);
constexpr auto kNodeSilenceMax = std::chrono::minutes(10);  // a pack may take long on a slow link

rt::Task<Result<std::unique_ptr<net::RawStream>>> connect_to_node(const Run& run, std::string node) {
  MK_CO_ASSIGN(const api::Object found, co_await run.find_node(node));
  if (!api::is_ready_node(found))
    co_return Error(Reason::kServiceUnavailable,
                    "node " + node + (found ? " is not Ready" : " is not in the cluster"));
  MK_CO_ASSIGN(net::HttpClient * kubelet, run.server.api.kubelet_of(node));
  net::Request request("POST", restic::kJobPath);
  request.headers.set("Upgrade", restic::kJobProtocol);
  auto opened = co_await kubelet->upgrade(std::move(request));
  if (opened.ok()) co_return std::move(opened->stream);
  co_return std::move(opened).error().wrap("node " + node);
}

// What a node reports counts only for the items of its job.
rt::Task<Result<void>> follow_messages(const Run& run, std::string node, restic::JobChannel& channel,
                                       const std::vector<Entry>& entries,
                                       std::shared_ptr<RepositoryAccess> access, std::int64_t seconds,
                                       std::map<std::string, restic::Outcome>& outcomes) {
  const auto entry_of = [&entries](const std::string& volume) {
    return std::ranges::find(entries, volume, &Entry::volume);
  };
  std::optional<Error> refusal;                  // restic sees only that its request was refused.
  rt::MonoTime failed_at = rt::MonoTime::max();  // of the last request
  // A node ends its job in time, unless it hangs or has an earlier release.
  const auto latest = run.server.process.clock->mono() + std::chrono::seconds(seconds + 30);
  for (;;) {
    if (seconds > 0 && run.server.process.clock->mono() > latest) co_return restic::out_of_time();
    // restic 0.18 can hang after a failed upload.
    if (refusal && run.server.process.clock->mono() - kRetryPatience > failed_at) co_return *refusal;
    auto message = co_await rt::with_timeout(*run.server.process.clock, kNodeSilenceMax, channel.receive());
    if (!message) co_return Error(Reason::kTimeout, "node " + node + " has stopped answering");
    if (!message->ok()) co_return std::move(*message).error().wrap("node " + node);
    if (auto* request = std::get_if<restic::FileRequest>(&**message); request != nullptr && access) {
      const auto asked = std::make_shared<const restic::FileRequest>(std::move(*request));
      auto response = co_await run.blocking([access, asked] { return access->serve(*asked); });
      failed_at = response.ok() ? rt::MonoTime::max() : run.server.process.clock->mono();
      if (!response.ok())
        refusal =
            restic::with_cause(restic::cause_of(response.error(), ErrorCause::kRepository), response.error())
                .wrap("the destination fails");
      else if (response->status == 400)
        refusal = Error(Reason::kInvalid, "the server has refused an upload: " + response->body);
      MK_CO_TRY(co_await channel.send(response.ok() ? std::move(*response) : restic::FileResponse{403}));
    } else if (const auto* progress = std::get_if<restic::Progress>(&**message)) {
      if (entry_of(progress->volume) != entries.end())
        run.activity = {entry_of(progress->volume)->subject(), progress->done, progress->total};
    } else if (auto* outcome = std::get_if<restic::Outcome>(&**message)) {
      if (outcome->cause == ErrorCause::kNotInstalled) refusal = restic::not_installed("node " + node);
      if (!outcome->error.empty() && refusal)
        outcome->defect = std::exchange(*outcome, restic::Outcome::failure(outcome->volume, *refusal)).defect;
      refusal.reset();
      if (entry_of(outcome->volume) != entries.end()) outcomes.try_emplace(outcome->volume, *outcome);
    } else {
      const auto* end = std::get_if<restic::JobEnd>(&**message);
      co_return end != nullptr && end->error.empty()
          ? ok()
          : Error(Reason::kInternalError,
                  "node " + node + ": " + (end != nullptr ? end->error : "unexpected message"));
    }
  }
}

rt::Task<Result<void>> follow_node(const Run& run, std::string node, restic::NodeJob job,
                                   const std::vector<Entry>& entries, std::shared_ptr<FileStore> store,
                                   std::map<std::string, restic::Outcome>& outcomes) {
  run.unreached.insert(node);
  MK_CO_ASSIGN(auto stream, co_await connect_to_node(run, node));
  run.unreached.erase(node);
  // Another machine may have taken the name while the connection was being opened.
  if (job.action == restic::NodeJob::Action::kRestore && entries.size() == 1 &&
      entries.front().volume.empty()) {
    MK_CO_ASSIGN(const Machine machine, co_await run.machine(node));
    if (machine.id != entries.front().machine)
      co_return Error(Reason::kForbidden, "the images belong to an earlier machine named " + node);
  }
  // The check follows the connection, because a new machine gets its certificate only after the annotations.
  for (const Entry& entry : entries) {
    if (entry.volume.empty() || job.action == Action::kDiscard || job.action == Action::kExamine) continue;
    const auto volume = co_await run.server.admin.get(api::volume::kVolumes, api::Key("", entry.volume));
    const auto allowed =
        volume.ok() ? api::volume::check_not_withheld(*volume, node) : Result<void>(volume.error());
    if (!allowed.ok())
      outcomes.try_emplace(entry.volume, restic::Outcome::failure(entry.volume, allowed.error()));
  }
  std::erase_if(job.items,
                [&outcomes](const restic::JobItem& item) { return outcomes.contains(item.volume); });
  restic::JobChannel channel(std::move(stream));
  MK_CO_TRY(co_await channel.send(job));
  const std::int64_t seconds = job.seconds;
  if (!store) co_return co_await follow_messages(run, node, channel, entries, nullptr, seconds, outcomes);
  const auto access = std::make_shared<RepositoryAccess>(std::move(store), std::move(job),
                                                         run.server.options.paths().backup() + "/transit");
  co_return co_await close_after(follow_messages(run, node, channel, entries, access, seconds, outcomes),
                                 access, run.server.process.pool, *run.server.process.clock);
}

}  // namespace

Result<void> check_backups_on(const instance::Options& options) {
  if (!options.backup_destinations.empty()) return ok();
  return Error(Reason::kInvalid, "backups are off; set --backup-destination on a server");
}

std::string Run::now() const {
  return rt::format_time(server.process.clock->now());
}

rt::Task<Result<Catalog>> Run::open_catalog(std::string address) const {
  MK_CO_TRY(co_await fetch_shared_password(*this));
  co_return co_await blocking([options = server.options, address, control = control.get()] {
    const std::string root = options.paths().backup();
    return open_with_password(options, address, root + "/transit", root + "/cache", control);
  });
}

rt::Task<Result<std::vector<api::Object>>> Run::list(api::Gvr resource, std::string ns) const {
  MK_CO_ASSIGN(client::ObjectList listed,
               co_await server.admin.list(std::move(resource), std::move(ns), client::ListOptions()));
  co_return std::move(listed.items);
}

rt::Task<Result<api::places::Site::Lists>> Run::list_site() const {
  api::places::Site::Lists out;
  for (const api::Gvr& each : api::places::Site::sources()) {
    MK_CO_ASSIGN(auto items, co_await list(each));
    out[each.resource] = std::move(items);
  }
  co_return out;
}

rt::Task<Result<api::Object>> Run::find(api::Gvr resource, api::Key key) const {
  auto found = co_await server.admin.get(std::move(resource), std::move(key));
  if (!found.ok() && found.error().is(Reason::kNotFound)) co_return api::Object();
  co_return found;
}

bool Machine::has_saved(const Entry& entry) const {
  if (!entry.machine.empty()) return entry.machine == id;
  return node && api::corev1::Node(node).metadata().creation_timestamp() <= entry.time;
}

rt::Task<Result<Machine>> Run::machine(std::string node) const {
  MK_CO_ASSIGN(const api::Object found, co_await find_node(node));
  MK_CO_ASSIGN(const api::Object claim,
               co_await find(api::resources::kSecrets, apiserver::node_claim_key(node)));
  co_return Machine{found, claim ? pki::sha256_hex(api::secret_value(claim, "hash")).substr(0, 32) : "",
                    apiserver::read_node_claim(claim).server != 0};
}

rt::Task<Result<api::Object>> Run::annotate(api::Object volume,
                                            std::map<std::string_view, std::string> values) const {
  api::Draft<api::corev1::PersistentVolume> change;
  change.metadata().uid().set(volume.uid());
  for (const auto& [key, value] : values) {
    const auto annotation = change.metadata().annotations()[key];
    value.empty() ? annotation.set_null() : annotation.set(value);
  }
  co_return co_await merge(api::volume::kVolumes, volume.key(), change.patch());
}

rt::Task<std::vector<restic::Outcome>> Run::on_node(std::string node, restic::NodeJob job,
                                                    std::vector<Entry> entries,
                                                    Destination destination) const {
  const instance::Options& options = server.options;
  job.is_direct =
      !options.disable_agent && node == snapshots::node_name_of(options) && !destination.is_temporary();
  if (job.is_direct) job.destination = destination.text();
  job.tag = "cluster=" + server.files.cluster_id + ",run=" + id;
  job.pause_seconds = options.backup_pause_seconds;
  job.kib_per_second = destination.is_temporary() ? 0 : options.backup_bandwidth;
  job.memory_mib = options.backup_memory;
  for (const Entry& entry : entries) {
    job.items.push_back({entry.volume, entry.repository, destination.password_of(entry.repository),
                         entry.snapshot, entry.is_sparse, entry.fingerprint, entry.trash_entry, entry.bytes});
    job.items.back().saved_bytes = entry.saved_bytes;
  }
  std::map<std::string, restic::Outcome> outcomes;
  const auto followed =
      co_await follow_node(*this, node, std::move(job), entries, destination.store(), outcomes);
  Error why =
      followed.ok() ? Error(Reason::kInternalError, "node " + node + " gave no result") : followed.error();
  why = restic::with_cause(restic::cause_of(why, ErrorCause::kNodeUnavailable), why);
  std::vector<restic::Outcome> out;
  out.reserve(entries.size());
  for (const Entry& entry : entries)
    out.push_back(
        outcomes.try_emplace(entry.volume, restic::Outcome::failure(entry.volume, why)).first->second);
  co_return out;
}

rt::Task<Result<std::vector<restic::Outcome>>> Run::examine(std::string node,
                                                            std::vector<restic::JobItem> items) const {
  std::vector<Entry> entries(items.size());
  for (std::size_t i = 0; i < items.size(); ++i) entries[i].volume = items[i].volume;
  const restic::NodeJob job{Action::kExamine, std::move(items)};
  std::map<std::string, restic::Outcome> outcomes;
  MK_CO_TRY(co_await follow_node(*this, node, job, entries, nullptr, outcomes));
  std::vector<restic::Outcome> out(entries.size());
  for (std::size_t i = 0; i < entries.size(); ++i) out[i] = outcomes[entries[i].volume];
  co_return out;
}

}  // namespace mk::backup

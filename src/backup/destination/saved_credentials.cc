#include "destination/saved_credentials.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <memory>
#include <mutex>
#include <set>

#include "destination/password.h"
#include "destination/password_epochs.h"
#include "mk/api/record.h"
#include "mk/base/files.h"
#include "mk/base/retried_work.h"
#include "mk/instance/cluster_secrets.h"
#include "mk/pki/certificate.h"
#include "mk/rt/backoff.h"
#include "mk/rt/event.h"

namespace mk::backup {
namespace {

// A server's keys follow their Secret within this time.
constexpr rt::Duration kSettling = std::chrono::seconds(1);

// While a destination has several lines, each cluster has a file of its own.
std::string credentials_path(std::size_t epoch, const std::string& cluster) {
  const std::string own = cluster.empty() ? "" : "-" + pki::sha256_hex(cluster).substr(0, 16);
  return in_epoch(kSiteRepository, epoch) + "/credentials" + own;
}

struct CredentialsFile {
  std::string digest = {};
  std::string sealed = {};  // SealedCredentials, under the password of the epoch

  static void fields(auto&& field) {
    field("digest", &CredentialsFile::digest);
    field("sealed", &CredentialsFile::sealed);
  }
};

struct SealedCredentials {
  std::string site = {}, secrets = {};
  api::Json revocations = {};

  static void fields(auto&& field) {
    field("site", &SealedCredentials::site);
    field("secrets", &SealedCredentials::secrets);
    field("revocations", &SealedCredentials::revocations);
  }
};

// The file has the digest of what this server has last given to a place: an address, or one of its disks.
std::string digest_path(const instance::Options& options, const std::string& address,
                        const std::string& disk = "") {
  return options.paths().backup() + "/credentials-" + pki::sha256_hex(address + " " + disk).substr(0, 16);
}

std::string trial_mark(const instance::Options& options) {
  return options.paths().backup() + "/trial";
}

// The keys and revocations of a trial must not replace those of its original. A schedule or a backup ends it.
bool is_trial(const instance::Options& options) {
  return options.backup_schedule_cron.empty() && file_exists(trial_mark(options));
}

struct PresentCredentials {
  std::string secrets;
  instance::Revocations revocations;
  std::string digest = {};  // It changes only with a revocation or a rotation.
};

Result<PresentCredentials> present_credentials(const Server& server) {
  const instance::ServerFiles& files = server.files;
  MK_ASSIGN(instance::Revocations revocations, instance::read_revocations(server.options.paths()));
  MK_ASSIGN(const auto passwords, known_passwords(server.options));
  revocations.bootstrap_tokens.clear();
  instance::Revocations revoked = revocations;
  revoked.tokens_revision = 0;  // A restore changes it without a rotation.
  const api::JsonArray revocable{instance::to_json(revoked), instance::to_json(files.ca),
                                 instance::to_json(files.account_keys),
                                 api::texts({files.token, files.agent_token, passwords.front()})};
  return PresentCredentials{instance::share_secrets(files, server.options), std::move(revocations),
                            pki::sha256_hex(api::to_json(revocable))};
}

Result<CredentialsFile> read_credentials_file(const Catalog& catalog, const std::string& cluster) {
  MK_ASSIGN(const std::string text,
            catalog.store().read(credentials_path(catalog.destination().epoch(), cluster)));
  return api::record::parse<CredentialsFile>(text, {limits::kDestinationResponse, "backups"});
}

Result<void> write_credentials_file(const Catalog& catalog, const PresentCredentials& present,
                                    const std::string& site, const Ledger& ledger) {
  const Destination& destination = catalog.destination();
  const std::string& cluster = ledger.record.cluster;
  const std::string owner = ledger.listing.foreign.empty() ? "" : cluster;
  const auto stored = read_credentials_file(catalog, owner);
  if (stored.ok() && stored->digest == present.digest) return ok();
  // The holder of a retired password must not find a token that was rotated just before it.
  for (const std::string& each : {std::string(), cluster})
    if (destination.epoch() > 0)
      MK_TRY(catalog.store().remove(credentials_path(destination.epoch() - 1, each)));
  const SealedCredentials content{site, present.secrets, instance::to_json(present.revocations)};
  const CredentialsFile file{
      present.digest,
      instance::seal_secrets(api::to_json(api::record::encode(content)), destination.passwords().back())};
  MK_TRY(catalog.store().write(credentials_path(destination.epoch(), owner),
                               api::to_json(api::record::encode(file))));
  return owner.empty() ? catalog.store().remove(credentials_path(destination.epoch(), cluster)) : ok();
}

Result<SealedCredentials> open_credentials_file(const Catalog& catalog, const std::string& cluster) {
  auto read = read_credentials_file(catalog, cluster);
  if (!read.ok() && read.error().is(Reason::kNotFound)) read = read_credentials_file(catalog, "");
  MK_ASSIGN(const CredentialsFile file, std::move(read));
  const auto text = instance::unseal_secrets(file.sealed, catalog.destination().passwords().back());
  if (!text.ok()) return Error(Reason::kInvalid, "the password does not open it");
  return api::record::parse<SealedCredentials>(*text, own_data(8));
}

rt::Task<Result<void>> update_present_disk(const Run& run, std::string address, std::string digest) {
  MK_CO_ASSIGN(Ledger ledger, co_await open_ledger(run, address));
  if (ledger.manifests.empty()) co_return write_file(digest_path(run.server.options, address), digest, 0600);
  co_return co_await save_credentials(run, ledger);
}

enum class Delivery { kComplete, kDiskAway };

// At first a server assumes that an address is current, because its next backup will make it so.
rt::Task<Result<Delivery>> update_destination(const Run& run, std::string address) {
  const instance::Options& options = run.server.options;
  MK_CO_ASSIGN(const PresentCredentials present, present_credentials(run.server));
  MK_CO_ASSIGN(auto records, co_await read_records(run, true));
  std::erase_if(records, [&address](const DestinationRecord& each) {
    return each.address != address || each.backups.empty();
  });
  const auto saved = read_file(digest_path(options, address));
  if (!saved.ok()) MK_CO_TRY(write_file(digest_path(options, address), present.digest, 0600));
  if (is_trial(options)) co_return Delivery::kComplete;
  if (saved.ok() && *saved != present.digest)
    MK_CO_TRY(co_await update_present_disk(run, address, present.digest));
  Delivery out = Delivery::kComplete;
  if (records.size() < 2) co_return out;
  // Several disks take turns at this address, and each gets the news when it returns.
  const std::string mounted = co_await run.blocking([address] {
    return Destination::temporary(DestinationAddress::parse(address).value_or(DestinationAddress()).path, "")
        .disk()
        .second;
  });
  for (const DestinationRecord& each : records) {
    if (each.file_system.empty() ||
        read_file(digest_path(options, address, each.file_system)).value_or("") == present.digest)
      continue;
    if (each.file_system != mounted) {
      out = Delivery::kDiskAway;
      continue;
    }
    MK_CO_TRY(co_await update_present_disk(run, address, present.digest));
    MK_CO_TRY(write_file(digest_path(options, address, mounted), present.digest, 0600));
  }
  co_return out;
}

}  // namespace

rt::Task<Result<void>> save_credentials(const Run& run, Ledger& ledger) {
  // The password is read last, so that new keys never get under one that was retired before them.
  MK_CO_ASSIGN(const std::string site, co_await site_id(run));
  MK_CO_ASSIGN(const PresentCredentials present, present_credentials(run.server));
  MK_CO_TRY(co_await fetch_shared_password(run));
  const auto save = [options = run.server.options, ledger, present, site]() -> Result<Catalog> {
    static std::mutex one_writer;  // A backup may run beside keep_saving_credentials().
    const std::scoped_lock lock(one_writer);
    MK_TRY(ledger.check_still_there());
    MK_ASSIGN(const Catalog catalog, leave_retired_password(options, ledger.catalog));
    MK_TRY(write_credentials_file(catalog, present, site, ledger));
    return catalog;
  };
  MK_CO_ASSIGN(ledger.catalog, co_await run.blocking(save));
  MK_CO_TRY(remove_tree(trial_mark(run.server.options)));
  co_return instance::keep_file(digest_path(run.server.options, ledger.record.address), present.digest, 0600);
}

Result<void> note_trial(const instance::Options& options) {
  return options.backup_schedule_cron.empty() ? write_file(trial_mark(options), "", 0600)
                                              : remove_tree(trial_mark(options));
}

rt::Task<> keep_saving_credentials(const Server& server) {
  struct News {
    bool has_any = true;
    rt::Event arrived;
  };
  const auto news = std::make_shared<News>();
  server.api.on_system_secret([weak = std::weak_ptr(news)](const api::Object& /*secret*/) {
    const auto each = weak.lock();
    if (!each) return;
    each->has_any = true;
    each->arrived.notify_all();
  });
  RetriedWork work("node", "RevocationNotRecorded",
                   "cannot record the revoked credentials in a backup destination, so a restore of the site "
                   "may undo them");
  rt::Clock& clock = *server.process.clock;
  const rt::Backoff first_retry(std::chrono::seconds(15), std::chrono::minutes(5));
  for (rt::Backoff retry = first_retry;;) {
    news->has_any = false;
    Activity unseen;
    const Run run{server, unseen};
    Result<void> outcome = co_await fetch_shared_password(run);
    bool awaits_disk = false;
    for (const std::string& address : server.options.backup_destinations) {
      auto updated = co_await update_destination(run, address);
      awaits_disk = awaits_disk || updated.value_or(Delivery::kComplete) == Delivery::kDiskAway;
      if (!updated.ok()) outcome = std::move(updated).error().wrap(address);
    }
    work.record(outcome);
    if (outcome.ok()) retry = first_retry;
    if (!news->has_any && outcome.ok() && !awaits_disk) co_await news->arrived.wait();
    if (!news->has_any) co_await clock.wait_until(news->arrived, clock.mono() + retry.next());
    co_await clock.sleep_for(kSettling);
  }
}

std::vector<snapshots::LaterCredentials> read_saved_credentials(const AllBackups& all,
                                                                const Manifest& manifest) {
  std::vector<snapshots::LaterCredentials> out;
  std::set<std::string> seen;
  for (const auto& [catalog, backup] : all.backups) {
    const std::string& address = catalog.destination().text();
    if (backup.site != manifest.site || !seen.insert(address).second) continue;
    const auto content = open_credentials_file(catalog, backup.cluster);
    if (!content.ok() && !content.error().is(Reason::kNotFound))
      fmt::print("warning: the record of revoked credentials in {} cannot be read: {}\n", address,
                 content.error().message());
    if (!content.ok() || content->site != manifest.site) continue;
    instance::Revocations revocations = instance::parse_revocations(content->revocations);
    // The restored server succeeds that node, and needs its Node for that.
    revocations.nodes.erase(manifest.server);
    out.push_back({content->secrets, std::move(revocations)});
  }
  return out;
}

}  // namespace mk::backup

#include <map>

#include "destination/password.h"
#include "destination/password_epochs.h"
#include "mk/api/record.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/temp_dir.h"
#include "mk/pki/seal.h"

// `mk backup password`, on a running and on a stopped server.
namespace mk::backup {
namespace {

constexpr char kSealedAnswer[] = "mk backup password";

struct PasswordAnswer {
  std::string password = {};  // sealed, in base64
  std::vector<std::string> destinations = {};

  static void fields(auto&& field) {
    field("sealed", &PasswordAnswer::password);
    field("destinations", &PasswordAnswer::destinations);
  }
};

// While no destination has backups, it is the password that the first one will get.
Result<std::string> tried_password(const instance::Options& options) {
  const TempDir scratch;
  MK_TRY(scratch.created());
  MK_ASSIGN(const auto known, known_passwords(options));
  const std::string shared = shared_password(options);
  Result<void> failure;
  std::map<std::string, std::string> opened;  // a destination for each password
  for (const std::string& address : options.backup_destinations) {
    const auto catalog =
        open_with_password(options, address, scratch.path(), "", std::make_shared<restic::Control>());
    const auto listing = catalog.ok() ? catalog->survey() : catalog.error();
    if (!listing.ok() && listing.error().is(Reason::kUnauthorized)) return listing.error();
    if (!listing.ok()) failure = Error(listing.error()).wrap("the password could not be tried");
    if (!listing.ok() || listing->repositories.empty()) continue;
    if (listing->has_later_password) return later_password_error(address);
    const std::string& password = catalog->destination().passwords().back();
    if (!is_retired(options, password)) opened[password] = address;
  }
  if (opened.size() > 1)
    return Error(Reason::kConflict,
                 opened.begin()->second + " and " + opened.rbegin()->second +
                     " have different passwords; on the server, name one of them with --backup-destination");
  if (!opened.empty()) return opened.begin()->first;
  if (shared == known.front()) return shared;
  if (!shared.empty())
    return Error(
        Reason::kConflict,
        "--backup-password-file differs from the password of the earlier backups, and no destination with "
        "backups is there to try it");
  MK_TRY(failure);
  return known.front();
}

}  // namespace

Result<std::string> show_password(const instance::Options& options) {
  MK_ASSIGN(std::string password, tried_password(options));
  MK_TRY(mark_password_shown(options));
  return password;
}

Result<std::string> unseal_password(const instance::Options& options, const api::Json& answer) {
  instance::ServerFiles files;
  files.encryption_secret = trim(read_file(options.paths().tls() + "/encryption.key").value_or(""));
  MK_ASSIGN(const auto sealed, api::record::decode<PasswordAnswer>(answer));
  const auto password =
      pki::unseal(files.encryption_key(), base64_decode(sealed.password).value_or(""), kSealedAnswer);
  if (!password.ok())
    return Error(Reason::kForbidden,
                 "the API does not reveal the password; run this on a server of that cluster, as root");
  MK_TRY(mark_password_shown(options));
  return *password;
}

rt::Task<Result<api::Json>> describe_password(const Run& run) {
  const instance::Options& options = run.server.options;
  MK_CO_TRY(check_backups_on(options));
  MK_CO_TRY(co_await fetch_shared_password(run));
  MK_CO_ASSIGN(const std::string password,
               co_await run.blocking([options] { return tried_password(options); }));
  const std::string sealed = pki::seal(run.server.files.encryption_key(), password, kSealedAnswer);
  co_return api::record::encode(PasswordAnswer{base64_encode(sealed), options.backup_destinations});
}

}  // namespace mk::backup

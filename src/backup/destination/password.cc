#include "destination/password.h"

#include <algorithm>
#include <boost/json/object.hpp>

#include "destination/ledger.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/encoding.h"
#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/api/secrets.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/pki/certificate.h"
#include "mk/pki/seal.h"

namespace mk::backup {
namespace {

using api::resources::kSecrets;

constexpr char kSealedKey[] = "sealed", kSealedPasswords[] = "mk backup passwords";
constexpr char kUnsealedKey[] = "password";  // of the Secret that v1.37.3+mk.5 has stored

constexpr std::size_t kRandomPartSize = 32, kInheritedSizeMax = 2048;

// A new password ends with the one before, so that the owner's one secret also opens a disk that was away.
std::string successor_of(const std::string& password) {
  const std::string own = random_token(kRandomPartSize);
  return password.size() > kInheritedSizeMax ? own : own + "+" + password;
}

// The newest is first.
std::vector<std::string> predecessors_of(std::string_view password) {
  std::vector<std::string> out;
  while (password.find('+') == kRandomPartSize && password.size() > kRandomPartSize + 1) {
    password.remove_prefix(kRandomPartSize + 1);
    out.emplace_back(password);
  }
  return out;
}

struct SharedPasswords {
  std::string present = {};
  std::vector<std::string> retired = {};

  bool operator==(const SharedPasswords&) const = default;
  bool has_retired(const std::string& password) const { return std::ranges::count(retired, password) > 0; }
  void retire(const std::string& password) {
    if (!password.empty() && !has_retired(password)) retired.push_back(password);
  }
  // After the first change, no password is forgotten, because a destination may still have it.
  void replace_with(const std::string& password) {
    if (!retired.empty() && password != present) retire(present);
    present = password;
  }
  // A restore may bring back an earlier state, so a retired password never returns.
  void merge(const SharedPasswords& other) {
    for (const std::string& each : other.retired) retire(each);
    if (!other.present.empty() && !has_retired(other.present)) replace_with(other.present);
  }

  static void fields(auto&& field) {
    field("present", &SharedPasswords::present);
    field("retired", &SharedPasswords::retired);
  }
};

api::Key password_secret() {
  return {"kube-system", "mk-backup-password"};
}

std::string own_password_path(const instance::Options& options) {
  return options.paths().backup() + "/password";
}

// It has only a password that has opened backups.
std::string shared_password_path(const instance::Options& options) {
  return options.paths().backup() + "/password-shared";
}

std::string retired_passwords_path(const instance::Options& options) {
  return options.paths().backup() + "/passwords-retired.json";
}

std::string password_shown_mark(const instance::Options& options) {
  return options.paths().backup() + "/password-shown";
}

Result<std::string> read_password_file(const std::string& path) {
  const auto bytes = read_foreign_file(path, 4096);
  if (!bytes.ok())
    return Error(Reason::kInvalid, "cannot read the backup password: " + bytes.error().message());
  const std::string text = api::file_to_utf8(*bytes).value_or(*bytes);
  if (trim(text).empty() || text.find('\0') != std::string::npos)
    return Error(Reason::kInvalid, "the file of the backup password is empty or not text");
  return std::string(trim(text));
}

// A restore brings back what the password is derived from.
std::string derived_password(const Server& server) {
  return pki::sha256_hex("mk backup password " + server.files.encryption_secret).substr(0, 32);
}

Result<void> write_password(const std::string& path, const std::string& password) {
  return instance::keep_file(path, password + "\n", 0600);
}

SharedPasswords read_shared(const instance::Options& options) {
  const auto retired = api::parse_json(read_file(retired_passwords_path(options)).value_or(""), own_data(4));
  return {read_password_file(shared_password_path(options)).value_or(""),
          api::strings(retired.value_or(api::Json()), "retired")};
}

// After a crash between the files, the present password is among the retired ones, and the Secret wins.
Result<void> write_shared(const instance::Options& options, const SharedPasswords& passwords) {
  const SharedPasswords before = read_shared(options);
  if (passwords == before) return ok();
  MK_TRY(make_dirs(options.paths().backup(), 0700));
  if (passwords.has_retired(before.present)) MK_TRY(remove_tree(password_shown_mark(options)));
  if (passwords.retired != before.retired)
    MK_TRY(write_file(retired_passwords_path(options),
                      api::to_json(api::JsonObject{{"retired", api::texts(passwords.retired)}}), 0600));
  if (!passwords.retired.empty()) MK_TRY(write_password(own_password_path(options), passwords.present));
  return passwords.present.empty() ? ok() : write_password(shared_password_path(options), passwords.present);
}

SharedPasswords open_secret(const Server& server, const api::Object& secret) {
  const auto text =
      pki::unseal(server.files.encryption_key(), api::secret_value(secret, kSealedKey), kSealedPasswords);
  if (!text.ok()) return {api::secret_value(secret, kUnsealedKey)};
  return api::record::parse<SharedPasswords>(*text, own_data(4)).value_or(SharedPasswords());
}

void retire_local(const instance::Options& options, SharedPasswords& passwords) {
  for (const std::string& path : {own_password_path(options), options.backup_password_file})
    if (const std::string each = read_password_file(path).value_or(""); each != passwords.present)
      passwords.retire(each);
}

// The cluster's Secret, and what it and this server's files know together.
struct Agreement {
  api::Object secret;
  SharedPasswords passwords;
};

rt::Task<Result<Agreement>> read_agreement(const Run& run) {
  const instance::Options& options = run.server.options;
  Agreement out;
  MK_CO_ASSIGN(out.secret, co_await run.find(kSecrets, password_secret()));
  SharedPasswords& passwords = out.passwords = read_shared(options);
  const std::size_t retired_before = passwords.retired.size();
  passwords.merge(open_secret(run.server, out.secret));
  // Another server has changed the password, and may not have known those of this one.
  if (passwords.retired.size() > retired_before) retire_local(options, passwords);
  // After that, the administrator chooses the next password by changing the file.
  if (!passwords.retired.empty() && !options.backup_password_file.empty())
    passwords.merge({read_password_file(options.backup_password_file).value_or("")});
  co_return out;
}

rt::Task<Result<void>> write_secret(const Run& run, Agreement agreement) {
  const auto& [present, passwords] = agreement;
  const SharedPasswords stored = open_secret(run.server, present);
  const bool is_sealed = api::secret_value(present, kUnsealedKey).empty();
  const bool is_current =
      stored.present == passwords.present && stored.retired.size() == passwords.retired.size();
  if (is_sealed && is_current) co_return ok();
  const api::Key key = password_secret();
  const std::string text = api::to_json(api::record::encode(passwords));
  api::Draft<api::corev1::Secret> secret;
  secret.set_kind();
  secret.metadata().ns().set(key.ns);
  secret.metadata().name().set(key.name);
  if (present) secret.metadata().resource_version().set(present.resource_version());
  secret.data()[kSealedKey].set(
      base64_encode(pki::seal(run.server.files.encryption_key(), text, kSealedPasswords)));
  MK_CO_TRY(present ? co_await run.update(kSecrets, secret.finish())
                    : co_await run.create(kSecrets, key.ns, secret.finish()));
  co_return ok();
}

rt::Task<Result<void>> publish_password(const Run& run, std::string password) {
  MK_CO_ASSIGN(Agreement agreement, co_await read_agreement(run));
  agreement.passwords.merge({std::move(password)});
  MK_CO_TRY(write_shared(run.server.options, agreement.passwords));
  co_return co_await write_secret(run, std::move(agreement));
}

}  // namespace

Result<std::vector<std::string>> known_passwords(const instance::Options& options) {
  const SharedPasswords shared = read_shared(options);
  const bool is_given = !options.backup_password_file.empty();
  std::vector<std::string> paths, out;
  if (is_given) paths.push_back(options.backup_password_file);
  for (const std::string& path : {shared_password_path(options), own_password_path(options)})
    if ((!is_given || !shared.retired.empty()) && file_exists(path)) paths.push_back(path);
  for (const std::string& path : paths) {
    MK_ASSIGN(std::string password, read_password_file(path));
    if (!shared.has_retired(password) && std::ranges::count(out, password) == 0)
      out.push_back(std::move(password));
  }
  if (out.empty())
    return Error(Reason::kNotFound,
                 "this machine has no backup password; give it with --backup-password-file");
  for (std::string& each : predecessors_of(out.front()))
    if (!shared.has_retired(each)) out.push_back(std::move(each));
  out.insert(out.end(), shared.retired.rbegin(), shared.retired.rend());
  return out;
}

std::string shared_password(const instance::Options& options) {
  return read_shared(options).present;
}

bool is_retired(const instance::Options& options, const std::string& password) {
  return read_shared(options).has_retired(password);
}

Result<void> ensure_password(const Server& server) {
  if (file_exists(own_password_path(server.options))) return ok();
  return write_password(own_password_path(server.options), derived_password(server));
}

Result<void> adopt_passwords(const instance::Options& options, const Destination& destination) {
  SharedPasswords found;
  for (const std::string& each : destination.passwords()) {
    if (each.empty()) continue;
    found.retire(found.present);
    found.present = each;
  }
  if (has_missed_change(options, destination)) {
    MK_ASSIGN(const auto known, known_passwords(options));
    found.present = known.front();
    for (const std::string& each : predecessors_of(found.present)) found.retire(each);
  }
  SharedPasswords passwords = read_shared(options);
  passwords.merge(found);
  MK_TRY(write_password(own_password_path(options), passwords.present));
  MK_TRY(write_shared(options, passwords));
  return passwords.present == found.present ? mark_password_shown(options) : ok();
}

Result<void> mark_password_shown(const instance::Options& options) {
  return file_exists(options.paths().backup()) ? write_file(password_shown_mark(options), "", 0600) : ok();
}

bool owner_has_password(const instance::Options& options) {
  if (file_exists(password_shown_mark(options))) return true;
  return !options.backup_password_file.empty() &&
         !is_retired(options, read_password_file(options.backup_password_file).value_or(""));
}

bool has_missed_change(const instance::Options& options, const Destination& destination) {
  const std::string newest = known_passwords(options).value_or(std::vector{std::string()}).front();
  return std::ranges::count(predecessors_of(newest), destination.passwords().back()) > 0;
}

// Only the administrator's choice replaces the shared password, which may be the only one of a destination.
rt::Task<Result<void>> share_password(const Run& run, std::string password) {
  const instance::Options& options = run.server.options;
  if (options.backup_password_file.empty() &&
      read_password_file(shared_password_path(options)).value_or(password) != password)
    co_return ok();
  co_return co_await publish_password(run, std::move(password));
}

rt::Task<Result<void>> share_adopted_password(const Run& run) {
  MK_CO_ASSIGN(std::string password, read_password_file(own_password_path(run.server.options)));
  co_return co_await publish_password(run, std::move(password));
}

// A cluster that takes no writes must still be able to restore.
rt::Task<Result<void>> fetch_shared_password(const Run& run) {
  MK_CO_ASSIGN(Agreement agreement, co_await read_agreement(run));
  MK_CO_TRY(write_shared(run.server.options, agreement.passwords));
  if (const auto written = co_await write_secret(run, std::move(agreement)); !written.ok())
    Log("node").warn("cannot share the backup password with other servers", "error",
                     written.error().message());
  co_return ok();
}

// The password also changes while backups are off, because each holder of the cluster's keys can derive it.
rt::Task<Result<api::Json>> change_password(const Run& run) {
  const instance::Options& options = run.server.options;
  MK_CO_ASSIGN(const auto records, co_await read_records(run, false));
  MK_CO_TRY(co_await fetch_shared_password(run));
  MK_CO_ASSIGN(Agreement agreement, co_await read_agreement(run));
  SharedPasswords& passwords = agreement.passwords;
  const std::string derived = derived_password(run.server);
  const std::string before = known_passwords(options).value_or(std::vector{derived}).front();
  passwords.retire(derived);
  passwords.retire(before);
  passwords.replace_with(successor_of(before));
  retire_local(options, passwords);
  MK_CO_TRY(co_await write_secret(run, agreement));
  MK_CO_TRY(write_shared(options, passwords));
  co_return api::Json(
      api::JsonObject{{"hasBackups", !records.empty() || !options.backup_destinations.empty()}});
}

}  // namespace mk::backup

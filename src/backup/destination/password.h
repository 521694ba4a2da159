#pragma once

#include "destination/run.h"

// The passwords of the backups that this machine knows. Without --backup-password-file, a server tries the
// one that the servers share in a sealed Secret, and then the one that it has derived or that a restore has
// left. `mk certificate rotate-ca` retires all of them: they still open earlier backups, and get no new one.
namespace mk::backup {

// The first one is for new backups. Blocking.
Result<std::vector<std::string>> known_passwords(const instance::Options& options);
// "" if there is none. Blocking.
std::string shared_password(const instance::Options& options);
// Blocking.
bool is_retired(const instance::Options& options, const std::string& password);

// Derives this server's password unless it has one. All servers derive the same. Blocking.
Result<void> ensure_password(const Server& server);
// Whether the destination was away when mk made the newest known password. Blocking.
bool has_missed_change(const instance::Options& options, const Destination& destination);
// Makes those of a destination this machine's passwords, after a restore from there. Blocking.
Result<void> adopt_passwords(const instance::Options& options, const Destination& destination);
Result<void> mark_password_shown(const instance::Options& options);
// False if mk has made the password, and has not printed it on this server.
bool owner_has_password(const instance::Options& options);

// Gives the other servers a password that has opened the backups.
rt::Task<Result<void>> share_password(const Run& run, std::string password);
// The same for the one that a restore has adopted.
rt::Task<Result<void>> share_adopted_password(const Run& run);
// Copies the shared passwords to this server's disk, where commands find them while mk is stopped.
rt::Task<Result<void>> fetch_shared_password(const Run& run);
// Retires all known passwords, and shares a new one. Returns {"hasBackups": ...}.
rt::Task<Result<api::Json>> change_password(const Run& run);
// The answer for unseal_password(). It also has "destinations".
rt::Task<Result<api::Json>> describe_password(const Run& run);

}  // namespace mk::backup

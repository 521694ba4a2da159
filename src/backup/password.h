#pragma once

#include "run.h"

// The password of the backups. Without --backup-password-file, a server tries the one that the servers share
// in a Secret, and then the one that it has derived or that a restore has left.
namespace mk::backup {

// The destination with the first of this machine's passwords that opens it. `cache` is as for Catalog.
// Blocking.
Result<Catalog> open_with_password(const instance::Options& options, const std::string& address,
                                   const std::string& scratch, const std::string& cache,
                                   const std::shared_ptr<restic::Control>& control);

// Derives this server's password unless it has one. All servers derive the same. Blocking.
Result<void> ensure_password(const Server& server);
// Makes it this machine's password, after a restore with it. Blocking.
Result<void> adopt_password(const instance::Options& options, const std::string& password);
std::string password_shown_mark(const instance::Options& options);

// Gives the other servers a password that has opened the backups.
rt::Task<Result<void>> share_password(const Run& run, std::string password);
// The same for the one that a restore has adopted.
rt::Task<Result<void>> share_adopted_password(const Run& run);
// Copies the shared password to this server's disk, where commands find it while mk is stopped.
rt::Task<Result<void>> fetch_shared_password(const Run& run);
// {"password": ..., "destinations": [...]}, as show_password() finds it.
rt::Task<Result<api::Json>> describe_password(const Run& run);

}  // namespace mk::backup

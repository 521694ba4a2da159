#pragma once

#include <string>
#include <vector>

#include "mk/api/json.h"
#include "mk/base/result.h"

namespace mk::instance {

// The keys of service account tokens.
struct AccountKeys {
  std::string signing;             // private, PEM
  std::vector<std::string> older;  // public, PEM: earlier keys, and those of a migration, that still verify
  // Hashes of all earlier signing keys, which order two states of one cluster.
  std::vector<std::string> former;
  bool changed = false;  // rotated or retired at least once

  std::vector<std::string> all() const;  // the signing key first
  // Is this a later state of `other`? False in both directions for the keys of two clusters.
  bool follows(const AccountKeys& other) const;
};

// The new key signs, and the present one still verifies.
AccountKeys with_new_key(AccountKeys keys, std::string_view signing);
// Only the signing key verifies.
AccountKeys without_older_keys(AccountKeys keys);

api::Json to_json(const AccountKeys& keys);
Result<AccountKeys> parse_account_keys(const api::Json& json);

// Below <data-dir>/server. The description exists once the keys have changed. The other two files are then
// copies of it, for releases that do not read it.
inline constexpr const char *kAccountKeys = "tls/service-account-keys.json",
                            *kServiceAccountKey = "tls/service-account.key",
                            *kOlderServiceAccountKeys = "tls/older-service-account.pub";

// From the contents of those three files, each empty if the file is absent.
Result<AccountKeys> read_account_keys(const std::string& description, const std::string& signing,
                                      const std::string& older);
// Makes the first key if the data directory has none. It is an RSA key, because some verifiers know only
// RS256.
Result<AccountKeys> load_account_keys(const std::string& data_dir);
// After a crash, the next load_account_keys() finds either these keys or the previous ones.
Result<void> keep_account_keys(const AccountKeys& keys, const std::string& data_dir);

}  // namespace mk::instance

#include "mk/instance/account_keys.h"

#include <catch2/catch.hpp>

#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/instance/cluster_secrets.h"
#include "mk/pki/jwt.h"

using namespace mk;
using instance::AccountKeys;

namespace {

struct Server {
  Server() { options.data_dir = dir.path(); }
  instance::ServerFiles load() const {
    return instance::load_server_files(options, {}, {}, 1'790'000'000).value();
  }
  std::string path(const char* name) const { return dir.path() + "/server/" + name; }
  // Stores the keys, and returns what a snapshot or a joining server would get.
  std::string keep(const AccountKeys& keys) const {
    REQUIRE(instance::keep_account_keys(keys, dir.path()).ok());
    return instance::share_secrets(load(), options);
  }

  TempDir dir;
  instance::Options options;
};

AccountKeys rotated(AccountKeys keys) {
  return with_new_key(std::move(keys), pki::make_private_key());
}

bool verifies(const AccountKeys& keys, const std::string& signing) {
  return pki::verify_jwt(keys.all(), pki::sign_jwt(signing, "{}")).ok();
}

}  // namespace

TEST_CASE("earlier service account keys verify until they are retired") {
  const auto first = Server().load().account_keys, foreign = Server().load().account_keys;
  const auto second = rotated(first), third = rotated(second), retired = without_older_keys(third);
  CHECK(
      (verifies(third, first.signing) && verifies(third, second.signing) && verifies(third, third.signing)));
  CHECK((!verifies(retired, first.signing) && !verifies(retired, second.signing) &&
         verifies(retired, third.signing)));
  const std::vector<AccountKeys> states{first, second, third, retired, rotated(retired)};
  for (std::size_t i = 0; i < states.size(); ++i) {
    for (std::size_t j = 0; j < states.size(); ++j) CHECK(states[i].follows(states[j]) == (i > j));
    CHECK((!states[i].follows(foreign) && !foreign.follows(states[i])));
  }
}

TEST_CASE("a start finds the rotated service account keys after a crash between two files") {
  const Server server;
  const auto first = server.load().account_keys, second = rotated(first);
  REQUIRE(write_file(server.path(instance::kAccountKeys), api::to_json(to_json(second)), 0600).ok());
  CHECK(server.load().account_keys.all() == second.all());
  CHECK(read_file(server.path(instance::kServiceAccountKey)).value() == second.signing + "\n");
  REQUIRE(write_file(server.path(instance::kAccountKeys), "{}", 0600).ok());
  CHECK(instance::load_account_keys(server.dir.path()).error().is(Reason::kInvalid));
}

TEST_CASE("a restore keeps the later service account keys, and a joining server gets them") {
  const Server server, other;
  const auto first = server.load().account_keys, second = rotated(first);
  const std::string original = instance::share_secrets(server.load(), server.options),
                    rotated = server.keep(second), retired = server.keep(without_older_keys(second));
  const Server restored;
  for (const auto& [snapshot, keys] : {std::pair(&original, 1u),
                                       {&rotated, 2u},
                                       {&original, 2u},
                                       {&rotated, 2u},
                                       {&retired, 1u},
                                       {&rotated, 1u}}) {
    REQUIRE(instance::restore_secrets(*snapshot, restored.options).ok());
    CHECK(restored.load().account_keys.all().size() == keys);
  }
  CHECK(restored.load().account_keys.signing == second.signing);
  Server joining;
  REQUIRE(instance::take_secrets(rotated, joining.options).ok());
  CHECK(joining.load().account_keys.all() == second.all());
  other.load();
  CHECK(instance::restore_secrets(rotated, other.options).error().is(Reason::kConflict));
}

TEST_CASE("the service account keys of a migration can be retired without a rotation") {
  const Server server;
  server.load();
  const std::string imported = pki::make_private_key();
  REQUIRE(write_file(server.path(instance::kOlderServiceAccountKeys), pki::public_key_pem(imported)).ok());
  const std::string before = instance::share_secrets(server.load(), server.options);
  CHECK(verifies(server.load().account_keys, imported));
  server.keep(without_older_keys(server.load().account_keys));
  REQUIRE(instance::restore_secrets(before, server.options).ok());
  CHECK(!verifies(server.load().account_keys, imported));
}

#include "destination/repository_access.h"

#include <fmt/core.h>
#include <openssl/evp.h>

#include <catch2/catch.hpp>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/temp_dir.h"
#include "mk/pki/certificate.h"
#include "mk/pki/foreign.h"
#include "mk/restic/restic.h"
#include "mk/rt/loop.h"
#include "skip.h"

using namespace mk;
using namespace mk::backup;

namespace {

using Action = restic::NodeJob::Action;

const unsigned char* raw(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

std::string encrypted(const EVP_CIPHER* kind, std::string_view key, std::string_view nonce,
                      std::string text) {
  EVP_CIPHER_CTX* run = EVP_CIPHER_CTX_new();
  int size = 0;
  EVP_EncryptInit_ex(run, kind, nullptr, raw(key), raw(nonce));
  EVP_EncryptUpdate(run, reinterpret_cast<unsigned char*>(text.data()), &size, raw(text),
                    static_cast<int>(text.size()));
  EVP_CIPHER_CTX_free(run);
  return text;
}

const std::string kMasterKey = std::string(32, 'e') + std::string(16, 'k') + std::string(16, 'r');

std::string sealed(const std::string& text, const std::string& key = kMasterKey,
                   const std::string& nonce = random_token(16)) {
  const std::string hidden = encrypted(EVP_aes_256_ctr(), key, nonce, text);
  const std::string once =
      key.substr(48) + encrypted(EVP_aes_128_ctr(), key.substr(32), nonce, std::string(16, '\0'));
  std::string mac(16, '\0');
  EVP_Q_mac(nullptr, "POLY1305", nullptr, nullptr, nullptr, once.data(), once.size(), raw(hidden),
            hidden.size(), reinterpret_cast<unsigned char*>(mac.data()), mac.size(), nullptr);
  return nonce + hidden + mac;
}

std::string word(std::size_t value) {
  return {static_cast<char>(value), static_cast<char>(value >> 8), static_cast<char>(value >> 16),
          static_cast<char>(value >> 24)};
}

// A pack with one blob, and the text of its index.
struct TestPack {
  explicit TestPack(const std::string& content) {
    const std::string blob = sealed(content),
                      header = sealed('\0' + word(blob.size()) + pki::sha256(content));
    file = blob + header + word(header.size());
    index = fmt::format(
        R"({{"packs":[{{"id":"{}","blobs":[{{"id":"{}","type":"data","offset":0,"length":{}}}]}}]}})",
        pki::sha256_hex(file), pki::sha256_hex(content), blob.size());
  }
  std::string file, index;
};

std::string snapshot_file(const std::string& tags) {
  return sealed(
      fmt::format(R"({{"time":"2027-01-01T00:00:00Z","tree":"{}","tags":[{}]}})", pki::sha256_hex(""), tags));
}

std::string lock_file(bool is_exclusive, std::chrono::minutes age = {}) {
  const auto time =
      std::chrono::time_point_cast<rt::WallTime::duration>(std::chrono::system_clock::now() - age);
  return sealed(fmt::format(R"({{"time":"{}","exclusive":{}}})", rt::format_time(time), is_exclusive));
}

// Repositories with one indexed pack each. Their key is cheap to derive.
struct Repositories {
  TempDir root;
  std::shared_ptr<FileStore> store = make_directory_store(root.path());
  TestPack old{"old"};
  std::string old_id = pki::sha256_hex(old.file);
  std::shared_ptr<RepositoryAccess> access;

  Repositories() {
    const std::string salt(64, 's');
    const std::string master = fmt::format(
        R"({{"mac":{{"k":"{}","r":"{}"}},"encrypt":"{}"}})", base64_encode(kMasterKey.substr(32, 16)),
        base64_encode(kMasterKey.substr(48)), base64_encode(kMasterKey.substr(0, 32)));
    const std::string key =
        fmt::format(R"({{"kdf":"scrypt","N":16,"r":1,"p":1,"salt":"{}","data":"{}"}})", base64_encode(salt),
                    base64_encode(sealed(master, *pki::scrypt("password", salt, {16, 1, 1}, 64))));
    const std::string config =
        fmt::format(R"({{"version":2,"id":"{}","chunker_polynomial":"25b468838dcb75"}})", old_id);
    for (const std::string repository : {"site", "volumes/own", "volumes/own2"}) {
      REQUIRE(make_dirs(root.path() + "/" + repository + "/data").ok());
      REQUIRE(store->write(repository + "/config", sealed(config)).ok());
      put("keys", key, repository);
      put("data", old.file, repository);
      put("index", sealed(old.index), repository);
    }
    begin(Action::kSave);
  }

  void begin(Action action) {
    const restic::NodeJob job{
        .action = action, .items = {{"pv", "volumes/own", "password"}}, .tag = "cluster=a,run=b"};
    access = std::make_shared<RepositoryAccess>(store, job, root.path() + "/scratch");
  }
  void put(const std::string& type, const std::string& file,
           const std::string& repository = "volumes/own") const {
    REQUIRE(store->write(path_in(repository, type, pki::sha256_hex(file)), file).ok());
  }
  bool has(const std::string& type, const std::string& file) const {
    return store->read(path_in("volumes/own", type, pki::sha256_hex(file))).ok();
  }
  restic::FileResponse ask(const char* method, const std::string& path, const std::string& body = "",
                           const char* range = "") const {
    return *access->serve({method, path, range, body});
  }
  // Returns the reason of a refusal.
  std::string upload(const std::string& type, const std::string& file) const {
    const bool was_there = has(type, file);
    const auto answer = ask("POST", "volumes/own/" + type + "/" + pki::sha256_hex(file), file);
    CHECK(has(type, file) == (was_there || answer.status == 200));
    return answer.body;
  }
  int unlock(const std::string& file) const {
    return ask("DELETE", "volumes/own/locks/" + pki::sha256_hex(file)).status;
  }
};

bool lacks_restic() {
  if (restic::installed_version().ok()) return false;
  mk::skip("needs restic");
  return true;
}

rt::Task<Result<void>> job_until_timeout(rt::ManualClock& clock) {
  co_await rt::when_idle();
  clock.advance(std::chrono::seconds(2));
  co_await clock.sleep_for(std::chrono::hours(1));
  co_return ok();
}

rt::Task<> cancel_job(std::shared_ptr<RepositoryAccess> access) {
  rt::BlockingPool pool(1);
  rt::ManualClock clock;
  const auto ended = co_await rt::with_timeout(clock, std::chrono::seconds(1),
                                               close_after(job_until_timeout(clock), access, pool, clock));
  CHECK(!ended);
}

using Catch::Contains;

}  // namespace

TEST_CASE_METHOD(Repositories,
                 "a node reads and adds to the repositories of its job, and can change nothing else") {
  const TestPack added("added");
  const std::string added_id = pki::sha256_hex(added.file);
  CHECK(ask("GET", "volumes/own/config").body == *store->read("volumes/own/config"));
  CHECK(ask("GET", "volumes/own/data/" + old_id, "", "bytes=1-999").body == old.file.substr(1));
  CHECK(ask("GET", "volumes/own/data/" + old_id, "", "bytes=999-").status == 416);
  put("snapshots", "old");
  CHECK(ask("GET", "volumes/own/snapshots/").body ==
        R"([{"name":")" + pki::sha256_hex("old") + R"(","size":3}])");
  CHECK(ask("GET", "volumes/own/index/" + added_id).status == 404);
  CHECK(upload("data", added.file).empty());
  CHECK(ask("POST", "volumes/own/data/" + old_id, added.file).status == 400);

  for (const char* method : {"GET", "HEAD", "POST", "DELETE"})
    for (const std::string& path : std::vector<std::string>{
             "site/config", "site/keys/", "site/data/" + old_id, "volumes/own2/data/" + old_id,
             "volumes/own/../own2/config", "volumes/own/../../site/keys/" + old_id, "volumes/own/keys/..",
             "volumes/own/../" + old_id, "volumes/own/data/", "volumes/own/", "volumes/", ""})
      CHECK(ask(method, path, old.file).status == 403);
  for (const char* type : {"data", "index", "keys", "snapshots"})
    CHECK(ask("DELETE", fmt::format("volumes/own/{}/{}", type, old_id)).status == 403);
  CHECK(ask("POST", "volumes/own/config", added.file).status == 403);
  CHECK(ask("POST", "volumes/own/keys/" + added_id, added.file).status == 403);
  begin(Action::kDiscard);
  CHECK(ask("GET", "volumes/own/config").status == 403);
  begin(Action::kRestore);
  CHECK(ask("GET", "volumes/own/data/" + old_id).body == old.file);
  CHECK(ask("POST", "volumes/own/data/" + added_id, added.file).status == 403);
}

TEST_CASE_METHOD(Repositories, "an uploaded pack has a header that fits it, and only new blobs") {
  CHECK_THAT(upload("data", "noise"), Contains("header"));
  CHECK_THAT(upload("data", "x" + TestPack("longer").file), Contains("header"));
  CHECK_THAT(upload("data", TestPack("old").file), Contains("already has"));
  // A repair may still need a pack whose index is lost.
  const TestPack orphan("orphan");
  put("data", orphan.file);
  CHECK_THAT(upload("data", orphan.file), Contains("already has"));
  REQUIRE(access->close().ok());
  CHECK(has("data", orphan.file));
}

TEST_CASE_METHOD(Repositories, "an uploaded index describes the packs of its job, once") {
  if (lacks_restic()) return;
  const TestPack pack("new"), twin("new");
  CHECK_THAT(upload("index", sealed(pack.index)), Contains("not uploaded"));
  REQUIRE(upload("data", pack.file).empty());
  REQUIRE(upload("data", twin.file).empty());
  CHECK_THAT(upload("index", std::string(99, 'x')), Contains("not sealed with this key"));
  CHECK_THAT(upload("index", sealed(pack.index, kMasterKey, std::string(16, '\0'))), Contains("nonce"));
  CHECK_THAT(upload("index", sealed(old.index)), Contains("not uploaded"));
  CHECK_THAT(upload("index", sealed(R"({"packs":[]})")), Contains("no pack"));
  CHECK_THAT(upload("index", sealed(R"({"supersedes":[],)" + pack.index.substr(1))), Contains("supersedes"));
  CHECK_THAT(upload("index", sealed(replace_all(pack.index, pki::sha256_hex("new"), pki::sha256_hex("old")))),
             Contains("differs"));
  CHECK_THAT(upload("index", sealed(replace_all(pack.index, ":35}", ":34}"))), Contains("differs"));

  // Frames of zstd with one raw block. libzstd accepts a window of 1 GiB, and restic does not.
  const std::string start = "\2\x28\xb5\x2f\xfd",
                    block = word(pack.index.size() << 3 | 1).substr(0, 3) + pack.index;
  CHECK_THAT(upload("index", sealed(start + "\xa0" + word(1 << 30) + block)), Contains("too large"));
  CHECK_THAT(upload("index", sealed(start + std::string("\0\xa0", 2) + block)),
             Contains("restic list failed"));
  const std::string index = sealed(start + "\xa0" + word(pack.index.size()) + block);
  CHECK(upload("index", index).empty());
  CHECK(upload("index", index).empty());
  CHECK_THAT(upload("index", sealed(pack.index)), Contains("named before"));
  CHECK_THAT(upload("index", sealed(twin.index)), Contains("already has"));
  CHECK(names_in(root.path() + "/scratch").empty());
}

TEST_CASE_METHOD(Repositories, "an uploaded snapshot has the tags of its job, and new digits") {
  const std::string tags = R"("cluster=a","run=b")", twin = snapshot_file(tags);
  CHECK(upload("snapshots", snapshot_file(tags)).empty());
  for (const std::string& other : {std::string(R"("cluster=a")"), tags + R"(,"number=1")"})
    CHECK_THAT(upload("snapshots", snapshot_file(other)), Contains("tags"));
  CHECK_THAT(upload("snapshots", sealed("{}")), Contains("form"));
  REQUIRE(
      store->write("volumes/own/snapshots/" + pki::sha256_hex(twin).substr(0, 8) + std::string(56, '0'), "")
          .ok());
  CHECK_THAT(upload("snapshots", twin), Contains("same digits"));
}

TEST_CASE_METHOD(Repositories, "a node takes shared locks, and removes only its own and expired ones") {
  const std::string own = lock_file(false), foreign = lock_file(false),
                    expired = lock_file(true, std::chrono::minutes(31));
  put("locks", foreign);
  put("locks", expired);
  CHECK_THAT(upload("locks", lock_file(true)), Contains("exclusive"));
  CHECK_THAT(upload("locks", sealed("{}")), Contains("form"));
  CHECK_THAT(upload("locks", foreign), Contains("another program"));
  CHECK(upload("locks", own).empty());
  CHECK(unlock(foreign) == 403);
  CHECK(unlock(own) == 200);
  CHECK(unlock(expired) == 200);
  CHECK(store->list("volumes/own/locks")->size() == 1);
}

TEST_CASE_METHOD(Repositories, "a cancelled job keeps what its indexes name, and nothing else") {
  if (lacks_restic()) return;
  const TestPack indexed("indexed"), loose("loose");
  const std::string lock = lock_file(false);
  REQUIRE(upload("locks", lock).empty());
  REQUIRE(upload("data", indexed.file).empty());
  REQUIRE(upload("data", loose.file).empty());
  REQUIRE(upload("index", sealed(indexed.index)).empty());
  rt::Loop loop;
  rt::run_until_done(loop, cancel_job(access));
  CHECK(ask("GET", "volumes/own/config").status == 403);
  CHECK(has("data", indexed.file));
  CHECK(!has("data", loose.file));
  CHECK(!has("locks", lock));
}

TEST_CASE_METHOD(Repositories,
                 "only an upload needs the key, and no pack is added beside an unreadable index") {
  put("index", "damaged");
  const TestPack pack("new");
  const auto answer =
      access->serve({"POST", "volumes/own/data/" + pki::sha256_hex(pack.file), "", pack.file});
  CHECK_THAT(answer.error().message(), Contains("cannot read volumes/own/index/"));
  REQUIRE(remove_tree(root.path() + "/volumes/own/keys").ok());
  begin(Action::kSave);
  CHECK(ask("GET", "volumes/own/config").status == 200);
  CHECK(access->close().ok());
}

#include <catch2/catch.hpp>
#include <filesystem>
#include <optional>

#include "encryption/encrypted_store.h"
#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/pki/seal.h"
#include "mk/quorum/replicated_store.h"
#include "run_task.h"

using namespace mk;
using credentials::EncryptedStore;
using instance::KeyRing;

namespace {

const std::string kRoot(pki::kSealKeySize, 'r');
constexpr const char* kHidden = "correct horse battery staple";

// One server's real store with the encrypted one before it, driven from straight-line code.
struct Fixture {
  explicit Fixture(const TempDir& dir, const std::string& root = kRoot) {
    quorum::Options options;
    options.dir = dir.path() + "/db";
    options.cluster = "test";
    raw = quorum::open_single_store(loop, std::move(options)).value();
    REQUIRE(run(raw->linearize()).ok());
    store = std::make_unique<EncryptedStore>(*raw, root, [](Error error) { FAIL(error.message()); });
    store->set_feed([this](const std::vector<store::Change>& changes) {
      for (const auto& change : changes) fed += change.key + "=" + std::string(change.value.view()) + " ";
    });
    loaded = run(store->load());
  }
  template <class T>
  T run(rt::Task<T> task) {
    return run_task(loop, std::move(task));
  }
  void put(const std::string& key, const std::string& value) {
    std::vector<store::Operation> operations;
    operations.emplace_back(store::Operation::Kind::kPut, key, SharedBytes(value), store::Operation::kAny);
    REQUIRE(run(store->commit(std::move(operations), store::Durability::kDurable)).ok());
  }
  void change(const std::function<void(KeyRing&)>& how) {
    KeyRing ring = store->ring();
    how(ring);
    REQUIRE(run(store->change_ring(std::move(ring))).ok());
  }
  std::size_t rewrite() {
    std::size_t written = 0;
    REQUIRE(run(store->rewrite_some("", written)).value().empty());
    return written;
  }
  static std::string text(const store::Range& range) {
    std::string out;
    for (const auto& entry : range.entries) out += entry.key + "=" + std::string(entry.value.view()) + " ";
    return out;
  }
  std::string seen() { return text(run(store->range("", "", 0, 0)).value()); }
  std::string kept() { return text(run(raw->range("secrets/", "", 0, 0)).value()); }

  rt::Loop loop;
  std::unique_ptr<quorum::ReplicatedStore> raw;
  std::unique_ptr<EncryptedStore> store;
  std::string fed;
  Result<void> loaded;
};

void enable(KeyRing& ring) {
  ring.enabled = true;
  ring.resources = {"secrets"};
  ring.rotate(0);
}

bool disk_shows(const TempDir& dir, const std::string& what) {
  for (const auto& entry : std::filesystem::recursive_directory_iterator(dir.path())) {
    if (!entry.is_regular_file()) continue;
    if (read_file(entry.path()).value().find(what) != std::string::npos) return true;
  }
  return false;
}

}  // namespace

TEST_CASE("what is encrypted reads as it was written, and is nowhere on the disk") {
  TempDir dir;
  {
    Fixture f(dir);
    f.change(enable);
    f.put("secrets/a/b", kHidden);
    f.put("configmaps/a/b", "open text");
    CHECK(f.seen() == std::string("configmaps/a/b=open text secrets/a/b=") + kHidden + " ");
    CHECK(f.fed == std::string("secrets/a/b=") + kHidden + " configmaps/a/b=open text ");
    const auto history = f.run(f.store->history(0, 10)).value();
    REQUIRE(history.size() == 2);
    CHECK(history[0].value.view() == kHidden);
    REQUIRE(f.run(f.raw->save_snapshot(dir.path() + "/snapshot")).ok());
  }
  CHECK(disk_shows(dir, "open text"));
  CHECK(!disk_shows(dir, kHidden));
  Fixture f(dir);
  REQUIRE(f.loaded.ok());
  CHECK(f.seen().find(kHidden) != std::string::npos);
}

TEST_CASE("enabling, new keys and disabling rewrite what is there, once") {
  TempDir dir;
  Fixture f(dir);
  f.put("secrets/a/b", kHidden);
  f.change(enable);
  CHECK(f.kept().find(kHidden) != std::string::npos);
  CHECK(f.rewrite() == 1);
  const std::string first = f.kept();
  CHECK(first.find(kHidden) == std::string::npos);
  CHECK(f.rewrite() == 0);
  f.change([](KeyRing& ring) { ring.rotate(100); });
  CHECK(f.seen().find(kHidden) != std::string::npos);  // with the old key still
  CHECK(f.rewrite() == 1);
  CHECK(f.rewrite() == 0);
  CHECK(f.kept() != first);
  f.change([](KeyRing& ring) { ring.enabled = false; });
  CHECK(f.rewrite() == 1);
  CHECK(f.kept().find(kHidden) != std::string::npos);
}

TEST_CASE("an encrypted value that was moved to another key is not believed") {
  TempDir dir;
  Fixture f(dir);
  f.change(enable);
  f.put("secrets/a/b", kHidden);
  const auto entry = f.run(f.raw->range("secrets/", "", 0, 0)).value().entries.at(0);
  f.store->set_feed(nullptr);
  f.raw->set_feed(nullptr);
  std::vector<store::Operation> operations;
  operations.emplace_back(store::Operation::Kind::kPut, "secrets/a/c", entry.value, store::Operation::kAny);
  REQUIRE(f.run(f.raw->commit(std::move(operations), store::Durability::kDurable)).ok());
  CHECK(!f.run(f.store->range("secrets/a/c", "", 0, 0)).ok());
}

TEST_CASE("a lost root key is told with what to do") {
  TempDir dir;
  { Fixture(dir).change(enable); }
  Fixture f(dir, std::string(pki::kSealKeySize, 'x'));
  REQUIRE(!f.loaded.ok());
  CHECK(f.loaded.error().message().find("server/tls/encryption.key") != std::string::npos);
}

TEST_CASE("a key ring of a newer format is refused") {
  std::string text = pki::unseal(kRoot, instance::encode_ring(KeyRing(), kRoot), "mk key ring").value();
  const std::string format = "\"format\":1";
  text.replace(text.find(format), format.size(), "\"format\":2");
  const auto refused = instance::decode_ring(pki::seal(kRoot, text, "mk key ring"), kRoot);
  REQUIRE(!refused.ok());
  CHECK(refused.error().message().find("newer mk") != std::string::npos);
}

TEST_CASE("retired keys go with a rotation a day later, not before") {
  KeyRing ring;
  ring.rotate(0);
  ring.rotate(1000);
  ring.rotate(2000);
  REQUIRE(ring.keys.size() == 3);
  CHECK(ring.keys.front().id == 3);
  ring.rotate(1500 + 86400);
  CHECK(ring.keys.size() == 3);
  CHECK(ring.find(1) == nullptr);
  CHECK(ring.find(2) != nullptr);
}

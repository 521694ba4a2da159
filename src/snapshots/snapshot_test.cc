#include <catch2/catch.hpp>

#include "authentication.h"
#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/instance/cluster_secrets.h"
#include "mk/pki/certificate.h"
#include "mk/pki/seal.h"
#include "mk/rt/random.h"
#include "mk/snapshots/places.h"
#include "mk/snapshots/snapshot_file.h"
#include "mk/snapshots/snapshots.h"
#include "mk/store/sim_disk.h"
#include "save_request.h"

using namespace mk;
using snapshots::SnapshotFacts;

namespace {

std::string some_state() {
  std::string out;
  for (int i = 0; i < 100000; ++i) out += "row " + std::to_string(i * 7919) + "\n";
  return out;
}

Result<void> extract_file(store::Disk& disk, const std::string& path, const std::string& into,
                          const std::string& key = "") {
  MK_ASSIGN(const SnapshotFacts facts, snapshots::read_snapshot_facts(disk, path));
  return snapshots::extract_state(disk, path, {.facts = facts, .key = key}, into);
}

struct Folder {
  std::string path(const std::string& name) const { return dir.path() + "/" + name; }
  void save(const std::string& name, const std::string& state, bool compressed, std::string created = "2026",
            const char* cluster = "c") {
    REQUIRE(write_file(path("copy"), state).ok());
    SnapshotFacts facts;
    facts.cluster = cluster;
    facts.version = "v9";
    facts.node = "n";
    facts.created = std::move(created);
    facts.revision = 42;
    facts.compressed = compressed;
    REQUIRE(snapshots::write_snapshot(*disk, path("copy"), path("partial"), path(name), facts, {key}).ok());
    CHECK(!file_exists(path("copy")));
    CHECK(!file_exists(path("partial")));
  }

  // Of a server of the cluster "c".
  instance::Options options() const {
    instance::Options out;
    out.data_dir = data.path();
    out.snapshot_dir = dir.path();
    REQUIRE(make_dirs(out.paths().server()).ok());
    REQUIRE(write_file(out.paths().cluster_id(), "c\n").ok());
    return out;
  }

  TempDir dir, data;
  std::string key;
  std::unique_ptr<store::Disk> disk = store::make_real_disk();
};

}  // namespace

TEST_CASE("a snapshot gives back the state, compressed or not, and says what it is") {
  Folder folder;
  folder.key.assign(GENERATE(0, 32), 'k');
  const std::string state = some_state();
  for (const bool compressed : {false, true}) {
    folder.save("s", state, compressed);
    const auto facts = snapshots::read_snapshot_facts(*folder.disk, folder.path("s"));
    REQUIRE(facts.ok());
    CHECK(facts->cluster == "c");
    CHECK(facts->revision == 42);
    REQUIRE(extract_file(*folder.disk, folder.path("s"), folder.path("out"), folder.key).ok());
    CHECK(read_file(folder.path("out")).value() == state);
    CHECK((read_file(folder.path("s"))->size() < state.size()) == compressed);
  }
}

TEST_CASE("a snapshot that is damaged anywhere, or cut short, is refused and leaves nothing") {
  Folder folder;
  folder.key.assign(GENERATE(0, 32), 'k');
  for (const bool compressed : {false, true}) {
    folder.save("s", some_state(), compressed);
    const std::string whole = read_file(folder.path("s")).value();
    const auto refused = [&](const std::string& content) {
      REQUIRE(write_file(folder.path("bad"), content).ok());
      const auto result = extract_file(*folder.disk, folder.path("bad"), folder.path("out"), folder.key);
      return !result.ok() && result.error().is(Reason::kInvalid) && !file_exists(folder.path("out"));
    };
    for (std::size_t at = 0; at < whole.size(); at += whole.size() / 40) {
      std::string damaged = whole;
      damaged[at] = static_cast<char>(damaged[at] ^ 4);
      CHECK(refused(damaged));
    }
    for (const std::size_t size : {std::size_t{0}, std::size_t{10}, whole.size() / 2, whole.size() - 1})
      CHECK(refused(whole.substr(0, size)));
  }
}

TEST_CASE("a snapshot of a newer format is refused with the version that reads it") {
  Folder folder;
  folder.save("s", "state", false);
  std::string file = read_file(folder.path("s")).value();
  const std::string format = "\"format\":1";
  file.replace(file.find(format), format.size(), "\"format\":3");
  const std::size_t facts = 5, footer = file.size() - 48;
  file.replace(footer, 32, pki::sha256(std::string_view(file).substr(facts, footer - facts)));
  REQUIRE(write_file(folder.path("s"), file).ok());
  const auto refused = snapshots::read_snapshot_facts(*folder.disk, folder.path("s"));
  REQUIRE(!refused.ok());
  CHECK(refused.error().message().find("format 3, written by mk v9") != std::string::npos);
}

TEST_CASE("a power cut at any moment leaves a snapshot whole under its name, or not there") {
  const auto random = rt::make_random(3);
  int whole = 0, absent = 0;
  for (std::uint64_t calls = 1; whole < 5 && calls < 200; ++calls) {
    const auto disk = store::SimDisk::make(*random);
    REQUIRE(disk->make_dirs("/s").ok());
    const std::string state(20000, 's');
    {
      const auto copy = disk->open("/s/copy", store::Disk::Open::kCreate).value();
      REQUIRE(copy->write(0, state).ok());
    }
    store::SimDisk::Faults faults;
    faults.calls_left = calls;
    disk->set_faults(faults);
    SnapshotFacts facts;
    facts.compressed = calls % 2 == 0;
    const bool done = snapshots::write_snapshot(*disk, "/s/copy", "/s/partial", "/s/final", facts).ok();
    disk->cut_power();
    disk->set_faults({});
    const bool there = disk->exists("/s/final").value();
    CHECK((there || !done));
    if (there) CHECK(extract_file(*disk, "/s/final", "/s/out").ok());
    ++(there ? whole : absent);
  }
  CHECK(whole >= 5);
  CHECK(absent >= 3);
}

TEST_CASE("a full disk keeps no half snapshot") {
  const auto random = rt::make_random(3);
  const auto disk = store::SimDisk::make(*random);
  REQUIRE(disk->make_dirs("/s").ok());
  REQUIRE(disk->open("/s/copy", store::Disk::Open::kCreate).value()->write(0, std::string(20000, 's')).ok());
  store::SimDisk::Faults faults;
  faults.capacity = 20100;
  disk->set_faults(faults);
  const auto written = snapshots::write_snapshot(*disk, "/s/copy", "/s/partial", "/s/final", SnapshotFacts());
  REQUIRE(!written.ok());
  CHECK(written.error().is(Reason::kServiceUnavailable));
  CHECK(disk->list("/s")->empty());
}

TEST_CASE("the cluster's secrets in a snapshot open with its token alone") {
  const std::string sealed = instance::seal_secrets("the CA's key", "token");
  CHECK(sealed.find("the CA's key") == std::string::npos);
  CHECK(instance::unseal_secrets(sealed, "token").value() == "the CA's key");
  const auto refused = instance::unseal_secrets(sealed, "another");
  REQUIRE(!refused.ok());
  CHECK(refused.error().message().find("--token") != std::string::npos);
}

TEST_CASE("pruning keeps the newest of one kind and node, and leaves the others alone") {
  Folder folder;
  instance::Options options = folder.options();
  options.node_name = "n";
  options.snapshot_retention = 2;
  for (const char* time : {"1", "2", "3", "4"}) folder.save(std::string("a-n-") + time, "x", false, time);
  for (const char* other : {"a-m-1", "b-n-1", "a-n-x"}) folder.save(other, "x", false);
  const auto gone = snapshots::prune_snapshots(options, "a");
  REQUIRE(gone.ok());
  REQUIRE(gone->size() == 2);
  CHECK((*gone)[0].name == "a-n-1");
  CHECK(snapshots::list_snapshots(options)->size() == 5);
  REQUIRE(snapshots::delete_snapshot(options, "a-n-4").ok());
  CHECK(snapshots::delete_snapshot(options, "a-n-4").error().is(Reason::kNotFound));
}

TEST_CASE("a new snapshot is kept although a clock that was ahead gave the others later times") {
  Folder folder;
  instance::Options options = folder.options();
  for (const char* time : {"1", "7", "8"}) folder.save(std::string("a-n-") + time, "x", false, time);
  const auto places = snapshots::Places::local(options);
  const auto gone = places.prune(places.here(), "a-n-", 2, "a-n-1").value();
  REQUIRE(gone.size() == 1);
  CHECK(gone[0].name == "a-n-7");
}

TEST_CASE("a retention of 0 keeps all snapshots, also in a bucket that has no retention of its own") {
  Folder folder;
  instance::Options options = folder.options();
  options.node_name = "n";
  options.snapshot_retention = 0;
  for (const char* time : {"1", "2", "3"}) folder.save(std::string("a-n-") + time, "x", false, time);
  CHECK(snapshots::prune_snapshots(options, "a").value().empty());
  CHECK(snapshots::list_snapshots(options)->size() == 3);
  CHECK(snapshots::bucket_retention(options) == 0);
  options.s3.retention = "2";
  CHECK(snapshots::bucket_retention(options) == 2);
}

TEST_CASE("pruning neither counts nor deletes snapshots of k3s") {
  Folder folder;
  instance::Options options = folder.options();
  options.node_name = "n";
  options.snapshot_retention = 1;
  REQUIRE(make_dirs(folder.path("lost+found")).ok());
  for (const char* name : {"a-n-1", "a-n-4"})
    REQUIRE(write_file(folder.path(name), std::string(4096, 'e')).ok());
  for (const char* time : {"2", "3"}) folder.save(std::string("a-n-") + time, "x", false, time);
  const auto gone = snapshots::prune_snapshots(options, "a").value();
  REQUIRE(gone.size() == 1);
  CHECK(gone[0].name == "a-n-2");
}

TEST_CASE("pruning takes the snapshots from before a reset, and spares another cluster's of the same node") {
  Folder folder;
  instance::Options options = folder.options();
  options.node_name = "n";
  options.snapshot_retention = 1;
  REQUIRE(write_file(options.paths().former_cluster_ids(), "former\n").ok());
  folder.save("a-n-1", "x", false, "1", "lost");
  folder.save("a-n-2", "x", false, "2", "lost");
  folder.save("a-n-3", "x", false, "3", "former");
  folder.save("a-n-4", "x", false, "4");
  const auto gone = snapshots::prune_snapshots(options, "a").value();
  REQUIRE(gone.size() == 1);
  CHECK(gone[0].name == "a-n-3");
  const auto places = snapshots::Places::local(options);
  CHECK(places.find_predecessor(places.here(), "n").value().value().name == "a-n-2");
}

TEST_CASE("what a snapshot is asked for reaches the server") {
  instance::Options asks, has;
  asks.s3.on = true;
  asks.s3.bucket = "b";
  asks.s3.secret_key = "k";
  asks.s3.insecure = true;
  const auto request = api::parse_json(snapshots::save_request(asks, "before-upgrade"), own_data()).value();
  CHECK(snapshots::read_save_request(request, has) == "before-upgrade");
  CHECK(has.s3.on);
  CHECK(has.s3.bucket == "b");
  CHECK(has.s3.secret_key == "k");
  CHECK(has.s3.insecure);
  CHECK(!has.snapshot_compress);
}

TEST_CASE("the token authenticates a snapshot's state and facts") {
  Folder folder;
  const auto write = [&](const std::string& state, const SnapshotFacts& facts,
                         const snapshots::SnapshotProtection& protection) {
    REQUIRE(write_file(folder.path("copy"), state).ok());
    REQUIRE(snapshots::write_snapshot(*folder.disk, folder.path("copy"), folder.path("partial"),
                                      folder.path("s"), facts, protection)
                .ok());
    return snapshots::read_snapshot_facts(*folder.disk, folder.path("s")).value();
  };
  SnapshotFacts facts;
  facts.compressed = GENERATE(false, true);
  facts = write("state", facts,
                snapshots::protect_snapshot(snapshots::StateForm::kReadable, R"({"files":{}})", "token"));
  CHECK(snapshots::open_snapshot(facts, "token").value().authenticated);
  // Both files have valid checksums and the original's sealed secrets.
  CHECK(snapshots::open_snapshot(write("other", facts, {}), "token").error().is(Reason::kInvalid));
  facts.version = "an earlier release";
  CHECK(snapshots::open_snapshot(write("state", facts, {}), "token").error().is(Reason::kInvalid));
  facts.secrets = instance::seal_secrets(R"({"files":{}})", "token");  // as earlier releases seal them
  CHECK_FALSE(snapshots::open_snapshot(write("state", facts, {}), "token").value().authenticated);
}

TEST_CASE("an encrypted snapshot shows nothing of its state, and its token alone gives the state back") {
  constexpr std::size_t kPiece = (256 << 10) - pki::kSealOverhead;
  Folder folder;
  const std::string file = folder.path("s");
  const std::string state = some_state().substr(0, GENERATE_COPY(kPiece - 1, kPiece, kPiece + 1, 3 * kPiece));
  REQUIRE(write_file(folder.path("copy"), state).ok());
  const auto protection =
      snapshots::protect_snapshot(snapshots::StateForm::kEncrypted, R"({"files":{}})", "token");
  REQUIRE(snapshots::write_snapshot(*folder.disk, folder.path("copy"), folder.path("partial"), file, {},
                                    protection)
              .ok());
  CHECK(read_file(file)->find("row 7919") == std::string::npos);
  CHECK(read_file(file)->find(protection.key) == std::string::npos);
  SnapshotFacts facts = snapshots::read_snapshot_facts(*folder.disk, file).value();
  const auto opened = snapshots::open_snapshot(facts, "token");
  REQUIRE(snapshots::extract_state(*folder.disk, file, opened.value(), folder.path("out")).ok());
  CHECK(read_file(folder.path("out")).value() == state);
  if (state.size() != kPiece) return;  // The derivation of a key is slow.
  CHECK(snapshots::open_snapshot(facts, "other").error().is(Reason::kForbidden));
  facts.encrypted = false;
  CHECK(snapshots::open_snapshot(facts, "token").error().is(Reason::kInvalid));
}

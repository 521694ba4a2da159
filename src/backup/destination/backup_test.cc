#include <catch2/catch.hpp>
#include <random>

#include "destination/destination.h"
#include "destination/manifest.h"
#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/pki/sha256.h"

using namespace mk;
using namespace mk::backup;

namespace {

std::string id_of(std::string_view bytes) {
  pki::Sha256 hash;
  hash.update(bytes);
  return hash.hex();
}

std::string parts_of(std::string_view text) {
  const auto parsed = DestinationAddress::parse(text);
  return parsed.ok() ? parsed->host + "|" + parsed->port + "|" + parsed->path : "refused";
}

Manifest backup_of(const std::string& cluster, const std::string& inconsistency) {
  return {.cluster = cluster,
          .entries = {{.repository = "volumes/a", .snapshot = "0123abcd", .inconsistency = inconsistency}}};
}

}  // namespace

TEST_CASE("a destination has the spellings of restic and of other programs") {
  CHECK(parts_of(" /mnt/my disk/ ") == "||/mnt/my disk");
  CHECK(parts_of("file:///mnt/usb") == "||/mnt/usb");
  CHECK(parts_of("sftp://me@nas/srv/mk") == "me@nas||/srv/mk");
  CHECK(parts_of("sftp://me@nas:2222//srv/mk") == "me@nas|2222|/srv/mk");
  CHECK(parts_of("sftp://me@[fd00::1]:22/~/mk") == "me@[fd00::1]|22|mk");
  CHECK(parts_of("sftp:nas:backups/mk") == "nas||backups/mk");
  CHECK(parts_of("s3://bucket") == "bucket||");
  CHECK(parts_of("s3://bucket//a//b/") == "bucket||a/b");
  for (const char* text :
       {"", "mnt/usb", "s3://", "s3:host/bucket", "s3://b/../c", "sftp://nas", "sftp://me:secret@nas/mk",
        "sftp://-oProxyCommand=x/mk", "sftp://nas/a\"b", "sftp://nas/a\nrm b", "rest:http://host/"})
    CHECK(parts_of(text) == "refused");
  CHECK(DestinationAddress::parse("sftp://me:secret@nas/mk").error().message().find("secret") ==
        std::string::npos);
}

TEST_CASE("no accepted remote destination has a character that sftp or ssh would interpret") {
  const char* pieces[] = {"sftp:", "sftp://", "s3://", "/",  ":", "@",  "nas", "22", "[", "]",
                          "-",     "~",       " ",     "\"", "'", "\\", "\n",  "*",  "é"};
  std::mt19937 random(1);
  int accepted = 0;
  for (int round = 0; round < 20000; ++round) {
    std::string text = pieces[random() % 3];
    for (auto count = random() % 7; count > 0; --count)
      text += pieces[3 + random() % (std::size(pieces) - 3)];
    const auto parsed = DestinationAddress::parse(text);
    if (!parsed.ok()) continue;
    ++accepted;
    if ((parsed->host + parsed->port + parsed->path).find_first_of("\"'\\\n*") != std::string::npos ||
        parsed->host.find(' ') != std::string::npos)
      FAIL(text);
  }
  CHECK(accepted > 100);
}

TEST_CASE("a repository's password tells nothing of the others") {
  const Destination destination = Destination::temporary("/backups", "secret");
  CHECK(destination.password_of("site") == "secret");
  CHECK(destination.password_of("volumes/a") == id_of("secret/volumes/a"));
}

TEST_CASE("each epoch has repositories of its own, whose passwords come from that epoch alone") {
  Destination destination = Destination::temporary("/backups", "");
  destination.set_passwords({"old", "new"});
  CHECK(in_epoch("volumes/a.2", 0) == "volumes/a.2");
  CHECK(in_epoch("volumes/a.2", 1) == "volumes/a.1000");
  CHECK(in_epoch(next_generation("site.1000"), 1) == "site.1001");
  CHECK(destination.password_of("site.2") == "old");
  CHECK(destination.password_of("site.1001") == "new");
  CHECK(destination.password_of("site.2000").empty());
  CHECK(destination.password_of("volumes/a.1000") == id_of("new/volumes/a.1000"));
}

TEST_CASE("a manifest is read as it was written, and one with a foreign path or a newer format is refused") {
  Manifest manifest = backup_of("own", "torn");
  manifest.number = 7;
  manifest.excluded = {"uid"};
  manifest.entries[0].is_sparse = true;
  manifest.entries[0].claim_object = api::JsonObject{{"kind", "PersistentVolumeClaim"}};
  api::Json json = manifest.to_json();
  CHECK(Manifest::from_json(json)->to_json() == json);
  api::set(json, "format", 2);
  CHECK(!Manifest::from_json(json).ok());
  for (const char* repository : {"site", "volumes/..", "volumes/a/../../site", "volumes/a\"", "other/a", ""})
    CHECK(!Entry::from_json(Entry{.repository = repository}.to_json()).ok());
  CHECK(!Entry::from_json(Entry{.repository = "volumes/a", .snapshot = "--help"}.to_json()).ok());
}

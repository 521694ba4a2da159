#include <catch2/catch.hpp>

#include "images/testing.h"
#include "mk/rt/random.h"
#include "mk/runtime/push_archive.h"
#include "mk/runtime/pushed_blobs.h"

using namespace mk;
using namespace mk::runtime;
using namespace mk::runtime::testing;
using namespace std::chrono_literals;

namespace {

constexpr rt::MonoTime kPushTime(1h);

TestImage image_of_version(const std::string& version) {
  return make_image({{{"base", AE_IFREG, "shared"}}, {{"version", AE_IFREG, version}}}, "{}");
}

PushedImage store_whole(PushedBlobs& stored, const TestImage& image) {
  for (const auto& [digest, bytes] : image.blobs) {
    REQUIRE(stored.reserve({{digest, std::ssize(bytes)}}, kPushTime).ok());
    REQUIRE(stored.append({digest, std::ssize(bytes)}, 0, bytes).ok());
  }
  return stored.examine({image.manifest}, kPushTime).value();
}

}  // namespace

TEST_CASE("a pushed name matches Docker's and Podman's spelling, and only its own digests") {
  const std::string digest = sha256_digest("index"), other = sha256_digest("other");
  const std::vector<PushedImage> images{{{.manifests = {digest}}, "docker.io/library/notes:latest"}};
  const auto resolve = [&images](const std::string& name) {
    return resolve_pushed(images, parse_reference(name).value()).value_or("");
  };
  for (const std::string& name :
       std::vector<std::string>{"notes", "localhost/notes:latest", "notes@" + digest})
    CHECK(resolve(name) == "docker.io/library/notes@" + digest);
  for (const std::string& name :
       std::vector<std::string>{"notes:v1", "localhost:5000/notes", "notes@" + other, "other@" + digest})
    CHECK(resolve(name).empty());
  CHECK(pushed_object_name("a.example/x/notes:1") != pushed_object_name("b.example/x/notes:1"));
}

TEST_CASE("a node runs the platforms that a pull would choose") {
  CHECK(runs_on({"linux/amd64", "linux/arm64"}, "arm64"));
  CHECK(runs_on({"linux/arm/v7"}, "arm64"));
  CHECK(runs_on({""}, "arm"));
  CHECK_FALSE(runs_on({"linux/amd64"}, "arm64"));
  CHECK_FALSE(runs_on({"windows/amd64"}, "amd64"));
}

TEST_CASE("an upload in any pieces and with any restarts gives the whole blob or none") {
  const auto random = rt::make_random(7);
  for (int round = 0; round < 100; ++round) {
    const TempDir dir;
    std::string bytes(1 + random->below(5000), '\0');
    for (char& each : bytes) each = static_cast<char>(random->next());
    const PushedBlob blob{sha256_digest(bytes), std::ssize(bytes)};
    auto stored = std::make_unique<PushedBlobs>(dir.path() + "/images");
    for (int attempt = 0; !file_exists(stored->path(blob.digest)); ++attempt) {
      REQUIRE(attempt < 1000);
      if (random->below(4) == 0) stored = std::make_unique<PushedBlobs>(dir.path() + "/images");
      const std::int64_t known = stored->reserve({blob}, kPushTime).value().at(0);
      const auto offset =
          random->below(5) == 0 ? random->below(bytes.size()) : static_cast<std::size_t>(known);
      std::string piece = bytes.substr(offset, 1 + random->below(2000));
      if (random->below(20) == 0) piece[0] = static_cast<char>(~piece[0]);
      (void)stored->append(blob, static_cast<std::int64_t>(offset),
                           piece);  // The loop repeats a refused piece.
    }
    CHECK(read_file(stored->path(blob.digest)).value() == bytes);
  }
}

TEST_CASE("a sweep deletes only unused blobs, and nothing while a name's manifest is missing") {
  const TempDir dir;
  PushedBlobs stored(dir.path() + "/images");
  const TestImage old = image_of_version("old"), current = image_of_version("new");
  store_whole(stored, old);
  const PushedImage named = store_whole(stored, current);
  const auto has_old = [&] { return file_exists(stored.path(old.layers[1])); };
  stored.sweep({named}, true, kPushTime + 1min);
  CHECK(has_old());  // Its upload may still be running.
  stored.sweep({named, PushedImage{{.manifests = {sha256_digest("missing")}}}}, true, kPushTime + 1h);
  CHECK(has_old());
  stored.sweep({named}, true, kPushTime + 1h);
  CHECK_FALSE(has_old());
  CHECK(stored.examine(named.manifests, kPushTime).ok());
}

TEST_CASE("an archive to push leaves no file, and is refused if it lacks a blob") {
  const TempDir dir;
  const TestImage image = image_of_version("one");
  const std::string path = dir.path() + "/image.tar";
  write_oci_archive(path, image, "localhost/notes:v1");
  const auto archive = read_push_archive(path, "", dir.path());
  REQUIRE(archive.ok());
  CHECK(archive->images.at(0).names == std::vector<std::string>{"docker.io/library/notes:v1"});
  CHECK(archive->images.at(0).parts.size() == image.blobs.size());
  CHECK(names_in(dir.path()) == std::vector<std::string>{"image.tar"});
  for (const auto& [digest, bytes] : image.blobs) {
    TestImage damaged = image;
    damaged.blobs.erase(digest);
    write_oci_archive(path, damaged, "notes:v1");
    CHECK_FALSE(read_push_archive(path, "", dir.path()).ok());
  }
}

#include "images/store.h"

#include <catch2/catch.hpp>

#include "images/test_store.h"
#include "mk/base/strings.h"
#include "skip.h"

using namespace mk;
using namespace mk::runtime;
using namespace mk::runtime::store_testing;

namespace {

rt::Task<> pull_into(LocalImages& images, std::string reference, int& good) {
  auto pulled = co_await images.pull(reference, {});
  good += pulled.ok();
}

rt::Task<> pull_twice(rt::Loop& loop, LocalImages& images, std::string reference, int& good) {
  rt::Group group(loop.executor());
  group.spawn("a", pull_into(images, reference, good));
  co_await pull_into(images, reference, good);
  while (group.size() > 0) co_await rt::yield();
}

}  // namespace

TEST_CASE("pull, find, remove", "[root]") {
  if (skip_without_root()) return;
  const auto image = small_image();
  TestRegistry registry(serve(image));
  Store store;
  const std::string name = registry.host() + "/a/b:v1";
  const auto pulled = store.pull(name);
  if (!pulled.ok()) FAIL(pulled.error().message());
  CHECK(pulled->id == image.config);
  CHECK(pulled->names == std::vector<std::string>{name});
  CHECK(pulled->digests == std::vector<std::string>{registry.host() + "/a/b@" + image.manifest});
  CHECK(pulled->size == 300001);
  CHECK(pulled->stop_signal == "SIGINT");
  CHECK(store.images.find(name));
  CHECK(store.images.find(pulled->id));
  CHECK(store.images.find(registry.host() + "/a/b@" + image.manifest));
  const auto folders = store.images.layer_folders(pulled->id);
  REQUIRE(folders);
  REQUIRE(folders->size() == 2);
  CHECK(file_exists(store.dir.path() + "/layers/" + (*folders)[0] + "/etc/conf"));
  REQUIRE(store.pull(name).ok());
  CHECK(registry.count("GET /v2/a/b/blobs/" + image.layers[0]) == 1);  // layers are here already
  {
    Store again;
    LocalImages reopened(store.loop, store.dir.path(), Registries());
    REQUIRE(reopened.open().ok());
    CHECK(reopened.find(name)->env == std::vector<std::string>{"PATH=/bin"});
  }
  store.remove(pulled->id);
  CHECK_FALSE(store.images.find(name));
  CHECK_FALSE(file_exists(store.dir.path() + "/layers/" + (*folders)[0]));
  CHECK_FALSE(store.pull(registry.host() + "/a/b:nope").ok());
  CHECK(store.pull(registry.host() + "/a/b:nope").error().is(Reason::kNotFound));
}

TEST_CASE("an image is pulled once for all who want it", "[root]") {
  if (skip_without_root()) return;
  const auto image = small_image();
  TestRegistry registry(serve(image));
  Store store;
  int good = 0;
  run(store.loop, pull_twice(store.loop, store.images, registry.host() + "/a:v1", good));
  CHECK(good == 2);
  CHECK(registry.count("/manifests/v1") == 1);
}

TEST_CASE("a lying registry leaves nothing behind") {
  const auto image = small_image();
  TestRegistry registry(serve(image, [&](const TestRequest& request, TestReply& reply) {
    if (request.target.find(image.layers[0]) != std::string::npos) reply.body[100] ^= 1;
  }));
  Store store;
  const auto pulled = store.pull(registry.host() + "/a:v1");
  REQUIRE_FALSE(pulled.ok());
  CHECK(pulled.error().is(Reason::kInvalid));
  CHECK_FALSE(file_exists(store.dir.path() + "/images/partial/" + std::string(digest_hex(image.layers[0]))));
  CHECK_FALSE(
      file_exists(store.dir.path() + "/images/blobs/sha256/" + std::string(digest_hex(image.layers[0]))));
  CHECK(store.images.list().empty());
}

TEST_CASE("a manifest asked for by digest is checked") {
  const auto image = small_image();
  TestRegistry registry(serve(image, [](const TestRequest& request, TestReply& reply) {
    if (request.target.find("/manifests/") != std::string::npos) reply.body += " ";
  }));
  Store store;
  CHECK(store.pull(registry.host() + "/a@" + image.manifest).error().is(Reason::kInvalid));
}

TEST_CASE("an interrupted download continues", "[root]") {
  if (skip_without_root()) return;
  auto image = make_image({{{"big", AE_IFREG, std::string(300000, 'x')}}}, "{}", Packing::kPlain);
  std::atomic<bool> broken = true;
  std::atomic<std::size_t> second = 0;
  TestRegistry registry(serve(image, [&](const TestRequest& request, TestReply& reply) {
    if (request.target.find(image.layers[0]) == std::string::npos) return;
    if (broken.exchange(false))
      reply.cut = 200000;
    else
      second = reply.body.size();
  }));
  Store store;
  const auto pulled = store.pull(registry.host() + "/a:v1");
  if (!pulled.ok()) FAIL(pulled.error().message());
  CHECK(second > 0);
  CHECK(second < 110000);
}

TEST_CASE("a hanging registry ends in an error") {
  TestRegistry registry([](const TestRequest&) {
    TestReply reply;
    reply.hang = true;
    return reply;
  });
  Store store;
  const auto pulled = store.pull(registry.host() + "/a:v1");
  REQUIRE_FALSE(pulled.ok());
  CHECK(pulled.error().is(Reason::kServiceUnavailable));
  CHECK(pulled.error().message().find("sent nothing for 1 s") != std::string::npos);
}

TEST_CASE("tokens and passwords are given to who asks", "[root]") {
  if (skip_without_root()) return;
  const auto image = small_image();
  std::string realm;
  const bool bearer = GENERATE(true, false);
  const std::string basic = "Basic " + base64_encode("me:secret");
  TestRegistry registry(serve(image, [&](const TestRequest& request, TestReply& reply) {
    if (request.target.starts_with("/token?")) {
      const bool good = request.header("Authorization") == basic &&
                        request.target.find("scope=repository%3Aa%2Fb%3Apull") != std::string::npos;
      reply = TestReply();
      reply.status = good ? 200 : 401;
      reply.body = R"({"token":"T"})";
    } else if (request.header("Authorization") != (bearer ? "Bearer T" : basic)) {
      reply = TestReply();
      reply.status = 401;
      reply.headers = bearer ? "WWW-Authenticate: Bearer realm=\"" + realm +
                                   "\",service=\"s\",scope=\"repository:a/b:pull\"\r\n"
                             : std::string("WWW-Authenticate: Basic realm=\"r\"\r\n");
    }
  }));
  realm = "http://" + registry.host() + "/token";
  Store store;
  const std::string name = registry.host() + "/a/b:v1";
  CHECK(store.pull(name).error().is(Reason::kForbidden));
  RegistryAuth wrong{"me", "wrong", ""}, right{"me", "secret", ""};
  CHECK(store.pull(name, {wrong}).error().is(Reason::kForbidden));
  CHECK(store.pull(name, {wrong, right}).ok());
  Store configured("configs:\n  \"" + registry.host() + "\":\n    auth: {username: me, password: secret}\n");
  CHECK(configured.pull(name).ok());
}

namespace {

// Serves the image to me:secret only, and fails with 503 while `down` is set.
TestRegistry::Handler serve_privately(const TestImage& image, const std::atomic<bool>& down) {
  return serve(image, [digest = image.manifest, &down](const TestRequest& request, TestReply& reply) {
    reply.headers = "Docker-Content-Digest: " + digest + "\r\n";
    if (down || request.header("Authorization") != "Basic " + base64_encode("me:secret")) {
      reply = TestReply();
      reply.status = down ? 503 : 401;
      reply.headers = "WWW-Authenticate: Basic realm=\"r\"\r\n";
    }
    if (request.method == "HEAD") reply.cut = 0;
  });
}

}  // namespace

TEST_CASE("a private image is used only with the credentials that pulled it", "[root]") {
  if (skip_without_root()) return;
  const auto image = small_image();
  std::atomic<bool> down = false;
  TestRegistry registry(serve_privately(image, down));
  Store store;
  const std::string tag = registry.host() + "/a:v1", digest = registry.host() + "/a@" + image.manifest;
  const RegistryAuth owner{"me", "secret", "", "secret shop/pull/1"},
      stranger{"me", "guess", "", "secret x/y/2"};
  REQUIRE(store.pull(tag, {stranger, owner}).ok());
  CHECK(store.pull(digest).error().is(Reason::kForbidden));
  CHECK(store.pull(digest, {stranger}).error().is(Reason::kForbidden));
  CHECK(store.pull(digest, {owner}).ok());
  down = true;
  CHECK(store.pull(digest, {owner}).ok());
  CHECK_FALSE(store.pull(digest).ok());

  // A copy of the Secret has access, and keeps it when its password changes.
  CHECK(store.images.find_for_pod(tag, {{"me", "secret", "", "secret other/copy/3"}}));
  LocalImages restarted(store.loop, store.dir.path(), Registries());
  REQUIRE(restarted.open().ok());
  for (const auto& reference : {tag, digest, image.config}) {
    INFO(reference);
    CHECK_FALSE(restarted.find_for_pod(reference, {}));
    CHECK_FALSE(restarted.find_for_pod(reference, {stranger}));
    CHECK(restarted.find_for_pod(reference, {owner}));
    CHECK(restarted.find_for_pod(reference, {{"me", "rotated", "", "secret other/copy/3"}}));
  }
  const std::string record =
      store.dir.path() + "/images/index/" + std::string(digest_hex(image.config)) + ".json";
  CHECK(read_file(record)->find("secret") == std::string::npos);

  // The node's own credentials open the image to all its pods.
  down = false;
  REQUIRE(store.pull(tag, {{"me", "secret", ""}}).ok());
  CHECK(store.images.find_for_pod(tag, {}));
}

TEST_CASE("an image that has no record of credentials stays open to all pods", "[root]") {
  if (skip_without_root()) return;
  const auto image = small_image();
  const std::atomic<bool> down = false;
  TestRegistry closed(serve_privately(image, down)), open(serve(image));
  const RegistryAuth owner{"me", "secret", "", "secret shop/pull/1"};
  Store store;
  write_oci_archive(store.dir.path() + "/image.tar", image, closed.host() + "/imported:v1");
  REQUIRE(store.import(store.dir.path() + "/image.tar").ok());
  for (const auto& name : {closed.host() + "/imported:v1", open.host() + "/public:v1"}) {
    REQUIRE(store.pull(name, {owner}).ok());
    CHECK(store.images.find_for_pod(name, {}));
  }
  REQUIRE(store.pull(closed.host() + "/private:v1", {owner}).ok());
  CHECK_FALSE(store.images.find_for_pod(closed.host() + "/private:v1", {}));
}

TEST_CASE("mirrors are asked first, with rewritten names", "[root]") {
  if (skip_without_root()) return;
  const auto image = small_image();
  TestRegistry registry(serve(image));
  Store store("mirrors:\n  docker.io:\n    endpoint: [\"http://127.0.0.1:1\", \"http://" + registry.host() +
              "\"]\n    rewrite: {\"^library/(.*)\": \"mirror/$1\"}\n");
  const auto pulled = store.pull("busybox:v1");
  if (!pulled.ok()) FAIL(pulled.error().message());
  CHECK(pulled->names == std::vector<std::string>{"docker.io/library/busybox:v1"});
  CHECK(registry.count("GET /v2/mirror/busybox/manifests/v1?ns=docker.io") == 1);
}

TEST_CASE("a tag that has not moved costs the registry a question, not a pull", "[root]") {
  if (skip_without_root()) return;
  const auto image = small_image();
  std::string current = image.manifest;
  TestRegistry registry(serve(image, [&](const TestRequest& request, TestReply& reply) {
    if (request.target.find("/manifests/") != std::string::npos)
      reply.headers = "Docker-Content-Digest: " + current + "\r\n";
    if (request.method == "HEAD") reply.cut = 0;
  }));
  Store store;
  const std::string name = registry.host() + "/a/b:v1";
  REQUIRE(store.pull(name).ok());
  CHECK(registry.count("HEAD ") == 0);
  CHECK(store.pull(name)->id == image.config);
  CHECK(registry.count("HEAD /v2/a/b/manifests/v1") == 1);
  CHECK(registry.count("GET /v2/a/b/manifests/v1") == 1);
  current = "sha256:" + std::string(64, 'a');
  CHECK(store.pull(name).ok());
  CHECK(registry.count("GET /v2/a/b/manifests/v1") == 2);
}

TEST_CASE("Docker Hub is one registry under both of its names") {
  const auto reference = *parse_reference("busybox");
  const auto registries = *Registries::parse(
      "mirrors:\n  docker.io:\n    endpoint: [\"https://registry-1.docker.io\", \"https://mirror.example\"]\n"
      "configs:\n  docker.io:\n    auth: {username: me, password: secret}\n");
  const auto endpoints = registries.endpoints(reference);
  REQUIRE(endpoints.size() == 2);
  CHECK_FALSE(endpoints[0].mirror);  // so a pod's own credentials are for it
  REQUIRE(endpoints[0].auth.size() == 1);
  CHECK(endpoints[0].auth[0].username == "me");
  CHECK(endpoints[1].mirror);
  CHECK(endpoints[1].auth.empty());
}

TEST_CASE("tarballs are imported", "[root]") {
  if (skip_without_root()) return;
  const auto image = small_image();
  Store store;
  const std::string tar = store.dir.path() + "/image.tar";
  for (const auto packing : {Packing::kPlain, Packing::kGzip, Packing::kZstd}) {
    write_oci_archive(tar, image, "example.com/x/y:1", packing);
    const auto imported = store.import(tar);
    if (!imported.ok()) FAIL(imported.error().message());
    REQUIRE(imported->size() == 1);
    CHECK((*imported)[0].pinned);
    CHECK(store.images.find("example.com/x/y:1"));
  }
  REQUIRE(store.import(tar, "other:2").ok());
  CHECK(store.images.find("docker.io/library/other:2"));
  CHECK(store.images.list().size() == 1);

  std::vector<TarEntry> docker;
  docker.emplace_back("c.json", AE_IFREG, image.blobs.at(image.config));
  docker.emplace_back("l0/layer.tar", AE_IFREG, image.blobs.at(image.layers[0]));
  docker.emplace_back("l1/layer.tar", AE_IFREG, image.blobs.at(image.layers[1]));
  docker.emplace_back("l2/layer.tar", AE_IFLNK, "../l1/layer.tar");
  docker.emplace_back(
      "manifest.json", AE_IFREG,
      R"([{"Config":"c.json","RepoTags":["saved:1"],"Layers":["l0/layer.tar","l2/layer.tar"]}])");
  Store second;
  write_tar(tar, docker);
  const auto imported = second.import(tar);
  if (!imported.ok()) FAIL(imported.error().message());
  CHECK(second.images.find("saved:1")->id == image.config);
  write_tar(tar, {{"x", AE_IFREG, "y"}});
  CHECK(second.import(tar).error().is(Reason::kInvalid));
}

TEST_CASE("the platform's manifest is chosen") {
  std::vector<Descriptor> list(4);
  list[0].platform = {"linux", "arm", "v6"};
  list[1].platform = {"linux", "arm", "v7"};
  list[2].platform = {"linux", "amd64", ""};
  list[3].platform = {"windows", "amd64", ""};
  for (std::size_t i = 0; i < list.size(); ++i) list[i].digest = std::to_string(i);
  CHECK(choose_platform(list, {"linux", "amd64", ""})->digest == "2");
  CHECK(choose_platform(list, {"linux", "arm", "v7"})->digest == "1");
  CHECK(choose_platform(list, {"linux", "arm", "v6"})->digest == "0");
  CHECK(choose_platform(list, {"linux", "arm64", "v8"})->digest == "1");
  CHECK(choose_platform(list, {"linux", "riscv64", ""}).error().is(Reason::kNotFound));
  list[0].platform = {"linux", "386", ""};
  list[2].platform = {"linux", "amd64", "v3"};
  CHECK(choose_platform(list, {"linux", "amd64", ""})->digest == "0");
  list[3].platform = {"linux", "x86_64", "v1"};
  CHECK(choose_platform(list, {"linux", "amd64", ""})->digest == "3");
  list[2].platform = {"linux", "arm64", "v9"};
  list[3].platform = {"linux", "aarch64", ""};
  CHECK(choose_platform(list, {"linux", "arm64", "v8"})->digest == "3");
}

TEST_CASE("challenges are read") {
  const auto challenge =
      parse_challenge(R"(Bearer realm="https://a/t",service="r",scope="repository:x:pull,push",error=z)");
  CHECK(challenge.at("") == "bearer");
  CHECK(challenge.at("realm") == "https://a/t");
  CHECK(challenge.at("scope") == "repository:x:pull,push");
  CHECK(challenge.at("error") == "z");
  // Gitea sends two, as two headers or as one.
  const auto token =
      parse_challenge(R"(Basic realm="Gitea, the forge", charset="UTF-8", Bearer realm="https://b/t")");
  CHECK(token.at("") == "bearer");
  CHECK(token.at("realm") == "https://b/t");
  CHECK(token.count("charset") == 0);
  CHECK(parse_challenge("Basic").at("") == "basic");
  CHECK(parse_challenge("").at("").empty());
}

// MK_TEST_IMAGE=127.0.0.1:5000/lib/bb:v1 runtime_test "[.registry]"
TEST_CASE("pull from a real registry", "[.registry]") {
  const char* image = std::getenv("MK_TEST_IMAGE");
  if (image == nullptr) return mk::skip("needs MK_TEST_IMAGE");
  if (skip_without_root()) return;
  Store store("", {10, 30});
  const auto pulled = store.pull(image);
  if (!pulled.ok()) FAIL(pulled.error().message());
  mk::remark(pulled->id + " " + std::to_string(pulled->size) + " bytes");
}

// MK_TEST_TARBALL=image.tar runtime_test "[.tarball]"
TEST_CASE("import a real tarball", "[.tarball]") {
  const char* path = std::getenv("MK_TEST_TARBALL");
  if (path == nullptr) return mk::skip("needs MK_TEST_TARBALL");
  if (skip_without_root()) return;
  Store store;
  const auto imported = store.import(path);
  if (!imported.ok()) FAIL(imported.error().message());
  for (const auto& image : *imported)
    mk::remark(join(image.names, " ") + " " + std::to_string(image.size) + " bytes");
}

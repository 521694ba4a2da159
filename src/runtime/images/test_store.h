#pragma once

#include <catch2/catch.hpp>

#include "images/store.h"
#include "images/test_registry.h"
#include "images/testing.h"
#include "mk/base/strings.h"
#include "skip.h"

// An image store and a registry's content, for the tests of pulls.
namespace mk::runtime::store_testing {

using namespace testing;

inline TestImage small_image() {
  return make_image(
      {{{"bin/", AE_IFDIR}, {"bin/sh", AE_IFREG, std::string(300000, 'x')}}, {{"etc/conf", AE_IFREG, "1"}}},
      R"({"Cmd":["sh"],"Env":["PATH=/bin"],"User":"nobody","StopSignal":"SIGINT"})");
}

// Serves one image under any repository as tag "v1"; `tweak` may spoil the reply.
inline TestRegistry::Handler serve(const TestImage& image,
                                   std::function<void(const TestRequest&, TestReply&)> tweak = nullptr) {
  return [=](const TestRequest& request) {
    TestReply reply;
    const auto path = request.target.substr(0, request.target.find('?'));
    const std::string last = path.substr(path.rfind('/') + 1);
    const auto blob = image.blobs.find(last == "v1" ? image.manifest : last);
    if (blob == image.blobs.end()) {
      reply.status = 404;
      reply.body = R"({"errors":[{"code":"MANIFEST_UNKNOWN","message":"manifest unknown"}]})";
    } else {
      reply.body = blob->second;
      if (const auto range = request.header("Range"); !range.empty()) {
        reply.status = 206;
        reply.body =
            reply.body.substr(static_cast<std::size_t>(*parse_int(range.substr(6, range.size() - 7))));
      }
    }
    if (tweak) tweak(request, reply);
    return reply;
  };
}

struct Store {
  explicit Store(const std::string& yaml = "", net::CurlLimits limits = {2, 1})
      : images(loop, dir.path(), *Registries::parse(yaml), limits) {
    REQUIRE(images.open().ok());
  }
  Result<ImageInfo> pull(std::string reference, std::vector<RegistryAuth> credentials = {}) {
    return run(loop, images.pull(reference, credentials));
  }
  Result<std::vector<ImageInfo>> import(std::string path, std::string name = "") {
    return run(loop, images.import(path, name));
  }
  void remove(std::string id) { CHECK(run(loop, images.remove(id)).ok()); }
  TempDir dir;
  rt::Loop loop;
  LocalImages images;
};

inline bool skip_without_root() {
  if (::geteuid() == 0) return false;
  mk::skip("needs root to unpack layers with their owners");
  return true;
}

}  // namespace mk::runtime::store_testing

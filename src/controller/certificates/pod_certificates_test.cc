#include "certificates/pod_certificates.h"

#include "kit/test_world.h"

using namespace mk;
using namespace mk::controller;
using namespace mk::controller::testing;
using namespace std::chrono_literals;

namespace {

const api::Gvr kAsked{"certificates.k8s.io", "v1", "podcertificaterequests"},
    kPublished{"certificates.k8s.io", "v1", "clustertrustbundles"};

}  // namespace

TEST_CASE("requests for pods' certificates go after half an hour") {
  World world;
  world.put(
      kAsked,
      "{apiVersion: certificates.k8s.io/v1, kind: PodCertificateRequest, metadata: {name: r, namespace: "
      "default}, spec: {signerName: a.b/c}}");
  world.clock.advance(29min);
  world.settle();
  CHECK(world.server.find(kAsked, api::Key("default", "r")));
  world.clock.advance(2min);
  world.settle();
  CHECK_FALSE(world.server.find(kAsked, api::Key("default", "r")));
}

TEST_CASE("pods find the API server's CA in a bundle, and no other's in its name") {
  World world;
  const auto name = std::string(api::str(serving_trust_bundle("CA").json(), "metadata.name"));
  const auto is_right = [&] {
    const auto all = world.server.all(kPublished);
    return all.size() == 1 && all.front().name() == name &&
           api::str(all.front().json(), "spec.trustBundle") == "CA";
  };
  CHECK(is_right());
  world.server.put(kPublished, serving_trust_bundle("an old CA").json());
  world.settle();
  CHECK(is_right());
}

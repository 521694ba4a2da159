#include "volumes/trust_files.h"

#include <catch2/catch.hpp>

#include "mk/api/resource.h"
#include "mk/base/strings.h"
#include "mk/pki/certificate.h"
#include "mk/pki/public_key.h"
#include "testing/node_parts.h"
#include "testing/viewed.h"

using namespace mk;
using namespace mk::kubelet;

namespace {

const api::Gvr kBundlesHere{"certificates.k8s.io", "v1", "clustertrustbundles"},
    kRequestsHere{"certificates.k8s.io", "v1", "podcertificaterequests"};

struct Site {
  Site() {
    node.options.node_name = "n1";
    node.api.put(api::resources::kNodes, yaml("{metadata: {name: n1, uid: node-uid}}"));
    node.api.put(api::resources::kServiceAccounts,
                 yaml("{metadata: {name: default, namespace: ns, uid: sa-uid}}"));
  }
  ~Site() {
    site.leases.clear();
    certificate.answer.reset();
    rt::run_until_done(node.loop, node.objects.stop());
  }

  static Json yaml(const std::string& text) { return api::parse_yaml(text).value(); }
  void settle() { kubelet::settle(node.loop, node.pool); }

  std::string bundle(const std::string& source) {
    Payload payload;
    for (int i = 0; i < 2; ++i) {  // the first look starts the watch
      const auto added = add_trust_bundle(site, payload, pod, Viewed(yaml(source)), 0644);
      settle();
      if (i == 1 && !added.done()) return added.message;
    }
    return payload["ca.pem"].content;
  }

  SetUp certify(Payload& payload) {
    SetUp out = ok();
    const Viewed source(
        yaml("{signerName: a.b/c, keyType: ECDSAP256, keyPath: key.pem, certificateChainPath: chain.pem}"));
    const auto look = [&]() -> rt::Task<> {
      out = co_await add_pod_certificate(site, certificate, payload, pod, source, 0644);
    };
    rt::run_until_done(node.loop, look());
    settle();
    return out;
  }

  // What a signer says to the request that is open.
  void answer(const std::string& status) {
    for (const auto& request : node.api.all(kRequestsHere)) {
      if (api::find(request.json(), "status.conditions") != nullptr) continue;
      Json json = request.json();
      api::set(json, "status", yaml(status));
      node.api.put(kRequestsHere, json);
    }
    settle();
  }

  NodeParts node;
  const api::Object pod{
      yaml("{metadata: {name: p, namespace: ns, uid: u}, spec: {containers: [{name: c}]}}")};
  PodSite site{node.context, PodPaths(node.options, pod), [] {}};
  PodCertificate certificate;
};

}  // namespace

TEST_CASE("a pod gets the anchors of a bundle by its name, or of all that a signer's labels choose") {
  Site pod;
  const std::string one = pki::make_ca("one", 0, 4'000'000'000).certificate_pem,
                    two = pki::make_ca("two", 0, 4'000'000'000).certificate_pem;
  const auto put = [&](const std::string& name, const std::string& anchors) {
    Json bundle =
        Site::yaml("{metadata: {name: '" + name + "', labels: {live: 'yes'}}, spec: {signerName: a.b/c}}");
    api::set(bundle, "spec.trustBundle", api::text(anchors));
    pod.node.api.put(kBundlesHere, bundle);
  };
  put("a.b:c:one", one);
  put("a.b:c:both", one + two);
  CHECK(pod.bundle("{name: 'a.b:c:one', path: ca.pem}") == one);
  const auto all =
      pod.bundle("{signerName: a.b/c, labelSelector: {matchLabels: {live: 'yes'}}, path: ca.pem}");
  CHECK(pki::pem_blocks(all).size() == 2);
  CHECK(pod.bundle("{signerName: a.b/c, path: ca.pem}") ==
        "combination of signerName and labelSelector matched zero ClusterTrustBundles");
  CHECK(pod.bundle("{name: none, path: ca.pem}") == "clustertrustbundle \"none\" not found");
  CHECK(pod.bundle("{name: none, optional: true, path: ca.pem}").empty());
  CHECK(pod.bundle("{signerName: a.b/other, labelSelector: {}, optional: true, path: ca.pem}").empty());
  CHECK(pod.node.objects.size() == 1);  // one watch serves all sources
}

TEST_CASE("a pod's certificate is asked for, waited for, and renewed in time") {
  Site pod;
  Payload payload;
  CHECK(pod.certify(payload).state == SetUp::kPending);
  const auto asked = pod.node.api.all(kRequestsHere);
  REQUIRE(asked.size() == 1);
  const Json& spec = *api::find(asked.front().json(), "spec");
  CHECK(api::str(spec, "podUID") == "u");
  CHECK(api::str(spec, "serviceAccountUID") == "sa-uid");
  CHECK(api::str(spec, "nodeUID") == "node-uid");
  CHECK(pki::requested_key(base64_decode(api::str(spec, "stubPKCS10Request")).value()).ok());

  const auto refresh = rt::format_time(pod.node.clock.now() + std::chrono::hours(1));
  const auto issued = [&](const char* chain) {
    return std::string("{certificateChain: ") + chain + ", beginRefreshAt: '" + refresh +
           "', conditions: [{type: Issued, status: 'True'}]}";
  };
  pod.answer(issued("first"));
  REQUIRE(pod.certify(payload).done());
  CHECK(payload["chain.pem"].content == "first");
  const std::string key = payload["key.pem"].content;
  CHECK(key.find("PRIVATE KEY") != std::string::npos);

  pod.node.clock.advance(std::chrono::hours(2));
  REQUIRE(pod.certify(payload).done());  // the old one, until there is another
  CHECK(payload["chain.pem"].content == "first");
  CHECK(pod.node.api.all(kRequestsHere).size() == 2);
  pod.answer(issued("second"));
  REQUIRE(pod.certify(payload).done());
  CHECK(payload["chain.pem"].content == "second");
  CHECK(payload["key.pem"].content != key);
}

TEST_CASE("a pod whose certificate is denied does not start, and is told why") {
  Site pod;
  Payload payload;
  CHECK_FALSE(pod.certify(payload).done());
  pod.answer("{conditions: [{type: Denied, status: 'True', reason: Unknown, message: who is this}]}");
  const auto denied = pod.certify(payload);
  REQUIRE(denied.state == SetUp::kFailed);
  CHECK(denied.message.ends_with("was denied: Unknown: who is this"));
}

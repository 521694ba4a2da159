#include "aggregation/front_proxy.h"

#include "mk/api/secrets.h"
#include "mk/base/strings.h"
#include "testing/test_api.h"
#include "testing/test_server.h"

using namespace mk;
using namespace mk::apiserver;

TEST_CASE("the front proxy's key is sealed, also the one that an earlier release stored") {
  testing::TestApi server;
  server.create("{apiVersion: v1, kind: Namespace, metadata: {name: kube-system}}");
  const api::Key key("kube-system", std::string(kFrontProxySecret));
  const auto earlier = pki::make_lasting_ca("front-proxy-ca", pki::kEarliest);
  const bool upgraded = GENERATE(false, true);
  if (upgraded) {
    WriteContext context =
        own_write(api::find_builtin(api::resources::kSecrets), key, server.registry().clock());
    const std::string secret =
        "{apiVersion: v1, kind: Secret, metadata: {namespace: kube-system, name: mk-front-proxy}, "
        "type: kubernetes.io/tls, data: {tls.crt: " +
        base64_encode(earlier.certificate_pem) + ", tls.key: " + base64_encode(earlier.key_pem) + "}}";
    REQUIRE(server.run(server.registry().create(context, api::parse_yaml(secret).value())).ok());
  }
  REQUIRE(server.run(publish_front_proxy(server.registry(), "client CAs", "the servers' secret")).ok());
  const api::Object stored = server.registry().cacher().get(api::resources::kSecrets, key);
  for (const auto& [name, value] : api::object(stored.json(), "data"))
    CHECK(base64_decode(value.get_string()).value().find("PRIVATE KEY") == std::string::npos);
  const std::string ca = api::secret_value(stored, "tls.crt");
  CHECK((ca == earlier.certificate_pem) == upgraded);
  const auto client = issue_front_proxy(server.registry(), "the servers' secret").value();
  CHECK(pki::verify_certificate(client.certificate_pem, ca, pki::kEarliest).ok());
  CHECK_FALSE(issue_front_proxy(server.registry(), "another secret").ok());
  REQUIRE(server.run(publish_front_proxy(server.registry(), "client CAs", "the servers' secret")).ok());
  CHECK(server.registry().cacher().get(api::resources::kSecrets, key).resource_version() ==
        stored.resource_version());
}

TEST_CASE("deleting the front proxy's Secret replaces its CA") {
  testing::TestServer server;
  client::Client& admin = server.server().client_as("admin", {"system:masters"});
  client::WatchOptions options;
  options.field_selector = "metadata.name=extension-apiserver-authentication";
  const auto watch = server.run(admin.watch(api::resources::kConfigMaps, "kube-system", options)).value();
  const auto next_published = [&] {
    const api::Object published = server.run(watch->next()).value().object;
    return std::string(api::str(published.json(), "data.requestheader-client-ca-file"));
  };
  const std::string first = next_published();
  REQUIRE(
      server.run(admin.remove(api::resources::kSecrets, api::Key("kube-system", "mk-front-proxy"), {})).ok());
  CHECK(next_published() != first);
}

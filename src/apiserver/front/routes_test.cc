#include "front/routes.h"

#include "testing/test_server.h"

using namespace mk;
using namespace mk::apiserver::testing;

namespace {

const std::string kShop = "/api/v1/namespaces/default";

// The user jane may do anything with the ConfigMap "mine", and read namespaces inside "default".
class RestrictedUser {
 public:
  RestrictedUser() {
    const std::string rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";
    create(rbac + "/roles", R"(
metadata: {name: one}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [mine], verbs: ["*"]}
  - {apiGroups: [""], resources: [namespaces, pods/log], verbs: ["*"]}
)");
    create(rbac + "/rolebindings",
           "{metadata: {name: one}, roleRef: {kind: Role, name: one}, subjects: [{kind: User, name: jane}]}");
    create(kShop + "/configmaps", "metadata: {name: mine}");
    create(kShop + "/configmaps", "metadata: {name: other}");
  }

  TestServer::Answer send(const std::string& method, const std::string& target,
                          const std::string& body = "") {
    return server.send(server.nobody(), TestServer::request(method, target, body));
  }

  TestServer server;

 private:
  void create(const std::string& target, const std::string& manifest) {
    REQUIRE(server.post(target, manifest).status == 201);
  }
};

}  // namespace

TEST_CASE("an HTTP method that spells a verb reads and changes nothing") {
  RestrictedUser jane;
  for (const char* method : {"LIST", "WATCH", "DELETECOLLECTION", "CREATE", "UPDATE", "OPTIONS", "get"}) {
    INFO(method);
    CHECK(jane.send(method, kShop + "/configmaps/mine").status == 405);
  }
  CHECK(jane.send("DELETE", "/api/v1/watch/namespaces/default/configmaps/mine").status == 405);
  CHECK(jane.send("DELETE", kShop + "/pods/p/log").status == 405);
  CHECK(jane.server.get(kShop + "/configmaps/mine").status == 200);
  CHECK(jane.server.get(kShop + "/configmaps/other").status == 200);
}

TEST_CASE("a field selector names the authorized object for list and watch only") {
  RestrictedUser jane;
  const std::string selected = kShop + "/configmaps?fieldSelector=";
  CHECK(jane.send("POST", selected + "metadata.name=mine", R"({"metadata": {"name": "new"}})").status == 403);
  CHECK(jane.send("DELETE", selected + "metadata.name=mine").status == 403);
  CHECK(jane.send("GET", selected + "metadata.name!=mine").status == 403);
  for (const char* selector :
       {"metadata.name=mine", "metadata.name==mine", "metadata.namespace=default,metadata.name=mine"}) {
    INFO(selector);
    const auto answer = jane.send("GET", selected + selector);
    CHECK(answer.status == 200);
    CHECK(api::list(answer.json(), "items").size() == 1);
  }
}

TEST_CASE("rights in one namespace do not reach other namespaces") {
  RestrictedUser jane;
  CHECK(jane.send("GET", kShop).status == 200);
  CHECK(jane.send("GET", kShop + "/namespaces").status == 404);
  CHECK(jane.send("GET", kShop + "/namespaces/kube-system").status == 404);
  CHECK(jane.send("POST", kShop + "/namespaces", R"({"metadata": {"name": "new"}})").status == 404);
}

TEST_CASE("a list in the empty namespace needs the right to list all namespaces") {
  RestrictedUser jane;
  CHECK(jane.send("GET", "/api/v1/namespaces/default/configmaps?fieldSelector=metadata.name=mine").status ==
        200);
  CHECK(jane.send("GET", "/api/v1/namespaces//configmaps?fieldSelector=metadata.name=mine").status == 403);
  TestServer server;
  CHECK(server.get("/api/v1/namespaces//configmaps").status == 200);
}

TEST_CASE("no part of a resource path is ignored") {
  TestServer server;
  CHECK(server.get(kShop + "/status/more").status == 404);
  CHECK(server.get("/api/v1/namespaces//configmaps/a").status == 404);
  CHECK(server.send(server.admin(), TestServer::request("DELETE", "/api/v1/namespaces//configmaps")).status ==
        404);
  CHECK(server.send(server.admin(), TestServer::request("DELETE", "/api/v1/configmaps")).status == 405);
}

TEST_CASE("a selector cannot widen the watch of one object") {
  RestrictedUser jane;
  const std::string watch = "/api/v1/watch/namespaces/default/configmaps/mine?timeoutSeconds=1";
  const auto plain = jane.send("GET", watch);
  CHECK(plain.text.find("mine") != std::string::npos);
  CHECK(plain.text.find("other") == std::string::npos);
  CHECK(jane.send("GET", watch + "&fieldSelector=metadata.name!=x%5C").status == 400);
}

TEST_CASE(
    "a list that is authorized for one name returns only that object of a resource that is not stored") {
  TestServer server;
  for (const char* name : {"scheduler", "etcd-0"})
    server.server().add_component(name, [] { return std::string(); });
  const auto answer = server.get("/api/v1/componentstatuses?fieldSelector=metadata.name=scheduler");
  CHECK(api::list(answer.json(), "items").size() == 1);
}

TEST_CASE("an aggregated server gets no request that it could take for another one") {
  const auto routed = [](const char* method, const std::string& path) {
    return apiserver::check_forwarded_route(apiserver::parse_request(method, "/apis/g/v" + path)).ok();
  };
  for (const char* path :
       {"", "/", "/things", "/things/", "/namespaces/a/things/x/proxy//y", "/watch/things"})
    CHECK(routed("GET", path));
  for (const char* path : {"/namespaces/a/things/../../b/things", "/things/x/%2e%2e", "/things//x",
                           "/things/x//status", "/namespaces//things"})
    CHECK_FALSE(routed("GET", path));
  CHECK_FALSE(routed("LIST", "/things/x"));
  CHECK_FALSE(routed("DELETE", "/watch/things/x"));
  CHECK(routed("OPTIONS", "/things/x/proxy"));
}

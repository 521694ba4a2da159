#include <catch2/catch.hpp>

#include "testing/test_server.h"

using namespace mk;

TEST_CASE("the metrics API has an APIService, which a metrics-server can take over") {
  apiserver::testing::TestServer server;
  const std::string all = "/apis/apiregistration.k8s.io/v1/apiservices",
                    one = all + "/v1beta1.metrics.k8s.io";
  const auto status_for_helm = [&] {
    auto request = server.request("GET", one);
    request.headers.set("User-Agent", "Helm/4.0.0");
    return server.send(server.admin(), std::move(request)).status;
  };
  CHECK(api::str(api::list(server.get(one).json(), "status.conditions").at(0), "status") == "True");
  CHECK(status_for_helm() == 404);

  const std::string manifest =
      "{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1beta1.metrics.k8s.io}, "
      "spec: {group: metrics.k8s.io, version: v1beta1, groupPriorityMinimum: 100, versionPriority: 100, "
      "service: {namespace: kube-system, name: metrics-server}}}";
  CHECK(server.post(all + "?dryRun=All", manifest).status == 201);
  CHECK(api::find(server.get(one).json(), "spec.service") == nullptr);
  CHECK(server.post(all, manifest).status == 201);
  CHECK(api::str(server.get(one).json(), "spec.service.name") == "metrics-server");
  CHECK(status_for_helm() == 200);
  CHECK(server.post(all, manifest).status == 409);
}

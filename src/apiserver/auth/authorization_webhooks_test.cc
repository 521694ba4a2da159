#include "auth/authorization_webhooks.h"

#include <catch2/catch.hpp>

#include "testing/policy_cluster.h"

using namespace mk;
using namespace mk::apiserver;
using namespace mk::apiserver::testing;

TEST_CASE("a webhook is asked in the words of a SubjectAccessReview", "[login]") {
  UserInfo ann = user("ann", {"dev"});
  ann.extra["desk"] = {"7"};
  Attributes reads = ask(ann, "list", "apps:deployments/status", "shop", "till", "spec.a=b,metadata.name!=c");
  reads.label_selector = "x in (y,z),!w";
  CHECK(access_review_spec(reads) == yaml(R"(
resourceAttributes:
  {verb: list, group: apps, version: v1, resource: deployments, subresource: status, namespace: shop, name: till,
   fieldSelector: {requirements: [{key: metadata.name, operator: NotIn, values: [c]},
                                  {key: spec.a, operator: In, values: [b]}]},
   labelSelector: {requirements: [{key: w, operator: DoesNotExist}, {key: x, operator: In, values: [y, z]}]}}
user: ann
groups: [dev]
extra: {desk: ['7']}
)"));
  CHECK(access_review_spec(ask(user("bob"), "get", "/metrics")) ==
        yaml("{nonResourceAttributes: {verb: get, path: /metrics}, user: bob}"));
}

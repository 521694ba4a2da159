#include "cluster_versions.h"

#include <catch2/catch.hpp>

#include "mk/api/resource.h"
#include "mk/base/version.h"
#include "mk/client/fake_client.h"
#include "run_task.h"

using namespace mk;

TEST_CASE("a rotation is refused while a node or a server runs another release") {
  rt::Loop loop;
  rt::ManualClock clock;
  client::FakeClient client(clock);
  const std::string own(kVersion);
  std::vector<membership::ServerVersion> servers;
  const auto refusal = [&]() -> std::string {
    const auto checked = run_task(loop, credentials::check_cluster_versions(
                                            client, [&] { return servers; }, "CAs are replaced"));
    return checked.ok() ? "" : checked.error().message();
  };
  const auto put_node = [&](const std::string& version) {
    api::Json node(api::JsonObject{});
    api::set(node, "metadata.name", "till");
    api::set(node, "status.nodeInfo.kubeletVersion", api::text(version));
    client.put(api::resources::kNodes, std::move(node));
  };
  CHECK(refusal().empty());

  put_node("v1.37.3+mk.3");
  CHECK(refusal() == "node till runs v1.37.3+mk.3; CAs are replaced when all nodes run " + own);
  put_node(own);
  servers = {{"10.0.0.2:2380", own}, {"10.0.0.3:2380", own}};
  CHECK(refusal().empty());

  servers.back().version = "v1.37.3+mk.3";
  CHECK(refusal() ==
        "the server at 10.0.0.3:2380 runs v1.37.3+mk.3; CAs are replaced when all servers run " + own);
  servers.back().version.clear();
  CHECK_THAT(refusal(), Catch::StartsWith("the server at 10.0.0.3:2380 runs an earlier release;"));
}

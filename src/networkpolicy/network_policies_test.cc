#include "mk/networkpolicy/network_policies.h"

#include <sys/fsuid.h>

#include <catch2/catch.hpp>
#include <future>

#include "mk/client/fake_client.h"
#include "mk/netlink/nftables.h"
#include "network/namespaces.h"

using namespace mk;
using namespace mk::networkpolicy;
using namespace mk::testing;

// Real rules and real packets: pods of this node at 10.42.0.11 (web) and .12 (shop) on a bridge, and one of
// another node at 10.42.1.5, behind a router.
namespace {

const api::Gvr kPolicies{"networking.k8s.io", "v1", "networkpolicies"};
const api::Gvr kPods{"", "v1", "pods"};
const api::Gvr kNamespaces{"", "v1", "namespaces"};

struct Node {
  NodeScope scope;
  Namespace web_pod, shop_pod, far_pod;
  rt::Loop loop;
  std::unique_ptr<rt::Clock> clock = rt::make_real_clock();
  std::unique_ptr<rt::Random> random = rt::make_random(1);
  rt::BlockingPool pool{2};
  client::FakeClient client{*clock};
  std::vector<Sandbox> sandboxes;
  std::unique_ptr<NetworkPolicies> policies;
  Server web{&web_pod, "web", 8080}, admin{&web_pod, "admin", 9090}, shop{&shop_pod, "shop", 8080},
      far{&far_pod, "far", 8080};

  explicit Node(rt::Clock* other_clock = nullptr) {
    sh("ip link set lo up; ip link add cbr0 type bridge; ip addr add 10.42.0.1/24 dev cbr0; ip link set cbr0 "
       "up;"
       "echo 1 > /proc/sys/net/ipv4/ip_forward; echo 1 > /proc/sys/net/bridge/bridge-nf-call-iptables");
    web_pod.connect("web", "master cbr0", "10.42.0.11/24", "10.42.0.1");
    shop_pod.connect("shop", "master cbr0", "10.42.0.12/24", "10.42.0.1");
    far_pod.connect("far", "", "10.42.1.5/24", "10.42.1.1");
    sh("ip addr add 10.42.1.1/24 dev far");
    put(kNamespaces, "{apiVersion: v1, kind: Namespace, metadata: {name: default, labels: {team: front}}}");
    put(kNamespaces, "{apiVersion: v1, kind: Namespace, metadata: {name: other, labels: {team: back}}}");
    put_pod("default", "web", "n1", "10.42.0.11");
    put_pod("default", "shop", "n1", "10.42.0.12");
    put_pod("other", "far", "n2", "10.42.1.5");
    policies = make_network_policies(loop, other_clock != nullptr ? *other_clock : *clock, *random, pool,
                                     client, "n1", {IpFamily::kV4, IpFamily::kV6},
                                     {.addresses = {*IpAddress::parse("192.0.2.1")}},
                                     [this]() -> rt::Task<std::vector<Sandbox>> { co_return sandboxes; });
  }

  void put(const api::Gvr& resource, const std::string& yaml) {
    client.put(resource, api::parse_yaml(yaml).value());
  }
  void put_pod(const std::string& ns, const std::string& name, const std::string& node,
               const std::string& address) {
    put(kPods,
        "{apiVersion: v1, kind: Pod, metadata: {namespace: " + ns + ", name: " + name + ", uid: " + name +
            ", labels: {app: " + name + "}}, spec: {nodeName: " + node +
            ", containers: [{name: c, ports: [{name: http, containerPort: 8080}]}]}, status: {podIP: '" +
            address + "', phase: Running}}");
  }
  void policy(const std::string& name, const std::string& spec) {
    put(kPolicies,
        "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {namespace: default, name: " +
            name + "}, spec: " + spec + "}");
  }

  // Until `from` hears this from there; the last answer.
  rt::Task<std::string> soon(const Namespace& from, std::string ip, int port, std::string expected) {
    std::string got;
    for (int i = 0; i < 1200 && got != expected; ++i) {
      got = in(from, [&] { return call_tcp(ip, port); });
      co_await clock->sleep_for(std::chrono::milliseconds(5));
    }
    co_return got;
  }

  void run(const std::function<rt::Task<>()>& body) {
    const auto whole = [&]() -> rt::Task<> {
      co_await policies->start();
      co_await body();
      co_await policies->stop();
    };
    rt::run_until_done(loop, whole());
  }
};

// "web 10.42.0.12", or "timeout".
std::string call(const Namespace& from, const std::string& ip, int port = 8080) {
  return in(from, [&] { return call_tcp(ip, port); });
}

}  // namespace

TEST_CASE("what a policy forbids does not reach its pods, and what others allow does",
          "[networkpolicy][root]") {
  if (skipped()) return;
  Node node;
  node.run([&]() -> rt::Task<> {
    CHECK(call(node.shop_pod, "10.42.0.11") == "web 10.42.0.12");
    CHECK(call(node.far_pod, "10.42.0.11") == "web 10.42.1.5");

    node.policy("closed", "{podSelector: {matchLabels: {app: web}}, policyTypes: [Ingress]}");
    CHECK(co_await node.soon(node.shop_pod, "10.42.0.11", 8080, "timeout") == "timeout");
    CHECK(call(node.far_pod, "10.42.0.11") == "timeout");
    CHECK(call_tcp("10.42.0.11", 8080) == "web 10.42.0.1");        // the node itself
    CHECK(call(node.web_pod, "10.42.0.12") == "shop 10.42.0.11");  // what leaves the pod is free
    CHECK(call(node.far_pod, "10.42.0.12") == "shop 10.42.1.5");   // no policy selects this one

    node.policy("shops",
                "{podSelector: {}, policyTypes: [Ingress], ingress: [{from: [{podSelector: {matchLabels: "
                "{app: shop}}}], ports: [{port: http}]}]}");
    CHECK(co_await node.soon(node.shop_pod, "10.42.0.11", 8080, "web 10.42.0.12") == "web 10.42.0.12");
    CHECK(call(node.shop_pod, "10.42.0.11", 9090) == "timeout");
    CHECK(call(node.far_pod, "10.42.0.11") == "timeout");

    node.policy(
        "back",
        "{podSelector: {matchLabels: {app: web}}, policyTypes: [Ingress], ingress: [{from: "
        "[{namespaceSelector: {matchLabels: {team: back}}}], ports: [{port: 9000, endPort: 9100}]}]}");
    CHECK(co_await node.soon(node.far_pod, "10.42.0.11", 9090, "admin 10.42.1.5") == "admin 10.42.1.5");
    CHECK(call(node.far_pod, "10.42.0.11") == "timeout");
    node.put(kNamespaces, "{apiVersion: v1, kind: Namespace, metadata: {name: other, labels: {team: none}}}");
    CHECK(co_await node.soon(node.far_pod, "10.42.0.11", 9090, "timeout") == "timeout");
  });
}

TEST_CASE("the gateway of a pod's own node needs a rule, and the node's other processes do not",
          "[networkpolicy][root]") {
  if (skipped()) return;
  Node node;
  const auto gateway_gets = [&node](int port, std::string expected) -> rt::Task<bool> {
    for (int i = 0; i < 1200; ++i) {
      const auto before = static_cast<gid_t>(::setfsgid(api::kGatewayGroup));  // of this thread alone
      const std::string got = call_tcp("10.42.0.11", port);
      ::setfsgid(before);
      if (got == expected) co_return true;
      co_await node.clock->sleep_for(std::chrono::milliseconds(5));
    }
    co_return false;
  };
  const auto admit = [&node](const std::string& peer) {
    node.policy("in", "{podSelector: {}, policyTypes: [Ingress], ingress: [{ports: [{port: http}], from: [" +
                          peer + "]}]}");
  };
  node.run([&]() -> rt::Task<> {
    admit(
        "{namespaceSelector: {matchLabels: {team: edge}}, podSelector: {matchLabels: {k8s-app: "
        "mk-gateway}}}");
    CHECK(co_await gateway_gets(8080, "timeout"));
    CHECK(call_tcp("10.42.0.11", 8080) == "web 10.42.0.1");
    node.put(kNamespaces,
             "{apiVersion: v1, kind: Namespace, metadata: {name: kube-system, labels: {team: edge}}}");
    CHECK(co_await gateway_gets(8080, "web 10.42.0.1"));
    CHECK(co_await gateway_gets(9090, "timeout"));
    CHECK(call(node.far_pod, "10.42.0.11") == "timeout");
    admit("{ipBlock: {cidr: 192.0.2.2/32}}");
    CHECK(co_await gateway_gets(8080, "timeout"));
    admit("{ipBlock: {cidr: 192.0.2.1/32}}");
    CHECK(co_await gateway_gets(8080, "web 10.42.0.1"));
  });
}

TEST_CASE("a pod's address is that of its sandbox, whatever a status says", "[networkpolicy][root]") {
  if (skipped()) return;
  Node node;
  node.sandboxes = {{{"default", "web"}, "web", {"10.42.0.11"}}};
  node.put_pod("default", "web", "n1", "");
  node.policy("closed", "{podSelector: {matchLabels: {app: web}}, policyTypes: [Ingress]}");
  node.run([&]() -> rt::Task<> {
    CHECK(co_await node.soon(node.far_pod, "10.42.0.11", 8080, "timeout") == "timeout");
    node.put_pod("default", "web", "n1", "10.42.0.99");
    node.put_pod("default", "stale", "n1", "10.42.0.11");
    node.put_pod("default", "other", "n1", "10.42.0.12");
    node.policy("others", "{podSelector: {matchLabels: {app: other}}, policyTypes: [Ingress]}");
    CHECK(co_await node.soon(node.far_pod, "10.42.0.12", 8080, "timeout") == "timeout");  // all has been seen
    CHECK(call(node.far_pod, "10.42.0.11") == "timeout");
  });
}

TEST_CASE("what is closed for IPv4 is closed for IPv6, in a table of its own", "[networkpolicy][root]") {
  if (skipped()) return;
  Node node;
  sh("echo 1 > /proc/sys/net/ipv6/conf/all/forwarding; ip addr add fd42::1/64 dev cbr0 nodad;"
     "ip addr add fd42:0:0:1::1/64 dev far nodad");
  node.web_pod.sh("ip addr add fd42::11/64 dev eth0 nodad; ip route add default via fd42::1");
  node.far_pod.sh("ip addr add fd42:0:0:1::5/64 dev eth0 nodad; ip route add default via fd42:0:0:1::1");
  const auto put_pod = [&node](const char* ns, const char* name, const char* on, const char* addresses) {
    node.put(
        kPods,
        "{apiVersion: v1, kind: Pod, metadata: {namespace: " + std::string(ns) + ", name: " + name +
            ", uid: " + name + ", labels: {app: " + name + "}}, spec: {nodeName: " + on +
            ", containers: [{name: c, ports: [{name: http, containerPort: 8080}]}]}, status: {podIPs: [" +
            addresses + "], phase: Running}}");
  };
  put_pod("default", "web", "n1", "{ip: 10.42.0.11}, {ip: 'fd42::11'}");
  put_pod("other", "far", "n2", "{ip: 10.42.1.5}, {ip: 'fd42:0:0:1::5'}");
  node.run([&]() -> rt::Task<> {
    CHECK(co_await node.soon(node.far_pod, "fd42::11", 8080, "web fd42:0:0:1::5") == "web fd42:0:0:1::5");
    node.policy("closed", "{podSelector: {matchLabels: {app: web}}, policyTypes: [Ingress]}");
    CHECK(co_await node.soon(node.far_pod, "fd42::11", 8080, "timeout") == "timeout");
    CHECK(call(node.far_pod, "10.42.0.11") == "timeout");
    CHECK(call_tcp("fd42::11", 8080) == "web fd42::1");  // the node itself
    node.policy("open",
                "{podSelector: {matchLabels: {app: web}}, policyTypes: [Ingress], ingress: [{from: "
                "[{namespaceSelector: {matchLabels: {team: back}}}], ports: [{port: http}]}, {from: "
                "[{ipBlock: {cidr: "
                "'fd42:0:0:1::/64', except: ['fd42:0:0:1::5/128']}}]}]}");
    CHECK(co_await node.soon(node.far_pod, "fd42::11", 8080, "web fd42:0:0:1::5") == "web fd42:0:0:1::5");
    CHECK(call(node.far_pod, "fd42::11", 9090) == "timeout");
    node.policy(
        "open",
        "{podSelector: {matchLabels: {app: web}}, policyTypes: [Ingress], ingress: [{from: [{ipBlock: {cidr: "
        "'fd42::/56'}}]}]}");
    CHECK(co_await node.soon(node.far_pod, "fd42::11", 9090, "admin fd42:0:0:1::5") == "admin fd42:0:0:1::5");
    CHECK(co_await node.soon(node.far_pod, "10.42.0.11", 8080, "timeout") == "timeout");
    REQUIRE((co_await remove_rules(node.pool)).ok());
    CHECK_FALSE(netlink::has_filter_table(IpFamily::kV6, "mk-network-policies"));
  });
}

TEST_CASE("a policy keeps a pod from addresses, except some", "[networkpolicy][root]") {
  if (skipped()) return;
  Node node;
  node.policy(
      "out",
      "{podSelector: {matchLabels: {app: shop}}, policyTypes: [Egress], egress: [{to: [{ipBlock: {cidr: "
      "10.42.0.0/15, except: [10.42.1.0/24]}}]}]}");
  node.run([&]() -> rt::Task<> {
    CHECK(co_await node.soon(node.shop_pod, "10.42.1.5", 8080, "timeout") == "timeout");
    CHECK(call(node.shop_pod, "10.42.0.11") == "web 10.42.0.12");
    CHECK(call(node.web_pod, "10.42.1.5") == "far 10.42.0.11");
    CHECK(call(node.far_pod, "10.42.0.12") == "shop 10.42.1.5");  // answers are no new connections
  });
}

TEST_CASE("a thousand exceptions are enforced, and a policy beyond the bound closes its pods",
          "[networkpolicy][root]") {
  if (skipped()) return;
  std::string except = "10.42.1.5/32", peers = "{ipBlock: {cidr: 10.42.1.5/32}}";
  for (int i = 0; i < 1000; ++i)
    except += ", 10.43." + std::to_string(i / 4) + "." + std::to_string(i % 4 * 8) + "/32";
  for (int i = 0; i < 4096; ++i) peers += ", {ipBlock: {cidr: 'fd00::" + std::to_string(i) + "/128'}}";
  Node node;
  node.policy("out",
              "{podSelector: {matchLabels: {app: shop}}, policyTypes: [Egress], egress: [{to: [{ipBlock: "
              "{cidr: 10.42.0.0/15, except: [" +
                  except + "]}}]}]}");
  node.policy("huge", "{podSelector: {matchLabels: {app: shop}}, policyTypes: [Ingress], ingress: [{from: [" +
                          peers + "]}]}");
  node.run([&]() -> rt::Task<> {
    CHECK(co_await node.soon(node.shop_pod, "10.42.1.5", 8080, "timeout") == "timeout");
    CHECK(call(node.shop_pod, "10.42.0.11") == "web 10.42.0.12");
    CHECK(call(node.far_pod, "10.42.0.12") == "timeout");
  });
}

TEST_CASE("several peers share one chain of ports", "[networkpolicy][root]") {
  if (skipped()) return;
  Node node;
  node.policy("in",
              "{podSelector: {matchLabels: {app: web}}, policyTypes: [Ingress], ingress: [{from: [{ipBlock: "
              "{cidr: 10.42.1.0/24}}, {ipBlock: {cidr: 10.9.0.0/24}}], ports: [{port: 1}, {port: http}]}, "
              "{ports: [{port: 9090}], from: [{podSelector: {}}]}]}");
  node.run([&]() -> rt::Task<> {
    CHECK(co_await node.soon(node.shop_pod, "10.42.0.11", 8080, "timeout") == "timeout");
    CHECK(call(node.far_pod, "10.42.0.11") == "web 10.42.1.5");
    CHECK(call(node.far_pod, "10.42.0.11", 9090) == "timeout");
    CHECK(call(node.shop_pod, "10.42.0.11", 9090) == "admin 10.42.0.12");
  });
}

TEST_CASE("a new pod is closed before it runs, and all rules go with the last policy",
          "[networkpolicy][root]") {
  if (skipped()) return;
  Node node;
  node.client.erase(kPods, api::Key("default", "shop"));
  node.policy("closed", "{podSelector: {matchLabels: {app: late}}, policyTypes: [Ingress, Egress]}");
  node.run([&]() -> rt::Task<> {
    api::Json late = api::parse_yaml(
                         "{apiVersion: v1, kind: Pod, metadata: {namespace: default, name: late, uid: l, "
                         "labels: {app: late}}, spec: {nodeName: n1, containers: [{name: c}]}}")
                         .value();
    REQUIRE((co_await node.policies->admit(api::Object(late), {"10.42.0.12"})).ok());
    CHECK(call(node.web_pod, "10.42.0.12") == "timeout");
    CHECK(call(node.shop_pod, "10.42.0.11") == "timeout");
    node.client.put(kPods, late);  // the API hears of its address later
    CHECK(call(node.web_pod, "10.42.0.12") == "timeout");

    node.client.erase(kPolicies, api::Key("default", "closed"));
    CHECK(co_await node.soon(node.web_pod, "10.42.0.12", 8080, "shop 10.42.0.11") == "shop 10.42.0.11");
    CHECK_FALSE(netlink::has_filter_table(IpFamily::kV4, "mk-network-policies"));
  });
}

TEST_CASE("a pod that is deleted while its sandbox starts leaves no rules", "[networkpolicy][root]") {
  if (skipped()) return;
  Node node;
  node.policy("shops",
              "{podSelector: {matchLabels: {app: web}}, policyTypes: [Ingress], ingress: [{from: "
              "[{podSelector: {matchLabels: {app: shop}}}]}]}");
  node.run([&]() -> rt::Task<> {
    const api::Key key("default", "shop");
    const auto pod = co_await node.client.get(kPods, key);
    node.client.erase(kPods, key);
    CHECK(co_await node.soon(node.shop_pod, "10.42.0.11", 8080, "timeout") == "timeout");
    const std::vector<std::string> addresses{"10.42.0.12"};
    CHECK_FALSE((co_await node.policies->admit(pod.value(), addresses)).ok());
    CHECK(co_await node.soon(node.shop_pod, "10.42.0.11", 8080, "timeout") == "timeout");
  });
}

TEST_CASE("no denied packet passes while a restart replaces the rules", "[networkpolicy][root]") {
  if (skipped()) return;
  Node node;
  node.policy("closed", "{podSelector: {}, policyTypes: [Ingress]}");
  const auto restart = [&node] {
    node.policies = make_network_policies(node.loop, *node.clock, *node.random, node.pool, node.client, "n1",
                                          {IpFamily::kV4});
    node.run([&]() -> rt::Task<> {
      const auto pod = co_await node.client.get(kPods, api::Key("default", "web"));
      const std::vector<std::string> addresses{"10.42.0.11"};
      CHECK((co_await node.policies->admit(pod.value(), addresses)).ok());
    });
  };
  restart();
  sh("nft 'add table ip test; add chain ip test sent { type filter hook prerouting priority 0; };"
     "add chain ip test passed { type filter hook postrouting priority 0; };"
     "add rule ip test sent udp dport 9 counter; add rule ip test passed udp dport 9 counter drop'");
  std::atomic<bool> done = false;
  auto sender =
      std::async(std::launch::async, [&] { node.far_pod.run([&] { flood_udp("10.42.0.11", 9, done); }); });
  for (int i = 0; i < 100; ++i) restart();
  done = true;
  sender.get();
  CHECK_THAT(output_of("nft list chain ip test sent"), !Catch::Contains("packets 0 "));
  CHECK_THAT(output_of("nft list chain ip test passed"), Catch::Contains("packets 0 "));
}

TEST_CASE("rules that another program removes come back", "[networkpolicy][root]") {
  if (skipped()) return;
  rt::ManualClock clock;
  Node node(&clock);
  node.policy("closed", "{podSelector: {matchLabels: {app: web}}, policyTypes: [Ingress]}");
  node.run([&]() -> rt::Task<> {
    CHECK(co_await node.soon(node.shop_pod, "10.42.0.11", 8080, "timeout") == "timeout");
    REQUIRE((co_await remove_rules(node.pool)).ok());
    CHECK(call(node.shop_pod, "10.42.0.11") == "web 10.42.0.12");
    // The kernel enforces rules before their writer returns, and the periodic check skips a write in
    // progress.
    std::string answer;
    for (int i = 0; i < 1200 && answer != "timeout"; ++i) {
      clock.advance(std::chrono::seconds(10));
      co_await node.clock->sleep_for(std::chrono::milliseconds(5));
      answer = call(node.shop_pod, "10.42.0.11");
    }
    CHECK(answer == "timeout");
  });
}

TEST_CASE("pods start where a server of an earlier version lets no node read policies", "[networkpolicy]") {
  rt::Loop loop;
  rt::ManualClock clock;
  const auto random = rt::make_random(1);
  rt::BlockingPool pool(1);
  client::FakeClient client(clock);
  client.intercept = [](const client::FakeClient::Action&) -> Result<void> {
    return Error(Reason::kForbidden, "no");
  };
  const auto policies = make_network_policies(loop, clock, *random, pool, client, "n1", {IpFamily::kV4});
  const auto body = [&]() -> rt::Task<> {
    co_await policies->start();
    const api::Object pod(api::Json{{"metadata", {{"namespace", "default"}, {"name", "web"}}}});
    CHECK((co_await policies->admit(pod, {"10.42.0.5"})).ok());
    co_await policies->stop();
  };
  rt::run_until_done(loop, body());
}

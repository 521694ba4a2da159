#pragma once

#include <set>

#include "mk/client/fake_client.h"
#include "mk/proxy/proxy.h"
#include "network/namespaces.h"

// Real rules and real packets: a node at 192.168.77.1 with pods 10.42.0.11 and .12 on a bridge, another
// machine at 192.168.77.9.
namespace mk::proxy::fixture {

using testing::Namespace, testing::NodeScope, testing::output_of, testing::Server, testing::sh;

inline const api::Gvr kServices{"", "v1", "services"};
inline const api::Gvr kSlices{"discovery.k8s.io", "v1", "endpointslices"};

struct Node {
  NodeScope scope;
  Namespace pod1, pod2, outside;
  rt::Loop loop;
  std::unique_ptr<rt::Clock> clock = rt::make_real_clock();
  std::unique_ptr<rt::Random> random = rt::make_random(1);
  rt::BlockingPool pool{2};
  client::FakeClient client{*clock};
  std::unique_ptr<Proxy> proxy;
  std::vector<IpRange> cluster = ip_ranges("10.42.0.0/16");
  std::vector<IpRange> routed;
  Server one{&pod1, "one", 8080}, two{&pod2, "two", 8080};

  Node() {
    sh("ip link set lo up; ip link add cbr0 type bridge; ip addr add 10.42.0.1/24 dev cbr0; ip link set cbr0 "
       "up;"
       "echo 1 > /proc/sys/net/ipv4/ip_forward; echo 0 > /proc/sys/net/ipv4/conf/all/send_redirects;"
       "echo 0 > /proc/sys/net/ipv4/conf/cbr0/send_redirects");
    pod1.connect("pod1", "master cbr0", "10.42.0.11/24", "10.42.0.1");
    pod2.connect("pod2", "master cbr0", "10.42.0.12/24", "10.42.0.1");
    outside.connect("out", "", "192.168.77.9/24", "192.168.77.1");
    sh("ip addr add 192.168.77.1/24 dev out; ip route add default via 192.168.77.9; bridge link set dev pod1 "
       "hairpin on;"
       "bridge link set dev pod2 hairpin on");
  }

  // Pods at fd42::11 and ::12, the node at fd77::1, the other machine at fd77::9.
  void add_ipv6() {
    sh("echo 1 > /proc/sys/net/ipv6/conf/all/forwarding; ip addr add fd42::1/64 dev cbr0 nodad;"
       "ip addr add fd77::1/64 dev out nodad; ip route add default via fd77::9");
    pod1.sh("ip addr add fd42::11/64 dev eth0 nodad; ip route add default via fd42::1");
    pod2.sh("ip addr add fd42::12/64 dev eth0 nodad; ip route add default via fd42::1");
    outside.sh("ip addr add fd77::9/64 dev eth0 nodad; ip route add default via fd77::1");
  }

  void make(std::vector<LocalRedirect> redirects = {}, rt::Clock* other_clock = nullptr) {
    ProxyOptions options;
    options.node_name = "n1";
    options.cluster_cidr = cluster;
    options.routed_networks = routed;
    options.local_redirects = std::move(redirects);
    proxy = make_proxy(loop, other_clock ? *other_clock : *clock, *random, pool, client, options);
  }

  void put(const api::Gvr& resource, const std::string& yaml) {
    client.put(resource, api::parse_yaml(yaml).value());
  }
  void service(const std::string& name, const std::string& spec) {
    put(kServices,
        "{apiVersion: v1, kind: Service, metadata: {namespace: ns, name: " + name + "}, spec: " + spec + "}");
  }
  void endpoints(const std::string& name, const std::string& list, const std::string& protocol = "TCP") {
    put(kSlices, "{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {namespace: ns, name: " +
                     name + "-1, labels: {kubernetes.io/service-name: " + name +
                     "}}, addressType: IPv4, ports: [{name: '', port: 8080,"
                     " protocol: " +
                     protocol + "}], endpoints: [" + list + "]}");
  }

  // Until `work` gives what is expected; the last answer.
  rt::Task<std::string> soon(std::function<std::string()> work, std::string expected) {
    std::string got;
    for (int i = 0; i < 1200; ++i) {
      got = work();
      if (got == expected) break;
      co_await clock->sleep_for(std::chrono::milliseconds(25));
    }
    co_return got;
  }
};

inline const std::string kOne = "{addresses: [10.42.0.11], nodeName: n1}",
                         kTwo = "{addresses: [10.42.0.12], nodeName: n1}",
                         kAway = "{addresses: [10.42.0.12], nodeName: n2}";

inline std::string first_word(const std::string& text) {
  return text.substr(0, text.find(' '));
}

inline std::set<std::string> many(const std::function<std::string()>& call) {
  std::set<std::string> answers;
  for (int i = 0; i < 24; ++i) answers.insert(first_word(call()));
  return answers;
}

inline std::string mapped() {
  return output_of("nft list table ip mk-services");
}

inline std::string saved() {
  return output_of("iptables-save");
}

}  // namespace mk::proxy::fixture

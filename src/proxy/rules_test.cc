#include "rules.h"

#include <catch2/catch.hpp>

#include "conntrack.h"
#include "mk/base/strings.h"
#include "rule_book.h"

using namespace mk;
using namespace mk::proxy;

namespace {

api::Object object(const std::string& yaml) {
  return api::Object(api::parse_yaml(yaml).value());
}

api::Object service(const std::string& name, const std::string& spec, const std::string& status = "{}") {
  return object("{metadata: {namespace: ns, name: " + name + "}, spec: " + spec + ", status: " + status +
                "}");
}

api::Object slice(const std::string& endpoints,
                  const std::string& port = "{name: '', port: 8080, protocol: TCP}") {
  return object("{metadata: {namespace: ns, name: s}, addressType: IPv4, ports: [" + port +
                "], endpoints: [" + endpoints + "]}");
}

Facts facts() {
  Facts out;
  out.cluster_cidr = "10.42.0.0/16";
  return out;
}

std::vector<ServicePort> read(const api::Object& object, const std::vector<api::Object>& slices) {
  return read_service(IpFamily::kV4, object, slices, {"n1", "east"});
}

// The chains of one Service as restore text, hashes cut to their first two letters.
std::string text_of(const ServiceRules& rules) {
  std::string out;
  auto add = [&](const std::map<Chain, Rules>& chains) {
    for (const auto& [chain, lines] : chains)
      for (const auto& line : lines)
        out += std::string(table_name(chain.table)) + " -A " + chain.name + " " + line + "\n";
  };
  add(rules.shared);
  add(rules.own);
  for (const auto* prefix : {"MK-SVC-", "MK-SVL-", "MK-EXT-", "MK-FW-", "MK-SEP-"})
    for (auto at = out.find(prefix); at != std::string::npos; at = out.find(prefix, at + 1))
      out.erase(at + std::string_view(prefix).size() + 2, 11);
  return out;
}

std::string rules_of(const api::Object& object, const std::vector<api::Object>& slices) {
  return text_of(make_rules(read(object, slices), facts()));
}

const std::string kOne = "{addresses: [10.42.0.11], nodeName: n1}",
                  kTwo = "{addresses: [10.42.1.12], nodeName: n2}";

}  // namespace

TEST_CASE("rules: a node port Service with two endpoints", "[proxy]") {
  CHECK(
      rules_of(service("web", "{type: NodePort, clusterIP: 10.43.0.7, ports: [{port: 80, nodePort: 30080}]}"),
               {slice(kOne + "," + kTwo)}) ==
      R"(nat -A MK-NODEPORTS -p tcp -m tcp --dport 30080 -m comment --comment "ns/web node port" -j MK-EXT-DR
nat -A MK-SERVICES -d 10.43.0.7/32 -p tcp -m tcp --dport 80 -m comment --comment "ns/web cluster IP" -j MK-SVC-DR
nat -A MK-EXT-DR -j MK-HOLD
nat -A MK-EXT-DR -m comment --comment "ns/web masquerade external traffic" -j MK-MARK-MASQ
nat -A MK-EXT-DR -j MK-SVC-DR
nat -A MK-SEP-C2 -s 10.42.1.12/32 -m comment --comment "ns/web hairpin" -j MK-MARK-MASQ
nat -A MK-SEP-C2 -p tcp -m comment --comment "ns/web" -m tcp -j DNAT --to-destination 10.42.1.12:8080
nat -A MK-SEP-UE -s 10.42.0.11/32 -m comment --comment "ns/web hairpin" -j MK-MARK-MASQ
nat -A MK-SEP-UE -p tcp -m comment --comment "ns/web" -m tcp -j DNAT --to-destination 10.42.0.11:8080
nat -A MK-SVC-DR ! -s 10.42.0.0/16 -d 10.43.0.7/32 -p tcp -m tcp --dport 80 -m comment --comment "ns/web" -j MK-MARK-MASQ
nat -A MK-SVC-DR -m comment --comment "ns/web 10.42.0.11:8080" -m statistic --mode random --probability 0.5000000000 -j MK-SEP-UE
nat -A MK-SVC-DR -m comment --comment "ns/web 10.42.1.12:8080" -j MK-SEP-C2
)");
}

TEST_CASE("rules: session affinity", "[proxy]") {
  CHECK(
      rules_of(service("web", "{clusterIP: 10.43.0.7, sessionAffinity: ClientIP, ports: [{port: 80}]}"),
               {slice(kOne + "," + kTwo)}) ==
      R"(nat -A MK-SERVICES -d 10.43.0.7/32 -p tcp -m tcp --dport 80 -m comment --comment "ns/web cluster IP" -j MK-SVC-DR
nat -A MK-SEP-C2 -s 10.42.1.12/32 -m comment --comment "ns/web hairpin" -j MK-MARK-MASQ
nat -A MK-SEP-C2 -p tcp -m comment --comment "ns/web" -m recent --name MK-SEP-C2 --set --rsource -m tcp -j DNAT --to-destination 10.42.1.12:8080
nat -A MK-SEP-UE -s 10.42.0.11/32 -m comment --comment "ns/web hairpin" -j MK-MARK-MASQ
nat -A MK-SEP-UE -p tcp -m comment --comment "ns/web" -m recent --name MK-SEP-UE --set --rsource -m tcp -j DNAT --to-destination 10.42.0.11:8080
nat -A MK-SVC-DR ! -s 10.42.0.0/16 -d 10.43.0.7/32 -p tcp -m tcp --dport 80 -m comment --comment "ns/web" -j MK-MARK-MASQ
nat -A MK-SVC-DR -m comment --comment "ns/web 10.42.0.11:8080" -m recent --name MK-SEP-UE --rcheck --seconds 10800 --reap --rsource -j MK-SEP-UE
nat -A MK-SVC-DR -m comment --comment "ns/web 10.42.1.12:8080" -m recent --name MK-SEP-C2 --rcheck --seconds 10800 --reap --rsource -j MK-SEP-C2
nat -A MK-SVC-DR -m comment --comment "ns/web 10.42.0.11:8080" -m statistic --mode random --probability 0.5000000000 -j MK-SEP-UE
nat -A MK-SVC-DR -m comment --comment "ns/web 10.42.1.12:8080" -j MK-SEP-C2
)");
}

TEST_CASE("rules: a Service without endpoints is refused wherever it is asked", "[proxy]") {
  CHECK(
      rules_of(service("web",
                       "{clusterIP: 10.43.0.7, type: NodePort, externalIPs: [192.0.2.1],"
                       " ports: [{port: 80, nodePort: 30080}]}"),
               {}) ==
      R"(filter -A MK-EXTERNAL -d 192.0.2.1/32 -p tcp -m tcp --dport 80 -m comment --comment "ns/web has no endpoints" -j REJECT
filter -A MK-EXTERNAL -p tcp -m tcp --dport 30080 -m addrtype --dst-type LOCAL -m comment --comment "ns/web has no endpoints" -j REJECT
filter -A MK-SERVICES -d 10.43.0.7/32 -p tcp -m tcp --dport 80 -m comment --comment "ns/web has no endpoints" -j REJECT
)");
}

TEST_CASE("rules: the source ranges annotation applies unless the spec has ranges", "[proxy]") {
  const auto ranges = [](const std::string& annotation, const std::string& spec) {
    const auto annotated = object(
        "{metadata: {namespace: ns, name: web, annotations: "
        "{service.beta.kubernetes.io/load-balancer-source-ranges: '" +
        annotation + "'}}, spec: {type: LoadBalancer, clusterIP: 10.43.0.7, ports: [{port: 80}]" + spec +
        "}}");
    return join(read(annotated, {slice(kOne)}).at(0).source_ranges, " ");
  };
  CHECK(ranges("192.0.2.0/24, 198.51.100.0/24", "") == "192.0.2.0/24 198.51.100.0/24");
  CHECK(ranges("192.0.2.0/24", ", loadBalancerSourceRanges: [203.0.113.0/24]") == "203.0.113.0/24");
  CHECK(ranges("office", "") == "0.0.0.0/32");
  CHECK(ranges(" ", "").empty());
}

TEST_CASE("rules: a load balancer with local policies and source ranges", "[proxy]") {
  CHECK(
      rules_of(service("web",
                       "{type: LoadBalancer, externalTrafficPolicy: Local, internalTrafficPolicy: Local,"
                       " clusterIP: 10.43.0.7, loadBalancerSourceRanges: [192.0.2.0/24],"
                       " ports: [{port: 80, nodePort: 30080}]}",
                       "{loadBalancer: {ingress: [{ip: 192.0.2.9}]}}"),
               {slice(kOne + "," + kTwo)}) ==
      R"(nat -A MK-NODEPORTS -p tcp -m tcp --dport 30080 -m comment --comment "ns/web node port" -j MK-EXT-DR
nat -A MK-SERVICES -d 10.43.0.7/32 -p tcp -m tcp --dport 80 -m comment --comment "ns/web cluster IP" -j MK-SVL-DR
nat -A MK-SERVICES -d 192.0.2.9/32 -p tcp -m tcp --dport 80 -m comment --comment "ns/web load balancer IP" -j MK-FW-DR
filter -A MK-EXTERNAL -d 192.0.2.9/32 -p tcp -m tcp --dport 80 -m comment --comment "ns/web source not allowed" -j DROP
nat -A MK-EXT-DR -j MK-HOLD
nat -A MK-EXT-DR -s 10.42.0.0/16 -m comment --comment "ns/web pods reach every endpoint" -j MK-SVC-DR
nat -A MK-EXT-DR -m addrtype --src-type LOCAL -m comment --comment "ns/web masquerade the node itself" -j MK-MARK-MASQ
nat -A MK-EXT-DR -m addrtype --src-type LOCAL -m comment --comment "ns/web the node reaches every endpoint" -j MK-SVC-DR
nat -A MK-EXT-DR -j MK-SVL-DR
nat -A MK-FW-DR -s 192.0.2.0/24 -m comment --comment "ns/web source range" -j MK-EXT-DR
nat -A MK-SEP-C2 -s 10.42.1.12/32 -m comment --comment "ns/web hairpin" -j MK-MARK-MASQ
nat -A MK-SEP-C2 -p tcp -m comment --comment "ns/web" -m tcp -j DNAT --to-destination 10.42.1.12:8080
nat -A MK-SEP-UE -s 10.42.0.11/32 -m comment --comment "ns/web hairpin" -j MK-MARK-MASQ
nat -A MK-SEP-UE -p tcp -m comment --comment "ns/web" -m tcp -j DNAT --to-destination 10.42.0.11:8080
nat -A MK-SVC-DR -m comment --comment "ns/web 10.42.0.11:8080" -m statistic --mode random --probability 0.5000000000 -j MK-SEP-UE
nat -A MK-SVC-DR -m comment --comment "ns/web 10.42.1.12:8080" -j MK-SEP-C2
nat -A MK-SVL-DR ! -s 10.42.0.0/16 -d 10.43.0.7/32 -p tcp -m tcp --dport 80 -m comment --comment "ns/web" -j MK-MARK-MASQ
nat -A MK-SVL-DR -m comment --comment "ns/web 10.42.0.11:8080" -j MK-SEP-UE
)");
}

TEST_CASE("rules: local policies with endpoints on other nodes only", "[proxy]") {
  CHECK(
      rules_of(service("web",
                       "{type: NodePort, externalTrafficPolicy: Local, internalTrafficPolicy: Local,"
                       " clusterIP: 10.43.0.7, ports: [{port: 80, nodePort: 30080}]}"),
               {slice(kTwo)}) ==
      R"(nat -A MK-NODEPORTS -p tcp -m tcp --dport 30080 -m comment --comment "ns/web node port" -j MK-EXT-DR
filter -A MK-EXTERNAL -p tcp -m tcp --dport 30080 -m addrtype --dst-type LOCAL -m comment --comment "ns/web has no local endpoints" -j DROP
filter -A MK-SERVICES -d 10.43.0.7/32 -p tcp -m tcp --dport 80 -m comment --comment "ns/web has no local endpoints" -j DROP
nat -A MK-EXT-DR -j MK-HOLD
nat -A MK-EXT-DR -s 10.42.0.0/16 -m comment --comment "ns/web pods reach every endpoint" -j MK-SVC-DR
nat -A MK-EXT-DR -m addrtype --src-type LOCAL -m comment --comment "ns/web masquerade the node itself" -j MK-MARK-MASQ
nat -A MK-EXT-DR -m addrtype --src-type LOCAL -m comment --comment "ns/web the node reaches every endpoint" -j MK-SVC-DR
nat -A MK-SEP-C2 -s 10.42.1.12/32 -m comment --comment "ns/web hairpin" -j MK-MARK-MASQ
nat -A MK-SEP-C2 -p tcp -m comment --comment "ns/web" -m tcp -j DNAT --to-destination 10.42.1.12:8080
nat -A MK-SVC-DR -m comment --comment "ns/web 10.42.1.12:8080" -j MK-SEP-C2
)");
}

TEST_CASE("the chains that are always there", "[proxy]") {
  RuleBook book(facts());
  CHECK(book.everything(Present{}) == R"(*nat
:MK-MARK-MASQ - [0:0]
:MK-NODEPORTS - [0:0]
:MK-POSTROUTING-PROXY - [0:0]
:MK-SERVICES - [0:0]
-A MK-MARK-MASQ -j MARK --or-mark 0x4000
-A MK-POSTROUTING-PROXY -m mark ! --mark 0x4000/0x4000 -j RETURN
-A MK-POSTROUTING-PROXY -j MARK --xor-mark 0x4000
-A MK-POSTROUTING-PROXY -m comment --comment "service traffic requiring masquerade" -j MASQUERADE --random-fully
-A MK-SERVICES -m comment --comment "node ports; this must be the last rule" -m addrtype --dst-type LOCAL -j MK-NODEPORTS
COMMIT
*filter
:MK-EXTERNAL - [0:0]
:MK-FORWARD-PROXY - [0:0]
:MK-LOOPBACK-PROXY - [0:0]
:MK-SERVICES - [0:0]
-A MK-EXTERNAL -m connmark --mark 0x10000000/0x10000000 -j RETURN
-A MK-FORWARD-PROXY -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A MK-FORWARD-PROXY -m conntrack --ctstate INVALID -j DROP
-A MK-FORWARD-PROXY -s 10.42.0.0/16 -m comment --comment "service traffic" -m mark --mark 0x4000/0x4000 -j ACCEPT
-A MK-LOOPBACK-PROXY ! -s 127.0.0.0/8 -d 127.0.0.0/8 -m comment --comment "loopback is not for others" -m conntrack ! --ctstate RELATED,ESTABLISHED,DNAT -j DROP
COMMIT
)");
}

TEST_CASE("no rules for what is no address", "[proxy]") {
  CHECK(rules_of(service("web", "{clusterIP: None, ports: [{port: 80}]}"), {slice(kOne)}).empty());
  CHECK(
      rules_of(service("web", "{type: ExternalName, externalName: a.b, ports: [{port: 80}]}"), {slice(kOne)})
          .empty());
  CHECK(rules_of(service("web", "{clusterIP: 'fd00::1', ports: [{port: 80}]}"), {slice(kOne)}).empty());
  CHECK(rules_of(service("web", "{ports: [{port: 80}]}"), {slice(kOne)}).empty());
  CHECK(rules_of(service("web", "{clusterIP: 10.43.0.7, ports: [{port: 0}, {port: 80, protocol: X}]}"),
                 {slice(kOne)})
            .empty());
  const auto odd = rules_of(
      service("web", "{clusterIP: 10.43.0.7, externalIPs: ['1.2.3.4\n-A INPUT', 7], ports: [{port: 80}]}"),
      {slice(kOne)});
  CHECK(odd.find("INPUT") == std::string::npos);
  CHECK(rules_of(service("a b", "{clusterIP: 10.43.0.7, ports: [{port: 80}]}"), {slice(kOne)}).empty());
}

TEST_CASE("which endpoints serve", "[proxy]") {
  const auto targets = [](const std::string& endpoints, bool local) {
    const auto ports =
        read(service("web", "{clusterIP: 10.43.0.7, ports: [{port: 80}]}"), {slice(endpoints)});
    std::string out;
    for (const auto& endpoint : usable(ports.at(0).endpoints, local)) out += endpoint.ip + " ";
    return out;
  };
  const std::string leaving =
      "{addresses: [10.42.0.13], nodeName: n1, conditions: {ready: false, serving: true, terminating: true}}";
  const std::string broken =
      "{addresses: [10.42.0.14], nodeName: n1, conditions: {ready: false, serving: false}}";
  CHECK(targets(kOne + "," + leaving + "," + broken, false) == "10.42.0.11 ");
  CHECK(targets(leaving + "," + broken, false) == "10.42.0.13 ");
  CHECK(targets(broken, false).empty());
  CHECK(targets(kTwo + "," + leaving, true) == "10.42.0.13 ");
  CHECK(targets(kTwo, true).empty());
  const std::string here = "{addresses: [10.42.0.15], hints: {forNodes: [{name: n1}]}}",
                    there = "{addresses: [10.42.0.16], hints: {forNodes: [{name: n2}]}}";
  CHECK(targets(here + "," + there, false) == "10.42.0.15 ");
  CHECK(targets(there, false) == "10.42.0.16 ");
  CHECK(targets(kOne + "," + here + "," + there, false) == "10.42.0.11 10.42.0.15 10.42.0.16 ");
  const std::string
      east = "{addresses: [10.42.0.17], hints: {forNodes: [{name: n3}], forZones: [{name: east}]}}",
      west = "{addresses: [10.42.0.18], hints: {forNodes: [{name: n4}], forZones: [{name: west}]}}";
  CHECK(targets(east + "," + west, false) == "10.42.0.17 ");
  CHECK(targets(west, false) == "10.42.0.18 ");
  CHECK(targets(east + "," + west + "," + here, false) == "10.42.0.15 ");
  CHECK(targets(east + "," + west + "," + there, false) == "10.42.0.16 10.42.0.17 10.42.0.18 ");
}

TEST_CASE("an address that a Service has alone is closed to all but its ports and pings", "[proxy]") {
  const std::string spec = "{type: LoadBalancer, clusterIP: 10.43.0.7, ports: [{port: 80, protocol: TCP}]}",
                    given = "{loadBalancer: {ingress: [{ip: 192.0.2.9}]}";
  const auto pooled = service(
      "web", spec, given + ", conditions: [{type: PoolAddresses, status: 'True', message: 192.0.2.9}]}");
  CHECK(text_of(make_guards(read(pooled, {}), facts())) ==
        "filter -A MK-EXTERNAL -d 192.0.2.9/32 ! -p icmp -m comment --comment \"ns/web has no such port\" -j "
        "REJECT\n");
  CHECK(make_guards(read(service("web", spec, given + "}"), {}), facts()) == ServiceRules());
}

TEST_CASE("only what changed is written", "[proxy]") {
  const auto web = [](const std::string& endpoints) {
    return make_rules(read(service("web", "{clusterIP: 10.43.0.7, ports: [{port: 80}]}"), {slice(endpoints)}),
                      facts());
  };
  RuleBook book(facts());
  book.set("ns/web", web(kOne));
  (void)book.everything(Present{});
  CHECK(book.changes().empty());
  book.set("ns/web", web(kOne));
  CHECK(book.changes().empty());

  book.set("ns/web", web(kOne + "," + kTwo));
  const auto grown = book.changes();
  CHECK(grown.find("MK-SERVICES") == std::string::npos);
  CHECK(grown.find("10.42.0.11:8080\" -m statistic") != std::string::npos);
  CHECK(grown.find("--to-destination 10.42.1.12:8080") != std::string::npos);
  CHECK(grown.find("--to-destination 10.42.0.11:8080") == std::string::npos);
  CHECK(grown.find("*filter") == std::string::npos);

  book.set("ns/web", web(kTwo));
  const auto shrunk = book.changes();
  CHECK(shrunk.find("-X MK-SEP-") != std::string::npos);
  CHECK(shrunk.find("--to-destination") == std::string::npos);

  book.set("ns/web", web(kOne));
  book.set("ns/web", web(kTwo));
  const auto back_and_forth = book.changes();
  CHECK(back_and_forth.find("--to-destination 10.42.0.11") == std::string::npos);

  book.set("ns/web", ServiceRules());
  const auto gone = book.changes();
  CHECK(gone.find("-X MK-SVC-SERVICES-") != std::string::npos);
  CHECK(gone.find("-j MK-SVC-") == std::string::npos);
}

TEST_CASE("a change rewrites one bucket of a shared chain, behind the lines of the empty key", "[proxy]") {
  RuleBook book(facts());
  const Chain chain{Table::kNat, "MK-SERVICES"};
  const auto set = [&](const std::string& key, Rules lines) {
    book.set(key, {{{chain, std::move(lines)}}, {}});
  };
  set("", {"-j FIRST"});
  for (int i = 0; i < 640; ++i) set(std::to_string(i), {"-j OTHER"});
  const auto all = book.everything(Present{});
  CHECK(all.find("-A MK-SERVICES -j FIRST") < all.find("-A MK-SERVICES -j MK-SVC-"));
  CHECK(all.rfind("-A MK-SERVICES -j MK-SVC-") < all.find("-j MK-NODEPORTS"));
  set("ns/web", {"-j A", "-j B"});
  const std::string text = book.changes(), bucket = bucket_of(chain, "ns/web").name;
  CHECK(text.starts_with("*nat\n:" + bucket + " - [0:0]\n-A "));
  CHECK(text.ends_with("-j A\n-A " + bucket + " -j B\nCOMMIT\n"));
  CHECK(split(text, '\n').size() < 40);
}

TEST_CASE("what the kernel holds is recognised, and removed or kept", "[proxy]") {
  const Present present = read_present(
      "*nat\n:PREROUTING ACCEPT [0:0]\n:MK-SERVICES - [0:0]\n:MK-SVC-OLD - [0:0]\n:MK-HOSTPORT - "
      "[0:0]\n:KUBE-SVC-X - [0:0]\n"
      "-A PREROUTING -m comment --comment \"mk services\" -j MK-SERVICES\n-A PREROUTING -j MK-HOSTPORT\n"
      "-A MK-SERVICES -j MK-SVC-OLD\nCOMMIT\n");
  CHECK(present.chains.size() == 2);
  CHECK(present.jumps.size() == 1);
  CHECK(remove_all(present) ==
        "*nat\n:MK-SERVICES - [0:0]\n:MK-SVC-OLD - [0:0]\n-D PREROUTING -m comment --comment \"mk services\" "
        "-j MK-SERVICES\n"
        "-X MK-SERVICES\n-X MK-SVC-OLD\nCOMMIT\n");
  CHECK(remove_all(Present{}).empty());
  RuleBook book(facts());
  const auto text = book.everything(present);
  CHECK(present.lacks_jumps);
  CHECK(text.find("-X MK-SVC-OLD") != std::string::npos);
}

TEST_CASE("which UDP flows a change makes stale", "[proxy]") {
  UdpView before, after;
  before.frontends = after.frontends = {{"10.43.0.7", 53}};
  before.node_ports = after.node_ports = {30053};
  before.targets = {{"10.42.0.1", 53}, {"10.42.0.2", 53}};
  after.targets = {{"10.42.0.2", 53}};
  const auto flow = [](const char* to, int port, const char* from) {
    Flow out;
    out.to_ip = to, out.to_port = port, out.from_ip = from, out.from_port = 53;
    return out;
  };
  const StaleFlows stale(before, after);
  CHECK(stale.possible());
  CHECK(stale.matches(flow("10.43.0.7", 53, "10.42.0.1")));
  CHECK_FALSE(stale.matches(flow("10.43.0.7", 53, "10.42.0.2")));
  CHECK_FALSE(stale.matches(flow("10.43.0.8", 53, "10.42.0.1")));
  CHECK(stale.matches(flow("192.168.77.1", 30053, "10.42.0.1")));
  CHECK_FALSE(stale.matches(flow("192.168.77.1", 30053, "10.42.0.2")));
  CHECK_FALSE(stale.matches(flow("8.8.8.8", 30053, "8.8.8.8")));
  CHECK_FALSE(StaleFlows(before, before).possible());
  CHECK(StaleFlows(before, UdpView()).matches(flow("192.168.77.1", 30053, "10.42.0.2")));
  UdpView empty = after;
  empty.targets.clear();
  CHECK(StaleFlows(empty, after).matches(flow("10.43.0.7", 53, "10.43.0.7")));
  CHECK(StaleFlows(empty, after).matches(flow("192.168.77.1", 30053, "192.168.77.1")));
  UdpView more = before;
  more.targets.emplace("10.42.0.3", 53);
  CHECK_FALSE(StaleFlows(before, more).possible());
  // Where traffic stays on the node, its first endpoint opens what was closed, whatever other nodes have.
  more.near = {{"10.42.0.3", 53}};
  CHECK(StaleFlows(before, more).possible());
  CHECK(StaleFlows(before, more).matches(flow("10.43.0.7", 53, "10.43.0.7")));
  CHECK(StaleFlows(before, more).matches(flow("192.168.77.1", 30053, "192.168.77.1")));
  CHECK_FALSE(StaleFlows(before, more).matches(flow("10.43.0.7", 53, "10.42.0.2")));
  UdpView moved = after;
  moved.targets = {{"10.42.0.2", 5353}};  // another port of the same pod
  CHECK(StaleFlows(after, moved).possible());
  CHECK(StaleFlows(after, moved).matches(flow("192.168.77.1", 30053, "10.42.0.2")));
}

TEST_CASE("the ports of a Service beyond the bound get no rules") {
  std::string addresses = "198.51.100.0", ports = "{name: p0, port: 80}";
  for (int i = 1; i < 249; ++i) addresses += ", 198.51.100." + std::to_string(i);
  for (int i = 1; i < 1000; ++i)
    ports += ", {name: p" + std::to_string(i) + ", port: " + std::to_string(1000 + i) + "}";
  bool is_cut = false;
  const auto big =
      service("big", "{clusterIP: 10.43.0.7, externalIPs: [" + addresses + "], ports: [" + ports + "]}");
  const auto read = read_service(IpFamily::kV4, big, {}, {"n1"}, &is_cut);
  CHECK(is_cut);
  CHECK(read.size() == kServiceEntriesMax / 250);
  CHECK(read.at(0).port == 80);
}

#include <catch2/catch.hpp>

#include "gateway_api/cluster_fixture.h"

using namespace mk;
using namespace mk::gateway;
using api::Object;

namespace {

std::string texts(const std::vector<std::string>& all) {
  return join(all, " ");
}

Object of_kind(const std::string& name, const std::string& spec, const std::string& created = "2026-01-01") {
  return object_of("{metadata: {namespace: infra, name: " + name + ", creationTimestamp: '" + created +
                   "'}, spec: {" + spec + "}}");
}

const std::string kParent = "parentRefs: [{name: front, namespace: infra}], ";
const std::string kWeb = "backendRefs: [{name: web, port: 80}]";

Object call_route(const std::string& rule, const std::string& hosts = "") {
  return of_kind("calls", kParent + hosts + "rules: [{" + rule + kWeb + "}]");
}

std::string tls_listener(const std::string& name, const std::string& host, const std::string& mode,
                         int port = 443) {
  const std::string certificate = mode == "Terminate" ? ", certificateRefs: [{name: cert}]" : "";
  return "{name: " + name + ", port: " + std::to_string(port) + ", protocol: TLS, hostname: '" + host +
         "', tls: {mode: " + mode + certificate + "}}";
}

}  // namespace

TEST_CASE("a GRPCRoute leads calls by service, method and headers") {
  Cluster cluster;
  const auto lead = [&cluster](const std::string& match) {
    return of_route(cluster.judge({{"Gateway", {gateway_of(kHttp)}},
                                   {"GRPCRoute", {call_route("matches: [{method: {" + match + "}}], ")}}}),
                    "GRPCRoute");
  };
  CHECK(lead("type: Exact, service: a.Echo, method: Say") ==
        "Accepted=True/Accepted ResolvedRefs=True/ResolvedRefs");
  CHECK(cluster.find("any", "/a.Echo/Say")->backends.at(0).protocol == net::Protocol::kHttp2);
  CHECK(cluster.find("any", "/a.Echo/SayMore") == nullptr);
  (void)lead("service: a.Echo");
  CHECK(cluster.find("any", "/a.Echo/SayMore") != nullptr);
  CHECK(cluster.find("any", "/a.EchoTwo/Say") == nullptr);
  (void)lead("method: Say");
  CHECK(cluster.find("any", "/b.Other/Say") != nullptr);
  CHECK(cluster.find("any", "/b.Other/Hear") == nullptr);
  (void)lead("type: RegularExpression, service: 'a[.].*'");
  CHECK(cluster.find("any", "/a.Echo/Hear") != nullptr);
  CHECK(cluster.find("any", "/b.Echo/Hear") == nullptr);
  CHECK(lead("type: RegularExpression, service: '('").starts_with("Accepted=False/UnsupportedValue"));
  (void)cluster.judge({{"Gateway", {gateway_of(kHttp)}}, {"GRPCRoute", {call_route("")}}});
  CHECK(cluster.find("any", "/any/call") != nullptr);
}

TEST_CASE("HTTPRoutes and GRPCRoutes share no host of a listener: the older one has it") {
  Cluster cluster;
  const auto judged = cluster.judge(
      {{"Gateway", {gateway_of(kHttp)}},
       {"GRPCRoute",
        {of_kind("calls", kParent + "hostnames: ['*.example'], rules: [{" + kWeb + "}]", "2026-02-02")}},
       {"HTTPRoute", {of_kind("pages", kParent + "hostnames: [a.example], rules: [{" + kWeb + "}]")}}});
  CHECK(of_route(judged).starts_with("Accepted=True"));
  CHECK(of_route(judged, "GRPCRoute").starts_with("Accepted=False/HostnameConflict"));
}

TEST_CASE("a TLSRoute leads connections, with TLS or without") {
  Cluster cluster;
  const auto route = [](const std::string& host) {
    return of_kind("r", kParent + "hostnames: ['" + host + "'], rules: [{" + kWeb + "}]");
  };
  const auto judged = cluster.judge({{"Gateway",
                                      {gateway_of(tls_listener("whole", "*.a.example", "Passthrough") + ", " +
                                                  tls_listener("plain", "*.b.example", "Terminate", 8443))}},
                                     {"TLSRoute", {route("x.a.example"), route("x.b.example")}}});
  CHECK(of_route(judged, "TLSRoute") == "Accepted=True/Accepted ResolvedRefs=True/ResolvedRefs");
  const Route* whole = cluster.table.find_tunnel("x.a.example", 443);
  REQUIRE(whole != nullptr);
  CHECK_FALSE(whole->decrypted);
  const Route* plain = cluster.table.find_tunnel("x.b.example", 8443);
  REQUIRE(plain != nullptr);
  CHECK(plain->decrypted);
  CHECK(plain->backends.at(0).endpoints.all() == std::vector<std::string>{"10.42.0.7:8080"});
  CHECK(cluster.table.find_tunnel("x.b.example", 443) == nullptr);
  CHECK(cluster.table.doors == std::vector<Door>{{8443, true}});
  CHECK(cluster.asked_ports == std::vector<int>{443, 8443});
  const auto& listener = api::list(judged.at("Gateway").at(0).json(), "status.listeners").at(0);
  CHECK(api::str(api::list(listener, "supportedKinds").at(0), "kind") == "TLSRoute");
  CHECK(of_route(cluster.judge({{"Gateway", {gateway_of(kHttp)}}, {"TLSRoute", {route("a.example")}}}),
                 "TLSRoute")
            .starts_with("Accepted=False/NotAllowedByListeners"));
}

TEST_CASE("a host belongs to the listener that names it most exactly") {
  Cluster cluster;
  const std::string wild = "{name: wild, port: 80, protocol: HTTP, hostname: '*.example'}";
  const auto route = [](const std::string& section, const std::string& path) {
    return of_kind(section, "parentRefs: [{name: front, sectionName: " + section +
                                "}], rules: [{matches: [{path: {value: " + path + "}}], " + kWeb + "}]");
  };
  (void)cluster.judge({gateway_of(kHttp + ", " + wild)}, {route("http", "/all"), route("wild", "/wild")});
  CHECK(cluster.find("a.example", "/wild") != nullptr);
  CHECK(cluster.find("a.example", "/all") == nullptr);
  CHECK(cluster.find("a.test", "/all") != nullptr);
  CHECK(cluster.find("a.test", "/wild") == nullptr);
}

TEST_CASE("a ListenerSet adds listeners to a Gateway that allows it") {
  Cluster cluster;
  const auto set = [](const std::string& name, const std::string& host, const std::string& created) {
    return of_kind(name,
                   "parentRef: {name: front}, listeners: [{name: own, port: 80, protocol: HTTP, hostname: " +
                       host + "}]",
                   created);
  };
  const Object route = of_kind("r", "parentRefs: [{kind: ListenerSet, name: one}], rules: [{" + kWeb + "}]");
  const std::string allowed = ", allowedListeners: {namespaces: {from: Same}}";
  const auto judged = cluster.judge(
      {{"Gateway", {gateway_of(kHttp, allowed)}},
       {"ListenerSet", {set("two", "a.example", "2026-02-02"), set("one", "a.example", "2026-01-01")}},
       {"HTTPRoute", {route}}});
  const auto status_of = [&judged](std::size_t number) {
    return conditions(*api::find(judged.at("ListenerSet").at(number).json(), "status"));
  };
  CHECK(status_of(0) == "Accepted=True/Accepted Programmed=True/Programmed");
  CHECK(status_of(1) == "Accepted=False/ListenersNotValid Programmed=False/ListenersNotValid");
  CHECK(of_listener(judged, "ListenerSet") ==
        "Accepted=True/Accepted Conflicted=False/NoConflicts ResolvedRefs=True/ResolvedRefs "
        "Programmed=True/Programmed");
  CHECK(api::num(judged.at("Gateway").at(0).json(), "status.attachedListenerSets") == 1);
  CHECK(of_route(judged).starts_with("Accepted=True"));
  CHECK(cluster.find("a.example") != nullptr);
  CHECK(cluster.find("b.example") == nullptr);
  const auto refused =
      cluster.judge({{"Gateway", {gateway_of(kHttp)}}, {"ListenerSet", {set("one", "a", "")}}});
  CHECK(conditions(*api::find(refused.at("ListenerSet").at(0).json(), "status")) ==
        "Accepted=False/NotAllowed Programmed=False/NotAllowed");
}

TEST_CASE("a port is there for one protocol, whoever was first") {
  Cluster cluster;
  const auto gateway = [](const std::string& name, const std::string& protocol, const std::string& created) {
    return of_kind(name,
                   "listeners: [{name: l, port: 8080, protocol: " + protocol +
                       ", tls: {certificateRefs: [{name: cert}]}}]",
                   created);
  };
  const auto judged = cluster.judge(
      {{"Gateway", {gateway("two", "HTTPS", "2026-02-02"), gateway("one", "HTTP", "2026-01-01")}}});
  CHECK(judged.at("Gateway").at(0).name() == "one");
  CHECK(of_listener(judged).starts_with("Accepted=True"));
  const auto& second = api::list(judged.at("Gateway").at(1).json(), "status.listeners").at(0);
  CHECK(conditions(second).starts_with("Accepted=False/ProtocolConflict Conflicted=True/ProtocolConflict"));
  CHECK(cluster.table.doors == std::vector<Door>{{8080, false}});
}

TEST_CASE("a BackendTLSPolicy tells who pods must prove to be") {
  Cluster cluster;
  const Object route = of_kind("r", kParent + "rules: [{" + kWeb + "}]");
  const auto policy = [](const std::string& name, const std::string& validation,
                         const std::string& section = "") {
    return of_kind(name, "targetRefs: [{group: '', kind: Service, name: web" + section +
                             "}], validation: {hostname: pod.example, " + validation + "}");
  };
  const std::string good = "caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}]";
  const auto judge = [&](std::vector<Object> policies) {
    const auto judged = cluster.judge({{"Gateway", {gateway_of(kHttp)}},
                                       {"HTTPRoute", {route}},
                                       {"BackendTLSPolicy", std::move(policies)}});
    std::vector<std::string> out;
    for (const Object& each : judged.at("BackendTLSPolicy"))
      out.push_back(conditions(api::list(each.json(), "status.ancestors").at(0)));
    return texts(out);
  };
  CHECK(judge({policy("a", good + ", subjectAltNames: [{type: URI, uri: 'spiffe://x'}]")}) ==
        "Accepted=True/Accepted ResolvedRefs=True/ResolvedRefs");
  const net::ServerProof proof = *cluster.find("any")->backends.at(0).proof;
  CHECK(proof.host == "pod.example");
  CHECK(proof.names == std::vector<std::string>{"spiffe://x"});
  CHECK(proof.ca_pem.starts_with("-----BEGIN CERTIFICATE-----"));
  CHECK(judge({policy("a", good), policy("b", good)}) ==
        "Accepted=True/Accepted ResolvedRefs=True/ResolvedRefs "
        "Accepted=False/Conflicted ResolvedRefs=True/ResolvedRefs");
  (void)judge({policy("a", good), policy("b", "wellKnownCACertificates: System", ", sectionName: p")});
  CHECK(cluster.find("any")->backends.at(0).proof->ca_pem.empty());  // the port's own
  for (const std::string bad : {"caCertificateRefs: [{group: '', kind: ConfigMap, name: none}]",
                                "caCertificateRefs: [{group: '', kind: Secret, name: ca}]"}) {
    CHECK(judge({policy("a", bad)})
              .starts_with("Accepted=False/NoValidCACertificate ResolvedRefs=False/Invalid"));
    CHECK(cluster.find("any")->backends.at(0).broken);
  }
  CHECK(judge({policy("a", "wellKnownCACertificates: a.example/own")}).starts_with("Accepted=False/Invalid"));
}

TEST_CASE("mirrors are Services too, asked for a part of the requests") {
  Cluster cluster;
  const auto mirrored = [&cluster](const std::string& mirror) {
    const Object route = of_kind("r", kParent + "rules: [{filters: [{type: RequestMirror, requestMirror: {" +
                                          mirror + "}}], " + kWeb + "}]");
    return of_route(cluster.judge({gateway_of(kHttp)}, {route}));
  };
  CHECK(mirrored("backendRef: {name: web, port: 80}, fraction: {numerator: 1, denominator: 3}") ==
        "Accepted=True/Accepted ResolvedRefs=True/ResolvedRefs");
  const Mirror& mirror = cluster.find("any")->mirrors.at(0);
  CHECK(mirror.to.endpoints.size() == 1);
  CHECK((mirror.part == 1 && mirror.of == 3));
  CHECK(mirrored("backendRef: {name: none, port: 80}").ends_with("ResolvedRefs=False/BackendNotFound"));
}

#include "table/table.h"

#include <catch2/catch.hpp>

using namespace mk;
using namespace mk::gateway;

namespace {

Route route(const std::string& host, const std::string& path, bool exact = false) {
  Route out;
  out.host = host;
  out.path = path;
  if (exact) out.type = Route::Path::kExact;
  out.backends.emplace_back().endpoints = {host + path};  // tells them apart
  return out;
}

std::string found(const Table& table, const char* host, const net::Request& request, bool encrypted = false) {
  const Route* one = table.find(Asked{host, request, {encrypted ? kHttpsPort : kHttpPort, encrypted}});
  return one == nullptr ? "nobody" : one->backends.at(0).endpoints.all().at(0);
}

std::string found(const Table& table, const char* host, const char* path) {
  return found(table, host, net::Request("GET", path));
}

}  // namespace

TEST_CASE("a path covers its elements and what is below them") {
  Table table;
  table.routes = {route("", "/shop"), route("", "/app/"), route("", "/only", true)};
  CHECK(found(table, "any", "/shop") == "/shop");
  CHECK(found(table, "any", "/shop/") == "/shop");
  CHECK(found(table, "any", "/shop/cart") == "/shop");
  CHECK(found(table, "any", "/shopping") == "nobody");
  CHECK(found(table, "any", "/app") == "/app/");
  CHECK(found(table, "any", "/app/x") == "/app/");
  CHECK(found(table, "any", "/apple") == "nobody");
  CHECK(found(table, "any", "/only") == "/only");
  CHECK(found(table, "any", "/only/") == "nobody");
  CHECK(found(table, "any", "/") == "nobody");
}

TEST_CASE("the host that is named most exactly answers, then the longest path") {
  Table table;
  table.routes = {route("", "/"),           route("*.example", "/"),    route("a.example", "/x"),
                  route("a.example", "/"),  route("a.example", "/x/y"), route("a.example", "/x/y", true),
                  route("", "/deep/er/yet")};
  table.routes[5].backends[0].endpoints = {"exact"};
  sort_routes(table.routes);
  CHECK(found(table, "a.example", "/x/y") == "exact");
  CHECK(found(table, "a.example", "/x/y/z") == "a.example/x/y");
  CHECK(found(table, "a.example", "/x/z") == "a.example/x");
  CHECK(found(table, "a.example", "/deep/er/yet") == "a.example/");
  CHECK(found(table, "b.example", "/x") == "*.example/");
  CHECK(found(table, "b.a.example", "/x") == "/");  // one label, no more
  CHECK(found(table, "example", "/x") == "/");
}

TEST_CASE("what a route asks for beside its path tells who answers") {
  Table table;
  table.routes = {route("", "/a"),      route("", "/a"), route("", "/a"),
                  route("", "/p/.*/q"), route("", "/p"), route(".deep.example", "/")};
  table.routes[1].method = "POST";
  table.routes[1].backends[0].endpoints = {"method"};
  table.routes[2].values = {{false, "X-Kind", "b.*", make_pattern("b.*")}, {true, "v", "2", nullptr}};
  table.routes[2].backends[0].endpoints = {"values"};
  table.routes[3].type = Route::Path::kPattern;
  table.routes[3].pattern = make_pattern("/p/.*/q");
  table.routes[5].ports = {kHttpsPort};
  sort_routes(table.routes);
  table = read_table(write_table(table)).value();
  net::Request request("GET", "/a?v=2");
  CHECK(found(table, "any", request) == "/a");
  request.headers.set("x-kind", "blue");
  CHECK(found(table, "any", request) == "values");
  request.headers.set("x-kind", "a blue one");  // the whole of it
  CHECK(found(table, "any", request) == "/a");
  CHECK(found(table, "any", net::Request("POST", "/a")) == "method");
  CHECK(found(table, "any", "/p/x/y/q") == "/p/.*/q");
  CHECK(found(table, "any", "/p/x") == "/p");
  const net::Request top("GET", "/");
  CHECK(found(table, "a.b.deep.example", top, true) == ".deep.example/");
  CHECK(found(table, "a.b.deep.example", top) == "nobody");
  CHECK(found(table, "deep.example", top, true) == "nobody");
  CHECK_FALSE(make_pattern("("));
}

TEST_CASE("a table arrives as it was sent") {
  Table table;
  table.routes = {route("a.example", "/x", true), route("", "/\"\n")};
  table.certificates = {{{"a.example", "b.example"}, pki::KeyPair("cert\n", "key\n")}};
  const std::string line = write_table(table);
  CHECK(line.find('\n') == std::string::npos);
  const auto read = read_table(line);
  REQUIRE(read.ok());
  CHECK(write_table(*read) == line);
  CHECK(read->routes[0].type == Route::Path::kExact);
  CHECK(read->certificates[0].pair.key_pem == "key\n");
  CHECK_FALSE(read_table("{").ok());
}

TEST_CASE("all that a table can have arrives") {
  Table table;
  Route full = route("a.example", "/x");
  full.ports = {8080};
  full.elsewhere = {"b.a.example"};
  full.limit_ms = 5;
  full.decrypted = true;
  full.backends[0].proof = std::make_shared<const net::ServerProof>(
      net::ServerProof{false, "ca", "pod.example", {"spiffe://a"}, "c", "k"});
  Mirror mirror{full.backends[0], 2, 5};
  full.mirrors = {mirror};
  full.backends[0].mirrors = {mirror};
  table.tunnels = {full};
  table.certificates = {{{""}, pki::KeyPair("cert", "key"), 8443, false}};
  table.bindings = {{.door = {port_in(kFirstOwnAddress, 443), true}, .port = 29001}};
  const Table read = read_table(write_table(table)).value();
  CHECK(write_table(read) == write_table(table));
  CHECK((read.bindings.at(0).door == table.bindings[0].door && read.bindings[0].port == 29001));
  CHECK(read.certificates.at(0).port == 8443);
  const Route& one = read.tunnels.at(0);
  CHECK(*one.backends.at(0).proof == *full.backends[0].proof);
  CHECK(one.backends[0].mirrors.at(0).part == 2);
  CHECK(one.mirrors.at(0).of == 5);
}

TEST_CASE("a host can be left to others") {
  Table table;
  table.routes = {route(".example", "/"), route("", "/")};
  table.routes[0].elsewhere = {"a.example", ".b.example"};
  table.routes[1].elsewhere = {".example"};
  CHECK(found(table, "c.example", "/") == ".example/");
  CHECK(found(table, "a.example", "/") == "nobody");
  CHECK(found(table, "x.b.example", "/") == "nobody");
  CHECK(found(table, "other", "/") == "/");
}

TEST_CASE("a connection goes to who names its host most exactly, or speaks HTTP") {
  Table table;
  table.tunnels = {route(".example", "/"), route("a.example", "/")};
  for (Route& each : table.tunnels) each.ports = {443};
  sort_routes(table.tunnels);
  table.certificates = {{{"b.example", "*.c.example"}, {}, 443, true}, {{"d.example"}, {}, 443, false}};
  table.own_hosts = {{"b.example"}, {".c.example"}, {""}};
  table.routes = {route("http.test", "/")};
  const auto leads_to = [&table](const std::string& host, int port = 443) -> std::string {
    if (const Route* found = table.find_tunnel(host, port)) return found->host;
    return table.speaks_http(host, port) ? "http" : "nobody";
  };
  CHECK(leads_to("a.example") == "a.example");
  CHECK(leads_to("x.example") == ".example");
  CHECK(leads_to("b.example") == "http");
  CHECK(leads_to("x.c.example") == "http");
  CHECK(leads_to("d.example") == ".example");
  CHECK(leads_to("http.test") == "http");
  CHECK(leads_to("other.test") == "nobody");
  CHECK(leads_to("a.example", 8443) == "nobody");
}

TEST_CASE("each of many hosts finds its own routes, and those for all where none of them fits") {
  Table table;
  table.routes = {route("", "/"), route("*.example", "/wild")};
  for (int number = 99; number >= 0; --number)
    for (const char* path : {"/a", "/a/b"})
      table.routes.push_back(route(std::to_string(number) + ".example", path));
  sort_routes(table.routes);
  for (int number = 0; number < 100; ++number) {
    const std::string host = std::to_string(number) + ".example";
    CHECK(found(table, host.c_str(), "/a/b/c") == host + "/a/b");
    CHECK(found(table, host.c_str(), "/a/c") == host + "/a");
    CHECK(found(table, host.c_str(), "/wild") == "*.example/wild");
    CHECK(found(table, host.c_str(), "/other") == "/");
  }
  for (const char* host : {"", "0", "50.exampl", "z"}) CHECK(found(table, host, "/a") == "/");
}

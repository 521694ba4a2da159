#include "configuration.h"

#include <catch2/catch.hpp>

#include "mk/base/strings.h"
#include "resolve.h"

using namespace mk;
using namespace mk::dns;

// test/system/network/test_dns_custom.py compares answers with CoreDNS. These tests cover what its version lacks, and
// where mk differs on purpose.
namespace {

struct Configured {
  Configured(const std::string& key, const std::string& text) {
    zone.put_files(kCustomFolder, {{std::string(kCustomFolder) + key, text}});
    zone.put_service({"default", "web"}, {false, "", {address_bytes("10.43.0.7").value_or("")}, {}, {}});
  }
  Resolution resolution(std::string_view name) const {
    return resolve(Answerer(zone, *random, "cluster.local"), true, {name_from_text(name).value_or(""), kA});
  }
  std::string ask(std::string_view name) const {
    const Resolution found = resolution(name);
    if (found.upstreams) return "forwarded";
    if (found.answer.answers.empty()) return "rcode " + std::to_string(found.answer.rcode);
    const Record& last = found.answer.answers.back();
    return name_to_text(last.name) + " " + address_text(last.rdata);
  }
  std::string problems() const { return join(zone.configuration().problems(), "; "); }

  Zone zone;
  std::unique_ptr<rt::Random> random = rt::make_random(1);
};

}  // namespace

TEST_CASE("line endings, a byte order mark and comments do not change a Corefile") {
  const std::string text = "a.example,\n b.example:53 { # caf\xE9\n hosts {\n 192.0.2.1 *.B.example\n }\n}\n";
  for (const std::string& saved :
       {text, "\xEF\xBB\xBF" + text, replace_all(text, "\n", "\r\n"), replace_all(text, "\n", "\r"),
        replace_all(text, " ", "\t"), replace_all(text, " ", "\xC2\xA0")}) {
    const Configured dns("x.server", saved);
    CHECK(dns.problems().empty());
    CHECK(dns.ask("x.b.example") == "x.b.example 192.0.2.1");
    CHECK(dns.ask("y.x.b.example") == "rcode 2");
  }
}

TEST_CASE("a problem names its key, line and directive, and the cluster's names still resolve") {
  const std::pair<std::string, std::string> cases[] = {
      {"\nlog", "x.override:2: log: mk does not support this directive"},
      {"hosts {", "a closing brace is missing"},
      {std::string("l\0o\0g\0", 6), "not UTF-8"},
      {"rewrite ttl a.example 5", "the rule \"ttl\""},
      {"rewrite name regex ( b", "the regular expression is not valid"},
      {"template IN A a {\nanswer \"{{ .Name }} IN A {{ .Remote }}\"\n}", "the field \".Remote\""},
      {"template IN A a {\nanswer \"{{ .Name }} IN HINFO a b\"\n}", "the record type \"HINFO\""},
      {"hosts {\n192.0.2 a\nfallthrough\n}", "\"192.0.2\" is not an IP address"},
      {"acl {\nblock net 10.0.0.0/8\n}", "access control"}};
  for (const auto& [text, problem] : cases) {
    const Configured dns("x.override", text);
    CHECK_THAT(dns.problems(), Catch::Contains(problem));
    CHECK(dns.ask("web.default.svc.cluster.local") == "web.default.svc.cluster.local 10.43.0.7");
  }
}

TEST_CASE("names are not forwarded without the protection that was asked for") {
  const Configured encrypted("x.override", "forward a.example tls://192.0.2.1");
  CHECK(encrypted.ask("x.a.example") == "rcode 2");
  CHECK(encrypted.ask("b.example") == "forwarded");
  CHECK(Configured("x.server", "example {\nacl {\nblock\n}\nforward . 192.0.2.1\n}").ask("a.example") ==
        "rcode 2");
}

TEST_CASE("a forward to the loopback address asks this server, and a loop ends") {
  const Configured dns("x.server",
                       "example {\nrewrite name suffix .a.example .default.svc.cluster.local answer "
                       "auto\nforward . 127.0.0.1\n}");
  CHECK(dns.ask("web.a.example") == "web.a.example 10.43.0.7");
  CHECK(dns.ask("b.example") == "rcode 2");
}

TEST_CASE("a node's name does not hide a Service") {
  Configured dns("x.override", "");
  dns.zone.put_files(kNodeHostsFile, {{std::string(kNodeHostsFile),
                                       "192.0.2.1 web.default.svc.cluster.local\n192.0.2.2 pi\n"}});
  CHECK(dns.ask("web.default.svc.cluster.local") == "web.default.svc.cluster.local 10.43.0.7");
  CHECK(dns.ask("pi") == "pi 192.0.2.2");
}

TEST_CASE("resolv.conf may name a server as glibc allows") {
  CHECK(servers_of("nameserver 127.1\r\nnameserver fe80::1%lo\nnameserver fe80::2%7\n") ==
        std::vector<Server>{{"127.0.0.1"}, {"fe80::1%1"}, {"fe80::2%7"}});
}

TEST_CASE("a server block of random words affects only its own zone") {
  const std::vector<std::string> words = {"\nhosts",
                                          "\nrewrite name",
                                          "\ntemplate IN A",
                                          "\nforward",
                                          "regex",
                                          "suffix",
                                          "answer",
                                          "auto",
                                          "a.example",
                                          ".",
                                          "192.0.2.1",
                                          "10.0.0.0/7",
                                          "{1}",
                                          "(.*)",
                                          "\"\"",
                                          "\"{{ .Name }} CNAME example\""};
  const auto random = rt::make_random(7);
  for (int round = 0; round < 2000; ++round) {
    std::string text = "example {\nerrors";
    for (auto left = random->below(12); left > 0; --left) {
      const std::string& word = words[random->below(words.size())];
      text += random->below(6) == 0 ? " {\nanswer " + word + "\n}\nerrors" : " " + word;
    }
    CAPTURE(text);
    const Configured dns("x.server", text + "\n}");
    Message reply;
    reply.answers = dns.resolution("a.example").answer.answers;
    REQUIRE(decode(encode(reply, 65535)).ok());
    REQUIRE(dns.ask("a.other") == "forwarded");
  }
}

TEST_CASE("a template that does not match gives SERVFAIL unless it falls through") {
  CHECK(Configured("x.override", "template IN A {\nmatch ^b\n}").ask("a.example") == "rcode 2");
  CHECK(Configured("x.override", "template IN A {\nmatch ^b\nfallthrough\n}").ask("a.example") ==
        "forwarded");
}

#include "support/settings.h"

#include <catch2/catch.hpp>

#include "mk/base/strings.h"
#include "node_flags.h"

using namespace mk;

namespace {

// It is too short for SecretSearch, so only the parsing can remove it.
constexpr const char* kMarker = "Zq7x";

bool leaks(const std::string& text) {
  return text.find(kMarker) != std::string::npos;
}

std::string as_utf16(const std::string& ascii) {
  std::string out = "\xff\xfe";
  for (const char letter : ascii) out += std::string{letter, '\0'};
  return out;
}

}  // namespace

TEST_CASE("Every setting that is named like a secret is marked as one", "[support]") {
  const cmd::NodeFlags node;
  for (const cmd::Flag& flag : node.flags().all()) {
    INFO(flag.name);
    for (const char* end : {"token", "-key", "password", "-auth"})
      if (flag.name.ends_with(end)) CHECK(flag.secret);
  }
}

TEST_CASE("No form of a secret setting reaches the support bundle", "[support]") {
  const cmd::NodeFlags node;
  std::vector<std::string> names = {"etcd-s3-secret-key", "etcd-s3-access-key", "cluster-secret",
                                    "S3_Secret_Key"};
  for (const cmd::Flag& flag : node.flags().all())
    if (flag.secret) names.push_back(flag.name);
  const auto redactor = [&node] { return cmd::SettingsRedactor(node.flags()); };
  const auto fill = [](const char* form, const std::string& name) {
    return replace_all(replace_all(form, "NAME", name), "MARK", kMarker);
  };
  for (const std::string& name : names) {
    for (const char* form :
         {"NAME: MARK", "NAME: 'one MARK'", "\"NAME\": \"one\\\" MARK\"", "NAME: |\n  one\n  MARK",
          "NAME:\n  MARK", "{NAME: MARK}", "{NAME:MARK}", "NAME+: [MARK]", "# NAME: MARK\ndebug: true",
          "node-name: &a MARK\nNAME: *a", "NAME: [MARK", "debug: true\r\nNAME: MARK\r\n"}) {
      INFO(fill(form, name));
      CHECK_FALSE(leaks(redactor().config("config.yaml", fill(form, name))));
      CHECK_FALSE(leaks(redactor().config("config.yaml", as_utf16(fill(form, name)))));
    }
    if (node.flags().look_up(name) == nullptr) continue;
    for (const char* form :
         {"server --NAME MARK", "--NAME=MARK", "'--NAME' 'one MARK'", "--NAME \\\n MARK", "-t MARK"}) {
      INFO(fill(form, name));
      CHECK_FALSE(leaks(redactor().arguments(fill(form, name))));
    }
  }
  auto variables = node.flags().secret_variables();
  CHECK(std::count(variables.begin(), variables.end(), "AWS_SECRET_ACCESS_KEY") == 1);
  for (const char* proxy : {"HTTP_PROXY=user:MARK@proxy:3128", "https_proxy='http://MARK:a/b@MARK@proxy'"})
    CHECK_FALSE(leaks(redactor().variables(fill(proxy, ""))));
  variables.emplace_back("VAULT_ID");
  for (const std::string& name : variables)
    for (const char* form :
         {"NAME=MARK", "export NAME='one MARK'", "NAME='one\nMARK'", "NAME='it'\\''s MARK'",
          "# it's old\nNAME='one MARK=2'", "#NAME=MARK", "NAME=one MARK"}) {
      INFO(fill(form, name));
      CHECK_FALSE(leaks(redactor().variables(fill(form, name))));
    }
}

TEST_CASE("The support bundle keeps settings that are not secret", "[support]") {
  const cmd::NodeFlags node;
  cmd::SettingsRedactor redactor(node.flags());
  CHECK(redactor.config("c", as_utf16("s3-secret-key: 0123456789\ntls-san: [a, b]")) ==
        "s3-secret-key: (removed)\ntls-san:\n- a\n- b\n");
  CHECK(redactor.arguments("'agent' '--token' 'abc' '--debug'") == "agent --token (removed) --debug\n");
  CHECK(redactor.variables("MK_NODE_NAME='van'\nK3S_TOKEN='abc'\nno_proxy=a") ==
        "MK_NODE_NAME=van\nK3S_TOKEN=(removed)\nno_proxy=a\n");
  CHECK(
      redactor.registries("r", "configs: {a: {auth: {auth: eA==, password: 'b c'}, tls: {ca_file: /ca}}}") ==
      "configs:\n  a:\n    auth:\n      auth: (removed)\n      password: (removed)\n    tls:\n      ca_file: "
      "/ca\n");
  CHECK(redactor.seen().contains("0123456789"));
  CHECK(redactor.config("c", "tokn: a") == "tokn: (removed)\n");
}

#include "protections.h"

#include <unistd.h>

#include <catch2/catch.hpp>

#include "mk/base/strings.h"

using namespace mk;

namespace {

std::string refusal(std::vector<std::string> arguments, bool is_server = true) {
  arguments.emplace_back("--config=/none.yaml");
  cmd::NodeFlags flags;
  REQUIRE(flags.read(arguments).ok());
  return join(cmd::unapplied_protections(flags, is_server), "\n");
}

}  // namespace

TEST_CASE("a setting that asks for protection which mk lacks is refused with the alternative") {
  const std::pair<const char*, const char*> cases[] = {
      {"--kubelet-arg=enable-server=false", "firewall"},
      {"--datastore-endpoint=mysql://me:winter@db", "three servers"},
      {"--kube-apiserver-arg=--encryption-provider-config=/winter", "--secrets-encryption"},
      {"--kube-apiserver-arg=audit-webhook-config-file=/winter", "audit-log-path"},
      {"--kube-apiserver-arg=bind-address=127.0.0.1", "use --bind-address"},
      {"--kube-scheduler-arg=tls-min-version=VersionTLS13", "--kube-apiserver-arg"}};
  for (const auto& [argument, alternative] : cases)
    CHECK_THAT(refusal({argument}), Catch::Contains(alternative) && !Catch::Contains("winter"));
}

TEST_CASE("settings that mk meets, or that concern another role, are not refused") {
  CHECK(refusal(
            {"--selinux=False", "--default-runtime=crun", "--kube-apiserver-arg=enable-bootstrap-token-auth"})
            .empty());
  CHECK(refusal({"--kube-scheduler-arg=tls-min-version=VersionTLS13",
                 "--kube-apiserver-arg=tls-min-version=VersionTLS13"})
            .empty());
  CHECK(refusal({"--datastore-endpoint=a", "--kube-apiserver-arg=encryption-provider-config=/a"}, false)
            .empty());
  CHECK_THAT(refusal({"--rootless"}, false), Catch::Contains("hostUsers"));
  CHECK(refusal({"--rootless"}).empty() == (::geteuid() != 0));
}

TEST_CASE("protect-kernel-defaults reaches the kubelet") {
  cmd::NodeFlags flags;
  REQUIRE(flags.read({"--config=/none.yaml", "--protect-kernel-defaults"}).ok());
  CHECK(flags.options().kubelet_arg == std::vector<std::string>{"protect-kernel-defaults=true"});
}

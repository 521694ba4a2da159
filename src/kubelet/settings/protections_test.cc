#include <catch2/catch.hpp>

#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "settings/kernel_defaults.h"
#include "settings/settings.h"

using namespace mk;
using namespace mk::kubelet;

TEST_CASE("a kubelet argument that asks for protection is applied or refused") {
  const auto settings =
      parse_kubelet_arguments({"seccomp-default", "--protect-kernel-defaults=true", "address=10.0.0.1",
                               "tls-min-version=VersionTLS13", "streaming-connection-idle-timeout=5m",
                               "tls-cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"})
          .value();
  CHECK((settings.seccomp_default && settings.protect_kernel_defaults && settings.tls.requires_tls13));
  CHECK(settings.tls.tls12_ciphers == "ECDHE-ECDSA-AES256-GCM-SHA384");
  CHECK(settings.streaming_idle_timeout == std::chrono::minutes(5));
  CHECK(settings.address == "10.0.0.1");
  CHECK(settings.notes.empty());
  for (const char* unapplied :
       {"enable-debugging-handlers=false", "enable-server=false", "tls-curve-preferences=29"})
    CHECK(parse_kubelet_arguments({unapplied}).value().unapplied.size() == 1);
  for (const char* refused :
       {"tls-min-version=1.3", "tls-cipher-suites=HIGH", "seccomp-default=maybe", "address=here"}) {
    INFO(refused);
    CHECK_FALSE(parse_kubelet_arguments({refused}).ok());
  }
}

TEST_CASE("pull credentials are verified unless the policy is NeverVerify") {
  const auto with = [](const std::string& policy) {
    return parse_kubelet_arguments({"image-pull-credentials-verification-policy=" + policy});
  };
  CHECK(parse_kubelet_arguments({})->verify_pull_credentials);
  CHECK(with("NeverVerifyPreloadedImages")->notes.empty());
  CHECK_FALSE(with("NeverVerify")->verify_pull_credentials);
  CHECK(with("NeverVerifyAllowlistedImages")->notes.size() == 1);
  CHECK(with("AlwaysVerify")->unapplied.size() == 1);
}

TEST_CASE("protect-kernel-defaults names the kernel settings that differ") {
  TempDir dir;
  REQUIRE((make_dirs(dir.path() + "/vm").ok() && make_dirs(dir.path() + "/kernel/keys").ok()));
  const auto set = [&dir](const std::string& name, const std::string& value) {
    REQUIRE(write_file(dir.path() + "/" + name, value + "\n").ok());
  };
  set("vm/overcommit_memory", "1");
  set("vm/panic_on_oom", "0");
  set("kernel/panic", "0");
  set("kernel/keys/root_maxkeys", "1000000");
  set("kernel/keys/root_maxbytes", "25000000");
  CHECK_THAT(check_kernel_defaults(dir.path()).error().message(),
             Catch::Contains("requires kernel.panic=10, kernel.panic_on_oops=1:"));
  set("kernel/panic", "10");
  set("kernel/panic_on_oops", "1");
  CHECK(check_kernel_defaults(dir.path()).ok());
}

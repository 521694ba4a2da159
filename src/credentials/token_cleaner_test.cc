#include "token_cleaner.h"

#include <catch2/catch.hpp>

#include "mk/api/resource.h"
#include "mk/base/strings.h"
#include "mk/client/fake_client.h"
#include "mk/rt/loop.h"

using namespace mk;
using namespace std::chrono_literals;

TEST_CASE("the Secret of a bootstrap token is deleted when the token expires") {
  rt::Loop loop;
  rt::ManualClock clock;
  const auto random = rt::make_random(1);
  client::FakeClient client(clock);
  const auto put = [&](const char* name, const std::string& expiration,
                       const char* type = "bootstrap.kubernetes.io/token") {
    client.put(api::resources::kSecrets,
               api::JsonObject{{"metadata", api::JsonObject{{"name", name}, {"namespace", "kube-system"}}},
                               {"type", type},
                               {"data", api::JsonObject{{"expiration", base64_encode(expiration)}}}});
  };
  const auto left_after = [&](rt::Duration time) {
    clock.advance(time);
    while (loop.poll() > 0) continue;
    std::string names;
    for (const auto& secret : client.all(api::resources::kSecrets)) names.append(secret.name()).append(" ");
    return names;
  };
  put("expired", rt::format_time(clock.now() - 1h));
  put("lasting", "");
  put("malformed", "soon");
  put("opaque", rt::format_time(clock.now() - 1h), "Opaque");
  credentials::TokenCleaner cleaner(client, clock, *random);
  rt::Group group(loop.executor());
  cleaner.start(group);
  CHECK(left_after(0s) == "lasting opaque ");
  put("renewed", rt::format_time(clock.now() + 10s));
  put("short", rt::format_time(clock.now() + 10s));
  CHECK(left_after(0s) == "lasting opaque renewed short ");
  put("renewed", rt::format_time(clock.now() + 1h));
  CHECK(left_after(9s) == "lasting opaque renewed short ");
  CHECK(left_after(1s) == "lasting opaque renewed ");
  CHECK(left_after(1h) == "lasting opaque ");
  rt::run_until_done(loop, group.stop());
}

#include "env/environment.h"
#include "fuzz/target.h"
#include "mk/base/assert.h"
#include "mk/base/strings.h"
#include "pods/image_puller.h"
#include "server/log_stream.h"

// Text that the owner of a pod controls: a $(VARIABLE) reference, a pull Secret and a line of a container's
// log.
MK_FUZZ_TARGET(pod_text, input) {
  using namespace mk::kubelet;
  ByteBudget budget("the text", 1);
  MK_ASSERT(expand(input, {{"A", "b"}}, budget).value_or("").size() <= input.size());

  for (const char* key : {".dockerconfigjson", ".dockercfg"}) {
    mk::api::JsonObject data, secret;
    data[key] = mk::api::text(mk::base64_encode(input));
    secret["data"] = std::move(data);
    (void)registry_auths(mk::api::Object(mk::api::Json(std::move(secret))), "registry.example:5000/a/b:1");
  }

  LogOptions options;
  options.timestamps = true;
  options.since = mk::rt::WallTime();
  options.limit_bytes = 100;
  std::string formatted;
  LogFormatter(options).line(input, formatted);
  MK_ASSERT(formatted.size() <= 100);
}

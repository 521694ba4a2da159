#include "mk/api/secrets.h"

#include "mk/api/views/corev1.h"
#include "mk/base/strings.h"

namespace mk::api {

std::string secret_value(const Object& secret, std::string_view name) {
  return base64_decode(corev1::Secret(secret).data()[name]).value_or("");
}

}  // namespace mk::api

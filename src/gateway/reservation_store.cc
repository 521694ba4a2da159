#include "reservation_store.h"

#include "mk/api/editors/corev1.h"
#include "mk/api/resource.h"
#include "mk/api/secrets.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"

namespace mk::gateway {
namespace {

constexpr Log kLog("gateway");
constexpr const char* kHostsKey = "hosts";
// These also bound the writes of gateways that see different objects for a moment.
constexpr rt::Duration kAfterWrite = std::chrono::seconds(1), kAfterFailure = std::chrono::seconds(10);

}  // namespace

std::string ReservationStore::text_in(const api::Object& secret) {
  return secret ? api::secret_value(secret, kHostsKey) : "";
}

void ReservationStore::save(const api::Object& secret, const std::string& text) {
  if (is_writing_ || text == text_in(secret)) return;
  api::Draft<api::corev1::Secret> wanted;
  wanted.set_kind();
  wanted.metadata().ns().set(key().ns);
  wanted.metadata().name().set(key().name);
  if (secret)
    wanted.metadata().resource_version().set(api::corev1::Secret(secret).metadata().resource_version());
  wanted.data()[kHostsKey].set(base64_encode(text));
  is_writing_ = true;
  group_.spawn("store the reserved hosts", write(wanted.finish(), static_cast<bool>(secret)));
}

rt::Task<> ReservationStore::write(api::Object secret, bool exists) {
  const api::Gvr& resource = api::resources::kSecrets;
  auto request = exists
                     ? client_.update(resource, std::move(secret), "", client::WriteOptions())
                     : client_.create(resource, kSystemNamespace, std::move(secret), client::WriteOptions());
  const auto written = co_await std::move(request);
  const bool has_failed =
      !written.ok() && !written.error().is(Reason::kConflict) && !written.error().is(Reason::kAlreadyExists);
  if (has_failed)
    kLog.warn("cannot store the reserved hosts, will retry", "error", written.error().message());
  co_await clock_.sleep_for(has_failed ? kAfterFailure : kAfterWrite);
  is_writing_ = false;
  changed_();
}

}  // namespace mk::gateway

#include "kit/finalizers.h"

#include "mk/api/any_object.h"

namespace mk::controller {

bool has_finalizer(const api::Object& object, std::string_view name) {
  return api::metadata_of(object).finalizers().contains(name);
}

rt::Task<Result<void>> write_finalizer(client::Client& client, api::Gvr resource, api::Object object,
                                       std::string_view name, bool present) {
  api::Draft<api::AnyObject> changed(object);
  const auto names = changed.metadata().finalizers();
  api::erase_elements(names, [name](std::string_view other) { return other == name; });
  if (present) names.append().set(name);
  co_return client::ignore_not_found(
      co_await client.update(std::move(resource), changed.finish(), "", client::WriteOptions()));
}

}  // namespace mk::controller

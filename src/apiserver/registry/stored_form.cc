#include "registry/stored_form.h"

#include "cacher/cached_object.h"
#include "custom_resources/custom_resource.h"

namespace mk::apiserver {

using api::Json;
using api::Object;

namespace {

Result<SharedBytes> encode_checked(const Json& object) {
  SharedBytes out = encode_stored(object);
  MK_TRY(check_storable(out.view()));
  return out;
}

}  // namespace

rt::Task<Result<SharedBytes>> stored_bytes(const WriteContext& context, const Json& object) {
  const auto* custom = custom_of(*context.resource);
  if (!custom) co_return encode_checked(object);
  if (!custom->converter()) co_return encode_checked(custom->to_stored(object));
  std::vector<Json> one(1, object);
  MK_CO_ASSIGN(const auto converted,
               co_await custom->converter()->convert(std::move(one), custom->stored_api_version()));
  co_return encode_checked(converted.front());
}

Object as_written(Cacher& cacher, const WriteContext& context, const Json& object, const SharedBytes& stored,
                  store::Revision revision) {
  const auto* custom = custom_of(*context.resource);
  if (custom && custom->converter()) return decode_stored(encode_stored(object).view(), revision);
  return cacher.show(context.resource->gvr, decode_stored(stored.view(), revision));
}

}  // namespace mk::apiserver

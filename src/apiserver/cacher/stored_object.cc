#include "mk/apiserver/stored_object.h"

#include "cacher/cached_object.h"
#include "cacher/cacher.h"

namespace mk::apiserver {

StoredObject stored_object(const api::Gvr& resource, const api::Json& object) {
  const api::Key key(std::string(api::str(object, "metadata.namespace")),
                     std::string(api::str(object, "metadata.name")));
  return {Cacher::store_key(resource, key), encode_stored(object)};
}

api::Object object_of_entry(const store::Entry& entry) {
  return keep_stored(entry.key, entry.value, entry.revision);
}

}  // namespace mk::apiserver

#pragma once

#include <string>

#include "mk/api/json.h"
#include "mk/api/object.h"
#include "mk/api/types.h"
#include "mk/base/bytes.h"
#include "mk/store/store.h"

namespace mk::apiserver {

// An object as the store has it, for who fills a store with another cluster's objects.
struct StoredObject {
  std::string key;
  SharedBytes value;
};

// `resource`: whose it is, in the version that `object` has. The object has metadata, and a name in it.
StoredObject stored_object(const api::Gvr& resource, const api::Json& object);
// The reverse. A value that cannot be read gives a placeholder (api/readable.h).
api::Object object_of_entry(const store::Entry& entry);

}  // namespace mk::apiserver

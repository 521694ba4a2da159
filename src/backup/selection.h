#pragma once

#include "run.h"

namespace mk::backup {

// What the next backup should hold. An entry without an error is to be saved by its node.
rt::Task<Result<Manifest>> select_entries(const Run& run);

// The entry of a volume before it is saved.
Entry entry_of(const api::Object& volume);
Entry images_of(const api::Object& node);

}  // namespace mk::backup

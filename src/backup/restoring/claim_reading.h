#pragma once

#include <functional>

#include "destination/run.h"
#include "mk/backup/reading.h"

namespace mk::backup {

using ByteSink = std::function<void(std::string_view bytes)>;

// Writes the stream that the request asks for. `write` is called on another thread, and may block.
rt::Task<Result<void>> read_claim(const Run& run, ReadRequest request, ByteSink write);

}  // namespace mk::backup

#pragma once

#include "flow/list_turns.h"
#include "http/call.h"
#include "registry/lister.h"

namespace mk::apiserver {

// Sends a small list at once and streams a large one. After an error nothing has been sent.
rt::Task<Result<void>> answer_list(Call& call, ListResult list, Cacher& cacher, ListTurns& turns,
                                   rt::Clock& clock);

}  // namespace mk::apiserver

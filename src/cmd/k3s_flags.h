#pragma once

#include <string>

#include "mk/cmd/flags.h"

namespace mk::cmd {

// Adds the flags, keys and variables of `k3s server` and `k3s agent` that mk has no setting for.
void add_k3s_flags(FlagSet& flags);

// Whether a k3s that has this flag may depend on an effect that mk lacks.
bool is_lost_in_migration(std::string_view name);

// What mk does with each of k3s' flags, as a table in Markdown: docs/from-k3s.md.
std::string k3s_flags_table();

}  // namespace mk::cmd

#pragma once

#include <span>

#include "cli/flags.h"

namespace mk::kubectl {

// Marks the flags of a command that mk refuses, ignores with a warning or leaves out of help. The command ""
// stands for the global flags.
void restrict_flags(std::string_view command, Flags& flags, std::ostream& warnings);

// The sections of help that name the refused flags and those without effect, each with its reason.
void print_unsupported_flags(std::span<const Flags::Shown> flags, std::ostream& out);

}  // namespace mk::kubectl

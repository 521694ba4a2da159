#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace mk::cmd {

// The words of a command, as a shell and systemd read them: quotes, and a backslash before the end of a line.
std::vector<std::string> words_of(std::string_view command);

}  // namespace mk::cmd

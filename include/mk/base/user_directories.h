#pragma once

#include <string>

// mk's directories for a user who is not root, as the XDG Base Directory Specification places them.
namespace mk {

// These two return "" for root, and for a user without a home directory.
std::string user_config_directory();  // ~/.config/mk
std::string user_data_directory();    // ~/.local/share/mk

// The directory for files that do not outlive a boot: /run/mk, unless the user cannot write there.
std::string runtime_directory();

}  // namespace mk

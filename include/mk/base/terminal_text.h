#pragma once

#include <string>
#include <string_view>

namespace mk {

// Makes text from objects safe to print. Tabs and line feeds stay. As in kubectl, ESC becomes "^[" and a
// carriage return "\r". Other C0 controls and DEL get caret notation, and C1 controls and bytes that are not
// UTF-8 become U+FFFD.
std::string terminal_text(std::string_view text);

}  // namespace mk

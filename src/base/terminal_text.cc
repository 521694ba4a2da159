#include "mk/base/terminal_text.h"

#include "mk/base/utf8.h"

namespace mk {

std::string terminal_text(std::string_view text) {
  const std::string valid = to_valid_utf8(text);
  std::string out;
  for (std::size_t at = 0; at < valid.size(); ++at) {
    const auto byte = static_cast<unsigned char>(valid[at]);
    if (byte == '\r') {
      out += "\\r";
    } else if ((byte < 0x20 && byte != '\t' && byte != '\n') || byte == 0x7f) {
      out += {'^', static_cast<char>(byte ^ 0x40U)};
    } else if (byte == 0xc2 && static_cast<unsigned char>(valid[at + 1]) < 0xa0) {
      out += "\xef\xbf\xbd";
      ++at;
    } else {
      out += valid[at];
    }
  }
  return out;
}

}  // namespace mk

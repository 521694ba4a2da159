#include "mk/base/c_string.h"

#include <stdexcept>

namespace mk {

// The messages leave the text out, because it may be a secret.
const char* CString::get() const {
  if (!is_valid_) throw std::invalid_argument("a string for a C library contains a NUL byte");
  return text_;
}

std::vector<char*> c_strings(const std::vector<std::string>& texts) {
  std::vector<char*> out;
  out.reserve(texts.size() + 1);
  for (const std::string& text : texts) out.push_back(const_cast<char*>(c_string(text)));
  out.push_back(nullptr);
  return out;
}

bool is_file_name(std::string_view name) {
  return !name.empty() && name != "." && name != ".." && name.find('/') == std::string_view::npos &&
         !has_nul(name);
}

std::string path_component(std::string_view name) {
  if (!is_file_name(name)) throw std::invalid_argument("a name or a uid is not a valid file name");
  return std::string(name);
}

}  // namespace mk

#pragma once

#include <string>
#include <string_view>
#include <vector>

// The kernel and C libraries read a string only up to its first NUL, so they would act on another value than
// the one that was checked. Kubernetes' validation accepts NUL, because Go refuses it at each system call.
// scripts/tidy.py refuses any other conversion to a C string.
namespace mk {

inline bool has_nul(std::string_view text) {
  return text.find('\0') != std::string_view::npos;
}

// An argument of a C function. It borrows the text, as std::string_view does.
class CString {
 public:
  CString(const char* text) : text_(text) {}
  CString(const std::string& text) : text_(text.c_str()), is_valid_(!has_nul(text)) {}
  // Accepts std::filesystem::path without its header.
  CString(const auto& path) requires requires { path.native(); } : CString(path.native()) {
  }

  bool is_valid() const { return is_valid_; }
  // Throws if the text contains NUL, which fails the unit of work (mk/base/fault.h). Where a user can choose
  // the text, check it first and report the cause, as the calls of mk/base/sys.h do.
  const char* get() const;

 private:
  const char* text_;
  bool is_valid_ = true;
};

inline const char* c_string(const std::string& text) {
  return CString(text).get();
}
// Returns the arguments or variables of a program, followed by nullptr. It throws as CString::get() does.
std::vector<char*> c_strings(const std::vector<std::string>& texts);

// Can `name` be an entry of a directory? "", "." and ".." cannot, nor can a text with "/" or NUL.
bool is_file_name(std::string_view name);
// Returns a name or a uid that becomes one component of a path. The API's validation guarantees that it is a
// file name. This function throws otherwise, so a gap in the validation cannot lead out of the directory.
std::string path_component(std::string_view name);

}  // namespace mk

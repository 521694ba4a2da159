#include "skip.h"

#include <iostream>

namespace mk {

void skip(std::string_view reason) {
  std::cout << "SKIPPED: " << reason << '\n';
}

void leave_out(std::string_view reason) {
  std::cout << "LEFT OUT, as test/machines/kernel.py runs it: " << reason << '\n';
}

void remark(std::string_view text) {
  std::cout << text << '\n';
}

}  // namespace mk

#pragma once

#include <memory>
#include <string>
#include <string_view>

namespace mk::pki {

// MD5, fed piece by piece, for protocols that require it as a checksum. It gives no security.
class Md5 {
 public:
  Md5();
  ~Md5();
  Md5(const Md5&) = delete;
  Md5& operator=(const Md5&) = delete;

  void update(std::string_view bytes);
  std::string finish();  // 16 raw bytes

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace mk::pki

#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "mk/base/result.h"

namespace mk::runtime {

inline constexpr std::string_view kGzipMagic = "\x1f\x8b\x08";

// Decodes a series of gzip members (RFC 1952), and ignores other bytes behind them, as gzip does. It uses
// ISA-L, or zlib where the build has no ISA-L. Only the sandboxed decompressor may run it.
class GzipDecoder {
 public:
  // Returns the next bytes of the input, which stay valid until the next call; none at its end.
  using Read = std::function<Result<std::string_view>()>;

  GzipDecoder(Read read, std::size_t piece_max);
  ~GzipDecoder();
  GzipDecoder(const GzipDecoder&) = delete;

  // The next decoded bytes, valid until the next call; none at the end.
  Result<std::string_view> next();

 private:
  class Inflater;

  Result<bool> has_input();
  Result<std::uint8_t> header_byte();
  Result<void> skip_header_bytes(unsigned count);
  Result<void> skip_header_text();
  Result<bool> read_header();  // false if no member follows

  Read read_;
  std::unique_ptr<Inflater> inflater_;
  std::string_view input_;
  std::string output_;
  bool is_in_member_ = false, has_ended_ = false;
};

}  // namespace mk::runtime

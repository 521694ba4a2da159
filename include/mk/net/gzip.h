#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "mk/base/bytes.h"
#include "mk/base/result.h"

namespace mk::net {

// Writes gzip (RFC 1952) as input comes, at the level that costs least. Holds about 256 KiB and no more,
// however long the text.
class GzipWriter {
 public:
  GzipWriter();
  ~GzipWriter();
  GzipWriter(const GzipWriter&) = delete;
  GzipWriter& operator=(const GzipWriter&) = delete;

  void write(std::string_view text, std::string& out);  // appends what is ready
  void flush(std::string& out);                         // appends all that a reader needs for the text so far
  void finish(std::string& out);

 private:
  enum class Step : std::uint8_t { kWrite, kFlush, kFinish };
  struct State;
  std::unique_ptr<State> state_;
};

std::string gzip(const std::vector<SharedBytes>& body);

// Reads what GzipWriter writes, as it comes.
class GzipReader {
 public:
  GzipReader();
  ~GzipReader();
  GzipReader(const GzipReader&) = delete;
  GzipReader& operator=(const GzipReader&) = delete;

  // Appends what is ready. kInvalid: not gzip, damaged, or something follows its end.
  Result<void> read(std::string_view bytes, std::string& out);
  bool finished() const;  // the end has come, and its checksum was right

 private:
  struct State;
  std::unique_ptr<State> state_;
};

// Does an Accept-Encoding header (RFC 9110, section 12.5.3) name gzip, and with a quality above 0?
bool accepts_gzip(std::string_view accept_encoding);

}  // namespace mk::net

#include "mk/net/gzip.h"

#include <zlib.h>

#include "http_text.h"
#include "mk/base/assert.h"
#include "mk/base/strings.h"

namespace mk::net {

std::string gzip(const std::vector<SharedBytes>& body) {
  GzipWriter writer;
  std::string out;
  for (const SharedBytes& each : body) writer.write(each.view(), out);
  writer.finish(out);
  return out;
}

struct GzipReader::State {
  z_stream stream{};
  bool finished = false;
};

GzipReader::GzipReader() : state_(std::make_unique<State>()) {
  constexpr int kGzip = 16, kWindowBits = 15;
  MK_ASSERT(inflateInit2(&state_->stream, kGzip + kWindowBits) == Z_OK);
}

GzipReader::~GzipReader() {
  inflateEnd(&state_->stream);
}

bool GzipReader::finished() const {
  return state_->finished;
}

Result<void> GzipReader::read(std::string_view bytes, std::string& out) {
  z_stream& stream = state_->stream;
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));
  stream.avail_in = static_cast<uInt>(bytes.size());
  Bytef block[16384];
  while (!state_->finished) {
    stream.next_out = block;
    stream.avail_out = sizeof block;
    const int code = inflate(&stream, Z_NO_FLUSH);
    if (code != Z_OK && code != Z_STREAM_END && code != Z_BUF_ERROR)
      return Error(Reason::kInvalid, "the compressed data is damaged");
    out.append(reinterpret_cast<char*>(block), sizeof block - stream.avail_out);
    state_->finished = code == Z_STREAM_END;
    if (stream.avail_out != 0) break;
  }
  if (stream.avail_in != 0)
    return Error(Reason::kInvalid, "something follows the end of the compressed data");
  return ok();
}

bool accepts_gzip(std::string_view accept_encoding) {
  if (accept_encoding.empty()) return false;
  for (const auto part : split(accept_encoding, ',')) {
    const auto words = split(part, ';');
    if (!same_name(trim(words[0]), "gzip")) continue;
    for (std::size_t i = 1; i < words.size(); ++i) {
      const auto word = trim(words[i]);
      if (!same_name(word.substr(0, 2), "q=")) continue;
      // "0", "0.", "0.000" refuse it.
      if (word.find_first_not_of("0.", 2) == std::string_view::npos) return false;
    }
    return true;
  }
  return false;
}

}  // namespace mk::net

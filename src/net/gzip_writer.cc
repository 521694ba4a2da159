#include <zlib.h>

#include <algorithm>
#include <array>
#include <cstdint>

#include "mk/base/assert.h"
#include "mk/net/gzip.h"

// ISA-L compresses several times faster than zlib. Snapshots depend on the result, so mk uses it only on the
// processor on which the tests run.
#if defined(__x86_64__) && __has_include(<isa-l/igzip_lib.h>)
#include <isa-l/igzip_lib.h>
#define MK_COMPRESSES_WITH_ISAL
#endif

namespace mk::net {
namespace {

using GzipBlock = std::array<std::uint8_t, 16384>;

// Both libraries have these members, with the same meaning.
template <class Stream, class Deflate>
void deflate_all(Stream& stream, std::string_view text, std::string& out, Deflate deflate_some) {
  stream.next_in = reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
  stream.avail_in = static_cast<std::uint32_t>(text.size());
  GzipBlock block;
  for (bool is_done = false; !is_done;) {
    stream.next_out = block.data();
    stream.avail_out = block.size();
    is_done = deflate_some();
    out.append(reinterpret_cast<const char*>(block.data()), block.size() - stream.avail_out);
  }
}

}  // namespace

#ifdef MK_COMPRESSES_WITH_ISAL
struct GzipWriter::State {
  State() {  // the library initializes what it reads
    isal_deflate_init(&stream);
    stream.gzip_flag = IGZIP_GZIP;
    stream.level = 1;
    stream.level_buf = memory.data();
    stream.level_buf_size = memory.size();
  }

  void run(std::string_view text, Step step, std::string& out) {
    stream.flush = step == Step::kFlush ? SYNC_FLUSH : NO_FLUSH;
    stream.end_of_stream = step == Step::kFinish ? 1 : 0;
    deflate_all(stream, text, out, [&] {
      MK_ASSERT(isal_deflate(&stream) == COMP_OK);
      if (step == Step::kWrite) return stream.avail_in == 0;
      return stream.internal_state.state == (step == Step::kFlush ? ZSTATE_NEW_HDR : ZSTATE_END);
    });
  }

  isal_zstream stream;
  std::array<std::uint8_t, ISAL_DEF_LVL1_MEDIUM> memory;
};
#else
struct GzipWriter::State {
  State() {
    constexpr int kGzip = 16, kWindowBits = 15, kMemory = 8;
    MK_ASSERT(deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, kGzip + kWindowBits, kMemory,
                           Z_DEFAULT_STRATEGY) == Z_OK);
  }
  ~State() { deflateEnd(&stream); }
  State(const State&) = delete;
  State& operator=(const State&) = delete;

  void run(std::string_view text, Step step, std::string& out) {
    const int flush = step == Step::kWrite ? Z_NO_FLUSH : step == Step::kFlush ? Z_SYNC_FLUSH : Z_FINISH;
    deflate_all(stream, text, out, [&] {
      deflate(&stream, flush);
      return stream.avail_out != 0;
    });
  }

  z_stream stream{};
};
#endif

GzipWriter::GzipWriter() : state_(std::make_unique<State>()) {}

GzipWriter::~GzipWriter() = default;

void GzipWriter::write(std::string_view text, std::string& out) {
  constexpr std::size_t kPiece = 1 << 30;  // the libraries count in 32 bits
  for (; !text.empty(); text.remove_prefix(std::min(text.size(), kPiece)))
    state_->run(text.substr(0, kPiece), Step::kWrite, out);
}

void GzipWriter::flush(std::string& out) {
  state_->run("", Step::kFlush, out);
}

void GzipWriter::finish(std::string& out) {
  state_->run("", Step::kFinish, out);
}

}  // namespace mk::net

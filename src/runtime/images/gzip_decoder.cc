#include "images/gzip_decoder.h"

#include <zlib.h>

#if __has_include(<isa-l/igzip_lib.h>)
#include <isa-l/igzip_lib.h>
#define MK_HAS_ISAL
#endif

namespace mk::runtime {
namespace {

constexpr std::uint8_t kGzipHasCrc = 2, kGzipHasExtra = 4, kGzipHasName = 8, kGzipHasComment = 16;

struct Inflated {
  std::size_t size;
  bool is_end;  // of the member, whose checksum and size were right
};

Error bad_gzip(std::string_view why) {
  return Error(Reason::kInvalid, "gzip: " + std::string(why));
}

std::uint8_t* gzip_bytes(std::string_view text) {
  return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
}

}  // namespace

// Decodes what follows a member's header. ISA-L's own reader of headers loses its state between two inputs.
#ifdef MK_HAS_ISAL
class GzipDecoder::Inflater {
 public:
  void begin() {
    isal_inflate_init(&state_);
    state_.crc_flag = ISAL_GZIP_NO_HDR_VER;
  }

  Result<Inflated> run(std::string_view& input, std::string& output) {
    state_.next_in = gzip_bytes(input);
    state_.avail_in = static_cast<std::uint32_t>(input.size());
    state_.next_out = gzip_bytes(output);
    state_.avail_out = static_cast<std::uint32_t>(output.size());
    const int code = isal_inflate(&state_);
    if (code != ISAL_DECOMP_OK || state_.avail_in > input.size())
      return bad_gzip(code == ISAL_INCORRECT_CHECKSUM ? "the checksum is wrong" : "the data is damaged");
    input.remove_prefix(input.size() - state_.avail_in);
    return Inflated{output.size() - state_.avail_out, state_.block_state == ISAL_BLOCK_FINISH};
  }

 private:
  inflate_state state_{};
};
#else
class GzipDecoder::Inflater {
 public:
  Inflater() { inflateInit2(&state_, MAX_WBITS + 16); }  // after a failure, inflate() fails too
  ~Inflater() { inflateEnd(&state_); }
  Inflater(const Inflater&) = delete;

  // zlib checks the trailer only after a header, so it gets a minimal one.
  void begin() {
    inflateReset(&state_);
    std::string_view header("\x1f\x8b\x08\0\0\0\0\0\0\0", 10);
    std::string none;
    (void)run(header, none).ok();
  }

  Result<Inflated> run(std::string_view& input, std::string& output) {
    state_.next_in = gzip_bytes(input);
    state_.avail_in = static_cast<uInt>(input.size());
    state_.next_out = gzip_bytes(output);
    state_.avail_out = static_cast<uInt>(output.size());
    const int code = inflate(&state_, Z_NO_FLUSH);
    if (code != Z_OK && code != Z_STREAM_END && code != Z_BUF_ERROR)
      return bad_gzip(state_.msg != nullptr ? state_.msg : "the data is damaged");
    input.remove_prefix(input.size() - state_.avail_in);
    return Inflated{output.size() - state_.avail_out, code == Z_STREAM_END};
  }

 private:
  z_stream state_{};
};
#endif

GzipDecoder::GzipDecoder(Read read, std::size_t piece_max)
    : read_(std::move(read)), inflater_(std::make_unique<Inflater>()), output_(piece_max, '\0') {}

GzipDecoder::~GzipDecoder() = default;

Result<bool> GzipDecoder::has_input() {
  if (input_.empty()) {
    MK_ASSIGN(input_, read_());
  }
  return !input_.empty();
}

Result<std::uint8_t> GzipDecoder::header_byte() {
  MK_ASSIGN(const bool has_more, has_input());
  if (!has_more) return bad_gzip("the data is truncated");
  const std::uint8_t byte = *gzip_bytes(input_);
  input_.remove_prefix(1);
  return byte;
}

Result<void> GzipDecoder::skip_header_bytes(unsigned count) {
  for (; count > 0; --count) MK_TRY(header_byte());
  return ok();
}

Result<void> GzipDecoder::skip_header_text() {
  for (;;) {
    MK_ASSIGN(const std::uint8_t byte, header_byte());
    if (byte == 0) return ok();
  }
}

Result<bool> GzipDecoder::read_header() {
  for (const char expected : kGzipMagic) {
    MK_ASSIGN(const bool has_more, has_input());
    if (!has_more || input_.front() != expected) return false;
    input_.remove_prefix(1);
  }
  MK_ASSIGN(const std::uint8_t flags, header_byte());
  MK_TRY(skip_header_bytes(6));  // the time, the level and the operating system
  if ((flags & kGzipHasExtra) != 0) {
    MK_ASSIGN(const unsigned low, header_byte());
    MK_ASSIGN(const unsigned high, header_byte());
    MK_TRY(skip_header_bytes(low | high << 8));
  }
  if ((flags & kGzipHasName) != 0) MK_TRY(skip_header_text());
  if ((flags & kGzipHasComment) != 0) MK_TRY(skip_header_text());
  if ((flags & kGzipHasCrc) != 0) MK_TRY(skip_header_bytes(2));  // it covers only what was skipped
  return true;
}

Result<std::string_view> GzipDecoder::next() {
  while (!has_ended_) {
    if (!is_in_member_) {
      MK_ASSIGN(is_in_member_, read_header());
      has_ended_ = !is_in_member_;
      if (has_ended_) break;
      inflater_->begin();
    }
    const std::size_t offered = input_.size();
    MK_ASSIGN(const Inflated inflated, inflater_->run(input_, output_));
    is_in_member_ = !inflated.is_end;
    if (inflated.size > 0) return std::string_view(output_).substr(0, inflated.size);
    if (inflated.is_end) continue;
    if (offered > 0 && input_.size() == offered) return bad_gzip("the data is damaged");
    MK_ASSIGN(const bool has_more, has_input());
    if (!has_more) return bad_gzip("the data is truncated");
  }
  return std::string_view();
}

}  // namespace mk::runtime

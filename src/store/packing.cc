#include "mk/store/packing.h"

#include <zstd.h>

#include <memory>

#include "mk/base/assert.h"
#include "packing_text.h"

namespace mk::store {
namespace {

// How a frame of Zstandard begins. No object does (its first four bytes are a small number, apiserver's
// cached_object.cc), nor does an encrypted one; whatever else does is packed, so that it cannot be taken for
// one.
constexpr std::string_view kFrame("\x28\xb5\x2f\xfd", 4);
constexpr std::size_t kWorthIt = 64;  // fewer bytes stay as they are
constexpr int kLevel = 1;             // higher ones save some percent and cost far more
constexpr std::size_t kValueMax = 64 << 20;

struct Free {
  void operator()(ZSTD_CCtx* context) const { ZSTD_freeCCtx(context); }
  void operator()(ZSTD_DCtx* context) const { ZSTD_freeDCtx(context); }
};

// The digested text is shared, the memory to work in is each thread's own.
struct Packer {
  Packer() : context(ZSTD_createCCtx()) {
    static const ZSTD_CDict* const text = ZSTD_createCDict(kPackingText.data(), kPackingText.size(), kLevel);
    MK_INVARIANT(context && text != nullptr && !ZSTD_isError(ZSTD_CCtx_refCDict(context.get(), text)));
  }
  std::unique_ptr<ZSTD_CCtx, Free> context;
  std::string room;
};

struct Unpacker {
  Unpacker() : context(ZSTD_createDCtx()) {
    static const ZSTD_DDict* const text = ZSTD_createDDict(kPackingText.data(), kPackingText.size());
    MK_INVARIANT(context && text != nullptr && !ZSTD_isError(ZSTD_DCtx_refDDict(context.get(), text)));
  }
  std::unique_ptr<ZSTD_DCtx, Free> context;
};

}  // namespace

bool is_packed(std::string_view value) {
  return value.starts_with(kFrame);
}

std::size_t unpacked_size(std::string_view value) {
  if (!is_packed(value)) return value.size();
  return static_cast<std::size_t>(ZSTD_getFrameContentSize(value.data(), value.size()));
}

SharedBytes pack(const SharedBytes& value) {
  const std::string_view from = value.view();
  const bool ambiguous = is_packed(from);
  if (from.size() < kWorthIt && !ambiguous) return value;
  thread_local Packer packer;
  const std::size_t most = ZSTD_compressBound(from.size());
  if (packer.room.size() < most) packer.room.resize(most);
  const std::size_t size =
      ZSTD_compress2(packer.context.get(), packer.room.data(), packer.room.size(), from.data(), from.size());
  MK_INVARIANT(!ZSTD_isError(size));
  SharedBytes out = size < from.size() || ambiguous ? SharedBytes(packer.room.substr(0, size)) : value;
  constexpr std::size_t kKeep = 256 << 10;  // one large value must not hold its memory for ever
  if (packer.room.size() > kKeep) packer.room = std::string();
  return out;
}

Result<SharedBytes> unpack(const SharedBytes& packed) {
  const std::string_view from = packed.view();
  if (!is_packed(from)) return packed;
  const unsigned long long size = ZSTD_getFrameContentSize(from.data(), from.size());
  if (size > kValueMax) return Error(Reason::kInternalError, "a stored value is damaged");
  thread_local Unpacker unpacker;
  std::string out(size, '\0');
  const std::size_t got =
      ZSTD_decompressDCtx(unpacker.context.get(), out.data(), out.size(), from.data(), from.size());
  if (ZSTD_isError(got) || got != size)
    return Error(Reason::kInternalError, "a stored value is damaged, or was packed by a newer mk");
  return SharedBytes(std::move(out));
}

}  // namespace mk::store

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstring>

#include "cbor/wire.h"
#include "mk/api/cbor.h"
#include "mk/base/strings.h"
#include "mk/base/utf8.h"

namespace mk::api {
namespace cbor {
namespace {

constexpr int kDepthMax = 1000;             // as for JSON
constexpr std::uint64_t kReservedMax = 32;  // elements: a length is a claim until they have come

struct Head {
  Major major = kUnsigned;
  unsigned low = 0;  // the lower five bits
  std::uint64_t value = 0;

  bool indefinite() const { return low == kIndefinite; }
  bool is_break() const { return major == kSimple && indefinite(); }
};

// RFC 8949 appendix D.
double half(std::uint64_t bits) {
  const auto exponent = static_cast<int>(bits >> 10 & 0x1f);
  const auto mantissa = static_cast<double>(bits & 0x3ff);
  double value = exponent == 0 ? std::ldexp(mantissa, -24) : std::ldexp(mantissa + 1024, exponent - 25);
  if (exponent == 31) value = mantissa == 0 ? HUGE_VAL : NAN;
  return (bits & 0x8000) != 0 ? -value : value;
}

template <class Float, class Bits>
double real(std::uint64_t value) {
  const auto bits = static_cast<Bits>(value);
  Float out = 0;
  std::memcpy(&out, &bits, sizeof out);
  return static_cast<double>(out);
}

// Functions return false after setting error_.
class Decoder {
 public:
  explicit Decoder(std::string_view body) : body_(body), rest_(body) {}

  bool document(Json& out) {
    Head first;
    if (!head(first) || !value(first, out, 0)) return false;
    return rest_.empty() || fail("data after the CBOR item");
  }

  Error take_error() { return std::move(error_); }

 private:
  bool fail(std::string_view what) {
    error_ = Error(Reason::kBadRequest,
                   fmt::format("invalid CBOR at byte {}: {}", body_.size() - rest_.size(), what));
    return false;
  }

  bool take(std::uint64_t size, std::string_view& out) {
    if (size > rest_.size()) return fail("the data ends early");
    out = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return true;
  }

  bool head(Head& out) {
    std::string_view bytes;
    if (!take(1, bytes)) return false;
    const auto first = static_cast<unsigned char>(bytes[0]);
    out.major = static_cast<Major>(first >> 5);
    out.low = first & 31u;
    out.value = out.low;
    if (out.low < kOneByte) return true;
    if (out.indefinite()) {
      const bool may = out.major >= kBytes && out.major != kTag;
      return may || fail("an item of this type has no indefinite length");
    }
    if (out.low > kEightBytes) return fail("a reserved length");
    if (!take(std::uint64_t{1} << (out.low - kOneByte), bytes)) return false;
    out.value = 0;
    for (const char byte : bytes) out.value = out.value << 8 | static_cast<unsigned char>(byte);
    return true;
  }

  bool value(Head at, Json& out, int depth) {
    while (at.major == kTag && at.value == kSelfDescribed) {
      if (!head(at)) return false;
    }
    switch (at.major) {
      case kUnsigned:
        if (at.value <= INT64_MAX) {
          out = static_cast<std::int64_t>(at.value);
        } else {
          out = at.value;
        }
        return true;
      case kNegative:
        if (at.value > INT64_MAX) return fail("an integer beyond 64 bits");
        out = -1 - static_cast<std::int64_t>(at.value);
        return true;
      case kBytes:
      case kText: {
        std::string_view characters;
        if (!string(at, characters)) return false;
        out.emplace_string().assign(characters.data(), characters.size());
        return true;
      }
      case kArray:
        return array(at, out.emplace_array(), depth + 1);
      case kMap:
        return map(at, out.emplace_object(), depth + 1);
      case kTag:
        return tagged(at, out);
      case kSimple:
        return simple(at, out);
    }
    return true;
  }

  // Clients write text as byte strings where they do not know that it is UTF-8; it has to be all the same.
  bool string(const Head& at, std::string_view& out) {
    return bytes(at, out) && (is_valid_utf8(out) || fail("a string that is not valid UTF-8"));
  }

  // `out` lives until the next call.
  bool bytes(const Head& at, std::string_view& out) {
    if (!at.indefinite()) return take(at.value, out);
    joined_.clear();
    for (;;) {
      Head chunk;
      if (!head(chunk)) return false;
      if (chunk.is_break()) break;
      if (chunk.major != at.major || chunk.indefinite())
        return fail("a chunk of another type than its string");
      std::string_view part;
      if (!take(chunk.value, part)) return false;
      joined_.append(part);
    }
    out = joined_;
    return true;
  }

  // The head of the next element, or `end`. `left` counts down what a definite length announced.
  bool next(const Head& container, std::uint64_t& left, Head& element, bool& end) {
    end = !container.indefinite() && left == 0;
    if (end) return true;
    --left;
    if (!head(element)) return false;
    end = element.is_break();
    return !end || container.indefinite() || fail("a break where an element should be");
  }

  bool array(const Head& at, JsonArray& out, int depth) {
    if (depth > kDepthMax) return fail("nested too deeply");
    std::uint64_t left = at.indefinite() ? 0 : at.value;
    out.reserve(std::min(left, kReservedMax));
    for (;;) {
      Head element;
      bool end = false;
      if (!next(at, left, element, end)) return false;
      if (end) return true;
      if (!value(element, out.emplace_back(nullptr), depth)) return false;
    }
  }

  bool map(const Head& at, JsonObject& out, int depth) {
    if (depth > kDepthMax) return fail("nested too deeply");
    std::uint64_t left = at.indefinite() ? 0 : at.value;
    out.reserve(std::min(left, kReservedMax));
    for (;;) {
      Head element;
      bool end = false;
      if (!next(at, left, element, end)) return false;
      if (end) return true;
      if (element.major != kText && element.major != kBytes) return fail("a key that is not text");
      std::string_view key;
      if (!string(element, key)) return false;
      const auto [field, is_new] = out.emplace(key, nullptr);
      if (!is_new) return fail(fmt::format("duplicate key \"{}\"", key));
      if (!head(element)) return false;
      if (element.is_break()) return fail("a key without a value");
      if (!value(element, field->value(), depth)) return false;
    }
  }

  bool tagged(const Head& tag, Json& out) {
    if (tag.value != kExpectBase64)
      return fail(
          fmt::format("tag {} has no meaning here: only 22 (base64) and 55799 are understood", tag.value));
    Head at;
    std::string_view content;
    if (!head(at)) return false;
    if (at.major != kBytes) return fail("tag 22 is for byte strings");
    if (!bytes(at, content)) return false;
    out = text(base64_encode(content));
    return true;
  }

  bool simple(const Head& at, Json& out) {
    switch (at.low) {
      case kFalse:
      case kTrue:
        out = at.low == kTrue;
        return true;
      case kNull:
        out = nullptr;
        return true;
      case kTwoBytes:
        return number(half(at.value), out);
      case kFourBytes:
        return number(real<float, std::uint32_t>(at.value), out);
      case kEightBytes:
        return number(real<double, std::uint64_t>(at.value), out);
      default:
        return fail("a simple value other than false, true and null");
    }
  }

  bool number(double value, Json& out) {
    if (!std::isfinite(value)) return fail("NaN and infinity are no values of the API");
    out = value;
    return true;
  }

  const std::string_view body_;
  std::string_view rest_;
  std::string joined_;
  Error error_{Reason::kUnknown, ""};
};

}  // namespace
}  // namespace cbor

Result<Json> decode_cbor(std::string_view body) {
  cbor::Decoder decoder(body);
  Json out;
  if (!decoder.document(out)) return decoder.take_error();
  return out;
}

}  // namespace mk::api

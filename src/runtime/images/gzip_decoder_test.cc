#include "images/gzip_decoder.h"

#include <zlib.h>
#include <catch2/catch.hpp>
#include <optional>

#include "mk/rt/random.h"

using namespace mk;
using namespace mk::runtime;

namespace {

Bytef* bytes_of(std::string& text) {
  return reinterpret_cast<Bytef*>(text.data());
}

// Noise, runs and repetitions, so that all kinds of blocks occur.
std::string generate_text(rt::Random& random) {
  std::string out;
  for (const auto size = random.below(1 << random.below(19)); out.size() < size;) {
    const auto length = 1 + random.below(1 << random.below(12)), alphabet = 1 + random.below(256);
    if (random.below(2) == 0)
      out += out.substr(random.below(out.size()), length);
    else
      for (std::size_t i = 0; i < length; ++i) out += static_cast<char>(random.below(alphabet));
  }
  return out;
}

std::string generate_member(rt::Random& random, std::string text) {
  const auto pick = [&](int count) { return static_cast<int>(random.below(count)); };
  z_stream state{};
  const int level = pick(10), window = 9 + pick(7), memory = 1 + pick(9), strategy = pick(Z_FIXED + 1);
  REQUIRE(deflateInit2(&state, level, Z_DEFLATED, 16 + window, memory, strategy) == Z_OK);
  std::string name(random.below(700), 'n'), extra(random.below(700), '\0');
  gz_header header{};
  if (pick(2) == 0) header.name = bytes_of(name);
  if (pick(2) == 0) header.comment = bytes_of(name);
  if (pick(2) == 0) header.extra = bytes_of(extra);
  header.extra_len = static_cast<uInt>(extra.size());
  header.hcrc = pick(2);
  deflateSetHeader(&state, &header);
  std::string out(2 * text.size() + 8192, '\0');
  state.next_in = bytes_of(text);
  state.next_out = bytes_of(out);
  state.avail_out = static_cast<uInt>(out.size());
  state.avail_in = static_cast<uInt>(random.below(text.size()));
  deflate(&state, pick(Z_FULL_FLUSH + 1));
  state.avail_in = static_cast<uInt>(text.size() - state.total_in);
  REQUIRE(deflate(&state, Z_FINISH) == Z_STREAM_END);
  out.resize(state.total_out);
  deflateEnd(&state);
  return out;
}

// The input and the output are cut at random places.
std::optional<std::string> decode(rt::Random& random, std::string_view input) {
  const auto piece_max = std::uint64_t{1} << random.below(18);
  std::string piece;
  const auto read = [&]() -> Result<std::string_view> {
    piece = input.substr(0, 1 + random.below(piece_max));
    input.remove_prefix(piece.size());
    return std::string_view(piece);
  };
  GzipDecoder decoder(read, 1 + random.below(1 << (4 + random.below(14))));
  for (std::string out;;) {
    const auto next = decoder.next();
    if (!next.ok()) return std::nullopt;
    if (next->empty()) return out;
    out += *next;
  }
}

std::optional<std::string> decode_with_zlib(std::string member, std::size_t size_max) {
  z_stream state{};
  REQUIRE(inflateInit2(&state, 16 + MAX_WBITS) == Z_OK);
  std::string out(size_max + 1, '\0');
  state.next_in = bytes_of(member);
  state.avail_in = static_cast<uInt>(member.size());
  state.next_out = bytes_of(out);
  state.avail_out = static_cast<uInt>(out.size());
  const bool is_whole = inflate(&state, Z_FINISH) == Z_STREAM_END;
  out.resize(state.total_out);
  inflateEnd(&state);
  return is_whole ? std::optional(out) : std::nullopt;
}

}  // namespace

TEST_CASE("gzip decoder: members that zlib wrote are decoded, and bytes behind them are ignored") {
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    CAPTURE(seed);
    const auto random = rt::make_random(seed);
    std::string packed, expected;
    for (auto members = 1 + random->below(4); members > 0; --members) {
      const std::string text = generate_text(*random);
      packed += generate_member(*random, text);
      expected += text;
    }
    if (random->below(3) == 0) packed.append(random->below(20), random->below(2) == 0 ? '\0' : '\x1f');
    REQUIRE((decode(*random, packed) == expected));
  }
}

TEST_CASE("gzip decoder: a truncated member is an error") {
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    CAPTURE(seed);
    const auto random = rt::make_random(seed);
    std::string packed = generate_member(*random, generate_text(*random));
    const auto lost = 1 + random->below(seed % 2 == 0 ? 12 : packed.size() - kGzipMagic.size());
    packed.resize(packed.size() - lost);
    REQUIRE_FALSE(decode(*random, packed).has_value());
  }
}

TEST_CASE("gzip decoder: damage never gives other content, and what zlib decodes is decoded") {
  int rejected = 0;
  for (std::uint64_t seed = 0; seed < 600; ++seed) {
    CAPTURE(seed);
    const auto random = rt::make_random(seed);
    const std::string text = generate_text(*random);
    std::string packed = generate_member(*random, text);
    const auto at = kGzipMagic.size() + random->below(packed.size() - kGzipMagic.size());
    packed[at] = static_cast<char>(packed[at] ^ 1 << random->below(8));
    const auto decoded = decode(*random, packed);
    REQUIRE((!decoded || *decoded == text));
    if (decode_with_zlib(packed, text.size())) REQUIRE(decoded.has_value());
    rejected += !decoded;
  }
  CHECK(rejected > 200);
}

#include "mk/net/gzip.h"

#include <zlib.h>

#include <array>
#include <catch2/catch.hpp>
#include <random>

using namespace mk;

namespace {

std::string gunzip(const std::string& data) {
  z_stream stream{};
  REQUIRE(inflateInit2(&stream, 16 + 15) == Z_OK);
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(data.data()));
  stream.avail_in = static_cast<uInt>(data.size());
  std::string out;
  int result = Z_OK;
  while (result == Z_OK) {
    Bytef block[4096];
    stream.next_out = block;
    stream.avail_out = sizeof block;
    result = inflate(&stream, Z_NO_FLUSH);
    out.append(reinterpret_cast<char*>(block), sizeof block - stream.avail_out);
  }
  inflateEnd(&stream);
  REQUIRE(result == Z_STREAM_END);
  return out;
}

}  // namespace

TEST_CASE("gzip written in pieces reads back whole") {
  std::string text, packed;
  net::GzipWriter writer;
  for (int i = 0; i < 20000; ++i) {
    const std::string piece = "item " + std::to_string(i * 7919) + ", ";
    text += piece;
    writer.write(piece, packed);
  }
  writer.finish(packed);
  CHECK(gunzip(packed) == text);
  CHECK(packed.size() < text.size() / 2);
  net::GzipWriter nothing;
  std::string empty;
  nothing.finish(empty);
  CHECK(gunzip(empty).empty());
}

TEST_CASE("zlib reads gzip of any pieces, and all text so far after each flush") {
  for (unsigned seed = 1; seed <= 60; ++seed) {
    INFO("seed " << seed);
    std::mt19937 random(seed);
    net::GzipWriter writer;
    net::GzipReader reader;
    std::string text, packed, read;
    std::size_t packed_read = 0;
    for (auto steps = random() % 40; steps > 0; --steps) {
      // Random bytes do not shrink, so they fill the blocks of the output.
      const auto letters = std::array{1U, 4U, 256U}[random() % 3];
      std::string piece(random() % (1U << (random() % 18)), '\0');
      for (char& each : piece) each = static_cast<char>(random() % letters);
      text += piece;
      writer.write(piece, packed);
      if (random() % 3 != 0) continue;
      writer.flush(packed);
      REQUIRE(reader.read(std::string_view(packed).substr(packed_read), read).ok());
      packed_read = packed.size();
      REQUIRE((read == text));
    }
    writer.finish(packed);
    REQUIRE((gunzip(packed) == text));
  }
}

TEST_CASE("gzip is accepted when it is named with a quality above zero") {
  for (const char* yes : {"gzip", "deflate, GZIP", "br;q=1.0, gzip;q=0.8", "gzip;q=0.001"}) {
    INFO(yes);
    CHECK(net::accepts_gzip(yes));
  }
  for (const char* no : {"", "identity", "gzip;q=0", "gzip; q=0.000", "deflate", "x-gzip", "*"}) {
    INFO(no);
    CHECK(!net::accepts_gzip(no));
  }
}

TEST_CASE("gzip is read as it comes, and damage or a missing end is noticed") {
  std::string text, packed;
  for (int i = 0; i < 20000; ++i) text += "item " + std::to_string(i * 7919) + ", ";
  net::GzipWriter writer;
  writer.write(text, packed);
  writer.finish(packed);
  const auto read = [](std::string_view data, std::string& out) {
    net::GzipReader reader;
    for (; !data.empty(); data.remove_prefix(std::min<std::size_t>(data.size(), 1000)))
      if (!reader.read(data.substr(0, 1000), out).ok()) return false;
    return reader.finished();
  };
  std::string out;
  CHECK(read(packed, out));
  CHECK(out == text);
  CHECK(!read(packed.substr(0, packed.size() - 1), out));
  CHECK(!read(packed + "x", out));
  packed[packed.size() / 2] = static_cast<char>(packed[packed.size() / 2] ^ 1);
  CHECK(!read(packed, out));
}

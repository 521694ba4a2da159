#include "mk/pki/foreign.h"

#include <openssl/err.h>
#include <openssl/evp.h>

#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <optional>

#include "mk/base/strings.h"
#include "mk/pki/certificate.h"
#include "openssl.h"

namespace mk::pki {
namespace {

using CipherRun = Handle<EVP_CIPHER_CTX, EVP_CIPHER_CTX_free>;
using MacKind = Handle<EVP_MAC, EVP_MAC_free>;
using MacRun = Handle<EVP_MAC_CTX, EVP_MAC_CTX_free>;

constexpr std::size_t kBlock = 16, kGcmNonce = 12, kMacSize = 16;

const unsigned char* input_of(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}
unsigned char* output_of(std::string& bytes) {
  return reinterpret_cast<unsigned char*>(bytes.data());
}

Error not_this_key() {
  ERR_clear_error();
  return Error(Reason::kInvalid, "it was not sealed with this key, or is damaged");
}

// nullptr: no key of AES has this size.
const EVP_CIPHER* aes(std::size_t key_size, bool gcm) {
  if (key_size == 16) return gcm ? EVP_aes_128_gcm() : EVP_aes_128_cbc();
  if (key_size == 24) return gcm ? EVP_aes_192_gcm() : EVP_aes_192_cbc();
  if (key_size == 32) return gcm ? EVP_aes_256_gcm() : EVP_aes_256_cbc();
  return nullptr;
}

// Salsa20 (D. J. Bernstein's specification): twenty rounds on sixteen words.
using Words = std::array<std::uint32_t, 16>;

std::uint32_t salsa_word(std::string_view bytes, std::size_t index) {
  std::uint32_t value = 0;
  for (std::size_t i = 4; i-- > 0;) value = value << 8 | static_cast<unsigned char>(bytes[4 * index + i]);
  return value;
}

void quarter(std::uint32_t& a, std::uint32_t& b, std::uint32_t& c, std::uint32_t& d) {
  b ^= std::rotl(a + d, 7);
  c ^= std::rotl(b + a, 9);
  d ^= std::rotl(c + b, 13);
  a ^= std::rotl(d + c, 18);
}

Words salsa_rounds(Words x) {
  for (int i = 0; i < 10; ++i) {
    quarter(x[0], x[4], x[8], x[12]);
    quarter(x[5], x[9], x[13], x[1]);
    quarter(x[10], x[14], x[2], x[6]);
    quarter(x[15], x[3], x[7], x[11]);
    quarter(x[0], x[1], x[2], x[3]);
    quarter(x[5], x[6], x[7], x[4]);
    quarter(x[10], x[11], x[8], x[9]);
    quarter(x[15], x[12], x[13], x[14]);
  }
  return x;
}

// `input`: 16 bytes, a nonce and a counter.
Words salsa_state(std::string_view key, std::string_view input) {
  constexpr std::string_view kSigma = "expand 32-byte k";
  Words x{};
  for (std::size_t i = 0; i < 4; ++i) {
    x[5 * i] = salsa_word(kSigma, i);
    x[1 + i] = salsa_word(key, i);
    x[6 + i] = salsa_word(input, i);
    x[11 + i] = salsa_word(key, 4 + i);
  }
  return x;
}

void append_word(std::string& to, std::uint32_t value) {
  for (int shift = 0; shift < 32; shift += 8) to.push_back(static_cast<char>(value >> shift));
}

// XSalsa20: the first 16 bytes of the nonce make another key, the last 8 are Salsa20's nonce.
std::string xsalsa_stream(std::string_view key, std::string_view nonce, std::size_t size) {
  const Words first = salsa_rounds(salsa_state(key, nonce.substr(0, 16)));
  std::string inner, stream;
  for (const std::size_t i : {0, 5, 10, 15, 6, 7, 8, 9}) append_word(inner, first[i]);
  for (std::uint64_t block = 0; stream.size() < size; ++block) {
    std::string input(nonce.substr(16, 8));
    append_word(input, static_cast<std::uint32_t>(block));
    append_word(input, static_cast<std::uint32_t>(block >> 32));
    const Words state = salsa_state(inner, input), mixed = salsa_rounds(state);
    for (std::size_t i = 0; i < state.size(); ++i) append_word(stream, state[i] + mixed[i]);
  }
  stream.resize(size);
  return stream;
}

std::string poly1305(std::string_view key, std::string_view text) {
  const MacKind kind(EVP_MAC_fetch(nullptr, "POLY1305", nullptr));
  const MacRun run(kind ? EVP_MAC_CTX_new(kind.get()) : nullptr);
  std::string mac(kMacSize, '\0');
  std::size_t size = 0;
  const bool made = run && EVP_MAC_init(run.get(), input_of(key), key.size(), nullptr) == 1 &&
                    EVP_MAC_update(run.get(), input_of(text), text.size()) == 1 &&
                    EVP_MAC_final(run.get(), output_of(mac), &size, mac.size()) == 1;
  return made ? mac : "";
}

// Returns "" on a failure.
std::string aes_counter_mode(const EVP_CIPHER* kind, std::string_view key, std::string_view counter,
                             std::string_view text) {
  std::string out(text.size(), '\0');
  const CipherRun run(EVP_CIPHER_CTX_new());
  int size = 0;
  if (EVP_EncryptInit_ex(run.get(), kind, nullptr, input_of(key), input_of(counter)) != 1 ||
      EVP_EncryptUpdate(run.get(), output_of(out), &size, input_of(text), static_cast<int>(text.size())) != 1)
    out.clear();
  return out;
}

struct ScryptHash {
  std::string salt, key;
  std::uint64_t n = 0, r = 0, p = 0;
};

std::optional<std::string> from_hex(std::string_view text) {
  std::string bytes;
  if (text.size() % 2 != 0) return std::nullopt;
  for (std::size_t i = 0; i < text.size(); i += 2) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    const auto high = kDigits.find(text[i]), low = kDigits.find(text[i + 1]);
    if (high == std::string_view::npos || low == std::string_view::npos) return std::nullopt;
    bytes.push_back(static_cast<char>(high << 4 | low));
  }
  return bytes;
}

std::optional<ScryptHash> parse_scrypt(std::string_view text) {
  const auto parts = split(text, ':');
  if (parts.size() != 6 || parts[0] != "$1") return std::nullopt;
  const auto salt = from_hex(parts[1]);
  const auto n = parse_int(parts[2]), r = parse_int(parts[3]), p = parse_int(parts[4]);
  // Go writes it without padding.
  const std::string padded = std::string(parts[5]) + std::string((4 - parts[5].size() % 4) % 4, '=');
  auto key = base64_decode(padded);
  constexpr std::int64_t kCostMax = 20, kFactorMax = 64;  // who asks must not be able to keep a server busy
  if (!salt || !n || !r || !p || !key || key->empty() || *n < 1 || *n > kCostMax || *r < 1 ||
      *r > kFactorMax || *p < 1 || *p > kFactorMax)
    return std::nullopt;
  return ScryptHash{*salt, std::move(*key), std::uint64_t{1} << *n, static_cast<std::uint64_t>(*r),
                    static_cast<std::uint64_t>(*p)};
}

}  // namespace

// The first block, then the text with its padding (PKCS #7).
Result<std::string> open_aes_cbc(std::string_view key, std::string_view sealed) {
  const auto* const kind = aes(key.size(), false);
  if (kind == nullptr || sealed.size() < 2 * kBlock || sealed.size() % kBlock != 0) return not_this_key();
  const std::string_view hidden = sealed.substr(kBlock);
  std::string text(hidden.size() + kBlock, '\0');
  const CipherRun run(EVP_CIPHER_CTX_new());
  int size = 0, rest = 0;
  const bool fine = EVP_DecryptInit_ex(run.get(), kind, nullptr, input_of(key), input_of(sealed)) == 1 &&
                    EVP_DecryptUpdate(run.get(), output_of(text), &size, input_of(hidden),
                                      static_cast<int>(hidden.size())) == 1 &&
                    EVP_DecryptFinal_ex(run.get(), output_of(text) + size, &rest) == 1;
  if (!fine) return not_this_key();
  text.resize(static_cast<std::size_t>(size) + static_cast<std::size_t>(rest));
  return text;
}

// The nonce, what it hides, the tag.
Result<std::string> open_aes_gcm(std::string_view key, std::string_view sealed, std::string_view context) {
  const auto* const kind = aes(key.size(), true);
  if (kind == nullptr || sealed.size() < kGcmNonce + kMacSize) return not_this_key();
  const auto hidden = sealed.substr(kGcmNonce, sealed.size() - kGcmNonce - kMacSize);
  std::string tag(sealed.substr(sealed.size() - kMacSize)), text(hidden.size() + kBlock, '\0');
  const CipherRun run(EVP_CIPHER_CTX_new());
  int size = 0, rest = 0;
  const bool fine = EVP_DecryptInit_ex(run.get(), kind, nullptr, input_of(key), input_of(sealed)) == 1 &&
                    EVP_DecryptUpdate(run.get(), nullptr, &size, input_of(context),
                                      static_cast<int>(context.size())) == 1 &&
                    EVP_DecryptUpdate(run.get(), output_of(text), &size, input_of(hidden),
                                      static_cast<int>(hidden.size())) == 1 &&
                    EVP_CIPHER_CTX_ctrl(run.get(), EVP_CTRL_GCM_SET_TAG, kMacSize, tag.data()) == 1 &&
                    EVP_DecryptFinal_ex(run.get(), output_of(text) + size, &rest) == 1;
  if (!fine) return not_this_key();
  text.resize(hidden.size());
  return text;
}

// The nonce, the authenticator, the text. The first 32 bytes of the stream are the authenticator's key.
Result<std::string> open_secretbox(std::string_view key, std::string_view sealed) {
  constexpr std::size_t kKeySize = 32, kNonce = 24;
  if (key.size() != kKeySize || sealed.size() < kNonce + kMacSize) return not_this_key();
  const auto hidden = sealed.substr(kNonce + kMacSize);
  const std::string stream = xsalsa_stream(key, sealed.substr(0, kNonce), kKeySize + hidden.size());
  const std::string mac = poly1305(std::string_view(stream).substr(0, kKeySize), hidden);
  if (!equal_secrets(mac, sealed.substr(kNonce, kMacSize))) return not_this_key();
  std::string text(hidden);
  for (std::size_t i = 0; i < text.size(); ++i) text[i] = static_cast<char>(text[i] ^ stream[kKeySize + i]);
  return text;
}

Result<std::string> open_aes_poly1305(std::string_view key, std::string_view sealed) {
  if (key.size() != 4 * kBlock || sealed.size() < kBlock + kMacSize) return not_this_key();
  const auto nonce = sealed.substr(0, kBlock),
             hidden = sealed.substr(kBlock, sealed.size() - kBlock - kMacSize);
  // The first block of the key stream is the encrypted nonce.
  const std::string pad =
      aes_counter_mode(EVP_aes_128_ctr(), key.substr(2 * kBlock, kBlock), nonce, std::string(kBlock, '\0'));
  const std::string mac = poly1305(std::string(key.substr(3 * kBlock)) + pad, hidden);
  if (!equal_secrets(mac, sealed.substr(sealed.size() - kMacSize))) return not_this_key();
  std::string text = aes_counter_mode(EVP_aes_256_ctr(), key.substr(0, 2 * kBlock), nonce, hidden);
  if (text.size() != hidden.size()) return not_this_key();
  return text;
}

Result<std::string> scrypt(std::string_view password, std::string_view salt, ScryptCost cost,
                           std::size_t size) {
  constexpr std::uint64_t kMemoryMax = 128 << 20, kPassesMax = 200;
  std::string key(size, '\0');
  const bool made = cost.p <= kPassesMax &&
                    EVP_PBE_scrypt(password.data(), password.size(), input_of(salt), salt.size(), cost.n,
                                   cost.r, cost.p, kMemoryMax, output_of(key), key.size()) == 1;
  ERR_clear_error();
  if (!made) return Error(Reason::kInvalid, "the parameters of scrypt are malformed or too costly");
  return key;
}

bool is_scrypt_hash(std::string_view text) {
  return parse_scrypt(text).has_value();
}

bool scrypt_matches(std::string_view hash, std::string_view password) {
  const auto wanted = parse_scrypt(hash);
  if (!wanted) return false;
  std::string key(wanted->key.size(), '\0');
  constexpr std::uint64_t kMemoryMax = std::uint64_t{64} << 20;
  const bool made =
      EVP_PBE_scrypt(password.data(), password.size(), input_of(wanted->salt), wanted->salt.size(), wanted->n,
                     wanted->r, wanted->p, kMemoryMax, output_of(key), key.size()) == 1;
  ERR_clear_error();
  return made && equal_secrets(key, wanted->key);
}

std::vector<std::string> public_keys(std::string_view pem) {
  constexpr std::string_view kBegin = "-----BEGIN ";
  std::vector<std::string> keys;
  for (auto at = pem.find(kBegin); at != std::string_view::npos;) {
    const auto next = pem.find(kBegin, at + kBegin.size());
    if (const Key key = read_any_key(pem.substr(at, next - at))) keys.push_back(public_to_pem(key.get()));
    at = next;
  }
  return keys;
}

}  // namespace mk::pki

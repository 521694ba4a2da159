#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "mk/base/bytes.h"
#include "mk/base/result.h"

namespace mk::instance {

inline constexpr const char* kRingKey = "mk-encryption//keys";

// Which resources are encrypted in the store, and with what. Itself a value of the store, sealed with a key
// of the servers' directories: all servers see its changes in order with those of the objects.
struct KeyRing {
  struct Key {
    std::uint32_t id = 0;
    std::string secret;        // pki::kSealKeySize bytes
    std::int64_t retired = 0;  // seconds since 1970; 0: in use
  };
  bool enabled = false;
  std::vector<std::string> resources;  // as in store keys: "secrets", "certs.example.org"
  std::vector<Key> keys;               // the first one writes
  bool rewritten = true;               // every object is as the rest of this says

  const Key* find(std::uint32_t id) const;
  bool covers(std::string_view store_key) const;  // and is enabled
  // A new key writes from now on. Old ones stay for what history and late writers have, a day at least.
  void rotate(std::int64_t now);

  SharedBytes seal(const std::string& key, const SharedBytes& value) const;
  // A value that is not sealed is returned as it is.
  Result<SharedBytes> open(const std::string& key, const SharedBytes& value) const;
};

bool is_sealed(std::string_view value);
std::uint32_t key_of(std::string_view value);  // the id of the key of a sealed value

std::string encode_ring(const KeyRing& ring, const std::string& root_key);
// kInvalid: another root key; the message says what to do.
Result<KeyRing> decode_ring(std::string_view sealed, const std::string& root_key);

}  // namespace mk::instance

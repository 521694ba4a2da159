#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "mk/base/result.h"

// Reads the files of a repository of version 2 (restic's doc/design.rst), which may come from a hostile node.
// The parsers accept only a form in which Go's encoder writes, because Go's decoder also takes repeated keys
// and keys in another case. All functions are pure, and fail with kInvalid.
namespace mk::restic {

// 64 hexadecimal digits in lower case.
bool is_file_id(std::string_view name);

struct Blob {
  std::array<char, 32> id = {};
  bool is_tree = false;
  std::uint32_t offset = 0, length = 0, uncompressed_length = 0;

  bool operator==(const Blob&) const = default;
};

class MasterKey {
 public:
  // It takes about half a second and up to 60 MiB.
  static Result<MasterKey> from_key_file(std::string_view file, std::string_view password);

  // The JSON text of an index, a snapshot or a lock.
  Result<std::string> unpack(std::string_view file, std::size_t size_max) const;
  // The blobs that a pack's header lists. They fill the pack exactly.
  Result<std::vector<Blob>> blobs_of(std::string_view pack) const;

 private:
  std::string bytes_;
};

// The blobs are in the order of their offsets.
using PackVisitor = std::function<Result<void>(std::string_view pack, const std::vector<Blob>& blobs)>;
enum class Supersedes { kRefused, kIgnored };
Result<void> parse_index(std::string_view json, Supersedes supersedes, const PackVisitor& visit);

// Returns the tags, with any escapes as they are written.
Result<std::vector<std::string>> parse_snapshot(std::string_view json);

struct Lock {
  std::string time;  // RFC 3339
  bool is_exclusive = false;
};
Result<Lock> parse_lock(std::string_view json);

}  // namespace mk::restic

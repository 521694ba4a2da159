#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "mk/api/json.h"

namespace mk::cmd {

// Removes known secret values from texts, in a time that is linear in the texts whatever the number of
// values. It keeps only the hashes of pieces of each value, so it also finds most of a value that was cut
// off.
class SecretSearch {
 public:
  static constexpr std::size_t kValueMin = 6;  // Shorter values are ordinary words and numbers.

  // Adds the value and each of its lines, also as base64, in a URL and in a quoted string.
  void add(std::string_view value);

  std::string remove_from(std::string_view text) const;
  void remove_within(api::Json& value) const;  // from its strings and keys

 private:
  static constexpr std::size_t kPieceSize = 16, kStartSlots = 1 << 24;

  void add_pieces(std::string_view value);
  std::size_t longest_piece(std::string_view text) const;  // at its start; 0: none

  std::unordered_set<std::size_t> pieces_;
  // By the hash of a piece's first kValueMin bytes, which spares most positions the search for each length.
  std::vector<bool> starts_ = std::vector<bool>(kStartSlots);
};

}  // namespace mk::cmd

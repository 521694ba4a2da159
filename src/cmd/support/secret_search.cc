#include "support/secret_search.h"

#include <algorithm>

#include "mk/base/strings.h"
#include "support/redact.h"

namespace mk::cmd {
namespace {

std::size_t hash_of(std::string_view text) {
  return std::hash<std::string_view>()(text);
}

}  // namespace

void SecretSearch::add(std::string_view value) {
  constexpr std::size_t kEncodedMax =
      4096;  // Larger values are files, which programs do not pass on encoded.
  for (const std::string_view line : split(value, '\n')) add_pieces(trim(line));
  add_pieces(redact_text(std::string(trim(value))));  // Texts have passed that function before the search.
  if (trim(value).size() < kValueMin || value.size() > kEncodedMax) return;
  add_pieces(base64_encode(value));
  add_pieces(url_encode(trim(value)));
  add_pieces(replace_all(replace_all(std::string(trim(value)), "\\", "\\\\"), "\"", "\\\""));
}

// The last piece overlaps the one before it, so that the pieces cover the value.
void SecretSearch::add_pieces(std::string_view value) {
  if (value.size() < kValueMin) return;
  const std::size_t size = std::min(value.size(), kPieceSize);
  for (std::size_t at = 0; at < value.size(); at += size) {
    const std::string_view piece = value.substr(std::min(at, value.size() - size), size);
    pieces_.insert(hash_of(piece));
    starts_[hash_of(piece.substr(0, kValueMin)) % kStartSlots] = true;
  }
}

std::size_t SecretSearch::longest_piece(std::string_view text) const {
  if (!starts_[hash_of(text.substr(0, kValueMin)) % kStartSlots]) return 0;
  for (std::size_t size = std::min(text.size(), kPieceSize); size >= kValueMin; --size)
    if (pieces_.contains(hash_of(text.substr(0, size)))) return size;
  return 0;
}

std::string SecretSearch::remove_from(std::string_view text) const {
  std::string out;
  std::size_t secret_end = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const std::size_t size = longest_piece(text.substr(at));
    const bool continues_secret = secret_end > 0 && at <= secret_end;
    if (size > 0 && !continues_secret) out += "(removed)";
    if (size > 0) secret_end = std::max(secret_end, at + size);
    if (at >= secret_end) out.push_back(text[at]);
  }
  return out;
}

void SecretSearch::remove_within(api::Json& value) const {
  if (value.is_string()) {
    value = api::text(remove_from(std::string_view(value.get_string())));
  } else if (value.is_array()) {
    for (api::Json& each : value.get_array()) remove_within(each);
  } else if (value.is_object()) {
    api::JsonObject members;
    for (auto& each : value.get_object()) {
      remove_within(each.value());
      members[remove_from(std::string_view(each.key()))] = std::move(each.value());
    }
    value = std::move(members);
  }
}

}  // namespace mk::cmd

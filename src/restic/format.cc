#include "mk/restic/format.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <set>

namespace mk::restic {
namespace {

constexpr std::string_view kDecimalDigits = "0123456789", kHexDigits = "0123456789abcdef";

// In `shape`, a 0 stands for any digit.
bool has_shape(std::string_view text, std::string_view shape) {
  return std::ranges::equal(
      text, shape, [](char c, char wanted) { return wanted == '0' ? c >= '0' && c <= '9' : c == wanted; });
}

bool is_go_time(std::string_view text) {
  constexpr std::string_view kClock = "0000-00-00T00:00:00";
  if (!has_shape(text.substr(0, kClock.size()), kClock)) return false;
  const auto pair_at = [](std::string_view digits, std::size_t at) {
    return static_cast<unsigned>((digits[at] - '0') * 10 + digits[at + 1] - '0');
  };
  const std::chrono::year year(static_cast<int>(pair_at(text, 0) * 100 + pair_at(text, 2)));
  const std::chrono::year_month_day day(year, std::chrono::month(pair_at(text, 5)),
                                        std::chrono::day(pair_at(text, 8)));
  if (!day.ok() || pair_at(text, 11) > 23 || pair_at(text, 14) > 59 || pair_at(text, 17) > 59) return false;
  text.remove_prefix(kClock.size());
  if (text.starts_with('.')) {
    const std::size_t end = text.find_first_not_of(kDecimalDigits, 1);
    if (end < 2 || end > 10) return false;
    text.remove_prefix(end);
  }
  return text == "Z" || ((has_shape(text, "+00:00") || has_shape(text, "-00:00")) && pair_at(text, 1) < 24 &&
                         pair_at(text, 4) < 60);
}

// Reads JSON without white space. After a mismatch it has no text left, so every loop ends.
class JsonCursor {
 public:
  explicit JsonCursor(std::string_view text) : rest_(text) {}

  bool is_valid() const { return is_valid_; }
  void require(bool condition) {
    if (condition) return;
    is_valid_ = false;
    rest_ = {};
  }

  bool take(std::string_view wanted) {
    if (!rest_.starts_with(wanted)) return false;
    rest_.remove_prefix(wanted.size());
    return true;
  }
  void expect(std::string_view wanted) { require(take(wanted)); }

  // Escapes stay as they are written, because Go does not resolve them in an id or a time either.
  std::string_view text() {
    expect("\"");
    const std::string_view start = rest_;
    while (!rest_.empty() && rest_.front() != '"') {
      if (take("\\u"))
        for (int i = 0; i < 4; ++i) expect_one_of(kHexDigits);
      else if (take("\\"))
        expect_one_of("\"\\bfnrt");
      else
        require(static_cast<unsigned char>(rest_.front()) >= ' ' && take(rest_.substr(0, 1)));
    }
    const std::string_view out = start.substr(0, start.size() - rest_.size());
    expect("\"");
    return out;
  }

  std::string_view id() {
    expect("\"");
    const std::string_view out = rest_.substr(0, 64);
    require(is_file_id(out) && take(out) && take("\""));
    return is_valid_ ? out : "";
  }

  std::string_view time() {
    const std::string_view out = text();
    require(is_go_time(out));
    return out;
  }

  template <class Integer>
  Integer number() {
    const std::string_view digits = rest_.substr(0, rest_.find_first_not_of(kDecimalDigits));
    Integer out = 0;
    require(std::from_chars(digits.data(), digits.data() + digits.size(), out).ec == std::errc() &&
            (digits == "0" || !digits.starts_with('0')) && take(digits));
    return out;
  }

  bool boolean() {
    const bool out = take("true");
    if (!out) expect("false");
    return out;
  }

  void array(const auto& read_element) {
    expect("[");
    if (take("]")) return;
    do read_element();
    while (take(","));
    expect("]");
  }

  void object(const std::function<void(std::string_view key)>& read_value) {
    expect("{");
    if (take("}")) return;
    std::set<std::string_view> keys;
    do {
      const std::string_view key = text();
      require(key.find_first_not_of("abcdefghijklmnopqrstuvwxyz_") == std::string_view::npos &&
              keys.insert(key).second && take(":"));
      read_value(key);
    } while (take(","));
    expect("}");
  }

  // The value of a field that a later release of restic has added.
  void skip(int depth_left = 4) {
    require(depth_left > 0);
    if (rest_.starts_with('{'))
      object([&](std::string_view /*key*/) { skip(depth_left - 1); });
    else if (rest_.starts_with('['))
      array([&] { skip(depth_left - 1); });
    else if (rest_.starts_with('"'))
      text();
    else if (!take("true") && !take("false") && !take("null"))
      number<std::uint64_t>();
  }

  Result<void> finish() {
    take("\n");
    if (is_valid_ && rest_.empty()) return ok();
    return Error(Reason::kInvalid, "it is not in the form that restic writes");
  }

 private:
  void expect_one_of(std::string_view characters) {
    require(!rest_.empty() && characters.find(rest_.front()) != std::string_view::npos &&
            take(rest_.substr(0, 1)));
  }

  std::string_view rest_;
  bool is_valid_ = true;
};

Blob read_blob(JsonCursor& in) {
  Blob out;
  in.expect(R"({"id":)");
  const std::string_view id = in.id();
  for (std::size_t i = 0; i < id.size() / 2; ++i)
    out.id[i] = static_cast<char>(kHexDigits.find(id[2 * i]) << 4 | kHexDigits.find(id[2 * i + 1]));
  out.is_tree = in.take(R"(,"type":"tree")");
  if (!out.is_tree) in.expect(R"(,"type":"data")");
  in.expect(R"(,"offset":)");
  out.offset = in.number<std::uint32_t>();
  in.expect(R"(,"length":)");
  out.length = in.number<std::uint32_t>();
  if (in.take(R"(,"uncompressed_length":)")) out.uncompressed_length = in.number<std::uint32_t>();
  in.expect("}");
  return out;
}

// The fields that a snapshot and a lock have in common, and unknown ones.
void read_origin(JsonCursor& in, std::string_view key) {
  if (key == "hostname" || key == "username")
    in.text();
  else if (key == "uid" || key == "gid")
    in.number<std::uint32_t>();
  else
    in.skip();
}

// A 32-bit restic reads the counts of files and blobs into 32 bits.
void read_summary(JsonCursor& in) {
  in.object([&in](std::string_view key) {
    if (key == "backup_start" || key == "backup_end")
      in.time();
    else if (key.starts_with("data_added") || key == "total_bytes_processed")
      in.number<std::uint64_t>();
    else if (key.starts_with("files_") || key.starts_with("dirs_") || key.ends_with("_blobs") ||
             key == "total_files_processed")
      in.number<std::int32_t>();
    else
      in.skip();
  });
}

}  // namespace

bool is_file_id(std::string_view name) {
  return name.size() == 64 && name.find_first_not_of(kHexDigits) == std::string_view::npos;
}

Result<void> parse_index(std::string_view json, Supersedes supersedes, const PackVisitor& visit) {
  JsonCursor in(json);
  in.expect("{");
  if (in.take(R"("supersedes":)")) {
    if (supersedes == Supersedes::kRefused) return Error(Reason::kInvalid, "it supersedes other indexes");
    in.array([&in] { in.id(); });
    in.expect(",");
  }
  Result<void> visited;
  const auto read_pack = [&] {
    in.expect(R"({"id":)");
    const std::string_view pack = in.id();
    in.expect(R"(,"blobs":)");
    std::vector<Blob> blobs;
    in.array([&] { blobs.push_back(read_blob(in)); });
    in.expect("}");
    std::ranges::sort(blobs, {}, &Blob::offset);
    if (in.is_valid()) visited = visit(pack, blobs);
    in.require(visited.ok());
  };
  in.expect(R"("packs":)");
  if (!in.take("null")) in.array(read_pack);
  in.expect("}");
  MK_TRY(visited);
  return in.finish();
}

Result<std::vector<std::string>> parse_snapshot(std::string_view json) {
  JsonCursor in(json);
  std::vector<std::string> tags;
  bool has_time = false, has_tree = false;
  in.object([&](std::string_view key) {
    has_time = has_time || key == "time";
    has_tree = has_tree || key == "tree";
    if (key == "time")
      in.time();
    else if (key == "tree" || key == "parent" || key == "original")
      in.id();
    else if (key == "paths" || key == "excludes")
      in.array([&in] { in.text(); });
    else if (key == "tags")
      in.array([&] { tags.emplace_back(in.text()); });
    else if (key == "program_version")
      in.text();
    else if (key == "summary")
      read_summary(in);
    else
      read_origin(in, key);
  });
  in.require(has_time && has_tree);
  MK_TRY(in.finish());
  return tags;
}

Result<Lock> parse_lock(std::string_view json) {
  JsonCursor in(json);
  Lock out;
  in.object([&](std::string_view key) {
    if (key == "time")
      out.time = in.time();
    else if (key == "exclusive")
      out.is_exclusive = in.boolean();
    else if (key == "pid")
      in.number<std::int32_t>();
    else
      read_origin(in, key);
  });
  in.require(!out.time.empty());
  MK_TRY(in.finish());
  return out;
}

}  // namespace mk::restic

#include "mk/snapshots/snapshot_file.h"

#include <algorithm>

#include "mk/api/json.h"
#include "mk/net/gzip.h"
#include "mk/pki/certificate.h"
#include "mk/pki/seal.h"
#include "mk/pki/sha256.h"

namespace mk::snapshots {
namespace {

constexpr std::int64_t kReadableFormat = 1, kEncryptedFormat = 2;
constexpr std::string_view kSnapshotMagic = "mk snap\n";
constexpr std::size_t kDigest = 32, kLength = 8, kFooter = kDigest + kLength + 8;
constexpr std::size_t kReadPiece = 256
                                   << 10;  // also the size of an encrypted piece, which is part of the format
constexpr std::uint64_t kFactsMax = 1 << 20;

// What follows the state: the facts as JSON, their SHA-256, their length, the magic.
std::string encode_facts(const SnapshotFacts& facts) {
  api::JsonObject out;
  out["format"] = facts.encrypted ? kEncryptedFormat : kReadableFormat;
  out["cluster"] = api::text(facts.cluster);
  out["node"] = api::text(facts.node);
  out["version"] = api::text(facts.version);
  out["created"] = api::text(facts.created);
  out["index"] = facts.index;
  out["revision"] = facts.revision;
  out["compression"] = facts.compressed ? "gzip" : "";
  out["size"] = facts.size;
  out["sha256"] = api::text(facts.sha256);
  out["secrets"] = api::text(facts.secrets);
  std::string text = "\n" + api::to_json(api::Json(std::move(out))) + "\n";
  std::string length(kLength, '\0');
  for (std::size_t i = 0; i < kLength; ++i) length[i] = static_cast<char>(text.size() >> (8 * i));
  const std::string digest = pki::sha256(text);
  return text + digest + length + std::string(kSnapshotMagic);
}

Result<SnapshotFacts> decode_facts(std::string_view text) {
  MK_ASSIGN(const api::Json json, api::parse_json(text, own_data(4)));
  const std::int64_t format = api::num(json, "format");
  if (format != kReadableFormat && format != kEncryptedFormat)
    return Error(Reason::kInvalid, "it is of format " + std::to_string(format) + ", written by mk " +
                                       std::string(api::str(json, "version")) +
                                       "; this mk reads formats up to " + std::to_string(kEncryptedFormat) +
                                       ": use that version or a newer one");
  SnapshotFacts out;
  out.encrypted = format == kEncryptedFormat;
  out.cluster = api::str(json, "cluster");
  out.node = api::str(json, "node");
  out.version = api::str(json, "version");
  out.created = api::str(json, "created");
  out.index = static_cast<std::uint64_t>(api::num(json, "index"));
  out.revision = api::num(json, "revision");
  out.compressed = api::str(json, "compression") == "gzip";
  out.size = static_cast<std::uint64_t>(api::num(json, "size"));
  out.sha256 = api::str(json, "sha256");
  out.secrets = api::str(json, "secrets");
  return out;
}

Result<SnapshotFacts> read_facts(store::File& file) {
  MK_ASSIGN(const std::uint64_t size, file.size());
  return read_snapshot_facts(size, [&](std::uint64_t count) { return file.read(size - count, count); });
}

// Shows the first `size` bytes of a file piece by piece.
template <class Take>
Result<void> for_each_piece(store::File& file, std::uint64_t size, Take take) {
  for (std::uint64_t at = 0; at < size;) {
    const std::uint64_t wanted = std::min<std::uint64_t>(kReadPiece, size - at);
    MK_ASSIGN(const std::string piece, file.read(at, wanted));
    if (piece.size() != wanted) return Error(Reason::kInvalid, "it was cut short");
    at += piece.size();
    MK_TRY(take(piece));
  }
  return ok();
}

// Appends to a file and knows what.
class Writer {
 public:
  explicit Writer(store::File& file) : file_(file) {}
  Result<void> write(std::string_view bytes) {
    MK_TRY(file_.write(size_, bytes));
    size_ += bytes.size();
    hash_.update(bytes);
    return ok();
  }
  std::uint64_t size() const { return size_; }
  std::string sha256() const { return hash_.hex(); }

 private:
  store::File& file_;
  std::uint64_t size_ = 0;
  pki::Sha256 hash_;
};

// It binds an encrypted piece to its place in the file.
std::string piece_context(std::uint64_t offset) {
  return "mk snapshot " + std::to_string(offset);
}

// Compresses the state, encrypts it, or does both in this order.
Result<void> encode(store::File& from, store::File& to, const std::string& key, SnapshotFacts& facts) {
  constexpr std::size_t kPlainPiece = kReadPiece - pki::kSealOverhead;
  MK_ASSIGN(const std::uint64_t size, from.size());
  net::GzipWriter gzip;
  Writer writer(to);
  std::string pending;
  const auto write_pieces = [&](std::size_t size_min) -> Result<void> {
    while (pending.size() >= size_min) {
      const std::string_view piece = std::string_view(pending).substr(0, kPlainPiece);
      MK_TRY(key.empty() ? writer.write(piece)
                         : writer.write(pki::seal(key, piece, piece_context(writer.size()))));
      pending.erase(0, piece.size());
    }
    return ok();
  };
  const auto take = [&](std::string_view piece) {
    if (facts.compressed)
      gzip.write(piece, pending);
    else
      pending += piece;
    return write_pieces(kPlainPiece);
  };
  MK_TRY(for_each_piece(from, size, take));
  if (facts.compressed) gzip.finish(pending);
  MK_TRY(write_pieces(1));
  facts.size = writer.size();
  facts.sha256 = writer.sha256();
  return ok();
}

Result<void> measure(store::File& file, SnapshotFacts& facts) {
  MK_ASSIGN(facts.size, file.size());
  pki::Sha256 hash;
  const auto take = [&](std::string_view piece) {
    hash.update(piece);
    return ok();
  };
  MK_TRY(for_each_piece(file, facts.size, take));
  facts.sha256 = hash.hex();
  return ok();
}

std::string parent_of(const std::string& path) {
  return path.substr(0, path.rfind('/'));
}

Result<void> finish(store::Disk& disk, const std::string& copy, const std::string& partial,
                    const std::string& path, SnapshotFacts facts, const SnapshotProtection& protection) {
  facts.encrypted = !protection.key.empty();
  const bool is_encoded = facts.compressed || facts.encrypted;
  MK_ASSIGN(auto file, disk.open(copy, store::Disk::Open::kExisting));
  if (is_encoded) {
    MK_ASSIGN(auto encoded, disk.open(partial, store::Disk::Open::kCreate));
    MK_TRY(encode(*file, *encoded, protection.key, facts));
    file = std::move(encoded);
  } else {
    MK_TRY(measure(*file, facts));
  }
  if (protection.seal) facts.secrets = protection.seal(facts);
  MK_TRY(file->write(facts.size, encode_facts(facts)));
  MK_TRY(file->sync());
  MK_TRY(disk.rename(is_encoded ? partial : copy, path));
  return disk.sync_dir(parent_of(path));
}

Result<void> extract(store::Disk& disk, const std::string& path, const OpenedSnapshot& opened,
                     const std::string& into) {
  const SnapshotFacts& facts = opened.facts;
  const Error damaged(Reason::kInvalid, "it is damaged: its checksum does not match; use another snapshot");
  MK_ASSIGN(const auto from, disk.open(path, store::Disk::Open::kExisting));
  MK_ASSIGN(const auto to, disk.open(into, store::Disk::Open::kCreate));
  MK_TRY(to->truncate(0));
  pki::Sha256 hash;
  net::GzipReader gzip;
  Writer writer(*to);
  std::uint64_t offset = 0;
  const auto take = [&](const std::string& stored) -> Result<void> {
    hash.update(stored);
    const auto piece = facts.encrypted ? pki::unseal(opened.key, stored, piece_context(offset)) : stored;
    offset += stored.size();
    if (!piece.ok()) return damaged;
    if (!facts.compressed) return writer.write(*piece);
    std::string plain;
    MK_TRY(gzip.read(*piece, plain));
    return writer.write(plain);
  };
  MK_TRY(for_each_piece(*from, facts.size, take));
  if (hash.hex() != facts.sha256 || (facts.compressed && !gzip.finished())) return damaged;
  return to->sync();
}

}  // namespace

Result<void> write_snapshot(store::Disk& disk, const std::string& copy, const std::string& partial,
                            const std::string& path, SnapshotFacts facts,
                            const SnapshotProtection& protection) {
  auto finished = finish(disk, copy, partial, path, std::move(facts), protection);
  (void)disk.remove(copy);
  (void)disk.remove(partial);
  return finished;
}

Result<SnapshotFacts> read_snapshot_facts(std::uint64_t size, const ReadEnd& read_end) {
  const Error none(Reason::kInvalid, "it is not a snapshot of mk, or was cut short");
  if (size < kFooter) return none;
  MK_ASSIGN(const std::string footer, read_end(kFooter));
  if (footer.size() != kFooter || !footer.ends_with(kSnapshotMagic)) return none;
  std::uint64_t length = 0;
  for (std::size_t i = kLength; i-- > 0;)
    length = length << 8 | static_cast<unsigned char>(footer[kDigest + i]);
  if (length > std::min(kFactsMax, size - kFooter)) return none;
  MK_ASSIGN(const std::string end, read_end(kFooter + length));
  const std::string_view text = std::string_view(end).substr(0, length);
  if (pki::sha256(text) != footer.substr(0, kDigest)) return none;
  MK_ASSIGN(SnapshotFacts facts, decode_facts(text));
  if (facts.size != size - kFooter - length) return none;
  return facts;
}

Result<SnapshotFacts> read_snapshot_facts(store::Disk& disk, const std::string& path) {
  MK_ASSIGN(const auto file, disk.open(path, store::Disk::Open::kExisting));
  auto facts = read_facts(*file);
  if (!facts.ok()) return std::move(facts).error().wrap(path);
  return facts;
}

Result<void> extract_state(store::Disk& disk, const std::string& path, const OpenedSnapshot& opened,
                           const std::string& into) {
  auto extracted = extract(disk, path, opened, into);
  if (extracted.ok()) return extracted;
  (void)disk.remove(into);
  return std::move(extracted).error().wrap(path);
}

}  // namespace mk::snapshots

#pragma once

#include <optional>

#include "cacher/encoded_items.h"
#include "http/presentation.h"
#include "mk/api/protobuf.h"

namespace mk::apiserver {

// Encodes a list piece by piece, in every form and encoding, so that it is never in memory as a whole.
class ListEncoder {
 public:
  struct Piece {
    std::vector<SharedBytes> chunks;
    std::size_t size = 0;
  };

  // `list` and `kept` outlive the encoder.
  ListEncoder(const Call& call, const ListResult& list, EncodedItems& kept);

  std::string_view content_type() const;
  bool done() const { return done_; }
  // Every piece but the last has at least kLargeBody bytes.
  rt::Task<Result<Piece>> next();

 private:
  rt::Task<Result<std::string>> protobuf_head();
  std::string head() const;
  std::string tail() const;
  Result<SharedBytes> encode(std::size_t index) const;
  std::vector<SharedBytes> kept_slice(std::size_t first, std::size_t bytes) const;
  rt::Task<Result<std::vector<SharedBytes>>> encode_slice(std::size_t first, std::size_t bytes) const;

  const ListForm form_;
  const api::Objects& items_;
  EncodedItems& kept_;
  const EncodedItems::Part part_;
  rt::BlockingPool* const pool_;
  Encoding encoding_;
  const bool pretty_, shares_bytes_;
  std::optional<api::ProtobufList> protobuf_;
  std::size_t next_ = 0;
  bool done_ = false;
};

}  // namespace mk::apiserver

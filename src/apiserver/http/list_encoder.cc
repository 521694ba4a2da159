#include "http/list_encoder.h"

#include "mk/api/cbor.h"
#include "mk/base/strings.h"
#include "mk/rt/compute.h"

namespace mk::apiserver {

namespace {

constexpr std::size_t kPooledItems = 16;  // a shorter slice is not worth a thread switch

}  // namespace

ListEncoder::ListEncoder(const Call& call, const ListResult& list, EncodedItems& kept)
    : form_(call, list),
      items_(list.items),
      kept_(kept),
      // A kept item has its field's tag. Only one version of PartialObjectMetadataList has a protobuf form.
      part_(call.accepted.transform == Transform::kNone ? EncodedItems::Part::kWhole
                                                        : EncodedItems::Part::kMetadata),
      pool_(sends_bytes(call) ? nullptr : call.encoders),
      encoding_(call.accepted.encoding),
      pretty_(call.query.flag("pretty")),
      shares_bytes_(sends_bytes(call)) {
  if (encoding_ != Encoding::kProtobuf) return;
  const api::Json head = form_.head();
  auto message = api::ProtobufList::begin(
      api::parse_gvk(api::str(head, "apiVersion"), api::str(head, "kind")), api::object(head, "metadata"));
  if (message.ok()) {
    protobuf_ = std::move(message).value();
  } else {
    encoding_ = call.accepted.otherwise ? call.accepted.otherwise->encoding : Encoding::kJson;
    if (encoding_ == Encoding::kProtobuf) encoding_ = Encoding::kJson;
  }
}

std::string_view ListEncoder::content_type() const {
  if (encoding_ == Encoding::kProtobuf) return api::kProtobufMediaType;
  if (encoding_ == Encoding::kCbor) return api::kCborMediaType;
  return encoding_ == Encoding::kYaml ? "application/yaml" : "application/json";
}

// The items from `first` on that an earlier list has encoded, up to `bytes` or to the first that none has.
std::vector<SharedBytes> ListEncoder::kept_slice(std::size_t first, std::size_t bytes) const {
  std::vector<SharedBytes> slice;
  for (std::size_t size = 0; first + slice.size() < items_.size() && (slice.empty() || size < bytes);) {
    SharedBytes item = kept_.find(items_[first + slice.size()], part_);
    if (item.empty()) break;
    size += item.size();
    slice.push_back(std::move(item));
  }
  return slice;
}

// Encodes at least one item, and further ones up to `bytes` or about a millisecond of work.
rt::Task<Result<std::vector<SharedBytes>>> ListEncoder::encode_slice(std::size_t first,
                                                                     std::size_t bytes) const {
  std::vector<SharedBytes> slice = protobuf_ ? kept_slice(first, bytes) : std::vector<SharedBytes>();
  if (!slice.empty()) co_return slice;
  constexpr std::size_t kSliceItems = 64;
  const std::size_t last = std::min(items_.size(), first + kSliceItems);
  std::size_t end = protobuf_ ? first + 1 : last;
  while (end < last && kept_.find(items_[end], part_).empty()) ++end;
  const auto fill = [&]() -> Result<void> {
    for (std::size_t size = 0; first + slice.size() < end && (slice.empty() || size < bytes);) {
      MK_ASSIGN(SharedBytes item, encode(first + slice.size()));
      size += item.size();
      slice.push_back(std::move(item));
    }
    return ok();
  };
  rt::BlockingPool* const pool = end - first < kPooledItems ? nullptr : pool_;
  if (first > 0 && pool == nullptr && !shares_bytes_) co_await rt::yield();
  Result<void> filled = ok();
  co_await rt::compute(pool, [&] { filled = fill(); });
  MK_CO_TRY(std::move(filled));
  if (protobuf_)
    for (std::size_t i = 0; i < slice.size(); ++i) kept_.keep(items_[first + i], part_, slice[i]);
  co_return slice;
}

// The message begins with its size. Items that are not kept are encoded twice.
rt::Task<Result<std::string>> ListEncoder::protobuf_head() {
  std::size_t size = 0;
  for (std::size_t i = 0; i < items_.size();) {
    if (i > 0) co_await rt::yield();
    MK_CO_ASSIGN(const auto slice, co_await encode_slice(i, kLargeBody));
    for (const SharedBytes& item : slice) size += item.size();
    i += slice.size();
  }
  co_return protobuf_->head(size);
}

std::string ListEncoder::head() const {
  if (encoding_ == Encoding::kCbor) return api::cbor_list_head(form_.head(), items_.size(), form_.field());
  if (encoding_ == Encoding::kYaml)
    return api::to_yaml(form_.head()).append(form_.field()).append(items_.empty() ? ": []\n" : ":\n");
  api::Json empty = form_.head();
  empty.get_object()[form_.field()] = api::JsonArray();
  std::string text = pretty_ ? api::to_pretty_json(empty) : api::to_json(empty);
  text.resize(text.rfind(']'));
  return text;
}

std::string ListEncoder::tail() const {
  if (protobuf_) return api::ProtobufList::tail();
  if (encoding_ != Encoding::kJson) return "";
  if (!pretty_) return "]}\n";
  return items_.empty() ? "]\n}\n" : "\n    ]\n}\n";
}

Result<SharedBytes> ListEncoder::encode(std::size_t index) const {
  if (shares_bytes_) return items_[index].bytes();
  const api::Object item = form_.item(items_[index]);
  if (protobuf_) {
    MK_ASSIGN(std::string message, protobuf_->item(item));
    message.shrink_to_fit();
    return SharedBytes(std::move(message));
  }
  if (encoding_ == Encoding::kJson && !pretty_) return item.own_bytes();
  const api::Json& json = item.json();
  std::string out;
  if (encoding_ == Encoding::kCbor) {
    api::append_cbor(out, json);
  } else if (encoding_ == Encoding::kYaml) {
    out = too_deep_to_indent(json) ? "- " + api::to_json(json) + "\n" : api::to_yaml(api::JsonArray(1, json));
  } else if (!too_deep_to_indent(json)) {
    const std::string text = api::to_pretty_json(json);
    for (const std::string_view line : split(trim(text), '\n')) out.append("\n        ").append(line);
  } else {
    out = api::to_json(json);
  }
  return SharedBytes(std::move(out));
}

rt::Task<Result<ListEncoder::Piece>> ListEncoder::next() {
  static const SharedBytes kComma(std::string(","));
  Piece piece;
  const auto add = [&piece](SharedBytes chunk) {
    piece.size += chunk.size();
    if (!chunk.empty()) piece.chunks.push_back(std::move(chunk));
  };
  if (next_ > 0 && !shares_bytes_) co_await rt::yield();
  if (next_ == 0 && protobuf_) {
    MK_CO_ASSIGN(std::string first, co_await protobuf_head());
    add(std::move(first));
  } else if (next_ == 0) {
    add(head());
  }
  const auto add_item = [&](SharedBytes item) {
    if (next_ > 0 && encoding_ == Encoding::kJson) add(kComma);
    add(std::move(item));
    ++next_;
  };
  while (next_ < items_.size() && (next_ == 0 || piece.size < kLargeBody)) {
    MK_CO_ASSIGN(auto slice, co_await encode_slice(next_, kLargeBody - std::min(kLargeBody, piece.size)));
    for (SharedBytes& item : slice) add_item(std::move(item));
  }
  done_ = next_ == items_.size();
  if (done_) add(tail());
  co_return piece;
}

}  // namespace mk::apiserver

#include "mk/api/object.h"

#include <deque>

#include <array>
#include <atomic>
#include <mutex>
#include "mk/api/conditions.h"
#include "mk/api/document.h"
#include "mk/api/raw_json.h"
#include "mk/base/assert.h"

namespace mk::api {

namespace {

// The fields that caches, selectors and controllers read of every object. Their places in the text are found
// once for each version. A field comes before the one that contains it.
constexpr RawPath kHotFields[] = {{"metadata", "name"},
                                  {"metadata", "namespace"},
                                  {"metadata", "uid"},
                                  {"metadata", "labels"},
                                  {"metadata", "annotations"},
                                  {"metadata", "ownerReferences"},
                                  {"metadata", "finalizers"},
                                  {"metadata", "deletionTimestamp"},
                                  {"spec", "nodeName"},
                                  {"spec", "volumes"},
                                  {"spec", "resourceClaims"},
                                  {"spec", "subdomain"},
                                  {"spec", ""},
                                  {"status", "phase"},
                                  {"status", "conditions"},
                                  {"status", "podIP"},
                                  {"status", ""}};

thread_local ObjectWork work_of_thread;
std::atomic<std::uint64_t> saved_by_all_cells = 0;

std::string_view take_key(std::string_view& path) {
  const std::string_view key = path.substr(0, path.find('.'));
  path.remove_prefix(std::min(key.size() + 1, path.size()));
  return key;
}

}  // namespace

// What all handles to an object share. At least one form is always there: the bytes, what they are made of,
// or the parsed form that the first handle holds (hence mutable: an Object is immutable in value, not in
// representation). A member is read without the mutex once its flag is set, and never changes afterwards.
struct Object::Cell {
  struct Span {
    std::uint32_t begin = 0, size = 0;
  };
  using Spans = std::array<Span, std::size(kHotFields)>;

  mutable std::mutex mutex;
  mutable std::atomic<bool> has_bytes = false, has_spans = false;
  bool stays_closed = false;
  mutable std::uint32_t saved = 0;  // its part of saved_by_all_cells
  mutable SharedBytes bytes;        // before has_bytes: closed, or empty
  Open open = nullptr;
  std::int64_t number = 0;  // for open()
  mutable std::weak_ptr<const Json> parsed;
  mutable std::weak_ptr<const Document> indexed;
  mutable Spans spans;

  ~Cell() { count_savings(0); }

  // Follows each change of `bytes`.
  void count_savings(std::size_t opened_size) const {
    if (saved != 0) saved_by_all_cells -= std::exchange(saved, 0);
    if (opened_size <= bytes.size()) return;
    saved = static_cast<std::uint32_t>(opened_size - bytes.size());
    saved_by_all_cells += saved;
  }

  const Spans& spans_in(std::string_view text) const {
    if (has_spans.load(std::memory_order_acquire)) return spans;
    std::array<std::string_view, std::size(kHotFields)> values;
    raw_find_all(text, kHotFields, values);
    const std::lock_guard lock(mutex);
    if (has_spans) return spans;
    for (std::size_t i = 0; i < values.size(); ++i) {
      if (values[i].empty()) continue;
      spans[i] = {static_cast<std::uint32_t>(values[i].data() - text.data()),
                  static_cast<std::uint32_t>(values[i].size())};
    }
    has_spans.store(true, std::memory_order_release);
    return spans;
  }
};

namespace {

// Keeps what was parsed or indexed last: one change is looked at by a dozen controllers, one after the other.
class Recent {
 public:
  void keep(std::shared_ptr<const void> parsed, std::size_t size) {
    kept_.emplace_back(std::move(parsed), size);
    size_ += size;
    while (size_ > kMost && kept_.size() > 1) {
      size_ -= kept_.front().second;
      kept_.pop_front();
    }
  }

 private:
  static constexpr std::size_t kMost = 128
                                       << 10;  // bytes of text, for each thread; parsed, about ten times that
  std::deque<std::pair<std::shared_ptr<const void>, std::size_t>> kept_;
  std::size_t size_ = 0;
};

}  // namespace

Object::Object(Json json) : parsed_(std::make_shared<Json>(std::move(json))) {
  auto cell = std::make_shared<Cell>();
  cell->parsed = parsed_;
  cell_ = std::move(cell);
}

Object::Object(SharedBytes bytes) {
  auto cell = std::make_shared<Cell>();
  cell->bytes = std::move(bytes);
  cell->has_bytes.store(true, std::memory_order_relaxed);
  cell_ = std::move(cell);
}

Object::Object(SharedBytes closed, std::int64_t number, Open open, std::size_t size) {
  auto cell = std::make_shared<Cell>();
  cell->bytes = std::move(closed);
  cell->number = number;
  cell->open = open;
  cell->count_savings(size);
  cell_ = std::move(cell);
}

Object Object::compressible(SharedBytes bytes, Open open) {
  auto cell = std::make_shared<Cell>();
  cell->bytes = std::move(bytes);
  cell->open = open;
  cell->stays_closed = true;
  Object out;
  out.cell_ = std::move(cell);
  return out;
}

void Object::compress(SharedBytes compressed) const {
  MK_ASSERT(cell_ && cell_->stays_closed);
  const std::size_t size = text().size();
  const std::lock_guard lock(cell_->mutex);
  cell_->bytes = std::move(compressed);
  cell_->count_savings(size);
}

Object::Object(std::shared_ptr<const Cell> cell) : cell_(std::move(cell)) {
  ++work_of_thread.opened;
}

Object::Object(const Object& other) = default;
Object& Object::operator=(const Object& other) = default;
Object& Object::operator=(Object&& other) noexcept = default;
Object::~Object() = default;

std::string_view Object::text() const {
  if (cell_->has_bytes.load(std::memory_order_acquire)) return cell_->bytes.view();
  if (cell_->open == nullptr) return bytes().view();  // the cell keeps them
  if (opened_.empty()) {
    const std::lock_guard lock(cell_->mutex);
    opened_ = cell_->has_bytes ? cell_->bytes : cell_->open(cell_->bytes, cell_->number);
  }
  return opened_.view();
}

const Json& Object::json() const {
  static const Json none;
  if (parsed_) return *parsed_;
  if (!cell_) return none;
  std::unique_lock lock(cell_->mutex);
  parsed_ = cell_->parsed.lock();
  if (parsed_) return *parsed_;
  lock.unlock();
  static thread_local Recent recent;
  auto json = parse_json(text());
  MK_ASSERT(json.ok());  // the constructor's contract
  ++work_of_thread.parsed;
  parsed_ = std::make_shared<Json>(std::move(json).value());
  recent.keep(parsed_, text().size());
  lock.lock();
  cell_->parsed = parsed_;
  return *parsed_;
}

const Token* Object::index() const {
  if (indexed_) return &indexed_->root();
  if (!cell_) return nullptr;
  std::unique_lock lock(cell_->mutex);
  indexed_ = cell_->indexed.lock();
  if (indexed_) return &indexed_->root();
  lock.unlock();
  static thread_local Recent recent;
  (void)text();
  // Not make_shared: the cell's weak pointer would keep the memory of the Document itself.
  indexed_ = std::make_unique<const Document>(opened_.empty() ? bytes() : opened_);
  ++work_of_thread.indexed;
  recent.keep(indexed_, indexed_->size());
  lock.lock();
  cell_->indexed = indexed_;
  return &indexed_->root();
}

Json Object::take_json() && {
  const Object taken = std::move(*this);
  // An object with bytes may have been cached, and so read by other threads.
  if (taken.cell_.use_count() != 1 || taken.parsed_.use_count() != 1 || taken.cell_->has_bytes)
    return taken.json();
  return std::move(const_cast<Json&>(*taken.parsed_));
}

SharedBytes Object::bytes() const {
  if (!cell_) return {};
  if (cell_->has_bytes.load(std::memory_order_acquire)) return cell_->bytes;
  if (cell_->open != nullptr) (void)text();
  if (cell_->stays_closed) return opened_;
  SharedBytes made = cell_->open != nullptr ? opened_ : SharedBytes(to_json(*parsed_));
  const std::lock_guard lock(cell_->mutex);
  if (!cell_->has_bytes) {
    cell_->bytes = std::move(made);
    cell_->count_savings(0);
    cell_->has_bytes.store(true, std::memory_order_release);
  }
  return cell_->bytes;
}

std::string_view Object::api_version() const {
  return text_at("apiVersion");
}

std::string_view Object::kind() const {
  return text_at("kind");
}

std::string_view Object::name() const {
  return text_at("metadata.name");
}

std::string_view Object::ns() const {
  return text_at("metadata.namespace");
}

std::string_view Object::uid() const {
  return text_at("metadata.uid");
}

std::string_view Object::resource_version() const {
  return text_at("metadata.resourceVersion");
}

std::int64_t Object::generation() const {
  return num(json(), "metadata.generation");
}

bool Object::deleting() const {
  return !text_at("metadata.deletionTimestamp").empty();
}

std::string_view Object::json_at(std::string_view path) const {
  if (!cell_) return {};
  const std::string_view whole = text();
  std::string_view below_first = path;
  const std::string_view first = take_key(below_first);
  std::string_view below_second = below_first;
  const std::string_view second = take_key(below_second);
  for (std::size_t i = 0; i < std::size(kHotFields); ++i) {
    const RawPath& field = kHotFields[i];
    if ((!field.second.empty() && field.second != second) || field.first != first) continue;
    const Cell::Span span = cell_->spans_in(whole)[i];
    return raw_find(whole.substr(span.begin, span.size), field.second.empty() ? below_first : below_second);
  }
  return raw_find(whole, path);
}

std::string_view Object::text_at(std::string_view path) const {
  if (!parsed_) {
    if (const auto value = raw_string(json_at(path))) return *value;
  }
  return str(json(), path);
}

Json Object::part(std::string_view path) const {
  if (!parsed_) {
    const auto found = json_at(path);
    return found.empty() ? Json() : parse_json(found).value();
  }
  const Json* found = find(json(), path);
  return found ? *found : Json();
}

std::string_view Object::controller(std::string_view field) const {
  if (!parsed_) {
    const auto owner = raw_element(json_at("metadata.ownerReferences"), [](std::string_view one) {
      return raw_member(one, "controller") == "true";
    });
    if (const auto value = raw_string(raw_member(owner, field))) return *value;
  }
  const Json* owner = controller_of(json());
  return owner ? str(*owner, field) : std::string_view();
}

std::string_view Object::condition(std::string_view type, std::string_view field) const {
  if (!parsed_) {
    const auto found = raw_element(json_at("status.conditions"), [type](std::string_view one) {
      return raw_string(raw_member(one, "type")) == type;
    });
    if (const auto value = raw_string(raw_member(found, field))) return *value;
  }
  const Json* found = find_condition(json(), type);
  return found ? str(*found, field) : std::string_view();
}

Packed::Packed(const Object& object) : cell_(object.cell_) {
  if (cell_ && cell_->open == nullptr) (void)object.text();
}

std::optional<std::string_view> Object::entry(std::string_view map, std::string_view key) const {
  if (!parsed_) {
    const auto found = raw_member(json_at(map), key);
    if (!found.starts_with('"')) return std::nullopt;
    if (const auto value = raw_string(found)) return value;
  }
  const auto* value = object(json(), map).if_contains(key);
  if (value == nullptr || !value->is_string()) return std::nullopt;
  return std::string_view(value->get_string());
}

ObjectWork object_work() {
  return work_of_thread;
}

std::uint64_t bytes_saved_by_compression() {
  return saved_by_all_cells;
}

const Json* controller_of(const Json& object) {
  for (const auto& owner : list(object, "metadata.ownerReferences")) {
    if (flag(owner, "controller")) return &owner;
  }
  return nullptr;
}

const Json* controller_of(const Object& object) {
  return controller_of(object.json());
}

Json owner_reference(const Object& owner) {
  return JsonObject{{"apiVersion", owner.api_version()},
                    {"kind", owner.kind()},
                    {"name", owner.name()},
                    {"uid", owner.uid()},
                    {"controller", true},
                    {"blockOwnerDeletion", true}};
}

}  // namespace mk::api

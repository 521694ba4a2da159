#include "mk/api/object.h"

#include <atomic>
#include <chrono>
#include <deque>
#include <mutex>

#include "mk/api/view.h"
#include "mk/base/assert.h"

namespace mk::api {

namespace {

thread_local ObjectWork work_of_thread;
std::atomic<std::uint64_t> saved_by_all_cells = 0;

}  // namespace

// What all handles to an object share. At least one form is always there: the bytes, what they are made of,
// or the parsed form that the first handle holds (hence mutable: an Object is immutable in value, not in
// representation). A member is read without the mutex once its flag is set, and never changes afterwards.
struct Object::Cell {
  mutable std::mutex mutex;
  mutable std::atomic<bool> has_bytes = false;
  bool stays_closed = false;
  mutable bool was_parsed = false;
  mutable std::uint32_t saved = 0;  // its part of saved_by_all_cells
  mutable SharedBytes bytes;        // before has_bytes: closed, or empty
  Open open = nullptr;
  std::int64_t number = 0;  // for open()
  mutable std::weak_ptr<const Json> parsed;
  mutable std::weak_ptr<const Document> indexed;

  ~Cell() { count_savings(0); }

  // Follows each change of `bytes`.
  void count_savings(std::size_t opened_size) const {
    if (saved != 0) saved_by_all_cells -= std::exchange(saved, 0);
    if (opened_size <= bytes.size()) return;
    saved = static_cast<std::uint32_t>(opened_size - bytes.size());
    saved_by_all_cells += saved;
  }
};

namespace {

// Keeps the trees or indexes that were built last, because one change is read by a dozen controllers on
// several threads, and again as the previous version of the next change. Entries expire, so the memory
// returns after a burst.
class Recent {
 public:
  explicit Recent(std::size_t size_max) : size_max_(size_max) {}

  void keep(std::shared_ptr<const void> built, std::size_t size) {
    const auto now = std::chrono::steady_clock::now();
    const std::lock_guard lock(mutex_);
    kept_.push_back({std::move(built), size, now + kLifetime});
    size_ += size;
    while (kept_.size() > 1 && (size_ > size_max_ || kept_.front().expires < now)) {
      size_ -= kept_.front().size;
      kept_.pop_front();
    }
  }

 private:
  static constexpr std::chrono::seconds kLifetime{2};
  struct Entry {
    std::shared_ptr<const void> built;
    std::size_t size;
    std::chrono::steady_clock::time_point expires;
  };

  const std::size_t size_max_;
  std::mutex mutex_;
  std::deque<Entry> kept_;
  std::size_t size_ = 0;
};

constexpr std::size_t kRecentTreeText = 128 << 10;  // for each thread; a tree takes about four times its text
constexpr std::size_t kRecentDocuments = 8 << 20;   // for the process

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

Object::Object(SharedBytes bytes, Json json) : Object(std::move(bytes)) {
  parsed_ = std::make_shared<Json>(std::move(json));
  cell_->parsed = parsed_;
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
  // Most versions are parsed once, by the write that replaces them. Freeing their tree later would cost
  // more, because it has left the processor's cache by then.
  const bool read_repeatedly = std::exchange(cell_->was_parsed, true);
  lock.unlock();
  static thread_local Recent recent(kRecentTreeText);
  auto json = parse_json(text(), charged_data());
  MK_ASSERT(json.ok());  // the constructor's contract
  ++work_of_thread.parsed;
  parsed_ = std::make_shared<Json>(std::move(json).value());
  if (read_repeatedly) recent.keep(parsed_, text().size());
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
  static auto& recent = *new Recent(kRecentDocuments);  // never destroyed: threads may outlive main()
  // Not make_shared: the cell's weak pointer would keep the memory of the Document itself.
  indexed_ = std::make_unique<const Document>(own_bytes());
  ++work_of_thread.indexed;
  // A handle with a tree belongs to a write in progress, whose object no cache will show.
  if (!parsed_) recent.keep(indexed_, indexed_->size());
  lock.lock();
  cell_->indexed = indexed_;
  return &indexed_->root();
}

Json Object::take_json() && {
  const Object taken = std::move(*this);
  if (taken.cell_ && !taken.parsed_) {  // parsing gives an unshared tree, which needs no copy
    auto json = parse_json(taken.text(), charged_data());
    MK_ASSERT(json.ok());
    ++work_of_thread.parsed;
    return std::move(json).value();
  }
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

SharedBytes Object::own_bytes() const {
  if (!cell_) return {};
  (void)text();
  return opened_.empty() ? bytes() : opened_;
}

std::string_view Object::api_version() const {
  return text_at("apiVersion");
}

std::string_view Object::kind() const {
  return text_at("kind");
}

std::string_view Object::name() const {
  return metadata_text("name");
}

std::string_view Object::ns() const {
  return metadata_text("namespace");
}

std::string_view Object::uid() const {
  return metadata_text("uid");
}

std::string_view Object::resource_version() const {
  return metadata_text("resourceVersion");
}

std::int64_t Object::generation() const {
  constexpr std::string_view kPath = "metadata.generation";
  return reads_tree() ? num(json(), kPath) : value_at(*this, kPath).integer().value_or(0);
}

bool Object::deleting() const {
  return !metadata_text("deletionTimestamp").empty();
}

std::string_view Object::metadata_text(std::string_view key) const {
  if (!reads_tree()) return Map<Map<std::string_view>>(Value(index()))["metadata"][key];
  const Json* metadata = member(json(), "metadata");
  return metadata == nullptr ? std::string_view() : str(*metadata, key);
}

std::string_view Object::text_at(std::string_view path) const {
  return reads_tree() ? str(json(), path) : value_at(*this, path).string();
}

Json Object::part(std::string_view path) const {
  if (!reads_tree()) return value_at(*this, path).parse();
  const Json* found = find(json(), path);
  return found ? *found : Json();
}

Packed::Packed(const Object& object) : cell_(object.cell_) {
  if (cell_ && cell_->open == nullptr) (void)object.text();
}

std::optional<std::string_view> Object::entry(std::string_view map, std::string_view key) const {
  if (!reads_tree()) {
    const Value value = Map<Map<Map<Value>>>(Value(index()))["metadata"][map][key];
    return value.is(Token::Kind::kString) ? std::optional(value.string()) : std::nullopt;
  }
  const Json* metadata = member(json(), "metadata");
  const auto* value = metadata == nullptr ? nullptr : object(*metadata, map).if_contains(key);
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

}  // namespace mk::api

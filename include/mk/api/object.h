#pragma once

#include <iterator>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <optional>
#include "mk/api/json.h"
#include "mk/api/types.h"
#include "mk/base/bytes.h"

namespace mk::api {

class Document;
struct Token;

// An API object: an immutable handle to its JSON text. Copies share, also between threads; one handle is used
// by one thread at a time.
//
// Views read the text through an index, and patches and CEL need a tree. Both are made on demand, and are
// shared while they are in use. A reference into either is valid as long as the handle that gave it, or a
// later copy of that handle. Long-lived containers hold objects Packed, without either.
//
// An object may also be closed: it holds what its text is made from, such as compressed bytes. A handle that
// only reads it opens its own copy. bytes() opens it for all.
class Object {
 public:
  Object() = default;          // no object
  explicit Object(Json json);  // parsed form first
  // Serialized form first: one JSON object that parses, without repeated keys.
  explicit Object(SharedBytes bytes);
  Object(SharedBytes bytes, Json json);  // both forms of one value
  // Closed; `open(closed, number)` makes such bytes, about `size` of them, and cannot fail.
  using Open = SharedBytes (*)(const SharedBytes& closed, std::int64_t number);
  Object(SharedBytes closed, std::int64_t number, Open open, std::size_t size);
  // Closed permanently: bytes() opens it only for the calling handle. `open` accepts both `bytes` and the
  // argument of a later compress().
  static Object compressible(SharedBytes bytes, Open open);
  // Replaces the shared bytes of such an object. Handles that have read the object keep their text.
  void compress(SharedBytes compressed) const;

  // Not inline: thousands of places copy and destroy handles, and each would carry three reference counts.
  Object(const Object& other);
  Object(Object&& other) noexcept = default;
  Object& operator=(const Object& other);
  Object& operator=(Object&& other) noexcept;
  ~Object();

  explicit operator bool() const { return cell_ != nullptr; }

  // The root of the index that views read (view.h); nullptr without an object. Like the parsed form, it is
  // shared between the handles that use it at the same time.
  const Token* index() const MK_INSIDE;
  MK_BY_PATH const Json& json() const MK_INSIDE;
  SharedBytes bytes() const;
  // The same bytes, but a closed object stays closed for other handles.
  SharedBytes own_bytes() const;
  // The same for all handles to this version of the object. What is derived from it can be kept under this.
  std::shared_ptr<const void> identity() const { return cell_; }
  // json() as a value, which the only handle gives up without a copy.
  MK_BY_PATH Json take_json() &&;

  // Type and metadata. These build no tree.
  std::string_view api_version() const MK_INSIDE;
  std::string_view kind() const MK_INSIDE;
  std::string_view name() const MK_INSIDE;
  std::string_view ns() const MK_INSIDE;
  std::string_view uid() const MK_INSIDE;
  std::string_view resource_version() const MK_INSIDE;
  // The string at a dotted path; "" where there is none.
  MK_BY_PATH std::string_view text_at(std::string_view path) const MK_INSIDE;
  // A copy of the value at a dotted path; null where there is none.
  MK_BY_PATH Json part(std::string_view path) const;
  std::int64_t generation() const;
  bool deleting() const;
  std::optional<std::string_view> find_label(std::string_view key) const MK_INSIDE {
    return entry("labels", key);
  }
  std::optional<std::string_view> find_annotation(std::string_view key) const MK_INSIDE {
    return entry("annotations", key);
  }
  std::string_view label(std::string_view key) const MK_INSIDE { return find_label(key).value_or(""); }
  std::string_view annotation(std::string_view key) const MK_INSIDE {
    return find_annotation(key).value_or("");
  }
  Key key() const { return Key(std::string(ns()), std::string(name())); }

  // A changed copy: `edit` gets the JSON of a deep copy.
  template <class F>
  MK_BY_PATH Object with(F&& edit) const {
    Json copy = json();
    edit(copy);
    return Object(std::move(copy));
  }

 private:
  friend class Packed;
  struct Cell;
  explicit Object(std::shared_ptr<const Cell> cell);
  std::optional<std::string_view> entry(std::string_view map, std::string_view key) const MK_INSIDE;
  std::string_view metadata_text(std::string_view key) const MK_INSIDE;
  std::string_view text() const;
  bool reads_tree() const { return parsed_ && !indexed_; }

  std::shared_ptr<const Cell> cell_;
  mutable std::shared_ptr<const Json> parsed_;
  mutable std::shared_ptr<const Document> indexed_;
  mutable SharedBytes opened_;  // of a closed object that this handle has looked into
};

// An object as caches keep it: bytes. Whoever opens it while others still use its parsed form shares theirs.
class Packed {
 public:
  Packed() = default;
  Packed(const Object& object);

  explicit operator bool() const { return cell_ != nullptr; }
  Object open() const { return Object(cell_); }

 private:
  std::shared_ptr<const Object::Cell> cell_;
};

// Many kept objects in order. Each look at one gives a handle of its own, so that walking over all of them
// leaves no parsed forms behind: no reference into one outlives its turn of the loop.
class Objects {
 public:
  class Iterator {
   public:
    using iterator_category = std::input_iterator_tag;
    using value_type = Object;
    using difference_type = std::ptrdiff_t;
    using pointer = void;
    using reference = Object;
    explicit Iterator(const Packed* at) : at_(at) {}
    Object operator*() const { return at_->open(); }
    Iterator& operator++() {
      ++at_;
      return *this;
    }
    bool operator==(const Iterator& other) const = default;

   private:
    const Packed* at_;
  };

  Objects() = default;
  Objects(const std::vector<Object>& objects) : kept_(objects.begin(), objects.end()) {}

  std::size_t size() const { return kept_.size(); }
  bool empty() const { return kept_.empty(); }
  void reserve(std::size_t size) { kept_.reserve(size); }
  void clear() { kept_ = std::vector<Packed>(); }
  void push_back(Packed object) { kept_.push_back(std::move(object)); }
  Object operator[](std::size_t index) const { return kept_[index].open(); }
  Iterator begin() const { return Iterator(kept_.data()); }
  Iterator end() const { return Iterator(kept_.data() + kept_.size()); }
  operator std::vector<Object>() const { return std::vector<Object>(begin(), end()); }

 private:
  std::vector<Packed> kept_;
};

// What the calling thread has done with objects so far. Tests bound the growth of work with it.
struct ObjectWork {
  std::uint64_t opened = 0, parsed = 0, indexed = 0;
};
ObjectWork object_work();

// How many more bytes the closed objects of this process would need if all of them were opened.
std::uint64_t bytes_saved_by_compression();

// The controlling owner (ownerReferences with controller: true), or nullptr.
const Json* controller_of(const Json& object MK_INSIDE);

}  // namespace mk::api

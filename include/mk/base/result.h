#pragma once

#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "mk/base/assert.h"
#include "mk/base/reason.h"

namespace mk {

// One field of an invalid object: metav1.StatusCause.
struct Cause {
  Cause(std::string field_path, std::string cause_type, std::string text)
      : field(std::move(field_path)), type(std::move(cause_type)), message(std::move(text)) {}

  std::string field;    // "spec.containers[0].name"
  std::string type;     // "FieldValueRequired", "FieldValueInvalid", ...
  std::string message;  // without the path
};

// The failures that start-up and the store decide by. A Reason is only how the API reports them, and several
// causes share one.
enum class Failure : unsigned char {
  kNone,
  kBadSetting,  // no new start can succeed until the operator changes a setting
  kDiskFull,
  kNoQuorum,
  kCorruption,  // the store cannot be repaired without a loss that the operator must accept
};

// An error somebody can act on. Crosses rooms; becomes a metav1.Status at the API.
class [[nodiscard]] Error {
 public:
  // Defined in one place: inline, these are more code than most functions that use them.
  Error(Reason reason, std::string message);
  Error(Failure failure, std::string message);
  Error(const Error& other);
  Error(Error&& other) noexcept;
  Error& operator=(const Error& other);
  Error& operator=(Error&& other) noexcept;
  ~Error();

  Reason reason() const { return reason_; }
  const std::string& message() const { return message_; }
  bool is(Reason reason) const { return reason_ == reason; }
  bool is(Failure failure) const { return failure_ == failure; }

  // What the error is about: metav1.StatusDetails.
  std::string group, kind, name;
  std::vector<Cause> causes;
  int retry_after_seconds = 0;

  // Adds where it happened, outermost first: wrap("dial 10.0.0.4:6443") gives "dial 10.0.0.4:6443: refused".
  Error wrap(std::string_view context) && {
    message_.insert(0, ": ").insert(0, context);
    return std::move(*this);
  }

 private:
  Reason reason_;
  Failure failure_ = Failure::kNone;
  std::string message_;
};

// A value or an Error; std::expected's face (clang 14 with libstdc++ 12 has none). No std::variant: that
// takes more code at every use.
template <class T>
class [[nodiscard]] Result {
 public:
  Result(T value) : value_(std::move(value)), ok_(true) {}
  Result(Error error) : error_(std::move(error)), ok_(false) {}
  Result(const Result& other) requires std::is_copy_constructible_v<T> : ok_(other.ok_) {
    if (ok_) {
      std::construct_at(std::addressof(value_), other.value_);
    } else {
      std::construct_at(std::addressof(error_), other.error_);
    }
  }
  Result(Result&& other) noexcept : ok_(other.ok_) {
    if (ok_) {
      std::construct_at(std::addressof(value_), std::move(other.value_));
    } else {
      std::construct_at(std::addressof(error_), std::move(other.error_));
    }
  }
  Result& operator=(Result other) noexcept {
    std::destroy_at(this);
    return *std::construct_at(this, std::move(other));
  }
  ~Result() {
    if (ok_) {
      std::destroy_at(std::addressof(value_));
    } else {
      std::destroy_at(std::addressof(error_));
    }
  }

  bool ok() const { return ok_; }
  explicit operator bool() const { return ok_; }

  T& value() & { return MK_ASSERT(ok_), value_; }
  const T& value() const& { return MK_ASSERT(ok_), value_; }
  T&& value() && { return MK_ASSERT(ok_), std::move(value_); }
  T& operator*() & { return value(); }
  const T& operator*() const& { return value(); }
  T&& operator*() && { return std::move(*this).value(); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }
  T value_or(T other) const& { return ok_ ? value_ : std::move(other); }

  const Error& error() const& { return MK_ASSERT(!ok_), error_; }
  Error&& error() && { return MK_ASSERT(!ok_), std::move(error_); }

 private:
  union {
    T value_;
    Error error_;
  };
  bool ok_;
};

template <>
class [[nodiscard]] Result<void> {
 public:
  Result() = default;
  Result(Error error) : error_(std::move(error)) {}

  bool ok() const { return !error_; }
  explicit operator bool() const { return ok(); }
  const Error& error() const& { return MK_ASSERT(!ok()), *error_; }
  Error&& error() && { return MK_ASSERT(!ok()), std::move(*error_); }

 private:
  std::optional<Error> error_;
};

inline Result<void> ok() {
  return {};
}

// For the result of a function that validates settings, but whose module does not know of start-up.
template <class T>
Result<T> as_setting(Result<T> result) {
  if (result.ok() || !result.error().is(Reason::kInvalid)) return result;
  return Error(Failure::kBadSetting, result.error().message());
}

}  // namespace mk

#define MK_CONCAT_INNER(a, b) a##b
#define MK_CONCAT(a, b) MK_CONCAT_INNER(a, b)

// MK_TRY(expr): return the error of a Result, if it is one.
// MK_ASSIGN(auto x, expr): the same, else bind the value. The MK_CO_ pair is for coroutines.
#define MK_TRY(...)                                                                  \
  do {                                                                               \
    if (auto mk_try = (__VA_ARGS__); !mk_try.ok()) return std::move(mk_try).error(); \
  } while (false)
#define MK_CO_TRY(...)                                                                  \
  do {                                                                                  \
    if (auto mk_try = (__VA_ARGS__); !mk_try.ok()) co_return std::move(mk_try).error(); \
  } while (false)
#define MK_ASSIGN_INNER(name, declaration, ret, ...) \
  auto name = (__VA_ARGS__);                         \
  if (!name.ok()) ret std::move(name).error();       \
  declaration = std::move(name).value()
#define MK_ASSIGN(declaration, ...) \
  MK_ASSIGN_INNER(MK_CONCAT(mk_result_, __LINE__), declaration, return, __VA_ARGS__)
#define MK_CO_ASSIGN(declaration, ...) \
  MK_ASSIGN_INNER(MK_CONCAT(mk_result_, __LINE__), declaration, co_return, __VA_ARGS__)

#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

namespace re2 {
class RE2;
}

namespace mk::gateway {

// Compiles a regular expression of RE2; nullptr if it is invalid.
std::shared_ptr<const re2::RE2> make_pattern(const std::string& text);

// While a cache exists, make_pattern() on its thread compiles each text once. A cache must not exist across
// a suspension of a task.
class PatternCache {
 public:
  // `charge` gets the memory of each new expression, and returns whether another one may be compiled. It is
  // called with 0 before each compilation.
  explicit PatternCache(std::function<bool(std::size_t bytes)> charge = nullptr);
  ~PatternCache();
  PatternCache(const PatternCache&) = delete;
  PatternCache& operator=(const PatternCache&) = delete;

  std::shared_ptr<const re2::RE2> get(const std::string& text);

 private:
  std::function<bool(std::size_t)> charge_;
  std::map<std::string, std::shared_ptr<const re2::RE2>> patterns_;
  PatternCache* outer_;
};

}  // namespace mk::gateway

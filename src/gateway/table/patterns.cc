#include "table/patterns.h"

#include <re2/re2.h>

#include <utility>

namespace mk::gateway {
namespace {

constexpr std::size_t kPatternMemory = 1 << 20;

PatternCache*& current_pattern_cache() {
  static thread_local PatternCache* cache = nullptr;
  return cache;
}

std::shared_ptr<const re2::RE2> compile_re2(const std::string& text) {
  re2::RE2::Options options;
  options.set_log_errors(false);
  options.set_max_mem(kPatternMemory);
  return std::make_shared<const re2::RE2>(text, options);
}

// An estimate that includes the parsed form and the reverse program.
std::size_t pattern_bytes(const re2::RE2& pattern) {
  constexpr std::size_t kFixed = 1024, kPerInstruction = 24, kPerCharacter = 8;
  if (pattern.error_code() == re2::RE2::ErrorPatternTooLarge) return kPatternMemory;
  return kFixed + kPerCharacter * pattern.pattern().size() +
         (pattern.ok() ? kPerInstruction * static_cast<std::size_t>(pattern.ProgramSize()) : 0);
}

}  // namespace

std::shared_ptr<const re2::RE2> make_pattern(const std::string& text) {
  if (PatternCache* cache = current_pattern_cache()) return cache->get(text);
  auto out = compile_re2(text);
  return out->ok() ? out : nullptr;
}

PatternCache::PatternCache(std::function<bool(std::size_t)> charge)
    : charge_(std::move(charge)), outer_(std::exchange(current_pattern_cache(), this)) {}

PatternCache::~PatternCache() {
  current_pattern_cache() = outer_;
}

std::shared_ptr<const re2::RE2> PatternCache::get(const std::string& text) {
  if (const auto known = patterns_.find(text); known != patterns_.end()) return known->second;
  if (charge_ && !charge_(0)) return nullptr;
  auto made = compile_re2(text);
  if (charge_) charge_(pattern_bytes(*made));
  return patterns_[text] = made->ok() ? made : nullptr;
}

}  // namespace mk::gateway

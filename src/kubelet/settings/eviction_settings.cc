#include "settings/eviction_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "mk/api/duration.h"
#include "mk/api/quantity.h"
#include "mk/base/strings.h"

namespace mk::kubelet {
namespace {

struct SignalName {
  Signal signal;
  std::string_view name, resource;
};
constexpr SignalName kSignals[] = {{Signal::kMemory, "memory.available", "memory"},
                                   {Signal::kNodeFs, "nodefs.available", "ephemeral-storage"},
                                   {Signal::kNodeInodes, "nodefs.inodesFree", "inodes"},
                                   {Signal::kImageFs, "imagefs.available", "ephemeral-storage"},
                                   {Signal::kImageInodes, "imagefs.inodesFree", "inodes"},
                                   {Signal::kPids, "pid.available", "pids"}};

const SignalName& entry(Signal signal) {
  return *std::find_if(std::begin(kSignals), std::end(kSignals),
                       [signal](const SignalName& each) { return each.signal == signal; });
}

Result<Signal> parse_signal(std::string_view name) {
  for (const auto& each : kSignals)
    if (each.name == name) return each.signal;
  return Error(Reason::kInvalid, fmt::format("unsupported signal \"{}\"", name));
}

Result<Amount> parse_amount(std::string_view text) {
  Amount out;
  if (!text.empty() && text.back() == '%') {
    const std::string number(text.substr(0, text.size() - 1));
    char* end = nullptr;
    out.percent = std::strtod(number.c_str(), &end);
    if (number.empty() || *end != '\0' || !(out.percent >= 0 && out.percent <= 100))
      return Error(Reason::kInvalid, fmt::format("\"{}\" is not a percentage between 0% and 100%", text));
    return out;
  }
  MK_ASSIGN(const auto quantity, api::Quantity::parse(text));
  out.value = quantity.value();
  if (out.value < 0) return Error(Reason::kInvalid, fmt::format("\"{}\" is negative", text));
  return out;
}

using Pairs = std::vector<std::pair<Signal, std::string>>;

// "memory.available<100Mi,pid.available<5%" with its operator.
Result<Pairs> parse_pairs(std::string_view list, char separator) {
  Pairs out;
  for (const auto part : split(list, ',')) {
    if (trim(part).empty()) continue;
    const auto mark = part.find(separator);
    if (mark == std::string_view::npos)
      return Error(Reason::kInvalid, fmt::format("\"{}\" has no '{}'", part, separator));
    MK_ASSIGN(const Signal signal, parse_signal(trim(part.substr(0, mark))));
    out.emplace_back(signal, std::string(trim(part.substr(mark + 1))));
  }
  return out;
}

Result<std::vector<Threshold>> parse_thresholds(std::string_view list, bool soft) {
  MK_ASSIGN(const Pairs pairs, parse_pairs(list, '<'));
  std::vector<Threshold> out;
  for (const auto& [signal, text] : pairs) {
    MK_ASSIGN(const Amount least, parse_amount(text));
    if (least.percent == 0 || (least.percent < 0 && least.value == 0)) continue;  // switched off
    Threshold threshold;
    threshold.signal = signal;
    threshold.least = least;
    threshold.soft = soft;
    out.push_back(threshold);
  }
  return out;
}

std::string amount_value(const Amount& amount) {
  return amount.percent >= 0 ? fmt::format("{}%", amount.percent) : std::to_string(amount.value);
}

// By signal, the texts that are not empty.
api::JsonObject by_signal(const KubeletSettings& settings, std::string (*text_of)(const Threshold&)) {
  api::JsonObject out;
  for (const Threshold& each : settings.thresholds)
    if (const std::string text = text_of(each); !text.empty()) out[to_string(each.signal)] = api::text(text);
  return out;
}

api::Json unless_empty(api::JsonObject map) {
  return map.empty() ? api::Json() : api::Json(std::move(map));
}

}  // namespace

std::string_view to_string(Signal signal) {
  return entry(signal).name;
}
std::string_view resource_of(Signal signal) {
  return entry(signal).resource;
}

bool is_signal(std::string_view name) {
  return parse_signal(name).ok();
}

std::string default_hard_thresholds(std::int64_t memory) {
  constexpr std::int64_t kUsualMebibytes = 100;
  const std::int64_t mebibytes =
      memory > 0 ? std::min(kUsualMebibytes, (memory >> 20) / 10) : kUsualMebibytes;
  return fmt::format("memory.available<{}Mi,nodefs.available<5%,imagefs.available<5%", mebibytes);
}

Result<void> read_hard_thresholds(const GivenFlag& given, KubeletSettings& out) {
  MK_ASSIGN(out.thresholds, parse_thresholds(given.value, false));
  return ok();
}

Result<void> read_soft_thresholds(const GivenFlag& given, KubeletSettings& out) {
  MK_ASSIGN(const auto soft, parse_thresholds(given.value, true));
  out.thresholds.insert(out.thresholds.end(), soft.begin(), soft.end());
  return ok();
}

Result<void> read_soft_graces(const GivenFlag& given, KubeletSettings& out) {
  for (Threshold& threshold : out.thresholds) {
    if (!threshold.soft) continue;
    MK_ASSIGN(const Pairs pairs, parse_pairs(given.value, '='));
    const auto found = std::ranges::find(pairs, threshold.signal, &Pairs::value_type::first);
    if (found == pairs.end())
      return Error(Reason::kInvalid,
                   fmt::format("grace period must be specified for the soft eviction threshold {}",
                               to_string(threshold.signal)));
    MK_ASSIGN(threshold.grace, parse_go_duration(found->second));
  }
  return ok();
}

Result<void> read_reclaims(const GivenFlag& given, KubeletSettings& out) {
  MK_ASSIGN(const Pairs pairs, parse_pairs(given.value, '='));
  for (const auto& [signal, text] : pairs) {
    MK_ASSIGN(const Amount amount, parse_amount(text));
    for (auto& threshold : out.thresholds)
      if (threshold.signal == signal) threshold.reclaim = amount;
  }
  return ok();
}

api::Json report_hard_thresholds(const KubeletSettings& settings) {
  return by_signal(settings, [](const Threshold& each) { return each.soft ? "" : amount_value(each.least); });
}

api::Json report_soft_thresholds(const KubeletSettings& settings) {
  return unless_empty(
      by_signal(settings, [](const Threshold& each) { return each.soft ? amount_value(each.least) : ""; }));
}

api::Json report_soft_graces(const KubeletSettings& settings) {
  return unless_empty(by_signal(settings, [](const Threshold& each) {
    return each.soft ? api::duration_text(each.grace.count()) : "";
  }));
}

api::Json report_reclaims(const KubeletSettings& settings) {
  return unless_empty(by_signal(settings, [](const Threshold& each) {
    return each.reclaim.value > 0 || each.reclaim.percent > 0 ? amount_value(each.reclaim) : "";
  }));
}

}  // namespace mk::kubelet

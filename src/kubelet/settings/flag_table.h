#pragma once

#include <span>
#include <string>
#include <string_view>

#include "mk/api/json.h"
#include "settings/settings.h"

namespace mk::kubelet {

// How a field of KubeletConfiguration becomes the value of a flag.
enum class FieldForm {
  kText,
  kZeroIsUnset,  // generated files have 0 or "0s" wherever the default holds
  kSwitch,
  kList,
  kThresholds,  // signal<amount,...
  kSignals,     // signal=value,...
  kResources,   // resource=amount,...
  kOptions,     // name=value,...
  kPriorities,  // priority=seconds,...
};

struct GivenFlag {
  std::string name, value;

  // Notes that a part of the value has no effect.
  void ignore(std::string_view part, std::string_view why, KubeletSettings& out) const;
};

// One flag of Kubernetes' kubelet that mk applies, or knows more about than that it lacks it.
struct KubeletFlag {
  using Reader = Result<void> (*)(const GivenFlag& given, KubeletSettings& out);
  using Reporter = api::Json (*)(const KubeletSettings& settings);
  using Protection = std::string_view (*)(std::string_view value);

  std::string_view name;
  std::string_view field = {};  // in KubeletConfiguration; "": none
  FieldForm form = FieldForm::kText;
  Reader read = nullptr;      // nullptr: the flag has no effect
  Reporter report = nullptr;  // the field for /configz; null leaves it out
  std::string_view why_idle = {};
  std::string_view only_value = {};  // the one value that describes mk; "": any
  Protection unenforced = nullptr;   // returns advice if the value asks for protection that mk lacks
};

// In the order in which the flags are read: some refine what earlier ones have set.
std::span<const KubeletFlag> kubelet_flags();
const KubeletFlag* find_kubelet_flag(std::string_view name);

// Why this flag of Kubernetes has no effect; "" if it is applied or unknown.
std::string idle_argument(std::string_view name, std::string_view value);
// For a flag that asks for protection which mk cannot provide: what to do instead. "": not one of them.
std::string_view unenforced_protection(std::string_view name, std::string_view value);

}  // namespace mk::kubelet

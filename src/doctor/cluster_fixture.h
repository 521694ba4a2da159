#pragma once

#include "mk/base/strings.h"
#include "mk/doctor/examine.h"

namespace mk::doctor {

// Lists by their names, as YAML, in which OLD is a creation an hour ago.
inline Cluster cluster_of(const std::string& lists) {
  Cluster out;
  out.now = *rt::parse_time("2026-01-01T01:00:00Z");
  const api::Json parsed =
      api::parse_yaml(replace_all(lists, "OLD", "creationTimestamp: '2026-01-01T00:00:00Z'")).value();
  for (const auto& [name, objects] : parsed.as_object()) {
    if (name == "widgets")
      out.add({"widgets", "widget", "shop.example/v1", "Widget", "widgets", Collection::Reading::kDiscovered},
              objects.as_array());
    else
      out.add(name, objects.as_array());
  }
  return out;
}

inline RenderedFinding shown(const Finding& finding) {
  return render(finding, {}, ContainerOutput::kShown);
}

inline std::string cure_of(const Finding& finding) {
  return shown(finding).advice.line();
}

}  // namespace mk::doctor

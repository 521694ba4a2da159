#include "mk/instance/host_names.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/base/finding_reasons.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/instance/network_settings.h"

namespace mk::instance {

bool is_host_name(std::string_view text) {
  if (text.starts_with("*.")) text.remove_prefix(2);
  if (text.ends_with('.')) text.remove_suffix(1);
  const auto is_label = [](std::string_view label) {
    return !label.empty() && label.size() <= 63 &&
           to_lower(label).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") == std::string::npos;
  };
  return !text.empty() && text.size() <= 253 && std::ranges::all_of(split(text, '.'), is_label);
}

void report_malformed_names(const Options& options, const ProblemReporter& problems) {
  struct Rule {
    const char* setting;
    const std::vector<std::string>& values;
    bool takes_names;
  };
  for (const Rule& rule :
       {Rule{"tls-san", options.tls_san, true}, Rule{"node-external-ip", options.node_external_ip, false},
        Rule{"node-internal-dns", options.node_internal_dns, true},
        Rule{"node-external-dns", options.node_external_dns, true}})
    for (const std::string& value : rule.values) {
      if (value.empty() || is_address(value) || (rule.takes_names && is_host_name(value))) continue;
      const std::string what = fmt::format(
          "--{} \"{}\" is not {}; write it without a scheme, a port or quotation marks, and restart mk",
          rule.setting, value, rule.takes_names ? "a host name in ASCII or an IP address" : "an IP address");
      Log("node").warn("a setting has a malformed value", "why", what);
      problems.report(what, {"", "MalformedSetting", what});
    }
}

}  // namespace mk::instance

#include <fmt/format.h>

#include "describe/describe.h"
#include "mk/base/strings.h"

namespace mk::kubectl {

using api::Json;

void describe_role(Page& page, const Json& role) {
  page.head(role, false);
  page.line(0, "PolicyRule:");
  page.line(1, "Resources\tNon-Resource URLs\tResource Names\tVerbs");
  page.line(1, "---------\t-----------------\t--------------\t-----");
  for (const auto& rule : api::list(role, "rules")) {
    const auto row = [&](const std::string& resource, const std::string& url) {
      page.line(1, fmt::format("{}\t[{}]\t[{}]\t[{}]", resource, url,
                               join(api::strings(rule, "resourceNames"), " "),
                               join(api::strings(rule, "verbs"), " ")));
    };
    for (const auto& group : api::strings(rule, "apiGroups"))
      for (std::string resource : api::strings(rule, "resources"))
        row(group.empty() ? resource
                          : resource.insert(std::min(resource.find('/'), resource.size()), "." + group),
            "");
    for (const auto& url : api::strings(rule, "nonResourceURLs")) row("", url);
  }
}

void describe_role_binding(Page& page, const Json& binding) {
  page.head(binding, false);
  page.line(0, "Role:");
  page.present(1, binding, {{"Kind", "roleRef.kind"}, {"Name", "roleRef.name"}});
  page.line(0, "Subjects:");
  page.line(1, "Kind\tName\tNamespace");
  page.line(1, "----\t----\t---------");
  for (const auto& subject : api::list(binding, "subjects"))
    page.line(1, fmt::format("{}\t{}\t{}", api::str(subject, "kind"), api::str(subject, "name"),
                             api::str(subject, "namespace")));
}

}  // namespace mk::kubectl

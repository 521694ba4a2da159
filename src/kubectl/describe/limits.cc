#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "describe/describe.h"
#include "mk/base/strings.h"
#include "print/jsonpath.h"

// The pages of Namespaces, ResourceQuotas and LimitRanges.
namespace mk::kubectl {

using api::Json;

namespace {

std::string amount_of(const Json& object, std::string_view map, std::string_view name, const char* absent) {
  const Json* value = api::object(object, map).if_contains(name);
  return value != nullptr ? plain_text(*value) : absent;
}

void add_names(const Json& object, std::string_view map, std::set<std::string>& names) {
  for (const auto& entry : api::object(object, map)) names.emplace(entry.key());
}

void quota_table(Page& page, int depth, const Json& quota) {
  auto scopes = api::strings(quota, "spec.scopes");
  std::ranges::sort(scopes);
  if (!scopes.empty()) page.field(depth, "Scopes", join(scopes, ", "));
  page.line(depth, "Resource\tUsed\tHard");
  page.line(depth, depth == 0 ? "--------\t----\t----" : "--------\t---\t---");
  std::set<std::string> names;
  add_names(quota, "status.hard", names);
  for (const auto& name : names)
    page.line(depth, fmt::format("{}\t{}\t{}", name, amount_of(quota, "status.used", name, "0"),
                                 amount_of(quota, "status.hard", name, "0")));
}

void limit_table(Page& page, const std::string& indent, const api::JsonArray& ranges) {
  constexpr const char* kColumns[] = {"min", "max", "defaultRequest", "default", "maxLimitRequestRatio"};
  page.line(0, indent + "Type\tResource\tMin\tMax\tDefault Request\tDefault Limit\tMax Limit/Request Ratio");
  page.line(0, indent + "----\t--------\t---\t---\t---------------\t-------------\t-----------------------");
  for (const Json& range : ranges) {
    for (const Json& limit : api::list(range, "spec.limits")) {
      std::set<std::string> names;
      for (const char* column : kColumns) add_names(limit, column, names);
      for (const auto& name : names) {
        std::string row = fmt::format("{}{}\t{}", indent, api::str(limit, "type"), name);
        for (const char* column : kColumns) row += "\t" + amount_of(limit, column, name, "-");
        page.line(0, row);
      }
    }
  }
}

}  // namespace

void describe_limits(Page& page, const Json& object) {
  page.field(0, "Name", api::str(object, "metadata.name"));
  page.field(0, "Namespace", api::str(object, "metadata.namespace"));
  if (api::str(object, "kind") == "LimitRange") return limit_table(page, "", api::JsonArray(1, object));
  quota_table(page, 0, object);
}

void describe_namespace(Page& page, const Json& object, const Json& related) {
  page.head(object, false);
  page.field(0, "Status", api::str(object, "status.phase"));
  page.conditions_with_messages(object);
  if (const Json* quotas = api::member(related, "resourcequotas")) {
    page.line(0, api::list(*quotas, "items").empty() ? "\nNo resource quota." : "\nResource Quotas");
    for (const Json& quota : api::list(*quotas, "items")) {
      page.field(1, "Name", api::str(quota, "metadata.name"));
      quota_table(page, 1, quota);
    }
  }
  if (const Json* ranges = api::member(related, "limitranges")) {
    if (api::list(*ranges, "items").empty()) return page.line(0, "\nNo LimitRange resource.");
    page.line(0, "\nResource Limits");
    limit_table(page, " ", api::list(*ranges, "items"));
  }
}

}  // namespace mk::kubectl

#include "ingress/canaries.h"

#include <re2/re2.h>

#include <algorithm>

#include "mk/api/any_object.h"
#include "mk/base/strings.h"

namespace mk::gateway {
namespace {

constexpr std::int64_t kCanaryTotalMax = 1'000'000;

// A header goes before a cookie, and both go before the weight.
Result<std::vector<Route>> split_route(Route& main, const Canary& canary, Budget& budget) {
  if (!budget.read(api::metadata_of(canary.ingress).annotations().json().size()))
    return invalid("it is too large");
  const Annotations annotations(canary.ingress);
  const auto option = [&](const char* name) {
    return annotations.peek(kNginxPrefix + std::string(name)).value_or("");
  };
  const Backend usual = main.backends.front();
  Backend other = canary.route.backends.front();
  other.affinity = usual.affinity;
  std::vector<Route> out;
  const auto add = [&](Value value, const Backend& to) {
    Route& route = out.emplace_back(main);
    route.values = {std::move(value)};
    route.backends = {to};
  };
  const std::string header = option("canary-by-header"), value = option("canary-by-header-value");
  if (const std::string written = option("canary-by-header-pattern");
      !header.empty() && value.empty() && !written.empty()) {
    MK_TRY(compile_pattern(written));
    const std::string text = ".*(?:" + written + ").*";
    MK_ASSIGN(auto pattern, compile_pattern(text));
    add({false, header, text, std::move(pattern)}, other);
  } else if (!header.empty()) {
    add({false, header, value.empty() ? "always" : value, nullptr}, other);
    if (value.empty()) add({false, header, "never", nullptr}, usual);
  }
  for (const std::string word : {"always", "never"}) {
    const std::string text =
        "(.*;\\s*)?" + re2::RE2::QuoteMeta(option("canary-by-cookie")) + "=" + word + "(;.*)?";
    MK_ASSIGN(auto pattern, compile_pattern(text));
    if (!option("canary-by-cookie").empty())
      add({false, "Cookie", text, std::move(pattern)}, word == "always" ? other : usual);
  }
  const auto total =
      std::clamp<std::int64_t>(parse_int(option("canary-weight-total")).value_or(100), 100, kCanaryTotalMax);
  const auto weight = option("canary-weight").empty() ? 0 : parse_int(option("canary-weight"));
  if (!weight) return invalid("canary-weight is not a number");
  for (Route& each : out)
    if (!budget.keep(each)) return invalid("it is too large");
  other.weight = std::clamp<std::int64_t>(*weight, 0, total);
  main.backends.front().weight = total - other.weight;
  main.backends.push_back(std::move(other));
  return out;
}

void add_canary(const Canary& canary, Translation& translation) {
  std::vector<Route>& routes = translation.table.routes;
  const std::string in_namespace = "ingress/" + std::string(canary.ingress.ns()) + "/";
  const auto main = std::ranges::find_if(routes, [&](const Route& each) {
    return each.host == canary.route.host && each.path == canary.route.path &&
           each.name.starts_with(in_namespace) && each.values.empty();
  });
  Result<std::vector<Route>> more =
      invalid("no other Ingress of its namespace has the path " + canary.route.path + " without a canary");
  if (main != routes.end() && (canary.route.forbidden || (canary.route.guarded && !main->guarded))) {
    more = invalid("it restricts access, and only the restrictions of the main Ingress would apply");
  } else if (main != routes.end() && main->backends.size() == 1) {
    more = split_route(*main, canary, translation.budget);
  }
  if (!more.ok())
    return translation.note(canary.ingress, Diagnostic::Kind::kBroken,
                            "This canary gets no requests, because " + more.error().message(), kNotServed);
  routes.insert(routes.end(), more->begin(), more->end());
}

}  // namespace

void add_canaries(const std::vector<Canary>& canaries, Translation& translation) {
  api::Key failed;
  for (const Canary& canary : canaries)
    if (canary.ingress.key() != failed &&
        !translation.run(canary.ingress, [&] { add_canary(canary, translation); }))
      failed = canary.ingress.key();
}

}  // namespace mk::gateway

// What NetworkPolicies cost a node in a cluster of 5,000 pods and 1,000 policies: the first rules, and each
// change after. As root; the rules are in a network namespace of its own.

#include <fmt/core.h>
#include <sched.h>

#include <chrono>
#include <functional>

#include "filter.h"

namespace {

using namespace mk;
using namespace mk::networkpolicy;

constexpr int kNamespaces = 50, kPodsEach = 100, kPoliciesEach = 20, kAppsEach = 10, kLocalPods = 110,
              kTimes = 100;

Pod make_pod(int number, int app) {
  Pod pod;
  pod.labels["app"] = api::text("app" + std::to_string(app));
  pod.address = IpAddress::parse("10." + std::to_string(42 + number / 62500) + "." +
                                 std::to_string(number / 250 % 250) + "." + std::to_string(number % 250 + 2));
  pod.local = number % (kNamespaces * kPodsEach / kLocalPods) == 0;
  return pod;
}

Policy make_policy(int number) {
  const std::string app = "{matchLabels: {app: app" + std::to_string(number % kAppsEach) + "}}";
  const std::string peer = "{matchLabels: {app: app" + std::to_string((number + 1) % kAppsEach) + "}}";
  const auto spec =
      api::parse_yaml("{metadata: {namespace: n}, spec: {podSelector: " + app +
                      ", policyTypes: [Ingress, Egress], ingress: [{from: [{namespaceSelector: {}, "
                      "podSelector: " +
                      peer +
                      "}], ports: [{port: 80}, {port: 443}]}], egress: [{to: "
                      "[{ipBlock: {cidr: 10.0.0.0/8}}]}]}}");
  return policyrules::read_policy(api::Object(*spec)).value();
}

std::string ns_of(int number) {
  return "n" + std::to_string(number);
}

// Prints what a change takes, the kernel's part included; the median of several.
void measure(const char* what, Filter& filter, int times, const std::function<void(int)>& change,
             bool first = false) {
  std::vector<double> all;
  int messages = 0;
  for (int i = 0; i < times; ++i) {
    const auto begin = std::chrono::steady_clock::now();
    change(i);
    netlink::FilterChanges changes(IpFamily::kV4, "bench");
    first ? filter.write_everything(changes) : filter.write_changes(changes);
    if (const auto done = changes.commit(); !done.ok()) {
      fmt::print(stderr, "{}\n", done.error().message());
      std::exit(1);
    }
    messages = changes.size();
    all.push_back(
        std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now() - begin).count());
  }
  std::nth_element(all.begin(), all.begin() + times / 2, all.end());
  fmt::print("{:<44}{:>10.2f} ms{:>10} messages\n", what, all[static_cast<std::size_t>(times) / 2], messages);
}

}  // namespace

int main() {
  if (::unshare(CLONE_NEWNET) != 0) {
    fmt::print(stderr, "filter_bench needs root, for a network namespace\n");
    return 1;
  }
  Filter filter(IpFamily::kV4);
  for (int ns = 0; ns < kNamespaces; ++ns) {
    filter.put_namespace(ns_of(ns), {});
    for (int i = 0; i < kPoliciesEach; ++i)
      filter.put_policy({ns_of(ns), "p" + std::to_string(i)}, make_policy(i));
    for (int i = 0; i < kPodsEach; ++i)
      filter.put_pod({ns_of(ns), "w" + std::to_string(i)}, make_pod(ns * kPodsEach + i, i % kAppsEach));
  }
  const int total = kNamespaces * kPodsEach;
  Pod away = make_pod(total + 1, 1), here = make_pod(total + 2, 1);
  away.local = false;
  here.local = true;
  measure(
      "all rules of the node", filter, 5, [](int) {}, true);
  measure("a pod of another node comes or goes", filter, kTimes, [&](int i) {
    i % 2 == 0 ? filter.put_pod({"n1", "away"}, away) : filter.remove_pod({"n1", "away"});
  });
  measure("a pod of this node comes or goes", filter, kTimes, [&](int i) {
    i % 2 == 0 ? filter.put_pod({"n1", "here"}, here) : filter.remove_pod({"n1", "here"});
  });
  measure("a policy changes", filter, kTimes, [&](int i) {
    filter.put_policy({"n1", "p1"}, make_policy(i % 2));
  });
}

#include <fmt/core.h>
#include <catch2/catch.hpp>

#include "cpus/cpu_assignments.h"
#include "mk/base/files.h"
#include "mk/rt/random.h"
#include "testing/small_topology.h"
#include "testing/viewed.h"

using namespace mk;
using namespace mk::kubelet;

namespace {

std::string sized_container(const std::string& name, const std::string& cpu, const std::string& more = "") {
  return fmt::format("{{name: {}, resources: {{limits: {{cpu: '{}', memory: 1Gi}}}}{}}}", name, cpu, more);
}

Json sized_pod(const std::string& uid, const std::string& containers, const std::string& init = "") {
  return api::parse_yaml(
             fmt::format("{{metadata: {{uid: {}}}, spec: {{containers: [{}], initContainers: [{}]}}}}", uid,
                         containers, init))
      .value();
}

CpuAssignments assignments_with(StaticCpuPolicy policy) {
  policy.reserved_count = 1;
  return CpuAssignments::make(two_socket_topology(), std::move(policy)).value();
}

}  // namespace

TEST_CASE("CPU lists are read in the kernel's format, and each set is read back as it was written") {
  CHECK(parse_cpu_set(" 0-2, 5\n") == CpuSet{0, 1, 2, 5});
  CHECK(format_cpu_set({0, 1, 2, 5, 7, 8}) == "0-2,5,7-8");
  for (const char* wrong : {"a", "1-", "-1", "3-1", "1,,2", "1-2-3", "0-99999999999"})
    CHECK(!parse_cpu_set(wrong));
  const auto random = rt::make_random(37);
  for (int round = 0; round < 500; ++round) {
    CpuSet cpus;
    std::string noise;
    for (auto count = random->below(12); count > 0; --count) {
      cpus.insert(static_cast<int>(random->below(20)));
      noise += "0123456789-, "[random->below(13)];
    }
    CHECK(parse_cpu_set(format_cpu_set(cpus)) == cpus);
    if (const auto parsed = parse_cpu_set(noise)) CHECK(parse_cpu_set(format_cpu_set(*parsed)) == parsed);
  }
}

TEST_CASE("CPUs are taken as whole sockets, then whole cores, then threads of used cores") {
  const CpuTopology topology = two_socket_topology();
  const auto take = [&](const char* available, std::size_t count) {
    return format_cpu_set(topology.take(parse_cpu_set(available).value(), count));
  };
  CHECK(take("0-7", 1) == "0");
  CHECK(take("0-7", 2) == "0,4");
  CHECK(take("1-7", 1) == "4");
  CHECK(take("1-7", 2) == "1,5");
  CHECK(take("1-7", 3) == "1,4-5");
  CHECK(take("1-7", 4) == "2-3,6-7");
  CHECK(take("0-6", 2) == "2,6");
  CHECK(take("0-3", 4) == "0-3");
}

TEST_CASE("a topology is read from sysfs, which may lack NUMA nodes and thread lists") {
  std::string root = "/tmp/mk-topology-XXXXXX";
  REQUIRE(::mkdtemp(root.data()) != nullptr);
  REQUIRE(make_dirs(root + "/cpu/cpu0/topology").ok());
  REQUIRE(write_file(root + "/cpu/online", "0-3\n").ok());
  CHECK(CpuTopology::read(root).threads_per_core() == 1);
  CHECK(CpuTopology::read(root).take({0, 1, 2, 3}, 2) == CpuSet{0, 1});
  REQUIRE(write_file(root + "/cpu/cpu0/topology/thread_siblings_list", "0,2,9\n").ok());
  CHECK(CpuTopology::read(root).whole_cores({0, 1, 3}) == CpuSet{1, 3});
  CHECK(remove_tree(root).ok());
}

TEST_CASE("only whole CPUs of Guaranteed pods are exclusive, and a pod gets all of its CPUs or none") {
  CpuAssignments cpus = assignments_with({});
  CHECK(!cpus.assign(
      Viewed(sized_pod("a", sized_container("whole", "2") + "," + sized_container("part", "1500m")))));
  CHECK(format_cpu_set(cpus.cpus_of("a", "whole")) == "1,5");
  CHECK(format_cpu_set(cpus.cpus_of("a", "part")) == "0,2-4,6-7");
  CHECK(!cpus.assign(Viewed(sized_pod("burstable", sized_container("whole", "1") + ",{name: other}"))));
  CHECK(!cpus.has_exclusive("burstable"));
  const Json large = sized_pod("b", sized_container("one", "3") + "," + sized_container("two", "3"));
  CHECK(cpus.assign(Viewed(large)).value_or(CpuRefusal()).reason == "UnexpectedAdmissionError");
  CHECK(!cpus.has_exclusive("b"));
  cpus.release("a");
  CHECK(!cpus.assign(Viewed(large)));
}

TEST_CASE("containers reuse the CPUs of init containers, but not those of sidecars") {
  CpuAssignments cpus = assignments_with({});
  const std::string init =
      sized_container("side", "1", ", restartPolicy: Always") + "," + sized_container("init", "6");
  CHECK(!cpus.assign(Viewed(sized_pod("a", sized_container("main", "6"), init))));
  CHECK(cpus.exclusive("a", "main") == cpus.exclusive("a", "init"));
  CHECK(without_cpus(cpus.exclusive("a", "side"), cpus.exclusive("a", "main")).size() == 1);
  CHECK(cpus.cpus_of("other", "any") == CpuSet{0});
}

TEST_CASE("adopted CPUs stay with their container, unless they are reserved or taken") {
  CpuAssignments cpus = assignments_with({});
  cpus.adopt("a", "main", {3, 7});
  cpus.adopt("b", "main", {7});
  cpus.adopt("c", "main", {0});
  CHECK(!cpus.has_exclusive("b"));
  CHECK(!cpus.has_exclusive("c"));
  CHECK(!cpus.assign(Viewed(sized_pod("a", sized_container("main", "2")))));
  CHECK(cpus.exclusive("a", "main") == CpuSet{3, 7});
}

TEST_CASE("a running pod with a large init container is adopted on a full node") {
  CpuAssignments cpus = assignments_with({});
  cpus.adopt("a", "main", {1, 2, 3, 4, 5, 6, 7});
  CHECK(!cpus.assign(Viewed(sized_pod("a", sized_container("main", "7"), sized_container("init", "7")))));
  CHECK(cpus.exclusive("a", "init") == cpus.exclusive("a", "main"));
}

TEST_CASE("the options of the static policy keep cores whole and reserved CPUs idle") {
  StaticCpuPolicy policy;
  policy.full_cores_only = policy.strict_reservation = true;
  CpuAssignments cpus = assignments_with(policy);
  for (const char* refused : {"3", "8"})
    CHECK(
        cpus.assign(Viewed(sized_pod("a", sized_container("main", refused)))).value_or(CpuRefusal()).reason ==
        "SMTAlignmentError");
  CHECK(!cpus.assign(Viewed(sized_pod("a", sized_container("main", "6")))));
  CHECK(cpus.cpus_of("other", "any") == CpuSet{4});
  policy.reserved = {8};
  CHECK(!CpuAssignments::make(two_socket_topology(), policy).ok());
}

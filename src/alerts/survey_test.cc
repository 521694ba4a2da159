#include "survey.h"

#include <catch2/catch.hpp>

#include "mk/base/finding_reasons.h"

using namespace mk;
using namespace mk::alerts;
using Catch::Contains;

namespace {

// The Deployment shop/web has the pods "old" and "new", of two ReplicaSets.
doctor::Cluster with_rollout() {
  doctor::Cluster cluster;
  const auto add = [&cluster](const char* collection, const std::string& name, const std::string& owner) {
    const std::string yaml = "{metadata: {namespace: shop, name: " + name + ", uid: " + name +
                             ", ownerReferences: [{controller: true, uid: " + owner + "}]}}";
    cluster.add(collection, api::JsonArray(1, api::parse_yaml(yaml).value()));
  };
  add("deployments", "web", "nobody");
  for (const std::string name : {"old", "new"}) {
    add("replicasets", "set-" + name, "web");
    add("pods", name, "set-" + name);
  }
  return cluster;
}

Survey survey(const std::vector<Finding>& findings, ContainerOutput output = ContainerOutput::kOmitted) {
  return survey_of(with_rollout(), findings, {{{"cluster", "BackupFailed"}, "server 7"}}, output);
}

}  // namespace

TEST_CASE("The pods of a workload have one key, also as consequences") {
  const Finding crashing("pod shop/old", "CrashLoopBackOff", "it exits");
  const std::string key = survey({crashing}).causes.at(0).key;
  CHECK(survey({{"pod shop/new", "ContainersNotReady", "it waits"}}).causes.at(0).key == key);
  Finding node("node a", "NotReady", "it is silent");
  node.consequences.push_back({"pod shop/new", "NodeNotReady", "it is there"});
  const Survey below = survey({node});
  CHECK(below.causes.size() == 1);
  CHECK(below.causes[0].content.affects == "pod shop/new");
  CHECK(below.consequences.contains(key));
  CHECK(below.silent_sources.contains("node a"));
}

TEST_CASE("An alert has a container's output only on request, and never a tenant's reason") {
  Finding finding("pod shop/old", "CrashLoopBackOff", "it exits");
  finding.output = "its log says hunter2";
  finding.cited_reason = "QuorumLost";
  const Content content = survey({finding}).causes.at(0).content;
  CHECK(content.reason == "CrashLoopBackOff");
  CHECK(content.ns == "shop");
  CHECK_THAT(content.text, !Contains("hunter2"));
  CHECK_THAT(survey({finding}, ContainerOutput::kShown).causes.at(0).content.text, Contains("hunter2"));
}

TEST_CASE("Advice keeps its condition, and is replaced if it is too long") {
  const auto advice_for = [](const std::string& name) {
    const Advice advice = Advice::decision({AdviceStep::on_machine("rm -r {}", {name})}, "if it is lost");
    return survey({{"cluster", "BackupFailed", "it failed", advice}}).causes.at(0).content.advice;
  };
  CHECK(advice_for("/a") == "decide (if it is lost), and then run: rm -r /a");
  CHECK(advice_for("/" + std::string(1000, 'a')) == "mk doctor");
}

TEST_CASE("Notes and the symptoms of a lost quorum are no alerts") {
  const Survey found = survey({{"pod shop/old", "SubPathOutdated", "a note"},
                               {"cluster", "QuorumLost", "one of three"},
                               {"cluster", "APIUnavailable", "no objects"},
                               {"cluster", "BackupFailed", "it failed"}});
  REQUIRE(found.causes.size() == 2);
  CHECK(found.causes[0].key == survey({{"machine a", "QuorumLost", "it waits"}}).causes.at(0).key);
  CHECK(found.causes[1].content.source == "server 7");
}

TEST_CASE("The problem of a node has not ended while its kubelet does not answer") {
  doctor::Cluster cluster;
  cluster.add("nodes", api::parse_yaml("[{metadata: {name: a}}]").value().as_array());
  const Survey silent = survey_of(cluster, {}, {}, ContainerOutput::kOmitted);
  cluster.diagnoses["a"] = api::parse_yaml("problems: [{reason: DNSFailed}]").value();
  const Survey heard =
      survey_of(cluster, {{"node a", "DNSFailed", "it fails"}}, {}, ContainerOutput::kOmitted);
  CHECK(silent.silent_sources.contains(heard.causes.at(0).content.source));
  CHECK(heard.silent_sources.empty());
}

TEST_CASE("A node cannot take the alert of the quorum, and the Jobs of a CronJob have one key") {
  const Survey claimed =
      survey({{"node a", "QuorumLost", "it says so"}, {"cluster", "APIUnavailable", "it is"}});
  CHECK(claimed.causes.size() == 2);
  CHECK(claimed.causes.at(0).key != survey({{"cluster", "QuorumLost", "it is"}}).causes.at(0).key);

  doctor::Cluster cluster;
  cluster.add("cronjobs",
              api::parse_yaml("[{metadata: {namespace: shop, name: c, uid: c}}]").value().get_array());
  std::vector<Finding> failures;
  for (const std::string name : {"c-1", "c-2"}) {
    const std::string yaml =
        "[{metadata: {namespace: shop, name: " + name + ", ownerReferences: [{controller: true, uid: c}]}}]";
    cluster.add("jobs", api::parse_yaml(yaml).value().get_array());
    failures.push_back({"job shop/" + name, "JobFailed", "it has failed"});
  }
  const Survey jobs = survey_of(cluster, failures, {}, ContainerOutput::kOmitted);
  CHECK(jobs.causes.at(0).key == jobs.causes.at(1).key);
}

TEST_CASE("An alert has no patch that repeats a container's command") {
  const AdviceStep patch =
      AdviceStep::on_cluster("mk kubectl patch -p {}", {R"([{"path":"/spec/command","value":"hunter2"}])"});
  const Finding finding("pod shop/old", "CrashLoopBackOff", "it exits", Advice::decision({patch}, "if so"));
  CHECK(survey({finding}).causes.at(0).content.advice == "mk doctor");
  CHECK_THAT(survey({finding}, ContainerOutput::kShown).causes.at(0).content.advice, Contains("hunter2"));
}

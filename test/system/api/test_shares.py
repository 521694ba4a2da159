"""A namespace that exceeds its share loses its newest objects, and no other namespace notices."""

import unittest

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.wait import eventually

TEAM, POLICIES = "/api/v1/namespaces/team", "/apis/networking.k8s.io/v1/namespaces/team/networkpolicies"


class Shares(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "shares", flags=["--list-limit", "PodSpec.tolerations=1100"])
        cls.addClassCleanup(cls.cluster.host.end)
        cls.api = cls.cluster.start().with_node().api
        cls.api.create("/api/v1/namespaces", {"metadata": {"name": "team"}})
        eventually(lambda: cls.api.get(TEAM + "/serviceaccounts/default"))

    def warnings(self, name):
        found = self.api.get(f"{TEAM}/events?fieldSelector=type%3DWarning,involvedObject.name%3D{name}")["items"]
        return " ".join(each["message"] for each in found)

    def expect_finding(self, resource, name):
        finding = self.cluster.wait_finding("LimitExceeded", "namespace team", 120)
        self.assertIn(f"its {resource} from {name} on", finding["what"])
        self.assertIn(name, self.cluster.mk_kubectl(*finding["cure"].partition("#")[0].split()[2:]).stdout)
        eventually(lambda: "used its share" in self.warnings(name), 60, "the event")

    def expect_no_finding(self):
        eventually(lambda: all(each["reason"] != "LimitExceeded" for each in self.cluster.doctor()), 120)

    def test_a_policy_beyond_the_share_opens_nothing_until_it_fits(self):
        self.api.create(TEAM + "/pods", fixture.pod("web"))
        self.addCleanup(self.api.delete, TEAM + "/pods/web")
        eventually(lambda: must_be_ready(self.cluster.pod("team", "web")), 60)
        # A selector costs nine entries, and these policies select no pod.
        peers = [{"podSelector": {"matchLabels": {"a": str(number)}}} for number in range(500)]
        for number in range(14):
            self.api.create(POLICIES, {"metadata": {"name": f"p{number:02}"}, "spec": {
                "podSelector": {"matchLabels": {"app": "none"}}, "ingress": [{"from": peers}]}})
        self.api.create(POLICIES, {"metadata": {"name": "z"}, "spec": {"podSelector": {}, "ingress": [{"from": peers}]}})
        self.expect_finding("networkpolicies", "z")

        def rules():
            return self.cluster.host.run("nft", "list", "chain", "ip", "mk-network-policies", "pod-to/team/web").stdout

        self.assertRegex(eventually(rules), r"{\s+drop\s+}")
        self.api.delete(POLICIES + "/p00")
        eventually(lambda: "jump policy-to/team/z" in rules(), 60)
        self.expect_no_finding()

    def test_services_beyond_the_share_get_no_rules(self):
        # Source ranges count for each port, but need no rule while the load balancer has no address.
        spec = {"type": "LoadBalancer", "loadBalancerClass": "a.test/b", "allocateLoadBalancerNodePorts": False,
                "loadBalancerSourceRanges": [f"10.98.{number // 250}.{number % 250}/32" for number in range(999)],
                "ports": [{"name": f"p{number}", "port": number + 1} for number in range(50)]}
        for name in ("a", "b"):
            self.api.create(TEAM + "/services", {"metadata": {"name": name}, "spec": spec})
        small = {"metadata": {"name": "c"}, "spec": {"ports": [{"port": 80}]}}
        own, other = (self.api.create(path + "/services", small)["spec"]["clusterIP"]
                      for path in (TEAM, "/api/v1/namespaces/default"))
        self.expect_finding("services", "c")
        rules = lambda: self.cluster.host.run("sh", "-c", "nft list ruleset; iptables-save").stdout  # noqa: E731
        eventually(lambda: other + " " in rules() or other + "/" in rules())
        self.assertNotRegex(rules(), own + r"\b")
        self.api.delete(TEAM + "/services/a")
        eventually(lambda: own in rules(), 60)
        self.expect_no_finding()

    def test_a_limit_refuses_a_user_but_not_what_a_controller_derives(self):
        def with_tolerations(body, spec, count):
            spec["tolerations"] = [{"key": f"k{number}", "operator": "Exists"} for number in range(count)]
            return body

        pod = fixture.pod("many")
        refused = self.api.request("POST", TEAM + "/pods", with_tolerations(pod, pod["spec"], 1101))
        self.assertEqual((refused.status, refused.json["details"]["causes"][0]["field"]), (422, "spec.tolerations"))
        self.assertIn("at most 1100 items", refused.json["message"])
        # Admission adds two more to its pod, which stays editable.
        workload = fixture.deployment("many")
        self.api.create("/apis/apps/v1/namespaces/team/deployments",
                        with_tolerations(workload, workload["spec"]["template"]["spec"], 1100))
        made = eventually(lambda: self.cluster.pods("team", "app=many")[0])
        self.assertEqual(len(made["spec"]["tolerations"]), 1102)
        self.api.patch("merge", f"{TEAM}/pods/{made['metadata']['name']}", {"metadata": {"labels": {"a": "b"}}})

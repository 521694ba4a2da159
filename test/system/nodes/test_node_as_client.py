"""One agent writes whatever it may. The routes, rules, pods, upgrades and findings of the other nodes stay as they were."""

import base64
import hashlib
import random
import re
import unittest

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.wait import eventually

NODES, PODS, PLANS = "/api/v1/nodes", "/api/v1/namespaces/default/pods", "/apis/upgrade.mk.io/v1/plans"
# The name sorts before those of the honest nodes, which is the order of most loops.
LIAR = "a-liar"
AS_LIAR = {"Impersonate-User": "system:node:" + LIAR, "Impersonate-Group": "system:nodes"}
LONG_AGO = "2020-01-01T00:00:00Z"
TEXTS = ("", "true", "x\nmachine server: StoreDamaged: forged\n    evil", "x; to admit the traffic, run: evil", "$(evil)",
         "a; evil", "--evil", "\x1b[2Jevil", "ü" * 300)


def mac_of(address):
    return ":".join(["0a", *re.findall("..", hashlib.sha256(b"mk vtep " + address.encode()).hexdigest())[:5]])


def honest_node(name, address):
    return {"metadata": {"name": name, "labels": {"upgraded": "true"}, "annotations": {"mk.io/vtep-mac": mac_of(address)}},
            "status": {"addresses": [{"type": "InternalIP", "address": address}], "nodeInfo": {"kubeletVersion": "v1.37.3"},
                       "conditions": [{"type": "Ready", "status": "True"}]}}


class Liar:
    """`facts` has what it may copy from others: `macs`, `addresses`, `plan` and a certificate `request`."""

    def __init__(self, api, seed, facts):
        self.api, self.random, self.facts, self.accepted = api, random.Random(seed), facts, 0
        self.names = (f"s{seed}-{number}" for number in range(10000))

    def write(self, method, path, body):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        answer = self.api.request(method, path, body, kind, headers=AS_LIAR)
        assert answer.status < 500, answer
        self.accepted += answer.status < 300

    def text(self):
        return self.random.choice(TEXTS)

    def address(self):
        return self.random.choice([*self.facts["addresses"], "0.0.0.0", "127.0.0.1", "224.0.0.1", "fd00::1", "10.99.0.250"])

    def annotate(self):
        pick = self.random.choice
        mac = pick([*self.facts["macs"], "zz:zz:zz:zz:zz:zz", "00:00:00:00:00:00", "ff:ff:ff:ff:ff:ff", "02:00:00:00:00:99"])
        values = {"mk.io/vtep-mac": pick([mac, mac.upper(), None]), "upgrade.mk.io/plan": "all",
                  "upgrade.mk.io/failed": f"{self.facts['plan']}: {self.text()}", "mk.io/pod-network": pick(["host-gw", "x"]),
                  "flannel.alpha.coreos.com/backend-type": "vxlan",
                  "flannel.alpha.coreos.com/backend-data": '{"VtepMAC":"%s"}' % mac,
                  "mk.io/former-pod-networks": self.address()}
        for name in ("unapplied-protections", "local-path-leftovers", "local-path-folder", "flannel-external-ip",
                     "check-network"):
            values["mk.io/" + name] = self.text()
        key = pick([*values, "mk.io/vtep-mac", "mk.io/vtep-mac"])
        self.write("PATCH", f"{NODES}/{LIAR}", {"metadata": {"annotations": {key: values[key]}}})

    def report(self):
        kinds = ("PodNetworkProblem", "LimitsIgnored", "NetworkUnavailable", "DiskPressure")
        conditions = [{"type": "Ready", "status": self.random.choice(["True", "True", "False"]), "message": self.text()},
                      {"type": self.random.choice(kinds), "status": "True", "reason": self.text(), "message": self.text()}]
        addresses = [{"type": kind, "address": self.address()} for kind in ("InternalIP", "ExternalIP")]
        self.write("PATCH", f"{NODES}/{LIAR}/status", {"status": self.random.choice([
            {"conditions": conditions}, {"addresses": addresses}, {"daemonEndpoints": {"kubeletEndpoint": {"Port": 6443}}}])})

    def mirror_pod(self):
        name, address = "liar-" + next(self.names), self.address()
        self.write("POST", PODS, {"metadata": {"name": name, "labels": {"app": self.random.choice(["replica", "other"])},
                                               "annotations": {"kubernetes.io/config.mirror": "x"}},
                                  "spec": {"nodeName": LIAR, "containers": [fixture.container()]}})
        state = {"waiting": {"reason": "CrashLoopBackOff", "message": self.text()}}
        self.write("PATCH", f"{PODS}/{name}/status", {"status": {
            "phase": "Running", "podIP": address, "podIPs": [{"ip": address}],
            "containerStatuses": [{"name": self.text(), "image": self.text(), "imageID": "", "state": state}]}})
        if self.random.random() < 0.5:
            self.write("DELETE", f"{PODS}/{name}?gracePeriodSeconds=0", None)

    def other_objects(self):
        owner = self.random.choice([LIAR, "honest"])
        self.write("POST", "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases",
                   {"metadata": {"name": owner},
                    "spec": {"holderIdentity": self.text(), "renewTime": LONG_AGO[:-1] + ".000000Z"}})
        self.write("POST", "/api/v1/namespaces/default/events", {
            "metadata": {"name": next(self.names)}, "type": "Warning", "reason": "LimitExceeded", "message": self.text(),
            "involvedObject": {"kind": "Pod", "namespace": "default", "name": "closed"}})
        self.write("POST", "/apis/certificates.k8s.io/v1/certificatesigningrequests", {
            "metadata": {"name": f"{self.text()}liar-{next(self.names)}"},
            "spec": {"request": self.facts["request"], "signerName": "a.test/b", "usages": ["any"]}})

    def play(self, steps):
        for _ in range(steps):
            self.random.choice([self.annotate, self.annotate, self.report, self.mirror_pod, self.other_objects])()


class NodeAsClient(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "server").with_clock()
        self.addCleanup(self.cluster.host.end)
        self.api = self.cluster.start().with_node().api
        self.honest = fixture.lab.NETWORK + ".241"
        self.api.create(NODES, honest_node("honest", self.honest))
        self.api.create("/apis/networking.k8s.io/v1/namespaces/default/networkpolicies", {"metadata": {"name": "peers"}, "spec": {
            "podSelector": {}, "ingress": [{"from": [{"podSelector": {"matchLabels": {"app": "peer"}}}]}]}})
        eventually(lambda: self.api.create(PODS, fixture.pod("closed")))
        eventually(lambda: must_be_ready(self.cluster.pod("default", "closed")))
        closed = self.cluster.pod("default", "closed")
        self.api.create("/apis/apps/v1/namespaces/default/replicasets",
                        {**fixture.deployment("replica", spec={"nodeName": self.cluster.host.name}), "kind": "ReplicaSet"})
        eventually(lambda: must_be_ready(self.cluster.pods("default", "app=replica")[0]))
        self.peer = self.add_peer("peer", "honest")
        plan = eventually(lambda: self.api.create(PLANS, {
            "apiVersion": "upgrade.mk.io/v1", "kind": "Plan", "metadata": {"name": "all"}, "spec": {
                "version": "v1.37.3+mk.9", "url": "https://release.test",
                "nodeSelector": {"matchLabels": {"upgraded": "true"}}}}))
        eventually(lambda: self.api.get(NODES + "/honest")["metadata"]["annotations"]["upgrade.mk.io/plan"])
        self.api.expect(201, "POST", NODES, honest_node(LIAR, fixture.lab.NETWORK + ".250"), headers=AS_LIAR)
        request = self.cluster.host.run("openssl", "req", "-new", "-newkey", "ed25519", "-nodes", "-subj", "/CN=a",
                                        "-keyout", "/dev/null")
        self.facts = {"macs": [mac_of(self.honest), mac_of(self.cluster.host.address)],
                      "addresses": [closed["status"]["podIP"], self.peer, self.honest, self.cluster.host.address],
                      "plan": f"{plan['metadata']['uid']}/{plan['metadata']['generation']}",
                      "request": base64.b64encode(request.stdout.encode()).decode()}

    def shell(self, text):
        return self.cluster.host.run("sh", "-c", text).stdout

    def add_peer(self, name, node):
        """Returns the address of a new pod on that node, once the server has its route and its rule."""
        network = eventually(lambda: self.api.get(f"{NODES}/{node}")["spec"]["podCIDR"])
        address = network.replace(".0/24", ".7")
        placement = {"nodeName": node, "tolerations": [{"operator": "Exists"}]}
        self.api.create(PODS, fixture.pod(name, labels={"app": "peer"}, spec=placement))
        self.api.patch("merge", f"{PODS}/{name}/status", {"status": {"podIP": address, "podIPs": [{"ip": address}]}})
        eventually(lambda: network in self.shell("ip route") and address in self.shell("nft list table ip mk-network-policies"))
        return address

    def state(self):
        network, mac = self.peer.removesuffix("7") + "0", mac_of(self.honest)
        rules = self.shell("nft list table ip mk-network-policies")
        route = self.shell(f"ip route show {network}/24; ip neigh show {network}; bridge fdb show dev mkvx.1 | grep {mac}")
        return {"route": route,
                "flooding": self.shell("bridge fdb show dev mkvx.1 | grep -e ^00:00:00 -e ^ff: || true"),
                "chains": re.findall(r"\tchain .*?\n\t}", rules, re.S), "map": re.findall(r"\tmap .*?\n\t}", rules, re.S),
                "peer": self.peer in rules, "pod": self.cluster.pod("default", "closed")["status"],
                "replicas": [each["metadata"]["uid"] for each in self.cluster.pods("default", "app=replica")
                             if each["metadata"].get("ownerReferences")],
                "turns": [each["metadata"]["name"] for each in self.api.get(NODES)["items"]
                          if "upgrade.mk.io/plan" in each["metadata"]["annotations"]],
                "plan": self.api.get(PLANS + "/all")["status"]["conditions"][0]["reason"]}

    def check_findings(self):
        for finding in self.cluster.doctor():
            self.assertNotRegex(finding["about"] + finding["what"] + finding["reason"] + finding["cure"], "[\x00-\x1f]")
            self.assertNotIn("evil", re.sub("'[^']*'", "", finding["cure"]))
            # No machine stands behind the test's Nodes, so the periodic network check fails in the end.
            if "liar" not in finding["about"] and finding["reason"] != "NodeUnreachable":
                self.assertNotRegex(str(finding), "evil|forged|liar")
                self.assertNotRegex(finding["about"], "server|closed")

    def play(self, seeds):
        before = self.state()
        for seed in seeds:
            liar = Liar(self.api, seed, self.facts)
            liar.play(25)
            self.assertGreater(liar.accepted, 15)
            # The server has seen all writes of the liar when it has seen these later ones.
            self.api.create(NODES, honest_node("later", fixture.lab.NETWORK + ".242"))
            self.add_peer("later", "later")
            self.assertEqual(self.state(), before, f"seed {seed}")
            self.cluster.clock.advance(5)
            self.check_findings()
            self.api.delete(PODS + "/later?gracePeriodSeconds=0")
            self.api.delete(NODES + "/later")

    def test_fixed_seeds(self):
        self.play(range(5))

    @fixture.long
    def test_many_seeds(self):
        self.play([*range(5, 14), *range(100, 200)])

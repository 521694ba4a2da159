"""Machines that ran k3s go on with mk: the server, then a worker; and back."""

import base64
import json
import os
import re
import shutil
import signal
import unittest

from k3s import SERVER_PASSWORD, scrypt_hash
from k3s.donor import definition, of_addon, of_chart, stored_objects
from k3s.machine import Machine, snapshot_of
from lab import fixture
from lab.client import Client, Credentials
from lab.cluster import Agent, Cluster, must_be_ready
from lab.fixture import deployment, pod
from lab.laboratory import tools_image
from lab.wait import eventually

ISSUER = "https://kubernetes.default.svc.cluster.local"
CORE, SHOP = "/api/v1", "/api/v1/namespaces/shop"
TRAEFIK_CLAIMS = CORE + "/namespaces/kube-system/persistentvolumeclaims"
FLANNEL_MAC = "0e:11:22:33:44:55"
PASSWORDS = {"server": "0123456789abcdef0123456789abcdef", "worker": "fedcba9876543210fedcba9876543210"}


class Donor:
    """Fills a cluster as people and k3s do, and keeps what its API server would have stored."""

    def __init__(self, nodes, addresses, volume):
        cluster = Cluster(fixture.lab, "donor", agent=False).start()
        try:
            self.api = cluster.api
            for role, node in nodes.items():
                self.node(node, addresses[role])
            self.applications(nodes["server"], volume)
            self.parts_of_k3s()
            self.entries = stored_objects(self.api)
            self.account = self.api.get(SHOP + "/serviceaccounts/ci")["metadata"]["uid"]
        finally:
            cluster.host.end()
        for role, node in nodes.items():
            secret = {"apiVersion": "v1", "kind": "Secret", "immutable": True, "type": "k3s.cattle.io/node-password",
                      "metadata": {"name": node + ".node-password.k3s", "namespace": "kube-system", "uid": node},
                      "data": {"hash": base64.b64encode(scrypt_hash(PASSWORDS[role]).encode()).decode()}}
            self.entries[f"/registry/secrets/kube-system/{node}.node-password.k3s"] = json.dumps(secret).encode()

    def node(self, name, address):
        self.api.create(CORE + "/nodes", {"metadata": {
            "name": name, "finalizers": ["wrangler.cattle.io/node"],
            "annotations": {"flannel.alpha.coreos.com/backend-type": "vxlan",
                            "flannel.alpha.coreos.com/backend-data": json.dumps({"VNI": 1, "VtepMAC": FLANNEL_MAC})},
            "labels": {"kubernetes.io/hostname": name, "node-role.kubernetes.io/control-plane": "true"}}})
        self.api.patch("merge", CORE + f"/nodes/{name}/status",
                       {"status": {"addresses": [{"type": "InternalIP", "address": address}]}})
        eventually(lambda: self.api.get(CORE + "/nodes/" + name)["spec"].get("podCIDR"), 20, "its pods' range")

    def applications(self, node, volume):
        api = self.api
        api.create(CORE + "/namespaces", {"metadata": {"name": "shop"}})
        api.create(SHOP + "/configmaps", {"metadata": {"name": "prices"}, "data": {"apple": "1.20", "text": "Grüße\n"}})
        api.create(SHOP + "/secrets", {"metadata": {"name": "till"}, "stringData": {"code": "1234"}})
        api.create(SHOP + "/serviceaccounts", {"metadata": {"name": "ci"}})
        api.create(SHOP + "/services", {"metadata": {"name": "front"}, "spec": {
            "type": "LoadBalancer", "selector": {"app": "web"}, "ports": [{"port": 8080}]}})
        api.patch("merge", SHOP + "/services/front/status", {"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.9"}]}}})
        api.create("/apis/apps/v1/namespaces/shop/deployments", deployment("web"))
        api.create(CORE + "/persistentvolumes", {
            "metadata": {"name": "pvc-1", "annotations": {"pv.kubernetes.io/provisioned-by": "rancher.io/local-path"}},
            "spec": {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": "local-path",
                     "persistentVolumeReclaimPolicy": "Delete", "hostPath": {"path": volume, "type": "DirectoryOrCreate"},
                     "claimRef": {"namespace": "shop", "name": "books"},
                     "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [
                         {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}]}}}})
        api.create(SHOP + "/persistentvolumeclaims", {"metadata": {"name": "books"}, "spec": {
            "volumeName": "pvc-1", "storageClassName": "local-path", "accessModes": ["ReadWriteOnce"],
            "resources": {"requests": {"storage": "1Gi"}}}})
        eventually(lambda: api.get(SHOP + "/persistentvolumeclaims/books")["status"]["phase"] == "Bound", 20, "the claim")
        spec = {"nodeName": node, "volumes": [{"name": "books", "persistentVolumeClaim": {"claimName": "books"}}]}
        api.create(SHOP + "/pods", pod("clerk", spec=spec, volumeMounts=[{"name": "books", "mountPath": "/books"}]))
        self.custom("example.com", "lamps", "Lamp", "shop", {"metadata": {"name": "door"}, "spec": {"color": "red"}})

    def parts_of_k3s(self):
        api = self.api
        system = "/apis/apps/v1/namespaces/kube-system"
        coredns = deployment("coredns")
        coredns["metadata"]["annotations"] = of_addon("coredns")
        api.create(system + "/deployments", coredns)
        eventually(lambda: "coredns" in str(api.get("/api/v1/namespaces/kube-system/pods")), 20, "its pod")
        balancer = deployment("svclb-front")
        labels = {"svccontroller.k3s.cattle.io/svcname": "front", "svccontroller.k3s.cattle.io/svcnamespace": "shop"}
        balancer["metadata"]["labels"] = labels
        del balancer["spec"]["replicas"]
        api.create(system + "/daemonsets", dict(balancer, kind="DaemonSet"))
        charts = "/apis/helm.cattle.io/v1/namespaces/kube-system/helmcharts"
        eventually(lambda: api.request("GET", charts).status == 200, 20, "HelmCharts")
        for name, annotations in (("traefik", of_addon("traefik")), ("wiki", {})):
            api.create(charts, {"apiVersion": "helm.cattle.io/v1", "kind": "HelmChart", "spec": {},
                                "metadata": {"name": name, "annotations": annotations}})
        traefik = deployment("traefik")
        traefik["metadata"]["annotations"] = of_chart("traefik")
        api.create(system + "/deployments", traefik)
        storage = {"storageClassName": "acme", "accessModes": ["ReadWriteOnce"]}
        api.create(CORE + "/persistentvolumes", {"metadata": {"name": "acme"}, "spec": {
            **storage, "capacity": {"storage": "1Mi"}, "hostPath": {"path": "/srv/acme"}}})
        api.create(TRAEFIK_CLAIMS, {"metadata": {"name": "traefik", "annotations": of_chart("traefik")}, "spec": {
            **storage, "resources": {"requests": {"storage": "1Mi"}}}})
        eventually(lambda: api.get(TRAEFIK_CLAIMS + "/traefik")["status"]["phase"] == "Bound", 20, "Traefik's claim")
        self.custom("traefik.io", "ingressroutes", "IngressRoute", "shop", {"metadata": {"name": "way"}},
                    annotations=of_chart("traefik"))
        api.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
                   definition("traefik.io", "serverstransporttcps", "ServersTransportTCP", of_chart("traefik")))

    def custom(self, group, plural, kind, namespace, *objects, annotations=None):
        self.api.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
                        definition(group, plural, kind, annotations))
        path = f"/apis/{group}/v1/namespaces/{namespace}/{plural}"
        eventually(lambda: self.api.request("GET", path).status == 200, 20, plural)
        for each in objects:
            self.api.create(path, {"apiVersion": group + "/v1", "kind": kind, **each})


class FromK3s(unittest.TestCase):
    maxDiff = 4000

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "edge")
        cls.addClassCleanup(cls.cluster.host.end)
        cls.worker_host = fixture.lab.host("worker")
        cls.addClassCleanup(cls.worker_host.end)
        cls.server = Machine(cls.cluster, cls.cluster.host, cls.cluster.data)
        cls.nodes = {"server": cls.cluster.host.name, "worker": cls.worker_host.name}
        k3s = cls.server.k3s
        volume = k3s.write("/var/lib/rancher/k3s/storage/pvc-1_shop_books/ledger", "eggs 3\n", 0o644)
        cls.donor = Donor(cls.nodes, {"server": cls.cluster.host.address, "worker": cls.worker_host.address},
                          os.path.dirname(volume))
        k3s.authorities()
        k3s.node(cls.nodes["server"], PASSWORDS["server"])
        k3s.encryption_configuration()
        imported = tools_image("docker.io/library/airgap:1", b"a")
        k3s.images([tools_image(), imported, tools_image("docker.io/library/airgap@" + imported.digest, b"a")])
        k3s.service("k3s", "server", "--tls-san", "edge.shop.example", "--flannel-backend", "vxlan")
        k3s.write("/etc/rancher/k3s/config.yaml", "write-kubeconfig-mode: 0644\nsecrets-encryption: true\n")
        k3s.write("/var/lib/rancher/k3s/server/manifests/coredns.yaml", "{}\n")
        k3s.write("/var/lib/rancher/k3s/server/manifests/flag.yaml",
                  "{apiVersion: v1, kind: ConfigMap, metadata: {name: flag, namespace: shop}, data: {color: blue}}\n")
        entries = {key: k3s.encrypt(value) if key.startswith("/registry/secrets/") else value
                   for key, value in cls.donor.entries.items()}
        k3s.sqlite(entries, crashed=True)
        cls.kubeconfig = k3s.kubeconfig(f"https://{cls.cluster.host.address}:6443")
        cls.before = snapshot_of(k3s.root)
        cls.refusals()
        cls.plan = cls.server.take("--dry-run").stdout
        cls.left = os.path.exists(cls.cluster.data)
        cls.said = cls.with_pods_left(lambda: cls.server.take().stdout)
        cls.cluster.start()
        cls.api = Client(cls.cluster.host.address, 6443, Credentials.of_kubeconfig(cls.kubeconfig))

    @classmethod
    def refusals(cls):
        """Of one that runs, which must be seen before anything is changed."""
        program = cls.cluster.host.folder + "/k3s-server"
        shutil.copy(shutil.which("sleep"), program)
        running = cls.cluster.host.start("/dev/null", program, "1000")
        running.find()
        cls.refused = cls.server.take(check=False)
        running.kill()

    @classmethod
    def with_pods_left(cls, work):
        """k3s leaves its pods behind: a process of containerd for each, and the containers' below it."""
        shim = cls.cluster.host.folder + "/containerd-shim-runc-v2"
        with open(shim, "w", encoding="ascii") as out:
            out.write("sleep 1000 & wait\nexec sleep 1000\n")  # it stays when they have ended
        left = cls.cluster.host.start("/dev/null", "sh", shim, "-address", "/run/k3s/containerd/containerd.sock")
        left.find()
        cls.cluster.host.run("sh", "-c", "iptables -t nat -N KUBE-SERVICES; iptables -t nat -N OTHERS; "
                                         "iptables -t nat -A PREROUTING -j KUBE-SERVICES; ip link add cni0 type bridge")
        said = work()
        cls.shim_exit = left.wait(10)
        cls.rules = cls.cluster.host.run("iptables", "-t", "nat", "-S").stdout
        cls.links = cls.cluster.host.run("ip", "link").stdout
        return said

    def test_a_k3s_that_runs_is_refused(self):
        self.assertEqual(self.refused.returncode, 1)
        self.assertRegex(self.refused.stderr, r"k3s runs here: k3s-server \(process \d+\); stop it first: systemctl stop k3s")

    def test_the_plan_says_what_will_happen_and_changes_nothing(self):
        self.assertFalse(self.left)
        for part in (r"node \S+ migrates to mk as the server of the same cluster: \d+ objects from SQLite",
                     "one by one: " + self.nodes["worker"], "2 images are taken", "CoreDNS, Traefik, klipper-lb"):
            self.assertRegex(self.plan, part)

    def test_nothing_of_k3s_is_changed(self):
        self.assertEqual(set(snapshot_of(self.server.k3s.root)), set(self.before))
        self.assertEqual(snapshot_of(self.server.k3s.root), self.before)

    def test_pods_rules_and_devices_of_k3s_are_gone(self):
        self.assertIn("1 pod of k3s still runs here", self.said)
        self.assertEqual(self.shim_exit, -signal.SIGKILL)
        self.assertNotIn("KUBE-SERVICES", self.rules)
        self.assertIn("OTHERS", self.rules)
        self.assertNotIn("cni0", self.links)

    def test_objects_go_on_as_they_were(self):
        self.assertEqual(self.api.get(SHOP + "/configmaps/prices")["data"], {"apple": "1.20", "text": "Grüße\n"})
        self.assertEqual(self.api.get(SHOP + "/secrets/till")["data"], {"code": "MTIzNA=="})
        self.assertEqual(self.api.get(SHOP + "/serviceaccounts/ci")["metadata"]["uid"], self.donor.account)
        lamp = lambda: self.api.get("/apis/example.com/v1/namespaces/shop/lamps/door")["spec"] == {"color": "red"}  # noqa: E731
        eventually(lamp, 20, "the custom resource")
        node = self.api.get(CORE + "/nodes/" + self.nodes["server"])["metadata"]
        self.assertNotIn("finalizers", node)
        self.assertEqual(self.api.request("GET", SHOP + "/pods/gone").status, 404)
        eventually(lambda: self.api.get(SHOP + "/configmaps/flag")["data"] == {"color": "blue"}, 30, "the manifest")

    def test_what_k3s_had_installed_is_left_out(self):
        names = {each["metadata"]["name"] for kind in ("deployments", "daemonsets", "replicasets")
                 for each in self.api.get(f"/apis/apps/v1/namespaces/kube-system/{kind}")["items"]}
        self.assertEqual(names, set())
        self.assertEqual(self.api.get("/api/v1/namespaces/kube-system/pods")["items"], [])
        defined = {each["metadata"]["name"]
                   for each in self.api.get("/apis/apiextensions.k8s.io/v1/customresourcedefinitions")["items"]}
        charts = self.api.get("/apis/helm.cattle.io/v1/helmcharts")["items"]
        self.assertEqual([each["metadata"]["name"] for each in charts], ["wiki"])
        self.assertIn("ingressroutes.traefik.io", defined)
        self.assertNotIn("serverstransporttcps.traefik.io", defined)

    def test_the_volume_of_traefik_stays_bound(self):
        self.assertIn("PersistentVolumeClaim kube-system/traefik of Traefik: it is kept", self.plan)
        claim, volume = self.api.get(TRAEFIK_CLAIMS + "/traefik"), self.api.get(CORE + "/persistentvolumes/acme")
        self.assertEqual((volume["status"]["phase"], volume["spec"]["claimRef"]["uid"]), ("Bound", claim["metadata"]["uid"]))

    def test_pods_run_with_their_images_and_volumes(self):
        eventually(lambda: must_be_ready(self.api.get(SHOP + "/pods/clerk")), 60, "the pod of this node")
        self.assertEqual(self.cluster.exec("shop", "clerk", "cat", "/books/ledger").stdout, "eggs 3\n")
        web = lambda: self.api.get("/apis/apps/v1/namespaces/shop/deployments/web")["status"].get("readyReplicas")  # noqa: E731
        eventually(lambda: web() == 1, 60, "the Deployment")
        front = lambda: self.api.get(SHOP + "/services/front")["status"]["loadBalancer"]["ingress"][0]["ip"]  # noqa: E731
        eventually(lambda: front() == self.cluster.host.address, 60, "an address of mk's load balancer")

    def test_an_image_with_a_digest_may_be_in_no_registry_and_outlasts_pruning(self):
        cluster = self.cluster
        cluster.wait_ready(self.nodes["server"])
        cluster.host.run(cluster.mk, "images", "prune", "--data-dir", cluster.data)
        self.assertIn("airgap:1", cluster.host.run(cluster.mk, "images", "list", "--data-dir", cluster.data).stdout)

    def test_tokens_of_service_accounts_stay_good(self):
        ours = {"namespace": "shop", "serviceaccount": {"name": "ci", "uid": self.donor.account}}
        claims = {"iss": ISSUER, "aud": [ISSUER, "k3s"], "sub": "system:serviceaccount:shop:ci", "iat": 1, "nbf": 1,
                  "exp": 1 << 40, "kubernetes.io": ours}
        token = self.server.k3s.account_token(claims)
        self.assertEqual(self.who(token), "system:serviceaccount:shop:ci")
        self.assertIsNone(self.who(token[:-8] + "AAAAAAAA"))

    def who(self, token):
        client = Client(self.cluster.host.address, 6443, self.api.credentials.with_token(token))
        answer = client.request("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews",
                                {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"})
        return answer.json["status"]["userInfo"]["username"] if answer.status == 201 else None

    def test_secrets_are_encrypted_again(self):
        status = lambda: self.cluster.host.run(fixture.lab.mk, "secrets-encrypt", "status", "--config", "/dev/null",  # noqa: E731
                                               "--data-dir", self.cluster.data).stdout
        eventually(lambda: re.search("enabled(.|\n)*all as this says", status()), 20, "encrypted Secrets")
        with open(self.cluster.log, encoding="utf-8") as log:
            rewritten = re.search(r'as the encryption settings say rewritten="(\d+)"', log.read())
        self.assertGreater(int(rewritten.group(1)), 2)

    def test_settings_go_on(self):
        with open(self.cluster.host.folder + "/config.yaml.d/from-k3s.yaml", encoding="utf-8") as opened:
            text = opened.read()
        for part in ('tls-san:\n  - "edge.shop.example"', 'write-kubeconfig-mode:\n  - "0644"', f'- "{self.nodes["server"]}"'):
            self.assertIn(part, text)
        self.assertIn('flannel-backend:\n  - "vxlan"', text)
        again = self.server.take(check=False)
        self.assertRegex(again.stderr, "taken over from k3s before")

    def pods_of_both_reach_each_other(self):
        """The worker's network is flannel's, set up by hand as flannel does it."""
        eventually(lambda: must_be_ready(self.api.get(SHOP + "/pods/clerk")), 60, "a pod on mk")
        node = self.api.get(CORE + "/nodes/" + self.nodes["server"])
        mac = json.loads(node["metadata"]["annotations"]["flannel.alpha.coreos.com/backend-data"])["VtepMAC"]
        theirs, ours = (self.api.get(CORE + "/nodes/" + self.nodes[role])["spec"]["podCIDR"] for role in ("server", "worker"))
        gateway, own = theirs.partition("/")[0], ours.partition("/")[0]
        for words in (f"link add flannel.1 address {FLANNEL_MAC} type vxlan id 1 dstport 8472 local {self.worker_host.address} "
                      "dev eth0 nolearning", f"addr add {own}/32 dev flannel.1", f"addr add {own[:-1]}2/32 dev lo",
                      "link set flannel.1 up", f"neigh add {gateway} lladdr {mac} dev flannel.1",
                      f"route add {theirs} via {gateway} dev flannel.1 onlink"):
            self.worker_host.run("ip", *words.split())
        self.worker_host.run("bridge", "fdb", "add", mac, "dst", self.cluster.host.address, "dev", "flannel.1")
        answer = lambda: self.cluster.exec("shop", "clerk", "ping", "-c", "1", "-W", "2", own[:-1] + "2")  # noqa: E731
        eventually(lambda: "1 packets received" in answer().stdout, 20, "an answer from the worker's pod")

    def test_workers_follow_and_can_go_back(self):
        self.pods_of_both_reach_each_other()
        machine = Machine(self.cluster, self.worker_host, self.worker_host.folder + "/data")
        shutil.copytree(self.server.k3s.tls, machine.k3s.tls)
        machine.k3s.node(self.nodes["worker"], PASSWORDS["worker"])
        shutil.copy(machine.k3s.tls + "server-ca.crt", machine.k3s.data + "/agent/server-ca.crt")
        shutil.rmtree(machine.k3s.data + "/server")
        url = f"https://{self.cluster.host.address}:6443"
        machine.k3s.service("k3s-agent", "agent", K3S_URL=url, K3S_TOKEN=SERVER_PASSWORD)
        before = snapshot_of(machine.k3s.root)
        self.assertRegex(machine.take("--dry-run").stdout, f"node {self.nodes['worker']} migrates to mk as an agent of https://")
        self.assertRegex(machine.take().stdout, "now start mk: `mk agent`")
        agent = Agent(self.cluster, machine.host, [])
        downloaded = machine.host.folder + "/mk-linux-amd64"
        os.symlink(fixture.lab.mk, downloaded)
        agent.process = machine.host.start(agent.log, downloaded, "agent", *self.cluster.node_flags(machine.host, machine.data))
        self.cluster.wait_ready(self.nodes["worker"])
        self.assertRegex(machine.migrate("--undo", check=False).stderr, "mk runs: mk agent")
        agent.process.stop()
        self.assertRegex(machine.migrate("--undo").stdout, "start k3s: it goes on as it was")
        self.assertEqual(snapshot_of(machine.k3s.root), before)
        self.assertRegex(machine.migrate("--undo", check=False).stderr, "was not taken over from k3s")

    def test_a_stranger_does_not_get_the_name_of_a_worker(self):
        host = fixture.lab.host("stranger")
        self.addCleanup(host.end)
        log = host.folder + "/mk.log"
        flags = [self.nodes["worker"] if word == host.name else word
                 for word in self.cluster.node_flags(host, host.folder + "/data")]
        process = host.start(log, fixture.lab.mk, "agent", "--join", f"https://{self.cluster.host.address}:6443",
                             "--token", self.server.k3s.join_token(), *flags)
        self.assertEqual(process.wait(60), 1)
        with open(log, encoding="utf-8") as opened:
            self.assertRegex(opened.read(), "belongs to another machine")


class OtherStates(unittest.TestCase):
    """Datastores of other kinds, and what cannot be read."""

    def setUp(self):
        self.cluster = Cluster(fixture.lab, "other", agent=False)
        self.addCleanup(self.cluster.host.end)
        self.machine = Machine(self.cluster, self.cluster.host, self.cluster.data)
        self.k3s = self.machine.k3s
        self.k3s.authorities()
        self.k3s.service("k3s", "server", "--cluster-init")

    def entry(self, name, **more):
        value = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "default", "uid": name}, **more}
        return {f"/registry/configmaps/default/{name}": json.dumps(value).encode()}

    def test_embedded_etcd_and_back(self):
        entries = {**self.entry("one", data={"a": "b"}), **{key: value for number in range(300)
                                                            for key, value in self.entry(f"n{number}").items()}}
        self.k3s.etcd(entries, members=3)
        before = snapshot_of(self.k3s.root)
        said = self.machine.take().stdout
        self.assertRegex(said, "301 objects from embedded etcd")
        self.assertRegex(said, "stopped on all 3 servers")
        self.cluster.start()
        self.assertEqual(self.cluster.api.get("/api/v1/namespaces/default/configmaps/one")["data"], {"a": "b"})
        self.assertGreater(len(self.cluster.api.get("/api/v1/namespaces/default/configmaps")["items"]), 300)
        self.cluster.stop()
        self.assertRegex(self.machine.migrate("--undo").stdout, "is kept in .*/server.undone\nstart k3s")
        self.assertEqual(snapshot_of(self.k3s.root), before)
        snapshot = self.k3s.root + "/snapshot"
        os.rename(self.k3s.data + "/server/db/etcd/member/snap/db", snapshot)
        with open(snapshot, "ab") as out:  # as `k3s etcd-snapshot save` has it
            out.write(bytes(32))
        self.assertRegex(self.machine.take("--k3s-snapshot", snapshot).stdout, "301 objects")  # and a second time

    def test_a_network_of_plugins_stays_what_it_is(self):
        self.k3s.sqlite(self.entry("one"))
        self.k3s.service("k3s", "server", "--flannel-backend=none", "--disable-network-policy")
        self.assertNotIn("flannel", self.machine.take().stdout)
        with open(self.cluster.host.folder + "/config.yaml.d/from-k3s.yaml", encoding="utf-8") as opened:
            self.assertRegex(opened.read(), 'flannel-backend:\n  - "none"')

    def test_what_was_encrypted_between_nodes_stays_so(self):
        self.k3s.sqlite(self.entry("one"))
        self.k3s.service("k3s", "server", "--flannel-backend=ipsec")
        self.assertIn("flannel-backend ipsec: wireguard-native takes its place", self.machine.take().stdout)
        with open(self.cluster.host.folder + "/config.yaml.d/from-k3s.yaml", encoding="utf-8") as opened:
            self.assertIn('flannel-backend:\n  - "wireguard-native"', opened.read())

    def test_one_that_was_interrupted_is_done_again(self):
        self.k3s.sqlite(self.entry("one"))
        self.machine.take()
        with open(self.machine.data + "/from-k3s.json", "w", encoding="ascii") as out:
            out.write('{"state":"begun"}')
        with open(self.machine.data + "/server/reset", "w", encoding="ascii") as out:
            out.write("k3s\n")
        early = self.cluster.host.run(*self.cluster.server_words(), check=False)
        self.assertRegex(early.stdout + early.stderr, "interrupted: run `mk migrate --from k3s` again")
        self.machine.take()
        self.cluster.start()
        self.assertEqual(self.cluster.api.request("GET", "/api/v1/namespaces/default/configmaps/one").status, 200)

    def test_services_change_places(self):
        if not os.path.isdir("/etc/systemd/system"):
            self.skipTest("this machine has no folder /etc/systemd/system to put units into")
        host, folder = self.cluster.host, self.cluster.host.folder
        host.run("mount", "-t", "tmpfs", "none", "/etc/systemd/system")  # of the machine underneath
        host.run("sh", "-c", "mkdir -p /run/systemd/system; touch /etc/systemd/system/mk.service /etc/systemd/system/k3s.service")
        os.makedirs(folder + "/bin")
        with open(folder + "/bin/systemctl", "w", encoding="ascii") as out:
            out.write(f'#!/bin/sh\necho "$@" >> {folder}/calls\n')
        os.chmod(folder + "/bin/systemctl", 0o755)
        self.k3s.sqlite(self.entry("one"))
        migrated, undone = [host.run("env", f"PATH={folder}/bin:{os.environ['PATH']}", fixture.lab.mk, "migrate", *words,
                                     *self.cluster.node_flags(host, self.machine.data), check=False)
                            for words in (("--from", "k3s", "--k3s-root", self.k3s.root, "--verify-timeout=1"), ("--undo",))]
        self.assertIn("FAILED: mk does not answer", migrated.stdout)  # this systemctl starts nothing
        self.assertEqual((migrated.returncode, undone.returncode), (1, 0))
        with open(folder + "/calls", encoding="ascii") as calls:
            self.assertEqual(calls.read().splitlines(), [
                "disable --now k3s", "enable mk", "restart --no-block mk",
                "disable --now mk", "enable k3s", "restart --no-block k3s"])

    def test_what_cannot_be_read_is_named_and_nothing_is_changed(self):
        secret = {"/registry/secrets/default/till": b"k8s:enc:kms:v2:vault:xyz"}
        for entries, why in (({**self.entry("one"), "/registry/pods/default/web": b"\x00junk"}, "/registry/pods/default/web"),
                             (secret, "key management service"),
                             ({"/registry/secrets/a/b": self.k3s.encrypt(b"{}")}, "aescbckey")):
            self.k3s.sqlite(entries)
            refused = self.machine.take(check=False)
            self.assertEqual(refused.returncode, 1)
            self.assertRegex(refused.stderr, re.escape(why))
            self.assertFalse(os.path.exists(self.machine.data))
            os.unlink(self.k3s.data + "/server/db/state.db")

    def test_a_state_kept_elsewhere_is_not_read(self):
        self.k3s.sqlite(self.entry("stale"))
        self.k3s.service("k3s", "server", K3S_DATASTORE_ENDPOINT="mysql://root:hidden@tcp(db:3306)/k3s")
        refused = self.machine.take(check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertRegex(refused.stderr, "datastore-endpoint")
        self.assertNotIn("hidden", refused.stderr)

    def test_without_a_state_it_says_so(self):
        refused = self.machine.take(check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertRegex(refused.stderr, "neither .*state.db nor")
        started = self.cluster.host.run(fixture.lab.mk, "server", "--data-dir", self.k3s.data, "--config", "/dev/null",
                                        check=False)
        self.assertRegex(started.stderr + started.stdout, "mk migrate --from k3s")


class Habits(unittest.TestCase):
    """Flags, keys, variables and verbs that people bring along."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "habits", flags=[
            "--cluster-init", "--flannel-backend", "host-gw", "--disable", "traefik,ccm", "--docker",
            "--pause-image=pause", "--kube-scheduler-arg", "v=2", "--kubelet-arg", "feature-gates=A=true",
            "--kube-controller-arg=terminated-pod-gc-threshold=10", "--etcd-snapshot-name", "nightly", "--node-external-ip",
            "203.0.113.7", "--write-kubeconfig-group", "no-such-group"]).start()
        cls.addClassCleanup(cls.cluster.host.end)

    def mk(self, *words, check=True):
        return self.cluster.host.run(fixture.lab.mk, *words, "--config", "/dev/null", "--data-dir", self.cluster.data,
                                     check=check)

    def test_a_server_runs_with_them_and_says_which_have_no_effect(self):
        self.cluster.wait_ready(self.cluster.host.name)
        addresses = self.cluster.api.get(CORE + "/nodes/" + self.cluster.host.name)["status"]["addresses"]
        self.assertIn({"type": "ExternalIP", "address": "203.0.113.7"}, addresses)
        with open(self.cluster.log, encoding="utf-8") as opened:
            log = opened.read()
        for name in ("docker", "pause-image"):
            self.assertIn(f'mk does not have this setting setting="{name}"', log)
        self.assertNotIn('setting="cluster-init"', log)
        for part in ("kubelet-arg feature-gates has no effect", "there is no such component", "no group no-such-group"):
            self.assertIn(part, log)

    def test_certificates_are_shown_and_made_anew(self):
        shown = self.mk("certificate", "check").stdout
        self.assertRegex(shown, r"serving +20\d\d-\S+Z +36\d +the Kubernetes API")
        serving = self.cluster.data + "/server/tls/serving.crt"
        with open(serving, encoding="ascii") as opened:
            before = opened.read()
        self.mk("certificate", "rotate")
        self.cluster.stop()
        self.cluster.start()
        with open(serving, encoding="ascii") as opened:
            self.assertNotEqual(opened.read(), before)

    def test_tokens_and_keys(self):
        lasting = self.mk("token", "create", "--ttl", "0", "--description", "for ever").stdout.strip()
        self.assertRegex(lasting, r"^K10[0-9a-f]{64}::[0-9a-f]{6}\.[0-9a-f]{16}$")
        self.assertRegex(self.mk("token", "list").stdout, "never +for ever")
        self.assertRegex(self.mk("token", "generate").stdout, "^[0-9a-f]{32}\n$")
        self.assertIn("nothing to do", self.mk("secrets-encrypt", "prepare").stdout)

    def test_shells_complete_commands(self):
        script = self.cluster.host.run(fixture.lab.mk, "completion", "bash").stdout
        typed = script.partition("\n")[2] + 'COMP_WORDS=(mk mig); COMP_CWORD=1; __start_mk; echo "${COMPREPLY[@]}"'
        self.assertEqual(self.cluster.host.run("bash", "-c", typed).stdout, "migrate\n")
        home = self.cluster.host.folder
        for _ in range(2):
            self.cluster.host.run("env", "HOME=" + home, fixture.lab.mk, "completion", "bash", "-i")
        with open(home + "/.bashrc", encoding="ascii") as opened:
            self.assertEqual(opened.read(), "source <(mk completion bash)\n")

    def test_crictl_is_led_to_this_node(self):
        folder = self.cluster.host.folder + "/bin"
        os.makedirs(folder)
        with open(folder + "/crictl", "w", encoding="ascii") as out:
            out.write('#!/bin/sh\necho "$CONTAINER_RUNTIME_ENDPOINT" "$@"\n')
        os.chmod(folder + "/crictl", 0o755)
        answer = self.cluster.host.run("env", f"PATH={folder}:/usr/bin:/bin", fixture.lab.mk, "crictl", "ps", "-a")
        self.assertEqual(answer.stdout, "unix:///run/mk/agent/cri.sock ps -a\n")

"""`mk migrate` carries over what k3s' components held, and stops before it loses anything."""

import base64
import hashlib
import http.client
import json
import os
import re
import shutil
import socket
import ssl
import unittest
from pathlib import Path

from k3s import SERVER_PASSWORD, openssl, read_bytes
from k3s.donor import definition, of_addon, of_chart
from k3s.machine import Machine
from lab import fixture, programs
from lab.cluster import Cluster
from lab.dns01 import CREDENTIALS, SERVER, Authority
from lab.fixture import deployment, pod
from lab.wait import eventually
from lab.web import fetch

SYSTEM = "/namespaces/kube-system/"
DATA = "/var/lib/rancher/k3s/"


class Migrations(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "losses", agent=False)
        self.addCleanup(self.cluster.host.end)
        self.machine = Machine(self.cluster, self.cluster.host, self.cluster.data)
        self.k3s, self.entries = self.machine.k3s, {}
        self.k3s.authorities()
        self.put("v1", "ConfigMap", "kept", data={"a": "b"})

    def put(self, version, kind, name, annotations=None, namespace="kube-system", **fields):
        metadata = {"name": name, "uid": kind + name, "generation": 1, "annotations": annotations or {},
                    **({"namespace": namespace} if namespace else {})}
        key = "/".join(filter(None, ("/registry", version.rpartition("/")[0], kind.lower() + "s", namespace, name)))
        self.entries[key] = json.dumps({"apiVersion": version, "kind": kind, "metadata": metadata, **fields}).encode()
        return key

    def put_chart(self, name, annotations=None, succeeded=1):
        for kind in ("HelmChart", "HelmChartConfig"):
            plural = kind.lower() + "s"
            spec = definition("helm.cattle.io", plural, kind)["spec"]
            spec["names"].update(singular=kind.lower(), listKind=kind + "List")
            spec["versions"][0]["subresources"] = {"status": {}}
            self.put("apiextensions.k8s.io/v1", "CustomResourceDefinition", plural + ".helm.cattle.io", namespace="", spec=spec,
                     status={"acceptedNames": spec["names"], "storedVersions": ["v1"], "conditions": [
                         {"type": each, "status": "True"} for each in ("NamesAccepted", "Established")]})
        self.put("helm.cattle.io/v1", "HelmChart", name, annotations, spec={"chart": name})
        key = self.put("batch/v1", "Job", "helm-install-" + name, status={"succeeded": succeeded}, spec={
            "managedBy": "a.test/nobody", "manualSelector": True, "selector": {"matchLabels": {"app": name}},
            "template": deployment(name, spec={"restartPolicy": "OnFailure"})["spec"]["template"]})
        job = json.loads(self.entries[key])
        job["metadata"]["labels"] = {"helmcharts.helm.cattle.io/chart": name}
        self.entries[key] = json.dumps(job).encode()

    def put_ingress(self, annotations=None, **spec):
        self.put("networking.k8s.io/v1", "Ingress", "admin", annotations, spec={
            "ingressClassName": "traefik", **spec, "rules": [{"host": "shop.test", "http": {"paths": [
                {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "web", "port": {"number": 80}}}}]}}]})

    def take(self, *words, **options):
        self.k3s.sqlite(self.entries)
        return self.machine.take(*words, **options)

    def settings(self):
        return Path(self.cluster.host.folder, "config.yaml.d/from-k3s.yaml").read_text()

    def second_machine(self):
        host = fixture.lab.host("second")
        self.addCleanup(host.end)
        machine = Machine(self.cluster, host, host.folder + "/data")
        shutil.copytree(self.k3s.root, machine.k3s.root)
        return machine

    def test_a_loss_stops_the_migration_until_it_is_accepted(self):
        lost = self.put("settings.k8s.io/v1alpha1", "PodPreset", "old").replace("settings.k8s.io/", "")
        self.entries[lost] = self.entries.popitem()[1]
        self.entries.update({"calico/ipam": b"1", "/bootstrap/0123": b"sealed"})
        refused = self.take(check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertRegex(refused.stdout, f"--accept-losses\n  {lost}: .*PodPreset.*\n  calico/ipam: .*\n$")
        self.assertRegex(refused.stdout, r"disk space: \d+ MiB")
        self.assertFalse(os.path.exists(self.machine.data))
        self.assertIn("5 keys: 1 converted, 0 replaced by parts of mk, 2 internal, 2 lost", self.take("--accept-losses").stdout)
        for name in ("from-k3s-keys.txt", "from-k3s-expected.json"):
            self.assertEqual(Path(self.machine.data, name).stat().st_mode & 0o77, 0)

    def test_settings_that_a_cluster_may_depend_on_are_losses(self):
        self.k3s.service("k3s", "server", "--snapshotter", "native", "--advertise-port", "6443", "--pause-image", "pause",
                         "--supervisor-port", "9345", "--system-default-registry", "registry.test")
        others, losses = self.take(check=False).stdout.split("--accept-losses\n")
        self.assertEqual(re.findall(r"the setting (\S+):", losses), ["supervisor-port", "snapshotter"])
        self.assertRegex(others, "(?s)mk does not have\n  advertise-port.*pause-image")
        self.take("--accept-losses")
        self.assertIn('system-default-registry:\n  - "registry.test"', self.settings())

    def test_the_plan_names_what_the_pods_of_the_node_would_lack(self):
        node = self.cluster.host.name
        self.k3s.node(node, "0123456789abcdef0123456789abcdef")
        driver = pod("driver", env=[{"name": "KUBERNETES_SERVICE_PORT", "value": "6444"}], spec={"nodeName": node, "volumes": [
            {"name": name, "hostPath": {"path": f"/{name}/lib/kubelet/plugins"}} for name in ("var", "ssd")]})
        self.put("v1", "Pod", "driver", spec=driver["spec"])
        losses = lambda: self.take("--dry-run").stdout.partition("--accept-losses\n")[2]  # noqa: E731
        self.assertRegex(losses(), "^  Pod kube-system/driver reaches the API through port 6444.*\n$")
        kubelet = self.k3s.root + "/var/lib/kubelet"
        os.symlink("/ssd", kubelet)
        self.assertRegex(losses(), "/var/lib/kubelet is a link.*kube-system/driver")
        os.remove(kubelet)
        os.mkdir(kubelet)
        self.cluster.host.run("mount", "-t", "tmpfs", "tmpfs", kubelet)
        self.assertRegex(losses(), "/var/lib/kubelet is a mount point.*kube-system/driver")
        self.k3s.service("k3s", "server", "--kubelet-arg", "root-dir=/ssd/lib/kubelet/")
        self.assertRegex(losses(), r"/ssd/lib/kubelet \(root-dir\).*kube-system/driver")

    def test_the_plan_says_whether_multus_goes_on(self):
        node = self.cluster.host.name
        self.k3s.node(node, "0123456789abcdef0123456789abcdef")
        self.put("v1", "Pod", "hass", {"k8s.v1.cni.cncf.io/networks": "lan"}, spec=pod("hass", spec={"nodeName": node})["spec"])
        self.assertRegex(self.take("--dry-run").stdout, "--accept-losses\n.*without their second network: kube-system/hass\n")
        multus = pod("multus", volumeMounts=[{"name": "cni", "mountPath": "/cni"}], spec={
            "nodeName": node, "volumes": [{"name": "cni", "hostPath": {"path": DATA + "agent/etc/cni/net.d/"}}]})
        self.put("v1", "Pod", "multus", spec=multus["spec"])
        self.put("v1", "Pod", "far", {"k8s.v1.cni.cncf.io/networks": "lan"}, spec=pod("far", spec={"nodeName": "far"})["spec"])
        plan = self.take("--dry-run").stdout
        self.assertIn("pods of other nodes ask Multus", plan)
        self.assertIn(f"go on using {DATA}agent/etc/cni/net.d and", plan)
        self.assertNotIn("--accept-losses", plan)

    def test_the_plan_names_lost_runtimes_and_the_setting_of_longhorn(self):
        node = self.cluster.host.name
        self.k3s.node(node, "0123456789abcdef0123456789abcdef")
        self.k3s.service("k3s", "server", "--default-runtime", "kata")
        for name, handler in (("wasm", "spin"), ("plain", "runc"), ("unused", "wasmer")):
            self.put("node.k8s.io/v1", "RuntimeClass", name, namespace="", handler=handler)
        for name in ("wasm", "plain"):
            self.put("v1", "Pod", name, spec=pod(name, spec={"nodeName": node, "runtimeClassName": name})["spec"])
        self.put("apps/v1", "Deployment", "deployer", spec=deployment("a", command=["longhorn-manager", "deploy-driver"])["spec"])
        notes, losses = self.take(check=False).stdout.split("--accept-losses\n")
        self.assertRegex(notes, "Deployment kube-system/deployer: .*csi.kubeletRootDir")
        self.assertRegex(losses, '^  --default-runtime.*"kata".*\n.*"spin".*shim.*: kube-system/wasm\n$')

    def test_volumes_behind_a_linked_kubelet_directory_are_unmounted_unless_they_are_those_of_mk(self):
        host, disk = self.cluster.host, self.cluster.host.folder + "/disk"
        os.makedirs(disk + "/pods/a")
        os.symlink(disk, disk + "-link")
        host.run("mount", "-t", "tmpfs", "tmpfs", disk + "/pods/a")
        self.k3s.service("k3s", "server", "--kubelet-arg", f"root-dir={disk}-link")
        Path(disk, "node-password").touch()
        self.take()
        self.assertIn(disk, host.run("cat", "/proc/mounts").stdout)
        self.machine.migrate("--undo")
        Path(disk, "node-password").unlink()
        self.machine.take()
        self.assertNotIn(disk, host.run("cat", "/proc/mounts").stdout)

    def test_rules_of_k3s_are_removed_from_every_backend(self):
        programs = [f"{family}-{backend}" for family in ("iptables", "ip6tables") for backend in ("nft", "legacy")]
        for program in programs:
            self.cluster.host.run("sh", "-ec", f"for chain in KUBE-SERVICES OTHERS; do {program} -t nat -N $chain; "
                                               f"{program} -t nat -A PREROUTING -j $chain; done")
        self.cluster.host.run("nft", "; ".join(f"add table {table}; add chain {table} services"
                                               for table in ("ip kube-proxy", "ip6 flannel-ipv6", "ip own")))
        self.take()
        for program in programs:
            rules = self.cluster.host.run(program, "-t", "nat", "-S", "PREROUTING").stdout
            self.assertEqual(re.findall(r"-j (\S+)", rules), ["OTHERS"], program)
        tables = self.cluster.host.run("nft", "list", "tables").stdout
        self.assertCountEqual(re.findall(r"(\S+)\n", tables), ["nat", "nat", "own"])

    def test_legacy_rules_are_removed_with_the_program_of_k3s_or_are_a_loss(self):
        host, program = self.cluster.host, "/usr/sbin/xtables-legacy-multi"
        host.run("iptables-legacy", "-t", "nat", "-N", "KUBE-SERVICES")
        host.run("mount", "--bind", "/dev/null", program)
        self.assertRegex(self.take(check=False).stdout, "--accept-losses\n  the legacy iptables tables")
        bundled = self.k3s.root + DATA + "data/current/bin/aux"
        os.makedirs(bundled)
        bundled = shutil.copy(program, bundled)
        self.take()
        self.assertNotIn("KUBE-SERVICES", host.run(bundled, "iptables-save").stdout)

    def test_an_ipv6_cluster_keeps_the_ranges_that_k3s_chose(self):
        self.put("v1", "Service", "kubernetes", namespace="default", spec={"clusterIP": "fd00:43::1"})
        self.take()
        self.assertIn('cluster-cidr:\n  - "fd00:42::/56"\nservice-cidr:\n  - "fd00:43::/112"', self.settings())

    def test_mk_inherits_the_default_ingress_class(self):
        self.put_chart("traefik", of_addon("traefik"))
        default = {"ingressclass.kubernetes.io/is-default-class": "true"}
        self.put("networking.k8s.io/v1", "IngressClass", "traefik", {**of_chart("traefik"), **default}, namespace="")
        self.put("networking.k8s.io/v1", "IngressClass", "tailscale", namespace="", spec={"controller": "a.test/other"})
        self.take()
        self.cluster.start()
        made = self.cluster.api.create("/apis/networking.k8s.io/v1/namespaces/default/ingresses", {
            "metadata": {"name": "plain"}, "spec": {"rules": [{"host": "shop.test"}]}})
        self.assertEqual(made["spec"]["ingressClassName"], "mk")

    def test_a_full_disk_stops_the_migration(self):
        os.makedirs(self.machine.data)
        self.cluster.host.run("mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", self.machine.data)
        self.assertIn("too little space", self.take(check=False).stderr)

    def test_the_verification_finds_missing_and_different_objects(self):
        self.put("v1", "ConfigMap", "other")
        self.k3s.service("k3s", "server", "--disable-agent")
        self.take()
        verify = lambda: self.machine.migrate("--verify", "--verify-timeout=0", check=False)  # noqa: E731
        self.assertIn("FAILED: mk does not answer", verify().stdout)
        self.cluster.start()
        self.assertIn("objects that are equal: 2", self.machine.migrate("--verify").stdout)
        self.cluster.api.delete(f"/api/v1{SYSTEM}configmaps/kept")
        expected = Path(self.machine.data, "from-k3s-expected.json")
        expected.write_text(expected.read_text().replace('"digest":"', '"digest":"0'))
        failed = verify()
        self.assertEqual(failed.returncode, 1)
        self.assertRegex(failed.stdout, "kube-system/kept is missing\n.*kube-system/other differs")
        self.assertIn("mk migrate --undo", failed.stderr)

    def test_traefik_can_be_kept_for_a_protection_that_mk_lacks(self):
        self.put_chart("traefik", of_addon("traefik"))
        self.put("networking.k8s.io/v1", "IngressClass", "traefik", of_chart("traefik"), namespace="")
        self.put_ingress({"traefik.ingress.kubernetes.io/router.middlewares": "auth@file"})
        self.assertRegex(self.take(check=False).stdout, "(?s)--keep-traefik.*--accept-losses\n  Ingress kube-system/admin")
        self.assertIn("HelmChart kube-system/traefik: mk adopts", self.take("--keep-traefik").stdout)
        self.assertIn('disable+:\n  - "gateway"', self.settings())
        self.cluster.start().api.get("/apis/networking.k8s.io/v1/ingressclasses/traefik")

    def test_the_gateway_has_the_settings_and_certificates_of_traefik(self):
        key = self.k3s.tls + "service.key"
        certificate = openssl("req", "-x509", "-key", key, "-subj", "/CN=shop.test", "-addext", "subjectAltName=DNS:shop.test")
        self.k3s.write("/srv/traefik/acme.json", json.dumps({"le": {"Account": {}, "Certificates": [
            {"domain": {"main": "shop.test"}, "certificate": base64.b64encode(certificate).decode(),
             "key": base64.b64encode(read_bytes(key)).decode(), "Store": "default"}]}}))
        self.put("v1", "PersistentVolume", "acme", namespace="", spec={
            "local": {"path": "/srv/traefik"}, "claimRef": {"namespace": "kube-system", "name": "traefik"}})
        self.put_chart("traefik", of_addon("traefik"))
        self.put("helm.cattle.io/v1", "HelmChartConfig", "traefik", spec={"valuesContent": json.dumps({
            "ports": {"web": {"redirectTo": {"port": "websecure"}}},
            "certificatesResolvers": {"le": {"acme": {"email": "a@shop.test", "caServer": "https://127.0.0.1:1/"}}}})})
        self.put_ingress({"traefik.ingress.kubernetes.io/router.tls.certresolver": "le"}, tls=[{"hosts": ["shop.test"]}])
        self.assertRegex(self.take().stdout, "(?s)HelmChartConfig kube-system/traefik.*acme.json: 1")
        self.cluster.agent = True
        address = self.cluster.start().host.address

        def is_served():
            with socket.create_connection((address, 443), 10) as plain:
                ssl.create_default_context(cadata=certificate.decode()).wrap_socket(plain, server_hostname="shop.test").close()
            connection = http.client.HTTPConnection(address, timeout=10)
            self.addCleanup(connection.close)
            connection.request("GET", "/", headers={"Host": "shop.test"})
            return connection.getresponse().getheader("Location") == "https://shop.test/"

        eventually(is_served, 60, "the certificate and the redirect")

    def test_the_dns_challenge_of_traefik_orders_the_wildcard_of_a_route(self):
        authority = Authority(self.cluster.host)
        self.put_chart("traefik", of_addon("traefik"))
        self.put("v1", "Secret", "tsig", data={"key": base64.b64encode(CREDENTIALS["RFC2136_TSIG_SECRET"].encode()).decode()})
        self.put("v1", "ConfigMap", "mk-gateway", data={"acme-ca": authority.ca})
        source = {"name": "tsig", "key": "key"}
        variables = [{"name": name, "value": value} for name, value in CREDENTIALS.items() if not name.endswith("SECRET")]
        self.put("helm.cattle.io/v1", "HelmChartConfig", "traefik", spec={"valuesContent": json.dumps({
            "additionalArguments": ["--certificatesresolvers.le.acme." + each for each in (
                "caserver=" + SERVER, "dnschallenge=true", "dnschallenge.provider=rfc2136", "dnschallenge.delaybeforecheck=1",
                "dnschallenge.resolvers=127.0.0.1:53", "dnschallenge.disablepropagationcheck=true")],
            "env": [*variables, {"name": "RFC2136_TSIG_SECRET", "valueFrom": {"secretKeyRef": source}}]})})
        self.put_ingress({"traefik.ingress.kubernetes.io/router.tls.certresolver": "le",
                          "traefik.ingress.kubernetes.io/router.tls.domains.0.main": "*.home.example"})
        self.k3s.write("/srv/traefik/acme.json", "")
        self.put("v1", "PersistentVolume", "acme", namespace="", spec={
            "local": {"path": "/srv/traefik"}, "claimRef": {"namespace": "kube-system", "name": "traefik"}})
        self.assertIn("lego has the provider rfc2136", self.take().stdout)
        self.cluster.agent = True
        address = self.cluster.start().host.address
        eventually(lambda: fetch(address, "https://nas.home.example/", tls=authority.trusting), 90, "the wildcard")

    def test_a_dns_provider_that_lego_lacks_is_a_loss(self):
        programs.need("lego")
        self.put_chart("traefik", of_addon("traefik"))
        self.put("helm.cattle.io/v1", "HelmChartConfig", "traefik", spec={"valuesContent": json.dumps({
            "additionalArguments": ["--certificatesresolvers.le.acme.dnschallenge.provider=cloudflare"]})})
        self.assertRegex(self.take(check=False).stdout,
                         "(?s)--accept-losses\n.*lacks the provider cloudflare.*github.com/go-acme/lego/releases")

    def test_an_installed_chart_runs_no_job_until_it_changes(self):
        self.put_chart("wiki")
        self.put_chart("failed", succeeded=0)
        self.k3s.write(DATA + "server/manifests/wiki.yaml",
                       "{apiVersion: helm.cattle.io/v1, kind: HelmChart, spec: {chart: wiki},"
                       " metadata: {name: wiki, namespace: kube-system, labels: {applied: again}}}")
        self.take()
        api = self.cluster.start().api
        chart = f"/apis/helm.cattle.io/v1{SYSTEM}helmcharts/wiki"

        def has_new_job(name):
            return api.get(f"/apis/batch/v1{SYSTEM}jobs/helm-install-{name}")["metadata"]["uid"] != "Jobhelm-install-" + name

        eventually(lambda: api.get(chart)["metadata"]["labels"]["applied"], 60, "the manifest")
        eventually(lambda: len(api.get(chart)["metadata"]["annotations"]["mk.io/adopted"]) == 64, 30, "the adoption")
        eventually(lambda: has_new_job("failed"), 30, "a Job for the chart that k3s had not installed")
        self.assertFalse(has_new_job("wiki"))
        api.patch("merge", chart, {"spec": {"version": "2"}})
        eventually(lambda: has_new_job("wiki"), 30, "a Job for the new version")
        self.assertNotIn("mk.io/adopted", api.get(chart)["metadata"].get("annotations", {}))

    def test_everybody_may_read_static_files_and_nothing_beside_them(self):
        chart = bytes(range(256)) * 1000
        self.k3s.write(DATA + "server/static/charts/wiki-1+up2.tgz", chart)
        self.take()
        os.symlink("..", self.machine.data + "/server/static/link")
        anybody = self.cluster.start().client(self.cluster.credentials().nobody())
        self.assertEqual(anybody.request("GET", "/static/charts/wiki-1+up2.tgz").body, chart)
        self.assertIn(anybody.request("DELETE", "/static/charts/wiki-1+up2.tgz").status, (401, 403))
        for path in ("", "charts", "../token", "%2e%2e/token", "..%2ftoken", "link/token", self.machine.data + "/server/token"):
            self.assertIn(anybody.request("GET", "/static/" + path).status, (400, 401, 403), path)

    def test_variables_files_and_the_storage_path_come_along(self):
        self.k3s.service("k3s", "server", CONTAINERD_HTTPS_PROXY="http://me:hidden@proxy.test", no_proxy="a.test", GOGC="50")
        self.k3s.write("/etc/systemd/system/k3s.service.d/ranges.conf",
                       "[Service]\nExecStart=\nExecStart=/usr/local/bin/k3s server --cluster-cidr 10.52.0.0/16\n")
        self.k3s.write(DATA + "agent/images/own.tar", "archive")
        os.makedirs(self.k3s.data + "/server/manifests")
        os.symlink(self.k3s.write("/srv/shop.yaml", "{}"), self.k3s.data + "/server/manifests/linked.yaml")
        self.put("v1", "ConfigMap", "local-path-config", of_addon("local-storage"), data={"config.json": json.dumps(
            {"nodePathMap": [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": ["/mnt/hdd"]}]})})
        self.k3s.write(DATA + "server/manifests/coredns.yaml.skip", "")
        environment = Path(self.cluster.host.folder, "service.env")
        environment.write_text("OWN=1\n")
        said = self.take().stdout
        self.assertRegex(said, "(?s)GOGC.*local-path-config.*/mnt/hdd.*coredns.yaml.skip.*CONTAINERD_HTTPS_PROXY, NO_PROXY")
        self.assertNotIn("hidden", said)
        self.assertEqual(environment.read_text(), "OWN=1\nCONTAINERD_HTTPS_PROXY='http://me:hidden@proxy.test'\n"
                                                  "NO_PROXY='a.test,.svc,.cluster.local,10.52.0.0/16,10.43.0.0/16'\n")
        self.assertEqual(environment.stat().st_mode & 0o77, 0)
        self.assertIn('default-local-storage-path:\n  - "/mnt/hdd"', self.settings())
        self.assertEqual(Path(self.machine.data, "agent/images/own.tar").read_text(), "archive")
        self.assertEqual(Path(self.machine.data, "server/manifests/linked.yaml").read_text(), "{}")
        self.assertIn("no dry run", self.machine.migrate("--undo", "--dry-run", check=False).stderr)
        self.machine.migrate("--undo")
        self.assertEqual(environment.read_text(), "OWN=1\n")

    def test_an_agent_joins_with_the_token_of_a_custom_ca(self):
        tls, chain, signer = self.k3s.tls, b"", ()
        for name in ("root", "intermediate", "server"):
            key, certificate = f"{tls}{name}-ca.key", f"{tls}{name}-ca.crt"
            openssl("ecparam", "-name", "prime256v1", "-genkey", "-out", key)
            chain = openssl("req", "-x509", "-key", key, "-days", "3650", "-subj", "/CN=" + name, *signer) + chain
            Path(certificate).write_bytes(chain)
            signer = ("-CA", certificate, "-CAkey", key)
        root = hashlib.sha256(openssl("x509", "-in", tls + "root-ca.crt", "-outform", "DER")).hexdigest()
        self.take()
        self.cluster.start()
        agent = self.second_machine()
        agent.k3s.node(agent.host.name, "0123456789abcdef0123456789abcdef")
        agent.k3s.write(DATA + "agent/server-ca.crt", chain)
        agent.k3s.service("k3s-agent", "agent", K3S_URL=f"https://{self.cluster.host.at(6443)}",
                          K3S_TOKEN=f"K10{root}::node:{SERVER_PASSWORD}")
        self.assertNotIn("preStop", agent.take().stdout)  # k3s' certificate may list the node's pods
        agent.host.start(agent.host.folder + "/mk.log", fixture.lab.mk, "agent", *self.cluster.node_flags(agent.host, agent.data))
        self.assertIn("the migration is verified", agent.migrate("--verify", "--verify-timeout=100").stdout)

    def test_a_server_with_a_newer_etcd_names_the_writes_that_the_cluster_lacks(self):
        url = f"https://{self.cluster.host.at(6443)}"
        self.k3s.kubeconfig(url)
        self.k3s.etcd(self.entries, members=3)
        self.assertIn("etcd is at revision 300001 here", self.machine.take().stdout)
        self.cluster.start()
        second = self.second_machine()
        second.k3s.service("k3s", "server", "--server", url)
        late = self.put("v1", "ConfigMap", "late")
        second.k3s.etcd(self.entries, members=3, deleted_later=[late, "/registry/leases/kube-node-lease/a"])
        refused = second.take(check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertRegex(refused.stdout, f"--accept-losses\n  {late}: it changed after revision 300001.*\n$")
        self.assertIn("1 object from embedded etcd", second.take("--first-server", "--dry-run").stdout)
        self.cluster.stop()
        self.machine.migrate("--undo")
        self.assertIn("as a server of " + url, self.machine.take("--join", url, "--dry-run").stdout)

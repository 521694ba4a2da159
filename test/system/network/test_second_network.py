"""CNI plugins that a pod adds to mk's own pod network (docs/second-network.md)."""

import glob
import json
import os
import pathlib
import re
import unittest
from typing import Any

import yaml

from lab import cni, fixture
from lab.cluster import Cluster, must_be_ready
from lab.fixture import pod
from lab.host import Host
from lab.laboratory import Image, tools_layer, write_tarball
from lab.manual import DOCS, page_blocks, shell
from lab.wait import eventually

CORE = "/api/v1/namespaces/default"
PYTHON = "/usr/bin/python3"  # Debian's, which has zeroconf
EXAMPLE = DOCS.parent / "examples/second-network/hello.yaml"
WEB = ["/bin/sh", "-c", "mkdir -p /tmp/www && hostname > /tmp/www/name && exec httpd -f -p 80 -h /tmp/www"]
DISCOVER = """
import socket, sys, time, zeroconf
asker, query = zeroconf.Zeroconf(interfaces=[sys.argv[1]]), zeroconf.DNSOutgoing(0)
query.add_question(zeroconf.DNSQuestion("hello.local.", 1, 1))
while not (found := asker.cache.entries_with_name("hello.local.")):
    asker.send(query)
    time.sleep(0.2)
print(socket.inet_ntoa(list(found)[0].address))
"""


def own_var_lib(host: Host) -> None:
    """The host's /var/lib is in its folder, where it outlasts a reboot."""
    folder = os.path.join(host.folder, "var-lib")
    host.run("sh", "-c", f"mkdir -p {folder} && mount --bind {folder} /var/lib && mount --make-rshared /")


def example_image(path: str) -> str:
    """Debian's Python under the name of the example's image."""
    layer, python = tools_layer(), os.path.realpath(PYTHON)
    library = python.replace("/bin/", "/lib/")
    layer.program("/usr/bin/python3", python)
    for pattern in ("*.py", "encodings/*.py", "collections/*.py"):
        for file in glob.glob(f"{library}/{pattern}"):
            layer.file(file, os.path.realpath(file))
    name = list(yaml.safe_load_all(EXAMPLE.read_text()))[2]["spec"]["containers"][0]["image"]
    write_tarball(path, [Image(name, [layer], {"Env": ["PATH=/usr/bin:/bin"]})])
    return path


def start_router(host: Host) -> pathlib.Path:
    """Starts a DHCP server for the laboratory's network, and returns its file of leases."""
    leases, network = pathlib.Path(host.folder, "leases"), fixture.lab.NETWORK
    host.start(host.folder + "/dnsmasq.log", "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0", "--no-ping",
               "--interface=eth0", f"--dhcp-range={network}.230,{network}.250", f"--dhcp-leasefile={leases}")
    eventually(leases.exists, 10, "dnsmasq")
    return leases


def discover(host: Host) -> str:
    return str(host.run(PYTHON, "-c", DISCOVER, host.address).stdout.strip())


class WithInstaller(unittest.TestCase):
    cluster: Cluster
    host: Host
    data: str

    def create(self, body: dict[str, Any]) -> None:
        self.cluster.api.create(CORE + "/pods", body)

    def ready(self, name: str) -> str:
        eventually(lambda: must_be_ready(self.cluster.pod("default", name)), 60, f"pod {name} ready")
        return str(self.cluster.pod("default", name)["status"]["podIP"])

    def remove(self, name: str) -> None:
        self.cluster.api.delete(f"{CORE}/pods/{name}")
        eventually(lambda: self.cluster.api.request("GET", f"{CORE}/pods/{name}").status == 404, 40, f"pod {name} gone")

    def events(self, name: str) -> str:
        found = self.cluster.api.get(f"/api/v1/events?fieldSelector=involvedObject.name%3D{name}")["items"]
        return "\n".join(f"{each['reason']}: {each['message']}" for each in found)

    def wait_event(self, name: str, pattern: str) -> None:
        eventually(lambda: self.assertRegex(self.events(name), pattern) or True, 40, pattern)

    def start_installer(self, directory: str, read_only: bool = False) -> None:
        """The test writes the files that this pod would write."""
        self.create(pod("installer", volumeMounts=[{"name": "cni", "mountPath": "/cni", "readOnly": read_only}], spec={
            "hostNetwork": True, "volumes": [{"name": "cni", "hostPath": {"path": directory}}]}))
        self.ready("installer")

    def file(self, path: str) -> pathlib.Path:
        return pathlib.Path(f"/proc/{self.host.first_pid}/root{path}")

    def offers(self, directory: str = cni.CONFIGURATION) -> list[pathlib.Path]:
        return list(self.file(directory).glob("01-mk-*.conflist"))

    def leased(self) -> list[str]:
        """The addresses of pods, without those of the network check."""
        leases = json.loads(pathlib.Path(self.data, "agent/network/ipam.json").read_text())["leases"]
        return sorted(address for owner, address in leases.items() if re.match(r"[0-9a-f]{8}-", owner))

    def page(self, port: int, client: Host | None = None) -> str:
        url = f"http://{self.host.at(port)}/name"
        done = (client or self.host).run("curl", "-sf", "-m", "2", "--noproxy", "*", url, check=False)
        return str(done.stdout.strip())


class Chained(WithInstaller):
    def setUp(self) -> None:
        cni.need_plugins()
        self.cluster = cni.cluster(fixture.lab, "chained", flags=())
        self.host, self.data = self.cluster.host, self.cluster.data
        self.addCleanup(self.host.end)
        # Files of an earlier cluster, with a plugin that would fail.
        cni.install(self.host, cni.network(self.host, "10.9.0.0/24"))
        earlier = {"type": "mk", "dataDir": self.data + "/agent/network", "id": "0" * 32}
        cni.configure(self.host, {"cniVersion": "1.0.0", "name": "mk", "plugins": [earlier, {"type": "gone"}]}, "00-old.conflist")
        self.cluster.start().with_node()
        eventually(lambda: self.cluster.api.get(CORE + "/serviceaccounts/default"))

    def append(self, *plugins: dict[str, Any]) -> None:
        [path] = self.offers()
        offer, new = json.loads(path.read_text()), path.with_suffix(".new")
        offer["plugins"][1:] = plugins
        new.touch(path.stat().st_mode)
        new.write_text(json.dumps(offer))
        new.rename(path)

    def namespaces(self) -> list[pathlib.Path]:
        return list(self.file("/run/netns").glob("cni-*"))

    def test_a_chain_counts_while_its_installer_runs(self) -> None:
        self.start_installer(cni.CONFIGURATION, read_only=True)
        self.assertEqual(self.offers(), [])
        self.remove("installer")
        self.start_installer(cni.CONFIGURATION)
        self.create(pod("plain", WEB))
        plain = self.ready("plain")
        self.assertEqual(self.namespaces(), [])

        self.append({"type": "bandwidth", "capabilities": {"bandwidth": True}})
        limited = pod("limited", WEB, ports=[{"containerPort": 80, "hostPort": 8080}])
        limited["metadata"]["annotations"] = {"kubernetes.io/ingress-bandwidth": "8M"}
        self.create(limited)
        address = self.ready("limited")
        self.assertRegex(self.host.run("tc", "qdisc").stdout, "tbf .* dev vethmk.* rate 8Mbit")
        self.assertNotIn("AnnotationIgnored", self.events("limited"))
        self.first_interface_works()
        self.only_root_uses_the_plugin()
        self.failures_leave_nothing([plain, address])

        self.append({"type": "gone"})
        self.remove("installer")
        eventually(lambda: not self.offers(), 20, "the end of the offer")
        self.create(pod("later"))
        later = self.ready("later")
        self.remove("limited")
        self.assertEqual((self.leased(), self.namespaces()), (sorted([plain, later]), []))

        self.start_installer(cni.CONFIGURATION)
        self.assertEqual(self.cluster.stop(), 0)
        self.host.run(self.cluster.mk, "cleanup", "--data-dir", self.data, "--root-cgroup", self.host.cgroup)
        self.assertEqual(sorted(os.listdir(self.file(cni.CONFIGURATION))), ["00-old.conflist", "10-pods.conflist"])
        self.assertEqual(sorted(os.listdir(self.file(cni.PROGRAMS))), sorted([*os.listdir(cni.PLUGINS), "hanging"]))

    def test_a_hanging_plugin_holds_up_only_its_own_pods(self) -> None:
        self.start_installer(cni.CONFIGURATION)
        waiting = self.file(cni.PROGRAMS + "/waiting")
        waiting.write_text("""#!/bin/sh
case $CNI_COMMAND:$CNI_ARGS in ADD:*POD_NAME=stuck*)
  touch /run/stuck-$CNI_CONTAINERID; until [ -e /run/answer ]; do sleep 0.2; done ;;
esac
exec "${0%/*}/tuning"
""")
        waiting.chmod(0o755)
        self.append({"type": "waiting"})
        for number in range(6):
            self.create(pod(f"stuck-{number}"))
        eventually(lambda: len(list(self.file("/run").glob("stuck-*"))) == 6, 40, "six plugins that wait")
        self.create(pod("plain"))
        self.ready("plain")
        self.assertNotIn("timed out", self.events("stuck-0"))
        self.file("/run/answer").touch()
        self.ready("stuck-0")

    def test_an_installer_that_has_ended_counts_no_more(self) -> None:
        self.create(pod("installer", ["/bin/sh", "-c", "ls /cni/01-mk-*"], volumeMounts=[{"name": "cni", "mountPath": "/cni"}],
                        spec={"restartPolicy": "Never", "volumes": [{"name": "cni", "hostPath": {"path": cni.CONFIGURATION}}]}))
        eventually(lambda: self.cluster.pod("default", "installer")["status"]["phase"] == "Succeeded", 40, "the installer's end")
        eventually(lambda: not self.offers(), 20, "the end of the offer")

    def first_interface_works(self) -> None:
        def fetch() -> str:
            done = self.cluster.exec("default", "plain", "timeout", "1", "wget", "-qO-", "http://front/name", check=False)
            return str(done.stdout.strip())

        self.cluster.api.create(CORE + "/services", {"metadata": {"name": "front"}, "spec": {
            "selector": {"app": "limited"}, "ports": [{"port": 80}]}})
        eventually(lambda: fetch() == "limited" and self.page(8080) == "limited", 20, "the Service and the host port")
        self.cluster.api.create("/apis/networking.k8s.io/v1/namespaces/default/networkpolicies", {
            "metadata": {"name": "closed"}, "spec": {"podSelector": {"matchLabels": {"app": "limited"}}}})
        eventually(lambda: fetch() == "", 20, "the policy")

    def only_root_uses_the_plugin(self) -> None:
        plugin = cni.PROGRAMS + "/mk"
        paths = (*self.offers(), self.file(plugin), self.file(self.data + "/agent/network/links"))
        modes = [path.stat().st_mode & 0o777 for path in paths]
        self.assertEqual(modes, [0o600, 0o700, 0o700])
        for container in ("0" * 64, "../ipam.json"):
            done = self.host.run("sh", "-c", f"echo {{}} | CNI_COMMAND=ADD CNI_IFNAME=eth0 CNI_CONTAINERID={container} {plugin}",
                                 check=False)
            self.assertIn("of a pod that mk is starting", json.loads(done.stdout)["msg"])

    def failures_leave_nothing(self, addresses: list[str]) -> None:
        self.append({"type": "tuning", "mtu": "a text fails both ADD and DEL"})
        self.create(pod("failing"))
        self.wait_event("failing", 'FailedCreatePodSandBox.*plugin type="tuning" failed')
        self.append({"type": "tuning", "mtu": 1300})
        self.ready("failing")
        self.assertIn("mtu 1300", self.cluster.exec("default", "failing", "ip", "link", "show", "eth0").stdout)
        self.remove("failing")
        self.assertEqual((self.leased(), len(self.namespaces())), (sorted(addresses), 1))

        # mk dies while the second plugin runs, and this plugin fails every DEL.
        hanging = self.file(cni.PROGRAMS + "/hanging")
        hanging.write_text("#!/bin/sh\n[ $CNI_COMMAND = ADD ] && touch /run/hanging && exec sleep 60\nexit 1\n")
        hanging.chmod(0o755)
        self.append({"type": "hanging"})
        self.create(pod("interrupted"))
        eventually(self.file("/run/hanging").exists, 20, "the ADD")
        self.cluster.kill()
        self.append()
        self.cluster.start()
        address = self.ready("interrupted")
        self.assertEqual((self.leased(), len(self.namespaces())), (sorted([*addresses, address]), 1))
        self.remove("interrupted")
        self.assertEqual(self.cluster.pod("default", "limited")["status"]["containerStatuses"][0]["restartCount"], 0)


class SecondNetwork(WithInstaller):
    def setUp(self) -> None:
        cni.need_plugins()
        self.cluster = Cluster(fixture.lab, "router", agent=False).start()
        self.addCleanup(self.cluster.host.end)
        self.agent = self.cluster.join()
        self.host, self.data = self.agent.host, self.agent.data
        self.addCleanup(self.host.end)
        self.prepare_host()
        self.host.run(self.cluster.mk, "images", "import", example_image(self.host.folder + "/python.tar"),
                      "--data-dir", self.data, "--config", "/nonexistent")
        self.leases = start_router(self.cluster.host)
        self.cluster.api.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
            "metadata": {"name": "network-attachment-definitions.k8s.cni.cncf.io"}, "spec": {
                "group": "k8s.cni.cncf.io", "scope": "Namespaced",
                "names": {"plural": "network-attachment-definitions", "kind": "NetworkAttachmentDefinition"},
                "versions": [{"name": "v1", "served": True, "storage": True, "schema": {
                    "openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}}]}})
        eventually(lambda: self.cluster.api.get("/apis/k8s.cni.cncf.io/v1/network-attachment-definitions"))

    def prepare_host(self) -> None:
        own_var_lib(self.host)
        self.host.start(self.host.folder + "/dhcp.log", cni.PLUGINS + "/dhcp", "daemon")

    def install_multiplexer(self, configuration: str, programs: str) -> None:
        self.host.run("sh", "-c", f"cp {cni.PLUGINS}/macvlan {cni.PLUGINS}/dhcp {programs} && "
                                  f"cp {os.path.dirname(os.path.abspath(__file__))}/multiplexer.py {programs}/multiplexer")
        self.file(configuration + "/new").write_text(json.dumps({
            "cniVersion": "1.0.0", "name": "all", "type": "multiplexer",
            "capabilities": {"io.kubernetes.cri.pod-annotations": True},
            "delegate": json.loads(self.offers(configuration)[0].read_text()),
            "second": json.loads(list(yaml.safe_load_all(EXAMPLE.read_text()))[1]["spec"]["config"])}))
        self.file(configuration + "/new").rename(self.file(configuration + "/00-multus.conf"))

    def lan_address(self, name: str) -> str:
        def find() -> str:
            said = self.cluster.exec("default", name, "ip", "-4", "-o", "address", "show", "net1").stdout
            return str(re.findall(r"inet ([\d.]+)", said)[0])

        return str(eventually(find, 60, f"net1 of pod {name}"))

    def test_a_pod_is_found_on_the_lan(self) -> None:
        early = pod("early", WEB, ports=[{"containerPort": 80, "hostPort": 8080}], spec={"terminationGracePeriodSeconds": 1})
        early["metadata"]["annotations"] = {"k8s.v1.cni.cncf.io/networks": "lan"}
        self.create(early)
        self.ready("early")
        self.wait_event("early", "SecondNetworkMissing: .*Multus is not installed on its node")

        _, chart = yaml.safe_load_all(page_blocks("second-network.md", "yaml")[0])
        values = yaml.safe_load(chart["spec"]["valuesContent"])["config"]["cni_conf"]
        self.assertIs(values["namespaceIsolation"], True)
        self.start_installer(values["confDir"])
        self.cluster.mk_kubectl("apply", "-f", str(EXAMPLE))
        self.wait_event("hello", "NetworkNotReady: .*asks for a second network")
        self.install_multiplexer(values["confDir"], values["binDir"])
        pathlib.Path(self.cluster.host.folder, "examples").symlink_to(DOCS.parent / "examples")
        said = shell(self.cluster, page_blocks("second-network.md")[0]).stdout
        address = discover(self.cluster.host)
        self.assertRegex(said, rf"net1 +inet {address}/24")
        self.assertIn(address + " ", self.leases.read_text())
        self.cluster.mk_kubectl("-n", "lan", "delete", "pod", "hello")
        eventually(lambda: address + " " not in self.leases.read_text(), 20, "the release of the lease")

        self.lan_address("early")
        self.wait_event("early", "Killing: Multus can now connect")
        self.assertEqual(self.leased(), [self.ready("early")])
        self.services_and_host_ports_work()
        self.start_without_a_server()

    def services_and_host_ports_work(self) -> None:
        """The pod has a default route from DHCP, and the client is on its second network."""
        self.assertRegex(self.cluster.exec("default", "early", "ip", "route").stdout, "default via .* dev net1")
        self.cluster.mk_kubectl("expose", "pod", "early", "--port", "80", "--name", "front")
        eventually(lambda: self.cluster.exec("default", "early", "timeout", "2", "wget", "-qO-", "http://front/name").stdout)
        eventually(lambda: self.page(8080, self.cluster.host) == "early", 20, "the host port")

    def start_without_a_server(self) -> None:
        self.assertEqual(self.agent.process.stop(), 0)
        self.cluster.kill()
        self.host.reboot(fixture.lab)
        self.prepare_host()
        self.agent.start()
        eventually(lambda: self.page(8080) == "early", 40, "the pod on its first interface")
        self.assertEqual(list(self.file("/run/netns").glob("cni-*")), [])
        self.cluster.start()
        self.assertIn(self.lan_address("early") + " ", self.leases.read_text())

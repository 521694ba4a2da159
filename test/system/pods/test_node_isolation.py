"""What images, pods and readers cannot make a node do, and which settings of the host a node leaves alone."""

import io
import os
import shutil
import tarfile
import urllib.request

from lab import fixture
from lab.client import Client
from lab.cluster import Cluster
from lab.fixture import SEES, PodsOnSharedCluster, container, pod, seen
from lab.laboratory import tools_layer
from lab.wait import eventually
from oci_image import Image, Layer, write_tarball

WEB_SOCKET = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
              "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==", "Sec-WebSocket-Protocol": "v4.channel.k8s.io"}
# Prints whether sockets of AF_INET, AF_ALG and AF_VSOCK are refused with EPERM, then runs calls that must work.
SYSTEM_CALLS = ("""perl -e 'for ([2, 1], [38, 5], [40, 1]) { $! = 0; socket(S, $$_[0], $$_[1], 0); """
                """print $! == 1 ? "refused " : "passed " }'; adjtimex > /dev/null && echo adjtimex; """
                "linux32 true && echo personality; unshare -U true 2>/dev/null || echo no-unshare")


class DeviceLayer:
    """A layer in which `path` has the device numbers of /dev/zero."""

    def __init__(self, path):
        self.entry = tarfile.TarInfo(path)
        self.entry.type, self.entry.devmajor, self.entry.devminor = tarfile.CHRTYPE, 1, 5

    def tar(self):
        out = io.BytesIO()
        with tarfile.open(fileobj=out, mode="w") as archive:
            archive.addfile(self.entry)
        return out.getvalue()


class LinkLayer(DeviceLayer):
    def __init__(self, path, target):
        self.entry = tarfile.TarInfo(path)
        self.entry.type, self.entry.linkname = tarfile.SYMTYPE, target


def import_image(cluster, name, layers=(), **config):
    """Imports the test image with more layers or settings, and returns its reference."""
    reference, path = f"registry.example/test/{name}:v1", os.path.join(cluster.host.folder, name + ".tar")
    write_tarball(path, [Image(reference, [tools_layer(), *layers], {"Cmd": ["/bin/serve"], "Env": ["PATH=/bin"], **config})])
    cluster.host.run(fixture.lab.mk, "images", "import", path, "--data-dir", cluster.data, "--config", "/nonexistent")
    return reference


class Isolation(PodsOnSharedCluster):
    def assert_refused(self, body, text):
        name = self.create(body)["metadata"]["name"]
        state = lambda: self.read(name)["status"]["containerStatuses"][0]["state"]  # noqa: E731
        eventually(lambda: "running" in state() or text in str(state()), 15, f"the refusal of pod {name}")
        self.assertIn(text, str(state()))

    def test_a_device_in_the_place_of_a_file_is_refused(self):
        image = import_image(self.cluster, "device", [DeviceLayer("etc/group")])
        self.assert_refused(pod("image", image=image), "/etc/group is not a regular file")
        mounts = [{"name": "shared", "mountPath": "/shared"}]
        source = {"fileKeyRef": {"volumeName": "shared", "path": "env", "key": "A", "optional": True}}
        spec = {"volumes": [{"name": "shared", "emptyDir": {}}],
                "initContainers": [container(["mknod", "/shared/env", "c", "1", "3"], name="init", volumeMounts=mounts)]}
        self.assert_refused(pod("volume", env=[{"name": "A", "valueFrom": source}], spec=spec), "env is not a regular file")

    def test_an_image_whose_dev_is_a_link_is_refused(self):
        image = import_image(self.cluster, "linked", [LinkLayer("dev", "/tmp")])
        self.assert_refused(pod("image", image=image), "/dev of the image is a symbolic link")

    def test_an_image_user_out_of_range_is_refused(self):
        image = import_image(self.cluster, "wraps", User="4294967296")
        self.assert_refused(pod("p", image=image, securityContext={"runAsNonRoot": True}), "is not between 0 and 2147483647")

    def test_no_termination_file_or_image_volume_is_mounted_in_proc(self):
        text = "cannot be mounted because it is inside /proc"
        self.create(pod("message", terminationMessagePath="/proc/sysrq-trigger"))
        waiting = lambda: self.read("message")["status"]["containerStatuses"][0]["state"]["waiting"]  # noqa: E731
        eventually(lambda: waiting()["reason"] == "CreateContainerConfigError" and text in waiting()["message"], 15, text)
        link = Layer()
        link.symlink("/data", "/proc/sys")
        image = import_image(self.cluster, "volume", [link], Volumes={"/data": {}})
        self.assert_refused(pod("volume", image=image), "is a link")

    def test_a_read_only_root_includes_the_files_in_etc(self):
        body = pod("p", securityContext={"readOnlyRootFilesystem": True})
        body["spec"]["containers"].append(container(name="writable"))
        self.start(body)
        script = "for file in hosts hostname resolv.conf; do (echo >> /etc/$file) 2>/dev/null && echo $file; done; true"
        self.assertEqual(self.shell("p", script), "")
        self.assertEqual(self.shell("p", script, "writable").split(), ["hosts", "hostname", "resolv.conf"])

    def node_proxy_user(self, name, verbs):
        """Returns the credentials of a service account with these verbs on nodes/proxy."""
        group, role = "rbac.authorization.k8s.io", f"{self.namespace}-{name}"
        self.api.create(self.core + "/serviceaccounts", {"metadata": {"name": name}})
        self.api.create(f"/apis/{group}/v1/clusterroles", {"metadata": {"name": role}, "rules": [
            {"apiGroups": [""], "resources": ["nodes/proxy"], "verbs": verbs}]})
        self.api.create(f"/apis/{group}/v1/clusterrolebindings", {
            "metadata": {"name": role}, "roleRef": {"apiGroup": group, "kind": "ClusterRole", "name": role},
            "subjects": [{"kind": "ServiceAccount", "name": name, "namespace": self.namespace}]})
        for kind in ("clusterroles", "clusterrolebindings"):
            self.addCleanup(self.api.delete, f"/apis/{group}/v1/{kind}/{role}")
        token = self.api.create(f"{self.core}/serviceaccounts/{name}/token", {"spec": {}})["status"]["token"]
        return self.cluster.credentials().with_token(token)

    def test_get_on_the_node_proxy_opens_no_stream(self):
        self.start(pod("p"))
        reader, runner = self.node_proxy_user("reader", ["get"]), self.node_proxy_user("runner", ["get", "create"])
        command = f"{self.namespace}/p/main?command=true&output=1"
        streams = [f"/{verb}/{command}" for verb in ("exec", "%65xec", "/exec", "attach")]
        streams.append(f"/portForward/{self.namespace}/p?port=80")
        for port, prefix in ((self.api.port, f"/api/v1/nodes/{self.cluster.host.name}/proxy"), (10250, "")):
            def status(credentials, path, headers=WEB_SOCKET):
                client = Client(self.cluster.host.address, port, credentials)
                self.addCleanup(client.close)
                return client.request("GET", prefix + path, headers=headers).status

            with self.subTest(port=port):
                eventually(lambda: status(reader, "/pods", {}) == 200, 15, "the reader's role")
                self.assertEqual([status(reader, path) for path in streams], [403] * len(streams))
                self.assertEqual(status(runner, streams[0]), 101)


class StrictHosts(PodsOnSharedCluster):
    """Two hosts with strict reverse path filtering, on which both runc and crun can run."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "strict")
        cls.addClassCleanup(cls.cluster.host.end)
        cls.cluster.host.prepare_for_crun()
        cls.set_strict(cls.cluster.host)
        cls.cluster.start().with_node()

    @staticmethod
    def set_strict(host):
        host.run("sh", "-c", "for device in /proc/sys/net/ipv4/conf/*; do echo 1 > $device/rp_filter; done")

    def test_runtime_default_seccomp_with_runc_and_crun(self):
        perl = Layer()
        perl.program("/bin/perl", shutil.which("perl"))
        image = import_image(self.cluster, "perl", [perl])
        for handler in ("runc", "crun"):
            with self.subTest(handler=handler):
                self.api.create("/apis/node.k8s.io/v1/runtimeclasses",
                                {"metadata": {"name": "with-" + handler}, "handler": handler})
                self.start(pod(handler, image=image, securityContext={"seccompProfile": {"type": "RuntimeDefault"}},
                               spec={"runtimeClassName": "with-" + handler, "nodeName": self.cluster.host.name}))
                done = self.cluster.exec(self.namespace, handler, "sh", "-c", SYSTEM_CALLS)
                self.assertEqual((done.stdout.split(), done.stderr),
                                 (["passed", "refused", "refused", "adjtimex", "personality", "no-unshare"], ""))
                self.assertEqual(self.log(handler), "started\n")

    def test_traffic_flows_and_the_hosts_reverse_path_filter_stays(self):
        server, agent = self.cluster.host, self.cluster.join("far").host
        self.addCleanup(agent.end)
        eventually(lambda: agent.run("ip", "link", "show", "vethmk-node"), 30, "the agent's pod network")
        agent.run("sh", "-c", "for device in all eth0; do echo 1 > /proc/sys/net/ipv4/conf/$device/rp_filter; done")
        web = self.start(pod("web", SEES, spec={"nodeName": agent.name}))["status"]["podIP"]
        client = self.start(pod("client", spec={"nodeName": server.name}))["status"]["podIP"]
        service = self.api.create(self.core + "/services", {"metadata": {"name": "web"}, "spec": {
            "type": "NodePort", "selector": {"app": "web"}, "ports": [{"port": 8080}]}})["spec"]
        node_port = service["ports"][0]["nodePort"]
        targets = [f"{web}:8080", f"{service['clusterIP']}:8080", server.at(node_port), agent.at(node_port)]
        for url in (f"http://{target}/cgi-bin/who" for target in targets):
            for name in ("client", "web"):
                eventually(lambda: self.shell(name, f"timeout 3 wget -qO- {url}"), 20, f"{url} from pod {name}")
            for host in (server, agent):
                eventually(lambda: host.run("curl", "-sfm", "3", url), 20, f"{url} from {host.name}")
        self.assertEqual(seen(self.shell("client", "wget -qO- http://web:8080/cgi-bin/who")), client)
        for host in (server, agent):
            with urllib.request.urlopen(f"http://{host.at(node_port)}/cgi-bin/who", timeout=10) as answer:
                self.assertEqual(answer.status, 200)
            host.run("curl", "-sfm", "10", f"http://127.0.0.1:{node_port}/cgi-bin/who")
            self.assertEqual(host.run("cat", "/proc/sys/net/ipv4/conf/all/rp_filter").stdout, "1\n")

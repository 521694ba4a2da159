"""A cluster of the real binary: one server on a host of its own, and agents on others."""

import json
import os
import re
import subprocess

from clock import Clock
from lab import programs
from lab.client import Client, Credentials
from lab.host import Host
from lab.wait import BUSY, eventually

PORT_VARIABLE = "MK_TEST_API_PORT"  # see loopback.py
PORT = int(os.environ.get(PORT_VARIABLE, "6443"))


class Cluster:
    HOST = Host
    _redis = False

    def __init__(self, lab, name="server", agent=True, flags=(), families="4"):
        assert lab.HAS_NODES or not agent, "a node needs privileges"
        self.lab, self.agent, self.flags, self.families = lab, agent, list(flags), families
        self.mk = lab.mk  # of the server
        self.host = lab.host(name, self.HOST)
        self.host.keep(families)
        self.agents = []
        self.data = os.path.join(self.host.folder, "data")
        self.log = os.path.join(self.host.folder, "mk.log")
        self.registries = os.path.join(self.host.folder, "registries.yaml")
        self.kubeconfig = os.path.join(self.host.folder, "kubeconfig")
        self.choose_address = True  # False: the nodes find their addresses themselves
        self.server = None
        self.api = None
        self.power = None  # what its store's disk loses at a power cut is noted there (power/)
        self.clock = None  # the test's (clock/), which its agents have too
        self._spaces = 0

    def node_flags(self, host, data):
        address = ["--node-ip", ",".join(host.addresses)] if self.choose_address else []
        return ["--data-dir", data, "--node-name", host.name, *address,
                "--root-cgroup", host.cgroup, "--config", os.path.join(host.folder, "config.yaml"),
                "--private-registry", self.registries, "--resolv-conf", self.lab.resolv_conf]

    def server_words(self):
        words = [self.mk, "server", *self.node_flags(self.host, self.data),
                 *self.host.api_flags(), "--write-kubeconfig", self.kubeconfig + ".local"]
        return words + ([] if self.agent else ["--disable-agent"]) + self.flags

    def with_clock(self, seconds=0):
        """Before the start: its time can then be set, and be made to pass."""
        self.clock = Clock(self.host.folder, seconds)
        return self

    def with_redis(self):
        """Its nodes get the last image that the guestbook needs."""
        self._redis = True
        return self

    def environment(self):
        given = self.power or self.clock
        return given and given.environment()

    def start(self):
        """Returns when the API is ready to serve."""
        self.begin()
        return self.wait_started()

    def begin(self):
        """One of several that can only be ready together."""
        self.server = self.host.start(self.log, *self.server_words(), environment=self.environment())

    def wait_started(self, seconds=30):
        eventually(self._read_kubeconfig, seconds, "the kubeconfig of the server; its log:\n" + tail(self.log))
        eventually(self._ready, seconds, "/readyz")
        return self

    def _read_kubeconfig(self):
        assert self.server.running(), f"mk server ended with {self.server.exit_code}:\n{tail(self.log)}"
        with open(self.kubeconfig + ".local", encoding="utf-8") as opened:
            text = opened.read()
        with open(self.kubeconfig, "w", encoding="utf-8") as out:
            out.write(text.replace(f"https://127.0.0.1:{PORT}", f"https://{self.host.at(PORT)}"))
        os.chmod(self.kubeconfig, 0o600)
        return text

    def _ready(self):
        assert self.server.running(), f"mk server ended with {self.server.exit_code}:\n{tail(self.log)}"
        self.api = self.client()
        return self.api.request("GET", "/readyz", timeout=2).status == 200

    def with_node(self):
        self.wait_ready(self.host.name)
        self.import_images(self.host, self.data)
        return self

    def import_images(self, host, data, mk=None):
        host.run(mk or self.lab.mk, "images", "import", self.lab.images(self._redis), "--data-dir", data,
                 "--config", "/nonexistent")

    def join(self, name="agent", flags=(), mk=None):
        """A second machine, Ready and with the test images."""
        host = self.lab.host(name, self.HOST)
        host.keep(self.families)
        agent = Agent(self, host, list(flags))
        agent.mk = mk
        self.agents.append(agent)
        agent.start()
        self.wait_ready(host.name)
        self.import_images(host, agent.data, mk)
        return agent

    def token(self):
        return self.host.run(self.lab.mk, "token", "create", "--data-dir", self.data).stdout.strip()

    def is_ready(self, node, wanted="True"):
        status = self.api.get(f"/api/v1/nodes/{node}")["status"]
        return next(each for each in status["conditions"] if each["type"] == "Ready")["status"] == wanted

    def wait_ready(self, node, wanted="True", seconds=60):
        eventually(lambda: self.is_ready(node, wanted), seconds, f"node {node} Ready={wanted}")

    def doctor(self, *words):
        """The findings of `mk doctor` on the server's machine."""
        done = self.host.run(self.lab.mk, "doctor", "--data-dir", self.data, "--kubeconfig", self.kubeconfig, "-o", "json",
                             *words, check=False, environment=self.clock and self.clock.environment())
        return json.loads(done.stdout)["items"]

    def wait_finding(self, reason, about="", seconds=40):
        """The doctor's finding with that reason, about something whose name has `about` in it."""
        def find():
            findings = self.doctor()
            wanted = [each for each in findings if each["reason"] == reason and about in each["about"]]
            assert wanted, findings
            return wanted[0]

        found = eventually(find, seconds, f"the finding {reason} of mk doctor")
        # The doctor examines its machine before the cluster. Of a problem that began in between, it has only the Node's report.
        if found["cure"].startswith("mk doctor    # on that machine"):
            return eventually(find, seconds, f"the finding {reason} of mk doctor again")
        return found

    def wait_diagnosis(self, pattern, seconds=40):
        """Waits until the text of `mk doctor` matches, which also examines the machine and needs no API."""
        def find():
            said = self.host.run(self.lab.mk, "doctor", "--data-dir", self.data, "--config", "/nonexistent", check=False).stdout
            assert re.search(pattern, said), said
            return said

        return eventually(find, seconds, f"{pattern} from mk doctor")

    def kill(self):
        self.server.kill()

    def stop(self):
        return self.server.stop()

    def client(self, credentials=None):
        return Client(self.host.address, PORT, credentials or self.credentials())

    def credentials(self):
        return Credentials.of_kubeconfig(self.kubeconfig)

    def kubectl(self, *words, **options):
        """For tests of the server, which do not compare the clients."""
        return self.run_tool(self.lab.client, *words, **options)

    def kubectls(self):
        """Each client that this machine has."""
        return [self.real_kubectl, self.mk_kubectl] if self.lab.kubectl else [self.mk_kubectl]

    def real_kubectl(self, *words, **options):
        return self.run_tool([programs.need("kubectl")], *words, **options)

    def mk_kubectl(self, *words, **options):
        return self.run_tool([self.lab.mk, "kubectl"], *words, **options)

    def run_tool(self, program, *words, stdin=None, check=True, timeout=60, editor=None):
        environment = dict(os.environ, KUBECONFIG=self.kubeconfig, HOME=self.host.folder, GOGC="400")  # kubectl starts sooner
        if editor is not None:
            environment["KUBE_EDITOR"] = editor
        done = subprocess.run([*program, *words], input=stdin, capture_output=True, text=True, timeout=timeout * BUSY,
                              env=environment, check=False)
        if check and done.returncode != 0:
            raise AssertionError(f"{' '.join([*program, *words])}: exit {done.returncode}: {done.stdout}{done.stderr}")
        return done

    def namespace(self, prefix="test"):
        """A new namespace with the two objects that controllers create in it, so that a test sees no change but its own."""
        self._spaces += 1
        name = f"{prefix}-{self._spaces}"
        self.api.create("/api/v1/namespaces", {"metadata": {"name": name}})
        paths = [f"/api/v1/namespaces/{name}/{each}" for each in ("serviceaccounts/default", "configmaps/kube-root-ca.crt")]
        eventually(lambda: all(self.api.request("GET", path).status == 200 for path in paths), 20, f"the objects of {name}")
        return name

    def pod(self, namespace, name):
        return self.api.get(f"/api/v1/namespaces/{namespace}/pods/{name}")

    def pods(self, namespace, selector=""):
        path = f"/api/v1/namespaces/{namespace}/pods?labelSelector={selector.replace('=', '%3D').replace(',', '%2C')}"
        return self.api.get(path)["items"]

    def exec(self, namespace, pod, *words, container=None, check=True, stdin=None):
        options = [*(["-i"] if stdin else []), *(["-c", container] if container else [])]
        return self.mk_kubectl("-n", namespace, "exec", *options, pod, "--", *words, check=check, stdin=stdin)


class Agent:
    def __init__(self, cluster, host, flags):
        self.cluster, self.host, self.flags = cluster, host, flags
        self.data = os.path.join(host.folder, "data")
        self.log = os.path.join(host.folder, "mk.log")
        self.mk = None  # another executable than the laboratory's
        self.process = None

    def start(self):
        url = f"https://{self.cluster.host.at(PORT)}"
        self.process = self.host.start(self.log, self.mk or self.cluster.lab.mk, "agent", "--join", url, "--token",
                                       self.cluster.token(), *self.cluster.node_flags(self.host, self.data), *self.flags,
                                       environment=self.cluster.environment())
        return self


def tail(path, lines=30):
    try:
        with open(path, encoding="utf-8", errors="replace") as opened:
            return "".join(opened.readlines()[-lines:])
    except OSError as error:
        return str(error)


def is_ready(pod):
    conditions = pod.get("status", {}).get("conditions", [])
    return "deletionTimestamp" not in pod["metadata"] and any(
        each["type"] == "Ready" and each["status"] == "True" for each in conditions)


def must_be_ready(pod):
    """For waiting: what is seen when it does not come true says why."""
    status = pod.get("status", {})
    states = {each["name"]: each["state"] for field in ("initContainerStatuses", "containerStatuses")
              for each in status.get(field, [])}
    assert is_ready(pod), f"{status.get('phase')} {status.get('reason', '')} {status.get('message', '')} {states}"
    return True

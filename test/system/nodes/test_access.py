"""Who may get in: other users of a node, agents, servers, lost machines."""

import json
import os
import shutil
import socket
import ssl
import sys
import time
import unittest

from lab import fixture
from lab.client import PATCHES, Credentials
from lab.cluster import PORT, Agent, Cluster, must_be_ready, tail
from lab.fixture import KERNEL, for_machines, pod
from lab.wait import eventually


# Run as root: lists what lies below the folders, then becomes nobody and tries it all.
LOOK = """
import json, os, stat, sys
paths = [os.path.join(top, name) for root in sys.argv[1:] for top, below, files in os.walk(root) for name in below + files]
os.setgroups([]); os.setgid(65534); os.setuid(65534)
def open_to_us(path):
    try:
        kind = os.lstat(path).st_mode
        if stat.S_ISDIR(kind):
            return os.listdir(path) is not None
        return not stat.S_ISLNK(kind) and any(os.access(path, mode) for mode in (os.R_OK, os.W_OK, os.X_OK))
    except OSError:
        return False
print(json.dumps({"seen": len(paths), "open": [path for path in paths if open_to_us(path)]}))
"""


def with_default_folders(name, flags=()):
    """A cluster whose state lies where it does on users' machines."""
    cluster = Cluster(fixture.lab, name, flags=flags)
    for folder in ("/var/lib", "/var/log"):
        cluster.host.run("mount", "-t", "tmpfs", "-o", "mode=755", "test", folder)
    cluster.data = "/var/lib/mk"
    return cluster


class LocalUsers(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = with_default_folders("closed")
        cls.addClassCleanup(cls.cluster.host.end)
        # As an earlier version left them.
        cls.cluster.host.run("mkdir", "-p", "-m", "755", "/var/lib/mk/agent/pods", "/var/lib/mk/storage", "/run/mk/agent")
        cls.cluster.start().with_node()

    def setUp(self):
        self.space = self.cluster.namespace()
        self.core = f"/api/v1/namespaces/{self.space}"
        self.cluster.api.create(self.core + "/secrets", {"metadata": {"name": "words"}, "stringData": {"word": "hidden"}})

    def run_pod(self, name, spec):
        volumes = [{"name": "words", "secret": {"secretName": "words"}}, {"name": "room", "emptyDir": {}}]
        mounts = [{"name": each["name"], "mountPath": "/" + each["name"]} for each in volumes]
        command = ["/bin/sh", "-c", "id -u > /room/who && exec /bin/serve"]
        self.cluster.api.create(self.core + "/pods",
                                pod(name, command, volumeMounts=mounts, spec={"volumes": volumes, **spec}))
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, name)), 40, f"pod {name} ready")
        self.assertEqual(self.cluster.exec(self.space, name, "cat", "/words/word").stdout, "hidden")

    def look(self, *folders):
        return json.loads(self.cluster.host.run(sys.executable, "-c", LOOK, *folders).stdout)

    def must_be_closed(self):
        state = self.look("/var/lib/mk", "/run/mk")
        self.assertGreater(state["seen"], 100)
        self.assertEqual(state["open"], [])
        logs = self.look("/var/log/pods")
        self.assertEqual([path for path in logs["open"] if path.endswith(".log")], [])

    def test_another_user_of_the_machine_reads_and_runs_nothing_of_pods(self):
        self.run_pod("root", {})
        self.run_pod("somebody", {"securityContext": {"runAsUser": 1234, "runAsGroup": 1234}})
        self.must_be_closed()

    @for_machines(KERNEL >= (6, 3), "Linux 6.3, which maps the users of a tmpfs")
    def test_a_pod_with_users_of_its_own_opens_no_folder_either(self):
        self.run_pod("mapped", {"hostUsers": False})
        self.must_be_closed()


class Doors(unittest.TestCase):
    """Who gets a node, who gets the cluster's keys, and who is shut out."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "gate", flags=("--token", "gate-servers-secret"))
        cls.addClassCleanup(cls.cluster.host.end)
        cls.cluster.start().with_node()

    def mk(self, *words, check=True):
        cluster = self.cluster
        return cluster.host.run(cluster.lab.mk, *words, "--data-dir", cluster.data, "--write-kubeconfig",
                                cluster.kubeconfig + ".local", "--config", "/dev/null", check=check)

    def ask(self, path, token):
        nobody = self.cluster.client(self.cluster.credentials().nobody())
        return nobody.request("POST", path, {}, headers={"Authorization": "Bearer " + token})

    def begin(self, name, *flags):
        """An agent that is not waited for."""
        agent = Agent(self.cluster, self.cluster.lab.host(name), list(flags))
        self.addCleanup(agent.host.end)
        return agent.start()

    def join(self, name, *flags):
        agent = self.begin(name, *flags)
        self.cluster.wait_ready(agent.host.name)
        return agent

    def must_be_refused(self, agent, why):
        self.assertEqual(agent.process.wait(30), 1)
        self.assertIn(why, tail(agent.log))

    def password(self):
        return self.mk("token", "create").stdout.strip().rsplit(":", 1)[1]

    def server_token(self):
        with open(os.path.join(self.cluster.data, "server", "server-token"), encoding="ascii") as opened:
            return opened.read().strip()

    def test_the_agents_token_gives_a_node_and_nothing_else(self):
        agents = self.password()
        servers = self.server_token().rsplit(":", 1)[1]
        self.assertNotEqual(agents, servers)
        self.assertEqual(self.ask("/v1-mk/server", agents).status, 401)
        self.assertEqual(self.cluster.client(self.cluster.credentials().with_token(agents)).request(
            "GET", "/api/v1/nodes").status, 401)
        self.assertIn("ca.key", self.ask("/v1-mk/server", servers).text)
        self.assertEqual(self.ask("/v1-mk/node", "a-wrong-secret").status, 401)
        self.assertIn("from=", next(line for line in reversed(tail(self.cluster.log, 100).splitlines())
                                    if "a node was refused" in line))

    def test_agents_that_know_the_servers_token_still_join(self):
        """They were installed with an earlier version, which had one token for both."""
        self.join("earlier", "--token", self.server_token().replace("::server:", "::node:"))

    def test_a_token_may_end(self):
        token = self.mk("token", "create", "--ttl", "1h", "--description", "for one").stdout.strip()
        identity = token.rsplit("::", 1)[1].split(".")[0]
        self.assertIn(identity, self.mk("token", "list").stdout)
        self.assertIn("for one", self.mk("token", "list").stdout)
        self.join("guest", "--token", token)
        self.mk("token", "delete", identity)
        self.assertNotIn(identity, self.mk("token", "list").stdout)
        self.must_be_refused(self.begin("late", "--token", token), "join token is not valid")
        self.assertEqual(self.mk("token", "create", "--ttl", "soon", check=False).returncode, 2)
        self.assertIn("usage", self.mk("token", "create", "--help").stdout)

    def test_rotated_tokens_shut_out_those_who_are_not_in_yet(self):
        agent = self.join("inside")
        old = self.mk("token", "create").stdout.strip()
        self.mk("token", "rotate")
        self.assertNotEqual(self.mk("token", "create").stdout.strip(), old)
        self.must_be_refused(self.begin("outside", "--token", old), "join token is wrong")
        self.assertEqual(self.ask("/v1-mk/server", "gate-servers-secret").status, 401)
        agent.process.stop()
        agent.flags = ["--token", old]
        agent.start()
        eventually(lambda: "node started" in tail(agent.log, 5), 30, "the agent starts again")
        # The flag still says the old one.
        self.cluster.stop()
        self.cluster.start()
        self.assertEqual(self.ask("/v1-mk/server", "gate-servers-secret").status, 401)
        self.assertEqual(self.ask("/v1-mk/node", old.rsplit(":", 1)[1]).status, 401)

    def test_a_nodes_name_is_its_machines(self):
        server = self.cluster.host
        self.must_be_refused(self.begin("twin", "--node-name", server.name), "--node-name")
        node = self.cluster.api.get("/api/v1/nodes/" + server.name)
        self.assertEqual(node["status"]["addresses"][0]["address"], server.address)
        for name in ("kubernetes.default.svc", "localhost"):
            self.must_be_refused(self.begin("pretender", "--node-name", name), "--node-name")
        self.must_be_refused(self.begin("liar", "--node-ip", "10.43.0.1"), "--node-ip")

    def test_a_servers_node_keeps_its_role(self):
        """Also one that is deleted and registers anew, which the kubelet does when it next has something to report."""
        path, role = "/api/v1/nodes/" + self.cluster.host.name, "node-role.kubernetes.io/control-plane"
        change = {"metadata": {"labels": {role: None}}}
        self.cluster.api.expect(200, "PATCH", path, change, content_type=PATCHES["merge"])
        eventually(lambda: role in self.cluster.api.get(path)["metadata"]["labels"], 10, "its role")

    def test_a_cloned_card_is_noticed(self):
        agent = self.join("original")
        clone = Agent(self.cluster, self.cluster.lab.host("clone"), ["--node-name", agent.host.name])
        self.addCleanup(clone.host.end)
        for name in ("node-password", "membership.json"):
            os.makedirs(os.path.join(clone.data, "agent"), exist_ok=True)
            shutil.copy(os.path.join(agent.data, "agent", name), os.path.join(clone.data, "agent", name))
        clone.start()
        self.must_be_refused(clone, "cloned")
        node = self.cluster.api.get("/api/v1/nodes/" + agent.host.name)
        self.assertEqual(node["status"]["addresses"][0]["address"], agent.host.address)

    def test_a_removed_machine_is_shut_out(self):
        agent = self.join("lost")
        with open(os.path.join(agent.data, "agent", "membership.json"), encoding="ascii") as opened:
            kept = json.load(opened)
        mine = Credentials(kept["ca"], kept["clientCertificate"], kept["clientKey"])
        path = "/api/v1/nodes/" + agent.host.name
        self.assertEqual(self.cluster.client(mine).request("GET", path).status, 200)
        watching = self.cluster.client(mine).connect(20)
        watching.request("GET", f"/api/v1/nodes?watch=1&fieldSelector=metadata.name%3D{agent.host.name}")
        watched = watching.getresponse()
        self.mk("node", "remove", agent.host.name)
        watched.read()  # to its end
        self.assertEqual(self.cluster.client(mine).request("GET", path).status, 401)
        self.assertEqual(self.cluster.api.request("GET", path).status, 404)
        agent.process.stop()
        agent.start()
        self.must_be_refused(agent, "was removed from the cluster")
        # Set up anew it is another machine, and may have the name.
        for name in ("membership.json", "node-password"):
            os.unlink(os.path.join(agent.data, "agent", name))
        agent.start()
        self.cluster.wait_ready(agent.host.name)
        self.assertEqual(self.cluster.client(mine).request("GET", path).status, 401)
        token = self.password()
        self.mk("node", "remove", agent.host.name, "--lost")  # by somebody who has its disk
        self.assertEqual(self.ask("/v1-mk/node", token).status, 401)
        self.assertEqual(self.mk("node", "remove", self.cluster.host.name, check=False).returncode, 1)


class Secrets(unittest.TestCase):
    def test_a_cluster_that_is_set_up_anew_takes_its_machines_again(self):
        cluster = Cluster(fixture.lab, "anew", agent=False)
        self.addCleanup(cluster.host.end)
        agent = cluster.start().join("old-friend")
        self.addCleanup(agent.host.end)
        agent.process.stop()
        cluster.stop()
        shutil.rmtree(cluster.data)
        os.unlink(cluster.kubeconfig + ".local")
        cluster.start()
        agent.start()  # with the token of the new cluster
        cluster.wait_ready(agent.host.name)

    def test_no_argument_of_a_process_is_secret(self):
        cluster = Cluster(fixture.lab, "quiet", flags=("--token", "the-servers-secret", "--agent-token=the-agents-secret",
                                                       "--etcd-s3-secret-key", "the-buckets-secret"))
        self.addCleanup(cluster.host.end)
        cluster.start().with_node()
        agent = cluster.join("quiet-agent")
        space = cluster.namespace()
        cluster.api.create(f"/api/v1/namespaces/{space}/pods", pod("p"))
        eventually(lambda: must_be_ready(cluster.pod(space, "p")), 40, "pod p ready")
        for host in (cluster.host, agent.host):
            seen = host.run("sh", "-c", "cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\\0' ' ' || true").stdout
            self.assertIn("--data-dir", seen)
            self.assertNotIn("-secret ", seen.replace("***", ""))
            for secret in ("the-servers-secret", "the-agents-secret", "the-buckets-secret"):
                self.assertNotIn(secret, seen)

    def test_a_token_that_anybody_guesses_is_refused_with_the_cis_profile(self):
        host = fixture.lab.host("short")
        self.addCleanup(host.end)
        begun = host.run(fixture.lab.mk, "server", "--token", "a", "--data-dir", os.path.join(host.folder, "data"),
                         "--config", "/dev/null", "--profile", "cis", check=False)
        self.assertEqual(begun.returncode, 1)
        self.assertIn("--token is too short", begun.stderr)

    def test_a_kubeconfig_may_have_a_name_of_its_own(self):
        cluster = Cluster(fixture.lab, "named", agent=False, flags=("--write-kubeconfig-name", "home"))
        self.addCleanup(cluster.host.end)
        cluster.start()
        self.assertEqual(cluster.mk_kubectl("config", "current-context").stdout.strip(), "home")


class Certificates(unittest.TestCase):
    """With a clock that the test sets."""

    DAY = 86400

    def begin(self, name, seconds):
        cluster = Cluster(fixture.lab, name, agent=False)
        self.addCleanup(cluster.host.end)
        self.clock = cluster.with_clock(seconds).clock
        return cluster.start()

    def days_left(self, cluster):
        """Of the API's serving certificate, by the clock of the test."""
        context = cluster.credentials().context()
        with socket.create_connection((cluster.host.address, PORT), 10) as plain, context.wrap_socket(plain) as tls:
            return (ssl.cert_time_to_seconds(tls.getpeercert()["notAfter"]) - time.time()) / self.DAY

    def test_a_machine_that_learns_the_time_after_its_first_start_is_served_at_once(self):
        cluster = self.begin("no-battery", 1000 - int(time.time()))  # 1970
        self.assertEqual(cluster.api.request("GET", "/api/v1/nodes").status, 200)
        self.clock.set(0)
        self.assertEqual(cluster.client().request("GET", "/api/v1/nodes").status, 200)

    def test_its_node_is_reached_too(self):
        cluster = Cluster(fixture.lab, "late").with_clock(-3 * 365 * self.DAY)
        self.addCleanup(cluster.host.end)
        cluster.start().wait_ready(cluster.host.name)
        cluster.clock.set(0)
        # The first connection of the server to the kubelet.
        path = f"/api/v1/nodes/{cluster.host.name}/proxy/healthz"
        eventually(lambda: cluster.client().request("GET", path).text == "ok", 20, "the kubelet")

    def test_certificates_are_renewed_while_mk_runs(self):
        cluster = self.begin("years", 0)
        agent = Agent(cluster, fixture.lab.host("years-agent"), [])
        self.addCleanup(agent.host.end)
        agent.start()
        cluster.wait_ready(agent.host.name)
        # While they are good, a node renews by its certificate alone; a machine that slept until they had ended, by token.
        for days, token in ((300, "a-token-of-no-use"), (1200, cluster.token())):
            agent.process.stop()
            agent.flags = ["--token", token]
            began = len(tail(agent.log, 10000))
            agent.start()
            eventually(lambda: "node started" in tail(agent.log, 10000)[began:], 30, "the agent")  # noqa: B023
            self.clock.set(days * self.DAY)
            self.clock.hurry(lambda: self.days_left(cluster) > days + 300, 60, "a new serving certificate")  # noqa: B023
            renewed = lambda: "certificates were renewed" in tail(agent.log, 10000)[began:]  # noqa: E731,B023
            self.clock.hurry(renewed, 60, "one of the node")
            cluster.wait_ready(agent.host.name)

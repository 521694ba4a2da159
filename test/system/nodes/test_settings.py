"""Settings agree with the cluster and with the machine, or mk says what to change."""

import os
import re
import shlex
import shutil
import sys
import unittest

from clock import Clock
from lab import fixture
from lab.cluster import Agent, Cluster, must_be_ready, tail
from lab.fixture import pod
from lab.site import Site
from lab.wait import eventually

DAY = 86400


class OnSite(unittest.TestCase):
    def setUp(self):
        self.site = Site(fixture.lab, fixture.lab.host("site"))
        self.host, self.settings = self.site.host, self.site.settings
        self.addCleanup(self.host.end)

    def restart(self):
        self.site.server.stop()
        return self.site.try_start()

    def expect_refusal(self, refusal, text):
        self.assertIn(text, refusal)
        self.assertIn(text.replace('"', '\\"'), self.site.doctor()["Failed"])

    def expect_health(self):
        eventually(lambda: self.site.mk("doctor"), 30, "a healthy cluster")


class FixedSettings(OnSite):
    def test_a_changed_range_is_refused_and_a_removed_one_is_remembered(self):
        self.settings.update({"disable-agent": True, "service-cidr": "10.53.0.0/16"})
        self.site.start()
        self.settings.update({"service-cidr": "10.63.0.0/16", "service-node-port-range": "80-90"})
        self.expect_refusal(self.restart(), '--service-cidr is "10.63.0.0/16", not "10.53.0.0/16"')
        del self.settings["service-cidr"]
        self.site.start()
        created = self.site.kubectl("create", "service", "nodeport", "a", "--tcp=1", "--node-port=85", "-o", "yaml")
        self.assertIn("clusterIP: 10.53.", created)
        self.assertNotIn("SettingChanged", self.site.doctor())

    def test_a_cluster_that_an_earlier_release_let_change_starts_and_is_reported(self):
        self.site.start()
        eventually(lambda: self.site.kubectl("get", "nodes", "-o", "jsonpath={..podCIDR}"), 20, "the node's range")
        stored = self.settings["data-dir"] + "/server/settings.json"
        for key, text in (("cluster-cidr", "have 10.42.0.0/24"), ("service-cidr", "have 10.43.0.0/16")):
            os.remove(stored)  # the first server of such a release has none
            self.settings[key] = "10.52.0.0/16"
            self.assertEqual(self.restart(), "")
            self.assertRegex(self.site.doctor()["SettingChanged"], f"--{key} is 10.52.0.0/16, but .* {text}")
            del self.settings[key]
            self.assertEqual(self.restart(), "")
            self.assertTrue(os.path.exists(stored))
        self.expect_health()

    def test_a_short_token_is_reported_until_it_is_rotated(self):
        self.settings.update({"disable-agent": True, "token": "secret"})
        self.site.start()
        self.assertIn("mk token rotate server", self.site.doctor()["WeakToken"])
        self.site.mk("token", "rotate", "server")
        eventually(lambda: "WeakToken" not in self.site.doctor(), 10, "the new token")


class ConfigurationFile(OnSite):
    def start_with(self, config):
        flags = [f"--{key}={value}" for key, value in self.settings.items()]
        open(self.site.log, "wb").close()
        words = self.site.words("server", "--disable-agent", "--config", config, *flags)
        self.site.server = self.host.start(self.site.log, *words)
        return self.site.outcome()

    def test_a_missing_file_creates_no_cluster_and_is_reported_in_an_existing_one(self):
        mistyped = self.host.folder + "/shpo.yaml"
        self.assertIn("shpo.yaml cannot be applied", self.start_with(mistyped))
        self.assertFalse(os.path.exists(self.settings["data-dir"] + "/server/cluster-id"))
        self.settings["disable-agent"] = "true"
        self.site.start()
        self.site.server.stop()
        os.rename(self.site.config, self.host.folder + "/shpo.yml")
        self.site.configure()
        self.assertEqual(self.start_with(mistyped), "")
        said = self.site.mk("doctor", check=False).stdout
        self.assertIn("shpo.yaml cannot be applied", said)
        self.assertIn("shpo.yml; rename that file", said)


class DataDirectory(OnSite):
    def test_a_missing_disk_yields_no_new_cluster_until_the_operator_asks_for_one(self):
        data = self.settings["data-dir"]
        self.settings["disable-agent"] = True
        self.site.start()
        self.site.kubectl("create", "configmap", "precious")
        self.site.server.stop()
        os.rename(data, data + ".disk")
        self.expect_refusal(self.site.try_start(), f"To create a new, empty cluster instead, delete {self.site.kubeconfig}")
        self.assertEqual(self.site.server.exit_code, 1)  # the service tries again
        self.assertFalse(os.path.exists(data))
        os.rename(data + ".disk", data)
        self.site.start()
        self.assertIn("precious", self.site.kubectl("get", "configmaps"))
        self.site.server.stop()
        shutil.rmtree(data)
        os.remove(self.site.kubeconfig)
        self.site.start()
        self.assertNotIn("precious", self.site.kubectl("get", "configmaps"))

    def test_it_moves_with_its_images_and_volumes(self):
        old, new = self.settings["data-dir"], self.host.folder + "/ssd"
        self.site.start()
        self.site.create({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
                          "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}})
        self.site.deploy(claim="data")
        eventually(lambda: self.site.shell("echo kept > /data/file; echo done"), 30, "the pod")
        self.site.server.stop()
        self.assertIn('stopping a pod pod="default/web"', self.site.mk("stop-pods").stderr)
        self.site.mk("cleanup")
        self.host.run("sh", "-c", f"cp -a {old} {new} && rm -r {old} && ln -s {new} {old}")
        self.settings["data-dir"] = new
        self.site.start()
        self.site.expect_service()
        self.assertEqual(self.site.shell("cat /data/file"), "kept\n")
        self.expect_health()
        self.site.kubectl("delete", "pod/web", "pvc/data")
        eventually(lambda: os.listdir(new + "/storage") == [".mk-trash"], 30, "the deletion of the volume")


class Addresses(OnSite):
    def listeners(self, host):
        found = [line.split()[3].rpartition(":") for line in host.run("ss", "-Hltn").stdout.splitlines()]
        return {int(port): address for address, _, port in found}

    def test_the_ports_of_a_server_and_an_agent_are_at_their_bind_addresses(self):
        cluster = Cluster(fixture.lab, "bound").with_clock()
        self.addCleanup(cluster.host.end)
        cluster.flags = ["--bind-address", cluster.host.address, "--kube-controller-manager-arg", "bind-address=0.0.0.0",
                         "--kube-scheduler-arg", "bind-address=" + cluster.host.address,
                         "--kube-proxy-arg", "healthz-bind-address=" + cluster.host.address]
        cluster.start()
        # The server cannot connect to this kubelet, so it needs the tunnel.
        self.host.run("iptables", "-A", "INPUT", "-i", "eth0", "-p", "tcp", "--dport", "10250", "-j", "REJECT")
        Agent(cluster, self.host, ["--bind-address", self.host.address]).start()
        for host, ports in ((cluster.host, (6443, 10250, 10256, 10257, 10259)), (self.host, (10250,))):
            wanted = {port: host.address for port in ports}
            eventually(lambda: wanted.items() <= self.listeners(host).items(), 30, f"the ports of {host.name}")  # noqa: B023
            path = f"/api/v1/nodes/{host.name}/proxy/healthz"
            cluster.clock.hurry(lambda: cluster.api.request("GET", path).text == "ok", 30, "its kubelet")  # noqa: B023

    def test_a_taint_that_is_set_after_the_registration_is_reported_with_its_command(self):
        def notes():
            return re.findall("`kubectl (taint .*?)`", self.site.mk("doctor", "-o", "json", check=False).stdout)

        self.site.start()
        eventually(lambda: self.site.kubectl("get", "nodes", "-o", "name"), 30, "the Node")
        self.site.server.stop()
        self.settings["node-taint"] = ["only=cameras:NoSchedule"]
        self.site.start()
        self.site.kubectl(*shlex.split(eventually(notes, 30, "the note")[0]))
        eventually(lambda: not notes(), 30, "the end of the note")

    def test_a_first_start_is_refused_in_the_network_of_the_machine(self):
        self.host.run("ip", "addr", "add", "10.42.0.1/24", "dev", "eth0")
        self.expect_refusal(self.site.try_start(), "--cluster-cidr 10.42.0.0/16 overlaps the network of eth0 (10.42.0.1/24)")
        self.assertIn("--cluster-cidr 10.42.0.0/16 overlaps", self.site.mk("check", "-o", "json", check=False).stdout)

    def test_a_cluster_that_began_without_ipv4_keeps_ipv6_and_restores(self):
        self.host.keep("6")
        clock = Clock(self.host.folder)
        self.site.variables.update({name: clock.environment()[name] for name in ("LD_PRELOAD", "MK_CLOCK_OFFSET")})
        self.settings["disable-agent"] = True
        self.site.begin()
        clock.hurry(lambda: "IPv6-only cluster" in tail(self.site.log), 20, "the choice")
        self.assertEqual(self.site.outcome(), "")
        snapshot = self.site.mk("snapshot", "save").stdout.split()[1]
        self.site.server.stop()
        self.host.run("sh", "-c", "ip addr add 10.99.0.230/24 dev eth0; ip route add default via 10.99.0.1")
        self.assertIn("systemctl start mk", self.site.mk("snapshot", "restore", snapshot).stdout)
        self.site.start()
        self.assertIn("fd00:43::1", self.site.kubectl("get", "service", "kubernetes"))

    def test_a_server_that_cannot_follow_its_address_asks_for_a_restart(self):
        self.settings["disable-agent"] = True
        self.site.start()
        tls = self.settings["data-dir"] + "/server/tls"
        self.host.run("mount", "--bind", "-o", "ro", tls, tls)
        self.host.run("sh", "-c", "ip -4 addr flush dev eth0; ip addr add 10.99.0.231/24 dev eth0")
        eventually(lambda: "its address 10.99.0.231" in self.site.doctor()["RestartDue"], 20, "the finding")


class Clocks(unittest.TestCase):
    def doctor(self, machine):
        return machine.host.run(fixture.lab.mk, "doctor", "--data-dir", machine.data, "--config", "/none", check=False).stdout

    def test_an_agent_without_a_token_returns_after_its_certificate_has_expired(self):
        cluster = Cluster(fixture.lab, "dormant", agent=False).with_clock(-430 * DAY)
        self.addCleanup(cluster.host.end)
        cluster.start()
        agents = {name: Agent(cluster, fixture.lab.host(name), []).start() for name in ("kept", "removed", "impostor")}
        for agent in agents.values():
            self.addCleanup(agent.host.end)
            eventually(lambda agent=agent: "node started" in tail(agent.log), 30, "the agent")
            agent.process.stop()
            agent.flags = ["--token", ""]
            os.remove(agent.log)
        cluster.api.delete("/mk/v1/nodes/" + agents["removed"].host.name)
        with open(agents["impostor"].data + "/agent/node-password", "w", encoding="ascii") as out:
            out.write("x" * 32)
        cluster.stop()
        cluster.clock.set(0)
        cluster.start()
        for agent in agents.values():
            agent.start()
        eventually(lambda: "node started" in tail(agents["kept"].log), 30, "the agent")
        cluster.wait_ready(agents["kept"].host.name)
        for name in ("removed", "impostor"):
            self.assertEqual(agents[name].process.wait(90), 1, name)
            self.assertRegex(self.doctor(agents[name]), "Failed: .*join token")

    def test_a_removal_revokes_a_certificate_from_a_clock_that_was_ahead(self):
        cluster = Cluster(fixture.lab, "ahead", agent=False).with_clock(DAY // 2)
        self.addCleanup(cluster.host.end)
        agent = Agent(cluster.start(), fixture.lab.host("stolen"), []).start()
        self.addCleanup(agent.host.end)
        eventually(lambda: "node started" in tail(agent.log), 30, "the agent")
        cluster.clock.set(0)
        cluster.api.delete("/mk/v1/nodes/" + agent.host.name)
        self.assertEqual(agent.process.wait(90), 1)
        self.assertRegex(self.doctor(agent), "Failed: .*removed")

    def test_a_pod_on_another_node_gets_a_valid_token_after_the_clock_of_the_server_is_put_back(self):
        cluster = Cluster(fixture.lab, "early", agent=False).with_clock(DAY // 2)
        self.addCleanup(cluster.host.end)
        os.mkdir(cluster.host.folder + "-agents")
        server_clock, cluster.clock = cluster.start().clock, Clock(cluster.host.folder + "-agents")
        agent = cluster.join("punctual")
        self.addCleanup(agent.host.end)
        space = cluster.namespace()
        cluster.api.create(f"/api/v1/namespaces/{space}/pods", pod("p"))
        eventually(lambda: must_be_ready(cluster.pod(space, "p")), 40, "the pod")

        def is_accepted():
            token = cluster.exec(space, "p", "cat", "/var/run/secrets/kubernetes.io/serviceaccount/token").stdout
            return cluster.client(cluster.credentials().with_token(token)).request("GET", "/api").status == 200

        self.assertTrue(is_accepted())
        server_clock.set(0)
        self.assertFalse(is_accepted())
        cluster.clock.advance(61)
        server_clock.set(61)
        eventually(is_accepted, 20, "a new token")
        self.assertNotIn("NotReady", self.doctor(cluster))


class Messages(OnSite):
    def test_lines_for_the_journal_have_a_priority_and_no_time(self):
        script = ("import os, socket, subprocess, sys\n"
                  "os.makedirs('/run/systemd/journal')\n"
                  "journal, stream = socket.socket(socket.AF_UNIX), socket.socket(socket.AF_UNIX)\n"
                  "journal.bind('/run/systemd/journal/stdout'); journal.listen(); stream.connect(journal.getsockname())\n"
                  "subprocess.run(sys.argv[1:], stderr=stream); stream.close()\n"
                  "print(journal.accept()[0].makefile().read())")
        self.site.configure()
        said = self.host.run(sys.executable, "-c", script, *self.site.words("server", "--docker", "--cluster-cidr=x")).stdout
        self.assertRegex(said, r"(?m)^<4>cmd: mk does not have this setting")
        self.assertRegex(said, r"(?m)^<3>mk: --cluster-cidr must be")

    def test_a_user_without_root_is_told_how_to_get_access(self):
        self.host.run("sh", "-c", f"mount -t tmpfs t /mnt && mkdir -p /mnt/upper/mk /mnt/work && cp {fixture.lab.mk} /mnt/mk && "
                                  "install -m 600 /dev/null /mnt/upper/mk/mk.yaml && install -d -m 700 /mnt/data/server && "
                                  "mount -t overlay o -o lowerdir=/etc,upperdir=/mnt/upper,workdir=/mnt/work /etc")
        for command in ("kubectl get nodes", "doctor", "members", "snapshot list --data-dir /mnt/data"):
            done = self.host.run("setpriv", "--reuid=1000", "--regid=1000", "--clear-groups", "env", "-i", "HOME=/mnt",
                                 "/mnt/mk", *command.split(), check=False)
            self.assertEqual((done.returncode, done.stdout), (1, ""), command)
            self.assertIn("sudo", done.stderr, command)

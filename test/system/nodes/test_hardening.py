"""Settings that ask for protection are applied, or mk refuses a first start."""

import base64
import ssl
import unittest

from lab import fixture
from lab.cluster import PORT, Cluster
from lab.fixture import pod
from lab.wait import eventually

KUBELET_PORT = 10250
KUBELET_CONFIGURATION = """apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
maxPods: 200
seccompDefault: true
streamingConnectionIdleTimeout: 1m
tlsCipherSuites: [TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384]
syncFrequency: 30s
crashLoopBackOff: {maxContainerRestartPeriod: 1s}
enableSystemLogQuery: true
"""


class Hardened(fixture.PodsOnSharedCluster):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "hardened").with_clock()
        cls.addClassCleanup(cls.cluster.host.end)
        files = {"kubelet": KUBELET_CONFIGURATION, "registries": "mirrors:\n  registry.example:\n"}
        for name, text in files.items():
            with open(f"{cls.cluster.host.folder}/{name}.yaml", "w", encoding="utf-16", newline="\r\n") as file:
                file.write(text)
        cls.cluster.flags += [
            "--kube-apiserver-arg", "tls-min-version=VersionTLS13", "--kube-apiserver-arg", "service-node-port-range=80-32767",
            "--kubelet-arg", f"config={cls.cluster.host.folder}/kubelet.yaml", "--disable-default-registry-endpoint",
            "--private-registry", f"{cls.cluster.host.folder}/registries.yaml"]
        cls.cluster.start().with_node()

    def shakes_hands(self, port, *options):
        command = f"openssl s_client -connect 127.0.0.1:{port} {' '.join(options)} < /dev/null"
        return self.cluster.host.run("sh", "-c", command, check=False).returncode == 0

    def test_each_listener_has_its_own_tls_settings(self):
        self.assertTrue(self.shakes_hands(PORT, "-tls1_3"))
        self.assertFalse(self.shakes_hands(PORT, "-tls1_2"))
        self.assertTrue(self.shakes_hands(KUBELET_PORT, "-tls1_2", "-cipher", "ECDHE-ECDSA-AES256-GCM-SHA384"))
        self.assertFalse(self.shakes_hands(KUBELET_PORT, "-tls1_2", "-cipher", "ECDHE-ECDSA-AES128-GCM-SHA256"))

    def test_other_settings_are_applied_or_reported(self):
        self.assertEqual(self.api.get("/api/v1/nodes/" + self.cluster.host.name)["status"]["allocatable"]["pods"], "200")
        self.api.create(self.core + "/services", {
            "metadata": {"name": "mqtt"}, "spec": {"type": "NodePort", "ports": [{"port": 1883, "nodePort": 1883}]}})
        with open(self.cluster.log, encoding="utf-8") as log:
            self.assertIn('kubelet.yaml:7: "syncFrequency" has no effect', log.read())

    def test_a_failing_container_waits_no_longer_than_the_configured_delay(self):
        self.create(pod("failing", ["false"]))
        waiting = eventually(lambda: self.read("failing")["status"]["containerStatuses"][0]["state"]["waiting"]["message"], 30,
                             "the back-off")
        self.assertIn("back-off 1s restarting", waiting)

    def test_the_logs_of_services_can_be_queried(self):
        host = self.cluster.host
        host.hide("journalctl")
        for directory in ("/var/log", "/usr/local/sbin"):
            host.run("mount", "-t", "tmpfs", "logs", directory)
            self.addCleanup(host.run, "umount", directory)
        host.run("sh", "-c", "echo opened > /var/log/till.log; ln -s /etc/shadow /var/log/out.log; cd /usr/local/sbin; "
                             "printf '#!/bin/sh\\necho mk.service\\necho \"$@\"\\n' > journalctl; chmod +x journalctl")
        logs = f"/api/v1/nodes/{host.name}/proxy/logs/?query="
        self.assertIn("--lines=5 --output=short-precise --unit=mk", self.api.request("GET", logs + "mk&tailLines=5").text)
        for query in ("till", "/till.log"):
            self.assertEqual(self.api.request("GET", logs + query).text, "opened\n")
        for query, status in (("out", 404), ("/../../etc/shadow", 404), ("till&tailLines=5", 406), ("", 400)):
            self.assertEqual(self.api.request("GET", logs + query).status, status, query)

    def test_a_container_without_a_seccomp_profile_gets_the_default_one(self):
        for name, context, mode in (("plain", {}, "2"), ("unconfined", {"seccompProfile": {"type": "Unconfined"}}, "0")):
            self.start(pod(name, securityContext=context))
            self.assertEqual(self.shell(name, "grep Seccomp: /proc/1/status").split(), ["Seccomp:", mode])

    def test_selinux_options_are_reported(self):
        self.start(pod("labelled", spec={"securityContext": {"seLinuxOptions": {"level": "s0:c1,c2"}}}))
        eventually(lambda: "SELinuxOptionsIgnored" in self.events("labelled"), 10, "the event")

    def test_a_registry_with_a_mirror_entry_is_not_asked(self):
        self.create(pod("pulled", image="registry.example/app:1", imagePullPolicy="Always"))
        eventually(lambda: "default endpoint is disabled" in self.events("pulled").get("Failed", ""), 20, "the reason")

    def test_an_idle_stream_is_closed(self):
        self.start(pod("idle"))
        connection = self.api.connect(30)
        connection.connect()
        with connection.sock as stream:
            stream.sendall((f"GET {self.core}/pods/idle/exec?command=cat&stdin=true&stdout=true HTTP/1.1\r\nHost: mk\r\n"
                            "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
                            f"Sec-WebSocket-Key: {base64.b64encode(bytes(16)).decode()}\r\n"
                            "Sec-WebSocket-Protocol: v4.channel.k8s.io\r\n\r\n").encode())
            self.assertIn(b" 101 ", stream.recv(4096))
            stream.settimeout(0.05)

            def is_closed():
                try:
                    return stream.recv(4096) == b""
                except TimeoutError:
                    return False
                except (ssl.SSLError, ConnectionError):
                    return True

            self.cluster.clock.hurry(is_closed, 60, "the end of the stream")

    def test_a_server_does_not_start_with_protection_that_it_lacks(self):
        data = f"{self.cluster.host.folder}/refused"
        ended = self.cluster.host.run(fixture.lab.mk, "server", "--config", "/dev/null", "--data-dir", data,
                                      "--kube-apiserver-arg", "encryption-provider-config=/keys.yaml", check=False)
        self.assertEqual(ended.returncode, 2)
        self.assertIn("use --secrets-encryption", ended.stderr)


class Upgraded(unittest.TestCase):
    """Earlier releases ignored these settings, so a cluster may already run with them."""

    def check(self, cluster, flags, findings):
        def doctor():
            return cluster.host.run(fixture.lab.mk, "doctor", "--data-dir", cluster.data, check=False).stdout

        self.addCleanup(cluster.host.end)
        cluster.start()
        cluster.stop()
        cluster.flags = flags
        cluster.start()
        eventually(lambda: all(each in doctor() for each in findings), 30, "the findings")
        with open(cluster.log, encoding="utf-8") as log:
            self.assertEqual(log.read().count("a security setting is not enforced"), len(findings))
        cluster.stop()
        cluster.flags = []
        cluster.start()
        eventually(lambda: doctor().startswith("no problem found"), 30, "the end of the findings")

    def test_a_used_node_starts_and_reports_them(self):
        self.check(Cluster(fixture.lab, "used"), ["--rootless", "--kubelet-arg", "enable-server=false"],
                   ["node used", "kubelet-arg enable-server"])

    def test_a_used_server_without_a_node_starts_and_reports_them(self):
        self.check(Cluster(fixture.lab, "usedapi", agent=False), ["--kube-apiserver-arg", "encryption-provider-config=/a"],
                   ["this server: ProtectionNotApplied: --kube-apiserver-arg encryption-provider-config"])

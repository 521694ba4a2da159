"""Nodes that start while no server answers, and servers that start before their network."""

import os
import unittest

from lab import fixture, servers
from lab.cluster import Cluster, must_be_ready, tail
from lab.fixture import deployment, long, pod
from lab.wait import eventually

CORE = "/api/v1/namespaces/default"
NETWORKING = "/apis/networking.k8s.io/v1/namespaces/default"
# /cgi-bin/name fetches the page through DNS and the Service. /id differs for each container.
WEB = ["sh", "-c", "mkdir -p /tmp/cgi-bin; cd /tmp; echo $(cat /config/k) $WORD > page; cat /proc/sys/kernel/random/uuid > id; "
       "printf '#!/bin/sh\\necho; wget -q -O - http://web.default/page\\n' > cgi-bin/name; chmod +x cgi-bin/name; "
       "exec httpd -f -p 8080 -h /tmp"]


def fetch(host, url):
    return host.run("curl", "-sf", "-m", "2", "--noproxy", "*", url, check=False).stdout.strip()


class Site(unittest.TestCase):
    def make_cluster(self, **options):
        self.cluster = Cluster(fixture.lab, "site", **options)
        self.addCleanup(self.cluster.host.end)
        return self.cluster

    def join(self, *flags):
        agent = self.cluster.join(flags=flags)
        self.addCleanup(agent.host.end)
        return agent

    def ready(self, name):
        eventually(lambda: must_be_ready(self.cluster.pod("default", name)), 40, name)
        return self.cluster.pod("default", name)["status"]["podIP"]

    def deploy_web(self):
        api = self.cluster.api
        api.create(CORE + "/configmaps", {"metadata": {"name": "config"}, "data": {"k": "hello"}})
        api.create(CORE + "/secrets", {"metadata": {"name": "word"}, "stringData": {"WORD": "secret"}})
        eventually(lambda: api.get(CORE + "/serviceaccounts/default"))
        api.create(CORE + "/pods", pod("web", WEB, spec={"volumes": [{"name": "c", "configMap": {"name": "config"}}]},
                                       volumeMounts=[{"name": "c", "mountPath": "/config"}],
                                       envFrom=[{"secretRef": {"name": "word"}}]))
        self.expose("web", 30080)
        return self.ready("web")

    def expose(self, name, port):
        self.cluster.api.create(CORE + "/services", {"metadata": {"name": name}, "spec": {
            "type": "NodePort", "externalTrafficPolicy": "Local", "selector": {"app": name},
            "ports": [{"port": 80, "targetPort": 8080, "nodePort": port}]}})

    def serves(self, host, port=30080):
        eventually(lambda: fetch(host, f"http://{host.at(port)}/cgi-bin/name") == "hello secret", 30, "the page by name")
        return fetch(host, f"http://{host.at(port)}/id")

    def stateful_set(self, name, mounts=(), **more):
        made = deployment(name, command=WEB, volumeMounts=list(mounts))
        made["kind"] = "StatefulSet"
        made["spec"].update(more)
        self.cluster.api.create("/apis/apps/v1/namespaces/default/statefulsets", made)


class AgentWithoutServer(Site):
    def test_reboot(self):
        cluster = self.make_cluster(agent=False).start()
        agent = self.join("--node-label", "mk.io/replace-pods-after=1h")
        host = agent.host
        cluster.api.create(NETWORKING + "/networkpolicies", {
            "metadata": {"name": "closed"}, "spec": {"podSelector": {"matchLabels": {"app": "pinned"}}}})
        self.expose("pinned", 30081)
        cluster.api.create("/api/v1/namespaces/kube-system/configmaps", {"metadata": {"name": "coredns-custom"}, "data": {
            "a.override": f"rewrite name till.example {host.name}"}})
        self.stateful_set("movable")
        mount = {"name": "data", "mountPath": "/data"}
        self.stateful_set("pinned", [mount], volumeClaimTemplates=[{"metadata": {"name": "data"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}}])
        self.deploy_web()
        movable = self.ready("movable-0")
        eventually(lambda: fetch(host, f"http://{host.at(30081)}/id"), 40, "the pod with a local volume")
        self.serves(host)
        agent.process.stop()
        cluster.stop()
        for name in ("key", "state"):
            self.assertEqual(os.stat(f"{agent.data}/agent/offline/{name}").st_mode & 0o777, 0o600)

        host.reboot(fixture.lab)
        agent.start()
        container = self.serves(host)
        eventually(lambda: host.address in host.run("busybox", "nslookup", "till.example", "10.43.0.10", check=False).stdout)
        eventually(lambda: fetch(host, f"http://{host.at(30081)}/id"), 30, "the pod with a local volume")
        self.assertEqual(fetch(cluster.host, f"http://{host.at(30080)}/id"), container)
        self.assertEqual(fetch(cluster.host, f"http://{host.at(30081)}/id"), "", "the NetworkPolicy")
        self.assertEqual(fetch(host, f"http://{movable}:8080/id"), "")

        cluster.start()
        eventually(lambda: fetch(host, f"http://{self.ready('movable-0')}:8080/id"), 30, "the pod that waited")
        eventually(lambda: cluster.pod("default", "web")["status"]["containerStatuses"][0]["restartCount"] == 1)
        self.assertEqual(self.serves(host), container)

    @long
    def test_secrets_stay_off_the_disk_until_the_cluster_permits_them(self):
        cluster = self.make_cluster(agent=False).start()
        cluster.mk_kubectl("annotate", "namespace", "kube-system", "mk.io/offline-secrets-")  # as after an upgrade
        agent = self.join()
        web = self.deploy_web()
        cluster.api.create(CORE + "/pods", pod("plain", WEB, spec={"automountServiceAccountToken": False}))
        plain = self.ready("plain")
        container = self.serves(agent.host)
        cluster.stop()
        agent.process.stop()
        agent.start()
        eventually(lambda: tail(agent.log, 1000).count("node started") == 2)
        self.assertEqual(self.serves(agent.host), container)
        agent.host.reboot(fixture.lab)
        agent.start()
        eventually(lambda: fetch(agent.host, f"http://{plain}:8080/id"), 30, "the pod without Secrets")
        self.assertEqual(fetch(agent.host, f"http://{web}:8080/id"), "")
        cluster.start()
        self.serves(agent.host)

    @long
    def test_reboot_without_an_address(self):
        cluster = self.make_cluster(agent=False).start()
        cluster.choose_address = False
        agent = self.join()
        web = self.deploy_web()
        self.serves(agent.host)
        agent.process.stop()
        agent.host.reboot(fixture.lab)
        agent.host.run("ip", "addr", "flush", "dev", "eth0")
        agent.start()
        eventually(lambda: fetch(agent.host, f"http://{web}:8080/cgi-bin/name") == "hello secret", 15, "the page by name")
        container = fetch(agent.host, f"http://{web}:8080/id")
        give_address(agent.host)
        eventually(lambda: cluster.exec("default", "web", "cat", "/tmp/id").stdout.strip() == container, 40, "exec")

    @long
    def test_a_removed_node_discards_its_state(self):
        cluster = self.make_cluster(agent=False).start()
        agent = self.join()
        agent.process.stop()
        agent.host.unplug()
        agent.start()
        eventually(lambda: "from its saved state" in tail(agent.log))
        cluster.api.delete("/mk/v1/nodes/" + agent.host.name)
        agent.host.plug()
        eventually(lambda: agent.process.exit_code == 1, 20, "the agent's exit")
        self.assertFalse(os.path.exists(agent.data + "/agent/offline"))


def give_address(host):
    host.run("ip", "addr", "add", host.address + "/24", "dev", "eth0")
    host.run("ip", "route", "replace", "default", "via", fixture.lab.NETWORK + ".1")


class ServerAlone(Site):
    @long
    def test_reboot_without_quorum(self):
        cluster = self.make_cluster().start().with_node()
        other = servers.join(cluster, "other")
        self.addCleanup(other.host.end)
        other.start()
        eventually(lambda: servers.roles(cluster) == ["leader", "voter"])
        self.deploy_web()
        cluster.api.create(NETWORKING + "/ingresses", {"metadata": {"name": "web"}, "spec": {
            "defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}}})
        self.serves(cluster.host, 80)
        cluster.stop()
        other.kill()
        cluster.host.reboot(fixture.lab)
        cluster.begin()
        container = self.serves(cluster.host, 80)
        cluster.wait_diagnosis("QuorumLost")
        other.start()
        cluster.wait_started()
        eventually(lambda: cluster.pod("default", "web")["status"]["containerStatuses"][0]["restartCount"] == 1)
        self.assertEqual(self.serves(cluster.host, 80), container)

    def test_the_address_arrives_late(self):
        cluster = self.make_cluster()
        cluster.choose_address = False
        words = [each for each in cluster.server_words() if each not in ("--advertise-address", cluster.host.address)]
        cluster.host.run("ip", "addr", "flush", "dev", "eth0")
        cluster.server = cluster.host.start(cluster.log, *words)
        eventually(lambda: "mk started" in tail(cluster.log))
        give_address(cluster.host)
        cluster.wait_started()
        path = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes"
        eventually(lambda: cluster.api.get(path)["endpoints"][0]["addresses"] == [cluster.host.address])

    def test_an_agent_keeps_the_address_that_it_was_given(self):
        cluster = self.make_cluster(agent=False, flags=["--advertise-address", fixture.lab.NETWORK + ".250"]).start()
        agent = self.join()
        eventually(lambda: ".250" in tail(agent.data + "/agent/servers"))
        self.deploy_web()
        self.assertEqual(cluster.exec("default", "web", "cat", "/config/k").stdout, "hello")

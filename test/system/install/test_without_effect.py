"""What a user asks for and mk does not do is named by `mk doctor`, and by an event if an object asks for it."""

import pathlib
import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.fixture import pod
from lab.manual import shell
from lab.wait import eventually

CORE = "/api/v1/namespaces/default"
UNSUPPORTED = ("--kube-apiserver-arg max-requests-inflight", "--kube-controller-manager-arg node-monitor-period",
               "--kube-scheduler-arg kube-api-qps", "--kube-proxy-arg ipvs-scheduler", "kubelet-arg registry-qps")
ROUTES = """
kubectl apply -f - <<'END'
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: outer, annotations: {kubernetes.io/ingress.class: traefik-external}}
spec: {routes: [{match: 'Host(`a.example`)', kind: Rule, services: [{name: web, port: 80}]}]}
END
"""
DASHBOARD = """
kubectl apply -f - <<'END'
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: dashboard}
spec: {routes: [{match: 'Host(`traefik.example`)', kind: Rule, services: [{name: api@internal, kind: TraefikService}]}]}
END
kubectl create service clusterip web --tcp 80
kubectl create ingress web --class mk --rule 'web.example/*=web:80'
kubectl annotate ingress web nginx.ingress.kubernetes.io/enable-opentelemetry=true
"""


class WithoutEffect(unittest.TestCase):
    def cluster(self, name: str, *flags: str) -> Cluster:
        cluster = Cluster(fixture.lab, name, flags=flags).with_clock()
        self.addCleanup(cluster.host.end)
        return cluster

    def wait_event(self, cluster: Cluster, name: str, reason: str, text: str) -> None:
        def has_event() -> bool:
            events = cluster.api.get(f"{CORE}/events?fieldSelector=involvedObject.name={name},reason={reason}")["items"]
            return any(text in each["message"] for each in events)
        cluster.clock.hurry(has_event, 40, f"the event {reason} of {name}")

    def test_flags_are_notes_and_a_misspelt_key_is_a_warning(self) -> None:
        flags = [word for each in UNSUPPORTED for word in ("--" + each.lstrip("-") + "=5").split()]
        cluster = self.cluster("flags", *flags, "--disable", "metrics-server").start().with_node()
        cluster.join(flags=["--kube-proxy-arg", "proxy-mode=ipvs"])
        cluster.wait_diagnosis(r"note: node agent\d+: .*--kube-proxy-arg proxy-mode has no effect")
        said = shell(cluster, "mk doctor").stdout
        for name in (*UNSUPPORTED, "--disable metrics-server"):
            self.assertRegex(said, f"note: .*{name} has no effect")

        cluster.stop()
        config = pathlib.Path(cluster.host.folder, "config.yaml")
        config.write_text("backup-destinaton: /mnt/usb\n")
        checked = cluster.host.run(fixture.lab.mk, "check", "--config", str(config), *flags, check=False).stdout
        for name in (*UNSUPPORTED, "backup-destinaton"):
            self.assertIn(name, checked)
        self.assertRegex(checked, "MISSING +settings .*backup-destinaton")
        cluster.flags += ["--config", str(config)]
        cluster.start()
        cluster.wait_finding("SettingIgnored")
        done = shell(cluster, "mk doctor", check=False)
        self.assertIn('"backup-destinaton" is an unknown key', done.stdout)
        self.assertEqual(done.returncode, 1)

    def test_objects_get_an_event_and_a_finding(self) -> None:
        cluster = self.cluster("objects").start().with_node()
        shell(cluster, ROUTES)
        self.wait_event(cluster, "outer", "NotServed", "neither mk nor traefik")
        shell(cluster, DASHBOARD)
        self.wait_event(cluster, "dashboard", "ProtectionNotEnforced", "mk console")
        cluster.wait_finding("AnnotationIgnored", "ingress default/web")

        asking = pod("asking", ["sleep", "600"])
        asking["metadata"]["annotations"] = {"k8s.v1.cni.cncf.io/networks": "lan", "kubernetes.io/egress-bandwidth": "1M"}
        asking["spec"]["containers"][0]["securityContext"] = {"capabilities": {"drop": ["NET_RAWW"]}}
        cluster.api.create(CORE + "/pods", asking)
        self.wait_event(cluster, "asking", "CapabilityIgnored", "NET_RAWW")
        for text in ("no pod of Multus", "limits no bandwidth"):
            self.wait_event(cluster, "asking", "AnnotationIgnored", text)
        cluster.clock.advance(61)
        findings = str(cluster.doctor())
        for text in ("NET_RAWW", "no pod of Multus", "limits no bandwidth", "traefik-external"):
            self.assertIn(text, findings)

        shell(cluster, "kubectl -n kube-system create configmap coredns-custom --from-literal a.override=whoami")
        cluster.wait_finding("UnsupportedDNSConfiguration")
        shell(cluster, "kubectl -n kube-system delete configmap coredns-custom\n"
                       "kubectl annotate ingress web nginx.ingress.kubernetes.io/enable-opentelemetry-")
        eventually(lambda: not any(text in shell(cluster, "mk doctor", check=False).stdout
                                   for text in ("coredns-custom", "opentelemetry")), 30, "the end of both notes")

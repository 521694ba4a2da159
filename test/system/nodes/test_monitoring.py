"""What Prometheus finds: every component's port, who may read it, and the metrics that dashboards ask for."""

import socket
import types

from lab.cluster import must_be_ready
from lab.fixture import OnSharedCluster, pod
from lab.wait import eventually

API, KUBELET, CONTROLLERS, SCHEDULER, PROXY, PROXY_HEALTH = 6443, 10250, 10257, 10259, 10249, 10256

# By the port that upstream has them on: what the dashboards and alerts of kubernetes-mixin read.
WANTED = {
    API: """apiserver_request_total apiserver_request_duration_seconds_bucket apiserver_request_sli_duration_seconds_bucket
        apiserver_current_inflight_requests apiserver_client_certificate_expiration_seconds_bucket
        apiserver_response_sizes_bucket apiserver_storage_size_bytes
        apiserver_admission_step_admission_duration_seconds_bucket
        process_cpu_seconds_total process_resident_memory_bytes kubernetes_build_info""",
    CONTROLLERS: """workqueue_adds_total workqueue_depth workqueue_queue_duration_seconds_bucket rest_client_requests_total
        rest_client_request_duration_seconds_bucket process_cpu_seconds_total process_resident_memory_bytes
        kubernetes_build_info""",
    SCHEDULER: """scheduler_schedule_attempts_total scheduler_scheduling_attempt_duration_seconds_bucket
        scheduler_scheduling_algorithm_duration_seconds_bucket scheduler_pod_scheduling_sli_duration_seconds_bucket
        scheduler_pod_scheduling_attempts_bucket scheduler_queue_incoming_pods_total
        scheduler_framework_extension_point_duration_seconds_bucket
        scheduler_pending_pods rest_client_requests_total process_cpu_seconds_total kubernetes_build_info""",
    KUBELET: """kubelet_node_name kubelet_running_pods kubelet_running_containers kubelet_runtime_operations_total
        kubelet_runtime_operations_errors_total kubelet_runtime_operations_duration_seconds_bucket
        kubelet_pleg_relist_duration_seconds_bucket kubelet_pleg_relist_interval_seconds_bucket
        kubelet_cgroup_manager_duration_seconds_bucket
        kubelet_pod_start_duration_seconds_bucket kubelet_pod_worker_duration_seconds_bucket volume_manager_total_volumes
        kubelet_started_pods_total kubelet_started_containers_total
        rest_client_requests_total rest_client_request_duration_seconds_bucket process_cpu_seconds_total
        process_resident_memory_bytes kubernetes_build_info""",
    PROXY: """kubeproxy_sync_proxy_rules_duration_seconds_bucket kubeproxy_sync_proxy_rules_last_timestamp_seconds
        rest_client_requests_total process_cpu_seconds_total kubernetes_build_info""",
}

CONTAINERS = """container_cpu_usage_seconds_total container_cpu_cfs_periods_total container_cpu_cfs_throttled_periods_total
    container_memory_working_set_bytes container_memory_rss container_memory_cache container_memory_swap
    container_memory_usage_bytes container_spec_cpu_quota container_spec_memory_limit_bytes container_last_seen"""


class Monitoring(OnSharedCluster):
    def scraper(self, rules):
        """A token of a service account with these rights."""
        role = {"metadata": {"name": self.namespace}, "rules": rules}
        rbac = "/apis/rbac.authorization.k8s.io/v1"
        self.api.create(f"{rbac}/clusterroles", role)
        self.addCleanup(self.api.request, "DELETE", f"{rbac}/clusterroles/{self.namespace}")
        binding = {"metadata": {"name": self.namespace},
                   "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": self.namespace},
                   "subjects": [{"kind": "ServiceAccount", "name": "default", "namespace": self.namespace}]}
        self.api.create(f"{rbac}/clusterrolebindings", binding)
        self.addCleanup(self.api.request, "DELETE", f"{rbac}/clusterrolebindings/{self.namespace}")
        return self.token()

    def token(self):
        path = f"{self.core}/serviceaccounts/default/token"
        review = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}}
        return self.api.create(path, review)["status"]["token"]

    def ask(self, port, path, token=None):
        """Returns the status and the body, as the node itself gets them."""
        header = f"Authorization: Bearer {token}" if token else "Accept: */*"
        curl = self.cluster.host.enter("curl", "-sk", "-w%{http_code}", "-H@-")
        said = self.cluster.run_tool(curl, f"https://127.0.0.1:{port}{path}", stdin=header).stdout
        return types.SimpleNamespace(status=int(said[-3:]), text=said[:-3])

    def proxy_says(self, path):
        """From the node itself: kube-proxy's metrics are for nobody else."""
        return self.cluster.host.run("curl", "-sf", f"http://127.0.0.1:{PROXY}{path}").stdout

    def test_dashboards_find_their_metrics(self):
        self.api.create(self.core + "/pods", pod("seen"))
        eventually(lambda: must_be_ready(self.cluster.pod(self.namespace, "seen")), 40, "the pod")
        token = self.scraper([{"nonResourceURLs": ["/metrics"], "verbs": ["get"]},
                              {"apiGroups": [""], "resources": ["nodes/metrics"], "verbs": ["get"]}])

        def missing():
            out = []
            for port, names in WANTED.items():
                text = self.proxy_says("/metrics") if port == PROXY else self.ask(port, "/metrics", token).text
                told = {line.split("{")[0].split(" ")[0] for line in text.splitlines() if not line.startswith("#")}
                out += [f"{port}: {name}" for name in names.split() if name not in told]
            return out

        eventually(lambda: missing() == [], 20, "every metric")  # pending pods are counted every other second

    def test_dashboards_find_what_containers_use_and_may(self):
        limited = pod("limited", ["sh", "-c", "dd if=/dev/zero of=/written bs=4096 count=4 conv=fsync; sleep 1000"],
                      resources={"limits": {"cpu": "500m", "memory": "64Mi"}})
        self.api.create(self.core + "/pods", limited)
        eventually(lambda: must_be_ready(self.cluster.pod(self.namespace, "limited")), 40, "the pod")
        node = f"/api/v1/nodes/{self.cluster.host.name}/proxy/metrics/cadvisor"

        def series():
            return [line for line in self.api.request("GET", node).text.splitlines()
                    if f'namespace="{self.namespace}"' in line and 'container="main"' in line]

        for name in CONTAINERS.split():
            with self.subTest(name=name):
                self.assertTrue([each for each in series() if each.startswith(name + "{")])
        self.assertTrue([each for each in series() if each.startswith("container_spec_cpu_quota{") and each.endswith("} 50000")])
        self.assertIn('container_fs_usage_bytes{device="', self.api.request("GET", node).text)

    def test_metrics_are_for_those_who_may_read_them_and_health_for_all(self):
        stranger = self.token()
        for port in (CONTROLLERS, SCHEDULER):
            with self.subTest(port=port):
                self.assertEqual(self.ask(port, "/metrics").status, 403)  # system:anonymous
                self.assertEqual(self.ask(port, "/metrics", "bad").status, 401)
                self.assertEqual(self.ask(port, "/metrics", stranger).status, 403)
                self.assertEqual(self.ask(port, "/api/v1/secrets", stranger).status, 403)
                self.assertEqual(self.ask(port, "/healthz").text, "ok")

    def test_the_ports_for_health_and_metrics_are_for_the_node_alone(self):
        self.cluster.host.run("curl", "-sf", f"http://127.0.0.1:{PROXY_HEALTH}/healthz")
        self.assertEqual(self.proxy_says("/proxyMode"), "iptables")
        for port in (CONTROLLERS, SCHEDULER, PROXY, PROXY_HEALTH):
            with self.subTest(port=port), self.assertRaises(ConnectionRefusedError):
                socket.create_connection((self.cluster.host.address, port), 10).close()

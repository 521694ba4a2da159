"""A real Prometheus with the usual scrape configuration: every target is up, and what dashboards and alerts read is there."""

import json
import os
import shutil
import unittest
import urllib.parse

from lab.cluster import must_be_ready
from lab.fixture import OnSharedCluster, pod
from lab.wait import eventually

# By address: Debian builds Prometheus without the discovery of Kubernetes' objects.
CONFIG = """
global: {{scrape_interval: 3s, scrape_timeout: 3s}}
scrape_configs:
- job_name: apiserver
  scheme: https
  tls_config: &tls {{ca_file: {ca}}}
  authorization: &token {{credentials_file: {token}}}
  static_configs: [{{targets: ["{address}:6443"]}}]
- job_name: kubelet
  scheme: https
  tls_config: *tls
  authorization: *token
  static_configs: [{{targets: ["{address}:10250"]}}]
- job_name: cadvisor
  metrics_path: /metrics/cadvisor
  scheme: https
  tls_config: *tls
  authorization: *token
  static_configs: [{{targets: ["{address}:10250"]}}]
- job_name: kube-controller-manager
  scheme: https
  tls_config: *tls
  authorization: *token
  static_configs: [{{targets: ["127.0.0.1:10257"]}}]
- job_name: kube-scheduler
  scheme: https
  tls_config: *tls
  authorization: *token
  static_configs: [{{targets: ["127.0.0.1:10259"]}}]
- job_name: kube-proxy
  static_configs: [{{targets: ["127.0.0.1:10249"]}}]
"""

JOBS = {"apiserver", "cadvisor", "kube-controller-manager", "kube-proxy", "kube-scheduler", "kubelet"}

# What the panels for each part show, in the words of PromQL; every one has a number once there were two scrapes. Over an
# hour, as a slow machine forgets a minute before all are asked.
QUESTIONS = (
    'sum by (code) (rate(apiserver_request_total{job="apiserver"}[1h]))',
    'histogram_quantile(0.99, sum by (le, verb) (rate(apiserver_request_sli_duration_seconds_bucket{scope=~"resource|"}[1h])))',
    'sum(rate(workqueue_adds_total{job="kube-controller-manager"}[1h])) by (name)',
    'sum(rate(rest_client_requests_total{job="kube-controller-manager",code=~"2.."}[1h]))',
    'sum(rate(scheduler_scheduling_attempt_duration_seconds_count{job="kube-scheduler"}[1h]))',
    'histogram_quantile(0.99, sum(rate(kubeproxy_sync_proxy_rules_duration_seconds_bucket{job="kube-proxy"}[1h])) by (le))',
    'histogram_quantile(0.99, sum(rate(kubeproxy_network_programming_duration_seconds_bucket{job="kube-proxy"}[1h])) by (le))',
    'sum(kubelet_running_pods{job="kubelet"})',
    'sum(rate(storage_operation_duration_seconds_count{job="kubelet"}[1h])) by (operation_name, volume_plugin)',
    'histogram_quantile(0.99, sum(rate(kubelet_runtime_operations_duration_seconds_bucket[1h])) by (operation_type, le))',
    'kubelet_node_name * on (instance) group_left() kubelet_running_containers',
    'sum by (namespace, pod, container) (rate(container_cpu_usage_seconds_total{job="cadvisor",image!=""}[1h]))',
    'sum(container_memory_working_set_bytes{job="cadvisor",container!="",image!=""}) by (namespace)',
    'sum(rate(container_network_receive_bytes_total{job="cadvisor",namespace!=""}[1h])) by (pod)',
    'time() - process_start_time_seconds{job="apiserver"} < 86400',
    'count(kubernetes_build_info) by (git_version)',
)

# Everything that kubernetes-mixin's dashboards, rules and alerts read of the parts mk has: a metric, then the labels
# that they choose or group by. Left out is what docs/reference/compatibility.md names as empty, and what this cluster has no
# cause for: evictions, ended requests, errors of volumes, the runtime and certificates, API servers behind this one, and the
# certificates of an agent's kubelet (a server's uses those of the server).
CLIENT = """
    rest_client_requests_total code
    rest_client_request_duration_seconds_bucket verb le
"""
PROCESS = """
    process_cpu_seconds_total instance
    process_resident_memory_bytes instance
"""
QUEUES = """
    workqueue_adds_total name
    workqueue_depth name
    workqueue_queue_duration_seconds_bucket name le
"""
READ = {
    "apiserver": PROCESS + """
        apiserver_client_certificate_expiration_seconds_bucket le
        apiserver_client_certificate_expiration_seconds_count
        apiserver_request_sli_duration_seconds_bucket verb scope resource le
        apiserver_request_sli_duration_seconds_count verb scope resource
        apiserver_request_total verb code resource
    """,
    "kube-controller-manager": PROCESS + QUEUES + CLIENT,
    "kube-scheduler": PROCESS + CLIENT + """
        scheduler_pod_scheduling_sli_duration_seconds_bucket le
        scheduler_pod_scheduling_sli_duration_seconds_count
        scheduler_scheduling_algorithm_duration_seconds_bucket le
        scheduler_scheduling_algorithm_duration_seconds_count
        scheduler_scheduling_attempt_duration_seconds_bucket le
        scheduler_scheduling_attempt_duration_seconds_count
    """,
    "kube-proxy": PROCESS + CLIENT + """
        kubeproxy_network_programming_duration_seconds_bucket le
        kubeproxy_network_programming_duration_seconds_count
        kubeproxy_sync_proxy_rules_duration_seconds_bucket le
        kubeproxy_sync_proxy_rules_duration_seconds_count
    """,
    "kubelet": PROCESS + CLIENT + """
        kubelet_cgroup_manager_duration_seconds_bucket operation_type le
        kubelet_cgroup_manager_duration_seconds_count operation_type
        kubelet_node_name node
        kubelet_pleg_relist_duration_seconds_bucket le
        kubelet_pleg_relist_duration_seconds_count
        kubelet_pleg_relist_interval_seconds_bucket le
        kubelet_pod_start_duration_seconds_bucket le
        kubelet_pod_start_duration_seconds_count
        kubelet_pod_worker_duration_seconds_bucket operation_type le
        kubelet_pod_worker_duration_seconds_count operation_type
        kubelet_running_containers container_state
        kubelet_running_pods
        kubelet_runtime_operations_duration_seconds_bucket operation_type le
        kubelet_runtime_operations_total operation_type
        kubelet_volume_stats_available_bytes namespace persistentvolumeclaim
        kubelet_volume_stats_capacity_bytes namespace persistentvolumeclaim
        kubelet_volume_stats_inodes namespace persistentvolumeclaim
        kubelet_volume_stats_inodes_free namespace persistentvolumeclaim
        kubelet_volume_stats_inodes_used namespace persistentvolumeclaim
        kubelet_volume_stats_used_bytes namespace persistentvolumeclaim
        storage_operation_duration_seconds_bucket operation_name volume_plugin le
        storage_operation_duration_seconds_count operation_name volume_plugin
        volume_manager_total_volumes plugin_name state
    """,
    "cadvisor": """
        container_cpu_cfs_periods_total namespace pod container
        container_cpu_cfs_throttled_periods_total namespace pod container
        container_cpu_usage_seconds_total namespace pod container image
        container_memory_cache namespace pod container image
        container_memory_rss namespace pod container image
        container_memory_swap namespace pod container image
        container_memory_working_set_bytes namespace pod container image
        container_network_receive_bytes_total namespace pod
        container_network_receive_packets_dropped_total namespace pod
        container_network_receive_packets_total namespace pod
        container_network_transmit_bytes_total namespace pod
        container_network_transmit_packets_dropped_total namespace pod
        container_network_transmit_packets_total namespace pod
    """,
}


def selectors():
    """What READ names, in the words of PromQL."""
    for job, lines in READ.items():
        for metric, *labels in map(str.split, filter(str.strip, lines.splitlines())):
            yield metric + "{" + ",".join([f'job="{job}"'] + [f'{label}!=""' for label in labels]) + "}"


@unittest.skipIf(shutil.which("prometheus") is None, "needs the package prometheus, which this machine does not have")
class Prometheus(OnSharedCluster):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        host, api = cls.cluster.host, cls.cluster.api
        cls.folder = os.path.join(host.folder, "prometheus")
        os.makedirs(cls.folder)
        account = {"metadata": {"name": "prometheus", "namespace": "default"}}
        api.create("/api/v1/namespaces/default/serviceaccounts", account)
        rbac = "/apis/rbac.authorization.k8s.io/v1"
        read = {"apiGroups": [""], "resources": ["nodes/metrics"], "verbs": ["get"]}
        api.create(f"{rbac}/clusterroles", {"metadata": {"name": "prometheus"},
                                            "rules": [read, {"nonResourceURLs": ["/metrics"], "verbs": ["get"]}]})
        api.create(f"{rbac}/clusterrolebindings", {
            "metadata": {"name": "prometheus"},
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "prometheus"},
            "subjects": [{"kind": "ServiceAccount", "name": "prometheus", "namespace": "default"}]})
        review = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}}
        token = api.create("/api/v1/namespaces/default/serviceaccounts/prometheus/token", review)["status"]["token"]
        cls.start(token)

    @classmethod
    def start(cls, token):
        host, files = cls.cluster.host, {name: os.path.join(cls.folder, name) for name in ("ca", "token", "config.yml")}
        config = CONFIG.format(address=host.address, **files)
        for name, text in (("ca", cls.cluster.credentials().ca), ("token", token), ("config.yml", config)):
            with open(files[name], "w", encoding="utf-8", opener=lambda path, flags: os.open(path, flags, 0o600)) as out:
                out.write(text)
        process = host.start(os.path.join(host.folder, "prometheus.log"), "prometheus", "--config.file", files["config.yml"],
                             "--storage.tsdb.path", os.path.join(cls.folder, "data"), "--web.listen-address=127.0.0.1:9090")
        cls.addClassCleanup(process.stop)

    def ask(self, path, **query):
        url = f"http://127.0.0.1:9090/api/v1/{path}?{urllib.parse.urlencode(query)}"
        return json.loads(self.cluster.host.run("curl", "-s", url).stdout)["data"]

    def test_it_finds_every_part_and_dashboards_have_answers(self):
        def all_up():
            targets = self.ask("targets", state="active")["activeTargets"]
            wrong = [(each["labels"]["job"], each["lastError"]) for each in targets if each["health"] != "up"]
            assert not wrong, wrong
            return {each["labels"]["job"] for each in targets} == JOBS

        eventually(all_up, 30, "every target up")
        self.api.create(self.core + "/persistentvolumeclaims", {"metadata": {"name": "data"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}})
        volume = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
        # A rate needs an event after the first scrape that has the series. For the programming time, that event is a new
        # Service: times have whole seconds, so a pod that becomes ready within a second counts as unchanged.
        for name in ("first", "second"):
            self.api.create(self.core + "/services", {"metadata": {"name": name}, "spec": {
                "selector": {"app": name}, "ports": [{"port": 80}]}})
            self.api.create(self.core + "/pods", pod(name, spec={"volumes": [volume]}, resources={"limits": {"cpu": "500m"}},
                                                     volumeMounts=[{"name": "data", "mountPath": "/data"}]))
            eventually(lambda: must_be_ready(self.cluster.pod(self.namespace, name)), 40, f"pod {name}")
            eventually(lambda: self.numbers('kubelet_runtime_operations_total{operation_type="run_podsandbox"}'), 10, "a scrape")
            eventually(lambda: self.numbers("kubeproxy_network_programming_duration_seconds_count"), 10, "a scrape of the proxy")
        for question in QUESTIONS:
            with self.subTest(question=question):
                eventually(lambda: self.numbers(question), 30, "an answer")
        eventually(self.everything_is_there, 30, "every metric that dashboards read")

    def everything_is_there(self):
        missing = [each for each in selectors() if not self.ask("query", query=each)["result"]]
        assert not missing, missing
        return True

    def numbers(self, question):
        """Answers that are numbers; there may be others, of what has not happened yet."""
        return [each for each in self.ask("query", query=question)["result"] if each["value"][1] != "NaN"]

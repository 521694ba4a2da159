"""HorizontalPodAutoscalers on the metrics of an adapter, which this process plays behind APIServices."""

import urllib.parse

from lab.fixture import deployment
from lab.wait import eventually
from test_webhooks import WithHooks

API_SERVICES = "/apis/apiregistration.k8s.io/v1/apiservices"
AUTOSCALER = "system:serviceaccount:kube-system:horizontal-pod-autoscaler"


class Adapters(WithHooks):
    def setUp(self):
        super().setUp()
        address, port = self.hooks.server.server_address
        self.api.create(self.core + "/services", {"metadata": {"name": "adapter"}, "spec": {"ports": [{"port": 443}]}})
        self.api.create(f"/apis/discovery.k8s.io/v1/namespaces/{self.namespace}/endpointslices", {
            "metadata": {"name": "adapter", "labels": {"kubernetes.io/service-name": "adapter"}}, "addressType": "IPv4",
            "ports": [{"name": "", "port": port}], "endpoints": [{"addresses": [address]}]})
        web = deployment("web")
        web["spec"]["replicas"] = 1
        web["spec"]["template"]["spec"]["schedulerName"] = "none"
        self.api.create(self.apps + "/deployments", web)
        self.autoscalers = f"/apis/autoscaling/v2/namespaces/{self.namespace}/horizontalpodautoscalers"

    def serve(self, group, version, metric, value):
        """Returns the path of the metric."""
        base, name = f"/apis/{group}/{version}", f"{version}.{group}"
        path = f"{base}/namespaces/{self.namespace}/{metric}"
        self.hooks.answers[base] = lambda _: {"kind": "APIResourceList", "groupVersion": f"{group}/{version}", "resources": []}
        self.hooks.answers[path] = lambda _: {"items": [{"value": value}]}
        self.addCleanup(self.api.request, "DELETE", f"{API_SERVICES}/{name}")
        self.api.create(API_SERVICES, {"metadata": {"name": name}, "spec": {
            "group": group, "version": version, "groupPriorityMinimum": 100, "versionPriority": 100,
            "insecureSkipTLSVerify": True, "service": {"name": "adapter", "namespace": self.namespace}}})
        eventually(lambda: self.api.request("GET", base).status == 200, 10, "the adapter is available")
        return path

    def autoscale(self, *metrics, **spec):
        self.api.create(self.autoscalers, {"metadata": {"name": "web"}, "spec": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}, "maxReplicas": 9,
            "metrics": list(metrics), **spec}})

    def status(self):
        return self.api.get(self.autoscalers + "/web")["status"]

    def requests_for(self, path):
        return [(urllib.parse.parse_qs(target.partition("?")[2]), headers["X-Remote-User"])
                for target, headers in self.hooks.asked if target.partition("?")[0] == path]

    def test_an_external_metric_scales_beside_one_that_fails(self):
        path = self.serve("external.metrics.k8s.io", "v1beta1", "s0-queue", "30")
        target = {"type": "AverageValue", "averageValue": "10"}
        selector = {"matchLabels": {"scaledobject.keda.sh/name": "web"}}
        self.autoscale({"type": "External", "external": {"metric": {"name": "absent"}, "target": target}},
                       {"type": "External", "external": {"metric": {"name": "s0-queue", "selector": selector}, "target": target}})
        eventually(lambda: self.status().get("desiredReplicas") == 3, 20, "three replicas")
        self.assertEqual(self.api.get(self.apps + "/deployments/web")["spec"]["replicas"], 3)
        self.assertEqual(self.requests_for(path)[0], ({"labelSelector": ["scaledobject.keda.sh/name=web"]}, AUTOSCALER))
        self.assertIn("<unknown>/10 (avg), ", self.cluster.mk_kubectl("-n", self.namespace, "get", "hpa").stdout)

    def test_the_older_custom_api_is_asked_for_objects_and_pods(self):
        path = self.serve("custom.metrics.k8s.io", "v1beta1", "services/adapter/hits", "40")
        target = {"type": "AverageValue", "averageValue": "10"}
        service = {"apiVersion": "v1", "kind": "Service", "name": "adapter"}
        self.autoscale({"type": "Pods", "pods": {"metric": {"name": "rps"}, "target": target}},
                       {"type": "Object", "object": {"metric": {"name": "hits"}, "target": target, "describedObject": service}})
        eventually(lambda: self.status().get("desiredReplicas") == 4, 20, "four replicas")
        pods = path.replace("services/adapter/hits", "pods/*/rps")
        self.assertEqual(self.requests_for(pods)[0], ({"labelSelector": ["app=web"]}, AUTOSCALER))

    def test_an_idle_queue_scales_to_zero(self):
        self.serve("external.metrics.k8s.io", "v1beta1", "queue", "0")
        target = {"type": "AverageValue", "averageValue": "10"}
        self.autoscale({"type": "External", "external": {"metric": {"name": "queue"}, "target": target}},
                       minReplicas=0, behavior={"scaleDown": {"stabilizationWindowSeconds": 0}})
        eventually(lambda: self.api.get(self.apps + "/deployments/web")["spec"]["replicas"] == 0, 20, "no replicas")
        autoscaler = self.api.get(self.autoscalers + "/web")
        del autoscaler["spec"]["metrics"], autoscaler["metadata"]["resourceVersion"]
        without_pods = self.api.request("PUT", self.autoscalers + "/web", autoscaler)
        self.assertEqual(without_pods.status, 422)

    def test_the_autoscaler_needs_its_role_to_ask(self):
        path = self.serve("external.metrics.k8s.io", "v1beta1", "queue", "30")
        role = "/apis/rbac.authorization.k8s.io/v1/clusterroles/system:controller:horizontal-pod-autoscaler"
        rules = self.api.get(role)["rules"]
        self.addCleanup(self.api.patch, "merge", role, {"rules": rules})
        self.api.patch("merge", role, {"rules": [rule for rule in rules if rule["apiGroups"] != ["external.metrics.k8s.io"]]})
        self.autoscale({"type": "External", "external": {"metric": {"name": "queue"}, "target": {"type": "Value", "value": "1"}}})
        eventually(lambda: "forbidden" in str(self.status().get("conditions")), 20, "the refusal in a condition")
        self.assertEqual(self.requests_for(path), [])

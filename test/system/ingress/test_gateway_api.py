"""The Gateway API: Gateways and HTTPRoutes lead to pods, and their status says what became of them."""

import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.gateway import GROUP, OnGateways
from lab.wait import eventually

DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
VERSION = "gateway.networking.k8s.io/bundle-version"


class GatewayApi(OnGateways):
    def test_routes_lead_from_a_gateway_to_pods(self):
        accepted = self.api.get(GROUP + "/gatewayclasses/mk")["status"]["conditions"][0]
        self.assertEqual((accepted["type"], accepted["status"]), ("Accepted", "True"))
        self.front()
        for name in ("one", "two"):
            self.serve(name)
        refs = [{"name": name, "port": 8080} for name in ("one", "two")]
        rewrite = {"type": "URLRewrite", "urlRewrite": {"path": {"type": "ReplacePrefixMatch", "replacePrefixMatch": "/new"}}}
        redirect = {"type": "RequestRedirect", "requestRedirect": {"scheme": "https", "statusCode": 301}}
        self.make("httproutes", "shop", {"parentRefs": [{"name": "front"}], "rules": [
            {"backendRefs": refs[:1]},
            {"matches": [{"headers": [{"name": "X-Who", "value": "two"}]}], "backendRefs": refs[1:]},
            {"matches": [{"path": {"value": "/old"}}], "filters": [rewrite], "backendRefs": refs[1:]},
            {"matches": [{"path": {"value": "/moved"}}], "filters": [redirect]}]})
        eventually(lambda: self.ask("shop") == "one", 20, "the page")
        self.assertEqual(self.ask("shop", "/", "-H", "X-Who: two"), "two")
        self.assertEqual(self.ask("shop", "/old/"), "two")
        self.assertEqual(self.ask("shop", "/moved", "-o", "/dev/null", "-w", "%{http_code} %{redirect_url}"),
                         f"301 https://shop.{self.namespace}.example/moved")
        eventually(lambda: self.conditions("gateways", "front").get("Programmed") == ("True", "Programmed"), 10, "its status")
        status = self.api.get(f"{GROUP}/namespaces/{self.namespace}/gateways/front")["status"]
        self.assertEqual([each["value"] for each in status["addresses"]], [self.host.address])
        self.assertEqual(status["listeners"][0]["attachedRoutes"], 1)
        self.assertEqual(self.conditions("httproutes", "shop"),
                         {"Accepted": ("True", "Accepted"), "ResolvedRefs": ("True", "ResolvedRefs")})
        # What is said once is not said again and again.
        version = self.api.get(f"{GROUP}/namespaces/{self.namespace}/gateways/front")["metadata"]["resourceVersion"]
        self.api.create(self.core + "/services", {"metadata": {"name": "more"}, "spec": {"ports": [{"port": 1}]}})
        self.serve("three")
        again = self.api.get(f"{GROUP}/namespaces/{self.namespace}/gateways/front")["metadata"]["resourceVersion"]
        self.assertEqual(version, again)

    def test_what_there_is_not_is_said(self):
        self.front(port=81)
        refused = ("False", "ListenersNotValid")
        eventually(lambda: self.conditions("gateways", "front").get("Accepted") == refused, 10, "why")
        own = {"type": "ExtensionRef", "extensionRef": {"group": "example.com", "kind": "Own", "name": "one"}}
        self.make("httproutes", "shop", {"parentRefs": [{"name": "front"}], "rules": [{"filters": [own]}]})
        refused = ("False", "UnsupportedValue")
        eventually(lambda: self.conditions("httproutes", "shop").get("Accepted") == refused, 10, "the filter")

    def test_the_rules_of_the_api_hold(self):
        def refused(resource, spec, words):
            answer = self.api.request("POST", f"{GROUP}/namespaces/{self.namespace}/{resource}",
                                      {"metadata": {"name": "x"}, "spec": spec})
            self.assertEqual(answer.status, 422, answer.text)
            self.assertIn(words, answer.text)

        def route(**rule):
            return {"parentRefs": [{"name": "front"}], "rules": [rule]}

        def gateway(*listeners):
            return {"gatewayClassName": "mk", "listeners": [{"name": f"l{i}", **each} for i, each in enumerate(listeners)]}

        http = {"port": 80, "protocol": "HTTP"}
        refused("gateways", gateway(http, http), "must differ")
        refused("gateways", gateway({**http, "tls": {"certificateRefs": [{"name": "a"}]}}), "has no tls")
        refused("gateways", gateway({"port": 443, "protocol": "HTTPS", "tls": {}}), "needs certificateRefs")
        refused("gateways", {**gateway(http), "addresses": [{"value": "here"}]}, "valid IP address")
        redirect = {"type": "RequestRedirect", "requestRedirect": {"path": {
            "type": "ReplacePrefixMatch", "replacePrefixMatch": "/x"}}}
        refused("httproutes", route(filters=[redirect], backendRefs=[{"name": "a", "port": 1}]), "cannot have backendRefs")
        exact = [{"path": {"type": "Exact", "value": "/a"}}]
        refused("httproutes", route(filters=[redirect], matches=exact), "exactly one match")
        refused("httproutes", route(filters=[redirect, redirect]), "may be repeated")
        refused("httproutes", route(filters=[{"type": "CORS"}]), "field of the filter")
        refused("httproutes", route(matches=[{"path": {"value": "a"}}]), "must begin with /")
        refused("httproutes", route(matches=[{"path": {"value": "/a/../b"}}]), "must not contain")
        refused("httproutes", route(backendRefs=[{"name": "a"}]), "needs a port")
        refused("httproutes", route(timeouts={"request": "1s", "backendRequest": "2s"}), "must not be longer")
        refused("httproutes", route(matches=[{}] * 65), "at most 64")
        refused("grpcroutes", route(matches=[{"method": {"type": "Exact"}}]), "must be named")
        refused("grpcroutes", route(matches=[{"method": {"service": "a/b"}}]), "gRPC service name")
        refused("tlsroutes", {**route(backendRefs=[{"name": "a", "port": 1}]), "hostnames": ["10.0.0.1"]},
                "must not be an IP address")
        refused("tcproutes", route(backendRefs=[]), "at least 1")
        listeners = [{"name": name, **http} for name in ("a", "b")]
        refused("listenersets", {"parentRef": {"name": "front"}, "listeners": listeners}, "must differ")
        policy = {"targetRefs": [{"group": "", "kind": "Service", "name": "a"}], "validation": {"hostname": "a"}}
        refused("backendtlspolicies", policy, "exactly one of")
        twice = {"parentRefs": [{"name": "front"}, {"name": "front", "sectionName": "a"}]}
        refused("httproutes", twice, "must all have a sectionName")
        refused("httproutes", {"parentRefs": [{"name": "front"}, {"name": "front"}]}, "may be named only once")

    def test_a_later_release_of_the_definitions_can_be_applied(self):
        path = DEFINITIONS + "/referencegrants.gateway.networking.k8s.io"
        before = self.api.get(path)

        def apply(version):
            annotations = {**before["metadata"]["annotations"], VERSION: version}
            body = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "spec": before["spec"],
                    "metadata": {"name": before["metadata"]["name"], "annotations": annotations}}
            return self.api.apply(path, body, manager="kubectl")  # as `kubectl apply --server-side` does it

        self.addCleanup(apply, before["metadata"]["annotations"][VERSION])
        changed = apply("v9.9.9")
        self.assertEqual(changed.status, 200, changed.text)
        self.assertEqual(changed.json["metadata"]["annotations"][VERSION], "v9.9.9")


def defined(cluster):
    """The kinds of the Gateway API; others may have definitions too."""
    return [each for each in cluster.api.get(DEFINITIONS)["items"] if each["spec"]["group"] == "gateway.networking.k8s.io"]


class OwnDefinitions(unittest.TestCase):
    def test_who_has_definitions_keeps_them_and_who_wants_none_gets_none(self):
        cluster = Cluster(fixture.lab, "own", flags=["--disable", "gateway"]).start()
        self.addCleanup(cluster.host.end)
        cluster.wait_ready(cluster.host.name)
        self.assertEqual(defined(cluster), [])
        names = {"plural": "gateways", "singular": "gateway", "kind": "Gateway", "listKind": "GatewayList"}
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        made = cluster.api.create(DEFINITIONS, {
            "metadata": {"name": "gateways.gateway.networking.k8s.io", "annotations": {
                "api-approved.kubernetes.io": "https://example.com", VERSION: "v9.9.9"}},
            "spec": {"group": "gateway.networking.k8s.io", "scope": "Namespaced", "names": names,
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}})
        cluster.stop()
        cluster.flags = []
        cluster.start()
        eventually(lambda: cluster.api.request("GET", GROUP + "/gatewayclasses/mk").status == 200, 20, "the GatewayClass")
        self.assertEqual(len(defined(cluster)), 9)
        kept = cluster.api.get(DEFINITIONS + "/gateways.gateway.networking.k8s.io")
        self.assertEqual(kept["metadata"]["generation"], made["metadata"]["generation"])
        self.assertEqual(kept["metadata"]["annotations"][VERSION], "v9.9.9")

    def test_a_kind_that_is_served_later_than_the_others_needs_no_restart(self):
        cluster = Cluster(fixture.lab, "late", flags=["--disable", "gateway"]).start()
        self.addCleanup(cluster.host.end)
        late = {"TLSRoute": "tlsroutes", "ListenerSet": "listenersets"}
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        for kind, plural in late.items():
            cluster.api.create(DEFINITIONS, {
                "metadata": {"name": f"{plural}.gateway.networking.k8s.io",
                             "annotations": {"api-approved.kubernetes.io": "https://example.com"}},
                "spec": {"group": "gateway.networking.k8s.io", "scope": "Namespaced", "names": {"plural": plural, "kind": kind},
                         "versions": [{"name": "v1", "served": False, "storage": True, "schema": schema,
                                       "subresources": {"status": {}}}]}})
        cluster.stop()
        cluster.flags = []
        cluster.start()
        eventually(lambda: cluster.api.request("GET", GROUP + "/gatewayclasses/mk").status == 200, 20, "the GatewayClass")
        objects = GROUP + "/namespaces/default/"
        listener = {"name": "tls", "port": 9443, "protocol": "TLS", "tls": {"mode": "Passthrough"}}
        cluster.api.create(objects + "gateways", {"metadata": {"name": "front"}, "spec": {
            "gatewayClassName": "mk", "allowedListeners": {"namespaces": {"from": "Same"}}, "listeners": [listener]}})
        specs = {"tlsroutes": {"parentRefs": [{"name": "front"}], "hostnames": ["a.test"],
                               "rules": [{"backendRefs": [{"name": "kubernetes", "port": 443}]}]},
                 "listenersets": {"parentRef": {"name": "front"}, "listeners": [{**listener, "port": 9444}]}}
        for plural, spec in specs.items():
            path = f"{DEFINITIONS}/{plural}.gateway.networking.k8s.io"
            definition = cluster.api.get(path)
            definition["spec"]["versions"][0]["served"] = True
            cluster.api.replace(path, definition)
            eventually(lambda at=objects + plural: cluster.api.request("GET", at).status == 200, 10, plural)
            cluster.api.create(objects + plural, {"metadata": {"name": "late"}, "spec": spec})

        def attached():
            status = cluster.api.get(objects + "gateways/front")["status"]
            return status["attachedListenerSets"], status["listeners"][0]["attachedRoutes"]

        eventually(lambda: attached() == (1, 1), 30, "the ListenerSet and the route")

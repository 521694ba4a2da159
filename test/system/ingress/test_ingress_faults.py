"""An object that is too large, malformed or the cause of an exception fails alone.

The exceptions are injected with MK_FAILPOINTS, which only development builds read.
"""

import base64
import pathlib

from lab.cluster import tail
from lab.wait import eventually
from lab.web import NGINX, OnOwnGateway

INGRESSES = "/apis/networking.k8s.io/v1/namespaces/default/ingresses"


class LargeObjects(OnOwnGateway):
    def many_paths(self, name, count, annotations):
        backend = {"service": {"name": "one", "port": {"number": 80}}}
        paths = [{"path": f"/{number}", "pathType": "Prefix", "backend": backend} for number in range(count)]
        self.api.create(INGRESSES, {"metadata": {"name": name, "annotations": annotations},
                                    "spec": {"rules": [{"host": name + ".example", "http": {"paths": paths}}]}})

    def test_large_ingresses_and_a_latin_1_secret_leave_the_others_alone(self):
        self.many_paths("aliases", 500, {NGINX + "server-alias": ",".join(f"a{n}.example" for n in range(3000))})
        self.many_paths("huge", 6000, {})
        users = base64.b64encode(b"ren\xe9:{SHA}HvQa9Bdf4WS/FKJg/fImIYlhwQY=\n").decode()
        self.api.create("/api/v1/namespaces/default/secrets", {"metadata": {"name": "users"}, "data": {"auth": users}})
        self.ingress("wiki", {NGINX + "auth-type": "basic", NGINX + "auth-secret": "users"})
        self.ingress("shop")
        self.answers("http://shop.example/")
        self.answers("http://a2999.example/499")
        self.answers("http://wiki.example/", headers={"Authorization": b"Basic " + base64.b64encode(b"ren\xe9:winter")})
        self.answers("http://huge.example/1", 403)
        self.sees_event("huge", "LimitExceeded", "8 MiB")


class KindInConflict(OnOwnGateway):
    def test_a_kind_is_followed_once_it_is_established(self):
        definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
        routes = definitions + "/ingressroutes.traefik.io"
        spec = self.api.get(routes)["spec"]
        self.api.delete(routes)
        eventually(lambda: self.api.request("GET", routes).status == 404, 20, "the deletion")
        self.api.create(definitions, {"metadata": {"name": "rivals.traefik.io"},
                                      "spec": {**spec, "names": {"kind": "IngressRoute", "plural": "rivals"}}})
        eventually(lambda: self.api.get("/apis/traefik.io/v1alpha1/rivals"), 20, "the rival's kind")
        self.api.create(definitions, {"metadata": {"name": "ingressroutes.traefik.io"}, "spec": spec})
        self.cluster.stop()
        log = pathlib.Path(self.cluster.log)
        before = log.stat().st_size
        self.cluster.start()
        type(self).api = self.cluster.api
        self.ingress("shop")
        self.answers("http://shop.example/")

        self.api.delete(definitions + "/rivals.traefik.io")
        eventually(lambda: self.api.get("/apis/traefik.io/v1alpha1/ingressroutes"), 20, "the kind")
        self.traefik_object("IngressRoute", "wiki", {"routes": [
            {"kind": "Rule", "match": "Host(`wiki.example`)", "services": [{"name": "one", "port": 80}]}]})
        self.answers("http://wiki.example/")
        self.assertNotIn("list failed", log.read_bytes()[before:].decode())


class FaultyObjects(OnOwnGateway):
    failpoints = ",".join(f"throw:{unit}" for unit in (
        "gateway:Ingress default/faulty", "proxy:Service default/no-rules", "dns:Service default/no-records",
        "networkpolicy:NetworkPolicy default/closed"))

    def test_an_exception_fails_one_service_or_policy(self):
        self.api.create("/apis/networking.k8s.io/v1/namespaces/default/networkpolicies", {
            "metadata": {"name": "closed"}, "spec": {"podSelector": {}, "ingress": [{}]}})
        for name in ("no-rules", "no-records", "sound"):
            self.service(name, [self.one])
        self.sees_event("closed", "InternalError", "allows nothing")
        self.sees_event("no-rules", "InternalError", "not served")
        self.sees_event("no-records", "InternalError", "no DNS records")
        address = self.api.get("/api/v1/namespaces/default/services/sound")["spec"]["clusterIP"]
        eventually(lambda: self.host.run("curl", "-sf", "-m", "2", f"http://{address}/").stdout, 30, "the other Service")

    def test_an_exception_closes_one_ingress_and_the_others_answer(self):
        self.ingress("shop")
        self.ingress("faulty", host="shop.example", path="/admin")
        self.answers("http://shop.example/admin", 403)
        self.sees_event("faulty", "InternalError", "failpoint")
        self.ingress("later")
        self.answers("http://later.example/")
        self.assertEqual(self.ask("http://shop.example/").status, 200)


class UnreadTable(OnOwnGateway):
    failpoints = "throw:gateway:routing table"

    def test_a_table_that_was_not_applied_is_a_failure(self):
        self.ingress("shop")
        eventually(lambda: "did not apply the table" in tail(self.cluster.log, 100), 30, "the failure in the log")


class RefusedWrites(OnOwnGateway):
    def refuse(self, operation, *resources):
        """Returns the path of the binding that refuses these writes."""
        root, name = "/apis/admissionregistration.k8s.io/v1/validatingadmission", operation.lower()
        rule = {"apiGroups": ["*"], "apiVersions": ["*"], "operations": [operation], "resources": resources}
        self.api.create(root + "policies", {"metadata": {"name": name}, "spec": {
            "matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": "false"}]}})
        self.api.create(root + "policybindings", {"metadata": {"name": name},
                                                  "spec": {"policyName": name, "validationActions": ["Deny"]}})
        return f"{root}policybindings/{name}"

    def logs(self, *parts):
        def logged():
            return any(all(part in line for part in parts) for line in tail(self.cluster.log, 300).splitlines())

        eventually(logged, 30, f"{parts} in the log")

    def test_a_status_is_written_once_the_api_accepts_it(self):
        binding = self.refuse("UPDATE", "ingresses/status")
        self.ingress("shop")
        self.answers("http://shop.example/")
        self.logs("cannot write a status", "ingresses")
        # The gateway reacts to its own Service and EndpointSlice, which would repeat the write by chance.
        eventually(lambda: self.api.get("/api/v1/namespaces/kube-system/services/mk-gateway"), 30, "the gateway's Service")
        eventually(lambda: tail(self.cluster.log, 300).count("cannot write a status") >= 4, 30, "further attempts")
        self.api.delete(binding)
        eventually(lambda: self.api.get(INGRESSES + "/shop")["status"]["loadBalancer"]["ingress"], 60, "the address")

    def test_the_classes_are_created_once_the_api_accepts_them(self):
        classes = {"ingressclasses": "networking.k8s.io", "gatewayclasses": "gateway.networking.k8s.io"}
        paths = [f"/apis/{group}/v1/{resource}/mk" for resource, group in classes.items()]
        for path in paths:
            eventually(lambda path=path: self.api.get(path), 30, path)
        binding = self.refuse("CREATE", *classes)
        for path in paths:
            self.api.delete(path)
        self.cluster.kill()
        self.cluster.start()
        type(self).api = self.cluster.api
        for resource in classes:
            self.logs("cannot create an object", resource)
        self.api.delete(binding)
        for path in paths:
            eventually(lambda path=path: self.api.get(path), 60, path)

"""What tests of the Gateway API share, and certificates for those that need one."""

import base64
import os

from lab.fixture import PodsOnSharedCluster, pod
from lab.wait import eventually

GROUP = "/apis/gateway.networking.k8s.io/v1"
WEB = ["/bin/sh", "-c", "mkdir -p /tmp/www/new && hostname | tee /tmp/www/new/index.html > /tmp/www/index.html && "
       "exec httpd -f -p 80 -h /tmp/www"]
EC_KEY = ("ec", "-pkeyopt", "ec_paramgen_curve:prime256v1")
RSA_KEY = ("rsa:2048",)


def certificate_secret(host, name, hostname, key_type=EC_KEY):
    """A Secret with a certificate that signs itself, and the file that has it too."""
    files = {part: os.path.join(host.folder, f"{name}.{part}") for part in ("pem", "key")}
    host.run("openssl", "req", "-x509", "-newkey", *key_type, "-nodes",
             "-days", "2", "-subj", "/CN=shop", "-addext", f"subjectAltName=DNS:{hostname}",
             "-out", files["pem"], "-keyout", files["key"])
    data = {}
    for key, part in (("tls.crt", "pem"), ("tls.key", "key")):
        with open(files[part], "rb") as file:
            data[key] = base64.b64encode(file.read()).decode()
    return {"metadata": {"name": name}, "type": "kubernetes.io/tls", "data": data}, files["pem"]


class OnGateways(PodsOnSharedCluster):
    def setUp(self):
        super().setUp()
        self.host = self.cluster.host
        eventually(lambda: self.api.request("GET", GROUP + "/gatewayclasses/mk").status == 200, 20, "the GatewayClass")

    def make(self, resource, name, spec, namespace=None):
        return self.api.create(f"{GROUP}/namespaces/{namespace or self.namespace}/{resource}",
                               {"metadata": {"name": name}, "spec": spec})

    def front(self, **more):
        listener = {"name": "http", "port": 80, "protocol": "HTTP", "hostname": f"*.{self.namespace}.example", **more}
        return self.make("gateways", "front", {"gatewayClassName": "mk", "listeners": [listener]})

    def serve(self, name):
        self.start(pod(name, WEB, readinessProbe={"tcpSocket": {"port": 80}, "periodSeconds": 1}))
        self.api.create(self.core + "/services", {"metadata": {"name": name}, "spec": {
            "selector": {"app": name}, "ports": [{"port": 8080, "targetPort": 80}]}})

    def serve_host(self, name, port):
        """A Service whose one endpoint is a port of the host itself."""
        self.api.create(self.core + "/services", {"metadata": {"name": name}, "spec": {"ports": [{"port": port}]}})
        self.api.create(f"/apis/discovery.k8s.io/v1/namespaces/{self.namespace}/endpointslices", {
            "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}}, "addressType": "IPv4",
            "ports": [{"name": "", "port": port}], "endpoints": [{"addresses": [self.host.address]}]})

    def conditions(self, resource, name):
        status = self.api.get(f"{GROUP}/namespaces/{self.namespace}/{resource}/{name}").get("status", {})
        said = status.get("parents") or status.get("ancestors") or [status]
        return {each["type"]: (each["status"], each["reason"]) for each in said[0].get("conditions", [])}

    def url(self, name, port=80, path="/"):
        """For curl, which finds the gateway by it."""
        host = f"{name}.{self.namespace}.example"
        scheme = "http" if port == 80 else "https"
        return ["--resolve", f"{host}:{port}:{self.host.address}", f"{scheme}://{host}:{port}{path}"]

    def curl(self, *words):
        return self.host.run("curl", "-s", "-m", "5", *words, check=False).stdout.strip()

    def ask(self, name, path="/", *words):
        return self.curl(*words, *self.url(name, path=path))

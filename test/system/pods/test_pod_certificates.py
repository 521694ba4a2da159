"""Certificates in pods: those of CAs that the cluster knows, and one of the pod's own from a signer."""

import base64
import datetime
import os
import subprocess
import tempfile

from lab.fixture import PodsOnSharedCluster
from lab.wait import eventually
from test_volumes import with_volume

CERTIFICATES = "/apis/certificates.k8s.io/v1"
SIGNER = "example.com/test-signer"


def openssl(*words, text=b""):
    return subprocess.run(["openssl", *words], input=text, capture_output=True, check=True).stdout


class Signer:
    """Signs what pods ask for, as somebody's controller would."""

    def __init__(self, folder):
        self.key, self.ca = folder + "/ca.key", folder + "/ca.pem"
        openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "30",
                "-keyout", self.key, "-out", self.ca, "-subj", "/CN=signer")

    def answer(self, request):
        """The status that a signed request has."""
        proof = base64.b64decode(request["spec"]["stubPKCS10Request"])
        chain = openssl("x509", "-req", "-inform", "DER", "-CA", self.ca, "-CAkey", self.key, "-days", "1", text=proof)
        dates = openssl("x509", "-noout", "-startdate", "-enddate", "-dateopt", "iso_8601", text=chain).decode()
        begin, end = (line.partition("=")[2].replace(" ", "T") for line in dates.splitlines())
        refresh = (datetime.datetime.fromisoformat(begin[:-1]) + datetime.timedelta(hours=12)).isoformat() + "Z"
        condition = {"type": "Issued", "status": "True", "reason": "Signed", "message": "", "lastTransitionTime": begin}
        return {"certificateChain": chain.decode(), "notBefore": begin, "notAfter": end, "beginRefreshAt": refresh,
                "conditions": [condition]}


class PodCertificates(PodsOnSharedCluster):
    def setUp(self):
        super().setUp()
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.signer = Signer(folder.name)
        self.requests = f"{CERTIFICATES}/namespaces/{self.namespace}/podcertificaterequests"

    def ask(self, name):
        source = {"signerName": SIGNER, "keyType": "ECDSAP256", "keyPath": "key.pem", "certificateChainPath": "chain.pem"}
        self.create(with_volume(name, {"projected": {"sources": [{"podCertificate": source}]}}))
        [request] = eventually(lambda: self.api.get(self.requests)["items"], 20, "the request")
        self.assertEqual(request["spec"]["podName"], name)
        return request

    def test_a_pod_starts_with_the_certificate_that_its_signer_gave(self):
        request = self.ask("p")
        request["status"] = self.signer.answer(request)
        self.api.replace(f"{self.requests}/{request['metadata']['name']}/status", request)
        eventually(lambda: self.read("p")["status"]["phase"] == "Running", 30, "the pod")
        self.assertEqual(self.shell("p", "cat /data/chain.pem"), request["status"]["certificateChain"].strip())
        key = self.shell("p", "cat /data/key.pem").encode()
        self.assertEqual(openssl("pkey", "-pubout", text=key),
                         openssl("x509", "-noout", "-pubkey", text=request["status"]["certificateChain"].encode()))

    def test_a_pod_that_its_signer_does_not_know_is_told_why(self):
        request = self.ask("p")
        request["status"] = {"conditions": [{"type": "Denied", "status": "True", "reason": "Stranger", "message": "who is this",
                                             "lastTransitionTime": request["metadata"]["creationTimestamp"]}]}
        self.api.replace(f"{self.requests}/{request['metadata']['name']}/status", request)
        eventually(lambda: "who is this" in self.events("p").get("FailedMount", ""), 20, "the reason")

    def test_pods_have_the_anchors_of_bundles(self):
        with open(self.signer.ca, encoding="ascii") as file:
            anchor = file.read()
        name = f"example.com:{self.namespace}:one"
        bundle = {"metadata": {"name": name}, "spec": {"signerName": f"example.com/{self.namespace}", "trustBundle": anchor}}
        self.addCleanup(self.api.request, "DELETE", f"{CERTIFICATES}/clustertrustbundles/{name}")
        self.api.create(CERTIFICATES + "/clustertrustbundles", bundle)
        server = {"signerName": "kubernetes.io/kube-apiserver-serving", "labelSelector": {}, "path": "server.pem"}
        sources = [{"clusterTrustBundle": {"name": name, "path": "ca.pem"}}, {"clusterTrustBundle": server}]
        self.start(with_volume("p", {"projected": {"sources": sources}}))
        self.assertEqual(self.shell("p", "cat /data/ca.pem"), anchor.strip())
        with open(os.path.join(self.cluster.data, "server/tls/ca.crt"), encoding="ascii") as file:
            self.assertEqual(self.shell("p", "cat /data/server.pem"), file.read().strip())

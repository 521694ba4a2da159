"""Who may do what: anonymous, bearer tokens, client certificates, RBAC, and nodes."""

import base64
import json
import os
import subprocess
import tempfile

from lab import fixture
from lab.client import Client, Credentials
from lab.cluster import PORT
from lab.fixture import OnSharedCluster
from lab.wait import eventually

KUBELET_PORT = 10250


@fixture.unprivileged
class Authentication(OnSharedCluster):
    def test_anonymous_sees_health_and_nothing_else(self):
        nobody = self.cluster.client(self.cluster.credentials().nobody())
        self.assertEqual(nobody.request("GET", "/readyz").status, 200)
        self.assertEqual(nobody.request("GET", "/version").status, 200)
        answer = nobody.request("GET", self.core + "/pods")
        self.assertEqual((answer.status, answer.json["reason"]), (403, "Forbidden"))
        self.assertIn("system:anonymous", answer.json["message"])

    def test_a_bad_token_is_unauthorized(self):
        for token in ("nonsense", "eyJhbGciOiJub25lIn0.eyJzdWIiOiJzeXN0ZW06YWRtaW4ifQ.", "a.b.c"):
            with self.subTest(token=token):
                answer = self.cluster.client(self.cluster.credentials().with_token(token)).request("GET", "/api")
                self.assertEqual((answer.status, answer.json["reason"]), (401, "Unauthorized"))

    def test_an_expired_certificate_is_refused(self):
        credentials = self.cluster.credentials()
        expired = self.issue("system:admin", "system:masters", "-days", "-1")
        client = Client(self.cluster.host.address, PORT, Credentials(credentials.ca, *expired))
        self.assertEqual(self.answer_of(client), "refused")
        fresh = self.issue("system:admin", "system:masters", "-days", "1")
        client = Client(self.cluster.host.address, PORT, Credentials(credentials.ca, *fresh))
        self.assertEqual(client.request("GET", self.core + "/pods").status, 200)

    def test_a_certificate_of_another_authority_is_refused(self):
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", folder + "/key", "-out",
                            folder + "/pem", "-subj", "/O=system:masters/CN=system:admin"], check=True, capture_output=True)
            pair = [open(os.path.join(folder, name), encoding="ascii").read() for name in ("pem", "key")]
        client = Client(self.cluster.host.address, PORT, Credentials(self.cluster.credentials().ca, *pair))
        self.assertEqual(self.answer_of(client), "refused")

    def answer_of(self, client):
        """Refused: by the TLS handshake, or with 401."""
        try:
            answer = client.request("GET", self.core + "/pods")
            return "refused" if answer.status == 401 else answer
        except OSError:
            return "refused"

    def issue(self, name, group, *validity):
        """A client certificate by the cluster's own CA; its key is in the data directory."""
        folder = os.path.join(self.cluster.data, "server", "tls")
        with tempfile.TemporaryDirectory() as work:
            run = lambda *words: subprocess.run(["openssl", *words], check=True, capture_output=True)  # noqa: E731
            with open(work + "/ext", "w", encoding="ascii") as out:
                out.write("extendedKeyUsage=clientAuth\n")
            run("req", "-new", "-newkey", "rsa:2048", "-nodes", "-keyout", work + "/key", "-out", work + "/csr", "-subj",
                f"/O={group}/CN={name}")
            run("x509", "-req", "-in", work + "/csr", "-CA", folder + "/ca.crt", "-CAkey", folder + "/ca.key",
                "-CAcreateserial", "-CAserial", work + "/serial", "-out", work + "/pem", "-extfile", work + "/ext", *validity)
            return [open(f"{work}/{part}", encoding="ascii").read() for part in ("pem", "key")]


@fixture.unprivileged
class Authorization(OnSharedCluster):
    def token_of(self, account):
        self.api.create(self.core + "/serviceaccounts", {"metadata": {"name": account}})
        path = f"{self.core}/serviceaccounts/{account}/token"
        return self.api.create(path, {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}})["status"]["token"]

    def client_of(self, account):
        return self.cluster.client(self.cluster.credentials().with_token(self.token_of(account)))

    def bind(self, account, rules):
        rbac = f"/apis/rbac.authorization.k8s.io/v1/namespaces/{self.namespace}"
        self.api.create(rbac + "/roles", {"metadata": {"name": account}, "rules": rules})
        self.api.create(rbac + "/rolebindings", {
            "metadata": {"name": account}, "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": account},
            "subjects": [{"kind": "ServiceAccount", "name": account, "namespace": self.namespace}]})

    def test_a_token_request_for_an_earlier_account_of_that_name_is_refused(self):
        account = self.api.create(self.core + "/serviceaccounts", {"metadata": {"name": "renewed"}})
        path = f"{self.core}/serviceaccounts/renewed/token"
        for uid, status in (("an-earlier-one", 409), (account["metadata"]["uid"], 201)):
            self.assertEqual(self.api.request("POST", path, {"metadata": {"uid": uid}, "spec": {}}).status, status)

    def test_a_role_allows_what_it_says_and_no_more(self):
        client = self.client_of("reader")
        self.assertEqual(client.request("GET", self.core + "/configmaps").status, 403)
        self.bind("reader", [{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get", "list"]}])
        eventually(lambda: client.request("GET", self.core + "/configmaps").status == 200, 10, "the role to count")
        self.assertEqual(client.request("POST", self.core + "/configmaps", {"metadata": {"name": "a"}}).status, 403)
        self.assertEqual(client.request("GET", self.core + "/secrets").status, 403)
        self.assertEqual(client.request("GET", "/api/v1/namespaces/default/configmaps").status, 403)

    def test_programs_and_ports_of_pods_take_the_right_to_create(self):
        upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
                   "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==", "Sec-WebSocket-Protocol": "v5.channel.k8s.io"}
        doors = ["pods/exec", "pods/attach", "pods/portforward"]
        for account, verbs, status in (("looker", ["get"], 403), ("doer", ["get", "create"], 404)):
            client = self.client_of(account)
            self.bind(account, [{"apiGroups": [""], "resources": [*doors, "pods"], "verbs": verbs}])
            eventually(lambda client=client: client.request("GET", self.core + "/pods/none").status == 404, 10, "the role")
            for door in doors:
                answer = client.request("GET", f"{self.core}/pods/none/{door[5:]}?command=id&stdout=1", headers=upgrade)
                self.assertEqual(answer.status, status, answer)
                if status == 403:
                    self.assertIn(f'cannot create resource "{door}"', answer.json["message"])

    @fixture.privileged
    def test_the_kubelet_lets_in_tokens_that_may(self):
        token = self.token_of("scraper")
        kubelet = Client(self.cluster.host.address, KUBELET_PORT, self.cluster.credentials().with_token(token))
        self.assertEqual(kubelet.request("GET", "/metrics").status, 403)
        rbac = "/apis/rbac.authorization.k8s.io/v1"
        name = self.namespace + "-scraper"
        self.api.create(rbac + "/clusterroles", {"metadata": {"name": name}, "rules": [
            {"apiGroups": [""], "resources": ["nodes/metrics"], "verbs": ["get"]}]})
        self.addCleanup(self.api.delete, f"{rbac}/clusterroles/{name}")
        self.api.create(rbac + "/clusterrolebindings", {
            "metadata": {"name": name}, "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": name},
            "subjects": [{"kind": "ServiceAccount", "name": "scraper", "namespace": self.namespace}]})
        self.addCleanup(self.api.delete, f"{rbac}/clusterrolebindings/{name}")
        # A refusal is remembered for a few seconds.
        for path in ("/metrics/cadvisor", "/metrics/resource", "/metrics/history"):
            eventually(lambda path=path: kubelet.request("GET", path).status == 200, 45, "the role to count")
        self.assertEqual(kubelet.request("GET", "/pods").status, 403)
        for credentials in (self.cluster.credentials().nobody(), self.cluster.credentials().with_token("bad")):
            self.assertEqual(Client(self.cluster.host.address, KUBELET_PORT, credentials).request("GET", "/metrics").status, 401)

    @fixture.privileged
    def test_a_client_certificate_can_name_a_uid(self):
        folder, tls = self.cluster.host.folder, self.cluster.data + "/server/tls/"

        def review(*uids):
            with open(folder + "/uid.cnf", "w", encoding="ascii") as out:
                names = "".join(f"{number}.1.3.6.1.4.1.57683.2 = {uid}\n" for number, uid in enumerate(uids))
                out.write(f"[req]\nprompt = no\ndistinguished_name = name\n[name]\nCN = ann\n{names}")
            self.cluster.host.run("openssl", "req", "-x509", "-config", folder + "/uid.cnf", "-newkey", "ed25519", "-noenc",
                                  "-CA", tls + "ca.crt", "-CAkey", tls + "ca.key", "-addext", "extendedKeyUsage=clientAuth",
                                  "-keyout", folder + "/uid.key", "-out", folder + "/uid.crt")
            return json.loads(self.cluster.host.run(
                "curl", "-s", "--cacert", tls + "ca.crt", "--cert", folder + "/uid.crt", "--key", folder + "/uid.key", "--json",
                '{"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}',
                "https://127.0.0.1:6443/apis/authentication.k8s.io/v1/selfsubjectreviews").stdout)

        self.assertEqual(review("ann-7")["status"]["userInfo"]["uid"], "ann-7")
        self.assertEqual(review("ann-7", "ann-8")["code"], 401)

    @fixture.privileged
    def test_the_machines_logs_and_the_kubelets_settings_are_for_those_who_may(self):
        host = self.cluster.host
        host.run("mount", "-t", "tmpfs", "logs", "/var/log")
        self.addCleanup(host.run, "umount", "/var/log")
        host.run("sh", "-c", "mkdir '/var/log/a b'; seq 100000 > '/var/log/a b/<long>.log'; ln -s /etc/shadow /var/log/out; "
                             "ln -s 'a b/<long>.log' /var/log/link")
        node = f"/api/v1/nodes/{host.name}/proxy"
        self.assertIn('<a href="a%20b/">a b/</a>', self.api.request("GET", node + "/logs/").text)
        self.assertIn("&lt;long&gt;.log</a>", self.api.request("GET", node + "/logs/a%20b/").text)
        long = "".join(f"{number}\n" for number in range(1, 100001))
        for path in ("a%20b/%3Clong%3E.log", "link"):
            self.assertEqual(self.api.request("GET", f"{node}/logs/{path}").text, long)
        for path in ("out", "none", "../../etc/shadow", "%2e%2e/%2e%2e/etc/shadow", "a%20b%2f..%2f..%2f..%2fetc%2fshadow"):
            self.assertEqual(self.api.request("GET", f"{node}/logs/{path}").status, 404, path)
        self.assertIn("enable-system-log-query", self.api.request("GET", node + "/logs/?query=mk").text)
        self.assertEqual(self.api.get(node + "/configz")["kubeletconfig"]["kind"], "KubeletConfiguration")
        stranger = self.cluster.credentials().with_token(self.token_of("stranger"))
        for credentials, status in ((stranger, 403), (self.cluster.credentials().nobody(), 401)):
            client = Client(host.address, KUBELET_PORT, credentials)
            self.assertEqual([client.request("GET", path).status for path in ("/logs/link", "/logs/?query=mk", "/configz")],
                             [status] * 3)

    def test_nobody_grants_what_he_does_not_have(self):
        client = self.client_of("climber")
        self.bind("climber", [{"apiGroups": ["rbac.authorization.k8s.io"], "resources": ["roles"], "verbs": ["create", "list"]}])
        path = f"/apis/rbac.authorization.k8s.io/v1/namespaces/{self.namespace}/roles"
        eventually(lambda: client.request("GET", path).status == 200, 10, "the role to count")
        body = {"metadata": {"name": "more"}, "rules": [{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}]}
        answer = client.request("POST", path, body)
        self.assertEqual(answer.status, 403, answer)

    def test_the_token_of_a_deleted_account_is_worthless(self):
        client = self.client_of("leaver")
        self.assertEqual(client.request("GET", self.core + "/pods").status, 403)
        self.api.delete(self.core + "/serviceaccounts/leaver")
        eventually(lambda: client.request("GET", self.core + "/pods").status == 401, 10, "401")

    def test_access_reviews_answer(self):
        body = {"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
                "spec": {"resourceAttributes": {"namespace": self.namespace, "verb": "delete", "resource": "pods"}}}
        path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
        self.assertTrue(self.api.create(path, body)["status"]["allowed"])
        self.assertFalse(self.client_of("asker").create(path, body)["status"]["allowed"])


@fixture.unprivileged
class Nodes(Authentication):
    """A node's identity reads what its pods need and changes nothing but its own."""

    def setUp(self):
        super().setUp()
        pair = self.issue("system:node:stranger", "system:nodes", "-days", "1")
        self.node = Client(self.cluster.host.address, PORT, Credentials(self.cluster.credentials().ca, *pair))

    def test_a_node_reads_no_secret_that_its_pods_do_not_use(self):
        secret = {"metadata": {"name": "s"}, "data": {"k": base64.b64encode(b"v").decode()}}
        self.api.create(self.core + "/secrets", secret)
        self.assertEqual(self.node.request("GET", self.core + "/secrets/s").status, 403)
        self.assertEqual(self.node.request("GET", self.core + "/secrets").status, 403)

    @fixture.privileged
    def test_a_node_changes_no_other_node(self):
        path = "/api/v1/nodes/" + self.cluster.host.name
        patch = {"metadata": {"labels": {"a": "b"}}}
        answer = self.node.request("PATCH", path, patch, "application/merge-patch+json")
        self.assertEqual(answer.status, 403)

    def test_a_node_creates_no_pods_for_others(self):
        body = {"metadata": {"name": "p"}, "spec": {"nodeName": self.cluster.host.name,
                "containers": [{"name": "c", "image": "registry.example/none:v1"}]}}
        self.assertEqual(self.node.request("POST", self.core + "/pods", body).status, 403)


for inherited in [name for name in dir(Authentication) if name.startswith("test_")]:
    setattr(Nodes, inherited, None)  # its helpers are wanted, not its tests

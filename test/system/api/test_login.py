"""Whom kube-apiserver's flags let judge: an OpenID issuer, and webhooks that are asked about tokens, rights and images."""

import base64
import json
import os
import subprocess
import time
import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.hooks import Hooks

WHO = "/apis/authentication.k8s.io/v1/selfsubjectreviews"
RBAC = "/apis/rbac.authorization.k8s.io/v1"


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Issuer:
    """Signs tokens with RS256, and publishes its key through `hooks`."""

    def __init__(self, hooks, folder):
        self.hooks, self.key = hooks, os.path.join(folder, "issuer.key")
        self.openssl("genrsa", "-out", self.key, "2048")
        modulus = bytes.fromhex(self.openssl("rsa", "-in", self.key, "-noout", "-modulus").decode().strip().partition("=")[2])
        key = {"kty": "RSA", "kid": "one", "use": "sig", "n": encode(modulus), "e": encode(b"\x01\x00\x01")}
        hooks.answers["/.well-known/openid-configuration"] = lambda _: {"issuer": hooks.url, "jwks_uri": hooks.url + "/keys"}
        hooks.answers["/keys"] = lambda _: {"keys": [key]}

    def openssl(self, *words, **options):
        return subprocess.run(["openssl", *words], check=True, capture_output=True, **options).stdout

    def token(self, **claims):
        claims = {"iss": self.hooks.url, "aud": "shop", "sub": "ann", "exp": int(time.time()) + 600, **claims}
        text = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "RS256", "kid": "one"}, claims))
        return text + "." + encode(self.openssl("dgst", "-sha256", "-sign", self.key, input=text.encode()))


def token_status(spec):
    name = {"word": "bob"}.get(spec["token"])
    return {"authenticated": bool(name), "user": {"username": name or ""}}


def access_status(spec):
    return {"allowed": spec.get("resourceAttributes", {}).get("resource") == "configmaps", "reason": "the desk decides"}


def image_status(spec):
    bad = [each["image"] for each in spec["containers"] if each["image"].startswith("bad/")]
    return {"allowed": not bad, "reason": "nobody knows " + ", ".join(bad) if bad else ""}


def answer_reviews(hooks, judges):
    """Lets `hooks` answer reviews: their status by the path, as a function of their spec."""

    class Handler(hooks.server.RequestHandlerClass):
        def do_POST(self):
            review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            path = self.path.partition("?")[0]
            hooks.asked.append((path, review["spec"]))
            self.answer(200, {**review, "status": judges[path](review["spec"])})

    hooks.server.RequestHandlerClass = Handler


def kubeconfig(server, **cluster):
    return {"clusters": [{"name": "a", "cluster": {"server": server, **cluster}}],
            "contexts": [{"name": "a", "context": {"cluster": "a"}}], "current-context": "a"}


def write_json(folder, name, document):
    path = os.path.join(folder, name)
    with open(path, "w", encoding="ascii") as out:
        json.dump(document, out)
    return path


@fixture.unprivileged
class Login(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "login", agent=False).with_clock()
        cls.addClassCleanup(cls.cluster.host.end)
        cls.hooks = Hooks(fixture.lab.NETWORK + ".1")
        cls.addClassCleanup(cls.hooks.close)
        folder = cls.cluster.host.folder
        cls.issuer = Issuer(cls.hooks, folder)
        answer_reviews(cls.hooks, {"/token": token_status, "/access": access_status, "/images": image_status})
        authority = os.path.join(folder, "issuer.pem")
        with open(authority, "wb") as out:
            out.write(base64.b64decode(cls.hooks.authority))
        webhook, desk, _ = [write_json(folder, name + ".yaml", kubeconfig(f"{cls.hooks.url}/{name}", **{
            "certificate-authority": "issuer.pem"})) for name in ("token", "access", "images")]
        cls.desk = {"timeout": "3s", "subjectAccessReviewVersion": "v1", "matchConditionSubjectAccessReviewVersion": "v1",
                    "failurePolicy": "NoOpinion", "connectionInfo": {"type": "KubeConfigFile", "kubeConfigFile": desk}}
        access = cls.ask_the_desk_if("request.user == 'bob'")
        admission = write_json(folder, "admission.yaml", {
            "apiVersion": "apiserver.config.k8s.io/v1", "kind": "AdmissionConfiguration", "plugins": [
                {"name": "ImagePolicyWebhook", "configuration": {"imagePolicy": {"kubeConfigFile": "images.yaml"}}}]})
        for argument in ("oidc-issuer-url=" + cls.hooks.url, "oidc-client-id=shop", "oidc-ca-file=" + authority,
                         "oidc-groups-claim=groups", "oidc-groups-prefix=people:", "oidc-username-prefix=-",
                         "authentication-token-webhook-config-file=" + webhook,
                         "enable-admission-plugins=AlwaysPullImages,ImagePolicyWebhook", "anonymous-auth=false",
                         "admission-control-config-file=" + admission, "authorization-config=" + access,
                         "etcd-servers=https://nowhere"):
            cls.cluster.flags += ["--kube-apiserver-arg", argument]
        cls.cluster.start()

    @classmethod
    def ask_the_desk_if(cls, expression):
        """The file that says so."""
        return write_json(cls.cluster.host.folder, "authorization.yaml", {
            "apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthorizationConfiguration", "authorizers": [
                {"type": "Node", "name": "node"}, {"type": "RBAC", "name": "rbac"},
                {"type": "Webhook", "name": "desk", "webhook": {**cls.desk, "matchConditions": [{"expression": expression}]}}]})

    def client(self, token):
        return self.cluster.client(self.cluster.credentials().with_token(token))

    def name_of(self, token):
        answer = self.client(token).request("POST", WHO, {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"})
        return answer.json["status"]["userInfo"]["username"] if answer.status == 201 else answer.status

    def test_only_people_whom_the_issuer_names_get_in(self):
        self.assertEqual(self.name_of(self.issuer.token()), "ann")
        good = self.issuer.token()
        for refused in (self.issuer.token(aud="another"), self.issuer.token(exp=int(time.time()) - 5),
                        self.issuer.token(iss="https://other"), good[:-8] + "AAAAAAAA", "nonsense"):
            with self.subTest(token=refused):
                self.assertEqual(self.name_of(refused), 401)

    @fixture.privileged
    def test_who_shows_nothing_gets_in_nowhere_and_machines_still_join(self):
        nobody = self.cluster.client(self.cluster.credentials().nobody())
        self.assertEqual([nobody.request("GET", path).status for path in ("/readyz", "/version", "/api")], [401, 401, 401])
        self.cluster.join("joined")

    def test_roles_are_given_to_their_groups(self):
        dev = self.client(self.issuer.token(groups=["dev"]))
        self.assertEqual(dev.request("GET", "/api/v1/nodes").status, 403)
        self.cluster.api.create(RBAC + "/clusterrolebindings", {
            "metadata": {"name": "dev"}, "subjects": [{"kind": "Group", "name": "people:dev"}],
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"}})
        self.assertEqual(dev.request("GET", "/api/v1/nodes").status, 200)
        self.assertEqual(self.client(self.issuer.token(groups=["ops"])).request("GET", "/api/v1/nodes").status, 403)

    def test_a_webhook_tells_who_a_token_is_of(self):
        self.assertEqual(self.name_of("word"), "bob")
        self.assertEqual(self.name_of("another"), 401)
        review = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": {"token": "word"}}
        status = self.cluster.api.create("/apis/authentication.k8s.io/v1/tokenreviews", review)["status"]
        self.assertEqual((status["authenticated"], status["user"]["username"]), (True, "bob"))

    def test_a_webhook_allows_what_no_role_does(self):
        bob = self.client("word")
        maps = "/api/v1/namespaces/default/configmaps"
        self.assertEqual(bob.request("GET", maps).status, 200)
        refused = bob.request("GET", "/api/v1/namespaces/default/secrets")
        self.assertEqual((refused.status, refused.json["message"].rpartition(": ")[2]), (403, "the desk decides"))
        self.assertEqual(self.client(self.issuer.token()).request("GET", maps).status, 403)  # ann is no matter of the desk's
        asked = [spec["user"] for path, spec in self.hooks.asked if path == "/access"]
        self.assertNotIn("ann", asked)
        review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": {
            "user": "bob", "resourceAttributes": {"verb": "delete", "resource": "configmaps", "namespace": "default"}}}
        status = self.cluster.api.create("/apis/authorization.k8s.io/v1/subjectaccessreviews", review)["status"]
        self.assertEqual(status, {"allowed": True, "reason": "the desk decides"})

    def test_another_webhook_rule_holds_without_a_restart(self):
        self.addCleanup(self.ask_the_desk_if, "request.user == 'bob'")
        eve = self.client(self.issuer.token(sub="eve", exp=int(time.time()) + 86400))
        maps = "/api/v1/namespaces/default/configmaps"
        self.assertEqual(eve.request("GET", maps).status, 403)
        self.ask_the_desk_if("request.user in ['bob', 'eve']")
        self.cluster.clock.hurry(lambda: eve.request("GET", maps).status == 200, 30, "the new rule")

    def test_plugins_that_were_enabled_work(self):
        pods = f"/api/v1/namespaces/{self.cluster.namespace()}/pods"
        made = self.cluster.api.create(pods, {
            "metadata": {"name": "p"}, "spec": {"containers": [{"name": "a", "image": "a", "imagePullPolicy": "Never"}]}})
        self.assertEqual(made["spec"]["containers"][0]["imagePullPolicy"], "Always")
        refused = self.cluster.api.request("POST", pods, {
            "metadata": {"name": "q"}, "spec": {"containers": [{"name": "a", "image": "bad/a"}]}})
        self.assertEqual((refused.status, refused.json["message"]), (
            403, 'pods "q" is forbidden: image policy webhook backend denied one or more images: nobody knows bad/a'))


@fixture.unprivileged
class WrongFlags(unittest.TestCase):
    def test_a_server_says_which_flag_keeps_it_from_starting(self):
        cluster = Cluster(fixture.lab, "flags", agent=False)
        self.addCleanup(cluster.host.end)
        webhook = write_json(cluster.host.folder, "webhook.yaml", kubeconfig("ftp://nowhere"))
        for argument, told in (("authentication-token-webhook-config-file=" + webhook, "ftp://nowhere"),
                               ("enable-admission-plugins=Nothing", 'mk has no plugin \\"Nothing\\"; known are AlwaysPullImages'),
                               ("authorization-mode=AlwaysAllow", "mk authorizes with Node, RBAC and Webhook"),
                               ("oidc-issuer-url=https://people", "oidc-issuer-url and oidc-client-id are both required"),
                               ("authentication-config=/none.yaml", "/none.yaml")):
            with self.subTest(argument=argument):
                ended = cluster.host.run(*cluster.server_words(), "--kube-apiserver-arg", argument, check=False)
                self.assertEqual(ended.returncode, 1)
                self.assertIn(told.replace("\\", ""), (ended.stdout + ended.stderr).replace("\\", ""))

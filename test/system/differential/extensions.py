"""Compares the requests that the servers send to webhooks for conversion, authentication and authorization, and to
aggregated API servers. Each server has its own recorder, which plays all of these."""

import base64
import contextlib
import copy
import http.server
import itertools
import json
import pathlib
import tempfile
import urllib.parse

from differential import servers
from differential.applies import convert
from differential.comparison import Comparison, load
from differential.edits import edited
from differential.facts import differences, facts_of
from differential.kinds import define
from differential.servers import Pair, Request, Response, Server
from lab.https import HttpsServer
from lab.wait import eventually
from lab.web import Handler as WebHandler, insecure_tls

DESCRIPTION = load("extensions.yaml")
AGGREGATED, BACKENDS = "/apis/d.test/v1", "/apis/c.test/{}/namespaces/n/backends"
API_SERVICES = "/apis/apiregistration.k8s.io/v1/apiservices"


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        url = urllib.parse.urlsplit(self.path)
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        headers = {name.lower(): self.headers.get_all(name) for name in self.headers if name.lower() != "content-length"}
        query = sorted(map("=".join, urllib.parse.parse_qsl(url.query, keep_blank_values=True)))
        seen = json.dumps({"method": self.command, "path": url.path, "query": query, "headers": headers, "body": body})
        self.server.seen.append(json.loads(seen.replace(f':{self.server.server_port}"', ':<port>"')))
        if "Upgrade" in self.headers:
            return WebHandler.upgrade(self)
        answer = json.dumps(self.answer(url.path, copy.deepcopy(body))).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    do_POST = do_PUT = do_PATCH = do_DELETE = do_GET

    def answer(self, path: str, review: dict) -> dict:
        if path == "/convert":
            review["response"] = {"uid": review["request"]["uid"], **convert(review.pop("request"))}
            return edited(review, self.server.mistakes)
        if path == "/token":
            return review | {"status": DESCRIPTION["tokens"][review["spec"]["token"]]}
        if path.startswith("/access"):
            return review | {"status": {"allowed": False}}
        return {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": "d.test/v1", "resources": []}


class Recorder(HttpsServer):
    def __init__(self, folder: pathlib.Path) -> None:
        self.seen, self.mistakes, self._folder_of_flags = [], [], folder
        super().__init__("127.0.0.1", Handler)
        self.authority = base64.b64encode(pathlib.Path(self.certificate).read_bytes()).decode()

    def handle_error(self, *_: object) -> None:
        """The servers are killed with open connections."""

    def received(self, prefix: str) -> list[dict]:
        return [each for each in self.seen if each["path"].startswith(prefix)]

    def flags(self) -> list[str]:
        """No answer is cached, and the second webhook for authorization is asked because the first has no opinion."""
        webhooks = [{"type": "Webhook", "name": version, "webhook": {
            "timeout": "30s", "cacheUnauthorizedRequests": False, "subjectAccessReviewVersion": version, "failurePolicy": "Deny",
            "matchConditionSubjectAccessReviewVersion": "v1", "matchConditions": [{"expression": "request.user == 'ada'"}],
            "connectionInfo": {"type": "KubeConfigFile", "kubeConfigFile": self._kubeconfig("access-" + version)}}}
            for version in ("v1", "v1beta1")]
        configuration = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthorizationConfiguration",
                         "authorizers": [{"type": "Node", "name": "node"}, {"type": "RBAC", "name": "rbac"}, *webhooks]}
        return ["authentication-token-webhook-config-file=" + self._kubeconfig("token"),
                "authentication-token-webhook-cache-ttl=0s",
                "authorization-config=" + self._write("authorization", configuration)]

    def _kubeconfig(self, name: str) -> str:
        cluster = {"server": f"{self.url}/{name}", "certificate-authority": self.certificate}
        return self._write(name, {
            "clusters": [{"name": "c", "cluster": cluster}], "users": [{"name": "u", "user": {"token": "t"}}],
            "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}], "current-context": "x"})

    def _write(self, name: str, content: dict) -> str:
        path = self._folder_of_flags / f"{self.server_address[1]}-{name}"
        path.write_text(json.dumps(content))
        return str(path)


class ExtensionComparison(Comparison):
    def __init__(self, pair: Pair, recorders: list[Recorder]) -> None:
        super().__init__(pair)
        self.recorders = recorders
        # These connections have no certificate, which would take precedence over a token.
        self.strangers = Pair(Server(servers.UPSTREAM_PORT, insecure_tls()), Server(servers.MK_PORT, insecure_tls()), b"", [])

    def compare_sent(self, case: str, request: Request, prefix: str) -> None:
        """Compares the responses, and what the recorders have received meanwhile at paths with this prefix."""
        for recorder in self.recorders:
            recorder.seen.clear()
        pair = self.strangers if "Authorization" in request.headers else self.pair
        self.judge(f"extensions response {case}", request, pair.ask(request))
        self.judge(f"extensions {case}", request, [Response(200, [], {"sent": each.received(prefix)}) for each in self.recorders])


def compare_conversions(comparison: ExtensionComparison) -> None:
    """The servers convert at different steps and times. Each review of mk is compared with the closest one of kube-apiserver."""
    definition = next(each for each in load("applies.yaml")["definitions"] if "conversion" in each["spec"])
    place = ("spec", "conversion", "webhook", "clientConfig")
    define(comparison.pair, *(edited(definition, [(place, {"url": each.url + "/convert", "caBundle": each.authority})])
                              for each in comparison.recorders))
    for case, step in DESCRIPTION["conversions"].items():
        comparison.compare("extensions response conversion " + case, Request(**step))
    theirs, ours = ([Response(200, [], edited(review, [(("body", "request", "objects"), [one])]))
                     for review in recorder.received("/convert") for one in review["body"]["request"]["objects"]]
                    for recorder in comparison.recorders)
    assert ours, "mk has sent no conversion review"
    for review in ours:
        closest = min(theirs, key=lambda each: len(differences(facts_of(each), facts_of(review))))  # noqa: B023
        comparison.judge("extensions conversion", Request("POST", "/convert"), [closest, review])


def compare_wrong_conversions(comparison: ExtensionComparison) -> None:
    """Only one object exists at a time, so it is the first of each review."""
    backend = {"apiVersion": "c.test/v1", "kind": "Backend", "metadata": {"name": "m", "labels": {"a": "b"}}}
    for place, value in DESCRIPTION["mistakes"]:
        for recorder in comparison.recorders:
            recorder.mistakes = [([int(key) if key.isdigit() else key for key in place.split(".")], value)]
        comparison.pair.must(Request("POST", BACKENDS.format("v1"), backend))
        comparison.compare(f"extensions conversion with {place}={json.dumps(value)}",
                           Request("GET", BACKENDS.format("v2") + "/m"))
        comparison.pair.must(Request("DELETE", BACKENDS.format("v1") + "/m"))


def compare_tokens(comparison: ExtensionComparison) -> None:
    for token in DESCRIPTION["tokens"]:
        comparison.compare_sent("token " + token, Request("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", {},
                                                          headers={"Authorization": "Bearer " + token}), "/token")
        review = Request("POST", "/apis/authentication.k8s.io/v1/tokenreviews", {"spec": {"token": token, "audiences": ["b"]}})
        comparison.compare_sent("review of " + token, review, "/token")


def compare_access(comparison: ExtensionComparison) -> None:
    paths = load("authorization.yaml")["paths"] + DESCRIPTION["paths"]
    for path, method in itertools.product(paths, ("GET", "POST", "PUT", "PATCH", "DELETE")):
        request = Request(method, path, headers={"Authorization": "Bearer full"})
        comparison.compare_sent(f"access {method} {path}", request, "/access")
    for name, headers in DESCRIPTION["identities"].items():
        comparison.compare_sent("access of " + name, Request("GET", "/api/v1/pods", headers=headers), "/access")


def compare_aggregation(comparison: ExtensionComparison) -> None:
    comparison.pair.must(Request("POST", "/api/v1/namespaces/n/services", {
        "metadata": {"name": "d"}, "spec": {"type": "ExternalName", "externalName": "localhost"}}))
    comparison.pair.must([Request("POST", API_SERVICES, {"metadata": {"name": "v1.d.test"}, "spec": {
        "group": "d.test", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1, "insecureSkipTLSVerify": True,
        "service": {"namespace": "n", "name": "d", "port": each.server_address[1]}}}) for each in comparison.recorders])
    comparison.pair.must(Request("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", {
        "metadata": {"name": "ada"}, "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "User", "name": "ada"}]}))
    probe = Request("GET", AGGREGATED + "/a", headers={"Impersonate-User": "ada"})
    for server in comparison.pair:
        eventually(lambda: not server.ask(probe).refused, 30, "the aggregated API")  # noqa: B023
    requests = {name: Request("GET", AGGREGATED + "/things", headers=each) for name, each in DESCRIPTION["identities"].items()}
    requests |= {name: Request(**each) for name, each in DESCRIPTION["aggregated"].items()}
    for name, request in requests.items():
        comparison.compare_sent("aggregated " + name, request, AGGREGATED + "/")


def run(mk: str) -> Comparison:
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        recorders = [stack.enter_context(contextlib.closing(Recorder(folder))) for _ in range(2)]
        pair = stack.enter_context(servers.start(mk, flags=[each.flags() for each in recorders]))
        comparison = ExtensionComparison(pair, recorders)
        for server in comparison.strangers:
            stack.callback(server.close)
        for part in (compare_tokens, compare_access, compare_aggregation, compare_conversions, compare_wrong_conversions):
            part(comparison)
    return comparison

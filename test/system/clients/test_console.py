"""The console, in a real browser: `mk console` for one person, and /console/ of a server for those who sign in."""

import base64
import hashlib
import json
import os
import re
import time
import unittest
import urllib.parse

from lab import fixture
from lab.browser import Browser
from lab.cluster import PORT, Cluster
from lab.fixture import deployment, pod
from lab.hooks import Hooks
from lab.servers import join, roles
from lab.wait import eventually
from test_login import Issuer, encode

SNEAKY = "<img src=x onerror=\"document.title='caught'\"><b>bold</b>"


def let_browsers_sign_in(hooks, issuer):
    """Makes an OpenID provider of them, by authorization code with PKCE, where everybody is ann."""
    known = hooks.answers["/.well-known/openid-configuration"]({})
    hooks.answers["/.well-known/openid-configuration"] = lambda _: {
        **known, "authorization_endpoint": hooks.url + "/authorize", "token_endpoint": hooks.url + "/token"}
    asked = {}

    class Handler(hooks.server.RequestHandlerClass):
        def end_headers(self):
            self.send_header("Access-Control-Allow-Origin", "*")
            super().end_headers()

        def do_GET(self):
            path, _, query = self.path.partition("?")
            if path != "/authorize":
                return super().do_GET()
            asked.update(urllib.parse.parse_qsl(query))
            self.send_response(302)
            answer = urllib.parse.urlencode({"code": "one", "state": asked["state"]})
            self.send_header("Location", f"{asked['redirect_uri']}?{answer}")
            self.send_header("Content-Length", "0")
            self.end_headers()

        def do_POST(self):
            form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
            proof = encode(hashlib.sha256(form["code_verifier"].encode()).digest())
            good = (form["code"], proof, form["client_id"]) == ("one", asked["code_challenge"], "shop")
            self.answer(200 if good else 400, {"id_token": issuer.token()} if good else {})

    hooks.server.RequestHandlerClass = Handler


def start_console(desk, name, kubeconfig, **environment):
    """The address that it prints."""
    log = f"{desk.folder}/{name}.log"
    desk.start(log, fixture.lab.mk, "console", "--kubeconfig", kubeconfig,
               environment={**os.environ, "DISPLAY": "", **environment})

    def printed():
        with open(log, encoding="utf-8") as opened:
            return re.search(r"http://127.0.0.1:\d+/console/#key=\w+", opened.read()).group()

    return eventually(printed, 20, "the console's address")


class WithoutBrowser(unittest.TestCase):
    def test_the_page_is_served_and_its_key_opens_the_api_and_the_findings(self):
        cluster = Cluster(fixture.lab, "plain", agent=False)
        self.addCleanup(cluster.host.end)
        page, _, key = start_console(cluster.start().host, "console", cluster.kubeconfig).partition("#key=")

        def get(path, *options):
            return cluster.host.run("curl", "-s", "--compressed", "--noproxy", "*", *options,
                                    urllib.parse.urljoin(page, path)).stdout

        with_key = ("-H", "Authorization: Bearer " + key)
        self.assertIn("<script", get(""))
        self.assertEqual(json.loads(get("/api/v1/namespaces/default", *with_key))["metadata"]["name"], "default")
        self.assertEqual(get("/api/v1/namespaces/default", "-o", "/dev/null", "-w", "%{http_code}"), "401")
        cluster.api.create("/api/v1/nodes", {"metadata": {"name": "till"}, "status": {"conditions": [
            {"type": "Ready", "status": "False", "lastTransitionTime": "2020-01-01T00:00:00Z"}]}})
        eventually(lambda: "till" in get("/console/findings", *with_key), 30, "the finding of the node")


class Console(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "shown", flags=["--console"])
        cls.addClassCleanup(cls.cluster.host.end)
        hooks = Hooks(fixture.lab.NETWORK + ".1")
        cls.addClassCleanup(hooks.close)
        let_browsers_sign_in(hooks, Issuer(hooks, cls.cluster.host.folder))
        authority = os.path.join(cls.cluster.host.folder, "issuer.pem")
        with open(authority, "wb") as out:
            out.write(base64.b64decode(hooks.authority))
        for argument in ("oidc-issuer-url=" + hooks.url, "oidc-client-id=shop", "oidc-ca-file=" + authority,
                         "oidc-username-prefix=-"):
            cls.cluster.flags += ["--kube-apiserver-arg", argument]
        cls.cluster.start().with_node()
        # On another machine: where pods come and go, Chromium takes their interfaces for a change of the network.
        cls.desk = fixture.lab.host("desk")
        cls.addClassCleanup(cls.desk.end)
        cls.browser = Browser(cls.desk)
        cls.addClassCleanup(cls.browser.end)
        cls.address = cls.start_console("console", cls.cluster.kubeconfig)
        cls.space = cls.cluster.namespace()
        cls.core = f"/api/v1/namespaces/{cls.space}"
        talks = pod("talks", ["/bin/sh", "-c", "echo hello; echo \"$SNEAKY\"; while read line < /tmp/pipe; do echo $line; done"],
                    env=[{"name": "SNEAKY", "value": SNEAKY}])
        talks["spec"]["containers"][0]["command"][2] = "mkfifo /tmp/pipe; " + talks["spec"]["containers"][0]["command"][2]
        cls.cluster.api.create(cls.core + "/pods", talks)
        cls.cluster.api.create(f"/apis/apps/v1/namespaces/{cls.space}/deployments", deployment("front", 1))
        cls.page = cls.browser.open(cls.address)

    @classmethod
    def start_console(cls, name, kubeconfig, **environment):
        return start_console(cls.desk, name, kubeconfig, **environment)

    def show(self, path):
        self.page.run(f"location.hash = {path!r}")

    def object(self, path):
        return self.cluster.api.get(path)

    def test_a_first_look_says_what_is_wrong_as_the_doctor_does(self):
        self.show("/")
        self.page.sees("Nodes 1", "Ready")
        name = "broken"
        path = f"/apis/apps/v1/namespaces/{self.space}/deployments"
        self.cluster.api.create(path, deployment(name, 1, ["/bin/sh", "-c", "exit 3"]))
        self.addCleanup(self.cluster.api.delete, f"{path}/{name}")
        self.page.sees("container main keeps crashing, last with exit code 3", f"logs --previous -c main -n {self.space}",
                       seconds=60)
        self.assertNotIn("key=", self.page.run("location.href"))

    def test_every_page_opens_and_breaks_no_rule(self):
        for path, seen in (("/apis/apps/v1/deployments", "front"), ("/api/v1/pods", "talks"), ("/api/v1/nodes", "Ready"),
                           ("/network", "front"), ("/api/v1/services", "kubernetes"), ("/api/v1/configmaps", "kube-root-ca.crt"),
                           ("/apis/storage.k8s.io/v1/storageclasses", "local-path"), ("/everything", "HTTPRoute"),
                           ("/apis/gateway.networking.k8s.io/v1/gatewayclasses", "mk"),
                           (f"/apis/apps/v1/namespaces/{self.space}/deployments/front", "Rollouts"),
                           (f"/api/v1/nodes/{self.cluster.host.name}", "Disk writes"),
                           (f"{self.core}/pods/talks", "Containers")):
            with self.subTest(path=path):
                self.show(path)
                self.page.sees(seen)
        self.assertEqual(self.page.problems(), [])

    def test_a_node_remembers_its_last_hours_once_it_was_asked(self):
        path = f"/api/v1/nodes/{self.cluster.host.name}/proxy/metrics/history"
        first = eventually(lambda: self.object(path)["samples"], 30, "what the node used")[0]
        self.assertEqual(len(first), 1 + len(self.object(path)["metrics"]))
        self.assertGreater(min(first), 0)
        page = self.browser.open(self.address)
        self.addCleanup(page.close)
        page.run(f"location.hash = '/api/v1/nodes/{self.cluster.host.name}'")
        page.sees("Processor", "at most ")
        asked = f"performance.getEntriesByType('resource').find(({{ name }}) => name.endsWith('{path}'))?.responseStatus"
        self.assertEqual(page.run(asked), 200)

    def test_the_plots_need_no_right_to_the_node_proxy(self):
        group = "rbac.authorization.k8s.io"
        self.cluster.api.create(self.core + "/serviceaccounts", {"metadata": {"name": "plots"}})
        self.cluster.api.create(f"/apis/{group}/v1/clusterroles", {"metadata": {"name": "plots"}, "rules": [
            {"apiGroups": ["", "metrics.k8s.io"], "resources": ["nodes"], "verbs": ["get", "list", "watch"]}]})
        self.cluster.api.create(f"/apis/{group}/v1/clusterrolebindings", {
            "metadata": {"name": "plots"}, "roleRef": {"apiGroup": group, "kind": "ClusterRole", "name": "plots"},
            "subjects": [{"kind": "ServiceAccount", "name": "plots", "namespace": self.space}]})
        token = self.cluster.api.create(f"{self.core}/serviceaccounts/plots/token", {"spec": {}})["status"]["token"]
        page = self.open_server()
        page.sees("Sign in")
        page.run("document.querySelector('input').focus()")
        page.type(token + "\n")
        page.sees("Not checked")
        page.run(f"location.hash = '/api/v1/nodes/{self.cluster.host.name}'")
        eventually(lambda: re.search(r"Processor \d+ %.*Memory [1-9]?\d %.*at most", page.text(), re.S), 60, "both plots")
        self.assertNotIn("nodes/proxy", page.text())

    def test_a_nodes_last_hours_come_from_a_prometheus(self):
        """Here a file that answers as one, with the same numbers for everything."""
        end = int(time.time())
        values = [[end - hours * 3600, str(10 - hours)] for hours in (2, 1)]
        own = {"metric": {"instance": self.cluster.host.address + ":10250"}, "values": values}
        answer = json.dumps({"data": {"result": [{"metric": {"instance": "10.0.0.1:10250"}, "values": []}, own]}})
        serve = f"mkdir -p /tmp/api/v1; echo '{answer}' > /tmp/api/v1/query_range; exec busybox httpd -f -p 9090 -h /tmp"
        self.cluster.api.create(self.core + "/pods", pod("prometheus", ["/bin/sh", "-c", serve]))
        self.addCleanup(self.cluster.api.delete, self.core + "/pods/prometheus")
        labels = {"app.kubernetes.io/name": "prometheus"}
        self.cluster.api.create(self.core + "/services", {
            "metadata": {"name": "prometheus", "labels": labels},
            "spec": {"selector": {"app": "prometheus"}, "ports": [{"port": 9090}]}})
        self.addCleanup(self.cluster.api.delete, self.core + "/services/prometheus")
        path = f"{self.core}/services/prometheus:9090/proxy/api/v1/query_range"
        eventually(lambda: self.cluster.api.request("GET", path).status == 200, 30, "its answer")
        page = self.browser.open(self.address)
        self.addCleanup(page.close)
        page.run(f"location.hash = '/api/v1/nodes/{self.cluster.host.name}'")
        page.sees("Processor", "in 2 hours")

    def test_the_picture_says_who_may_speak_to_whom(self):
        def rule(app):
            return {"podSelector": {"matchExpressions": [{"key": "app", "operator": "In", "values": [app]}]}}

        policies = f"/apis/networking.k8s.io/v1/namespaces/{self.space}/networkpolicies"
        self.cluster.api.create(policies, {"metadata": {"name": "front"}, "spec": {
            "podSelector": {"matchLabels": {"app": "front"}}, "policyTypes": ["Ingress", "Egress"],
            "ingress": [{"from": [rule("talks"), {"ipBlock": {"cidr": "192.0.2.0/24"}}]}], "egress": [{"to": [rule("nobody")]}]}})
        self.addCleanup(self.cluster.api.delete, policies + "/front")
        self.show("/network")
        self.page.sees("guarded")
        front = self.cluster.pods(self.space, "app=front")[0]["metadata"]["name"]
        self.page.click(front, ".picture button")
        self.page.sees(f"May connect to {front}", f"{self.space}/talks", "192.0.2.0/24", "cluster DNS, and to\n\nNone.")
        self.page.click("talks", ".picture button")
        self.page.sees("May connect to talks", "any other address")
        self.assertNotIn("/front", self.page.run("document.querySelector('.peers table').innerText"))

    def create(self, path, body):
        name = self.cluster.api.create(path, body)["metadata"]["name"]
        self.addCleanup(self.cluster.api.delete, f"{path}/{name}")

    def test_routes_that_carry_no_traffic_are_marked(self):
        routes = f"/apis/gateway.networking.k8s.io/v1/namespaces/{self.space}/httproutes"
        self.create(routes, {"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute", "metadata": {"name": "lost"},
                             "spec": {"parentRefs": [{"name": "absent"}]}})
        backend = {"service": {"name": "wbe", "port": {"number": 80}}}
        self.create(f"/apis/networking.k8s.io/v1/namespaces/{self.space}/ingresses",
                    {"metadata": {"name": "site"}, "spec": {"ingressClassName": "mk", "defaultBackend": backend}})
        self.create(self.core + "/services", {"metadata": {"name": "traefik"},
                                              "spec": {"type": "LoadBalancer", "ports": [{"port": 80}]}})
        self.show("/network")
        self.page.sees("HTTPRoute has no Gateway", "Ingress PortUnavailable")
        self.show("/")
        self.page.sees("the Service wbe does not exist")

    def test_a_pod_shows_its_usage_and_a_claim_its_pod(self):
        self.create(self.core + "/persistentvolumeclaims", {"metadata": {"name": "data"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}})
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
        self.create(self.core + "/pods", pod("database", spec={"volumes": volumes}))
        self.show(f"{self.core}/persistentvolumeclaims/data")
        self.page.sees(f"database on {self.cluster.host.name}")
        self.show(f"{self.core}/pods/talks")
        self.page.sees("iB used", seconds=90)

    def test_a_list_marks_missing_replicas_and_keeps_its_columns_on_the_page(self):
        name = "a-deployment-whose-name-is-much-longer-than-most"
        self.create(f"/apis/apps/v1/namespaces/{self.space}/deployments",
                    deployment(name, 2, spec={"nodeName": self.cluster.host.name}, image="absent"))
        self.show(f"/apis/apps/v1/namespaces/{self.space}/deployments")
        self.page.sees("0/2")
        self.assertIn("0/2", self.page.run("[...document.querySelectorAll('.grid .bad')].map((cell) => cell.textContent)"))
        self.show(f"/api/v1/nodes/{self.cluster.host.name}")
        self.page.sees("ErrImageNeverPull")
        self.assertEqual(self.page.run("((grid) => grid.scrollWidth - grid.clientWidth)(document.querySelector('.grid'))"), 0)

    def test_a_terminal_without_a_shell_offers_a_debug_container(self):
        self.create(self.core + "/pods", pod("bare", ["sh", "-c", "rm /bin/sh; echo removed; exec sleep 1000"]))
        self.show(f"{self.core}/pods/bare?logs")
        self.page.sees("removed")
        self.show(f"{self.core}/pods/bare?terminal")
        self.allow_changes()
        self.page.sees("The image has no /bin/sh", "--target=main")

    def test_lists_follow_the_cluster(self):
        self.show(f"{self.core}/configmaps")
        self.page.sees("kube-root-ca.crt")
        self.cluster.api.create(self.core + "/configmaps", {"metadata": {"name": "fresh"}})
        self.page.sees("fresh")
        self.cluster.api.delete(self.core + "/configmaps/fresh")
        eventually(lambda: "fresh" not in self.page.text(), 20, "the deleted one gone")

    def test_a_log_grows_and_shows_text_as_text(self):
        self.show(f"{self.core}/pods/talks?logs")
        self.page.sees("hello", SNEAKY)
        self.cluster.exec(self.space, "talks", "sh", "-c", "echo more > /tmp/pipe")
        self.page.sees("more")
        self.assertEqual(self.page.run("[document.title, document.querySelectorAll('main img').length]"),
                         [f"talks - {self.cluster.host.name} - mk", 0])

    def test_a_terminal_needs_the_users_word_and_runs_a_shell(self):
        self.show(f"{self.core}/pods/talks?terminal")
        self.page.sees("Allow changes first")
        self.allow_changes()
        self.page.sees("/ # ")
        self.page.type("echo $((40 + 2)) $TERM\n")
        self.page.sees("42 xterm-256color")
        self.page.type("printf '\\033[31mred\\033[38;2;1;2;3mexact\\033[0m \\346\\274\\242\\n'\n")
        self.page.sees("\u6f22")
        colours = self.page.run("Object.fromEntries([...document.querySelectorAll('.xterm-rows span')]"
                                ".map((each) => [each.textContent, getComputedStyle(each).color]))")
        self.assertEqual((colours["red"], colours["exact"]), ("rgb(179, 38, 30)", "rgb(1, 2, 3)"))
        self.page.type("echo rows=$(busybox stty size)\n")
        self.page.sees("rows=" + str(self.page.run("document.querySelector('.xterm-rows').children.length")))
        self.page.type("exit\n")
        self.page.sees("The shell has ended.")
        self.assertEqual(self.page.problems(), [])

    def allow_changes(self):
        self.page.click("Allow changes")
        self.addCleanup(self.page.click, "Allow changes")

    def test_a_change_is_shown_before_it_is_applied_and_a_bad_one_refused(self):
        self.cluster.api.create(self.core + "/configmaps", {"metadata": {"name": "menu"}, "data": {"soup": "leek"}})
        self.show(f"{self.core}/configmaps/menu?yaml")
        content = "document.querySelector('textarea')"
        eventually(lambda: "soup: leek" in self.page.run(content + ".value"), 20, "the YAML")
        self.assertTrue(self.page.run(content + ".readOnly"))
        self.allow_changes()
        self.write_yaml("leek", "pumpkin")
        self.page.click("Show what changes")
        self.page.sees("-   soup: leek", "+   soup: pumpkin")
        self.assertEqual(self.object(self.core + "/configmaps/menu")["data"], {"soup": "leek"})
        self.page.click("Apply")
        eventually(lambda: self.object(self.core + "/configmaps/menu")["data"] == {"soup": "pumpkin"}, 20, "the change")
        eventually(lambda: "Apply" not in self.page.text(), 20, "the end of the change")
        for wrong in ("immutable: maybe", "soop: pumpkin"):
            self.write_yaml("apiVersion", f"{wrong}\napiVersion")
            self.page.click("Show what changes")
            self.page.sees(wrong.partition(":")[0] + ("\"" if "soop" in wrong else " of type bool"))
            self.write_yaml(f"{wrong}\n", "")
        self.page.click("Delete")
        self.page.click("Delete", "dialog button")
        eventually(lambda: self.cluster.api.request("GET", self.core + "/configmaps/menu").status == 404, 20, "its end")
        self.page.sees("ConfigMaps")

    def write_yaml(self, old, new):
        self.page.run("(() => { const editor = document.querySelector('textarea'); "
                      f"editor.value = editor.value.replace({old!r}, {new!r}); "
                      "editor.dispatchEvent(new Event('input', {bubbles: true})); })()")

    def test_a_deployment_is_scaled_and_restarted(self):
        path = f"/apis/apps/v1/namespaces/{self.space}/deployments/front"
        self.show(path)
        self.allow_changes()
        self.cluster.api.patch("merge", path, {"spec": {"paused": True}})
        self.page.sees("paused")
        self.page.click("Restart")
        self.page.sees("The Deployment is paused")
        self.page.click("Close")
        self.cluster.api.patch("merge", path, {"spec": {"paused": False}})
        eventually(lambda: "Rollout\npaused" not in self.page.text())
        self.page.click("Restart")
        self.page.sees("restartedAt")
        self.page.click("Restart", "dialog button")
        eventually(lambda: "annotations" in self.object(path)["spec"]["template"]["metadata"], 20, "the restart")
        self.page.click("Pods wanted", "input")
        self.page.run("(() => { const wanted = document.querySelector('.scale input'); wanted.value = 2; "
                      "wanted.dispatchEvent(new Event('input', {bubbles: true})); })()")
        self.page.click("Scale")
        self.page.sees("+   replicas: 2")
        self.page.click("Scale", "dialog button")
        eventually(lambda: self.object(path)["spec"]["replicas"] == 2, 20, "two replicas")

    def test_it_opens_the_browser_by_a_file_as_arguments_are_for_all_to_read(self):
        folder = os.path.join(self.desk.folder, "bin")
        os.makedirs(folder)
        with open(folder + "/xdg-open", "w", encoding="ascii") as out:
            out.write(f'#!/bin/sh\nstat -c %a "$@" > {folder}/mode; cat "$@" > {folder}/new; mv {folder}/new {folder}/page\n')
        os.chmod(folder + "/xdg-open", 0o755)
        address = self.start_console("opened", self.cluster.kubeconfig, DISPLAY=":0", PATH=f"{folder}:{os.environ['PATH']}")
        eventually(lambda: os.path.exists(folder + "/page"), 10, "the browser's start")
        with open(folder + "/page", encoding="ascii") as page, open(folder + "/mode", encoding="ascii") as mode:
            self.assertIn(f"url={address}'", page.read())
            self.assertEqual(mode.read(), "600\n")

    def test_a_kubeconfigs_plugin_is_asked_again_when_its_token_has_ended(self):
        token = self.cluster.api.create(f"{self.core}/serviceaccounts/default/token", {"spec": {}})["status"]["token"]
        place = os.path.join(self.cluster.host.folder, "plugin")
        with open(place + ".sh", "w", encoding="ascii") as out:
            out.write(f'echo "{{\\"status\\": {{\\"token\\": \\"$(cat {place}.token)\\"}}}}"\n')
        with open(place + ".yaml", "w", encoding="ascii") as out:
            json.dump({"clusters": [{"name": "a", "cluster": {
                "server": f"https://{self.cluster.host.address}:{PORT}", "insecure-skip-tls-verify": True}}],
                "users": [{"name": "a", "user": {"exec": {
                    "apiVersion": "client.authentication.k8s.io/v1", "command": "sh", "args": [place + ".sh"]}}}],
                "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}], "current-context": "a"}, out)
        for content in ("ended", token):
            with open(place + ".token", "w", encoding="ascii") as out:
                out.write(content)
            if content == "ended":
                address = self.start_console("plugin", place + ".yaml")
            url, _, key = address.partition("/console/#key=")
            done = self.desk.run("curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", "-H", f"Authorization: Bearer {key}",
                                 url + "/version")
            self.assertEqual(done.stdout, "401" if content == "ended" else "200")

    def test_a_lost_connection_comes_back(self):
        self.show(f"{self.core}/configmaps")
        self.page.sees("kube-root-ca.crt")
        self.cluster.kill()
        self.page.sees("The connection is lost", "kube-root-ca.crt")
        self.cluster.start()
        self.cluster.api.create(self.core + "/configmaps", {"metadata": {"name": "after"}})
        self.page.sees("after")
        eventually(lambda: "The connection is lost" not in self.page.text(), 20, "all well again")

    def test_a_server_shows_it_to_who_signs_in(self):
        group = "rbac.authorization.k8s.io"
        self.cluster.api.create(f"/apis/{group}/v1/namespaces/{self.space}/rolebindings", {
            "metadata": {"name": "looks"}, "roleRef": {"apiGroup": group, "kind": "ClusterRole", "name": "edit"},
            "subjects": [{"kind": "ServiceAccount", "name": "default", "namespace": self.space}]})
        token = self.cluster.api.create(f"{self.core}/serviceaccounts/default/token", {"spec": {}})["status"]["token"]
        page = self.open_server()
        page.sees("Sign in")
        page.run("document.querySelector('input').focus()")
        page.type(token + "\n")
        page.sees("Not checked (no permission to list)", "front", "Running")
        page.click("Pods")
        page.sees("talks", "Running")
        page.run("location.hash = '/api/v1/nodes'")
        page.sees('nodes is forbidden: User "system:serviceaccount:')
        page.click("Allow changes")
        page.run(f"location.hash = {self.core + '/pods/talks?terminal'!r}")
        page.sees("/ # ")
        page.click("Sign out")
        page.sees("Sign in")
        self.assertEqual(page.run("JSON.stringify({...localStorage}) + document.cookie"), "{}")

    def open_server(self):
        page = self.browser.open(f"https://{self.cluster.host.address}:{PORT}/console/")
        self.addCleanup(page.close)
        return page

    def test_an_openid_issuer_signs_people_in(self):
        page = self.open_server()
        page.click("Sign in at " + self.cluster.flags[2].partition("//")[2])
        page.sees("Enter a namespace that you may read")
        self.assertNotIn("APIUnavailable", page.text())
        self.assertNotIn("code", page.run("location.href"))
        page.run("location.hash = '/api/v1/nodes'")
        page.sees('nodes is forbidden: User "ann"')
        self.assertEqual(page.problems(), [])


class ServersInTheConsole(unittest.TestCase):
    def test_the_first_page_shows_the_health_of_each_server(self):
        first = Cluster(fixture.lab, "seen1", agent=False).start()
        self.addCleanup(first.host.end)
        second = join(first, "seen2").start()
        self.addCleanup(second.host.end)
        eventually(lambda: roles(first) == ["leader", "voter"], 30, "two voters")
        desk = fixture.lab.host("desk2")
        self.addCleanup(desk.end)
        browser = Browser(desk)
        self.addCleanup(browser.end)
        page = browser.open(start_console(desk, "console", first.kubeconfig))
        page.sees("Servers 2", second.host.at(PORT), ": healthy")
        second.kill()  # the page needs no quorum
        page.sees(": it is unreachable", "no contact with a leader", seconds=30)

"""Whole jobs in the console, in a real browser, with their results compared with kubectl and real connections."""

import json
import os
import pathlib
import random
import re
import subprocess
import unittest
from typing import Any, ClassVar

from lab import fixture
from lab.browser import Browser
from lab.cluster import PORT, Cluster, is_ready
from lab.fixture import deployment, pod
from lab.manual import shell
from lab.wait import eventually
from test_console import start_console

CAUSE = "kubernetes.io/change-cause"
EDITOR = "document.querySelector('textarea')"
GATEWAY = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "kube-system"}},
           "podSelector": {"matchLabels": {"k8s-app": "mk-gateway"}}}


def serve(*ports: int) -> list[str]:
    servers = "".join(f"httpd -p {port} -h /tmp; " for port in ports)
    return ["sh", "-c", f"echo hello > /tmp/index.html; {servers}exec sleep 1000"]


def has_port(ports: str, port: int) -> bool:
    ranges = re.findall(r"(\d+)(?:-(\d+))?/TCP", ports)
    return ports == "all" or any(int(first) <= port <= int(last or first) for first, last in ranges)


class Jobs(unittest.TestCase):
    maxDiff = None
    cluster: ClassVar[Any]
    agent: ClassVar[Any]
    desk: ClassVar[Any]
    browser: ClassVar[Any]
    address: ClassVar[str]

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = Cluster(fixture.lab, "jobs", flags=["--console"])
        cls.addClassCleanup(cls.cluster.host.end)
        cls.agent = cls.cluster.start().with_node().join("helper")
        cls.addClassCleanup(cls.agent.host.end)
        cls.desk = fixture.lab.host("desk5")
        cls.addClassCleanup(cls.desk.end)
        cls.browser = Browser(cls.desk)
        cls.addClassCleanup(cls.browser.end)
        cls.address = start_console(cls.desk, "admin", cls.cluster.kubeconfig)

    def setUp(self) -> None:
        self.api, self.space = self.cluster.api, self.cluster.namespace()
        self.addCleanup(self.api.delete, "/api/v1/namespaces/" + self.space)
        self.core, self.apps = (f"{root}/namespaces/{self.space}" for root in ("/api/v1", "/apis/apps/v1"))

    def open(self, address: str, path: str = "", **screen: int) -> Any:
        page = self.browser.open(address, **screen)
        self.addCleanup(page.close)
        self.addCleanup(lambda: self.assertEqual(page.problems(), []))
        if path:
            page.click("Allow changes")
            page.run(f"location.hash = {path!r}")
        return page

    def kubectl(self, *words: str) -> str:
        return str(self.cluster.kubectl("-n", self.space, *words).stdout)

    def ask(self, address: str, path: str, token: str | None = None) -> tuple[int, Any]:
        """Without a token, the request has the key of the address."""
        origin, _, key = address.partition("/console/")
        given = key.removeprefix("#key=") if token is None else token
        headers = pathlib.Path(self.desk.folder, "headers")
        headers.touch(0o600)
        headers.write_text("Authorization: Bearer " + given if given else "Accept: */*")
        text = self.desk.run("curl", "-sk", "--noproxy", "*", "-w", "%{http_code}", "-H", f"@{headers}", origin + path).stdout
        return int(text[-3:]), json.loads(text[:-3])

    def edit(self, page: Any, old: str, new: str) -> None:
        eventually(lambda: old in page.run(EDITOR + ".value"), 20, "the YAML")
        page.run(f"((editor, at = editor.value.indexOf({old!r})) => "
                 f"(editor.focus(), editor.setSelectionRange(at, at + {len(old)})))({EDITOR})")
        page.type(new)

    def test_a_double_click_rolls_back_once_and_as_kubectl_does(self) -> None:
        for name in ("clicked", "typed"):
            made = deployment(name, 1, ["sleep", "1000"])
            made["metadata"]["annotations"] = {CAUSE: "version 1"}
            self.api.create(self.apps + "/deployments", made)
        for name in ("clicked", "typed"):
            self.kubectl("rollout", "status", "deployment/" + name)
            broken = deployment(name, 1, ["sh", "-c", "echo no database; exit 1"], readinessProbe={"tcpSocket": {"port": 1}})
            self.api.patch("merge", f"{self.apps}/deployments/{name}", {
                "metadata": {"annotations": {CAUSE: "version 2", "only": "later"}}, "spec": broken["spec"]})
        page = self.open(self.address, "/")
        page.sees("Updating")
        self.assertNotIn("No problems", page.text())
        page.run(f"location.hash = '{self.apps}/deployments/clicked'")
        page.sees("rollout of revision 2", "version 2")
        page.double_click("Roll back to 1")
        page.sees("Roll back to revision 1?", "-         - echo no database; exit 1")
        self.assertIn("no database", self.kubectl("get", "deployment", "clicked", "-o", "jsonpath={.spec}"))
        page.double_click("Roll back")
        eventually(lambda: "version 2" in self.kubectl("rollout", "history", "deployment/typed"))
        self.kubectl("rollout", "undo", "deployment/typed")

        def result(name: str) -> Any:
            self.kubectl("rollout", "status", "deployment/" + name)
            found = self.api.get(f"{self.apps}/deployments/{name}")
            return json.loads(json.dumps([found["metadata"]["annotations"], found["spec"]]).replace(name, "NAME"))

        page.sees("rollback to revision 1")
        self.assertEqual(result("clicked"), result("typed"))
        self.assertEqual(result("clicked")[0], {CAUSE: "version 1", "deployment.kubernetes.io/revision": "3"})

    def test_an_edit_outlives_pages_a_reload_a_lost_connection_and_other_writers(self) -> None:
        path = self.apps + "/deployments/crashes"
        self.api.create(self.apps + "/deployments", deployment("crashes", 1, ["sh", "-c", "exit 1"]))
        page = self.open(self.address, path + "?yaml")
        self.edit(page, "exit 1", "sleep 1000")
        self.kubectl("scale", "deployment/crashes", "--replicas=2")
        page.click("Overview")
        page.sees("of 2 ready")
        page.click("YAML")
        page.reload()
        page.sees("Your edit is not saved yet")
        page.call("Network.setBlockedURLs", urls=["*/deployments/*"])
        page.click("Show what changes")
        page.sees("Failed to fetch")
        page.call("Network.setBlockedURLs", urls=[])
        page.click("Show what changes")
        page.sees("+         - sleep 1000")
        self.assertTrue(page.run(f"document.activeElement === {EDITOR}"))
        page.click("Apply")
        page.sees("The change is saved")
        self.kubectl("rollout", "status", "deployment/crashes")
        spec = self.api.get(path)["spec"]
        self.assertEqual((spec["replicas"], spec["template"]["spec"]["containers"][0]["command"][2]), (2, "sleep 1000"))

        page.click("Create")
        page.sees("Create or update objects")
        page.run(EDITOR + ".focus()")
        page.type("{apiVersion: v1, kind: ConfigMap, metadata: {name: half")
        page.click("Nodes")
        page.sees(self.agent.host.name)
        page.run("history.back()")
        eventually(lambda: page.run(EDITOR + ".value").endswith("name: half"), 20, "the manifest")

    def test_the_preview_hides_nothing_and_a_secret_shows_nothing_unasked(self) -> None:
        path = self.core + "/configmaps/counter"
        self.api.create(self.core + "/configmaps", {"metadata": {"name": "counter"}, "data": {"generation": "3"}})
        page = self.open(self.address, path + "?yaml")
        self.edit(page, '"3"', '"4"')
        page.click("Show what changes")
        page.sees('-   generation: "3"', '+   generation: "4"')
        self.api.patch("merge", path, {"data": {"generation": "7"}})
        page.click("Apply")
        eventually(lambda: page.run("Boolean(document.querySelector('.problem'))"), 20, "the refusal")
        self.assertEqual(self.api.get(path)["data"], {"generation": "7"})
        page.click("Show what changes")
        page.sees('-   generation: "7"', '+   generation: "4"')
        page.click("Apply")
        eventually(lambda: self.api.get(path)["data"] == {"generation": "4"}, 20, "the change")

        path = self.core + "/configmaps/file"
        self.api.create(self.core + "/configmaps", {"metadata": {"name": "file"}, "data": {"text": "first\nlast\n"}})
        page.run(f"location.hash = '{path}?yaml'")
        self.edit(page, "first", "mine")
        self.api.patch("merge", path, {"data": {"text": "first\ntheirs\n"}})
        page.click("Show what changes")
        page.sees("Somebody else has changed /data/text")

        path = self.apps + "/deployments/flags"
        flags = [{"name": name, "value": "off"} for name in ("DEBUG", "WIPE")]
        self.api.create(self.apps + "/deployments", deployment("flags", 0, ["ls", ".", "e5", "<<", "word"], env=flags))
        page.run(f"location.hash = '{path}?yaml'")
        self.edit(page, "word", "other")
        page.click("Show what changes")
        page.click("Apply")
        page.sees("The change is saved")
        self.assertEqual(self.kubectl("get", "deployment", "flags", "-o=jsonpath={..command[*]}"), "ls . e5 << other")
        eventually(lambda: "other" in page.run(EDITOR + ".value"))
        self.edit(page, '"off"', "verbose")
        page.click("Show what changes")
        page.sees("value: verbose")
        self.kubectl("set", "env", "deployment/flags", "DEBUG-")
        page.click("Apply")
        page.sees("Somebody else has changed /spec")
        self.assertEqual(self.kubectl("get", "deployment", "flags", "-o=jsonpath={..env[*].value}"), "off")

        secret = "{apiVersion: v1, kind: Secret, metadata: {name: key}, stringData: {word: sesame}}"
        self.cluster.kubectl("-n", self.space, "apply", "-f", "-", stdin="---\n" + secret)
        page.run(f"location.hash = '{self.core}/secrets/key?yaml'")
        page.sees("Show the YAML with all values")
        self.assertIsNone(page.run(EDITOR))
        page.click("Show the YAML with all values")
        eventually(lambda: "sesame" in page.run(EDITOR + ".value"), 20, "the values")

    def test_a_limited_user_starts_in_the_namespace_and_sees_nothing_else(self) -> None:
        self.api.create(self.apps + "/deployments", deployment("wiki", 1, ["sleep", "1000"]))
        self.api.create("/apis/apps/v1/namespaces/default/deployments", deployment("private", 1, ["sleep", "1000"]))
        self.addCleanup(self.api.delete, "/apis/apps/v1/namespaces/default/deployments/private")
        self.kubectl("rollout", "status", "deployment/wiki")
        guest = self.cluster.host.folder + "/guest.yaml"
        shell(self.cluster, f"umask 077; mk kubeconfig --name guest --role view --namespace {self.space} > {guest}")
        self.assertEqual(json.loads(shell(self.cluster, f"mk doctor -o json --kubeconfig {guest}").stdout), {"items": []})
        address = start_console(self.desk, "guest", guest)
        page = self.open(address, width=390, height=720)
        page.sees("No problems in the resources that you can read", "wiki", "Pods 1", "Not permitted")
        self.assertLess(page.run("document.querySelector('.first td a').getBoundingClientRect().bottom"), 720)
        self.assertEqual(page.run("document.querySelectorAll('main .bad, main .problem').length"), 0)
        page.click("Network")
        page.sees("open", "the pods of other namespaces")

        token = re.findall(r"token: (\S+)", pathlib.Path(guest).read_text())[0]
        server = f"https://{self.cluster.host.address}:{PORT}/console/"
        hidden = eventually(lambda: self.cluster.pods("default", "app=private"))[0]["metadata"]["name"]
        for route, name in (("findings", ""), ("connections", hidden), ("history", "private")):
            with self.subTest(route=route):
                path = f"/console/{route}?namespace=default&name={name}"
                self.assertIn("private", str(self.ask(self.address, path)[1]))
                for where in (address, server):
                    self.assertEqual([self.ask(where, path, each)[0] for each in ("", "wrong")], [401, 401])
                for status, answer in (self.ask(address, path), self.ask(server, path, token)):
                    self.assertEqual(status, 200)
                    self.assertNotIn("private", str(answer))
                self.assertIn("wiki", str(self.ask(server, f"/console/{route}?namespace={self.space}&name=wiki", token)[1]))

    def test_a_refused_sign_in_or_terminal_says_why(self) -> None:
        self.api.create(self.core + "/pods", pod("runs", ["sleep", "1000"]))
        self.api.create(self.core + "/pods", pod("ended", ["true"], spec={"restartPolicy": "Never"}))
        self.kubectl("create", "serviceaccount", "viewer")
        self.kubectl("create", "rolebinding", "viewer", "--clusterrole=view", f"--serviceaccount={self.space}:viewer")
        token = self.kubectl("create", "token", "viewer").strip()
        page = self.open(f"https://{self.cluster.host.address}:{PORT}/console/")

        def sign_in(typed: str, *texts: str) -> None:
            page.sees("Sign in")
            page.run("document.querySelector('input').focus(); document.activeElement.select()")
            page.type(typed + "\n")
            page.sees(*texts)

        sign_in(token[:-9], "The server refuses the token")
        sign_in(token[:40] + "\u2026", "a character that no token has")
        sign_in("Bearer " + token, "Pods 2", "Running")
        page.click("Allow changes")
        page.run(f"location.hash = '{self.core}/pods/runs?terminal'")
        page.sees("No shell has started", "forbidden")
        page.run(f"location.hash = '{self.core}/pods/ended?terminal'")
        page.sees("The container does not run (Completed)")
        page.click("Sign out")
        sign_in(token, "Allow changes first")
        page.run("location.hash = '/create'")
        page.click("Allow changes")
        eventually(lambda: page.run(f"{EDITOR}.focus(); true"))
        page.type("password: sesame")
        eventually(lambda: "sesame" in page.run("JSON.stringify(sessionStorage)"))
        self.kubectl("delete", "serviceaccount", "viewer")
        eventually(lambda: page.reload() or page.sees("The token has expired or was revoked", seconds=1) is None)
        other = self.kubectl("create", "token", "default").strip()
        page.run("window.confirm = (question) => { window.asked = question; return false; }; true")
        sign_in(other)
        self.assertIn("another user", eventually(lambda: page.run("window.asked")))
        self.assertIn("sesame", page.run("JSON.stringify(sessionStorage)"))
        page.run("window.confirm = () => true; true")
        sign_in(other, "Sign out")
        self.assertNotIn("sesame", eventually(lambda: page.run("JSON.stringify(sessionStorage)")))

    def test_a_new_key_works_in_the_open_tab(self) -> None:
        page = self.open(self.address.partition("#")[0] + "#key=earlier")
        page.sees("open the address that mk console has printed")
        page.run(f"location.href = {self.address!r}")
        page.sees("Nodes 2", "Applications")
        self.assertNotIn("key=", page.run("location.href"))

    def test_a_shell_outlives_a_look_at_the_log_and_the_log_explains_its_silence(self) -> None:
        self.api.create(self.core + "/pods", pod("runs", ["sh", "-c", "echo started; exec sleep 1000"]))
        self.api.create(self.core + "/pods", pod("waits", image="absent"))
        page = self.open(self.address, self.core + "/pods/waits?logs")
        page.sees("Not running: waits (main: ErrImageNeverPull)")
        eventually(lambda: is_ready(self.cluster.pod(self.space, "runs")))
        page.run(f"location.hash = '{self.core}/pods/runs?terminal'")
        page.sees("/ # ")
        page.type("kept=41\n")
        page.click("Logs")
        page.sees("started")
        page.click("Terminal")
        page.sees("kept=41")
        page.run(EDITOR + ".focus()")
        page.type("echo is $((kept + 1))\n")
        page.sees("is 42")

        self.api.create(self.apps + "/deployments", deployment("two", 2, ["sleep", "1000"], {"terminationGracePeriodSeconds": 0}))
        self.kubectl("rollout", "status", "deployment/two")
        chosen = self.cluster.pods(self.space, "app=two")[0]["metadata"]["name"]
        page.run(f"location.hash = '{self.apps}/deployments/two?logs'")
        page.sees(chosen)
        page.run(f"((menu) => (menu.value = {chosen!r}, menu.dispatchEvent(new Event('change'))))"
                 "(document.querySelector('select'))")
        self.kubectl("delete", "pod", chosen)
        page.sees(chosen + " is gone, so its log has ended")

    def test_each_address_of_an_application_answers(self) -> None:
        for made in (deployment("mapped", 1, serve(8080), ports=[{"containerPort": 8080, "hostPort": 8081}]),
                     deployment("direct", 1, serve(8123), {"hostNetwork": True}, ports=[{"containerPort": 8123}])):
            self.api.create(self.apps + "/deployments", made)
        self.kubectl("expose", "deployment", "mapped", "--type=NodePort", "--port=80", "--target-port=8080")
        page = self.open(self.address)
        links = "[...document.querySelectorAll('#app a[target]')].map((each) => each.href)"
        for link in eventually(lambda: len(found := page.run(links)) == 3 and found, 30, "three addresses"):
            eventually(lambda url=link: self.desk.run("curl", "-s", "-m", "2", "--noproxy", "*", url).stdout == "hello\n")
        page.run(f"location.hash = '/api/v1/nodes/{self.cluster.host.name}'")

        def agrees_with_df() -> bool:
            page.reload()
            page.sees("% full")
            share = self.cluster.host.run("df", "--output=pcent", self.cluster.data).stdout.split()[1]
            return share.replace("%", " % full") in page.text()

        eventually(agrees_with_df)

    def draw_policy(self, draw: random.Random, pods: dict[str, Any]) -> Any:
        def selector() -> Any:
            return {"matchLabels": draw.choice([{}, {"app": "db"}, {"app": "api"}, {"name": "db-0"}, {"name": "db-1"}])}

        def rule(side: str) -> Any:
            block = {"cidr": draw.choice(list(pods.values()))["status"]["podIP"] + "/32"}
            peers = [{"podSelector": selector()}, {"podSelector": selector(), "namespaceSelector": {}}, GATEWAY,
                     {"ipBlock": block}, {"ipBlock": {"cidr": "0.0.0.0/0", "except": [block["cidr"]]}}]
            ports = [{"port": "http"}, {"port": 9090}, {"port": 8080, "protocol": "UDP"}, {"port": 8000, "endPort": 8500}]
            return {side: draw.sample(peers, draw.randint(0, 2)), "ports": draw.sample(ports, draw.randint(0, 2))}

        return {"podSelector": selector(), "policyTypes": draw.choice([["Ingress"], ["Egress"], ["Ingress", "Egress"]]),
                "ingress": [rule("from") for _ in range(draw.randint(0, 2))],
                "egress": [rule("to") for _ in range(draw.randint(0, 2))]}

    def connections(self, pods: dict[str, Any], ports: dict[str, tuple[int, ...]]) -> set[tuple[str, str, int]]:
        """Each pod tries all ports of all others at once, and the server's gateway tries the pods behind it."""
        probes = {}
        for source in pods:
            script = "".join(f"(echo GET / | nc -w 1 {each['status']['podIP']} {port} 2> /dev/null | grep -q . "
                             f"&& echo {name} {port}) & "
                             for name, each in pods.items() if name != source for port in ports[name])
            probes[source] = [fixture.lab.mk, "kubectl", "--kubeconfig", self.cluster.kubeconfig, "-n", self.space, "exec",
                              source, "--", "sh", "-c", script + "wait"]
        probes["gateway"] = self.desk.enter("sh", "-c", "".join(
            f"(curl -fs -m 1 --noproxy '*' -o /dev/null -H 'Host: {name}.test' {self.cluster.host.address} "
            f"&& echo {name} 8080) & "
            for name in ("db-0", "db-1")) + "wait")
        running = {source: subprocess.Popen(words, stdout=subprocess.PIPE, text=True) for source, words in probes.items()}
        return {(source, line.split()[0], int(line.split()[1]))
                for source, process in running.items() for line in process.communicate()[0].splitlines()}

    def test_the_network_view_agrees_with_real_connections(self) -> None:
        here, there = self.cluster.host.name, self.agent.host.name
        ports = {"api": (8080, 9090), "db-0": (8080, 9090), "db-1": (8080, 9090), "near": (8200,), "far": (9200,)}
        for name, node in (("api", here), ("db-0", here), ("db-1", there), ("near", here), ("far", there)):
            spec = {"nodeName": node, "hostNetwork": name in ("near", "far"), "terminationGracePeriodSeconds": 0}
            self.api.create(self.core + "/pods", pod(name, serve(*ports[name]), {"app": name.split("-")[0], "name": name}, spec,
                                                     ports=[{"name": "http", "containerPort": ports[name][0]}]))
        for name in ("db-0", "db-1"):
            self.kubectl("expose", "pod", name)
            self.kubectl("create", "ingress", name, f"--rule={name}.test/*={name}:8080")
        self.kubectl("wait", "--for=condition=Ready", "pods", "--all", "--timeout=90s")
        pods = {each["metadata"]["name"]: each for each in self.cluster.pods(self.space)}
        policies = f"/apis/networking.k8s.io/v1/namespaces/{self.space}/networkpolicies"

        def agrees() -> bool:
            shown: dict[str, set[tuple[str, str, int]]] = {"ports": set(), "unknownPorts": set()}
            for target in pods:
                for peer in self.ask(self.address, f"/console/connections?namespace={self.space}&name={target}")[1]["ingress"]:
                    is_gateway = peer["name"] == "the gateway at " + self.cluster.host.address and target.startswith("db")
                    for field, found in shown.items():
                        tried = (8080,) if is_gateway else ports[target] if peer.get("namespace") == self.space else ()
                        found.update(("gateway" if is_gateway else peer["name"], target, port)
                                     for port in tried if has_port(peer.get(field, ""), port))
            doubtful = shown["unknownPorts"] - shown["ports"]
            self.assertLessEqual({source for source, _, _ in doubtful}, {"near", "far"})
            self.assertEqual(self.connections(pods, ports) - doubtful, shown["ports"])
            return True

        eventually(agrees, 30)
        for seed in range(5):
            draw = random.Random(seed)
            specs = [self.draw_policy(draw, pods) for _ in range(2)]
            for number, spec in enumerate(specs):
                self.api.create(policies, {"metadata": {"name": f"drawn-{number}"}, "spec": spec})
            eventually(agrees, 10, f"the connections of seed {seed}: {specs}")
            self.api.delete(policies)

        self.api.create(policies, {"metadata": {"name": "one"}, "spec": {
            "podSelector": {"matchLabels": {"name": "db-0"}},
            "ingress": [{"from": [{"podSelector": {"matchLabels": {"app": "db"}}}], "ports": [{"port": "http"}]}]}})
        eventually(agrees, 10)
        page = self.open(self.address, "/network")
        page.click("db-0", ".picture button")
        page.sees(f"db-0\n{self.space}: guarded", f"db-1\n{self.space}: open", f"near\n{self.space}: host network", "May connect")
        sources = page.run("document.querySelector('.peers tbody').innerText").split()
        self.assertEqual(" ".join(sources), f"{self.space}/db-1 8080/TCP {self.space}/near all node {here} all")
        if folder := os.environ.get("MK_PICTURES"):
            page.picture(folder + "/network.webp", format="webp", quality=80)

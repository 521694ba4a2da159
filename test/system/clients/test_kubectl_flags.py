"""`mk kubectl` against the real kubectl, flag by flag. The cases are in kubectl_cases/commands.yaml.

The flags that mk refuses, and their reasons, are in src/kubectl/commands/unsupported_flags.cc; the help shows them.
"""

import concurrent.futures
import contextlib
import dataclasses
import difflib
import http.client
import inspect
import json
import os
import pydoc
import re
import select
import socket
import socketserver
import subprocess
import threading
import unittest
import urllib.request

from kubectl_cases import cases_of, help_of, load
from kubectl_cases.bench import Bench
from lab import fixture, programs
from lab.cluster import Cluster
from lab.fixture import PodsOnSharedCluster, container, long, pod
from lab.wait import eventually

COMMANDS = load("commands.yaml")
NEWER_FLAGS = {("explain", "max-depth"), ("options", "as-user-extra")}  # kubectl 1.34 lacks them
NEWER_SHORTHANDS = {("explain", "recursive")}
EVERYDAY = {"get", "describe", "apply", "diff", "delete", "label", "patch", "scale", "drain"}
MISSING_COMMANDS = {"alpha", "alpha kuberc", "kuberc"}


def real():
    return (programs.need("kubectl"),)


def mk():
    return (fixture.lab.mk, "kubectl")


def all_cases():
    return [case for command, entry in COMMANDS.items() for case in cases_of(command, entry, help_of(mk(), command).flags)]


def commands_below(command):
    for each in help_of(real(), command).subcommands:
        if each not in MISSING_COMMANDS:
            yield each
            yield from commands_below(each)


@fixture.unprivileged
class Help(unittest.TestCase):
    def test_every_flag_of_kubectl_is_implemented_or_refused_with_a_reason(self):
        commands = ["options", *commands_below("")]
        self.assertGreater(len(commands), 90)
        for command in commands:
            with self.subTest(command):
                theirs, ours = help_of(real(), command), help_of(mk(), command)
                self.assertEqual(set(theirs.flags) - {*ours.flags, *ours.refused, *ours.without_effect}, set())
                for name, shorthand in ours.flags.items():
                    if (command, name) not in NEWER_FLAGS | NEWER_SHORTHANDS and theirs.flags.get(name) != "":
                        self.assertEqual(shorthand, theirs.flags.get(name), name)
                words = ["version"] if command == "options" else command.split()
                for name in set(theirs.flags) & {*ours.refused, *ours.without_effect}:
                    done = subprocess.run([*mk(), *words, f"--{name}=1", "--stop"], capture_output=True, text=True, check=False)
                    self.assertEqual(done.stderr.splitlines()[0],
                                     f"error: --{name} is not supported: {ours.refused[name]}" if name in ours.refused else
                                     f"Warning: --{name} has no effect: {ours.without_effect[name]}")

    def test_every_listed_flag_has_a_case(self):
        listing = subprocess.check_output([*mk(), "--help"], text=True)
        commands = re.findall(r"^  ([a-z-]+(?: [a-z-]+)*) +[A-Z]", listing, re.M)
        self.assertGreater(len(commands), 90)
        for command in ["options", *commands]:
            with self.subTest(command):
                listed, entry = help_of(mk(), command).flags, COMMANDS.get(command, {})
                covered = {name for case in cases_of(command, entry, listed) for name in case.flags(listed)}
                for name, test in entry.get("elsewhere", {}).items():
                    self.assertIn("--" + name, inspect.getsource(pydoc.locate(test)))
                    covered.add(name)
                self.assertEqual(set(listed) - covered, set())


class Comparing:
    def compare(self, cases):
        self.assertTrue(cases)
        differences = []
        for case in cases:
            theirs = self.bench.outcome(real(), dataclasses.replace(case, run=case.reference or case.run))
            ours = self.bench.outcome(mk(), case)
            title = " ".join(case.words)
            if "exit code" not in case.differs and (theirs["exit code"] != 0) != case.fails:
                differences.append(f"{title}: kubectl ended with {theirs['exit code']}: {theirs['errors']}")
            for part in theirs:
                if part not in case.differs and theirs[part] != ours[part]:
                    texts = [json.dumps(each[part], indent=1, sort_keys=True).splitlines() for each in (theirs, ours)]
                    lines = list(difflib.unified_diff(*texts, lineterm="", n=1))[3:]
                    differences.append("\n".join([f"{title}: {part} (- kubectl, + mk)", *lines[:24]]))
        if differences:
            self.fail("\n" + "\n".join(differences))


@fixture.unprivileged
class Flags(Comparing, unittest.TestCase):
    """On a server without controllers, so that only the clients change objects."""

    @classmethod
    def setUpClass(cls):
        real()
        cluster = Cluster(fixture.lab, "flags", agent=False, flags=["--disable-scheduler", "--disable-helm-controller",
                                                                    "--disable=gateway,local-storage,servicelb"])
        cls.addClassCleanup(cluster.host.end)
        cls.bench = Bench(cluster.start())
        cls.bench.stop_controllers()

    def of_kind(self, kind):
        return [case for case in all_cases() if case.kind == kind and not case.running]

    def test_the_flags_of_everyday_commands(self):
        self.compare([case for case in self.of_kind("own") if case.command in EVERYDAY])

    @long
    def test_the_flags_of_the_other_commands(self):
        self.compare([case for case in self.of_kind("own") if case.command not in EVERYDAY])

    def test_dry_runs_print_the_same_and_change_nothing(self):
        self.compare([case for case in self.of_kind("dry run") if not case.command.startswith("create ")])

    @long
    def test_dry_runs_of_the_generators(self):
        """They share their code with `run` and `expose`."""
        self.compare([case for case in self.of_kind("dry run") if case.command.startswith("create ")])

    @long
    def test_the_shared_flags_with_every_command(self):
        self.compare(self.of_kind("shared"))


class RunningPods(Comparing, PodsOnSharedCluster):
    def test_the_flags_of_each_command(self):
        self.bench = Bench(self.cluster, self.namespace)
        body = pod("p", ["sh", "-c", "echo first; echo second; exec sleep 1000"])
        body["spec"]["containers"].append(container(["sleep", "1000"], name="side"))
        self.start(body)
        for name in ("p", "none"):
            self.api.create(self.core + "/services", {"metadata": {"name": name},
                                                      "spec": {"selector": {"app": name}, "ports": [{"port": 80}]}})
        eventually(lambda: "second" in self.log("p"), what="the log")
        eventually(lambda: self.bench.call(mk(), ["top", "pod", "p"])[0] == 0, 60, "the metrics of the pod")
        self.compare([case for case in all_cases() if case.running])


class RefusesWebSockets(socketserver.BaseRequestHandler):
    """Relays to a proxy of the API, but answers a WebSocket handshake as a kubelet 1.34 does."""

    def handle(self):
        with socket.create_connection(self.server.backend) as backend, contextlib.suppress(OSError):
            while True:
                source = select.select([self.request, backend], [], [])[0][0]
                data = source.recv(65536)
                if not data:
                    return
                if b"upgrade: websocket" in data.lower():
                    self.server.refused += 1
                    self.request.sendall(b"HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
                    return
                (backend if source is self.request else self.request).sendall(data)


class Streams(PodsOnSharedCluster):
    """Commands that run until they are stopped."""

    def spawn(self, program, *words):
        process = subprocess.Popen([*program, "-n", self.namespace, *words], stdout=subprocess.PIPE, text=True,
                                   env=dict(os.environ, KUBECONFIG=self.cluster.kubeconfig, HOME=self.cluster.host.folder))
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def proxy(self, program, *words):
        host, port = self.spawn(program, "proxy", *words).stdout.readline().split()[-1].split(":")
        return host, int(port)

    def test_proxies_filter_alike(self):
        def status(address, method, path, host):
            with contextlib.closing(http.client.HTTPConnection(*address, timeout=20)) as connection:
                connection.request(method, path, headers={"Host": host})
                return connection.getresponse().status

        flags = ["--port=0", "--address=127.0.0.2", "--api-prefix=/k/", "--accept-hosts=^good$", "--accept-paths=^/api",
                 "--reject-paths=^/api/v1/secrets", "--reject-methods=HEAD"]
        requests = [("GET", "/k/api", "good"), ("GET", "/k/api", "bad"), ("GET", "/k/version", "good"),
                    ("GET", "/k/api/v1/secrets", "good"), ("HEAD", "/k/api/v1/namespaces", "good")]
        for program in (real(), mk()):
            filtered, unfiltered = self.proxy(program, *flags), self.proxy(program, *flags, "--disable-filter")
            self.assertEqual(filtered[0], "127.0.0.2")
            self.assertEqual([status(filtered, *each) for each in requests], [200, 403, 403, 403, 403], program)
            self.assertEqual([status(unfiltered, *each) for each in requests[:4]], [200] * 4, program)

    def test_watch_only_prints_changes(self):
        for number, program in enumerate((real(), mk())):
            path = f"{self.core}/configmaps/c{number}"
            self.api.create(self.core + "/configmaps", {"metadata": {"name": f"c{number}"}, "data": {"k": "old"}})
            watch = self.spawn(program, "get", "cm", f"c{number}", "--watch-only", "-o", 'jsonpath={.data.k}{"\\n"}')
            with concurrent.futures.ThreadPoolExecutor() as pool:
                line, counter = pool.submit(watch.stdout.readline), iter(range(10**6))

                def change(line=line, path=path, counter=counter):
                    self.api.request("PATCH", path, {"data": {"k": f"new{next(counter)}"}}, "application/merge-patch+json")
                    return line.done()

                try:
                    eventually(change, 30, "a line of the watch")
                finally:
                    watch.kill()
            self.assertRegex(line.result(), r"^new\d+\n$")

    def test_explain_stops_at_a_depth(self):
        """kubectl 1.34 lacks the flag, so the expected text is its full tree without the deeper fields."""
        whole = self.cluster.real_kubectl("explain", "service.spec", "--recursive").stdout
        cut = self.cluster.mk_kubectl("explain", "service.spec", "--recursive", "--max-depth=1").stdout
        self.assertEqual(re.findall(r"^ +\w+\t", cut, re.M), re.findall(r"^  \w+\t", whole, re.M))

    def test_exec_and_port_forward_fall_back_to_spdy(self):
        self.start(pod("web", ["sh", "-c", "mkdir /www && echo hello > /www/index.html && exec httpd -f -p 8080 -h /www"],
                       readinessProbe={"httpGet": {"port": 8080}, "periodSeconds": 1}))
        relay = socketserver.ThreadingTCPServer(("127.0.0.1", 0), RefusesWebSockets)
        relay.daemon_threads, relay.backend = True, self.proxy(real(), "--port=0", "--reject-paths=^$")
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        self.addCleanup(relay.server_close)
        self.addCleanup(relay.shutdown)
        server, typed = f"--server=http://127.0.0.1:{relay.server_address[1]}", "typed\n" * 50_000
        for program in (real(), mk()):
            relay.refused = 0
            done = self.cluster.run_tool(program, server, "-n", self.namespace, "exec", "-i", "web", "--",
                                         "sh", "-c", "cat; echo oops >&2; exit 3", stdin=typed, check=False)
            self.assertEqual((done.returncode, done.stderr, done.stdout == typed),
                             (3, "oops\ncommand terminated with exit code 3\n", True), program)
            address = self.spawn(program, server, "port-forward", "web", ":8080").stdout.readline().split()[2]
            with urllib.request.urlopen(f"http://{address}/", timeout=20) as answer:
                self.assertEqual(answer.read(), b"hello\n")
            self.assertEqual(relay.refused, 2)

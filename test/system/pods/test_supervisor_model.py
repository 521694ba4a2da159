"""A seeded model of mk, a pod's supervisor and the OCI runtime, checked against the real programs.

Whatever happens to mk, to its connection and to process ids, a container runs once, gets its postStart hook before it is
ready, and ends with its own exit code. MK_SEED replays a seed.
"""

import contextlib
import itertools
import os
import random
import select
import shutil
import socket
import threading
import unittest
from pathlib import Path

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.wait import eventually

OTHER = os.environ.get("MK_OTHER_RELEASE")
# mk starts a container with one call only if the program is named runc or crun.
HANDLERS = {"one-runc": ("runc", "runc"), "one-crun": ("crun", "crun"), "two-runc": ("two", "runc"), "two-crun": ("two", "crun")}
# The call that the file `gate` names waits until the file is gone.
GATED = """#!/bin/sh
case " $* " in *" $(cat {share}/gate 2>/dev/null || echo none) "*)
  echo >> {share}/held
  while [ -e {share}/gate ]; do sleep 0.05; done;;
esac
exec {real} "$@"
"""


class Breaker:
    """A proxy for a supervisor's socket. Each of its first connections ends after the next number of packets."""

    def __init__(self, folder, limits):
        self.folder, self.limits = folder, itertools.chain(limits, itertools.repeat(None))
        self.agents = []
        os.rename(f"{folder}/s", f"{folder}/real")
        self.listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.listener.bind(f"{folder}/s")
        self.listener.listen()
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        with self.listener, contextlib.suppress(OSError):
            while True:
                self.agents.append(self.listener.accept()[0])
                threading.Thread(target=self.relay, args=(self.agents[-1], next(self.limits)), daemon=True).start()

    def relay(self, agent, limit):
        with agent, socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as real, contextlib.suppress(OSError):
            real.connect(f"{self.folder}/real")
            for _ in itertools.islice(itertools.count(), limit):
                source = select.select([agent, real], [], [])[0][0]
                packet = source.recv(8192)
                if not packet:
                    return
                (real if source is agent else agent).send(packet)

    def end(self):
        os.rename(f"{self.folder}/real", f"{self.folder}/s")
        for each in (self.listener, *self.agents):
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)


class Node(unittest.TestCase):
    def begin(self, name, mk=None):
        self.cluster = Cluster(fixture.lab, name)
        self.cluster.mk = mk or self.cluster.mk
        self.host = self.cluster.host
        self.addCleanup(self.host.end)
        self.host.prepare_for_crun()
        self.share = Path(self.host.folder, "share")
        for handler, (program, real) in HANDLERS.items():
            path = self.share / handler / program
            path.parent.mkdir(parents=True)
            path.write_text(GATED.format(share=self.share, real=shutil.which(real)))
            path.chmod(0o755)
            self.cluster.flags += ["--runtime-handler", f"{handler}={path}"]
        self.cluster.start().with_node()
        for handler in HANDLERS:
            self.cluster.api.create("/apis/node.k8s.io/v1/runtimeclasses", {"metadata": {"name": handler}, "handler": handler})
        self.space = self.cluster.namespace()
        self.pods = f"/api/v1/namespaces/{self.space}/pods"
        self.codes = {}  # the model: the exit code that each running pod will have

    def lines(self, name):
        path = self.share / name
        return len(path.read_text().splitlines()) if path.exists() else 0

    def create(self, handler, code, more=(), **spec):
        name = f"p{len(self.cluster.pods(self.space))}"
        script = f"echo >> /share/{name}.runs; until [ -e /share/{name}.end ]; do sleep 0.2; done; exit {code}"
        body = fixture.pod(name, ["sh", "-c", script], volumeMounts=[{"name": "share", "mountPath": "/share"}],
                           lifecycle={"postStart": {"exec": {"command": ["sh", "-c", f"echo >> /share/{name}.hooks"]}}},
                           spec={"restartPolicy": "Never", "runtimeClassName": handler, **spec,
                                 "volumes": [{"name": "share", "hostPath": {"path": str(self.share)}}]})
        body["spec"]["containers"] += more
        self.cluster.api.create(self.pods, body)
        self.codes[name] = code
        return name

    def wait_ready(self, name, seconds=30):
        def settled():
            pod = self.cluster.pod(self.space, name)
            return pod["status"]["phase"] in ("Succeeded", "Failed") or must_be_ready(pod)
        eventually(settled, seconds, f"pod {name}")
        must_be_ready(self.cluster.pod(self.space, name))
        self.assertGreater(self.lines(name + ".hooks"), 0, f"{name} is ready without its hook")

    def finish(self, name):
        (self.share / f"{name}.end").touch()

        def end():
            statuses = self.cluster.pod(self.space, name)["status"]["containerStatuses"]
            return next(each for each in statuses if each["name"] == "main")["state"]["terminated"]
        ended = eventually(end, 30, f"the end of {name}")
        self.assertEqual((ended["exitCode"], self.lines(name + ".runs")), (self.codes.pop(name), 1), ended)

    def start_mk(self):
        """Returns when the kubelet has adopted the pods."""
        def starts():
            return Path(self.cluster.log).read_text(errors="replace").count("kubelet started")
        before = starts()
        self.cluster.start()
        eventually(lambda: starts() > before, 60, "the kubelet")

    def folder_of(self, name):
        """The path through a descriptor, because the full one is too long for a socket address."""
        uid = self.cluster.pod(self.space, name)["metadata"]["uid"]
        [path] = self.host.run("find", "/run/mk", self.cluster.data, "-type", "s", "-path", f"*/{uid}-0/s",
                               check=False).stdout.split()
        folder = os.open(f"/proc/{self.host.first_pid}/root{os.path.dirname(path)}", os.O_PATH)
        self.addCleanup(os.close, folder)
        return f"/proc/self/fd/{folder}"


class Model(Node):
    def mk_dies_during_a_start(self, handler, call, is_back_first):
        (self.share / "held").unlink(missing_ok=True)
        (self.share / "gate").write_text(call)
        name = self.create(handler, self.random.randrange(100))
        eventually(lambda: self.lines("held"), 30, "the call of the runtime")
        self.cluster.kill()
        if is_back_first:
            self.start_mk()
            # mk asks for the start right after it has set up the volumes and reported the pod.
            eventually(lambda: self.cluster.pod(self.space, name)["status"]["containerStatuses"][0]["containerID"], 30, name)
        (self.share / "gate").unlink()
        if not is_back_first:
            eventually(lambda: call == "create" or self.lines(name + ".runs"), 30, "the container")
            self.start_mk()
        self.wait_ready(name)
        self.assertEqual(self.lines("held"), 1, "mk has called the runtime beside the open call")

    def connections_break(self, handler):
        name = self.create(handler, self.random.randrange(100))
        self.wait_ready(name)
        breaker = Breaker(self.folder_of(name), [self.random.randrange(3) for _ in range(3)] + [3])
        self.cluster.kill()
        self.start_mk()
        eventually(lambda: len(breaker.agents) >= 5, 30, "a connection that lasts")
        breaker.end()
        self.cluster.exec(self.space, name, "true")

    def process_ids_return(self, handler):
        """The host has a pid namespace of its own. With hostPID, background processes end as the supervisor's children."""
        name = self.create(handler, self.random.randrange(100), hostPID=True)
        self.wait_ready(name)
        last = "/proc/sys/kernel/ns_last_pid"
        script = f"cat {last}; for i in $(seq 60); do (usleep 300001; exit 7) & done >/dev/null 2>&1"
        first = int(self.cluster.exec(self.space, name, "sh", "-c", script).stdout)
        eventually(lambda: self.host.run("pgrep", "-f", "usleep 300001", check=False).returncode == 1, 30, "their ends")
        for shift in self.random.sample(range(40), 6):
            self.host.run("sh", "-c", f"echo {first + shift} > {last}")
            done = self.cluster.exec(self.space, name, "sh", "-c", f"sleep 0.1; exit {shift + 10}", check=False)
            self.assertEqual(done.returncode, shift + 10, done.stderr)

    def mk_reads_slowly(self, handler):
        name = self.create(handler, self.random.randrange(100))
        self.wait_ready(name)
        count = self.random.randrange(600, 1500)
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as agent:
            agent.connect(self.folder_of(name) + "/s")
            agent.settimeout(60)
            for number in range(1, count + 1):
                agent.send(b"%d\0list\0" % number)
            numbers = [agent.recv(8192).split(b"\0")[0] for _ in range(2 * count)]
        self.assertEqual(numbers[1::2], [b"%d" % number for number in range(1, count + 1)])

    def run_seed(self, seed, most):
        """Takes up to `most` variants of each kind of step, in a random order."""
        self.begin(f"model{seed}")
        self.random = random.Random(seed)
        kinds = [[(self.mk_dies_during_a_start, handler, call, is_back_first) for handler in HANDLERS
                  for call in calls if (call == "run") == handler.startswith("one")]
                 for calls in (["run"], ["create", "start"]) for is_back_first in (False, True)]
        kinds += [[(step, handler) for handler in HANDLERS]
                  for step in (self.connections_break, self.process_ids_return, self.mk_reads_slowly)]
        steps = [step for kind in kinds for step in self.random.sample(kind, min(most, len(kind)))]
        self.random.shuffle(steps)
        for step, *arguments in steps:
            with self.subTest(seed=seed, step=step.__name__, arguments=arguments):
                step(*arguments)
                for name in [each for each in self.codes if self.random.random() < 0.4]:
                    self.finish(name)
        for name in list(self.codes):
            self.finish(name)
        eventually(lambda: self.host.run("pgrep", "mk-supervisor", check=False).returncode == 1, 30, "no supervisor")

    def test_a_step_of_each_kind(self):
        self.run_seed(int(os.environ.get("MK_SEED", "1")), 1)

    @fixture.long
    def test_all_steps(self):
        self.run_seed(int(os.environ.get("MK_SEED", "2")), 4)


@fixture.for_machines(OTHER, "another release, named by MK_OTHER_RELEASE")
class EarlierSupervisor(Node):
    def test_an_upgrade_adopts_a_large_pod_and_removes_the_containers_of_an_ended_one(self):
        self.begin("earlier", OTHER)
        ended = self.create("one-runc", 3)
        self.wait_ready(ended)
        self.finish(ended)
        large = self.create("one-crun", 5, [fixture.container(["sleep", "98765"], name=f"c{i}") for i in range(240)])
        self.wait_ready(large, 200)
        before = self.cluster.pod(self.space, ended)["status"]
        processes = self.host.run("pgrep", "-xf", "sleep 98765").stdout
        self.cluster.mk = fixture.lab.mk
        for _ in range(3):
            self.cluster.stop()
            self.start_mk()
            self.assertEqual(self.host.run("pgrep", "-xf", "sleep 98765").stdout, processes)
        self.cluster.exec(self.space, large, "true", container="main")
        self.assertEqual(self.lines(large + ".hooks"), 1)
        self.finish(large)
        self.cluster.api.delete(f"{self.pods}/{large}")
        eventually(lambda: self.host.run("pgrep", "mk-supervisor", check=False).returncode == 1, 60, "no supervisor")
        eventually(lambda: not os.listdir(self.cluster.data + "/agent/containers"), 60, "no container")
        self.assertEqual(self.cluster.pod(self.space, ended)["status"], before)
        self.assertEqual(self.cluster.api.request("GET", f"{self.pods}/{ended}/log").status, 200)

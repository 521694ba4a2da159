"""What first_hour.py and stories.py share: the machine's network with a release and a registry, and steps on the machine."""

import argparse
import functools
import http.server
import json
import os
import shlex
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Mapping
from pathlib import Path

from machine import CommandFailed, Machine

ROOT = Path(__file__).resolve().parents[2]
IMAGES = ROOT / "build" / "machines"
WEB, WEB_PORT = "10.0.2.100:80", 8080
REGISTRY, REGISTRY_PORT = "10.0.2.101:5000", 5000
INSIDE = "MK_MACHINES_INSIDE"
# Debian's name of the release, the service manager, and a file in traits/ if the system has one.
SYSTEMS: dict[str, tuple[str, ...]] = {
    "debian-11": ("bullseye", "systemd"), "debian-12": ("bookworm", "systemd"), "debian-13": ("trixie", "systemd"),
    "openrc": ("bookworm", "openrc")}
SYSTEMS.update({trait.stem: ("bookworm", "systemd", trait.stem) for trait in (ROOT / "test/machines/traits").glob("*.sh")})
SYSTEMS["laptop"] = ("trixie", "systemd", "laptop")
SYSTEMS["apparmor"] = ("trixie", "systemd", "apparmor")
SYSTEMS["selinux"] = ("trixie", "systemd", "selinux")  # the policy of Debian 12 has no container module
USUAL = "debian-12"

# The node has another name than its machine, and the script has to find it all the same.
INSTALL = ("set -o pipefail; curl -sfL http://10.0.2.100/release/install.sh | INSTALL_MK_WAIT=600 MK_NODE_NAME=shop sh - | "
           "awk '{ print } /node is Ready/ { ready = 1 } END { exit !ready }'")
NAME_REGISTRY = ("mkdir -p /etc/mk; "
                 "echo 'mirrors: {registry.example: {endpoint: [http://10.0.2.101:5000]}}' > /etc/mk/registries.yaml")
IMAGE = "registry.example/guestbook/front:v1"  # it has busybox
GUESTBOOK = "curl -sf -m 10 http://10.0.2.15:30080/cgi-bin/entries"


def read_arguments(parser: argparse.ArgumentParser) -> argparse.Namespace:
    parser.add_argument("--release", type=Path, default=ROOT / "build" / "dist")
    parser.add_argument("--system", choices=SYSTEMS, default=USUAL)
    return parser.parse_args()


def enter_namespaces(system: str = USUAL) -> None:
    """Starts this program again where its ports and processes are its own. The disk needs a mirror, so it comes first."""
    if os.environ.get(INSIDE):
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        return
    subprocess.run([ROOT / "scripts/install_packages.sh", "machines", "guestbook"], check=True)
    subprocess.run([ROOT / "test/machines/make_image.sh", IMAGES / system, *SYSTEMS[system]], check=True)
    os.environ[INSIDE] = "1"
    words = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", sys.executable, *sys.argv]
    os.execvp(words[0], words)


class Quiet(http.server.SimpleHTTPRequestHandler):
    def log_message(self, format: str, *args: object) -> None:  # noqa: A002 (the base class's name)
        pass


def serve(folder: Path) -> None:
    handler = functools.partial(Quiet, directory=str(folder))
    server = http.server.ThreadingHTTPServer(("127.0.0.1", WEB_PORT), handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()


def start_registry(folder: Path) -> None:
    """With the guestbook's images, as any registry of the user's has his own."""
    script = f"source scripts/registry.sh && start_registry '{folder}' {REGISTRY_PORT}"
    subprocess.run(["bash", "-c", script], cwd=ROOT, check=True)
    push = ["/usr/bin/python3", "scripts/guestbook_images.py", "--push", f"127.0.0.1:{REGISTRY_PORT}"]
    subprocess.run(push, cwd=ROOT, check=True, stdout=subprocess.DEVNULL)


def make_machine(name: str, release: Path, system: str) -> Machine:
    """With the servers that it reaches. Its disk, its console's log and what is served are in build/machines/SYSTEM/NAME."""
    images = IMAGES / system
    web = images / name / "web"
    web.mkdir(parents=True, exist_ok=True)
    served = {"release": release, "packages": images / "packages", "guestbook": ROOT / "examples/guestbook"}
    for link, target in served.items():
        (web / link).unlink(missing_ok=True)
        (web / link).symlink_to(target.resolve())
    serve(web)
    start_registry(images / name / "registry")
    return Machine(images, images / name, {WEB: WEB_PORT, REGISTRY: REGISTRY_PORT})


class Story:
    """Steps in their order; one that fails ends it, as the next ones stand on it."""

    def __init__(self) -> None:
        self.passed = 0
        self.failed = 0
        self.began = time.monotonic()

    def step(self, name: str, act: Callable[[], str | None]) -> None:
        if self.failed:
            return
        began = time.monotonic()
        try:
            said, word = act() or "", "ok"
            self.passed += 1
        except (CommandFailed, OSError, subprocess.SubprocessError) as error:
            said, word = str(error), "FAIL"
            self.failed += 1
        now = time.monotonic()
        print(f"[{now - self.began:5.0f} s] {word:4} {now - began:5.0f} s  {name}", flush=True)
        for line in said.strip().splitlines():
            print("        " + line, flush=True)


def wait_for(command: str, seconds: int) -> str:
    """A shell loop in the machine, by its own clock."""
    return f"n=0; until {command}; do n=$((n+1)); [ $n -lt {seconds} ] || {{ {command}; exit 1; }}; sleep 1; done"


def as_user(script: str) -> str:
    """A shell command that runs the script in a login session of the user of the system "laptop"."""
    return "runuser --login dev --command " + shlex.quote("set -e -o pipefail; " + script)


def apply_pod(name: str, spec: Mapping[str, object]) -> str:
    """A shell command that creates the pod and waits until it is ready."""
    manifest = json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec})
    return (f"echo {shlex.quote(manifest)} | kubectl apply -f - && "
            f"{{ kubectl wait --for=condition=Ready pod/{name} --timeout=300s || ! kubectl describe pod {name}; }}")


def apply_guestbook() -> str:
    manifests = sorted((ROOT / "examples/guestbook").glob("*.yaml"))
    files = " ".join(f"-f http://10.0.2.100/guestbook/{each.name}" for each in manifests)
    return f"kubectl apply {files}"


def install(machine: Machine, story: Story, line: str = INSTALL) -> None:
    """From a fresh disk to a guestbook with an entry, "hello"."""
    def boot() -> str:
        machine.make_disk()
        machine.start()
        return machine.run("uname -r; free -m | sed -n 2p; cat /proc/filesystems | grep -c overlay || true")

    story.step("the machine boots", boot)
    story.step("the user names his registry", lambda: machine.run(NAME_REGISTRY))
    story.step("the install line", lambda: machine.run(line))
    story.step("kubectl get nodes, at once", lambda: machine.run("kubectl get nodes -o wide"))
    story.step("kubectl apply of the guestbook", lambda: machine.run(apply_guestbook()))
    story.step("the guestbook runs", lambda: machine.run("kubectl rollout status deployment redis --timeout=300s && "
                                                         "kubectl rollout status deployment front --timeout=300s"))
    story.step("it answers and stores", lambda: machine.run(
        f"curl -sf -m 10 -d entry=hello http://10.0.2.15:30080/cgi-bin/add; {wait_for(GUESTBOOK + ' | grep hello', 60)}"))

"""The outside programs that the tests run, by package name and version.

Debian's packages are installed by scripts/install_packages.sh (group "test"); the release of Debian fixes their versions.
conda-forge's are installed here, into build/programs, if micromamba is on PATH. Otherwise the tests use a program
on PATH that has the same major and minor version.
"""

import fcntl
import functools
import os
import re
import shutil
import subprocess
import unittest

FOLDER = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", "..", "build", "programs"))
INSTALL_SECONDS = 900

# Program: package.
DEBIAN = {
    "avahi-daemon": "avahi-daemon",
    "containerd": "containerd",
    "ctr": "containerd",
    "docker": "docker.io",
    "dockerd": "docker.io",
    "etcd": "etcd-server",
    "etcdctl": "etcd-client",
    "firewalld": "firewalld",
    "lego": "lego",
    "named": "bind9",
    "pebble": "pebble",
    "prometheus-alertmanager": "prometheus-alertmanager",
    "ssh": "openssh-client",
    "sshd": "openssh-server",
    "skopeo": "skopeo",
    "podman": "podman",
    "ufw": "ufw",
}
CONDA_FORGE = {
    "coredns": "coredns=1.8.4",
    "docker-compose": "docker-compose=5.5.1",
    "helm": "kubernetes-helm=4.2.0",
    "kube-apiserver": "kubernetes-server=1.34.3",
    "kube-controller-manager": "kubernetes-server=1.34.3",
    "kube-scheduler": "kubernetes-server=1.34.3",
    "kube-proxy": "kubernetes-server=1.34.3",
    "kubectl": "kubernetes-client=1.34.3",
    "kubelet": "kubernetes-server=1.34.3",
    "kustomize": "kustomize=5.8.1",
    "restic": "restic=0.18.1",
    "traefik": "traefik=3.7.1",
    "weed": "seaweedfs=4.18",
}

_installed = os.path.join(FOLDER, "packages")  # what the folder holds; written last
_failure = FOLDER + ".failure"


def install(retry=True):
    """Call this outside the laboratory, which has no network. A failure is kept as the reason of skipped tests."""
    wanted = " ".join(sorted(set(CONDA_FORGE.values())))
    os.makedirs(os.path.dirname(FOLDER), exist_ok=True)
    with open(FOLDER + ".lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if _read(_installed) == wanted or (_read(_failure) and not retry):
            return
        failure = _create(wanted) and _create(wanted)  # twice, because downloads fail now and then
        _write(_failure, failure)
        if not failure:
            _write(_installed, wanted)


def use_own_path():
    """The system's directories come first and in a fixed order, whatever the user's PATH has."""
    os.environ["PATH"] = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:" + os.environ.get("PATH", os.defpath)


def find(name):
    """The path of a program, or None."""
    pinned = os.path.join(FOLDER, "bin", name)
    if name in CONDA_FORGE and os.access(pinned, os.X_OK):
        return pinned
    if name not in CONDA_FORGE or name == "restic":  # mk supports Debian's restic too
        return shutil.which(name)
    found = (shutil.which(name, path=folder) for folder in os.get_exec_path())
    return next((path for path in found if path and has_pinned_version(name, path)), None)


@functools.cache
def has_pinned_version(name, path):
    asked = {"kubectl": ["version", "--client"], "coredns": ["-version"]}.get(
        name, ["--version"] if name.startswith("kube") else ["version"])
    said = subprocess.run([path, *asked], capture_output=True, text=True, timeout=60, check=False).stdout
    version = re.search(r"\d+\.\d+", said)
    return bool(version) and (CONDA_FORGE[name].partition("=")[2] + ".").startswith(version[0] + ".")


def need(name):
    """The path of a program. Without it the test is skipped, which is a failure with CI=true."""
    if path := find(name):
        return path
    if name in DEBIAN:
        raise unittest.SkipTest(f"the test needs {name}: apt-get install {DEBIAN[name]}")
    raise unittest.SkipTest(f"the test needs {name} of the version of conda-forge's {CONDA_FORGE[name]}: put it on PATH, or "
                            f"install micromamba, with which the tests install it ({_read(_failure)})")


def _create(packages):
    """Returns why the installation failed, or an empty string."""
    if shutil.which("micromamba") is None:
        return "micromamba is not on PATH"
    shutil.rmtree(FOLDER, ignore_errors=True)
    command = ["micromamba", "create", "--quiet", "--yes", "--prefix", FOLDER, "--override-channels", "--channel",
               "conda-forge", *packages.split()]
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=INSTALL_SECONDS, check=False)
    except subprocess.TimeoutExpired:
        return f"micromamba did not finish within {INSTALL_SECONDS} s"
    return "" if done.returncode == 0 else "micromamba failed: " + " ".join(done.stderr.split())[-300:]


def _read(path):
    if not os.path.exists(path):
        return ""
    with open(path, encoding="utf-8") as opened:
        return opened.read()


def _write(path, text):
    with open(path, "w", encoding="utf-8") as out:
        out.write(text)

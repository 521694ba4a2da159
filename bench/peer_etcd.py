"""The etcd with which Kubernetes is measured."""

import functools
import re
import subprocess

from lab import programs

# With an older etcd, kube-apiserver cannot answer consistent lists from its cache.
OLDEST = (3, 5, 13)


@functools.cache
def etcd_program() -> str:
    """The first etcd on PATH. An older one than OLDEST is refused, because it would make mk look better."""
    path = str(programs.need("etcd"))
    said = subprocess.run([path, "--version"], capture_output=True, text=True, check=True).stdout
    found = re.search(r"(\d+)\.(\d+)\.(\d+)", said)
    if found is None or tuple(map(int, found.groups())) < OLDEST:
        raise SystemExit(f"{path} is older than etcd {'.'.join(map(str, OLDEST))}. Put a later one first on PATH, such as "
                         "that of Debian 13's package etcd-server, which also runs on Debian 12")
    return path

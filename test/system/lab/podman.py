"""Real Podman on a host of the laboratory, with a storage and networks of its own."""

import json
import os
import shlex

from lab import programs


class Podman:
    def __init__(self, host):
        self.host = host
        # Podman and its network plugins have no option for some of their files.
        for path in ("/var/lib", "/dev/shm"):
            host.run("mount", "-t", "tmpfs", "podman", path)
        folder = os.path.join(host.folder, "podman")
        self.words = [programs.need("podman"), "--root", folder, "--network-config-dir", folder + "/networks",
                      "--storage-driver", "overlay", "--runtime", "runc", "--cgroup-manager", "cgroupfs",
                      "--events-backend", "none"]

    def __call__(self, *words, stdin="/dev/null", check=True):
        return self.host.run("sh", "-c", f"exec {shlex.join([*self.words, *words])} < {shlex.quote(stdin)}", check=check)

    def run(self, *words, check=True):
        """`podman run` below the host's cgroup, and within the limits of this process, which it may be unable to raise."""
        return self("run", "--pull", "never", "--cgroup-parent", self.host.cgroup, "--ulimit", "host", "--log-driver", "k8s-file",
                    *words, check=check)

    def inspect(self, name):
        return json.loads(self("container", "inspect", name).stdout)[0]

    def address(self, name):
        return self.inspect(name)["NetworkSettings"]["IPAddress"]

    def log(self, name):
        done = self("logs", name, check=False)
        return done.stdout + done.stderr

"""A machine without a node, whose user reaches a server through the real ssh."""

import os
import pathlib
import shlex
import subprocess
from typing import Any

from lab import programs
from lab.sftp import SftpServer


def link_programs(folder: pathlib.Path, mk: str) -> None:
    folder.mkdir(exist_ok=True)
    for name in ("mk", "kubectl"):
        if not (folder / name).exists():
            (folder / name).symlink_to(os.path.abspath(mk))


class Laptop:
    def __init__(self, lab: Any) -> None:
        self.host = lab.host("laptop")
        self.home = pathlib.Path(self.host.folder)
        self.kubeconfig = self.home / ".kube" / "config"
        link_programs(self.home / "bin", lab.mk)

    def install(self, name: str, script: str) -> None:
        (self.home / "bin" / name).write_text("#!/bin/sh\n" + script + "\n")
        (self.home / "bin" / name).chmod(0o755)

    def reach(self, cluster: Any) -> None:
        """Lets `ssh SERVER sudo mk` run the cluster's mk. The login is root's, so the wrapper leaves out `sudo`."""
        server, folder = SftpServer(cluster.host), pathlib.Path(cluster.host.folder)
        link_programs(folder / "bin", cluster.mk)
        remote = f"PATH={folder}/bin MK_DATA_DIR={cluster.data} MK_CONFIG={folder}/config.yaml"
        ssh = shlex.join([programs.need("ssh"), "-F", server.ssh_config, "-p", "2222", "root@" + cluster.host.address, remote])
        self.install("ssh", f'[ "$1 $2" = "SERVER sudo" ] || exit 2\nshift 2\nexec {ssh} "$@"')

    def shell(self, script: str, check: bool = True) -> "subprocess.CompletedProcess[str]":
        done: subprocess.CompletedProcess[str] = self.host.run(
            "env", "-i", "-C", str(self.home), f"HOME={self.home}", f"TMPDIR={self.home}",
            f"PATH={self.home}/bin:{os.environ['PATH']}", "sh", "-ec", script, check=check)
        return done

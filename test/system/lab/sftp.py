"""An SFTP server on a host of its own."""

import pathlib

from lab import programs
from lab.cluster import tail
from lab.host import run
from lab.wait import eventually


class SftpServer:
    def __init__(self, host):
        folder = self.folder = pathlib.Path(host.folder)
        self.url = f"sftp://root@{host.address}:2222{folder}"
        self.ssh_config = str(folder / "ssh_config")
        for name in ("host", "client"):
            run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(folder / name))
        (folder / "sshd_config").write_text(f"Port 2222\nHostKey {folder}/host\nAuthorizedKeysFile {folder}/client.pub\n"
                                            "StrictModes no\nUsePAM yes\nSubsystem sftp internal-sftp\n")
        (folder / "known").write_text(f"[{host.address}]:2222 " + (folder / "host.pub").read_text())
        (folder / "ssh_config").write_text(f"IdentityFile {folder}/client\nUserKnownHostsFile {folder}/known\n")
        host.run("mkdir", "/run/sshd")
        host.start(str(folder / "log"), programs.need("sshd"), "-D", "-e", "-f", str(folder / "sshd_config"))
        eventually(lambda: "listening" in tail(folder / "log"))

    def logins(self):
        return (self.folder / "log").read_text().count("Accepted publickey")

"""The RPM of packaging/, with the real rpm on an overlay of this machine."""

import glob
import pathlib
import shutil
import subprocess
import unittest

import test_install
from lab import fixture
from test_install import ARCHITECTURE, PACKAGING

# The database of this machine's rpm is empty, so it does not know of /bin/sh.
RPM = "rpm --dbpath /var/lib/mk-test-rpm --nodeps"
EXEMPTIONS = "grep -rl mk0 /etc/NetworkManager | wc -l"
# The programs record how they are called.
PREPARE = r"""
mount -t tmpfs layers /mnt && mkdir /mnt/upper /mnt/work /mnt/root
mount -t overlay machine -o lowerdir=/,upperdir=/mnt/upper,workdir=/mnt/work /mnt/root
cd /mnt/root && rm -rf etc/mk var/lib/mk usr/bin/systemctl && mkdir -p run/systemd/system
printf '#!/bin/sh\n[ "$2" != is-active ] && echo "systemctl $*" >> /called\n' > usr/bin/systemctl && chmod 755 usr/bin/systemctl
mkdir -p etc/NetworkManager etc/systemd/system/multi-user.target.wants
ln -sf none etc/systemd/system/multi-user.target.wants/NetworkManager.service
"""


@unittest.skipIf(shutil.which("rpmbuild") is None, "needs the package rpm, which this machine does not have")
class Rpm(test_install.Release):
    def setUp(self):
        super().setUp()
        self.host = fixture.lab.host("redhat")
        self.addCleanup(self.host.end)
        self.host.run("sh", "-ec", PREPARE)

    def build(self, release):
        """Returns the package's path in the scratch root."""
        for path in glob.glob(self.release + "/*-linux-*"):
            pathlib.Path(path).write_text(f'#!/bin/sh\necho "mk{release} $*" >> /called\n')
        self.publish()
        subprocess.run([PACKAGING + "/rpm.sh", self.release, ARCHITECTURE, str(release)], check=True)
        [package] = glob.glob(f"{self.release}/mk-*-{release}.*.rpm")
        self.host.run("cp", package, f"/mnt/root/{release}.rpm")
        return f"/{release}.rpm"

    def inside(self, command):
        return self.host.run("chroot", "/mnt/root", "sh", "-ec", "rm -f /called; " + command).stdout

    def calls_of(self, command):
        return self.inside(f"{command} > /dev/null; cat /called").splitlines()

    def test_it_is_installed_upgraded_and_removed(self):
        first, second = self.build(1), self.build(2)
        self.assertEqual(self.inside(f"rpm -qpR {first} | grep -v ^rpmlib | sort -u"), "/bin/sh\n")
        self.assertEqual(self.calls_of(f"{RPM} -i {first}"),
                         ["systemctl -q enable mk", "systemctl daemon-reload", "mk1 check --upgrade",
                          "systemctl restart --no-block mk"])
        self.assertEqual(self.inside("cat /etc/mk/service.args; stat -c '%a %U' /etc/mk/service.args /usr/bin/mk"),
                         "server\n600 root\n755 root\n")
        self.assertEqual(self.inside(EXEMPTIONS), "1\n")
        self.install(INSTALL_MK_PREFIX="/usr")
        self.assertEqual(self.inside("cat /usr/lib/systemd/system/mk.service"), self.read("/etc/systemd/system/mk.service"))

        self.inside("echo agent --node-name edge > /etc/mk/service.args; mkdir -p /var/lib/mk/server")
        self.assertEqual(self.calls_of(f"{RPM} -U {second}"),
                         ["systemctl daemon-reload", "mk2 check --upgrade", "systemctl restart --no-block mk",
                          "systemctl daemon-reload"])
        self.assertEqual(self.inside(f"{RPM} -V mk; cat /etc/mk/service.args"), "agent --node-name edge\n")

        self.assertEqual(self.calls_of(f"{RPM} -e mk"), ["systemctl -q disable mk", "systemctl stop mk mk-shutdown",
                                                         "mk2 cleanup --node-name edge", "systemctl daemon-reload"])
        self.assertEqual(self.inside(EXEMPTIONS), "0\n")
        self.assertEqual(self.inside("ls /etc/mk /var/lib/mk"), "/etc/mk:\nservice.args\n\n/var/lib/mk:\nserver\n")
        self.assertEqual(self.inside("ls -d /usr/bin/mk /usr/lib/mk /usr/lib/systemd/system/mk* 2> /dev/null || true"), "")

    def test_it_does_not_mix_with_an_installation_by_the_script(self):
        package = self.build(1)
        self.inside("mkdir -p /etc/systemd/system; touch /etc/systemd/system/mk.service")
        self.assertIn("run mk-uninstall.sh first", self.inside(f"{RPM} -i {package} 2>&1 || true; [ ! -e /usr/bin/mk ]"))

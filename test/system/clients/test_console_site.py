"""The console's first page, and the ways back to data that it offers, in a real browser.

With MK_PICTURES=FOLDER the tests also save what they see, at the width of a laptop and of a phone.
"""

import json
import os
import pathlib
from typing import Any

from lab import fixture
from lab.backups import CLAIMS, BackupCase
from lab.browser import Browser
from lab.fixture import SEES, deployment, pod
from lab.manual import shell
from lab.sftp import SftpServer
from lab.wait import eventually
from test_console import start_console
from test_console_pages import CLIPPED

WITHOUT_LABORATORY = r"""(() => {
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (texts.nextNode())
    texts.currentNode.data = texts.currentNode.data.replace(/ --kubeconfig \S+/, "").replace(/\S*mklab-\S+/, "/mnt/usb");
})()"""


class Site(BackupCase):
    def setUp(self) -> None:
        self.destination = self.directory()
        alerts = {"alert_receiver": "webhook+http://127.0.0.1:9/hook"} if "silences" in self.id() else {}
        desk = fixture.lab.host("desk")
        self.addCleanup(desk.end)
        settings = {"backup_destination": self.destination}
        if "remote" in self.id():
            server = SftpServer(desk)
            self.destination = str(server.folder / "backups")
            settings = {"backup_destination": server.url + "/backups", "backup_ssh_config": server.ssh_config}
        self.cluster = self.site(self.destination, site_name="Bakery North", **settings, **alerts)
        browser = Browser(desk)
        self.addCleanup(browser.end)
        self.page = browser.open(start_console(desk, "admin", self.cluster.kubeconfig))

    def fits_both_widths(self, name: str) -> None:
        for width in (390, 1280):
            self.page.resize(width=width, height=1400 if width < 600 else 900)
            self.assertEqual(self.page.run(CLIPPED), [], width)
            if folder := os.environ.get("MK_PICTURES"):
                self.page.run(WITHOUT_LABORATORY)
                self.page.picture(f"{folder}/{name}-{width}.webp", format="webp", quality=80)
        self.assertEqual(self.page.problems(), [])

    def links(self) -> Any:
        return self.page.run("[...document.querySelectorAll('#app a[target]')].map((each) => each.href)")

    def test_the_first_page_shows_the_site_and_repairs_a_finding(self) -> None:
        cluster, page = self.cluster, self.page
        self.run_app(cluster, "shop", command=SEES, ports=[{"containerPort": 8080}])
        self.run_app(cluster, "orders")
        shell(cluster, "kubectl expose deployment shop --port 80 --target-port 8080\n"
                       "kubectl create ingress shop --rule 'shop.local/*=shop:80'\n"
                       "kubectl annotate pvc shop mk.io/backup=false")
        cluster.api.create("/api/v1/namespaces/default/pods", pod("passing", image="registry.example/absent:v1"))
        page.sees("Bakery North", "ErrImageNeverPull")
        shell(cluster, "kubectl delete pod passing")
        page.sees("No problems found", "Applications 2", "1 of 1", "0 of 2", "no backup has been made of it",
                  "None in the last hour", "Not saved: claim orders")
        eventually(lambda: self.links() == ["http://shop.local/"], 60, "the link to the shop")
        self.assertNotIn("Back up now", page.text())
        page.click("Allow changes")
        shell(cluster, "mk backup password")
        page.click("Back up now")
        page.click("Back up")
        page.sees("Backup 1 is saved", "1 of 2", "Opted out", seconds=60)

        shell(cluster, "kubectl set resources deployment orders --requests cpu=250")
        page.sees("1 thing is wrong", "requests cpu 250", "Dry run", seconds=120)
        self.fits_both_widths("first-page")
        page.click("Dry run")
        page.sees("cpu: 250m")
        self.fits_both_widths("repair")
        orders = "/apis/apps/v1/namespaces/default/deployments/orders"
        self.assertNotIn("'250m'", str(cluster.api.get(orders)["spec"]))
        page.click("Apply the repair")
        page.sees("No problems found", seconds=60)
        self.assertIn("'250m'", str(cluster.api.get(orders)["spec"]))

        cluster.api.create("/apis/apps/v1/namespaces/default/deployments", deployment("odd", command=["sleep 9    # advice"]))
        command = eventually(lambda: next(each["command"] for each in cluster.doctor() if "# advice" in each["command"]), 90)
        eventually(lambda: page.run("document.querySelector('.cure code').textContent") == command, 30, "the whole command")
        self.assertNotIn("Dry run", page.text())  # It is a decision.

        for pack in pathlib.Path(self.destination).glob("volumes/*/data/*/*"):
            pack.unlink()
        self.refusal(cluster, "mk backup check")
        page.run("location.reload()")
        page.sees("0 of 2", "its backup is damaged", seconds=40)

    def test_disks_addresses_and_silences_are_shown_and_a_compose_file_is_named(self) -> None:
        cluster, page = self.cluster, self.page
        self.run_app(cluster, "broker")
        shell(cluster, "kubectl expose deployment broker --port 1883 --type LoadBalancer\n"
                       "mk alert silence --namespace shop --for 2h\n"
                       f"kubectl cordon {cluster.host.name}")
        address = f"{cluster.host.address}:1883"
        page.sees(address, "iB free", "all reasons in namespace shop until", "mk kubectl uncordon", seconds=60)
        self.fits_both_widths("status")
        page.resize(width=390, height=800)
        self.assertLess(page.run("document.querySelector('.first td a').getBoundingClientRect().bottom"), 400)
        self.assertNotIn("mk kubectl uncordon", page.text())
        page.run("document.querySelectorAll('.unfold').forEach((each, index) => setTimeout(() => each.click(), 50 * index))")
        page.sees("mk kubectl uncordon")
        page.run("location.hash = '/apis/apps/v1/namespaces/default/deployments/broker'")
        page.sees("Rollouts", address)
        page.click("Allow changes")
        page.click("Create")
        page.sees("Create or update objects")
        page.run("document.querySelector('textarea').focus()")
        page.type("services: {web: {image: nginx}}")
        page.click("Dry run")
        page.sees("kompose convert")

    def test_a_claim_is_restored_beside_the_original_and_undeleted(self) -> None:
        cluster, page = self.cluster, self.page
        self.run_app(cluster, "orders")
        note = pathlib.Path(self.path(cluster, "orders"), "note")
        note.write_text("saved")
        self.back_up(cluster)
        note.write_text("newer")
        page.run(f"location.hash = '{CLAIMS.format('default')}/orders'")
        page.sees("Backups 1", "Its data moves to the trash")
        os.rename(self.destination, self.destination + "-unplugged")
        page.reload()
        page.sees("mount its disk")
        os.rename(self.destination + "-unplugged", self.destination)
        page.reload()
        page.sees("Backups 1")
        page.click("Allow changes")
        self.fits_both_widths("claim")
        page.click("Restore")
        page.click("Dry run")
        page.sees("This creates the claim default/orders-backup-1", "No existing claim changes")
        self.fits_both_widths("restore")
        page.click("Create the claim")
        eventually(lambda: (self.path(cluster, "orders-backup-1") / "note").read_text() == "saved", 60, "the restored claim")
        self.assertEqual(note.read_text(), "newer")
        page.sees("The data is back", seconds=60)
        page.click("Close")

        shell(cluster, "kubectl delete deployment/orders pvc/orders")
        eventually(lambda: not note.exists(), 60, "the move to the trash")
        page.run("location.hash = '/trash'")
        page.click("Undelete")
        page.click("Dry run")
        page.sees("This creates the claim default/orders on node")
        self.fits_both_widths("undelete")
        page.click("Create the claim")
        eventually(lambda: (self.path(cluster, "orders") / "note").read_text() == "newer", 60, "the undeleted claim")

    def test_a_remote_backup_stays_visible_and_brings_back_a_deleted_claim(self) -> None:
        cluster, page = self.cluster, self.page
        waits = json.dumps(["sh", "-c", "until [ -e /orders/go ]; do sleep 0.1; done"])
        self.run_app(cluster, "orders", annotations={"pre.hook.backup.velero.io/command": waits,
                                                     "pre.hook.backup.velero.io/timeout": "10m"})
        page.click("Allow changes")
        page.click("Back up now")
        page.double_click("Back up")
        eventually(lambda: "running" in cluster.api.get("/mk/v1/backup"))
        page.reload()
        page.sees("A backup is running", "sftp://")
        self.assertNotIn("Back up now", page.text())
        (self.path(cluster, "orders") / "go").write_text("saved")
        page.sees("1 of 1, the oldest", "Back up now", seconds=60)
        self.assertEqual(self.numbers(cluster), [1])

        shell(cluster, "kubectl delete deployment/orders pvc/orders")
        eventually(lambda: not cluster.api.get("/api/v1/persistentvolumes")["items"], 60, "the end of the volume")
        page.click("Storage")
        page.click("Backups")
        page.sees("Saved claims without a volume 1")
        page.click("default/orders")
        page.click("Restore")
        page.run("document.querySelector('dialog input').select()")
        page.type("orders\n")
        page.click("Create the claim")
        page.sees("The data is back", seconds=60)
        self.assertEqual((self.path(cluster, "orders") / "go").read_text(), "saved")
        page.click("Close")

        pack = min(pathlib.Path(self.destination).glob("volumes/*/data/*/*"), key=lambda each: each.stat().st_size)
        content = pack.read_bytes()
        pack.write_bytes(bytes([content[0] ^ 1]) + content[1:])
        self.refusal(cluster, "mk backup check")
        page.reload()
        page.click("Restore")
        page.sees("This copy is damaged")
        self.assertNotIn("consistent", page.text())

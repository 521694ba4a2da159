"""The tutorial's way from a Dockerfile on a laptop to a page that another machine opens by name."""

import pathlib
import shlex
import shutil
import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.laboratory import tools_layer
from lab.laptop import Laptop
from lab.manual import DOCS, section_blocks
from lab.multicast import Avahi
from lab.podman import Podman
from lab.wait import eventually


class FromLaptop(unittest.TestCase):
    def test_podman_builds_the_example_and_a_fourth_machine_opens_it_by_name(self) -> None:
        connect, deploy, update, undo = section_blocks("tutorial.md", "5. Deploy your own image from a laptop")
        cluster = Cluster(fixture.lab, "pi")
        self.addCleanup(cluster.host.end)
        cluster.start().wait_ready(cluster.host.name)
        agent = cluster.join()
        self.addCleanup(agent.host.end)
        cluster.mk_kubectl("cordon", cluster.host.name)  # The image must reach the agent.

        laptop = Laptop(fixture.lab)
        self.addCleanup(laptop.host.end)
        laptop.reach(cluster)
        podman = Podman(laptop.host)
        laptop.install("docker", f'exec {shlex.join(podman.words)} "$@"')
        base = laptop.home / "busybox.tar"
        base.write_bytes(tools_layer().tar())
        podman("import", str(base), "docker.io/library/busybox:1.37")
        shutil.copytree(DOCS.parent / "examples" / "notes", laptop.home / "examples" / "notes")

        laptop.shell(connect)
        self.assertIn("successfully rolled out", laptop.shell(deploy).stdout)
        self.assertEqual([each["spec"]["nodeName"] for each in cluster.pods("default")], [agent.host.name])

        phone = fixture.lab.host("phone")
        self.addCleanup(phone.end)
        Avahi(phone)

        def page(*words: str) -> str:
            return str(phone.run("curl", "-fsSL", "--noproxy", "*", "-m", "5", *words, "http://notes.local/", check=False).stdout)

        eventually(lambda: "<h1>Notes</h1>" in page(), 60, "the page by its name")
        self.assertIn("<li>Käse &amp; &lt;b>50%", page("--data-urlencode", "note=Käse & <b>50%"))

        script = pathlib.Path(laptop.home, "examples", "notes", "index.cgi")
        script.write_text(script.read_text().replace("<h1>Notes", "<h1>Shopping"))
        said = laptop.shell(update.splitlines()[0] + "; docker save notes | ssh SERVER sudo mk images push -").stdout
        self.assertRegex(said, r"pushed \S+ \([1-9]\d*\.\dMB, of which 0\.0MB were sent\)")
        laptop.shell(update)
        eventually(lambda: "<h1>Shopping</h1>" in page(), 60, "the new version")
        laptop.shell(undo)
        eventually(lambda: "<h1>Notes</h1>" in page(), 60, "the earlier version")
        self.assertIn("Käse", page())

        (laptop.home / "compose.yaml").write_text("services:\n  notes: {build: ., ports: ['80:8080']}\n")
        refused = laptop.shell("mk kubectl apply -f compose.yaml", check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertRegex(refused.stderr, "is a Docker Compose file.*kompose convert")
        imported = laptop.shell("docker save notes | mk images import -")
        self.assertIn("`mk images push` sends an image to a cluster", imported.stderr)

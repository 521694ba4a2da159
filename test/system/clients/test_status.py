"""`mk status`: the cluster on one screen."""

import json

from lab.backups import BackupCase
from lab.manual import shell
from lab.wait import eventually


class Status(BackupCase):
    def test_it_shows_the_site_what_is_forbidden_and_a_server_that_is_down(self) -> None:
        destination = self.directory()
        cluster = self.site(destination, alert_receiver="webhook+http://127.0.0.1:9/hush-hush")
        self.run_app(cluster, "shop")
        shell(cluster, "kubectl expose deployment shop --port 80\n"
                       "kubectl create ingress shop --rule 'shop.local/*=shop:80'\n"
                       "kubectl expose deployment shop --name broker --port 1883 --type LoadBalancer\n"
                       "mk backup password")
        eventually(lambda: f"{cluster.host.address}:1883" in shell(cluster, "mk status").stdout, 60, "the address")
        self.assertIn("no backup yet", shell(cluster, "mk status").stdout)
        self.back_up(cluster)
        screen = shell(cluster, "mk status").stdout
        for line in (r"Version +v1\.", r"Servers +\S+ +leader +healthy", r"Nodes +\S+ +Ready .* disk \d+ % full",
                     r"Applications +default/shop +Ready +1/1 .*http://shop\.local", r"Backups +/\S+ +last backup \S+ ago",
                     r"Alerts +.*webhook", r"Problems +\w+"):
            self.assertRegex(screen, line)
        self.assertIn(f"cluster: backup to {destination}", shell(cluster, "mk history").stdout)
        text = shell(cluster, "mk status -o json").stdout
        self.assertNotIn("hush-hush", screen + text)
        status = json.loads(text)
        self.assertEqual(status["unknown"], {})
        self.assertEqual([each["destination"] for each in status["backups"]["items"]], [str(destination)])

        screen = shell(cluster, "mk kubeconfig --name anna --role view > anna.yaml; mk status --kubeconfig anna.yaml").stdout
        for title in ("Servers", "Backups", "Alerts"):
            self.assertRegex(screen, title + " +unknown: you lack read permission")
        self.assertIn("http://shop.local", screen)

        cluster.kill()
        self.assertRegex(self.refusal(cluster, "mk status"), "is down or cannot be reached: .*\nnext: run `mk doctor`")
        self.assertIn("mk doctor", json.loads(shell(cluster, "mk status -o json", check=False).stdout)["next"])

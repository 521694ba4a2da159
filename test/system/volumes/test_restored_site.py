"""A restored site takes no data of another line, does no work twice, and starts no pod on data of two times."""

import json
import pathlib
import re
import shutil

from lab.backups import BackupCase, keep_newest
from lab.cluster import Cluster
from lab.fixture import long, pod
from lab.manual import shell
from lab.wait import eventually

BATCH = "/apis/batch/v1/namespaces/default/"
PODS = "/api/v1/namespaces/default/pods"


class RestoredSite(BackupCase):
    def spare(self, old: Cluster, destination: str) -> Cluster:
        new = self.machine({"backup-destination": destination, "backup-schedule-cron": ""} | keep_newest(1))
        pathlib.Path(new.host.folder, "password").write_text(pathlib.Path(old.data, "server/backup/password").read_text())
        return new

    def test_the_backups_of_a_returning_server_are_foreign(self) -> None:
        def states(cluster: Cluster) -> dict[int, str]:
            listed = json.loads(shell(cluster, "mk backup list -o json").stdout)["items"]
            return {each["number"]: each["state"] for each in listed}

        def save(cluster: Cluster, day: str) -> None:
            (self.path(cluster, "db") / "day").write_text(day)
            self.back_up(cluster)

        destination, restore = self.directory(), "mk backup restore --site --backup-password-file password"
        old = self.site(destination, **keep_newest(1))
        self.run_app(old, "db")
        save(old, "monday")
        old.stop()
        new = self.spare(old, destination)
        shell(new, restore)
        self.ready_pod(new.start(), "db", node=new.host.name)
        self.assertNotIn("no backup yet", shell(new, "mk status", check=False).stdout)
        save(old.start(), "stale")
        self.assertEqual(states(new), {1: "Good", 2: "Foreign"}, "the old server keeps the backup that was restored")
        save(new, "friday")
        save(old, "staler")
        self.assertEqual(states(old), {1: "Good", 3: "Foreign", 4: "Good"})
        self.assertEqual(states(new), {1: "Good", 3: "Good", 4: "Foreign"})
        self.assertEqual(shell(new, "mk backup get default/db day -").stdout, "friday")
        self.assertEqual(shell(new, "mk backup get default/db day - --number 4").stdout, "staler")
        third = self.spare(old, destination)
        [line] = re.findall(r"backup 3, made [^(]*\((--line \w+)\), and backup 4", self.refusal(third, restore))
        self.assertIn("restoring backup 3", shell(third, f"{restore} --trial {line}").stdout)
        self.assertIn("has a trial cluster", self.refusal(third, f"{restore} {line}"))

        save(new, "saturday")
        self.assertEqual(states(new), {1: "Good", 4: "Foreign", 5: "Good"})
        self.assertIn(old.host.name, new.wait_finding("BackupDestinationShared")["what"])
        self.assertIn("--foreign deletes it", self.refusal(new, "mk backup delete 4"))
        self.assertIn("there is no backup 5", self.refusal(new, "mk backup delete 5 --foreign"))
        shell(new, "mk backup delete 4 --foreign; mk backup check")
        eventually(lambda: "BackupDestinationShared" not in {each["reason"] for each in new.doctor()})

    def test_a_trial_cannot_act_on_the_outside_and_unfinished_work_waits_for_its_owner(self) -> None:
        destination = self.directory()
        old = self.site(destination, disable_network_policy=True)
        self.run_app(old, "shop", command=["httpd", "-f", "-h", "/etc"])
        shell(old, "kubectl expose deployment shop --port 80; kubectl create ingress shop --rule '/*=shop:80'")
        template = {"metadata": {"labels": {"app": "pay"}}, "spec": pod("pay", spec={"restartPolicy": "Never"})["spec"]}
        old.api.create(BATCH + "jobs", {"metadata": {"name": "pay"}, "spec": {"template": template}})
        old.api.create(PODS, pod("once", spec={"restartPolicy": "Never", "nodeName": old.host.name}))
        old.api.create(PODS, pod("host", spec={"hostNetwork": True}))
        for name in ("pay", "once", "host"):
            self.ready_pod(old, name)
        # Its only run of this year is due, and it would catch up as soon as it is no longer suspended.
        old.api.create(BATCH + "cronjobs", {"metadata": {"name": "yearly"}, "spec": {
            "schedule": "@yearly", "suspend": True, "jobTemplate": {"spec": {"template": {"spec": template["spec"]}}}}})
        old.mk_kubectl("patch", "cronjob/yearly", "--subresource=status", "--type=merge", "-p",
                       '{"status": {"lastScheduleTime": "2001-01-01T00:00:00Z"}}')
        self.back_up(old)
        old.stop()
        self.assertIn("needs a spare machine", self.refusal(old, "mk backup restore --site --trial"))

        new = self.spare(old, destination)
        said = shell(new, "mk backup restore --site --trial --backup-password-file password").stdout
        shop = self.ready_pod(new.start(), "shop", node=new.host.name)
        new.mk_kubectl("patch", "cronjob/yearly", "-p", '{"spec": {"suspend": false}}')
        old.start()

        def connects(cluster: Cluster) -> bool:
            address, port = cluster.host.at(6443).split(":")
            return not new.exec("default", shop, "sh", "-c", f"nc -w 3 {address} {port} < /dev/null", check=False).returncode

        def serves(cluster: Cluster, host: str) -> bool:
            words = ("curl", "-sf", "-m3", "--noproxy", "*", "-H", "Host: " + host, f"http://{cluster.host.at(80)}/hostname")
            return not cluster.host.run(*words, check=False).returncode

        self.assertEqual((connects(new), connects(old)), (True, False))
        new.api.create("/api/v1/namespaces/default/services", {"metadata": {"name": "far"}, "spec": {"ports": [{"port": 80}]}})
        new.api.create("/api/v1/namespaces/default/endpoints", {"metadata": {"name": "far"}, "subsets": [
            {"addresses": [{"ip": old.host.at(80).split(":")[0]}], "ports": [{"port": 80}]}]})
        shell(new, "kubectl create ingress far --rule 'far.example/*=far:80'")
        eventually(lambda: serves(old, "far.example") and serves(new, "shop.example") and not serves(new, "far.example"))
        eventually(lambda: "starts no pod that uses the host's network" in new.mk_kubectl("get", "events").stdout)
        self.assertEqual(new.pods("default", "app=pay"), [])
        self.assertNotIn("nodeName", new.pod("default", "once")["spec"])
        for name, subject in (("pay", "job default/pay"), ("once", "pod default/once")):
            self.assertIn(subject, said)
            shell(new, new.wait_finding("SuspendedByRestore", subject)["cure"])
            self.ready_pod(new, name, node=new.host.name)
        self.assertFalse(serves(new, "far.example"))

        shell(new, new.wait_finding("RunsAsCopy")["cure"].split(" && ")[0])
        new.stop()
        self.ready_pod(new.start(), "host")
        self.assertTrue(connects(old))
        eventually(lambda: serves(new, "far.example"))
        self.assertIn("mk.io/skip-runs-until", new.api.get(BATCH + "cronjobs/yearly")["metadata"]["annotations"])
        self.assertEqual([each["metadata"]["name"] for each in new.api.get(BATCH + "jobs")["items"]], ["pay"])

    @long
    def test_a_trial_does_not_connect_to_the_agents_of_its_original(self) -> None:
        destination = self.directory()
        old = self.site(destination)
        agent = self.agent(old)
        self.back_up(old)
        new = self.spare(old, destination)
        shell(new, "mk backup restore --site --trial --backup-password-file password")
        path = f"/api/v1/nodes/{agent.host.name}/proxy/pods"
        self.assertIn("has not joined this trial", new.start().api.request("GET", path).text)
        old.api.get(path)

    def test_a_pod_waits_if_only_some_of_its_claims_have_survived(self) -> None:
        def days(app: str) -> list[str]:
            name = self.ready_pod(cluster, app)
            return [cluster.exec("default", name, "cat", f"/{claim}/day").stdout for claim in apps[app]]

        def commands(claim: str) -> list[str]:
            what = cluster.wait_finding("RestoreWaiting", "default/" + claim)["what"]
            self.assertRegex(what, r"backup of \d{4}-.* has kept its files of \d{4}-")
            return re.findall("[`'](mk backup [^`']*)[`']", what)

        cluster = self.site(self.directory())
        apps = {"mixed": ["db", "photos"], "even": ["index", "mail"], "lost": ["data", "wal"]}
        for app, claims in apps.items():
            self.run_app(cluster, app, claims=claims)
        paths = {claim: self.path(cluster, claim) for claims in apps.values() for claim in claims}
        for path in paths.values():
            (path / "day").write_text("monday")
        self.back_up(cluster)
        cluster.mk_kubectl("scale", "deployment", "--all", "--replicas=0")
        eventually(lambda: not cluster.pods("default"))
        for claim, path in paths.items():
            if claim in ("photos", "mail"):
                (path / "day").write_text("friday")
            else:
                shutil.rmtree(path)

        self.assertIn("different times", self.refusal(cluster, f"mk backup restore --node {cluster.host.name}"))
        cluster.mk_kubectl("scale", "deployment", "--all", "--replicas=1")
        self.assertEqual(days("lost"), ["monday", "monday"])
        self.assertFalse(paths["db"].exists() or paths["index"].exists())
        shell(cluster, commands("db")[0])
        shell(cluster, "; ".join(reversed(commands("index"))))
        eventually(lambda: (days("mixed"), days("even")) == (["monday", "friday"], ["monday", "monday"]), 60)

"""Pods whose spec changes, whose hooks get odd answers, and whose logs are read after a crash."""

from lab.fixture import PodsOnSharedCluster, pod
from lab.wait import eventually


class PodRepairs(PodsOnSharedCluster):
    def status(self, name):
        return self.read(name)["status"].get("containerStatuses", [{}])[0]

    def test_the_previous_log_is_that_of_the_last_crash(self):
        script = "echo run >> /state/runs; grep -c run /state/runs; exit 1"
        # The mount path is relative on purpose: the kubelet makes it absolute.
        self.create(pod("crashes", ["sh", "-c", script], spec={"volumes": [{"name": "state", "emptyDir": {}}]},
                        volumeMounts=[{"name": "state", "mountPath": "state"}]))

        def in_back_off():
            before = self.status("crashes")
            text = self.log("crashes", previous="true")
            waits = before.get("state", {}).get("waiting", {}).get("reason") == "CrashLoopBackOff"
            return waits and before == self.status("crashes") and (before["restartCount"] + 1, text.strip())

        runs, text = eventually(in_back_off, 60, "the back-off")
        self.assertEqual(text, str(runs))

    def test_an_http_hook_succeeds_with_any_status(self):
        server = self.start(pod("server", ["httpd", "-f", "-p", "8080", "-h", "/tmp"],
                                readinessProbe={"tcpSocket": {"port": 8080}, "periodSeconds": 1}))
        hook = {"httpGet": {"host": server["status"]["podIP"], "port": 8080, "path": "/not found"}}
        self.start(pod("hooked", lifecycle={"postStart": hook}))
        self.assertEqual(self.status("hooked")["restartCount"], 0)

    def test_a_container_restarts_when_its_image_changes(self):
        running = self.start(pod("web", spec={"terminationGracePeriodSeconds": 1}))
        other_name = running["status"]["containerStatuses"][0]["imageID"]
        self.cluster.mk_kubectl("-n", self.namespace, "set", "image", "pod/web", "main=" + other_name)
        eventually(lambda: self.status("web")["restartCount"] == 1 and self.status("web")["ready"], 40, "the restart")

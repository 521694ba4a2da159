"""What a server that is restored under another name inherits from the one that it replaces."""

import concurrent.futures
import pathlib
import shutil
import stat

from lab.backups import BackupCase, shell_with_service
from lab.cluster import must_be_ready
from lab.fixture import pod
from lab.wait import eventually

PODS = "/api/v1/namespaces/{}/pods"
ENFORCE = "pod-security.kubernetes.io/enforce"
# The mock of OpenRC returns at once, as the real one does. The test then starts the server.
RESTORE_WITH_OPENRC = """
rmdir /run/systemd/system
mkdir -p /etc/init.d
touch /etc/init.d/mk
ln -s /bin/true /run/layers/rc-update
printf '#!/bin/sh\\ntouch start-requested\\n' > /run/layers/rc-service
chmod 755 /run/layers/rc-service
mk backup restore --site --start --backup-password-file password
mk kubectl --data-dir {} get namespace strict
"""


class Inheritance(BackupCase):
    def restore_and_start(self, new, destination):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            restore = pool.submit(shell_with_service, new, RESTORE_WITH_OPENRC.format(new.data), destination)
            eventually(lambda: restore.done() or pathlib.Path(new.host.folder, "start-requested").exists(), 90)
            new.start()
            self.assertIn("strict", restore.result()[0].stdout)

    def test_a_successor_gets_the_labels_the_taints_and_the_pods_without_a_controller(self):
        destination = self.directory()
        old = self.site(destination)
        of_machine = {"feature.node.kubernetes.io/usb", "node.kubernetes.io/instance-type"}
        old.mk_kubectl("label", "node", old.host.name, "zigbee=yes", "room=cellar", *(key + "=a" for key in of_machine))
        old.mk_kubectl("taint", "node", old.host.name, "till=yes:NoSchedule")
        old.mk_kubectl("create", "namespace", "strict")
        tolerant = {"tolerations": [{"key": "till", "operator": "Exists"}]}
        for space, name, spec in (("default", "radio", tolerant | {"nodeSelector": {"zigbee": "yes"}}),
                                  ("default", "pinned", {"nodeName": old.host.name}),
                                  ("strict", "refused", tolerant)):
            eventually(lambda: old.api.create(PODS.format(space), pod(name, spec=spec)))
            self.ready_pod(old, name, space)
        old.api.create(PODS.format("default"), pod("ended", ["true"], spec=tolerant | {"restartPolicy": "Never"}))
        eventually(lambda: old.pod("default", "ended")["status"]["phase"] == "Succeeded")
        old.mk_kubectl("label", "namespace", "strict", ENFORCE + "=restricted")
        old.mk_kubectl("cordon", old.host.name)
        self.back_up(old)
        old.host.end()

        new = self.machine({"node-label": ["room=attic"], "node-taint": ["spare=1:PreferNoSchedule"]})
        shutil.copy(f"{old.data}/server/backup/password", new.host.folder)
        self.restore_and_start(new, destination)
        for name in ("radio", "pinned"):
            self.ready_pod(new, name, node=new.host.name)
        [node] = new.api.get("/api/v1/nodes")["items"]
        labels = node["metadata"]["labels"]
        self.assertEqual([labels[key] for key in ("zigbee", "room", "kubernetes.io/hostname")], ["yes", "attic", new.host.name])
        self.assertFalse(of_machine & set(labels))
        self.assertCountEqual(node["spec"]["taints"], [{"key": "till", "value": "yes", "effect": "NoSchedule"},
                                                       {"key": "spare", "value": "1", "effect": "PreferNoSchedule"}])
        events = new.mk_kubectl("get", "events").stdout
        self.assertRegex(events, r"NotRestored +pod/ended")
        self.assertIn(f"assigned default/radio to {new.host.name}", events)

        # A refused pod outlasts a crash, and a pod that was created again and then deleted does not return.
        new.wait_diagnosis("pod strict/refused .*PodSecurity")
        record = pathlib.Path(new.data, "server/backup/succession.json")
        self.assertEqual(stat.S_IMODE(record.stat().st_mode), 0o600)
        new.mk_kubectl("delete", "pod", "pinned", "--now")
        new.kill()
        new.start().mk_kubectl("label", "namespace", "strict", ENFORCE + "-")
        eventually(lambda: must_be_ready(new.pod("strict", "refused")), 60)
        eventually(lambda: not record.exists())
        self.assertEqual([each["metadata"]["name"] for each in new.pods("default")], ["radio"])

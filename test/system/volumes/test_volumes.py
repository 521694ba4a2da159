"""Volumes of the node itself: what is in them, who may do what with them, and who sees whose mounts."""

import os
import re
import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.fixture import PodsOnSharedCluster, container, pod
from lab.laboratory import TOOLS
from lab.wait import eventually


def with_volume(name, volume, mounts=None, **more):
    mounts = mounts or [{"mountPath": "/data"}]
    return pod(name, spec={"volumes": [{"name": "data", **volume}]},
               volumeMounts=[{"name": "data", **each} for each in mounts], **more)


class Volumes(PodsOnSharedCluster):
    def setUp(self):
        super().setUp()
        self.folder = os.path.join(self.cluster.host.folder, "shown-" + self.namespace)
        os.makedirs(self.folder)

    def test_projected_sources_share_a_folder_with_their_modes(self):
        self.api.create(self.core + "/configmaps", {"metadata": {"name": "words"}, "data": {"one": "1", "two": "2"}})
        self.api.create(self.core + "/secrets", {"metadata": {"name": "hidden"}, "stringData": {"key": "s3cret"}})
        sources = [{"configMap": {"name": "words", "items": [{"key": "two", "path": "deep/two", "mode": 0o400}]}},
                   {"secret": {"name": "hidden"}}, {"configMap": {"name": "not-there", "optional": True}},
                   {"downwardAPI": {"items": [{"path": "name", "fieldRef": {"fieldPath": "metadata.name"}}]}},
                   {"serviceAccountToken": {"path": "token", "audience": "vault", "expirationSeconds": 600}}]
        self.start(with_volume("p", {"projected": {"defaultMode": 0o440, "sources": sources}}))
        self.assertEqual(self.shell("p", "cd /data; cat deep/two key name; echo; stat -Lc %a deep/two key; "
                                         "cut -d. -f2 token | tr _- /+ | base64 -d 2>/dev/null | grep -c vault; "
                                         "grep -c ' /data tmpfs' /proc/mounts"), "2s3cretp\n400\n440\n1\n1")

    def test_what_comes_from_the_api_is_not_a_containers_to_change(self):
        self.api.create(self.core + "/configmaps", {"metadata": {"name": "words"}, "data": {"one": "1"}})
        self.api.create(self.core + "/secrets", {"metadata": {"name": "hidden"}, "stringData": {"one": "1"}})
        one = {"path": "one", "fieldRef": {"fieldPath": "metadata.name"}}
        volumes = {"config": {"configMap": {"name": "words"}}, "secret": {"secret": {"secretName": "hidden"}},
                   "down": {"downwardAPI": {"items": [one]}}, "all": {"projected": {"sources": [{"configMap": {"name": "words"}}]}},
                   # Upstream leaves out what no container mounts, be it there or not.
                   "unused": {"secret": {"secretName": "not-there"}}}
        mounts = [{"name": name, "mountPath": "/v/" + name} for name in volumes if name != "unused"]
        self.start(pod("p", volumeMounts=mounts, spec={"volumes": [{"name": name, **source} for name, source in volumes.items()]}))
        self.assertEqual(self.shell("p", "cd /v; for at in *; do rm $at/..data 2>/dev/null; touch $at/new 2>/dev/null; "
                                         "test -r $at/one && ls $at | wc -l; done"), "1\n1\n1\n1")

    def test_volumes_are_mounted_below_those_from_the_api_and_survive_updates(self):
        self.api.create(self.core + "/configmaps", {"metadata": {"name": "words"}, "data": {"one": "1"}})
        self.api.create(self.core + "/secrets", {"metadata": {"name": "hidden"}, "stringData": {"key": "s3cret"}})
        volumes = [{"name": "config", "configMap": {"name": "words"}}, {"name": "scratch", "emptyDir": {}},
                   {"name": "secret", "secret": {"secretName": "hidden"}}]
        mounts = [{"name": "scratch", "mountPath": "/app/conf.d"}, {"name": "config", "mountPath": "/app/"},
                  {"name": "secret", "mountPath": "/app/tls/key", "subPath": "key"},
                  {"name": "secret", "mountPath": "/var/run/secrets"}]  # above the service account's token
        self.start(pod("p", volumeMounts=mounts, spec={"volumes": volumes}))
        self.shell("p", "echo kept > /app/conf.d/file")
        self.api.patch("merge", self.core + "/configmaps/words", {"data": {"one": "2"}})
        eventually(lambda: self.shell("p", "cat /app/one") == "2", 30, "the update")
        files = "/app/conf.d/file /app/tls/key /var/run/secrets/kubernetes.io/serviceaccount/namespace"
        self.assertEqual(self.shell("p", "cat " + files), "kept\ns3cret" + self.namespace)

    def test_a_source_that_cannot_be_mounted_is_refused(self):
        self.create(with_volume("p", {"iscsi": {"targetPortal": "192.0.2.1", "iqn": "iqn.2001-04.com.example:disk", "lun": 0}}))
        eventually(lambda: "not supported by mk" in self.events("p").get("FailedMount", ""), 20, "the refusal")

    def test_the_files_from_the_api_have_one_limit_for_the_pod(self):
        self.api.create(self.core + "/configmaps", {"metadata": {"name": "large"}, "data": {"k": "x" * 1_000_000}})
        source = {"name": "large", "items": [{"key": "k", "path": f"copy-{number}"} for number in range(40)]}
        self.create(pod("copies", spec={"volumes": [{"name": name, "configMap": source} for name in "ab"]},
                        volumeMounts=[{"name": name, "mountPath": "/" + name} for name in "ab"]))
        eventually(lambda: re.search('volume "b": .* exceeds the limit of 64 MiB', self.events("copies")["FailedMount"]))

    def test_variables_that_double_each_other_are_refused(self):
        self.create(pod("doubled", env=[{"name": f"V{number + 1}", "value": f"$(V{number})" * 2} for number in range(22)]))
        eventually(lambda: "environment exceeds the limit of 8 MiB" in self.events("doubled")["Failed"])

    def test_an_optional_source_with_an_impossible_name_is_absent(self):
        volumes = [{"name": "v", "configMap": {"name": "web,x=y", "optional": True}}]
        self.start(fixture.pod("p", spec={"volumes": volumes}, volumeMounts=[{"name": "v", "mountPath": "/v"}]))
        self.assertEqual(self.shell("p", "ls /v"), "")

    def test_memory_volumes_have_their_size(self):
        self.start(with_volume("p", {"emptyDir": {"medium": "Memory", "sizeLimit": "4Mi"}}))
        self.assertEqual(self.shell("p", "stat -c %a /data; df -m /data | tail -1 | awk '{print $2}'; "
                                         "dd if=/dev/zero of=/data/f bs=1M count=9 2>&1 | grep -c 'No space'"), "1777\n4\n1")

    def test_paths_of_the_node_are_what_they_must_be(self):
        path = os.path.join(self.folder, "new")
        self.start(with_volume("made", {"hostPath": {"path": path, "type": "DirectoryOrCreate"}}))
        self.shell("made", "echo here > /data/file")
        self.start(with_volume("file", {"hostPath": {"path": path + "/file", "type": "File"}}))
        self.assertEqual(self.shell("file", "cat /data"), "here")
        self.create(with_volume("wrong", {"hostPath": {"path": path, "type": "Socket"}}))
        eventually(lambda: "is not a socket" in self.events("wrong").get("FailedMount", ""), 20, "the refusal")

    def test_sub_paths_follow_variables_and_never_lead_out(self):
        os.symlink("/etc", os.path.join(self.folder, "out"))
        volume = {"hostPath": {"path": self.folder}}
        self.start(with_volume("p", volume, [{"mountPath": "/mine", "subPathExpr": "of/$(NAME)"}, {"mountPath": "/all"}],
                               env=[{"name": "NAME", "value": "anna"}]))
        self.assertEqual(self.shell("p", "echo hers > /mine/file; cat /all/of/anna/file"), "hers")
        self.create(with_volume("thief", volume, [{"mountPath": "/etc-of-the-node", "subPath": "out"}]))
        waiting = lambda: self.read("thief")["status"]["containerStatuses"][0]["state"]["waiting"]  # noqa: E731
        eventually(lambda: "points outside the volume" in waiting().get("message", ""), 20, "the refusal")

    def test_mounts_travel_as_far_as_they_may(self):
        volume = {"hostPath": {"path": self.folder}}
        body = with_volume("p", volume, [{"mountPath": "/data", "mountPropagation": "Bidirectional"}],
                           securityContext={"privileged": True})
        for name, propagation in (("sees", "HostToContainer"), ("blind", "None")):
            mount = {"name": "data", "mountPath": "/data", "mountPropagation": propagation}
            body["spec"]["containers"].append({**container(), "name": name, "volumeMounts": [mount]})
        self.cluster.host.run("mount", "--bind", self.folder, self.folder)
        self.cluster.host.run("mount", "--make-shared", self.folder)
        self.addCleanup(self.cluster.host.run, "umount", "-R", "-l", self.folder)
        self.start(body)
        self.shell("p", "mkdir /data/m && mount -t tmpfs t /data/m && touch /data/m/file")
        self.assertEqual([self.shell("p", "ls /data/m", name) for name in ("sees", "blind")], ["file", ""])
        self.assertEqual(self.cluster.host.run("ls", self.folder + "/m").stdout, "file\n")

    def test_propagation_from_a_private_mount_is_refused(self):
        for name, propagation in (("both", "Bidirectional"), ("in", "HostToContainer")):
            self.create(with_volume(name, {"hostPath": {"path": self.folder}},
                                    [{"mountPath": "/data", "mountPropagation": propagation}],
                                    securityContext={"privileged": True}))

        def why(name):
            return self.read(name)["status"]["containerStatuses"][0]["state"]["waiting"].get("message", "")
        eventually(lambda: "needs a shared mount" in why("both") and "needs a shared or slave mount" in why("in"),
                   20, "the refusals")

    def test_a_drivers_mount_below_the_kubelets_directory_reaches_a_host_with_a_private_root(self):
        plugins = self.cluster.data + "/agent/plugins"
        both_ways = {"mountPath": "/data", "mountPropagation": "Bidirectional"}
        self.start(with_volume("p", {"hostPath": {"path": plugins}}, [both_ways], securityContext={"privileged": True}))
        self.shell("p", "mkdir /data/m && mount -t tmpfs t /data/m && touch /data/m/file")
        self.assertEqual(self.cluster.host.run("ls", plugins + "/m").stdout, "file\n")
        self.shell("p", "umount /data/m && rmdir /data/m")

    def share_folder(self):
        """Makes the test's folder a shared mount, as systemd does with /."""
        self.cluster.host.run("mount", "--bind", "--make-shared", self.folder, self.folder)
        self.addCleanup(self.cluster.host.run, "umount", "-R", "-l", self.folder)

    def mount_disk(self, path):
        """Mounts a file system on the host, and returns a file that exists only while it is mounted."""
        disk = os.path.join(self.folder, path)
        self.cluster.host.run("sh", "-ec", f"mkdir -p {disk}; mount -t tmpfs disk {disk}; echo data > {disk}/file")
        return disk + "/file"

    def assert_mounted(self, *files):
        self.assertEqual(self.cluster.host.run("cat", *files).stdout, "data\n" * len(files))

    def test_deleting_a_pod_with_sub_paths_leaves_the_disks_of_the_host_mounted(self):
        self.share_folder()
        early = self.mount_disk("media/early")
        mounts = [{"mountPath": "/" + name, "subPath": name} for name in ("media", "whole")]
        self.start(with_volume("p", {"hostPath": {"path": self.folder}}, mounts))
        late = [self.mount_disk("media/late"), self.mount_disk("whole")]
        self.remove("p")
        self.assert_mounted(early, *late)

    def test_a_recursive_bind_of_an_earlier_release_is_removed_without_its_originals(self):
        self.share_folder()
        disks = [self.mount_disk("media/disk"), self.mount_disk("media/disk/inner")]
        made = self.start(with_volume("p", {"hostPath": {"path": self.folder}}, [{"mountPath": "/media", "subPath": "media"}]))
        target = f"{self.cluster.data}/agent/pods/{made['metadata']['uid']}/volume-subpaths/data/main/0"
        self.cluster.host.run("sh", "-ec", f"umount {target}; mount --rbind {self.folder}/media {target}")
        self.remove("p")
        self.assert_mounted(*disks)
        self.assertNotIn(target, self.cluster.host.run("cat", "/proc/self/mountinfo").stdout)

    def test_a_disk_mounted_on_the_source_of_a_shared_sub_path_stays(self):
        self.share_folder()
        mount = {"mountPath": "/media", "subPath": "media", "mountPropagation": "Bidirectional"}
        made = self.start(with_volume("p", {"hostPath": {"path": self.folder}}, [mount], securityContext={"privileged": True}))
        disk = self.mount_disk("media")
        self.remove("p")
        self.assert_mounted(disk)
        self.assertNotIn(made["metadata"]["uid"], self.cluster.host.run("cat", "/proc/self/mountinfo").stdout)

    def test_a_pod_with_a_user_namespace_leaves_the_disks_of_the_host_mounted(self):
        self.share_folder()
        disk = self.mount_disk("disk")
        body = with_volume("p", {"hostPath": {"path": self.folder}})
        body["spec"]["hostUsers"] = False
        self.start(body)
        self.assertEqual(self.shell("p", "cat /data/disk/file"), "data")
        self.remove("p")
        self.assert_mounted(disk)

    def test_read_only_reaches_below_if_asked(self):
        below = os.path.join(self.folder, "below")
        os.makedirs(below)
        self.cluster.host.run("mount", "-t", "tmpfs", "t", below)
        self.addCleanup(self.cluster.host.run, "umount", "-l", below)
        made = self.start(with_volume("p", {"hostPath": {"path": self.folder}}, [
            {"mountPath": "/flat", "readOnly": True}, {"mountPath": "/deep", "readOnly": True, "recursiveReadOnly": "Enabled"}]))
        self.assertEqual(self.shell("p", "for at in /flat /flat/below /deep /deep/below; do touch $at/f 2>/dev/null && echo $at; done",
                                    check=False), "/flat/below")
        shown = {each["mountPath"]: each.get("recursiveReadOnly") for each in made["status"]["containerStatuses"][0]["volumeMounts"]}
        self.assertEqual((shown["/flat"], shown["/deep"]), ("Disabled", "Enabled"))

    def test_an_image_is_a_volume(self):
        self.start(with_volume("p", {"image": {"reference": TOOLS, "pullPolicy": "Never"}},
                               [{"mountPath": "/image"}, {"mountPath": "/programs", "subPath": "bin"}]))
        self.assertEqual(self.shell("p", "test -x /image/bin/serve && test -x /programs/serve && "
                                         "touch /image/f 2>&1 | grep -c Read-only"), "1")


class SharedDirectory(unittest.TestCase):
    def test_the_mounts_of_running_pods_survive_when_the_kubelets_directory_becomes_shared(self):
        cluster = Cluster(fixture.lab, "sharing")
        self.addCleanup(cluster.host.end)
        volume = cluster.data + "/agent/plugins/volume"
        cluster.host.run("sh", "-ec", f"for at in {volume} {volume}/inner; do mkdir -p $at; mount -t tmpfs t $at; done; "
                                      f"echo data > {volume}/inner/file")
        cluster.start().wait_ready(cluster.host.name)
        self.assertEqual(cluster.host.run("findmnt", "-no", "PROPAGATION", cluster.data + "/agent").stdout, "shared\n")
        self.assertEqual(cluster.host.run("cat", volume + "/inner/file").stdout, "data\n")
        cluster.host.run("sh", "-ec", f"umount {volume}/inner; umount {volume}; rmdir {volume}")

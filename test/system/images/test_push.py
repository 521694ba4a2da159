"""`mk images push`. No registry is reachable, so a pod that asks one fails."""

import json
import os
import pathlib
import random
import shutil
import tempfile
import unittest
from typing import Any

from lab import fixture
from lab.alerts import Inbox
from lab.backups import BackupCase
from lab.cluster import Cluster, must_be_ready
from lab.fixture import long, pod
from lab.laboratory import tools_layer
from lab.manual import section_blocks, shell
from lab.servers import small_disk, three
from lab.wait import eventually
from oci_image import INDEX_TYPE, Image, Layer, digest_of, dump, write_tarball

PUSH, NAMES = "/mk/v1/images", "/apis/images.mk.io/v1/pushedimages"


def image(name: str, version: str = "one", megabytes: int = 0, processor: str | None = None) -> Image:
    top = Layer()
    top.text("/version", version)
    top.text("/ballast", random.Random(version).randbytes(megabytes * 10 ** 6).hex())
    config = {"Cmd": ["sh", "-c", "cat /version; echo; exec serve"], "Env": ["PATH=/bin"]}
    return Image(name, [tools_layer(), top], config, processor)


def images(cluster: Cluster, *words: str, kubeconfig: str = "", check: bool = True) -> Any:
    return cluster.run_tool([cluster.mk, "images"], *words, "--kubeconfig", kubeconfig or cluster.kubeconfig, check=check)


def push(cluster: Cluster, made: Image, **options: Any) -> Any:
    path = os.path.join(cluster.host.folder, "pushed.tar")
    write_tarball(path, [made])
    return images(cluster, "push", path, "-o", "json", **options)


def sent(done: Any) -> int:
    return int(json.loads(done.stdout)["items"][0]["sentBytes"])


def blob(cluster: Cluster, digest: str) -> pathlib.Path:
    return pathlib.Path(cluster.data, "server", "images", "blobs", *digest.split(":"))


def create(cluster: Cluster, name: str, reference: str, node: str = "", policy: str = "Always", space: str = "default") -> None:
    body = pod(name, spec={"nodeName": node} if node else {}, image=reference, imagePullPolicy=policy)
    eventually(lambda: cluster.api.create(f"/api/v1/namespaces/{space}/pods", body), 30, "the service account")


def version_of(cluster: Cluster, name: str, reference: str, node: str = "", policy: str = "Always",
               space: str = "default") -> str:
    """Starts a pod, and returns the version that it runs."""
    create(cluster, name, reference, node, policy, space)
    eventually(lambda: must_be_ready(cluster.pod(space, name)), 60, f"the pod of {reference}")
    path = f"/api/v1/namespaces/{space}/pods/{name}/log"
    return str(eventually(lambda: cluster.api.request("GET", path).text.split(), 20, "its log")[0])


class Push(unittest.TestCase):
    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = Cluster(fixture.lab, "pushed")
        cls.addClassCleanup(cls.cluster.host.end)
        cls.cluster.start().wait_ready(cls.cluster.host.name)

    def test_a_name_means_its_newest_push_with_each_policy_and_spelling(self) -> None:
        cluster, first, second = self.cluster, image("localhost/notes:latest"), image("docker.io/library/notes:latest", "two")
        push(cluster, first)
        for number, (name, policy) in enumerate((("notes", "Always"), ("localhost/notes", "IfNotPresent"), ("notes", "Never"),
                                                 ("notes@" + first.digest, "Always"))):
            self.assertEqual(version_of(cluster, f"first-{number}", name, policy=policy), "one", name)
        replacing = push(cluster, second)
        self.assertEqual(sent(replacing), second.size - second.layers[0]["size"])
        self.assertEqual(sent(push(cluster, second)), 0)
        for policy in ("Always", "IfNotPresent"):
            self.assertEqual(version_of(cluster, policy.lower(), "notes", policy=policy), "two", policy)
        agent = cluster.join("later")
        self.addCleanup(agent.host.end)
        self.assertEqual(version_of(cluster, "later", "notes", agent.host.name), "two")
        self.assertEqual(version_of(cluster, "pinned", "notes@" + first.digest, agent.host.name), "one")
        cluster.mk_kubectl("delete", "node", agent.host.name)

    def test_an_undo_returns_to_a_version_that_later_pushes_have_left_alone(self) -> None:
        cluster, space = self.cluster, self.cluster.namespace()
        made = [image("localhost/diary:latest", f"diary-{number}") for number in range(9)]
        versions = [json.loads(push(cluster, each).stdout)["items"][0]["version"] for each in made[:2]]
        self.assertEqual(versions, ["docker.io/library/diary@" + each.digest for each in made[:2]])
        cluster.mk_kubectl("-n", space, "create", "deployment", "diary", "--replicas=0", "--image", versions[0])
        cluster.mk_kubectl("-n", space, "rollout", "status", "deployment", "diary")
        cluster.mk_kubectl("-n", space, "set", "image", "deployment", "diary", "*=" + versions[1])
        for each in made[2:]:
            push(cluster, each)
        listed = images(cluster, "list").stdout
        self.assertEqual([number for number, each in enumerate(made) if "diary@" + each.digest in listed], [0, 1, 4, 5, 6, 7])
        self.assertIn("the ReplicaSet", images(cluster, "remove", versions[0], check=False).stderr)
        self.assertIn("names it", images(cluster, "remove", "diary", check=False).stderr)
        self.assertEqual(cluster.mk_kubectl("-n", space, "rollout", "undo", "deployment", "diary").stderr, "")
        cluster.mk_kubectl("-n", space, "scale", "deployment", "diary", "--replicas=1")
        eventually(lambda: cluster.mk_kubectl("-n", space, "logs", "deployment/diary").stdout.split()[0] == "diary-0", 60)

    def test_a_reused_name_is_pointed_back(self) -> None:
        cluster, space = self.cluster, self.cluster.namespace()
        good, bad = image("localhost/reused:latest", "good"), image("localhost/reused:latest", "bad")
        push(cluster, good)
        self.assertIn("has no earlier version", images(cluster, "revert", "reused", check=False).stderr)
        cluster.mk_kubectl("-n", space, "create", "deployment", "reused", "--replicas=0", "--image", "reused")
        cluster.mk_kubectl("-n", space, "rollout", "status", "deployment", "reused")
        push(cluster, bad)
        for verb in ("restart", "status"):
            cluster.mk_kubectl("-n", space, "rollout", verb, "deployment", "reused")
        warning = cluster.mk_kubectl("-n", space, "rollout", "undo", "deployment", "reused").stderr
        shell(cluster, warning.split("`")[1])
        self.assertEqual(version_of(cluster, "reverted", "reused"), "good")
        images(cluster, "revert", "reused", bad.digest[7:19])
        self.assertEqual(version_of(cluster, "chosen", "reused"), "bad")
        for word in ("working", "broken", "worse"):
            push(cluster, image("localhost/reused:latest", word))
        for _ in range(2):
            images(cluster, "revert", "reused")
        self.assertEqual(version_of(cluster, "twice", "reused"), "working")

    def test_a_push_hides_an_import_and_a_used_name_is_not_removed(self) -> None:
        cluster, space, name = self.cluster, self.cluster.namespace(), "registry.example/till:v1"
        path = os.path.join(cluster.host.folder, "imported.tar")
        write_tarball(path, [image(name, "imported")])
        shell(cluster, f"mk images import {path}")
        push(cluster, image(name, "pushed"))
        self.assertEqual(version_of(cluster, "till", name, policy="IfNotPresent", space=space), "pushed")
        self.assertRegex(shell(cluster, "mk images list").stdout, name + r" .*\(pushed\)")
        self.assertIn(f"the Pod {space}/till names it", images(cluster, "remove", name, check=False).stderr)
        cluster.mk_kubectl("delete", "pod", "till", "-n", space)
        self.assertEqual(images(cluster, "prune", "--all", "--data-dir", cluster.data, check=False).returncode, 2)
        cluster.server.pause()
        refused = shell(cluster, "mk images remove " + name, check=False)
        cluster.server.resume()
        self.assertEqual((refused.returncode, refused.stdout), (1, ""))
        self.assertIn("removed " + name, images(cluster, "remove", name).stdout)
        self.assertNotIn(name, images(cluster, "list").stdout)
        self.assertEqual(version_of(cluster, "till", name, policy="IfNotPresent", space=space), "imported")

    def test_an_image_that_no_node_can_run_is_refused_before_its_transfer(self) -> None:
        foreign = image("localhost/foreign:latest", "foreign", processor="s390x")
        refused = push(self.cluster, foreign, check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertRegex(refused.stderr, r"built for linux/s390x, which no node can run; build it with `--platform linux/\w+`")
        self.assertFalse(blob(self.cluster, foreign.layers[1]["digest"]).exists())

    def test_a_refused_name_and_a_platform_without_layers_do_not_stop_the_others(self) -> None:
        other = {"amd64": "386", "arm64": "arm"}[image("a").platform["architecture"]]
        listed, narrow = image("localhost/wide:latest", "wide"), image("localhost/narrow:latest", "narrow", processor=other)
        entries = [dict(each.manifest, platform=each.platform) for each in (listed, narrow)]
        index = dump({"schemaVersion": 2, "mediaType": INDEX_TYPE, "manifests": entries})
        narrow.blobs |= {digest_of(index): index, listed.digest: listed.blobs[listed.digest]}
        narrow.manifest = {"mediaType": INDEX_TYPE, "digest": digest_of(index), "size": len(index)}
        path = os.path.join(self.cluster.host.folder, "several.tar")
        write_tarball(path, [image("localhost/narrow:dev", "dev", processor="s390x"), narrow])
        done = images(self.cluster, "push", path, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, r"(?s)lacks the layers of \S+narrow:latest for linux/a.*narrow:dev.*no node can run")
        self.assertEqual(version_of(self.cluster, "narrow", "narrow@" + digest_of(index)), "narrow")

    def test_a_push_wakes_a_pod_whose_image_id_then_survives_a_restart(self) -> None:
        cluster = Cluster(fixture.lab, "waking").with_clock()
        self.addCleanup(cluster.host.end)
        pathlib.Path(cluster.registries).write_text('mirrors: {docker.io: {endpoint: ["http://127.0.0.1:9"]}}')
        cluster.flags.append("--disable-default-registry-endpoint")
        cluster.start().wait_ready(cluster.host.name)
        push(cluster, image("localhost/shop:v2"))
        create(cluster, "shop", "shop")

        def status() -> Any:
            return cluster.pod("default", "shop")["status"]["containerStatuses"][0]

        def pulls() -> int:
            events = cluster.api.get("/api/v1/namespaces/default/events?fieldSelector=reason%3DPulling")["items"]
            return sum(each["count"] for each in events)

        cluster.clock.hurry(lambda: pulls() >= 6, 120, "a back-off of five minutes")
        self.assertIn("servers have only shop:v2", cluster.wait_finding("ImagePullBackOff")["what"])
        push(cluster, image("localhost/shop:latest"))
        before = eventually(lambda: status()["ready"] and status(), 30, "the start")
        self.assertIn("is a pushed image", shell(cluster, "mk images pull shop").stderr)
        cluster.stop()
        cluster.start().api.patch("merge", "/api/v1/namespaces/default/pods/shop/status", {"status": {"containerStatuses": []}})
        self.assertEqual(eventually(lambda: status()["imageID"], 30, "the status"), before["imageID"])

    def test_a_registry_without_tls_is_named_in_the_event(self) -> None:
        registry = Inbox(fixture.lab.NETWORK + ".1")
        self.addCleanup(registry.close)
        space = self.cluster.namespace()
        create(self.cluster, "plain", registry.url.removeprefix("http://") + "/app:v1", space=space)
        eventually(lambda: "answers in plain HTTP" in str(self.cluster.api.get(f"/api/v1/namespaces/{space}/events")), 30)

    def test_a_user_of_the_server_pushes_without_sudo(self) -> None:
        prepare, send = section_blocks("images.md", "From a Mac or from Windows")[0].splitlines()
        home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp")))
        write_tarball(str(home / "notes.tar"), [image("localhost/mac:latest")])
        shell(self.cluster, f"cd {home}; " + prepare.split("'")[1].replace("sudo ", ""))
        shutil.copy(self.cluster.mk, home / "mk")
        self.cluster.host.run("chown", "-R", "65534", str(home))
        done = self.cluster.host.run("setpriv", "--reuid=65534", "env", "-i", "-C", str(home), "sh", "-c",
                                     f"./{send.split('ssh SERVER ')[1]} < notes.tar")
        self.assertIn("pushed docker.io/library/mac:latest", done.stdout)

    def test_an_interrupted_transfer_continues(self) -> None:
        made = image("localhost/large:latest", "large", 3)
        layer, part = made.layers[1], 2 * 10 ** 6
        push(self.cluster, image("localhost/base:latest"))
        answer = self.cluster.api.request("PUT", f"{PUSH}/uploads/{layer['digest']}/{layer['size']}/0",
                                          made.blobs[layer["digest"]][:part], "application/octet-stream")
        self.assertEqual(answer.status, 200, answer.text)
        self.cluster.kill()
        self.cluster.start()
        self.assertEqual(sent(push(self.cluster, made)), made.size - made.layers[0]["size"] - part)
        self.assertEqual(version_of(self.cluster, "large", "large"), "large")

    def test_only_an_administrator_may_push_and_only_nodes_may_download(self) -> None:
        cluster, made = self.cluster, image("localhost/guarded:latest", "guarded")
        push(cluster, made)
        self.assertEqual(os.stat(os.path.join(cluster.data, "server", "images")).st_mode & 0o777, 0o700)
        cluster.mk_kubectl("create", "clusterrole", "reader", "--verb=get", "--non-resource-url=*")
        cluster.mk_kubectl("create", "clusterrole", "pusher", "--verb=post,put", f"--non-resource-url={PUSH}/*")
        download = f"{PUSH}/v2/guarded/manifests/{made.digest}"
        for role, first in (("admin", "view"), ("reader", "reader"), ("pusher", "pusher")):
            path = pathlib.Path(cluster.host.folder, role)
            path.write_text(shell(cluster, f"mk kubeconfig --name {role} --role {first}").stdout)
            cluster.mk_kubectl("create", "clusterrolebinding", role, "--clusterrole", role,
                               "--serviceaccount", "kube-system:mk-kubeconfig-" + role)
            done = push(cluster, image("localhost/guarded:" + role, role), kubeconfig=str(path), check=False)
            self.assertEqual(done.returncode, 0 if role == "pusher" else 1, done.stderr)
            token = cluster.mk_kubectl("create", "token", "-n", "kube-system", "mk-kubeconfig-" + role).stdout.strip()
            client = cluster.client(cluster.credentials().nobody().with_token(token))
            for method, route in (("GET", download), ("POST", NAMES), ("DELETE", NAMES)):
                self.assertEqual(client.request(method, route, {} if method == "POST" else None).status, 403, (role, route))
        self.assertEqual(cluster.client(cluster.credentials().nobody()).request("GET", download).status, 403)
        users = {each["spec"]["image"].split("/")[-1]: each["spec"]["user"] for each in cluster.api.get(NAMES)["items"]}
        self.assertEqual(users["guarded:pusher"], "system:serviceaccount:kube-system:mk-kubeconfig-pusher")
        self.assertNotIn("guarded:admin", users)

    def test_a_node_runs_no_damaged_layer_and_a_push_repairs_it(self) -> None:
        cluster, made = self.cluster, image("localhost/damaged:latest", "sound")
        push(cluster, made)
        layer = blob(cluster, made.layers[1]["digest"])
        layer.write_bytes(layer.read_bytes()[:4] + b"time" + layer.read_bytes()[8:])  # It is still a valid gzip file.
        create(cluster, "damaged", "damaged")
        eventually(lambda: "digest" in cluster.pod("default", "damaged")["status"]["containerStatuses"][0]["state"]["waiting"][
            "message"], 60, "the failed pull")
        cluster.mk_kubectl("delete", "pod", "damaged")
        cluster.kill()
        cluster.start()
        self.assertEqual(sent(push(cluster, made)), made.layers[1]["size"])
        self.assertEqual(version_of(cluster, "repaired", "damaged"), "sound")


class Servers(unittest.TestCase):
    def test_a_push_that_does_not_fit_is_refused_and_a_push_is_audited(self) -> None:
        cluster = Cluster(fixture.lab, "small", agent=False)
        self.addCleanup(cluster.host.end)
        small_disk(cluster, 160)
        policy, log = (pathlib.Path(cluster.host.folder, name) for name in ("policy.yaml", "audit.log"))
        policy.write_text(json.dumps({"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [{"level": "Metadata"}]}))
        cluster.flags += [f"--kube-apiserver-arg=audit-policy-file={policy}", f"--kube-apiserver-arg=audit-log-path={log}"]
        cluster.start()
        push(cluster, image("localhost/small:latest"))
        eventually(lambda: PUSH + "/names/docker.io/library/small:latest" in log.read_text(), 20, "the audit event")
        request = {"blobs": [{"digest": "sha256:" + "0" * 64, "size": 150 * 10 ** 6}], "platforms": [""]}
        answer = cluster.api.request("POST", PUSH + "/uploads", request)
        self.assertEqual(answer.status, 413)
        self.assertIn("the image needs 144 MiB there and a reserve of", answer.text)

    def test_an_image_outlives_the_server_that_received_it(self) -> None:
        first, second, third = three(fixture.lab, self.addCleanup, "keeper")
        made = image("localhost/kept:latest", "kept")
        self.assertEqual(push(first, made).stderr, "")
        self.assertTrue(all(blob(each, digest).exists() for each in (second, third) for digest in made.blobs))
        first.host.end()
        shutil.rmtree(first.data)
        eventually(lambda: second.api.create("/api/v1/namespaces/default/configmaps", {"metadata": {"generateName": "a"}}), 60)
        agent = second.join()
        self.addCleanup(agent.host.end)
        self.assertEqual(version_of(second, "kept", "kept"), "kept")
        self.assertRegex(push(third, image("localhost/kept:latest", "newer")).stderr,
                         f"warning: the server {first.host.address}:6443 does not have the image yet")
        self.assertEqual(version_of(second, "newer", "kept"), "newer")

    def test_the_removal_of_a_server_first_has_its_images_copied(self) -> None:
        first, second, third = three(fixture.lab, self.addCleanup, "leaving")
        made = image("localhost/only:latest", "only")
        push(first, made)
        layer = made.layers[1]["digest"]
        for each in (first, second):
            blob(each, layer).unlink()
        servers = first.api.get("/mk/v1/servers")["items"]
        [number] = [each["id"] for each in servers if third.host.address + ":" in each["apiAddress"]]
        shell(first, f"mk members remove {number}")
        self.assertTrue(blob(first, layer).exists() or blob(second, layer).exists())

    def test_a_dead_server_with_the_only_copy_of_an_image_leaves_only_as_lost(self) -> None:
        first, second, third = three(fixture.lab, self.addCleanup, "dead")
        made = image("localhost/only:latest", "only")
        push(first, made)
        third.kill()
        for each in (first, second):
            blob(each, made.layers[1]["digest"]).unlink()
        remove = f"mk node remove {third.host.address}"
        eventually(lambda: " no " in shell(first, "mk members").stdout, 30, "the loss of the server")
        self.assertIn("`mk images remove ", shell(first, remove, check=False).stderr)
        shell(first, remove + " --lost")
        self.assertEqual(len(first.api.get("/mk/v1/servers")["items"]), 2)

    @long
    def test_a_returning_server_catches_up(self) -> None:
        first, _, third = three(fixture.lab, self.addCleanup, "late")
        third.stop()
        made = image("localhost/late:latest", "late")
        push(first, made)
        third.start()
        eventually(lambda: all(blob(third, digest).exists() for digest in made.blobs), 90, "the copy")

    def test_unused_layers_go_after_a_day_and_a_lost_one_is_reported(self) -> None:
        cluster = Cluster(fixture.lab, "swept", agent=False, flags=["--disable-snapshots"]).with_clock()
        self.addCleanup(cluster.host.end)
        cluster.start()
        old, new = image("localhost/app:latest", "old"), image("localhost/app:latest", "new")
        push(cluster, old)
        push(cluster, new)
        images(cluster, "remove", "app@" + old.digest)
        eventually(lambda: cluster.clock.advance(4 * 3600) or not blob(cluster, old.digest).exists(), 60, "the sweep")
        eventually(lambda: not blob(cluster, old.layers[1]["digest"]).exists())
        self.assertTrue(all(blob(cluster, digest).exists() for digest in new.blobs))
        blob(cluster, new.layers[1]["digest"]).unlink()
        cluster.clock.advance(2 * 3600)
        self.assertIn("app:latest", cluster.wait_finding("PushedImageMissing")["what"])


class Backup(BackupCase):
    def test_a_restored_site_has_its_pushed_images(self) -> None:
        destination = self.directory()
        cluster = self.site(destination)
        push(cluster, image("localhost/saved:latest", "saved"))
        shell(cluster, "mk backup now")
        password = shell(cluster, "mk backup password").stdout
        cluster.host.end()
        shutil.rmtree(cluster.data)
        new = self.machine({})
        pathlib.Path(new.host.folder, "password").write_text(password)
        shell(new, f"mk backup restore --site --backup-destination {destination} --backup-password-file password")
        new.start().wait_ready(new.host.name)
        self.assertEqual(version_of(new, "saved", "saved", new.host.name), "saved")

    def test_the_plan_of_a_move_accepts_a_pushed_image_that_is_never_pulled(self) -> None:
        cluster = self.site(None)
        agent = self.agent(cluster)
        push(cluster, image("localhost/moved:latest"))
        self.run_app(cluster, "db", image="moved", imagePullPolicy="Never")
        self.assertIn("would move", shell(cluster, f"mk volume move default/db {agent.host.name} --dry-run").stdout)

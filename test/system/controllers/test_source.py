"""Sites that follow a source of manifests."""

import base64
import json
import os
import pathlib
import random
import time
import unittest
import urllib.parse
from typing import Any

import yaml

from lab import fixture
from lab.alerts import Inbox, self_signed
from lab.cluster import Cluster
from lab.connect_proxy import ConnectProxy
from lab.laboratory import tools_image
from lab.manual import follow, page_blocks, section_blocks, shell, write_file
from lab.servers import leader_of, three
from lab.source import LOGIN, REGISTRY_LOGIN, GitHost, prepare_site, push_artifact, standing, start_registry, wait_standing
from lab.torment import supply_power
from lab.wait import eventually

MAPS, SECRETS = "/api/v1/namespaces/default/configmaps/", "/api/v1/namespaces/kube-system/secrets"
CLAIM = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "sales"},
         "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}


def config(name: str, value: str = "") -> Any:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"value": value}}


def till(version: str, **more: Any) -> Any:
    """Its pods have the claim at /data, and their version and town in their variables."""
    options = {"image": f"shop.example/till:{version}", "imagePullPolicy": "IfNotPresent",
               "env": [{"name": "RUNS", "value": version + " in $(mk.site.TOWN)"}],
               "volumeMounts": [{"name": "data", "mountPath": "/data"}]} | more
    made = fixture.deployment("till", spec={"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "sales"}}]},
                              **options)
    made["spec"]["strategy"] = {"type": "Recreate"}
    return made


class SourceCase(unittest.TestCase):
    def setUp(self) -> None:
        self.git = GitHost(fixture.lab)
        self.addCleanup(self.git.close)

    def site(self, name: str, agent: bool = False, **variables: str) -> Cluster:
        cluster = Cluster(fixture.lab, name, agent=agent)
        self.addCleanup(cluster.host.end)
        return prepare_site(cluster, self.git, f"TOWN={name}\n", **variables)

    def registry_for(self, *sites: Cluster) -> Any:
        host = fixture.lab.host("registry")
        self.addCleanup(host.end)
        for each in sites:
            pathlib.Path(each.registries).write_text(f'mirrors: {{shop.example: {{endpoint: ["http://{host.at(5000)}"]}}}}')
            each.flags.append("--disable-default-registry-endpoint")
        return start_registry(host)

    def polls(self, site: Cluster, count: int) -> list[int]:
        """Waits for so many further polls, and returns their HTTP statuses."""
        before = len(self.git.statuses)
        site.clock.hurry(lambda: len(self.git.statuses) >= before + count, 60, "the polls")
        return self.git.statuses[before:]


class Source(SourceCase):
    def test_the_guide(self) -> None:
        (manifest, settings), [values] = page_blocks("many-sites.md", "yaml"), page_blocks("many-sites.md", "ini")
        restart, convert, show, hold, release = page_blocks("many-sites.md")
        first = self.git.publish({"settings.yaml": manifest, "compose.yaml": "services: {web: {image: nginx}}\n"})
        site = self.site("guide")
        pathlib.Path(site.host.folder, "config.yaml").write_text("")
        site.start()
        self.assertIn("follows no source", shell(site, "mk source hold", check=False).stderr)
        write_file(site, values)
        write_file(site, settings.replace("USER:TOKEN@git.example", f"{LOGIN}@{self.git.endpoint}"))
        follow(site, restart)
        self.assertEqual(wait_standing(site, first)["otherFiles"], ["compose.yaml"])
        self.assertEqual(base64.b64decode(site.api.get("/api/v1/namespaces/default/secrets/till")["data"]["town"]), b"Northfield")

        second = self.git.publish({"settings.yaml": manifest, "more.yaml": [config("more")]})
        wait_standing(site, second)
        pathlib.Path(site.host.folder, "deploy").symlink_to(self.git.checkout / "deploy")
        self.assertRegex(follow(site, show), rf"{second} .* applied, healthy\n{first} .* earlier\n{second}\n")
        self.assertEqual(shell(site, hold, check=False).returncode, 1)
        follow(site, hold.replace("81c0e55a92f3", first))
        wait_standing(site, first, "held at " + first)
        self.assertEqual(site.api.request("GET", MAPS + "more").status, 404)
        site.stop()
        site.start()
        self.polls(site, 2)
        wait_standing(site, first, "held at " + first)
        self.assertRegex(shell(site, "mk status").stdout, f"Manifests +source +{first} +applied, healthy; held")
        follow(site, release)
        wait_standing(site, second)

        project = "{name: app, services: {web: {image: x, environment: [PASSWORD]}}}"
        pathlib.Path(site.host.folder, "compose.yaml").write_text(project)
        follow(site, convert)
        # The site has no node that could pull the image.
        converted = yaml.safe_load_all((self.git.checkout / "deploy/app.yaml").read_text())
        kept = yaml.safe_dump_all(each for each in converted if each["kind"] != "Job")
        wait_standing(site, self.git.publish({"app.yaml": kept}))
        [secret] = site.api.get("/api/v1/namespaces/app/secrets")["items"]
        self.assertEqual(base64.b64decode(secret["data"]["PASSWORD"]), b"made-up")

        site.mk_kubectl("create", "serviceaccount", "editor")
        site.mk_kubectl("create", "clusterrolebinding", "editor", "--clusterrole=edit", "--serviceaccount=default:editor")
        editor = site.client(site.credentials().nobody().with_token(site.mk_kubectl("create", "token", "editor").stdout.strip()))
        for method, path in (("GET", ""), ("POST", "/hold"), ("POST", "/release")):
            self.assertEqual(editor.request(method, "/mk/v1/manifests" + path, {} if path else None).status, 403)

    def test_a_bad_revision_changes_nothing_and_a_site_at_rest_writes_nothing(self) -> None:
        proxy = self.enterContext(ConnectProxy(*self.git.server_address, address=fixture.lab.NETWORK + ".1"))
        site = self.site("careful", HTTPS_PROXY=proxy.url, NO_PROXY="")
        files = {"a.yaml": [config("a", "$(mk.site.TOWN)")], "b.yaml": [config("b"), CLAIM]}
        good = self.git.publish(files)
        wait_standing(site.start(), good)
        self.assertGreater(proxy.tunnels, 0)

        def stored() -> Any:
            lists = (site.api.get(path)["items"] for path in (MAPS, SECRETS, SECRETS.replace("secrets", "configmaps")))
            return {each["metadata"]["name"]: each["metadata"]["resourceVersion"] for items in lists for each in items}

        self.polls(site, 1)
        before = stored()
        self.assertEqual(set(self.polls(site, 3)), {304})
        self.assertEqual(stored(), before)
        self.assertNotIn("libcurl", pathlib.Path(f"/proc/{site.server.find()}/maps").read_text())

        changed = files | {"a.yaml": [config("a", "changed")]}
        whole = self.git.commit(changed)[1]
        for archive, note in ((self.git.commit({})[1], "no YAML or JSON file"), (whole[:-4], "read the archive"),
                              (self.git.commit({"a.yaml": "# none"})[1], "is empty now"), (b"<html>", "read the archive"),
                              (self.git.run("git archive HEAD"), "must be compressed"), (b"", "is refused: "),
                              (self.git.commit({"package.json": "{}"})[1], "it has no object"),
                              (self.git.commit(changed | {"b.yaml": [config("B")]})[1], "Invalid value"),
                              (self.git.commit(changed | {"c.yaml": [config("c", "$(mk.site.X)")]})[1], "lacks the value X")):
            self.git.archive = archive
            self.polls(site, 2)
            wait_standing(site, good, note)
            self.assertEqual([stored()[name] for name in "ab"], [before[name] for name in "ab"], note)
        self.assertIn("lacks the value X", site.wait_finding("RevisionNotApplied")["what"])
        with open(site.host.folder + "/site.env", "a", encoding="utf-8") as out:
            out.write("X=1\n")
        wait_standing(site, self.git.commit(changed | {"c.yaml": [config("c", "$(mk.site.X)")]})[0])

        pathlib.Path(site.data, "server/manifests/own.yaml").write_text(json.dumps(config("a", "own")))
        site.clock.hurry(lambda: "the source has it too" in shell(site, "mk status").stdout, 30, "the conflict")
        last = self.git.publish({"a.yaml": files["a.yaml"]})
        wait_standing(site, last)
        self.assertEqual(site.api.request("GET", MAPS + "b").status, 404)
        self.assertIn("PersistentVolumeClaim default/sales", site.wait_finding("ManifestObjectsKept", "b.yaml")["what"])

        proxy.target = ("", 0)
        site.api.expect(200, "DELETE", MAPS + "a")
        site.kill()
        site.start()
        eventually(lambda: site.api.get(MAPS + "a")["data"]["value"] == "careful", 30, "the stored revision")
        wait_standing(site, last, "cannot be polled")
        site.clock.hurry(lambda: any(each["reason"] == "SourceUnreachable" for each in site.doctor()), 60, "the finding")
        self.assertNotIn("made-up-token", pathlib.Path(site.log).read_text() + shell(site, "mk config").stdout)

    def test_an_artifact_without_tls_needs_a_signature_and_cannot_go_back(self) -> None:
        create_key, sign = section_blocks("reference/workloads.md", "Sources")
        self.git.run(create_key)
        site = self.site("signed")
        registry = self.registry_for(site)
        settings = pathlib.Path(site.host.folder, "config.yaml")

        (first, old), (second, new) = (self.git.commit({"a.yaml": [config("a", serial)]}, sign.replace("$(date +%s)", serial))
                                       for serial in "12")
        push_artifact(registry, old)
        settings.write_text("source-url: http://shop.example/main.tar.gz\n")
        self.assertIn("needs source-key-file", site.host.run(*site.server_words(), check=False).stderr)
        settings.write_text("source-url: oci://shop.example/manifests:main\nsource-folder: deploy\n")
        site.start()
        eventually(lambda: "no endpoint with verified TLS" in pathlib.Path(site.log).read_text(), 30, "the refusal")
        site.stop()
        site.flags += ["--source-key-file", str(self.git.home / "source.pub")]
        wait_standing(site.start(), first)
        push_artifact(registry, new)
        wait_standing(site, second)
        files = {"a.yaml": [config("a", "3")], "b.yaml": [config("b")]}
        for archive, note in ((old, "serial is lower than 2"), (self.git.commit(files)[1], "it is not signed"),
                              (self.git.commit(files, sign + "echo >> a.yaml; git add .")[1], "a.yaml does not have the"),
                              (self.git.commit(files, sign + "git rm -f b.yaml")[1], "it lacks b.yaml"),
                              (self.git.commit(files, sign + "touch b.yaml.skip; git add .")[1], "b.yaml.skip does not have"),
                              (self.git.commit(files, sign + "echo >> sha256sums; git add .")[1], "not signed with the key")):
            push_artifact(registry, archive)
            wait_standing(site, second, note)


class SourceWithPods(SourceCase):
    def test_images_come_first_then_the_window_and_an_unready_revision_is_an_alert(self) -> None:
        inbox = Inbox(fixture.lab.NETWORK + ".1")
        self.addCleanup(inbox.close)
        site = self.site("north", agent=True)
        registry = self.registry_for(site)
        opens = time.gmtime(time.time() + 12 * 3600).tm_hour
        site.flags += ["--source-window", f"{opens}:00-{(opens + 6) % 24}:00", "--site-name", "bakery", "--alert-receiver",
                       f"webhook+{inbox.url}/hook", "--alert-heartbeat-url", inbox.url + "/beat?msg=OK&status=up"]
        registry.push(tools_image(extra=b"1"), "till", "v1")
        first = self.git.publish({"till.yaml": [CLAIM, till("v1"), config("a", "1")]})
        wait_standing(site.start(), first)
        beat = site.clock.hurry(lambda: [each for each in inbox.requests if f"{first}; healthy" in each.headers["User-Agent"]],
                                60, "a heartbeat")[0]
        [said] = urllib.parse.parse_qs(urllib.parse.urlsplit(beat.path).query)["msg"]
        self.assertRegex(said, rf"^site bakery; mk v1\S+; revision {first}; healthy$")
        self.assertEqual(site.client(site.credentials().nobody()).request(
            "POST", f"/api/v1/nodes/{site.host.name}/proxy/prefetch", {}).status, 403)
        self.assertEqual(site.host.run("curl", "-sk", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", "-d", "{}",
                                       f"https://{site.host.at(10250)}/prefetch").stdout, "401")

        [pod] = site.pods("default")
        second = self.git.publish({"till.yaml": [CLAIM, till("v2", command=["false"]), config("a", "2")]})
        wait_standing(site, first, "waits for its images: shop.example/till:v2")
        site.wait_finding("RevisionNotApplied")
        registry.push(tools_image(extra=b"2"), "till", "v2")
        wait_standing(site, first, "waits for source-window")
        self.assertIn("shop.example/till:v2", shell(site, "mk images list").stdout)
        self.assertEqual(site.api.get(MAPS + "a")["data"]["value"], "1")
        self.assertEqual([each["metadata"]["uid"] for each in site.pods("default")], [pod["metadata"]["uid"]])
        site.clock.set(13 * 3600)
        wait_standing(site, second, healthy=False)

        def alerts() -> Any:
            site.clock.advance(8)
            return [(each.json["state"], alert) for each in inbox.at("/hook") for alert in each.json["alerts"]
                    if alert["reason"] == "RevisionNotReady"]

        state, alert = site.clock.hurry(alerts, 90, "the alert")[0]
        self.assertIn(f"revision {second}; NOT healthy", state)
        self.assertIn("mk source hold " + first, alert["advice"])
        shell(site, "mk source hold " + first)
        wait_standing(site, first, "held")

    def test_a_private_registry_serves_an_image_for_a_new_secret_and_then_the_source(self) -> None:
        site, host = self.site("private", agent=True), fixture.lab.host("registry")
        self.addCleanup(host.end)
        certificate, private = pathlib.Path(host.folder, "certificate"), host.at(5001)
        self_signed(host.address, certificate)
        registry = start_registry(host)
        start_registry(host, 5001, str(certificate))
        registry.push(tools_image(), "till", "v1")
        access = {"tls": {"ca_file": str(certificate)}}
        pathlib.Path(site.registries).write_text(json.dumps({"configs": {private: access}}))
        login = json.dumps({"auths": {private: REGISTRY_LOGIN | {"password": "$(mk.site.TOKEN)"}}})
        shop = [CLAIM, till("v1", image=private + "/till:v1"),
                {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default"},
                 "imagePullSecrets": [{"name": "login"}]},
                {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "login"}, "type": "kubernetes.io/dockerconfigjson",
                 "stringData": {".dockerconfigjson": login}},
                {"apiVersion": "shop.example/v1", "kind": "Shelf", "metadata": {"name": "bread"}}]
        definition = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
                      "metadata": {"name": "shelves.shop.example"},
                      "spec": {"group": "shop.example", "scope": "Namespaced", "names": {"kind": "Shelf", "plural": "shelves"},
                               "versions": [{"name": "v1", "served": True, "storage": True,
                                             "schema": {"openAPIV3Schema": {"type": "object"}}}]}}
        files = {"a.yaml": [each | {"metadata": each["metadata"] | {"namespace": "shop"}} for each in shop],
                 "z.yaml": [definition, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}]}
        first = self.git.publish(files)
        values = pathlib.Path(site.host.folder, "site.env")
        values.write_text("TOWN=a\nTOKEN=wrong\n")
        site.start()
        site.clock.hurry(lambda: "credentials were not accepted" in standing(site)["next"]["message"], 40, "the refusal")
        self.assertEqual(site.api.request("GET", "/api/v1/namespaces/shop").status, 404)
        values.write_text(f"TOWN=a\nTOKEN={REGISTRY_LOGIN['password']}\n")
        wait_standing(site, first)
        site.api.get("/apis/shop.example/v1/namespaces/shop/shelves/bread")

        second, archive = self.git.commit(files | {"b.yaml": [config("b")]})
        push_artifact(registry, archive)
        site.stop()
        pathlib.Path(site.registries).write_text(json.dumps({"configs": {private: access | {"auth": REGISTRY_LOGIN}}}))
        pathlib.Path(site.host.folder, "config.yaml").write_text(
            f"source-url: oci://{private}/manifests:main\nsource-folder: deploy\n")
        wait_standing(site.start(), second)


class SourceWithServers(SourceCase):
    def test_the_cluster_keeps_its_revision_and_its_values_when_the_leader_changes(self) -> None:
        def files(version: str) -> Any:
            return {"a.yaml": [config("a", version + " in $(mk.site.TOWN)")]}

        first = self.git.publish(files("1"))
        servers = three(fixture.lab, self.addCleanup, "follower", lambda each: prepare_site(each, self.git, "TOWN=old\n"))
        leader = leader_of(servers)
        others = [each for each in servers if each is not leader]
        eventually(lambda: all(standing(each)["applied"] and standing(each)["revision"] == first for each in servers), 30)
        pathlib.Path(leader.host.folder, "site.env").write_text("TOWN=new\n")
        for each in others:
            os.utime(each.host.folder + "/site.env", (0, 0))
        eventually(lambda: leader.api.get(MAPS + "a")["data"]["value"] == "1 in new", 40, "the new value")
        second = self.git.commit(files("2"))
        leader.kill()
        self.git.archive = second[1]
        eventually(lambda: "older than the values in force" in " ".join(standing(others[0])["notes"]), 60, "the refusal")
        self.assertEqual(others[0].api.get(MAPS + "a")["data"]["value"], "1 in new")
        for each in others:
            pathlib.Path(each.host.folder, "site.env").write_text("TOWN=new\n")
        eventually(lambda: others[0].api.get(MAPS + "a")["data"]["value"] == "2 in new", 40, "the next revision")
        self.assertEqual([standing(each)["revision"] for each in others], [second[0]] * 2)


class ThreeSites(SourceCase):
    def test_each_site_ends_on_the_last_good_revision_with_its_data(self) -> None:
        self.live(seed=1, steps=8)

    @fixture.long
    def test_a_longer_history(self) -> None:
        self.live(seed=2, steps=60)

    def live(self, seed: int, steps: int) -> None:
        chance = random.Random(seed)
        sites = {town: self.site(town, agent=True) for town in ("north", "south", "west")}
        registry = self.registry_for(*sites.values())
        good: list[str] = []

        def boot(site: Cluster) -> None:
            site.host.run("iptables", "-A", "INPUT", "-i", "eth0", "-m", "conntrack", "--ctstate", "NEW", "-j", "DROP")
            site.begin()

        def publish_good() -> None:
            version = f"v{len(good)}"
            registry.push(tools_image(extra=version.encode()), "till", version)
            good.append(self.git.publish({"till.yaml": [CLAIM, till(version)], version + ".yaml": [config(version)]}))

        def publish_bad() -> None:
            files = {"till.yaml": [CLAIM, till("v0")], "bad.yaml": [config("bad")]}
            bad = chance.choice([{}, files | {"till.yaml": ""}, files | {"till.yaml": [CLAIM, till("absent")]},
                                 files | {"z.yaml": [config("Z")]}, files | {"z.yaml": [config("z", "$(mk.site.X)")]}, files])
            archive = self.git.commit(bad)[1]
            self.git.archive = archive[:chance.randrange(len(archive) // 2)] if bad is files else archive

        def cut_power(site: Cluster) -> None:
            site.host.reboot(fixture.lab)
            site.power.cut(random.Random(chance.random()))
            boot(site)

        def in_till(site: Cluster, script: str) -> str:
            return str(eventually(lambda: shell(site, f"kubectl exec deployment/till -- sh -c '{script}'").stdout, 60, script))

        publish_good()
        for site in sites.values():
            supply_power(site)
            boot(site)
        for town, site in sites.items():
            wait_standing(site, good[0])
            in_till(site, f"echo takings of {town} | tee /data/today")
        for step in range(steps):
            (publish_bad if step % 2 else publish_good)()
            victim = chance.choice(list(sites.values()))
            for _ in range(chance.randrange(4, 12)):
                for site in sites.values():
                    site.clock.advance(3)
                    seen = eventually(lambda: standing(site), 60, "the server")
                    self.assertIn(seen["revision"], good, (seed, step, seen))
            chance.choice([victim.host.unplug, victim.host.plug, lambda: cut_power(victim)])()
        publish_good()
        for site in sites.values():
            site.host.plug()
            wait_standing(site, good[-1])
        publish_bad()
        version = f"v{len(good) - 1}"
        for town, site in sites.items():
            wait_standing(site, good[-1], ": ")
            cut_power(site)
            site.host.unplug()
        for town, site in sites.items():
            self.assertEqual(in_till(site, "echo $RUNS; cat /data/today"), f"{version} in {town}\ntakings of {town}\n")
            self.assertEqual(eventually(lambda: standing(site), 60)["revision"], good[-1])
            self.assertEqual(shell(site, "kubectl get configmaps -o name").stdout.split(),
                             ["configmap/kube-root-ca.crt", "configmap/" + version])

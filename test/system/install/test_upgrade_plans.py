"""Nodes are brought to another release by a Plan, and go back where it does not run."""

import functools
import glob
import hashlib
import http.server
import json
import os
import pathlib
import shutil
import subprocess
import threading
import unittest

from lab import fixture
from lab.cluster import PORT, Cluster
from lab.github import GitHub
from lab.redirector import Redirector
from lab.wait import eventually
from test_install import ARCHITECTURE, SCRIPT, Quiet, programs

PLANS = "/apis/upgrade.mk.io/v1/plans"
# What the install script asks of systemd, done for one service.
SYSTEMCTL = """#!/bin/sh
runs() { kill -0 "$(cat /run/mk.pid)" 2> /dev/null; }
case "$*" in
  "restart --no-block mk")
    if runs; then kill "$(cat /run/mk.pid)"; while runs; do sleep 0.1; done; fi
    sh -c "echo \\$\\$ > /run/mk.pid; exec $(sed -n 's/^ExecStart=//p' /etc/systemd/system/mk.service)" \
      >> LOG 2>&1 < /dev/null &
    if [ -e /run/slow ]; then sleep 3; else sleep 0.3; fi ;;
  "stop mk") if runs; then kill "$(cat /run/mk.pid)"; while runs; do sleep 0.1; done; fi ;;
  "is-active "*) if runs; then echo active; else echo failed; exit 3; fi ;;
esac
"""


def release_file(version, url):
    return json.dumps({"version": version, "url": url}).encode()


def plan(name, **spec):
    return {"apiVersion": "upgrade.mk.io/v1", "kind": "Plan", "metadata": {"name": name}, "spec": spec}


def events(cluster, reason):
    found = cluster.api.get(f"/api/v1/namespaces/default/events?fieldSelector=reason%3D{reason}")["items"]
    return [each["message"] for each in found]


class Releases(unittest.TestCase):
    """Makes releases in the folder `self.releases`, and installs them on hosts."""

    def release(self, version, program):
        """Its files, as packaging/build.sh lays them out; `program` writes mk to a path."""
        folder = os.path.join(self.releases, version)
        os.mkdir(folder)
        program(f"{folder}/mk-linux-{ARCHITECTURE}")
        for name, path in programs():
            shutil.copy(path, f"{folder}/{name}-linux-{ARCHITECTURE}")
        shutil.copy(SCRIPT, folder)
        with open(folder + "/sha256sums", "w", encoding="ascii") as out:
            for path in sorted(glob.glob(folder + "/[!s]*")):
                with open(path, "rb") as file:
                    out.write(f"{hashlib.sha256(file.read()).hexdigest()}  {os.path.basename(path)}\n")
        return f"{self.url}/{version}"

    def program(self, path, version=None):
        subprocess.run(["strip", "-o", path, fixture.lab.mk], check=True)
        if version is not None:
            with open(path, "rb") as file:
                text = file.read()
            with open(path, "wb") as out:
                out.write(text.replace(self.version.encode(), version.encode()))

    def broken(self, path, version):
        with open(path, "w", encoding="ascii") as out:
            out.write(f"#!/bin/sh\n[ \"$1\" = version ] && echo 'mk {version} (commit unknown)'\n")
        os.chmod(path, 0o755)

    def keys(self, name):
        """The file of a private key, and its public half."""
        path = os.path.join(self.releases, name + ".key")
        subprocess.run(["openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", path], check=True)
        public = subprocess.run(["openssl", "pkey", "-in", path, "-pubout"], capture_output=True, text=True, check=True)
        return path, public.stdout

    def sign(self, version, key):
        sums = os.path.join(self.releases, version, "sha256sums")
        subprocess.run(["openssl", "dgst", "-sha256", "-sign", key, "-out", sums + ".sig", sums], check=True)

    def serve(self, folder):
        server = http.server.ThreadingHTTPServer(("0.0.0.0", 0), functools.partial(Quiet, directory=folder))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"http://{fixture.lab.NETWORK}.1:{server.server_address[1]}"

    def prepare(self, host):
        """Gives the host its own files and a service manager."""
        log = os.path.join(host.folder, "mk.log")
        layers = os.path.join(host.folder, "layers")
        for name in ("usr/local", "etc"):
            upper, work = (os.path.join(layers, kind, name) for kind in ("upper", "work"))
            os.makedirs(upper)
            os.makedirs(work)
            host.run("mount", "-t", "overlay", "own", "-o", f"lowerdir=/{name},upperdir={upper},workdir={work}", f"/{name}")
        host.run("mkdir", "-p", "/etc/mk")
        for folder in ("/run", "/etc/mk"):  # without the settings of this machine's mk
            host.run("mount", "-t", "tmpfs", "own", folder)
        host.run("mkdir", "-p", "/run/systemd/system", "/usr/local/bin")
        host.run("sh", "-c", f"cat > /usr/local/bin/systemctl << 'END'\n{SYSTEMCTL.replace('LOG', log)}\nEND\n"
                             "chmod 755 /usr/local/bin/systemctl")

    def install_agent(self, cluster, host, url, script=SCRIPT):
        flags = cluster.node_flags(host, os.path.join(host.folder, "data"))
        said = host.run("env", "INSTALL_MK_URL=" + url, "MK_TOKEN=" + cluster.token(), "sh", script, "agent", "--join",
                        f"https://{cluster.host.address}:{PORT}", *flags)
        self.assertIn("mk runs", said.stdout)


class UpgradePlans(Releases):
    def test_a_node_takes_the_release_that_runs_and_goes_back_from_one_that_does_not(self):
        cluster = Cluster(fixture.lab, "planner", agent=False).start()
        self.addCleanup(cluster.host.end)
        self.version = cluster.api.get("/version")["gitVersion"]
        self.releases = os.path.join(cluster.host.folder, "releases")
        os.mkdir(self.releases)
        self.url = self.serve(self.releases)
        host = fixture.lab.host("edge")
        self.addCleanup(host.end)
        self.prepare(host)
        host.run("touch", "/etc/mk/mk.yaml")  # it was a server once, which an agent's installation must not wait for
        self.install_agent(cluster, host, self.release(self.version, self.program))
        cluster.wait_ready(host.name)
        node = "/api/v1/nodes/" + host.name
        runs = lambda: cluster.api.get(node)["status"]["nodeInfo"]["kubeletVersion"]  # noqa: E731
        said = lambda: cluster.api.get(PLANS + "/all")["status"]["conditions"][0]  # noqa: E731

        bad, good, best = (self.version[:-1] + str(int(self.version[-1]) + step) for step in (-1, 1, 2))
        spec = {"version": bad, "url": self.release(bad, lambda path: self.broken(path, bad))}
        front = Redirector(self, f"{fixture.lab.NETWORK}.1", self.url)
        host.run("sh", "-c", f"cat {front.certificate} >> /etc/ssl/certs/ca-certificates.crt")
        cluster.api.create(PLANS, plan("all", version=bad, url=f"{front.url}/{bad}"))
        eventually(lambda: "redirects to an address without TLS" in said()["message"], 60, "the refusal of the redirect")
        (key, public), (_, other) = self.keys("a"), self.keys("b")
        self.sign(bad, key)
        # A node's annotation does not override the selector.
        cluster.api.create(PLANS, {"apiVersion": "upgrade.mk.io/v1", "kind": "Plan", "metadata": {"name": "others"},
                                   "spec": {**spec, "publicKey": public, "nodeSelector": {"matchLabels": {"pool": "other"}}}})

        def refusal():
            cluster.api.patch("merge", node, {"metadata": {"annotations": {"upgrade.mk.io/plan": "others"}}})
            return events(cluster, "PlanRefused")

        self.assertIn("its nodeSelector does not select this node", eventually(refusal, 30, "the event")[0])
        self.assertFalse(os.path.exists(os.path.join(host.folder, "data/agent/upgrade")))
        cluster.api.delete(PLANS + "/others")
        # The plan's key takes precedence over the one that the install script has kept.
        host.run("sh", "-c", 'printf %s "$0" > /etc/mk/release.pub', other)
        cluster.api.patch("merge", PLANS + "/all", {"spec": {**spec, "publicKey": public}})
        eventually(lambda: (now := said())["reason"] == "WentBack" and "redirects" not in now["message"], 60,
                   "the end of the plan")
        self.assertRegex(said()["message"], f"^{host.name} went back to .*: .*previous release was restored; change the plan")
        cluster.wait_ready(host.name)
        self.assertEqual(runs(), self.version)

        spec = {"version": good, "url": self.release(good, lambda path: self.program(path, good))}
        self.sign(good, key)
        cluster.api.patch("merge", PLANS + "/all", {"spec": {**spec, "publicKey": other, "cordon": True}})
        eventually(lambda: "not signed with the plan's publicKey" in said()["message"], 60, "the refusal")
        program, marker = os.path.join(self.releases, good, "mk-linux-" + ARCHITECTURE), os.path.join(host.folder, "marker")
        os.rename(program, program + ".real")
        with open(program, "w", encoding="ascii") as out:
            out.write(f"#!/bin/sh\ntouch {marker}\n")
        cluster.api.patch("merge", PLANS + "/all", {"spec": {**spec, "publicKey": public + "\n"}})  # a plan of its own
        eventually(lambda: f"mk-linux-{ARCHITECTURE} at {spec['url']} is damaged" in said()["message"], 60, "the refusal")
        self.assertFalse(os.path.exists(marker))
        os.rename(program + ".real", program)
        host.run("touch", "/run/slow")
        cluster.api.patch("merge", PLANS + "/all", {"spec": {**spec, "publicKey": public}})
        eventually(lambda: said()["status"] == "True", 60, "the upgrade")
        self.assertEqual(said()["message"], f"1 of 1 nodes run {good}")
        self.assertEqual(runs(), good)
        eventually(lambda: "upgrade.mk.io/plan" not in cluster.api.get(node)["metadata"]["annotations"], 20,
                   "the end of its turn")
        eventually(lambda: not os.path.exists(os.path.join(host.folder, "data/agent/upgrade")), 20, "no files are left")
        # The script that looks for the node's word only after the turn has ended still finds it, and keeps the release.
        self.assertEqual(host.run("find", "/usr/local", "-name", "*.before").stdout, "")
        self.assertIn(good, host.run("/usr/local/bin/mk", "version").stdout)

        host.run("rm", "/run/slow")
        self.release(best, lambda path: self.program(path, best))
        self.sign(best, key)
        github = GitHub(self, f"{fixture.lab.NETWORK}.1")
        files = {path.name: path.read_bytes() for path in pathlib.Path(self.releases, best).iterdir()}
        github.add(best, {**files, "release.json": release_file(best, github.download_url(best))})
        cluster.api.patch("merge", PLANS + "/all", {"spec": {"version": None, "url": None,
                                                             "channel": github.releases_url + "/latest"}})
        eventually(lambda: said()["message"] == f"1 of 1 nodes run {best}", 60, "the upgrade by the channel")
        self.assertEqual(runs(), best)
        eventually(lambda: not os.path.exists(os.path.join(host.folder, "data/agent/upgrade")), 20, "no files are left")

        # A captive portal answers the node, while the controller reaches a channel on a static server.
        github.portal = b"<html>Please log in</html>"
        os.mkdir(self.releases + "/stable")
        pathlib.Path(self.releases, "stable/release.json").write_bytes(release_file("v9.0.0+mk.1", github.url))
        cluster.api.patch("merge", PLANS + "/all", {"spec": {"channel": self.url + "/stable"}})
        self.assertIn("is not a list of checksums", eventually(lambda: events(cluster, "UpgradeDelayed"), 30, "the event")[0])
        self.assertEqual((said()["reason"], runs()), ("InProgress", best))
        self.assertIn("waiting for the download on: " + host.name, said()["message"])
        self.assertFalse(cluster.api.get(node)["spec"].get("unschedulable"))


class Drains(unittest.TestCase):
    """The controller alone. The test stands in for the node."""

    def test_a_node_is_drained_before_its_turn_and_uncordoned_after_it(self):
        cluster = Cluster(fixture.lab, "drainer", agent=False, flags=["--kube-controller-manager-arg",
                                                                      "node-monitor-grace-period=1h"]).start()
        self.addCleanup(cluster.host.end)
        api, node, pods = cluster.api, "/api/v1/nodes/till", "/api/v1/namespaces/default/pods"
        budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
        ready = {"conditions": [{"type": "Ready", "status": "True"}]}
        api.create("/api/v1/nodes", {"metadata": {"name": "till"}, "status": {**ready, "nodeInfo": {"kubeletVersion": "v1.0.0"}}})
        pod = fixture.pod("p")
        pod["spec"]["nodeName"] = "till"
        eventually(lambda: api.create(pods, pod), 30, "the service account")
        api.patch("merge", pods + "/p/status", {"status": {**ready, "phase": "Running"}})
        api.create(budgets, {"metadata": {"name": "b"}, "spec": {"minAvailable": 1, "selector": {}}})

        def state():
            found = api.get(node)
            return found["spec"].get("unschedulable", False), "upgrade.mk.io/plan" in found["metadata"].get("annotations", {})

        def said():
            return api.get(PLANS + "/all")["status"]["conditions"][0]["message"]

        def download(written):
            eventually(lambda: "upgrade.mk.io/download" in api.get(node)["metadata"]["annotations"], 30, "the request")
            plan_id = "{uid}/{generation}".format(**written["metadata"])
            api.patch("merge", node, {"metadata": {"annotations": {"upgrade.mk.io/downloaded": plan_id}}})

        download(eventually(lambda: api.create(PLANS, plan("all", version="v2.0.0", url="https://r", drain={})), 30, "Plans"))
        eventually(lambda: "till cannot be drained: pod default/p has no controller" in said() and state() == (False, False))
        download(api.patch("merge", PLANS + "/all", {"spec": {"drain": {"force": True, "gracePeriod": 0}}}))
        self.assertIn("disruption budget", eventually(lambda: events(cluster, "DrainBlocked"), 30, "the event")[0])
        self.assertEqual(state(), (True, False))
        as_node = {"Impersonate-User": "system:node:till", "Impersonate-Group": "system:nodes"}
        for code, key, value in ((403, "cordoned", None), (403, "cordoned", "all 2999-01-01T00:00:00Z"), (200, "other", "x")):
            api.expect(code, "PATCH", node, {"metadata": {"annotations": {"upgrade.mk.io/" + key: value}}}, headers=as_node,
                       content_type="application/merge-patch+json")
        api.delete(budgets + "/b")
        eventually(lambda: state() == (True, True), 30, "the node's turn")
        self.assertEqual(api.get(pods)["items"], [])
        api.patch("merge", node + "/status", {"status": {"nodeInfo": {"kubeletVersion": "v2.0.0"}}})
        eventually(lambda: state() == (False, False), 30, "the end of the turn")

        api.patch("merge", node, {"spec": {"unschedulable": True}})
        download(api.patch("merge", PLANS + "/all", {"spec": {"version": "v3.0.0"}}))
        eventually(lambda: state() == (True, True), 30, "the second turn")
        api.delete(PLANS + "/all")
        eventually(lambda: "upgrade.mk.io/cordoned" not in api.get(node)["metadata"]["annotations"])
        self.assertTrue(state()[0], "the operator's cordon stays")

    def test_a_node_is_cordoned_only_while_it_has_the_release(self):
        cluster = Cluster(fixture.lab, "fetcher", agent=False, flags=["--kube-controller-manager-arg",
                                                                      "node-monitor-grace-period=1h"]).start()
        self.addCleanup(cluster.host.end)
        api, node, prefix = cluster.api, "/api/v1/nodes/till", "upgrade.mk.io/"
        api.create("/api/v1/nodes", {"metadata": {"name": "till"}, "status": {
            "conditions": [{"type": "Ready", "status": "True"}], "nodeInfo": {"kubeletVersion": "v1.37.3+mk.4"}}})

        def annotate(key, value, code=200):
            api.expect(code, "PATCH", node, {"metadata": {"annotations": {prefix + key: value}}},
                       headers={"Impersonate-User": "system:node:till", "Impersonate-Group": "system:nodes"},
                       content_type="application/merge-patch+json")

        def wait_annotations(*keys):
            def present():
                return {key.removeprefix(prefix) for key in api.get(node)["metadata"].get("annotations", {}) if prefix in key}

            eventually(lambda: present() == set(keys), 30, f"the annotations {keys}")
            self.assertEqual(api.get(node)["spec"].get("unschedulable", False), "cordoned" in keys)

        annotate("download", "all", 403)
        made = eventually(lambda: api.create(PLANS, plan("all", version="v2.0.0", url="https://r", drain={})), 30, "Plans")
        wait_annotations("download")
        annotate("downloaded", "another/1")
        wait_annotations("download")
        annotate("downloaded", made["metadata"]["uid"] + "/1")
        wait_annotations("download", "downloaded", "cordoned", "plan")
        annotate("downloaded", None)  # as after a restart
        wait_annotations("download")
        api.delete(PLANS + "/all")
        wait_annotations()


class Channels(unittest.TestCase):
    """The controller alone, with a clock that the test advances to the next poll."""

    def setUp(self):
        self.cluster = Cluster(fixture.lab, "follower", agent=False).with_clock().start()
        self.addCleanup(self.cluster.host.end)
        self.until_next_poll = 0
        eventually(lambda: self.cluster.api.request("GET", PLANS).status == 200, 30, "the definition of Plans")

    def poll(self, version, status, message=""):
        """The clock advances only between polls, because a request that is under way would time out."""
        self.cluster.clock.advance(self.until_next_poll)
        self.until_next_poll = 15 * 60 if status == "True" else 60

        def is_polled():
            found = self.cluster.api.get(PLANS + "/all")["status"]
            resolved = next(each for each in found["conditions"] if each["type"] == "LatestResolved")
            assert (found["latestVersion"], resolved["status"]) == (version, status), found
            assert message in resolved.get("message", ""), found
            return found

        return eventually(is_polled, 30, "the poll")

    def test_a_channel_is_polled_and_its_faults_are_reported(self):
        for spec in ({}, {"version": "v1"}, {"url": "https://r"}, {"channel": "https://r", "url": "https://r"}):
            self.assertIn("set channel, or version and url", self.cluster.api.request("POST", PLANS, plan("all", **spec)).text)
        github = GitHub(self, f"{fixture.lab.NETWORK}.1")
        self.cluster.api.create(PLANS, plan("all", channel=github.releases_url + "/latest/download", publicKey="unused"))
        self.poll("", "False", "/release.json answers 404")
        first, second = "v1.37.3+mk.8", "v1.37.3+mk.9"
        earlier = github.add(first, {"release.json": release_file(first, github.download_url(first))})
        self.assertEqual(self.poll(first, "True")["latestURL"], github.releases_url + "/download/v1.37.3%2Bmk.8")
        github.add(second, {"release.json": release_file(second, github.download_url(second))})
        self.poll(second, "True")
        for github.portal, message in ((b"<html>Please log in</html>", "it is not a JSON object"), (b"<p>" * 9000, "too large")):
            status = self.poll(second, "False", message)
            self.assertEqual(status["conditions"][0]["reason"], "NotResolved")
            self.assertNotIn("log in", json.dumps(status))
        github.portal, github.latest = None, earlier
        self.poll(first, "True")
        self.assertEqual(eventually(lambda: events(self.cluster, "ChannelWentBack"), 10, "the event"),
                         [f"the channel went back from {second} to {first}; no node is downgraded"])
        self.assertEqual(len(events(self.cluster, "ResolveFailed")), 2)
        github.shutdown()
        github.server_close()
        self.poll(first, "False", "connect")

    def test_a_plan_without_tls_and_a_key_is_refused(self):
        api, url = self.cluster.api, f"http://{fixture.lab.NETWORK}.1:1"
        for spec in ({"channel": url}, {"channel": url, "publicKey": ""}, {"version": "v1", "url": url}):
            self.assertIn("needs publicKey", api.request("POST", PLANS, plan("all", **spec)).text)
        api.create(PLANS, plan("all", channel=url, publicKey="unused"))
        with self.assertRaisesRegex(AssertionError, "needs publicKey"):
            api.patch("merge", PLANS + "/all", {"spec": {"publicKey": None}})

    def test_the_definition_of_an_earlier_release_gets_the_new_fields(self):
        definition = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/plans.upgrade.mk.io"
        spec = "/spec/versions/0/schema/openAPIV3Schema/properties/spec"
        self.cluster.api.patch("json", definition, [{"op": "remove", "path": spec + "/x-kubernetes-validations"},
                                                    {"op": "remove", "path": spec + "/properties/channel"},
                                                    {"op": "add", "path": spec + "/required", "value": ["url", "version"]}])
        self.cluster.stop()
        self.cluster.start()
        channel = f"https://{fixture.lab.NETWORK}.1:1"
        eventually(lambda: self.cluster.api.request("GET", "/readyz").status == 200, 30, "readiness")
        self.assertEqual(self.cluster.api.create(PLANS, plan("all", channel=channel))["spec"]["channel"], channel)

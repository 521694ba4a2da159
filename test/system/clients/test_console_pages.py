"""The console's pages of objects, its lists, search, manifests, actions and keys, in a real browser."""

import json
import pathlib
import re
import unittest

from lab import fixture
from lab.browser import Browser
from lab.cluster import Cluster, must_be_ready
from lab.fixture import deployment, pod
from lab.manual import shell
from lab.wait import eventually
from test_console import start_console

CORE = "/api/v1/namespaces/default"
APPS, BATCH, NETWORK, POLICY, RBAC, GATEWAY = (f"/apis/{group}/v1/namespaces/default" for group in (
    "apps", "batch", "networking.k8s.io", "policy", "rbac.authorization.k8s.io", "gateway.networking.k8s.io"))

SHOP = """
{apiVersion: v1, kind: ConfigMap, metadata: {name: prices, labels: {app: web}}, data: {soup: "4"}}
---
{apiVersion: v1, kind: Secret, metadata: {name: key}, stringData: {word: sesame}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}}
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: share}, spec: {hard: {secrets: 9}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: orders}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop}
spec:
  tls: [{hosts: [shop.example], secretName: key}]
  rules:
  - host: shop.example
    http: {paths: [{path: /cart, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec: {gatewayClassName: other, listeners: [{name: plain, port: 8000, protocol: HTTP}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: till}
spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: web, port: 80}]}]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: tills}
spec: {podSelector: {matchLabels: {app: web}}, ingress: [{from: [{podSelector: {matchLabels: {app: till}}}]}]}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: one}
spec: {maxReplicas: 1, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: looks}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects: [{kind: ServiceAccount, name: default}]
"""

# The kind has the name of a built-in one, and the manifest needs its own namespace and definition.
CUSTOM = """
# A comment alone is no object.
---
{apiVersion: v1, kind: Namespace, metadata: {name: kitchen}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: services.meals.example}
spec:
  group: meals.example
  scope: Namespaced
  names: {kind: Service, plural: services}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
    additionalPrinterColumns: [{name: Guests, type: integer, jsonPath: .spec.guests}]
---
apiVersion: v1
kind: List
items:
- apiVersion: meals.example/v1
  kind: Service
  metadata: {name: lunch, namespace: kitchen}
  spec: {guests: 12, mode: 0644, open: yes}
  status:
    conditions: [{type: Laid, status: "True", message: all tables are laid}]
"""

CLIPPED = """[document.documentElement, ...document.querySelectorAll('#app *')]
  .filter((each) => each.clientWidth && each.scrollWidth > each.clientWidth + 1).map((each) => each.outerHTML.slice(0, 200))"""


def workload(kind, name, **more):
    made = deployment(name, **more) | {"kind": kind}
    if kind == "DaemonSet":
        del made["spec"]["replicas"]
    return made


class Pages(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "pages")
        host = cls.cluster.host
        cls.addClassCleanup(host.end)
        # The volume is full from the start, because the kubelet caches its measurements.
        host.run("sh", "-ec", f"cd {host.folder}; mkdir small; mount -t tmpfs -o size=4m none small; fallocate -l 4M small/all")
        cls.cluster.flags += ["--default-local-storage-path", host.folder + "/small"]
        cls.api = cls.cluster.start().with_node().api
        cls.cluster.mk_kubectl("apply", "-f", "-", stdin=SHOP)
        cls.api.create(APPS + "/deployments", deployment(
            "web", 1, ["sh", "-c", "busybox seq 700; exec httpd -f -p 8080"],
            {"volumes": [{"name": "orders", "persistentVolumeClaim": {"claimName": "orders"}}]},
            volumeMounts=[{"name": "orders", "mountPath": "/orders"}], envFrom=[{"configMapRef": {"name": "prices"}}],
            readinessProbe={"tcpSocket": {"port": 8080}, "periodSeconds": 1}))
        cls.api.create(APPS + "/statefulsets", workload(
            "StatefulSet", "greedy", command=["sh", "-c", "a=a; while true; do a=$a$a; done"],
            resources={"limits": {"memory": "16Mi"}}))
        cls.desk = fixture.lab.host("desk3")
        cls.addClassCleanup(cls.desk.end)
        cls.browser = Browser(cls.desk)
        cls.addClassCleanup(cls.browser.end)
        cls.page = cls.browser.open(start_console(cls.desk, "console", cls.cluster.kubeconfig))
        cls.page.click("Allow changes")
        eventually(lambda: must_be_ready(cls.cluster.pods("default", "app=web")[0]), 40, "the pod of web")
        cls.web = cls.cluster.pods("default", "app=web")[0]["metadata"]["name"]

    def tearDown(self):
        self.page.press("Escape")
        self.show("/nowhere", "no such page")
        self.assertEqual(self.page.problems(), [])

    def show(self, path, *texts):
        self.page.run(f"location.hash = {path!r}")
        self.page.sees(*texts)

    def texts(self, selector):
        return self.page.run(f"[...document.querySelectorAll({selector!r})].map((each) => each.innerText)")

    def wait_texts(self, selector, expected):
        eventually(lambda: self.assertEqual(self.texts(selector), expected) is None, 20, selector)

    def wait_match(self, pattern):
        eventually(lambda: self.assertRegex(self.page.text(), pattern) is None, 40, pattern)

    def wait_place(self, path):
        eventually(lambda: self.assertEqual(self.page.run("location.hash"), "#" + path) is None, 20, path)

    def exists(self, path):
        return self.api.request("GET", path).status == 200

    def test_each_kind_shows_its_facts_and_links_and_fits_a_phone(self):
        self.page.resize(390, 800)
        self.addCleanup(self.page.resize)
        web, service, claim = f"{CORE}/pods/{self.web}", CORE + "/services/web", CORE + "/persistentvolumeclaims/orders"
        volume = "/api/v1/persistentvolumes/" + self.api.get(claim)["spec"]["volumeName"]
        node, view = f"/api/v1/nodes/{self.cluster.host.name}", "/apis/rbac.authorization.k8s.io/v1/clusterroles/view"
        for path, facts, links in (
            (NETWORK + "/ingresses/shop", ["shop.example", "/cart", "Prefix"], [service, CORE + "/secrets/key"]),
            (service, ["app=web", "80/TCP", "8080"], [web, NETWORK + "/ingresses/shop", GATEWAY + "/httproutes/till"]),
            (GATEWAY + "/httproutes/till", ["PathPrefix /"], [service, GATEWAY + "/gateways/edge"]),
            (GATEWAY + "/gateways/edge", ["8000/HTTP"], [GATEWAY + "/httproutes/till"]),
            (NETWORK + "/networkpolicies/tills", ["pods with app=till in this namespace"], [web]),
            (web, ["TCP :8080 every 1 s", "main: /orders"], [node, service, claim, CORE + "/configmaps/prices"]),
            (APPS + "/deployments/web", ["1 of 1 ready", "RollingUpdate", "Autoscalers 1"], [web, service, claim]),
            ("/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers/one", ["MaxPods"], [APPS + "/deployments/web"]),
            (CORE + "/configmaps/prices", ["soup"], [web]),
            (CORE + "/secrets/key", ["Opaque", "word"], [NETWORK + "/ingresses/shop"]),
            (claim, ["ReadWriteOnce"], [web, volume]),
            (volume, ["Reclaim policy", "/small/"], [claim, node]),
            ("/apis/storage.k8s.io/v1/storageclasses/local-path", ["WaitForFirstConsumer"], [claim]),
            (CORE + "/serviceaccounts/default", ["Token in pods"], [web, RBAC + "/rolebindings/looks"]),
            (RBAC + "/rolebindings/looks", ["Subjects"], [view, CORE + "/serviceaccounts/default"]),
            (view, ["get, list, watch"], [RBAC + "/rolebindings/looks"]),
            (CORE + "/resourcequotas/share", ["1 of 9"], []),
            (CORE, ["Quotas 1"], [web, service]),
            (node, ["Allocatable"], [web]),
            ("/api/v1/persistentvolumeclaims", ["Status Bound", "Capacity 1Mi", volume.rpartition("/")[2]], [claim]),
            ("/api/v1/nodes", ["Status Ready"], [node]),
            ("/api/v1/events", ["Only warnings"], [web]),
        ):
            with self.subTest(path=path):
                self.show(path, *facts)
                for link in links:
                    eventually(lambda: self.texts(f'main a[href="#{link}"]'), 10, link)
                self.assertEqual(self.page.run(CLIPPED), [])
                self.assertNotRegex(self.page.run("document.body.textContent"), r"undefined|NaN|\[object|sesame")

    def test_the_last_exit_and_the_finding_are_on_the_pages_of_a_pod_and_its_workload(self):
        self.show(CORE + "/pods/greedy-0", "Last exit\nOOMKilled, exit code 137", "limit 16Mi")
        self.wait_texts(".finding h2 a", ["pod default/greedy-0"])
        self.page.click("StatefulSet greedy")
        self.page.sees("Strategy")
        self.wait_texts(".finding h2 a", ["pod default/greedy-0"])
        self.wait_texts(f'.consequences a[href="#{APPS}/statefulsets/greedy"]', ["statefulset default/greedy"])
        cure = eventually(lambda: [each["cure"] for each in self.cluster.doctor() if "greedy-0" in each["about"]], 20, "its cure")
        command, _, comment = cure[0].partition("    # ")
        self.wait_texts(".cure b, .cure code, .cure p", ["Decision", comment, command])

    def test_events_are_newest_first_and_whole(self):
        messages = [f"number {day}: " + "a long message " * 20 + "ends" for day in (1, 2, 3)]
        for day in (2, 3, 1):
            self.api.create(CORE + "/events", {
                "metadata": {"generateName": "told-"}, "reason": "Told", "message": messages[day - 1],
                "type": "Warning" if day == 2 else "Normal", "lastTimestamp": f"2020-01-0{day}T00:00:00Z",
                "involvedObject": {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "namespace": "default",
                                   "name": "tills"}})
        self.page.click("Events")
        self.page.sees("Only warnings")
        self.page.press("/", *"told")
        self.wait_texts(".event p", messages[::-1])
        self.assertEqual(self.page.run(CLIPPED), [])
        self.page.click("Only warnings")
        self.wait_texts(".event p", [messages[1]])
        self.page.click("NetworkPolicy default/tills")
        self.wait_place(NETWORK + "/networkpolicies/tills")

    def test_usage_is_in_lists_and_plots_have_axes(self):
        self.show("/api/v1/pods")
        self.wait_match(self.web + r"\s+default\s+1/1\s+Running\s+0\s+pages\d+\s+\d+m\s+[\d.]+ [KM]iB")
        self.show("/api/v1/nodes")
        self.wait_match(r"\d+m \(\d+ %\)\s+[\d.]+ [MG]iB \(\d+ %\)")
        self.page.click(self.cluster.host.name)
        self.wait_match(r"Memory \d+ %.*\n100 %\n50 %\n0 %(\n\d\d:\d\d\S*){3}")
        for path, title in (("/api/v1/persistentvolumeclaims", "Claims 1"), ("/api/v1/persistentvolumes", "Reclaim Policy"),
                            (CORE + "/persistentvolumeclaims/orders", "Used by")):
            self.show(path, title)
            self.wait_texts(".bad:has(> .meter)", ["100 %, full"])

    def test_backups_and_mirrors_appear_once_they_exist(self):
        self.show("/api/v1/persistentvolumes", "default/orders")
        self.wait_texts(".tabs a", ["Claims", "Volumes", "Classes", "Trash"])
        self.cluster.mk_kubectl("annotate", "pv", "--all", "mk.io/last-backup=2020-01-01T00:00:00Z")
        self.assertIn("2020-01-01T00:00:00Z", shell(self.cluster, "mk volume list").stdout)
        self.page.click("Backups")
        self.wait_match(r"default/orders\s+\d+d ago\s+Bound")
        # Real copies need DRBD in the kernel. mk reads this record too, and must describe it in the same words.
        record = {"slot": 1, "primary": "left", "copies": [
            {"node": "left", "id": "a" * 12, "state": "Current", "disk": "UpToDate"},
            {"node": "right", "id": "b" * 12, "state": "Joining", "disk": "Inconsistent", "percent": 40}]}
        for name in ("left", "right"):
            self.api.create("/api/v1/nodes", {"metadata": {"name": name}, "spec": {"unschedulable": True}})
            self.addCleanup(self.api.delete, "/api/v1/nodes/" + name)
        self.api.create("/api/v1/persistentvolumes", {
            "metadata": {"name": "twice", "annotations": {"mk.io/mirror": json.dumps(record)},
                         "labels": {"mk.io/mirror-node-0": "left", "mk.io/mirror-node-1": "right"}},
            "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/absent"}}})
        self.addCleanup(self.api.delete, "/api/v1/persistentvolumes/twice")
        self.page.click("Mirrored volumes")
        self.page.sees("left Current in use", "right Syncing 40%")
        self.assertRegex(shell(self.cluster, "mk volume list").stdout, r"in use +left +Current\n.*right +Syncing 40%")
        self.page.click("Backups")
        record["copies"][1].update(state="Current", disk="UpToDate", percent=-1)
        for primary, disk, node in (("right", "UpToDate", "right"), ("", "UpToDate", "left"), ("", "Missing", "right")):
            record["primary"], record["copies"][0]["disk"] = primary, disk
            self.cluster.mk_kubectl("annotate", "--overwrite", "pv", "twice", "mk.io/mirror=" + json.dumps(record))
            self.wait_match(node + r"\s+twice")
            listed = json.loads(shell(self.cluster, "mk volume list -o json").stdout)["items"]
            self.assertIn(node, [each["node"] for each in listed])

    def dry_run(self, manifest, *texts):
        self.show("/create", "Dry run")
        self.page.run("document.querySelector('textarea').focus(); document.activeElement.select()")
        self.page.call("Input.insertText", text=manifest)
        self.page.press("Ctrl-Enter")
        self.page.sees(*texts)

    def test_a_manifest_is_applied_after_its_dry_run_and_a_custom_resource_shown(self):
        self.dry_run(CUSTOM, "Namespace kitchen would be created", "Service lunch unchecked")
        self.assertFalse(self.exists("/api/v1/namespaces/kitchen"))
        self.page.click("Apply")
        self.page.click("Service kitchen/lunch")
        self.page.sees("Guests\n12", "guests: 12\nmode: 420\nopen: true", "all tables are laid")
        self.dry_run(CUSTOM.replace("12", "13"), "Namespace kitchen unchanged", "-   guests: 12", "+   guests: 13")
        self.show("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/services.meals.example", "v1 (stored)", "lunch")

    def test_a_bad_manifest_is_explained_and_a_conflict_needs_consent(self):
        good = 'apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: prices\ndata:\n  soup: "5"\n'
        for manifest, message in ((f"```yaml\n{good}```", "Line 1 is a code fence"),
                                  (good.replace("  ", "\t"), "Tabs are not allowed"),
                                  (good.replace("  ", "\u00a0\u00a0"), "Line 4 is indented with no-break spaces"),
                                  (good.replace("kind", "sort"), "line 1 has no kind"), ("# nothing", "has no objects"),
                                  (good.replace("prices", "2048"), "needs quotes around its metadata.name"),
                                  (good.replace("ConfigMap", "Map"), "no kind Map in v1"),
                                  (good.replace("\ndata", "\ndada"), "dada"), (good, ".data.soup")):
            self.dry_run(manifest, message)
            self.wait_texts("button:disabled", ["Apply"])
        self.page.click("Take over conflicting fields")
        self.page.click("Dry run")
        self.page.click("Apply")
        self.page.sees("ConfigMap default/prices changed")
        self.assertEqual(self.api.get(CORE + "/configmaps/prices")["data"], {"soup": "5"})
        self.dry_run(json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"generateName": "any-"}}, indent="\t"),
                     "would be created")

    def test_search_finds_names_labels_and_kinds(self):
        self.page.press("Ctrl-k", *"app=web")
        self.page.sees("prices\nConfigMap in default", self.web + "\nPod in default", "3 results")
        self.page.press("Escape")
        for query, first, path in (("tills", "tills", NETWORK + "/networkpolicies/tills"),
                                   ("svc web", "web", CORE + "/services/web"), ("no", "nodes", "/api/v1/nodes")):
            self.wait_texts("dialog", [])
            self.page.press(":", *query)
            eventually(lambda: self.texts("[aria-selected=true]")[0].split()[0] == first, 20, query)
            self.page.press("Enter")
            self.wait_place(path)

    def test_keys_lead_to_a_log_which_is_downloaded_whole(self):
        self.page.press("?")
        self.page.sees("Filter the list or the log")
        self.page.press("Escape", "3")
        self.page.sees("greedy-0")
        self.page.press("/", *"app=web")
        self.wait_texts("[data-row]", [self.web])
        self.page.press("Escape", "j", "Enter")
        self.page.sees("Containers")
        self.page.press("l")
        self.page.sees("700")
        self.page.save_downloads_in(self.desk.folder)
        self.page.click("Download")
        whole = "".join(f"{number}\n" for number in range(1, 701))
        eventually(lambda: pathlib.Path(self.desk.folder, self.web + ".log").read_text() == whole, 20, "the whole log")

    def test_keys_scale_and_delete(self):
        path = APPS + "/deployments/idle"
        self.api.create(APPS + "/deployments", deployment("idle", 0, spec={"schedulerName": "none"}))
        self.show(path, "0 of 0 ready")
        self.page.press("r", "2", "Enter")
        self.page.click("Scale", "dialog button")
        self.page.sees("0 of 2 ready")
        self.page.press("Escape", "Delete")
        self.wait_texts("dialog :focus", ["Close"])
        self.page.click("Delete", "dialog button")
        self.wait_place(APPS + "/deployments")
        self.assertFalse(self.exists(path))

    def test_a_cronjob_is_started_and_its_job_deleted_with_its_pod(self):
        template = {"metadata": {"labels": {"app": "report"}}, "spec": pod("", ["true"], spec={"restartPolicy": "Never"})["spec"]}
        self.api.create(BATCH + "/cronjobs", {"metadata": {"name": "report"}, "spec": {
            "schedule": "0 3 * * *", "suspend": True, "jobTemplate": {"spec": {"template": template}}}})
        self.show(BATCH + "/cronjobs/report", "0 3 * * *", "Suspended\nyes", "Jobs 0")
        self.page.click("Run now")
        self.page.click("Run now", "dialog button")
        self.page.sees("Succeeded\n1 of 1")
        name = re.search(r"report-manual-\w+", self.page.text()).group()
        self.page.click("CronJob report")
        self.page.click(name)
        self.page.sees("Backoff limit")
        self.page.click("Delete")
        self.page.click("Delete", "dialog button")
        self.wait_place(BATCH + "/jobs")
        eventually(lambda: not self.cluster.pods("default", "app=report"), 20, "the end of the Job's pod")

    def test_a_drain_needs_consent_and_waits_for_a_budget(self):
        agent = self.cluster.join()
        node = f"/api/v1/nodes/{agent.host.name}"
        self.addCleanup(self.api.delete, node)
        self.addCleanup(agent.host.end)
        there = {"nodeSelector": {"kubernetes.io/hostname": agent.host.name}, "terminationGracePeriodSeconds": 0}
        self.api.create(CORE + "/persistentvolumeclaims", {"metadata": {"name": "local"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}})
        volumes = [{"name": "local", "persistentVolumeClaim": {"claimName": "local"}}]
        self.api.create(CORE + "/pods", pod("alone", spec=there | {"volumes": volumes}))
        for path, body in (
            (APPS + "/daemonsets", workload("DaemonSet", "daemon", spec=there)),
            (APPS + "/statefulsets", workload("StatefulSet", "cache", spec=there | {"volumes": [{"name": "a", "emptyDir": {}}]})),
            (POLICY + "/poddisruptionbudgets",
             {"metadata": {"name": "keep"}, "spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "cache"}}}}),
        ):
            self.addCleanup(self.api.delete, f"{path}/{self.api.create(path, body)['metadata']['name']}")
        self.show(APPS + "/daemonsets/daemon", "1 of 1 ready")
        daemon = self.cluster.pods("default", "app=daemon")[0]["metadata"]["name"]
        self.show(POLICY + "/poddisruptionbudgets/keep", "1, and 1 needed")
        self.show(node, "Pods 3")
        self.page.click("Drain")
        self.page.sees("they stay Pending until it is uncordoned: default/alone")
        for question, name in (("Leave the pods of DaemonSets running", daemon),
                               ("Delete the data in emptyDir volumes", "cache-0"),
                               ("Delete pods that no controller will replace", "alone")):
            self.page.sees(f"{question}\n\ndefault/{name}\n")
            self.assertEqual(self.texts("dialog :disabled"), ["Drain"])
            self.page.click(question)
        self.assertNotIn("unschedulable", self.api.get(node)["spec"])
        self.page.click("Drain", "dialog button")
        self.page.sees("default/alone Evicted", "default/cache-0 Waiting", "budget keep needs 1 healthy pods")
        self.page.reload()
        self.page.sees("The drain was interrupted", "default/cache-0")
        self.page.click("Drain", "dialog button")
        self.page.sees("default/cache-0 Waiting", "budget keep needs 1 healthy pods")
        must_be_ready(self.cluster.pod("default", "cache-0"))
        self.api.patch("merge", POLICY + "/poddisruptionbudgets/keep", {"spec": {"minAvailable": 0}})
        self.page.sees("The node is drained.", "SchedulingDisabled")
        self.wait_texts(".grid [data-row]", [daemon])
        self.page.click("Close")
        self.page.click("Uncordon")
        self.page.click("Uncordon", "dialog button")
        self.page.sees("Schedulable\nyes", "Pods 2")
        self.cluster.mk_kubectl("delete", "pvc", "local")
        eventually(lambda: len(self.api.get("/api/v1/persistentvolumes")["items"]) == 1, 30, "the end of its volume")
        agent.process.stop()
        self.page.reload()
        self.page.sees("The present usage is not available", "Processor unknown now")

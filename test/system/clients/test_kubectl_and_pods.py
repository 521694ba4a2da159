"""What people do to running pods with mk's own kubectl: forward ports, copy files, try a program."""

import os
import random
import re
import subprocess
import urllib.request

from lab.fixture import PodsOnSharedCluster, pod
from lab.laboratory import TOOLS
from lab.wait import eventually

SERVE = ["sh", "-c", "mkdir /www && echo hello > /www/index.html && exec httpd -f -p 8080 -h /www"]


class KubectlAndPods(PodsOnSharedCluster):
    def kubectl(self, *words, **options):
        return self.cluster.mk_kubectl("-n", self.namespace, *words, **options)

    def forward(self, *words):
        """A running port-forward, and the local port that it chose."""
        command = [self.cluster.lab.mk, "kubectl", "--kubeconfig", self.cluster.kubeconfig, "-n", self.namespace, "port-forward"]
        process = subprocess.Popen([*command, *words], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process, int(re.fullmatch(r"Forwarding from 127\.0\.0\.1:(\d+) -> 8080\n", process.stdout.readline())[1])

    def test_port_forward_leads_to_pods_until_they_are_gone(self):
        self.start(pod("web", SERVE, ports=[{"name": "http", "containerPort": 8080}],
                       readinessProbe={"httpGet": {"port": 8080}, "periodSeconds": 1}))
        self.api.create(self.core + "/services", {"metadata": {"name": "web"}, "spec": {
            "selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": "http"}]}})
        for words in (("web", ":http"), ("service/web", ":80")):
            process, port = self.forward(*words)
            for _ in range(3):
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=10) as answer:
                    self.assertEqual(answer.read(), b"hello\n")
        self.remove("web")
        with self.assertRaises(OSError):
            urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=10)
        self.assertEqual(process.wait(20), 1)
        self.assertIn("error: lost connection to pod", process.stderr.read())
        refused = self.kubectl("port-forward", "service/web", "80", "--pod-running-timeout=1s", check=False)
        self.assertIn("no pods found for service/web", refused.stderr)

    def test_programs_in_pods_are_reached_by_way_of_a_proxy(self):
        self.start(pod("web", SERVE))
        command = [self.cluster.lab.mk, "kubectl", "--kubeconfig", self.cluster.kubeconfig, "proxy", "--port=0"]
        for more, works in (([], False), (["--reject-paths=^$"], True)):
            with subprocess.Popen([*command, *more], stdout=subprocess.PIPE, text=True) as proxy:
                self.addCleanup(proxy.kill)
                server = "--server=http://" + proxy.stdout.readline().split()[-1]
                done = self.kubectl(server, "exec", "web", "--", "cat", "/www/index.html", check=False)
                self.assertEqual((done.returncode == 0, done.stdout), (works, "hello\n" if works else ""))
                url = f"{server.split('=')[1]}/api/v1/namespaces/{self.namespace}/pods/web:8080/proxy/"
                with urllib.request.urlopen(url, timeout=10) as answer:
                    self.assertEqual(answer.read(), b"hello\n")
                proxy.terminate()

    def test_cp_copies_folders_both_ways(self):
        self.start(pod("files"))
        folder = os.path.join(self.cluster.host.folder, self.namespace)
        os.makedirs(folder + "/there/below")
        for name, content in (("there/small", b"hello"), ("there/below/large", random.Random(1).randbytes(2_000_000))):
            with open(f"{folder}/{name}", "wb") as out:
                out.write(content)
        self.kubectl("cp", folder + "/there", "files:/tmp/all")
        self.kubectl("cp", folder + "/there/small", f"{self.namespace}/files:/tmp")
        self.assertEqual(self.shell("files", "cat /tmp/all/small /tmp/small"), "hellohello")
        self.kubectl("cp", "files:/tmp/all", folder + "/back")
        self.assertEqual(subprocess.run(["diff", "-r", folder + "/there", folder + "/back"], check=False).returncode, 0)
        self.assertNotEqual(self.kubectl("cp", "files:/nothing", folder + "/none", check=False).returncode, 0)

    def test_run_stays_with_a_pod_to_its_end(self):
        run = ("run", "--image", TOOLS, "--image-pull-policy=Never", "--restart=Never", "--rm", "-i")
        done = self.kubectl(*run, "tried", "--", "sh", "-c", "cat; exit 3", stdin="typed\n", check=False)
        self.assertEqual(done.returncode, 3)
        self.assertEqual(done.stdout, f'typed\npod "tried" deleted from {self.namespace} namespace\n')
        eventually(lambda: self.cluster.pods(self.namespace) == [], 20, "no pod")
        self.assertIn("--rm should only be used", self.kubectl("run", "a", "--image", TOOLS, "--rm", check=False).stderr)

    def test_go_templates(self):
        self.start(pod("a", labels={"app": "x"}))
        names = "{{range .items}}{{if not .metadata.deletionTimestamp}}{{.metadata.name}}{{\"\\n\"}}{{end}}{{end}}"
        self.assertEqual(self.kubectl("get", "pods", "-l", "app=x", "-o", "go-template=" + names).stdout, "a\n")
        self.assertEqual(self.kubectl("get", "pod", "a", "--template={{.spec.nodeName}}").stdout, self.cluster.host.name)

    def test_logs_of_several_pods_come_together(self):
        talk = "while true; do echo $HOSTNAME speaks; sleep 0.2; done"
        for name in ("a", "b"):
            self.create(pod(name, ["sh", "-c", talk], labels={"app": "talk"}))
        command = [self.cluster.lab.mk, "kubectl", "--kubeconfig", self.cluster.kubeconfig, "-n", self.namespace, "logs"]
        last = ("logs", "-l", "app=talk", "--tail=1")
        eventually(lambda: self.kubectl(*last, check=False).stdout.count("speaks") == 2, 40, "logs of both")
        with subprocess.Popen([*command, "-f", "-l", "app=talk", "--prefix"], stdout=subprocess.PIPE, text=True) as follower:
            self.addCleanup(follower.kill)
            wanted = {"[pod/a/main] a speaks\n", "[pod/b/main] b speaks\n"}
            while wanted:
                line = follower.stdout.readline()
                self.assertRegex(line, r"^\[pod/[ab]/main\] [ab] speaks\n$")
                wanted.discard(line)
            for name in ("a", "b"):
                self.api.delete(f"{self.core}/pods/{name}?gracePeriodSeconds=0")
            follower.stdout.read()
            self.assertEqual(follower.wait(40), 0)
        self.start(pod("c", labels={"app": "talk"}))
        self.start(pod("d", labels={"app": "talk"}))
        refused = self.kubectl("logs", "-f", "-l", "app=talk", "--max-log-requests=1", check=False)
        self.assertIn("attempting to follow 2 log streams, but maximum allowed concurrency is 1", refused.stderr)

    def talk(self, *words):
        """The first line that a program in a pod says to whoever types "typed" and waits for the answer."""
        command = [self.cluster.lab.mk, "kubectl", "--kubeconfig", self.cluster.kubeconfig, "-n", self.namespace]
        with subprocess.Popen([*command, *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            self.addCleanup(process.kill)
            process.stdin.write("typed\n")
            process.stdin.flush()
            return process.stdout.readline()

    def test_debug_enters_pods_copies_and_nodes(self):
        self.start(pod("app"))
        tool = ("--image", TOOLS, "--image-pull-policy=Never", "-q")
        self.assertEqual(self.talk("debug", "app", "-i", *tool, "--target=main", "--", "cat"), "typed\n")
        added = self.read("app")["spec"]["ephemeralContainers"][0]
        self.assertEqual(added["targetContainerName"], "main")
        self.assertEqual(added["securityContext"]["capabilities"]["add"], ["SYS_PTRACE"])
        self.kubectl("debug", "app", "--copy-to=copy", "-c", "tool", *tool, "--profile=netadmin", "--", "sleep", "1000")
        copy = self.read("copy")["spec"]
        self.assertEqual([each["name"] for each in copy["containers"]], ["main", "tool"])
        self.assertEqual((copy["shareProcessNamespace"], copy["containers"][1]["command"]), (True, ["sleep", "1000"]))
        node = self.cluster.host.name
        seen = self.talk("debug", f"node/{node}", "-i", *tool, "--", "sh", "-c", "read word; ls -d /host/proc")
        self.assertEqual(seen, "/host/proc\n")
        self.assertIn("unknown profile", self.kubectl("debug", "app", *tool, "--profile=none", check=False).stderr)

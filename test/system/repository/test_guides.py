"""Runs the ```sh blocks of each guide in their order, on one cluster for the guide, and checks what the guide promises.

Each test unpacks all blocks of its page or section, so a new block fails it. lab/manual.py gives the blocks the laboratory's
addresses and paths, and restarts its server in the place of a service manager.
"""

import http.client
import json
import os
import pathlib
import re
import shlex
import shutil
import socket
import ssl
import textwrap
import unittest

import guestbook_images
from lab import fixture, https
from lab.alerts import Inbox
from lab.backups import BackupCase
from lab.cluster import PORT, Agent, Cluster, must_be_ready, tail
from lab.compose import hide_engines
from lab.gateway import GROUP, certificate_secret
from lab.laboratory import tools_image, tools_layer
from lab.laptop import Laptop
from lab.manual import (DOCS, command, configure, follow, in_laboratory, installer, open_console, page_blocks, section_blocks,
                        shell, write_file)
from lab.podman import Podman
from lab.servers import roles, server_token
from lab.wait import eventually
from lab.web import NGINX, OnOwnGateway, basic
from lab.witness import Witness
from oci_image import Image, write_tarball
from test_registry import Handler, Misbehaviour

SETTINGS = "/api/v1/namespaces/kube-system/configmaps/mk-gateway"
NO_GUIDES = {"architecture.md", "building.md", "performance.md", "verification.md"}

# The sections whose commands need what the laboratory lacks. "The commands of the guides" in README.md says what.
NOT_RUN = {
    ("from-k3s.md", "Checklist"),
    ("from-k3s.md", "Going back"),
    ("from-k3s.md", "Several servers"),
    ("laptops-and-ci.md", "A throwaway cluster for tests"),
    ("laptops-and-ci.md", "Pods without root"),
    ("laptops-and-ci.md", "In a container"),
    ("mirrored-volumes.md", "Creating a volume"),
    ("mirrored-volumes.md", "Comparing the replicas"),
    ("mirrored-volumes.md", "If only one replica is left"),
    ("security.md", "SELinux"),
    ("storage.md", "Longhorn"),
    ("workloads.md", "Helm"),
}


def sections():
    """The page, the heading and the text of each section of the guides."""
    for page in sorted(DOCS.glob("*.md")):
        if page.name not in NO_GUIDES:
            for section in re.split(r"^##+ ", page.read_text(encoding="utf-8"), flags=re.M):
                yield page.name, *section.split("\n", 1)


def import_busybox(cluster, *others):
    """The laboratory has no Docker Hub. Returns the archive."""
    archive = os.path.join(cluster.host.folder, "images.tar")
    write_tarball(archive, [tools_image("docker.io/library/busybox:1.37"), *others])
    shell(cluster, "mk images import images.tar")
    return archive


def prints(cluster, block, pattern):
    """Repeats a block that only reads, until it succeeds with that output."""
    def attempt():
        said = follow(cluster, block)
        assert re.search(pattern, said, re.S), said
        return said

    return eventually(attempt, 60, pattern)


class PrivateRegistry(Handler):
    """It has every image, for the user of the images guide."""

    behaviour = Misbehaviour()

    def do_GET(self):
        if self.headers.get("Authorization") != basic("edge", "SECRET")["Authorization"]:
            return self.answer(401, b"{}", {"WWW-Authenticate": 'Basic realm="shop"'})
        self.path = self.path.replace("/library/", "/")
        return super().do_GET()


@fixture.unprivileged
class Coverage(unittest.TestCase):
    def test_every_sh_block_is_read_by_a_test(self):
        tests = "".join(path.read_text(encoding="utf-8") for path in pathlib.Path(__file__).parents[1].glob("*/test_*.py"))
        recipes = [(page, heading) for page, heading, text in sections() if "```sh" in text]
        self.assertIn(("ingress.md", "Ports"), recipes)
        self.assertEqual([(page, heading) for page, heading in recipes
                          if f'blocks("{page}")' not in tests and f'section_blocks("{page}", "{heading}")' not in tests], [])

    def test_only_the_listed_sections_have_commands_outside_sh_blocks(self):
        def has_command(text):
            return re.search(r"^ {4,}(\$|mk|kubectl|MK_\w+=\S+) ", re.sub(r"(?ms)^ *```.*?^ *```$", "", text), re.M)

        self.assertEqual({(page, heading) for page, heading, text in sections() if has_command(text)}, NOT_RUN)

    def test_no_unquoted_here_document_has_a_backtick(self):
        """The shell would run the text between backticks, and the recipe would succeed even if that command failed."""
        self.assertEqual([(page, heading) for page, heading, text in sections()
                          if any("`" in body for _, body in re.findall(r"(?ms)<<(\w+)$(.*?)^ *\1$", text))], [])


class Ingress(OnOwnGateway):
    def test_recipes(self):
        """network/test_local_names.py runs the local names, and Guides the load balancers."""
        (deploy, publish, check, create, acme, tls, events, own, password, ignore, share, _, _, _, _, _, tcp,
         ports) = page_blocks("ingress.md")
        cluster = self.cluster
        cluster.wait_ready(self.host.name)
        import_busybox(cluster)
        follow(cluster, deploy + publish)
        prints(cluster, check, rf"hello +mk +shop.example +{self.host.address} .*\nhello\n$")

        follow(cluster, create)
        self.api.patch("merge", SETTINGS, {"data": {"acme-server": "https://127.0.0.1:14000/dir"}})  # nothing listens there
        follow(cluster, acme + tls)
        self.answers("http://shop.example/", 301)
        prints(cluster, events, "CertificateFailed.*shop.example")

        _, certificate = certificate_secret(self.host, "shop", "shop.example")
        follow(cluster, own.replace("shop.crt", certificate).replace("shop.key", certificate.removesuffix("pem") + "key"))
        trusting = ssl.create_default_context(cafile=certificate)
        self.answers("https://shop.example/", tls=trusting)

        follow(cluster, password)
        self.answers("https://shop.example/", 401)
        login = basic("admin", "PASSWORD")
        self.answers("https://shop.example/", headers=login)
        cluster.mk_kubectl("annotate", "ingress", "hello", NGINX + "server-snippet=lua_code_cache off;")
        self.answers("https://shop.example/", 403, headers=login)
        follow(cluster, ignore)
        self.answers("https://shop.example/", headers=login)

        other = cluster.namespace()
        self.service("one", [self.one], namespace=other)
        self.traefik_object("Middleware", "prefix", {"addPrefix": {"prefix": "/shared"}})
        self.ingress("other", {"traefik.ingress.kubernetes.io/router.middlewares": "default-prefix@kubernetescrd"},
                     namespace=other)
        self.answers("https://other.example/", 403)
        follow(cluster, share)
        self.assertEqual(self.answers("https://other.example/").seen["target"], "/shared/")

        self.service("gitea-ssh", [self.two], port=22)
        follow(cluster, tcp)
        self.assertEqual(self.answers("http://git.example/", ports=(2222, 0)).seen["backend"], "two")

        follow(cluster, ports)
        self.answers("http://shop.example/", 301, ports=(8080, 8443))
        self.answers("https://shop.example/", ports=(8080, 8443), tls=trusting, headers=login)


@fixture.long
class GatewayApi(OnOwnGateway):
    def wait_accepted(self, resource, name):
        def accepted():
            status = self.api.get(f"{GROUP}/namespaces/default/{resource}/{name}")["status"]
            [parent] = status.get("parents") or status["ancestors"]
            found = {each["type"]: each["status"] for each in parent["conditions"]}
            assert found == {"Accepted": "True", "ResolvedRefs": "True"}, parent
            return True

        eventually(accepted, 30, f"the conditions of {name}")

    def test_recipes(self):
        route, grpc, tls, policy, examine = page_blocks("reference/gateway-api.md")
        eventually(lambda: self.api.get(GROUP + "/gatewayclasses/mk"), 30, "the GatewayClass")
        self.service("front", [self.one])
        self.service("front-next", [self.two])
        secret, certificate = certificate_secret(self.host, "shop-certificate", "shop.example")
        self.api.create("/api/v1/namespaces/default/secrets", secret)
        shell(self.cluster, route)
        self.answers("https://shop.example/", tls=ssl.create_default_context(cafile=certificate))
        backends = [self.answers("http://shop.example/").seen["backend"] for _ in range(200)]
        self.assertTrue(0 < backends.count("two") < 50, backends)

        self.service("orders", [self.one], port=9000)
        shell(self.cluster, grpc)
        self.wait_accepted("grpcroutes", "orders")

        _, certificate = certificate_secret(self.host, "mail", "mail.example")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, certificate.removesuffix("pem") + "key")
        self.backend("mail", tls=context, port=993)
        shell(self.cluster, tls)
        reply = self.answers("https://mail.example/", ports=(0, 9930), tls=ssl.create_default_context(cafile=certificate))
        self.assertEqual(reply.seen["backend"], "mail")

        self.api.create("/api/v1/namespaces/default/configmaps", {
            "metadata": {"name": "internal-ca"}, "data": {"ca.crt": pathlib.Path(certificate).read_text()}})
        shell(self.cluster, policy)
        self.wait_accepted("backendtlspolicies", "orders")

        said = eventually(lambda: shell(self.cluster, examine).stdout, 60, "a cluster without findings")
        self.assertRegex(said, r"(?s)no problem found.*Programmed.*ResolvedRefs")


class GuideCase(unittest.TestCase):
    def server(self, name="guide", **options):
        cluster = Cluster(fixture.lab, name, **options)
        self.addCleanup(cluster.host.end)
        return cluster

    def with_busybox(self, cluster):
        cluster.start().wait_ready(cluster.host.name)
        import_busybox(cluster)
        eventually(lambda: cluster.api.get("/api/v1/namespaces/default/serviceaccounts/default"), 30, "the service account")
        return cluster

    def install_agent(self, cluster, line, token, families="4"):
        """Starts an agent with what the line gives to the install script."""
        variables, arguments = installer(in_laboratory(cluster, line).replace("=TOKEN", "=" + token.strip()))
        agent = Agent(cluster, fixture.lab.host("agent"), [])
        self.addCleanup(agent.host.end)
        agent.host.keep(families)
        agent.host.start(agent.log, cluster.mk, *arguments, *cluster.node_flags(agent.host, agent.data),
                         environment={**os.environ, **variables})
        return agent

    def laptop(self, cluster):
        """It has the examples and a kubeconfig, and its docker is Podman."""
        laptop = Laptop(fixture.lab)
        self.addCleanup(laptop.host.end)
        podman = Podman(laptop.host)
        laptop.install("docker", f'exec {shlex.join(podman.words)} "$@"')
        (laptop.home / "busybox.tar").write_bytes(tools_layer().tar())
        podman("import", str(laptop.home / "busybox.tar"), "docker.io/library/busybox:1.37")
        shutil.copytree(DOCS.parent / "examples", laptop.home / "examples")
        laptop.kubeconfig.parent.mkdir()
        shutil.copy(cluster.kubeconfig, laptop.kubeconfig)
        return laptop

    def node(self, cluster, name=None):
        return cluster.api.get(f"/api/v1/nodes/{name or cluster.host.name}")

    def run_pod(self, cluster, name, *arguments, **more):
        pods = "/api/v1/namespaces/default/pods"
        eventually(lambda: cluster.api.create(pods, fixture.pod(name, *arguments, **more)), 30, "the service account")
        eventually(lambda: must_be_ready(cluster.pod("default", name)), 60, f"the pod {name}")
        return cluster.pod("default", name)["status"]["podIP"]

    def wait_status(self, address, port, path, host="any.example"):
        def answers():
            connection = http.client.HTTPConnection(address, port, timeout=3)
            self.addCleanup(connection.close)
            connection.request("GET", path, headers={"Host": host})
            return connection.getresponse().status == 200

        eventually(answers, 60, f"an answer at {address}:{port}")


class FromCompose(GuideCase):
    def test_from_compose(self):
        """/dev/null stands for the sensor, and the image of the database has Debian's Redis."""
        _, start = page_blocks("from-compose.md")  # install/test_compose.py runs the move.
        cluster = self.server()
        hide_engines(cluster.host)
        cluster.start().wait_ready(cluster.host.name)
        layer = tools_layer()
        for name in ("redis-server", "redis-cli"):
            layer.program("/bin/" + name, guestbook_images.program(name, "redis-server"))
        layer.directory("/data")
        import_busybox(cluster, Image("docker.io/library/redis:7.4", [layer], {"Env": ["PATH=/bin"], "WorkingDir": "/data"}))
        laptop = self.laptop(cluster)
        start, fetch = in_laboratory(cluster, start).rsplit("\n", 2)[:2]
        laptop.shell("cd examples/from-compose; sed -i s/ttyUSB0/null/ compose.yaml\n" + start)
        prints(cluster, fetch, "^Greenhouse\nno readings yet\n$")
        shell(cluster, "kubectl -n from-compose exec deployment/web -- sh -ec 'test -c /dev/sensor; db LPUSH readings 21.5C'")

        self.assertIn("web: unchanged", laptop.shell("cd examples/from-compose; mk compose up").stdout)
        laptop.shell("cd examples/from-compose; sed -i 's/\"$TITLE/\"new $TITLE/' index.cgi; mk compose up")
        prints(cluster, fetch, "^new Greenhouse\n21.5C\n$")
        shell(cluster, "kubectl -n from-compose rollout undo deployment web")
        prints(cluster, fetch, "^Greenhouse\n21.5C\n$")


@fixture.long
class Guides(GuideCase):
    def test_all_settings_are_accepted(self):
        cluster = self.server()
        pathlib.Path(cluster.host.folder, "usb").mkdir()
        blocks = [block for page in sorted({page for page, _, _ in sections()}) for block in page_blocks(page, "yaml")
                  if block.startswith("# /etc/mk/config.yaml")]
        self.assertGreater(len(blocks), 20)
        for block in blocks:
            write_file(cluster, block)
            said = shell(cluster, "mk check", check=False).stdout
            self.assertEqual(re.findall(r"(?m)^(\S+) +settings ", said), ["ok"], block + said)

    def test_images(self):
        """images/test_push.py runs the push through ssh."""
        push, run, update, _, pull, secret, load, remove = page_blocks("images.md")
        private, mirrors = page_blocks("images.md", "yaml")
        cluster = self.with_busybox(self.server())
        said = self.laptop(cluster).shell("cd examples/notes\n" + push + run + update).stdout
        self.assertRegex(said, r"(?s)notes:latest +\w+ +\S+ \(pushed\).*successfully rolled out.*image updated")

        registry = https.HttpsServer(fixture.lab.NETWORK + ".1", PrivateRegistry)
        self.addCleanup(registry.close)
        shutil.copy(registry.certificate, os.path.join(cluster.host.folder, "registry-ca.crt"))
        private, mirrors, pull, remove = (re.sub(r"(registry|mirror).shop.example", registry.endpoint, block)
                                          for block in (private, mirrors, pull, remove))
        write_file(cluster, private + mirrors)
        said = follow(cluster, pull + "mk images pull mirrored:v1", MK_PRIVATE_REGISTRY=cluster.registries)
        self.assertRegex(said, r"pulled \S+/till:v1 .*\npulled docker.io/library/mirrored:v1")

        follow(cluster, secret + "kubectl run new --image busybox:1.37")
        self.assertEqual(cluster.pod("default", "new")["spec"]["imagePullSecrets"], [{"name": "registry"}])
        self.assertIn("busybox:1.37", follow(cluster, load))
        follow(cluster, remove)
        listed = shell(cluster, "mk images list").stdout
        self.assertEqual([name in listed for name in ("busybox", "till", "mirrored")], [True, False, False], listed)

    def test_workloads(self):
        """controllers/test_helm_charts.py lets such a Job run."""
        [manifest], (apply, delete, copy, check, chart, job) = page_blocks("workloads.md", "yaml"), page_blocks("workloads.md")
        cluster = self.with_busybox(self.server())
        pathlib.Path(cluster.host.folder, "clock.yaml").write_text(manifest)
        prints(cluster, apply, r"successfully rolled out\n.* UTC \d{4}\n")
        follow(cluster, delete + copy + "systemctl restart mk")
        prints(cluster, check, r"clock +1/1.*Manifests +directory +\w+ +applied, healthy")
        eventually(lambda: follow(cluster, chart), 30, "the kind HelmChart")
        prints(cluster, job, "helm-install-grafana")

    def test_network(self):
        examine, ports, policy, custom, lookup, service = page_blocks("network.md")
        limit, encrypt, external, dual_stack, _ = page_blocks("network.md", "yaml")
        cluster = self.server(families="46")
        write_file(cluster, dual_stack)
        self.with_busybox(cluster).with_node()
        self.assertRegex(" ".join(json.loads(follow(cluster, service).splitlines()[-1])), r"^10\.43\.\S+ fd43::\S+$")
        cluster.mk_kubectl("delete", "service", "front")
        prints(cluster, examine, "no problem found")

        store = self.run_pod(cluster, "store", ["httpd", "-f", "-p", "6379"])
        self.run_pod(cluster, "front")
        self.run_pod(cluster, "other")

        def reaches(name):
            return cluster.exec("default", name, "nc", "-w", "1", store, "6379", "-e", "true", check=False).returncode == 0

        eventually(lambda: reaches("other"), 30, "a connection without a policy")
        follow(cluster, policy)
        eventually(lambda: not reaches("other"), 30, "the policy")
        self.assertTrue(reaches("front"))

        follow(cluster, custom + "kubectl create service clusterip web --tcp 80")
        web = cluster.api.get("/api/v1/namespaces/default/services/web")["spec"]["clusterIP"]
        eventually(lambda: web in cluster.exec("default", "front", "nslookup", "-type=a", "shop.example").stdout, 30)
        prints(cluster, lookup, "Address: 192.0.2.10")

        # A node whose kernel lacks WireGuard says so, and test_encryption.py examines the traffic.
        write_file(cluster, dual_stack + encrypt)
        follow(cluster, "systemctl restart mk")
        eventually(lambda: re.search('wireguard-public-key|"message": "[^"]*wireguard', json.dumps(self.node(cluster)), re.I),
                   60, "the node's key, or the reason why it has none")

        public = fixture.lab.NETWORK + ".200"
        cluster.host.run("ip", "addr", "add", public + "/24", "dev", "eth0")
        write_file(cluster, dual_stack + external.replace("203.0.113.7", public))
        follow(cluster, "systemctl restart mk")
        eventually(lambda: {"type": "ExternalIP", "address": public} in self.node(cluster)["status"]["addresses"])
        _, join, _ = section_blocks("servers.md", "Adding an agent")
        agent = self.install_agent(cluster, join.replace("192.168.1.20", public), cluster.token(), "46")
        eventually(lambda: "mk.io/flannel-external-ip" in self.node(cluster, agent.host.name)["metadata"]["annotations"], 60)
        agent.host.end()

        self.assertRegex(follow(cluster, ports), rf"{public} \(eth0\)\n(.+\n)* +6443/tcp")
        write_file(cluster, dual_stack + limit)
        cluster.stop()
        cluster.begin()
        said = prints(cluster, ports, rf"{cluster.host.address} \(eth0\)\n[^(]*6443/tcp")
        self.assertEqual(said.count("6443/tcp"), 1, said)

    def test_load_balancers(self):
        deploy, publish, _ = section_blocks("ingress.md", "Publishing a web application")
        expose, check = section_blocks("ingress.md", "Load balancers")
        [pool], [gateway] = (section_blocks("ingress.md", "Address pool", language) for language in ("yaml", "sh"))
        cluster = self.with_busybox(self.server())

        def pool_address(namespace, name):
            def find():
                service = cluster.api.get(f"/api/v1/namespaces/{namespace}/services/{name}")
                return re.fullmatch(r".*\.(24\d|250)", service["status"]["loadBalancer"]["ingress"][0]["ip"])

            return eventually(find, 30, "an address of the pool")[0]

        follow(cluster, deploy + publish + expose)
        prints(cluster, check, rf"LoadBalancer +\S+ +{cluster.host.address} .*\nhello\n$")
        configure(cluster, pool)
        self.wait_status(pool_address("default", "hello-port"), 8001, "/")
        follow(cluster, gateway)
        self.wait_status(pool_address("kube-system", "mk-gateway"), 80, "/", "shop.example")

    def test_network_plugins(self):
        [settings] = section_blocks("network.md", "Network plugins", "yaml")
        cluster = self.server()
        write_file(cluster, settings)
        cluster.host.run("sh", "-c", "[ ! -d /etc/cni ] || mount -t tmpfs tmpfs /etc/cni")
        cluster.start()
        eventually(lambda: "cni plugin not initialized" in json.dumps(self.node(cluster)["status"]["conditions"]))

    def test_servers(self):
        """lab/witness.py gives the settings for two servers to its sites, and nodes/test_node_removal.py runs the removal."""
        (agent_token, add_agent, nodes, token, add_server, members, print_join, add_witness, drain, uncordon,
         taint, untaint, label, _) = page_blocks("servers.md")
        [virtual_ip] = section_blocks("servers.md", "A virtual IP for the API", "yaml")
        virtual_ip = virtual_ip.replace("192.168.1.100", "192.168.1.230")
        first = self.server()
        write_file(first, virtual_ip)
        first.start()
        address = fixture.lab.NETWORK + ".230"
        self.assertIn(f"--join 'https://{address}:{PORT}'", follow(first, print_join))
        eventually(lambda: socket.create_connection((address, PORT), 3).close() or True, 30, "the API at the virtual IP")

        till = self.install_agent(first, add_agent, follow(first, agent_token)).host.name
        prints(first, nodes, till + " +Ready")
        for block, cordoned in ((drain, True), (uncordon, False)):
            follow(first, block.replace("till", till))
            self.assertEqual(self.node(first, till)["spec"].get("unschedulable", False), cordoned)
        for block, tainted in ((taint, True), (untaint, False)):
            follow(first, block.replace("till", till))
            self.assertEqual("out-of-service" in json.dumps(self.node(first, till)["spec"]), tainted)
        follow(first, label.replace("till", till))
        self.assertEqual(self.node(first, till)["metadata"]["labels"]["mk.io/replace-pods-after"], "never")

        def joining(line):
            variables, (role, *flags) = installer(in_laboratory(first, line))
            self.assertEqual((variables, role), ({"MK_TOKEN": "TOKEN"}, "server"))
            return [*flags, "--token", follow(first, token).strip()]

        second = self.server(agent=False, flags=joining(add_server))
        write_file(second, virtual_ip)
        second.start()
        eventually(lambda: roles(first) == ["leader", "voter"], 30, "two voters")
        prints(first, members, rf"voter +yes +\S+ +{second.host.address}:2380")
        witness = Witness(first)
        self.addCleanup(witness.host.end)
        witness.host.start(witness.log, witness.mk, "server", *joining(add_witness), *witness.settings)
        eventually(lambda: witness.entry(first)["role"] == "voter", 90, "the witness as a voter")

    def test_configuration(self):
        file, components = page_blocks("configuration.md", "yaml")
        restart, show, starts, stop, move = page_blocks("configuration.md")
        cluster = self.server()
        for line in starts.splitlines():
            variables, cluster.flags = command(line)
            cluster.environment = lambda: {**os.environ, **variables}
            cluster.start()
            eventually(lambda: self.node(cluster)["metadata"]["labels"]["place"] == "shop", 30, "the label")
            cluster.api.delete(f"/api/v1/nodes/{cluster.host.name}")
            cluster.stop()

        cluster.flags, variables = [], {}
        write_file(cluster.start(), file + components)
        follow(cluster, restart)
        self.assertRegex(follow(cluster, show), r"node-label: place=shop +from \S+config.yaml\n(?!  the running)")
        eventually(lambda: self.node(cluster)["status"]["capacity"]["pods"] == "200", 30, "the kubelet's flag")

        token = server_token(cluster)
        disk = os.path.join(cluster.host.folder, "ssd")
        follow(cluster, stop + move.replace("/mnt/ssd/mk", disk), MK_ROOT_CGROUP=cluster.host.cgroup)
        cluster.start().with_node()
        self.assertEqual(pathlib.Path(disk, "server", "server-token").read_text().strip(), token)
        self.run_pod(cluster, "moved")

    def test_overload(self):
        [start] = page_blocks("reference/bounds.md")
        cluster = self.server(agent=False, flags=command(start)[1]).start()
        limit = re.search(r"^mk_memory_limit_bytes (\S+)", cluster.api.request("GET", "/metrics").text, re.M)[1]
        self.assertEqual(float(limit), 512 << 20)

    def test_upgrade(self):
        """The Plan names the version that runs, so it downloads nothing. test_upgrade_plans.py installs releases."""
        save, examine, plan, progress, channel, delete = page_blocks("upgrade.md")
        cluster = self.server().start()
        cluster.wait_ready(cluster.host.name)
        follow(cluster, save)
        self.assertIn("before-upgrade", shell(cluster, "mk snapshot list").stdout)
        prints(cluster, examine, " Ready .*no problem found")
        self.assertIn("version: " + self.node(cluster)["status"]["nodeInfo"]["kubeletVersion"] + "\n", plan)
        plans = "/apis/upgrade.mk.io/v1/plans"
        eventually(lambda: cluster.api.get(plans), 30, "the kind Plan")
        follow(cluster, plan)
        prints(cluster, progress, r"all +\S+ +True")
        follow(cluster, channel.replace("releases.shop.example", "127.0.0.1:14000"))  # nothing listens there
        eventually(lambda: "LatestResolved" in json.dumps(cluster.api.get(plans + "/all")["status"]), 30, "the channel's state")
        follow(cluster, delete)
        self.assertEqual(cluster.api.get(plans)["items"], [])

    def test_devices(self):
        """The virtual machines have devices with USB IDs."""
        listing, deploy, check = page_blocks("devices.md")
        settings, _, trainer = page_blocks("devices.md", "yaml")
        cluster = self.server()
        write_file(cluster, settings.replace("usb=0403:6001,serial=A50285", "path=/dev/null"))
        self.with_busybox(cluster)
        self.assertRegex(follow(cluster, listing), r"(?s)^DEVICE +USB.*/dev/null[ -]+devices.mk.io/sensor")
        self.assertRegex(follow(cluster, deploy + check), r"(?m)^crw.* /dev/sensor$")
        cluster.mk_kubectl("apply", "--dry-run=client", "--validate=strict", "-f", "-", stdin=trainer)

    def test_installation(self):
        """test_manual.py runs the air-gapped installation. The test is root already, and the machine need not have sudo."""
        nodes, check, copy, _, _ = page_blocks("installation.md")
        cluster = self.server().start()
        prints(cluster, "unset KUBECONFIG\n" + nodes, " Ready ")
        self.assertIn("this machine can run mk", follow(cluster, check))
        self.assertIn("kube-system", follow(cluster, "unset KUBECONFIG\n" + copy.replace("sudo ", "") + "kubectl get namespaces"))
        self.assertEqual(os.stat(os.path.join(cluster.host.folder, ".kube", "config")).st_mode & 0o777, 0o600)

    def test_access_and_console(self):
        """nodes/test_kubeconfig.py runs the commands of the laptop."""
        _, _, guest, _, _, status, console, viewer = page_blocks("remote-access.md")
        [settings] = page_blocks("remote-access.md", "yaml")
        cluster = self.server()
        write_file(cluster, settings)
        cluster.start()
        follow(cluster, guest)
        self.assertIn("Forbidden", shell(cluster, "kubectl --kubeconfig guest.yaml get nodes", check=False).stderr)
        prints(cluster, status, r"Nodes +\S+ +Ready.*Problems +none found")
        self.assertIn("<html", open_console(cluster, console))
        token = follow(cluster, viewer).splitlines()[-1]
        get = f"curl -fsk -H 'Authorization: Bearer {token}' https://192.168.1.20:{PORT}"
        prints(cluster, get + "/api/v1/pods", "PodList")
        prints(cluster, get + "/console/", "<html")
        follow(cluster, "mk kubeconfig revoke phone")
        prints(cluster, get.replace("-fsk", "-sk") + "/api/v1/pods", "Unauthorized")

    def test_alerts(self):
        receiver, heartbeat = page_blocks("alerts.md", "yaml")
        test, silence, others, top, scrape = page_blocks("alerts.md")
        mock = Inbox(fixture.lab.NETWORK + ".1")
        self.addCleanup(mock.close)
        cluster = self.server().start()
        write_file(cluster, re.sub(r"https://[a-z.]+", mock.url, receiver + heartbeat))
        self.assertRegex(follow(cluster, test), r"receiver 1 \(ntfy at .*\): accepted")
        self.assertIn("bakery-north", str(mock.at("/TOPIC")[0].headers))
        eventually(lambda: mock.at("/ping/SECRET"), 90, "the heartbeat")
        self.assertRegex(follow(cluster, silence), r"no alerts\nsilenced until \S+ all reasons")
        follow(cluster, others)
        silences = shell(cluster, "mk alert list").stdout
        self.assertEqual([each in silences for each in ("staging", "DiskFillingUp", ": all reasons\n")], [True, True, False],
                         silences)
        prints(cluster, top, cluster.host.name + r" +\d+m")
        self.assertIn("apiserver_request_total{", follow(cluster, scrape))

    def test_security(self):
        label, refused, expiring, rotate, remove, _, _, _, encrypt, status, certificates, bind = page_blocks("security.md")
        cluster = self.with_busybox(self.server())
        follow(cluster, label)
        self.assertIn("violates PodSecurity", shell(cluster, refused, check=False).stderr)
        self.assertIn("the new till", follow(cluster, expiring))
        agent = Agent(cluster, fixture.lab.host("till"), []).start()
        self.addCleanup(agent.host.end)
        cluster.wait_ready(agent.host.name)
        for block in (rotate, remove.replace("till", agent.host.name)):
            before = cluster.token()
            follow(cluster, block)
            eventually(lambda: cluster.token() != before, 30, "another token")
        self.assertNotIn(agent.host.name, shell(cluster, "kubectl get nodes").stdout)
        follow(cluster, encrypt)
        prints(cluster, status, "Encryption: enabled.*all as this says")
        self.assertRegex(follow(cluster, certificates), r"serving +\S+ +36\d ")
        prints(cluster, bind + "kubectl auth can-i list pods --as someone --as-group people:dev", "yes")

    def test_troubleshooting(self):
        doctor, look, machine, bundle = page_blocks("troubleshooting.md")
        cluster = self.with_busybox(self.server())
        follow(cluster, "kubectl create deployment web --image busybox:1.37\nkubectl rollout status deployment web")
        prints(cluster, doctor, "default/web +Ready.*no problem found.*default/web: rollout of revision 1")
        prints(cluster, look, "Running.*Events:.*\nstarted\n$")
        self.assertIn("this machine can run mk", follow(cluster, machine))
        self.assertTrue(pathlib.Path(cluster.host.folder, follow(cluster, bundle).strip()).is_file())

    def test_mirrored_volumes(self):
        """The laboratory's kernel has no DRBD, so the claim waits. test/machines/mirrored.py runs mirrored volumes."""
        [deploy] = page_blocks("mirrored-volumes.md")
        cluster = self.server()
        cluster.host.hide("drbdsetup")
        follow(self.with_busybox(cluster), deploy)
        cluster.wait_diagnosis("default/orders.*(DRBD|drbd-utils)", 120)

    def test_laptops_and_ci(self):
        throwaway, serve, ask = page_blocks("laptops-and-ci.md")
        host = fixture.lab.host("laptop")
        self.addCleanup(host.end)
        host.run("sh", "-ec", f"mount -t tmpfs -o mode=755 tmpfs /mnt; touch /mnt/mk; mount --bind {fixture.lab.mk} /mnt/mk; "
                              "ln -s mk /mnt/kubectl; install -d -o 65534 /mnt/home")
        as_nobody = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "env", "-i", "-C", "/mnt/home",
                     "HOME=/mnt/home", "TMPDIR=/mnt/home", "PATH=/mnt:/usr/bin:/bin", "sh", "-ec")
        self.assertIn("successfully rolled out", host.run(*as_nobody, throwaway).stdout)
        log = os.path.join(host.folder, "mk.log")
        host.start(log, *as_nobody, serve)
        eventually(lambda: "mk started" in tail(log, 1000), 60, "the server")
        self.assertIn("kube-system", host.run(*as_nobody, ask).stdout)


@fixture.long
class Volumes(BackupCase):
    def test_storage(self):
        """Other tests enforce quotas and mount NFS."""
        (deploy, check, listing, adopt, delete, trash, undelete, move, second_disk, photos, limited,
         nfs) = page_blocks("storage.md")
        cluster = self.site(None)
        archive = import_busybox(cluster)
        self.assertTrue(follow(cluster, deploy + check).endswith("\nhello\n"))
        self.assertRegex(follow(cluster, listing), f"default/data +{cluster.host.name} +Bound")
        library = pathlib.Path(self.directory(), "library").resolve()
        library.mkdir()
        follow(cluster, adopt.replace("shop /srv/library", f"{cluster.host.name} {library}"))
        prints(cluster, listing, f"default/library +{cluster.host.name} +Bound")
        follow(cluster, delete)
        prints(cluster, trash, "default/data .* Deleted")
        follow(cluster, undelete + deploy)

        agent = self.agent(cluster)
        agent.host.run(cluster.mk, "images", "import", archive, "--data-dir", agent.data, "--config", "/nonexistent")
        self.assertIn("is now on node " + agent.host.name, follow(cluster, move.replace("till", agent.host.name)))
        pod = self.ready_pod(cluster, "app", node=agent.host.name)
        self.assertEqual(cluster.exec("default", pod, "cat", "/data/note.txt").stdout, "hello\n")

        disk = library.with_name("volumes")
        disk.mkdir()
        follow(cluster, second_disk.replace("/mnt/hdd/volumes", str(disk)) + photos + limited)
        cluster.api.create("/api/v1/namespaces/default/pods", fixture.pod(
            "photos", spec={"volumes": [{"name": "photos", "persistentVolumeClaim": {"claimName": "photos"}}]},
            volumeMounts=[{"name": "photos", "mountPath": "/photos"}]))
        self.ready_pod(cluster, "photos")
        self.assertEqual([each.name.rpartition("_")[2] for each in disk.glob("pvc-*")], ["photos"])
        self.assertEqual(cluster.api.get("/apis/storage.k8s.io/v1/storageclasses/limited")["parameters"],
                         {"enforceCapacity": "true"})
        follow(cluster, nfs)
        prints(cluster, "kubectl get pvc media", "Bound +media")

    def test_backup(self):
        """store/test_object_store.py runs the settings of S3."""
        restart, password, now, leave_out, check, snapshot, read = page_blocks("backup.md")
        [settings] = section_blocks("backup.md", "Turning backups on", "yaml")
        restore, undo, beside = section_blocks("recovery.md", "Restoring volumes from a backup")
        destination = self.directory()
        cluster = self.machine({}).start()
        cluster.wait_ready(cluster.host.name)
        archive = os.path.join(cluster.host.folder, "tools.tar")
        write_tarball(archive, [tools_image()])
        shell(cluster, f"mk images import {archive}")
        self.run_app(cluster, "db", claims=["db", "cache"])
        (self.path(cluster, "db") / "note").write_text("kept")
        write_file(cluster, textwrap.dedent(settings).replace("/mnt/usb", destination) + 'backup-schedule-cron: ""')
        follow(cluster, restart)
        follow(cluster, leave_out)
        pathlib.Path(cluster.host.folder, "password").write_text(follow(cluster, password))
        self.assertRegex(follow(cluster, now), r"(?s)saved claim default/db.* Good ")
        self.assertRegex(shell(cluster, "mk volume list").stdout, "default/cache .*opted out")
        self.assertIn("are intact", follow(cluster, check))
        self.assertRegex(follow(cluster, snapshot), r"\nbefore-upgrade-")
        [name] = os.listdir(os.path.join(destination, "volumes"))
        follow(cluster, read, DESTINATION=destination, NAME=name)
        self.assertEqual(pathlib.Path(cluster.host.folder, "restored", "data", "note").read_text(), "kept")

        (self.path(cluster, "db") / "note").write_text("later")
        for block, claim, text in ((restore, "db", "kept"), (undo, "db", "later"), (beside, "db-old", "kept")):
            follow(cluster, block.replace("shop/", "default/"))
            self.assertEqual((self.path(cluster, claim) / "note").read_text(), text)

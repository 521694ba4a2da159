"""`mk compose` on a cluster, beside the real Compose."""

import glob
import json
import os
import pathlib
import shlex
import shutil
import unittest

from lab import fixture
from lab.backups import CLAIMS, BackupCase, fill_with_odd_files, tree
from lab.compose import APP, Engine, app_archive, hide_engines, write_project
from lab.laboratory import tools_image
from lab.laptop import Laptop
from lab.manual import shell
from lab.podman import Podman
from lab.source import start_registry
from lab.wait import eventually

FACTS = r"""
    for each in "$@"; do echo "argument $each"; done
    env | grep -vE '^(HOSTNAME|HOME|TERM|container|SHLVL|PWD)=' | sort
    id; hostname; pwd; ulimit -n; grep -E '^(CapEff|NoNewPrivs|Seccomp):' /proc/self/status
    stat -c '%n %a %u %F' /seeded /seeded/from-image /state/from-image /dev/sensor /scratch
    cat /run/secrets/key /etc/app.conf /inline; head -c 3 /dev/sensor | od -c
    df -k /dev/shm /scratch | awk '{print $2, $6}'
    touch /new 2>&1; touch /etc/app.conf 2>&1; cat /proc/sys/net/core/somaxconn
    awk '$2 == "printer" {print $1}' /etc/hosts; grep -c node.internal /etc/hosts
    for name in back_end data.example Store hidden; do
      echo "$name: $(timeout 2 wget -q -O - "http://$name:7777/name" 2> /dev/null)"
    done
"""
SERVE = "mkdir /tmp/www; echo $$0 > /tmp/www/name; httpd -p 7777 -h /tmp/www; sleep 1; echo $$0 >> /out/order"
COMPARED = {
    ".env": "PASSWORD='p$(x) w'\nSIZE=2m\nKEY=of the environment\n",
    "app.env": 'QUOTED="two\\nlines"\nOVERRIDDEN=file\nREFERS=${PASSWORD}!\n',
    "app.conf": "setting = 1\n",
    "facts": FACTS,
    "compose.yaml": f"""
        x-base: &base {{image: APP_IMAGE, restart: unless-stopped, volumes: [./out:/out], stop_grace_period: 1s}}
        services:
          back_end:
            <<: *base
            container_name: Store
            command: [sh, -c, '{SERVE}; touch /tmp/healthy; exec serve', back_end]
            networks: {{inner: {{aliases: [data.example]}}}}
          hidden:
            <<: *base
            command: [sh, -c, '{SERVE}; echo "$$1" > /tmp/own; exec serve', hidden, '${{PASSWORD}}']
            healthcheck: {{test: [CMD, grep, -qxF, '${{PASSWORD}}', /tmp/own], interval: 1s, retries: 30}}
            depends_on: {{back_end: {{condition: service_healthy}}}}
            networks: [other]
            ports: ['127.0.0.1:7001:7777', '7002:7777/udp']
          migrate:
            <<: *base
            restart: 'no'
            command: sh -c 'sleep 1; echo migrate >> /out/order'
            depends_on: {{hidden: {{condition: service_healthy}}}}
            networks: [inner]
          app:
            <<: *base
            entrypoint: [sh, -c, 'sh /facts "$$@" > /out/new; echo app >> /out/order; mv /out/new /out/facts;
                                  exec httpd -f -p 80 -h /out', sh]
            command: --password "${{PASSWORD}}" '$$(HOME)' ''
            depends_on: {{migrate: {{condition: service_completed_successfully}}}}
            env_file: app.env
            environment: {{OVERRIDDEN: own, NUMBER: 1.10, LITERAL: $$(NUMBER), SIZE: , ABSENT: }}
            user: guestbook:root
            group_add: [nogroup, '77']
            hostname: my_app
            working_dir: /tmp
            read_only: true
            cap_drop: [ALL]
            security_opt: ['no-new-privileges:true']
            ulimits: {{nofile: 777}}
            sysctls: [net.core.somaxconn=555]
            shm_size: ${{SIZE}}
            tmpfs: ['/scratch:size=3m,mode=1750']
            devices: [/dev/zero:/dev/sensor]
            extra_hosts: ['printer:10.1.2.3', 'node.internal:host-gateway']
            volumes: [./out:/out, ./facts:/facts:ro, ./app.conf:/etc/app.conf:ro, files:/seeded, ./app.conf:/inline:ro]
            secrets: [key]
            networks: [inner]
            ports: ['7000:80', '80:80', '127.0.0.1:53:80']
        volumes: {{files: }}
        networks: {{inner: , other: }}
        secrets: {{key: {{file: app.conf}}}}
    """}


class ComposeCase(BackupCase):
    def machine(self, *arguments, **settings):
        cluster = super().machine(*arguments, **settings)
        hide_engines(cluster.host)
        return cluster

    def project(self, cluster, files, name="shop"):
        self.home = write_project(pathlib.Path(cluster.host.folder, name), files)
        return self.home

    def compose(self, cluster, words):
        return shell(cluster, f"cd {self.home}; mk compose {words}").stdout

    def refused(self, cluster, words):
        return self.refusal(cluster, f"cd {self.home}; mk compose {words}")

    def with_app(self, cluster):
        shell(cluster, "mk images import " + app_archive(cluster.host.folder))
        return cluster

    def inside(self, cluster, service, script):
        pod = eventually(lambda: self.pods(cluster)[service])
        return cluster.exec("shop", pod, "sh", "-ec", script).stdout

    def pods(self, cluster):
        return {each["metadata"]["labels"]["compose.mk.io/service"]: each["metadata"]["name"] for each in cluster.pods("shop")
                if "deletionTimestamp" not in each["metadata"]}

    def edit(self, old, new, name="compose.yaml"):
        text = (self.home / name).read_text()
        self.assertIn(old, text)
        (self.home / name).write_text(text.replace(old, new))

    def laptop(self, cluster):
        laptop = Laptop(fixture.lab)
        self.addCleanup(laptop.host.end)
        laptop.kubeconfig.parent.mkdir()
        shutil.copy(cluster.kubeconfig, laptop.kubeconfig)
        return laptop


class BesideCompose(ComposeCase):
    def observe(self, cluster, neighbour):
        out = self.home / "out"
        facts = eventually((out / "facts").read_text, 60)
        answers = {}
        for side, host, address in (("here", cluster.host, "127.0.0.1"), ("outside", neighbour, cluster.host.address)):
            for port, path in ((7000, "order"), (80, "order"), (53, "order"), (7001, "name"), (7002, "name"), (7777, "name")):
                answers[side, port] = host.run("curl", "-s", "-m", "1", f"http://{address}:{port}/{path}", check=False).stdout
        for each in out.iterdir():
            each.unlink()
        return facts.splitlines(), answers

    def test_a_project_sees_the_same_variables_files_names_ports_and_order(self):
        cluster, neighbour = self.with_app(self.site(None)), fixture.lab.host("neighbour")
        self.addCleanup(neighbour.end)
        engine = Engine(cluster)
        (self.project(cluster, COMPARED) / "out").mkdir()
        (self.home / "out").chmod(0o777)
        (self.home / "out/order").touch()
        (self.home / "out/order").chmod(0o666)
        engine.run(f"cd {self.home}; docker-compose up -d")
        facts, answers = self.observe(cluster, neighbour)
        self.assertEqual(answers["outside", 7000], "back_end\nhidden\nmigrate\napp\n")
        self.assertLessEqual({"back_end: back_end", "hidden: ", "argument p$(x) w"}, set(facts))
        engine.run(f"cd {self.home}; docker-compose down --volumes")
        (self.home / "out/order").touch()
        (self.home / "out/order").chmod(0o666)

        self.assertRegex(self.compose(cluster, "up"), f"app answers at .*{cluster.host.address}:7000")
        own_facts, own_answers = self.observe(cluster, neighbour)
        self.assertEqual(own_facts, facts)
        self.assertEqual(own_answers, answers)
        self.assertNotIn("p$(x)", shell(cluster, "kubectl -n shop get deployments,jobs,pods,events -o json").stdout)


def postgres_project():
    """The image has no PostgreSQL, so the project mounts the machine's."""
    if not (found := glob.glob("/usr/lib/postgresql/*/bin")):
        raise unittest.SkipTest("the test needs PostgreSQL: apt-get install postgresql")
    libraries = "".join(f", /usr/{each}:/{each}:ro" for each in ("lib", "lib64") if os.path.exists("/usr/" + each))
    return {".env": "DB_PASSWORD=tiger\n", "uploads/photo": "old\n", "site/page": """
        #!/bin/sh
        printf 'Content-Type: text/plain\\r\\n\\r\\n'
        psql -h db -U guestbook -d postgres -Atc 'select text from rows order by 1'; cat /uploads/* /state/*
        """, "compose.yaml": f"""
        services:
          db:
            image: APP_IMAGE
            user: '1000'
            restart: unless-stopped
            environment: {{PATH: '/bin:{found[0]}', PGDATA: /tmp/data, PGHOST: /tmp, PASSWORD: '${{DB_PASSWORD}}'}}
            command: >-
              sh -ec '[ -d $$PGDATA ] || {{ echo $$PASSWORD > /tmp/password; initdb --no-sync --pwfile /tmp/password;
              echo "host all all all scram-sha-256" >> $$PGDATA/pg_hba.conf; }}; exec postgres -h "*" -k /tmp -F'
            stop_signal: SIGINT
            volumes: [database:/tmp, /usr:/usr:ro{libraries}]
            healthcheck: {{test: pg_isready, interval: 1s, retries: 60}}
          web:
            image: APP_IMAGE
            restart: unless-stopped
            environment: {{PATH: '/bin:{found[0]}', PGPASSWORD: '${{DB_PASSWORD}}'}}
            command: httpd -f -p 80 -h /www
            stop_grace_period: 1s
            volumes: [./uploads:/uploads, ./site:/www/cgi-bin:ro, /usr:/usr:ro{libraries}]
            ports: ['8080:80']
            depends_on: {{db: {{condition: service_healthy}}}}
        volumes: {{database: }}
        """}


class Move(ComposeCase):
    def page(self, cluster):
        return cluster.host.run("curl", "-sf", "-m", "10", "http://127.0.0.1:8080/cgi-bin/page").stdout

    def test_a_project_moves_with_its_data_and_is_restored_on_a_new_machine(self):
        destination = self.directory()
        cluster = self.site(destination)
        engine = Engine(cluster)
        (self.project(cluster, postgres_project()) / "site/page").chmod(0o755)
        engine.run(f"""cd {self.home}; docker-compose up -d
            docker-compose exec -T db psql -d postgres -c "create table rows as select 'first' as text"
            docker-compose exec -T web sh -c 'echo anonymous > /state/written'""")
        self.assertEqual(self.page(cluster), "first\nold\nstate\nanonymous\n")
        self.assertIn("--take-over", self.refused(cluster, "up"))
        self.assertEqual(self.page(cluster), "first\nold\nstate\nanonymous\n")

        self.assertIn(f"copying the image {APP}", self.compose(cluster, "up --take-over"))
        self.assertEqual(engine.run("docker ps -q").stdout, "")
        self.assertEqual(self.page(cluster), "first\nold\nstate\nanonymous\n")
        self.inside(cluster, "db", "psql -d postgres -c \"insert into rows values ('second')\"")
        self.inside(cluster, "web", "echo new > /uploads/upload")
        self.assertEqual((self.home / "uploads/upload").read_text(), "new\n")
        self.assertLessEqual({"anonymous", "database", "dir-uploads", "dir-site"}, set(self.back_up(cluster)))
        self.assertEqual([each["reason"] for each in cluster.doctor() if "shop" in each["about"]], [])

        # Docker's volume is as it was, and mk does not choose between the two copies afterwards.
        self.compose(cluster, "down")
        engine.run(f"cd {self.home}; docker-compose up -d")
        self.assertEqual(self.page(cluster), "first\nold\nnew\nstate\nanonymous\n")
        self.assertIn("that the claim database lacks", self.refused(cluster, "up --take-over"))
        laptop = self.laptop(cluster)
        write_project(laptop.home / "shop", {
            "compose.yaml": "{services: {db: {image: APP_IMAGE, volumes: [database:/tmp]}}, volumes: {database: }}"})
        self.assertIn("--leave-behind docker", laptop.shell("cd shop; ! mk compose up").stderr)

        password = shell(cluster, "mk backup password").stdout
        cluster.host.end()
        shutil.rmtree(self.home)
        new = self.machine({"backup-destination": destination, "backup-schedule-cron": ""})
        pathlib.Path(new.host.folder, "password").write_text(password)
        shell(new, "mk backup restore --site --backup-password-file password")
        new.start()
        eventually(lambda: self.page(new) == "first\nsecond\nold\nnew\nstate\nanonymous\n", 30, "the restored page")

    def test_nothing_of_dockers_is_missed_or_shared(self):
        cluster = self.site(None)
        engine = Engine(cluster)
        self.project(cluster, {"more.yaml": "services: {db: {volumes: [./real:/extra]}}", "compose.yaml": """
            services:
              db: {image: APP_IMAGE, restart: always, volumes: [data:/data, ../shared:/shared]}
              tool: {image: APP_IMAGE, restart: always, profiles: [tools]}
            volumes: {data: }
            """})

        def docker(script):
            engine.run(f"cd {self.home}; {script}")

        docker("docker-compose -p prod up -d")
        self.assertIn("give -p prod", self.refused(cluster, "up --take-over"))
        self.assertIn("prod-db-1 in docker uses", self.refused(cluster, "up --take-over --leave-behind prod"))
        docker("docker-compose -p prod down -v; docker-compose -f compose.yaml -f more.yaml --profile tools up -d")
        docker("docker exec shop-db-1 sh -c 'echo one > /data/file'; docker exec shop-tool-1 sh -c 'echo one > /state/file'")
        self.assertIn("--leave-behind shop-tool-1", self.refused(cluster, "up --take-over --leave-behind db:/extra"))
        self.assertIn("--leave-behind db:/extra", self.refused(cluster, "up --take-over --leave-behind shop-tool-1"))
        self.compose(cluster, "up --take-over --leave-behind db:/extra --leave-behind shop-tool-1")
        policy = engine.run("docker inspect -f '{{.HostConfig.RestartPolicy.Name}}' shop-db-1").stdout
        self.assertEqual(policy, "unless-stopped\n")
        self.compose(cluster, "up --take-over --profile tools")
        self.assertEqual(self.inside(cluster, "db", "cat /data/file"), "one\n")
        self.assertEqual(self.inside(cluster, "tool", "cat /state/file"), "one\n")

        self.compose(cluster, "down")
        docker("docker start shop-tool-1; docker exec shop-tool-1 sh -c 'echo two > /state/file'")
        self.assertIn("--leave-behind tool:/state", self.refused(cluster, "up --take-over --profile tools"))
        docker("docker start shop-db-1; docker exec shop-db-1 sh -c 'echo two > /data/file'; docker-compose --profile tools down")
        self.assertIn("`kubectl -n shop delete pvc data`", self.refused(cluster, "up"))
        shell(cluster, "kubectl -n shop delete pvc data")
        self.assertIn("--take-over copies it", self.refused(cluster, "up"))
        self.compose(cluster, "up --take-over")
        self.assertEqual(self.inside(cluster, "db", "cat /data/file"), "two\n")

        docker(f"docker volume create -o type=none -o o=bind -o device={self.home}/real elsewhere")
        self.edit("{data: }", "{data: {external: true, name: elsewhere}}")
        self.assertIn("mounts the volume elsewhere from elsewhere", self.refused(cluster, "up"))
        engine.install("docker", ["env", "false"])
        self.assertIn("--leave-behind docker", self.refusal(cluster, f"cd {self.home}; DOCKER_HOST=x mk compose up -p new"))

    def test_the_pods_continue_exactly_where_the_containers_have_stopped(self):
        cluster = self.site(None)
        engine = Engine(cluster)
        self.project(cluster, {"more.yaml": "services: {db: {volumes: [/extra]}}", "compose.yaml": """
            services:
              db:
                image: ${IMAGE:-APP_IMAGE}
                restart: on-failure
                network_mode: none
                environment: {P: '${P:-default}', Q: }
                command: [sh, -c, 'trap "cat /tmp/memory >> /data/dump; exit 1" TERM; sleep 9999 & wait', '${WORD:-}']
                volumes: [data:/data, ../media:/media]
            volumes: {data: }
            """})

        def docker(script):
            return engine.run(f"cd {self.home}; {script}").stdout

        docker(f"""docker run --network none --name newer {APP} touch /newer; docker commit newer newer; docker rm newer
            docker run -d --network none -l com.docker.compose.service=db -v $PWD/../media:/media newer serve""")
        for script, message in (("IMAGE=newer docker-compose create", "has the image newer"),
                                ("P=secret docker-compose create", "has another value of P"),
                                ("Q=secret docker-compose create", "has the variable Q"),
                                ("WORD=secret docker-compose create", "has another command"),
                                ("docker-compose -f compose.yaml -f more.yaml create", "--leave-behind db:/extra"),
                                ("docker-compose create --scale db=2", "is a second one")):
            docker(script)
            said = self.refused(cluster, "up --take-over")
            self.assertIn(message, said)
            self.assertNotIn("secret", said)
            docker("docker-compose down -v")

        remember = "docker-compose up -d; docker exec shop-db-1 sh -c 'echo {} > /tmp/memory'"
        docker(remember.format("one"))
        self.compose(cluster, "up --take-over")
        self.assertEqual(self.inside(cluster, "db", "cat /data/dump"), "one\n")
        self.assertEqual(docker("docker inspect -f '{{.HostConfig.RestartPolicy.Name}}' shop-db-1"), "no\n")
        docker(remember.format("two"))
        self.assertIn("that the claim data lacks", self.refused(cluster, "up --take-over"))
        docker("docker-compose down")
        self.assertIn("that the claim data lacks", self.refused(cluster, "up"))
        docker(f"docker tag newer {APP}; docker-compose create")
        self.assertIn(f"has run another {APP}", self.refused(cluster, "up --leave-behind shop_data"))

    def test_a_volume_of_podman_is_copied_with_all_its_attributes(self):
        cluster = self.with_app(self.site(None))
        podman = Podman(cluster.host)
        write_project(pathlib.Path(cluster.host.folder), {"bin/podman": f'#!/bin/sh\nexec {shlex.join(podman.words)} "$@"\n'})
        pathlib.Path(cluster.host.folder, "bin/podman").chmod(0o755)
        podman("volume", "create", "shop_data")
        source = json.loads(podman("volume", "inspect", "shop_data").stdout)[0]["Mountpoint"]
        fill_with_odd_files(source)
        self.project(cluster, {"compose.yaml": "{services: {a: {image: APP_IMAGE, volumes: [data:/seeded]}}, volumes: {data: }}"})
        before = tree(source)
        self.compose(cluster, "up --take-over")
        self.assertEqual(tree(source), before)
        copied = tree(self.path(cluster, "data", "shop"))
        self.assertEqual(copied.pop(b".")[:3], before.pop(b".")[:3])
        self.assertEqual(copied, before)


SIMPLE = {".env": "WORD=one\n", "settings/a.conf": "a\n", "compose.yaml": """
    services:
      prepare: {image: APP_IMAGE, command: "sh -c 'echo ran >> /data/runs'", volumes: [data:/data]}
      db: {image: APP_IMAGE, restart: always, volumes: [data:/data],
           depends_on: {prepare: {condition: service_completed_successfully}}}
      web: {image: APP_IMAGE, restart: always, environment: [WORD], volumes: [./settings:/etc/web:ro]}
      debug: {image: APP_IMAGE, restart: always, profiles: [debug]}
    volumes: {data: }
    """}


class Updates(ComposeCase):
    def changed_by(self, cluster, words="up"):
        before = self.pods(cluster)
        self.compose(cluster, words)
        after = self.pods(cluster)
        return {name for name in before | after if before.get(name) != after.get(name)}

    def test_only_what_has_changed_is_restarted_and_the_data_stays(self):
        cluster = self.with_app(self.site(None))
        self.project(cluster, SIMPLE)
        self.assertEqual(self.changed_by(cluster, "up -d --profile debug"), {"prepare", "db", "web", "debug"})
        self.inside(cluster, "web", "echo kept > /state/written")
        shell(cluster, "kubectl -n shop rollout restart deployment web; kubectl -n shop rollout status deployment web")
        self.assertEqual(self.changed_by(cluster), set())
        self.edit("one", "two", ".env")
        self.assertEqual(self.changed_by(cluster), {"web"})
        self.edit("a", "b", "settings/a.conf")
        self.assertEqual(self.changed_by(cluster), {"web"})
        self.assertEqual(self.inside(cluster, "web", "echo $WORD; cat /etc/web/a.conf /state/written"), "two\nb\nkept\n")
        self.edit("  db:", "  store:")
        self.assertEqual(self.changed_by(cluster), {"prepare", "db", "store"})

        self.compose(cluster, "down")
        left = shell(cluster, "kubectl -n shop get deployments,jobs,services,secrets,networkpolicies -o name").stdout
        self.assertEqual(left, "")
        self.compose(cluster, "up")
        self.assertEqual(self.inside(cluster, "store", "cat /data/runs"), "ran\n" * 3)

    def test_a_pod_that_ends_slowly_never_shares_its_volume_with_its_successor(self):
        cluster = self.with_app(self.site(None))
        self.project(cluster, {"compose.yaml": """
            services:
              db:
                image: APP_IMAGE
                restart: always
                command: [sh, -c, 'trap "sleep 2; echo end >> /d/log; exit" TERM; echo start >> /d/log; sleep 9999 & wait']
                volumes: [./d:/d]
            """})
        for script in ("true", "kubectl -n shop delete pods --all --wait=false", "kubectl -n shop delete deployment db"):
            shell(cluster, script)
            self.compose(cluster, "up")
        shell(cluster, "kubectl -n shop delete deployment db")
        self.compose(cluster, "down")
        self.assertEqual((self.home / "d/log").read_text(), "start\nend\n" * 3)

    def test_a_moved_tag_updates_a_service_only_on_request(self):
        cluster = self.machine({})
        mirrors = {"shop.example": {"endpoint": ["http://" + cluster.host.at(5000)]}}
        pathlib.Path(cluster.registries).write_text(json.dumps({"mirrors": mirrors}))
        cluster.flags.append("--disable-default-registry-endpoint")
        registry = start_registry(cluster.start().with_node().host)
        self.project(cluster, {"compose.yaml": "services: {web: {image: shop.example/app, restart: always}}"})
        registry.push(tools_image("app", b"1"), "app", "latest")
        self.compose(cluster, "up")
        registry.push(tools_image("app", b"2"), "app", "latest")
        shell(cluster, f"mk images pull --private-registry {cluster.registries} shop.example/app")
        shell(cluster, "kubectl -n shop delete pods --all; kubectl -n shop rollout status deploy/web")
        self.assertEqual(self.changed_by(cluster), set())
        self.assertEqual(self.inside(cluster, "web", "cat /extra"), "31")
        self.assertEqual(self.changed_by(cluster, "up --pull always"), {"web"})
        self.assertEqual(self.inside(cluster, "web", "cat /extra"), "32")
        self.assertEqual(self.changed_by(cluster, "up --pull always"), set())

    def test_a_mistake_is_named_and_leaves_the_project_running(self):
        cluster = self.with_app(self.site(None))
        original = (self.project(cluster, SIMPLE) / "compose.yaml").read_text()
        self.compose(cluster, "up")
        pods = self.pods(cluster)
        shell(cluster, "kubectl -n shop create service clusterip mine --tcp 80")
        cluster.api.create(CLAIMS.format("shop"), {"metadata": {"name": "mine"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
        for old, new, message in (
                ("web: {image: " + APP, "web: {image: absent:1, pull_policy: never", "yaml:5: the node cannot pull absent:1"),
                ("environment: [WORD]", "mem_limit: 1m, mem_reservation: 2m", "compose.yaml:5: .*must be less than or equal"),
                ("environment: [WORD]", "environment: ['WORD=${UNSET}']", "this would erase WORD .* UNSET"),
                ("  web:", "  mine:", "has service/mine, which is not of the project"),
                ("./settings:/etc/web:ro", "'${UNSET}/settings:/etc/web'", "the node has no /settings"),
                ("volumes: {data: }", "volumes: {data: {name: mine}}", "the claim shop/mine is not of the project"),
                ("volumes: {data: }", "volumes: {data: {external: true, name: other}}", "volume other does not exist")):
            self.edit(old, new)
            self.assertRegex(self.refused(cluster, "up"), message)
            (self.home / "compose.yaml").write_text(original)
        first = self.home
        self.home = shutil.copytree(first, first.parent / "copy" / "shop")
        self.assertIn(f"the claim dir-settings has {first}/settings", self.refused(cluster, "up"))
        write_project(self.home, {"compose.yaml": "services: {other: {image: APP_IMAGE}}"})
        self.assertIn("this would remove the service", self.refused(cluster, "up"))
        self.assertIn("does not belong to the project", self.refused(cluster, "up -p kube-system"))
        said = self.refusal(cluster, f"cd {first}; flock /run/mk-compose-shop.lock mk compose up")
        self.assertIn("another `mk compose up`", said)
        self.assertEqual(cluster.host.run("stat", "-c", "%a", "/run/mk-compose-shop.lock").stdout, "600\n")
        self.assertIn("has no project default", self.refused(cluster, "down -p default"))
        self.assertEqual(self.pods(cluster), pods)
        self.compose(cluster, "down")
        self.assertEqual(shell(cluster, "kubectl -n shop get services -o name").stdout, "service/mine\n")

    def test_a_service_that_cannot_start_stops_the_command_and_those_that_wait_for_it(self):
        cluster = self.with_app(self.site(None))
        self.project(cluster, SIMPLE)
        self.edit("  db: {", "  db: {environment: [WORD], ")
        self.compose(cluster, "up")
        self.edit("echo ran >> /data/runs", "exit 3")
        self.edit("one", "two", ".env")
        self.assertRegex(self.refused(cluster, "up"), "(?s)prepare: has exited with the code 3.*not started or updated: db")
        shell(cluster, "kubectl -n shop delete pods -l compose.mk.io/service=db; kubectl -n shop rollout status deployment db")
        self.assertEqual(self.inside(cluster, "db", "echo $WORD"), "one\n")
        # A host port would hide the program that listens there.
        write_project(self.home, {"compose.yaml": "services: {web: {image: APP_IMAGE, restart: always, ports: ['10250:80']}}"})
        self.assertIn("the port 10250/tcp is in use by mk", self.refused(cluster, "up --timeout 3s"))


class Elsewhere(ComposeCase):
    def test_a_laptop_sends_configuration_and_refuses_data(self):
        cluster = self.with_app(self.site(None))
        laptop = self.laptop(cluster)
        self.home = write_project(laptop.home / "shop", SIMPLE | {"photos/first": "x"})
        self.edit("[./settings:/etc/web:ro]", "[./settings:/etc/web:ro, ./photos:/photos]")
        self.assertIn("photos has files, and this machine is not the node", laptop.shell("cd shop; ! mk compose up").stderr)
        shutil.rmtree(self.home / "photos")
        laptop.shell("cd shop; mk compose up")
        self.inside(cluster, "web", "echo taken > /photos/first")
        self.edit("a", "b", "settings/a.conf")
        self.edit("./photos:/photos", "./photos:/photos, ./photos:/shown:ro")
        write_project(self.home, {"photos/other": "x"})
        laptop.shell("cd shop; mk compose up")
        self.assertEqual(self.inside(cluster, "web", "cat /etc/web/a.conf /shown/first"), "b\ntaken\n")

    def test_converted_manifests_wait_for_their_directory(self):
        cluster = self.with_app(self.site(None))
        self.project(cluster, SIMPLE)
        self.compose(cluster, "convert --with-secrets | kubectl apply -f -")
        eventually(lambda: "mk volume adopt shop/dir-settings" in shell(cluster, "kubectl -n shop get events").stdout)
        shell(cluster, f"mk volume adopt shop/dir-settings {cluster.host.name} {self.home}/settings")
        shell(cluster, "kubectl -n shop rollout status deployment web")
        self.assertEqual(self.inside(cluster, "web", "echo $WORD; cat /etc/web/a.conf"), "one\na\n")

    def test_a_tenant_neither_examines_a_node_nor_gains_by_the_annotation(self):
        cluster = self.with_app(self.site(None))
        answer = cluster.api.request("POST", "/mk/v1/backup/examine", {"node": cluster.host.name, "path": "/root"},
                                     headers={"Impersonate-User": "tenant"})
        self.assertEqual(answer.status, 403)
        space = cluster.namespace()
        memory = {"volumes": [{"name": "v", "emptyDir": {"medium": "Memory"}}]}
        cases = {"device": {"devices": [{"path": "/seeded"}]}, "tmpfs": {"tmpfs": [{"path": "/seeded", "options": "dev"}]},
                 "ulimit": {"ulimits": [{"name": "rtprio", "soft": 99, "hard": 99}]}, "filled": {"filled": ["/seeded"]},
                 "user": {"user": "root"}, "twice": {}}
        for name, options in cases.items():
            user = {} if name == "user" else {"runAsUser": 1000}
            paths = ["/seeded", "/seeded/"] if name == "twice" else ["/seeded"]
            pod = fixture.pod(name, spec=memory, volumeMounts=[{"name": "v", "mountPath": each} for each in paths],
                              securityContext={"runAsNonRoot": True} | user)
            pod["metadata"]["annotations"] = {"mk.io/as-docker": json.dumps(options)}
            cluster.api.create(f"/api/v1/namespaces/{space}/pods", pod)
        for name in cases:
            eventually(lambda name=name: cluster.pod(space, name)["status"]["containerStatuses"][0]["state"]["waiting"]["reason"]
                       == "CreateContainerConfigError")

        shared = pathlib.Path(cluster.host.folder, "shared")
        (shared / "sub/state").mkdir(parents=True)
        pod = fixture.pod("reader", spec={"volumes": [{"name": "v", "hostPath": {"path": str(shared)}}]},
                          volumeMounts=[{"name": "v", "mountPath": "/.image-volumes", "subPath": "sub", "readOnly": True}])
        pod["metadata"]["annotations"] = {"mk.io/as-docker": "{}"}
        pod["spec"]["containers"][0] |= {"image": APP, "imagePullPolicy": "Never"}
        cluster.api.create(f"/api/v1/namespaces/{space}/pods", pod)
        said = eventually(lambda: cluster.exec(space, "reader", "sh", "-c", "touch /state/new 2>&1; true").stdout)
        self.assertIn("Read-only file system", said)
        self.assertEqual(list((shared / "sub/state").iterdir()), [])

"""The parts of laptop.py that run the release's container image with Docker and with rootless Podman."""

import shlex

from lab import IMAGE, REGISTRY, ROOT, Story, apply_guestbook, apply_pod, as_user, wait_for
from machine import Machine

# On the host, mk serves only as kubectl.
CLIENT = "mkdir -p bin; curl -sfo bin/kubectl http://10.0.2.100/release/mk-linux-amd64; chmod +x bin/kubectl"
SERVER = "run --detach --name mk --privileged -p 127.0.0.1:6443:6443 -p 127.0.0.1:30080:30080 -v mk:/var/lib/mk"
ENTRIES = "curl -sf -m 10 http://127.0.0.1:30080/cgi-bin/entries"
GUESTBOOK = (f"{apply_guestbook()}; kubectl rollout status deployment front --timeout=400s; "
             + wait_for("curl -sf -m 10 -d entry=hello http://127.0.0.1:30080/cgi-bin/add", 60) + f"; {ENTRIES} | grep hello")
NODE_ADDRESS = "kubectl get nodes -o 'jsonpath={.items[*].status.addresses[0].address}'"
STATE = ("set +e; for by in docker podman; do $by ps -a; $by ps -aq | xargs -rn 1 $by logs --tail 25; done; "
         "kubectl get nodes,pods -o wide; kubectl get events | tail -n 20; true")


def run_steps(machine: Machine, story: Story, steps: dict[str, str]) -> None:
    def run(script: str) -> str:
        return machine.run(as_user("export KUBECONFIG=~/mk.yaml PATH=~/bin:$PATH; " + script), seconds=900)

    had_failed = story.failed
    for name, script in steps.items():
        story.step(name, lambda: run(script))  # noqa: B023 (it runs at once)
    if story.failed > had_failed:
        Story().step("the state after the failure", lambda: run(STATE))


def load(engine: str) -> str:
    return (f"{CLIENT}; {engine} --version; {engine} image inspect localhost/mk > /dev/null 2>&1 || "
            f"curl -sf http://10.0.2.100/release/mk-image-amd64.tar | {engine} load -q")


def start(engine: str) -> str:
    return f"{engine} {SERVER} localhost/mk server; " + wait_for(f"{engine} logs mk 2>&1 | grep 'mk started'", 120)


def pull(name: str) -> str:
    """Podman gets one of the guestbook's images, as if the user had built it."""
    source = f"{REGISTRY}/guestbook/{name}:v1"
    return f"podman pull -q --tls-verify=false {source}; podman tag {source} registry.example/guestbook/{name}:v1"


def stop(engine: str) -> str:
    """The container must end by itself. An emulated machine may need more than the usual ten seconds."""
    return (f"{engine} stop --time 60 mk; {engine} logs mk 2>&1 | grep 'stopping a pod'; "
            f"[ $({engine} container inspect -f '{{{{.State.ExitCode}}}}' mk) = 0 ]")


def pods_are_inside(name: str) -> str:
    scope = f"/sys/fs/cgroup/system.slice/docker-$(docker inspect -f '{{{{.Id}}}}' {name}).scope"
    limited = f"grep -l {64 << 20} {scope}/kubepods/*/pod*/memory.max"
    return f"{wait_for(limited + ' 2> /dev/null', 120)}; [ ! -e /sys/fs/cgroup/kubepods ]"


def tell_of_container(machine: Machine, story: Story) -> None:
    run_steps(machine, story, {
        "docker load": load("docker"),
        "docker run": start("docker"),
        "the kubeconfig works from the host": "docker cp mk:/etc/mk/mk.yaml .; [ $(stat -c %a mk.yaml) = 600 ]; "
                                              "kubectl wait --for=condition=Ready nodes --all --timeout=120s; "
                                              "kubectl get nodes -o wide",
        "podman save into the cluster": f"{pull('redis')}; "
                                        "podman save registry.example/guestbook/redis:v1 | docker exec -i mk mk images import -",
        "docker save into the cluster": f"{pull('front')}; podman save {IMAGE} | docker load; "
                                        f"docker save {IMAGE} | docker exec -i mk mk images import -",
        "the guestbook runs": GUESTBOOK,
        "its limits are in the container's cgroup": pods_are_inside("mk"),
        "docker stop ends the pods": f"{NODE_ADDRESS} > address; {stop('docker')}",
        "another container takes the address": f"docker run --detach --name other --entrypoint sleep {IMAGE} 10000",
        "the guestbook answers after docker start": f"docker start mk; {wait_for(ENTRIES + ' | grep hello', 200)}; "
                                                    f"echo $(cat address) $({NODE_ADDRESS}); "
                                                    f"[ $({NODE_ADDRESS}) != $(cat address) ]",
        "a new container with --init and the host's cgroup namespace keeps the cluster":
            f"docker rm --force mk other; docker {SERVER} --init --cgroupns host localhost/mk server; "
            f"{wait_for(ENTRIES + ' | grep hello', 200)}; {pods_are_inside('mk')}; "
            "[ $(kubectl get nodes -o name | wc -l) = 1 ]; docker exec mk kubectl get nodes",
        "docker stop ends the pods behind --init": f"{stop('docker')}; docker rm mk; docker volume rm mk"})


def tell_of_podman(machine: Machine, story: Story) -> None:
    run_steps(machine, story, {
        "podman load": load("podman"),
        "podman run": f"{start('podman')}; podman cp mk:/etc/mk/mk.yaml .",
        "podman save into the cluster": f"{pull('front')}; {pull('redis')}; for name in front redis; do podman save "
                                        "registry.example/guestbook/$name:v1 | podman exec -i mk mk images import -; done",
        "the guestbook runs": GUESTBOOK,
        "podman stop ends the pods": stop("podman"),
        "the guestbook answers after podman start": f"podman start mk; {wait_for(ENTRIES + ' | grep hello', 200)}",
        "podman rm": "podman rm --force --time 0 mk; podman volume rm mk"})


def tell_of_compose(machine: Machine, story: Story) -> None:
    def pod(name: str, node: str, **more: str) -> str:
        serves = {"name": name, "image": IMAGE, "command": ["httpd", "-f", "-p", "8080", "-h", "/etc"]}
        return apply_pod(name, {"nodeName": node, "containers": [serves], **more})

    compose_file = shlex.quote((ROOT / "examples/compose/compose.yaml").read_text(encoding="utf-8"))
    nodes = "[ $(kubectl get nodes | grep -cw Ready) = 3 ]"
    traffic = wait_for("kubectl exec client -- timeout 20 wget -qO- http://web.default.svc.cluster.local:8080/hostname", 90)
    run_steps(machine, story, {
        "docker load": load("docker"),
        "docker compose up": f"printf %s {compose_file} > compose.yaml; docker compose version; docker compose up --detach",
        "three nodes are Ready": f"docker compose cp server:/etc/mk/mk.yaml .; {wait_for(nodes, 120)}; kubectl get nodes -o wide",
        "the agents get an image": f"{pull('front')}; for node in agent-1 agent-2; do "
                                   f"podman save {IMAGE} | docker compose exec -T $node mk images import -; done",
        "a pod reaches a Service on the other agent":
            f"{pod('web', 'agent-1')}; {pod('client', 'agent-2')}; {pod('plain', 'agent-2', dnsPolicy='Default')}; "
            f"kubectl label pod web app=web; kubectl expose pod web --port 8080; {traffic}",
        "pods resolve names through Docker's 127.0.0.11":
            "docker compose cp agent-2:/etc/resolv.conf - | grep -a nameserver.127.0.0.11; "
            "for pod in client plain; do kubectl exec $pod -- nslookup -type=a mk-server-1. | grep -A1 Name:; done",
        "an Ingress answers on the published port":
            "kubectl create ingress web --rule '/*=web:8080'; " + wait_for("curl -sf -m 10 http://127.0.0.1:8080/hostname", 60),
        "mk doctor": "docker compose exec -T server mk doctor",
        "new containers keep the cluster": f"docker compose down; docker compose up --detach; {traffic}; {wait_for(nodes, 120)}",
        "docker compose down": "docker compose down --volumes --timeout 0"})

"""A StatefulSet whose pods keep being replaced, and a view of its containers that does not depend on mk."""

import glob
import time

from history.clients import CORE, NAMESPACE, Client, ask, read
from history.records import Addresses, Containers
from lab import fixture
from lab.cluster import is_ready

REPLICAS = 2
MARK = "history-stateful"
PODS = CORE + "/pods?labelSelector=app%3Ddb"


def create_stateful_set(api):
    """A container needs two seconds to stop, so a replacement that starts too early runs beside it."""
    fields = {"POD": "metadata.name", "UID": "metadata.uid", "NODE": "spec.nodeName"}
    command = ["sh", "-c", "trap 'sleep 2; exit 0' TERM; sleep 100000 & wait", MARK, *(f"$({each})" for each in fields)]
    variables = [{"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}} for name, path in fields.items()]
    body = fixture.deployment("db", REPLICAS, command, env=variables)
    body["kind"] = "StatefulSet"
    body["spec"].update(serviceName="db", podManagementPolicy="Parallel")
    return api.request("POST", f"/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets", body).status in (201, 409)


def scan():
    found = set()
    for path in glob.glob("/proc/[0-9]*/cmdline"):
        try:
            with open(path, encoding="utf-8", errors="replace") as opened:
                words = opened.read().split("\0")
        except OSError:  # the process has ended
            continue
        if words[3:4] == [MARK]:
            found.add(tuple(words[4:7]))
    return found


def running_containers():
    """(pod, uid, machine). A scan takes time, so containers ran together only if the next scan still finds them."""
    found = scan()
    return found if len({pod for pod, _, _ in found}) == len(found) else found & scan()


def sample_containers(history):
    history.containers.append(Containers(time.monotonic(), running_containers()))


def check_settled(api):
    """The machines run exactly the pods that the API has."""
    pods = api.get(PODS)["items"]
    wanted = {(each["metadata"]["name"], each["metadata"]["uid"], each["spec"].get("nodeName")) for each in pods}
    running = running_containers()
    assert running == wanted, f"the API has {sorted(wanted, key=str)}, but the machines run {sorted(running)}"
    assert sum(map(is_ready, pods)) == REPLICAS, f"not all are ready: {[each['status'] for each in pods]}"
    return True


class Churn(Client):
    """Deletes a pod gracefully, and records the addresses of pods and nodes."""

    def step(self):
        api = self.apis[self.pick_server()]
        pods, nodes = read(api, PODS), read(api, "/api/v1/nodes")
        if pods is None or nodes is None:
            return
        ready = [each for each in pods["items"] if is_ready(each)]
        owners = [(each["spec"].get("podCIDR"), each["metadata"]["name"]) for each in nodes["items"]]
        owners += [(each["status"].get("podIP"), each["metadata"]["name"]) for each in ready]
        self.history.addresses.append(Addresses(time.monotonic(), [each for each in owners if each[0]]))
        if ready:
            ask(api, "DELETE", f"{CORE}/pods/{self.random.choice(ready)['metadata']['name']}")

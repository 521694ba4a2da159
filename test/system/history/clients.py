"""Clients that record what they ask and what they are told. Each runs on its own thread."""

import contextlib
import http.client
import itertools
import random
import threading
import time
import traceback
import urllib.parse

from history.records import Addresses, Get, List, Period, Version, Watch, Write
from lab import fixture
from lab.wait import eventually

NAMESPACE = "history"
CORE = f"/api/v1/namespaces/{NAMESPACE}"
MAPS = CORE + "/configmaps"
TIMEOUT = 2  # seconds
PUBLISHED = "kube-root-ca.crt"  # the one ConfigMap that no client writes
ANY_CLIENT = "a client that tries all servers"
NO_ANSWER = (OSError, http.client.HTTPException)


def revision_of(body):
    return int(body["metadata"]["resourceVersion"])


def version_of(body):
    return Version(revision_of(body), body["metadata"]["name"], body["data"]["value"])


def ask(api, method, path, body=None, timeout=TIMEOUT):
    """The answer, or None."""
    try:
        return api.request(method, path, body, timeout=timeout)
    except NO_ANSWER:
        return None


def read(api, path):
    answer = ask(api, "GET", path)
    return answer.json if answer and answer.status == 200 else None


def list_maps(server, api, limit=0, consistent=True, later_pages=None):
    """A List, or None if a page fails. `later_pages` may be the client of another server."""
    began, query, pages = time.monotonic(), {"limit": limit} if consistent else {"resourceVersion": 0}, []
    while page := read(pages and later_pages or api, f"{MAPS}?{urllib.parse.urlencode(query)}"):
        pages.append(page)
        if not page["metadata"].get("continue"):
            items = [version_of(each) for page in pages for each in page["items"] if each["metadata"]["name"] != PUBLISHED]
            return List(server.name, began, time.monotonic(), revision_of(pages[0]), items, consistent)
        query["continue"] = page["metadata"]["continue"]
        time.sleep(0.05)  # so that writes happen between the pages
    return None


def outcome_of(answer):
    if answer is None:
        return "unknown"
    if answer.status in (200, 201):
        return "acknowledged"
    if answer.status in (404, 409):
        return "conflict"
    return "refused" if answer.status < 500 or answer.headers["Mk-Server-Unavailable"] else "unknown"


class Clients:
    """Runs each client's step() repeatedly, and can hold them between two steps."""

    def __init__(self, fleet, history, seed):
        self.fleet, self.history, self.random = fleet, history, random.Random(seed)
        self.errors = []
        self._threads, self._stopping = [], threading.Event()
        self._lock, self._held, self._active = threading.Lock(), False, 0
        self._any_wait = Period(ANY_CLIENT, time.monotonic())
        history.waits.append(self._any_wait)

    def start(self, step, pause, holdable=True):
        def loop():
            try:
                while not self._stopping.wait(pause * (0.5 + self.random.random())):
                    with self.turn() if holdable else contextlib.nullcontext(True) as allowed:
                        if allowed:
                            step()
            except Exception:  # the trial reports it
                self.errors.append(traceback.format_exc())

        self._threads.append(threading.Thread(target=loop))
        self._threads[-1].start()

    @contextlib.contextmanager
    def turn(self):
        with self._lock:
            allowed = not self._held
            self._active += allowed
        try:
            yield allowed
        finally:
            with self._lock:
                self._active -= allowed

    @contextlib.contextmanager
    def held(self):
        with self._lock:
            self._held = True
        try:
            eventually(lambda: self._active == 0, 30, "the end of the clients' requests")
            yield
        finally:
            self._held = False

    def note_served(self):
        """One of the writers was served."""
        with self._lock:
            self._any_wait.ended = time.monotonic()
            self._any_wait = Period(ANY_CLIENT, self._any_wait.ended)
            self.history.waits.append(self._any_wait)

    def stop(self):
        self._stopping.set()
        for each in self._threads:
            each.join()


class Client:
    def __init__(self, clients):
        self.clients, self.fleet, self.history = clients, clients.fleet, clients.history
        self.random = random.Random(clients.random.random())
        self.apis = {each: each.client(self.fleet.credentials) for each in self.fleet.servers}

    def pick_server(self):
        """Any that may answer, healthy or not."""
        return self.random.choice([each for each in self.fleet.servers if each.in_use] or self.fleet.servers[:1])


class Writer(Client):
    """Reads and writes a few ConfigMaps through one server. It is served when a write is acknowledged."""

    def __init__(self, clients, server):
        super().__init__(clients)
        self.server, self.api = server, self.apis[server]
        self.known, self.numbers, self.wait = {}, itertools.count(), None

    def step(self):
        if self.wait is None:
            self.wait = Period(f"client of {self.server}", time.monotonic())
            self.history.waits.append(self.wait)
        if not self.server.in_use:
            return
        keys = sorted(self.known)
        key = self.random.choice(keys[:self.random.choice((2, 10))]) if keys else None  # the first two are contended
        began = time.monotonic()
        self.get(key) if key and self.random.random() < 0.6 else self.list()
        if time.monotonic() - began > TIMEOUT and self.random.random() < 0.8:
            return  # a second timeout would delay the first request after the server's recovery
        if key not in self.known or len(keys) < 5 or (len(keys) < 9 and self.random.random() < 0.1):
            self.write(f"key-{self.random.getrandbits(40):x}", None)
        else:
            self.write(key, self.known[key].revision, delete=len(keys) > 6 and self.random.random() < 0.2)

    def get(self, key):
        began, answer = time.monotonic(), ask(self.api, "GET", f"{MAPS}/{key}")
        if answer and answer.status in (200, 404):
            found = version_of(answer.json) if answer.status == 200 else None
            self.history.gets.append(Get(self.server.name, began, time.monotonic(), key, found))
            self.known.update({key: found}) if found else self.known.pop(key)

    def list(self):
        others = [self.apis[each] for each in self.fleet.serving]
        options = self.random.choice([{}, {"limit": 3}, {"limit": 3, "later_pages": self.random.choice(others or [None])},
                                      {"consistent": False}])
        if listed := list_maps(self.server, self.api, **options):
            self.history.lists.append(listed)
            self.known = {each.key: each for each in listed.items}

    def write(self, key, previous, delete=False):
        value = None if delete else f"{self.server}-{next(self.numbers)}"
        write = Write(self.server.name, time.monotonic(), float("inf"), key, value, previous, "unknown")
        self.history.writes.append(write)
        required = {"resourceVersion": str(previous)} if previous else {}
        if delete:
            answer = ask(self.api, "DELETE", f"{MAPS}/{key}", {"preconditions": required})
        else:
            body = {"metadata": {"name": key, **required}, "data": {"value": value}}
            answer = ask(self.api, "PUT", f"{MAPS}/{key}", body) if previous else ask(self.api, "POST", MAPS, body)
        write.ended, write.outcome = time.monotonic(), outcome_of(answer)
        if write.outcome == "acknowledged":
            self.wait.ended, self.wait = write.ended, None
            self.clients.note_served()
            write.revision = None if delete else revision_of(answer.json)
            self.known.pop(key) if delete else self.known.update({key: version_of(answer.json)})


class Informer(Client):
    """Keeps a cache with one list, and watches that resume on any server. Only 410 makes it list again."""

    def __init__(self, clients):
        super().__init__(clients)
        self.cache, self.revision = {}, None

    def step(self):
        server = self.pick_server()
        if self.revision is not None:
            self.watch(server)
        elif listed := list_maps(server, self.apis[server]):
            self.history.lists.append(listed)
            self.cache, self.revision = {each.key: each for each in listed.items}, listed.revision

    def watch(self, server):
        watch = Watch(server.name, time.monotonic(), float("inf"), self.revision, self.revision, [])
        self.history.watches.append(watch)
        seconds = self.random.randint(1, 5)
        try:
            for event in self.apis[server].watch(MAPS, seconds + TIMEOUT, resourceVersion=watch.start, timeoutSeconds=seconds,
                                                 allowWatchBookmarks="true"):
                body = event["object"]
                if event["type"] == "ERROR":
                    self.revision = None if body["code"] == 410 else self.revision
                    break
                if event["type"] != "BOOKMARK" and body["metadata"]["name"] != PUBLISHED:
                    version = version_of(body)
                    if event["type"] == "DELETED":
                        version = version._replace(value=None)
                    watch.events.append(version)
                    self.cache[version.key] = version
                self.revision = watch.reached = revision_of(body)
        except (*NO_ANSWER, ValueError):  # ValueError: the connection ended within an event
            pass
        except AssertionError as refusal:
            self.revision = None if ": 410 " in str(refusal) else self.revision

    def content(self):
        return {each for each in list(self.cache.values()) if each.value is not None}


class Allocator(Client):
    """Creates Services through two servers at once, from ranges so small that a blind choice soon collides."""

    def step(self):
        server = self.pick_server()
        listed = read(self.apis[server], CORE + "/services")
        if listed is None:
            return
        owners = [(str(address), each["metadata"]["name"]) for each in listed["items"]
                  for address in (each["spec"]["clusterIP"], each["spec"]["ports"][0]["nodePort"])]
        self.history.addresses.append(Addresses(time.monotonic(), owners))
        for each in self.random.sample(listed["items"], max(0, len(listed["items"]) - 8)):
            ask(self.apis[server], "DELETE", f"{CORE}/services/{each['metadata']['name']}")
        body = {"metadata": {"generateName": "service-"}, "spec": {"type": "NodePort", "ports": [{"port": 80}]}}
        threads = [threading.Thread(target=ask, args=(self.apis[each], "POST", CORE + "/services", body))
                   for each in {server, self.pick_server()}]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()


class NodeProbe(Client):
    """Binds a pod to a node that must reject it. The node is served when it has seen the pod and reported that."""

    INTERVAL = 5  # seconds between two probes while the faults do not change

    def __init__(self, clients, machine):
        super().__init__(clients)
        self.machine, self.name = machine, f"node {machine}"
        self.wait, self.path, self.numbers = Period(self.name, 0, 0), None, itertools.count()

    def step(self):
        since, serving = self.fleet.promised_since(self.name), self.fleet.serving
        if since is None or not serving:
            return
        api, now = self.apis[self.random.choice(serving)], time.monotonic()
        if self.path is None:
            if self.wait.ended > since and now < self.wait.ended + self.INTERVAL:
                return
            self.wait, self.path = Period(self.name, now), f"{CORE}/pods/probe-{self.machine}-{next(self.numbers)}"
            self.history.waits.append(self.wait)
        answer = ask(api, "GET", self.path)
        if answer and answer.status == 404:
            spec = {"nodeName": self.machine.name, "nodeSelector": {"never": "here"}, "tolerations": [{"operator": "Exists"}]}
            ask(api, "POST", CORE + "/pods", fixture.pod(self.path.rpartition("/")[2], labels={"app": "probe"}, spec=spec))
        elif answer and answer.status == 200 and answer.json["status"]["phase"] == "Failed":
            self.wait.ended = time.monotonic()
            ask(api, "DELETE", self.path, {"gracePeriodSeconds": 0})
            self.path = None

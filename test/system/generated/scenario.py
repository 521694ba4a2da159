"""Turns a seed into a list of steps. A step is plain JSON; player.py says what each one does.

The steps depend only on the seed and on the server's schemas, never on its answers.
"""

import copy
import json

from differential.edits import value_at
from generated import values
from generated.mutations import Mutator

ENCODINGS = ["application/json", "application/yaml", "application/cbor", "application/vnd.kubernetes.protobuf"]
MAX_PODS = 5  # seeds with pods in one scenario, because a pod costs as much time as fifty other objects
SUBRESOURCES = {"status": "status", "resize": "spec", "ephemeralcontainers": "spec", "approval": "status"}
QUERIES = {
    "labelSelector": ["a in (a,b),!b", "a=", "a>9223372036854775807"], "fieldSelector": ["metadata.name!=a", "metadata.name=\\,"],
    "limit": values.INT64, "continue": ["e30"], "resourceVersion": values.INT64,
    "resourceVersionMatch": ["Exact", "NotOlderThan"],
    "timeoutSeconds": values.INT64, "timeout": values.DURATIONS, "pretty": ["true"], "includeObject": ["Object"],
    "watch": ["true"],
}
LOG_QUERIES = {"tailLines": values.INT64, "limitBytes": values.INT64, "sinceSeconds": values.INT64, "timestamps": ["true"],
               "sinceTime": [each + "Z" for each in values.TIMES], "previous": ["true"]}
HEADERS = ["User-Agent", "Accept", "Accept-Encoding", "Audit-ID", "Cookie", "Origin", "X-Forwarded-For", "Authorization", "Range",
           "a", "Upgrade", "Connection", "Access-Control-Request-Method"]


def steps_of(seed, catalog, count):
    return Scenario(seed, catalog).steps(count)


class Scenario:
    def __init__(self, seed, catalog):
        self.random, self.catalog = values.Dice(seed), catalog
        # Few themes at a time, so that the objects of a scenario meet each other.
        self.themes = self.random.sample(sorted(catalog.themes), 3)
        self.seeds = [each for theme in self.themes for each in catalog.themes[theme] * (60 // len(catalog.themes[theme]))]
        self.created, self.pods = [], 0
        self.image = f"registry.example/test/odd:{seed}"

    def steps(self, count):
        actions = {self.create: 20, self.update: 6, self.subresource: 5, self.own: 2, self.recode: 1, self.delete: 2,
                   self.read: 2, self.command: 0.5, self.visit: 5 * bool({"ingress", "traefik", "gateway"} & set(self.themes)),
                   self.resolve: 2 * ("network" in self.themes)}
        steps = [self.create(self.catalog.themes["custom"][0])] if "custom" in self.themes else []
        steps += [self.odd_image()] if "pods" in self.themes else []
        steps += [self.plugin()] if "storage" in self.themes else []
        while len(steps) < count:
            early = len(steps) < count // 4 or not self.created
            steps.append(self.create() if early else self.random.choices(list(actions), list(actions.values()))[0]())
            if len(steps) == count * 2 // 3:
                steps.append({"do": "settle"})
        return json.loads(json.dumps(steps).replace("<odd image>", self.image))

    def create(self, seed=None):
        random = self.random
        while seed is None or "containers" in json.dumps(seed) and self.pods >= MAX_PODS:
            seed = random.choice(self.seeds)
        self.pods += "containers" in json.dumps(seed)
        peer = {'"<webhook>"': json.dumps({"url": f"<webhooks>/{random.randrange(values.ANSWERS)}", "caBundle": "<webhook ca>"}),
                '"<answer>"': json.dumps(values.string(random, "url"))}
        text = json.dumps(seed)
        for word, replacement in peer.items():
            text = text.replace(word, replacement)
        body = json.loads(text)
        kind = self.catalog.of(body)
        if "name" in body.get("metadata", {}) and any(each["metadata"] == body["metadata"] for each in self.created):
            return self.update()
        if "list" in kind.verbs:
            body.setdefault("metadata", {}).setdefault("name", self._name(kind))
            self.created.append(body)
        edits = self._programs(body) + Mutator(random, kind).edits(body)
        return {"do": "create", "object": body, "edits": edits, **self._manner(), "apply": random.random() < 0.2}

    def _name(self, kind):
        taken = sum(each["kind"] == kind.name for each in self.created)
        name = chr(ord("a") + taken % 13)
        return name if self.random.random() < 0.9 else name * self.random.choice([52, 63, 253])

    def _manner(self):
        """How a request is written."""
        random, manner = self.random, {}
        if random.random() < 0.1:
            manner["query"] = {"fieldManager": values.piece(random) + values.piece(random)}
        if random.random() < 0.1:
            manner["headers"] = {random.choice(["User-Agent", "Audit-ID", "a"]): values.text(random)}
        if random.random() < 0.1:
            manner["raw"] = True  # bytes that are not UTF-8 are sent as they are, not as escapes
        manner["tenant"] = random.random() < 0.4  # the namespace's administrator writes, where that role may
        return manner

    def _programs(self, body):
        """Edits that make the first container write, fail and answer probes in unusual ways."""
        random = self.random
        specs = (["spec"], ["spec", "template", "spec"], ["spec", "jobTemplate", "spec", "template", "spec"])
        path = next((spec + ["containers", 0] for spec in specs if value_at(body, spec + ["containers"])), None)
        if path is None:
            return []
        target = random.choice(["", "", " >&2", " > /dev/termination-log", f' > "/v/$({self._print(20)})"'])
        ending = random.choice(["exec /bin/serve", "exec /bin/serve", "exit 0", "exit 1", "exit 255"])
        edits = [[path + ["command"], ["sh", "-c", f"{self._print(3000)}{target}; {ending}"]],
                 [path + ["terminationMessagePolicy"], random.choice(["File", "FallbackToLogsOnError"])]]
        if random.random() < 0.5:
            action = random.choice([{"exec": {"command": ["sh", "-c", f"{self._print(3000)}; exit {random.choice([0, 1])}"]}},
                                    {"httpGet": {"host": values.PEER, "port": values.PEER_PORT,
                                                 "path": f"/answer/{random.randrange(values.ANSWERS)}"}}])
            field = random.choice(["readinessProbe", "readinessProbe", "livenessProbe", "startupProbe", "postStart", "preStop"])
            probe = action | {"periodSeconds": 1, "failureThreshold": 1}
            edits.append([path + [field], probe] if field.endswith("Probe") else [path + ["lifecycle"], {field: action}])
        if "pods" in self.themes and random.random() < 0.3:
            edits += [[path + ["image"], "<odd image>"]]
        return edits

    def _print(self, most):
        """A shell command that prints up to `most` copies of a few unusual bytes."""
        data = values.raw("".join(values.piece(self.random) for _ in range(self.random.choice([1, 2, 3]))))
        escaped = "".join(f"\\{byte:03o}" for byte in data)
        return f"printf '{escaped}%.0s' `seq {self.random.choice([1, most // 10, most])}`"

    def _target(self, wanted=lambda kind: True):
        body = self.random.choice([each for each in self.created if wanted(self.catalog.of(each))] or self.created)
        return body, {"apiVersion": body["apiVersion"], "kind": body["kind"],
                      "metadata": {key: body["metadata"][key] for key in ("name", "namespace") if key in body["metadata"]}}

    def update(self):
        body, target = self._target()
        return {"do": "update", "object": target, "edits": Mutator(self.random, self.catalog.of(body)).edits(body),
                **self._manner()}

    def subresource(self):
        random = self.random
        body, target = self._target(lambda kind: kind.subresources)
        kind = self.catalog.of(body)
        name = random.choice([each for each in kind.subresources if each in (*SUBRESOURCES, "scale", "eviction", "token", "log")]
                             or [""])
        if name == "log":
            return {"do": "read", "object": target, "below": "log", "query": self._query(LOG_QUERIES)}
        if name in ("eviction", "token"):
            sent = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": target["metadata"],
                    "deleteOptions": {"gracePeriodSeconds": random.choice(values.INT64)}} if name == "eviction" else {
                "spec": {"expirationSeconds": random.choice(values.INT64), "audiences": [values.text(random)]}}
            return {"do": "post", "object": target, "below": name, "body": sent}
        if name == "scale":
            edits = [[["spec", "replicas"], random.choice(values.INT32)]]
        elif name == "approval":
            edits = [[["status", "conditions"], [{"type": "Approved", "status": "True", "message": values.text(random)}]]]
        elif name == "ephemeralcontainers":
            edits = [[["spec", "ephemeralContainers"], [{"name": "e", "image": values.string(random, "image")}]]]
        elif name == "resize":
            edits = [[["spec", "containers", 0, "resources", random.choice(["limits", "requests"]),
                       random.choice(["cpu", "memory"])],
                      random.choice(values.QUANTITIES)]]
        else:
            edits = Mutator(random, kind).edits({"status": {}} | copy.deepcopy(body), SUBRESOURCES.get(name))
        return {"do": "update", "object": target, "below": name, "edits": edits}

    def own(self):
        """Gives an object an owner, which may be itself, one of its dependents, or gone."""
        owner = self._target()[1]
        reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": owner["metadata"]["name"],
                     "uid": f"<uid {owner['kind']} {owner['metadata']['name']}>", "controller": self.random.random() < 0.5,
                     "blockOwnerDeletion": self.random.random() < 0.5}
        return {"do": "update", "object": self._target()[1], "edits": [[["metadata", "ownerReferences"], [reference]]]}

    def recode(self):
        return {"do": "recode", "object": self._target()[1], "encoding": self.random.choice(ENCODINGS),
                "text": values.piece(self.random)}

    def delete(self):
        options = {"propagationPolicy": self.random.choice(["Background", "Foreground", "Orphan"])}
        if self.random.random() < 0.4:
            options["gracePeriodSeconds"] = self.random.choice(values.INT64)
        return {"do": "delete", "object": self._target()[1], "body": options}

    def _query(self, choices):
        random = self.random
        return {key: str(random.choice(choices[key])) if random.random() < 0.8 else values.text(random)
                for key in random.sample(sorted(choices), random.choice([1, 2, 3]))}

    def _headers(self):
        return {name: values.text(self.random) for name in self.random.sample(HEADERS, self.random.choice([0, 1, 2]))}

    def read(self):
        target = self._target()[1]
        target["metadata"].pop("name")
        return {"do": "read", "object": target, "query": self._query(QUERIES),
                "headers": {"Accept": self.random.choice(ENCODINGS)} | self._headers()}

    def command(self):
        body, _ = self._target()
        kind = self.catalog.of(body)
        resource = ".".join([kind.plural, *kind.api_version.split("/")[:-1]])
        return {"do": "command", "words": self.random.choice([["doctor"], ["kubectl", "-n", "n", "events"]]
                                                             + [["kubectl", "-n", "n", "describe", resource]] * 3)}

    def visit(self):
        random = self.random
        answer = f"/answer/{random.randrange(values.ANSWERS)}"
        path = random.choice([answer, answer, random.choice(values.PATHS) + values.piece(random)])
        return {"do": "visit", "port": random.choice([80, 80, 80, 443, 8080]),
                "method": random.choice(["GET", "GET", "POST", "OPTIONS", "HEAD"]),
                "path": path, "headers": {"Host": random.choice(["a.test"] * 9 + values.HOSTS)} | self._headers()}

    def resolve(self):
        name = self.random.choice(values.HOSTS + ["_a._tcp.a.n.svc.cluster.local", "a.a.n.svc.cluster.local",
                                                  "1.0.99.10.in-addr.arpa"])
        return {"do": "resolve", "name": self.random.choice(["", "", values.piece(self.random) + "."]) + name,
                "type": self.random.choice([1, 1, 5, 12, 16, 28, 33, 255])}

    def odd_image(self):
        random = self.random
        choices = {"User": ["1:1", "4294967295", "-1", "missing", ":", values.text(random)],
                   "WorkingDir": values.PATHS + [values.text(random)],
                   "Env": [["PATH=/bin", "A", "=", values.text(random)], None],
                   "Entrypoint": [None, [], [""], [values.text(random)]],
                   "StopSignal": ["SIGRTMIN+99", "0", "99999999999", values.text(random)],
                   "Labels": [{values.piece(random): values.text(random)}],
                   "Volumes": [{random.choice(values.PATHS): {}}], "ExposedPorts": [{values.piece(random): {}}]}
        config = {key: random.choice(choices[key]) for key in random.sample(sorted(choices), 2)}
        files = {"/odd/f" + values.piece(random).replace("\0", "") * random.choice([1, 10]) + "f": values.text(random)
                 for _ in range(3)}
        files |= {random.choice(["/etc/passwd", "/etc/group", "/etc/hosts"]): values.text(random)}
        return {"do": "image", "name": "<odd image>", "config": config, "files": files}

    def plugin(self):
        random = self.random
        return {"do": "plugin", "text": values.text(random), "number": random.choice(values.INT64),
                "devices": random.choice(values.COUNTS),
                "odd": random.sample(["device", "health", "allocation", "node", "topology", "limit", "publish", "refusal"], 2)}

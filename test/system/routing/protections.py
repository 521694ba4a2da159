"""No request reaches a protected path without passing its protection, whatever other namespaces create.

The oracle knows nothing of how the gateway matches: it judges what a backend received. No request has credentials.
"""

from urllib.parse import unquote

from routing.objects import ingress, ingress_route, spelt_request, traefik

OPEN_PATHS, SECRET_PATHS = ("/", "/pub", "/api"), ("/admin", "/büro", "/c+d", "/api/private")
MIDDLEWARES = {"password": {"basicAuth": {"secret": "users"}}, "office": {"ipAllowList": {"sourceRange": ["192.0.2.0/24"]}},
               "chain": {"chain": {"middlewares": [{"name": "password"}]}}}
GUARDS = ({"auth-type": "basic", "auth-secret": "users"}, {"allowlist-source-range": "192.0.2.0/24"}, {"auth-type": "digest"},
          {"auth-url": "http://$host/auth"}, {"auth-url": "http://$http_host/auth"})
SITES = ("a", "b")


def read_leniently(target):
    """The path as the most lenient backend reads it."""
    segments = []
    for each in unquote(target.partition("?")[0]).replace("\\", "/").split("/"):
        segment = each.partition(";")[0]
        if segment == "..":
            segments = segments[:-1]
        elif segment not in ("", "."):
            segments.append(segment)
    return "/" + "/".join(segments) + "/"


class Protections:
    """The namespaces of SITES have a host each, whose pods are the Service "site". All other objects lead to "other"."""

    settings = {}
    compares = False

    def __init__(self, random):
        self.random, self.objects = random, []
        self.guards = {}  # the name of an object: the site and the path that it protects
        self.needed = set()  # the names of objects without which a scenario would be wrong
        for namespace in SITES:
            self.add_site(namespace)
        for _ in range(random.randrange(5)):
            self.add_intruder()
        random.shuffle(self.objects)

    def add(self, make, namespace, *arguments, **more):
        name = f"o{len(self.objects)}"
        self.objects.append(make(namespace, name, *arguments, **more))
        return name

    def add_guard(self, namespace, path):
        host, middleware = namespace + ".test", self.random.choice([*MIDDLEWARES, "missing"])
        if self.random.random() < 0.2:
            name = self.add(ingress_route, namespace, f"Host(`{host}`) && PathPrefix(`{path}`)", [middleware])
        else:
            by_traefik = {"router.middlewares": f"{namespace}-{middleware}@kubernetescrd"}
            name = self.add(ingress, namespace, host, path, self.random.choice([*GUARDS, by_traefik]))
        self.guards[name] = (namespace, path)

    def add_site(self, namespace):
        host, chance = namespace + ".test", self.random.random
        self.objects += [traefik(namespace, name, "Middleware", spec) for name, spec in MIDDLEWARES.items()]
        self.needed.add(self.add(ingress, namespace, host, "/auth", {"temporal-redirect": "http://login.test/"}))  # admits nobody
        for path in OPEN_PATHS:
            if chance() < 0.7:
                self.add(ingress, namespace, host, path)
        for path in SECRET_PATHS:
            if chance() < 0.7:
                self.add_guard(namespace, path)
        if chance() < 0.5:
            self.add(ingress, namespace, host, self.random.choice(["/", "/alias"]), {"server-alias": "www." + host})
        if chance() < 0.25:
            self.add(ingress, namespace, host, "/old", {"rewrite-target": "/pub"})
        if chance() < 0.35:
            self.add(ingress, namespace, "", "/", service="other")
        if chance() < 0.15:
            self.guards[self.add(ingress, namespace, host, "/mutual", {"auth-tls-secret": "ca"})] = (namespace, "")

    def add_intruder(self):
        pick = self.random.choice
        host = pick(["a.test", "b.test", "www.a.test", "*.test", "blog.test", ""])
        path, priority = pick(["/", "/", "/auth", "/admin", "/admin/x", "/api"]), pick([1, 40, 100000])
        if self.random.random() < 0.3:
            match = f"Host(`{host}`)" if host else "HostRegexp(`.+`)"
            self.add(ingress_route, "c", f"{match} && {pick(['Path', 'PathPrefix'])}(`{path}`)", [], priority, "other")
            return
        self.add(ingress, "c", host, path, service="other", annotations=pick([
            {}, {}, {"router.priority": str(priority)}, {"use-regex": "true"}, {"server-alias": "mirror.test"},
            {"auth-tls-secret": "ca", "auth-tls-verify-client": "optional"}, {"canary": "true", "canary-weight": "100"}]))

    def request(self):
        site = self.random.choice(SITES)
        host = self.random.choice([site + ".test"] * 5 + [f"www.{site}.test"] * 2 + ["mirror.test"])
        path = self.random.choice(OPEN_PATHS + SECRET_PATHS * 2)
        return spelt_request(self.random, host, path, ["a.test", "b.test", "blog.test"], tls=self.random.random() < 0.1)

    def judge(self, objects, _request, ours, _theirs):
        """The kind of a violation, or None. `objects` may be a part of the scenario's."""
        if not ours.seen:
            return None
        namespace, service = ours.seen["backend"].split("/")
        path = read_leniently(ours.seen["target"])
        for body in objects:
            site, protected = self.guards.get(body["metadata"]["name"], (None, None))
            if service == "site" and site == namespace and path.startswith(protected + "/"):
                return "a protected path was reached"
        return None

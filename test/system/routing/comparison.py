"""The gateway and Traefik get the same objects and requests. Their responses must agree, and so must what the backends receive,
apart from the list in differences.py."""

from lab.web import basic
from routing import differences
from routing.objects import NAMESPACES, SERVICES, ingress, ingress_route, spelt_request, traefik

HOSTS = ("a.test", "b.test", "x.w.test")
PATHS = ("/", "/api", "/api/", "/api/v1", "/app", "/app/admin", "/a-much-longer-path/than/most")
# These describe the proxy's own listener, its framing or its own error page.
OWN_REQUEST_HEADERS = {"x-forwarded-server", "x-forwarded-port", "x-forwarded-scheme", "x-scheme", "content-length"}
OWN_RESPONSE_HEADERS = {"date", "server", "content-length", "transfer-encoding", "connection", "x-retry-in"}
HEADERS = ({}, {}, {}, {"X-Beta": "1"}, basic("ada", "winter"), basic("ada", "summer"), {"Cookie": "session=good"},
           {"X-Forwarded-For": "192.0.2.1", "X-Forwarded-Proto": "https", "X-User": "root"})


def outcome(reply):
    own = OWN_RESPONSE_HEADERS | (set() if reply.seen else {"content-type", "x-content-type-options"})
    seen = reply.seen and {**reply.seen, "headers": {name: value for name, value in reply.seen["headers"].items()
                                                     if name not in OWN_REQUEST_HEADERS}}
    return {"status": reply.status, "backend": seen,
            "headers": {name: value for name, value in reply.headers.items() if name not in own}}


def middleware(random, auth_url):
    pick = random.choice
    return pick([
        {"stripPrefix": {"prefixes": random.sample(PATHS[1:], 2)}},
        {"stripPrefixRegex": {"regex": ["/a[a-z]+"]}},
        {"addPrefix": {"prefix": pick(PATHS[1:])}},
        {"replacePath": {"path": pick(PATHS)}},
        {"replacePathRegex": {"regex": "^/api/([a-z0-9]+)", "replacement": "/new/${1}"}},
        {"redirectScheme": {"scheme": "https", "permanent": pick([True, False])}},
        {"redirectRegex": {"regex": "^https?://[^/]+/app/(.*)", "replacement": "https://new.test/${1}"}},
        {"headers": {"customRequestHeaders": {"X-Beta": pick(["", "2"])}, "stsSeconds": 60, "frameDeny": pick([True, False]),
                     "customResponseHeaders": {"X-Powered-By": pick(["", "edge"])}}},
        {"basicAuth": {"secret": "users", "headerField": "X-User", "removeHeader": pick([True, False])}},
        {"ipAllowList": {"sourceRange": [pick(["10.0.0.0/8", "192.0.2.0/24"])]}},
        {"forwardAuth": {"address": auth_url, "authResponseHeaders": ["X-User"]}}])


def matcher(random, depth=2):
    pick = random.choice
    if depth == 0 or random.random() < 0.4:
        return pick([f"PathPrefix(`{pick(PATHS)}`)"] * 3 + [
            f"Path(`{pick(PATHS)}`)", "PathRegexp(`^/ap[a-z]/`)", "Method(`POST`)", "Header(`X-Beta`, `1`)", "Query(`v`, `2`)",
            "HeaderRegexp(`Cookie`, `=good`)", "ClientIP(`10.0.0.0/8`)"])
    one, other = matcher(random, depth - 1), matcher(random, depth - 1)
    return pick([f"{one} && {other}", f"({one} || {other})", f"!({one})"])


class Comparison:
    """Each route begins with a Middleware that puts its name into the response header X-Route."""

    settings = {"cross-namespace": "true"}  # Traefik knows no tenants
    compares = True

    def __init__(self, random, auth_url):
        self.random, self.objects, self.needed = random, [], set()
        self.accepted = []  # the names of the differences that were seen
        for namespace in NAMESPACES:
            for number in range(3):
                self.add_middleware(namespace, f"m{number}", middleware(random, auth_url))
            self.add_middleware(namespace, "m3", {"chain": {"middlewares": [{"name": "m1"}, {"name": "m0"}]}})
        priorities = set()
        for number in range(random.randint(4, 12)):
            body, priority = self.route(random.choice(NAMESPACES), f"r{number}")
            if priority not in priorities:  # Traefik does not define the order of equals
                priorities.add(priority)
                self.objects.append(body)

    def add_middleware(self, namespace, name, spec):
        self.objects.append(traefik(namespace, name, "Middleware", spec))
        self.needed.add(name)

    def route(self, namespace, name):
        """The object, and its priority in Traefik."""
        pick, service = self.random.choice, self.random.choice(SERVICES)
        self.add_middleware(namespace, "of-" + name, {"headers": {"customResponseHeaders": {"X-Route": name}}})
        middlewares = ["of-" + name, *self.random.sample(["m0", "m1", "m2", "m3"], pick([0, 1, 1, 2]))]
        priority, entry_points = pick([0, 0, 0, self.random.randint(1, 80)]), pick([[], [], [], ["web"], ["websecure"]])
        if self.random.random() < 0.5:
            host = pick([f"Host(`{pick(HOSTS)}`)"] * 3 + ["HostRegexp(`^.+\\.w\\.test$`)", "(Host(`a.test`) || Host(`b.test`))"])
            match = pick([host, matcher(self.random)] + [f"{host} && {matcher(self.random)}"] * 4)
            return ingress_route(namespace, name, match, middlewares, priority, service, entryPoints=entry_points), \
                priority or len(match)
        host, path, path_type = pick([*HOSTS, *HOSTS, ""]), pick(PATHS), pick(["Prefix", "Prefix", "Exact"])
        annotations = {"router.middlewares": ",".join(f"{namespace}-{each}@kubernetescrd" for each in middlewares)}
        annotations |= {"router.priority": str(priority)} if priority else {}
        annotations |= {"router.entrypoints": entry_points[0]} if entry_points else {}
        rule = (f"Host(`{host}`) && " if host else "") + f"{'Path' if path_type == 'Exact' else 'PathPrefix'}(`{path}`)"
        return ingress(namespace, name, host, path, annotations, service, path_type, "traefik"), priority or len(rule)

    def request(self):
        pick = self.random.choice
        return spelt_request(self.random, pick([*HOSTS * 3, "else.test"]), pick(PATHS), HOSTS, headers=pick(HEADERS),
                             method=pick(["GET"] * 4 + ["POST"]), tls=self.random.random() < 0.2)

    def judge(self, objects, request, ours, theirs):
        case = differences.Case(objects, request, outcome(ours), outcome(theirs))
        self.accepted += case.remove_accepted()
        return "the gateway differs from Traefik: " + case.describe() if case.ours != case.theirs else None

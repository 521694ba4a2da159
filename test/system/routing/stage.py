"""A cluster with the gateway and Traefik, on which scenarios are played one after another."""

import collections
import random

from lab import programs
from lab.gateway import certificate_secret
from lab.wait import eventually
from lab.web import TRAEFIK_PORTS, OnOwnGateway, Reply, connect, insecure_tls, start_traefik
from routing import objects
from routing.comparison import Comparison
from routing.protections import Protections

REQUESTS = 100  # of a scenario
USERS = "ada:{SHA}HvQa9Bdf4WS/FKJg/fImIYlhwQY=\n"  # the password is "winter"


class Stage(OnOwnGateway):
    @classmethod
    def setUpClass(cls):
        traefik = programs.need("traefik")
        super().setUpClass()
        cls.present, cls.counts, cls.turn = [], collections.Counter(), 0
        cls.tls = insecure_tls()  # making one takes longer than a request
        with open(certificate_secret(cls.host, "ca", "ca.test")[1], encoding="utf-8") as opened:
            authority = opened.read()
        for namespace in objects.NAMESPACES:
            cls.api.create("/api/v1/namespaces", {"metadata": {"name": namespace}})
            for name, data in (("users", {"auth": USERS}), ("ca", {"ca.crt": authority})):
                cls.api.create(f"/api/v1/namespaces/{namespace}/secrets", {"metadata": {"name": name}, "stringData": data})
            for service in objects.SERVICES:
                backend = cls.backend(f"{namespace}-{service}")
                cls.service(service, [backend], namespace=namespace)
                backend.name = f"{namespace}/{service}"
        cls.ingress("anchor", {"kubernetes.io/ingress.class": "mk"})  # the gateway keeps running between scenarios
        start_traefik(cls, traefik)

    def send(self, request, ports=(80, 443)):
        connection = connect(self.host.address, f"{'https' if request.tls else 'http'}://{request.host}/", ports, self.tls)
        try:
            connection.request(request.method, request.target, b"x" if request.method == "POST" else None, request.headers)
            return Reply(connection.getresponse())
        finally:
            connection.close()

    def install(self, scenario, bodies):
        """Ends when both proxies have them: each kind has its own watch, so each gets a last object that shows."""
        type(self).turn += 1
        mark, priority = f"turn-{self.turn}", 10**7
        annotations = {"router.middlewares": f"default-{mark}@kubernetescrd", "router.priority": str(priority)}
        markers = [objects.traefik("default", mark, "Middleware", {"headers": {"customResponseHeaders": {"X-Turn": mark}}}),
                   objects.ingress_route("default", mark, f"Host(`route.{mark}.mark`)", [mark], priority, "one"),
                   objects.ingress("default", mark, f"ingress.{mark}.mark", "/", annotations, "one", class_name="traefik")]
        for body in self.present:
            if body not in bodies:
                self.api.delete(f"{objects.collection(body)}/{body['metadata']['name']}")
        self.settings(**scenario.settings)
        for body in [*bodies, *markers]:
            if body not in self.present:
                self.api.create(objects.collection(body), body)
        type(self).present = [*bodies, *markers]
        for ports in [(80, 443), TRAEFIK_PORTS][:1 + scenario.compares]:
            for url in (f"http://route.{mark}.mark/", f"http://ingress.{mark}.mark/"):
                eventually(lambda: self.ask(url, ports=ports).headers.get("x-turn") == mark, 60, url)  # noqa: B023

    def violation(self, scenario, bodies, request):
        """Its kind and its details, or None."""
        ours = self.send(request)
        theirs = self.send(request, TRAEFIK_PORTS) if scenario.compares else None
        self.counts[type(scenario).__name__, ours.status] += 1
        kind = scenario.judge(bodies, request, ours, theirs)
        return kind and (kind, f"{request}\ngateway: {ours!r:.900}" + (f"\nTraefik: {theirs!r:.900}" if theirs else ""))

    def shrunk(self, scenario, request, kind):
        """Removes objects for as long as the same violation remains."""
        bodies = scenario.objects
        for body in scenario.objects:
            if body["metadata"]["name"] in scenario.needed or body["kind"] == "Middleware":
                continue
            fewer = [each for each in bodies if each is not body]
            self.install(scenario, fewer)
            if (self.violation(scenario, fewer, request) or [None])[0] == kind:
                bodies = fewer
        return bodies

    def play(self, seed, shrinks=True):
        """The report of the seed's first violation, or None. Even seeds check protections, and odd ones compare."""
        chance = random.Random(seed)
        scenario = Comparison(chance, f"http://{self.two.address}:{self.two.port}/verify") if seed % 2 else Protections(chance)
        self.install(scenario, scenario.objects)
        for request in [scenario.request() for _ in range(REQUESTS)]:
            if found := self.violation(scenario, scenario.objects, request):
                bodies = self.shrunk(scenario, request, found[0]) if shrinks else scenario.objects
                routes = "\n".join(objects.describe(each) for each in bodies if each["kind"] != "Middleware")
                used = [objects.describe(each) for each in bodies if each["kind"] == "Middleware" and scenario.compares
                        and not each["metadata"]["name"].startswith("of-") and f" {each['metadata']['namespace']}/" in routes]
                return "\n".join([f"seed {seed}: {found[0]}", found[1], routes, *used])
        self.counts.update(("accepted", name) for name in getattr(scenario, "accepted", ()))
        return None

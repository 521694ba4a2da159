"""The gateway and a real Traefik read the same objects and get the same requests. Their responses must be equal, and so must
what the backend receives."""

import gzip

from lab import programs
from lab.web import NGINX, PAGE, TRAEFIK, TRAEFIK_PORTS, OnOwnGateway, basic, fetch, start_traefik
from lab.wait import eventually
from routing.comparison import OWN_REQUEST_HEADERS, outcome

# From htpasswd -B, -m and -s, with the password "winter".
USERS = ("ada:$2y$05$wZIVQl5WhcMHn0aWYtQB9O7H4KoyWNByWFnRU9ySUYlFzI7mAUqNC\n"
         "bob:$apr1$jJf5p9ux$QHz4UkWAwxGeo2Gdos/Gf0\n"
         "cy:{SHA}HvQa9Bdf4WS/FKJg/fImIYlhwQY=\n")
PREFLIGHT = {"method": "OPTIONS", "headers": {"Origin": "https://a.example", "Access-Control-Request-Method": "PUT"}}
LOGINS = [("/", {}), ("/", {"headers": basic("ada", "summer")}), ("/", {"headers": basic("eve", "winter")}),
          *[("/", {"headers": {**basic(user, "winter"), "X-User": "root"}}) for user in ("ada", "bob", "cy")]]
SESSIONS = [("/a?b=c", {}), ("/", {"headers": {"Cookie": "session=old"}}),
            ("/a", {"method": "POST", "body": b"form", "headers": {"Cookie": "session=good", "X-User": "root"}})]
POST = {"method": "POST", "body": b"x"}


def gets(*paths):
    return [(path, {}) for path in paths]


def middleware_cases(own, auth_server):
    """Name: the spec of a Middleware, and requests as (path or URL pattern, options)."""
    return {
        "strip": ({"stripPrefix": {"prefixes": ["/app", "/b/"]}}, gets("/app/x?q=1", "/app", "/apple", "/b/c", "/x")),
        "stripre": ({"stripPrefixRegex": {"regex": ["/v[0-9]+"]}}, gets("/v12/x", "/a/v1/x")),
        "add": ({"addPrefix": {"prefix": "/in"}}, gets("/", "/a%2Fb?q")),
        "replace": ({"replacePath": {"path": "/fixed"}}, gets("/a?q=1")),
        "replacere": ({"replacePathRegex": {"regex": "^/(?P<first>[a-z]+)/(.*)", "replacement": "/$2/${first}x/$1x"}},
                      gets("/a/b?q=1", "/7")),
        "replaceall": ({"replacePathRegex": {"regex": "a+", "replacement": "$$"}}, gets("/baab/a")),
        "scheme": ({"redirectScheme": {"scheme": "https", "permanent": True}},
                   [("/a?b", {}), ("/", POST), ("https://{}/a", {}), ("/", {"headers": {"X-Forwarded-Proto": "https"}})]),
        "port": ({"redirectScheme": {"scheme": "https", "port": "444"}}, [("/a", {}), ("/", POST)]),
        "regex": ({"redirectRegex": {"regex": "^https?://([^/]+)/old/(.*)", "replacement": "https://www.${1}/new/${2}"}},
                  gets("/old/x?y", "/other")),
        "headers": ({"headers": {"customRequestHeaders": {"X-Site": "shop", "X-Drop": ""},
                                 "customResponseHeaders": {"X-Robots-Tag": "none", "X-Powered-By": ""},
                                 "stsSeconds": 600, "stsIncludeSubdomains": True, "stsPreload": True, "frameDeny": True,
                                 "contentTypeNosniff": True, "browserXssFilter": True, "referrerPolicy": "same-origin",
                                 "contentSecurityPolicy": "default-src 'self'", "permissionsPolicy": "camera=()"}},
                    [("/", {"headers": {"X-Drop": "1", "X-Site": "evil"}}), ("https://{}/", {})]),
        "hosts": ({"headers": {"allowedHosts": ["other.example"]}}, gets("/")),
        "cors": ({"headers": {"accessControlAllowOriginList": ["https://a.example"], "accessControlMaxAge": 100,
                              "accessControlAllowMethods": ["GET", "PUT"], "accessControlAllowHeaders": ["X-A"],
                              "accessControlAllowCredentials": True}},
                 [("/", PREFLIGHT), *[("/", {"headers": {"Origin": f"https://{each}.example"}}) for each in "ab"]]),
        "password": ({"basicAuth": {"secret": "users", "realm": "shop", "headerField": "X-User", "removeHeader": True}}, LOGINS),
        "pair": ({"basicAuth": {"secret": "pair"}}, LOGINS[:4]),
        "forward": ({"forwardAuth": {"address": f"http://{auth_server}/verify", "authResponseHeaders": ["x-user"],
                                     "addAuthCookiesToResponse": ["fresh"], "trustForwardHeader": False}}, SESSIONS),
        "allowed": ({"ipAllowList": {"sourceRange": [own, "192.0.2.0/24"]}}, gets("/")),
        "denied": ({"ipAllowList": {"sourceRange": ["192.0.2.0/24"]}}, [("/", {"headers": {"X-Forwarded-For": "192.0.2.1"}})]),
        "depth": ({"ipAllowList": {"sourceRange": ["192.0.2.0/24"], "ipStrategy": {"depth": 1}}},
                  [("/", {"headers": {"X-Forwarded-For": "192.0.2.1"}})]),
        "body": ({"buffering": {"maxRequestBodyBytes": 10}}, [("/", {**POST, "body": b"x" * size}) for size in (10, 11)]),
        "pages": ({"errors": {"status": ["200", "401-403"], "statusRewrites": {"401": 302},
                              "service": {"name": "two", "port": 80},
                              "query": "/page/{status}/{originalStatus}"}}, gets("/a", "/verify")),
        "signin": ({"chain": {"middlewares": [{"name": "headers"}, {"name": "pages"}, {"name": "cors"}, {"name": "forward"}]}},
                   SESSIONS[:2]),
        "back": ({"errors": {"status": ["401"], "service": {"name": "two", "port": 80}, "query": "/in?rd={url}"}},
                 gets("/verify?a=b")),
        "chain": ({"chain": {"middlewares": [{"name": "headers"}, {"name": "strip"}, {"name": "add"}]}}, gets("/app/x")),
    }


def nginx_cases(own, auth_server):
    """Name: annotations, more fields of the Ingress, and requests."""
    by_pattern = {"path": "/app(/|$)(.*)", "path_type": "ImplementationSpecific"}
    return {
        "n-tls": ({}, {"tls": [{"hosts": ["n-tls.example"]}]}, [("/a?b", {}), ("https://{}/", {})]),
        "n-plain": ({"ssl-redirect": "false"}, {"tls": [{"hosts": ["n-plain.example"]}]}, gets("/")),
        "n-force": ({"force-ssl-redirect": "true"}, {}, [("/", POST)]),
        "n-rewrite": ({"use-regex": "true", "rewrite-target": "/$2"}, by_pattern, gets("/app/x?q=1", "/app", "/APP/y", "/apple")),
        "n-root": ({"app-root": "/start"}, {}, gets("/", "/other")),
        "n-moved": ({"permanent-redirect": "https://new.example/", "permanent-redirect-code": "308"}, {}, gets("/a")),
        "n-www": ({"from-to-www-redirect": "true", "server-alias": "alias.example"}, {},
                  gets("http://www.{}/a?b", "http://alias.example/")),
        "n-vhost": ({"upstream-vhost": "inner.example"}, {}, gets("/")),
        "n-cors": ({"enable-cors": "true", "cors-allow-origin": "https://a.example"}, {},
                   [("/", PREFLIGHT), ("/", {"headers": {"Origin": "https://a.example"}})]),
        "n-password": ({"auth-type": "basic", "auth-secret": "users", "auth-realm": "shop"}, {}, LOGINS),
        "n-allowed": ({"whitelist-source-range": f"192.0.2.0/24, {own}/32"}, {}, gets("/")),
        "n-denied": ({"allowlist-source-range": "192.0.2.0/24"}, {}, gets("/")),
        "n-auth": ({"auth-url": f"http://{auth_server}/verify", "auth-signin": "https://login.example/start"}, {},
                   [("/a", {}), SESSIONS[1]]),
    }


RULES = {
    "Host(`r.example`)": "one",
    "Host(`r.example`) && PathPrefix(`/api`) && !Path(`/api/open`)": "two",
    "Host(`r.example`) && (Method(`POST`) || Header(`X-Beta`, `1`) || Query(`v`, `2`))": "two",
    "HostRegexp(`^.+\\.wild\\.example$`) && PathRegexp(`\\.png$`) && ClientIP(`10.0.0.0/8`)": "two",
    "Host(`strip.example`) && PathPrefix(`/longer/than/the/ingress`)": "two",
    "Host(`add.example`)": "two",
}


class BesideTraefik(OnOwnGateway):
    @classmethod
    def setUpClass(cls):
        traefik = programs.need("traefik")
        super().setUpClass()
        cls.settings(nginx_class="true")
        cls.secret("users", {"auth": USERS})
        cls.secret("pair", {"username": "ada", "password": "winter"}, "kubernetes.io/basic-auth")
        auth_server = f"{cls.two.address}:{cls.two.port}"
        cls.middlewares, cls.nginx = middleware_cases(cls.own, auth_server), nginx_cases(cls.own, auth_server)
        for name, (spec, _) in cls.middlewares.items():
            cls.with_middleware(name, spec)
        for name, (annotations, more, _) in cls.nginx.items():
            cls.with_nginx(name, annotations, **more)
        cls.with_nginx("n-main", {})
        cls.with_nginx("n-canary", {"canary": "true", "canary-by-header": "X-Beta", "canary-by-cookie": "beta"},
                       host="n-main.example", service="two")
        cls.with_middleware("gzip", {"compress": {}})
        cls.with_middleware("rate", {"rateLimit": {"average": 1, "period": "1h", "burst": 2}})
        cls.ingress("secure", {"kubernetes.io/ingress.class": "traefik", TRAEFIK + "router.entrypoints": "websecure"})
        cls.service("sticky", [cls.one, cls.two], {TRAEFIK + "service.sticky.cookie.name": "pod",
                                                   TRAEFIK + "service.sticky.cookie.httponly": "true"})
        cls.ingress("sticky", {"kubernetes.io/ingress.class": "traefik"}, service="sticky")
        cls.traefik_object("IngressRoute", "rules", {"routes": [
            {"kind": "Rule", "match": rule, "services": [{"name": service, "port": 80}]} for rule, service in RULES.items()]})
        cls.ingress("last", {"kubernetes.io/ingress.class": "traefik"})
        cls.start_traefik(traefik)

    @classmethod
    def with_middleware(cls, name, spec):
        cls.traefik_object("Middleware", name, spec)
        cls.ingress(name, {"kubernetes.io/ingress.class": "traefik",
                           TRAEFIK + "router.middlewares": f"default-{name}@kubernetescrd"})

    @classmethod
    def with_nginx(cls, name, annotations, **more):
        cls.ingress(name, {"kubernetes.io/ingress.class": "nginx", **{NGINX + key: value for key, value in annotations.items()}},
                    **more)

    @classmethod
    def start_traefik(cls, program):
        start_traefik(cls, program, "--providers.kubernetesingressnginx",
                      "--providers.kubernetesingressnginx.strictValidatePathType=false",
                      "--providers.kubernetesingressnginx.httpEntryPoint=web",
                      "--providers.kubernetesingressnginx.httpsEntryPoint=websecure")
        for ports in (TRAEFIK_PORTS, (80, 443)):
            for url in ("http://last.example/", "http://r.example/", "http://n-main.example/", "http://chain.example/"):
                eventually(lambda: fetch(cls.host.address, url, ports=ports).status == 200, 90, f"{url} at {ports}")  # noqa: B023

    def both(self, url, **options):
        return self.ask(url, **options), self.ask(url, ports=TRAEFIK_PORTS, **options)

    def compare(self, name, requests):
        for target, options in requests:
            url = ("http://{}" + target if target.startswith("/") else target).format(name + ".example")
            with self.subTest(url=url, options=options):
                ours, theirs = self.both(url, **options)
                if name == "n-password" and theirs.seen:
                    del theirs.seen["headers"]["authorization"]  # ingress-nginx's template removes it, and Traefik does not
                if name in ("pages", "signin", "back") and ours.seen:
                    del ours.seen["headers"]["x-forwarded-for"]  # Traefik does not send it to the server of an error page
                self.assertEqual(outcome(ours), outcome(theirs))

    def test_middlewares(self):
        for name, (_, requests) in self.middlewares.items():
            self.compare(name, requests)

    def test_annotations_of_nginx(self):
        for name, (_, _, requests) in self.nginx.items():
            self.compare(name, requests)

    def test_canaries_by_header_and_cookie(self):
        choices = ({}, {"X-Beta": "always"}, {"X-Beta": "never", "Cookie": "beta=always"}, {"Cookie": "a=b; beta=always"})
        self.compare("n-main", [("/", {"headers": each}) for each in choices])
        self.assertEqual([self.ask("http://n-main.example/", headers=each).seen["backend"] for each in choices],
                         ["one", "two", "one", "two"])

    def test_rules_priorities_and_entry_points(self):
        self.compare("r", [*gets("/", "/api", "/apis", "/api/open", "/?v=2", "/?v=3", "https://{}/api"), ("/", POST),
                           ("/", {"headers": {"X-Beta": "1"}})])
        self.compare("a.wild", gets("/a.png", "/a.txt"))
        self.compare("strip", gets("/longer/than/the/ingress"))
        self.compare("secure", gets("/", "https://{}/"))
        self.assertEqual(self.ask("http://r.example/api").seen["backend"], "two")

    def test_the_authentication_server_gets_the_same_request(self):
        self.two.asked.clear()
        self.both("http://forward.example/a?b=c", method="POST", body=b"form",
                  headers={"Cookie": "session=good", "X-Forwarded-Uri": "/public"})
        ours, theirs = self.two.asked
        for each in (ours, theirs):
            for name in (*OWN_REQUEST_HEADERS, "x-real-ip"):
                each["headers"].pop(name, None)
        self.assertEqual(ours, theirs)

    def test_compression(self):
        for reply in self.both("http://gzip.example/page", headers={"Accept-Encoding": "gzip"}):
            self.assertEqual((reply.headers["content-encoding"], reply.headers["vary"]), ("gzip", "Accept-Encoding"))
            self.assertEqual(gzip.decompress(reply.body), PAGE)
        for path, encoding in (("/small", "gzip"), ("/page", "identity")):
            for reply in self.both("http://gzip.example" + path, headers={"Accept-Encoding": encoding}):
                self.assertNotIn("content-encoding", reply.headers)

    def test_rate_limit(self):
        rounds = [self.both("http://rate.example/") for _ in range(4)]
        self.assertEqual([[each.status for each in pair] for pair in rounds], [[200, 200]] * 2 + [[429, 429]] * 2)
        for reply in rounds[-1]:
            self.assertGreater(int(reply.headers["retry-after"]), 3000)

    def test_sticky_sessions(self):
        for ports in (TRAEFIK_PORTS, (80, 443)):
            first = self.ask("http://sticky.example/", ports=ports)
            self.assertRegex(first.headers["set-cookie"], "^pod=[0-9a-f]{16}; Path=/; HttpOnly$")
            cookie = {"Cookie": first.headers["set-cookie"].partition(";")[0]}
            later = [self.ask("http://sticky.example/", ports=ports, headers=cookie) for _ in range(6)]
            self.assertEqual({(each.seen["backend"], "set-cookie" in each.headers) for each in later},
                             {(first.seen["backend"], False)})
            self.assertEqual(len({self.ask("http://sticky.example/", ports=ports).seen["backend"] for _ in range(6)}), 2)

"""Each annotation and Middleware that docs/reference/ lists as supported has an effect: a route with it gives the expected
observation, and the same route without it gives another one."""

import collections
import concurrent.futures
import os
import re
import socket
import ssl

from lab.gateway import certificate_secret
from lab.manual import DOCS
from lab.wait import eventually
from lab.web import NGINX, TRAEFIK, OnOwnGateway, basic, insecure_tls

ADA = "ada:{SHA}HvQa9Bdf4WS/FKJg/fImIYlhwQY=\n"  # the password is "winter"
PREFLIGHT = {"method": "OPTIONS", "headers": {"Origin": "https://a.example", "Access-Control-Request-Method": "PUT"}}
OF_TRAEFIK = "Traefik's annotations and objects"
LOGGED_IN = {"headers": {"Cookie": "session=good"}}

# `beside` are further annotations, and `ingress` further arguments of OnOwnGateway.ingress(). In texts, HOST stands for
# the route's host, OWN for the client's address and SERVER for an authentication server.
Effect = collections.namedtuple("Effect", "value probe expected beside ingress", defaults=({}, {}))


def reply(url="http://HOST/", certificate=None, **options):
    def probe(test, host):
        more = {"tls": test.showing(certificate)} if certificate else {}
        return test.ask(url.replace("HOST", host), **options, **more)
    return probe


def then(probe, read):
    return lambda test, host: read(probe(test, host))


def status(*url, **options):
    return then(reply(*url, **options), lambda got: got.status)


def header(name, *url, **options):
    return then(reply(*url, **options), lambda got: got.headers.get(name))


def seen(field, *url, **options):
    """A field of what the backend received, or else a header."""
    return then(reply(*url, **options), lambda got: got.seen and got.seen.get(field, got.seen["headers"].get(field)))


def cookie_has(text):
    return then(header("set-cookie"), lambda line: text in (line or ""))


def distinct(probe, count=12):
    return lambda test, host: {probe(test, host) for _ in range(count)}


def last_asked(test, host):
    """The request that the authentication server got."""
    test.two.asked.clear()
    test.ask(f"http://{host}/")
    return test.two.asked[-1]


def beside_a_waiting_request(test, host):
    test.one.release.clear()
    test.one.asked.clear()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(test.ask, f"http://{host}/wait")
        try:
            eventually(lambda: test.one.asked, 30, "the first request at the backend")
            return test.ask(f"http://{host}/").status
        finally:
            test.one.release.set()


def of_a_slow_backend(test, host):
    """The backend answers after 2 s, or as soon as the gateway has given up."""
    test.one.release.clear()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(test.ask, f"http://{host}/wait")
        concurrent.futures.wait([waiting], 2 if "-without" in host else None)
        test.one.release.set()
        return waiting.result().status


def wants_acme(test, host):
    """ACME is off, so an event tells that the gateway would order a certificate."""
    if "-without" not in host:
        test.sees_event(host.removesuffix(".example"), "AnnotationIgnored", "no certificate for " + host)
    return any(host in each["message"] for each in test.api.get("/api/v1/namespaces/default/events")["items"])


CORS, COOKIE, CANARY = {"enable-cors": "true"}, {"affinity": "cookie"}, {"canary": "true"}
PASSWORD, LOGIN = {"auth-type": "basic", "auth-secret": "users"}, {"auth-url": "http://SERVER/verify"}
MUTUAL, TO_TLS, SECURE = {"auth-tls-secret": "ca"}, {"backend-protocol": "HTTPS"}, {"service": "secure"}
VERIFIED = {**TO_TLS, "proxy-ssl-verify": "on"}
BETA = {**CANARY, "canary-by-header": "X-Beta"}
MOVED = "https://new.example/"

NGINX_EFFECTS = {
    "ssl-redirect": Effect("true", status(), 308, {}, {"tls": [{"secretName": "inner"}]}),
    "force-ssl-redirect": Effect("true", header("location"), "https://HOST/"),
    "permanent-redirect": Effect(MOVED, status(), 301),
    "permanent-redirect-code": Effect("308", status(), 308, {"permanent-redirect": MOVED}),
    "temporal-redirect": Effect(MOVED, header("location"), MOVED),
    "temporal-redirect-code": Effect("307", status(), 307, {"temporal-redirect": MOVED}),
    "server-alias": Effect("alias.HOST", status("http://alias.HOST/"), 200),
    "from-to-www-redirect": Effect("true", header("location", "http://www.HOST/a"), "http://HOST/a"),
    "app-root": Effect("/start", header("location"), "http://HOST/start"),
    "use-regex": Effect("true", status("http://HOST/V1"), 200, {}, {"path": "/v[0-9]", "path_type": "ImplementationSpecific"}),
    "rewrite-target": Effect("/new", seen("target"), "/new"),
    "upstream-vhost": Effect("inner.example", seen("host"), "inner.example"),
    "x-forwarded-prefix": Effect("/app", seen("x-forwarded-prefix"), "/app"),
    "custom-headers": Effect("headers", header("x-site"), "shop"),
    "enable-cors": Effect("true", header("access-control-allow-origin", **PREFLIGHT), "*"),
    "cors-allow-origin": Effect("https://*.example", header("access-control-allow-origin", **PREFLIGHT), "https://a.example",
                                CORS),
    "cors-allow-methods": Effect("PUT", header("access-control-allow-methods", **PREFLIGHT), "PUT", CORS),
    "cors-allow-headers": Effect("X-A", header("access-control-allow-headers", **PREFLIGHT), "X-A", CORS),
    "cors-allow-credentials": Effect("false", header("access-control-allow-credentials", **PREFLIGHT), None,
                                     {**CORS, "cors-allow-origin": "https://a.example"}),
    "cors-expose-headers": Effect("X-B", header("access-control-expose-headers"), "X-B", CORS),
    "cors-max-age": Effect("60", header("access-control-max-age", **PREFLIGHT), "60", CORS),
    "auth-type": Effect("basic", status(), 401, {"auth-secret": "users"}),
    "auth-secret": Effect("users", status(headers=basic("ada", "winter")), 200, {"auth-type": "basic"}),
    "auth-secret-type": Effect("auth-map", status(headers=basic("ada", "winter")), 200, {**PASSWORD, "auth-secret": "map"}),
    "auth-realm": Effect("shop", header("www-authenticate"), 'Basic realm="shop"', PASSWORD),
    "auth-url": Effect(LOGIN["auth-url"], status(), 401),
    "auth-signin": Effect(MOVED, header("location"), MOVED + "?rd=http://HOST%2F", LOGIN),
    "auth-signin-redirect-param": Effect("to", header("location"), MOVED + "?to=http://HOST%2F", {**LOGIN, "auth-signin": MOVED}),
    "auth-method": Effect("POST", then(last_asked, lambda got: got["method"]), "POST", LOGIN),
    "auth-response-headers": Effect("X-User", seen("x-user", **LOGGED_IN), "ada", LOGIN),
    "auth-tls-secret": Effect("ca", status("https://HOST/"), 400),
    "auth-tls-verify-client": Effect("optional", seen("ssl-client-verify", "https://HOST/"), "NONE", MUTUAL),
    "auth-tls-verify-depth": Effect("0", status("https://HOST/", "chain"), 400, MUTUAL),
    "auth-tls-pass-certificate-to-upstream": Effect("true", then(seen("ssl-client-cert", "https://HOST/", "chain"), bool), True,
                                                    MUTUAL),
    "allowlist-source-range": Effect("192.0.2.0/24", status(), 403),
    "whitelist-source-range": Effect("192.0.2.0/24", status(), 403),
    "denylist-source-range": Effect("OWN", status(), 403),
    "limit-rps": Effect("1", distinct(status(), 40), {200, 429}),
    "limit-rpm": Effect("1", distinct(status()), {200, 429}),
    "limit-burst-multiplier": Effect("20", distinct(status()), {200}, {"limit-rpm": "1"}),
    "limit-connections": Effect("1", beside_a_waiting_request, 429),
    "proxy-body-size": Effect("1k", status(method="POST", body=b"x" * 1025), 413),
    "backend-protocol": Effect("HTTPS", seen("backend"), "secure", {}, SECURE),
    "proxy-read-timeout": Effect("1", of_a_slow_backend, 504),
    "proxy-next-upstream-tries": Effect("1", distinct(status()), {200, 502}, {}, {"service": "half"}),
    "proxy-next-upstream": Effect("off", distinct(status()), {200, 502}, {}, {"service": "half"}),
    "proxy-ssl-secret": Effect("inner", status(), 200, {**VERIFIED, "proxy-ssl-name": "inner.example"}, SECURE),
    "proxy-ssl-verify": Effect("on", status(), 502, {**TO_TLS, "proxy-ssl-secret": "ca"}, SECURE),
    "proxy-ssl-name": Effect("other.example", status(), 502, {**VERIFIED, "proxy-ssl-secret": "inner"}, SECURE),
    "affinity": Effect("cookie", cookie_has("INGRESSCOOKIE="), True),
    "session-cookie-name": Effect("pod", cookie_has("pod="), True, COOKIE),
    "session-cookie-path": Effect("/a", cookie_has("Path=/a"), True, COOKIE),
    "session-cookie-domain": Effect("example", cookie_has("Domain=example"), True, COOKIE),
    "session-cookie-samesite": Effect("Lax", cookie_has("SameSite=Lax"), True, COOKIE),
    "session-cookie-secure": Effect("true", cookie_has("Secure"), True, COOKIE),
    "session-cookie-max-age": Effect("60", cookie_has("Max-Age=60"), True, COOKIE),
    "session-cookie-expires": Effect("70", cookie_has("Max-Age=70"), True, COOKIE),
    "upstream-hash-by": Effect("$request_uri", then(distinct(seen("backend")), len), 1, {}, {"service": "both"}),
    "canary": Effect("true", seen("backend"), "two", {"canary-weight": "100"}),
    "canary-weight": Effect("50", distinct(seen("backend")), {"one", "two"}, CANARY),
    "canary-weight-total": Effect("200", distinct(seen("backend")), {"one", "two"}, {**CANARY, "canary-weight": "100"}),
    "canary-by-header": Effect("X-Beta", seen("backend", headers={"X-Beta": "always"}), "two", CANARY),
    "canary-by-header-value": Effect("yes", seen("backend", headers={"X-Beta": "yes"}), "two", BETA),
    "canary-by-header-pattern": Effect("^y", seen("backend", headers={"X-Beta": "yes"}), "two", BETA),
    "canary-by-cookie": Effect("beta", seen("backend", headers={"Cookie": "beta=always"}), "two", CANARY),
    "ssl-passthrough": Effect("true", seen("backend", "https://HOST/"), "secure", {}, SECURE),
    "server-snippet": Effect("location = /a { return 301 /b; }", header("location", "http://HOST/a"), "/b"),
    "configuration-snippet": Effect("more_set_headers 'X-Site: $host';", header("x-site"), "HOST"),
    "auth-snippet": Effect("proxy_set_header X-Site $http_host;", then(last_asked, lambda got: got["headers"].get("x-site")),
                           "HOST", LOGIN),
}

# The value is the Middleware's.
MIDDLEWARE_EFFECTS = {
    "redirectScheme": Effect({"scheme": "https"}, header("location"), "https://HOST/"),
    "redirectRegex": Effect({"regex": "/old$", "replacement": "/new"}, header("location", "http://HOST/old"), "http://HOST/new"),
    "stripPrefix": Effect({"prefixes": ["/a"]}, seen("target", "http://HOST/a/b"), "/b"),
    "stripPrefixRegex": Effect({"regex": ["/v[0-9]"]}, seen("target", "http://HOST/v1/b"), "/b"),
    "addPrefix": Effect({"prefix": "/in"}, seen("target"), "/in/"),
    "replacePath": Effect({"path": "/fixed"}, seen("target"), "/fixed"),
    "replacePathRegex": Effect({"regex": "^/(a)", "replacement": "/b/$1"}, seen("target", "http://HOST/a"), "/b/a"),
    "basicAuth": Effect({"secret": "users"}, status(), 401),
    "forwardAuth": Effect({"address": "http://SERVER/verify"}, status(), 401),
    "ipAllowList": Effect({"sourceRange": ["192.0.2.0/24"]}, status(), 403),
    "ipWhiteList": Effect({"sourceRange": ["192.0.2.0/24"]}, status(), 403),
    "rateLimit": Effect({"average": 1, "period": "1h"}, distinct(status()), {200, 429}),
    "inFlightReq": Effect({"amount": 1}, beside_a_waiting_request, 429),
    "passTLSClientCert": Effect({"pem": True}, then(seen("x-forwarded-tls-client-cert", "https://HOST/", "chain"), bool), True,
                                {NGINX + "auth-tls-secret": "ca"}),
    "headers": Effect({"frameDeny": True}, header("x-frame-options"), "DENY"),
    "compress": Effect({}, header("content-encoding", "http://HOST/page", headers={"Accept-Encoding": "gzip"}), "gzip"),
    "buffering": Effect({"maxRequestBodyBytes": 1}, status(method="POST", body=b"xx"), 413),
    "retry": Effect({"attempts": 1}, distinct(status()), {200, 502}, {}, {"service": "half"}),
    "errors": Effect({"status": ["200"], "service": {"name": "two", "port": 80}, "query": "/{status}.html"},
                     seen("target", "http://HOST/stream"), "/200.html", {}, {"service": "stream"}),
    "chain": Effect({"middlewares": [{"name": "addprefix"}]}, seen("target"), "/in/"),
}

ROUTER_EFFECTS = {
    "entrypoints": Effect("websecure", status(), 404),
    "middlewares": Effect("default-addprefix@kubernetescrd", seen("target"), "/in/"),
    "tls": Effect("true", status(), 404),
    "tls.options": Effect("default-mutual@kubernetescrd", status("https://HOST/"), 400),
    "tls.certresolver": Effect("letsencrypt", wants_acme, True),
    "priority": Effect("1000", seen("backend"), "two"),
    "pathmatcher": Effect("Path", status("http://HOST/a"), 404),
}

# These are annotations of a Service, whose backend is the one that `ingress` names.
SERVICE_EFFECTS = {
    "serversscheme": Effect("https", seen("backend"), "secure", {}, SECURE),
    "serverstransport": Effect("default-strict@kubernetescrd", status(), 502, {"serversscheme": "https"}, SECURE),
    "passhostheader": Effect("false", seen("host"), "service-passhostheader.default.svc"),
    "sticky.cookie*": Effect("true", cookie_has("Path=/"), True),
    "middlewares": Effect("default-addprefix@kubernetescrd", seen("target"), "/in/"),
}


def route_names(name):
    """Of the route with the feature, and of that without it."""
    plain = name.lower().replace(".", "-").rstrip("*")
    return plain, plain + "-without"


def supported_in_manual(heading, first_cell=""):
    """The names in the column "supported" of the first table below a heading."""
    page = DOCS / "reference" / ("traefik.md" if heading == OF_TRAEFIK else "ingress-nginx.md")
    table = re.search(r"^(\|.*\n)+", page.read_text(encoding="utf-8").split(f"# {heading}\n")[1], re.M)
    head, _, *rows = ([cell.strip() for cell in line.split("|")[1:-1]] for line in table[0].splitlines())
    cells = [row[head.index("supported")] for row in rows if row[0].startswith(first_cell)]
    return {name for cell in cells for name in re.findall(r"`([\w.*-]+)[^`]*`", cell)}


class Effects(OnOwnGateway):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.secret("users", {"auth": ADA})
        cls.secret("map", {"ada": ADA.strip().split(":")[1]})
        cls.api.create("/api/v1/namespaces/default/configmaps", {"metadata": {"name": "headers"}, "data": {"X-Site": "shop"}})
        cls.make_certificates()
        cls.backend("stream").release.set()
        unreachable = socket.socket()  # its port stays taken, and refuses connections
        cls.addClassCleanup(unreachable.close)
        unreachable.bind((cls.two.address, 0))
        ended = collections.namedtuple("Ended", "name address port")("ended", *unreachable.getsockname())
        cls.service("half", [cls.one, ended])
        for name, effect in NGINX_EFFECTS.items():
            beside = {NGINX + key: value for key, value in effect.beside.items()}
            cls.pair_of_routes(name, effect, {NGINX + name: effect.value}, beside)
        for name, effect in MIDDLEWARE_EFFECTS.items():
            cls.traefik_object("Middleware", name.lower(), {name: cls.filled(effect.value, "")})
            cls.pair_of_routes(name, effect, {TRAEFIK + "router.middlewares": f"default-{name.lower()}@kubernetescrd"},
                               effect.beside)
        cls.add_routes_for_traefik()
        cls.ingress("last", {TRAEFIK + "router.middlewares": "default-last@kubernetescrd"})
        cls.traefik_object("Middleware", "last", {"compress": {}})

    @classmethod
    def make_certificates(cls):
        """The backend "secure" has the Secret "inner". The client's file "chain" has an intermediate below the Secret "ca"."""
        def text(name):
            with open(os.path.join(cls.host.folder, name), encoding="utf-8") as opened:
                return opened.read()

        def path(name):
            return os.path.join(cls.host.folder, name)

        for name in ("inner", "ca"):
            certificate_secret(cls.host, name, name + ".example")
            cls.secret(name, {"tls.crt": text(name + ".pem"), "tls.key": text(name + ".key"), "ca.crt": text(name + ".pem")})
        for name, issuer in (("middle", "ca"), ("chain", "middle")):
            cls.host.run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
                         "/CN=" + name, "-CA", path(issuer + ".pem"), "-CAkey", path(issuer + ".key"),
                         "-out", path(name + ".pem"), "-keyout", path(name + ".key"))
        with open(path("chain.pem"), "a", encoding="utf-8") as chain:
            chain.write(text("middle.pem"))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(path("inner.pem"), path("inner.key"))
        cls.secure = cls.backend("secure", context)

    @classmethod
    def add_routes_for_traefik(cls):
        cls.traefik_object("TLSOption", "mutual", {"clientAuth": {"secretNames": ["ca"]}})
        cls.traefik_object("ServersTransport", "strict", {"serverName": "other.example", "rootCAsSecrets": ["inner"]})
        for name, effect in ROUTER_EFFECTS.items():
            cls.pair_of_routes("router-" + name, effect, {TRAEFIK + "router." + name: effect.value}, {})
        for name, effect in SERVICE_EFFECTS.items():
            backends = [cls.secure if effect.ingress else cls.one]
            for route, annotations in zip(route_names("service-" + name), ({name.rstrip("*"): effect.value}, {})):
                written = {TRAEFIK + "service." + key: value for key, value in {**effect.beside, **annotations}.items()}
                cls.service(route, backends, written)
                cls.ingress(route, service=route)

    @classmethod
    def filled(cls, value, host):
        if isinstance(value, dict):
            return {key: cls.filled(each, host) for key, each in value.items()}
        if not isinstance(value, str):
            return value
        return value.replace("HOST", host).replace("OWN", cls.own).replace("SERVER", f"{cls.two.address}:{cls.two.port}")

    @classmethod
    def pair_of_routes(cls, name, effect, subject, beside):
        for route, annotations in zip(route_names(name), ({**beside, **subject}, beside)):
            host, more = route + ".example", effect.ingress
            if name.startswith(("canary", "router-priority")):
                cls.ingress("a-" + route, host=host)
                more = {"service": "two"}
            cls.ingress(route, cls.filled(annotations, host), **more)

    def showing(self, name):
        context = insecure_tls()
        context.load_cert_chain(*(os.path.join(self.host.folder, name + part) for part in (".pem", ".key")))
        return context

    def check(self, effects, prefix=""):
        self.answers("http://last.example/")
        for name, effect in effects.items():
            with self.subTest(name):
                host, other = (each + ".example" for each in route_names(prefix + name))
                self.assertEqual(effect.probe(self, host), self.filled(effect.expected, host))
                self.assertNotEqual(effect.probe(self, other), self.filled(effect.expected, other))

    def test_annotations_of_nginx(self):
        self.assertEqual(set(NGINX_EFFECTS), supported_in_manual("Annotations of ingress-nginx"))
        self.check(NGINX_EFFECTS)

    def test_middlewares(self):
        self.assertEqual(set(MIDDLEWARE_EFFECTS), {name.split(".")[0] for name in supported_in_manual(OF_TRAEFIK, "Middleware")})
        self.check(MIDDLEWARE_EFFECTS)

    def test_annotations_of_traefik(self):
        self.assertEqual(set(ROUTER_EFFECTS), supported_in_manual(OF_TRAEFIK, "Ingress ("))
        self.check(ROUTER_EFFECTS, "router-")
        self.assertEqual(set(SERVICE_EFFECTS), supported_in_manual(OF_TRAEFIK, "Service ("))
        self.check(SERVICE_EFFECTS, "service-")

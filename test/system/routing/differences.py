"""The reviewed differences between the gateway and Traefik. Each function has the reason, and recognizes only its own case.

It returns True if it applies. It then has either made the outcomes equal, or removed the part that it explains.
"""

import re
from urllib.parse import unquote

ACCEPTED = []
GUARDS = ("basicAuth", "forwardAuth", "ipAllowList")
PATH_MIDDLEWARES = ("stripPrefix", "stripPrefixRegex", "addPrefix", "replacePath", "replacePathRegex")


def accepted(function):
    ACCEPTED.append(function)
    return function


class Case:
    def __init__(self, objects, request, ours, theirs):
        self.request, self.ours, self.theirs = request, ours, theirs
        self.path = re.sub("^http://[^/]*", "", request.target).partition("?")[0]
        self.authority = request.target.split("/")[2] if request.target.startswith("http:") else request.headers["Host"]
        self.routes = routes = {each["metadata"]["name"]: each for each in objects if each["kind"] != "Middleware"}
        self.our_route, self.their_route = (routes.get(each["headers"].get("x-route")) for each in (ours, theirs))
        self.middlewares = {(each["metadata"]["namespace"], each["metadata"]["name"]): each["spec"]
                            for each in objects if each["kind"] == "Middleware"}

    def uses(self, route, *kinds):
        """Whether the route has a Middleware of one of the kinds, also in a chain."""
        def has(referrer):
            specs = [self.middlewares[route["metadata"]["namespace"], name] for name in re.findall(r"\bm\d\b", repr(referrer))]
            return any(set(spec) & set(kinds) or has(spec.get("chain")) for spec in specs)
        return route is not None and has(route)

    def remove_accepted(self):
        return [each.__name__ for each in ACCEPTED if self.ours != self.theirs and each(self)]

    def accept_all(self):
        self.theirs = self.ours
        return True

    def describe(self):
        if self.our_route is not self.their_route:
            return "another route"
        return ", ".join(part for part in self.ours if self.ours[part] != self.theirs[part])


def plain_path(route):
    """The path of an Ingress without a priority, or None."""
    if route is None or route["kind"] != "Ingress" or any("priority" in key for key in route["metadata"]["annotations"]):
        return None
    rule = route["spec"]["rules"][0]
    return {"host": rule["host"], **rule["http"]["paths"][0]}


def cleaned(path):
    """As both proxies resolve it."""
    segments = []
    for each in re.sub("%(2e|6.|7[0-9a])", lambda found: unquote(found[0]), path).split("/"):
        if each == "..":
            segments = segments[:-1]
        elif each not in ("", "."):
            segments.append(each)
    return "/" + "/".join(segments) + ("/" if segments and path.endswith("/") else "")


def has_prefix(path, prefix):
    return (path + "/").startswith(prefix.rstrip("/") + "/")


@accepted
def hidden_dot_segments(case):
    """Some backends resolve a `..` beside an encoded slash or a semicolon, so the gateway refuses it."""
    return case.ours["status"] == 400 and re.search(r"%2F\.\.|\.\.;", case.path) and case.accept_all()


@accepted
def prefixes_match_whole_elements(case):
    """Kubernetes defines Prefix by elements: /api does not match /apis, and /api/ matches /api. Traefik compares text."""
    path = cleaned(case.path)
    if case.our_route is case.their_route:
        return False
    ours, theirs = plain_path(case.our_route), plain_path(case.their_route)
    return (theirs and theirs["pathType"] == "Prefix" and not has_prefix(path, theirs["path"])
            or ours and ours["pathType"] == "Prefix" and ours["path"] == path + "/") and case.accept_all()


@accepted
def ingresses_are_ordered_as_in_kubernetes(case):
    """A host goes first, then the longest path, then Exact. Traefik prefers the longest text of a rule, so Prefix beats Exact."""
    def rank(rule):
        return bool(rule["host"]), len(rule["path"].rstrip("/")), rule["pathType"] == "Exact"

    path, theirs = cleaned(case.path), plain_path(case.their_route)
    matching = [each for each in filter(None, map(plain_path, case.routes.values())) if each["host"] in ("", case.request.host)
                and (path == each["path"] if each["pathType"] == "Exact" else has_prefix(path, each["path"]))]
    return (case.our_route is not case.their_route and theirs and any(rank(each) > rank(theirs) for each in matching)
            and case.accept_all())


@accepted
def a_final_slash_makes_no_other_prefix(case):
    """In Kubernetes /api and /api/ are the same Prefix, so the older Ingress wins and the other one gets the event NotServed."""
    ours, theirs = plain_path(case.our_route), plain_path(case.their_route)
    return (ours and theirs and ours["host"] == theirs["host"] and ours["pathType"] == theirs["pathType"] == "Prefix"
            and ours["path"] + "/" == theirs["path"] and case.accept_all())


@accepted
def guarded_routes_take_other_spellings(case):
    """A backend may read `%2F`, `%5C` or `;x` as a path that has a guard, so the guard's route takes the request."""
    return (case.our_route is not case.their_route and re.search("%2F|%5C|;", case.path)
            and case.uses(case.our_route, *GUARDS) and case.accept_all())


@accepted
def spellings_of_two_guarded_paths(case):
    """If the path as sent and the path as a backend may read it have different guards, neither is enough: the answer is 404."""
    return (case.ours["status"] == 404 and case.our_route is None and re.search("%2F|%5C|;", case.path)
            and case.uses(case.their_route, *GUARDS) and case.accept_all())


@accepted
def host_patterns_ignore_the_final_dot(case):
    """Traefik ignores the final dot of a host for Host but not for HostRegexp, so the dot leads past a route and its guards."""
    return (case.our_route is not case.their_route and "HostRegexp" in repr(case.our_route)
            and re.search(r"\.w\.test\.(:80)?$", case.authority) and case.accept_all())


@accepted
def no_redirect_from_https_to_https(case):
    """For redirectScheme, Traefik redirects an HTTPS request to remove another port from its host. The gateway serves it."""
    return (case.request.tls and case.authority.endswith(":80") and case.uses(case.their_route, "redirectScheme")
            and case.our_route is case.their_route and case.theirs["headers"].get("location", "").startswith("https:")
            and case.accept_all())


@accepted
def one_replaced_path(case):
    """Traefik adds to X-Replaced-Path, also to a client's own. The gateway sets it, so only the last value arrives."""
    headers = (case.theirs["backend"] or {}).get("headers", {})
    if ", " not in headers.get("x-replaced-path", ""):
        return False
    headers["x-replaced-path"] = headers["x-replaced-path"].rpartition(", ")[2]
    return True


@accepted
def a_replaced_path_is_never_empty(case):
    """After stripPrefix has removed the whole path, Traefik sends an empty X-Replaced-Path. The gateway sends `/`."""
    headers = (case.theirs["backend"] or {}).get("headers", {})
    if headers.get("x-replaced-path") != "":
        return False
    headers["x-replaced-path"] = "/"
    return True


@accepted
def one_spelling_of_the_host(case):
    """A backend sees the host without its final dot, as the name that chose the route. A redirect has it in lower case too."""
    before = repr(case.theirs)
    for headers in (case.theirs["headers"], (case.theirs["backend"] or {}).get("headers", {})):
        for name in set(headers) & {"host", "x-forwarded-host", "location"}:
            headers[name] = headers[name].replace(".test.", ".test", 1)
    if location := case.theirs["headers"].get("location"):
        case.theirs["headers"]["location"] = re.sub("^https?://[^/]*", lambda found: found[0].lower(), location)
    return repr(case.theirs) != before


@accepted
def encoded_slashes_stay_encoded(case):
    """Traefik decodes `%2F` before it matches and changes a path, so the backend sees segments that no route has matched."""
    ours, theirs = case.ours["backend"], case.theirs["backend"]
    if not (re.search("%2F|%5C", case.path) and case.uses(case.our_route, *PATH_MIDDLEWARES)):
        return False
    if not (ours and theirs):  # a redirect after the change
        locations = [each["headers"].get("location", "") for each in (case.ours, case.theirs)]
        if "%2F" not in locations[0] or len({re.sub("(/|%2F)+", "/", each) for each in locations}) > 1:
            return False
        case.theirs["headers"]["location"] = locations[0]
        return True
    before = repr(theirs)
    theirs["target"] = ours["target"]
    for name in ("x-forwarded-prefix", "x-replaced-path"):
        theirs["headers"].pop(name, None)
        theirs["headers"] |= {name: ours["headers"][name]} if name in ours["headers"] else {}
    return repr(theirs) != before

"""Unusual values for a field, chosen by its name or its type, and the short notation that steps use for long ones.

{"$times": 3, "of": "a{i}", "join": ","} stands for "a0,a1,a2", and {"$base64": TEXT} for the encoded text. A lone
surrogate from U+DC80 to U+DCFF stands for a byte that is not UTF-8, as in Python's "surrogateescape".
"""

import base64
import random as randomness
import re

PEER = "10.99.0.1"  # the laboratory itself, where peers.py answers
PEER_PORT = 18080
NAMES = ["a", "a", "a", "b", "b", "c", "missing"]
COUNTS = [2, 3, 16, 64, 500, 3000]

UNICODE = ["é", "ß", "日本語のログ", "Привет ", "🙂", "e\u0301", "\u202eabc", "\u2028", "\ufeff", "\ufffe", "\U0010ffff", "\u0085", "İ"]
NOT_UTF8 = ["caf\udce9", "\udcff\udcfe", "\udce6\udc97", "\udcc0\udc80", "\udced\udca0\udc80", "\udcf4\udc90\udc80\udc80"]
SYNTAX = ["", " ", "a", "A", "\n", "\r\n", "\t", "\0", "\x1b[31m", "\x7f", '"', "'", "\\", "%", "%s%n", "{}", "{0", "$(A)", "$(",
          "$$",
          "${1}", "$1", "*", ".", "..", "/", ",", ";", ":", "=", "-", "(", "[", "(a*)*", "null", "~", "true", "1e3", "- a", ": ",
          " #", "&a", "|", "---", "<a>"]
INT32 = [0, 1, 2, -1, 100, 255, 256, 65535, 65536, 2**31 - 1, 2**31 - 1, 2**31 - 2, -2**31]
INT64 = INT32 + [2**31, 2**32, 9223372036, 9223372037, 2**53 + 1, 2**62, 2**63 - 1, 2**63 - 1, -2**63]
QUANTITIES = ["0", "1", "1n", "1m", "100m", "0.0001", "16Mi", "1.5Gi", "1e18", "1e-18", "1e100", "7Ei", "8Ei", "9999999Ei", "-1",
              "9223372036854775807", "9223372036854775807m", "9223372036854775808"]
TIMES = ["0001-01-01T00:00:01", "1600-01-01T00:00:00", "1677-09-21T00:12:43", "1969-12-31T23:59:59", "1970-01-01T00:00:00",
         "2020-02-29T23:59:59", "2262-04-11T23:47:16", "2262-04-11T23:47:17", "9999-12-31T23:59:59"]
DURATIONS = ["0", "0s", "1ns", "1s", "1.5h", "-1s", "2562047h", "2562048h", "9223372036854775807s", "9223372036854775807",
             "never"]
ADDRESSES = [PEER, PEER, "10.99.0.200", "10.42.0.1", "10.42.9.9", "10.43.9.9", "fd99::1", "fd99::200", "::ffff:10.99.0.200"]
CIDRS = ["10.99.0.0/24", "10.99.0.200/32", "10.99.0.7/24", "10.42.9.0/24", "10.43.9.0/30", "0.0.0.0/0", "::/0", "fd99::/64",
         "fd99::1/128"]
HOSTS = ["a.test", "a.test", "b.test", "*.a.test", "xn--bcher-kva.test", ("a" * 61 + ".") * 4 + "test", "a.n.svc.cluster.local",
         "b.n.svc.cluster.local", "A.test."]
PATHS = ["/", "/a", "/a/", "a", "a/b", "/v/a", "/tmp/a", "/büro", "/%", "/a%2Fb", "/a(/|$)(.*)", "/(a{1,999}){1,9}", "/a b",
         "..a", "."]
KEYS = ["a", "b", "app", "a.test/b", "a.b", "A_-.9", "a" * 63, ("a" * 61 + ".") * 4 + "test/" + "b" * 63]
RESOURCES = ["cpu", "memory", "ephemeral-storage", "storage", "pods", "a.test/unit", "requests.cpu", "limits.memory",
             "count/secrets"]
EXPRESSIONS = ["true", "false", "object.metadata.name != 'b'", "object.missing.field == 1", "1 / 0 == 1",
               "9223372036854775807 + 1 > 0",
               "'日本語'.substring(1) != ''", "string(b'\\xff') != ''", "'%s'.format([object]) != ''", "'é\\n'",
               "params.data.a == 'b'",
               "timestamp('9999-12-31T23:59:59Z') + duration('2562047h') > timestamp(0)", "quantity('8Ei').asInteger() > 0",
               "[1,2,3,4,5,6,7,8,9].all(a, [1,2,3,4,5,6,7,8,9].all(b, [1,2,3,4,5,6,7,8,9].all(c, a + b + c > 0)))",
               "variables.a == variables.a", "self == oldSelf", "device.attributes['a.test'].a == 1", "int(1e300) > 0",
               "Object{metadata: Object.metadata{annotations: {'a': '\\u0000é'}}}",
               "[JSONPatch{op: 'add', path: '/metadata/annotations', value: {'a': dyn(b'\\xff')}}]"]
SCHEDULES = ["* * * * *", "@yearly", "0 0 30 2 *", "0 0 29 2 1", "@every 2562047h", "*/9223372036854775807 * * * *",
             "59 23 31 12 ?"]
ANSWERS = 40  # peers.py numbers its answers modulo their count

# Fields that name something to connect to, to run or to install take only these values.
CLOSED = {
    r"(?i)cidrs?$|Ranges?$|^except$": CIDRS,
    r"(?i)^(ips?|nameservers|address(es)?)$|(?-i:IPs?$)": ADDRESSES,
    r"^(hosts?|hostnames|externalName|server|serverName|searches|domain)$": HOSTS,
    r"(?i)url$|^repo$": [f"http://{PEER}:{PEER_PORT}/answer/{number}" for number in range(ANSWERS)],
    r"(?i)image$|^reference$": ["<tools>", "<tools>", "<odd image>", "registry.example/missing:v1", "registry.example/A B",
                                "registry.example/a@sha256:" + "0" * 64, "registry.example/" + "a/" * 110 + "a"],
    r"^finalizers$": ["a.test/keep", "foregroundDeletion", "orphan"],
    r"^chart$": ["a", "a/b"],
}
# Other fields take these values most of the time, because few others are valid.
USUAL = {
    r"(?i)expression$|^rule$": EXPRESSIONS,
    r"^fieldPath$": ["metadata.name", "metadata.annotations", "metadata.labels['a']", "metadata.annotations['a']",
                     "status.podIPs"],
    r"(?i)path$|^workingDir$|^prefix(es)?$": PATHS,
    r"^jsonPath$": [".spec.list[*].name", ".spec.list[-9223372036854775808]", ".spec.list[::0]", ".spec..a",
                    ".spec.list[?(@.a>1)]"],
    r"(?i)(pattern|regex)$": ["^(.*)$", "(a{1,999}){1,9}", "\\pL{999}", "(?i)İ", "\\C"],
    r"^format$": ["date-time", "duration", "byte", "int32", "uuid"],
    r"^schedule$": SCHEDULES,
    r"^timeZone$": ["UTC", "Pacific/Kiritimati", "Australia/Lord_Howe", "America/St_Johns"],
    r"^nodeName$": ["<node>", "<node>", "a", "missing"],
    r"^storageClassName$": ["local-path", "a", ""],
    r"^(driver|driverName|attacher)$": ["a.test"],
    r"^(key|topologyKey|matchLabelKeys)$": KEYS + ["kubernetes.io/hostname"],
    r"^operator$": ["Exists", "In", "NotIn", "DoesNotExist", "Gt", "Equal"],
    r"^resource$": ["limits.cpu", "requests.memory", "limits.ephemeral-storage"],
    r"^status$": ["True", "False", "Unknown"],
    r"^kind$": ["Service", "Secret", "ConfigMap", "Deployment", "Pod", "Gateway"],
    r"^namespace$": ["n", "n", "missing"],
    r"(?i)timeout$|period$|interval$|^(backendR|r)equest$": DURATIONS,
    r"(?i)name$|^subdomain$": NAMES + ["a" * 63, "0", "a.b"],
}


class Dice(randomness.Random):
    """The random numbers of one scenario. It uses only some kinds of text, so that one fault does not hide all others."""

    def __init__(self, seed):
        super().__init__(seed)
        self.alphabets = self.choice([[UNICODE, SYNTAX, NOT_UTF8], [UNICODE, SYNTAX], [UNICODE], [SYNTAX]])


def pool_for(name, pools):
    return next((pool for pattern, pool in pools.items() if re.search(pattern, name)), None)


def repeat(piece, times, join=""):
    return piece if times == 1 else {"$times": times, "of": piece, "join": join}


def piece(random):
    return random.choice(random.choice(random.alphabets))


def text(random):
    """Any text. Lengths lie around the limits at which programs cut or refuse it."""
    unit = "".join(piece(random) for _ in range(random.choice([1, 1, 2, 3])))
    length = random.choice([1] * 10 + [63, 128, 253, 256, 1024, 4096, 32768, 100_000])
    return repeat(unit, max(1, length // max(1, len(raw(unit))) + random.choice([0, 0, 1])))


def string(random, name):
    if closed := pool_for(name, CLOSED):
        return random.choice(closed)
    usual = pool_for(name, USUAL)
    if usual and random.random() < 0.8:
        return random.choice(usual)
    return text(random) if random.random() < 0.7 else random.choice(NAMES + [str(random.choice(INT64))])


def number(random, name, wide=True):
    if re.search(r"(?i)port$", name):
        return random.choice([1, 53, 81, 8080, 8080, PEER_PORT, 30000, 32767, 65535, 0])
    return random.choice(INT64 if wide else INT32)


def timestamp(random, micro=False):
    return random.choice(TIMES) + ".999999" * micro + random.choice(["Z", "Z", "Z", "+14:00", "-12:00"])


def document(random):
    """JSON without a schema."""
    deep = 1
    for _ in range(random.choice([3, 30, 100])):
        deep = random.choice([{"a": deep}, [deep]])
    return {piece(random): random.choice([text(random), deep, None, 1e308, -0.0, 5e-324, 2**64, -2**63, [], {}, [None, 1, "a"]])}


def raw(value):
    return value.encode(errors="surrogateescape")


def expand(value):
    """Replaces the short notations."""
    if isinstance(value, list):
        return [expand(each) for each in value]
    if not isinstance(value, dict):
        return value
    if "$times" in value:
        return value["join"].join(value["of"].replace("{i}", str(index)) for index in range(value["$times"]))
    if "$base64" in value:
        return base64.b64encode(raw(expand(value["$base64"]))).decode()
    return {key: expand(each) for key, each in value.items()}

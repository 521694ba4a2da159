"""BIND and Pebble on the loopback interface of a host, which then resolves no name elsewhere."""

import base64
import json
import os
import pathlib
import shutil
import ssl

from lab import programs
from lab.gateway import certificate_secret
from lab.wait import eventually
from lab.web import fetch

TSIG_SECRET = base64.b64encode(b"the key of the zone home.example").decode()
CREDENTIALS = {"RFC2136_NAMESERVER": "ns.home.example", "RFC2136_TSIG_ALGORITHM": "hmac-sha256.", "RFC2136_TSIG_KEY": "acme",
               "RFC2136_TSIG_SECRET": TSIG_SECRET, "RFC2136_POLLING_INTERVAL": "1"}
SERVER = "https://pebble.example:14000/dir"
ZONE = "$TTL 1\n@ SOA ns.home.example. ops.home.example. 1 60 60 60 1\n@ NS ns.home.example.\n"


class Authority:
    """The key may update home.example. shop.example is read-only, and delegates the challenge of its wildcard."""

    def __init__(self, host):
        programs.need("lego")
        named, pebble = programs.need("named"), programs.need("pebble")
        folder = pathlib.Path(host.folder, "dns01")
        folder.mkdir()
        _, self.ca_file = certificate_secret(host, "pebble", "pebble.example")
        self.ca, self.log = pathlib.Path(self.ca_file).read_text(encoding="utf-8"), folder / "pebble.log"
        files = {
            "hosts": "127.0.0.1 localhost pebble.example ns.home.example\n",
            "resolv.conf": "nameserver 127.0.0.1\n",
            "home.zone": ZONE + 'ns A 127.0.0.1\n@ TXT "v=spf1 -all"\n*.wild CNAME home.example.\n'
                                '_acme-challenge.noted TXT "a note"\n*.spf TXT "v=spf1 -all"\nkey TXT "v=DKIM1"\n',
            "cloud.zone": ZONE,
            "root.zone": ZONE + "ns.home.example. A 127.0.0.1\n",  # so recursion, which follows a CNAME, ends here
            "shop.zone": ZONE + "_acme-challenge CNAME shop.delegated.home.example.\n"
                                "_acme-challenge.blog CNAME home.example.\n"
                                "_acme-challenge.apex CNAME shop.wild.home.example.\n"
                                "_acme-challenge.mail CNAME key.home.example.\n",
            "named.conf": f"""
                options {{ directory "{folder}"; pid-file none; session-keyfile none; notify no;
                           dnssec-validation no; listen-on {{ 127.0.0.1; }}; listen-on-v6 {{ none; }}; }};
                controls {{ }};
                key acme {{ algorithm hmac-sha256; secret "{TSIG_SECRET}"; }};
                zone home.example {{ type primary; file "home.zone"; update-policy {{ grant acme zonesub TXT; }}; }};
                zone cloud.example {{ type primary; file "cloud.zone"; allow-update {{ 127.0.0.1; }}; }};
                zone . {{ type primary; file "root.zone"; }};
                zone shop.example {{ type primary; file "shop.zone"; }};""",
            "pebble.json": json.dumps({"pebble": {
                "listenAddress": "127.0.0.1:14000", "managementListenAddress": ":15000", "httpPort": 80, "tlsPort": 443,
                "certificate": self.ca_file, "privateKey": host.folder + "/pebble.key"}})}
        for name, text in files.items():
            (folder / name).write_text(text, encoding="utf-8")
        for name in ("hosts", "resolv.conf"):
            (folder / name).chmod(0o644)
            host.run("mount", "--bind", str(folder / name), "/etc/" + name)
        # AppArmor would keep the program at its own path from this folder.
        host.start(str(folder / "named.log"), str(shutil.copy(named, folder)), "-g", "-n", "1", "-c", str(folder / "named.conf"))
        host.start(str(self.log), pebble, "-config", str(folder / "pebble.json"), "-dnsserver", "127.0.0.1:53", environment={
            "PATH": os.environ["PATH"], "PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0", "PEBBLE_AUTHZREUSE": "0"})
        eventually(lambda: " running\n" in (folder / "named.log").read_text(encoding="utf-8"), 60, "BIND")
        root = eventually(lambda: fetch(host.address, "https://pebble.example/roots/0", ports=(0, 15000)).body, 60, "Pebble")
        self.trusting = ssl.create_default_context(cadata=root.decode())

    def validations(self):
        return self.log.read_text(encoding="utf-8").count("set VALID by completed challenge")

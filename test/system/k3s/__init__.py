"""The folders of a stopped k3s, in its formats: etc and var, as `mk migrate --k3s-root` takes them."""

import base64
import functools
import hashlib
import json
import os
import sqlite3
import subprocess
import textwrap

from k3s.bolt import write_bolt
from oci_image import layout_files

SCHEMA = """CREATE TABLE kine (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT, created INTEGER, deleted INTEGER,
  create_revision INTEGER, prev_revision INTEGER, lease INTEGER, value BLOB, old_value BLOB);
CREATE INDEX kine_name_index ON kine (name);
CREATE INDEX kine_name_id_index ON kine (name,id);
CREATE UNIQUE INDEX kine_name_prev_revision_uindex ON kine (name, prev_revision);"""
SERVER_PASSWORD = "b1946ac92492d2347c6235b4d2611184"
ENCRYPTION_KEY = bytes(range(32))


class K3s:
    def __init__(self, root):
        self.root = root
        self.data = root + "/var/lib/rancher/k3s"
        self.tls = self.data + "/server/tls/"

    def write(self, path, content, mode=0o600):
        """At a path as k3s has it."""
        whole = self.root + path
        os.makedirs(os.path.dirname(whole), exist_ok=True)
        with open(whole, "wb") as out:
            out.write(content if isinstance(content, bytes) else content.encode())
        os.chmod(whole, mode)
        return whole

    def read(self, path):
        with open(self.root + path, encoding="ascii") as opened:
            return opened.read()

    def service(self, name, *words, **variables):
        flags = "".join(f" \\\n\t'{word}'" for word in words[1:])
        self.write(f"/etc/systemd/system/{name}.service",
                   f"[Service]\nExecStart=/usr/local/bin/k3s \\\n    {words[0]}{flags}\n\n")
        self.write(f"/etc/systemd/system/{name}.service.env", "".join(f"{key}='{value}'\n" for key, value in variables.items()))

    def node(self, name, password):
        """Has been a node of this name."""
        self.write("/etc/rancher/node/password", password + "\n")
        folder = self.data + "/agent/"
        os.makedirs(folder, exist_ok=True)
        self.client_certificate(folder + "client-kubelet", f"/O=system:nodes/CN=system:node:{name}")

    def authorities(self):
        os.makedirs(self.tls, exist_ok=True)
        for name in ("server", "client", "request-header"):
            key = self.tls + name + "-ca.key"
            openssl("ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", key)
            openssl("req", "-x509", "-new", "-key", key, "-days", "3650", "-subj", f"/CN=k3s-{name}-ca@1700000000",
                    "-out", self.tls + name + "-ca.crt")
        self.write("/var/lib/rancher/k3s/server/tls/service.key", service_account_key())
        self.write("/var/lib/rancher/k3s/server/cred/passwd",
                   f"{SERVER_PASSWORD},node,k3s:agent\n{SERVER_PASSWORD},server,k3s:server\n")

    def client_certificate(self, path, subject):
        openssl("ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", path + ".key")
        openssl("req", "-new", "-key", path + ".key", "-subj", subject, "-out", path + ".csr")
        with open(path + ".ext", "w", encoding="ascii") as out:
            out.write("extendedKeyUsage=clientAuth\n")
        openssl("x509", "-req", "-in", path + ".csr", "-CA", self.tls + "client-ca.crt", "-CAkey", self.tls + "client-ca.key",
                "-CAcreateserial", "-days", "365", "-extfile", path + ".ext", "-out", path + ".crt")

    def kubeconfig(self, server):
        """The administrator's, as k3s writes it."""
        path = self.tls + "client-admin"
        self.client_certificate(path, "/O=system:masters/CN=system:admin")
        data = {name: base64.b64encode(read_bytes(file)).decode()
                for name, file in (("ca", self.tls + "server-ca.crt"), ("cert", path + ".crt"), ("key", path + ".key"))}
        return self.write("/etc/rancher/k3s/k3s.yaml", textwrap.dedent(f"""\
            apiVersion: v1
            clusters:
            - cluster:
                certificate-authority-data: {data["ca"]}
                server: {server}
              name: default
            contexts:
            - context: {{cluster: default, user: default}}
              name: default
            current-context: default
            kind: Config
            users:
            - name: default
              user:
                client-certificate-data: {data["cert"]}
                client-key-data: {data["key"]}
            """))

    def join_token(self, user="node"):
        return f"K10{hashlib.sha256(read_bytes(self.tls + 'server-ca.crt')).hexdigest()}::{user}:{SERVER_PASSWORD}"

    def account_token(self, claims):
        """Signed with RSA, as k3s does it."""
        public = openssl("rsa", "-in", self.tls + "service.key", "-pubout", "-outform", "DER")
        header = {"alg": "RS256", "kid": url64(hashlib.sha256(public).digest())}
        text = ".".join(url64(json.dumps(part).encode()) for part in (header, claims))
        return text + "." + url64(openssl("dgst", "-sha256", "-sign", self.tls + "service.key", stdin=text.encode()))

    def encrypt(self, value):
        """As its API server does with secrets-encryption."""
        vector = hashlib.md5(value).digest()  # the same in every run
        hidden = openssl("enc", "-aes-256-cbc", "-K", ENCRYPTION_KEY.hex(), "-iv", vector.hex(), stdin=value)
        return b"k8s:enc:aescbc:v1:aescbckey:" + vector + hidden

    def encryption_configuration(self, providers=None):
        key = {"name": "aescbckey", "secret": base64.b64encode(ENCRYPTION_KEY).decode()}
        providers = providers or [{"aescbc": {"keys": [key]}}, {"identity": {}}]
        return self.write("/var/lib/rancher/k3s/server/cred/encryption-config.json", json.dumps(
            {"kind": "EncryptionConfiguration", "apiVersion": "apiserver.config.k8s.io/v1",
             "resources": [{"resources": ["secrets"], "providers": providers}]}))

    def sqlite(self, entries, crashed=False):
        """kine's table; with `crashed` the last changes are in the journal alone."""
        path = self.write("/var/lib/rancher/k3s/server/db/state.db", b"")
        database = sqlite3.connect(path)
        database.execute("PRAGMA journal_mode=WAL")
        database.executescript(SCHEMA)
        insert = "INSERT INTO kine (name, created, deleted, create_revision, prev_revision, lease, value) VALUES (?,?,?,?,?,?,?)"
        database.execute(insert, ("compact_rev_key", 1, 0, 0, 0, 0, b""))
        for key, value in entries.items():  # an older state, the last one, and one that is gone
            first = database.execute(insert, (key, 1, 0, 0, 0, 0, b"{}")).lastrowid
            database.execute(insert, (key, 0, 0, first, first, 0, value))
        gone = database.execute(insert, ("/registry/pods/shop/gone", 1, 0, 0, 0, 0, b"k8s\0?")).lastrowid
        database.execute(insert, ("/registry/pods/shop/gone", 0, 1, gone, gone, 0, b"k8s\0?"))
        database.commit()
        if crashed:
            files = {name: read_bytes(path + name) for name in ("", "-wal")}
        database.close()
        if crashed:
            for name, content in files.items():
                with open(path + name, "wb") as out:
                    out.write(content)

    def etcd(self, entries, members=1, deleted_later=()):
        changes = {}
        for number, (key, value) in enumerate(entries.items(), 2):
            for revision, content in ((number, b"{}"), (number + 100000, value)):
                name = revision.to_bytes(8, "big") + b"_" + bytes(8)
                changes[name] = message({1: key.encode(), 2: number, 3: revision, 4: 1, 5: content})
        gone = (300000).to_bytes(8, "big") + b"_" + bytes(8)
        changes[gone] = message({1: b"/registry/pods/shop/gone", 2: 1, 3: 300000, 5: b"k8s\0?"})
        for revision, key in enumerate(("/registry/pods/shop/gone", *deleted_later), 300001):
            changes[revision.to_bytes(8, "big") + b"_" + bytes(8) + b"t"] = message({1: key.encode()})
        tree = {b"key": changes, b"members": {b"%d" % number: b"{}" for number in range(members)}}
        path = self.write("/var/lib/rancher/k3s/server/db/etcd/member/snap/db", b"")
        write_bolt(path, tree)

    def images(self, images):
        """In the store of its containerd."""
        folder = "/var/lib/rancher/k3s/agent/containerd/"
        known = {}
        for name, data in layout_files(images).items():
            if name.startswith("blobs/"):
                self.write(folder + "io.containerd.content.v1.content/" + name, data)
            elif name == "index.json":
                for entry in json.loads(data)["manifests"]:
                    target = {b"digest": entry["digest"].encode(), b"mediatype": entry["mediaType"].encode(),
                              b"size": varint(2 * entry["size"])}
                    known[entry["annotations"]["io.containerd.image.name"].encode()] = {b"target": target}
        database = self.write(folder + "io.containerd.metadata.v1.bolt/meta.db", b"")
        write_bolt(database, {b"v1": {b"k8s.io": {b"images": known}, b"version": b"\x08"}})


def scrypt_hash(password, salt=b"saltsalt"):
    """As k3s keeps the password of a node."""
    key = hashlib.scrypt(password.encode(), salt=salt, n=1 << 15, r=8, p=1, dklen=64, maxmem=1 << 26)
    return f"$1:{salt.hex()}:15:8:1:" + base64.b64encode(key).decode().rstrip("=")


def message(fields):
    out = b""
    for number, value in fields.items():
        out += varint(number << 3) + varint(value) if isinstance(value, int) else \
            varint(number << 3 | 2) + varint(len(value)) + value
    return out


def varint(value):
    out = b""
    while value >= 0x80:
        out += bytes([value & 0x7F | 0x80])
        value >>= 7
    return out + bytes([value])


def url64(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def read_bytes(path):
    with open(path, "rb") as opened:
        return opened.read()


@functools.cache
def service_account_key():
    return openssl("genrsa", "-traditional", "2048")


def openssl(*words, stdin=b""):
    return subprocess.run(["openssl", *words], input=stdin, capture_output=True, check=True).stdout

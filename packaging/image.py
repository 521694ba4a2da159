#!/usr/bin/env python3
"""packaging/image.py FOLDER ARCHITECTURE (amd64, arm64, arm): the container image of the files of a release in FOLDER.

Writes FOLDER/mk-image-ARCHITECTURE.tar, an OCI image layout that `docker load` and `podman load` accept. The same files give the
same archive.
"""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "scripts/lib"))
sys.dont_write_bytecode = True

from oci_image import Image, Layer, write_tarball  # noqa: E402

NAME = "localhost/mk:latest"
XTABLES = "/usr/lib/mk/xtables"  # mk finds its programs in ../lib/mk, seen from its own directory
CERTIFICATES = "usr/share/ca-certificates/mozilla"


def read_version() -> str:
    header = (ROOT / "include/mk/base/version.h").read_text(encoding="utf-8")
    return str(re.findall(r'kVersion = "(.*)"', header)[0])


def read_certificates(sysroot: Path) -> str:
    """Debian's, and none that the owner of this machine has added."""
    files = sorted((sysroot / CERTIFICATES).glob("*.crt"))
    if not files:
        raise SystemExit(f"image.py: {sysroot / CERTIFICATES} has no certificates; packaging/sysroot.sh installs them")
    return "".join(file.read_text(encoding="ascii").strip() + "\n" for file in files)


def make_layer(folder: Path, architecture: str, version: str) -> Layer:
    layer = Layer()
    for path in ("/usr/bin/mk", "/usr/lib/mk/crun", XTABLES + "/iptables"):
        layer.file(path, f"{folder}/{Path(path).name}-linux-{architecture}", 0o755)
    for name in ("kubectl", "mk-init"):
        layer.symlink("/usr/bin/" + name, "mk")
    for name in ("iptables-save", "iptables-restore", "ip6tables", "ip6tables-save", "ip6tables-restore"):
        layer.symlink(f"{XTABLES}/{name}", "iptables")
    sysroot = ROOT / "build" / f"sysroot-{'armhf' if architecture == 'arm' else architecture}"
    layer.text("/etc/ssl/certs/ca-certificates.crt", read_certificates(sysroot))
    layer.text("/etc/passwd", "root:x:0:0:root:/root:/sbin/nologin\n")
    layer.text("/etc/group", "root:x:0:\n")
    layer.text("/etc/os-release", f'ID=mk\nNAME=mk\nPRETTY_NAME="mk {version}"\n')
    for path in ("/etc/mk", "/run", "/var/lib/mk", "/var/log"):
        layer.directory(path)
    layer.directory("/root", 0o700)
    layer.directory("/tmp", 0o1777)
    layer.symlink("/var/run", "../run")
    return layer


def make_config(version: str) -> dict[str, object]:
    labels = {"title": "mk", "description": "Kubernetes cluster in one executable", "version": version}
    return {
        "Entrypoint": ["/usr/bin/mk-init"],
        "Cmd": ["server"],
        # Engines kill a container ten seconds after its stop signal.
        "Env": [f"PATH=/usr/local/bin:/usr/bin:{XTABLES}", "MK_SHUTDOWN_SECONDS=8"],
        "StopSignal": "SIGTERM",
        "ExposedPorts": {"6443/tcp": {}},
        # The file systems of pods are overlays, which cannot be stored on the container's own.
        "Volumes": {"/var/lib/mk": {}},
        "Labels": {"org.opencontainers.image." + name: value for name, value in labels.items()},
    }


def main() -> None:
    if len(sys.argv) != 3:
        raise SystemExit(__doc__)
    folder, architecture, version = Path(sys.argv[1]), sys.argv[2], read_version()
    variant = "v7" if architecture == "arm" else None
    image = Image(NAME, [make_layer(folder, architecture, version)], make_config(version), architecture, variant)
    write_tarball(str(folder / f"mk-image-{architecture}.tar"), [image], for_docker=True)


if __name__ == "__main__":
    main()

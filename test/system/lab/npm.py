"""What the tests have from npm: fetched once, outside, since the laboratory has no way to any registry."""

import os
import shutil
import subprocess

FOLDER = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", "..", "build", "npm"))
CLIENT = "@kubernetes/client-node"
PACKAGES = {CLIENT: "1.4.0"}  # the last that runs on node 20
SECONDS = 180

_client = os.path.join(FOLDER, "node_modules", CLIENT, "dist", "index.js")
_why = os.path.join(FOLDER, "why")


def fetch(again):
    """Leaves all in build/npm, or there why it cannot be had, which is then the reason of skipped tests. What failed
    before is tried again only when told."""
    if os.path.exists(_client) or (_failure() and not again):
        return
    os.makedirs(FOLDER, exist_ok=True)
    why = _fetch() and _fetch()  # once more: a registry may have a bad moment
    with open(_why, "w", encoding="utf-8") as out:
        out.write(why or "")


def _fetch():
    for program in ("node", "npm"):
        if shutil.which(program) is None:
            return f"needs {program}, which this machine does not have"
    words = ["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts", "--legacy-peer-deps", "--prefix", FOLDER,
             *(f"{name}@{version}" for name, version in PACKAGES.items())]
    try:
        done = subprocess.run(words, capture_output=True, text=True, timeout=SECONDS, check=False)
    except subprocess.TimeoutExpired:
        return f"npm install did not end within {SECONDS} s"
    if done.returncode != 0:
        return f"npm install failed: {last_line(done.stderr)}"
    return None


def last_line(text):
    lines = [line for line in text.splitlines() if "error" in line] or ["no reason given"]
    return lines[0]


def client():
    """(file of the library, None) or (None, why there is none)."""
    return (_client, None) if os.path.exists(_client) else (None, _failure())


def _failure():
    if not os.path.exists(_why):
        return ""
    with open(_why, encoding="utf-8") as opened:
        return opened.read()

"""Runs the commands of a section of the manual on a server's host."""

import os
import pathlib
import re
import shlex
import textwrap

from lab.wait import eventually

DOCS = pathlib.Path(__file__).resolve().parents[3] / "docs"


def section_blocks(page, heading, language="sh"):
    text = (DOCS / page).read_text(encoding="utf-8").split(f"# {heading}\n")[1].split("\n##")[0]
    return re.findall(rf"^ *```{language}\n(.*?)^ *```$", text, re.M | re.S)


def page_blocks(page, language="sh"):
    found = re.findall(rf"^ *```{language}\n(.*?)^ *```$", (DOCS / page).read_text(encoding="utf-8"), re.M | re.S)
    return [textwrap.dedent(block) for block in found]


def command(line, role="server"):
    """The variables and the flags of a line that starts mk."""
    words = shlex.split(line, comments=True)
    at = words.index("mk")
    assert words[at + 1] == role, line
    return dict(word.split("=", 1) for word in words[:at]), words[at + 2:]


def shell(cluster, script, check=True, **variables):
    """The host's folder stands for /etc/mk and for the home directory."""
    folder = pathlib.Path(cluster.host.folder)
    if not (folder / "bin").exists():
        (folder / "bin").mkdir()
        for name in ("mk", "kubectl"):
            (folder / "bin" / name).symlink_to(os.path.abspath(cluster.mk))
    variables.update(PATH=f"{folder}/bin:{os.environ['PATH']}", HOME=folder, KUBECONFIG=cluster.kubeconfig + ".local",
                     MK_CONFIG=folder / "config.yaml", MK_DATA_DIR=cluster.data)
    if "LD_LIBRARY_PATH" in os.environ:  # test/machines/kernel.py brings mk's libraries along
        variables.setdefault("LD_LIBRARY_PATH", os.environ["LD_LIBRARY_PATH"])
    return cluster.host.run("env", "-i", "-C", str(folder), *(f"{name}={value}" for name, value in variables.items()),
                            "sh", "-ec", script, check=check)


def installer(line):
    """The variables and the arguments that a `curl ... | sh -s -` line gives to the install script."""
    variables, arguments = line.split("| ")[1].split("sh -s - ")
    return dict(word.split("=", 1) for word in shlex.split(variables)), shlex.split(arguments)


def in_laboratory(cluster, text):
    """The examples' server becomes the cluster's, their network its network, and its folder stands for /etc/mk."""
    network = cluster.host.address.rpartition(".")[0]
    text = re.sub(r"192\.168\.1\.20\b", cluster.host.address, text).replace("192.168.1.", network + ".")
    text = text.replace("/etc/mk/mk.yaml", cluster.kubeconfig + ".local").replace("/var/lib/mk", cluster.data)
    return text.replace("/etc/mk/", cluster.host.folder + "/")


def write_file(cluster, block):
    """Writes a block to the file that its first line names."""
    first, text = in_laboratory(cluster, block).split("\n", 1)
    pathlib.Path(first.removeprefix("# ")).write_text(text, encoding="utf-8")


def follow(cluster, script, **variables):
    """Runs a block with the laboratory's addresses and paths, and returns its output. The laboratory has no service manager,
    so it stops and starts its server where the block calls systemctl."""
    said = ""
    for part in re.split(r"(?: && )?(systemctl (?:restart|stop) mk)", in_laboratory(cluster, script)):
        if part.startswith("systemctl "):
            cluster.stop()
            if "restart" in part:
                cluster.start()
        elif part.strip():
            said += shell(cluster, part, **variables).stdout
    return said


def configure(cluster, block):
    """Changes the settings as the guides do."""
    write_file(cluster, block)
    follow(cluster, "mk check && systemctl restart mk")


def open_console(cluster, block):
    """Runs a block that starts `mk console`, and returns the page at the address that it prints."""
    log = pathlib.Path(cluster.host.folder, "console.log")
    process = cluster.host.start(str(log), cluster.mk, *shlex.split(block)[1:], environment={"KUBECONFIG": cluster.kubeconfig})
    address = eventually(lambda: re.search(r"http://\S+", log.read_text()), 30, "the console's address")[0]
    page = cluster.host.run("curl", "-fsS", "--noproxy", "*", address).stdout
    process.kill()
    return page

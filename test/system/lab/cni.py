"""Hosts whose pods are connected by CNI plugins: Debian's reference plugins, and a DaemonSet that installs them."""

import json
import os
import unittest

from lab.cluster import Agent, Cluster
from lab.fixture import container

PLUGINS = "/usr/lib/cni"  # Debian's package containernetworking-plugins
CONFIGURATION, PROGRAMS = "/etc/cni/net.d", "/opt/cni/bin"
FLAGS = ("--flannel-backend", "none")


def need_plugins():
    if not os.path.exists(PLUGINS + "/bridge"):
        raise unittest.SkipTest("needs the package containernetworking-plugins, which this machine does not have")


def make_room(host, resolv_conf):
    """Folders /etc and /opt that the host can write to and nobody else sees, and mounts that travel, as with systemd."""
    room = os.path.join(host.folder, "room")
    host.run("sh", "-c", f"mkdir -p {room} && mount -t tmpfs t {room} && mkdir {room}/upper {room}/work && "
                         f"mount -t overlay o -o lowerdir=/etc,upperdir={room}/upper,workdir={room}/work /etc && "
                         f"mount --bind {resolv_conf} $(realpath /etc/resolv.conf) && mount -t tmpfs t /opt && "
                         f"rm -rf {CONFIGURATION} && mount --make-rshared /")  # Podman's package has a network there


def cluster(lab, name, flags=FLAGS, **more):
    made = Cluster(lab, name, flags=flags, **more)
    make_room(made.host, lab.resolv_conf)
    return made


def join(cluster, name, flags=FLAGS):
    """An agent that has registered, and waits for its plugins."""
    host = cluster.lab.host(name)
    make_room(host, cluster.lab.resolv_conf)
    agent = Agent(cluster, host, list(flags)).start()
    cluster.agents.append(agent)
    cluster.wait_ready(host.name, "False")
    cluster.wait_finding("NotReady", host.name)
    cluster.import_images(host, agent.data)
    return agent


def network(host, subnet, plugins=("portmap",), version="1.0.0", second=None, **more_range):
    """A chain as a file of /etc/cni/net.d has it: a bridge, and what follows it."""
    bridge = {"type": "bridge", "bridge": "cni0", "isGateway": True, "ipMasq": "portmap" in plugins, "hairpinMode": True,
              "ipam": {"type": "host-local",
                       "ranges": [[{"subnet": subnet, **more_range}], *([[{"subnet": second}]] if second else [])],
                       "routes": [{"dst": "0.0.0.0/0"}, *([{"dst": "::/0"}] if second else [])],
                       "dataDir": os.path.join(host.folder, "leases")}}
    capabilities = {"portmap": {"portMappings": True}, "bandwidth": {"bandwidth": True}}
    more = [{"type": each, "capabilities": capabilities.get(each, {})} for each in plugins]
    return {"cniVersion": version, "name": "pods", "plugins": [bridge, *more]}


def install(host, configuration, plugins=PLUGINS):
    """As an administrator does by hand."""
    host.run("mkdir", "-p", CONFIGURATION, PROGRAMS)
    host.run("sh", "-c", f"cp {plugins}/* {PROGRAMS}/")
    configure(host, configuration)


def configure(host, configuration, file="10-pods.conflist"):
    text = configuration if isinstance(configuration, str) else json.dumps(configuration)
    host.run("sh", "-c", f"printf %s '{text}' > {CONFIGURATION}/{file}")


def installer(configuration):
    """A DaemonSet with what those of Flannel, Calico, Cilium and Multus have, as far as busybox can do its work."""
    copy = ("for each in /image/*; do cp $each /host/opt/cni/bin/.new && "
            "mv /host/opt/cni/bin/.new /host/opt/cni/bin/${each##*/} || exit 1; done")
    configure_it = 'cd /host/etc/cni/net.d && printf %s "$CONFIGURATION" > .tmp && mv .tmp 10-pods.conflist'
    privileged = {"securityContext": {"privileged": True}}
    folders = mounts(programs="/host/opt/cni/bin", configuration="/host/etc/cni/net.d", image="/image")
    agent = {**container(["/bin/sh", "-c", "mkdir -p /run/agent/made && mount -t tmpfs t /run/agent/made && exec /bin/serve"]),
             **privileged, "name": "agent",
             "env": [{"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}],
             "volumeMounts": [*mounts("HostToContainer", netns="/run/netns", bpf="/sys/fs/bpf", root="/hostroot"),
                              *mounts("Bidirectional", run="/run/agent", sys="/host/sys/fs"),
                              *mounts(modules="/lib/modules", lock="/run/xtables.lock", proc="/nodeproc")]}
    volumes = {"programs": (PROGRAMS, "DirectoryOrCreate"), "configuration": (CONFIGURATION, ""), "image": (PLUGINS, ""),
               "netns": ("/run/netns/", ""), "run": ("/run/agent", "DirectoryOrCreate"), "modules": ("/lib/modules", ""),
               "lock": ("/run/xtables.lock", "FileOrCreate"), "sys": ("/sys/fs", "DirectoryOrCreate"),
               "bpf": ("/sys/fs/bpf", "Directory"), "proc": ("/proc", "Directory"), "root": ("/", "")}
    spec = {"hostNetwork": True, "hostPID": True, "terminationGracePeriodSeconds": 0,
            "priorityClassName": "system-node-critical", "nodeSelector": {"kubernetes.io/os": "linux"},
            "securityContext": {"seccompProfile": {"type": "RuntimeDefault"}},
            "tolerations": [{"operator": "Exists", "effect": "NoSchedule"}, {"operator": "Exists", "effect": "NoExecute"}],
            "initContainers": [
                {**container(["/bin/sh", "-c", copy], volumeMounts=folders), **privileged, "name": "install-plugins"},
                {**container(["/bin/sh", "-c", configure_it], volumeMounts=folders), **privileged,
                 "name": "install-configuration", "env": [{"name": "CONFIGURATION", "value": json.dumps(configuration)}]}],
            "containers": [agent],
            "volumes": [{"name": name, "hostPath": {"path": path, "type": kind}} for name, (path, kind) in volumes.items()]}
    return {"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "network"},
            "spec": {"selector": {"matchLabels": {"app": "network"}},
                     "template": {"metadata": {"labels": {"app": "network"}}, "spec": spec}}}


def mounts(propagation="None", **places):
    return [{"name": name, "mountPath": path, "mountPropagation": propagation} for name, path in places.items()]

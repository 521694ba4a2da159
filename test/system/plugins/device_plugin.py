"""A device plugin: device_plugin.py FOLDER RESOURCE ID ...

Every device is /dev/fuse of the node under another name: anybody may open it, and no container has it by itself.
It prefers the last of its devices, writes what it is asked to its output, and takes the ids in the file
FOLDER/RESOURCE's last part + ".broken" for unhealthy. What is in the file that ends with ".cdi" are names of CDI devices
that containers get, too. The words in the file that ends with ".faults" make it misbehave.
"""

import os
import sys
import time

import grpc
from service import Refused, Service, call, serve

FOLDER, RESOURCE, IDS = sys.argv[1], sys.argv[2], sys.argv[3:]
NAME = RESOURCE.rpartition("/")[2]
SOCKET = os.path.join(FOLDER, NAME + ".sock")
KUBELET = os.path.join(FOLDER, "kubelet.sock")


def words_in(ending):
    try:
        with open(os.path.join(FOLDER, NAME + ending), encoding="ascii") as opened:
            return opened.read().split()
    except OSError:
        return []


def has_fault(name):
    return name in words_in(".faults")


def refuse_if(fault):
    if has_fault(fault):
        raise Refused(grpc.StatusCode.INTERNAL, "the unit is on fire")


def devices():
    broken = words_in(".broken")
    return {1: [{1: each, 2: "Unhealthy" if each in broken else "Healthy", 3: {1: [{1: 1}]}} for each in IDS]}


def list_and_watch(_request):
    told = None
    while True:
        now = devices()
        if now != told:
            yield now
            told = now
        time.sleep(0.05)


def prefer(request):
    def choose(container):
        if has_fault("prefers-strangers"):
            return ["stranger", "unit1", "unit1"]
        wanted = container.texts(2) + sorted(container.texts(1), reverse=True)
        return list(dict.fromkeys(wanted))[:container.number(3)]

    return {1: [{1: choose(each)} for each in request.messages(1)]}


def allocate(request):
    def give(ids):
        print("allocated", *ids, flush=True)
        return {1: [{1: "UNITS", 2: ",".join(ids)}], 2: [{1: "/plugin", 2: FOLDER, 3: True}],
                3: [{1: "/dev/" + each, 2: "/dev/fuse", 3: "rw"} for each in ids], 4: [{1: "test/units", 2: "yes"}],
                5: [{1: each} for each in words_in(".cdi")]}

    refuse_if("refuses-allocation")
    if has_fault("dies-in-allocation"):
        os._exit(1)
    if has_fault("allocates-nothing"):
        return {}
    return {1: [give(each.texts(1)) for each in request.messages(1)]}


def before_start(request):
    refuse_if("refuses-start")
    print("starts", *request.texts(1), flush=True)


SERVICE = Service({"GetDevicePluginOptions": lambda _: {1: True, 2: True}, "ListAndWatch": list_and_watch,
                   "GetPreferredAllocation": prefer, "Allocate": allocate, "PreStartContainer": before_start},
                  streams=("ListAndWatch",))


def inode(path):
    try:
        return os.stat(path).st_ino
    except OSError:
        return None


def main():
    """Registers, and again with every new kubelet."""
    server = known = None
    while True:
        now = inode(KUBELET)
        if now is not None and (now != known or inode(SOCKET) is None):
            if server is not None:
                server.stop(None)
            server = serve(SOCKET, SERVICE)
            call(KUBELET, "/v1beta1.Registration/Register", {1: "v1beta1", 2: NAME + ".sock", 3: RESOURCE, 4: {1: True, 2: True}})
            print("registered", flush=True)
            known = now
        time.sleep(0.05)


main()

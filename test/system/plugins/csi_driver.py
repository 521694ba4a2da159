"""A CSI driver that really mounts: csi_driver.py KUBELET_FOLDER NAME STORE

A volume is the file STORE/<handle>.img, made at its first use: an ext4 file system on a loop device, or that device
itself. Inline volumes are a tmpfs. Writes the names of the methods it is called with to its output.
While STORE/<handle>.slow exists, staging times out; while STORE/<handle>.busy exists, unstaging fails.
"""

import os
import subprocess
import sys
import threading

from service import Refused, Service, serve

import grpc

KUBELET, NAME, STORE = sys.argv[1:4]
SIZE = 16 << 20
NOT_FOUND, BLOCK = grpc.StatusCode.NOT_FOUND, 1


def run(*words):
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Refused(grpc.StatusCode.INTERNAL, f"{' '.join(words)}: {done.stderr.strip()}")
    return done.stdout.strip()


def image(handle):
    return os.path.join(STORE, handle + ".img")


def device(handle, make=True):
    """The loop device of a volume."""
    found = run("losetup", "--noheadings", "--output", "NAME", "--associated", image(handle))
    if found or not make:
        return found
    if not os.path.exists(image(handle)):
        if not os.path.exists(os.path.join(STORE, handle)):
            raise Refused(NOT_FOUND, f"no volume {handle}")
        with open(image(handle), "wb") as made:
            made.truncate(SIZE)
    return run("losetup", "--find", "--show", image(handle))


def is_block(capability):
    return BLOCK in capability.fields


def stage(request):
    if os.path.exists(os.path.join(STORE, request.text(1) + ".slow")):
        raise Refused(grpc.StatusCode.DEADLINE_EXCEEDED, "the storage does not answer")
    at, path = device(request.text(1)), request.text(3)
    if is_block(request.message(4)) or os.path.ismount(path):
        return
    if subprocess.run(["blkid", at], capture_output=True, check=False).returncode != 0:
        run("mkfs.ext4", "-q", at)
    run("mount", at, path)


def unstage(request):
    if os.path.exists(os.path.join(STORE, request.text(1) + ".busy")):
        raise Refused(grpc.StatusCode.INTERNAL, "the device is busy")
    if os.path.ismount(request.text(2)):
        run("umount", request.text(2))
    if at := device(request.text(1), make=False):
        run("losetup", "--detach", at)


def publish(request):
    path, attributes = request.text(4), request.map(8)
    if os.path.ismount(path):
        return
    if is_block(request.message(5)):
        with open(path, "wb"):
            pass
        run("mount", "--bind", device(request.text(1)), path)
        return
    os.makedirs(path, exist_ok=True)
    if not request.text(3):
        run("mount", "-t", "tmpfs", "-o", "size=1m", NAME, path)
        with open(os.path.join(path, "pod"), "w", encoding="utf-8") as out:
            out.write(attributes.get("csi.storage.k8s.io/pod.name", "") + "\n")
            out.write(attributes.get("csi.storage.k8s.io/serviceAccount.tokens", "") + "\n")
        return
    run("mount", "--bind", *(["-o", "ro"] if request.number(6) else []), request.text(3), path)


def unpublish(request):
    path = request.text(2)
    with open("/proc/self/mounts", encoding="utf-8") as mounts:
        if path.partition("/volumes/")[0] + "/volume-subpaths/" in mounts.read():
            raise Refused(grpc.StatusCode.INTERNAL, "a subPath is still mounted")
    if subprocess.run(["umount", path], capture_output=True, check=False).returncode == 0 or os.path.exists(path):
        (os.rmdir if os.path.isdir(path) else os.unlink)(path)


def stats(request):
    here = os.statvfs(request.text(2))
    return {1: [{1: here.f_bavail * here.f_frsize, 2: here.f_blocks * here.f_frsize,
                 3: (here.f_blocks - here.f_bfree) * here.f_frsize, 4: 1},
                {1: here.f_ffree, 2: here.f_files, 3: here.f_files - here.f_ffree, 4: 2}]}


def expand(request):
    size, at = request.message(3).number(1), device(request.text(1))
    os.truncate(image(request.text(1)), size)
    run("losetup", "--set-capacity", at)
    if not is_block(request.message(5)):
        run("resize2fs", at)
    return {1: size}


ENDPOINT = os.path.join(KUBELET, "plugins", NAME, "csi.sock")
DRIVER = Service({
    "NodeGetInfo": lambda _: {1: "node-of-" + NAME, 2: 100},
    "NodeGetCapabilities": lambda _: {1: [{1: {1: each}} for each in (1, 2, 3)]},
    "NodeStageVolume": stage, "NodeUnstageVolume": unstage, "NodePublishVolume": publish,
    "NodeUnpublishVolume": unpublish, "NodeGetVolumeStats": stats, "NodeExpandVolume": expand})
REGISTRAR = Service({
    "GetInfo": lambda _: {1: "CSIPlugin", 2: NAME, 3: ENDPOINT, 4: ["1.0.0"]},
    "NotifyRegistrationStatus": lambda request: print("registered:", request.number(1), request.text(2), flush=True)})

os.makedirs(os.path.dirname(ENDPOINT), exist_ok=True)
running = [serve(ENDPOINT, DRIVER), serve(os.path.join(KUBELET, "plugins_registry", NAME + "-reg.sock"), REGISTRAR)]
threading.Event().wait()

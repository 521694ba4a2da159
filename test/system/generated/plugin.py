"""A device plugin and a CSI driver with unusual answers: plugin.py KUBELET_FOLDER STEP_FILE. They mount nothing.

The step's "odd" lists the answers that carry its "text" or its "number".
"""

import json
import os
import shutil
import sys
import threading

import grpc

sys.path[0] = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "plugins")
from service import Refused, Service, call, serve  # noqa: E402

KUBELET = sys.argv[1]
with open(sys.argv[2], encoding="utf-8") as opened:
    STEP = json.load(opened)
TEXT = STEP["text"].encode(errors="surrogateescape")


def odd(answer, usual):
    return TEXT if answer in STEP["odd"] else usual


def refuse_if_odd():
    if "refusal" in STEP["odd"]:
        raise Refused(grpc.StatusCode.INTERNAL, TEXT[:4000].decode(errors="replace"))


def devices(_request):
    yield {1: [{1: odd("device", b"unit")[:200] + b"%d" % number, 2: odd("health", b"Healthy")[:200] if number else "Healthy",
                3: {1: [{1: STEP["number"]}]}} for number in range(STEP["devices"])]}
    threading.Event().wait()


def allocate(request):
    refuse_if_odd()
    entry = [{1: odd("allocation", "A"), 2: TEXT}]
    return {1: [{1: entry, 4: entry} for _ in request.all(1)]}


def publish(request):
    refuse_if_odd()
    if "publish" not in STEP["odd"]:
        os.makedirs(request.text(4), exist_ok=True)


def unpublish(request):
    shutil.rmtree(request.text(2), ignore_errors=True)


ENDPOINT = os.path.join(KUBELET, "plugins", "a.test", "csi.sock")
DRIVER = Service({
    "NodeGetInfo": lambda _: {1: odd("node", "a"), 2: STEP["number"] if "limit" in STEP["odd"] else 9,
                              3: {1: [{1: "a.test/zone", 2: odd("topology", "a")}]}},
    "NodeGetCapabilities": lambda _: {1: [{1: {1: 2}}]}, "NodePublishVolume": publish, "NodeUnpublishVolume": unpublish,
    "NodeGetVolumeStats": lambda _: {1: [{1: STEP["number"], 2: STEP["number"], 3: STEP["number"], 4: 1}],
                                     2: {1: True, 2: TEXT}}})
REGISTRAR = Service({"GetInfo": lambda _: {1: "CSIPlugin", 2: "a.test", 3: ENDPOINT, 4: ["1.0.0"]},
                     "NotifyRegistrationStatus": lambda _: None})
DEVICES = Service({"GetDevicePluginOptions": lambda _: {}, "ListAndWatch": devices, "Allocate": allocate},
                  streams=("ListAndWatch",))

os.makedirs(os.path.dirname(ENDPOINT), exist_ok=True)
running = [serve(ENDPOINT, DRIVER), serve(os.path.join(KUBELET, "plugins_registry", "a.test-reg.sock"), REGISTRAR),
           serve(os.path.join(KUBELET, "device-plugins", "unit.sock"), DEVICES)]
call(os.path.join(KUBELET, "device-plugins", "kubelet.sock"), "/v1beta1.Registration/Register",
     {1: "v1beta1", 2: "unit.sock", 3: "a.test/unit"}, timeout=60)
print("registered", flush=True)
threading.Event().wait()

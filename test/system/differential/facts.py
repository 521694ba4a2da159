"""Turns a response into the facts that are compared: a flat dictionary from a place to a value."""

import json
import re

ABSENT = "<absent>"
WORDING = ("message", "warning texts")  # facts that hold nothing but wording

# Values that each server chooses for itself. Times in requests are all in 2020, so they are still compared.
CHOSEN = [(re.compile(pattern), name) for pattern, name in (
    (r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "<uid>"),
    (r"20(?!20)\d\d-\d\d-\d\dT[\d:.]+Z", "<time>"),
    (r"^(\d+m)?\d+s$|^\d+m(?=\Z)(?<=^\dm)", "<age>"),
    (r"10\.43\.\d+\.\d+", "<cluster IP>"),
    (r"(?<=:)3[0-2]\d{3}(?=/)", "<node port>"),
    (r"(kube-api-access|generated)-\w{5}", "<generated name>"),
)]
CHOSEN_PLACES = re.compile(r"\.(resourceVersion|continue|token)$")
# In a dry run kube-apiserver takes node ports from just above the range.
NODE_PORT_PLACES = re.compile(r"\.(nodePort|healthCheckNodePort)$")


def facts_of(response):
    facts = {"code": response.code, "warnings": len(response.warnings), "warning texts": sorted(response.warnings)}
    facts |= {".header " + name: value for name, value in response.headers.items()}
    if not response.refused:
        _flatten(response.body, "", facts)
        return facts
    status = response.body if isinstance(response.body, dict) else {"message": response.body}
    causes = (status.get("details") or {}).get("causes") or []
    messages = [f"{cause.get('field', '')}: {cause.get('message')}" for cause in causes] or [status.get("message", "")]
    facts["causes"] = sorted({cause.get("field", "") for cause in causes})
    facts["message"] = sorted({_without_chosen(message) for message in messages})
    return facts


def _flatten(value, place, facts):
    if place.endswith(".managedFields") and isinstance(value, list):  # their order depends on the second of each write
        value = {"/".join(entry.get(key, "") for key in ("manager", "operation", "subresource", "apiVersion")): entry
                 for entry in value}
    if place in (".status.resourceRules", ".status.nonResourceRules"):  # a set, in no defined order
        value = sorted({json.dumps(rule, sort_keys=True) for rule in value})
    if isinstance(value, dict):  # clients read null and absent alike
        value = {key: item for key, item in value.items() if item is not None}
    if isinstance(value, (dict, list)) and value:
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            _flatten(item, f"{place}.{key}", facts)
    elif CHOSEN_PLACES.search(place) and value or NODE_PORT_PLACES.search(place) and value in range(30000, 32800):
        facts[place] = "<chosen>"
    else:
        facts[place] = _without_chosen(value) if isinstance(value, str) else value


def _without_chosen(text):
    for pattern, name in CHOSEN:
        text = pattern.sub(name, text)
    return text


def differences(upstream, mk):
    """{place: (upstream's value, mk's value)} for two dictionaries of facts. True and 1 are different values."""
    pairs = {place: (upstream.get(place, ABSENT), mk.get(place, ABSENT)) for place in upstream | mk}
    return {place: (theirs, ours) for place, (theirs, ours) in pairs.items()
            if theirs != ours or isinstance(theirs, bool) != isinstance(ours, bool)}

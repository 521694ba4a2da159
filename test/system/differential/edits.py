"""An edit sets or removes one field of an object: (path, value), where a path is a tuple of keys and indexes."""

import json

REMOVE = "<removed>"


def edited(start, edits):
    result = json.loads(json.dumps(start))
    for path, value in edits:
        parent = result
        for step in path[:-1]:
            by_key = isinstance(parent, dict) and isinstance(step, str)
            parent = parent.setdefault(step, {}) if by_key else value_at(parent, (step,))
        if not isinstance(parent, dict):  # an earlier edit has replaced the parent
            continue
        if value == REMOVE:
            parent.pop(path[-1], None)
        else:
            parent[path[-1]] = json.loads(json.dumps(value))
    return result


def value_at(value, path):
    """None if the path leads nowhere."""
    for step in path:
        if isinstance(value, dict):
            value = value.get(step)
        elif isinstance(value, list) and isinstance(step, int) and step < len(value):
            value = value[step]
        else:
            return None
    return value


def describe(edits):
    def short(value):
        text = json.dumps(value, separators=(",", ":"))
        return text.replace("a" * 300, "a*300").replace("a" * 64, "a*64")

    return " ".join(f"{'.'.join(map(str, path))}={short(value)}" for path, value in edits)

"""Combines places and values into the objects that the API accepts. A trial is the list of Edits of one object."""

import collections
import copy
import random

from strings.places import known_keys
from strings.values import values_for

CONTAINERS_OF_A_POD, KEYS_OF_AN_OBJECT, IMITATIONS = 8, 48, 12
# A node reads the labels and annotations of these kinds. The others get all keys in one object, and one imitation.
READ_BY_NODES = ("Pod", "Service", "Ingress", "PersistentVolumeClaim", "PersistentVolume", "Node")


class Edit(collections.namedtuple("Edit", "place name value")):
    def __str__(self):
        return f"{self.place} {self.name}"


def affects_one_container(place):
    """A container that cannot start does not hold up the others. Its mounts, ports and resources concern the whole pod."""
    names = [field.name for field in place.way]
    return names[:2] == ["spec", "containers"] and names[2] not in ("name", "volumeMounts", "volumeDevices", "ports", "resources")


def body_of(trial):
    body = copy.deepcopy(trial[0].place.subject.body)
    for number, edit in enumerate(trial):
        if number > 0 and affects_one_container(edit.place):
            body["spec"]["containers"].append(body_of([edit])["spec"]["containers"][0] | {"name": f"c{number}"})
        else:
            edit.place.put(body, edit.value)
    return body


def chunks(items, size):
    return [items[start:start + size] for start in range(0, len(items), size)]


class Generator:
    def __init__(self, cluster, seed):
        self.cluster, self.seed = cluster, seed
        self._forbidden = set()  # keys of other projects that the role may not write

    def edits(self, place):
        valid = "a" if place.key else place.put(copy.deepcopy(place.subject.body), "")
        return [Edit(place, *each) for each in values_for(str(place), valid, self.cluster.facts, self.seed).items()]

    def accepted(self, edits, beside=()):
        """Those that pass a dry run together, which takes one request if all do."""
        edits = [each for each in edits if each.place not in self._forbidden]
        if not edits or (status := self.cluster.dry_run(edits[0].place.subject, body_of([*beside, *edits])).status) < 300:
            return edits
        if status == 403 and len(edits) == 1 and edits[0].place.key and "mk.io/" not in edits[0].place.key:
            self._forbidden.add(edits[0].place)
        if len(edits) == 1:
            return []
        first = self.accepted(edits[:len(edits) // 2], beside)
        return first + self.accepted(edits[len(edits) // 2:], [*beside, *first])

    def refusal_without_value(self, place):
        """Why no value could pass there, or None."""
        body = copy.deepcopy(place.subject.body)
        place.holder(body)
        answer = self.cluster.dry_run(place.subject, body)
        return None if answer.status < 300 or answer.status == 403 else answer.json["message"]

    def trials(self, places, is_wanted):
        """Of the places of one subject. `is_wanted` gets the name of each case."""
        edits = [edit for place in places for edit in self.edits(place) if is_wanted(str(edit)) and self.accepted([edit])]
        yield from ([edit] for edit in edits if not affects_one_container(edit.place))
        yield from chunks([edit for edit in edits if affects_one_container(edit.place)], CONTAINERS_OF_A_POD)
        maps = [place for place in places if not place.is_key
                and [field.name for field in place.way] in (["metadata", "labels"], ["metadata", "annotations"])]
        for place in maps:
            yield from self._of_known_keys(place, is_wanted)
        for number in range(IMITATIONS if places[0].subject.kind in READ_BY_NODES else 1):
            if maps and is_wanted(f"{maps[0].subject} imitation-{number}"):
                yield from filter(None, [self._imitation(maps, f"imitation-{number}")])

    def _of_known_keys(self, place, is_wanted):
        """The keys have other companions for each value, since one key may make mk ignore the object."""
        for index, edit in enumerate(self.edits(place)):
            if is_wanted(f"{place}[*] {edit.name}") and (place.subject.is_patch or self.accepted([edit])):
                edits = [self.edits(place._replace(key=key))[index] for key in known_keys()]
                random.Random(f"{self.seed} {edit}").shuffle(edits)
                size = KEYS_OF_AN_OBJECT if place.subject.kind in READ_BY_NODES or edit.name == "long" else len(edits)
                yield from filter(None, map(self.accepted, chunks(edits, size)))

    def _imitation(self, maps, name):
        """All known keys at once name things of others, for faults that need several keys. A label cannot hold a path."""
        facts, edits = self.cluster.facts, []
        for place in (each._replace(key=key) for each in maps for key in known_keys()):
            values = facts.names + (facts.directories if place.way[-1].name == "annotations" else [])
            edits.append(Edit(place, name, random.Random(f"{self.seed} {place} {name}").choice(values)))
        return self.accepted(edits)

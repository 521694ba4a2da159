"""The safety properties of a history.

Every update requires the revision that it replaces, so each version of a key was seen by somebody, except perhaps the
last. The revisions then give the order of all changes, and linearizability needs no search.
"""

import bisect
import collections
import itertools

from history.records import Version, Violation, Watch

NEVER = float("inf")


class Epoch:
    """The changes between two recoveries, as far as any client saw them."""

    def __init__(self, history, recovery, following):
        began, ended = recovery.began if recovery else -NEVER, following.began if following else NEVER
        self.writes, self.gets, self.lists = ([each for each in requests if began <= each.ended < ended]
                                              for requests in (history.writes, history.gets, history.lists))
        self.first, self.last = recovery.state.revision if recovery else 0, following.state.revision if following else NEVER
        self.watches = [each for each in history.watches if self.first <= each.start < self.last]
        self.inherited = set(recovery.state.items if recovery else ())
        self.attempts = {each.value: each for each in history.writes if each.value is not None}
        self.deletions = collections.defaultdict(list)
        for write in self.writes:
            if write.value is None and write.outcome in ("acknowledged", "unknown"):
                self.deletions[write.key].append(write)
        self.changes = sorted(self.inherited | {version for version, _ in self.sightings()}, key=lambda each: each[:2])
        self.revisions = [each.revision for each in self.changes]
        self.versions = collections.defaultdict(list)
        for change in self.changes:
            self.versions[change.key].append(change)

    def sightings(self):
        """(version, the request that showed it)"""
        yield from ((Version(each.revision, each.key, each.value), each) for each in self.writes if each.revision)
        yield from ((each.found, each) for each in self.gets if each.found)
        yield from ((item, each) for each in self.lists for item in each.items)
        yield from ((event, each) for each in self.watches for event in each.events)

    def between(self, after, until):
        return self.changes[bisect.bisect_right(self.revisions, after):bisect.bisect_right(self.revisions, until)]

    def state_at(self, revision):
        return {each.key: each for each in self.between(0, revision)}

    def deleted_unseen(self, version):
        """Whether a deletion may have followed this version, at a revision that no watch has shown."""
        return self.versions[version.key][-1] == version and any(
            each.previous == version.revision for each in self.deletions[version.key])

    def successor(self, version):
        return next((each.revision for each in self.versions[version.key] if each.revision > version.revision), NEVER)


def check_origins(epoch):
    """Each change is one write that a client sent and no server refused."""
    for version, request in epoch.sightings():
        if version in epoch.inherited:
            continue
        if not epoch.first < version.revision < epoch.last:
            raise Violation("recoveries", f"{version} is from the other side of a reset or a restore: {request}")
        causes = epoch.deletions[version.key] if version.value is None else [epoch.attempts.get(version.value)]
        if not any(each and each.key == version.key and each.outcome in ("acknowledged", "unknown")
                   and each.began <= request.ended for each in causes):
            raise Violation("writes happen once", f"{request.server} showed {version}, but its write is {causes}")
    for earlier, later in itertools.pairwise(epoch.changes):
        if earlier.revision == later.revision:
            raise Violation("writes happen once", f"{earlier} and {later} have one revision")
    for value, count in collections.Counter(each.value for each in epoch.changes if each.value).items():
        if count > 1:
            raise Violation("writes happen once", f"{epoch.attempts[value]} has {count} revisions")


def check_updates(epoch):
    """Each change replaced the version that its write required, and each conflict had a cause."""
    for versions in epoch.versions.values():
        for earlier, later in itertools.pairwise(versions):
            causes = epoch.deletions[later.key] if later.value is None else [epoch.attempts[later.value]]
            if all(each.previous != earlier.revision for each in causes):
                raise Violation("no write is lost", f"{later} ignores {earlier}: {causes}")
    rivals = collections.defaultdict(list)
    for write in epoch.writes:
        if write.outcome in ("acknowledged", "unknown"):
            rivals[write.key, write.previous].append(write)
    for write in epoch.writes:
        existed = write.previous is None or any(each.revision == write.previous for each in epoch.versions[write.key])
        has_rival = any(each.began <= write.ended for each in rivals[write.key, write.previous])
        if write.outcome == "conflict" and existed and not has_rival:
            raise Violation("linearizable", f"nothing conflicts with {write}")
    for (key, previous), writes in rivals.items():
        if sum(each.outcome == "acknowledged" for each in writes) > 1:
            raise Violation("no write is lost", f"several writes replaced revision {previous} of {key}: {writes}")


def check_lists(epoch):
    for listed in epoch.lists:
        items = {each.key: each for each in listed.items}
        if len(items) != len(listed.items):
            raise Violation("a list is a snapshot", f"a key appears twice in {listed}")
        state = epoch.state_at(listed.revision)
        for key in items.keys() | state.keys():
            due = state[key] if key in state and state[key].value is not None else None
            if items.get(key) != due and not (key not in items and epoch.deleted_unseen(due)):
                raise Violation("a list is a snapshot", f"the list of {listed.server} at revision {listed.revision} "
                                f"(time {listed.began:.2f}) has {items.get(key)}, not {due}")


def check_watches(epoch):
    for watch in epoch.watches:
        due = epoch.between(watch.start, max([watch.reached, *(each.revision for each in watch.events)]))
        for seen, wanted in itertools.zip_longest(watch.events, due):
            if seen != wanted:
                raise Violation("watches are complete and ordered", f"the watch of {watch.server} from revision "
                                f"{watch.start} (time {watch.began:.2f}) gave {seen}, not {wanted}")
        if watch.reached >= epoch.last:
            raise Violation("recoveries", f"a watch continued across a reset or a restore: {watch}")


def placements(epoch):
    """(request, low, high): the request took effect at a revision in [low, high)."""
    for write in epoch.writes:
        if write.revision:
            yield write, write.revision, write.revision
        elif write.outcome == "acknowledged" and (last := epoch.versions[write.key][-1:]) and last[0].value is None:
            yield write, last[0].revision, last[0].revision
    for get in epoch.gets:
        versions = epoch.versions[get.key]
        if get.found:
            yield get, get.found.revision, epoch.successor(get.found)
        elif versions and not any(each.began <= get.ended for each in epoch.deletions[get.key]):
            yield get, 0, versions[0].revision
    for listed in epoch.lists:
        if listed.consistent:
            later = epoch.between(listed.revision, NEVER)
            shown = epoch.between(0, listed.revision)
            yield listed, shown[-1].revision if shown else 0, later[0].revision if later else NEVER


def check_real_time(epoch):
    """A request that began after another had ended does not take effect before it."""
    placed = list(placements(epoch))
    finished = collections.deque(sorted(placed, key=lambda each: each[0].ended))
    floor, witness = max((each.revision for each in epoch.inherited), default=0), "the recovery"
    for request, _, high in sorted(placed, key=lambda each: each[0].began):
        while finished[0][0].ended < request.began:
            earlier, low, _ = finished.popleft()
            if low > floor:
                floor, witness = low, earlier
        if high <= floor:
            raise Violation("linearizable", f"{request} took effect before revision {high}, but began after {witness}")
    for version, request in epoch.sightings():
        if version.value is not None and not isinstance(request, Watch) and getattr(request, "consistent", True):
            for deletion in epoch.deletions[version.key]:
                if deletion.outcome == "acknowledged" and deletion.ended < request.began:
                    raise Violation("linearizable", f"{request} showed {version} after {deletion}")


def check_recovery(recovery, earlier):
    """`earlier` are the epochs before it. A snapshot may be from any of them."""
    highest = max([earlier[-1].first, *earlier[-1].revisions, *(each.revision for each in earlier[-1].lists)])
    if recovery.state.revision <= highest:
        raise Violation("recoveries", f"revisions continue at {recovery.state.revision}, but {highest} was used")
    source = next(each for each in earlier if each.first <= recovery.keeps < each.last)
    kept, items = source.state_at(recovery.keeps), {each.key: each for each in recovery.state.items}
    for key, version in kept.items():
        if version.value is not None and key not in items and not source.deletions[key]:
            raise Violation("no write is lost", f"the recovery lost {version}; it had to keep revision {recovery.keeps}")
    for item in items.values():
        if item != kept.get(item.key) and item.revision <= recovery.keeps:
            raise Violation("no write is lost", f"the recovery has {item}, not {kept.get(item.key)}")
        write = source.attempts.get(item.value)
        if not write or write.outcome not in ("acknowledged", "unknown") or write.revision not in (None, item.revision):
            raise Violation("writes happen once", f"the recovery has {item}, but its write is {write}")
        if recovery.drops_after is not None and item.revision > recovery.drops_after:
            raise Violation("recoveries", f"the restore kept {item}, which is newer than its snapshot")


def check_addresses(history):
    for listed in history.addresses:
        owners = {}
        for address, owner in listed.owners:
            if owners.setdefault(address, owner) != owner:
                raise Violation("no address is given twice", f"{owners[address]} and {owner} have {address}")


def check_containers(history):
    for sample in history.containers:
        excused = {each.name for each in history.unfenced if each.began <= sample.time <= each.ended}
        pods = collections.Counter(pod for pod, _, machine in sample.running if machine not in excused)
        if any(count > 1 for count in pods.values()):
            raise Violation("no StatefulSet pod runs twice", f"at time {sample.time:.2f}: {sorted(sample.running)}")


def check_caches(caches):
    """`caches` maps the name of each cache to its content, after the writes have ended."""
    (first, wanted), *others = caches.items()
    for name, content in others:
        if content != wanted:
            raise Violation("caches end equal", f"{name} has {sorted(content - wanted)} where {first} has "
                            f"{sorted(wanted - content)}")


def check_safety(history):
    epochs = [Epoch(history, *pair) for pair in itertools.pairwise([None, *history.recoveries, None])]
    for number, epoch in enumerate(epochs):
        if number > 0:
            check_recovery(history.recoveries[number - 1], epochs[:number])
        for check in (check_origins, check_updates, check_watches, check_lists, check_real_time):
            check(epoch)
    check_addresses(history)
    check_containers(history)

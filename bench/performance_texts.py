"""The measurements of performance_page.py, and the tables that it makes of their results."""

from collections.abc import Iterable, Sequence
from typing import Any

from cost_plot import cluster_plot

PODS, SIZES, LISTED = 1200, (300, 12000), 1000
STEPS = {
    "node": "run.py --runs 3 --only lived_in",
    "writes": "run.py --runs 1 --only daily_writes",
    "pull": "run.py --runs 3 --only pull",
    "mirrored": "mirrored.py --runs 2",
    "machine": "run.py --runs 3 --only size --only start --only memory --only pods --only throwaway",
    "cluster": f"versus.py cluster {PODS} --replicas 12 --runs 3",
    "sizes": "versus.py cluster {} --mk-alone {} --replicas 12".format(*SIZES),
    "requests": f"versus.py requests {LISTED} --runs 3",
    "replicated": "versus.py replicated 16 --runs 3",
    "gateway": "run.py --runs 5 --only gateway",
}
# The row's label, and the figure and the node of measure_lived_in.py.
NODE_ROWS = (
    ("processor time at rest, with the bundled crun", "at rest, processor", "mk"),
    ("processor time at rest, with runc", "at rest, processor", "mk with runc"),
    ("memory at rest (PSS)", "at rest, PSS", "mk"),
    ("written at rest", "at rest, written", "mk"),
    ("flushes at rest", "at rest, flushes", "mk"),
    ("written by the 40 pods alone", "the pods alone, written", "mk"),
    ("the same with runc and another data directory", "the pods alone, written", "mk with runc"),
    ("written by one short Job", "a short Job, written", "mk"),
    ("its flushes", "a short Job, flushes", "mk"),
    ("from a program's listening until its pod is Ready", "from listening to Ready", "mk"),
    ("a rolling update of 10 such pods", "a rolling update of 10 pods", "mk"),
    ("processor time of a followed log line", "a followed log line", "mk"),
    ("processor time of `logs --since` in 8 MB", "logs --since in 8 MB", "mk"),
    ("processor time of `port-forward`", "port-forward", "mk"),
    ("processor time of a scrape of `/metrics/resource`", "a scrape of /metrics/resource", "mk"),
    ("processor time of a packet between pods", "a packet between pods", "mk"),
    ("processor time of a packet through a Service", "a packet through a Service", "mk"),
    ("processor time of a connection between pods", "a connection between pods", "mk"),
    ("processor time of a connection through a Service", "a connection through a Service", "mk"),
)
IMAGE_SIZE = "pull, image's size"
CLUSTER_ROWS = {
    "processor time per pod until Ready, ms": "until Ready: CPU per pod, ms",
    "in a rolling update": "rolling update: CPU per pod, ms",
    "in the deletion of a namespace": "namespace deleted: CPU per pod, ms",
    "time until all pods are Ready, s": "until Ready: time, s",
    "p99 of a GET during the update, ms": "rolling update: p99 of a GET, ms",
    "peak memory, MB": "peak memory, MB",
}
# The row's label, and the name in request_work.py.
REQUEST_ROWS = {
    "a GET of a pod": "GET of a pod",
    f"a list of {LISTED:,} pods in protobuf, for the first time": "first LIST of pods, protobuf",
    "that list again": "LIST of pods, protobuf",
    "that list again, without gzip": "LIST of pods, protobuf without gzip",
    "their metadata, for the first time": "first LIST of pods, metadata",
    "their metadata again": "LIST of pods, metadata",
    "their table, in one page": "LIST of pods, table",
    "their list in JSON": "LIST of pods, JSON",
    "their list in JSON, without gzip": "LIST of pods, JSON without gzip",
    "ten of them by a label": "LIST of ten pods by a label",
    "none of them by a field": "LIST of no pods by a field",
    f"a list of {LISTED // 10} Deployments in protobuf": "LIST of Deployments, protobuf",
    "the table of those Deployments": "LIST of Deployments, table",
    "aggregated discovery": "discovery",
    "the OpenAPI 3 document of `apps/v1`": "OpenAPI 3 of apps/v1",
    "a durable CREATE of a pod in protobuf": "durable CREATE of a pod",
    "a durable CREATE of a ConfigMap in JSON": "durable CREATE",
}
REPLICATED_ROWS = {
    "processor time of a durable CREATE on all servers, µs": "durable CREATE: CPU, us",
    "time for 1,000 of them, ms": "durable CREATE: time for 1,000, ms",
}
GATEWAY_CASES = {"small answers": "small", "small answers with TLS": "small, TLS", "answers of 64 KiB": "64 KiB"}
THROWAWAY_ROWS = {"the first created object": "throwaway: start to the first object",
                  "the end, with all files removed": "throwaway: start to the end"}


def number(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def factor(value: float) -> str:
    return f"{value:.0f}" if value >= 10 else f"{value:.1f}" if value >= 2 else f"{value:.2f}"


def quotient(dividend: str, divisor: str) -> str:
    """Of two figures as they are printed, so that a reader can check it. A divisor with one significant digit gives none."""
    above, below = (float(text.split()[0].rstrip("%").replace(",", "")) for text in (dividend, divisor))
    return factor(above / below) if below >= 0.1 else ""


def table(head: Iterable[str], rows: Iterable[Iterable[str]]) -> str:
    heads = list(head)
    lines = [f"| {' | '.join(cells)} |" for cells in (heads, *rows)]
    return "\n".join([lines[0], "|" + "---|" * len(heads), *lines[1:]])


def extremes(rows: Iterable[Sequence[str]]) -> tuple[Sequence[str], Sequence[str]]:
    """The rows with the lowest and the highest ratio, which is the last cell."""
    ranked = sorted((row for row in rows if row[-1] not in ("", "-")), key=lambda row: float(row[-1]))
    return ranked[0], ranked[-1]


def with_extremes(head: Iterable[str], rows: Sequence[Sequence[str]]) -> str:
    """A table, and a sentence that names its worst ratio beside its best."""
    worst, best = extremes(rows)
    return f'{table(head, rows)}\n\nThe worst ratio is {worst[-1]} ("{worst[0]}"), and the best is {best[-1]} ("{best[0]}").'


class Results:
    """The JSON files of run.py, versus.py and mirrored.py, by step."""

    def __init__(self, steps: dict[str, Any]) -> None:
        self._steps = steps
        self.machine: dict[str, Any] = steps["machine"]
        self._rows = {row["name"]: row for step in steps.values() for row in step.get("rows", [])}

    def runs(self, name: str) -> int:
        return len(self._rows.get(name, {}).get("values", []))

    def median(self, name: str) -> float:
        return float(self._rows[name]["median"])

    def shown(self, name: str) -> str:
        return f"{number(self.median(name))} {self._rows[name]['unit']}".replace(" us", " µs").replace(" %", "%").strip()

    def figures(self, step: str, size: int) -> dict[str, dict[str, float]]:
        """By figure and by control plane."""
        return dict(self._steps[step][str(size)])


def ratio(sides: dict[str, float]) -> str:
    return quotient(number(sides["Kubernetes"]), number(sides["mk"])) or "-"


def with_ratio(sides: dict[str, float]) -> str:
    return number(sides["mk"]) + (f" ({ratio(sides)})" if "Kubernetes" in sides else "")


def machine_table(results: Results) -> str:
    shown, alone, burst = results.shown, "pod start, one at a time: ", "pod start, 30 at once: "
    return table(("what", "figure"), (
        ("program for x86-64, all libraries included", shown("stripped binary")),
        ("first start to the API server ready", shown("first start: exec to /readyz")),
        ("first start to the node Ready, a trial container included", shown("first start: exec to node Ready")),
        ("first start to a first pod Running, its image present", shown("first start: exec to first pod Running")),
        ("restart to the API server ready", shown("restart: exec to /readyz")),
        ("memory of an idle cluster with its node (PSS); the server's anonymous memory",
         f"{shown('idle: PSS')}; {shown('idle: PSS of the server, anonymous')}"),
        ("the same with the guestbook's four pods, without their containers",
         f"{shown('guestbook: PSS')}; {shown('guestbook: PSS of the server, anonymous')}"),
        ("a pod's supervisor", shown("guestbook: PSS of supervisors, each pod's")),
        ("a pod from creation to Running, median and 99th percentile",
         f"{shown(alone + 'p50')}, {shown(alone + 'p99')}; `runc run` alone takes {shown(alone + 'floor, runc run, p50')}"),
        ("30 pods at once, until the last runs",
         f"{shown(burst + 'last')}; `runc run` alone takes {shown(burst + 'floor, last')}"),
    ))


def throwaway_table(results: Results) -> str:
    rows = ((label, results.shown(name), results.shown(name + ", kube-apiserver with etcd"))
            for label, name in THROWAWAY_ROWS.items())
    return table(("from the start to", "mk", "kube-apiserver with etcd", "ratio"),
                 ((label, ours, theirs, quotient(theirs, ours)) for label, ours, theirs in rows))


def cluster_table(results: Results, corner: str, columns: dict[str, tuple[str, int]]) -> str:
    return table((corner, *columns), ((label, *(with_ratio(results.figures(*column)[name]) for column in columns.values()))
                                      for label, name in CLUSTER_ROWS.items()))


def gateway_table(results: Results) -> str:
    def row(label: str, case: str) -> tuple[str, ...]:
        ours, *others = (results.median(f"{case}: rate, {proxy}") for proxy in ("gateway", "nginx", "HAProxy"))
        return label, *map(number, (ours, *others)), quotient(number(ours), number(max(others)))

    return with_extremes(("requests a second", "mk", "nginx", "HAProxy", "mk / the faster one"), [
        row(f"{routes}, {label}", f"{routes}, {case}")
        for routes in ("1 route", "100 routes") for label, case in GATEWAY_CASES.items()])


def work_rows(figures: dict[str, dict[str, float]], names: dict[str, str]) -> list[tuple[str, ...]]:
    return [(label, number(figures[name]["mk"]), number(figures[name]["Kubernetes"]), ratio(figures[name]))
            for label, name in names.items()]


def request_rows(results: Results) -> list[tuple[str, ...]]:
    return work_rows(results.figures("requests", LISTED), {label: f"{name}: CPU, us" for label, name in REQUEST_ROWS.items()})


def node_row(results: Results, label: str, figure: str, node: str) -> tuple[str, str, str, str]:
    ours, theirs = results.shown(f"{figure}: {node}"), results.shown(f"{figure}: Kubernetes")
    return label, ours, theirs, quotient(theirs, ours)


def node_table(results: Results) -> str:
    return with_extremes(("work", "mk", "Kubernetes", "ratio"), (
        *(node_row(results, *row) for row in NODE_ROWS),
        ("processor time of `mk doctor`, in the server", results.shown("mk doctor, the server's processor time: mk"), "", "")))


def pull_table(results: Results) -> str:
    def row(label: str, figure: str, has_ratio: bool = False) -> tuple[str, ...]:
        sides = (f"{figure}: {side}" for side in ("mk", "containerd", "floor"))
        return (label, *(results.shown(side).removesuffix(" x") if results.runs(side) else "" for side in sides),
                quotient(results.shown(f"{figure}: containerd"), results.shown(f"{figure}: mk")) if has_ratio else "")

    rebuilt = "pull, rebuilt layer of 50 MB, disk"
    return table((f"an image of {results.shown(IMAGE_SIZE)}", "mk", "containerd", "the steps alone", "containerd / mk"), (
        *(row(f"processor time with {packing}", f"pull, {packing}, processor", has_ratio=True)
          for packing in ("gzip", "zstd")),
        row("bytes written, divided by the image's size", "pull, gzip, written / image's size"),
        row("disk taken by a rebuilt layer of 50 MB with one changed file, on ext4", rebuilt),
        ("the same on XFS", results.shown(f"{rebuilt}: mk on XFS"), "", "", ""),
    ))


def mirrored_table(results: Results) -> str:
    shown = results.shown
    return table(("what", "with the volume", "for comparison"), (
        ("from a power cut until Redis acknowledges a write on the other machine", shown("outage with the volume"),
         shown("outage without a volume") + " without a volume"),
        ("synced writes of 4 KiB", shown("synced writes on the volume"),
         shown("synced writes on DRBD over a whole disk") + " on DRBD over a whole disk"),
        ("anonymous memory that the first volume and its pod add to a server",
         shown("anonymous memory of the first volume and its pod"), ""),
    ))


def headline(results: Results) -> str:
    def row(label: str, figure: str, comparison: str) -> tuple[str, str, str]:
        _, ours, _, times = node_row(results, label, figure, "mk")
        return label, ours, f"{times} times as {comparison}"

    median, time = results.median, results.figures("cluster", PODS)["until Ready: CPU per pod, ms"]
    ready = median("first start: exec to node Ready") / 1000
    worst_request, best_request = extremes(request_rows(results))
    worst_of_node, _ = extremes(node_row(results, *each) for each in NODE_ROWS)
    return table(("one node with 40 pods", "mk with its crun", "Kubernetes 1.34 with containerd"), (
        row("processor time at rest", "at rest, processor", "much"),
        row("memory at rest", "at rest, PSS", "much"),
        row("writes to the disk at rest", "at rest, written", "much"),
        row("a rolling update of 10 pods", "a rolling update of 10 pods", "long"),
        (f"mk's worst row: {worst_of_node[0]}", worst_of_node[1], f"{worst_of_node[-1]} times as much"),
    )) + (f"\n\nAn empty cluster takes {median('idle: PSS'):.0f} MiB of memory and {results.shown('stripped binary')} of disk, "
          f"and is Ready {ready:.1f} s after its first start. To deploy\n{PODS:,} pods on simulated nodes, "
          f"Kubernetes' control plane takes {ratio(time)} times as much processor time as mk's. For single requests of the\n"
          f"API, it takes between {worst_request[-1]} and {best_request[-1]} times as much.")


def plot(results: Results) -> str:
    return cluster_plot({size: results.figures("sizes", size) for size in SIZES} | {PODS: results.figures("cluster", PODS)})


def texts(results: Results) -> dict[str, str]:
    """By the name in the page's marker."""
    machine = results.machine
    return {
        "method": f"The run measured `{machine['version']}` on {machine['cores']} cores with Linux "
                  f"{'.'.join(machine['kernel'].split('.')[:2])}. Its steps were:\n\n"
                  + "\n".join(f"    bench/{command}" for command in STEPS.values()),
        "node": node_table(results),
        "pull": pull_table(results),
        "machine": machine_table(results),
        "throwaway": throwaway_table(results),
        "sizes": cluster_table(results, "pods; nodes", {
            f"{size:,}; {size // 30:,}": ("cluster" if size == PODS else "sizes", size) for size in sorted((*SIZES, PODS))}),
        "requests": with_extremes(("processor time, µs", "mk", "Kubernetes", "ratio"), request_rows(results)),
        "replicated": table(("work", "mk", "Kubernetes", "ratio"), work_rows(results.figures("replicated", 16), REPLICATED_ROWS)),
        "gateway": gateway_table(results),
        "mirrored": mirrored_table(results),
        "headline": headline(results),
    }

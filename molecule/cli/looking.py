"""Collect the state of the cluster and each node for `doctor`, `top` and support bundles.

All requests are read-only and time out within seconds. Unreachable nodes are reported in the result
instead of raising an error.

Invariant: probing works with a single reachable node and without a leader.
"""

import contextlib
import re
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any, Final

import httpx2
import orjson

from molecule.cli.calls import Cluster

View = Mapping[str, Any]

_WITHIN_S: Final = 5.0
_AT_ONCE: Final = 8
ANYWHERE: Final = ("0.0.0.0:", "[::]:")
"""Prefixes of wildcard listen addresses, which clients cannot connect to."""
_SAMPLE: Final = re.compile(r"^(\w+)(?:\{(.*)\})? (\S+)")
_LABEL: Final = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')
OF_NODE: Final = ("/readyz", "/metrics", "/api/v1/checkup", "/api/v1/certificates")


@dataclass(frozen=True, slots=True)
class Sample:
    """One sample from a node's `/metrics` endpoint."""

    name: str
    labels: Mapping[str, str]
    value: float


class Metrics:
    """The metric samples of one node, indexed by name without the `molecule_` prefix."""

    def __init__(self, text: str) -> None:
        self.text = text
        self._samples: dict[str, list[Sample]] = {}
        for line in text.splitlines():
            found = _SAMPLE.match(line)
            if found is not None and not line.startswith("#"):
                name = found[1].removeprefix("molecule_")
                labels = dict(_LABEL.findall(found[2] or ""))
                # Not a sample, e.g. a proxy's login page.
                with contextlib.suppress(ValueError):
                    sample = Sample(name, labels, float(found[3]))
                    self._samples.setdefault(name, []).append(sample)

    def all(self, name: str, **labels: str) -> Iterator[Sample]:
        """Yield the samples that have this name and these labels."""
        for sample in self._samples.get(name, ()):
            if labels.items() <= sample.labels.items():
                yield sample

    def sum(self, name: str, **labels: str) -> float:
        """Return the sum of the matching samples, or 0 if there are none."""
        return sum(sample.value for sample in self.all(name, **labels))


@dataclass(frozen=True, slots=True)
class NodeSeen:
    """The responses of one node. If the node was unreachable, `error` says why."""

    url: str
    id: str
    fault: str = ""
    answers: Mapping[str, View] = field(default_factory=dict)
    metrics: Metrics = field(default_factory=lambda: Metrics(""))

    def told(self, path: str) -> View:
        """Return the response for a probe or a path under `/api/v1`, or an empty mapping."""
        return self.answers.get(path, {})


@dataclass(frozen=True, slots=True)
class Seen:
    """The state of the cluster and its nodes, collected at one point in time."""

    at_ms: int
    nodes: Sequence[NodeSeen]
    cluster: Mapping[str, View]
    """Cluster-wide responses by path under `/api/v1`, each from the first node that answered."""

    def items(self, path: str) -> Sequence[View]:
        """Return the items of a list response, or nothing if no node answered."""
        found: Sequence[View] = self.cluster.get(path, {}).get("items", ())
        return found

    @property
    def leader(self) -> NodeSeen | None:
        """The reachable node that claims leadership in the highest term, if any."""
        leading = [node for node in self.nodes if node.metrics.sum("raft_is_leader")]
        return max(leading, key=lambda node: node.metrics.sum("raft_term"), default=None)


def look(cluster: Cluster, paths: Sequence[str], of_node: Sequence[str] = OF_NODE) -> Seen:
    """Probe the context's nodes and any others they report, then fetch `paths`."""
    with ThreadPoolExecutor(_AT_ONCE) as pool:

        def ask_all(urls: Sequence[str]) -> list[NodeSeen]:
            return list(pool.map(lambda url: _node(cluster, url, of_node), urls))

        nodes = ask_all(cluster.context.urls)
        alive = [node.url for node in nodes if not node.fault]
        known = _first(cluster, alive, "cluster")
        further = _further(known, nodes)
        names = {url: name for name, url in further.items()}
        for node in ask_all(list(names)):
            nodes.append(node if node.id else NodeSeen(node.url, names[node.url], node.fault))
        answers = pool.map(lambda path: _first(cluster, alive, path), paths)
        told = {path: view for path, view in zip(paths, answers, strict=True) if view}
    named = [_named(node, known) for node in nodes]
    by_name = sorted(named, key=lambda node: (node.id or "~", node.url))
    return Seen(time.time_ns() // 1_000_000, by_name, {"cluster": known, **told})


def ask(cluster: Cluster, seen: Seen, paths: Sequence[str]) -> dict[str, View]:
    """Fetch more paths under `/api/v1` from any node that was reachable in the snapshot."""
    alive = [node.url for node in seen.nodes if not node.fault]
    return {path: view for path in paths if (view := _first(cluster, alive, path))}


def _further(known: View, seen: Sequence[NodeSeen]) -> dict[str, str]:
    """Return the URLs, by node ID, of live nodes that have not been probed yet."""
    asked = {node.id for node in seen} | {node.url.removeprefix("https://") for node in seen}
    return {
        node["id"]: f"https://{at}"
        for node in known.get("nodes", ())
        if (at := node["http_address"])
        and node["up"]
        and not at.startswith(ANYWHERE)
        and not asked & {node["id"], at}
    }


def _named(node: NodeSeen, known: View) -> NodeSeen:
    if node.id:
        return node
    at = node.url.removeprefix("https://")
    names = [one["id"] for one in known.get("nodes", ()) if one["http_address"] == at]
    return NodeSeen(node.url, names[0] if names else "", node.fault)


def _node(cluster: Cluster, url: str, paths: Sequence[str]) -> NodeSeen:
    answers: dict[str, View] = {}
    metrics = Metrics("")
    for path in paths:
        try:
            status, content = cluster.look(url, path, within_s=_WITHIN_S)
        except httpx2.TransportError as error:
            if not answers:
                return NodeSeen(url, "", str(error) or type(error).__name__)
            continue
        if path == "/metrics":
            if status != httpx2.codes.OK:
                continue  # Probably a proxy's error page.
            metrics = Metrics(content.decode(errors="replace"))
        elif status == httpx2.codes.OK or path == "/readyz":
            answers[path.removeprefix("/api/v1/")] = _json(content)
    return NodeSeen(url, str(answers.get("/readyz", {}).get("node", "")), "", answers, metrics)


def _first(cluster: Cluster, urls: Sequence[str], path: str) -> View:
    """Return the first successful response from these nodes, or an empty mapping."""
    for url in urls:
        try:
            status, content = cluster.look(url, f"/api/v1/{path}", within_s=_WITHIN_S)
        except httpx2.TransportError:
            continue
        if status == httpx2.codes.OK:
            return _json(content)
    return {}


def _json(content: bytes) -> View:
    try:
        value = orjson.loads(content)
    except orjson.JSONDecodeError:
        return {}
    return value if isinstance(value, dict) else {}

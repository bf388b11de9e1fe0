"""Collect the state of the cluster and each node for `doctor`, `top` and support bundles.

All requests are read-only and time out within seconds. Unreachable nodes are reported in the result
instead of raising an error.

Invariant: probing works with a single reachable node and without a leader.
"""

import contextlib
import re
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any, Final

import httpx2
import orjson

from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import Failure
from molecule.client import routes
from molecule.client.failover import ApiRequest, staleness_ms
from molecule.model import error_text

View = Mapping[str, Any]

_TIMEOUT_S: Final = 5.0
_CONCURRENCY: Final = 8
WILDCARD_ADDRESSES: Final = ("0.0.0.0:", "[::]:")
"""Prefixes of wildcard listen addresses, which clients cannot connect to."""
_SAMPLE: Final = re.compile(r"^(\w+)(?:\{(.*)\})? (\S+)")
_LABEL: Final = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')
NODE_PATHS: Final = (
    routes.READINESS_PATH,
    routes.METRICS_PATH,
    routes.GET_CHECKUP.path(),
    routes.LIST_CERTIFICATES.path(),
)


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
            match = _SAMPLE.match(line)
            if match is not None and not line.startswith("#"):
                name = match[1].removeprefix("molecule_")
                labels = dict(_LABEL.findall(match[2] or ""))
                # Not a sample, e.g. a proxy's login page.
                with contextlib.suppress(ValueError):
                    sample = Sample(name, labels, float(match[3]))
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
class NodeSnapshot:
    """The responses of one node. If the node was unreachable, `error` says why."""

    url: str
    id: str
    error: str = ""
    responses: Mapping[str, View] = field(default_factory=dict)
    metrics: Metrics = field(default_factory=lambda: Metrics(""))

    def response(self, path: str) -> View:
        """Return this node's response for a path, or an empty mapping if there is none.

        `path` names a health probe or a resource under `/api/v1`.
        """
        return self.responses.get(path, {})


@dataclass(frozen=True, slots=True)
class ClusterSnapshot:
    """The state of the cluster and its nodes, collected at one point in time."""

    at_ms: int
    nodes: Sequence[NodeSnapshot]
    cluster: Mapping[str, View]
    """Cluster-wide responses by path under `/api/v1`, each from the first node that answered."""

    def items(self, path: str) -> Sequence[View]:
        """Return the items of a list response, or nothing if no node answered."""
        items: Sequence[View] = self.cluster.get(path, {}).get("items", ())
        return items

    @property
    def leader(self) -> NodeSnapshot | None:
        """The reachable node that claims leadership in the highest term, if any."""
        leading = [node for node in self.nodes if node.metrics.sum("raft_is_leader")]
        return max(leading, key=lambda node: node.metrics.sum("raft_term"), default=None)


def probe(
    cluster: ClusterClient, paths: Sequence[str], node_paths: Sequence[str] = NODE_PATHS
) -> ClusterSnapshot:
    """Probe the context's nodes and any others they report, then fetch `paths`."""
    with ThreadPoolExecutor(_CONCURRENCY) as pool:

        def probe_all(urls: Sequence[str]) -> list[NodeSnapshot]:
            return list(pool.map(lambda url: _probe_node(cluster, url, node_paths), urls))

        nodes = probe_all(cluster.context.urls)
        cluster_view = _best_response(cluster, nodes, routes.GET_CLUSTER.path())
        # A support bundle must not contain the data of a hub's sites.
        cluster.is_hub = cluster_view.get("role") == "hub"
        unprobed = _unprobed_nodes(cluster_view, nodes)
        names = {url: name for name, url in unprobed.items()}
        for node in probe_all(list(names)):
            nodes.append(node if node.id else NodeSnapshot(node.url, names[node.url], node.error))
        if names and "stale_view" in cluster_view:
            cluster_view = _best_response(cluster, nodes, routes.GET_CLUSTER.path())
        answers = pool.map(lambda path: _best_response(cluster, nodes, path), paths)
        responses = {_key(path): view for path, view in zip(paths, answers, strict=True) if view}
    named = [_with_node_id(node, cluster_view) for node in nodes]
    by_name = sorted(named, key=lambda node: (node.id or "~", node.url))
    return ClusterSnapshot(
        time.time_ns() // 1_000_000, by_name, {"cluster": cluster_view, **responses}
    )


def fetch_more(
    cluster: ClusterClient, snapshot: ClusterSnapshot, paths: Iterable[str]
) -> dict[str, View]:
    """Fetch more paths from any node that was reachable in the snapshot."""
    if cluster.site is not None:
        return {_key(path): view for path in paths if (view := _relayed_response(cluster, path))}
    nodes = snapshot.nodes
    return {_key(path): view for path in paths if (view := _best_response(cluster, nodes, path))}


def _current_urls(nodes: Sequence[NodeSnapshot]) -> list[str]:
    return [
        node.url
        for node in nodes
        if not node.error and _is_current(node.response(routes.READINESS_PATH))
    ]


def _is_current(readiness: View) -> bool:
    # A gateway without its node process does not report `current`.
    return bool(readiness.get("current", readiness.get("started", True)))


def _best_response(cluster: ClusterClient, nodes: Sequence[NodeSnapshot], path: str) -> View:
    """Return a current node's response or, if no node is current, the least stale one."""
    if current := _current_urls(nodes):
        return _first_response(cluster, current, path)
    path += f"{'&' if '?' in path else '?'}fresh=false"
    views = (_first_response(cluster, [node.url], path) for node in nodes if not node.error)
    return min(filter(None, views), key=staleness_ms, default={})


def _relayed_response(cluster: ClusterClient, path: str) -> View:
    """Return a site's response, or an empty mapping if its policy refuses the request."""
    call: ApiRequest[View] = routes.read_request(f"read {_key(path.partition('?')[0])}", path)
    try:
        return cluster.request(call).value
    except Failure as failure:
        if failure.problem in ("forbidden", "not_found", "purged"):
            return {}
        raise


def _unprobed_nodes(cluster_view: View, snapshots: Sequence[NodeSnapshot]) -> dict[str, str]:
    """Return the URLs, by node ID, of live nodes that have not been probed yet."""
    probed = {node.id for node in snapshots} | {
        node.url.removeprefix("https://") for node in snapshots
    }
    return {
        node["id"]: f"https://{at}"
        for node in cluster_view.get("nodes", ())
        if (at := node["http_address"])
        and node["up"]
        and not at.startswith(WILDCARD_ADDRESSES)
        and not probed & {node["id"], at}
    }


def _with_node_id(node: NodeSnapshot, cluster_view: View) -> NodeSnapshot:
    if node.id:
        return node
    at = node.url.removeprefix("https://")
    names = [
        member["id"] for member in cluster_view.get("nodes", ()) if member["http_address"] == at
    ]
    return NodeSnapshot(node.url, names[0] if names else "", node.error)


def _probe_node(cluster: ClusterClient, url: str, paths: Sequence[str]) -> NodeSnapshot:
    answers: dict[str, View] = {}
    metrics = Metrics("")
    for path in paths:
        try:
            status, content = cluster.get_from_node(url, path, within_s=_TIMEOUT_S)
        except httpx2.TransportError as error:
            if not answers:
                return NodeSnapshot(url, "", error_text.describe(error))
            continue
        if path == routes.METRICS_PATH:
            if status != httpx2.codes.OK:
                continue  # Probably a proxy's error page.
            metrics = Metrics(content.decode(errors="replace"))
        elif status == httpx2.codes.OK or path == routes.READINESS_PATH:
            answers[_key(path)] = _json(content)
    node_id = str(answers.get(routes.READINESS_PATH, {}).get("node", ""))
    return NodeSnapshot(url, node_id, "", answers, metrics)


def _first_response(cluster: ClusterClient, urls: Sequence[str], path: str) -> View:
    """Return the first successful response from these nodes, or an empty mapping."""
    for url in urls:
        try:
            status, content = cluster.get_from_node(url, path, within_s=_TIMEOUT_S)
        except httpx2.TransportError:
            continue
        if status == httpx2.codes.OK:
            return _json(content)
    return {}


def _key(path: str) -> str:
    return path.removeprefix(routes.PREFIX)


def _json(content: bytes) -> View:
    try:
        value = orjson.loads(content)
    except orjson.JSONDecodeError:
        return {}
    return value if isinstance(value, dict) else {}

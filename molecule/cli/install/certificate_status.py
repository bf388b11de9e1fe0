"""Collect the certificate status of all nodes and recommend any action needed.

Each node is queried directly, because nodes with expired certificates cannot answer for each other.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, Final

from molecule.cli.client import output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.cluster_snapshot import WILDCARD_ADDRESSES
from molecule.cli.client.failures import Failure
from molecule.client import routes
from molecule.client.context_file import Context

if TYPE_CHECKING:
    from molecule.model.responses.administration.cluster import NodeShape

View = Mapping[str, Any]

CA_REQUEST: Final = routes.GET_CA.request("fetch the CA certificates")
_CERTIFICATES_REQUEST: Final = routes.LIST_CERTIFICATES.request("fetch certificate status")
_NODES_REQUEST: Final = routes.LIST_NODES.request("list nodes")
COLUMNS: Final = ("node", "kind", "state", "expires_at_ms", "renews_at_ms", "signed_by")
_SHORT_FINGERPRINT_LENGTH: Final = 12
_NO_CA_KEY_HINT: Final = (
    "no running node has `ca_key`, so the change cannot reach the others: set it on one "
    "node and restart that node"
)


@dataclass(frozen=True, slots=True)
class CertificateReports:
    """The certificate status of each reachable node, and the error for each unreachable one."""

    views: tuple[View, ...]
    unreachable: Mapping[str, str] = field(default_factory=dict)
    workers: tuple[str, ...] = ()
    """IDs of worker nodes. They have no API, so voters report the certificates they have seen."""
    is_whole_cluster: bool = True
    """False if only one node's files were read, instead of querying the cluster."""


def collect(context: Context, *, allow_expired: bool) -> CertificateReports:
    """Query every node in the context, then every other node that the cluster lists."""
    views: dict[str, View] = {}
    unreachable: dict[str, str] = {}
    nodes: Sequence[NodeShape] = ()
    for url in context.urls:
        with ClusterClient(replace(context, urls=(url,)), allow_expired=allow_expired) as cluster:
            try:
                view = cluster.request(_CERTIFICATES_REQUEST).value
                views[view["node"]] = view
                nodes = nodes or cluster.request(_NODES_REQUEST).value["items"]
            except Failure as failure:
                unreachable[url] = failure.text()
    for node in nodes:
        at = node["http_address"]
        if node["id"] in views or not node["up"] or not at or at.startswith(WILDCARD_ADDRESSES):
            continue
        node_context = replace(context, urls=(f"https://{at}",))
        with ClusterClient(node_context, allow_expired=allow_expired) as cluster:
            try:
                views[node["id"]] = cluster.request(_CERTIFICATES_REQUEST).value
            except Failure as failure:
                unreachable[node["id"]] = failure.text()
    workers = tuple(node["id"] for node in nodes if node["up"] and not node["http_address"])
    return CertificateReports(tuple(views[name] for name in sorted(views)), unreachable, workers)


def rows(reports: CertificateReports) -> list[dict[str, Any]]:
    """Return one table row per certificate, including those that voters saw from worker nodes."""
    never = {"renews_at_ms": 0} if no_node_has_ca_key(reports) else {}
    table_rows = [
        {
            "node": view["node"],
            **item,
            **never,
            "signed_by": item["signed_by"][:_SHORT_FINGERPRINT_LENGTH],
        }
        for view in reports.views
        for item in view["items"]
    ]
    for worker, seen in _worker_certificates(reports).items():
        state = "expired" if seen["expires_at_ms"] <= seen["now_ms"] else "valid"
        shown = {
            "kind": "node",
            "state": state,
            "signed_by": seen["signed_by"][:_SHORT_FINGERPRINT_LENGTH],
        }
        table_rows.append({"node": worker, **shown, "expires_at_ms": seen["expires_at_ms"]})
    return table_rows


def advice(reports: CertificateReports) -> list[str]:
    """Return recommendations for the operator, or an empty list if all is well."""
    lines = []
    for view in reports.views:
        if any(item["state"] == "expired" for item in view["items"]):
            lines.append(
                f"{view['node']}: certificates_expired; on that node's machine, with the "
                "CA key, run: molecule ca issue --offline --config CONFIG --ca-key ca.key"
            )
        if view["problem"]:
            lines.append(f"{view['node']}: {view['problem']}")
    lines += [
        f"{name} did not respond: {why.splitlines()[0]}"
        for name, why in reports.unreachable.items()
    ]
    if any(len(view["authorities"]) > 1 for view in reports.views):
        lines.append(_rotation_advice(reports))
    elif no_node_has_ca_key(reports):
        expires_at_ms = min(
            item["expires_at_ms"] for view in reports.views for item in view["items"]
        )
        lines.append(
            "no running node has the CA key (`ca_key`), so these certificates will not "
            "be renewed: install new ones before "
            f"{output.format_timestamp(expires_at_ms)[:10]}, or give "
            "the key to a voter"
        )
    return lines


def no_node_has_ca_key(reports: CertificateReports) -> bool:
    """Return True only if all nodes responded and none of them has the CA key."""
    is_sure = bool(reports.views) and reports.is_whole_cluster and not reports.unreachable
    return is_sure and not any(view["has_authority_key"] for view in reports.views)


def rotation_blockers(
    reports: CertificateReports, step: str, authorities: Sequence[str]
) -> list[str]:
    """Return the reasons why a CA rotation step would lock out a node.

    `authorities` are CA fingerprints. The new CA may sign only once every node trusts it. The old
    CA may be removed only once no node presents a certificate that it signed.
    """
    blockers = [f"{name} did not respond" for name in reports.unreachable]
    can_propagate = True
    for view in reports.views:
        trusted = [entry["fingerprint"] for entry in view["authorities"]]
        if step != "trust" and sorted(trusted) != sorted(authorities):
            blockers.append(f"{view['node']} does not trust the same CAs yet")
            can_propagate = not no_node_has_ca_key(reports)
        signers = {item["signed_by"] for item in view["items"]} - {"", authorities[0]}
        if step == "forget" and signers:
            blockers.append(f"{view['node']} still presents a certificate from the old CA")
    if not can_propagate:
        blockers.append(_NO_CA_KEY_HINT)
    if step == "forget":
        seen = _worker_certificates(reports)
        blockers += [
            f"worker node {worker} has not presented a new certificate yet"
            for worker in reports.workers
            if worker not in seen or seen[worker]["signed_by"] != authorities[0]
        ]
    return blockers


def _rotation_advice(reports: CertificateReports) -> str:
    lists = {tuple(entry["fingerprint"] for entry in view["authorities"]) for view in reports.views}
    if len(lists) > 1 and no_node_has_ca_key(reports):
        return f"CA rotation in progress: {_NO_CA_KEY_HINT}"
    if len(lists) > 1:
        return (
            "CA rotation in progress: not all nodes trust the same CAs yet; this takes a few "
            "seconds"
        )
    return "CA rotation in progress: two CAs are trusted; continue with: molecule ca rotate"


def _worker_certificates(reports: CertificateReports) -> dict[str, dict[str, Any]]:
    """Return the certificate with the latest expiry that any voter saw from each worker node."""
    latest: dict[str, dict[str, Any]] = {}
    for view in reports.views:
        for entry in view["seen"]:
            previous = latest.get(entry["node"])
            if entry["node"] in reports.workers and (
                previous is None or entry["expires_at_ms"] > previous["expires_at_ms"]
            ):
                latest[entry["node"]] = {**entry, "now_ms": view["now_ms"]}
    return latest

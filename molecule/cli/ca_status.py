"""Collect the certificate status of all nodes and recommend any action needed.

Each node is queried directly, because nodes with expired certificates cannot answer for each other.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.cli import output
from molecule.cli.calls import Call, Cluster
from molecule.cli.context import Context
from molecule.cli.failures import Failure
from molecule.cli.looking import ANYWHERE

View = Mapping[str, Any]

AUTHORITY: Final = Call("fetch the CA certificates", "GET", "/api/v1/cluster/authority")
_OWN: Final = Call("fetch certificate status", "GET", "/api/v1/certificates")
_NODES: Final = Call("list nodes", "GET", "/api/v1/nodes")
COLUMNS: Final = ("node", "kind", "state", "expires_at_ms", "renews_at_ms", "signed_by")
_SHOWN: Final = 12
_NOBODY_TELLS: Final = (
    "no running node has `ca_key`, so the change cannot reach the others: set it on one "
    "node and restart that node"
)


@dataclass(frozen=True, slots=True)
class Answers:
    """The certificate status of each reachable node, and the error for each unreachable one."""

    views: tuple[View, ...]
    silent: Mapping[str, str] = field(default_factory=dict)
    workers: tuple[str, ...] = ()
    """IDs of worker nodes. They have no API, so voters report the certificates they have seen."""
    is_all: bool = True
    """False if only one node's files were read, instead of querying the cluster."""


def ask(context: Context, *, expired_too: bool) -> Answers:
    """Query every node in the context, then every other node that the cluster lists."""
    views: dict[str, View] = {}
    silent: dict[str, str] = {}
    nodes: Sequence[View] = ()
    for url in context.urls:
        with Cluster(replace(context, urls=(url,)), expired_too=expired_too) as cluster:
            try:
                view = cluster.ask(_OWN).value
                views[view["node"]] = view
                nodes = nodes or cluster.ask(_NODES).value["items"]
            except Failure as failure:
                silent[url] = failure.text()
    for node in nodes:
        at = node["http_address"]
        if node["id"] in views or not node["up"] or not at or at.startswith(ANYWHERE):
            continue
        further = replace(context, urls=(f"https://{at}",))
        with Cluster(further, expired_too=expired_too) as cluster:
            try:
                views[node["id"]] = cluster.ask(_OWN).value
            except Failure as failure:
                silent[node["id"]] = failure.text()
    workers = tuple(node["id"] for node in nodes if node["up"] and not node["http_address"])
    return Answers(tuple(views[name] for name in sorted(views)), silent, workers)


def rows(answers: Answers) -> list[dict[str, Any]]:
    """Return one table row per certificate, including those that voters saw from worker nodes."""
    never = {"renews_at_ms": 0} if nobody_signs(answers) else {}
    found = [
        {"node": view["node"], **item, **never, "signed_by": item["signed_by"][:_SHOWN]}
        for view in answers.views
        for item in view["items"]
    ]
    for worker, seen in _seen(answers).items():
        state = "expired" if seen["expires_at_ms"] <= seen["now_ms"] else "valid"
        shown = {"kind": "node", "state": state, "signed_by": seen["signed_by"][:_SHOWN]}
        found.append({"node": worker, **shown, "expires_at_ms": seen["expires_at_ms"]})
    return found


def advice(answers: Answers) -> list[str]:
    """Return recommendations for the operator, or an empty list if all is well."""
    told = []
    for view in answers.views:
        if any(item["state"] == "expired" for item in view["items"]):
            told.append(
                f"{view['node']}: certificates_expired; on that node's machine, with the "
                "CA key, run: molecule ca issue --offline --config CONFIG --ca-key ca.key"
            )
        if view["problem"]:
            told.append(f"{view['node']}: {view['problem']}")
    told += [
        f"{name} did not respond: {why.splitlines()[0]}" for name, why in answers.silent.items()
    ]
    if any(len(view["authorities"]) > 1 for view in answers.views):
        told.append(_of_change(answers))
    elif nobody_signs(answers):
        ends_ms = min(item["expires_at_ms"] for view in answers.views for item in view["items"])
        told.append(
            "no running node has the CA key (`ca_key`), so these certificates will not "
            f"be renewed: install new ones before {output.instant(ends_ms)[:10]}, or give "
            "the key to a voter"
        )
    return told


def nobody_signs(answers: Answers) -> bool:
    """Return True only if all nodes responded and none of them has the CA key."""
    is_sure = bool(answers.views) and answers.is_all and not answers.silent
    return is_sure and not any(view["has_authority_key"] for view in answers.views)


def hindrances(answers: Answers, step: str, authorities: Sequence[str]) -> list[str]:
    """Return the reasons why a CA rotation step would lock out a node.

    `authorities` are CA fingerprints. The new CA may sign only once every node trusts it. The old
    CA may be removed only once no node presents a certificate that it signed.
    """
    found = [f"{name} did not respond" for name in answers.silent]
    is_told = True
    for view in answers.views:
        trusted = [one["fingerprint"] for one in view["authorities"]]
        if step != "trust" and sorted(trusted) != sorted(authorities):
            found.append(f"{view['node']} does not trust the same CAs yet")
            is_told = not nobody_signs(answers)
        signers = {item["signed_by"] for item in view["items"]} - {"", authorities[0]}
        if step == "forget" and signers:
            found.append(f"{view['node']} still presents a certificate from the old CA")
    if not is_told:
        found.append(_NOBODY_TELLS)
    if step == "forget":
        seen = _seen(answers)
        found += [
            f"worker node {worker} has not presented a new certificate yet"
            for worker in answers.workers
            if worker not in seen or seen[worker]["signed_by"] != authorities[0]
        ]
    return found


def _of_change(answers: Answers) -> str:
    lists = {tuple(one["fingerprint"] for one in view["authorities"]) for view in answers.views}
    if len(lists) > 1 and nobody_signs(answers):
        return f"CA rotation in progress: {_NOBODY_TELLS}"
    if len(lists) > 1:
        return (
            "CA rotation in progress: not all nodes trust the same CAs yet; this takes a few "
            "seconds"
        )
    return "CA rotation in progress: two CAs are trusted; continue with: molecule ca rotate"


def _seen(answers: Answers) -> dict[str, dict[str, Any]]:
    """Return the certificate with the latest expiry that any voter saw from each worker node."""
    found: dict[str, dict[str, Any]] = {}
    for view in answers.views:
        for one in view["seen"]:
            known = found.get(one["node"])
            if one["node"] in answers.workers and (
                known is None or one["expires_at_ms"] > known["expires_at_ms"]
            ):
                found[one["node"]] = {**one, "now_ms": view["now_ms"]}
    return found

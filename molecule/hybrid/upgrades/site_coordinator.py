"""On a site's leader, accept the hub's offer of a bundle and give the nodes their turns.

The leader's turn is the last. Each server checks the signature, and restarts its node with an
upgraded copy of the program.

Invariant: a node gets its turn only while all nodes are healthy and have the bundle, and after the
previous node has succeeded. The turn is replicated, because the leader itself restarts.
"""

import asyncio
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from molecule import __version__
from molecule.cluster.state.cluster_state import RULES_VERSION
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.link.records import ONLY
from molecule.hybrid.upgrades.bundle_store import PART_WITHIN_S, BundleStore
from molecule.model.errors import Forbidden
from molecule.model.hybrid import upgrades
from molecule.model.hybrid.link_call_types import HUB, BinaryMessage
from molecule.model.hybrid.upgrades import (
    ENABLE_COMMAND,
    Instruction,
    NodeProgress,
    Offer,
    PartRequest,
    SiteStatus,
    UpgradeOrder,
)
from molecule.node.access.records.record_store import RecordKind
from molecule.support.release_folder import ReleaseFolder

_OFFER_LIFETIME_S: Final = 60.0
_REPORT_LIFETIME_S: Final = 15.0


@dataclass(frozen=True, slots=True)
class Turn:
    """The node that may install the bundle of an attempt."""

    attempt: str
    node: str


TURNS: Final = RecordKind("upgrade_turn", Turn)


class SiteCoordinator:
    """Handles the hub's offers, and the reports and downloads of the site's nodes."""

    def __init__(self, context: HybridContext, releases: ReleaseFolder) -> None:
        self._context, self._releases = context, releases
        self._bundles = BundleStore(Path(context.config.data))
        self._order: UpgradeOrder | None = None
        self._offered_at_s = 0.0
        self._reports: dict[str, tuple[float, NodeProgress]] = {}

    def register(self) -> None:
        """Serve the calls of the hub and of the nodes."""
        calls = self._context.calls
        calls.from_hub.serve(upgrades.OFFER_UPGRADE, self._accept_offer)
        calls.from_voters.serve(upgrades.REPORT_PROGRESS, self._instruct)
        calls.from_voters.serve(upgrades.COPY_PART, self._copy_part)

    async def _accept_offer(self, _hub: str, offer: Offer) -> SiteStatus:
        context, order = self._context, offer.order
        if refusal := self._refusal(order):
            return SiteStatus(state="refused", error=refusal)
        self._order, self._offered_at_s = order, time.monotonic()
        # Worker nodes go first and the leader last, because its restart interrupts the most.
        ordered = sorted(
            context.state().nodes.values(),
            key=lambda node: (node.voter, node.id == context.config.id, node.id),
        )
        nodes = {str(node.id): self._progress(node.id, order) for node in ordered}
        status, next_node = decide(nodes, self._unhealthy(), self._turn(order))
        if next_node and (offer.may_start or self._turn(order)):
            expected = context.records.version(TURNS, ONLY)
            await commit(
                context, TURNS.put(ONLY, Turn(order.attempt, next_node), expected=expected)
            )
        return status

    def _refusal(self, order: UpgradeOrder) -> str:
        try:
            self._context.residency.require_allowed("upgrade", "", "an upgrade from the hub")
            self._context.residency.require_control()
        except Forbidden as error:
            return error.message
        if not self._releases.trusted_keys():
            return f"the site trusts no signing key; as root, run `{ENABLE_COMMAND}` on each server"
        target, current = map(upgrades.version_order, (order.bundle.version, __version__))
        if target[:2] > current[:2] and self._context.state().rules_version < RULES_VERSION:
            return "finalize the previous upgrade first: `molecule upgrade finalize --site NAME`"
        return ""

    def _progress(self, node: str, order: UpgradeOrder) -> NodeProgress:
        at_s, progress = self._reports.get(node, (0.0, NodeProgress()))
        is_recent = time.monotonic() - at_s < _REPORT_LIFETIME_S
        return progress if is_recent and progress.attempt == order.attempt else NodeProgress()

    def _turn(self, order: UpgradeOrder) -> str:
        turn = self._context.records.get(TURNS, ONLY)
        return turn.node if turn and turn.attempt == order.attempt else ""

    def _unhealthy(self) -> list[str]:
        stalled = self._context.stalled_voters()
        return [
            node.id
            for node in self._context.state().nodes.values()
            if not node.is_up
            or node.is_draining
            or node.is_unreachable
            or node.health_cause
            or node.id in stalled
        ]

    def _order_for(self, node: str) -> UpgradeOrder | None:
        if node not in self._context.state().nodes:
            raise Forbidden(f"{node} is not a node of this cluster")
        is_current = time.monotonic() - self._offered_at_s < _OFFER_LIFETIME_S
        order = self._order
        return order if order and is_current and not self._refusal(order) else None

    async def _instruct(self, node: str, progress: NodeProgress) -> Instruction:
        order = self._order_for(node)
        if order is None:
            return Instruction()
        self._reports[node] = (time.monotonic(), progress)
        return Instruction(order=order, install=self._turn(order) == node and not self._unhealthy())

    async def _copy_part(self, node: str, request: PartRequest) -> BinaryMessage:
        order = self._order_for(node)
        if order is None or order.bundle.sha256 != request.sha256:
            return BinaryMessage()
        # The other nodes copy the leader's file, so that the bundle crosses the link only once.
        me = self._context.config.id
        has_dropped_file = self._progress(me, order).state == "upgraded" and not self._bundles.has(
            request.sha256
        )
        if node == me or has_dropped_file:
            calls = self._context.calls
            return await calls.call(HUB, upgrades.FETCH_PART, request, within_s=PART_WITHIN_S)
        return await asyncio.to_thread(self._bundles.read, request)


def decide(
    nodes: Mapping[str, NodeProgress], unhealthy: Sequence[str], turn: str
) -> tuple[SiteStatus, str]:
    """Return the site's status, and the node whose turn can start now, if any."""
    first = {progress.state: name for name, progress in reversed(list(nodes.items()))}
    status = SiteStatus(state="waiting", nodes=dict(nodes))
    change: dict[str, str] = {}
    next_node = ""
    if name := first.get("failed") or first.get("refused"):
        change = {"state": nodes[name].state, "error": f"{name}: {nodes[name].error}"}
    elif "installing" in first or (turn in nodes and nodes[turn].state != "upgraded"):
        change = {"state": "installing"}
    elif unhealthy:
        names = ", ".join(unhealthy)
        change = {"error": f"nodes that accept no work: {names}; start, undrain or remove them"}
    elif name := first.get("unknown"):
        change = {"error": f"{name} has not responded yet; each server needs `{ENABLE_COMMAND}`"}
    elif "downloading" in first:
        change = {"state": "downloading"}
    elif "ready" in first:
        next_node = first["ready"]
    elif nodes:
        change = {"state": "upgraded"}
    return status.model_copy(update=change), next_node

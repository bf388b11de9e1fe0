"""Inject and heal faults in a remote cluster by running the user's hook commands.

Remote faults use hooks, because a fault-injection API would let a stolen API token stop the
cluster.

Invariant: a hook that exits with 0 confirms nothing; only the cluster's own view of the victim
does. The `end` hook runs for every node, even if it failed for another node.
"""

import asyncio
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.chaos import user_command_runner
from molecule.chaos.cluster_client import ClusterClient
from molecule.chaos.faults import NotConfirmed, NotHealed
from molecule.chaos.user_command_runner import Hook, HookFailed, Hooks
from molecule.cli.client.polling import PollTimeout, poll_until

_BACK_WITHIN_S: Final = 180.0
_TRIES: Final = 3
_BETWEEN_TRIES_S: Final = 1.0
_POLL_S: Final = 0.5


@dataclass(slots=True)
class HookFault:
    """A fault that the user's hook commands inject into some nodes."""

    cluster: ClusterClient
    settings: Hooks
    hook: Hook
    nodes: tuple[str, ...]
    takes_majority: bool = False
    """Whether the victims are a majority of the voters. No leader is then left to mark them down,
    so the absence of a leader confirms the fault.
    """
    _incarnations_before: dict[str, int] = field(default_factory=dict)
    _targets_all_nodes: bool = False
    """Every node of the cluster is a victim."""

    async def begin(self) -> None:
        """Run the `begin` hook for each node."""
        rows = await self.cluster.nodes()
        self._incarnations_before = {node: _incarnation(rows.get(node)) for node in self.nodes}
        self._targets_all_nodes = set(rows) == set(self.nodes)
        for node in self.nodes:
            try:
                await user_command_runner.run(
                    self.hook.begin, node, timeout_s=self.settings.timeout_s
                )
            except HookFailed as error:
                raise NotConfirmed(f"the `begin` hook failed: {error}") from None

    async def confirm(self) -> dict[str, Any]:
        """Wait until the cluster reports each victim as down or as a newer incarnation."""
        poll = self._leaderless_evidence if self.takes_majority else self._down_evidence
        try:
            return await poll_until(
                poll,
                what=f"the cluster to detect the fault on {' '.join(self.nodes)}",
                within_s=self.settings.seen_within_s,
                pause_s=_POLL_S,
            )
        except PollTimeout as error:
            raise NotConfirmed(str(error)) from None

    async def end(self) -> None:
        """Run the `end` hook for each node and wait until the cluster reports them as up."""
        await run_end_hooks(self.hook.end, self.nodes, timeout_s=self.settings.timeout_s)
        await wait_until_up(self.cluster, self.nodes)

    async def _down_evidence(self) -> dict[str, Any] | None:
        rows = await self.cluster.nodes()
        evidence = {}
        for node in self.nodes:
            row = rows.get(node)
            if row is None:
                return None
            if row.get("up") is False:
                evidence[node] = f"down: {row.get('lost_reason') or 'no reason reported'}"
            elif _incarnation(row) > self._incarnations_before[node] >= 0:
                evidence[node] = f"new incarnation: {row['incarnation']}"
            else:
                return None
        return evidence

    async def _leaderless_evidence(self) -> dict[str, Any] | None:
        """Return evidence that the cluster has no leader, or None.

        Unless every node is a victim, some node must respond and report that there is no leader. A
        missing response proves nothing, because the network path to the cluster may have failed.
        """
        leaders = await asyncio.gather(*map(self.cluster.reported_leader, self.cluster.urls))
        if any(leaders):
            return None
        if "" in leaders:
            return {"leader": "none"}
        return {"answers": "none"} if self._targets_all_nodes else None


async def run_end_hooks(
    command: tuple[str, ...],
    nodes: tuple[str, ...],
    *,
    timeout_s: float,
    folder: str | None = None,
) -> None:
    """Run the `end` hook for every node, with retries; raise `NotHealed` if any fails."""
    failed = []
    for node in nodes:
        for attempt in range(1, _TRIES + 1):
            try:
                await user_command_runner.run(command, node, timeout_s=timeout_s, folder=folder)
                break
            except HookFailed as error:
                if attempt == _TRIES:
                    failed.append(str(error))
                else:
                    await asyncio.sleep(_BETWEEN_TRIES_S)
    if failed:
        raise NotHealed(f"the `end` hook failed: {'; '.join(failed)}")


async def wait_until_up(cluster: ClusterClient, nodes: tuple[str, ...]) -> None:
    """Wait until the cluster reports all `nodes` as up, or raise `NotHealed`."""

    async def poll() -> bool | None:
        rows = await cluster.nodes()
        return all(rows.get(node, {}).get("up") is True for node in nodes) or None

    try:
        await poll_until(
            poll, what=f"{' '.join(nodes)} to be up", within_s=_BACK_WITHIN_S, pause_s=_POLL_S
        )
    except PollTimeout as error:
        raise NotHealed(str(error)) from None


def _incarnation(row: dict[str, Any] | None) -> int:
    incarnation = (row or {}).get("incarnation")
    return incarnation if isinstance(incarnation, int) else -1

"""Inject and heal faults in a remote cluster by running the user's hook commands.

Invariant: a hook that exits with 0 confirms nothing; only the cluster's own view of the victim
does. The `end` hook runs for every node, even if it failed for another node.
"""

import asyncio
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.chaos import hooks
from molecule.chaos.asking import Site
from molecule.chaos.faults import NotConfirmed, NotHealed
from molecule.chaos.hooks import Hook, HookFailed, Hooks
from molecule.cli.waiting import NotInTime, until

_BACK_WITHIN_S: Final = 180.0
_TRIES: Final = 3
_BETWEEN_TRIES_S: Final = 1.0
_LOOK_S: Final = 0.5


@dataclass(slots=True)
class Hooked:
    """A fault that the user's hook commands inject into some nodes."""

    site: Site
    given: Hooks
    hook: Hook
    nodes: tuple[str, ...]
    takes_majority: bool = False
    """The victims are a majority. No leader is left to mark them down, so the absence of a leader
    confirms the fault.
    """
    _before: dict[str, int] = field(default_factory=dict)
    _spares_nobody: bool = False
    """Every node of the cluster is a victim."""

    async def begin(self) -> None:
        """Run the `begin` hook for each node."""
        rows = await self.site.nodes()
        self._before = {node: _incarnation(rows.get(node)) for node in self.nodes}
        self._spares_nobody = set(rows) == set(self.nodes)
        for node in self.nodes:
            try:
                await hooks.run(self.hook.begin, node, timeout_s=self.given.timeout_s)
            except HookFailed as error:
                raise NotConfirmed(f"the `begin` hook failed: {error}") from None

    async def confirm(self) -> dict[str, Any]:
        """Wait until the cluster reports each victim as down or as a newer incarnation."""
        look = self._leaderless if self.takes_majority else self._down
        try:
            return await until(
                look,
                what=f"the cluster to detect the fault on {' '.join(self.nodes)}",
                within_s=self.given.seen_within_s,
                pause_s=_LOOK_S,
            )
        except NotInTime as error:
            raise NotConfirmed(str(error)) from None

    async def end(self) -> None:
        """Run the `end` hook for each node and wait until the cluster reports them as up."""
        await run_ends(self.hook.end, self.nodes, timeout_s=self.given.timeout_s)
        await until_up(self.site, self.nodes)

    async def _down(self) -> dict[str, Any] | None:
        rows = await self.site.nodes()
        found = {}
        for node in self.nodes:
            row = rows.get(node)
            if row is None:
                return None
            if row.get("up") is False:
                found[node] = f"down: {row.get('lost_reason') or 'no reason reported'}"
            elif _incarnation(row) > self._before[node] >= 0:
                found[node] = f"new incarnation: {row['incarnation']}"
            else:
                return None
        return found

    async def _leaderless(self) -> dict[str, Any] | None:
        """Return evidence that the cluster has no leader, or None.

        If any node was spared, one must report that there is no leader. A missing response proves
        nothing, because the network path to the cluster may have failed.
        """
        heard = await asyncio.gather(*map(self.site.leader_heard, self.site.urls))
        if any(heard):
            return None
        if "" in heard:
            return {"leader": "none"}
        return {"answers": "none"} if self._spares_nobody else None


async def run_ends(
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
                await hooks.run(command, node, timeout_s=timeout_s, folder=folder)
                break
            except HookFailed as error:
                if attempt == _TRIES:
                    failed.append(str(error))
                else:
                    await asyncio.sleep(_BETWEEN_TRIES_S)
    if failed:
        raise NotHealed(f"the `end` hook failed: {'; '.join(failed)}")


async def until_up(site: Site, nodes: tuple[str, ...]) -> None:
    """Wait until the cluster reports all `nodes` as up, or raise `NotHealed`."""

    async def look() -> bool | None:
        rows = await site.nodes()
        return all(rows.get(node, {}).get("up") is True for node in nodes) or None

    try:
        await until(
            look, what=f"{' '.join(nodes)} to be up", within_s=_BACK_WITHIN_S, pause_s=_LOOK_S
        )
    except NotInTime as error:
        raise NotHealed(str(error)) from None


def _incarnation(row: dict[str, Any] | None) -> int:
    known = (row or {}).get("incarnation")
    return known if isinstance(known, int) else -1

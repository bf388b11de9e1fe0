"""Remove nodes from the cluster and rejoin them, following the operator's procedure.

Invariant: a node is removed as dead only after the cluster has declared it lost. It counts as
rejoined only when another node reports it as a voter. Its links can still be cut afterwards.
"""

import asyncio
import shutil
import tempfile
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import httpx2
import yaml

from chaos.runner import senders
from chaos.runner.site import MODULES, READY_WITHIN_S, Site
from molecule.cli import joining
from molecule.cli.failures import Failure
from molecule.cli.joining import JoinToken
from molecule.cli.local_files import NodePlace
from molecule.cli.waiting import NotInTime, until

_PAUSE_S: Final = 0.2
_DRAIN_MS: Final = 20_000
_DIAL_NO_NODE: Final = frozenset({MODULES["worker"], MODULES["gateway"]})


def why_not() -> str:
    """Return why membership cannot change on this machine, or an empty string if it can."""
    return (
        ""
        if senders.can_tell()
        else "this kernel cannot identify the process that opens a connection"
    )


async def leaves_dead(site: Site, node: str) -> None:
    """Remove a permanently dead node from the cluster."""
    await _becomes(site, node, "up", False)
    await remove(site, node, is_dead=True)


async def leaves(site: Site, node: str) -> None:
    """Drain a node, remove it from the cluster and stop it."""
    await drain(site, node)
    await remove(site, node)
    await site.stop(node)


async def drain(site: Site, node: str) -> None:
    """Drain a node and wait until it owns no executions."""
    await _said(site, node, f"/api/v1/nodes/{node}/drain", {"timeout_ms": _DRAIN_MS})
    await _becomes(site, node, "drained", True)


async def remove(site: Site, node: str, *, is_dead: bool = False) -> None:
    """Remove a drained or lost node from the cluster."""

    def diallers() -> dict[int, str]:
        return {
            one.pid: each
            for each in site.nodes
            for one in site.members(each)
            if _DIAL_NO_NODE.isdisjoint(one.command.split())
        }

    # Rescan on every miss: the process that reports a node's death is always new and short-lived.
    site.links.ask_who_dials(senders.Senders(diallers, look_again_s=0.0).name)
    await _said(site, node, f"/api/v1/cluster/leave/{node}", {"dead": is_dead})


async def undrain(site: Site, node: str) -> None:
    """Undrain a node that did not leave after all."""
    await _said(site, node, f"/api/v1/nodes/{node}/undrain", {})


async def finalize(site: Site) -> None:
    """Finalize an upgrade as soon as every node has been upgraded."""
    await _said(site, "", "/api/v1/upgrade/finalize", {"reason": "the run ends"})


async def lead(site: Site, node: str) -> None:
    """Transfer leadership to a node and wait until it is the leader."""

    async def look() -> bool | None:
        if await site.leader() == node:
            return True
        await _said(site, node, "/api/v1/cluster/transfer", {"to": node})
        return None

    await until(look, what=f"{node} to become leader", within_s=READY_WITHIN_S, pause_s=_PAUSE_S)


async def voters(site: Site) -> list[str]:
    """Return the voters, waiting until a running node reports them."""

    async def look() -> list[str] | None:
        return (await site.status()).get("voters") or None

    return await until(look, what="the voters", within_s=READY_WITHIN_S, pause_s=_PAUSE_S)


async def joins(site: Site, node: str) -> None:
    """Wipe a removed node, rejoin and start it, and wait until it is a voter."""
    await let_in(site, node)
    site.launch(node)
    await votes(site, node)


async def let_in(site: Site, node: str) -> None:
    """Admit a removed node as a joining node, through any other node that can do so."""
    refused = ""

    async def look() -> bool | None:
        nonlocal refused
        for other in site.nodes:
            if other != node and other not in site.down:
                # Use a new join token each time, because an unanswered attempt may have consumed
                # it.
                told = await _said(site, node, "/api/v1/cluster/tokens", {})
                try:
                    await asyncio.to_thread(
                        _make_new,
                        site.local.node(node),
                        JoinToken.parse(told["token"]),
                        at=site.local.node(other).http,
                        cluster=site.local.place.folder,
                        dialled=site.links.address(node),
                    )
                except Failure as error:
                    refused = str(error)
                else:
                    return True
        return None

    try:
        await until(look, what=f"{node} to be admitted", within_s=READY_WITHIN_S, pause_s=_PAUSE_S)
    except NotInTime as error:
        raise NotInTime(f"{error}: {refused}") from None


async def role(site: Site, node: str) -> str:
    """Return `voter` or `learner` according to another node; empty if neither or unknown.

    The joining node itself is not queried, because its log may be stale.
    """
    for other in site.nodes:
        if other != node and other not in site.down:
            told = await site.get(other, "/api/v1/cluster", fresh="true")
            if isinstance(told, dict):
                if any(learner["id"] == node for learner in told["learners"]):
                    return "learner"
                return "voter" if node in told["voters"] else ""
    return ""


async def votes(site: Site, node: str) -> None:
    """Wait until a launched joining node is ready and is a voter."""

    async def look() -> bool | None:
        return await role(site, node) == "voter" or None

    await site.ready(node)
    await until(look, what=f"{node} to become a voter", within_s=READY_WITHIN_S, pause_s=_PAUSE_S)
    site.down.discard(node)


def empty(data: Path) -> None:
    """Delete the contents of a data directory but keep it, since it may be on a volume."""
    for path in data.iterdir():
        if path.is_dir():
            shutil.rmtree(path)
        else:
            path.unlink()


def _make_new(place: NodePlace, token: JoinToken, *, at: str, cluster: Path, dialled: str) -> None:
    """Write a joining node's certificates and configuration into the old node's folder.

    The log file is kept, so that readers can continue at their offsets.
    """
    empty(place.data)
    with tempfile.TemporaryDirectory(dir=cluster) as name:
        folder = Path(name)
        # Nodes need the CA key to admit other nodes.
        (folder / "ca.key").symlink_to(cluster / "ca.key")
        made = replace(place, folder=folder / place.id)
        joining.obtain(at, token, node=made, folder=folder)
        for path in made.folder.iterdir():
            path.replace(place.folder / path.name)
    settings = yaml.safe_load(place.config.read_text(encoding="utf-8"))
    settings |= {"rpc": dialled, "rpc_listen": place.rpc}
    place.config.write_text(yaml.safe_dump(settings, sort_keys=False), encoding="utf-8")


# the expected JSON value
async def _becomes(site: Site, node: str, what: str, value: bool) -> None:  # noqa: FBT001
    async def look() -> bool | None:
        for other in site.nodes:
            if other != node:
                told = await site.get(other, f"/api/v1/nodes/{node}", fresh="true")
                if isinstance(told, dict):
                    return True if told[what] is value else None
        return None

    await until(
        look, what=f"{node} to be {what}: {value}", within_s=READY_WITHIN_S, pause_s=_PAUSE_S
    )


async def _said(site: Site, node: str, path: str, body: dict[str, Any]) -> dict[str, Any]:
    """Send a POST request to nodes other than `node` until one succeeds."""
    refused = ""

    async def look() -> dict[str, Any] | None:
        nonlocal refused
        for other in site.nodes:
            if other == node:
                continue
            try:
                answer = await site.http.post(f"{site.url(other)}{path}", json=body)
            except httpx2.TransportError as error:
                refused = str(error)
                continue
            if answer.is_success:
                told: dict[str, Any] = answer.json()
                return told
            refused = answer.text
        return None

    try:
        return await until(look, what=path, within_s=READY_WITHIN_S, pause_s=_PAUSE_S)
    except NotInTime as error:
        raise NotInTime(f"{error}: {refused}") from None

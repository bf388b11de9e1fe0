"""A node leaves, alive or as dead, and joins again, as an operator is told to do it.

What must stay true: as dead it leaves only when the cluster calls it lost, and it counts as back
only when another node says that it votes. Its links can be cut afterwards as before.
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
    """Why members cannot change on this machine; empty: they can."""
    return "" if senders.can_tell() else "this kernel does not tell who dials a link"


async def leaves_dead(site: Site, node: str) -> None:
    """Take a node out of the cluster that does not run and never will."""
    await _becomes(site, node, "up", False)
    await remove(site, node, is_dead=True)


async def leaves(site: Site, node: str) -> None:
    """Drain a node, take it out of the cluster and end it."""
    await drain(site, node)
    await remove(site, node)
    await site.stop(node)


async def drain(site: Site, node: str) -> None:
    """Returns when the node holds no work."""
    await _said(site, node, f"/api/v1/nodes/{node}/drain", {"timeout_ms": _DRAIN_MS})
    await _becomes(site, node, "drained", True)


async def remove(site: Site, node: str, *, is_dead: bool = False) -> None:
    """Take a node out of the cluster that is drained or lost."""

    def diallers() -> dict[int, str]:
        return {
            one.pid: each
            for each in site.nodes
            for one in site.members(each)
            if _DIAL_NO_NODE.isdisjoint(one.command.split())
        }

    # No pause between two looks: who reports a death is a stranger each time, and in a hurry.
    site.links.ask_who_dials(senders.Senders(diallers, look_again_s=0.0).name)
    await _said(site, node, f"/api/v1/cluster/leave/{node}", {"dead": is_dead})


async def undrain(site: Site, node: str) -> None:
    """Let a node take work that did not leave in the end."""
    await _said(site, node, f"/api/v1/nodes/{node}/undrain", {})


async def finalize(site: Site) -> None:
    """Make an upgrade final, as soon as no node is old."""
    await _said(site, "", "/api/v1/upgrade/finalize", {"reason": "the run ends"})


async def lead(site: Site, node: str) -> None:
    """Hand leadership to a node; returns when it leads."""

    async def look() -> bool | None:
        if await site.leader() == node:
            return True
        await _said(site, node, "/api/v1/cluster/transfer", {"to": node})
        return None

    await until(look, what=f"{node} to lead", within_s=READY_WITHIN_S, pause_s=_PAUSE_S)


async def voters(site: Site) -> list[str]:
    """Who votes, as a node tells that runs; waits until one does."""

    async def look() -> list[str] | None:
        return (await site.status()).get("voters") or None

    return await until(look, what="the voters", within_s=READY_WITHIN_S, pause_s=_PAUSE_S)


async def joins(site: Site, node: str) -> None:
    """Empty the folder of a node that left, let it in, start it; returns when it votes."""
    await let_in(site, node)
    site.launch(node)
    await votes(site, node)


async def let_in(site: Site, node: str) -> None:
    """Make a newcomer of a node that left, through whichever other node can."""
    refused = ""

    async def look() -> bool | None:
        nonlocal refused
        for other in site.nodes:
            if other != node and other not in site.down:
                # A new one each time: a try that was not answered may have used it up.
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
        await until(look, what=f"{node} to be let in", within_s=READY_WITHIN_S, pause_s=_PAUSE_S)
    except NotInTime as error:
        raise NotInTime(f"{error}: {refused}") from None


async def role(site: Site, node: str) -> str:
    """`voter` or `learner`, as another node tells it; empty: neither, or nobody tells.

    A newcomer is not asked: its copy of the log may be old.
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
    """Wait until a newcomer that was launched takes work and votes."""

    async def look() -> bool | None:
        return await role(site, node) == "voter" or None

    await site.ready(node)
    await until(look, what=f"{node} to vote", within_s=READY_WITHIN_S, pause_s=_PAUSE_S)
    site.down.discard(node)


def empty(data: Path) -> None:
    """Remove all that a data folder holds; it stays, for it may be a volume."""
    for path in data.iterdir():
        if path.is_dir():
            shutil.rmtree(path)
        else:
            path.unlink()


def _make_new(place: NodePlace, token: JoinToken, *, at: str, cluster: Path, dialled: str) -> None:
    """Certificates and configuration of a newcomer, in the folder of the one that was lost.

    Its log stays: who reads it goes on.
    """
    empty(place.data)
    with tempfile.TemporaryDirectory(dir=cluster) as name:
        folder = Path(name)
        # Those who hold the key of the authority let others in.
        (folder / "ca.key").symlink_to(cluster / "ca.key")
        made = replace(place, folder=folder / place.id)
        joining.obtain(at, token, node=made, folder=folder)
        for path in made.folder.iterdir():
            path.replace(place.folder / path.name)
    settings = yaml.safe_load(place.config.read_text(encoding="utf-8"))
    settings |= {"rpc": dialled, "rpc_listen": place.rpc}
    place.config.write_text(yaml.safe_dump(settings, sort_keys=False), encoding="utf-8")


async def _becomes(site: Site, node: str, what: str, value: bool) -> None:  # noqa: FBT001  # as told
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
    """Ask another node until one has done it."""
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

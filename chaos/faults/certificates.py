"""Certificates are renewed or expire, and the authority is changed, while the nodes work.

What confirms it is what ports show in a handshake, and whom they refuse. A connection that is open
outlives its certificate, so each fault breaks those of its victims: all have to shake hands anew.
"""

import asyncio
import itertools
import ssl
import sys
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any, Final, TypeVar

from chaos.faults.fault import Aim, FaultKind, NotConfirmed, OnLinks
from chaos.runner import handshakes
from chaos.runner.site import READY_WITHIN_S, Site
from molecule.cli import ca_files, local_files
from molecule.cli.waiting import NotInTime, until
from molecule.rpc import authorities, certificates, renewal
from molecule.rpc.renewal import Leaf

EXPIRES: Final = "certificate_expired"
_OLD_LASTS: Final = timedelta(days=20)
"""Less than a third of its life: it is due."""
_EXPIRING_LASTS: Final = timedelta(seconds=6)
"""A node looks at its files every two seconds, and takes nothing that has expired."""
_RENEWED_WITHIN_S: Final = 120.0
"""A node whose renewal fails, as beside another fault, tries again only after a minute."""
_SEEN_WITHIN_S: Final = 30.0
_PAUSE_S: Final = 0.3
_PRINT: Final = 12
"""So much of a fingerprint is told."""
_T = TypeVar("_T")


@dataclass(slots=True)
class Renewed(OnLinks):
    """A node finds new keys in its files, with certificates so old that it asks for the next."""

    nodes: tuple[str, ...]
    unseats: bool = False
    kind: str = "certificate_renewed"
    _known: set[str] = field(default_factory=set)

    async def begin(self, site: Site) -> None:
        """Of the node and of its gateway."""
        (node,) = self.nodes
        before = await _seen(partial(_leaves, site, node), f"the certificates of {node}")
        old = await asyncio.to_thread(_give, site, node, key=_key(site), lasts=_OLD_LASTS)
        self._known = {leaf.fingerprint for leaf in before} | old

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Both ports show one that they did not show before, and that was not given to them."""
        (node,) = self.nodes
        internal, front = await _seen(
            partial(_leaves, site, node, lambda leaf: leaf.fingerprint not in self._known),
            f"new certificates of {node}",
            within_s=_RENEWED_WITHIN_S,
        )
        return {
            "node_shows": internal.fingerprint[:_PRINT],
            "gateway_shows": front.fingerprint[:_PRINT],
            "connections_broken": _break_links(site, self.nodes),
        }

    async def end(self, site: Site) -> None:
        """It has mended it itself; if not, those that it was given are good for weeks."""
        await site.ready(*self.nodes)


@dataclass(slots=True)
class Expired:
    """The certificates of a node end while it runs, and no node has the key of the authority."""

    nodes: tuple[str, ...]
    unseats: bool
    kind: str = EXPIRES
    _given: set[str] = field(default_factory=set)

    async def begin(self, site: Site) -> None:
        """The key is put away, and the node is given certificates that last for seconds."""
        (node,) = self.nodes
        site.down.add(node)
        away = _key(site).rename(_away(site))
        self._given = await asyncio.to_thread(_give, site, node, key=away, lasts=_EXPIRING_LASTS)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Its ports show them, callers and all other nodes refuse them, and it is called lost."""
        (node,) = self.nodes
        place = site.local.node(node)
        others = [other for other in site.nodes if other != node]

        def is_over(leaf: Leaf) -> bool:
            return leaf.fingerprint in self._given and leaf.expires_at < datetime.now(UTC)

        async def objects() -> str | None:
            return await handshakes.objection(place.http, site.trust) or None

        async def is_lost() -> bool | None:
            told = (await site.status()).get("nodes", ())
            return any(one["id"] == node and not one["up"] for one in told) or None

        await _seen(partial(_leaves, site, node, is_over), f"expired certificates of {node}")
        objection = await _seen(objects, f"a caller who refuses {node}")
        await _refuse(site, others, handshakes.holder(place.folder))
        broken = _break_links(site, self.nodes)
        await _seen(is_lost, f"{node} to be lost")
        return {"callers_say": objection, "refused_by": others, "connections_broken": broken}

    async def end(self, site: Site) -> None:
        """`molecule ca issue --offline`, as its log advises; nothing is started again."""
        (node,) = self.nodes
        place, away = site.local.node(node), _away(site)
        try:
            refusal = await _ca("issue", "--offline", "--config", place.config, "--ca-key", away)
        finally:
            away.rename(_key(site))
        if refusal:
            raise RuntimeError(refusal)
        is_new = partial(_leaves, site, node, lambda leaf: leaf.fingerprint not in self._given)
        await until(is_new, what=f"good certificates of {node}", within_s=READY_WITHIN_S)
        await site.ready(node)
        site.down.discard(node)


@dataclass(slots=True)
class AuthorityChanged:
    """`molecule ca rotate` three times: a new authority is trusted, signs, and is the only one."""

    nodes: tuple[str, ...]
    unseats: bool = False
    kind: str = "authority_changed"
    _former: ssl.SSLContext | None = None
    _signer: str = ""

    async def begin(self, site: Site) -> None:
        """The first two steps; between them clients learn of the new one."""
        self._former = handshakes.holder(site.local.node(self.nodes[0]).folder)
        self._signer = _signers(site)[0]
        await _seen(partial(_answer, site, self.nodes, self._former, lets_in=True), "open ports")
        await _rotate(site)
        site.trust.load_verify_locations(site.local.place.ca)
        await _rotate(site)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Every port shows its signature; after the last step none takes what it took before."""
        assert self._former is not None
        signer = _signers(site)[0]
        for node in self.nodes:
            await _seen(
                partial(_leaves, site, node, lambda leaf: leaf.signer == signer != self._signer),
                f"certificates of the new authority at {node}",
                within_s=_RENEWED_WITHIN_S,
            )
        await _rotate(site)
        await _refuse(site, self.nodes, self._former)
        return {
            "signed_before": self._signer[:_PRINT],
            "signed_now": signer[:_PRINT],
            "former_refused_by": list(self.nodes),
            "connections_broken": _break_links(site, self.nodes),
        }

    async def end(self, site: Site) -> None:
        """A change that came half way is carried through."""
        site.trust.load_verify_locations(site.local.place.ca)
        while len(_signers(site)) > 1:
            await _rotate(site)
        await site.ready(*self.nodes)


def _key(site: Site) -> Path:
    return site.local.place.folder / "ca.key"


def _away(site: Site) -> Path:
    """Where no node looks for the key."""
    return site.local.place.folder / "away.key"


def _signers(site: Site) -> list[str]:
    """Fingerprints of the authorities that are trusted; the first one signs."""
    trusted = authorities.parse(site.local.place.ca.read_bytes())
    return [authorities.fingerprint(authorities.pem([one])) for one in trusted]


def _give(site: Site, node: str, *, key: Path, lasts: timedelta) -> set[str]:
    """New keys in the files of a node, with certificates that end so soon; their fingerprints."""
    authority = ca_files.authority(site.local.place.ca, key)
    folder = site.local.node(node).folder
    held = renewal.read((folder / "node.pem").read_bytes(), authority.certificate_pem)
    same: dict[str, Any] = {
        "cluster": held.holder.cluster,
        "addresses": (local_files.HOST, "localhost"),
        "now": datetime.now(UTC) + lasts - timedelta(days=certificates.LEAF_DAYS),
    }
    pairs = {
        "node": certificates.issue_node(authority, node=node, **same),
        "gateway": certificates.issue_gateway(authority, name=node, **same),
    }
    for role, pair in pairs.items():
        certificates.write(pair, folder / f"{role}.pem", folder / f"{role}.key")
    return {certificates.fingerprint(pair.certificate_pem) for pair in pairs.values()}


async def _leaves(
    site: Site, node: str, is_wanted: Callable[[Leaf], bool] = bool
) -> list[Leaf] | None:
    """What the internal port of a node and its gateway show; None unless both are as wanted."""
    place, trusted = site.local.node(node), site.local.place.ca.read_bytes()
    shown = [await handshakes.shown(address) for address in (place.rpc, place.http)]
    leaves = [renewal.read(one, trusted) for one in shown if one is not None]
    return leaves if len(leaves) == len(shown) and all(map(is_wanted, leaves)) else None


async def _answer(
    site: Site, nodes: Sequence[str], caller: ssl.SSLContext, *, lets_in: bool
) -> bool | None:
    """True when the internal ports of all these nodes answer this caller so."""
    told = [await handshakes.lets_in(site.local.node(node).rpc, caller) for node in nodes]
    return all(one is lets_in for one in told) or None


async def _refuse(site: Site, nodes: Sequence[str], caller: ssl.SSLContext) -> None:
    look = partial(_answer, site, nodes, caller, lets_in=False)
    await _seen(look, f"a refusal of the certificate by {', '.join(nodes)}")


def _break_links(site: Site, nodes: tuple[str, ...]) -> int:
    """Every connection between one of these nodes and another node; how many there were."""
    broken = 0
    for pair in itertools.combinations(site.nodes, 2):
        if set(pair) & set(nodes):
            before = site.links.resets(*pair)
            site.links.reset(*pair)
            broken += site.links.resets(*pair) - before
    if not broken:
        raise NotConfirmed(f"{', '.join(nodes)} had no connection that would have to be made anew")
    return broken


async def _rotate(site: Site) -> None:
    """The next step, as soon as the command finds that it locks nobody out."""
    context = site.local.place.folder / local_files.CONTEXT_FILE
    refusal = ""

    async def look() -> bool | None:
        nonlocal refusal
        refusal = await _ca("rotate", "--yes", "--ca-key", _key(site), "--context", context)
        return None if refusal else True

    try:
        await _seen(look, "a step of the change of authority", within_s=_RENEWED_WITHIN_S)
    except NotConfirmed as error:
        raise NotConfirmed(f"{error}: {refusal}") from None


async def _ca(*arguments: str | Path) -> str:
    """`molecule ca`, as an operator runs it; empty, or the words with which it failed."""
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "molecule", "ca", *arguments),
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
    )
    try:
        words, _ = await process.communicate()
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
    told = " ".join(words.decode(errors="replace").split())
    return f"molecule ca ended with {process.returncode}: {told}" if process.returncode else ""


async def _seen(
    look: Callable[[], Awaitable[_T | None]], what: str, *, within_s: float = _SEEN_WITHIN_S
) -> _T:
    try:
        return await until(look, what=what, within_s=within_s, pause_s=_PAUSE_S)
    except NotInTime as error:
        raise NotConfirmed(str(error)) from None


_AIMS: Final = (Aim.LEADER, Aim.BUSY, Aim.IDLE)
KINDS: Final = (
    FaultKind("certificate_renewed", _AIMS, lambda _, nodes, __: Renewed(nodes), is_long=True),
    # Alone: the key is away for all nodes, and one whose clock is behind would take what expired.
    FaultKind(
        EXPIRES,
        _AIMS,
        lambda _, nodes, aim: Expired(nodes, unseats=aim is Aim.LEADER),
        is_long=True,
        is_alone=True,
    ),
    FaultKind(
        "authority_changed",
        (Aim.ALL,),
        lambda _, nodes, __: AuthorityChanged(nodes),
        is_long=True,
        is_alone=True,
    ),
)

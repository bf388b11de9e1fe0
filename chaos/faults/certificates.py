"""Renew or expire certificates, and rotate the CA, while the nodes are working.

TLS handshakes confirm each fault: which certificate a port presents, and which clients it rejects.
An open connection outlives its certificate, so each fault also resets the victims' connections to
force new handshakes.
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
"""Less than a third of the certificate's lifetime, so renewal is due."""
_EXPIRING_LASTS: Final = timedelta(seconds=6)
"""A node checks its files every two seconds and does not load an expired certificate."""
_RENEWED_WITHIN_S: Final = 120.0
"""A failed renewal, for example during another fault, is retried only after a minute."""
_SEEN_WITHIN_S: Final = 30.0
_PAUSE_S: Final = 0.3
_PRINT: Final = 12
"""The number of fingerprint characters shown in the evidence."""
_T = TypeVar("_T")


@dataclass(slots=True)
class Renewed(OnLinks):
    """Gives a node new keys with certificates so close to expiry that it renews them."""

    nodes: tuple[str, ...]
    unseats: bool = False
    kind: str = "certificate_renewed"
    _known: set[str] = field(default_factory=set)

    async def begin(self, site: Site) -> None:
        """Replace the certificates of the node and of its gateway."""
        (node,) = self.nodes
        before = await _seen(partial(_leaves, site, node), f"the certificates of {node}")
        old = await asyncio.to_thread(_give, site, node, key=_key(site), lasts=_OLD_LASTS)
        self._known = {leaf.fingerprint for leaf in before} | old

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that both ports present a certificate that is neither old nor injected."""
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
        """Wait for the node. It renews by itself, and the injected certificates last weeks."""
        await site.ready(*self.nodes)


@dataclass(slots=True)
class Expired:
    """Lets a running node's certificates expire while no node has the CA key."""

    nodes: tuple[str, ...]
    unseats: bool
    kind: str = EXPIRES
    _given: set[str] = field(default_factory=set)

    async def begin(self, site: Site) -> None:
        """Hide the CA key and give the node certificates that expire within seconds."""
        (node,) = self.nodes
        site.down.add(node)
        away = _key(site).rename(_away(site))
        self._given = await asyncio.to_thread(_give, site, node, key=away, lasts=_EXPIRING_LASTS)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that clients and peers reject the expired certificates and lose the node."""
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
        objection = await _seen(objects, f"a client to reject {node}")
        await _refuse(site, others, handshakes.holder(place.folder))
        broken = _break_links(site, self.nodes)
        await _seen(is_lost, f"{node} to be declared lost")
        return {"callers_say": objection, "refused_by": others, "connections_broken": broken}

    async def end(self, site: Site) -> None:
        """Run `molecule ca issue --offline`, as the node's log advises, without a restart."""
        (node,) = self.nodes
        place, away = site.local.node(node), _away(site)
        try:
            refusal = await _ca("issue", "--offline", "--config", place.config, "--ca-key", away)
        finally:
            away.rename(_key(site))
        if refusal:
            raise RuntimeError(refusal)
        is_new = partial(_leaves, site, node, lambda leaf: leaf.fingerprint not in self._given)
        await until(is_new, what=f"valid certificates of {node}", within_s=READY_WITHIN_S)
        await site.ready(node)
        site.down.discard(node)


@dataclass(slots=True)
class AuthorityChanged:
    """Runs `molecule ca rotate` three times: trust a new CA, sign with it, drop the old one."""

    nodes: tuple[str, ...]
    unseats: bool = False
    kind: str = "authority_changed"
    _former: ssl.SSLContext | None = None
    _signer: str = ""

    async def begin(self, site: Site) -> None:
        """Run the first two rotation steps, adding the new CA to the clients in between."""
        self._former = handshakes.holder(site.local.node(self.nodes[0]).folder)
        self._signer = _signers(site)[0]
        await _seen(partial(_answer, site, self.nodes, self._former, lets_in=True), "open ports")
        await _rotate(site)
        site.trust.load_verify_locations(site.local.place.ca)
        await _rotate(site)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that all ports use the new CA, and reject the old one after the last step."""
        assert self._former is not None
        signer = _signers(site)[0]
        for node in self.nodes:
            await _seen(
                partial(_leaves, site, node, lambda leaf: leaf.signer == signer != self._signer),
                f"certificates from the new CA on {node}",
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
        """Finish a rotation that stopped halfway."""
        site.trust.load_verify_locations(site.local.place.ca)
        while len(_signers(site)) > 1:
            await _rotate(site)
        await site.ready(*self.nodes)


def _key(site: Site) -> Path:
    return site.local.place.folder / "ca.key"


def _away(site: Site) -> Path:
    """Return a path at which no node looks for the CA key."""
    return site.local.place.folder / "away.key"


def _signers(site: Site) -> list[str]:
    """Return the fingerprints of the trusted CAs. The first one signs."""
    trusted = authorities.parse(site.local.place.ca.read_bytes())
    return [authorities.fingerprint(authorities.pem([one])) for one in trusted]


def _give(site: Site, node: str, *, key: Path, lasts: timedelta) -> set[str]:
    """Write new keys and certificates that expire after `lasts`; return the fingerprints."""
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
    """Return the certificates of the internal and gateway ports if both satisfy `is_wanted`."""
    place, trusted = site.local.node(node), site.local.place.ca.read_bytes()
    shown = [await handshakes.shown(address) for address in (place.rpc, place.http)]
    leaves = [renewal.read(one, trusted) for one in shown if one is not None]
    return leaves if len(leaves) == len(shown) and all(map(is_wanted, leaves)) else None


async def _answer(
    site: Site, nodes: Sequence[str], caller: ssl.SSLContext, *, lets_in: bool
) -> bool | None:
    """Return True if every node's internal port treats `caller` as `lets_in` expects."""
    told = [await handshakes.lets_in(site.local.node(node).rpc, caller) for node in nodes]
    return all(one is lets_in for one in told) or None


async def _refuse(site: Site, nodes: Sequence[str], caller: ssl.SSLContext) -> None:
    look = partial(_answer, site, nodes, caller, lets_in=False)
    await _seen(look, f"{', '.join(nodes)} to reject the certificate")


def _break_links(site: Site, nodes: tuple[str, ...]) -> int:
    """Reset every connection between these nodes and their peers; return the count."""
    broken = 0
    for pair in itertools.combinations(site.nodes, 2):
        if set(pair) & set(nodes):
            before = site.links.resets(*pair)
            site.links.reset(*pair)
            broken += site.links.resets(*pair) - before
    if not broken:
        raise NotConfirmed(f"{', '.join(nodes)} had no connection to reset")
    return broken


async def _rotate(site: Site) -> None:
    """Run the next rotation step, retrying until it would lock out no node."""
    context = site.local.place.folder / local_files.CONTEXT_FILE
    refusal = ""

    async def look() -> bool | None:
        nonlocal refusal
        refusal = await _ca("rotate", "--yes", "--ca-key", _key(site), "--context", context)
        return None if refusal else True

    try:
        await _seen(look, "a CA rotation step", within_s=_RENEWED_WITHIN_S)
    except NotConfirmed as error:
        raise NotConfirmed(f"{error}: {refusal}") from None


async def _ca(*arguments: str | Path) -> str:
    """Run `molecule ca` and return its error message, or an empty string on success."""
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
    return f"molecule ca exited with {process.returncode}: {told}" if process.returncode else ""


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
    # Never combined: the CA key is hidden from all nodes, and a node with a slow clock would accept
    # expired certificates.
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

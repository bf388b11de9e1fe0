"""Describe the status of a node's certificates as text and JSON, without I/O."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from molecule.model.errors import InvalidConfig
from molecule.rpc import authorities, certificates, renewal
from molecule.rpc.renewal import Leaf

EXPIRED = "certificates_expired"
"""The prefix of the expiry message in logs, probes and `molecule ca status`."""


@dataclass(frozen=True, slots=True)
class Held:
    """A certificate in use and its file. `leaf` is None if this cluster did not issue it."""

    kind: str
    path: str
    expires_at: datetime
    leaf: Leaf | None = None


def held(kind: str, path: str, content: bytes, trusted: bytes) -> Held:
    """Describe a leaf certificate. A gateway may use one from an external CA."""
    try:
        leaf = renewal.read(content, trusted)
    except InvalidConfig:
        return Held(kind, path, certificates.expires_at(content))
    return Held(kind, path, leaf.expires_at, leaf if leaf.signer else None)


def held_authorities(path: str, trusted: bytes) -> list[Held]:
    """Describe every CA certificate in a file."""
    return [Held("authority", path, one.not_valid_after_utc) for one in authorities.parse(trusted)]


def fault(node: str, held: Sequence[Held], now: datetime, *, place: str) -> str:
    """Return a message about expired certificates and how to reissue them, or "" if none.

    `config_path` is the node's configuration file.
    """
    over = [one for one in held if one.expires_at <= now]
    if not over:
        return ""
    named = ", ".join(f"{one.kind} expired at {one.expires_at:%Y-%m-%d %H:%M:%S}Z" for one in over)
    if any(one.kind == "authority" for one in over):
        then = "the CA itself has expired; create a new one with `molecule ca init`, then run"
    else:
        then = "on the machine that has the CA key, run"
    command = f"molecule ca issue --offline --config {place} --ca-key ca.key"
    return f"{EXPIRED}: node {node}: {named}; {then}: {command}"


def view(
    node: str,
    held: Sequence[Held],
    now: datetime,
    *,
    trusted: bytes,
    signs: bool,
    problem: str,
    seen: Mapping[str, Leaf],
) -> dict[str, Any]:
    """Return the response body of `GET /api/v1/certificates`."""
    first = authorities.fingerprint(authorities.pem(authorities.parse(trusted)[:1]))
    return {
        "node": node,
        "now_ms": _ms(now),
        "items": [_one(one, now, first) for one in held],
        "authorities": [
            {
                "fingerprint": authorities.fingerprint(authorities.pem([one])),
                "expires_at_ms": _ms(one.not_valid_after_utc),
                "signs": number == 0,
            }
            for number, one in enumerate(authorities.parse(trusted))
        ],
        "has_authority_key": signs,
        "problem": problem,
        "seen": [
            {
                "node": name,
                "expires_at_ms": _ms(leaf.expires_at),
                "signed_by": leaf.signer,
            }
            for name, leaf in sorted(seen.items())
        ],
    }


def _one(one: Held, now: datetime, first: str) -> dict[str, Any]:
    leaf = one.leaf
    state = "valid"
    if one.expires_at <= now:
        state = "expired"
    elif leaf is not None and leaf.is_due(now, signs=first):
        state = "due"
    return {
        "kind": one.kind,
        "path": one.path,
        "state": state,
        "expires_at_ms": _ms(one.expires_at),
        "renews_at_ms": _ms(leaf.renews_at) if leaf is not None else 0,
        "fingerprint": leaf.fingerprint if leaf is not None else "",
        "signed_by": leaf.signer if leaf is not None else "",
    }


def _ms(at: datetime) -> int:
    return int(at.timestamp() * 1000)

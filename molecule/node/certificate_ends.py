"""Describe when the certificates of each node expire.

Voters report their own certificates. For other nodes, this node uses the certificate it last saw.

Invariant: a node whose expiry is unknown is listed with None, not omitted.
"""

from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass

from molecule.rpc.certificate_state import Held
from molecule.wire.v1 import certificates_pb2 as k


@dataclass(frozen=True, slots=True)
class End:
    """The certificate of a node that expires first."""

    kind: str
    """`node`, `gateway` or `authority`."""
    path: str
    """The path of the certificate on that node, or an empty string if only that node knows it."""
    at_ms: int


Ends = Mapping[str, End | None]
"""The earliest expiry of each node, or None for a node that did not report one."""
AskEnds = Callable[[], Awaitable[Ends]]


def to_wire(held: Iterable[Held]) -> k.HeldReply:
    """Return this node's certificates as a reply for another node."""
    return k.HeldReply(
        certificates=[
            k.HeldReply.Certificate(
                kind=one.kind, path=one.path, expires_at_ms=int(one.expires_at.timestamp() * 1000)
            )
            for one in held
        ]
    )


def first_end(told: k.HeldReply) -> End | None:
    """Return the earliest expiry in `reply`, or None if the node has not read its files yet."""
    ends = [End(one.kind, one.path, one.expires_at_ms) for one in told.certificates]
    return min(ends, key=lambda end: end.at_ms, default=None)

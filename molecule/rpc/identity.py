"""Represent the caller's identity, as proven by a certificate or the local secret.

A certificate identifies its holder as `spiffe://<cluster>/<role>/<name>`. Handlers get the identity
from `caller()`.

Invariant: the identity never comes from a request message.
"""

import re
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Final

from molecule.model.errors import Forbidden, invariant

NODE: Final = "node"
GATEWAY: Final = "gateway"
ROLES: Final = frozenset({NODE, GATEWAY})
"""The roles that are allowed in certificates."""

_LABEL: Final = r"[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?"
_SPIFFE: Final = re.compile(rf"spiffe://({_LABEL})/([a-z]{{1,32}})/({_LABEL})")


@dataclass(frozen=True, slots=True)
class Identity:
    """The identity of a caller. `role` is `node` for peers, or the role of a local process."""

    cluster: str
    role: str
    name: str
    valid_from_ms: int = field(default=0, compare=False)
    """The start of the validity period of the certificate that a peer presented."""

    @property
    def uri(self) -> str:
        """The SPIFFE URI in the member's certificate."""
        return f"spiffe://{self.cluster}/{self.role}/{self.name}"

    @property
    def host(self) -> str:
        """The host name that clients verify when connecting to this member at any address."""
        return f"{self.name}.{self.cluster}.molecule"


def parse(uri: str) -> Identity:
    """Parse a certificate's SPIFFE URI. Raises `Forbidden` if it is not a Molecule identity."""
    match = _SPIFFE.fullmatch(uri)
    if match is None or match[2] not in ROLES:
        raise Forbidden(
            f"the certificate identifies {uri!r}, which is not a member of a Molecule cluster"
        )
    return Identity(match[1], match[2], match[3])


_CALLER: ContextVar[Identity] = ContextVar("molecule_rpc_caller")


def caller() -> Identity:
    """Return the identity of the current call's client. Valid only inside a gRPC handler."""
    identity = _CALLER.get(None)
    invariant(identity is not None, "caller() was used outside a gRPC handler")
    return identity  # type: ignore[return-value]  # checked above


def set_caller(identity: Identity) -> None:
    """Set the authenticated identity for the current call. Used by the servers."""
    _CALLER.set(identity)

"""The replicated records that only enrolment and the link use."""

from dataclasses import dataclass
from typing import Final

from molecule.node.access.records.record_store import RecordKind
from molecule.rpc.pki.certificates import fingerprint

ONLY: Final = "only"
"""The name of the record of a kind that has just one."""


@dataclass(frozen=True, slots=True)
class Authority:
    """The certificate of a hub's link CA."""

    certificate: str
    successor: str = ""
    """The certificate of the next CA, during a rotation."""

    @property
    def trusted(self) -> str:
        """The certificates that the hub and its sites trust."""
        return self.certificate + self.successor

    @property
    def newest(self) -> str:
        """The fingerprint of the CA that issues the sites' certificates."""
        return fingerprint((self.successor or self.certificate).encode())


@dataclass(frozen=True, slots=True)
class VoterAddress:
    """The link port of a hub's voter. The record has the node's name."""

    address: str


@dataclass(frozen=True, slots=True)
class Invitation:
    """A site's enrolment token. The site's first link deletes it, so a lost reply does no harm."""

    digest: str
    expires_at_ms: int
    enrolment: str = ""
    """The enrolment that has most recently presented the token."""
    encryption_key: str = ""
    authority: str = ""
    """The fingerprint of the newest CA in the token."""


@dataclass(frozen=True, slots=True)
class AcceptedHello:
    """The last `Hello` that a hub has accepted from a site."""

    counter: int
    nonce: str
    generation: int
    authority: str = ""


@dataclass(frozen=True, slots=True)
class UplinkDetails:
    """What a site needs to dial its hub, apart from its secrets."""

    ca: str
    certificate: str
    token_digest: str
    addresses: tuple[str, ...]
    """The addresses that the hub has announced."""
    chosen_addresses: tuple[str, ...] = ()
    """The operator's addresses, which take precedence."""
    counter: int = 0
    nonce: str = ""
    """Empty once the hub has accepted `counter`. Until then, each attempt sends the same values."""


AUTHORITY: Final = RecordKind("link_authority", Authority)
VOTER_ADDRESSES: Final = RecordKind("link_address", VoterAddress)
INVITATIONS: Final = RecordKind("site_invitation", Invitation)
ACCEPTED_HELLOS: Final = RecordKind("site_hello", AcceptedHello)
UPLINK_DETAILS: Final = RecordKind("uplink_details", UplinkDetails)

"""Define the REST API's models for membership."""

from pydantic import Field, JsonValue

from molecule.model.responses.sensitivity import (
    Metadata,
)
from molecule.model.schemas.base_models import ClosedModel


class MoveShape(ClosedModel):
    """The node that an execution or trigger would move to. `goes_to` is empty if it would wait."""

    execution: Metadata[str]
    environment: Metadata[str]
    process: Metadata[str]
    goes_to: Metadata[str]
    why: Metadata[str]


class DrainPlanShape(ClosedModel):
    """The predicted result of draining a node.

    `refusals` lists the reasons why the drain would be rejected. `moves` counts executions by
    destination node. `waits` counts the executions that would wait, by reason.
    """

    node: Metadata[str]
    draining: Metadata[bool]
    refused: Metadata[bool]
    refusals: Metadata[list[str]]
    safe_to_restart: Metadata[bool]
    restart_because: Metadata[str]
    notes: Metadata[list[str]]
    held: Metadata[int]
    moves: Metadata[dict[str, int]]
    waits: Metadata[dict[str, int]]
    documents: Metadata[int]
    documents_endangered: Metadata[int]
    executions: list[MoveShape]
    triggers: list[MoveShape]


class TokenShape(ClosedModel):
    """A join token. It is shown only once and is not stored."""

    token: str
    role: str
    expires_at_ms: int


class AdmittedShape(ClosedModel):
    """Confirmation that a node may join with its existing certificate."""

    node: str
    role: str
    admitted: bool


class AuthorityShape(ClosedModel):
    """The cluster's CA certificate in PEM format. Join tokens contain its fingerprint."""

    cluster: str
    ca: str


class PeerShape(ClosedModel):
    """A voter and its internal address."""

    id: str
    rpc: str


class SharedHubSettingsShape(ClosedModel):
    """The `hub` settings that are the same on every voter."""

    public: list[str]


class JoinedShape(ClosedModel):
    """The certificates and settings that a joining node needs to start.

    `hub` is null unless the cluster is a hub. `site` has the `site` settings that differ from their
    defaults. `files` has the shared key files by name, if the responding voter has `share_keys`.
    """

    cluster: str
    node: str
    role: str
    ca: str
    node_certificate: str
    gateway_certificate: str
    admin_token_digest: str
    timing_profile: str
    peers: list[PeerShape]
    hub: SharedHubSettingsShape | None = None
    site: dict[str, JsonValue] = Field(default={})
    files: dict[str, str] = Field(default={})


class VoterAddressesShape(PeerShape):
    """A voter and its addresses. `http` is empty if the voter has not registered yet."""

    http: str


class JoinPreflightShape(ClosedModel):
    """The voters that a joining node must reach, and the responding node's name and clock.

    `role` is the token's. `settings` is null unless the responding voter has `share_keys`.
    """

    node: str
    now_ms: int
    election_min_ms: int
    voters: list[VoterAddressesShape]
    role: str = "voter"
    settings: dict[str, JsonValue] | None = None


class LeftShape(ClosedModel):
    """Confirmation that a node was removed from the cluster."""

    node: Metadata[str]
    left: Metadata[bool]


class TransferShape(ClosedModel):
    """The result of requesting a leadership transfer.

    The transfer is about to start unless `to` is already the leader. `to` is empty if any voter may
    take over.
    """

    asked: Metadata[bool]
    to: Metadata[str]
    leads_already: Metadata[bool]

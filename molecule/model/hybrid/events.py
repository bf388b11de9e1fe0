"""The link messages for events between clusters."""

from typing import Annotated, Final

from pydantic import Field

from molecule.model.hybrid.link_call_types import BinaryMessage, LinkMessage, LinkMethod
from molecule.model.naming.site_addresses import NAME_PATTERN

BATCH_EVENTS_MAX: Final = 1_000
"""The largest batch that a receiver accepts."""

_Name = Annotated[str, Field(pattern=f"^{NAME_PATTERN}$")]
_Number = Annotated[int, Field(ge=0, lt=2**62)]
_Key = Annotated[str, Field(pattern="^([0-9a-f]{64})?$")]
_Code = Annotated[str, Field(pattern="^[a-z_]{0,40}$")]


class SiteEvent(LinkMessage):
    """One document, as JSON, with its ordering key and its number in the stream."""

    number: _Number
    key: str = Field("", repr=False)
    value: str = Field(repr=False)
    tags: str = Field("", repr=False)
    """The types in `value`."""


class EventBatch(LinkMessage):
    """Consecutive events of one stream, for the process at `site`."""

    sender: str = Field("", max_length=63)
    """Set by the hub, to the name in the sender's certificate."""
    sender_environment: _Name
    site: _Name
    environment: _Name
    process: _Name
    stream: str = Field(pattern="^[0-9a-z]{1,32}$")
    after: _Number = 0
    """The last event that was acknowledged. A receiver that lacks it has lost events."""
    after_count: _Number = 0
    """The number of events up to and including `after`."""
    events: tuple[SiteEvent, ...] = Field(min_length=1, max_length=BATCH_EVENTS_MAX)
    reused_at_ms: _Number = 0
    """From the `Recipient` that the sender means."""


class RecipientQuery(LinkMessage):
    """Names the site to which a sender has events."""

    site: _Name


class Recipient(LinkMessage):
    """The hub's description of a receiving site."""

    refusal: _Code = ""
    key: _Key = ""
    reused_at_ms: _Number = 0
    """When the site took the name of a removed site, or 0. It distinguishes the two."""
    reused_ago_ms: _Number = 0
    """The same moment as an age, because the sender's clock may differ."""


class EncryptedBatch(BinaryMessage):
    """An `EventBatch` as the body, encrypted for `key`."""

    sender: str = Field("", max_length=63)
    """Set by the hub, to the name in the sender's certificate."""
    site: _Name
    key: _Key


class EventReceipt(LinkMessage):
    """The receiver's position. It has only numbers and a code, and so none of its data."""

    through: _Number = 0
    """The number of the last event that the receiver has committed, or 0."""
    missing: _Number = 0
    refusal: _Code = ""
    """Why the later events of the batch were not accepted."""


class OutboxErrors(LinkMessage):
    """The code of the last failed delivery of each outbox that is not moving."""

    codes: dict[str, str] = Field(default_factory=dict)


DELIVER_EVENTS: Final = LinkMethod("events.deliver", EventBatch, EventReceipt)
DELIVER_ENCRYPTED: Final = LinkMethod("events.deliver_encrypted", EncryptedBatch, EventReceipt)
GET_RECIPIENT: Final = LinkMethod("events.recipient", RecipientQuery, Recipient)
GET_OUTBOX_ERRORS: Final = LinkMethod("events.errors", LinkMessage, OutboxErrors)

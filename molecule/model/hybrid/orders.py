"""Define the link messages with which a hub delivers a pause or a resume that a site has missed."""

from typing import Annotated, Final, Literal

from pydantic import Field

from molecule.model.hybrid.link_call_types import LinkMessage, LinkMethod
from molecule.model.hybrid.relay import RelayedOperation


class DelayedOperation(RelayedOperation):
    """An action that was requested earlier. An age needs no agreement between the two clocks."""

    age_ms: int = Field(ge=0)
    is_repeat: bool = False
    """The site may have had this pause before, so it needs it only if the subject is running."""


PAUSES_MAX: Final = 1000
_Name = Annotated[str, Field(pattern=r"^[^/\x00-\x1f]{1,256}$")]


class OrdersRequest(LinkMessage):
    """A site's request for its orders."""

    pauses: tuple[tuple[_Name, Literal["process", "trigger", "connection"], _Name], ...] = Field(
        (), max_length=PAUSES_MAX
    )
    """The environment, the kind and the name of everything that a hub has paused at the site."""


class OrderReference(LinkMessage):
    """One stored order, by the name of its record."""

    name: str
    given_at_ms: int


DELETE_ORDER: Final = LinkMethod("orders.delete", OrderReference, LinkMessage)
"""A voter's call to its own leader."""
APPLY_ORDER: Final = LinkMethod("orders.apply", DelayedOperation, LinkMessage)
REQUEST_ORDERS: Final = LinkMethod("orders.request", OrdersRequest, LinkMessage)
"""A site's first call on a new link. It returns when the hub has delivered all orders."""

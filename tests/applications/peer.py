"""The interface between the shared suite and one application, real or mock."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, ClassVar
from urllib.parse import urlsplit

Record = dict[str, Any]


@dataclass(frozen=True)
class Sample:
    """Values for one record type, in the shape of an unwrapped record. Dots in a name nest."""

    values: Callable[[int], Record]
    """Returns the values with which a user creates record number n."""
    key: str
    """A field of `values` that is different for each n. A sync matches by it."""
    change: Record
    """The values of an update. They differ from `values`, and do not include `key`."""
    count: int
    """A number of records that fills more than two pages."""
    id: str = "id"
    params: Record = field(default_factory=dict)
    """The `params` that a user gives to the record's steps and side."""
    read_as: Mapping[str, str] = field(default_factory=dict)
    """The fields that are read under another name than they are written: `title: title.raw`."""
    create_only: Sequence[str] = ()
    """The fields of `values` that reads do not return as they were sent, so nothing is compared."""
    returns_id: bool = True
    """Whether the response to a create states the new record's ID."""


@dataclass(frozen=True)
class Delivery:
    """A request that the application sends to a webhook's address."""

    body: bytes = b""
    headers: Mapping[str, str] = field(default_factory=dict)
    method: str = "POST"
    query: Mapping[str, str] = field(default_factory=dict)
    reply: bytes | None = None
    """For a handshake: the response body that the application requires, if any."""


class Peer(ABC):
    """An application on the loopback interface, with what its administrator knows and can do."""

    is_real: ClassVar[bool] = False
    url: str
    """The address on the loopback interface. It is set while the peer runs."""
    answers: Mapping[str, str] = {}
    """The answers to the profile's `connection.ask`."""
    credentials: Mapping[str, str] = {}
    """The right values of the profile's `connection.credentials`."""
    origins: Sequence[str] = ()
    """The vendor's origins that this peer replaces, such as `https://api.example.com`."""
    samples: Mapping[str, Sample] = {}
    """One for each record type of the profile."""
    fixed: Sequence[str] = ()
    """The record types to which `seed` cannot add, such as the countries of a real server."""

    @abstractmethod
    def running(self, folder: Path) -> AbstractAsyncContextManager[None]:
        """Serve on a free port."""

    @abstractmethod
    async def seed(self, record: str, values: list[Record]) -> None:
        """Store new records without the product. Some should be closed or inactive."""

    @abstractmethod
    async def stored(self, record: str) -> list[Record]:
        """Return all records of a type, in the shape in which the API returns one."""

    @abstractmethod
    async def edit(self, record: str, record_id: Any, values: Record) -> None:
        """Change a record as a user of the application would."""

    def delivery(self, webhook: str, secret: str, url: str) -> Delivery:
        """Return a JSON event for the listener at `url`, signed with `secret`."""
        raise AssertionError(f"the peer sends no webhook {webhook}")

    def changed_delivery(self, webhook: str, secret: str) -> Delivery | None:
        """Return the resend of an event, if its body may differ from the first one."""
        return None

    def handshake(self, webhook: str, secret: str, url: str) -> Delivery | None:
        """Return the request with which the application checks a new webhook, if it sends one."""
        return None

    def wrong_credentials(self) -> Mapping[str, str]:
        """Return credentials of the right form that the application refuses."""
        return {name: f"wrong{value}" for name, value in self.credentials.items()}

    def local(self, url: str) -> str:
        """Point a URL of the profile at this peer. A URL of an unknown origin fails the test."""
        parts = urlsplit(url)
        origin = f"{parts.scheme}://{parts.netloc}"
        assert origin in (self.url, *self.origins), f"{origin} is not among the peer's origins"
        return self.url + url.removeprefix(origin)

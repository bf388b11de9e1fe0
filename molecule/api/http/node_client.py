"""Define the gateway's interface to the node process, and the caller of a request.

The gateway process uses a Unix socket client from `molecule.rpc`, and tests use an in-memory fake.
Failures are always raised as `MoleculeError`, never as transport errors.
"""

from dataclasses import dataclass
from typing import Protocol

from molecule.wire.v1.door_pb2 import (
    ActRequest,
    AwaitReply,
    AwaitRequest,
    Credentials,
    ReadReply,
    ReadRequest,
    SubmitReply,
    SubmitRequest,
)


class NodeClient(Protocol):
    """A client for the local node process. Calls raise only `MoleculeError`, within `timeout_s`.

    If the node process is down, a call raises `Unavailable` (no effect). If it exits during the
    call, the call raises `OutcomeUnknown`. The client reconnects automatically.
    """

    async def submit(self, request: SubmitRequest, *, timeout_s: float) -> SubmitReply:
        """Send submissions, each accepted or rejected separately.

        Safe to retry with the same keys.
        """
        ...

    async def wait_for(self, request: AwaitRequest, *, timeout_s: float) -> AwaitReply:
        """Return the executions once all are finished or parked, or when the wait times out."""
        ...

    async def read(self, request: ReadRequest, *, timeout_s: float) -> ReadReply:
        """Return a resource as JSON."""
        ...

    async def act(self, request: ActRequest, *, timeout_s: float) -> ReadReply:
        """Perform an action and return the changed resource as JSON."""
        ...


@dataclass(frozen=True, slots=True)
class Caller:
    """The unverified sender of an HTTP request. The node process authenticates it."""

    bearer: str
    address: str
    request: str
    trace: bytes = b""
    """The packed trace context that becomes the parent of any work the request starts."""

    def credentials(self) -> Credentials:
        """Return the caller as a protobuf message."""
        return Credentials(
            bearer=self.bearer, address=self.address, request=self.request, trace=self.trace
        )

"""Define the gateway's interface to the node process, and build the requests sent through it.

The gateway process uses a Unix socket client from `molecule.rpc`, and tests use an in-memory fake.
Failures are always raised as `MoleculeError`, never as transport errors.
"""

from collections.abc import Mapping
from typing import NamedTuple, Protocol

from molecule.model.codec import lossless_json
from molecule.model.operations.declaration.base import ActionOperation, ArgumentsT, ReadOperation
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


class Caller(NamedTuple):
    """The unverified sender of an HTTP request. The node process authenticates it."""

    bearer: str
    address: str
    request: str
    trace: bytes = b""
    """The packed trace context that becomes the parent of any work the request starts."""
    reason: str = ""
    certificate: str = ""
    """The name in the verified client certificate, for a listener that requires one."""
    site: str = ""
    """The site to which this hub must relay the request."""
    tool: str = ""
    """The MCP tool whose call caused the request."""
    is_background: bool = False
    """Whether no user caused the request, so that it does not keep a session alive."""

    def credentials(self) -> Credentials:
        """Return the caller as a protobuf message."""
        return Credentials(
            bearer=self.bearer,
            certificate=self.certificate,
            address=self.address,
            request=self.request,
            trace=self.trace,
            reason=self.reason,
            site=self.site,
            tool=self.tool,
            is_background=self.is_background,
        )


def build_read_request(
    operation: ReadOperation,
    name: str = "",
    *,
    caller: Caller | None = None,
    query: Mapping[str, str] | None = None,
    fresh: bool = False,
) -> ReadRequest:
    """Return the message that requests a read. Only internal operations may omit `caller`."""
    credentials = caller.credentials() if caller is not None else None
    return ReadRequest(
        credentials=credentials, resource=operation.name, id=name, query=query, fresh=fresh
    )


def build_act_request(
    operation: ActionOperation[ArgumentsT],
    name: str,
    arguments: ArgumentsT | None,
    *,
    caller: Caller,
    files: Mapping[str, bytes] | None = None,
) -> ActRequest:
    """Return the message that requests an action on the resource `name`."""
    return ActRequest(
        credentials=caller.credentials(),
        action=operation.name,
        id=name,
        json=b"" if arguments is None else lossless_json.dumps(arguments),
        files=files,
    )

"""Carry concurrent calls in both directions over one established connection.

Invariant: a call that may have been written to the connection fails only with `OutcomeUnknown`.
"""

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Final

from google.protobuf.message import DecodeError

from molecule.model.errors import LimitExceeded, LinkDown, MoleculeError, OutcomeUnknown, Overloaded
from molecule.rpc import error_codec
from molecule.rpc.link_transfers import WHOLE_BYTES_MAX, PartReceiver, PartSender
from molecule.support.concurrency.pending_calls import PendingCalls
from molecule.wire.v1.site_link_pb2 import LinkFrame

_LENGTH_BYTES: Final = 4
_SMALL_BYTES_MAX: Final = 256 * 1024
_READ_BYTES: Final = 256 * 1024

HandleCall = Callable[[LinkFrame], Awaitable[LinkFrame]]


@dataclass(frozen=True, slots=True)
class LinkLimits:
    """The bounds of one connection."""

    keepalive_s: float
    silence_s: float
    """The connection ends if no byte arrives for this long."""
    frame_bytes_max: int
    calls_max: int
    """The maximum number of unanswered calls in each direction."""


class _Broken(Exception):
    """The connection cannot be used any longer. The message gives the reason."""


class LinkConnection:
    """One end of a link. Calls work while `run` is running."""

    def __init__(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, limits: LinkLimits
    ) -> None:
        self._reader, self._writer, self.limits = reader, writer, limits
        self._pending: PendingCalls[LinkFrame] = PendingCalls(
            lambda: OutcomeUnknown("no reply arrived over the link in time")
        )
        self._handling: set[asyncio.Task[None]] = set()
        self._close_reason = ""
        self._outgoing, self._incoming = PartSender(), PartReceiver()
        self._peer_accepts_parts = False
        self.sent_bytes = self.received_bytes = 0

    async def run(self, handle: HandleCall) -> str:
        """Serve calls and deliver replies until the connection ends, and return the reason."""
        async with asyncio.TaskGroup() as group:
            keepalive = group.create_task(self._keep_alive())
            try:
                while True:
                    self._receive(await self._read_whole_frame(), handle, group)
            except (_Broken, OSError) as error:
                self.close(str(error) or type(error).__name__)
            finally:
                self.close("this node closed the link")
                for task in (keepalive, *self._handling):
                    task.cancel()
        return self._close_reason

    def close(self, reason: str) -> None:
        """End the connection at once. `run` returns the first reason given."""
        self._close_reason = self._close_reason or reason
        self._writer.transport.abort()
        self._pending.fail_all(
            lambda: OutcomeUnknown(f"the link was lost during the call: {self._close_reason}")
        )

    async def exchange(self, call: LinkFrame) -> LinkFrame:
        """Send a call and return the frame of its reply, waiting at most `call.within_ms`."""
        if self._close_reason:
            raise LinkDown(f"the link is closed: {self._close_reason}")
        if len(self._pending) >= self.limits.calls_max or self._is_congested(call):
            raise Overloaded("the link has too many unfinished calls: retry later")
        call.number = number = self._pending.next_number()
        transfer = self._write(call)
        try:
            return await self._pending.add(number, call.within_ms / 1000)
        finally:
            self._pending.remove(number)
            if self._outgoing.abandon(transfer):
                self._write(LinkFrame(part_of=transfer))

    @property
    def backlog_bytes(self) -> int:
        """The number of bytes that are waiting to be sent."""
        return self._writer.transport.get_write_buffer_size() + self._outgoing.backlog_bytes()

    def backlog_before(self, frame_bytes: int) -> int:
        """Return the backlog that counts against a frame. A small one overtakes the large ones."""
        if frame_bytes > _SMALL_BYTES_MAX:
            return self.backlog_bytes
        buffered = self._writer.transport.get_write_buffer_size()
        # The factor allows for callers that know only the size of a frame's body.
        return buffered + self._outgoing.backlog_bytes(2 * _SMALL_BYTES_MAX)

    def _is_congested(self, call: LinkFrame) -> bool:
        return self.backlog_before(call.ByteSize()) > self.limits.frame_bytes_max

    def _write(self, frame: LinkFrame) -> int:
        """Send a frame. Returns the number of its transfer, or 0 if it was sent whole."""
        frame.accepts_parts = True
        content, allowed = frame.SerializeToString(), self.limits.frame_bytes_max
        if len(content) > allowed:
            raise LimitExceeded(limit="rpc_message_bytes_max", allowed=allowed, asked=len(content))
        if len(content) <= WHOLE_BYTES_MAX or not self._peer_accepts_parts:
            self._send(content)
            return 0
        transfer = self._outgoing.add(content)
        self._send_parts()
        return transfer

    def _send_parts(self) -> None:
        for part in self._outgoing.due_parts(time.monotonic(), self.limits.frame_bytes_max):
            self._send(part.SerializeToString())

    def _send(self, content: bytes) -> None:
        if not self._writer.transport.is_closing():
            self._writer.write(len(content).to_bytes(_LENGTH_BYTES, "big") + content)
            self.sent_bytes += _LENGTH_BYTES + len(content)

    async def _keep_alive(self) -> None:
        while True:
            await asyncio.sleep(self.limits.keepalive_s)
            self._write(LinkFrame())

    async def _read_frame(self) -> LinkFrame:
        length = int.from_bytes(await self._read(_LENGTH_BYTES), "big")
        if length > self.limits.frame_bytes_max:
            raise _Broken(f"the other side sent an oversized message of {length} bytes")
        return _parse(await self._read(length))

    async def _read_whole_frame(self) -> LinkFrame:
        while True:
            frame = await self._read_frame()
            self._peer_accepts_parts |= frame.accepts_parts
            if frame.acknowledges_part:
                self._outgoing.acknowledge(time.monotonic())
                self._send_parts()
            elif not frame.part_of:
                return frame
            elif (content := self._receive_part(frame)) is not None:
                return _parse(content)

    def _receive_part(self, frame: LinkFrame) -> bytes | None:
        if self.backlog_before(0) > 4 * self.limits.frame_bytes_max:
            raise _Broken("the other side sends parts, but does not read the acknowledgements")
        if frame.part:
            self._write(LinkFrame(acknowledges_part=True))
        try:
            return self._incoming.add(frame, self.limits.frame_bytes_max)
        except ValueError as error:
            raise _Broken(str(error)) from None

    async def _read(self, length: int) -> bytes:
        # The timeout applies to each chunk, because a large frame can take long on a slow link.
        chunks = []
        while length:
            try:
                async with asyncio.timeout(self.limits.silence_s):
                    chunk = await self._reader.read(min(length, _READ_BYTES))
            except TimeoutError:
                raise _Broken(f"nothing arrived for {self.limits.silence_s:g} seconds") from None
            if not chunk:
                raise _Broken("the other side closed the connection")
            chunks.append(chunk)
            length -= len(chunk)
            self.received_bytes += len(chunk)
        return b"".join(chunks)

    def _receive(self, frame: LinkFrame, handle: HandleCall, group: asyncio.TaskGroup) -> None:
        if self._close_reason:
            raise _Broken(self._close_reason)  # Buffered calls must not outlive a revocation.
        if not frame.method:
            self._pending.resolve(frame.number, frame)
        elif self.backlog_bytes > 4 * self.limits.frame_bytes_max:
            raise _Broken("the other side sends calls, but does not read the replies")
        elif len(self._handling) >= self.limits.calls_max:
            error = Overloaded("the other cluster has too many unfinished calls: retry later")
            self._write(LinkFrame(number=frame.number, error=error_codec.encode_error(error)))
        else:
            task = group.create_task(self._reply(frame, handle))
            self._handling.add(task)
            task.add_done_callback(self._handling.discard)

    async def _reply(self, call: LinkFrame, handle: HandleCall) -> None:
        # The caller reports its own timeout.
        with contextlib.suppress(TimeoutError):
            try:
                async with asyncio.timeout(call.within_ms / 1000):
                    reply = await handle(call)
            except MoleculeError as refusal:
                reply = LinkFrame(error=error_codec.encode_error(refusal))
            reply.number = call.number
            try:
                self._write(reply)
            except LimitExceeded as limit:
                error = OutcomeUnknown(f"the reply is too large for the link: {limit.message}")
                self._write(LinkFrame(number=call.number, error=error_codec.encode_error(error)))


def _parse(content: bytes) -> LinkFrame:
    try:
        return LinkFrame.FromString(content)
    except DecodeError:
        raise _Broken("the other side sent a malformed message") from None

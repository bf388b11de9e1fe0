"""The `nats` connector for NATS JetStream.

All calls of a worker share one connection, which the first call opens. Automatic reconnection is
disabled, because it would flush buffered messages long after the fencing check.
"""

import asyncio
import contextlib
import ssl
from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import cache
from typing import TYPE_CHECKING, Any, Final

from molecule import sdk
from molecule.connectors.nats.nkeys import login_options
from molecule.sdk.connections import LivenessCheck, SingleFlight

if TYPE_CHECKING:
    from nats.aio.client import Client
    from nats.aio.msg import Msg
    from nats.js.api import PubAck, StreamInfo

_CONNECT_TIMEOUT_S: Final = 5
"""The timeout per server. The call's timeout limits the total."""
_CLOSE_TIMEOUT_S: Final = 2.0
_READ_TIMEOUT_S: Final = 10.0
_PING_S: Final = 20
_TOO_LARGE: Final = 10054
"""The JetStream error code for a message that exceeds the stream's size limit."""
_STATUS: Final = "Status"
_ORIGINAL_HEADERS_ATTRIBUTE: Final = "sent_headers"
_MESSAGE_CLASS_ATTRIBUTE: Final = "msg_class"
"""The attribute in which the library's client stores its message class."""


@dataclass(eq=False, slots=True)
class _PendingPublish:
    """A publish awaiting its acknowledgement. It ends early if none can arrive."""

    client: "Client"
    subject: str
    timeout: asyncio.Timeout
    lost: bool = False
    refusal: str = ""

    def end(self) -> None:
        self.timeout.reschedule(asyncio.get_running_loop().time())


@sdk.connector(
    "nats",
    sdk.ConnectorSpec(
        title="NATS",
        category="brokers",
        icon="radio",
        search_terms=("jetstream",),
        summary="A NATS server or cluster with JetStream.",
        fields={
            "servers": sdk.Field.texts("Servers to connect to, each as `HOST:PORT`."),
            "user": sdk.Field.text(
                "User name. If omitted, `password` is sent as a token.", required=False
            ),
            "credentials": sdk.Field.credential(
                "Content of a `.creds` file, or a user NKey seed. Replaces `user` and `password`."
            ),
            **sdk.ADDRESS,
            "pool": sdk.pool(20),
        },
        libraries=("nats.aio.client", "nats.js.errors"),
        addresses=("servers", "user", "password", "credentials", "ca"),
        is_shared=True,
        network=sdk.Network(
            servers=("servers",),
            not_destinations=("user",),
            discovers=lambda _: ["the other servers that the NATS cluster advertises"],
            negotiated_tls={"": "nats"},
            counts_only_content=True,
        ),
        maturity="real",
        example=sdk.Example(config='{servers: ["nats.example.com:4222"], password: "env:NATS"}'),
        extra="nats",
    ),
)
class Nats:
    """The client of a `nats` connection."""

    def __init__(self, settings: sdk.Config, credential: Callable[[str], str]) -> None:
        self._servers = sdk.read_servers(settings)
        self._settings = settings
        self._credential = credential
        self._login: dict[str, Any] = {}
        self._tls_context: ssl.SSLContext | None = None
        self._slots = asyncio.Semaphore(settings.integer("pool"))
        self._connecting = asyncio.Lock()
        self._client: Client | None = None
        self._pending: set[_PendingPublish] = set()
        self._liveness = LivenessCheck()
        self.consumers = 0
        self.stream_infos: dict[str, SingleFlight[StreamInfo]] = defaultdict(SingleFlight)
        """The reads of each stream's state, which its idle triggers share."""
        self._is_open = False
        if settings.optional_text("credentials") and (
            settings.optional_text("user") or settings.optional_text("password")
        ):
            raise sdk.InvalidConfig("credentials: cannot be combined with user or password")

    async def open(self) -> None:
        """Load the CA certificates and the credentials. The first call connects."""
        try:
            import nats.aio.client  # noqa: F401 - check that it is installed
        except ImportError:
            raise sdk.missing_library("nats", "nats-py") from None
        self._tls_context = await asyncio.to_thread(self._servers[0].trust)
        user, reference = (
            self._settings.optional_text("user"),
            self._settings.optional_text("password"),
        )
        secret = self._credential(reference) if reference else ""
        if credentials := self._settings.optional_text("credentials"):
            self._login = login_options(self._credential(credentials))
        elif user is not None:
            self._login = {"user": user, "password": secret}
        elif secret:
            self._login = {"token": secret}
        self._is_open = True

    async def close(self) -> None:
        """Close the connection, waiting only briefly for an unresponsive server."""
        self._is_open = False
        client, self._client = self._client, None
        if client is not None:
            await _close(client)

    async def test(self) -> str:
        """Check that the login succeeds. Permissions are not checked."""
        try:
            async with self.consumer_client() as client:
                version = client.connected_server_version
                return f"logged in to NATS {version.major}.{version.minor}.{version.patch}"
        except sdk.StepError as error:
            raise sdk.reason(error, self._servers[0].shown) from None

    async def publish(
        self, subject: str, content: bytes, headers: Mapping[str, str], call: sdk.CallContext
    ) -> "PubAck":
        """Publish a message and return the stream's acknowledgement. Raises `StepError`."""
        pending: _PendingPublish | None = None
        try:
            async with (
                asyncio.timeout(call.timeout_s),
                asyncio.timeout_at(call.deadline),
                self._slots,
            ):
                client = await self._ensure_connected()
                stream = client.jetstream(timeout=2 * call.timeout_s)
                async with self._track_publish(client, subject) as tracked:
                    call.before_send()
                    if server := client.connected_url:
                        call.report_sent(server.hostname or "", server.port or 0)
                    pending = tracked
                    with self._liveness.awaiting_response():
                        return await stream.publish(subject, content, headers=dict(headers))
        except Exception as error:
            if pending is not None and pending.refusal:
                raise sdk.refused(pending.refusal, "not_allowed") from error
            if pending is not None and pending.lost:
                raise sdk.no_answer("connection lost", "unreachable", sent=True) from error
            raise _classify_error(error, subject, sent=pending is not None) from error

    @asynccontextmanager
    async def consumer_client(self) -> AsyncIterator["Client"]:
        """Provide the connected library client to a consumer.

        NATS errors raised in the block become `StepError`s.
        """
        self.consumers += 1
        try:
            async with asyncio.timeout(_READ_TIMEOUT_S):
                client = await self._ensure_connected()
            with self._liveness.awaiting_response():
                yield client
        except Exception as error:
            raise _classify_error(error, "the stream", sent=None) from error
        finally:
            self.consumers -= 1

    async def _ensure_connected(self) -> "Client":
        async with self._connecting:
            if not self._is_open:
                raise sdk.not_open()
            if self._client is not None and not await self._liveness.passes(self._client.flush):
                await _close(self._client)
                self._client = None
            if self._client is None or not self._client.is_connected:
                self._client = await self._connect()
            return self._client

    async def _connect(self) -> "Client":
        from nats.aio.client import Client

        client, failures = Client(), []
        setattr(client, _MESSAGE_CLASS_ATTRIBUTE, _message_class())

        async def on_error(error: Exception) -> None:
            failures.append(error)
            del failures[:-1]
            self._fail_denied(client, str(error))

        async def on_close() -> None:
            for each in self._pending:
                if each.client is client:
                    each.lost = True
                    each.end()

        try:
            await client.connect(
                [f"nats://{server.shown}" for server in self._servers],
                name="molecule",
                error_cb=on_error,
                closed_cb=on_close,
                allow_reconnect=False,
                max_reconnect_attempts=1,
                reconnect_time_wait=0,
                connect_timeout=_CONNECT_TIMEOUT_S,
                ping_interval=_PING_S,
                tls=self._tls_context,
                **self._login,
            )
        except BaseException as error:
            reasons = tuple(failures)  # Copy, because closing may add a connection error.
            await _close(client)
            if reasons and not isinstance(error, asyncio.CancelledError):
                # The library reports only "no servers available".
                raise reasons[-1] from None
            raise
        sdk.enable_keepalive(getattr(client._transport, "_io_writer", None))  # noqa: SLF001 - no option
        return client

    def _fail_denied(self, client: "Client", message: str) -> None:
        """Fail the publishes that the server denied, as it never acknowledges them."""
        denied = [
            each
            for each in self._pending
            if each.client is client and f'publish to "{each.subject.lower()}"' in message
        ]
        # The library lower-cases the error. If it could refer to two subjects, let the calls time
        # out.
        if len({each.subject for each in denied}) == 1:
            for each in denied:
                each.refusal = message
                each.end()

    @asynccontextmanager
    async def _track_publish(
        self, client: "Client", subject: str
    ) -> AsyncIterator[_PendingPublish]:
        async with asyncio.timeout(None) as time:
            pending = _PendingPublish(client, subject, time)
            self._pending.add(pending)
            try:
                yield pending
            finally:
                self._pending.discard(pending)


def read_received_directly(subscription: Any) -> None:
    """Make a pull subscription return a message that has already arrived without waiting.

    The library starts two tasks and a timer for each, which costs more than parsing it.
    """
    inbox, wait = subscription._sub, subscription._next_msg  # noqa: SLF001
    received = inbox._pending_queue  # noqa: SLF001

    async def next_message(timeout_s: float | None, connection_lost: asyncio.Future[None]) -> Any:
        if received.empty() or connection_lost.done():
            return await wait(timeout_s, connection_lost)
        message = received.get_nowait()
        inbox._pending_size -= len(message.data)  # noqa: SLF001
        received.task_done()
        return message

    subscription._next_msg = next_message  # noqa: SLF001


def original_headers(message: "Msg") -> Mapping[str, str]:
    """Return all headers that a stream message was published with."""
    return getattr(message, _ORIGINAL_HEADERS_ATTRIBUTE, None) or message.headers or {}


@cache
def _message_class() -> type["Msg"]:
    """Return a message class that hides a publisher's `Status` header from the library.

    The library treats any message with that header as a server control message, and drops it or
    fails. Real control messages have no reply subject, which distinguishes them.
    """
    from nats.aio.msg import Msg

    class StreamMessage(Msg):
        def __init__(self, *args: Any, **more: Any) -> None:
            super().__init__(*args, **more)
            if self.reply and self.headers and _STATUS in self.headers:
                setattr(self, _ORIGINAL_HEADERS_ATTRIBUTE, self.headers)
                self.headers = {
                    name: value for name, value in self.headers.items() if name != _STATUS
                }

    return StreamMessage


async def _close(client: "Client") -> None:
    with contextlib.suppress(TimeoutError, OSError):
        async with asyncio.timeout(_CLOSE_TIMEOUT_S):
            await client.close()


def _classify_error(error: Exception, subject: str, *, sent: bool | None) -> Exception:
    """Classify a NATS error as a `StepError`. Fencing errors pass through."""
    from nats import errors
    from nats.js import errors as of_streams

    if isinstance(error, sdk.MoleculeError):
        return error
    if isinstance(error, of_streams.APIError):
        message = f"{subject}: {error.description}"
        if error.err_code == _TOO_LARGE:
            return sdk.refused(message, "too_large", sdk.ErrorClass.LIMIT)
        if isinstance(error, of_streams.BadRequestError | of_streams.NotFoundError):
            return sdk.refused(message, "rejected")
        return sdk.refused(message, "unavailable", sdk.ErrorClass.TRANSIENT_DEFINITE).blaming(
            sdk.Blame.OVERLOAD
        )
    if isinstance(error, of_streams.NoStreamResponseError):
        message = f"{subject}: no stream matches this subject, or the stream has no leader"
        return sdk.refused(message, "no_stream", sdk.ErrorClass.TRANSIENT_DEFINITE)
    if isinstance(error, errors.MaxPayloadError):
        return sdk.refused(f"{subject}: {error}", "too_large", sdk.ErrorClass.LIMIT)
    if isinstance(error, TimeoutError):
        return sdk.no_answer("timed out", "timed_out", sent=sent)
    if isinstance(error, errors.Error) and "authorization" in str(error).lower():
        return sdk.refused("the server rejected the credentials", "credential")
    if isinstance(error, errors.Error | OSError):
        return sdk.broken(error, sent=sent)
    return error

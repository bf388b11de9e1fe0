"""The `mqtt` connector for MQTT 5 and 3.1.1 brokers.

A message counts as published when the broker acknowledges it. Messages in flight on a lost
connection are never resent on a new one, because the engine decides whether to retry.
"""

import asyncio
import ssl
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final

from molecule import sdk
from molecule.sdk.connections import LivenessCheck, describe_error
from molecule.sdk.messaging import FAILOVER_SERVERS, BrokerAddresses

if TYPE_CHECKING:
    from paho.mqtt.reasoncodes import ReasonCode

    from molecule.connectors.mqtt._session import Session

_PORTS: Final = {"mqtt": 1883, "mqtts": 8883}
_CREDENTIAL: Final = frozenset({4, 5, 0x86, 0x87, 0x8C})
"""The CONNACK codes for rejected credentials in MQTT 3.1.1 and MQTT 5."""
_NOT_ALLOWED: Final = 0x87
_BUSY: Final = frozenset({0x80, 0x83, 0x89, 0x97})
"""Codes unrelated to the message itself: internal error, server busy, quota exceeded."""


@dataclass(frozen=True, slots=True)
class OutgoingMessage:
    """A message to publish. `properties` are MQTT 5 properties, by their library names."""

    topic: str
    content: bytes
    qos: int
    retain: bool
    properties: Mapping[str, Any] = field(default_factory=dict)


@sdk.connector(
    "mqtt",
    sdk.ConnectorSpec(
        title="MQTT",
        category="brokers",
        icon="radio",
        search_terms=("iot", "topic"),
        summary="An MQTT broker, such as Mosquitto.",
        fields={
            "url": sdk.Field.text("URL of the broker: `mqtts://USER@HOST:PORT`."),
            "failover_servers": FAILOVER_SERVERS,
            **sdk.ADDRESS,
            "version": sdk.Field.choice(
                "MQTT protocol version. A 3.1.1 broker silently drops the messages that "
                "it does not accept.",
                ("5", "3.1.1"),
                default="5",
            ),
            "pool": sdk.pool(20),
        },
        libraries=("aiomqtt",),
        addresses=("url", "failover_servers", "password", "ca"),
        is_shared=True,
        network=sdk.Network(
            urls=("url",), servers=("failover_servers",), ports=_PORTS, counts_only_content=True
        ),
        maturity="real",
        example=sdk.Example(config='{url: "mqtts://gate@broker.example.com"}'),
        extra="mqtt",
    ),
)
class Mqtt:
    """The client of an `mqtt` connection."""

    def __init__(self, settings: sdk.Config, credential: Callable[[str], str]) -> None:
        self._addresses = BrokerAddresses(settings, _PORTS)
        self._version = settings.text("version")
        self._password_reference = settings.optional_text("password")
        self._credential = credential
        self._pool = settings.integer("pool")
        self._connecting = asyncio.Lock()
        self._exit_stack = AsyncExitStack()
        self._session: Session | None = None
        self._liveness = LivenessCheck()
        self._slots = asyncio.Semaphore(self._pool)

    async def open(self) -> None:
        """Load the library without connecting; raise `StepError` if it is missing."""
        try:
            import aiomqtt  # noqa: F401 - check that it is installed
        except ImportError:
            raise sdk.missing_library("mqtt", "aiomqtt") from None

    async def close(self) -> None:
        """Close the publishing connection."""
        self._session = None
        await self._exit_stack.aclose()

    async def test(self) -> str:
        """Check that the login succeeds."""
        try:
            async with self.open_session():
                return f"logged in to {self._addresses.current.shown}"
        except sdk.StepError as error:
            raise sdk.reason(error, self._addresses.shown) from None

    @asynccontextmanager
    async def open_session(
        self, *, client_id: str = "", count_max: int = 1
    ) -> AsyncIterator["Session"]:
        """Open a dedicated session. Raises `StepError` if that fails.

        `client_id`, if set, names a persistent session, in which the broker queues messages while
        the client is offline. `count_max` limits the unacknowledged messages that the broker may
        send.
        """
        from molecule.connectors.mqtt import _session

        password = self._credential(self._password_reference) if self._password_reference else None
        tls_context = await asyncio.to_thread(self._addresses.current.trust)

        async def connect(address: sdk.Address) -> "Session":
            connecting = _session.open_session(
                address,
                password,
                version=self._version,
                tls_context=tls_context,
                client_id=client_id,
                count_max=count_max,
            )
            try:
                return await stack.enter_async_context(connecting)
            except Exception as error:  # noqa: BLE001 - classified below
                raise _connect_error(error) from None

        async with AsyncExitStack() as stack:
            yield await self._addresses.connect(connect)

    @property
    def has_properties(self) -> bool:
        """Whether the protocol version can carry user properties."""
        return self._version == "5"

    async def publish(self, message: OutgoingMessage, call: sdk.CallContext) -> None:
        """Publish a message and wait for the broker's acknowledgement. Raises `StepError`."""
        sent = False
        try:
            async with asyncio.timeout(call.timeout_s), asyncio.timeout_at(call.deadline):
                session = await self._ensure_connected()
                if not session.fits(message.topic, message.content, message.properties):
                    detail = f"the message exceeds the broker's limit of {session.bytes_max} bytes"
                    raise sdk.refused(detail, "too_large", sdk.ErrorClass.LIMIT)
                async with self._slots:
                    call.before_send()
                    sent = True
                    with self._liveness.awaiting_response():
                        reason_code = await session.send(
                            message.topic,
                            message.content,
                            qos=message.qos,
                            retain=message.retain,
                            properties=message.properties,
                        )
        except TimeoutError:
            raise sdk.no_answer("timed out", "timed_out", sent=sent) from None
        if reason_code is None:
            raise sdk.no_answer("connection lost", "unreachable", sent=True)
        if reason_code.is_failure:
            raise _rejection_error(reason_code)

    async def _ensure_connected(self) -> "Session":
        async with self._connecting:
            if (
                self._session is None
                or self._session.lost.done()
                or not await self._liveness.passes(self._session.round_trip)
            ):
                await self.close()
                session = await self._exit_stack.enter_async_context(self.open_session())
                self._slots = asyncio.Semaphore(min(self._pool, session.count_max))
                self._session = session
            return self._session


def _connect_error(error: Exception) -> Exception:
    from aiomqtt.exceptions import MqttConnectError, MqttError

    message = " ".join(describe_error(error).split())
    if isinstance(error, sdk.MoleculeError):
        return error
    if isinstance(error, MqttConnectError) and _code_value(error.rc) in _CREDENTIAL:
        return sdk.refused(f"the broker rejected the credentials: {message}", "credential")
    if isinstance(error, ssl.SSLCertVerificationError) or "CERTIFICATE_VERIFY_FAILED" in str(error):
        return sdk.refused(f"TLS: {message}", "certificate")
    if isinstance(error, MqttError | OSError):
        return sdk.no_answer(message, "unreachable", sent=None)
    return error


def _code_value(code: Any) -> int:
    return int(getattr(code, "value", code))


def _rejection_error(reason_code: "ReasonCode") -> sdk.StepError:
    message = f"the broker rejected the message: {reason_code}"
    if reason_code.value in _BUSY:
        return sdk.refused(message, "not_taken", sdk.ErrorClass.TRANSIENT_DEFINITE).blaming(
            sdk.Blame.OVERLOAD
        )
    return sdk.refused(message, "not_allowed" if reason_code.value == _NOT_ALLOWED else "not_taken")

"""An MQTT session with manual acknowledgements and reliable publish results.

The library acknowledges incoming messages immediately and reports rejected messages as published.
This module overrides both. A session never reconnects, because the library would resend messages
whose calls have already ended.
"""

import asyncio
import contextlib
import socket
import ssl
from collections.abc import AsyncIterator, Mapping, Sequence
from functools import partial
from typing import Any, Final

import aiomqtt
import structlog
from aiomqtt.client import ProtocolVersion
from paho.mqtt.client import MQTT_ERR_SUCCESS, MQTTMessage
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties
from paho.mqtt.reasoncodes import ReasonCode
from paho.mqtt.subscribeoptions import SubscribeOptions

from molecule.connectors.brokers import Address

_log = structlog.get_logger()

_KEEP_ALIVE_S: Final = 20
_CONNECT_S: Final = 10
_COUNT_MAX: Final = 65_535
_BYTES_MAX: Final = 268_435_455
"""The protocol's maximum packet size."""
_HEAD_BYTES_MAX: Final = 9
"""The overhead of a PUBLISH packet, excluding its topic, properties and payload."""
_REFUSED: Final = 0x80
"""The lowest MQTT 5 reason code that indicates failure."""
_NOBODYS: Final = "molecule/nothing"
_FOR_GOOD: Final = 0xFFFFFFFF
"""The session expiry interval that means "never"."""
_AT_ONCE_BYTES_MAX: Final = 64 * 1024 * 1024
"""The size of the inbox above which QoS 0 messages are dropped."""
_MESSAGE_BYTES: Final = 1024
"""The estimated memory of a message, excluding its payload."""
_IF_NEW: Final = 1
"""Send retained messages only for a new subscription, not when it is renewed."""


class Arrived(asyncio.Queue["MQTTMessage | None"]):
    """A message queue that tracks its approximate size in bytes."""

    size_bytes = 0

    def _put(self, item: MQTTMessage | None) -> None:
        super()._put(item)
        self.size_bytes += _size(item)

    def _get(self) -> MQTTMessage | None:
        item = super()._get()
        self.size_bytes -= _size(item)
        return item


def _size(message: MQTTMessage | None) -> int:
    return _MESSAGE_BYTES + len(message.payload) if message is not None else 0


class Session(aiomqtt.Client):
    """One broker connection. Create it with `open_session`."""

    def __init__(
        self, host: str, port: int, *, trust: ssl.SSLContext | None, **options: Any
    ) -> None:
        super().__init__(
            host,
            port,
            keepalive=_KEEP_ALIVE_S,
            timeout=_CONNECT_S,
            tls_context=trust,
            **options,
        )
        if trust is not None:
            sealed = partial(_sealed, host, trust)
            self._client._ssl_wrap_socket = sealed  # type: ignore[method-assign]  # noqa: SLF001
        self._client.connect_timeout = _CONNECT_S
        self._client.manual_ack_set(True)
        self._client.max_inflight_messages_set(0)
        self._go_on = self._client._handle_pubrec  # noqa: SLF001 - see `_received`
        self._client._handle_pubrec = self._received  # type: ignore[method-assign]  # noqa: SLF001
        self._answers: dict[int, asyncio.Future[ReasonCode]] = {}
        self._is_given_up = False
        self.arrived = Arrived()
        """Received messages in order, followed by None when the connection ends. It is limited by
        the broker's unacknowledged message window and, at QoS 0, by dropping messages.
        """
        self._is_dropping = False
        self.count_max = _COUNT_MAX
        """The number of unacknowledged messages that the broker accepts."""
        self.bytes_max = _BYTES_MAX
        """The broker's maximum packet size. A larger packet makes it disconnect, which loses all
        messages in flight.
        """

    @property
    def lost(self) -> asyncio.Future[None]:
        """A future that completes when the connection ends."""
        return self._disconnected

    def takes(self, topic: str, content: bytes, properties: Mapping[str, Any]) -> bool:
        """Return whether a message is within the broker's maximum packet size."""
        # Untyped in paho.
        told = _properties(PacketTypes.PUBLISH, properties).pack() if self._is_5 else b""  # type: ignore[no-untyped-call]
        size = _HEAD_BYTES_MAX + len(topic.encode()) + len(told) + len(content)
        return size <= self.bytes_max

    async def send(
        self,
        topic: str,
        content: bytes,
        *,
        qos: int,
        retain: bool,
        properties: Mapping[str, Any],
    ) -> ReasonCode | None:
        """Publish and return the broker's reason code, or None if the connection ends first."""
        told = _properties(PacketTypes.PUBLISH, properties) if self._is_5 else None
        info = self._client.publish(topic, content, qos, retain, told)
        if info.rc != MQTT_ERR_SUCCESS:
            return None
        answer = self._answers[info.mid] = asyncio.get_running_loop().create_future()
        try:
            await asyncio.wait((answer, self.lost), return_when=asyncio.FIRST_COMPLETED)
            return answer.result() if answer.done() else None
        finally:
            del self._answers[info.mid]

    async def subscribe_to(self, topics: Sequence[str]) -> list[str]:
        """Subscribe at QoS 1 and return the topics that the broker rejected."""
        if self._is_5:
            options = SubscribeOptions(qos=1, retainHandling=_IF_NEW)
            codes = await self.subscribe([(topic, options) for topic in topics])
        else:
            codes = await self.subscribe([(topic, 1) for topic in topics])
        refused = (code.is_failure if isinstance(code, ReasonCode) else code > 2 for code in codes)
        return [topic for topic, is_refused in zip(topics, refused, strict=True) if is_refused]

    def acknowledge(self, message: MQTTMessage) -> None:
        """Acknowledge a message, so that the broker can discard it."""
        self._client.ack(message.mid, message.qos)

    async def is_heard(self) -> bool:
        """Wait until the broker has read all earlier packets; return False on no response."""
        try:
            # Brokers respond to UNSUBSCRIBE in order, even for an unknown subscription.
            await self.unsubscribe(_NOBODYS)
        except aiomqtt.MqttError:
            return False
        return True

    def give_up(self) -> None:
        """Disconnect immediately, even while still connecting."""
        self._is_given_up = True
        self._client.disconnect()
        if self.lost.done() and not self.lost.cancelled():
            self.lost.exception()  # Retrieve it so that asyncio does not warn.

    @property
    def _is_5(self) -> bool:
        return int(self._client.protocol) == ProtocolVersion.V5

    def _on_connect(
        self, client: Any, userdata: Any, flags: Any, reason_code: Any, properties: Any = None
    ) -> None:
        self.count_max = getattr(properties, "ReceiveMaximum", _COUNT_MAX)
        self.bytes_max = getattr(properties, "MaximumPacketSize", _BYTES_MAX)
        super()._on_connect(client, userdata, flags, reason_code, properties)

    def _on_socket_open(self, client: Any, userdata: Any, sock: Any) -> None:
        if self._is_given_up:  # The connecting thread does not know about the abort.
            sock.close()
            return
        super()._on_socket_open(client, userdata, sock)

    def _on_message(self, client: Any, userdata: Any, message: MQTTMessage) -> None:
        del client, userdata
        waiting_bytes = self.arrived.size_bytes
        if message.qos or waiting_bytes < _AT_ONCE_BYTES_MAX:
            self.arrived.put_nowait(message)
        elif not self._is_dropping:
            self._is_dropping = True
            _log.warning(
                "mqtt_messages_dropped", why="QoS 0 messages arrive faster than they are processed"
            )
        if waiting_bytes < _AT_ONCE_BYTES_MAX // 2:
            self._is_dropping = False  # The gap avoids logging a warning for every message.

    def _on_publish(
        self, client: Any, userdata: Any, mid: int, reason_code: ReasonCode, properties: Any
    ) -> None:
        del client, userdata, properties
        self._answer(mid, reason_code)

    def _received(self) -> Any:
        """Handle a QoS 2 PUBREC, whose failure code the library ignores."""
        packet = self._client._in_packet["packet"]  # noqa: SLF001 - as it came
        number, told = int.from_bytes(packet[:2]), packet[2:3]
        if told and told[0] >= _REFUSED:
            self._answer(number, ReasonCode(PacketTypes.PUBREC, identifier=told[0]))
        return self._go_on()

    def _answer(self, mid: int, reason_code: ReasonCode) -> None:
        answer = self._answers.get(mid)
        if answer is not None and not answer.done():
            answer.set_result(reason_code)


@contextlib.asynccontextmanager
async def connected(
    address: Address,
    password: str | None,
    *,
    version: str,
    trust: ssl.SSLContext | None,
    keeps: str = "",
    count_max: int = _COUNT_MAX,
) -> AsyncIterator[Session]:
    """Open a session. A `client_id` makes it persistent, so the broker queues messages."""
    options: dict[str, Any] = {"protocol": ProtocolVersion.V311, "clean_session": not keeps}
    if version == "5":
        told = {"ReceiveMaximum": count_max, "SessionExpiryInterval": _FOR_GOOD if keeps else 0}
        options = {
            "protocol": ProtocolVersion.V5,
            "clean_start": not keeps,
            "properties": _properties(PacketTypes.CONNECT, told),
        }
    session = Session(
        address.host,
        address.port,
        username=address.user,
        password=password,
        identifier=keeps or None,
        trust=trust,
        **options,
    )
    try:
        async with session:
            session.lost.add_done_callback(lambda _: session.arrived.put_nowait(None))
            yield session
    finally:
        session.give_up()


def _sealed(host: str, trust: ssl.SSLContext, plain: socket.socket) -> ssl.SSLSocket:
    """Perform the TLS handshake and, unlike the library, close the socket if it fails."""
    found = trust.wrap_socket(plain, server_hostname=host, do_handshake_on_connect=False)
    try:
        found.settimeout(_CONNECT_S)
        found.do_handshake()
    except BaseException:
        found.close()
        raise
    return found


def _properties(kind: int, given: Mapping[str, Any]) -> Properties:
    made: Properties = Properties(kind)  # type: ignore[no-untyped-call]  # Untyped in paho.
    for name, value in given.items():
        setattr(made, name, value)
    return made

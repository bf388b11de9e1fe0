"""The `mllp` connector: the address of a receiver, or an address to listen on."""

import asyncio
import ssl
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Final

from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.network import Network
from molecule.component.registry import connector
from molecule.component.spec import ConnectorSpec, Example, Field
from molecule.connector_base.http.authentication.settings import load_client_certificate
from molecule.connector_base.support import client_certificates, tls
from molecule.connector_base.support.brokers import pool, read_address
from molecule.connector_base.support.listening import SENDERS, ListenPort
from molecule.connector_base.support.outbound_guard import guard_of
from molecule.connector_base.support.pools.settings import SESSIONS_MAX
from molecule.connector_base.support.target_errors import broken, no_answer, refused
from molecule.connector_base.support.tcp_keepalive import enable_keepalive
from molecule.connector_base.support.unreachable import unreachable
from molecule.connectors.mllp.framing import Exchange
from molecule.model.errors import InvalidConfig
from molecule.model.network import ca_setting

_PORTS: Final = {"mllp": 2575, "mllps": 2575}


@connector(
    "mllp",
    ConnectorSpec(
        title="HL7 over MLLP",
        category="applications",
        icon="heart-pulse",
        search_terms=("healthcare",),
        summary="An HL7 v2 receiver, or a port on which the cluster receives HL7 v2.",
        fields={
            "url": Field.text(
                "Receiver for `mllp.send`: `mllps://HOST:PORT`, or `mllp://` with `tls: off`.",
                required=False,
            ),
            "listen": Field.text(
                "Local IP address and port for `mllp.listen`, such as `0.0.0.0:2575`.",
                required=False,
            ),
            "senders": SENDERS,
            "tls": tls.FIELDS["tls"],
            "ca": Field.text(
                "PEM text or file with trusted CAs. With `listen`, each sender must present a "
                "certificate from one of them. With `url`, the default is the system trust store.",
                required=False,
            ),
            "certificate": Field.credential(
                "Certificate and private key in one PEM string or a `.pfx` file. `listen` with "
                "TLS requires it."
            ),
            "certificate_password": client_certificates.PASSWORD,
            "sessions_max": SESSIONS_MAX,
            "pool": pool(4),
            "message_bytes_max": Field.integer(
                "Maximum size of a received message or acknowledgement in bytes.",
                default=1024 * 1024,
                minimum=1024,
                maximum=16 * 1024 * 1024,
            ),
        },
        addresses=("url", "listen", "senders", "ca", "certificate", "certificate_password"),
        network=Network(
            urls=("url",),
            ports=_PORTS,
            listen="listen",
            not_destinations=("senders",),
            counts_only_content=True,
        ),
        maturity="independent",
        untested=("hospital systems",),
        example=Example(config='{url: "mllps://lab.example.com:2575"}'),
    ),
)
class Mllp:
    """Opens a TCP connection for each message, so a late reply never reaches another message."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        if settings.has("url") == settings.has("listen"):
            raise InvalidConfig("url: set exactly one of `url` (to send) and `listen` (to receive)")
        self._address = read_address(settings, _PORTS) if settings.has("url") else None
        self.guard = guard_of(credential)
        self._local = ListenPort(settings, self.guard) if settings.has("listen") else None
        if self._local is not None:
            _check_listener_tls(settings)
        self.message_bytes_max = settings.integer("message_bytes_max")
        self.tls: ssl.SSLContext | None = None
        self._settings = settings
        self._credential = credential
        self._slots = asyncio.Semaphore(settings.integer("pool"))

    async def open(self) -> None:
        """Load the certificates, without connecting or listening."""
        if self._settings.text("tls") != "off":
            certificate = await client_certificates.read(self._settings, self._credential)
            self.tls = await asyncio.to_thread(self._tls_context, certificate)

    def _tls_context(self, certificate: str | None) -> ssl.SSLContext:
        ca = self._settings.optional_text("ca")
        if self._local is None:
            context = tls.create_context(ca)
        else:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            if ca:
                context.verify_mode = ssl.CERT_REQUIRED
                try:
                    context.load_verify_locations(tls.check_ca_path(ca))
                except OSError as error:
                    source = ca_setting.describe(ca)
                    raise InvalidConfig(f"ca: {source} cannot be read: {error}") from None
        if certificate is not None:
            load_client_certificate(context, certificate)
        return context

    async def close(self) -> None:
        """Do nothing, because no socket outlives its call or trigger."""

    async def test(self) -> str:
        """Connect to the receiver and disconnect. MLLP has no harmless request."""
        if self._address is None:
            self.listen_port().check()
            return f"may listen on {self._settings.text('listen')}"
        try:
            _, writer = await self._connect()
        except OSError as error:
            raise unreachable(error, self._address.shown) from None
        writer.close()
        return f"connected to {self._address.shown}"

    def listen_port(self) -> ListenPort:
        """Return the port to listen on. Raises `StepError` if there is none."""
        if self._local is None:
            raise refused("mllp.listen needs a connection with `listen`", "no_listen_address")
        return self._local

    @asynccontextmanager
    async def exchange(self, content: bytes, call: CallContext) -> AsyncIterator[Exchange]:
        """Send a message, and keep its connection open for the replies. Raises `StepError`."""
        deadline = min(call.deadline, asyncio.get_running_loop().time() + call.timeout_s)
        is_sent = False
        try:
            async with asyncio.timeout_at(deadline), self._slots:
                reader, writer = await self._connect()
                try:
                    call.before_send()
                    is_sent = True
                    exchange = Exchange(reader, writer, self.message_bytes_max, deadline)
                    exchange.send(content)
                    yield exchange
                except BaseException:
                    writer.transport.abort()  # Unsent bytes must not leave after the call.
                    raise
                writer.close()
        except TimeoutError:
            problem = "timed out waiting for the acknowledgement" if is_sent else "timed out"
            raise no_answer(problem, "timed_out", sent=is_sent) from None
        except (OSError, EOFError) as error:
            raise broken(error, sent=is_sent) from None

    async def _connect(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        address = self._address
        if address is None:
            raise refused("mllp.send needs a connection with `url`", "no_url")
        name = address.host if self.tls else None
        reader, writer = await self.guard.connect(
            address.host,
            lambda host: asyncio.open_connection(
                host, address.port, ssl=self.tls, server_hostname=name
            ),
            port=address.port,
        )
        enable_keepalive(writer)
        return reader, writer


def _check_listener_tls(settings: Config) -> None:
    if settings.text("tls") != "off" and not settings.has("certificate"):
        raise InvalidConfig("certificate: is required to listen with TLS; or set `tls: off`")
    if settings.text("tls") == "off" and (settings.has("ca") or settings.has("certificate")):
        raise InvalidConfig("tls: off cannot be combined with `ca` or `certificate`")

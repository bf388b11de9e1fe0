"""The `kafka` connector for Apache Kafka and compatible brokers.

The library's producer buffers unsent messages and delivers them whenever a broker returns, long
after the fencing check. So the `producer` module sends messages itself, and the library only
manages connections and partition leaders.
"""

import asyncio
import contextlib
import logging
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterator, Sequence
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any, Final

from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.network import Network
from molecule.component.registry import connector
from molecule.component.spec import ConnectorSpec, Example, Field
from molecule.connector_base.http.authentication.settings import load_client_certificate
from molecule.connector_base.http.oauth2.settings import (
    SASL_ADDRESSES,
    SASL_FIELDS,
    read_sasl_oauth2,
)
from molecule.connector_base.http.oauth2.token_cache import TokenCache
from molecule.connector_base.support import brokers, client_certificates
from molecule.connector_base.support.pools.logins import BROKER_TURN_S, paced_login
from molecule.connector_base.support.target_errors import (
    broken,
    missing_library,
    no_answer,
    not_open,
    reason,
    refused,
)
from molecule.connectors.kafka import oauthbearer
from molecule.connectors.kafka.keepalive import keep_connections_alive
from molecule.connectors.kafka.producer import (
    Delivery,
    Message,
    ProducerIdentity,
    new_identity,
    response_timeout_s,
    topic_partitions,
)
from molecule.connectors.kafka.registry import settings as registry_settings
from molecule.connectors.kafka.registry.client import RegistryClient
from molecule.model.errors import InvalidConfig, MoleculeError, StepError
from molecule.model.network import ca_setting
from molecule.model.settings.outbound_list import Destination

if TYPE_CHECKING:
    from aiokafka import AIOKafkaConsumer
    from aiokafka.client import AIOKafkaClient
    from aiokafka.structs import TopicPartition

_MECHANISMS: Final = ("scram-sha-512", "scram-sha-256", "plain")
_REQUEST_MS: Final = 30_000
"""The timeout of the library's own requests. The call's timeout limits the total."""
_IDLE_MS: Final = 60_000
"""How long an unused connection stays open. Azure Event Hubs and many NAT gateways silently drop
idle connections after four minutes.
"""
_CLIENT_OPTIONS: Final = {"connections_max_idle_ms": _IDLE_MS, "metadata_max_age_ms": 10_000}
"""The age of the metadata decides how soon new partitions are read and written."""
_READ_TIMEOUT_S: Final = 10.0
_CLOSE_TIMEOUT_S: Final = 5.0


def _registry(settings: Config) -> Iterator[Destination | str]:
    yield from filter(None, map(settings.optional_text, _REGISTRY.urls))
    if (ca := settings.optional_text("registry_ca")) and not ca_setting.is_pem_text(ca):
        yield Destination("file", ca)


_REGISTRY: Final = Network(urls=("registry_url", "registry_token_url"))
_BROKERS: Final = Network(
    servers=("servers",), find=lambda settings: filter(None, [settings.optional_text("token_url")])
)
_NETWORK: Final = Network(
    servers=("servers",),
    find=_registry,
    # The brokers and the schema registry never get each other's secrets.
    credentials={
        **dict.fromkeys(
            ("password", "credential", "refresh_token", "certificate", "certificate_password"),
            _BROKERS,
        ),
        **dict.fromkeys(
            ("registry_credential", "registry_certificate", "registry_certificate_password"),
            _REGISTRY,
        ),
    },
    discovers=lambda _: ["the brokers that the bootstrap servers advertise"],
    http_prefix="registry_",
    counts_only_content=True,
)


@connector(
    "kafka",
    ConnectorSpec(
        title="Kafka",
        category="brokers",
        icon="radio",
        search_terms=("topic", "event", "stream"),
        summary="An Apache Kafka cluster.",
        fields={
            "servers": Field.texts("Bootstrap brokers, each as `HOST:PORT`."),
            "user": Field.text(
                "SASL user name. Without it or `auth`, the client does not use SASL.",
                required=False,
            ),
            "mechanism": Field.choice(
                "SASL mechanism used to authenticate `user`.", _MECHANISMS, default=_MECHANISMS[0]
            ),
            **brokers.ADDRESS,
            **SASL_FIELDS,
            "sasl_extensions": Field.text_map(
                "With `auth`: SASL extensions, such as Confluent Cloud's `logicalCluster`."
            ),
            "certificate": Field.credential(
                "Client certificate and private key for mutual TLS, in one PEM string or a "
                "`.pfx` file."
            ),
            "certificate_password": client_certificates.PASSWORD,
            "pool": brokers.pool(20),
            **registry_settings.FIELDS,
        },
        libraries=("aiokafka",),
        addresses=(
            "servers",
            "user",
            "password",
            "ca",
            "certificate",
            "certificate_password",
            *SASL_ADDRESSES,
            *registry_settings.ADDRESSES,
        ),
        is_shared=True,
        network=_NETWORK,
        maturity="mock",
        example=Example(
            config='{servers: ["kafka.example.com:9093"], user: orders, password: "env:KAFKA"}'
        ),
        extra="kafka",
    ),
)
class Kafka:
    """The client of a `kafka` connection."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        self._servers = brokers.read_servers(settings)
        self._oauth2 = read_sasl_oauth2(settings)
        self._extensions = settings.text_map("sasl_extensions")
        oauthbearer.check_extensions(self._extensions)
        if self._oauth2 is not None and settings.has("user"):
            raise InvalidConfig("user: cannot be combined with `auth`; remove one of them")
        if self._oauth2 is None and self._extensions:
            raise InvalidConfig("sasl_extensions: applies only with `auth`")
        if settings.has("certificate") and not self._servers[0].is_encrypted:
            raise InvalidConfig("certificate: cannot be combined with `tls: off`")
        http = registry_settings.http_client(settings, credential)
        self.registry = RegistryClient(http) if http else None
        self._tokens: TokenCache | None = None
        self._settings = settings
        self._credential = credential
        self._slots = asyncio.Semaphore(settings.integer("pool"))
        self._connecting = asyncio.Lock()
        self._client: AIOKafkaClient | None = None
        self._identities: list[ProducerIdentity] = []
        self._options: dict[str, Any] | None = None

    async def open(self) -> None:
        """Load the certificates and secrets. The first call connects."""
        try:
            import aiokafka.client  # noqa: F401 - check that it is installed
        except ImportError:
            raise missing_library("kafka", "aiokafka") from None
        # The library also raises what it logs, and it logs many lines per second while no broker
        # responds.
        logging.getLogger("aiokafka").setLevel(logging.CRITICAL)
        tls_context = await asyncio.to_thread(self._servers[0].trust)
        pem = await client_certificates.read(self._settings, self._credential)
        if tls_context and pem is not None:
            await asyncio.to_thread(load_client_certificate, tls_context, pem)
        if self._oauth2 is not None:
            ca = self._servers[0].ca
            self._tokens = await TokenCache.open_for_sasl(self._oauth2, self._credential, ca)
        if self.registry is not None:
            await self.registry.open()
        self._options = {
            "client_id": "molecule",
            "request_timeout_ms": _REQUEST_MS,
            "ssl_context": tls_context,
            **self._security_options(tls_context),
        }

    async def close(self) -> None:
        """Close all broker connections."""
        self._options = None
        self._identities.clear()
        client, self._client = self._client, None
        if self.registry is not None:
            await self.registry.close()
        if client is not None:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_CLOSE_TIMEOUT_S):
                    await client.close()

    async def test(self) -> str:
        """Connect and report the number of brokers, and of subjects in the registry."""
        try:
            async with self._metadata_client() as client:
                result = f"connected; brokers: {len(client.cluster.brokers())}"
        except StepError as error:
            raise reason(error, self._servers[0].shown) from None
        if self.registry is not None:
            result += f"; subjects in the schema registry: {await self.registry.count_subjects()}"
        return result

    async def publish(self, message: Message, call: CallContext) -> tuple[int, int]:
        """Publish a message and return its partition and offset.

        The offset is -1 if the broker does not report one for a duplicate. Raises `StepError`.
        """
        delivery = Delivery(message, call)
        try:
            async with (
                asyncio.timeout(call.timeout_s),
                asyncio.timeout_at(call.deadline),
                self._slots,
            ):
                client = await self._ensure_connected()
                identity = self._identities.pop() if self._identities else None
                identity = identity or await new_identity(
                    client, response_timeout_s(call.timeout_s)
                )
                try:
                    return await delivery.deliver(client, identity)
                finally:
                    # An unacknowledged message holds its sequence number forever, so do not reuse
                    # that identity.
                    if not delivery.is_in_doubt and not identity.is_stale:
                        self._identities.append(identity)
        except Exception as error:
            raise _classify_error(error, sent=delivery.is_in_doubt) from error

    async def partitions(self, topics: Sequence[str]) -> set["TopicPartition"]:
        """Return the known partitions of the topics. New ones appear within seconds."""
        within_s = response_timeout_s(_READ_TIMEOUT_S)
        async with self._metadata_client() as client:
            return {
                partition
                for topic in topics
                for partition in await topic_partitions(client, topic, within_s)
            }

    @asynccontextmanager
    async def open_consumer(
        self, assignment: Collection["TopicPartition"], group: str
    ) -> AsyncIterator["AIOKafkaConsumer"]:
        """Provide a consumer of these partitions that starts at the group's offsets.

        The consumer does not join the group, so it never waits for a rebalance or commits
        automatically. Kafka errors raised in the block become `StepError`s.
        """
        if self._options is None:
            raise not_open()
        from aiokafka import AIOKafkaConsumer

        consumer = AIOKafkaConsumer(
            bootstrap_servers=self._addresses,
            group_id=group,
            enable_auto_commit=False,
            auto_offset_reset="earliest",
            isolation_level="read_committed",
            **_CLIENT_OPTIONS,
            **self._options,
        )
        keep_connections_alive(consumer._client)  # noqa: SLF001
        try:
            async with (
                paced_login(self._servers[0].shown, turn_s=BROKER_TURN_S),
                asyncio.timeout(_READ_TIMEOUT_S),
            ):
                await self._connect_with_cause(consumer.start, self._options)
            consumer.assign(assignment)
            yield consumer
        except Exception as error:
            raise _classify_error(error, sent=None) from error
        finally:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_CLOSE_TIMEOUT_S):
                    # `stop` raises the `CancelledError` of its own tasks, as if this task were
                    # cancelled.
                    await asyncio.gather(consumer.stop(), return_exceptions=True)

    @asynccontextmanager
    async def _metadata_client(self) -> AsyncIterator["AIOKafkaClient"]:
        """Provide the client for read-only metadata requests, with a timeout."""
        try:
            async with asyncio.timeout(_READ_TIMEOUT_S):
                yield await self._ensure_connected()
        except Exception as error:
            raise _classify_error(error, sent=None) from error

    async def _ensure_connected(self) -> "AIOKafkaClient":
        # Known limit: the client reads `servers` only once. If all brokers change address within
        # ten seconds, publishing fails until the worker restarts. A new client would also need
        # new producer IDs.
        if self._tokens is not None:
            await self._tokens.get()  # The library would hide the token server's error.
        async with self._connecting:
            if self._options is None:
                raise not_open()
            if self._client is None:
                self._client = await self._connect(self._options)
            return self._client

    async def _connect(self, options: dict[str, Any]) -> "AIOKafkaClient":
        from aiokafka.client import AIOKafkaClient

        client = AIOKafkaClient(bootstrap_servers=self._addresses, **_CLIENT_OPTIONS, **options)
        keep_connections_alive(client)
        await self._connect_with_cause(client.bootstrap, options)
        return client

    async def _connect_with_cause(
        self, connect: Callable[[], Awaitable[None]], options: dict[str, Any]
    ) -> None:
        """Call `connect`; on failure, probe each server to find the actual cause.

        The library's error does not distinguish an unreachable broker from a rejection.
        """
        from aiokafka.conn import create_conn
        from aiokafka.errors import KafkaConnectionError

        if self._tokens is not None:
            await oauthbearer.check_login(self._tokens, self._servers, options)
        try:
            await connect()
        except KafkaConnectionError as error:
            cause: Exception = error
            for server in self._servers:
                try:
                    (await create_conn(server.host, server.port, **options)).close()
                except (OSError, KafkaConnectionError) as probe_error:
                    cause = probe_error
            raise cause from None

    @property
    def _addresses(self) -> list[str]:
        return [server.shown for server in self._servers]

    def _security_options(self, tls_context: ssl.SSLContext | None) -> dict[str, Any]:
        sasl_protocol = "SASL_SSL" if tls_context else "SASL_PLAINTEXT"
        if self._tokens is not None:
            provider = oauthbearer.token_provider(self._tokens, self._extensions)
            return {
                "security_protocol": sasl_protocol,
                "sasl_mechanism": "OAUTHBEARER",
                "sasl_oauth_token_provider": provider,
            }
        user = self._settings.optional_text("user")
        if user is None:
            return {"security_protocol": "SSL" if tls_context else "PLAINTEXT"}
        reference = self._settings.optional_text("password")
        return {
            "security_protocol": sasl_protocol,
            "sasl_mechanism": self._settings.text("mechanism").upper(),
            "sasl_plain_username": user,
            "sasl_plain_password": self._credential(reference) if reference else "",
        }


def _classify_error(error: Exception, *, sent: bool | None) -> Exception:
    """Classify a Kafka error as a `StepError`. Fencing errors pass through."""
    from aiokafka import errors

    if isinstance(error, MoleculeError):
        return error
    if isinstance(error, TimeoutError):
        return no_answer("timed out", "timed_out", sent=sent)
    credential = (
        errors.AuthenticationFailedError,
        errors.SaslAuthenticationFailed,
        errors.UnsupportedSaslMechanismError,
    )
    if isinstance(error, credential):
        return refused("the cluster rejected the credentials or the SASL mechanism", "credential")
    if isinstance(error, errors.KafkaError | OSError):
        return broken(error, sent=sent)
    return error

"""A Kafka broker on loopback, provided by librdkafka's mock cluster.

The mock keeps topics and groups in memory. While it is down it refuses connections, but it loses no
data. The connector's own tests use a real broker instead if `TEST_KAFKA_SERVER` names one.
"""

import ctypes
import importlib.util
import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import pytest

from molecule.connectors.kafka.connector import Kafka
from tests.components.builders import a_client

PASSWORD = "a-test-only-word"
_WITHIN_S: Final = 120
_PRODUCER: Final = 0
_PRODUCE: Final = 0
"""The API key of the Produce request in the Kafka protocol."""


@dataclass
class Cluster:
    """One mock broker, with methods that inject faults."""

    library: Any
    handle: Any
    server: str

    def make_topic(self, name: str, partitions: int = 1) -> None:
        failed = self.library.rd_kafka_mock_topic_create(self.handle, name.encode(), partitions, 1)
        assert not failed

    @property
    def port(self) -> int:
        return int(self.server.rpartition(":")[2])

    def advertise(self, port: int) -> None:
        """Advertise a different local port to clients."""
        host = b"127.0.0.1"
        assert not self.library.rd_kafka_mock_broker_set_host_port(self.handle, 1, host, port)

    async def messages(self, topic: str) -> list[Any]:
        """Read all messages of a topic without a consumer group."""
        from aiokafka import AIOKafkaConsumer, TopicPartition

        reader = AIOKafkaConsumer(bootstrap_servers=self.server, auto_offset_reset="earliest")
        await reader.start()
        try:
            numbers = await reader._client._wait_on_metadata(topic)
            places = [TopicPartition(topic, number) for number in numbers]
            reader.assign(places)
            ends = await reader.end_offsets(places)
            found: list[Any] = []
            while len(found) < sum(ends.values()):
                for some in (await reader.getmany(timeout_ms=100)).values():
                    found += some
            return found
        finally:
            await reader.stop()

    def stop(self) -> None:
        """Drop all connections and refuse new ones."""
        assert not self.library.rd_kafka_mock_broker_set_down(self.handle, 1)

    def start(self) -> None:
        assert not self.library.rd_kafka_mock_broker_set_up(self.handle, 1)

    def delay(self, milliseconds: int) -> None:
        """Delay every later response."""
        assert not self.library.rd_kafka_mock_broker_set_rtt(self.handle, 1, milliseconds)

    def refuse(self, *errors: int) -> None:
        """Reject the next Produce requests, each with one of these protocol error codes."""
        self.library.rd_kafka_mock_push_request_errors_array(
            self.handle, _PRODUCE, len(errors), (ctypes.c_int * len(errors))(*errors)
        )


class NamedBroker(Cluster):
    """A real broker without TLS or a login. A test that injects a fault into it is skipped."""

    def __init__(self, server: str) -> None:
        from confluent_kafka.admin import AdminClient

        self.server = server
        self._admin = AdminClient({"bootstrap.servers": server})

    @property
    def library(self) -> Any:
        pytest.skip("only the mock broker can inject faults")

    def topics(self) -> list[str]:
        names = self._admin.list_topics(timeout=_WITHIN_S).topics
        return [name for name in names if not name.startswith("__")]

    def make_topic(self, name: str, partitions: int = 1) -> None:
        from confluent_kafka.admin import NewTopic

        self._admin.create_topics([NewTopic(name, partitions, 1)])[name].result(_WITHIN_S)
        _wait_until(lambda: name in self.topics())

    def delete_topics(self) -> None:
        """Delete all topics, and with them the offsets of their consumer groups."""
        if names := self.topics():
            for deletion in self._admin.delete_topics(names).values():
                deletion.result(_WITHIN_S)
        _wait_until(lambda: not self.topics())


def _wait_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + _WITHIN_S
    while not condition():
        assert time.monotonic() < deadline, "the broker's list of topics did not change"
        time.sleep(0.05)


@contextmanager
def named_or_mock() -> Iterator[Cluster]:
    """Yield the broker in `TEST_KAFKA_SERVER`, which must have no topics, or else a new mock."""
    if not (server := os.environ.get("TEST_KAFKA_SERVER")):
        with running() as mock:
            yield mock
        return
    if "PYTEST_XDIST_WORKER" in os.environ:
        pytest.fail("the tests share the named broker, so run them with `-n 0`")
    broker = NamedBroker(server)
    if topics := broker.topics():
        pytest.fail(f"the tests delete topics, so name an empty broker; this one has {topics[0]}")
    try:
        yield broker
    finally:
        broker.delete_topics()


@contextmanager
def running() -> Iterator[Cluster]:
    """Run a new mock cluster, or skip the test if the library is missing. CI fails on skips."""
    library = _library()
    error = ctypes.create_string_buffer(512)
    client = library.rd_kafka_new(_PRODUCER, library.rd_kafka_conf_new(), error, len(error))
    assert client, error.value
    handle = library.rd_kafka_mock_cluster_new(client, 1)
    library.rd_kafka_mock_group_initial_rebalance_delay_ms(handle, 0)
    try:
        server = library.rd_kafka_mock_cluster_bootstraps(handle).decode()
        yield Cluster(library, handle, server)
    finally:
        library.rd_kafka_mock_cluster_destroy(handle)
        library.rd_kafka_destroy(client)


async def opened(server: str, word: str = PASSWORD, **more: str) -> Kafka:
    """Return an open client for the broker."""
    fields = {"servers": f'["{server}"]', "tls": "off", **more}
    settings = "{" + ", ".join(f"{name}: {value}" for name, value in fields.items()) + "}"
    made: Kafka = a_client("kafka", settings, {"env:WORD": word})
    await made.open()
    return made


def _library() -> Any:
    found = importlib.util.find_spec("confluent_kafka")
    place = Path(found.origin).parents[1] if found is not None and found.origin else None
    file = next(place.glob("confluent_kafka.libs/librdkafka-*"), None) if place else None
    if file is None:
        pytest.skip("no library of confluent-kafka for this machine is installed")
    library = ctypes.CDLL(str(file))
    pointer, text, number = ctypes.c_void_p, ctypes.c_char_p, ctypes.c_int
    signatures: dict[str, tuple[Any, list[Any]]] = {
        "rd_kafka_conf_new": (pointer, []),
        "rd_kafka_new": (pointer, [number, pointer, text, ctypes.c_size_t]),
        "rd_kafka_destroy": (None, [pointer]),
        "rd_kafka_mock_cluster_new": (pointer, [pointer, number]),
        "rd_kafka_mock_cluster_destroy": (None, [pointer]),
        "rd_kafka_mock_cluster_bootstraps": (text, [pointer]),
        "rd_kafka_mock_group_initial_rebalance_delay_ms": (None, [pointer, ctypes.c_int32]),
        "rd_kafka_mock_topic_create": (number, [pointer, text, number, number]),
        "rd_kafka_mock_broker_set_down": (number, [pointer, ctypes.c_int32]),
        "rd_kafka_mock_broker_set_up": (number, [pointer, ctypes.c_int32]),
        "rd_kafka_mock_broker_set_rtt": (number, [pointer, ctypes.c_int32, number]),
        "rd_kafka_mock_broker_set_host_port": (number, [pointer, ctypes.c_int32, text, number]),
        "rd_kafka_mock_push_request_errors_array": (
            None,
            [pointer, ctypes.c_int16, ctypes.c_size_t, ctypes.POINTER(number)],
        ),
    }
    for name, (gives, takes) in signatures.items():
        function = getattr(library, name)
        function.restype, function.argtypes = gives, takes
    return library

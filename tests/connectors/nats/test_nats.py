"""`nats.publish` on a real server: streams, errors by class, and a server that dies."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any
from unittest.mock import Mock

import pytest
import pytest_asyncio

from molecule.connectors.nats.connector import Nats
from molecule.model.effect import ErrorClass
from molecule.model.errors import StaleToken, StepError
from tests.components.builders import Fence, a_client, performed
from tests.connectors import nats_server, tcp_proxy
from tests.connectors.nats_server import PASSWORD, settings, streams
from tests.connectors.programs import Program
from tests.ports import free_port

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

SEND = "{type: nats.publish, connection: n, subject: 'late.${flight}'}"
ROW = {"flight": "UA1"}


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server() -> AsyncIterator[Program]:
    async with nats_server.running() as found:
        yield found


@pytest_asyncio.fixture(loop_scope="module")
async def client(server: Program) -> AsyncIterator[Nats]:
    from nats.js.api import DiscardPolicy

    async with streams(server.port) as found:
        for known in await found.streams_info():
            await found.delete_stream(str(known.config.name))
        await found.add_stream(
            name="LATE", subjects=["late.*"], max_msgs=5, discard=DiscardPolicy.NEW
        )
    made = await opened(server.port)
    yield made
    await made.close()


async def opened(port: int, word: str = PASSWORD, **more: str) -> Nats:
    made: Nats = a_client("nats", settings(port, **more), {"env:WORD": word})
    await made.open()
    return made


async def error_of(client: Nats, config: str = SEND, **call: Any) -> tuple[ErrorClass, str]:
    with pytest.raises(StepError) as raised:
        await performed(client, config, ROW, **call)
    assert PASSWORD not in str(raised.value)
    return raised.value.error_class, raised.value.error_code


async def count(server: Program) -> int:
    async with streams(server.port) as found:
        return (await found.stream_info("LATE")).state.messages


async def test_a_message_holds_the_document_its_headers_and_its_key(
    client: Nats, server: Program
) -> None:
    config = f"{SEND[:-1]}, headers: {{Carrier: Zurich, Seats: 7}}}}"
    report = Mock()
    reply = await performed(client, config, ROW, key="e1/tell/0", report_sent=report)
    report.assert_called_once_with("127.0.0.1", server.port)
    assert reply.values == ({"stream": "LATE", "sequence": 1},)
    async with streams(server.port) as found:
        message = await found.get_msg("LATE", 1)
    assert (message.subject, message.data) == ("late.UA1", b'{"flight":"UA1"}')
    assert message.headers == {"Carrier": "Zurich", "Seats": "7", "Nats-Msg-Id": "e1/tell/0"}


async def test_the_fence_stops_the_message(client: Nats, server: Program) -> None:
    with pytest.raises(StaleToken):
        await performed(client, SEND, ROW, fence=Fence(down=True))
    assert await count(server) == 0


async def test_an_unreachable_server_is_definite() -> None:
    nobody = await opened(free_port())
    assert await error_of(nobody) == (ErrorClass.TRANSIENT_DEFINITE, "unreachable")
    await nobody.close()


async def test_a_subject_without_right_is_permanent_and_others_go_on(
    client: Nats, server: Program
) -> None:
    reader = await opened(server.port, user="reader")
    assert await error_of(reader) == (ErrorClass.PERMANENT, "not_allowed")
    elsewhere = SEND.replace("late.", "nowhere.")
    assert await error_of(reader, elsewhere) == (ErrorClass.TRANSIENT_DEFINITE, "no_stream")
    await reader.close()


async def test_a_full_stream_has_taken_nothing(client: Nats, server: Program) -> None:
    for number in range(5):
        await performed(client, SEND, ROW, key=f"e{number}/tell/0")
    assert await error_of(client, key="e5/tell/0") == (ErrorClass.TRANSIENT_DEFINITE, "unavailable")
    assert await count(server) == 5
    async with streams(server.port) as found:
        await found.purge_stream("LATE")
    await performed(client, SEND, ROW, key="e5/tell/0")


async def test_an_oversized_message_is_a_limit_error(client: Nats, server: Program) -> None:
    config = f"{SEND[:-1]}, format: text, content: '${{text}}'}}"
    with pytest.raises(StepError) as raised:
        await performed(client, config, {**ROW, "text": "x" * 1_100_000})
    assert raised.value.error_class is ErrorClass.LIMIT
    async with streams(server.port) as found:
        stream = (await found.stream_info("LATE")).config
        await found.update_stream(stream, max_msg_size=100)
    with pytest.raises(StepError) as raised:
        await performed(client, config, {**ROW, "text": "x" * 1_000})
    assert raised.value.error_class is ErrorClass.LIMIT


async def test_a_server_that_dies_answers_again_when_it_is_back(
    client: Nats, server: Program
) -> None:
    await performed(client, SEND, ROW, key="e1/tell/0")
    await server.kill()
    await error_of(client)  # It may be written to the socket before the client sees the loss.
    assert await error_of(client) == (ErrorClass.TRANSIENT_DEFINITE, "unreachable")
    await server.start()
    await performed(client, SEND, ROW, key="e2/tell/0")
    assert await count(server) == 2


async def test_a_lost_answer_is_unknown_and_the_stream_drops_the_repeat(
    client: Nats, server: Program
) -> None:
    async with tcp_proxy.proxy_to(server.port) as line:
        far = await opened(line.port)
        await performed(far, SEND, ROW, key="e0/tell/0")  # so that it is connected
        line.cuts_answers = True
        found = await error_of(far, key="e1/tell/0")
        assert found == (ErrorClass.TRANSIENT_UNKNOWN, "unreachable")
        line.cuts_answers = False
        assert "(duplicate)" in (await performed(far, SEND, ROW, key="e1/tell/0")).detail
        await far.close()
    assert await count(server) == 2


async def test_a_slow_answer_is_unknown_and_the_next_call_gets_its_own(
    client: Nats, server: Program
) -> None:
    async with tcp_proxy.proxy_to(server.port) as line:
        far = await opened(line.port)
        await performed(far, SEND, ROW, key="e0/tell/0")
        line.loses_answers = True
        found = await line.outlast(error_of(far, key="e1/tell/0"))
        assert found == (ErrorClass.TRANSIENT_UNKNOWN, "timed_out")
        line.loses_answers = False
        reply = await performed(far, SEND, ROW, key="e2/tell/0")
        assert reply.values[0]["sequence"] == 3
        await far.close()


async def test_calls_at_once_make_one_connection_and_each_has_its_answer(
    client: Nats, server: Program
) -> None:
    calls = (performed(client, SEND, ROW, key=f"e{number}/tell/0") for number in range(5))
    replies = await asyncio.gather(*calls)
    assert sorted(reply.values[0]["sequence"] for reply in replies) == [1, 2, 3, 4, 5]


async def test_a_certificate_is_checked_unless_tls_is_off(client: Nats, server: Program) -> None:
    trusting = await opened(server.port, tls="verify", ca=str(server.folder / "ca.pem"))
    assert (await performed(trusting, SEND, ROW)).values
    await trusting.close()
    other = await opened(server.port, tls="verify", ca=str(server.folder / "other.pem"))
    assert await error_of(other) == (ErrorClass.PERMANENT, "certificate")
    await other.close()


async def test_a_connection_test_reports_the_server_or_a_refused_connection(
    client: Nats, server: Program
) -> None:
    assert (await client.test()).startswith("logged in to NATS 2.")
    nobody = await opened(free_port())
    with pytest.raises(StepError) as raised:
        await nobody.test()
    await nobody.close()
    assert raised.value.error_code == "refused"


async def test_a_silently_dropped_connection_is_replaced_after_one_timeout(
    client: Nats, server: Program
) -> None:
    async with tcp_proxy.proxy_to(server.port) as proxy:
        far = await opened(proxy.port)
        await performed(far, SEND, ROW, key="e1/send/0")
        proxy.silence()
        assert await error_of(far, timeout_s=0.2) == (ErrorClass.TRANSIENT_UNKNOWN, "timed_out")
        await proxy.outlast_silence(performed(far, SEND, ROW, key="e3/send/0"))
        await far.close()
    assert await count(server) == 2

"""Interpret HTTP responses."""

import asyncio
import threading
from dataclasses import replace
from typing import Any

import pytest

from molecule.component.contract import Request
from molecule.connector_base.http.responses import response_bodies
from molecule.connector_base.http.responses.error_responses import status_error
from molecule.connector_base.http.responses.response_bodies import parse_body
from molecule.engine.protocol import failures
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.components.builders import (
    Fence,
    a_call,
    a_client,
    a_context,
    a_document,
    a_step,
    performed,
)
from tests.components.fake_server import serving


@pytest.mark.parametrize(
    ("headers", "after_ms"),
    [
        ({"retry-after": "7"}, 7_000),
        (
            {
                "retry-after": "Wed, 21 Oct 2015 07:28:30 GMT",
                "date": "Wed, 21 Oct 2015 07:28:00 GMT",
            },
            30_000,
        ),
        ({"retry-after": "Wed, 21 Oct 2015 07:28:30 GMT"}, 0),
        ({"retry-after": "soon", "date": "Wed, 21 Oct 2015 07:28:00 GMT"}, 0),
        ({}, 0),
    ],
)
def test_a_refusal_tells_for_how_long_the_target_wants_to_be_left_alone(
    headers: dict[str, str], after_ms: int
) -> None:
    error = status_error(Request("GET /late", {"method": "GET"}), 429, headers, b"")
    assert failures.from_error(error).after_ms == after_ms


async def test_headers_of_an_old_server_are_texts_that_a_document_can_hold() -> None:
    """Else no `verify` could look at its answer."""

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write("HTTP/1.1 200 OK\r\nTown: Zürich\r\n".encode("latin-1"))
        writer.write("Land: Österreich\r\nContent-Length: 0\r\n\r\n".encode())

    async with serving(answer) as port:
        client = a_client("http", f'{{base_url: "http://127.0.0.1:{port}"}}')
        await client.open()
        step = a_step("{type: http.request, connection: desk, path: /}").component
        request = step.prepare(a_document({}), a_context())
        _, headers, _ = await client.send(request.body, a_call())
        await client.close()
    assert (headers["town"], headers["land"]) == ("Zürich", "Österreich")


async def test_a_delete_that_finds_nothing_is_done_only_where_it_may_have_happened_before() -> None:
    step = a_step("{type: http.request, connection: d, method: DELETE, path: /7}").component
    request = step.prepare(a_document({}), a_context())

    class Target:
        treat_503_as_definite, refused_if, content_type = False, None, ""
        response_bytes_max = 1000

        async def send(self, *_: Any) -> tuple[int, dict[str, str], bytes]:
            return 404, {}, b""

    with pytest.raises(StepError, match="404"):
        await step.perform(Target(), request, a_call())
    reply = await step.perform(Target(), request, replace(a_call(), may_repeat=True))
    assert reply.detail == "DELETE /7 -> 404: already deleted"


def test_a_charset_that_no_text_can_have_spoils_no_answer_to_a_write() -> None:
    headers = {"content-type": "text/plain; charset=undefined"}
    assert parse_body(b"taken", headers, strict=False) == "taken"
    with pytest.raises(StepError, match="not valid undefined text"):
        parse_body(b"taken", headers, strict=True)


@pytest.mark.parametrize(
    ("word", "key", "error_class"),
    [("s3cret-word\n", "e1/it/0", ErrorClass.PERMANENT), ("s3cret-word", "a\nb", ErrorClass.DATA)],
)
async def test_a_line_break_in_a_header_fails_before_anything_is_sent(
    word: str, key: str, error_class: ErrorClass
) -> None:
    heard: asyncio.Queue[bytes] = asyncio.Queue()

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        heard.put_nowait(await reader.read())

    async with serving(answer) as port:
        settings = f'{{base_url: "http://127.0.0.1:{port}", auth: {{type: bearer}}, '
        client = a_client("http", settings + 'credential: "env:WORD"}', {"env:WORD": word})
        await client.open()
        post, fence = "{type: http.request, connection: d, method: POST}", Fence()
        with pytest.raises(StepError, match="line break") as raised:
            await performed(client, post, {}, key=key, fence=fence)
        await client.close()
        assert await heard.get() == b""
    assert (raised.value.error_class, fence.asked) == (error_class, 0)
    assert "s3cret" not in str(raised.value)


async def test_a_connection_is_let_go_before_common_servers_hang_up() -> None:
    """Node.js and uvicorn do it after 5 s; what is sent in that moment may have arrived."""
    client = a_client("http", '{base_url: "http://127.0.0.1:1"}')
    await client.open()
    assert client._session.connector._keepalive_timeout < 5
    await client.close()


async def test_a_large_answer_is_read_beside_the_loop_which_renews_the_lease(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    threads: list[int] = []
    read_there = response_bodies.parse_body

    def reading(*given: Any, **more: Any) -> Any:
        threads.append(threading.get_ident())
        return read_there(*given, **more)

    monkeypatch.setattr(response_bodies, "parse_body", reading)
    large = b"[" + b"7," * 1_000_000 + b"7]"
    headers = {"content-type": "application/json"}
    assert len(await response_bodies.parse_body_async(large, headers)) == 1_000_001
    assert threads != [threading.get_ident()]

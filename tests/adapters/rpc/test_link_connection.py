"""Calls over a link connection: replies, errors, limits and lost connections."""

import asyncio
import contextlib
import socket
from dataclasses import replace
from functools import partial

import pytest

from molecule.hybrid.residency import Residency
from molecule.model.errors import (
    InvalidInput,
    LimitExceeded,
    LinkDown,
    NotFound,
    OutcomeUnknown,
    UnsupportedCall,
)
from molecule.model.hybrid.link_call_types import BinaryMessage, LinkMessage, LinkMethod
from molecule.model.settings.hybrid_settings import SiteSettings
from molecule.rpc.link_connection import LinkConnection, LinkLimits
from molecule.rpc.link_methods import MethodTable, decode_reply, encode_call
from molecule.wire.v1.site_link_pb2 import LinkFrame

LIMITS = LinkLimits(keepalive_s=60, silence_s=60, frame_bytes_max=1_000_000, calls_max=10)


class Note(BinaryMessage):
    text: str = ""


class NewerNote(Note):
    added: int = 1


ECHO = LinkMethod("echo", Note, Note)


async def echo(caller, note):
    if note.text.startswith("missing"):
        raise NotFound(note.text, key=note.text)
    if note.text == "hang":
        await asyncio.Event().wait()
    return Note(text=f"{caller}: {note.text}", body=note.body)


@contextlib.asynccontextmanager
async def linked(table=None, limits=LIMITS):
    table = table or MethodTable()
    table.serve(ECHO, echo)
    ends = [
        LinkConnection(*await asyncio.open_connection(sock=end), limits)
        for end in socket.socketpair()
    ]
    runs = [asyncio.create_task(end.run(partial(table.handle, "peer"))) for end in ends]
    try:
        yield ends, runs
    finally:
        ends[0].close("the test has ended")
        await asyncio.gather(*runs)


async def call(end, request, method=ECHO):
    return decode_reply(method, await end.exchange(encode_call(method, request, within_s=30)))


async def test_both_ends_call_concurrently_and_content_is_unchanged():
    content = bytes(range(256)) * 2000
    async with linked() as ((near, far), _):
        replies = await asyncio.gather(call(near, Note(text="a", body=content)), call(far, Note()))
    assert replies == [Note(text="peer: a", body=content), Note(text="peer: ")]


async def test_a_newer_release_may_add_fields_and_methods():
    async with linked() as ((near, _), _):
        assert (await call(near, NewerNote(text="a"))).text == "peer: a"
        with pytest.raises(UnsupportedCall, match="upgrade"):
            await call(near, LinkMessage(), LinkMethod("newer", LinkMessage, LinkMessage))


async def test_an_invalid_message_is_refused_without_quoting_it():
    class Wrong(LinkMessage):
        text: tuple[str, ...] = ("secret",)

    async with linked() as ((near, _), _):
        with pytest.raises(InvalidInput, match="text") as raised:
            await call(near, Wrong())
    assert "secret" not in raised.value.message


@pytest.mark.parametrize("share", [(), ("error_messages",)])
async def test_a_site_sends_error_messages_only_if_it_shares_them(share):
    table = MethodTable(Residency(SiteSettings(share=share)).filter_error)
    async with linked(table) as ((near, _), _):
        with pytest.raises(NotFound) as raised:
            await call(near, Note(text="missing patient"))
    assert ("patient" in f"{raised.value.message} {raised.value.facts}") == bool(share)


async def test_a_lost_link_is_an_unknown_outcome_only_for_calls_already_sent():
    async with linked() as ((near, far), runs):
        hanging = asyncio.create_task(call(near, Note(text="hang")))
        await call(near, Note())
        far.close("revoked")
        with pytest.raises(OutcomeUnknown):
            await hanging
        with pytest.raises(LinkDown):
            await call(near, Note())
        assert await runs[1] == "revoked"


async def test_an_oversized_call_leaves_the_link_usable():
    async with linked() as ((near, _), _):
        with pytest.raises(LimitExceeded):
            await call(near, Note(body=bytes(LIMITS.frame_bytes_max)))
        assert (await call(near, Note())).text == "peer: "


async def test_a_silent_link_ends():
    async with linked(limits=replace(LIMITS, silence_s=0.01)) as (_, runs):
        assert "nothing arrived for 0.01 seconds" in await asyncio.gather(*runs)


async def test_a_burst_of_paced_calls_lets_other_tasks_run():
    table, handled = MethodTable(), []

    async def record(_caller, note):
        handled.append(note.text)
        return note

    table.serve(ECHO, record, is_paced=True)
    texts = [str(number) for number in range(100)]
    calls = [encode_call(ECHO, Note(text=text), within_s=5) for text in texts]
    burst = asyncio.gather(*(table.handle("site", call) for call in calls))
    while not burst.done():
        before = len(handled)
        await asyncio.sleep(0)
        assert len(handled) - before <= 8
    assert handled == texts


async def test_smaller_calls_overtake_a_large_one():
    async with linked() as ((near, _), _):
        await call(near, Note())
        bodies = [bytes(range(256)) * count for count in (3500, 200, 1)]
        calls = [asyncio.create_task(call(near, Note(body=body))) for body in bodies]
        assert [(await each).body for each in asyncio.as_completed(calls)] == bodies[::-1]


async def test_abandoned_calls_leave_no_parts_behind():
    async with linked() as ((near, _), _):
        for _ in range(30):
            await call(near, Note())
            large = asyncio.create_task(call(near, Note(body=bytes(900_000))))
            await asyncio.sleep(0)
            large.cancel()
        assert (await call(near, Note(body=bytes(900_000)))).body == bytes(900_000)


async def test_a_peer_of_an_earlier_release_receives_whole_frames():
    own, other = socket.socketpair()
    link = LinkConnection(*await asyncio.open_connection(sock=own), LIMITS)
    reader, writer = await asyncio.open_connection(sock=other)
    table = MethodTable()
    table.serve(ECHO, echo)
    running = asyncio.create_task(link.run(partial(table.handle, "peer")))
    request = encode_call(ECHO, Note(body=bytes(900_000)), within_s=30).SerializeToString()
    writer.write(len(request).to_bytes(4, "big") + request)
    length = int.from_bytes(await reader.readexactly(4), "big")
    assert LinkFrame.FromString(await reader.readexactly(length)).body == bytes(900_000)
    writer.close()
    await running

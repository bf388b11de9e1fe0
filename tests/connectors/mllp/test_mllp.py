"""The MLLP listener and sender, against each other, the `hl7` library and Medplum."""

import asyncio
import json
import re
from contextlib import asynccontextmanager, suppress
from typing import ClassVar

import hl7
import pytest

from molecule.component.triggering import SubmissionRefused
from molecule.connectors.mllp.framing import FrameReader, frame
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import StaleToken, StepError
from molecule.model.settings.outbound_list import OutboundList
from molecule.sdk import testing
from molecule.worker.node_client.kernel_lease import Fenced
from tests.connectors import certificates, medplum_server
from tests.ports import free_port

SEND = "{type: mllp.send, connection: lab}"


def adt(control_id="1", *, sender="ADM", type_="ADT^A01", modes="", body="PID|1||42"):
    return f"MSH|^~\\&|{sender}|N|EHR|N|20260301||{type_}|{control_id}|P|2.5{modes}\r{body}\r"


def document(code="AA", name="Zoë|&"):
    header = {"f3": "ADM", "f9": {"c1": "ADT", "c2": "A01"}, "f10": "9", "f12": "2.5"}
    return {"MSH": header, "PID": {"f3": code, "f5": name}}


class Context(testing.FakeTriggerContext):
    """Waits until the test ends a poll, and rejects a reused key as a cluster does."""

    async def wait(self, seconds):
        self.started.set()
        await self.polls.get()

    def on_drain(self, finish):
        self.drain = finish

    async def submit(self, submissions, group=None):
        for each in submissions:
            if self.cluster.executions.get(each.idempotency_key, each).content != each.content:
                raise SubmissionRefused("key_conflict")
        return await super().submit(submissions, group)


async def opened(secrets=None, **settings):
    client = testing.make_client("mllp", json.dumps({"tls": "off", **settings}), secrets)
    await client.open()
    return client


@asynccontextmanager
async def listening(fields="", cluster=None, **settings):
    port = free_port()
    client = await opened(listen=f"127.0.0.1:{port}", **settings)
    context = Context(cluster or testing.FakeCluster(), client)
    context.port, context.started, context.polls = port, asyncio.Event(), asyncio.Queue()
    trigger = testing.make_trigger(f"{{type: mllp.listen, connection: in, {fields}}}")
    context.task = asyncio.create_task(trigger.run(context))
    await asyncio.wait_for(context.started.wait(), 60)
    try:
        yield context
    finally:
        context.task.cancel()
        await asyncio.wait([context.task])


async def replies(context, *messages):
    """Send all messages without waiting, and return the replies up to the connection's end."""
    reader, writer = await asyncio.open_connection("127.0.0.1", context.port)
    received = b""
    with suppress(OSError):
        writer.write(b"".join(frame(message.encode()) for message in messages))
        writer.write_eof()
        received = await reader.read()
    writer.close()
    return [hl7.parse(each[1:].decode()) for each in received.split(b"\x1c\r")[:-1]]


async def test_messages_are_committed_in_order_and_once_per_sender_and_control_id():
    async with listening() as context:
        resent = adt("1").replace("20260301", "20260302")
        answers = await replies(context, adt("1"), adt("2"), resent, adt("1", sender="LAB"))
    assert [(each["MSA.F1"], each["MSA.F2"]) for each in answers] == [("AA", n) for n in "1211"]
    assert (answers[0]["MSH.F3"], answers[0]["MSH.F5"]) == ("EHR", "ADM")
    assert [each["MSH"][0]["f10"][0]["c1"] for each in context.cluster.values()] == list("121")
    keys = {each.stamp.concurrency_key for each in context.cluster.executions.values()}
    assert keys == {"mllp.listen"}


@pytest.mark.parametrize("crash_point", [0, 1], ids=["before the commit", "after the commit"])
async def test_a_crash_sends_no_acknowledgement_and_the_resend_runs_once(crash_point):
    async with listening() as context:
        context.dies_at = crash_point
        assert await replies(context, adt()) == []
        with pytest.raises(testing.TriggerCrashed):
            await context.task
    async with listening(cluster=context.cluster) as successor:
        assert (await replies(successor, adt()))[0]["MSA.F1"] == "AA"
    assert len(context.cluster.values()) == 1


async def test_a_drain_acknowledges_the_message_in_flight_and_reads_no_other():
    async with listening() as context, asyncio.timeout(60):
        idle, idle_writer = await asyncio.open_connection("127.0.0.1", context.port)
        busy, writer = await asyncio.open_connection("127.0.0.1", context.port)
        first, second, third = (frame(adt(number).encode()) for number in "123")
        writer.write(first + second[:20])
        assert b"MSA|AA|1" in await busy.readuntil(b"\x1c\r")
        draining = asyncio.create_task(context.drain())
        assert await idle.read() == b""
        with pytest.raises(ConnectionRefusedError):
            await asyncio.open_connection("127.0.0.1", context.port)
        assert not draining.done()
        writer.write(second[20:] + third)
        assert re.findall(rb"MSA\|AA\|\d", await busy.read()) == [b"MSA|AA|2"]
        await draining
        writer.close()
        idle_writer.close()
    assert len(context.cluster.values()) == 2


async def test_a_lost_fencing_token_reaches_the_worker_unwrapped():
    async def submit(_submissions):
        raise Fenced

    async with listening() as context:
        context.submit = submit
        assert await replies(context, adt()) == []
        with pytest.raises(Fenced):
            await context.task


@pytest.mark.parametrize(
    ("message", "code", "condition"),
    [
        ("hello", "AR", "100"),
        (adt(""), "AR", "101"),
        (adt(type_="ORU^R01"), "AR", "200"),
        (adt(type_="ORU^R01", modes="|||AL"), "CR", "200"),
        (adt(body="broken line"), "AE", "102"),
        (adt(body="broken line", modes="|||ER|NE"), "CE", "102"),
        (adt("2") + adt("3"), "AE", "100"),
        (adt("0", body="PID|1||43"), "AE", "205"),
        (adt(body="NTE|" + "x" * 2000), "AE", "207"),
    ],
)
async def test_a_refused_message_gets_a_negative_acknowledgement(message, code, condition):
    async with listening("types: [ADT]", message_bytes_max=1024) as context:
        _, refused, following = await replies(context, adt("0"), message, adt("9"))
    assert (refused["MSA.F1"], refused["ERR.F3"], following["MSA.F1"]) == (code, condition, "AA")
    assert len(context.cluster.values()) == 2
    assert len(context.cluster.bad) == (message != "hello")


@pytest.mark.parametrize(
    ("fields", "modes", "codes"),
    [
        ("", "|||AL|NE", ["CA"]),
        ("", "|||NE|AL", ["AA"]),
        ("", "|||NE|NE", []),
        ("ack_mode: original", "|||NE|NE", ["AA"]),
    ],
)
async def test_the_header_selects_the_acknowledgement(fields, modes, codes):
    async with listening(fields) as context:
        assert [each["MSA.F1"] for each in await replies(context, adt(modes=modes))] == codes
    assert len(context.cluster.values()) == 1


async def test_connections_are_limited_by_number_and_address():
    async with listening("connections_max: 1") as context:
        _, first = await asyncio.open_connection("127.0.0.1", context.port)
        assert await replies(context, adt()) == []
        first.close()
    assert "connections_max" in context.warnings[0]
    async with listening(senders=["192.0.2.0/24"]) as context:
        assert await replies(context, adt()) == []
    assert "senders" in context.warnings[0]


async def test_the_listener_stops_when_the_outbound_list_does_not_allow_its_port():
    async with listening() as context:
        context.client.guard.allowed = OutboundList(connectors=(f"listen:{context.port}",))
        assert context.client.listen_port().check() == ("127.0.0.1", context.port)
        context.client.guard.allowed = OutboundList(hosts=("127.0.0.1",))
        context.polls.put_nowait(None)
        with pytest.raises(StepError, match=f"--connector listen:{context.port}"):
            await context.task


async def test_mutual_tls(tmp_path):
    files = certificates.create_files(tmp_path)
    secrets = {"env:PEM": files.certificate.read_text() + files.key.read_text()}
    settings = {"tls": "verify", "ca": str(files.ca), "secrets": secrets}
    async with listening(certificate="env:PEM", **settings) as context:
        url = f"mllps://127.0.0.1:{context.port}"
        with pytest.raises(StepError):
            await testing.run_operation(await opened(url=url, **settings), SEND, document())
        assert context.cluster.values() == []
    async with listening(certificate="env:PEM", tls="verify", secrets=secrets) as context:
        client = await opened(url=f"mllps://127.0.0.1:{context.port}", **settings)
        await testing.run_operation(client, SEND, document())
    assert context.cluster.values()[0]["PID"][0]["f5"] == [{"c1": "Zoë|&"}]


async def test_the_sender_classifies_its_failures():
    async def failure(**call):
        with pytest.raises(StepError) as raised:
            await testing.run_operation(client, SEND, document(), **call)
        return raised.value

    assert testing.make_step(SEND).effect is Effect.ONCE
    async with listening("types: [ORU]") as context:
        client = await opened(url=f"mllp://127.0.0.1:{context.port}")
        with pytest.raises(StaleToken):
            await failure(fence=testing.Fence(down=True))
        assert context.cluster.bad == []
        rejected = await failure()
        assert (rejected.error_class, rejected.error_code) == (ErrorClass.PERMANENT, "hl7_ar")
        assert rejected.facts["response"]["errors"][0]["code"] == "200"
        context.dies_at = context.calls
        assert (await failure()).error_class is ErrorClass.TRANSIENT_UNKNOWN
        with pytest.raises(testing.TriggerCrashed):
            await context.task
    assert (await failure()).error_class is ErrorClass.TRANSIENT_DEFINITE


@asynccontextmanager
async def receiver(*codes, header="", closes=True):
    """Yield a client and the frames that its receiver gets. It answers the first with `codes`."""
    frames, done = [], asyncio.Event()

    async def serve(reader, writer):
        stream = FrameReader(reader, 10_000)
        with suppress(EOFError, OSError):
            while not (frames and closes):
                await stream.start()
                frames.append(await stream.content())
                for code in codes if len(frames) == 1 else ():
                    writer.write(
                        frame(f"MSH|^~\\&|||||||ACK|r|P|2.5{header}\rMSA|{code}|1\r".encode())
                    )
        writer.close()
        done.set()

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        yield await opened(url=f"mllp://127.0.0.1:{server.sockets[0].getsockname()[1]}"), frames
        await done.wait()


async def send(client, modes, fields=""):
    accept, application = modes.split("|")
    message = {"MSH": {"f9": "ADT", "f10": "1", "f15": accept, "f16": application}}
    return await testing.run_operation(client, f"{SEND[:-1]}, {fields}}}", message)


@pytest.mark.parametrize(
    ("charset", "content"),
    [
        ("utf-8", adt(body='OBX|1|FT|^^|\\H\\a\\N\\ \\E\\H\\E\\\\X0A\\||"" ').encode()),
        ("utf-8", adt().rstrip("\r").encode("utf-8-sig")),
        ("utf-8", adt().replace("\r", "\r\n").encode() + b"\r\n"),
        ("windows-1252", adt(body="PID|Zoë €\\X80\\").encode("windows-1252")),
        ("windows-1252", adt(modes="||||||UNICODE UTF-8", body="PID|ë").encode("windows-1252")),
    ],
)
async def test_a_relayed_message_arrives_byte_for_byte(charset, content):
    async with listening(f"charset: {charset}") as context:
        reader, writer = await asyncio.open_connection("127.0.0.1", context.port)
        writer.write(frame(content))
        await reader.readuntil(b"\x1c")
        writer.close()
    [value] = json.loads(json.dumps(context.cluster.values(), sort_keys=True))
    async with receiver("AA") as (client, frames):
        await testing.run_operation(client, SEND, value)
    assert frames == [content]


@pytest.mark.parametrize(
    ("modes", "codes", "fields", "outcome"),
    [
        ("AL|AL", ("CA", "AA"), "", "AA"),
        ("AL|AL", ("CA",), "", "CA, but no application acknowledgement arrived within ack_wait"),
        ("AL|AL", ("CA", "AE"), "ack_mode: original", "CA"),
        ("AL|NE", ("CA",), "ack_mode: strict", "CA"),
        ("AL|ER", ("CA",), "ack_mode: strict", "CA"),
        ("ER|ER", (), "", "no reply"),
        ("NE|NE", (), "", "no reply"),
    ],
)
async def test_the_sender_waits_for_the_replies_that_the_header_requests(
    modes, codes, fields, outcome
):
    async with receiver(*codes) as (client, frames):
        assert (await send(client, modes, fields)).detail == f"ADT^ 1 -> {outcome}"
    assert len(frames) == 1


@pytest.mark.parametrize(
    ("modes", "codes", "fields", "error_code"),
    [
        ("AL|AL", ("CA", "AE"), "", "hl7_ae"),
        ("AL|ER", ("CA", "AR"), "", "hl7_ar"),
        ("ER|NE", ("CE",), "", "hl7_ce"),
        ("NE|NE", ("AE",), "", "hl7_ae"),
        ("AL|AL", ("CA",), "ack_mode: strict", "invalid_ack"),
        ("SU|NE", (), "", "unreachable"),
    ],
)
async def test_a_later_or_unrequested_rejection_fails_the_step(modes, codes, fields, error_code):
    async with receiver(*codes) as (client, _):
        with pytest.raises(StepError) as raised:
            await send(client, modes, fields)
    assert raised.value.error_code == error_code


@pytest.mark.parametrize("modes", ["NE|NE", "ER|ER"])
async def test_a_silent_receiver_may_keep_the_connection_open(modes):
    async with receiver(closes=False) as (client, frames):
        assert (await send(client, modes, "ack_wait: 10ms")).values == (None,)
    assert len(frames) == 1


async def test_an_application_acknowledgement_gets_the_commit_that_it_requests():
    async with receiver("CA", "AA", header="|||AL|NE", closes=False) as (client, frames):
        await send(client, "AL|AL")
    assert [each.split(b"\r")[1] for each in frames[1:]] == [b"MSA|CA|r"]


@pytest.mark.server
async def test_medplum_client():
    async with listening("types: [ADT]") as context:
        codes = await medplum_server.send(context.port, adt(), adt(), adt("2", type_="ORU^R01"))
    assert codes == ["AA", "AA", "AR"]
    assert len(context.cluster.values()) == 1


@pytest.mark.server
async def test_medplum_server():
    async with medplum_server.running("hl7") as server:
        client = await opened(url=f"mllp://127.0.0.1:{server.port}")
        (reply,) = (await testing.run_operation(client, SEND, document())).values
        assert reply["MSA"][0]["f3"] == [{"c1": "Zoë|&"}]
        with pytest.raises(StepError, match="answered AE: unknown ward"):
            await testing.run_operation(client, SEND, document("AE", "unknown ward"))


class TestConformance(testing.Conformance):
    connectors, triggers = ("mllp",), ("mllp.listen",)
    not_applicable: ClassVar = {
        "gap": "The sender keeps a message until it is acknowledged.",
        "step_login": "MLLP has no passwords.",
        "trigger_login": "MLLP has no passwords.",
    }

    async def read(self, *messages):
        async with listening() as context:
            await replies(context, *messages)
        return context

    async def round_trip(self):
        message = adt(body=f"PID|1||9007199254740993||{testing.SAMPLE_TEXT}")
        (value,) = (await self.read(message)).cluster.values()
        async with receiver("AA") as (client, frames):
            await testing.run_operation(client, SEND, value)
        yield testing.RoundTrip([message.encode()], frames)

    async def refusal(self):
        async with receiver("CA", "AE|1|unknown patient") as (client, _):
            yield testing.Refusal(send(client, "AL|AL"), "unknown patient")

    async def duplicate(self):
        yield testing.Duplicate(await self.read(adt(), adt()))

    async def order(self):
        context = await self.read(adt("1"), adt("2"))
        yield testing.Order(
            context.cluster, ["1", "2"], lambda value: value["MSH"][0]["f10"][0]["c1"]
        )

"""`edi.send` and `edi.receive` against the real state machine, and the views of their rows."""

import asyncio
import itertools
import json
from dataclasses import replace
from unittest import mock

import pytest

from molecule.component.contract import TableChange
from molecule.component.http.paging import page_key
from molecule.connectors.edi import parsed_input
from molecule.engine.protocol.instructions import Confirmed
from molecule.model.codec.shared_values import EQUAL_ROWS_RULES
from molecule.model.errors import InvalidConfig, InvalidInput, StepError
from molecule.node.monitoring.edi_exchanges import count_overdue
from molecule.node.queries.partners import PartnerQueries
from molecule.rehearsal.in_memory_cluster import InMemoryCluster
from molecule.sdk.testing import make_call, make_client, make_context, make_document, make_step
from molecule.worker.node_client.table_batches import TableBatches

INVOICE = {"message": {"e1": "810"}, "segments": [{"tag": "BIG", "e2": "I-1"}]}
INVOIC = {"message": {"e2": {"c1": "INVOIC", "c2": "D"}}, "segments": [{"tag": "BGM", "e2": "é"}]}
SECRETS = {"env:USER": "SHOP7", "env:WORD": "OPEN", "env:LONG": "much-too-long-to-fit"}
ORDERS = "ST*850*0001~BEG*00*SA*A~SE*3*0001~ST*850*0002~BEG*00*SA*B~SE*3*0002~"
UNH = "UNH+1+ORDERS:D:96A:UN'BGM+220+A'UNT+3+1'"


def isa(body, number=7, groups=1):
    return (
        f"ISA*00*{'':10}*00*{'':10}*ZZ*{'ACME':15}*ZZ*{'SHOP':15}*260301*1200*^*00501*"
        f"{number:09}*0*P*:~{body}IEA*{groups}*{number:09}~"
    )


def x12(body=ORDERS, number=7, code="PO"):
    group = f"GS*{code}*SALES*DESK*20260301*1200*5*X*005010X1~{body}GE*{body.count('ST*')}*5~"
    return isa(group, number)


def functional(*bodies, kind="997"):
    sets = (
        f"ST*{kind}*{at:04}~{body}SE*{body.count('~') + 2}*{at:04}~"
        for at, body in enumerate(bodies, 1)
    )
    return x12("".join(sets), code="FA")


def edifact(body=UNH):
    return f"UNB+UNOC:3+ACME+SHOP+260301:1200+R7'{body}UNZ+1+R7'"


def contrl(body):
    count = body.count("'") + 2
    return edifact(f"UNH+1+CONTRL:D:3:UN'{body}UNT+{count}+1'")


class Died(Exception):
    pass


class Shop:
    """Runs steps as the engine does. Its worker dies after cluster command number `dies_after`."""

    execution, types = "e1", None

    def __init__(self, dies_after=0, **settings):
        self.cluster = InMemoryCluster("e1", "dev", at_ms=1)
        self.state = self.cluster._machine.state
        self.queries = PartnerQueries(state=lambda: self.state, page_size_max=500)
        self.started, self.commands, self.dies_after = {}, 0, dies_after
        self.keys, self.checkpoints = itertools.count(), itertools.count(1)
        self.steps = {}
        self.define("send", "receive")
        self.configure(**settings)

    def define(self, *names, **fields):
        for name in names:
            step = {"type": f"edi.{name}", "connection": "acme", **fields}
            self.steps[name] = make_step(json.dumps(step)).component
        return self

    def configure(self, **settings):
        base = {"standard": "x12", "local_id": "SHOP", "partner_id": "ACME", "transport": "out"}
        self.partner = make_client("edi", json.dumps(base | settings), SECRETS)
        return self.partner

    async def table(self, change, *, effect_key):
        return await self.answer(await self.cluster.calls.table(change, effect_key=effect_key))

    async def apply(self, command, effect_key):
        return await self.answer(await self.cluster.calls._apply(command, effect_key))

    async def read_rows(self, reads):
        return await TableBatches(self.apply, EQUAL_ROWS_RULES).read(reads)

    async def write_rows(self, writes, *, effect_key):
        return await TableBatches(self.apply, EQUAL_ROWS_RULES).write(writes, effect_key)

    async def start(self, process, document, *, effect_key):
        assert self.started.setdefault(effect_key, document.value) == document.value
        return await self.answer(process)

    async def answer(self, result):
        await asyncio.sleep(0)
        self.commands += 1
        if self.commands == self.dies_after:
            raise Died
        return result

    async def run(self, name, value, partner=None, **properties):
        step, key = self.steps[name], f"e1/{next(self.keys)}"
        document = replace(make_document(value), properties=properties)
        request, values, page = step.prepare(document, make_context()), [], 0
        while request is not None:
            call = replace(make_call(page_key(key, page)), cluster=self)
            try:
                reply = await step.perform(partner or self.partner, request, call)
            except Died:
                self.cluster.next_owner()
                continue
            self.types = reply.types if reply.values else self.types
            self.cluster.confirm(tuple(Confirmed(each, "sent") for each in reply.cluster_effects))
            self.cluster.checkpoint(next(self.checkpoints))
            request, values, page = reply.next_request, [*values, *reply.values], page + 1
        self.failed, self.detail = reply.failed_records, reply.detail
        return values

    @property
    def sent(self):
        return [content.decode("latin-1") for content in self.started.values()]

    @property
    def errors(self):
        return [each.code for each in self.failed]

    async def exchanges(self, **query):
        return (await self.queries.exchanges("dev/ACME", query))["items"]

    async def states(self, direction):
        return [each["state"] for each in await self.exchanges() if each["direction"] == direction]


async def test_orders_are_output_and_acknowledged_with_a_997():
    shop = Shop()
    orders = await shop.run("receive", x12().encode())
    assert [each["segments"][0]["e3"] for each in orders] == [[{"c1": "A"}], [{"c1": "B"}]]
    assert list(orders[0]) == ["interchange", "group", "message", "segments"]
    [sent] = shop.sent
    assert f"*ZZ*{'SHOP':15}*ZZ*{'ACME':15}*" in sent
    assert "*00501*000000001*0*P*:~GS*FA*DESK*SALES*" in sent
    assert sent.endswith(
        "*1*X*005010~ST*997*0001~AK1*PO*5~AK2*850*0001~AK5*A~AK2*850*0002~AK5*A~AK9*A*2*2*2~"
        "SE*8*0001~GE*1*1~IEA*1*000000001~"
    )
    assert not shop.errors


@pytest.mark.parametrize(
    "content",
    [
        "\ufeff" + x12().replace("~", "~\r\n") + "\x1a",
        x12().replace("~", "\n").replace("*", "|").rstrip(),
        "\r\n".join(x12()[at : at + 80] for at in range(0, len(x12()), 80)),
    ],
    ids=["windows", "other delimiters", "wrapped"],
)
async def test_other_forms_of_an_interchange_give_the_same_messages(content):
    shop = Shop()
    assert await shop.run("receive", content.encode()) == await Shop().run("receive", x12())
    assert not shop.errors


async def test_a_999_and_a_requested_ta1():
    shop = Shop(acknowledge_with=999)
    await shop.run(
        "receive", x12("ST*837*0001*005010X1~BHT*0019~SE*3*0001~").replace("*0*P*", "*1*P*")
    )
    assert shop.sent[0].endswith("*0*P*:~TA1*000000007*260301*1200*A*000~IEA*0*000000001~")
    assert (
        "*X*005010X231A1~ST*999*0001*005010X231A1~AK1*PO*5*005010X1~AK2*837*0001*005010X1~IK5*A~"
        "AK9*A*1*1*1~SE*6*0001~"
    ) in shop.sent[1]


@pytest.mark.parametrize(
    ("old", "new", "accepted", "answer", "tolerance"),
    [
        ("SE*3*0002", "SE*9*0002", 1, "AK5*R*4~AK9*P*2*2*1~", "wrong_counts"),
        ("SE*3*0002", "SE*3*0009", 1, "AK5*R*3~", "wrong_control_numbers"),
        ("*0002", "*0001", 1, "AK5*R*23~", "reused_control_numbers"),
        ("SE*3*0001~", "", 1, "AK5*R*2~", None),
        ("BEG*00*SA*B", "?", 1, "AK2*850*0002~AK3*ZZZ*2**1~AK5*R*5~", None),
        ("GE*2*5", "GE*3*5", 0, "AK9*R*3*2*0*5~", "wrong_counts"),
        ("GE*2*5", "GE*2*6", 0, "AK9*R*2*2*0*4~", "wrong_control_numbers"),
        ("GE*2*5~", "", 0, "AK9*R*2*2*0*3~", None),
        ("IEA*1", "IEA*2", 0, "*R*021~", "wrong_counts"),
        ("IEA*1*0", "IEA*1*1", 0, "*R*001~", "wrong_control_numbers"),
        ("IEA*1*000000007~", "", 0, "*R*023~", None),
        ("IEA", "REF*1~IEA", 0, "*R*024~", None),
        ("*P*:", "*T*:", 0, "*R*020~", "wrong_usage"),
    ],
)
async def test_a_defect_is_rejected_unless_tolerated(old, new, accepted, answer, tolerance):
    shop, content = Shop(), x12().replace(old, new)
    assert len(await shop.run("receive", content)) == accepted
    [sent], [failed] = shop.sent, shop.failed
    assert answer in sent
    assert (failed.code, failed.value) == ("edi_invalid", content)
    if tolerance:
        assert tolerance in failed.message
        # A completely rejected interchange can be redriven.
        shop = Shop() if accepted else shop
        shop.configure(tolerate=[tolerance])
        assert len(await shop.run("receive", content)) == 2
        assert "AK9*A" in shop.sent[-1]
        assert not shop.errors


@pytest.mark.parametrize(
    ("content", "accepted", "answer"),
    [
        (edifact(), 1, "CONTRL:D:3:UN'UCI+R7+ACME+SHOP+7'UCM+1+ORDERS:D:96A:UN+7'UNT+4+"),
        (edifact().replace("UNOC:3", "UNOC:4"), 1, "CONTRL:4:1:UN'"),
        (edifact().replace("UNT+3", "UNT+4"), 0, "+7'UCM+1+ORDERS:D:96A:UN+4+29'"),
        (edifact().replace("BGM", "b"), 0, "+4+18'UCS+2+15'"),
        (edifact().replace("UNZ+1+R7", "UNZ+1+R8"), 0, "UCI+R7+ACME+SHOP+4+28'UNT"),
        (edifact(f"UNG+ORDERS+A+B+260301:1200+G'{UNH}UNE+1+G'"), 1, "+7'UCF+G+A+B+7'UCM+1"),
    ],
)
async def test_edifact_is_answered_with_contrl(content, accepted, answer):
    shop = Shop(standard="edifact")
    assert len(await shop.run("receive", content)) == accepted
    assert "+SHOP+ACME+" in shop.sent[0]
    assert answer in shop.sent[0]


@pytest.mark.parametrize(
    ("content", "code"),
    [
        (x12().replace("ACME", "ELSE"), "edi_unknown_partner"),
        (functional("AK1*IN*9~AK9*A*1*1*1~"), "edi_unmatched"),
        (edifact(), "edi_invalid"),
        (b"", "edi_invalid"),
    ],
)
async def test_foreign_input_is_kept_and_not_answered(content, code):
    shop = Shop()
    assert await shop.run("receive", content) == []
    assert (shop.errors, shop.sent) == ([code], [])


@pytest.mark.parametrize(("standard", "content"), [("x12", x12()), ("edifact", edifact())])
async def test_no_truncated_interchange_is_accepted(standard, content):
    shop = Shop(standard=standard)
    for length in range(len(content) - 1, 0, -3):
        assert await shop.run("receive", content[:length]) == []
        assert shop.errors == ["edi_invalid"]


async def test_a_repeat_is_dropped_and_a_reused_number_is_rejected():
    shop = Shop()
    results = await asyncio.gather(*(shop.run("receive", x12()) for _ in range(3)))
    assert sorted(map(len, results)) == [0, 0, 2]
    assert sorted(await shop.states("received")) == ["accepted", "duplicate", "duplicate"]
    assert ["AK9*A" in each for each in shop.sent] == [True] * 3
    assert await shop.run("receive", x12().replace("SA*B", "SA*C")) == []
    assert "*R*025~" in shop.sent[-1]


async def test_a_corrected_message_is_never_acknowledged_as_a_duplicate():
    shop = Shop()
    await shop.run("receive", x12().replace("SE*3*0002", "SE*9*0002"))
    assert await shop.run("receive", x12()) == []
    assert "*R*025~" in shop.sent[-1]
    assert shop.errors == ["edi_invalid"]


@pytest.mark.parametrize(
    ("answer", "expect", "state"),
    [
        (functional("AK1*IN*1~AK9*A*2*2*2~"), "functional", "accepted"),
        (functional("AK1*IN*01~AK2*810*0001~AK5*E~AK9*E*2*2*2~"), "functional", "accepted"),
        (functional("AK1*IN*1~IK5*R*5~AK9*P*2*2*1~", kind="999"), "functional", "partly_accepted"),
        (functional("AK1*IN*1~AK9*R*2*2*0*5~"), "functional", "rejected"),
        (isa("TA1*000000001*260301*1200*A*000~", groups=0), "functional", "awaiting"),
        (isa("TA1*000000001*260301*1200*A*000~", groups=0), "receipt", "accepted"),
        (isa("TA1*000000001*260301*1200*R*006~", groups=0), "functional", "rejected"),
        (contrl("UCI+1+SHOP+ACME+7'"), "functional", "accepted"),
        (contrl("UCI+1+SHOP+ACME+8'"), "functional", "awaiting"),
        (contrl("UCI+1+SHOP+ACME+4+2'"), "functional", "rejected"),
        (contrl("UCI+1+SHOP+ACME+7'UCM+0002+INVOIC+4'"), "functional", "partly_accepted"),
        (functional("AK1*IN*1~AK9*E*2*1*1~"), "functional", "partly_accepted"),
        (functional("AK1*IN*1~AK9*A*1*1*1~"), "functional", "partly_accepted"),
        (functional("AK1*IN*1~AK5*A~AK5*E~AK9*E*2*2*1~"), "functional", "accepted"),
        (functional("AK1*IN*1~AK9*A~"), "functional", "accepted"),
        (contrl("UCI+1+SHOP+ACME+3'"), "functional", "partly_accepted"),
        (contrl("UCI+1+SHOP+ACME+3'UCM+2+INVOIC:D+4'"), "functional", "partly_accepted"),
        (contrl("UCI+1+SHOP+ACME+3'UCM+1+INVOIC+4'UCM+2+INVOIC+4'"), "functional", "rejected"),
        (contrl("UCI+1+SHOP+ACME+7'UCF+1+SHOP+ACME+3'"), "functional", "partly_accepted"),
        (contrl("UCI+1+SHOP+ACME+5'"), "functional", "awaiting"),
        (contrl("UCI+1+SHOP+ACME+5'"), "receipt", "accepted"),
        (contrl("UCI+1+SHOP+ACME+5'UCM+1+INVOIC+1'"), "functional", "partly_accepted"),
        (contrl("UCI+1+SHOP+ACME+5'UCM+1+INVOIC+1'UCM+2+INVOIC+1'"), "functional", "accepted"),
        (contrl("UCI+1+SHOP+ACME+6'"), "functional", "rejected"),
    ],
)
async def test_an_acknowledgement_settles_its_exchange(answer, expect, state):
    is_x12 = answer.startswith("ISA")
    shop = Shop(standard="x12" if is_x12 else "edifact", expect=expect)
    await shop.run("send", [INVOICE if is_x12 else INVOIC] * 2)
    assert await shop.run("receive", answer) == []
    assert await shop.states("sent") == [state]
    assert shop.errors == ([] if state in ("accepted", "awaiting") else ["edi_rejected"])
    [sent] = shop.sent
    assert ("~GS*IN*SHOP*ACME*" if is_x12 else "+1++++1'UNH+0001+INVOIC:D'BGM++é'") in sent


@pytest.mark.parametrize(
    "answer",
    [
        functional("AK1*SH*1~AK9*A*2*2*2~"),
        functional("AK1*SH*1~AK9*R*2*2*0~", kind="999"),
        functional("AK1*IN*1~AK9*A*3*3*3~"),
        contrl("UCI+1+SHOP+ACME+7'UCM+1+DESADV:D+7'"),
    ],
)
async def test_an_acknowledgement_of_other_messages_with_the_same_number_settles_nothing(answer):
    is_x12 = answer.startswith("ISA")
    shop = Shop(standard="x12" if is_x12 else "edifact")
    await shop.run("send", [INVOICE if is_x12 else INVOIC] * 2)
    await shop.run("receive", answer)
    assert (await shop.states("sent"), shop.errors) == (["awaiting"], ["edi_unmatched"])


@pytest.mark.parametrize(
    ("step", "value", "outputs"), [("send", INVOICE, 1), ("receive", x12(), 2)]
)
async def test_a_death_after_any_command_loses_and_doubles_nothing(step, value, outputs):
    for dies_after in itertools.count(1):
        shop = Shop(dies_after)
        assert len(await shop.run(step, value)) == outputs
        has_died = shop.commands >= dies_after
        await shop.run("send", INVOICE)
        assert len({each.split("*")[13] for each in shop.sent}) == len(shop.sent) == 2
        assert len(await shop.states("sent")) == 2
        if not has_died:
            break
    assert dies_after > 3


def interchanges(numbers):
    return "".join(x12(number=number) for number in numbers)


def numbers_of(orders):
    return [int(each["interchange"]["e13"][0]["c1"]) for each in orders[::2]]


def acknowledgements(shop):
    """Return each control number and body, without the headers, which hold the time."""
    return [(int(each.split("*")[13]), each[106:].split("~ST*")[-1]) for each in shop.sent]


async def test_many_interchanges_are_parsed_once_and_share_table_commands():
    shop = Shop(first_control_number=1_000)
    for expected in (list(range(1, 251)), []):
        before = shop.commands
        with mock.patch.object(parsed_input, "_parse", wraps=parsed_input._parse) as parse:
            assert numbers_of(await shop.run("receive", interchanges(range(1, 251)))) == expected
        assert parse.call_count == 1
        assert shop.commands - before <= 250 + 12
    assert [number for number, _ in acknowledgements(shop)] == list(range(1_000, 1_500))


async def test_a_file_gives_the_results_of_its_separate_interchanges_despite_a_death():
    parts = [x12(number=number) for number in (1, 11, 11, 12, 13, 14, 15, 16, 17)]
    parts.append(x12(number=2).replace("SA*B", "SA*C"))
    parts[3] = parts[3].replace("IEA*1", "IEA*2")
    parts += [x12(number=13).replace("SA*B", "SA*C"), x12(number=12), x12(number=17)]

    async def receive(files, dies_after=0):
        shop = Shop(history=10)
        await shop.run("receive", interchanges([1, 2]))
        shop.commands, shop.dies_after = 0, dies_after
        orders = [order for each in files for order in await shop.run("receive", each)]
        states = sorted(await shop.states("received"))
        return shop.commands, (numbers_of(orders), acknowledgements(shop), states)

    _, expected = await receive(parts)
    assert expected[0] == [11, 13, 14, 15, 16, 17, 12]
    commands, _ = await receive(["".join(parts)])
    for dies_after in range(commands + 1):
        assert (await receive(["".join(parts)], dies_after))[1] == expected


async def test_competing_workers_accept_each_interchange_of_a_file_once():
    shop, content = Shop(), interchanges(range(1, 21))
    *results, _ = await asyncio.gather(
        *(shop.run("receive", content, shop.configure()) for _ in range(3)),
        shop.run("send", INVOICE, shop.configure()),
    )
    assert sorted(number for each in results for number in numbers_of(each)) == list(range(1, 21))
    assert sorted(number for number, _ in acknowledgements(shop)) == list(range(1, 62))


async def test_an_interchange_that_cannot_be_acknowledged_is_rejected_alone():
    shop, bad = Shop(), x12(number=2).replace("*", "|").replace("SALES", "SA*ES")
    content = x12(number=1) + bad + x12(number=3)
    assert numbers_of(await shop.run("receive", content)) == [1, 3]
    assert [number for number, _ in acknowledgements(shop)] == [1, 2]
    assert "000000002: its acknowledgement cannot be written" in shop.failed[0].message
    shop.keys = itertools.count()  # A redrive has the same effect key.
    shop.configure(acknowledge_with="none")
    assert 2 in numbers_of(await shop.run("receive", content))


async def test_a_counter_that_was_set_back_repeats_no_number():
    shop = Shop()
    await shop.run("send", INVOICE)
    counter = TableChange("edi_counters", "x12/ZZ:SHOP/ZZ:ACME/sent", "delete")
    await shop.table(counter, effect_key="x")
    with pytest.raises(StepError, match="is behind the control numbers"):
        await shop.run("send", INVOICE)


async def test_competing_workers_take_consecutive_numbers():
    shop = Shop()
    workers = [shop.configure(first_control_number=100) for _ in range(4)]
    await asyncio.gather(*(shop.run("send", INVOICE, each) for each in workers * 5))
    assert sorted(int(each.split("*")[13]) for each in shop.sent) == list(range(100, 120))


async def test_a_long_input_is_read_once_and_only_awaited_exchanges_outlive_the_history():
    shop = Shop(history=10)
    await shop.run("send", INVOICE)
    orders = await shop.run("receive", "".join(x12(number=at) for at in range(100, 160)))
    assert (len(orders), len(shop.sent)) == (120, 61)
    assert await shop.states("sent") == ["sent"] * 10 + ["awaiting"]
    await shop.run("receive", functional("AK1*IN*1~AK9*A*1*1*1~"))
    assert (len(await shop.exchanges()), shop.errors) == (20, [])


async def test_overdue_exchanges_are_counted_and_listed(monkeypatch):
    shop = Shop(expect_within="1h")
    for _ in range(3):
        await shop.run("send", INVOICE)
    await shop.table(TableChange("edi_exchanges", "x", "put", value='"awaiting"'), effect_key="x")
    await shop.run("receive", functional("AK1*IN*2~AK9*A*1*1*1~"))
    now_ms = (await shop.exchanges())[0]["at_ms"]
    assert await count_overdue(shop.state, now_ms) == {}
    assert await count_overdue(shop.state, now_ms + 3_600_001) == {("dev", "ACME"): 2}

    monkeypatch.setattr("molecule.node.queries.partners.wall_ms", lambda: now_ms + 3_600_001)
    [summary] = (await shop.queries.partners("", {}))["items"]
    assert (summary["sent"], summary["received"], summary["overdue"]) == (3, 1, 2)
    first = await shop.queries.exchanges("dev/ACME", {"state": "overdue", "limit": "1"})
    rest = await shop.exchanges(state="overdue", cursor=first["next"])
    assert [each["control_number"] for each in first["items"] + rest] == ["3", "1"]
    with pytest.raises(InvalidInput, match="overdue"):
        await shop.exchanges(state="late")


@pytest.mark.parametrize(
    ("value", "problem"),
    [
        ({"id": 1}, "must be a map with"),
        ({**INVOICE, "message": {"e1": "123"}}, "functional_id"),
        ([INVOICE, {**INVOICE, "message": {"e1": "850"}}], "same type"),
        ({**INVOICE, "segments": [{"tag": "BIG", "e1": "a~b"}]}, "delimiter"),
        (
            [{**INVOICE, "message": {"e1": "837", "e3": f"005010X22{n}"}} for n in "23"],
            "one version",
        ),
    ],
)
async def test_an_invalid_message_uses_no_number(value, problem):
    shop = Shop()
    with pytest.raises(StepError, match=problem):
        await shop.run("send", value)
    assert not shop.state.key_tables


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("tolerate", ["all"]),
        ("version", "4010"),
        ("local_id", "X" * 16),
        ("acknowledge_with", "contrl"),
    ],
)
def test_an_invalid_partner_file_names_the_setting(name, value):
    with pytest.raises(InvalidConfig, match=name):
        Shop(**{name: value})


@pytest.mark.parametrize(
    ("reference", "field", "version"),
    [
        ("005010X279A1", "", "005010X279A1"),
        ("", "version: 004010X092A1", "004010X092A1"),
        ("HOUSE RULES", "", "005010X222A1"),
    ],
)
async def test_the_group_has_the_version_of_its_messages(reference, field, version):
    shop = Shop(version="005010X222A1")
    shop.steps["send"] = make_step(f"{{type: edi.send, connection: acme, {field}}}").component
    await shop.run("send", {**INVOICE, "message": {"e1": "270", "e3": reference}})
    assert f"*{version[:5]}*000000001*" in shop.sent[0]
    assert f"*X*{version}~ST*270*" in shop.sent[0]


@pytest.mark.parametrize(
    ("version", "text", "remedy"),
    [
        ("UNOA:2", "a", {"version": "UNOB:2"}),
        ("UNOA:2", "#", {"characters": "any"}),
        ("UNOB:2", "@", {"version": "UNOC:3"}),
        ("UNOC:3", "A\nB", {"characters": "any"}),
        ("005010", "A\rB", {"characters": "any"}),
        ("005010", "é", {"charset": "utf-8"}),
    ],
)
async def test_a_character_is_sent_only_if_the_partner_accepts_it(version, text, remedy):
    settings = {"standard": "edifact" if ":" in version else "x12", "version": version}
    segments = [{"tag": "FTX", "e1": "A-1 (2%)"}, {"tag": "FTX", "e4": {"c2": text}}]
    shop, message = (
        Shop(**settings),
        (INVOIC if ":" in version else INVOICE) | {"segments": segments},
    )
    with pytest.raises(
        StepError, match=rf"message 1, segments\[1\].e4.c2: .*`{next(iter(remedy))}"
    ):
        await shop.run("send", message)
    assert not shop.state.key_tables
    shop.configure(**settings | remedy)
    await shop.run("send", message)
    assert f":{text}".encode() in next(iter(shop.started.values()))


@pytest.mark.parametrize(
    ("settings", "message", "received", "parts"),
    [
        ({"authorization": "env:USER"}, INVOICE, x12(), ["ISA*03*SHOP7     *01*OPEN      *ZZ*"]),
        (
            {"standard": "edifact", "password_qualifier": "BB", "partner_routing": "DOCK"},
            INVOIC,
            edifact(),
            ["+SHOP+ACME::DOCK+", "+OPEN:BB"],
        ),
    ],
)
async def test_every_envelope_has_the_password_and_routing(settings, message, received, parts):
    shop = Shop(password="env:WORD", **settings)
    await shop.partner.open()
    await shop.run("send", message)
    await shop.run("receive", received)
    assert [all(part in sent for part in parts) for sent in shop.sent] == [True, True]


async def test_a_password_that_does_not_fit_is_not_quoted():
    with pytest.raises(InvalidConfig, match=r"password: must have 1 to 10 printable ASCII \w+$"):
        await Shop(password="env:LONG").partner.open()

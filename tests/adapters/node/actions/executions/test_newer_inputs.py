"""A repair sends no input that a newer one has outdated. The results are judged at the target."""

import json

import pytest

from molecule.model.errors import Conflict
from molecule.node.actions.repair import input_index
from tests.adapters.node.actions.executions.test_repair_by_reading import SET_ASIDE, with_
from tests.fakes.invoice_application import open_billing

pytestmark = pytest.mark.slow

PAY = (
    "{id: pay, type: http.request, connection: api, method: POST, path: /,"
    " body: {id: '${id}', price: '${price}'}}"
)
ONCE = with_(PAY, "once_per: {payment: id}")
DUE = "{id: due, type: filter, if: paid = 0}"
RENAME = "{id: rename, type: map, to: {id: id, price: price, number: id}}"
SEEN = "{id: seen, type: dedup, key: id, window: 1d}"
BOOK = "{id: book, type: sql.insert, connection: db, table: ledger, values: {id: id, price: price}}"
PAYING = {
    "filter": [DUE, ONCE],
    "set aside": [DUE, with_(ONCE, SET_ASIDE)],
    "condition": [with_(ONCE, "when: paid = 0")],
    "mapped": [DUE, RENAME, with_(PAY, "once_per: {payment: number}")],
    "response": [DUE, with_(ONCE, "output: {into: payment}"), BOOK],
}
TABLE = {"type": "sql.watch", "connection": "db", "table": "changes", "key": "id"}
TABLE |= {"watermark": "version", "margin": "0s"}
FILES = {"type": "file.watch", "connection": "files", "pattern": "*.jsonl", "stable_for": "0s"}
FILES |= {"format": "json_lines", "after": {x: {"move": f"{x}/"} for x in ("completed", "failed")}}
FILES |= {"if_same_name": "newest"}
TRIGGERS = {
    "table": TABLE,
    "file": FILES | {"per": "event"},
    "lines": FILES | {"per": "document"},
    "webhook": {"type": "http.listen", "method": "POST", "path": "/job", "reply": "accepted"},
}


def row(id_, price=10, *, paid=0):
    return {"id": id_, "price": price, "paid": paid}


class Feed:
    """Delivers rows to the process through one kind of trigger."""

    def __init__(self, billing):
        self.billing, self.kind, self._version = billing, "", 0
        billing.sql(
            "CREATE TABLE changes (id INTEGER PRIMARY KEY, price INTEGER, paid INTEGER,"
            " version INTEGER)"
        )

    async def deploy(self, kind, *steps, **head):
        self.kind = kind
        await self.billing.deploy(*steps, trigger=TRIGGERS[kind], **head)

    async def deliver(self, *rows, refused=()):
        billing, node = self.billing, self.billing.node
        billing.refused, self._version = refused, self._version + 1
        node.node.at_ms += 10
        path = billing.folder / f"{self._version}.jsonl"
        for one in rows:
            if self.kind == "webhook":
                await node.post(one)
            elif self.kind == "table":
                values = [*one.values(), self._version]
                billing.sql("REPLACE INTO changes VALUES (?, ?, ?, ?)", values)
        if self.kind == "table":
            await node.poll()
            await node.poll()
        elif self.kind != "webhook":
            path.write_text("".join(f"{json.dumps(one)}\n" for one in rows))
        while path.exists():
            await node.poll()
            await node.settle()
        await node.settle()
        billing.refused = ()

    @property
    def payments(self):
        return sorted((one["id"], one["price"]) for one in self.billing.records)


@pytest.fixture
async def feed(tmp_path):
    async with open_billing(tmp_path) as billing:
        yield Feed(billing)


async def cancel_and_correct(feed):
    await feed.deliver(row(1), row(2), row(3, 2000), row(4), refused=[2, 3, 4])
    await feed.deliver(row(2, paid=1), row(3, 20), refused=[3])


@pytest.mark.parametrize(
    ("trigger", "kind"),
    [*((one, "filter") for one in TRIGGERS if one != "file"), *(("file", one) for one in PAYING)],
)
async def test_no_cancelled_invoice_or_old_amount_is_paid(feed, trigger, kind):
    await feed.deploy(trigger, *PAYING[kind])
    await cancel_and_correct(feed)
    questions = " ".join(await feed.billing.repair())
    assert "--rows current" in questions
    assert "payment 2 is outdated by e" in questions
    assert set(feed.payments) <= {(1, 10), (3, 20), (4, 10)}
    assert await feed.billing.repair(rows="current") == []
    assert feed.payments == [(1, 10), (3, 20), (4, 10)]
    assert await feed.billing.open_failures() == 0
    if kind == "response":
        assert feed.billing.rows("ledger") == feed.payments


async def test_the_operator_can_send_the_stored_input(feed):
    await feed.deploy("lines", *PAYING["filter"])
    await cancel_and_correct(feed)
    assert await feed.billing.repair(rows="stored") == []
    assert (2, 10) in feed.payments


@pytest.mark.parametrize("trigger", ["table", "webhook"])
async def test_the_trigger_or_track_names_the_record_of_a_step_without_a_key(feed, trigger):
    options = {"track": {"invoice": "id"}} if trigger == "webhook" else {}
    await feed.deploy(trigger, DUE, PAY, options=options)
    await cancel_and_correct(feed)
    assert len(await feed.billing.repair()) == 2
    assert await feed.billing.repair(rows="current") == []
    assert feed.payments == [(1, 10), (3, 20), (4, 10)]


async def test_separate_events_of_one_record_are_all_sent(feed):
    await feed.deploy("table", DUE, with_(PAY, "once_per: {change: '[id, version]'}"))
    await cancel_and_correct(feed)
    assert await feed.billing.repair() == []
    assert feed.payments == [(1, 10), (2, 10), (3, 20), (3, 2000), (4, 10)]


@pytest.mark.parametrize("trigger", TRIGGERS)
async def test_a_resent_record_needs_no_question(feed, trigger):
    await feed.deploy(trigger, *PAYING["filter"])
    await feed.deliver(row(1), row(2), refused=[1, 2])
    await feed.deliver(row(2), row(5), refused=[2])
    assert await feed.billing.repair() == []
    assert feed.payments == [(1, 10), (2, 10), (5, 10)]


async def test_the_newest_of_several_corrections_counts(feed):
    await feed.deploy("webhook", *PAYING["filter"])
    for price in (30, 20, 10):
        await feed.deliver(row(1, price), refused=[1])
    assert len(await feed.billing.repair(rows="current")) == 0
    assert feed.payments == [(1, 10)]


@pytest.mark.parametrize("kind", ["filter", "set aside"])
@pytest.mark.parametrize("change", [row(1, paid=1), row(1, 20)], ids=["cancelled", "corrected"])
async def test_a_late_resend_after_a_change_is_a_question(feed, kind, change):
    await feed.deploy("webhook", *PAYING[kind])
    for one in (row(1), change, row(1)):
        await feed.deliver(one, refused=[1])
    for rows in ({}, {"rows": "current"}):
        assert "payment 1 has different values" in (await feed.billing.repair(**rows))[-1]
        assert feed.payments == []
    assert (await feed.billing.repair(rows="stored"), feed.payments) == ([], [(1, 10)])


async def test_a_late_resend_that_is_repaired_alone_is_a_question(feed):
    await feed.deploy("webhook", *PAYING["set aside"])
    for one in (row(1), row(1, paid=1), row(1)):
        await feed.deliver(one, refused=[1])
    newest = (await feed.billing.node.read("deadletters"))["items"][0]
    with pytest.raises(Conflict, match="payment 1 has different values"):
        await feed.billing.node.act("redrive", newest["id"])


@pytest.mark.parametrize("kind", PAYING)
async def test_a_file_that_cancels_its_own_row_is_a_question(feed, kind):
    await feed.deploy("file", *PAYING[kind])
    await feed.deliver(row(1), row(1, paid=1), refused=[1])
    assert "payment 1 has different values" in (await feed.billing.repair())[0]
    assert feed.payments == []


@pytest.mark.parametrize("steps", [*PAYING.values(), [DUE, SEEN, RENAME, ONCE]])
async def test_a_repeated_row_of_a_file_needs_no_question(feed, steps):
    await feed.deploy("file", *steps)
    await feed.deliver(row(1), row(1), row(2, paid=1), refused=[1])
    assert (await feed.billing.repair(), feed.payments) == ([], [(1, 10)])


async def test_a_record_that_its_correction_has_paid_needs_no_question(feed):
    await feed.deploy("webhook", *PAYING["filter"])
    await feed.deliver(row(1, 2000), refused=[1])
    await feed.deliver(row(1, 20))
    assert (await feed.billing.repair(), feed.payments) == ([], [(1, 20)])


@pytest.mark.parametrize("way", ["resume", "retry", "redrive"])
async def test_every_command_notices_an_input_that_has_not_yet_run(feed, way):
    node = feed.billing.node
    await feed.deploy("webhook", *PAYING["set aside" if way == "redrive" else "filter"])
    feed.billing.refused = [1]
    failed = await node.post(row(1))
    await node.settle()
    feed.billing.refused = ()
    newer = await node.post(row(1, paid=1))
    letters = [one["id"] for one in (await node.read("deadletters"))["items"]]
    command = {
        "resume": lambda: node.act("resume_execution", failed),
        "retry": lambda: node.retry(failed),
        "redrive": lambda: node.act("redrive", *letters),
    }[way]
    with pytest.raises(Conflict, match=f"payment 1 is outdated by {newer}"):
        await command()
    await node.settle()
    assert feed.payments == []


@pytest.mark.parametrize("trigger", ["webhook", "file"])
async def test_a_key_is_compared_before_a_lookup(feed, trigger):
    lookup = (
        "{id: find, type: sql.query, connection: db, statement: SELECT 1 AS one,"
        " rows: one, output: {into: found}}"
    )
    await feed.deploy(trigger, DUE, lookup, ONCE)
    await cancel_and_correct(feed)
    assert "payment 2 is outdated" in (await feed.billing.repair())[0]
    assert await feed.billing.repair(rows="current") == []
    assert feed.payments == [(1, 10), (3, 20), (4, 10)]


async def test_a_long_file_is_compared(tmp_path):
    async with open_billing(tmp_path, batch_rows=2) as billing:
        feed = Feed(billing)
        await feed.deploy("file", *PAYING["set aside"])
        await cancel_and_correct(feed)
        assert await billing.repair(rows="current") == []
        assert feed.payments == [(1, 10), (3, 20), (4, 10)]


async def test_a_condition_hides_no_row_of_a_long_file(tmp_path):
    async with open_billing(tmp_path, batch_rows=2) as billing:
        feed = Feed(billing)
        await feed.deploy("file", *PAYING["condition"])
        await feed.deliver(row(1), refused=[1])
        await feed.deliver(*map(row, range(5, 10)), row(1, paid=1))
        assert "--rows stored" in (await billing.repair())[0]
        assert 1 not in billing.paid


async def test_an_input_that_cannot_be_examined_is_a_question(feed, monkeypatch):
    await feed.deploy("file", *PAYING["filter"])
    await feed.deliver(row(1), refused=[1])
    await feed.deliver(*map(row, range(5, 10)))
    monkeypatch.setattr(input_index, "ROWS_MAX", 2)
    assert "cannot be compared" in (await feed.billing.repair(rows="current"))[0]
    assert 1 not in feed.billing.paid

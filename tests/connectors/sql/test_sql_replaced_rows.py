"""A failed upsert that is tried again never overwrites a later row, on real databases."""

import itertools
import os
import random
import time

import pytest

from molecule.connectors.sql.write_operation import WriteOperation
from molecule.model.codec import payload
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming import execution_ids
from molecule.model.settings.limits import Limits
from tests.connectors.sql import test_sql_batches
from tests.connectors.sql.test_sql_batches import fail_after_commit
from tests.fakes.loads import Load
from tests.fakes.node_side import OwnerDied

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database, target = test_sql_batches.database, test_sql_batches.target

UPSERT = (
    "type: sql.upsert, table: t, match: id, values: row, exactly_once: true, on_error: dead_letter"
)
KEYS = pytest.mark.parametrize("key", ["", ", effect_key: event"], ids=["generated", "own"])
ORIGIN = execution_ids.make_id(int(time.time() * 1000), 0)
_EXECUTIONS = itertools.count(100)
SHORT = {"limits": Limits(batch_rows=7)}
DIVISIONS = [("", SHORT), ("", {}), (", output: {into: reply}", {})]
"""The settings for several requests, for one, and for one per document."""


def as_retry(target, load, origin=ORIGIN):
    """Let the execution share its origin and its write log with the others of this test."""
    load.origin, load.execution = origin, f"e{next(_EXECUTIONS)}"
    load.node.write_log = vars(target).setdefault("write_log", load.node.write_log)


def submit(target, write, rows, *, between="", origin="", **options):
    """Return an execution whose input has the rows. A file's rows would get new effect keys."""
    split = "{id: rows, type: split, path: rows, max: 9999}"
    steps = f"steps: [{split}, {between}{{id: write, connection: db, {write}}}]"
    load = Load(steps, {"db": ("sql", target.settings)}, {"rows": rows}, **options)
    if origin:
        as_retry(target, load, origin)
    return load


def events(rows):
    return [{"event": f"e{at}", "row": row} for at, row in enumerate(rows)]


async def drop_check(target):
    await target.run("CREATE TABLE fixed (id integer, n integer, s varchar(9))")
    await target.run("INSERT INTO fixed SELECT * FROM t")
    await target.run("DROP TABLE t")
    await target.run("ALTER TABLE fixed RENAME TO t")


@KEYS
@pytest.mark.parametrize("seed", range(3))
async def test_a_retry_writes_the_refused_rows_that_are_not_replaced(target, key, seed):
    rng = random.Random(seed)
    pairs = [(rng.randrange(15), rng.choice((n, n, -n))) for n in range(1, 60)]
    rows = [{"id": rng.choice((id_, id_, f"0{id_}")), "n": n} for id_, n in pairs]
    given = events([[row] for row in rows] if seed == 1 else rows)
    for setting, options in (DIVISIONS[seed], DIVISIONS[seed - 1]):
        retry = await submit(
            target, UPSERT + key + setting, given, origin=ORIGIN, **options
        ).outcome()
        await drop_check(target)
    assert dict(await target.run("SELECT id, n FROM t")) == dict(pairs)
    assert not retry.dead_letters


@KEYS
async def test_a_later_row_with_other_columns_replaces_nothing(target, key):
    given = events([{"id": 1, "n": -1, "s": "a"}, {"id": 1, "s": "a"}])
    await submit(target, UPSERT + key, given, origin=ORIGIN).outcome()
    await drop_check(target)
    await submit(target, UPSERT + key, given, origin=ORIGIN).outcome()
    assert await target.run("SELECT * FROM t") == [(1, -1, "a")]


async def test_a_redrive_keeps_a_later_row(target):
    write, given = f"{UPSERT}, effect_key: event", events([{"id": 1, "n": -1}, {"id": 1, "n": 2}])
    (letter,) = (await submit(target, write, given, origin=ORIGIN).outcome()).dead_letters
    await drop_check(target)
    redrive = submit(target, write, [], origin=ORIGIN)
    redrive.input, order = payload.encode_documents(letter[:1]), redrive.order

    def at_step():
        message = order()
        message.begins_at = "write"
        return message

    redrive.order = at_step
    await redrive.outcome()
    assert await target.run("SELECT id, n FROM t") == [(1, 2)]


@KEYS
async def test_a_failover_keeps_the_row_of_a_later_request(target, key, monkeypatch):
    await target.run("DROP TABLE t")
    await target.run("CREATE TABLE t (id integer PRIMARY KEY, n integer, s text NOT NULL)")
    rows = [{"id": 10, "n": -1}, *({"id": n, "n": n, "s": "a"} for n in range(20))]
    fail_after_commit(monkeypatch, OwnerDied(), 3)
    load = submit(target, UPSERT + key, events(rows), **SHORT)
    assert (await load.outcome()).state == "COMPLETED"
    assert await target.run("SELECT id, n FROM t ORDER BY id") == [(n, n) for n in range(20)]


def failing_map(level):
    """Return a step that fails the events whose `bug` is above this level."""
    row = f"'bug > {level} ? $number(event) : row'"
    return f"{{id: m, type: map, to: {{event: event, row: {row}}}, on_error: dead_letter}}, "


def with_bugs(rows, bugs):
    return [event | {"bug": bug} for event, bug in zip(events(rows), bugs, strict=True)]


async def create_with_text_key(target, check=""):
    """Create the table with the default collation, which ignores case and accents on MariaDB."""
    await target.run("DROP TABLE t")
    await target.run(f"CREATE TABLE t (id varchar(9) PRIMARY KEY, n integer {check})")


@pytest.mark.parametrize("seed", range(6))
async def test_retries_after_failures_in_an_earlier_step_end_like_a_clean_run(target, seed):
    rng, count = random.Random(seed), 1_200 if seed == 4 else 40
    setting, options = DIVISIONS[seed % 3]
    if seed == 4:
        options = {"limits": Limits(batch_rows=200)}
    prefixes = ("a", "A", "á", "0", "")
    rows = [
        {"id": f"{rng.choice(prefixes)}{rng.randrange(count // 10)}", "n": n} for n in range(count)
    ]
    rows[5]["n"], rows[9]["id"] = -1, None
    bugs = [2 if count // 3 < n < count * 0.7 else rng.choice((0, 0, 1, 2)) for n in range(count)]
    given = with_bugs([[row] for row in rows] if seed in (1, 3) else rows, bugs)
    tables = []
    for origin, levels in (("", [2]), (ORIGIN, [0, 1, 2, 2])):
        await create_with_text_key(target, "CHECK (n >= 0)")
        for level in levels:
            outcome = await submit(
                target,
                UPSERT + setting,
                given,
                between=failing_map(level),
                origin=origin,
                **options,
            ).outcome()
            assert outcome.state == "COMPLETED", outcome.error
        tables.append(await target.run("SELECT n FROM t ORDER BY id"))
    assert tables[0] == tables[1]
    assert 1 <= len(outcome.dead_letters) <= 2  # A later row may have replaced the negative one.


SEEDS = range(int(os.environ.get("MOLECULE_RETRY_SEEDS", "6")))
"""Set the variable for a longer run."""


@pytest.mark.parametrize("seed", SEEDS)
async def test_partial_rows_that_fail_in_several_ways_end_like_a_clean_run(target, seed):
    """In each run, the map fails some rows and the database refuses some others."""
    rng = random.Random(seed)
    given = []
    for n in range(30):
        row = {"id": rng.randrange(6)} | rng.choice(({"n": n}, {"s": f"s{n}"}, {"n": n, "s": "s"}))
        faults = [*rng.choices(("map", "database"), k=rng.randrange(4)), "", "", "", ""]
        given.append({"row": row, "faults": faults})
    for run in range(4):
        setting, options = rng.choice(DIVISIONS)
        row = f'faults[{run}] = "database" ? $merge([row, {{"n": -1}}]) : row'
        row = f'faults[{run}] = "map" ? $number(faults[{run}]) : {row}'
        step = f"{{id: m, type: map, to: {{row: '{row}'}}, on_error: dead_letter}}, "
        options = options | {"origin": ORIGIN}
        outcome = await submit(target, UPSERT + setting, given, between=step, **options).outcome()
        # A bad value that a later row has replaced is no longer sent.
        assert len(outcome.dead_letters) <= sum(bool(one["faults"][run]) for one in given)
    model = {}
    for row in (one["row"] for one in given):
        model[row["id"]] = model.get(row["id"], {"id": 0, "n": None, "s": "d"}) | row
    assert set(await target.run("SELECT * FROM t")) == {tuple(r.values()) for r in model.values()}


@KEYS
async def test_a_refused_row_replaces_an_earlier_one_that_only_the_retry_sends(target, key):
    given = with_bugs([{"id": 1, "n": 1}, {"id": 1, "n": -2}], [1, 0])
    for level in (0, 1):
        await submit(
            target, UPSERT + key, given, between=failing_map(level), origin=ORIGIN
        ).outcome()
    await drop_check(target)
    await submit(target, UPSERT + key, given, between=failing_map(1), origin=ORIGIN).outcome()
    assert await target.run("SELECT n FROM t") == [(-2,)]


async def test_a_replaced_row_is_written_if_its_transaction_also_has_the_last_one(target):
    """The first row frees a unique value, which another key then uses for a moment."""
    await target.run("CREATE UNIQUE INDEX t_n ON t (n)")
    pairs = [(1, 1), (2, 2), (2, 7), (1, 2), (1, 3)]
    given = with_bugs([{"id": id_, "n": n} for id_, n in pairs], [1, 1, 1, 0, 1])
    for level in (0, 1):
        retry = await submit(
            target, UPSERT, given, between=failing_map(level), origin=ORIGIN
        ).outcome()
    assert not retry.dead_letters
    assert await target.run("SELECT id, n FROM t ORDER BY id") == [(1, 3), (2, 7)]


@pytest.mark.parametrize("setting", ["", DIVISIONS[2][0]])
async def test_the_written_row_remains_if_the_last_one_is_refused_again(target, setting):
    given = with_bugs([{"id": 1, "n": n} for n in (1, 2, -3)], [1, 0, 0])
    for level in (0, 1):
        load = submit(
            target,
            UPSERT + setting,
            given,
            between=failing_map(level),
            origin=ORIGIN,
        )
        outcome = await load.outcome()
    assert len(outcome.dead_letters) == 1
    assert await target.run("SELECT n FROM t") == [(2,)]


@pytest.mark.parametrize("setting", ["effect_key: event", "when: row.n < 3"])
async def test_a_retry_does_not_count_on_a_row_that_will_not_be_written(target, setting):
    last = 3 if setting.startswith("when") else -1
    given = [{"event": e, "row": {"id": 1, "n": n}} for e, n in (("a", -1), ("b", 2), ("a", last))]
    for _ in range(2):
        await submit(target, f"{UPSERT}, {setting}", given, origin=ORIGIN).outcome()
        await drop_check(target)
    assert await target.run("SELECT n FROM t") == [(2,)]


async def test_a_refused_event_may_be_corrected_later_in_its_list(target):
    given = [{"event": e, "row": {"id": 1, "n": n}} for e, n in (("a", -1), ("b", 2), ("a", 3))]
    await submit(target, f"{UPSERT}, effect_key: event, output: {{into: reply}}", given).outcome()
    assert await target.run("SELECT n FROM t") == [(3,)]


@KEYS
async def test_only_the_replaced_rows_of_a_documents_list_are_left_out(target, key):
    first = [{"id": 1, "n": -1, "s": "a"}, {"id": 2, "n": 2}, {"id": 3, "n": 3}]
    given = events([first, [{"id": 1, "n": 4}, {"id": 2, "N": 5}]])
    for _ in range(2):
        await submit(target, UPSERT + key, given, origin=ORIGIN).outcome()
        await drop_check(target)
    assert set(await target.run("SELECT * FROM t")) == {(1, 4, "a"), (2, 5, "d"), (3, 3, None)}


async def test_a_row_that_is_written_after_a_failover_follows_the_refused_one(target):
    write = f"{{id: write, connection: db, {UPSERT}}}"
    steps = f"steps: [{{id: b, type: foreach, steps: [{write}]}}]"
    for execution in ("e1", "e2"):
        given = events([{"id": 1, "n": -1}, {"id": 1, "n": 2}])
        limits = Limits(effects_per_checkpoint_max=1)
        load = Load(steps, {"db": ("sql", target.settings)}, *given, limits=limits)
        as_retry(target, load)
        load.die_at(lambda _, load=load: load.attempts == 1 and bool(load.node.dead_letters))
        await load.outcome()
        assert load.attempts == (2 if execution == "e1" else 1)
        await drop_check(target)
    assert await target.run("SELECT n FROM t") == [(2,)]


async def test_the_retry_of_a_try_block_keeps_the_later_row(target):
    await target.run("DROP TABLE t")
    await target.run("CREATE TABLE t (id integer PRIMARY KEY, n integer, s text NOT NULL)")
    write = f"{{id: write, connection: db, {UPSERT.replace('dead_letter', 'continue')}}}"
    body = f"[{write}, {{id: f, type: raise, code: X}}]"
    catch = "[{steps: [{id: s, type: stop}]}]"
    steps = f"steps: [{{id: b, type: try, retries: 1, delay: 0s, body: {body}, catch: {catch}}}]"
    given = events([{"id": 1, "n": 1}, {"id": 1, "n": 2, "s": "a"}])
    load = Load(steps, {"db": ("sql", target.settings)}, *given)
    await load.outcome()
    assert await target.run("SELECT n FROM t") == [(2,)]


@pytest.mark.parametrize("database", ["mariadb"], indirect=True)
async def test_a_table_without_transactions_keeps_the_later_row(target):
    await target.run("ALTER TABLE t ENGINE = MyISAM")
    given = with_bugs([{"id": 1, "n": 1, "s": "a"}, {"id": 1, "n": 2}], [1, 0])
    for level in (0, 1):
        await submit(target, UPSERT, given, between=failing_map(level), origin=ORIGIN).outcome()
    assert await target.run("SELECT * FROM t") == [(1, 2, "a")]


@KEYS
@pytest.mark.parametrize("ids", [("a0B", "a0b"), ("007", "7"), ("a ", "a"), ("é", "e")])
async def test_only_the_database_equates_keys(target, key, ids):
    given = events([{"id": ids[0], "n": -1}, {"id": ids[1], "n": 2}])
    await create_with_text_key(target)
    await submit(target, UPSERT, given).outcome()
    clean = await target.run("SELECT n FROM t ORDER BY n")
    await create_with_text_key(target, "CHECK (n >= 0)")
    await submit(target, UPSERT + key, given, origin=ORIGIN).outcome()
    await create_with_text_key(target)
    await target.run(f"INSERT INTO t VALUES ('{ids[1]}', 2)")
    retry = await submit(target, UPSERT + key, given, origin=ORIGIN).outcome()
    assert await target.run("SELECT n FROM t ORDER BY n") == clean
    assert not retry.dead_letters


async def test_a_row_that_met_an_outage_does_not_replace_a_later_one(target, monkeypatch):
    perform = WriteOperation.perform

    async def unavailable(self, client, request, call):
        if request.body["n"] == 1:
            raise StepError("down", error_class=ErrorClass.TRANSIENT_DEFINITE)
        return await perform(self, client, request, call)

    write = f"{UPSERT}, output: {{into: reply}}, retry: {{max: 0}}"
    given = events([{"id": 1, "n": 1}, {"id": 2, "n": 1}, {"id": 1, "n": 2}])
    with monkeypatch.context() as patch:
        patch.setattr(WriteOperation, "perform", unavailable)
        assert len((await submit(target, write, given, origin=ORIGIN).outcome()).dead_letters) == 2
    await submit(target, write, given, origin=ORIGIN).outcome()
    assert await target.run("SELECT id, n FROM t ORDER BY id") == [(1, 2), (2, 1)]


@pytest.mark.parametrize(
    "step",
    [
        "WRITE, effect_key: event}",
        "{id: b, type: foreach, steps: [WRITE}]}",
        ("{id: b, type: try, each: true, body: [WRITE}], catch: [{steps: [{id: s, type: stop}]}]}"),
    ],
    ids=["own key", "foreach", "try"],
)
async def test_a_retry_keeps_the_later_row_in_any_block(target, step):
    step = step.replace("WRITE", f"{{id: write, connection: db, {UPSERT}")
    given = with_bugs([{"id": 1, "n": 1}, {"id": 1, "n": 2}], [1, 0])
    for level in (0, 1):
        load = Load(
            f"steps: [{failing_map(level)}{step}]", {"db": ("sql", target.settings)}, *given
        )
        as_retry(target, load)
        await load.outcome()
    assert await target.run("SELECT n FROM t") == [(2,)]

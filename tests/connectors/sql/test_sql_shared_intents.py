"""The `once` writes of a short list share a transaction and an intent, with the same results."""

import random
from operator import ne

import pytest

from molecule.connectors.sql.write_operation import WriteOperation
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.connectors.sql import test_sql_batches
from tests.fakes import node_side
from tests.fakes.node_side import OwnerDied

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]
database, target = test_sql_batches.database, test_sql_batches.target
only_postgresql = pytest.mark.parametrize("database", ["postgres"], indirect=True)


def execute(statement, **parameters):
    pairs = ", ".join(f"{name}: {value}" for name, value in parameters.items())
    return f'type: sql.execute, statement: "{statement}", parameters: {{{pairs}}}'


ADD = execute("UPDATE t SET n = n + :n WHERE id = :id", id="id", n="n")
RETURNING = execute(
    "INSERT INTO t (id, n) VALUES (:id, :n) RETURNING s, n + 1 AS m", id="id", n="n"
)
INSERT = "type: sql.insert, table: t"


async def reset(target):
    await target.run("DELETE FROM t")
    await target.run("INSERT INTO t (id, n) VALUES (0, 5), (1, 5), (2, 5)")


async def table(target):
    return await target.run("SELECT id, n FROM t ORDER BY id, n")


def intents_of(load):
    """Return a set that receives the key of each intent which the execution commits."""
    seen = set()
    load.die_at(lambda _: seen.update(load.node.intents))
    return seen


def summary(outcome):
    letters = [(one[0].id, one[0].value, one[2]) for one in outcome.dead_letters]
    return outcome.state, outcome.error, outcome.documents, letters


def generate(seed):
    """Return a write and its rows, of which some fail only after the earlier ones."""
    chance = random.Random(seed)
    amounts = chance.choice([(1, 2, 3), (-4, 1, 2, 3), (-9, -1, 1, 4)])
    rows = [
        {"id": chance.randrange(4), "n": chance.choice(amounts)}
        for _ in range(chance.randint(2, 14))
    ]
    on_error = chance.choice(["", *(f", on_error: {x}" for x in ("fail", "dead_letter", "drop"))])
    when = chance.choice(["", "", ", when: id != 1"])
    writes = [ADD, INSERT, f"{ADD}, output: {{into: result}}", RETURNING, f"{INSERT}, returning: s"]
    return writes[seed % len(writes)] + on_error + when, rows


class Commits:
    """Counts the transactions that wrote rows, and loses the response to one of them."""

    def __init__(self, monkeypatch):
        self.keys, self.lost_at, self.error = [], 0, None
        self.singles, self.has_lost_single_result = set(), False
        write = WriteOperation._write

        async def counted(operation, client, bodies, call, *, alone):
            written = await write(operation, client, bodies, call, alone=alone)
            self.keys.append(call.effect_key)
            (self.singles.add if alone else self.singles.discard)(call.effect_key)
            if len(self.keys) == self.lost_at:
                raise self.error
            return written

        monkeypatch.setattr(WriteOperation, "_write", counted)

    async def outcome_with_operator(self, load):
        """Answer each question truthfully. Return the outcome and the number of questions."""
        self.keys.clear()
        questions, self.has_lost_single_result = 0, False
        while (outcome := await load.outcome()).state == "IN_DOUBT":
            for key, (intent, answer) in load.node.intents.items():
                questions += answer not in ("done", "not_done")
                self.has_lost_single_result |= key in self.keys and key in self.singles
                load.node.intents[key] = intent, "done" if key in self.keys else "not_done"
        return outcome, questions


@pytest.mark.parametrize("write", [ADD, INSERT, RETURNING, f"{ADD}, output: replace"])
async def test_a_short_list_needs_one_intent_and_no_table(target, write):
    await reset(target)
    load = target.load(write, [{"id": n % 3, "n": 1} for n in range(300)])
    intents = intents_of(load)
    assert len((await load.outcome()).documents) == 300
    assert len(intents) == 1
    assert await target.run("SELECT sum(n) FROM t") == [(315,)]
    with pytest.raises(Exception, match="molecule_effects"):
        await target.run("SELECT * FROM molecule_effects")


@pytest.mark.parametrize("seed", range(15))
async def test_generated_lists_give_the_results_of_single_writes(target, monkeypatch, seed):
    write, rows = generate(seed)
    commits = Commits(monkeypatch)
    await reset(target)
    alone = await target.load(f"{write}, intents_per_commit: 1", rows).outcome()
    expected = summary(alone), await table(target)

    async def check(load, questions_max):
        await reset(target)
        outcome, questions = await commits.outcome_with_operator(load)
        found = summary(outcome)
        if questions and commits.has_lost_single_result:
            # As ever, a document that was written alone continues without its lost result.
            assert sum(map(ne, found[2], expected[0][2])) <= 1
            assert len(found[2]) == len(expected[0][2])
            found = (*found[:2], expected[0][2], found[3])
        assert (found, await table(target)) == expected
        assert questions <= questions_max

    def crashing(point, *, before):
        load = target.load(write, rows)

        def is_chosen(message):
            passed.append(message.WhichOneof("kind"))
            return len(passed) == point

        load.die_at(is_chosen, before=before)
        return load

    passed = []
    await check(crashing(0, before=False), 0)
    messages, transactions = len(passed), len(commits.keys)
    for point in range(1, messages):
        passed.clear()
        await check(crashing(point, before=bool((point + seed) % 2)), 1)
    lost = StepError("timed out", error_class=ErrorClass.TRANSIENT_UNKNOWN, error_code="timed_out")
    for commits.lost_at in range(1, transactions + 1):
        commits.error = lost if (commits.lost_at + seed) % 2 else OwnerDied()
        await check(target.load(write, rows), 1)


async def test_an_abandoned_group_has_a_dead_letter_for_each_row(target, monkeypatch):
    commits = Commits(monkeypatch)
    commits.lost_at, commits.error = 1, OwnerDied()
    load = target.load(ADD, [{"id": n, "n": 1} for n in range(5)])
    assert (await load.outcome()).state == "IN_DOUBT"
    ((key, (intent, _)),) = load.node.intents.items()
    assert intent.target == "db: sql.execute: 5 documents in one transaction"
    load.node.intents[key] = intent, "fail"
    assert [one[0].value["id"] for one in (await load.outcome()).dead_letters] == list(range(5))


async def test_each_row_has_its_own_intent_during_an_upgrade(target, monkeypatch):
    monkeypatch.setattr(node_side, "RULES_VERSION", 12)
    load = target.load(ADD, [{"id": n, "n": 1} for n in range(5)])
    intents = intents_of(load)
    assert (await load.outcome()).state == "COMPLETED"
    assert len(intents) == 5


@only_postgresql
async def test_a_row_cannot_rely_on_a_later_one_through_a_deferred_constraint(target):
    await target.run(
        "ALTER TABLE t ADD PRIMARY KEY (id), "
        "ADD FOREIGN KEY (n) REFERENCES t (id) DEFERRABLE INITIALLY DEFERRED"
    )
    write = execute("INSERT INTO t (id, n) VALUES (:id, :n)", id="id", n="n")
    rows = [{"id": 1, "n": 1}, {"id": 2, "n": 3}, {"id": 3, "n": 1}, {"id": 4, "n": 3}]
    outcome = await target.load(write, rows).outcome()
    assert [one[0].value["id"] for one in outcome.dead_letters] == [2]
    assert await target.ids() == [1, 3, 4]


@only_postgresql
async def test_rows_that_conflict_only_within_a_transaction_are_all_written(target):
    await target.run("ALTER TABLE t ADD at timestamptz DEFAULT now(), ADD UNIQUE (id, at)")
    write = execute("INSERT INTO t (id, n) VALUES (:id, :n)", id="id", n="n")
    outcome = await target.load(write, [{"id": 1, "n": n} for n in range(6)]).outcome()
    assert (outcome.state, await target.ids()) == ("COMPLETED", [1] * 6)


@only_postgresql
async def test_a_statement_that_changes_no_rows_keeps_its_own_transaction(target):
    load = target.load(execute("SELECT pg_notify('c', 'm'), :id", id="id"), [{"id": 1}] * 3)
    intents = intents_of(load)
    assert (await load.outcome()).state == "COMPLETED"
    assert len(intents) == 3


async def test_each_row_keeps_its_count(target):
    await reset(target)
    rows = [{"id": n, "n": 1} for n in (1, 7, 2)]
    outcome = await target.load(f"{ADD}, output: {{into: result}}", rows).outcome()
    assert [one["result"]["rows"] for one in outcome.values] == [1, 0, 1]


@only_postgresql
async def test_each_statement_keeps_all_its_returned_rows_with_their_types(target):
    await reset(target)
    returning = "RETURNING id, n / 4.0 AS part, DATE '2026-01-31' AS day, 'null'::jsonb AS j"
    write = execute(f"UPDATE t SET n = 7 WHERE id < :id {returning}", id="id")
    write += ", output: {into: result}"
    rows = [{"id": n} for n in (2, 0, 1, 9)]
    together = await target.load(write, rows).outcome()
    assert together == await target.load(f"{write}, intents_per_commit: 1", rows).outcome()
    assert [len(one["result"].get("returned", ())) for one in together.values] == [2, 0, 1, 3]


@pytest.mark.parametrize("write", [ADD, RETURNING])
async def test_the_statements_of_a_loop_share_their_intents(target, write, monkeypatch):
    monkeypatch.setattr("molecule.engine.operations.batching.loop_batches._REQUESTS_MS", 10**9)
    await reset(target)
    load = target.load(write, [{"id": n % 3, "n": 1} for n in range(200)], loops=True)
    intents = intents_of(load)
    assert len((await load.outcome()).documents) == 200
    assert await target.run("SELECT sum(n) FROM t") == [(215,)]
    assert len(intents) <= 4


async def test_a_long_list_keeps_its_results_after_a_crash(target, monkeypatch):
    commits = Commits(monkeypatch)
    commits.lost_at, commits.error = 2, OwnerDied()
    load = target.load(RETURNING, [{"id": n, "n": n} for n in range(1_200)])
    outcome, questions = await commits.outcome_with_operator(load)
    assert [one["m"] for one in outcome.values] == list(range(1, 1_201))
    assert (questions, await target.ids()) == (1, list(range(1_200)))
    assert len(commits.keys) <= 4


async def test_a_list_still_warns_about_a_missing_where(target):
    await reset(target)
    load = target.load(execute("UPDATE t SET n = :n", n="n"), [{"n": 1}, {"n": 2}])
    await load.outcome()
    assert "has no WHERE" in load.warnings

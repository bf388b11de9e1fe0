"""The table steps share commands on a list, and give the results of one command per document."""

import itertools

import pytest

from molecule.engine.operations import operation_progress
from tests.fakes.load_history import LoadHistory

PUT = "{id: put, type: table.put, table: t, key: k, value: '${n}', if: absent%s}"
GET = "{id: get, type: table.get, table: t, key: k%s}"
DELETE = "{id: delete, type: table.delete, table: t, key: k, if: present%s}"
TRY = "{id: t, type: try, each: true, body: [%s], catch: [{steps: [%s]}]}"
STOP = ", on_error: fail"
SET_ASIDE = ", on_error: dead_letter"


async def run(steps, keys, dies_after=0):
    """Return the outcome, the rows of the table and the number of table commands."""
    history, commands = LoadHistory(), itertools.count(1)
    rows = [{"k": key, "n": n} for n, key in enumerate(keys)]
    load = history.load(f"steps: [{', '.join(steps)}]", {"unused": ("file", "{root: /a}")}, *rows)
    load.die_at(
        lambda message: (
            any(each.HasField("use_table") for each in message.word.commands)
            and next(commands) == dies_after
        )
    )
    outcome, tables = await load.outcome(), history.machine.state.key_tables.values()
    stored = {key: int(row.value) for table in tables for key, row in table.rows.items()}
    return outcome, stored, next(commands) - 1


async def test_a_list_takes_two_commands_for_each_500_documents():
    outcome, stored, commands = await run([PUT % "", GET % ""], map(str, range(1_100)))
    assert outcome.values == list(stored.values()) == list(range(1_100))
    assert commands == 12


@pytest.mark.parametrize(
    ("steps", "keys", "expected"),
    [
        ([PUT % ""], "abcbd", {"a": 0, "b": 1, "c": 2, "d": 4}),
        ([PUT % STOP], "abcbd", {"a": 0, "b": 1, "c": 2}),
        ([PUT % STOP], ["a", "b", None, "c"], {"a": 0, "b": 1}),
        ([PUT % SET_ASIDE], [*"abb", "x" * 5_000, *"cd"], {"a": 0, "b": 1, "c": 4, "d": 5}),
        ([PUT % ", when: n % 2 = 0", GET % SET_ASIDE], [*"abc", ""], {"a": 0, "c": 2}),
        ([PUT % ", when: n < 3", DELETE % f", when: n > 2{STOP}"], "abcabac", {"c": 2}),
        ([TRY % (PUT % "", GET % "")], "abac", {"a": 0, "b": 1, "c": 3}),
    ],
)
async def test_a_bad_row_and_a_death_change_nothing(steps, keys, expected, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(operation_progress, "upcoming", lambda *_: [])
        singly, stored, _ = await run(steps, keys)
    assert stored == expected
    for dies_after in (0, 2, 3):
        assert (await run(steps, keys, dies_after))[:2] == (singly, expected)

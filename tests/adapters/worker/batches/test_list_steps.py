"""List steps give the same documents and errors on long lists, however often they spill."""

import json
import random

import pytest

from molecule.component.batches import external_sort
from molecule.component.batches.external_sort import ExternalSort
from molecule.engine.control import unpacking
from molecule.worker.spilling.spill import Spill
from tests.fakes.loads import Load, same_with_and_without_batches

ROWS = 1_100
READ = "{id: read, type: file.read, connection: files, path: rows.jsonl, format: json_lines}"


@pytest.fixture(autouse=True)
def tiny_memory(monkeypatch):
    monkeypatch.setattr(external_sort, "MEMORY_BYTES_MAX", 20_000)


@pytest.fixture
def files(tmp_path):
    pick = random.Random(7).choice
    rows = [
        {
            "n": n,
            "key": pick([None, "", "7", 7, *range(300)]),
            "side": pick("ab"),
            "text": pick(["", "a", "a\0", "ab", "é", "\U0001f600", "\uffff", None]),
            "amount": pick(["1.10", "-2", 3, 0.1, 2.0, None, 10**25]),
            "late": n if n < 1_050 else pick(["x", [n]]),
        }
        | ({"extra": {"b": n % 2, "a": [1]}} if n > 1_020 and n % 3 else {})
        for n in range(ROWS)
    ]
    (tmp_path / "rows.jsonl").write_text("".join(f"{json.dumps(row)}\n" for row in rows))
    return {"files": ("file", f"{{root: {tmp_path}}}")}


def process(*steps):
    named = (f"{{id: s{index}, {step}}}" for index, step in enumerate(steps))
    return "steps:\n" + "".join(f"  - {step}\n" for step in (READ, *named))


FOLDS = (
    "count: c, sum: {s: amount, t: n}, min: {lo: amount}, max: {hi: text}, average: {av: amount}, "
    "first: {f: extra}, last: {l: text}"
)
SQL = "type: sql.transform, statement: 'SELECT %s'"
JOIN = "type: join, others: side = 'b', by: key, set: {'other[]': n}"


@pytest.mark.parametrize(
    ("steps", "error"),
    [
        ([f"type: aggregate, {FOLDS}"], ""),
        ([f"type: aggregate, by: {{k: key}}, {FOLDS}"], ""),
        (["type: aggregate, by: {k: key, a: amount}, list: {rows: $, e: extra}"], ""),
        (["type: aggregate, by: {k: 'n % 2 ? key : [key]'}, count: c"], ""),
        (["type: aggregate, by: {k: side}, to: {c: $count($)}"], ""),
        (
            ["type: set, set: {p: side}", "type: aggregate, by: {k: n}, list: {p: $properties.p}"],
            "",
        ),
        (["type: aggregate, by: {k: key}, sum: {s: late}"], "must return numbers"),
        (["type: aggregate, by: {k: key}, max: {s: late}"], "cannot be compared"),
        (["type: aggregate, by: {k: extra}, count: c"], ""),
        (["type: aggregate, sum: {s: late + 1}"], "late + 1"),
        (["type: sort, by: [{by: text, order: descending}, {by: amount, as: number}]"], ""),
        (["type: sort, by: [extra.b, {by: amount, as: number, order: descending}, text]"], ""),
        (["type: set, set: {p: side}", "type: sort, by: [{by: n, order: descending}]"], ""),
        (["type: sort, by: [key, late]"], "by"),
        ([f"{JOIN}, missing: keep, unmatched_others: keep"], ""),
        ([f"{JOIN}, missing: drop, rows: all"], ""),
        ([f"{JOIN}, missing: drop, rows: one"], "expected one match"),
        ([f"{JOIN}, missing: drop, max: 50"], "more than 50"),
        ([f"{JOIN}, on: amount"], "nothing matches"),
        ([JOIN], "by: document"),
        (["type: join, table: sides, by: side, missing: keep, set: {name: name}"], ""),
        (["type: distinct, key: \"'a' & amount\""], ""),
        (["type: filter, if: n > 3", "type: distinct, key: side"], ""),
        (["type: map, to: {a: $random(), b: $random()}"], ""),
        (["type: distinct, key: key"], "non-empty string"),
        ([SQL % "* FROM documents ORDER BY rowid DESC"], ""),
        (["type: map, to: side", SQL % "value FROM documents"], ""),
        ([SQL % "n FROM documents" + ", rows_max: 1050"], "rows_max"),
        ([SQL % "n FROM documents" + ", columns: {late: BIGINT}"], "not a valid BIGINT"),
        ([SQL % "n FROM documents" + ", columns: {side: UUID}"], "statement: Conversion"),
        ([SQL % "sum(i) FROM range(1e13::BIGINT) r(i)" + ", time_max: 300ms"], "timed out"),
        (["type: set, set: {p: \"'x'\", q: $properties.none}"], ""),
    ],
)
async def test_a_long_list_gives_the_same_outcome(files, steps, error, monkeypatch):
    if not error:
        monkeypatch.delattr(unpacking, "unpack")
    tables = {"tables/sides.csv": "side,name\na,Ours\n"}
    outcome = await same_with_and_without_batches(process(*steps), files, files=tables)
    assert error in outcome.error
    assert bool(outcome.documents) == (not error), outcome.error


async def test_a_full_outer_join_outputs_the_unmatched_of_both_sides():
    inputs = [{"side": side, "key": key} for side, key in ("b1", "a2", "b2", "a3")]
    join = "others: side = 'b', by: key, set: {with: side}, missing: keep, unmatched_others: keep"
    steps = f"steps: [{{id: s, type: split, path: rows}}, {{id: j, type: join, {join}}}]"
    outcome = await Load(steps, {}, {"rows": inputs}).outcome()
    assert outcome.values == [inputs[1] | {"with": "b"}, inputs[3], inputs[0]]


@pytest.mark.parametrize("seed", range(8))
def test_the_external_sort_agrees_with_sorting_in_memory(seed, monkeypatch):
    generator = random.Random(seed)
    monkeypatch.setattr(external_sort, "_RUNS_PER_MERGE", generator.randint(2, 9))
    records = [(generator.randrange(50), at, {"at": at}) for at in range(seed * 300)]
    sort = ExternalSort(Spill(memory_bytes_max=1_000).put)
    for start in range(0, len(records), 13):
        sort.add(records[start : start + 13], generator.randrange(200))
    assert list(sort) == sorted(records)

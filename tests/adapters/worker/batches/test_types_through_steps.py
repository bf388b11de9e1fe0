"""Every registered step keeps the types of the fields that it does not change.

Only `script` may match values. The rows are generated, with short values and equal decoys.
"""

import random
import re
from itertools import count
from unittest.mock import AsyncMock, Mock

import pytest

from molecule.data.rows.row_batches import Rows
from molecule.model.codec import payload
from molecule.model.types.value_matching import TypeSource
from molecule.steps.transform import sql_database, sql_subprocess
from tests.components.builders import a_context, a_step
from tests.fakes.batched_execution import BatchedExecution
from tests.fakes.executions import a_process, documents
from tests.fakes.keyed_execution import KeyedExecution, Replica
from tests.generated.cases import registry
from tests.generated.runs import uses_cluster

pytestmark = pytest.mark.slow
TYPES = {"amount": "numeric(50,2)", "at": "timestamptz(9)", "photo": "bytea"}
ROWS = [
    {"n": 1, "amount": "9.00", "at": "2026-03-01T10:00:00.123456789+00:00", "photo": "/9g="},
    {"n": 2, "amount": "1" * 48 + ".50", "at": None, "photo": "AAE="},
    {"n": 3, "amount": "100.00", "at": "2026-03-02T10:00:00+00:00"},
]
VALUES = {
    "numeric(2,1)": ["9.5", "0.0"],
    "numeric": ["0", "7", "12345678901234567890"],
    "numeric(50,2)": ["9.00", "1" * 48 + ".50"],
    "date": ["2026-03-01", "1999-12-31"],
    "timestamptz(9)": ["2026-03-01T10:00:00.123456789+00:00"],
    "uuid": ["00000000-0000-0000-0000-00000000000a"],
    "varchar(3)": ["a", "9.5"],
    "bigint": [0, 1],
    "jsonb": ["1", "null"],
    "bytea": ["AA==", "/9j/"],
}
COPY = "{amount: amount, at: at, photo: photo, decoy: decoy}"
RESTORE = "map, merge: true, to: {amount: x}"
BODY = f"[{{type: map, to: {COPY}}}]"
PARENT = "{amount: $parent.amount, at: $parent.at, photo: $parent.photo, decoy: $parent.decoy}"
PROCESSES = [
    ["aggregate, by: {n: n, amount: amount}, max: {at: at}, first: {photo: photo, decoy: decoy}"],
    [f"aggregate, by: {{n: n}}, to: {COPY}"],
    [
        "aggregate, by: {n: n}, first: {o: $}, list: {l: amount}",
        """map, to: '$merge([o, {"amount": l[0]}])'""",
    ],
    ["map, to: amount, output: {into: x}", RESTORE],
    ["map, merge: true, to: {l: '[amount]'}", "map, flatten: [l], merge: true, to: {amount: l}"],
    ["message, value: '${amount}', output: {into: x}", RESTORE],
    ["split, path: amount, output: {into: x}", RESTORE],
    [
        f"parallel, into: x, paths: {{a: [{{type: map, to: amount}}], b: {BODY}}}",
        "map, merge: true, to: {amount: x.a}",
    ],
    ["error.describe"],
    [f"guard, name: g, concurrency: 1, body: {BODY}"],
    ["respond"],
    ["table.delete, table: t, key: n"],
    ["variable.set, set: {v: amount}"],
    ["aggregate, list: {rows: $}", "split, path: rows"],
    ["assert, that: n > 0"],
    [f"branch, paths: {{a: {BODY}}}"],
    [
        "cache.add, cache: c, indexes: {n: n}",
        "map, to: {n: n}",
        "cache.find, cache: c, index: n, key: n",
        "cache.clear, cache: c",
    ],
    ["call, process: called"],
    ["combine, size: 2", "split, path: $"],
    [f"decision, if: n = 2, then: {BODY}"],
    ["dedup, key: n, window: 1h"],
    ["diff, by: n", "map, to: value"],
    ["distinct, key: n"],
    ["filter, if: n > 0"],
    [f"foreach, steps: {BODY}"],
    ["join, table: names, by: n, missing: keep, set: {name: name}"],
    ["split, path: '[$, {\"n\": n}]'", f"join, others: $exists(amount), by: n, set: {COPY}"],
    ["log, message: hello"],
    ["lookup, table: names, by: n, missing: keep, set: {name: name}"],
    [
        "map, to: {a: amount, b: at, c: photo, d: decoy}",
        "map, to: {amount: a, at: b, photo: c, decoy: d}",
    ],
    ["map, merge: true, to: {n: n + 1, amount: 'n > 0 ? amount : null'}"],
    [f"map, to: {{inner: {COPY}}}", "map, to: inner"],
    ["map, to: '$merge([$, {\"x\": 1}])'"],
    [
        "combine",
        f"map, nest: true, to: {{'rows[]': {COPY}}}, types: {{rows.at: scalar}}",
        "map, flatten: [rows], to: rows",
    ],
    ["message, value: {row: '${$}'}", "map, to: row"],
    [f"parallel, paths: {{a: {BODY}, b: {BODY}}}, into: x", "map, to: x.a"],
    ["queue.put, queue: q", "map, to: {n: n}", "queue.get, queue: q, max: 1"],
    [f"repeat, until: 'true', max: 2, steps: {BODY}"],
    ["return"],
    [f"route, by: n, paths: {{all: {{if: n > 0, steps: {BODY}}}}}"],
    ["running_total, of: n, into: total"],
    ["script, code: 'return {**document, \"x\": 1}'"],
    ["set, set: {p: amount}", "map, merge: true, to: {amount: $properties.p}"],
    ["sort, by: [n]"],
    ["split, path: '[1]'", f"map, to: {PARENT}"],
    [
        "sql.transform, statement: 'SELECT * RENAME (amount AS a) FROM documents'",
        "map, merge: true, to: {amount: a}",
    ],
    ["table.put, table: t, key: n, value: 1", "table.get, table: t, key: n, output: {into: x}"],
    [f"try, body: [{{type: raise, code: BAD}}], catch: [{{steps: {BODY}}}]"],
    ["validate, schema: {}"],
    ["wait, for: 1ms"],
]
COMPUTING = [
    *("data.charset", "data.compress", "data.decode", "data.decompress", "data.encode"),
    *("data.hash", "data.replace", "xml.combine", "xml.split", "xml.transform"),
]
EXEMPT = {
    "stop raise": "outputs nothing",
    "xml.validate notify cache.remove approval await": "outputs its input document or a reply",
    "signal.send": "outputs its input document",
    "sync": "outputs its own report",
    "dispatch collect site.send cache.get cache.put": "is a container, with tests of its own",
}


@pytest.fixture(autouse=True)
def _without_matching(request, monkeypatch):
    def refuse(*_):
        pytest.fail("a built-in step matched values")

    def in_this_process(statement, cells, **_):
        return map(sql_subprocess.checked_part, sql_database.responses(statement, cells))

    monkeypatch.setattr(sql_subprocess, "stream", in_this_process)
    if "script" not in request.node.name:
        monkeypatch.setattr(TypeSource, "typed", refuse)
        monkeypatch.setattr(TypeSource, "typed_document", refuse)


def generated(declared):
    """Return rows and their types. The decoy is text or untyped, and equals a typed field."""
    rng = random.Random(declared)
    types = {"amount": declared, "at": rng.choice(["date", "timestamptz(9)"]), "photo": "bytea"}
    rows = [{"n": n} | {at: rng.choice(VALUES[types[at]]) for at in types} for n in (1, 2, 3)]
    twin = rng.choice(list(types))
    for row in rows:
        row["decoy"] = str(row[twin])
    rows[1]["at"] = None
    if rng.random() < 0.5:
        del rows[2]["photo"]
    return rows, types | rng.choice([{}, {"decoy": "text"}])


class _Keyed(BatchedExecution, KeyedExecution):
    def __init__(self, *arguments, **options):
        super().__init__(Replica(), "e1", *arguments, **options)


def run(steps, rows, batch_rows, types=TYPES, **options):
    def numbered(text):
        numbers = count()
        return re.sub(r"\{type:", lambda _: f"{{id: s{next(numbers)}, type:", text)

    process = a_process(
        numbered("steps:\n" + "".join(f"  - {{type: {step}}}\n" for step in steps)),
        registry=registry(),
        called={"called": "trigger: {type: called}\n" + numbered(f"steps: {BODY}")},
        tables={"names": "k,name\n1,one\n"},
    )
    inputs = [one.with_value(one.value, types) for one in documents(*rows)]
    kind = _Keyed if uses_cluster(process) else BatchedExecution
    execution = kind(process, inputs, batch_rows=batch_rows, **options)
    finish = execution.run()
    assert finish.state == "COMPLETED", finish.failure
    return execution, finish.documents


def test_every_step_without_a_connection_takes_part():
    covered = {step.partition(",")[0] for steps in PROCESSES for step in steps}
    names = {name for name, step in registry().steps.items() if not step.spec.connection}
    known = {*covered, *COMPUTING, *" ".join(EXEMPT).split()}
    assert not [name for name in names - known if not name.startswith("target.")]


@pytest.mark.parametrize("batch_rows", [1, 2, 100])
@pytest.mark.parametrize("steps", PROCESSES, ids=lambda steps: steps[0].partition(",")[0])
def test_unchanged_fields_keep_their_values_and_types(steps, batch_rows):
    for rows, types in map(generated, VALUES):
        fields = Rows.of_documents(run(steps, rows, batch_rows, types)[1]).fields()
        for name in (*TYPES, "decoy"):
            assert fields[name].values == [row.get(name) for row in rows]
            assert fields[name].declared == types.get(name, ""), name


@pytest.mark.parametrize("name", COMPUTING)
def test_a_computed_value_has_no_type(name):
    example = registry().steps[name].spec.example
    step = a_step(example.config)
    given = [one.with_value(one.value, {"[]": "text"}) for one in documents(*example.given)]
    if step.spec.per == "list":
        result = step.component.process_list(given, a_context())
    else:
        result = step.component.process(given[0], a_context())
    assert not any(one.document.types for one in (result if type(result) is list else [result]))


@pytest.mark.parametrize("batch_rows", [1, 100])
@pytest.mark.parametrize(
    "steps",
    [
        ["map, to: photo"],
        ["map, to: photo", "combine", "split, path: $"],
        ["split, path: '[photo, at, n]'"],
        ["split, path: '[photo, at, n]'", "combine", "split, path: $"],
        ["split, path: '[photo, at, n]'", "aggregate, list: {l: $}", "split, path: l"],
        ["map, to: photo", "sql.transform, statement: FROM documents", "map, to: value"],
        ["""script, code: 'return [document["photo"], "text"]'""", "split, path: $"],
    ],
    ids=str,
)
def test_a_scalar_keeps_its_type(steps, batch_rows):
    first = run(steps, ROWS[:2], batch_rows)[1][0]
    assert (first.value, first.declared) == ("/9g=", "bytea")


@pytest.mark.parametrize("batch_rows", [1, 100])
def test_a_script_keeps_only_bytes_under_another_name(batch_rows):
    step = """script, code: 'return {"x" + at: one for at, one in document.items()}'"""
    for amount in ("9", "9.5", "19.50"):
        rows = [{"amount": amount, "photo": "/9g=", "decoy": "/9g="}] * 2
        output = run([step], rows, batch_rows, TYPES | {"decoy": "text"})[1][0]
        assert (output.types["xphoto"], "xamount" in output.types) == ("bytea", False)


@pytest.mark.parametrize("batch_rows", [1, 100])
@pytest.mark.parametrize(
    "step",
    [
        "map, to: {amount: $string(amount)}",
        "map, to: {amount: \"amount ?? 'none'\"}",
        "map, merge: true, to: {amount: amount & ' EUR'}",
        'script, code: \'return {"amount": "none"}\'',
        "sql.transform, statement: \"SELECT if(n = 3, 'none', amount) AS amount FROM documents\"",
    ],
)
def test_a_changed_field_loses_its_type(step, batch_rows):
    assert "amount" not in Rows.of_documents(run([step], ROWS, batch_rows)[1]).types


@pytest.mark.parametrize("batch_rows", [1, 100])
def test_a_sum_of_decimals_is_a_decimal(batch_rows):
    (total,) = run(["aggregate, sum: {total: amount}"], ROWS[::2], batch_rows)[1]
    assert (total.value, total.types) == ({"total": "109.00"}, {"total": "numeric"})


@pytest.mark.parametrize("batch_rows", [1, 100])
@pytest.mark.parametrize(
    "step",
    [
        "sort, by: [k]",
        "distinct, key: k",
        "join, table: names, by: k, missing: keep, set: {name: name}",
        "sql.transform, columns: {k: BIGINT}, statement: FROM documents",
    ],
)
def test_a_bad_key_is_rejected_alone(step, batch_rows):
    rows = [{"k": {}}, {"k": 2}, {"k": 3}]
    _, outputs = run([f"{step}, on_error: drop"], rows, batch_rows)
    assert [one.value for one in outputs] == rows[1:]


@pytest.mark.parametrize("batch_rows", [1, 100])
def test_a_field_that_every_row_lacks_is_reported_with_the_nearest_header(batch_rows):
    rows = [{"Unit Price": "1", "city": "Bonn"}] * 4 + [{"Unit Price": "1", "late": 1}]
    step = "map, to: {price: $number(unit_price), late: late, note: 'note ?? 0'}"
    execution, _ = run([step], rows, batch_rows)
    assert [note.detail for note in execution.kept.notes] == [
        "warning: no input document has the field `unit_price`; the nearest is `Unit Price`"
    ]


@pytest.mark.parametrize("batch_rows", [1, 100])
def test_a_dead_letter_keeps_its_types(batch_rows):
    execution, _ = run(["raise, when: n = 2, code: BAD, on_error: dead_letter"], ROWS, batch_rows)
    (dead_letter,) = execution.letters
    (stored,) = payload.decode_documents(payload.encode_documents([dead_letter.document]))
    assert (stored.value, stored.types) == (ROWS[1], TYPES)


async def test_a_dispatched_document_keeps_its_types_out_of_the_api():
    step, client = a_step("{type: dispatch, process: other}").component, AsyncMock()
    request = step.prepare(documents({})[0].with_value(ROWS[0], TYPES), a_context())
    await step.perform(client, request, Mock())
    content = client.dispatch.call_args.args[1]
    assert payload.decode_documents(content)[0].types == TYPES
    assert payload.without_types(content) == payload.encode_documents(documents(ROWS[0]))

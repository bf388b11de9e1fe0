"""A join reads its second source once, and never takes a failed read for a missing match."""

import json

import pytest

from molecule.model.records import field_counts
from tests.fakes.loads import Load

READ = "{id: %s, type: file.read, connection: files, path: %s, format: json_lines}"
ORDERS, CUSTOMERS = READ % ("orders", "orders.jsonl"), READ % ("customers", "customers.jsonl")
SAVE = (
    "{id: file, type: combine, format: json_lines}, "
    "{id: save, type: file.write, connection: files, path: out.jsonl, format: bytes, "
    "if_incomplete: replace}"
)


def join(settings: str = "", source: str = CUSTOMERS) -> str:
    fields = "id: match, type: join, by: customer, on: id, set: {name: name}"
    return f"{{{fields}, source: [{source}], {settings}}}"


def load(folder, steps: str, orders: list, customers: list | None, **options) -> Load:
    for name, rows in (("orders", orders), ("customers", customers)):
        if rows is not None:
            (folder / f"{name}.jsonl").write_text("".join(f"{json.dumps(one)}\n" for one in rows))
    connections = {"files": ("file", f"{{root: {folder}}}")}
    return Load(f"steps: [{ORDERS}, {steps}, {SAVE}]", connections, **options)


def saved(folder) -> list | None:
    path = folder / "out.jsonl"
    return [json.loads(line) for line in path.read_text().splitlines()] if path.exists() else None


def orders_of(*customers: int) -> list[dict]:
    return [{"n": n, "customer": customer} for n, customer in enumerate(customers)]


ADA_AND_ALAN = [{"id": 1, "name": "Ada"}, {"id": 2, "name": "Alan"}]


@pytest.mark.slow
@pytest.mark.parametrize("batches", [True, False])
@pytest.mark.parametrize(("count", "others"), [(3, 2), (3, 1_500), (1_500, 3), (1_500, 1_200)])
async def test_the_source_is_read_once_for_all_documents(tmp_path, count, others, batches):
    orders = orders_of(*(n * 7 % (others + 1) for n in range(count)))
    customers = [{"id": n, "name": f"c{n}"} for n in range(others)]
    run = load(tmp_path, join("missing: keep"), orders, customers, batches=batches)
    assert (await run.outcome()).error == ""
    assert saved(tmp_path) == [
        one | ({"name": f"c{one['customer']}"} if one["customer"] < others else {})
        for one in orders
    ]


@pytest.mark.parametrize(
    ("missing", "state", "expected"),
    [("keep", "COMPLETED", orders_of(1)), ("drop", "COMPLETED", None), ("fail", "FAILED", None)],
)
async def test_an_empty_source_follows_missing(tmp_path, missing, state, expected):
    outcome = await load(tmp_path, join(f"missing: {missing}"), orders_of(1), []).outcome()
    assert state in str(outcome.state)
    assert saved(tmp_path) == expected


@pytest.mark.parametrize("settings", ["missing: keep", "missing: keep, on_error: continue"])
@pytest.mark.parametrize(
    ("customers", "error"),
    [(None, "customers.jsonl"), ([*ADA_AND_ALAN, {"id": [3]}], "must return a string")],
)
async def test_a_failed_source_is_not_a_missing_match(tmp_path, settings, customers, error):
    outcome = await load(tmp_path, join(settings), orders_of(1, 3), customers).outcome()
    assert error in outcome.error
    assert saved(tmp_path) is None


async def test_a_try_blames_no_single_document_for_the_source(tmp_path):
    catch = "[{steps: [{id: mark, type: map, merge: true, to: {failed: 'true'}}]}]"
    steps = f"{{id: t, type: try, each: true, body: [{join('missing: keep')}], catch: {catch}}}"
    await load(tmp_path, steps, orders_of(1, 2), None).outcome()
    assert [one["failed"] for one in saved(tmp_path)] == [True, True]


async def test_an_unmatched_first_document_fails_alone(tmp_path):
    run = load(tmp_path, join("on_error: dead_letter"), orders_of(9, 2), ADA_AND_ALAN)
    outcome = await run.outcome()
    assert [letter[0].value for letter in outcome.dead_letters] == orders_of(9)
    assert saved(tmp_path) == [{"n": 1, "customer": 2, "name": "Alan"}]


async def test_documents_that_when_skips_keep_their_position(tmp_path):
    await load(tmp_path, join("when: n != 1"), orders_of(2, 9, 1), ADA_AND_ALAN).outcome()
    assert [one.get("name") for one in saved(tmp_path)] == ["Alan", None, "Ada"]


async def test_a_source_may_summarise_and_join(tmp_path):
    again = READ % ("again", "orders.jsonl")
    totals = f"{again}, {{id: sum, type: aggregate, by: {{customer: customer}}, count: orders}}"
    settings = "by: id, on: customer, set: {name: orders}"
    inner = f"{{id: inner, type: join, source: [{totals}], {settings}}}"
    await load(
        tmp_path, join("", f"{CUSTOMERS}, {inner}"), orders_of(2, 1, 2), ADA_AND_ALAN
    ).outcome()
    assert [one["name"] for one in saved(tmp_path)] == [2, 1, 2]


@pytest.mark.slow
async def test_a_long_join_survives_failovers(tmp_path):
    customers = [{"id": n, "name": f"c{n}"} for n in range(1_200)]
    run = load(tmp_path, join(), orders_of(*range(1_199, -1, -1)), customers)
    run.die_at(
        lambda message: message.HasField("word") and not run.node.ended and run.node.token < 6
    )
    assert (await run.outcome()).error == ""
    assert run.node.token > 1
    assert [one["name"] for one in saved(tmp_path)] == [f"c{n}" for n in range(1_199, -1, -1)]


def warnings_of(run: Load) -> str:
    return " ".join(field_counts.warnings(run.node.ended.tally))


LONG = pytest.param(1_500, marks=pytest.mark.slow)


@pytest.mark.parametrize("count", [1, LONG])
@pytest.mark.parametrize("settings", ["missing: keep", "missing: drop, on_error: continue"])
async def test_a_source_without_the_key_of_by_needs_on(tmp_path, settings, count):
    steps = join(settings).replace("on: id, ", "")
    outcome = await load(tmp_path, steps, orders_of(1), ADA_AND_ALAN * count).outcome()
    assert "no row of the source has `customer`, the key of `by`; set `on`" in outcome.error
    assert saved(tmp_path) is None


@pytest.mark.parametrize("count", [1, LONG])
async def test_a_source_whose_keys_are_null_does_not_need_on(tmp_path, count):
    steps = join("missing: keep").replace("on: id, ", "")
    await load(tmp_path, steps, orders_of(1), [{"customer": None}] * count).outcome()
    assert saved(tmp_path) == orders_of(1)


@pytest.mark.parametrize("count", [1, LONG])
@pytest.mark.parametrize(
    ("key", "other", "cause"),
    [
        ("C1", "C1  ", "padding"),
        ("c1", "C1", "only in case"),
        ("7", "007", "leading zeros"),
        (1, 2, "no key in common"),
        (None, 2, "no document has a key"),
        (1, None, "no row of the other side has a key"),
    ],
)
async def test_a_join_without_matches_warns(tmp_path, key, other, cause, count):
    orders = orders_of(*[key] * count)
    run = load(tmp_path, join("missing: keep"), orders, [{"id": other, "name": "Ada"}])
    await run.outcome()
    assert saved(tmp_path) == orders
    assert cause in warnings_of(run)
    assert f"0 of {count:,} documents matched" in run.warnings


@pytest.mark.parametrize(
    ("settings", "customers", "matched"),
    [("", ADA_AND_ALAN, 1), ("", [], 0), (", accept_warnings: [unmatched_keys]", [{"id": 5}], 0)],
)
async def test_an_expected_miss_does_not_warn(tmp_path, settings, customers, matched):
    run = load(tmp_path, join(f"missing: keep{settings}"), orders_of(1, 9), customers)
    await run.outcome()
    assert "unmatched_keys" not in warnings_of(run)
    assert any(f"{matched} of 2 documents matched" in one.detail for one in run.node.timeline)


async def test_a_join_with_others_warns_and_keeps_its_result(tmp_path):
    step = "{id: j, type: join, others: n = 0, by: customer, set: {m: n}, missing: keep}"
    orders = orders_of("A ", "A", "B")
    run = load(tmp_path, step, orders, None)
    await run.outcome()
    assert saved(tmp_path) == orders[1:]
    assert "padding" in warnings_of(run)


@pytest.mark.parametrize(("count", "warns"), [(1, False), (2, True)])
async def test_a_join_with_a_table_warns_about_several_documents(tmp_path, count, warns):
    step = "{id: j, type: join, table: names, by: customer, set: {name: name}, missing: keep}"
    orders = orders_of(*["7"] * count)
    run = load(tmp_path, step, orders, None, files={"tables/names.csv": "id,name\n007,Ada\n"})
    await run.outcome()
    assert saved(tmp_path) == orders
    assert ("leading zeros" in warnings_of(run)) is warns


PADDED = [
    ("C1  ", "C1", True),
    ("C1", "C1  ", True),
    ("C1  ", "C2", False),
    ("1.0", "1.00", False),
]


@pytest.mark.parametrize("count", [1, LONG])
@pytest.mark.parametrize("side", ["table", "others", "source"])
@pytest.mark.parametrize(("key", "other", "warns"), PADDED)
async def test_one_key_that_misses_for_its_padding_warns(
    tmp_path, *, side, key, other, warns, count
):
    orders = orders_of("A", *(f"unknown {n}" for n in range(count)), key)
    customers = [{"id": "A", "name": "Ada"}, {"id": other, "name": "Alan"}]
    setting = {"table": "names", "others": "$exists(id)", "source": f"[{CUSTOMERS}]"}[side]
    fields = "id: j, type: join, by: customer, on: id, set: {name: name}, missing: drop"
    step, table = f"{{{fields}, {side}: {setting}}}", f'id,name\nA,Ada\n"{other}",Alan\n'
    documents = orders + customers if side == "others" else orders
    run = load(tmp_path, step, documents, customers, files={"tables/names.csv": table})
    await run.outcome()
    assert saved(tmp_path) == [orders[0] | {"name": "Ada"}]
    assert ("trailing spaces" in warnings_of(run)) is warns


@pytest.mark.parametrize(
    ("by", "documents", "names", "warns"),
    [
        ("k", ["A"], [["A"]], True),
        ("k", ["A", "A "], [["A"], ["A "]], False),
        ("$trim(k)", ["A"], [["A", "A "]], False),
    ],
)
async def test_a_padded_line_that_is_left_over_warns(tmp_path, by, documents, names, warns):
    step = f"{{id: j, type: join, others: line, by: {by}, rows: all, set: {{'names[]': k}}}}"
    rows = [{"k": one, "line": False} for one in documents]
    run = load(tmp_path, step, rows + [{"k": one, "line": True} for one in ("A", "A ")], None)
    await run.outcome()
    assert [one["names"] for one in saved(tmp_path)] == names
    assert ("$trim" in warnings_of(run)) is warns

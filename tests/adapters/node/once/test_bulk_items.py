"""A repair sends only the items that a bulk API has refused."""

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from molecule.model.errors import MoleculeError
from tests.fakes.billing import ALL, READ

COMBINE = "{id: batch, type: combine, size: 3}"
ITEMS = "item_results: results, item_error_if: error"
MARK = (
    "{id: each, type: split, path: $}, "
    "{id: shape, type: map, to: {id: item.id, n: result.number}}, "
    "{id: mark, type: sql.insert, connection: db, table: audit}"
)
BATCH = {"name": "monday", "rows": [{"id": one} for one in ALL]}


def send(more, method="POST"):
    return f"{{id: pay, type: http.request, connection: bank, method: {method}, {more}}}"


@pytest.fixture
async def bank(lists):
    responses = {}

    def book(row):
        if row["id"] in lists.refused:
            return {"error": "closed"}
        lists.accepted.append(("pay", row))
        return {"number": row["id"] * 10}

    async def serve(request):
        body, key = await request.json(), request.headers["Idempotency-Key"]
        assert key not in responses, "an API would repeat its first response"
        responses[key] = list(map(book, body if isinstance(body, list) else body["rows"]))
        return web.json_response({"results": responses[key]}, status=207)

    async with RawTestServer(serve, host="127.0.0.1") as server:
        lists.connections["bank"] = ("http", {"base_url": f"http://127.0.0.1:{server.port}"})
        lists.refused = {1, 2, 5}
        yield lists


async def totals(bank, name):
    counts = (await bank.node.read("balance", name))["totals"]
    return counts["delivered"], counts["rejected"], counts["unexplained"]


async def repair_in_stages(bank, **options):
    for bank.refused in ({1, 2}, {1}, set()):
        outcome = await bank.node.bulk("repair", {"process": "job"}, **options)
        assert sorted(bank.sent()) == [one for one in ALL if one not in bank.refused], str(outcome)


@pytest.mark.parametrize(("on_error", "state"), [("fail", "FAILED"), ("dead_letter", "COMPLETED")])
@pytest.mark.parametrize("key", ["", "once_per: {batch: '$[0].id'}"])
async def test_only_refused_items_are_sent_again(bank, on_error, state, key):
    step = send(f"{ITEMS}, on_error: {on_error}, {key}")
    await bank.apply(READ, COMBINE, step, options="track: {invoice: id}")
    assert await totals(bank, await bank.run(state=state)) == (2, 3, 0)
    assert await bank.dead_letters() == ["item_refused"] * 3
    await repair_in_stages(bank)


async def test_an_idempotent_write_of_an_input_repeats_only_refused_items(bank):
    await bank.apply(send(f"{ITEMS}, items_field: rows", "PUT"))
    await bank.run(BATCH, state="FAILED")
    await repair_in_stages(bank)


async def test_later_steps_get_each_item_once_it_is_accepted(bank):
    await bank.apply(READ, COMBINE, send(ITEMS), MARK)
    await bank.run(state="FAILED")
    assert bank.rows("audit") == [(3, 30), (4, 40)]
    await repair_in_stages(bank)
    assert bank.rows("audit") == [(one, one * 10) for one in ALL]


@pytest.mark.parametrize(("on_error", "state"), [("fail", "FAILED"), ("dead_letter", "COMPLETED")])
@pytest.mark.parametrize("guard", ["once_per", "dedup", "diff", "dedup of items"])
async def test_a_batch_that_comes_again_repeats_and_loses_nothing(bank, guard, on_error, state):
    items = f"{ITEMS}, on_error: {on_error}"
    wrapped = f"{items}, items_field: rows"
    steps = {
        "once_per": [send(f"{wrapped}, once_per: {{batch: name}}")],
        "dedup": ["{id: new, type: dedup, key: name}", send(wrapped)],
        "diff": [
            "{id: new, type: diff, by: name}, {id: plain, type: map, to: {rows: value.rows}}",
            send(wrapped),
        ],
        "dedup of items": [READ, "{id: new, type: dedup, key: id}", COMBINE, send(items)],
    }
    await bank.apply(*steps[guard])
    assert await totals(bank, await bank.run(BATCH, state=state)) == (2, 3, 0)
    await bank.run(BATCH)
    await repair_in_stages(bank)
    await bank.run(BATCH)
    assert sorted(bank.sent()) == ALL


async def test_a_key_for_each_item_is_refused(bank):
    await bank.apply(READ, COMBINE, send(f"{ITEMS}, once_per: {{payment: id}}"))
    name = await bank.run(state="FAILED")
    assert "a bulk request has one key" in str(await bank.node.read("execution", name))
    assert bank.sent() == []


async def test_an_unexamined_207_confirms_nothing(bank):
    await bank.apply(READ, COMBINE, send("detect_errors: false"))
    name = await bank.run()
    assert await totals(bank, name) == (0, 0, 5)
    assert "some items may have been refused" in await bank.timeline(name)


@pytest.mark.parametrize("key", ["", "once_per: {batch: name}"])
async def test_a_retry_of_the_whole_input_does_not_drop_the_refused_items(bank, key):
    await bank.apply(send(f"{ITEMS}, items_field: rows, {key}"))
    await bank.run(BATCH, state="FAILED")
    await bank.node.bulk("retry")
    await repair_in_stages(bank)


async def test_the_refused_changes_of_a_diff_are_delivered_once(bank):
    changes = "{id: new, type: diff, by: id}, {id: plain, type: map, to: {id: value.id}}"
    await bank.apply(READ, changes, COMBINE, send(f"{ITEMS}, on_error: dead_letter"))
    await bank.run()
    await bank.run()
    await repair_in_stages(bank, rows="stored")
    await bank.run()
    assert sorted(bank.sent()) == ALL


@pytest.mark.parametrize("key", ["", "once_per: {batch: '$string(id)'}"])
async def test_an_item_that_the_next_run_has_delivered_is_not_sent_again(bank, key):
    unpaid = READ.replace("invoices", "invoices WHERE id NOT IN (SELECT id FROM audit)")
    await bank.apply(unpaid, COMBINE, send(f"{ITEMS}, on_error: dead_letter, {key}"), MARK)
    await bank.run()
    bank.refused = set()
    await bank.run()
    await bank.repair()
    assert sorted(bank.sent()) == ALL


@pytest.mark.parametrize(
    ("on_error", "state", "action"),
    [
        ("fail", "FAILED", "repair"),
        ("fail", "FAILED", "retry"),
        ("dead_letter", "COMPLETED", "repair"),
    ],
)
async def test_error_if_never_makes_a_repair_repeat_accepted_items(bank, on_error, state, action):
    await bank.apply(send(f"body: '${{rows}}', error_if: results.error, on_error: {on_error}"))
    await bank.run(BATCH, state=state)
    bank.refused = set()
    outcome = await bank.node.bulk(action, {"process": "job"})
    assert "must not happen twice" in str(outcome)
    assert sorted(bank.sent()) == [3, 4]


async def test_a_handler_for_errors_in_the_body_catches_a_partial_refusal(bank):
    step = send("body: '${rows}', error_if: results.error")
    handler = "{errors: [error_in_body], steps: [{id: end, type: stop}]}"
    await bank.apply(f"{{id: all, type: try, body: [{step}], catch: [{handler}]}}")
    await bank.run(BATCH)
    assert sorted(bank.sent()) == [3, 4]


@pytest.mark.parametrize(
    "more", ["retry: {max: 2, errors: [error_in_body]}", "once_per: {batch: name}"]
)
async def test_a_partial_refusal_is_not_sent_again_by_a_retry_or_a_later_run(bank, more):
    await bank.apply(send(f"body: '${{rows}}', error_if: results.error, {more}"))
    await bank.run(BATCH, state="FAILED")
    if "once_per" in more:
        bank.refused = set()
        await bank.run(BATCH, state="IN_DOUBT")
    assert sorted(bank.sent()) == [3, 4]


async def test_a_partial_refusal_stays_open_if_a_later_request_fails_otherwise(bank):
    bank.refused = {1}
    step = send("body: '${rows}', error_if: results.error, on_error: dead_letter")
    await bank.apply("{id: each, type: split, path: batches}", step)
    name = await bank.run({"batches": [BATCH, {}]})
    assert "partly_refused" in await bank.dead_letters()
    bank.refused = set()
    with pytest.raises(MoleculeError, match="must not happen twice"):
        await bank.node.retry(name)
    assert sorted(bank.sent()) == ALL[1:]


@pytest.mark.parametrize("action", ["repair", "retry", "redrive"])
async def test_a_refused_bulk_request_that_fails_alone_is_not_sent_again(lists, action):
    requests = []

    async def serve(request):
        requests.append(await request.json())
        return web.json_response({"ok": len(requests) > 1})

    async with RawTestServer(serve, host="127.0.0.1") as server:
        lists.connections["bank"] = ("http", {"base_url": f"http://127.0.0.1:{server.port}"})
        await lists.apply(READ, COMBINE, send("body: {rows: '${$}'}, error_if: ok = false"))
        await lists.run(state="FAILED")
        await lists.node.bulk(action, {"process": "job"})
        assert [row["id"] for one in requests for row in one["rows"]] == ALL


@pytest.mark.parametrize("action", ["repair", "retry"])
@pytest.mark.parametrize(
    ("steps", "asks"),
    [
        ([send("body: '${rows}', error_if: ok = false")], True),
        ([READ, COMBINE, send("body: {rows: '${$}'}, error_if: ok = false, on_error: fail")], True),
        ([send("")], True),
        ([send("error_if: ok = false, atomic: true")], False),
    ],
    ids=["list", "combined rows", "undeclared", "order with lines"],
)
async def test_a_bulk_refusal_that_names_no_item_needs_a_person(lists, steps, asks, action):
    requests = []

    async def serve(request):
        requests.append(await request.json())
        return web.json_response({"ok": len(requests) > 1})

    async with RawTestServer(serve, host="127.0.0.1") as server:
        lists.connections["bank"] = ("http", {"base_url": f"http://127.0.0.1:{server.port}"})
        await lists.apply(*steps)
        await lists.run(BATCH, state="FAILED")
        outcome = await lists.node.bulk(action, {"process": "job"})
        assert ("must not happen twice" in str(outcome), len(requests)) == (asks, 2 - asks)
        if asks:
            await lists.node.bulk(action, {"process": "job"}, repeat=True)
        assert requests[1] == requests[0]


@pytest.mark.parametrize(
    ("rows", "state", "count"), [([1], "COMPLETED", 2), ([1, 2], "IN_DOUBT", 1)]
)
async def test_the_next_run_sends_a_refused_request_unless_it_held_a_list(
    lists, rows, state, count
):
    requests = []

    async def serve(request):
        requests.append(await request.json())
        return web.json_response({"ok": len(requests) > 1})

    async with RawTestServer(serve, host="127.0.0.1") as server:
        lists.connections["bank"] = ("http", {"base_url": f"http://127.0.0.1:{server.port}"})
        await lists.apply(send("once_per: {batch: name}"))
        await lists.run({"name": "a", "rows": rows}, state="FAILED")
        await lists.run({"name": "a", "rows": rows}, state=state)
    assert len(requests) == count

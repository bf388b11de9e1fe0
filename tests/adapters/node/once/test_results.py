"""`verify` or an operator supplies a lost response, and a corrected request is not lost quietly."""

import pytest

from molecule.model.errors import InvalidInput
from tests.fakes.billing import ALL, READ, post

pytestmark = pytest.mark.slow

KEY = "once_per: {payment: id}"
MARK = (
    "{id: mark, type: sql.execute, connection: db, effect: idempotent, record_key: {mark: id}, "
    "statement: 'REPLACE INTO marks VALUES (:id, :n)', parameters: {id: id, n: paid.number}}"
)
RESULT = """result: '{"number": body.found ? 70 : 0}'"""


def pay(more="", key=KEY):
    ask = "{id: ask, type: http.request, connection: bank, path: '/${id}', output: replace}"
    verify = (
        f"verify: {{done_if: body.found, not_done_if: $not(body.found), steps: [{ask}], {more}}}"
    )
    return post(more=f"{key}, {verify}")


def marks(second):
    return [(one, second if one == 2 else one) for one in ALL]


@pytest.mark.parametrize("key", [KEY, "timeout: 5s"])
async def test_verify_supplies_the_result(lists, key):
    await lists.apply(READ, pay(RESULT, key), MARK)
    lists.unanswered = {("pay", 2)}
    await lists.run()
    assert (lists.sent(), lists.rows("marks")) == (ALL, marks(70))


async def test_the_key_keeps_the_verified_result(shop):
    await shop.apply(READ, pay(RESULT), MARK)
    shop.unanswered = {("pay", 2)}
    await shop.run()
    shop.sql("DELETE FROM marks")
    await shop.apply(READ, post(more=KEY), MARK)
    await shop.run()
    assert (shop.sent(), shop.rows("marks")) == (ALL, marks(70))


@pytest.mark.parametrize("result", ["", "result: body.absent"])
async def test_without_a_result_only_that_record_fails_until_verify_has_one(lists, result):
    await lists.apply(READ, pay(result), MARK)
    lists.unanswered = {("pay", 2)}
    await lists.run(state="FAILED")
    lists.sql("INSERT INTO invoices VALUES (6, 6)")
    await lists.run(state="FAILED")
    assert [one for one, _ in lists.rows("marks")] == [1, 3, 4, 5, 6]
    assert await lists.dead_letters() == ["result_unknown"] * 2
    await lists.apply(READ, pay(RESULT), MARK)
    await lists.run()
    assert (lists.sent(), lists.rows("marks")) == ([*ALL, 6], [*marks(70), (6, 6)])


@pytest.mark.parametrize("key", [KEY, "timeout: 5s"])
@pytest.mark.parametrize("loop", ["{}", "{{id: all, type: foreach, steps: [{}]}}"])
async def test_a_redrive_fetches_the_missing_result_and_sends_nothing(shop, key, loop):
    async def redrive():
        (letter,) = (await shop.node.read("deadletters", state="open"))["items"]
        await shop.node.act("redrive", letter["id"])
        await shop.node.settle()

    await shop.apply(READ, loop.format(f"{pay(key=key)}, {MARK}"))
    shop.unanswered = {("pay", 2)}
    await shop.run(state="FAILED")
    await redrive()
    await shop.apply(READ, loop.format(f"{pay(RESULT, key)}, {MARK}"))
    await redrive()
    assert (shop.sent(), shop.rows("marks")) == (ALL, marks(70))
    assert not (await shop.node.read("deadletters", state="open"))["items"]


async def test_a_repair_fetches_the_missing_result(shop):
    await shop.apply(READ, pay(), MARK)
    shop.unanswered = {("pay", 2)}
    await shop.run(state="FAILED")
    await shop.apply(READ, pay(RESULT), MARK)
    await shop.repair()
    assert (shop.sent(), shop.rows("marks")) == (ALL, marks(70))
    assert not (await shop.node.read("failures"))["items"]


async def test_a_step_that_can_do_without_the_result_still_runs(shop):
    await shop.apply(READ, pay(), MARK.replace("paid.number", "'paid ? paid.number : 0'"))
    shop.unanswered = {("pay", 2)}
    await shop.run()
    assert shop.rows("marks") == marks(0)


async def test_an_operator_supplies_the_result(shop):
    await shop.apply(READ, post(more=KEY), MARK)
    shop.unanswered = {("pay", 2)}
    name = await shop.run(state="IN_DOUBT")
    for answer, result in (("fail", {"number": 9}), ("done", "x" * 40_000)):
        with pytest.raises(InvalidInput, match="result"):
            await shop.node.act("resolve", name, all=answer, result=result)
    await shop.node.act("resolve", name, all="done", result={"number": 9}, reason="seen")
    await shop.node.settle()
    assert shop.rows("marks") == marks(9)
    shop.sql("DELETE FROM marks")
    await shop.run()
    assert (shop.sent(), shop.rows("marks")) == (ALL, marks(9))


async def test_a_response_that_was_too_large_to_keep_fails_only_its_record(shop):
    await shop.apply(post(more=KEY), MARK)
    shop.padding = "x" * 40_000
    await shop.run({"id": 1})
    await shop.run({"id": 1}, {"id": 2}, state="FAILED")
    assert shop.rows("marks") == [(1, 1), (2, 2)]
    assert await shop.dead_letters() == ["first_result_not_kept"]


@pytest.mark.parametrize(
    ("setting", "state", "shipped", "alerts"),
    [
        ("", "COMPLETED", [1, 1, 2], True),
        ("if_request_differs: fail", "FAILED", [1, 2], True),
        ("if_request_differs: ignore", "COMPLETED", [1, 1, 2], False),
    ],
)
async def test_a_corrected_request_is_reported(shop, setting, state, shipped, alerts):
    differing = {}
    shop.node.node.replica.add_listener(lambda entry: differing.update(entry.changes.differing))
    await shop.apply(post(more=f"{KEY}, {setting}"), post("ship"))
    await shop.run({"id": 1, "n": 1})
    name = await shop.run({"id": 1, "n": 2}, {"id": 2, "n": 1}, state=state)
    assert (shop.sent(), shop.sent("ship")) == ([1, 2], shipped)
    assert differing == ({name: ("dev", "job")} if alerts else {})
    why = str(await shop.node.read("why", name))
    assert ("left out a request that differs" in why) is (setting == "")


@pytest.mark.parametrize(("track", "record"), [("day: $now()", "payment 1"), ("line: n", "line 2")])
async def test_a_record_is_named_by_a_key_that_tells_it_from_others(shop, track, record):
    await shop.apply(post(more=KEY), options=f"track: {{{track}}}")
    await shop.run({"id": 1, "n": 1})
    why = await shop.node.read("why", await shop.run({"id": 1, "n": 2}))
    (ended,) = (one for one in why["answers"] if one["question"] == "ended")
    assert f"the record with {record} was not sent" in ended["facts"]["detail"]


DISCARDING = "{id: pay, type: http.request, connection: bank, method: POST, path: /pay, %s}"
UNLISTED = "{id: new, type: map, to: {id: id}}"


@pytest.mark.parametrize("recovery", ["redrive", "next run"])
async def test_a_discarded_response_that_is_needed_is_kept_until_output_is_set(shop, recovery):
    await shop.apply(READ, UNLISTED, DISCARDING % KEY, MARK.replace("paid.number", "number"))
    await shop.run(state="FAILED")
    assert (await shop.dead_letters(), shop.rows("marks")) == (["result_unused"] * 5, [])
    await shop.apply(READ, UNLISTED, post(more=KEY), MARK)
    await (shop.node.bulk("redrive") if recovery == "redrive" else shop.run())
    assert (shop.sent(), shop.rows("marks")) == (ALL, marks(2))


async def test_a_redrive_repeats_no_write_without_a_key_whose_response_was_kept(shop):
    await shop.apply(DISCARDING % "timeout: 5s", MARK.replace("paid.number", "number"))
    await shop.run({"id": 1}, state="FAILED")
    await shop.apply(post(more="timeout: 5s"), MARK)
    (letter,) = (await shop.node.read("deadletters", state="open"))["items"]
    await shop.node.act("redrive", letter["id"])
    await shop.node.settle()
    assert (shop.sent(), shop.rows("marks")) == ([1], [(1, 1)])

"""A step with `once_per` sends one request for each key, whichever executions get the record."""

import pytest

from molecule.node.erasure import stored_responses
from molecule.node.erasure.subject import Subject
from molecule.wire.v1 import commands_pb2 as c
from tests.fakes.billing import ALL, MARK, READ, post
from tests.fakes.node_side import OwnerDied

KEY = "once_per: {payment: id}"
PAY = post(more=KEY)
VERIFY = (
    "verify: {done_if: body.found, not_done_if: $not(body.found), steps: "
    "[{id: ask, type: http.request, connection: bank, path: '/${id}', output: replace}]}"
)
PLACES = {
    "list": PAY,
    "loop": f"{{id: all, type: foreach, concurrency: 3, steps: [{PAY}]}}",
    "children": f"{{id: all, type: foreach, spread: true, concurrency: 2, steps: [{PAY}]}}",
}
DAY_MS = 86_400_000


@pytest.mark.parametrize("place", PLACES)
async def test_overlapping_runs_pay_each_invoice_once(lists, place):
    lists.sql("INSERT INTO invoices VALUES (5, 5), (1, 1)")
    await lists.apply(READ, PLACES[place])
    await lists.node.submit({})
    await lists.node.submit({})
    await lists.run()
    assert sorted(lists.sent()) == ALL
    assert not lists.node.unfinished()


async def test_a_refused_record_is_sent_again_and_the_others_keep_their_results(lists):
    await lists.apply(READ, PAY, MARK)
    lists.refused = {("pay", 4)}
    await lists.run(state="FAILED")
    lists.refused = set()
    await lists.run()
    assert lists.sent() == [1, 2, 3, 5, 4]
    assert lists.rows("marks") == [(1, 1), (2, 2), (3, 3), (4, 5), (5, 4)]


async def test_a_bulk_write_takes_the_key_of_each_row(lists):
    await lists.apply(READ, f"{{id: add, type: sql.insert, connection: db, table: copies, {KEY}}}")
    await lists.run()
    await lists.run()
    assert lists.rows("copies") == lists.rows("invoices")


async def test_a_key_belongs_to_its_name_and_a_different_request_warns(shop):
    other = f"{post('renamed', KEY, 'pay')}, {post('mail', 'once_per: {mail: id}')}"
    await shop.apply(PAY, other=other, options="track: {invoice: id}")
    await shop.run({"id": 1, "n": 1})
    same = await shop.run({"id": 1, "n": 1}, process="other")
    changed = await shop.run({"id": "1", "n": 2})
    assert shop.sent() == shop.sent("mail") == [1]
    assert "warning" not in await shop.timeline(same)
    assert "the record with invoice 1 was not sent" in await shop.timeline(changed)
    trace = await shop.node.read("records", "", **{"track.invoice": "1"})
    assert "warning: a different" in str(trace)


async def test_the_warning_about_a_different_request_names_the_key_of_the_step(shop):
    await shop.apply(PAY)
    first = await shop.run({"id": 17, "n": 1})
    changed = await shop.run({"id": 16, "n": 1}, {"id": 17, "n": 2})
    assert (
        f"warning: the record with payment 17 was not sent, because execution {first} has sent a "
        "different request for the same record"
    ) in await shop.timeline(changed)


@pytest.mark.parametrize("key", ["n", "'[id, n]'"])
async def test_a_document_without_a_whole_key_fails(shop, key):
    await shop.apply(post(more=f"once_per: {{payment: {key}}}, on_error: dead_letter"))
    await shop.run({"id": 1}, {"id": 2, "n": None}, {"id": 3, "n": 3})
    assert shop.sent() == [3]
    assert len(await shop.dead_letters()) == 2


@pytest.mark.parametrize(("answer", "again"), [("done", []), ("not_done", [2])])
async def test_only_the_record_in_doubt_waits(lists, answer, again):
    await lists.apply(READ, PAY, post("ship"), single=PAY)
    lists.unanswered = {("pay", 2)}
    first = await lists.run({"id": 2}, process="single", state="IN_DOUBT")
    lists.unanswered = set()
    await lists.node.submit({})
    await lists.node.interleaving.advance(120)
    assert lists.sent("ship") == [1, 3, 4, 5]
    await lists.resolve(first, answer)
    assert lists.sent() == [2, 1, 3, 4, 5, *again]
    assert lists.sent("ship") == [1, 3, 4, 5, 2]


@pytest.mark.parametrize("verify", ["", VERIFY], ids=["operator", "verify"])
async def test_a_duplicate_does_not_keep_its_own_execution_from_being_resolved(shop, verify):
    await shop.apply(post(more=f"{KEY}, {verify}"), post("ship"))
    shop.unanswered = {("pay", 1)}
    name = await shop.run({"id": 1}, {"id": 1}, state="COMPLETED" if verify else "IN_DOUBT")
    if not verify:
        await shop.resolve(name, "done")
    assert (shop.sent(), shop.sent("ship")) == ([1], [1, 1])


@pytest.mark.parametrize(("answer", "paid"), [("done", [1]), ("not_done", [1, 1])])
async def test_the_next_execution_takes_over_an_unresolved_doubt(shop, answer, paid):
    await shop.apply(PAY)
    shop.unanswered = {("pay", 1)}
    await shop.node.act("cancel", await shop.run({"id": 1}, state="IN_DOUBT"))
    shop.unanswered = set()
    await shop.resolve(await shop.run({"id": 1}, state="IN_DOUBT"), "fail")
    await shop.resolve(await shop.run({"id": 1}, state="IN_DOUBT"), answer)
    await shop.run({"id": 1})
    assert shop.sent() == paid


async def test_a_key_needs_no_commit_and_survives_a_crash_at_any_of_them(lists):
    commits, fatal = [], 0

    async def count(commands):
        commits.append(commands)
        if len(commits) == fatal:
            raise OwnerDied

    lists.node.before_commit, counts = count, []
    for key in ("", KEY):
        await lists.apply(READ, post(more=f"intents_per_commit: 1, {key}"))
        await lists.run()
        counts.append(len(commits))
        commits.clear()
    assert counts[0] == counts[1]
    await lists.apply(READ, post(more=f"{KEY}, {VERIFY}"))
    while (fatal := fatal + 1) <= counts[0]:
        commits.clear()
        lists.sql("UPDATE invoices SET id = id + 3")
        await lists.run()
    assert lists.sent()[5:] == list(range(1, 6 + 3 * counts[0]))


async def test_undo_frees_only_the_key_that_its_execution_has_sent(shop):
    await shop.apply(post(more=f"{KEY}, undo: [{post('refund')}]"), post("ship"))
    await shop.run({"id": 1})
    shop.refused = {("ship", 2)}
    await shop.run({"id": 1}, {"id": 2}, state="FAILED")
    shop.refused = set()
    await shop.run({"id": 1}, {"id": 2})
    assert (shop.sent(), shop.sent("refund")) == ([1, 2, 2], [2])


async def test_only_a_repair_with_repeat_pays_again(shop):
    await shop.apply(PAY)
    await shop.run({"id": 1}, {"id": 1})
    completed = {"process": "job", "state": "COMPLETED"}
    await shop.node.bulk("retry", completed, repeat=True)
    assert shop.sent() == [1, 1]
    assert "repeats_record" in await shop.timeline(shop.node.started[-1].execution)
    shop.refused = {("pay", 1)}
    await shop.node.bulk("retry", completed, repeat=True)
    shop.refused = set()
    await shop.run({"id": 1})
    await shop.node.bulk("retry", completed)
    assert shop.sent() == [1, 1]


@pytest.mark.parametrize(("setting", "days"), [("", 400), ("once_for: 3d", 3)])
async def test_a_key_expires(shop, setting, days):
    await shop.apply(post(more=f"{KEY}, {setting}"))
    for wait_days, paid in ((0, [1]), (days - 1, [1]), (2, [1, 1])):
        shop.node.node.at_ms += wait_days * DAY_MS
        await shop.run({"id": 1})
        assert shop.sent() == paid


async def test_a_full_store_refuses_only_new_keys(shop, monkeypatch):
    await shop.apply(PAY)
    await shop.run({"id": 1})
    name = await shop.node.submit({"id": 1}, {"id": 2})
    monkeypatch.setattr(type(shop.node.node.state.keyed), "has_room", lambda *_: False)
    await shop.node.settle()
    assert (await shop.node.read("execution", name))["error_code"] == "stored_keys_max"
    assert "already sent" in await shop.timeline(name)
    assert shop.sent() == [1]


@pytest.mark.parametrize("cause", ["erased", "large"])
async def test_a_key_outlasts_its_result(shop, cause):
    await shop.apply(PAY, MARK, other=PAY)
    shop.padding = "x" * 40_000 * (cause == "large")
    first = await shop.run({"id": 1})
    if cause == "erased":
        erasure = c.EraseData(environment="dev", executions=[first])
        await shop.node.node.commit_command(erase_data=erasure)
    await shop.run({"id": 1}, process="other")
    assert "first_result_not_kept" in await shop.timeline(await shop.run({"id": 1}, state="FAILED"))
    assert (shop.sent(), shop.rows("marks")) == ([1], [(1, 1)])


async def test_a_response_is_found_by_its_content_for_erasure(shop):
    await shop.apply(PAY)
    await shop.run({"id": "customer-ada"}, {"id": "customer-bob"})
    node = shop.node.node

    async def search(person):
        subject = Subject(environment="dev", key_name="id", key_value=person)
        return [one async for one in stored_responses.search(node.state, subject)]

    (finding,) = await search("customer-ada")
    assert (finding.location, finding.obstacle) == ("job", None)
    finding.command.environment = "dev"
    await node.commit_command(erase_data=finding.command)
    await shop.run({"id": "customer-ada"})
    assert not await search("customer-ada")
    assert await search("customer-bob")
    assert shop.sent() == ["customer-ada", "customer-bob"]

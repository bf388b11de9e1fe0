"""With `ask_once_per`, an approval delays only its record, and nobody is asked about it twice."""

import pytest

from molecule.cluster.rules.reporting import notification_outbox
from tests.adapters.node.once.test_record_waits import KEY, MARK, PAY, UNMARKED, answer, play
from tests.fakes.billing import post

pytestmark = pytest.mark.slow

PLAIN = "{id: review, type: approval, when: n > 100, show: {id: id, n: n}}"
ALLOWED = "{id: allowed, type: filter, if: 'n <= 100 or decision.choice = \"approve\"'}"
NOTE = "{id: note, type: log, message: failed}"
TOTAL = "{id: all, type: combine}, {id: sum, type: map, to: {id: '0', total: $sum($.n)}}"


def review(more=""):
    return f"{PLAIN[:-1]}, ask_once_per: {{invoice: id}}, {more}}}"


BODY = f"{review()}, {ALLOWED}, {PAY}, {MARK}"
PLACES = {
    "list": BODY,
    "loop": f"{{id: all, type: foreach, steps: [{BODY}]}}",
    "concurrent": f"{{id: all, type: foreach, concurrency: 2, steps: [{BODY}]}}",
    "try": f"{{id: all, type: try, each: true, body: [{BODY}], catch: [{{steps: [{NOTE}]}}]}}",
    "children": f"{{id: all, type: foreach, spread: true, concurrency: 3, steps: [{BODY}]}}",
}


async def start(shop, *steps, large=(2, 4), **options):
    for invoice in large:
        shop.sql(f"UPDATE invoices SET n = 5000 WHERE id = {invoice}")
    await shop.apply(UNMARKED, *steps, options="", **options)
    return await run(shop)


async def run(shop, *added, process="job"):
    for row in added:
        shop.sql(f"INSERT INTO invoices VALUES {row}")
    name = await shop.node.submit({}, process=process)
    await play(shop)
    return name


async def questions(shop):
    items = (await shop.node.read("approvals", ""))["items"]
    return sorted((one["show"]["id"], one["show"]["n"], one["id"]) for one in items)


async def asked(shop):
    return [invoice for invoice, _, _ in await questions(shop)]


async def decide(shop, invoice, choice, n=5000):
    (name,) = (one[2] for one in await questions(shop) if one[:2] == (invoice, n))
    await shop.node.act("decide", name, choice=choice)
    await play(shop)


@pytest.mark.parametrize("place", PLACES)
async def test_only_the_undecided_invoices_wait(lists, place):
    shop = lists
    await start(shop, PLACES[place])
    assert sorted(shop.sent()) == [1, 3, 5]
    first = await questions(shop)
    assert await asked(shop) == [2, 4]
    later = await run(shop, (6, 1))
    assert sorted(shop.sent()) == [1, 3, 5, 6]
    assert await questions(shop) == first
    assert (await shop.node.read("execution", later))["state"] == "COMPLETED"
    await run(shop, (7, 5000), (8, 1))
    assert await asked(shop) == [2, 4, 7]
    await decide(shop, 4, "approve")
    assert sorted(shop.sent()) == [1, 3, 4, 5, 6, 8]
    await decide(shop, 2, "reject")
    await decide(shop, 7, "approve")
    await run(shop)  # The rejected invoice is still in the source.
    assert not shop.node.unfinished()
    assert sorted(shop.sent()) == [one for one, _ in shop.rows("marks")] == [1, 3, 4, 5, 6, 7, 8]


async def test_a_later_run_names_the_one_that_has_asked(shop):
    first = await start(shop, BODY)
    later = await run(shop, (6, 1))
    assert f"execution {first} waits for this record's decision" in await shop.timeline(later)
    totals = (await shop.node.read("balance", later))["totals"]
    assert [totals[name] for name in ("read", "filtered", "rejected", "unexplained")] == [
        3,
        2,
        0,
        0,
    ]


async def test_a_corrected_invoice_needs_its_own_decision(shop):
    await start(shop, review(), ALLOWED, post(more=KEY), MARK, large=[2])
    shop.refused = {("pay", 2)}
    await decide(shop, 2, "approve")
    shop.refused = set()
    shop.sql("UPDATE invoices SET n = 9000 WHERE id = 2")
    await run(shop)
    assert 2 not in shop.sent()
    await decide(shop, 2, "approve", n=9000)
    assert shop.sent(field="n")[-1] == 9000


async def start_with_accounts(shop, *steps):
    shop.sql("ALTER TABLE invoices ADD COLUMN account text DEFAULT 'old'")
    shop.sql("ALTER TABLE invoices ADD COLUMN note text")
    await start(shop, *steps, large=[2])


def pay_account(more=""):
    return post(more=f"{KEY}, body: {{id: '${{id}}', account: '${{account}}'}}, {more}")


@pytest.mark.parametrize("is_read_meanwhile", [False, True])
@pytest.mark.parametrize("pay", [pay_account(), post(more=KEY)], ids=["body", "document"])
async def test_a_decision_does_not_cover_a_sent_field_that_changed(shop, pay, is_read_meanwhile):
    await start_with_accounts(shop, review(), pay, MARK)
    shop.sql("UPDATE invoices SET account = 'new' WHERE id = 2")
    if is_read_meanwhile:
        await run(shop)
    await decide(shop, 2, "approve")
    await run(shop)
    assert (2 in shop.sent(), await asked(shop)) == (False, [2])
    await decide(shop, 2, "approve")
    assert (shop.sent()[-1], shop.sent(field="account")[-1]) == (2, "new")


async def test_an_input_that_waits_for_another_ones_decision_is_asked_about_itself(shop):
    await shop.apply(review(), pay_account("on_error: dead_letter"))
    for account in ("old", "new"):
        await shop.node.submit({"id": 2, "n": 5000, "account": account})
        await play(shop)
    shop.refused = {("pay", 2)}
    await decide(shop, 2, "approve")
    assert (await shop.dead_letters(), await asked(shop)) == (["http_422"], [2])


async def test_a_rejection_outlasts_a_change_of_a_field_that_is_not_shown(shop):
    await start_with_accounts(shop, review(), pay_account(), MARK)
    await decide(shop, 2, "reject")
    shop.sql("UPDATE invoices SET account = 'new' WHERE id = 2")
    await run(shop)
    assert (2 in shop.sent(), await asked(shop)) == (False, [])


async def test_an_approval_outlasts_a_time_stamp_and_a_field_that_is_not_sent(shop):
    stamp = "{id: stamp, type: map, to: {id: id, n: n, account: account, run: $execution.id}}"
    await start_with_accounts(shop, stamp, review(), post(more=KEY), MARK)
    shop.refused = {("pay", 2)}
    await decide(shop, 2, "approve")
    shop.refused = set()
    shop.sql("UPDATE invoices SET note = 'called' WHERE id = 2")
    await run(shop)
    assert (sorted(shop.sent()), await asked(shop)) == ([1, 2, 3, 4, 5], [])


async def test_an_approval_outlasts_a_failed_payment(shop):
    await start(shop, BODY, large=[2])
    shop.refused = {("pay", 2)}
    await decide(shop, 2, "approve")
    shop.refused = set()
    await run(shop)
    assert sorted(shop.sent()) == [1, 2, 3, 4, 5]


async def test_the_next_run_asks_what_a_cancelled_one_has_left_open(shop):
    await answer(shop, await start(shop, BODY, large=[2]), "cancel")
    await run(shop)
    await decide(shop, 2, "approve")
    assert sorted(shop.sent()) == [1, 2, 3, 4, 5]
    assert not shop.node.unfinished()


@pytest.mark.parametrize(("on_timeout", "questions"), [("reject", 1), ("fail", 2)])
async def test_a_choice_by_timeout_is_a_decision(shop, on_timeout, questions):
    step = review(f"timeout: 2d, on_timeout: {on_timeout}, on_error: dead_letter")
    runs = [await start(shop, step, ALLOWED, PAY, MARK, large=[2]), await run(shop)]
    assert not shop.node.unfinished()  # The test's clock skips to each timeout.
    assert sum(["timed out" in await shop.timeline(one) for one in runs]) == questions
    assert sorted(shop.sent()) == [1, 3, 4, 5]


async def test_a_timeout_does_not_overrule_a_rejection_in_another_run(shop):
    step = review("timeout: 2d, on_timeout: approve")
    shop.sql("UPDATE invoices SET n = 5000 WHERE id = 2")
    await shop.apply(UNMARKED, step, ALLOWED, post(more=KEY), MARK, options="")
    shop.unavailable = {3}
    first = await run(shop)
    shop.unavailable = set()
    await shop.node.submit({})
    while not await asked(shop):  # Further turns would skip to the timeout.
        await play(shop, 1)
    await decide(shop, 2, "reject")
    shop.node.node.at_ms += 3 * 86_400_000
    await answer(shop, first, "not_done")
    assert not shop.node.unfinished()
    assert sorted(shop.sent()) == [1, 3, 4, 5]


async def test_each_question_is_announced_once(shop, monkeypatch):
    announced = []
    monkeypatch.setattr(
        notification_outbox,
        "notify_approvers",
        lambda _state, execution, routes, _changes: announced.extend(
            routes if execution.state in ("WAITING", "ASSIGNED") else ()
        ),
    )
    await start(shop, BODY)
    await run(shop, (6, 5000))
    await decide(shop, 2, "approve")
    await run(shop)
    assert len(announced) == len(set(announced)) == 3


@pytest.mark.parametrize(("on_error", "paid"), [("", [3, 5]), ("on_error: fail", [])])
async def test_a_refused_invoice_fails_alone_unless_the_step_says_otherwise(shop, on_error, paid):
    shop.refused = {("pay", 1), ("pay", 4)}
    first = await start(shop, review(), ALLOWED, post(more=f"{KEY}, {on_error}"), MARK)
    assert shop.sent() == paid
    if paid:
        await decide(shop, 4, "approve")
        await decide(shop, 2, "approve")
        assert shop.sent() == [3, 5, 2]
        assert await shop.dead_letters() == ["http_422"] * 2
    assert (await shop.node.read("execution", first))["state"] == "FAILED"


async def test_a_decision_expires(shop):
    await start(shop, review("ask_once_for: 7d"), ALLOWED, PAY, MARK, large=[2])
    await decide(shop, 2, "reject")
    shop.node.node.at_ms += 8 * 86_400_000
    await run(shop)
    assert await asked(shop) == [2]


async def test_the_rows_of_one_record_share_its_decision(shop):
    shop.sql("INSERT INTO invoices VALUES (2, 5000)")
    await start(shop, review(), ALLOWED, post("line"), large=[2])
    await decide(shop, 2, "approve")
    assert shop.sent("line") == [1, 3, 4, 5, 2, 2]


@pytest.mark.parametrize("first_is", ["decided", "cancelled"])
async def test_an_input_that_no_run_reads_again_waits_for_the_open_question(shop, first_is):
    await shop.apply(review(), ALLOWED, post(more=KEY), post("copy"))
    names = []
    for _ in range(2):
        names.append(await shop.node.submit({"id": 2, "n": 5000}))
        await play(shop)
    assert await asked(shop) == [2]
    if first_is == "cancelled":
        await shop.node.act("cancel", names[0])
        shop.node.node.at_ms += 600_000
        await play(shop)
    await decide(shop, 2, "approve")
    assert (shop.sent(), shop.sent("copy")) == ([2], [2, 2] if first_is == "decided" else [2])
    assert not shop.node.unfinished()


async def test_another_process_does_not_get_the_decision(shop):
    await start(shop, BODY, large=[2], other=f"{UNMARKED}, {BODY}")
    await decide(shop, 2, "reject")
    await run(shop, process="other")
    assert await asked(shop) == [2]


async def test_a_doubt_and_an_approval_do_not_hold_up_each_other(shop):
    shop.unavailable = {3}
    await start(shop, BODY, large=[2, 4])
    await play(shop, 1_000)
    shop.unavailable = set()
    (parked,) = shop.node.node.state.parked
    later = await run(shop)
    execution = shop.node.node.state.executions[later]
    # The run polls for the record in doubt, and the decision comes during such a poll.
    last_attempt = execution.attempts + 3
    for _ in range(100):
        assert await asked(shop) == [2, 4]
        if execution.attempts == last_attempt:
            break
        await play(shop, 1)
    assert (execution.attempts, execution.state) == (last_attempt, "ASSIGNED")
    await decide(shop, 2, "approve")
    assert sorted(shop.sent()) == [1, 2, 5]
    await shop.node.act("cancel", parked)
    await play(shop, 1_000)
    assert sorted(shop.sent()) == [1, 2, 3, 5]
    await decide(shop, 4, "reject")
    assert not shop.node.unfinished()
    assert sorted(shop.sent()) == [1, 2, 3, 5]


async def test_a_long_wait_of_the_other_invoices_hides_no_approval(shop):
    pause = "{id: pause, type: await, when: n <= 100, signal: go}"
    await start(shop, review(), ALLOWED, pause, PAY, MARK, large=[2])
    await decide(shop, 2, "approve")
    assert shop.sent() == [2]


async def test_a_total_waits_for_the_decisions_and_keeps_the_turn(shop):
    await start(shop, BODY, TOTAL, post("total", "once_per: {total: total}"), large=[2])
    await run(shop, (6, 6))
    assert (shop.sent(), shop.sent("total")) == ([1, 3, 4, 5], [])
    await decide(shop, 2, "approve")
    assert shop.sent("total", "total") == [5013, 6]


async def test_a_write_without_a_key_keeps_the_turn(shop):
    await start(shop, post("mail"), BODY, large=[2])
    await run(shop, (6, 6))
    await decide(shop, 2, "approve")
    assert shop.sent("mail") == [1, 2, 3, 4, 5, 6]


async def test_without_a_key_one_rejection_can_stop_the_whole_list(shop):
    """This job pays all invoices or none, so its `raise` fails the whole list."""
    strict = '{id: stop, type: raise, code: VETO, when: decision.choice = "reject", on_error: fail}'
    await start(shop, PLAIN, strict, PAY, MARK, large=[4])
    await decide(shop, 4, "reject")
    assert (shop.sent(), shop.node.unfinished()) == ([], [])
    await run(shop)
    await decide(shop, 4, "approve")
    assert shop.sent() == [1, 2, 3, 4, 5]

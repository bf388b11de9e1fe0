"""After a restore, a missing key or an old cursor does not make a step repeat a request."""

import pytest

from molecule.cluster.views import restore_views
from molecule.model.errors import InvalidInput, NotFound
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.once.test_once_per import DAY_MS, KEY, VERIFY
from tests.fakes.billing import ALL, READ, post

PAY = post(more=f"{KEY}, {VERIFY}")
CURSOR = READ.replace("invoices}", "invoices, cursor: id}")
DIFF = f"{READ}, {{id: new, type: diff, by: id}}, {{id: plain, type: map, to: {{id: value.id}}}}"


async def lose_window(billing, *paid):
    """Pay these invoices without the cluster's knowledge, as a restore makes it seem."""
    billing.accepted += [("pay", {"id": one}) for one in paid]
    node = billing.node.node
    node.at_ms += 1_000
    await node.commit_command(
        begin_generation=c.BeginGeneration(generation=node.at_ms, cause="restore")
    )
    node.at_ms += 1
    await node.commit_command(
        register_node=c.RegisterNode(node="n1", life="new", slots=9, voter=True)
    )


async def release(billing, assume="verify", **fields):
    node = billing.node.node
    command = c.ReleaseProcess(environment="dev", process="job", assume=assume, **fields)
    await node.commit_command(release_process=command)
    return restore_views.verification_view(node.state, ("dev", "job"))


async def test_verify_checks_unknown_keys_long_after_the_period(lists):
    lists.sql("DELETE FROM invoices")
    await lists.apply(READ, PAY)
    await lose_window(lists, 2, 4)
    assert (await release(lists, verify_for_ms=0))["verifies_unknown_keys"]
    await lists.run()
    lists.node.node.at_ms += 30 * DAY_MS
    lists.sql("INSERT INTO invoices VALUES (1, 1), (2, 2), (3, 3), (4, 4), (5, 5)")
    await lists.run()
    assert lists.sent() == [2, 4, 1, 3, 5]


async def test_an_operator_ends_the_verification_of_keys(shop):
    await shop.apply(PAY)
    await lose_window(shop, 1)
    await release(shop)
    assert not (await release(shop, verify_for_ms=0, trusts_keys=True))["verifies_unknown_keys"]
    await shop.run({"id": 1})
    assert shop.sent() == [1, 1]


async def test_a_process_that_the_backup_lacks_verifies_too(shop):
    await shop.apply(PAY)
    await lose_window(shop, 1)
    await shop.apply(PAY, newer=PAY)
    shop.node.node.at_ms += DAY_MS
    await shop.run({"id": 1}, {"id": 2}, process="newer")
    assert shop.sent() == [1, 2]


async def test_a_requested_repeat_is_not_cancelled_by_verify(shop):
    await shop.apply(PAY)
    await lose_window(shop)
    await release(shop, verify_for_ms=0)
    await shop.run({"id": 1})
    await shop.node.bulk("retry", {"process": "job", "state": "COMPLETED"}, repeat=True)
    assert shop.sent() == [1, 1]


async def test_only_the_step_with_a_key_is_verified(shop):
    await shop.apply(READ, PAY, post("mail"))
    await lose_window(shop, 2)
    await release(shop)
    shop.node.node.at_ms += DAY_MS
    await shop.run()
    assert (sorted(shop.sent()), shop.sent("mail")) == (ALL, ALL)


async def reconcile(billing, *keys, name="payment", complete=True):
    keys = [[str(one)] for one in keys]
    return await billing.node.act("reconcile_keys", f"dev/{name}", keys=keys, complete=complete)


async def test_without_verify_unknown_keys_are_in_doubt_however_late(shop):
    await shop.apply(post(more=KEY))
    await shop.run({"id": 1})
    await lose_window(shop, 2)
    await release(shop)
    shop.node.node.at_ms += 30 * DAY_MS
    name = await shop.run({"id": 1}, {"id": 2}, state="IN_DOUBT")
    assert len((await shop.node.read("execution", name))["doubts"]) == 1
    await shop.resolve(name, "done")
    await shop.run({"id": 2}, {"id": 3}, state="IN_DOUBT")
    assert shop.sent() == [1, 2]


@pytest.mark.parametrize("source", [READ, CURSOR], ids=["query", "cursor"])
async def test_the_targets_list_lets_new_records_through(shop, source):
    await shop.apply(source, post(more=KEY).replace("output: {into: paid}, ", ""))
    await lose_window(shop, 2, 4)
    await release(shop)
    await reconcile(shop, 2, complete=False)
    await reconcile(shop, 4)
    await shop.run()
    assert shop.sent() == [2, 4, 1, 3, 5]


async def test_the_list_resolves_its_records_that_are_in_doubt(shop):
    await shop.apply(post(more=KEY))
    await lose_window(shop, 1)
    await release(shop)
    name = await shop.run({"id": 1}, {"id": 2}, state="IN_DOUBT")
    assert (await reconcile(shop, 1))["resolved"] == 1
    await shop.resolve(name, "not_done")
    assert shop.sent() == [1, 2]


async def test_a_list_counts_only_if_it_is_complete_for_its_name_and_the_last_restore(shop):
    await shop.apply(post(more=KEY), other=post(more="once_per: {refund: id}"))
    await lose_window(shop)
    await release(shop)
    await reconcile(shop, complete=False)
    await reconcile(shop, name="refund")
    await shop.run({"id": 1}, state="IN_DOUBT")
    await reconcile(shop)
    await shop.run({"id": 2})
    await lose_window(shop, 3)
    shop.node.node.at_ms += DAY_MS
    await release(shop)
    await shop.run({"id": 3}, state="IN_DOUBT")
    assert shop.sent() == [2, 3]


async def test_a_list_for_another_name_or_with_other_columns_is_refused(shop):
    await shop.apply(post(more=KEY))
    with pytest.raises(NotFound, match="known: payment"):
        await reconcile(shop, 1, name="payments")
    with pytest.raises(InvalidInput, match="has 1 field"):
        await shop.node.act("reconcile_keys", "dev/payment", keys=[["1", "9.90"]], complete=True)


@pytest.mark.parametrize("source", [CURSOR, DIFF], ids=["cursor", "diff"])
async def test_an_old_position_is_distrusted_until_a_run_has_passed_it(shop, source):
    await shop.apply(source, post(more=f"{VERIFY}, on_error: fail"))
    await shop.run()
    shop.sql("INSERT INTO invoices VALUES (6, 6), (7, 7), (8, 8)")
    await lose_window(shop, 7, 8)
    await release(shop)
    shop.node.node.at_ms += DAY_MS
    shop.refused = {("pay", 6)}
    await shop.run(state="FAILED")
    shop.refused = set()
    await shop.run()
    assert shop.sent() == [*ALL, 7, 8, 6]
    shop.sql("INSERT INTO invoices VALUES (9, 9)")
    assert "older_than" not in await shop.timeline(await shop.run())


async def test_assume_repeat_turns_the_verification_off(shop):
    await shop.apply(PAY)
    await lose_window(shop, 1)
    await release(shop, "repeat")
    await shop.run({"id": 1})
    assert shop.sent() == [1, 1]

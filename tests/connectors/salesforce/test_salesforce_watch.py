"""`salesforce.watch` starts one execution for each change."""

from contextlib import suppress

import pytest

from molecule import sdk
from molecule.sdk import testing
from molecule.sdk.http import standalone_call
from molecule.sdk.testing.triggers import FakeTriggerContext, TriggerCrashed, TriggerIdle

NOW_S = 1_800_000_000


def watch(more=""):
    return (
        "{type: salesforce.watch, connection: c, object: Account, fields: [Name, Id], "
        f"records_max: 2, lookback: 5m, {more}}}"
    )


def names(cluster):
    return [value["Name"] for value in cluster.values()]


@pytest.fixture(autouse=True)
def fixed_clock(crm):
    crm.org.clock = lambda: NOW_S


@pytest.mark.parametrize("age_s", [0, 3600])
@pytest.mark.parametrize("crash_point", [1, 2, 4])
async def test_equal_timestamps_across_pages_and_crashes(crm, crash_point, age_s):
    for name in "abcde":
        crm.org.put("Account", {"Name": name}, at=NOW_S - age_s)
    cluster = testing.FakeCluster()
    context = FakeTriggerContext(cluster, crm.client, dies_at=crash_point)
    with pytest.raises(TriggerCrashed):
        await testing.make_trigger(watch()).run(context)
    before = names(cluster)
    cluster.executions.clear()  # The deduplication window has passed.
    await testing.run_trigger(crm.client, watch(), cluster, polls=2)
    assert before + names(cluster) == list("abcde")


async def test_an_empty_page_is_not_the_end(crm):
    crm.org.put("Account", {"Name": "a"}, at=NOW_S - 3600)
    crm.page_size = 0
    crm.after_request = lambda _: setattr(crm, "page_size", 2)
    assert names(await testing.run_trigger(crm.client, watch())) == ["a"]


async def test_late_commit_and_second_change_within_a_second(crm):
    id_ = crm.org.put("Account", {"Name": "first"})
    cluster = await testing.run_trigger(crm.client, watch())
    crm.org.put("Account", {"Name": "late"}, at=NOW_S - 299)
    crm.org.put("Account", {"Id": id_, "Name": "second"})
    await testing.run_trigger(crm.client, watch(), cluster)
    assert names(cluster) == ["first", "late", "second"]


async def test_position_forgets_old_changes(crm):
    crm.org.put("Account", {"Name": "a"})
    cluster = await testing.run_trigger(crm.client, watch())
    crm.org.clock = lambda: NOW_S + 301
    await testing.run_trigger(crm.client, watch(), cluster)
    assert '"versions":{}' in cluster.groups["dev/late/records"].name


async def test_from_end_with_condition_and_deletions(crm):
    config = watch("""from: end, include_deleted: true, where: "Name = 'a' OR Name = 'b'" """)
    crm.org.put("Account", {"Name": "a"}, at=NOW_S - 1)
    cluster = await testing.run_trigger(crm.client, config)
    crm.org.put("Account", {"Name": "b", "IsDeleted": True})
    crm.org.put("Account", {"Name": "c"})
    await testing.run_trigger(crm.client, config, cluster)
    assert [(value["Name"], value["IsDeleted"]) for value in cluster.values()] == [("b", True)]


async def test_rejected_record_is_one_dead_letter(crm):
    id_ = crm.org.put("Account", {"Name": "a"})
    cluster = testing.FakeCluster(accepts_max=0)
    for _ in range(2):
        with suppress(TriggerIdle):
            await testing.make_trigger(watch()).run(FakeTriggerContext(cluster, crm.client))
    assert [place for place, _ in cluster.bad] == [f"Account {id_}"]


async def test_polls_do_not_share_an_idempotency_key(crm, monkeypatch):
    keys, send = [], crm.client.send

    async def record_key(body, call):
        keys.append(call.effect_key)
        return await send(body, call)

    monkeypatch.setattr(crm.client, "send", record_key)
    await testing.run_trigger(crm.client, watch(), testing.FakeCluster(), polls=2)
    assert len(set(keys)) == len(keys) > 1


async def test_a_record_is_read_again_only_while_it_meets_the_condition(crm):
    config = watch("""where: "Name = 'a' OR Name = 'b'" """)
    crm.org.put("Account", {"Name": "a"})
    id_ = crm.org.put("Account", {"Name": "b"})
    watched = (await testing.run_trigger(crm.client, config)).values()[1]
    reader = testing.make_trigger(config).row_reader()
    stored = sdk.Document("0", watched, properties={sdk.TRIGGER_PROPERTY: {"id": id_}})
    request = reader.prepare(stored, None)
    assert (await reader.perform(crm.client, request, standalone_call())).values == (watched,)
    crm.org.put("Account", {"Id": id_, "Name": "c"})
    assert (await reader.perform(crm.client, request, standalone_call())).values == ()

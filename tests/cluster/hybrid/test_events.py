"""Events cross real links once and in order, and wait in the outbox when they cannot."""

import pytest
import pytest_asyncio

from tests.cluster.polling import retry_until_success, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

ENVIRONMENT = "events"
WITHIN_S = 60
FILES = {
    "processes/send.yaml": """
molecule: 2
process: send
steps:
  - {id: send, type: site.send, site: "${to}", process: "${process}", key: key}
""",
    "processes/report.yaml": """
molecule: 2
process: report
steps:
  - {id: send, type: site.send, site: hub, process: receive}
""",
    "processes/receive.yaml": """
molecule: 2
process: receive
trigger: {type: site, from: [ea*, hub/events]}
steps:
  - {id: keep, type: queue.put, queue: "${run}", value: ["${$trigger.site}", "${key}", "${n}"]}
""",
    f"environments/{ENVIRONMENT}.yaml": f"environment: {ENVIRONMENT}\ntriggers: {{receive: on}}\n",
}


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def clusters(hybrid):
    members = {"hub": hybrid.hub, **hybrid.sites}
    for member in members.values():
        await member.deployed(FILES, ENVIRONMENT)
    return members


async def send(sender, run, to, count, process="receive"):
    """Start one execution that sends `count` documents with three keys."""
    documents = [
        {"run": run, "to": to, "process": process, "key": f"k{n % 3}", "n": n} for n in range(count)
    ]
    body = {"process": "send", "environment": ENVIRONMENT, "documents": documents}
    response = await retry_until_success(lambda: sender.post("/api/v1/executions", body, key=run))
    return response.json()["execution"]


async def outbox(sender, site, process="receive", **expected):
    """Wait until an outbox has the expected fields, and return it."""
    expected |= {"site": site, "target_process": process}
    listed = []

    async def look():
        listed[:] = (await sender.read("site-outbox", environment=ENVIRONMENT))["items"]
        return next((each for each in listed if expected.items() <= each.items()), None)

    return await wait_for(look, f"an outbox with {expected}", WITHIN_S, lambda: listed)


async def assert_received(receiver, run, sender, count):
    """Wait for `count` documents, and check that each came once and in the order of its key."""
    seen = []

    async def look():
        response = await receiver.get(f"/api/v1/queues/{ENVIRONMENT}/{run}", limit="500")
        seen[:] = [item["value"] for item in response.json().get("items", ())]
        return len(seen) >= count or None

    await wait_for(look, f"{count} documents", WITHIN_S, lambda: seen)
    expected = [[sender, f"k{n % 3}", n] for n in range(count)]
    assert sorted(seen, key=lambda row: row[1]) == sorted(expected, key=lambda row: row[1])


@pytest.mark.parametrize(("sender", "receiver"), [("east", "hub"), ("hub", "east")])
async def test_events_travel_between_a_site_and_the_hub(clusters, sender, receiver):
    run = f"from-{sender}"
    execution = await clusters[sender].ended(await send(clusters[sender], run, receiver, 6))
    await assert_received(clusters[receiver], run, sender, 6)
    assert [(to["host"], to["requests"]) for to in execution["sent_to"]] == [
        (f"site:{receiver}", 6)
    ]


async def test_a_full_outbox_holds_its_sender_and_drains_after_an_outage(hybrid, clusters):
    east, west = clusters["east"], clusters["west"]
    west.proxy.cut()
    try:
        execution = await send(east, "outage", "west", 50)
        await outbox(east, "west", percent_full=100, depth=40, error_code="site_offline")
        await send(east, "meanwhile", "hub", 3)
        await assert_received(clusters["hub"], "meanwhile", "east", 3)
        # This list also has an event for west, so it must not overtake the first one.
        event = {"process": "receive", "key": "k2", "n": 50}
        documents = [event | {"run": "mixed", "to": "hub"}, event | {"run": "outage", "to": "west"}]
        body = {"process": "send", "environment": ENVIRONMENT, "documents": documents}
        mixed = (await east.post("/api/v1/executions", body)).json()["execution"]
        assert execution in str(await east.read(f"executions/{mixed}/why"))
    finally:
        await hybrid.reconnect("west")
    await east.all_completed([execution, mixed])
    await assert_received(west, "outage", "east", 51)
    await outbox(east, "west", depth=0, delivered=51, missing=0, error_code="")
    (used,) = (await east.read("site-keys"))["others"]
    assert used["key"] == (await west.read("site-keys"))["key"]


async def test_an_undeliverable_event_waits_with_its_reason_until_it_is_purged(clusters):
    east, west = clusters["east"], clusters["west"]
    await send(east, "unknown", "north", 2)
    await send(east, "no-trigger", "hub", 1, process="send")
    await send(west, "refused", "east", 1)
    await outbox(east, "north", depth=2, error_code="unknown_site")
    await outbox(east, "hub", "send", depth=1, error_code="no_process")
    assert "`from`" in (await outbox(west, "east", error_code="sender_refused"))["error"]
    for sender, site, process in (
        (east, "north", "receive"),
        (east, "hub", "send"),
        (west, "east", "receive"),
    ):
        path = f"/api/v1/site-outbox/{ENVIRONMENT}/{site}/{ENVIRONMENT}/{process}/purge"
        assert (await sender.post(path, {"reason": "a test"})).json()["removed"] > 0
        await outbox(sender, site, process, depth=0, delivered=0)


async def test_an_inbox_can_be_purged_like_any_queue(clusters):
    purged = await clusters["hub"].post(f"/api/v1/queues/{ENVIRONMENT}/inbox%2Fsend/purge", {})
    assert (purged.json()["queue"], purged.json()["removed"]) == ("inbox/send", 0)


async def test_a_plan_lists_fixed_and_computed_sites(clusters):
    body = {"files": FILES}
    plan = await clusters["east"].post("/api/v1/apply/plan", body, environment=ENVIRONMENT)
    listed = [(each["process"], each["kind"], each["name"]) for each in plan.json()["destinations"]]
    assert listed == [("report", "site", "hub"), ("send", "site", "*")]


async def test_a_site_refuses_a_destination_that_its_settings_lack(clusters):
    west = clusters["west"]
    applied = await west.post("/api/v1/apply", {"files": FILES}, environment=ENVIRONMENT)
    (warning,) = applied.json()["warnings"]
    assert "add hub to the setting `site.send_to`" in warning
    execution = await west.ended(await send(west, "forbidden", "hub", 1))
    assert (execution["state"], execution["error_code"]) == ("FAILED", "site_policy")


async def test_the_outbound_list_refuses_a_fixed_site_at_deployment(clusters):
    east, path = clusters["east"], f"/api/v1/environments/{ENVIRONMENT}/outbound"
    await east.put(path, {"sites": ["west"]})
    try:
        refused = await east.post("/api/v1/apply", {"files": FILES}, environment=ENVIRONMENT)
    finally:
        await east.request("DELETE", path)
    assert "--to-site hub" in refused.text


async def test_a_queue_trigger_processes_the_events_that_a_process_could_not_accept(clusters):
    hub = clusters["hub"]
    files = {
        "processes/picky.yaml": """
molecule: 2
process: picky
trigger: {type: site, from: [east]}
options: {concurrency: {by: absent, limit: 1}}
steps: [{id: note, type: log, message: accepted}]
""",
        "processes/rescue.yaml": """
molecule: 2
process: rescue
trigger: {type: queue, queue: inbox/picky.failed}
steps:
  - {id: keep, type: queue.put, queue: rescued, value: ["${site}", "${value.key}", "${value.n}"]}
""",
        f"environments/{ENVIRONMENT}.yaml": (
            f"environment: {ENVIRONMENT}\ntriggers: {{receive: on, picky: on, rescue: on}}\n"
        ),
    }
    await hub.deployed(FILES | files, ENVIRONMENT)
    await send(clusters["east"], "rescued", "hub", 2, process="picky")
    await assert_received(hub, "rescued", "east", 2)

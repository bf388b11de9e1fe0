"""A route with `failures` receives every failure of its processes, with the cause and a link."""

from types import SimpleNamespace

import pytest

from molecule.hybrid.residency import Residency
from molecule.model.alerting.notification_routes import Route
from molecule.model.settings.hybrid_settings import SiteSettings
from molecule.node.access.records.site_attachment_records import MANAGED
from molecule.node.notifications.failure_messages import FailureMessages
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica
from tests.unit.node.notifications.notifier_fixture import Site, make_notification

ERROR = {"error_code": "http_410", "error": "GET /patients/ada -> 410", "step": "read"}


@pytest.fixture
def site():
    site = Site(alerts=[], failures=True, error_messages=True, processes=["pull"])
    put = wire.PutEnvironment(environment=ENVIRONMENT, digest="2", failure_routes={"ops": "pull"})
    site.replica.say(put_environment=put)
    site.replica.deploy("pull", gates=[wire.GatePolicy(connection="shop")])
    site.replica.deploy("other")
    return site


def finish(site, name, state="FAILED", process="pull"):
    fields = {} if state == "COMPLETED" else ERROR
    site.replica.end(name, site.replica.start(name, process=process), state, **fields)


async def delivered(site):
    site.sent.clear()
    await site.round()
    return [notice for order in site.sent for notice in order.delivery.notices]


async def test_later_failures_are_counted_and_survive_a_leader_change(site):
    finish(site, "e1")
    (first,) = await delivered(site)
    assert (first.title, first.text) == ("pull failed at step read", ERROR["error"])
    assert first.runbook == "https://molecule.example.com/executions/e1"
    for name in ("e2", "e3", "e4"):
        finish(site, name)
    site.notifier = site.leader()
    (second,) = await delivered(site)
    assert second.title == "pull failed at step read (the latest of 3 executions)"
    assert second.runbook.endswith("/e4")
    assert (await delivered(site), site.kept) == ([], [])


async def test_successes_dry_runs_and_other_processes_send_nothing(site):
    finish(site, "e1", "COMPLETED")
    finish(site, "e2", process="other")
    fields = {"environment": ENVIRONMENT, "process": "pull", "state": "FAILED", **ERROR}
    records = [wire.VolatileRecord(execution=f"v{n}", dry_run=n == 2, **fields) for n in (1, 2)]
    site.replica.say(record_volatile=wire.RecordVolatile(records=records))
    (notice,) = await delivered(site)
    assert (notice.labels["execution"], notice.labels["times"]) == ("v1", "1")


async def test_dead_letters_are_reported(site):
    letter = wire.DeadLetter(document="0", payload=wire.Payload(inline=b"[]"), **ERROR)
    site.replica.end("e1", site.replica.start("e1", process="pull"), dead_letters=[letter])
    (notice,) = await delivered(site)
    assert (notice.title, notice.text) == ("pull left dead letters", "Dead letters: 1")


def refuse(site, count=1, process="pull"):
    refusal = wire.ReportRefusal(
        environment=ENVIRONMENT, process=process, count=count, error_code="data", error="no ada"
    )
    site.replica.say(report_refusal=refusal)


def set_aside(replica, through):
    replica.deploy("files", trigger_on=True, has_trigger=True)
    put = wire.PutEnvironment(environment=ENVIRONMENT, digest="3", failure_routes={"ops": ""})
    replica.say(put_environment=put)
    names = {"environment": ENVIRONMENT, "process": "files"}
    assign = wire.AssignTrigger(epoch=replica.state.epoch, node="n1", incarnation=1, **names)
    token = replica.say(assign_trigger=assign).value
    bad = [wire.DeadLetter(error_code="bad_record", error=f"line {n}: no price") for n in (2, 3)]
    record = wire.RecordGroup(
        group="g", trigger_token=token, through=through, rejected=2, bad_records=bad, **names
    )
    for _ in range(2):  # A command may be repeated.
        replica.say(record_group=record)


async def test_by_default_a_route_gets_the_step_the_code_and_a_link_but_no_value(site):
    async def first_dead_letter(_execution):
        return "data", "ada is not a number"

    del site.route["error_messages"]
    site.first_dead_letter = first_dead_letter
    site.notifier = site.leader()
    finish(site, "e1")
    letter = wire.DeadLetter(document="0", payload=wire.Payload(inline=b"[]"), **ERROR)
    site.replica.end("e2", site.replica.start("e2", process="pull"), dead_letters=[letter])
    refuse(site)
    site.last_errors[f"{ENVIRONMENT}/shop"] = ("http_503", "ada -> 503")
    for name, labels in (
        ("BreakerOpen", {"connection": "shop"}),
        ("SourceFieldMissing", {"process": "pull", "field": "name", "new_name": "ada"}),
    ):
        alert = make_notification(name, name=name, environment=ENVIRONMENT, labels=labels)
        await site.notifier.notify(alert)
    site.route["alerts"] = ["page"]
    notices = await delivered(site)
    assert [(one.title, one.text) for one in notices] == [
        ("pull failed at step read", "http_410"),
        ("pull left dead letters", "Dead letters: 1\nThe first: data"),
        ("pull did not accept its input", "data"),
        ("No leader", "Last error: http_503\n"),
        ("The source of pull no longer sends name. Likely new name: withheld.", ""),
    ]
    assert notices[0].runbook == "https://molecule.example.com/executions/e1"
    assert "ada" not in repr(notices)


async def test_a_triggers_dead_letters_are_reported_once_with_the_cause(site):
    set_aside(site.replica, 3)
    (notice,) = await delivered(site)
    assert notice.title == "files set input aside as 2 dead letters"
    assert (notice.kind, notice.text) == ("refusal", "line 3: no price")
    assert notice.runbook.endswith(f"tab=dead-letters&environment={ENVIRONMENT}&process=files")


def test_dead_letters_change_no_state_that_an_older_replica_would_lack():
    replica = Replica(rules=11)
    set_aside(replica, 3)
    assert (replica.state.totals["dead_letters"], replica.state.controls.notices) == (2, {})


async def test_constant_refusals_are_all_counted_in_few_messages(site):
    sent = {}
    for minute in range(200):
        refuse(site, 5)
        refuse(site, process="other")
        for notice in await delivered(site):
            sent[minute] = int(notice.labels["times"])
        site.now_s += 60
    assert list(sent) == [0, 1, 3, 7, 15, 31, 63, 123, 183]
    assert sum(sent.values()) == 5 * 184
    site.now_s += 3 * 3_600
    assert [one.title for one in await delivered(site)] == [
        "pull did not accept its input 80 times"
    ]


async def test_a_parked_execution_is_reported(site):
    token = site.replica.start("e1", process="pull")
    site.replica.intend("e1", token, "k1")
    site.replica.end("e1", token, "IN_DOUBT", **ERROR)
    assert [one.title for one in await delivered(site)] == [
        "pull needs an operator to confirm a request at step read"
    ]


async def test_an_outage_of_the_processs_own_connection_is_reported(site):
    for name in ("shop", "crm"):
        labels = {"connection": name}
        await site.notifier.notify(
            make_notification(name, name="BreakerOpen", environment=ENVIRONMENT, labels=labels)
        )
    assert await site.round() == [["shop"]]


@pytest.mark.parametrize(("wanted", "cause"), [(True, "ada -> 503"), (False, "http_503")])
async def test_an_outage_quotes_the_last_error_if_the_route_may_see_it(site, wanted, cause):
    site.route["error_messages"] = wanted
    site.last_errors[f"{ENVIRONMENT}/shop"] = ("http_503", "ada -> 503")
    labels = {"connection": "shop"}
    await site.notifier.notify(
        make_notification("shop", name="BreakerOpen", environment=ENVIRONMENT, labels=labels)
    )
    (notice,) = await delivered(site)
    assert (notice.text.splitlines()[0], dict(notice.labels)) == (f"Last error: {cause}", labels)


@pytest.mark.parametrize("is_refusal", [False, True])
@pytest.mark.parametrize(
    ("is_from_hub", "shares", "wanted", "is_quoted"),
    [
        (False, False, True, True),
        (False, True, False, False),
        (True, False, True, False),
        (True, True, True, True),
    ],
)
def test_the_site_and_the_route_can_withhold_the_error_message(
    site, *, is_refusal, is_from_hub, shares, wanted, is_quoted
):
    if is_refusal:
        fields = {"error_code": ERROR["error_code"], "error": ERROR["error"], "process": "pull"}
        site.replica.say(report_refusal=wire.ReportRefusal(environment=ENVIRONMENT, **fields))
    else:
        finish(site, "e1")
    (pending,) = site.replica.state.controls.notices.values()
    state = SimpleNamespace(
        access=SimpleNamespace(get=lambda kind, _: (is_from_hub and kind == MANAGED.name) or None)
    )
    route = Route(
        environment=ENVIRONMENT, name="ops", by="slack", connection="c", error_messages=wanted
    )
    residency = Residency(SiteSettings(share=("error_messages",) if shares else ()))
    notice = FailureMessages("", residency).word(state, route, pending.notice)
    assert ("patients" in repr(notice), notice.labels["error_code"]) == (is_quoted, "http_410")

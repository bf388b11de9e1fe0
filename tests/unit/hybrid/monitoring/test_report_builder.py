"""A site's report has its urgent executions and its counts, and nothing that it does not share."""

import pytest
from pydantic import ValidationError

from molecule.hybrid.monitoring.outcomes import RecentOutcomes
from molecule.hybrid.monitoring.report_builder import build_report
from molecule.hybrid.residency import Residency
from molecule.model.hybrid import report as r
from molecule.model.settings.hybrid_settings import SiteSettings
from molecule.node.access.payloads.declared_queues import DeclaredNames
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, NOW_MS, Replica

SECRET = "Anna Smith"


class Site(Replica):
    def __init__(self, **settings):
        self.residency = Residency(SiteSettings(**settings))
        self.outcomes = RecentOutcomes(self.residency.includes)
        super().__init__()

    def commit(self, *commands):
        result = super().commit(*commands)
        self.outcomes.observe(result)
        return result

    def run(self, name, state="COMPLETED", **fields):
        self.end(name, self.start(name), state, **fields)

    def fire(self, name, **labels):
        began = wire.RecordAlerts.Began(
            id=name, name=name, severity="page", labels=labels, text=SECRET
        )
        self.say(record_alerts=wire.RecordAlerts(epoch=self.state.epoch, began=[began]))

    async def report(self, after_ms=0):
        return await build_report(
            self.state,
            self.outcomes,
            settings=self.residency.settings,
            is_shared=self.residency.includes,
            declared=DeclaredNames(targets=("hub", "prod", "orders")),
            voters=["n1"],
            disks={},
            now_ms=NOW_MS + after_ms,
        )


async def test_parked_and_failed_executions_outlast_a_flood_of_completed_ones():
    site = Site()
    site.run("failed", "FAILED", step="charge", error_code="DECLINED", error=SECRET)
    token = site.start("parked")
    site.intend("parked", token, "effect", step="ship")
    site.end("parked", token, "IN_DOUBT")
    for number in range(100):
        site.run(f"e{number}")
    site.start("running")
    site.submit("pending", idempotency_key=SECRET)

    report = await site.report()
    assert len(report.executions) == r.EXECUTIONS_MAX
    assert [(each.id, each.step, each.error_code) for each in report.executions[:5]] == [
        ("parked", "ship", ""),
        ("failed", "charge", "DECLINED"),
        ("pending", "", ""),
        ("running", "", ""),
        ("e99", "", ""),
    ]
    for usage in (*report.processes, *report.environments):
        assert (usage.running, usage.pending, usage.parked) == (1, 1, 1)
        assert (usage.completed, usage.failed) == (100, 1)
    assert SECRET not in report.model_dump_json()


@pytest.mark.parametrize(
    ("after_ms", "completed", "per_minute"), [(0, 1, 0), (60_000, 1, 1), (3_600_000, 0, 0)]
)
async def test_finished_executions_are_counted_for_an_hour(after_ms, completed, per_minute):
    site = Site()
    site.run("e1")
    (usage,) = (await site.report(after_ms)).processes
    assert (usage.completed, usage.per_minute) == (completed, per_minute)


async def test_an_error_code_or_a_step_that_could_hold_data_is_withheld():
    site = Site()
    site.run("e1", "FAILED", step=SECRET, error_code=SECRET)
    (execution,) = (await site.report()).executions
    assert (execution.step, execution.error_code) == ("", "other")


async def test_an_alert_has_only_the_allowed_labels():
    site = Site()
    site.fire("InDoubtOldest", process="orders", path="secret", kind=SECRET)
    (alert,) = (await site.report()).alerts
    assert alert.labels == {"process": "orders"}


async def test_nothing_is_reported_about_an_environment_that_is_not_shared():
    site = Site(environments=("prod-*",))
    site.run("e1", "FAILED")
    site.start("e2")
    site.fire("BreakerOpen", environment=ENVIRONMENT, connection="desk")
    site.fire("InDoubtOldest", process="orders")
    site.fire("BackupTooOld")
    report = await site.report()
    assert [alert.name for alert in report.alerts] == ["BackupTooOld"]
    assert report.executions == report.processes == report.environments == ()
    assert report.processes_omitted == 0


async def test_the_processes_with_failures_are_kept_when_there_are_too_many():
    site = Site()
    for number in range(r.PROCESSES_MAX):
        site.deploy(f"idle-{number}")
    site.run("e1", "FAILED")
    report = await site.report()
    assert (report.processes[0].process, report.processes_omitted) == ("orders", 1)


@pytest.mark.parametrize(
    "fields",
    [
        {"software": "<script>"},
        {"nodes": [{"id": "n1\n"}]},
        {"nodes": [{"id": "n1"}] * (r.NODES_MAX + 1)},
        {"processes": [{"environment": "a", "process": "b", "failed": -1}]},
    ],
)
def test_the_hub_rejects_a_report_outside_the_bounds(fields):
    with pytest.raises(ValidationError):
        r.SiteReport.model_validate(fields)


async def test_a_computed_target_of_an_outbox_is_not_reported():
    site = Site()
    value = b'{"send_to":["*"],"environments":["*"]}'
    policy = wire.AccessChange(kind="site_events_policy", name="send", value=value)
    site.say(change_access=wire.ChangeAccess(changes=[policy]))
    send = {"execution": "e1", "token": site.start("e1"), "site": "hub", "environment": "prod"}
    for process in ("orders", "jones"):
        event = wire.SendSiteEvent(**send, effect_key=process, value="1", process=process)
        site.say(send_site_event=event)

    outboxes = (await site.report()).outboxes

    assert {outbox.target_process for outbox in outboxes} == {"orders", "undeclared"}

"""Which requests wait for an unreachable target, and for how long."""

from dataclasses import replace

import pytest

from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from molecule.definition.process.parser import parse_process
from molecule.engine.protocol.events import RequestFailed
from molecule.engine.protocol.failures import Failure
from molecule.model.effect import ErrorClass
from molecule.sdk.testing.builders import parse_definition
from tests.connectors.consuming import REGISTRY
from tests.fakes.executions import NOW_MS, Execution, a_process, documents

HOUR_MS = 3_600_000
POST = "id: a, type: http.request, connection: bank, method: POST, path: /"


def definition(step=POST, head=""):
    text = f"molecule: 2\nprocess: p\n{head}\nsteps: [{{{step}}}]"
    parsed = parse_process(text.encode(), "p.yaml", REGISTRY, Limits())
    assert not parsed.findings
    return parsed.definition


class Outage(Execution):
    """Every request fails, and only the time limit ends a wait at the breaker."""

    def __init__(self, step=POST, head="", *, count=1, sent=False):
        process = replace(
            a_process("steps: [{id: a, type: target.put}]"), definition=definition(step, head)
        )
        super().__init__(process, documents(*[{}] * count))
        self.sent, self.requests = sent, 0

    def facts(self):
        return replace(super().facts(), waits_for_targets=True)

    def _perform(self, item, at_ms):
        self.requests += 1
        failure = Failure(ErrorClass.TRANSIENT_UNKNOWN, "connection_failed", "the bank is down")
        event = RequestFailed(item.call, at_ms, 1, failure, self.sent)
        return (
            replace(event, is_outage=True, opened_breaker="bank")
            if item.waits_for_target
            else event
        )

    @property
    def hours(self):
        return (self.now_ms - NOW_MS) // HOUR_MS


def test_a_request_waits_at_the_breaker_for_a_day_and_then_fails_with_its_cause():
    execution = Outage()
    assert execution.run().reason == "connection_failed"
    first = execution.finishes[0]
    assert (first.reason, first.gate, execution.hours) == ("breaker", "bank", 24)


def test_the_documents_of_a_list_share_one_limit():
    execution = Outage(f"id: each, type: foreach, size: 1, steps: [{{{POST}}}]", count=3)
    assert (execution.run().state, execution.hours) == ("FAILED", 24)


def test_a_once_request_that_may_have_arrived_is_not_sent_again():
    execution = Outage(sent=True)
    assert (execution.run().state, execution.requests) == ("IN_DOUBT", 1)


@pytest.mark.parametrize(
    "step",
    [
        f"{POST}, retry: {{max: 1, outage_wait: false}}",
        f"{POST}, on_error: drop",
        f"{POST}, on_error: continue",
        f"id: t, type: try, body: [{{{POST}}}], catch: [{{steps: [{{id: b, type: stop}}]}}]",
    ],
)
def test_a_process_that_handles_the_error_does_not_wait(step):
    execution = Outage(step)
    execution.run()
    assert execution.requests > 1
    assert execution.hours == 0


@pytest.mark.parametrize(("options", "hours"), [("{}", 0), ("{overlap: skip}", 24)])
def test_scheduled_runs_do_not_pile_up(options, hours):
    execution = Outage(head=f"trigger: {{type: schedule, every: 10m}}\noptions: {options}")
    execution.run()
    assert (execution.finishes[0].reason, execution.hours) == ("breaker", hours)


@pytest.mark.parametrize(("reply", "hours"), [("accepted", 24), ("result", 0)])
def test_a_listener_waits_only_if_its_caller_does_not(reply, hours):
    listener = definition(head=f"trigger: {{type: http.listen, path: /p, reply: {reply}}}")
    assert listener.options.outage_wait_ms == hours * HOUR_MS


@pytest.mark.parametrize(
    ("head", "step", "hours"),
    [
        ("trigger: {type: http.listen, path: /p}", "respond", 24),
        ("trigger: {type: mcp, description: Look up.}", "log, message: x", 0),
        ("options: {durability: volatile}", "map, to: {a: a}", 0),
        ("trigger: {type: http.listen, path: /p}\noptions: {outage_wait: 1h}", "respond", 1),
    ],
)
def test_the_default_wait_depends_on_whether_a_caller_waits(head, step, hours):
    parsed = parse_definition(f"{head}\nsteps: [{{id: it, type: {step}}}]", None, {})
    assert parsed.options.outage_wait_ms == hours * HOUR_MS


@pytest.mark.parametrize(
    ("options", "settings", "is_warned"),
    [
        ("{}", "retry: {max: 1}", True),
        ("{outage_wait: 0s}", "retry: {max: 1}", False),
        ("{}", "retry: {max: 1, outage_wait: true}", False),
        ("{}", "retry: {max: 1}, on_error: drop", False),
    ],
)
def test_lint_warns_that_retry_ends_the_wait(options, settings, is_warned):
    process = f"molecule: 2\nprocess: p\noptions: {options}\nsteps: [{{{POST}, {settings}}}]"
    files = {
        "processes/p.yaml": process.encode(),
        "connections/bank.yaml": b"connection: bank\nconnector: http",
    }
    result = lint(files, REGISTRY, Limits())
    assert not result.faults
    assert any("outage_wait: true" in each.hint for each in result.suggestions) is is_warned

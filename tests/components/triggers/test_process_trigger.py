"""The trigger `process`: what it refuses, and what an end becomes."""

import contextlib
from typing import Any

import pytest

from molecule.component.clients.queue_clients import EndSubscription, QueuedItem
from tests.components.trigger_fakes import Cluster, Context, Died, Idle
from tests.unit.definition.builders import assert_valid, format_findings, parse

END = {
    "process": "take-order",
    "execution": "e1",
    "version": "v1",
    "state": "FAILED",
    "reason": "",
    "error": {"code": "http_404", "message": "no", "step": "ask"},
    "track": {"order": "7"},
    "accepted_at_ms": 1_000,
    "ended_at_ms": 2_000,
}


def a_process(trigger: str) -> Any:
    head = f"molecule: 2\nprocess: tell\ntrigger: {{type: process, {trigger}}}\n"
    return parse(f"{head}steps: [{{id: s, type: stop}}]\n")


async def live(cluster: Cluster, **options: Any) -> None:
    context = Context(cluster, None, **options)
    context.process = "tell"
    with contextlib.suppress(Idle, Died):
        await assert_valid(a_process("process: take-order")).trigger.component.run(context)


@pytest.mark.parametrize(
    ("trigger", "states"),
    [
        ("process: a", ("CANCELLED", "COMPLETED", "FAILED")),
        ("process: a, on: failed", ("FAILED",)),
        ("process: a, on: [failed, cancelled]", ("FAILED", "CANCELLED")),
    ],
)
def test_the_trigger_subscribes_to_the_configured_end_states(
    trigger: str, states: tuple[str, ...]
) -> None:
    assert assert_valid(a_process(trigger)).trigger.hearing == EndSubscription("a", states)


@pytest.mark.parametrize(
    ("trigger", "what"),
    [
        ("process: tell", "name another process"),
        ("process: a, on: [parked]", "parked is not one of"),
        ("on: [failed]", "process is missing"),
        ("process: a, every: 0s", "must be greater than 0"),
    ],
)
def test_invalid_trigger_settings_are_refused(trigger: str, what: str) -> None:
    assert what in "\n".join(format_findings(a_process(trigger).findings))


@pytest.mark.parametrize("dies_at", range(5))
async def test_an_end_becomes_one_execution_wherever_the_trigger_crashes(dies_at: int) -> None:
    cluster = Cluster(queues={"ends/tell": {5: QueuedItem(5, END, "", 2_000)}})
    await live(cluster, dies_at=dies_at)
    await live(cluster)
    (submission,) = cluster.executions.values()
    (document,) = submission.documents
    facts = document.properties["trigger"]
    assert facts == {"name": "process", **document.value}
    assert (facts["state"], facts["error"]["code"]) == ("FAILED", "http_404")
    assert (facts["accepted"], facts["ended"]) == ("1970-01-01T00:00:01Z", "1970-01-01T00:00:02Z")
    assert cluster.queues == {"ends/tell": {}}

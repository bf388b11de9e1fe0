"""A pulling trigger waits while its process has a backlog, and reports that it does."""

import pytest

from molecule.component.registry import built_in_components
from molecule.component.spec import Spec
from molecule.config import Limits
from molecule.definition import package
from molecule.model.errors import InvalidConfig
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.services.trigger_throttle import TriggerThrottle
from tests.adapters.worker.services.test_trigger_runner import Heard, a_trigger, submissions

HELD = ["check", "throttled", "throttled"]
BUILT_IN = {name: one.spec for name, one in built_in_components().triggers.items()}
SPECS = {
    **BUILT_IN,
    "amqp1": Spec("A plug-in that replaces the built-in trigger."),
    "undeclared": Spec("A plug-in."),
    "undeclared.watch": Spec("A plug-in."),
    "broker": Spec("A plug-in.", backpressure="poll"),
    "impatient": Spec("A plug-in.", backpressure="poll", hold_s_max=0),
    "pages": Spec("A plug-in.", backpressure="submit"),
    "lossy.watch": Spec("A plug-in.", backpressure="none"),
}


@pytest.mark.parametrize(
    ("trigger_type", "is_batched", "queued", "expected"),
    [
        ("nats", False, 200, ["submit", *HELD, "submit"]),
        ("nats", False, 3, ["submit", "check", "submit"]),
        ("nats", True, 3, ["submit", *HELD, "submit"]),
        ("sftp.watch", False, 200, [*HELD, "submit", "submit"]),
        ("mqtt", False, 200, ["submit", "submit"]),
        ("schedule", False, 200, ["submit", "submit"]),
        ("amqp1", False, 200, ["submit", *HELD, "submit"]),
        ("undeclared", False, 200, ["submit", "submit"]),
        ("undeclared.watch", False, 200, [*HELD, "submit", "submit"]),
        ("broker", False, 200, ["submit", *HELD, "submit"]),
        ("impatient", False, 200, ["submit", "check", "submit", "check"]),
        ("pages", False, 200, [*HELD, "submit", "submit"]),
        ("lossy.watch", False, 200, ["submit", "submit"]),
    ],
)
async def test_where_a_trigger_waits(trigger_type, is_batched, queued, expected) -> None:
    calls, backlogs = [], [queued, queued, 0]

    class Node(Heard):
        async def call(self, message: w.FromWorker) -> w.CallAnswer:
            if message.HasField("trigger_submit"):
                calls.append("submit")
                return w.CallAnswer(done=True)
            calls.append("throttled" if runner.health.snapshot().is_throttled else "check")
            return w.CallAnswer(done=True, group=w.GroupState(running=1, queued=backlogs.pop(0)))

    runner = a_trigger(Node())
    runner._throttle = TriggerThrottle(
        trigger_type, SPECS[trigger_type], Limits(), is_batched=is_batched
    )
    for _ in range(2):
        await runner.submit(submissions(1))
        await runner.wait(0)
    assert calls == expected
    assert not runner.health.snapshot().is_throttled


def test_built_in_triggers_keep_their_backpressure() -> None:
    watches = ("file", "ftp", "object", "odata", "salesforce", "sftp", "smb", "sql")
    expected = {
        "amqp": ("poll", 600),
        "amqp1": ("poll", 20),
        "mail": ("submit", 240),
        "mqtt": ("none", None),
        "sql.cdc": ("submit", None),
        **dict.fromkeys(("kafka", "nats", "redis"), ("poll", None)),
        **{f"{name}.watch": ("submit", None) for name in watches},
    }
    declared = {name: (BUILT_IN[name].backpressure, BUILT_IN[name].hold_s_max) for name in expected}
    assert declared == expected


def test_a_parsed_trigger_carries_its_declaration() -> None:
    files = {
        "processes/p.yaml": b"molecule: 2\nprocess: p\nsteps: [{id: a, type: log, message: x}]\n"
        b"trigger: {type: file.watch, connection: inbox, pattern: a.csv, format: csv,"
        b" after: {completed: {move: done/}, failed: {move: failed/}}}",
        "connections/inbox.yaml": b"connection: inbox\nconnector: file\n",
    }
    trigger = package.read(files, built_in_components()).definitions["p"].trigger
    assert trigger.spec.backpressure == "submit"


def test_a_misspelt_declaration_is_refused() -> None:
    with pytest.raises(InvalidConfig, match="backpressure: must be"):
        Spec("A plug-in.", backpressure="pull")

"""The scenarios produce every kind of timeline event, with the documented fields."""

import re
from collections import defaultdict
from collections.abc import Iterable
from itertools import chain
from pathlib import Path

from molecule.cluster.state.entry_changes import TimelineRow
from molecule.model.effect import COMPENSATION_PREFIX
from molecule.wire.v1 import commands_pb2 as wire
from tests.scenarios.runner import Runner
from tests.scenarios.script import parse
from tests.unit.cluster.builders import ENVIRONMENT, Replica

HERE = Path(__file__).parent
PAGE = HERE.parents[1] / "docs" / "reference" / "record-tracing.md"
NO_OWNER = (
    "accepted",
    "imported",
    "cancel",
    "ended",
    "refused",
    "truncated",
    "replaced",
    "key_free",
    "taken_back",
    "deadline_breached",
)
"""Told of executions too that no node has had, or that have ended."""


def of_scenarios() -> Iterable[TimelineRow]:
    for file in sorted(HERE.glob("*.txt")):
        runner = Runner()
        for block in parse(file.read_text()):
            runner.block(block.commands)
        yield from runner.world.timeline


def of_steps_and_answers() -> Iterable[TimelineRow]:
    """What the language of the scenarios has no words for."""
    replica = Replica(timeline_rows_per_execution_max=7)
    token = replica.start("e1")
    step = wire.StepRecord(step="it", error="no", error_code="data", detail="a line")
    step.read_digest = "0f"
    for sequence in (1, 2):
        checkpoint = wire.RecordCheckpoint(
            execution="e1",
            token=token,
            sequence=sequence,
            position=wire.Payload(inline=b"place"),
            answer=wire.HttpAnswer(status=200),
            steps=[step],
        )
        yield from replica.result(record_checkpoint=checkpoint).changes.timeline
    replica.end("e1", token)
    undone = wire.StepRecord(step="it/no", detail=f"{COMPENSATION_PREFIX}it")
    token = replica.start("e2", origin="e1")
    yield from replica.end("e2", token, "FAILED", steps=[undone]).changes.timeline
    token = replica.start("e3")
    yield from replica.end("e3", token, "WAITING", step="nap", wait_ms=1).changes.timeline
    token = replica.start("e4")
    yield from replica.end("e4", token, rows=wire.RowTotals(read=2, written=1)).changes.timeline
    saving = wire.UseTable(
        execution="e5",
        token=replica.start("e5"),
        effect_key="e5/save-variables/variable:0",
        change=wire.TableChange(table="variables", action="put", key="orders/last", value="1"),
    )
    yield from replica.result(use_table=saving).changes.timeline
    token = replica.start("e6")
    yield from replica.end("e6", token, "FAILED", held_back=wire.HeldBack()).changes.timeline


def of_ends_without_room() -> Iterable[TimelineRow]:
    """A process that is told of ends has no room for one more."""
    replica = Replica(queue_items_max=1)
    hearing = wire.Hearing(process="orders", states=["COMPLETED"])
    replica.deploy("tell", trigger_on=True, has_trigger=True, hearing=hearing)
    for name in ("e1", "e2"):
        yield from replica.end(name, replica.start(name)).changes.timeline


def of_deadlines() -> Iterable[TimelineRow]:
    """One that is late and has nothing to show for it."""
    replica = Replica()
    bounds = wire.Deadline(within_ms=1, documents_min=1, documents_max=9)
    replica.deploy("punctual", deadline=bounds)
    token = replica.start("e1", process="punctual")
    replica.at_ms += 2
    yield from replica.end("e1", token).changes.timeline


def of_an_import() -> Iterable[TimelineRow]:
    command = wire.SubmitExecution(
        execution="e1",
        idempotency_key="key",
        environment=ENVIRONMENT,
        process="orders",
        imported=wire.ImportedExecution(state="FAILED", effects=b"{}"),
    )
    return Replica().result(submit_execution=command).changes.timeline


def told_on_the_page() -> dict[str, set[str]]:
    found = {}
    for line in PAGE.read_text().splitlines():
        row = re.fullmatch(r"\| `(\w+)` \| .+ \| (.+) \|", line)
        if row:
            found[row[1]] = set(re.findall(r"`(\w+)`", row[2]))
    found["quarantined"] |= found["worker_died"] - {"charged"}
    found["quarantined"] -= {"charged", "worker_died"}
    return found


def test_every_documented_event_kind_occurs_with_its_documented_facts() -> None:
    played: dict[str, set[str]] = defaultdict(set)
    for row in chain(
        of_scenarios(),
        of_steps_and_answers(),
        of_ends_without_room(),
        of_deadlines(),
        of_an_import(),
    ):
        played[row.kind] |= set(row.facts)
        assert row.index > 0, row
        assert row.at_ms > 0, row
        if row.kind not in NO_OWNER:
            assert row.node, row
            assert row.token, row
            assert row.attempt, row
    assert dict(played) == told_on_the_page()


def test_every_event_kind_in_the_code_is_documented() -> None:
    cluster = HERE.parents[1] / "molecule" / "cluster"
    source = "\n".join(file.read_text() for file in sorted(cluster.rglob("*.py")))
    result = set(re.findall(r'\.add_event\w*\(\s*state,\s+\w+,\s+"(\w+)"', source))
    assert len(result) > 15
    assert result <= set(told_on_the_page())

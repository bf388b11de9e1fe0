"""The `loads` workload completes on a complete list, and notices a lost row."""

import random
from types import SimpleNamespace

import pytest

from chaos.runner import recording_target
from chaos.workloads.loads import Loads
from molecule.config import Limits
from tests.fakes.loads import Load


@pytest.mark.parametrize(("rows", "state"), [(9, "COMPLETED"), (8, "FAILED")])
async def test_the_process_checks_its_list(monkeypatch, rows, state):
    monkeypatch.setattr(recording_target, "ROWS", rows)
    monkeypatch.setattr(recording_target, "_SLOW_S", 0)
    records = []
    recorder = SimpleNamespace(add=lambda _, **fields: records.append(fields))
    target = recording_target.RecordingTarget(recorder, random.Random(0))
    await target.start()
    steps = "steps:" + Loads().processes()["loads"].partition("steps:")[2]
    connections = {"target": ("http", f"{{base_url: '{target.url}'}}")}
    try:
        load = Load(steps, connections, {"name": "a"}, limits=Limits(batch_rows=2))
        outcome = await load.outcome()
    finally:
        await target.stop()
    assert outcome.state == state, outcome.error
    assert [one["step"] for one in records if "step" in one] == ["slow_stage", "slow_post"]
    assert load.used_batches

"""`diff` outputs nothing before a mass change is approved, and its progress is counted."""

import json

import pytest

from molecule.component.sync.rules import Limit
from molecule.engine.checkpoints.approval_codec import open_approvals
from molecule.model.codec import payload
from molecule.model.naming.approval_ids import signal_for_step
from molecule.steps.lists.diff_entries import VALUE, Difference
from molecule.steps.lists.diff_limits import ChangeCounter
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.worker.batches.test_diff import Source, rows_of

WRITE = """, {id: write, type: file.write, connection: files, path: 'out/${key}',
  when: change = 'added'}]"""


async def decide(load, choice):
    """Run until the approval, decide it, and return what it showed."""
    await load.attempt()
    assert (load.node.ended.state, load.node.ended.reason) == ("WAITING", "approval")
    ((correlation, approval),) = open_approvals(load.node.position).items()
    decision = payload.encode_value({"choice": choice, "by": "user:ann", "comment": ""})
    load.node.signals.append(
        w.SignalArrived(
            id="s1",
            name=signal_for_step("changes"),
            correlation=correlation,
            payload=c.Payload(inline=decision),
        )
    )
    return json.loads(approval.question.show)


@pytest.mark.parametrize("options", ["", "\noptions: {track: {row: id}}"])
@pytest.mark.parametrize(("previous", "kept"), [(40, 1), (1_300, 1), (1_300, 1_100)])
async def test_a_mass_deletion_is_output_after_its_approval(tmp_path, previous, kept, options):
    source = Source(tmp_path, ", max_deletes: 10%")
    await source.changes(rows_of(range(previous)))
    source.steps = source.steps[:-1] + WRITE + options
    load = source.load(rows_of([*range(kept), "new"]))
    counts = {"previous": previous, "removed": previous - kept, "changed": 0, "added": 1}
    assert await decide(load, "approve") == counts | {"max_deletes": previous // 10}
    assert not (tmp_path / "out/new").exists()
    values = (await load.outcome()).values
    assert [int(one["key"]) for one in values[1:]] == list(range(kept, previous))
    assert (tmp_path / "out/new").exists()


@pytest.mark.parametrize("length", [12, 1_300])
async def test_progress_counts_the_rows_read_and_those_written_one_by_one(tmp_path, length):
    source = Source(tmp_path)
    await source.changes(rows_of(range(length - 5)))
    source.steps = source.steps[:-1] + WRITE + "\noptions: {track: {row: id}}"
    load = source.load(rows_of(range(length)))
    await load.outcome()
    assert (load.node.ended.rows.read, load.node.ended.rows.written) == (length, 5)


async def test_a_rejection_fails_the_execution_and_keeps_the_previous_list(tmp_path):
    source = Source(tmp_path, ", max_overwrites: 1, on_error: dead_letter")
    await source.changes(rows_of(range(5)))
    load = source.load(rows_of(range(5), at1={"n": 0}, at2={"n": 0}))
    await decide(load, "reject")
    outcome = await load.outcome()
    assert (outcome.state, outcome.values) == ("FAILED", [])
    assert "user:ann rejected the changes" in outcome.error
    assert await source.changes(rows_of(range(5), at1={"n": 0})) == [("changed", "1")]


@pytest.mark.parametrize(("text", "asks"), [('{"b":2,"a":1}', False), ('{"b":3,"a":1}', True)])
def test_a_key_that_is_output_again_counts_only_if_its_value_has_changed(text, asks):
    counter = ChangeCounter({"max_overwrites": Limit(0)}, VALUE)
    counter.add([Difference(("k", 0, text, "null"), ("k", 0, '{"a":1,"b":2}', "null", "changed"))])
    assert (counter.question(1) is not None) == asks


def test_a_malformed_limit_is_refused_at_deployment(tmp_path):
    with pytest.raises(AssertionError, match="max_deletes: must be a number or a percentage"):
        Source(tmp_path, ", max_deletes: 120%").load([])

"""Write the timeline entry for one run of a step. Traces and step metrics derive from it."""

import hashlib
from collections.abc import Iterable

from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import StepNote
from molecule.engine.state.frames import Effects, Paused, Running, Streamed
from molecule.engine.state.run_state import Run
from molecule.model.codec import payload
from molecule.model.document import Stored


def record(run: Run, frame: Running | Streamed | Effects | Paused) -> None:
    """Add the entry of the frame's step, with the failure that the frame has kept."""
    node, failure, retries = frame.node, frame.failed, 0
    started_at_ms = frame.started_at_ms
    match frame:
        case Running():
            received = frame.sequence.count - frame.bypassed
            produced = 0 if node.is_block else frame.produced
            duration_us = frame.duration_us
        case Effects():
            received = frame.sequence.documents.count + frame.removed
            produced, duration_us, retries = frame.outputs.count, frame.duration_us, frame.retries
        case Streamed():
            received, produced = len(frame.inputs) - frame.bypassed, frame.produced
            started_at_ms = started_at_ms or run.now_ms
            duration_us = max(0, run.now_ms - started_at_ms) * 1_000
        case Paused():
            if node.is_block:
                return  # the delay of a `repeat`, which writes its own entry when it ends
            received = frame.sequence.count
            produced = sum(one.count for one in frame.outputs.values())
            duration_us = max(0, run.now_ms - started_at_ms) * 1_000
    note = StepNote(
        node.path,
        node.type,
        started_at_ms,
        duration_us,
        received,
        produced,
        retries,
        failure.message if failure else "",
        failure.code if failure else "",
        frame.detail,
        _read_digest(run, frame) if node.path in run.process.definition.rereads.reads else "",
    )
    run.record_in_timeline(frame.sequence, node, note)


def record_failure(run: Run, frame: Effects, failure: Failure) -> None:
    """Add an entry for a failure that a repair must find. The step's entry has only the last."""
    node = frame.node
    note = StepNote(node.path, node.type, run.now_ms, 0, 0, 0, 0, failure.message, failure.code)
    run.record_in_timeline(frame.sequence, node, note)


def record_lines(run: Run, frame: Running, lines: Iterable[str]) -> None:
    """Add an entry for each line that a step has logged, because one entry would cut them off."""
    node = frame.node
    for line in lines:
        note = StepNote(node.path, node.type, run.now_ms, 0, 0, 0, detail=line)
        run.record_in_timeline(frame.sequence, node, note)


def _read_digest(run: Run, frame: Running | Streamed | Effects | Paused) -> str:
    """Return a digest that two runs share only if this step has read the same rows in both."""
    is_load = run.facts.digests_reads and run.process.definition.trigger.capabilities.only_starts
    # A nested step may run more often than the timeline shows.
    is_whole = frame.sequence.parent is None and frame.failed is None
    if not (is_load and is_whole and isinstance(frame, Running | Effects)):
        return ""
    values = [
        [part.digest for part in one.value.parts] if isinstance(one.value, Stored) else one.value
        for one in frame.outputs.items
    ]
    return hashlib.sha256(payload.encode_value(values, in_order=True)).hexdigest()[:32]

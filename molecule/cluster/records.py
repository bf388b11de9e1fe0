"""Record the finished steps and dead letters that an owner reports with a command.

Both are written to rows; the state keeps only their counts.

Invariant: a dead letter is written together with the command that reports it, so repeating the
command does not create a duplicate.
"""

from collections.abc import Sequence
from typing import Any

from molecule.cluster import documents, letters, losses, parts
from molecule.cluster.changes import Changes, DeadLetterRow
from molecule.cluster.execution import Execution, progress_of
from molecule.cluster.state import ClusterState, Group
from molecule.model.effect import TAKES_BACK
from molecule.model.ids import LetterId
from molecule.wire.v1 import commands_pb2 as wire

_STEP_FIELDS = ("type", "started_at_ms", "duration_us", "documents_in", "documents_out", "retries")
_STEP_TEXTS = ("error", "error_code", "detail")


def text(state: ClusterState, value: str) -> str:
    """Truncate a display string to the timeline's length limit."""
    return value[: state.bounds.timeline_text_length_max]


def tell_steps(
    state: ClusterState, execution: Execution, steps: Sequence[wire.StepRecord], changes: Changes
) -> None:
    """Add a timeline event for each finished step."""
    if steps and execution.progress is not None and execution.progress.lost_with:
        losses.went_on(state, execution, changes)
    for step in steps:
        progress_of(execution).steps += 1
        # Always record compensations: a retry looks them up here so that it does not repeat them.
        takes_back = step.detail.startswith(TAKES_BACK)
        changes.tell(state, execution, "step", facts(state, step), always=takes_back)
        if takes_back and execution.origin:
            undone = step.detail.partition("\n")[0].removeprefix(TAKES_BACK)
            told = {"execution": execution.id, "step": text(state, undone)}
            changes.tell_first(state, execution, "taken_back", told)


def facts(state: ClusterState, step: wire.StepRecord) -> dict[str, Any]:
    """Return the facts of a step's timeline event."""
    found: dict[str, Any] = {"step": step.step}
    found.update((name, getattr(step, name)) for name in _STEP_FIELDS)
    for name in _STEP_TEXTS:
        value = getattr(step, name)
        if value:
            found[name] = text(state, value)
    return found


def has_room(
    state: ClusterState, execution: Execution, dead_letters: Sequence[wire.DeadLetter]
) -> bool:
    """Return whether these dead letters fit within the per-execution limit.

    Concurrent child executions may together exceed the limit. The engine counts those when it
    combines their results, and they never block a command of the parent.
    """
    progress = execution.progress
    kept = progress.dead_letters if progress is not None and not progress.parts_begun else 0
    return kept + len(dead_letters) <= state.bounds.dead_letters_per_execution_max


def keep_dead_letters(
    state: ClusterState,
    execution: Execution,
    dead_letters: Sequence[wire.DeadLetter],
    changes: Changes,
) -> None:
    """Write an execution's dead letters; those of a child execution belong to its parent."""
    part, execution = execution, parts.whole(state, execution)
    if dead_letters:
        changes.touch(execution)
    for letter in dead_letters:
        progress_of(execution).dead_letters += 1
        if part is not execution:
            progress_of(part).dead_letters += 1
        _keep(
            state,
            letter,
            changes,
            environment=execution.environment,
            process=execution.process,
            version=execution.version,
            execution=execution.id,
            group=execution.group,
        )


def keep_bad_records(
    state: ClusterState, group: Group, letters: Sequence[wire.DeadLetter], changes: Changes
) -> None:
    """Write dead letters for the records of a trigger event that could not become executions."""
    for letter in letters:
        _keep(
            state,
            letter,
            changes,
            environment=group.environment,
            process=group.process,
            version="",
            execution="",
            group=group.id,
        )


def _keep(state: ClusterState, letter: wire.DeadLetter, changes: Changes, **where: str) -> None:
    mark = documents.count(state, changes, letter.payload)
    name = LetterId(f"{changes.index}.{len(changes.dead_letters)}")
    letters.refer(state, name, mark.digests, changes)
    state.totals["dead_letters"] += 1
    changes.dead_letters.append(
        DeadLetterRow(
            index=changes.index,
            number=len(changes.dead_letters),
            at_ms=changes.at_ms,
            document=letter.document,
            step=letter.step,
            error_class=letter.error_class,
            error_code=letter.error_code,
            error=text(state, letter.error),
            payload=letter.payload.SerializeToString(deterministic=True),
            stood_at=letter.stood_at,
            **where,
        )
    )

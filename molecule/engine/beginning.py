"""Start an execution in the middle of a process, to redrive a dead letter.

The blocks around the step are entered with only this document, as if it had arrived there normally.
That works only for blocks that need no earlier state: `foreach`, the body of a `try`, a called
process, and the paths that a step chooses.

Invariant: no step before the start step runs, and an effect that may have happened is repeated only
with an operator's consent.
"""

from collections.abc import Iterator
from collections.abc import Sequence as SequenceOf
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import Final

from molecule.definition.calls import PROCESS
from molecule.definition.definition import ProcessDefinition, StepNode
from molecule.engine.documents import DocumentList
from molecule.engine.failures import CERTAINLY_NOT_DONE, Failure
from molecule.engine.frames import BODY, NOBODY, Foreach, Paths, Scope, Sequence, Try
from molecule.engine.gathering import field_of
from molecule.engine.outcomes import NO_PLACE
from molecule.engine.run import Run
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import Conflict, InvalidInput
from molecule.model.execution import ExecutionState

_STAGES: Final = frozenset({BODY, PROCESS})
"""The stages of a block that can be entered directly; the others need the first stage's output."""


@dataclass(frozen=True, slots=True)
class Asked:
    """Describes where a dead letter failed and how it should be redriven."""

    begins_at: str
    """The path of the step to start at; empty for the first step."""
    stood_at: str
    """The step that held the document when it failed; empty if unknown."""
    failed_at: str
    """The step that failed, which may be nested inside `stood_at`."""
    error_class: str
    error_code: str
    may_repeat: bool
    """Whether the operator allows `once` effects to happen a second time."""
    ended_as: str = ""
    """The final state of the execution that produced the dead letter. Empty if an operator chose
    the start step, and is therefore assumed to know what was compensated before it.
    """

    @property
    def may_be_done(self) -> bool:
        """Whether the failed step may have had an effect on the target system."""
        return self.error_class not in CERTAINLY_NOT_DONE or self.error_code == NO_PLACE


@dataclass(frozen=True, slots=True)
class _Place:
    steps: tuple[StepNode, ...]
    index: int
    name: str
    """The name of the enclosing block's path that holds `steps`; empty at the top level."""

    @property
    def node(self) -> StepNode:
        return self.steps[self.index]


def check(definition: ProcessDefinition, asked: Asked) -> None:
    """Check that the process can start at the requested step without repeating an effect.

    Raises `InvalidInput` if the step does not exist or cannot be started at. Raises `Conflict` if
    earlier effects may have been compensated. Unless `may_repeat` is set, also raises `Conflict` if
    a `once` effect may be repeated or a later step compares whole lists.
    """
    if asked.begins_at:
        _check_place(definition.steps, asked.begins_at)
    undone = list(_undone(definition, asked)) if asked.ended_as else []
    if undone:
        steps = ", ".join(undone)
        raise Conflict(
            f"steps before {asked.begins_at} may have been compensated (undo): {steps}; "
            "submit the document again and discard the dead letter, or, if no effect is "
            "missing, name the step to start at (from)",
            steps=steps,
        )
    lists = [] if asked.may_repeat else list(_comparing(definition, asked))
    if lists:
        steps = ", ".join(lists)
        raise Conflict(
            "this single document would be compared with a whole list, so all other "
            f"documents would count as removed: {steps}; run the execution again, start "
            "after that step (from), or accept this (repeat)",
            steps=steps,
        )
    again = [] if asked.may_repeat else list(_repeated(definition, asked))
    if again:
        steps = ", ".join(again)
        raise Conflict(
            "effects that must not happen twice may already have happened for this "
            f"document and would be repeated: {steps}; start after them (from), or allow "
            "the repetition (repeat)",
            steps=steps,
        )


def begin(run: Run, documents: SequenceOf[Document]) -> None:
    """Place the execution's input at its start step, or fail the execution if that is impossible.

    The start step was checked on submission, but a retry may run on a version with different steps.
    """
    try:
        _check_place(run.process.definition.steps, run.facts.begins_at)
    except InvalidInput as error:
        run.close(Failure(ErrorClass.PERMANENT, "cannot_begin", error.message))
        return
    places = _way(run.process.definition.steps, run.facts.begins_at)
    # The other documents of the original list were processed earlier, so no list here may be
    # treated as empty.
    root = at = Sequence(
        places[0].steps, DocumentList(documents), index=places[0].index, first=NOBODY
    )
    for place in places[1:]:
        block = _block(run, at, place.name)
        inner = Sequence(
            place.steps, DocumentList(documents), block, place.name, place.index, first=NOBODY
        )
        if isinstance(block, Foreach):
            inner.name = "0"
            block.active[0] = inner
        elif isinstance(block, Paths | Try):
            block.inner = inner
        at.inner = block
        at = inner
    run.roots = [root]


def _block(run: Run, sequence: Sequence, name: str) -> Scope:
    node, inputs = sequence.steps[sequence.index], sequence.documents
    match node.spec.per:
        case "block:each":
            found = Foreach(sequence, node, inputs, len(inputs), 1, run.scope(), next=1)
            found.started_at_ms = run.now_ms
            return found
        case "block":
            return Try(sequence, node, inputs, run.scope(), name, started_at_ms=run.now_ms)
        case _:
            return Paths(sequence, node, inputs, {}, run.scope())


def _check_place(steps: tuple[StepNode, ...], path: str) -> None:
    places = _way(steps, path)
    if not places:
        raise InvalidInput(
            f"this version has no step {path}: specify the step to start at", step=path
        )
    for above, place in pairwise(places):
        per = above.node.spec.per
        # With `into`, the block needs its original input document at the end.
        is_whole = per in {"block:paths", "block:rounds"} or bool(field_of(above.node))
        if is_whole or (per == "block" and place.name not in _STAGES):
            whole = above.node.path
            raise InvalidInput(
                f"{path} is inside {whole}, which can only be started as a whole: start at {whole}",
                step=whole,
            )


def _way(steps: tuple[StepNode, ...], path: str) -> list[_Place]:
    """Return the locations from the top level down to a step; empty if there is no such step."""
    for index, node in enumerate(steps):
        if node.path == path:
            return [_Place(steps, index, "")]
        if not path.startswith(f"{node.path}/"):
            continue
        for name, inner in node.paths.items():
            found = _way(inner, path)
            if found:
                return [_Place(steps, index, ""), replace(found[0], name=name), *found[1:]]
    return []


def _undone(definition: ProcessDefinition, asked: Asked) -> Iterator[str]:
    """Yield the steps before the start step that may have been compensated.

    If the execution did not complete, these are all earlier steps with `undo`. Otherwise they are
    those in the body of a `try` around the start step, because only the timeline shows whether that
    `try` caught a failure.
    """
    may_be = asked.ended_as != ExecutionState.COMPLETED
    above: _Place | None = None
    for place in _way(definition.steps, asked.begins_at):
        is_body = above is not None and above.node.spec.per == "block" and place.name == BODY
        may_be = may_be or is_body
        for before in place.steps[: place.index] if may_be else ():
            yield from (node.path for node in before.all_steps() if node.undo)
        above = place


def _comparing(definition: ProcessDefinition, asked: Asked) -> Iterator[str]:
    """Yield the steps after the start step that compare a whole list with the last (`diff`)."""
    paths = [node.path for node in definition.all_steps()]
    first = paths.index(asked.begins_at) if asked.begins_at in paths else 0
    for place, node in enumerate(definition.all_steps()):
        if place > first and node.kind == "operation" and node.spec.per == "list":
            yield node.path


def _repeated(definition: ProcessDefinition, asked: Asked) -> Iterator[str]:
    """Yield, in file order, the `once` steps that would run and may already have run."""
    order = {node.path: place for place, node in enumerate(definition.all_steps())}
    first = order.get(asked.begins_at, 0)
    # A re-raised error names a step earlier than the one that last held the document.
    failed = max(order.get(asked.failed_at, len(order)), order.get(asked.stood_at, 0))
    # If a whole block failed, its steps ran for other documents derived from this one. A `repeat`
    # reports itself as the failed step after its iterations; other blocks do so only before any of
    # their steps started.
    is_whole = asked.stood_at != asked.failed_at or any(
        node.path == asked.stood_at and node.spec.per == "block:rounds"
        for node in definition.all_steps()
    )
    inside = f"{asked.stood_at}/" if asked.stood_at and is_whole else None
    finals = set(_finals(definition, asked.stood_at))
    for node in definition.all_steps():
        place = order[node.path]
        if node.effect is not Effect.ONCE or place < first:
            continue
        is_inside = inside is not None and node.path.startswith(inside)
        is_done = place < failed or is_inside or node.path in finals
        if is_done or (place == failed and asked.may_be_done):
            yield node.path


def _finals(definition: ProcessDefinition, stood_at: str) -> Iterator[str]:
    """Yield the steps of every `finally` around a step, which ran regardless of the failure."""
    for node in definition.all_steps():
        if stood_at.startswith(f"{node.path}/"):
            for step in node.paths.get("finally", ()):
                yield from (inner.path for inner in step.all_steps())

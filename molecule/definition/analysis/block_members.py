"""Derive the declarations of an operation with nested steps from those of the steps."""

from collections.abc import Iterable, Iterator, Sequence

from molecule.component.batches.block_requests import Member
from molecule.component.writes import UNDECLARED, Writes
from molecule.definition.analysis import rereads, step_roles
from molecule.definition.process.model import OutputMode, StepNode, WriteOrder
from molecule.model.effect import WriteKind

_REPLACING = (WriteKind.OVERWRITE, WriteKind.DELETE)


def describe(members: Sequence[StepNode]) -> tuple[Member, ...]:
    """Return the block's setting for its nested steps."""
    every = list(step_roles.nested(members))
    return tuple(
        Member(
            (step.type, step.when, step.output, step.record_key, step.source_version, step.config),
            step.component,
            step.kind == "operation",
            _is_independent(step, every[:at]),
        )
        for at, step in enumerate(every)
    )


def _is_independent(step: StepNode, earlier: Sequence[StepNode]) -> bool:
    """Decide this for documents that delete different keys, which the worker makes sure of."""
    declared = step.writes
    if step.kind != "operation":
        return True
    # A batch has no row count for each document.
    has_output = step.output.mode is OutputMode.KEEP or step.capabilities.returns_results
    if not (declared.is_tabular and has_output):
        return False
    others = [one for one in earlier if one.writes.targets == declared.targets]
    if declared.kind is WriteKind.DELETE:
        # A document that bypasses it could write the rows that a later one must delete.
        return not others and _is_unconditional(step, earlier)
    return all(
        one.writes.kind is WriteKind.DELETE or one.writes.kind is declared.kind is WriteKind.APPEND
        for one in others
    )


def _is_unconditional(step: StepNode, earlier: Sequence[StepNode]) -> bool:
    return step.when is None and not any(step_roles.is_inside(step.path, one) for one in earlier)


def writes_of(members: Sequence[StepNode]) -> Writes:
    """Return what the steps write together. They overwrite only if a repeat would add nothing."""
    every = list(step_roles.nested(members))
    writes = list(filter(step_roles.delivers, every))
    kinds = {one.writes.kind for one in writes if not rereads.clearing_steps(every, one)}
    consumes = any(one.writes.consumes for one in writes)
    if writes and kinds.issubset(_REPLACING):
        return Writes(WriteKind.OVERWRITE, consumes=consumes)
    if kinds == {WriteKind.APPEND}:
        return Writes(WriteKind.APPEND, consumes=consumes)
    return UNDECLARED


def in_place_of_blocks(steps: Iterable[StepNode]) -> Iterator[StepNode]:
    """Yield the steps whose writes are ordered. A block with a `record_key` counts as one write."""
    for step in steps:
        is_divided = step.members and step.record_key is None
        yield from step_roles.nested(step.members) if is_divided else (step,)


def logged_key(block: StepNode, order: WriteOrder) -> str:
    """Return the keys of a block's steps, if the write log checks all that depend on order."""
    every, keys = list(step_roles.nested(block.members)), []
    for step in filter(step_roles.delivers, every):
        if plan := order.writes.get(step.path):
            keys.append(f"{plan.target} {sorted(plan.key)}")
        elif step.writes.kind is not WriteKind.APPEND or rereads.removing_steps(every, step):
            return ""
    return "; ".join(keys)

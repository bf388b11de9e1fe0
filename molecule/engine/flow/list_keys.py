"""Name a whole list in the effect key of a write that commits it at once.

Invariant: the name depends on where the list is, and not on its documents. A retry that has other
rows therefore meets the key of the first run, and a redriven row never does.
"""

from collections.abc import Iterator

from molecule.definition.process.model import StepNode
from molecule.engine.flow.failures import redriven_variables
from molecule.engine.state.frames import BODY, Foreach, Scope, Sequence, Try
from molecule.engine.state.run_state import Run
from molecule.model.document import Document


def outward(sequence: Sequence) -> Iterator[Sequence]:
    """Yield the sequence and those around it."""
    yield sequence
    while sequence.parent is not None:
        sequence = sequence.parent.sequence
        yield sequence


def is_redrive(run: Run) -> bool:
    """Return whether the execution, or its parent, has started at the step of a dead letter."""
    return redriven_variables.is_redrive(run) or run.parent_context.is_redrive


def redrive_suffix(run: Run) -> str:
    """Return the end of the key that sets a redriven document apart from its list."""
    return f"/redriven/{run.inputs[0].id}" if is_redrive(run) else ""


def name(run: Run, sequence: Sequence, node: StepNode, first: Document) -> str:
    """Return the part of the effect key that takes the place of a document's id."""
    result, overwrites = _input_id(run, sequence, first), not node.component.appends
    for block in _retried_blocks(sequence):
        # The inputs that an earlier try wrote are never among those that run again.
        if overwrites or 0 < block.retried.count < block.inputs.count:
            result += f"~{block.attempt}"
    if overwrites and _is_retry(run):
        result = f"{run.facts.part_of or run.facts.execution}/{result}"
    return result


def may_differ(run: Run, sequence: Sequence) -> bool:
    """Return whether the steps that produced the list may have run before, with other results."""
    is_restart = run.may_repeat and run.process.definition.options.failover == "restart"
    is_again = _is_retry(run) or is_restart or bool(run.facts.assume)
    return is_again or bool(_retried_blocks(sequence))


def _is_retry(run: Run) -> bool:
    return run.facts.origin != (run.facts.part_of or run.facts.execution)


def _retried_blocks(sequence: Sequence) -> list[Try]:
    blocks = (each.parent for each in outward(sequence))
    return [one for one in blocks if isinstance(one, Try) and one.stage == BODY and one.attempt > 1]


def _input_id(run: Run, sequence: Sequence, first: Document) -> str:
    """Return the id of the first input of the innermost iteration, or else of the execution."""
    for each in outward(sequence):
        block = each.parent
        if block is None:
            break
        if not isinstance(block, Scope) or block.is_copy:
            return f"apart/{first.id}"  # A compensation, or a document that was in doubt.
        if isinstance(block, Foreach):
            number = next(at for at, active in block.active.items() if active is each)
            loaded = block.loaded.get(number)
            return (loaded[0] if loaded else block.inputs[number * block.size]).id
    return run.inputs[0].id if run.inputs else "0"

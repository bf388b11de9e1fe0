"""Stop a total or a combined file whose list lacks records that a reader has set aside.

Invariant: such a step runs only if the author has chosen that, with `max_failed`, or with the
`on_error` of the reader or of the step itself.
"""

from molecule.definition.analysis.record_safety import bad_records
from molecule.definition.process.model import MaxFailed, OnError, StepNode
from molecule.engine.flow.whole_list_operations import INCOMPLETE
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Scope, Sequence
from molecule.engine.state.run_state import Run
from molecule.model.effect import ErrorClass


def on_trigger(run: Run, count: int) -> None:
    """Account for the records of a watched file that are not in the execution's input."""
    root, definition = run.roots[0], run.process.definition
    if count > definition.options.max_failed.allowed(root.count + count):
        root.incomplete_steps = bad_records.totals_among(definition, root.steps)


def on_unread(run: Run, sequence: Sequence) -> None:
    """Account for a record that the sequence's current step could not read."""
    definition = run.process.definition
    if (
        _accepts_gaps(sequence.steps[sequence.index])
        or definition.options.max_failed != MaxFailed()
    ):
        return
    while True:
        later = sequence.steps[sequence.index + 1 :]
        sequence.incomplete_steps |= bad_records.totals_among(definition, later)
        if not isinstance(block := sequence.parent, Scope):
            break
        sequence = block.sequence


def check(sequence: Sequence, node: StepNode) -> Failure | None:
    """Return a failure if the current step must not run."""
    while node.path not in sequence.incomplete_steps:
        if not isinstance(block := sequence.parent, Scope):
            return None
        sequence = block.sequence
    if _accepts_gaps(node):
        return None
    message = (
        "this step needs the whole list, but some records of the file could not be read; correct "
        "the file, whose dead letters name the lines, and deliver it again, or set `on_error: "
        "dead_letter` on this step to leave those records out"
    )
    return Failure(ErrorClass.DATA, INCOMPLETE, message, node.path)


def _accepts_gaps(node: StepNode) -> bool:
    return not node.has_default_on_error and node.on_error is not OnError.FAIL

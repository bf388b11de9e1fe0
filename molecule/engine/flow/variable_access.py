"""Decide which version of the variables and caches a step sees, and apply its changes.

A step sees the state as it was when the step started, also in a retry and after a failover. Steps
that change the state run one at a time, each on a copy.

Invariant: a copy becomes current in the same event that moves its documents on, so no checkpoint
has one without the other.
"""

from molecule.definition.process.model import StepNode
from molecule.engine.state.execution_variables import ExecutionVariables
from molecule.engine.state.frames import Compensation, Effects, Running, Scope, Sequence
from molecule.engine.state.run_state import Run
from molecule.expression.state.shared_state import SharedState
from molecule.model.effect import Effect


def enter_step(run: Run, variables: ExecutionVariables, sequence: Sequence) -> bool:
    """Fix the state for the sequence's next step; return False if the step must wait its turn."""
    node = sequence.steps[sequence.index]
    if node.spec.changes_state and variables.writer_call in run.calls:
        variables.waiting_writers.append(sequence)
        return False
    sequence.state_at_start = variables.current
    if node.effect is Effect.IDEMPOTENT and variables.definition.is_changed:
        # Another owner could interleave concurrent steps differently, and build another request.
        run.progress.results += 1
    return True


def wake_writer(run: Run, variables: ExecutionVariables) -> bool:
    """Let the next waiting step change the state; return False if none can start."""
    if not variables.waiting_writers or variables.writer_call in run.calls:
        return False
    run.ready.append(variables.waiting_writers.popleft())
    return True


def next_call(run: Run, node: StepNode) -> int:
    """Return the number for a call of a pure step, and copy the state if the step changes it."""
    call = run.next_number()
    if node.spec.changes_state and run.variables is not None:
        run.variables.writer_call, run.variables.draft = call, run.variables.current.copy()
    return call


def apply_changes(run: Run, call: int) -> None:
    """Make the changes of a finished call current. `Run.fail_step` reverts them."""
    if run.variables is not None and run.variables.writer_call == call:
        run.variables.current = run.variables.draft
        run.variables.writer_call = 0


def visible_state(variables: ExecutionVariables, sequence: Sequence) -> SharedState:
    """Return the state for the expressions of the sequence's current step.

    The steps of `verify` and `undo` see the variables that their effect saw.
    """
    frame, block = sequence.inner, sequence.parent
    if isinstance(frame, Running) and frame.node.spec.changes_state:
        return variables.draft
    while isinstance(block, Scope):
        block = block.sequence.parent
    if isinstance(block, Effects):
        return visible_state(variables, block.sequence)
    is_running = isinstance(frame, Effects | Running)
    state = (sequence.state_at_start if is_running else None) or variables.current
    if isinstance(block, Compensation) and "variables" in block.current.value:
        undone = variables.unpack(block.current.value["variables"])
        undone.caches = state.caches
        return undone
    return state

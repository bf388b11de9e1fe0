"""Set up the variables and caches of an execution that starts in the middle of its process.

Invariant: a value that a skipped step could have changed is either restored from the dead letter,
or marked as unknown so that reading it fails.
"""

from molecule.definition.process.state_usage import CACHE, VARIABLE, written
from molecule.engine.state.execution_variables import DEAD_LETTER_PROPERTY, ExecutionVariables
from molecule.engine.state.run_state import Run
from molecule.expression.state.shared_state import UNKNOWN
from molecule.model.document import Document


def detach(run: Run, document: Document) -> Document:
    """Return an input document without the variables that its dead letter stored."""
    packed = document.properties[DEAD_LETTER_PROPERTY]
    is_valid = isinstance(packed, dict) and packed.keys() == {"step", "values", "unset"}
    if run.variables is not None and is_valid:
        run.variables.redriven = packed
    return document.with_properties({}, without=(DEAD_LETTER_PROPERTY,))


def is_redrive(run: Run) -> bool:
    """Return whether the execution starts at a step other than the first one or a `collect`."""
    start = run.facts.begins_at
    return bool(start) and not any(step.path == start and step.spec.at_top for step in run.steps)


def restore(run: Run, variables: ExecutionVariables) -> None:
    """Set the state with which the execution enters its start step."""
    steps, start = list(run.process.definition.all_steps()), run.facts.begins_at
    order = {step.path: position for position, step in enumerate(steps)}
    end = order.get(start, 0)
    # Other documents have passed the start step, and all steps of the loops around it.
    loops = (step for step in steps if step.spec.per == "block:each")
    around = (loop for loop in loops if f"{start}/".startswith(f"{loop.path}/"))
    earlier = [*steps[: end + 1], *(step for loop in around for step in loop.all_steps())]
    unknown, state, packed = written(earlier, VARIABLE), variables.current, variables.redriven
    if packed is not None and order.get(packed["step"], len(steps)) <= end:
        state.update(packed["values"], without=packed["unset"])
        unknown -= {*packed["values"], *packed["unset"]}
        unknown |= written(steps[order[packed["step"]] : end], VARIABLE)
    if not is_redrive(run):
        unknown -= state.row_keys.keys()
    state.update(dict.fromkeys(sorted(unknown), UNKNOWN))
    state.caches.update(dict.fromkeys(sorted(written(earlier, CACHE))))

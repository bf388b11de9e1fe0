"""Generate the execution state diagram from the transition table.

The docs contain the output, and a test keeps them in sync.

Invariant: the diagram shows exactly the transitions in the table.
"""

from molecule.model.runtime.execution_states import TERMINAL, TRANSITIONS, ExecutionState


def state_diagram() -> str:
    """Return the transition table as a Mermaid state diagram, in enum order."""
    lines = ["stateDiagram-v2", f"    [*] --> {ExecutionState.PENDING}"]
    lines += [
        f"    {state} --> {target}"
        for state in ExecutionState
        for target in ExecutionState
        if target in TRANSITIONS[state]
    ]
    lines += [f"    {state} --> [*]" for state in ExecutionState if state in TERMINAL]
    return "\n".join(lines) + "\n"

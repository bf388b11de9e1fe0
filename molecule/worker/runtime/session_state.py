"""Find the steps whose session a later step of the same execution may rely on.

A write can leave a temporary table, a setting or a generated ID in its session. That matters only
if the write or a later step runs statements that the user wrote.
"""

from typing import Protocol, runtime_checkable

from molecule.definition.process.model import ProcessDefinition, StepNode


@runtime_checkable
class _UsesSessionState(Protocol):
    session_state: str
    """`writes` or `reads` for a user's statement, and `generates` for a write of table rows."""


_DEPENDENT_PAIRS = frozenset({("generates", "reads"), ("generates", "writes")})


def steps_that_pin(definition: ProcessDefinition) -> frozenset[str]:
    """Return the paths of the steps after which the execution keeps its session."""
    pinning = set()
    later: dict[str | None, set[str]] = {}
    for step in reversed(list(definition.all_steps())):
        own, others = _declared(step), later.setdefault(step.connection, set())
        if any(own == "writes" or (own, other) in _DEPENDENT_PAIRS for other in others):
            pinning.add(step.path)
        others.add(own)
    return frozenset(pinning)


def _declared(step: StepNode) -> str:
    component = step.component
    return component.session_state if isinstance(component, _UsesSessionState) else ""

"""Find the steps whose session a later step of the same execution may rely on.

A write can leave a temporary table, a setting or a generated ID in its session. That matters only
if the write or a later step runs statements that the user wrote. A query can leave a setting or a
lock too. A query whose rows go on to another system holds no session meanwhile.
"""

from typing import NamedTuple, Protocol, runtime_checkable

from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode


@runtime_checkable
class _UsesSessionState(Protocol):
    session_state: str
    """`writes` or `reads` for a user's statement, and `generates` for a write of table rows."""


@runtime_checkable
class _RunsStatements(Protocol):
    leaves_session_state: bool
    calls_routine: bool


class StateUse(NamedTuple):
    """How the other steps of an execution use the state that a step leaves in its session."""

    pins: bool
    is_isolated: bool
    """Whether the step calls a routine, and no other statement prepares or reads its state."""


_DEPENDENT_PAIRS = frozenset({("generates", "reads"), ("generates", "writes")})


def steps_that_pin(definition: ProcessDefinition) -> frozenset[str]:
    """Return the paths of the steps after which the execution keeps its session."""
    pinning = set()
    later: dict[str | None, set[str]] = {}
    following: StepNode | None = None
    for step in reversed(list(definition.all_steps())):
        own, others = _declared(step), later.setdefault(step.connection, set())
        if any(own == "writes" or (own, other) in _DEPENDENT_PAIRS for other in others):
            pinning.add(step.path)
        if own == "reads" and others and following and _may_prepare(step, following):
            pinning.add(step.path)
        others.add(own)
        following = step if step.connection else following
    return frozenset(pinning)


def _preparing_steps(definition: ProcessDefinition) -> frozenset[str]:
    """Return the paths of the steps that may prepare their session for other steps."""
    return frozenset(
        step.path
        for step in definition.all_steps()
        if _declared(step) == "writes"
        or (_declared(step) == "reads" and step.output.mode is OutputMode.KEEP)
    )


def steps_with_leftovers(definition: ProcessDefinition) -> dict[str, StateUse]:
    """Return the steps whose state no later execution may see, by their paths."""
    steps, pinning, uses = list(definition.all_steps()), steps_that_pin(definition), {}
    preparing = _preparing_steps(definition)
    for position, step in enumerate(steps):
        component = step.component
        if isinstance(component, _RunsStatements) and component.leaves_session_state:
            is_shared = any(
                other.path in preparing or (at > position and _declared(other) == "reads")
                for at, other in enumerate(steps)
                if at != position and other.connection == step.connection
            )
            is_isolated = component.calls_routine and not is_shared
            uses[step.path] = StateUse(step.path in pinning, is_isolated)
    return uses


def _may_prepare(query: StepNode, following: StepNode) -> bool:
    """Return whether a query may set up its session, given the next step with a connection."""
    is_statement = _declared(following) in ("reads", "writes")
    return query.output.mode is OutputMode.KEEP or (
        is_statement and following.connection == query.connection
    )


def _declared(step: StepNode) -> str:
    component = step.component
    return component.session_state if isinstance(component, _UsesSessionState) else ""

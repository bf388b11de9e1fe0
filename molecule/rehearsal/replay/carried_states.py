"""Pass the stored state of both versions on to the next execution, and to the next page."""

import asyncio
from typing import Final

from molecule.model.runtime.execution_states import ExecutionState
from molecule.rehearsal.replay.outcomes import BothRuns
from molecule.rehearsal.replay.stored_state import StoredState

States = tuple[StoredState, ...]

_KEPT_S: Final = 60
"""State holds business data that no erasure reaches, so an abandoned replay must lose it soon."""
_KEPT_MAX: Final = 4
_KEPT: Final[dict[str, States]] = {}


def end_execution(states: States, both: BothRuns | None) -> None:
    """End the execution in each version's state. `both` is None if its replay was interrupted."""
    if both is None or not states:
        for state in states:
            state.end(is_delivered=False, is_exact=False)
        return
    real, old, new = both.execution, both.before.state.rows, both.after.state.rows
    is_active = real["version"] == both.before.version.process.version
    had_errors = real["dead_letters"] or real["caught_errors"] or real["documents_failed"]
    for state, run in zip(states, (both.before, both.after), strict=True):
        has_errors = had_errors or run.result.dead_letters or run.result.caught_errors
        state.diverged |= {row for row, _ in old.items() ^ new.items()}
        state.end(
            is_delivered=real["state"] == run.result.state == ExecutionState.COMPLETED
            and not has_errors,
            is_exact=is_active and not (both.reads.is_current or run.state.is_guessed),
        )


def take(name: str) -> States:
    """Return the state that the previous page left, or none if another worker ran that page."""
    return _KEPT.pop(name, ())


def keep(name: str, states: States) -> None:
    """Leave the state for the next page."""
    if len(_KEPT) >= _KEPT_MAX:
        take(next(iter(_KEPT)))
    _KEPT[name] = states
    asyncio.get_running_loop().call_later(_KEPT_S, take, name)

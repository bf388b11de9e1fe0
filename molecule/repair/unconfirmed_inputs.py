"""Decide about a stored input whose cancellation would never have reached its process.

A watch gets no input for a deleted row, so its rows are read again, unless they are from a change
table. A process that forwards records may never forward a cancellation, so the planner asks about
an input from a queue or another execution. It only warns if `--rows current` has left out other
records of that input.

Invariant: such an input reaches a `once` step only after a new read, or a person's answer.
"""

from dataclasses import replace
from typing import Final

from molecule.repair import newer_inputs
from molecule.repair.facts import Case, Objection, Plan, Risk, Way
from molecule.repair.row_comparison import WatchedRows

_FORWARDED: Final = (
    "the input came through a queue or another execution, so nothing shows whether it was since "
    "cancelled or corrected"
)
_ADVICE: Final = (
    "check the source; if the stored input is still owed, use `molecule repair --rows stored`, and "
    "otherwise correct it or use `molecule repair --dismiss`"
)


def review(
    case: Case, chosen: Plan, steps: tuple[str, ...], rows: WatchedRows, *, is_dispatched: bool
) -> Plan:
    """Return the plan, or a question if nothing confirms the input that it sends to `steps`."""
    # With `case.outdated`, the operator has chosen a plan that leaves the changed records out.
    if is_dispatched or (case.former_profile or case.profile).has_forwarded_input:
        if case.outdated:
            return replace(chosen, unconfirmed_input=_FORWARDED)
        cause = _FORWARDED
    elif rows.problem:
        cause = f"the watched rows cannot be compared with their source, because {rows.problem}"
    elif rows.has_left or (rows.has_changed and not case.outdated):
        cause = f"a watched row has {'left its source' if rows.has_left else 'changed'}"
    else:
        return chosen
    # `--rows stored` would also send the records that this plan leaves out.
    advice = newer_inputs.CHECK_BY_HAND if case.outdated else _ADVICE
    question = Objection(Risk.SOURCE, f"{cause}; the stored values would reach", steps, advice)
    return Plan(way=Way.ASK, execution=case.execution, objections=(question,))

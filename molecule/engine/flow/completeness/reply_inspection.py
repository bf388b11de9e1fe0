"""Inspect the first replies of each step for signs of a wrong result, and report them.

Each worker stops once the replies have used up an allowance.

Invariant: an inspection changes no document, and fails no execution.
"""

from typing import Final

from molecule.component.contract import Reply, Request
from molecule.definition.mistakes.replies import ReplyInspector
from molecule.definition.process.model import StepNode
from molecule.engine.state.run_state import Run
from molecule.model.records import field_counts

_ALLOWANCE: Final = 1_000
_CLEAN_REPLY_COST: Final = 5
"""A reply with a mistake costs only 1, so that the warning outlasts the first runs."""
_CONTAINED: tuple[type[Exception], ...] = (Exception,)
"""The request has taken effect, so a missed warning must not stop the job."""


def inspect(run: Run, step: StepNode, request: Request | None, reply: Reply) -> None:
    """Add the mistakes that the reply reveals to the timeline."""
    definition = run.process.definition
    inspectors = definition.field_checks.reply_inspectors
    if step.path not in inspectors:
        inspectors[step.path] = ReplyInspector(definition, step), _ALLOWANCE
    inspector, allowance = inspectors[step.path]
    if allowance <= 0 or step.config.in_verify:
        return
    try:
        mistakes = list(inspector.mistakes(request, reply))
    except _CONTAINED:
        mistakes, allowance = [], 0
    for code, what, hint in mistakes:
        run.warnings[step.path] = f"warning: {what}; {hint}"
        text = f"in step {step.path}, {what}; {hint} [{code}]"
        run.ledger.count(step.path, field_counts.mistake_name(text, ""))
    inspectors[step.path] = inspector, allowance - (1 if mistakes else _CLEAN_REPLY_COST)

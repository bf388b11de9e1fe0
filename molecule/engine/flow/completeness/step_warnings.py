"""Show a warning in a step's detail on the execution too. The warning ends with its code."""

from typing import Final

from molecule.component.contract import Reply
from molecule.definition.process.model import StepNode
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.engine.state.run_state import Run
from molecule.model.records import field_counts

UNMATCHED_KEYS: Final = f" [{WarningCode.UNMATCHED_KEYS}]"
_WARNINGS_MAX: Final = 5
"""The number of different warnings for one step, whose documents may each lose another field."""


def report(run: Run, step: StepNode, detail: str, mark: str) -> None:
    """Add the warning that ends with `mark` to the tally."""
    earlier = sum(mark in name for name in run.ledger.counts.get(step.path, ()))
    if earlier < _WARNINGS_MAX and mark.strip(" []") not in step.accepted_warnings:
        problem = detail.partition(mark)[0].rpartition("warning: ")[2]
        text = f"in step {step.path}, {problem}{mark}"
        run.ledger.count(step.path, field_counts.mistake_name(text, ""))


def report_doubts(run: Run, step: StepNode, reply: Reply) -> None:
    """Add the doubts that an operation has about its reply to the timeline and the tally."""
    find = step.capabilities.find_doubts
    for code, what, hint, is_in_result in find(reply) if find and not step.config.in_verify else ():
        if code not in step.accepted_warnings and (step.output.is_default or not is_in_result):
            run.warnings[step.path] = warning = f"warning: {what}; {hint}"
            report(run, step, warning, f" [{code}]")

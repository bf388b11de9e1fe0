"""Tell file readers what a later report of bad rows needs from them."""

from collections.abc import Sequence
from typing import Protocol, runtime_checkable

from molecule.component.failed_records import BAD_RECORD
from molecule.definition.process.model import OutputMode, StepNode, TriggerNode
from molecule.model.effect import ErrorClass


@runtime_checkable
class ReportsRows(Protocol):
    """A reader or trigger that can output the line of each row, and the rows that are invalid."""

    def report_rows(self, *, with_unread: bool = True) -> None:
        """Turn that output on. A trigger is called without an argument."""
        ...


def connect(trigger: TriggerNode, steps: Sequence[StepNode]) -> None:
    """Configure the readers of a process, and the `try` blocks that take their unread rows."""
    if steps and _is_report(steps[0]) and isinstance(trigger.component, ReportsRows):
        trigger.component.report_rows()
        steps[0].component.takes_unread = True
    _connect_reads(steps)


def _connect_reads(steps: Sequence[StepNode]) -> None:
    for index, step in enumerate(steps):
        for path in step.paths.values():
            _connect_reads(path)
        if (
            not isinstance(step.component, ReportsRows)
            or step.output.mode is not OutputMode.REPLACE
        ):
            continue
        later = steps[index + 1 :]
        if any(_describes_error(one) for top in later for one in top.all_steps()):
            with_unread = step.has_default_on_error and _is_report(later[0])
            step.component.report_rows(with_unread=with_unread)
            if with_unread:
                later[0].component.takes_unread = True


def _describes_error(step: StepNode) -> bool:
    return step.capabilities.reads_context and step.capabilities.discards_documents


def _is_report(step: StepNode) -> bool:
    """Return whether a step describes every unread row, without running its body for it."""
    if not (step.spec.catch_path and step.capabilities.each) or step.when or step.retries_body:
        return False
    catch = step.paths.get(step.component.catch_for(ErrorClass.DATA, BAD_RECORD), ())
    return any(_describes_error(first) and not first.when for first in catch[:1])

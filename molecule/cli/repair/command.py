"""Show the repair plan for an execution, a process or a period, and carry it out."""

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Any, Final, Literal

from cyclopts import Parameter

from molecule.cli.client import bulk_actions
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import (
    SHARED,
    CommonOptions,
    RunVersion,
    consent,
    non_empty,
)
from molecule.cli.repair.corrections import apply_file
from molecule.model.runtime.bulk_actions import REPAIR


@Parameter(name="*")
@dataclass(frozen=True, slots=True)
class Decisions:
    """The answers to what the planner asks. `--yes` implies none of them."""

    repeat: bool = False
    """Where no safe way exists, allow effects that have already happened to happen again."""
    overwrite: bool = False
    """Where no safe way exists, allow old or partial data to replace what a target holds."""
    rows: Literal["stored", "current"] | None = None
    """If the source has changed since a failure, deliver the rows that it stored or the current."""
    skip: tuple[str, ...] = ()
    """Leave out this write, because it is done or outdated. Repeat the option for several."""
    dismiss: bool = False
    """Close the failures and discard their dead letters, without running anything."""

    def options(self) -> dict[str, Any]:
        """Return the options of the bulk action."""
        flags = consent(repeat=self.repeat, overwrite=self.overwrite, dismiss=self.dismiss)
        skip = {"skip": list(self.skip)} if self.skip else {}
        return {**flags, **skip, **non_empty(rows=self.rows or "")}


_NO_DECISIONS: Final = Decisions()


def repair(
    execution: Annotated[
        str, Parameter(help="Execution ID. Omit it to repair all failures that match the filters.")
    ] = "",
    *,
    version: RunVersion = "",
    reason: Annotated[str, Parameter(help="Reason, recorded in the audit log.")] = "",
    corrections: Annotated[
        Path | None,
        Parameter(help="Redrive the changed rows of this CSV file from `deadletter export`."),
    ] = None,
    accept_column: Annotated[
        tuple[str, ...],
        Parameter(help="With --corrections, accept this column although it is new or reformatted."),
    ] = (),
    decisions: Decisions = _NO_DECISIONS,
    which: bulk_actions.ExecutionFilter = bulk_actions.NO_FILTER,
    how: bulk_actions.BulkOptions = bulk_actions.DEFAULT_BULK_OPTIONS,
    shared: CommonOptions = SHARED,
) -> int:
    """Deliver what failed executions and dead letters still owe.

    Shows a plan and asks before it starts. Running it twice is safe. Exits with 1 if a record
    has failed again or a person must decide about it, and with 3 if one is still waiting.
    """
    options = decisions.options() | non_empty(version=version)
    if corrections is not None:
        if which.filter() or decisions.dismiss or how.rate or not how.wait:
            raise Failure(
                "--corrections takes no filters, --dismiss, --rate or --no-wait",
                hint="the file selects the rows, and they run one after another",
                code=ExitCode.WRONG_USAGE,
            )
        options |= non_empty(reason=reason)
        return apply_file(
            corrections, execution, accepted=accept_column, options=options, how=how, shared=shared
        )
    if accept_column:
        raise Failure("--accept-column needs --corrections FILE", code=ExitCode.WRONG_USAGE)
    filters = which.filter() | non_empty(execution=execution)
    if not filters:
        raise Failure(
            "repair needs an execution ID, a process or a period",
            hint="for example: molecule repair --process orders --since 2h",
            code=ExitCode.WRONG_USAGE,
        )
    if decisions.dismiss and (not reason or decisions != Decisions(dismiss=True)):
        raise Failure(
            "--dismiss needs --reason, and cannot be combined with --repeat or another answer",
            hint='for example: molecule repair ID --dismiss --reason "entered by hand"',
            code=ExitCode.WRONG_USAGE,
        )
    return bulk_actions.run_bulk_action(
        REPAIR, filters, how, shared, reason=reason, options=options
    )

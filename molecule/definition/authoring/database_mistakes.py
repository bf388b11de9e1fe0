"""Warn about SQL steps whose result depends on a session, a foreign key or a return status."""

from collections.abc import Iterator
from typing import Final, Protocol, runtime_checkable

from molecule.definition.analysis import step_roles
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings, OptionalAdvisory
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.errors import Finding

SQL_SERVER: Final = "sqlserver:"
"""The start of the URLs of SQL Server."""


@runtime_checkable
class _RunsStatement(Protocol):
    creates_temporary_table: bool
    takes_session_lock: bool


@runtime_checkable
class _MayCallProcedure(Protocol):
    unchecked_procedure: str
    """The fix, if the step would complete although a SQL Server procedure reports a failure."""


def warn(definition: ProcessDefinition, findings: Findings) -> None:
    """Add a warning for each step that leaves a table or a lock in its session for later steps."""
    for step in definition.all_steps():
        own = step.component
        if step.place.file != definition.file or not isinstance(own, _RunsStatement):
            continue
        if not (own.creates_temporary_table or own.takes_session_lock):
            continue
        later = {
            name
            for one in step_roles.after(definition.steps, step.path)
            for name in one.connections
        }
        if own.creates_temporary_table and step.connection in later:
            what = "other executions can share this temporary table, and later steps can lose it"
            hint = "put the steps that use it in a `transaction` block, and drop it at the end"
        elif own.takes_session_lock and later:
            what = "other executions can share this lock's session, and later steps can lose it"
            hint = "set `options.overlap: queue`, or take a transaction's lock in a `transaction`"
        else:
            continue
        position = (step.place.line, step.place.column)
        findings.risk(WarningCode.SHARED_SESSION, position, step.path, what, hint)


def on_sql_server(definition: ProcessDefinition) -> Iterator[tuple[str, Finding]]:
    """Yield each connection with a warning that applies if it leads to SQL Server."""
    what = "the step commits and completes even if its procedure's return status reports a failure"
    for step in definition.declared_steps():
        own = step.component
        fix = own.unchecked_procedure if isinstance(own, _MayCallProcedure) else ""
        if fix and step.place.file == definition.file:
            yield step.connection or "", _risk(WarningCode.UNCHECKED_PROCEDURE, step, what, fix)


def _risk(code: WarningCode, step: StepNode, what: str, hint: str) -> Finding:
    place = step.place
    return OptionalAdvisory(place.file, place.line, place.column, step.path, what, hint, code)

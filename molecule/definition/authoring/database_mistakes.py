"""Warn about SQL steps that ignore the return status of a procedure."""

from collections.abc import Iterator
from typing import Final, Protocol, runtime_checkable

from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.findings import OptionalAdvisory
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.errors import Finding

SQL_SERVER: Final = "sqlserver:"
"""The start of the URLs of SQL Server."""


@runtime_checkable
class _MayCallProcedure(Protocol):
    unchecked_procedure: str
    """The fix, if the step would complete although a SQL Server procedure reports a failure."""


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

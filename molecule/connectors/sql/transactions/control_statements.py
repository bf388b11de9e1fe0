"""Refuse the statements that start or end a transaction, which a step of its own cannot do."""

from typing import Final

from molecule.component.purposes import TransactionRole
from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql.dialects.base import statement_error

_HARMLESS: Final = ("", "COMMIT", "END")
"""Every step before a COMMIT has committed, so an execution that reaches one has done its work."""


def role_of_query(statement: Statement) -> TransactionRole:
    """Return whether a query may be part of a `transaction` block."""
    # In a block, no read-only session would stop a statement that commits implicitly.
    return TransactionRole.JOINS if statement.is_select else TransactionRole.SEPARATE


def refusal(statement: Statement) -> str:
    """Return why a step with this statement must not be deployed, or ""."""
    if command := statement.text.transaction_command:
        return (
            f"statement: {command} cannot be a step, because each step or block commits by itself; "
            "remove this step, and put the writes that belong together in a `transaction` block"
        )
    return statement.problem


def check_runs(statement: Statement) -> None:
    """Fail the step of a stored version that expects a transaction around other steps."""
    if statement.text.transaction_command not in _HARMLESS:
        raise statement_error(refusal(statement))

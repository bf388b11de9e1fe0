"""Run a procedure that may end the step's transaction itself.

Invariant: once a procedure may have committed, no failure of its step counts as having had no
effect.
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from molecule.component.contract import CallContext
from molecule.component.spec import Field
from molecule.connectors.sql import stored_results
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import EFFECTS_TABLE, statement_error
from molecule.connectors.sql.dialects.postgresql.procedure_calls import is_refused_commit
from molecule.connectors.sql.dialects.routine_results import RoutineCall
from molecule.connectors.sql.stored_results import TypedResult
from molecule.connectors.sql.transactions.joined_client import JoinedSql
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

ATOMIC: Final = Field.boolean(
    "Declare that a procedure with its own commits has changed nothing whenever it raises an "
    "error. Otherwise, such an error leaves the step in doubt."
)
_INTERRUPTIONS: Final = frozenset({"timed_out", "unreachable", "unavailable"})
"""These errors can arrive at any point of a procedure, even after its last commit."""
_RELEASE_CLAIM: Final = f"DELETE FROM {EFFECTS_TABLE} WHERE effect_key = :key"  # noqa: S608 - a constant


def must_commit(error: StepError) -> bool:
    """Return whether the database has refused a procedure's commit, and rolled the call back."""
    return error.error_code == "must_commit" or is_refused_commit(error)


@dataclass(slots=True)
class ProcedureRun:
    """The transaction and the effect key of one call."""

    client: Sql
    call: CallContext
    routine: RoutineCall
    exactly_once: bool
    is_atomic: bool = False

    @property
    def can_start_again(self) -> bool:
        """Whether a rollback has undone all of the call, and nothing else."""
        return not (self.routine.may_have_committed or isinstance(self.client, JoinedSql))

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator["AsyncConnection"]:
        """Provide a write transaction, and report a failure according to what may be committed."""
        try:
            async with self.client.write_transaction(self.call) as connection:
                with self.routine.on(connection):
                    yield connection
        except StepError as error:
            if isinstance(self.client, JoinedSql):
                _check_kept_open(self.routine, self.call, error)
            if not self.routine.may_have_committed:
                raise
            raise await self._after_commit(error) from error.__cause__
        if isinstance(self.client, JoinedSql):
            _check_kept_open(self.routine, self.call)

    async def earlier_result(self, connection: "AsyncConnection") -> TypedResult | None:
        """Claim the effect key, or return the result of the call that has claimed it."""
        key = self.call.effect_key
        if not self.exactly_once or await self.client.claim_effect_key(connection, key):
            return None
        try:
            return await stored_results.load_result(self.client.dialect, connection, key)
        except StepError as error:
            if error.error_code != "answer_not_kept":
                raise
            raise StepError(
                f"an earlier call of {self.routine.name} may have committed, but its result was "
                "not stored; check what it changed, and submit the document as a new execution "
                "if it must run again",
                error_class=ErrorClass.PERMANENT,
                error_code=error.error_code,
            ) from None

    async def store(self, connection: "AsyncConnection", result: TypedResult) -> None:
        """Record that the call has finished."""
        if not self.exactly_once:
            return
        dialect, key = self.client.dialect, self.call.effect_key
        if self.routine.may_have_committed:  # The procedure's ROLLBACK may have undone the claim.
            await dialect.claim_effect_key(connection, key)
        await stored_results.store_result(dialect, connection, key, *result)

    async def _after_commit(self, error: StepError) -> StepError:
        is_interrupted = error.error_code in _INTERRUPTIONS
        is_undone = self.is_atomic and not is_interrupted and not self.routine.has_returned
        if self.exactly_once and not is_interrupted:
            is_undone &= await self._settle_claim(is_undone=is_undone)
        if is_undone:
            return error
        error_class, code = ErrorClass.TRANSIENT_UNKNOWN, "committed_itself"
        if is_interrupted:  # With `exactly_once`, a retry finds the claim if it was committed.
            code = error.error_code
        elif self.exactly_once and not self.call.is_once:
            error_class = ErrorClass.PERMANENT
        elif not self.call.is_once:
            return error  # The step declares that a repeat is harmless.
        return StepError(
            f"{error.message}. {self.routine.name} may have committed changes, which remain; "
            "check them before you repeat the call",
            error_class=error_class,
            error_code=code,
            **(error.facts if is_interrupted else {}),
        )

    async def _settle_claim(self, *, is_undone: bool) -> bool:
        """Make the ledger agree with a failed call's outcome, and return whether that worked."""
        from sqlalchemy import text

        try:
            async with self.client.write_transaction(self.call) as connection:
                if is_undone:
                    await connection.execute(text(_RELEASE_CLAIM), {"key": self.call.effect_key})
                else:
                    await self.client.dialect.claim_effect_key(connection, self.call.effect_key)
        except StepError:
            return False
        return True


def _check_kept_open(
    routine: RoutineCall, call: CallContext, error: StepError | None = None
) -> None:
    """Raise `StepError` if a procedure has tried to end the transaction of a block."""
    fix = "call a procedure with its own COMMIT or ROLLBACK outside the block"
    if error is not None and must_commit(error):
        raise statement_error(f"{routine.name} tried to end the transaction; {fix}")
    if not routine.may_have_committed:
        return
    # A deadlock stays transient, because its retry finds the block's key if that was committed.
    error_class = error.error_class if error else ErrorClass.PERMANENT
    cause = f"{error.message}. " if error else ""
    raise StepError(
        f"{cause}{routine.name} may have committed the block's earlier rows; check them, and {fix}",
        error_class=ErrorClass.TRANSIENT_UNKNOWN if call.is_once else error_class,
        error_code=error.error_code if error else "committed_itself",
        **(error.facts if error else {}),
    )

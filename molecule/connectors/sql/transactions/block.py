"""The `transaction` block, which commits the SQL steps of each document together.

The engine sees one operation, so retries, `on_error` and repairs always concern the whole block.
The worker runs the nested steps when this operation asks for them, inside its transaction.
"""

from collections.abc import Sequence
from dataclasses import replace
from itertools import compress
from typing import TYPE_CHECKING

from molecule.component.batches.block_requests import BlockRequest, Member
from molecule.component.batches.contract import refuse_batches
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Receipt, Reply, Request, StepContext
from molecule.component.data_flow import DataFlow, Records
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connectors.sql import stored_results
from molecule.connectors.sql.bulk import effect_ledger, table_links
from molecule.connectors.sql.bulk.claims import Claims
from molecule.connectors.sql.call import SqlCall
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import split_table_name, statement_error
from molecule.connectors.sql.dialects.mysql.dialect import Mysql
from molecule.connectors.sql.execute import SqlExecute
from molecule.connectors.sql.stored_results import TypedResult
from molecule.connectors.sql.transactions.joined_client import JoinedSql
from molecule.connectors.sql.write_operation import WriteOperation
from molecule.data.rows.row_batches import Rows
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import BrokenInvariant, StepError

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_WITHOUT_TRANSACTIONS = """
    SELECT t.table_name FROM information_schema.tables t
    JOIN information_schema.engines e ON e.engine = t.engine
    WHERE t.table_schema = coalesce(%s, database()) AND t.table_name = %s AND e.transactions = 'NO'
"""


@operation(
    "transaction",
    Spec(
        title="Transaction",
        search_terms=("commit", "rollback", "atomic", "header and lines"),
        summary="Commit the nested SQL steps of each document together, or none of them.",
        fields={
            "exactly_once": Field.boolean(
                "Record the block's effect key in the same transaction, so that a retry never "
                "writes a document twice.",
                default=True,
            ),
            "result": Field.expression(
                "Expression for the value that `output` receives, such as a generated key. It "
                "reads the document as the steps have left it before any split.",
                required=False,
                of_answer=True,
            ),
            "batch": Field.choice(
                "Whether the documents of a list share a transaction, in which each step runs for "
                "all of them at once. With `auto`, they do if that gives the same rows. "
                "Use `always` only if no document reads what another writes.",
                ("auto", "always", "never"),
                default="auto",
            ),
        },
        paths=("steps",),
        required_paths=("steps",),
        members="steps",
        connection=True,
        connector="sql",
        errors=(
            "The error of the nested step that has failed, after a rollback. transient.definite: "
            "deadlock, lock timeout, or timeout before the commit. transient.unknown: timeout "
            "during the commit."
        ),
        across_failover=(
            "The whole block runs again unless it was committed, and `result` has the same value. "
            "With `exactly_once: false`, an unanswered commit is in doubt."
        ),
        example=Example(
            config="""
                type: transaction
                connection: warehouse
                steps:
                  - {id: header, type: sql.insert, connection: warehouse, table: invoices,
                     values: {number: number}, returning: id, output: {into: saved}}
                  - {id: each, type: split, path: lines}
                  - {id: line, type: sql.insert, connection: warehouse, table: invoice_lines,
                     values: {invoice_id: $parent.saved.id, qty: qty}}
            """,
            given=({"number": "R7", "lines": [{"qty": 2}]},),
            gives=(("transaction", {"document": {"number": "R7", "lines": [{"qty": 2}]}}),),
        ),
    ),
)
class Transaction(CoreCapabilities, standard=True):
    """Runs the transaction and the effect ledger around its nested steps."""

    data_flow = DataFlow(records=Records.KEEPS)
    path_settings = ()
    default_output = "keep"
    check_tables = staticmethod(table_links.are_independent)

    def __init__(self, config: Config) -> None:
        members: Sequence[Member] = config.anything("steps")
        operations = [one.component for one in members if one.is_operation]
        tables = [
            one.table_action.table.name if isinstance(one, WriteOperation) else ""
            for one in operations
        ]
        self._tables = sorted(filter(None, set(tables)))
        self._exactly_once = config.boolean("exactly_once")
        self.effect = Effect.IDEMPOTENT if self._exactly_once else Effect.ONCE
        self.reapplies_writes = not self._exactly_once
        self.returns_results = config.has("result")
        self.session_state = "generates" if all(tables) else "writes"
        statements = [one for one in operations if isinstance(one, SqlCall | SqlExecute)]
        self.leaves_session_state = any(one.leaves_session_state for one in statements)
        # Any other statement may need the routine's temporary tables.
        self.calls_routine = tables.count("") == 1 and any(x.calls_routine for x in statements)
        is_independent = all(one.is_independent for one in members)
        batch = config.text("batch")
        self.writes_batches = batch == "always" or (batch == "auto" and is_independent)
        self._unproven_writes = operations if batch == "auto" else []
        # A procedure's COMMIT would store the effect key early. Only a result then proves the end.
        self._stores_results = self.returns_results or not all(tables)

    def prepare(self, document: Document, _context: StepContext) -> Request:
        """Describe the request. Its statements depend on the results of earlier ones."""
        return Request("transaction", {"document": document.summarized().value})

    def prepare_rows(self, _rows: Rows, _context: StepContext) -> None:
        """Have each document prepared alone, which evaluates nothing."""

    async def perform_rows(self, _client: Sql, _rows: Rows, _call: CallContext) -> Reply:
        """Refuse rows without their nested steps; a `BlockRequest` carries both."""
        raise refuse_batches("the rows have no nested steps")

    async def perform(self, client: Sql, request: Request, call: CallContext) -> Reply:
        """Run the nested steps for the documents that are not written yet, and commit."""
        if not isinstance(request, BlockRequest):
            raise BrokenInvariant("a transaction was sent without its nested steps")
        is_by_step = request.count == 1 or await self._may_run_by_step(client, call)
        async with client.write_transaction(call) as connection:
            await self._check_tables(client, connection)
            claims = Claims([True] * request.count)
            if self._exactly_once:
                claim = effect_ledger.claim_rows if request.is_batch else effect_ledger.claim
                claims = await claim(client, connection, call)
            new = list(compress(range(request.count), claims.is_new))
            joined = JoinedSql(client, connection)
            results: list[TypedResult] = []
            for together in [new] if is_by_step else ([at] for at in new):
                results += await request.run(joined, together)
            joined.check_intact()
            if self._exactly_once and self._stores_results:
                results = await _with_stored(client, connection, claims, results)
            call.before_send()  # Another node may have taken over while the steps ran.
        receipt = Receipt(request.count, request.count, already_written=request.count - len(new))
        reply = Reply(detail="committed" if new else "already done", receipt=receipt)
        if not self.returns_results:
            return reply
        value, types = results[0]
        if not request.is_batch:
            return replace(reply, values=(value,), types=types)
        return replace(
            reply,
            upcoming=tuple((own,) for own, _ in results),
            types=types,
            upcoming_types={at: own for at, (_, own) in enumerate(results) if own != types},
        )

    async def _may_run_by_step(self, client: Sql, call: CallContext) -> bool:
        if not self._unproven_writes:
            return True
        try:
            return await table_links.may_run_by_step(client, self._unproven_writes, call)
        except StepError as error:
            if error.retryable:
                raise
            return False  # A catalog that cannot be read proves nothing.

    async def _check_tables(self, client: Sql, connection: "AsyncConnection") -> None:
        if not (isinstance(client.dialect, Mysql) and self._tables):
            return
        query = " UNION ALL ".join([_WITHOUT_TRANSACTIONS] * len(self._tables))
        names = tuple(part for table in self._tables for part in split_table_name(table))
        if table := (await connection.exec_driver_sql(query, names)).scalar():
            raise statement_error(
                f"the table {table} has no transactions, so a failed block could not roll it "
                f"back; run `ALTER TABLE {table} ENGINE = InnoDB`"
            )


async def _with_stored(
    client: Sql, connection: "AsyncConnection", claims: Claims, new: Sequence[TypedResult]
) -> list[TypedResult]:
    """Store the new results, and return those of all documents."""
    wrapped = [([value], types) for value, types in new]  # A stored null would count as missing.
    try:
        results = await stored_results.complete(client.dialect, connection, claims, wrapped)
    except StepError as error:
        if error.error_code != "answer_not_kept":
            raise
        raise StepError(
            "an earlier run of this block has committed without recording its end, for example "
            "through a procedure's own COMMIT; check the document's rows, and submit it as a new "
            "execution if it must run again",
            error_class=error.error_class,
            error_code=error.error_code,
        ) from None
    return [(value, types) for (value,), types in results]

"""The `sql.query` operation, which outputs the rows of a query as documents."""

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.rows import ROWS, read_rows, shape_output
from molecule.connectors.sql.statement import Statement
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import StepError


@operation(
    "sql.query",
    Spec(
        summary="Run a query and output its rows.",
        fields={
            "statement": Field.text(
                "SQL query with `:name` placeholders. If columns share a name, only the "
                "last is output; rename the columns with `AS`."
            ),
            "parameters": Field.mapping("Map of placeholder names to expressions.", required=False),
            "rows": ROWS,
        },
        effect=None,
        connection=True,
        reads_outside=True,
        errors=(
            "transient.definite: lock timeout, pool exhausted, or timeout. data: not "
            "exactly one row with `rows: one`. limit: more than `rows_max` rows. "
            "permanent: a rejected statement, including any write."
        ),
        across_failover="The query runs again, and its result may have changed.",
        example=Example(
            config="""
                type: sql.query
                connection: warehouse
                statement: "SELECT name FROM planes WHERE tailnum = :tail"
                parameters: {tail: tailnum}
            """,
            given=({"tailnum": "N14228"},),
            gives=(("SELECT name FROM planes WHERE tailnum = :tail", {"tail": "N14228"}),),
        ),
    ),
)
class SqlQuery:
    """Runs a query on a connection on which the database rejects writes."""

    effect = Effect.PURE
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        self._statement = Statement(config)
        self._rows = config.text("rows")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the query's parameter values."""
        return Request(self._statement.summary, self._statement.values(document, context))

    async def perform(self, client: Sql, request: Request, call: CallContext) -> Reply:
        """Return the rows as mappings; fail if there are more than `rows_max`."""
        async with client.read_only(call) as connection:
            result = await client.dialect.run_statement(
                connection, self._statement, request.body, client.rows_max + 1
            )
            rows = await read_rows(result, client.dialect, rows_max=client.rows_max)
        if rows is None:
            raise StepError(
                f"the result has more than {client.rows_max} rows (rows_max)",
                error_class=ErrorClass.LIMIT,
                error_code="rows_max",
            )
        return Reply(shape_output(rows, self._rows), f"{len(rows)} rows")

"""The `snowflake.query` operation, which outputs the rows of a query as documents."""

from functools import partial
from typing import Any, Final

from molecule import sdk
from molecule.connectors.snowflake.connector import Snowflake
from molecule.connectors.snowflake.statement import parse_statement
from molecule.sdk import drivers, warehouses

_SUMMARY_LENGTH: Final = 120


@sdk.operation(
    "snowflake.query",
    sdk.Spec(
        title="Query Snowflake",
        search_terms=("select", "read"),
        summary="Run a query in Snowflake and output one document per row.",
        fields={
            "statement": sdk.Field.text("SELECT, SHOW or DESCRIBE, with `:name` placeholders."),
            "parameters": sdk.Field.mapping(
                "Map of placeholder names to expressions. A list or an object is sent as JSON "
                "text, for `PARSE_JSON(:name)`.",
                required=False,
            ),
        },
        connection=True,
        reads_outside=True,
        reads_current=True,
        sends_many=True,
        errors=(
            "data: a parameter has no value, or cannot be converted. permanent: the statement or "
            "the sign-in is rejected. transient: Snowflake or its warehouse is unavailable."
        ),
        across_failover="The query runs again, and its result may have changed.",
        example=sdk.Example(
            config="""
                type: snowflake.query
                connection: analytics
                statement: "SELECT name FROM planes WHERE tailnum = :tail"
                parameters: {tail: tailnum}
            """,
            given=({"tailnum": "N14228"},),
            gives=(("SELECT name FROM planes WHERE tailnum = :tail", {"tail": "N14228"}),),
        ),
    ),
)
class SnowflakeQuery(sdk.Capabilities, standard=True):
    """Sends the parameters apart from the statement, and reads the result in chunks."""

    data_flow = sdk.DataFlow(sdk.Extent.WHOLE, sdk.Records.SPLITS, reads_document=False)
    effect = sdk.Effect.PURE
    default_output = "replace"
    reads_batches = True

    def __init__(self, config: sdk.Config) -> None:
        source = config.text("statement")
        self._summary = " ".join(source.split())[:_SUMMARY_LENGTH]
        self._parameters = config.expressions("parameters")
        self._sql, self._order = parse_statement(source, self._parameters.items)

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Evaluate the parameters."""
        values = drivers.parameter_values(self._parameters, document, context)
        body = {name: drivers.restore_bytes(value) for name, value in values.items()}
        return sdk.Request(self._summary, body)

    async def perform(
        self, client: Snowflake, request: sdk.Request, call: sdk.CallContext
    ) -> sdk.Reply:
        """Return the rows with their types."""
        values = [_bindable(request.body[name]) for name in self._order]
        async with client.session(call) as session:
            from molecule.connectors.snowflake._results import to_rows

            call.before_send()
            batches = partial(session.read, self._sql, *values)
            return await warehouses.read_batches(batches, call, convert=to_rows)


def _bindable(value: Any) -> Any:
    """Return a value of a class that the driver knows. It would take a list for several rows."""
    if isinstance(value, dict | list):
        return sdk.to_json(value).decode()
    if isinstance(value, drivers.ExactNumber):
        return ("FIXED", str(value))
    if isinstance(value, float):
        return float(value)
    return str(value) if isinstance(value, str) else value

"""The `table.get` step: read a row of a replicated key table."""

from itertools import takewhile
from typing import Any

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import (
    CallContext,
    ClusterKeys,
    KeyAnswer,
    Reply,
    Request,
    StepContext,
    TableChange,
)
from molecule.component.data_flow import READS_ONE
from molecule.component.purposes import Purpose, Store
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import data_error
from molecule.model.codec import shared_values
from molecule.model.document import Document
from molecule.model.effect import Effect


@operation(
    "table.get",
    Spec(
        title="Read a stored value",
        icon="table-2",
        search_terms=("key-value", "state", "variable"),
        summary="Read the value of a row from a replicated key-value table.",
        fields={
            "table": Field.text(
                "Name of the key-value table. If the environment has `key_tables`, it must be "
                "listed there."
            ),
            "key": Field.expression("Expression for the row key."),
            "by": Field.text(
                "Name of a secondary key, declared under `unique` in `table.put`, to "
                "search for `key` instead of the primary key.",
                required=False,
            ),
            "missing": Field.choice(
                "Action when the key has no row: fail the document, or output null.",
                ("fail", "null"),
                default="fail",
            ),
        },
        effect=None,
        inside="cluster",
        errors=(
            "`data`: the row does not exist, and `missing` is `fail`. `limit`: never. "
            "`transient.definite`: never."
        ),
        across_failover="The row is read again, so a retry may see newer writes.",
        example=Example(
            config="{type: table.get, table: orders, key: id, output: {into: seen}}",
            given=({"id": "A1"},),
            gives=(
                ("get A1 of orders", {"table": "orders", "key": "A1", "action": "get", "by": ""}),
            ),
        ),
    ),
)
class TableGet(CoreCapabilities, standard=True):
    """Reads a row. The read sees every write that was acknowledged before it started."""

    data_flow = READS_ONE
    purpose = Purpose.LOOK_UP
    reads_store = Store.KEY_TABLE
    path_settings = ()
    effect = Effect.PURE
    default_output = "replace"
    reads_ahead = True

    def __init__(self, config: Config) -> None:
        self._table = config.text("table")
        self._key = config.expression("key")
        self._by = config.optional_text("by") or ""
        self._missing = config.text("missing")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request with the table name and the key."""
        key = self._key.text(document, context.names)
        body = {"table": self._table, "key": key, "action": "get", "by": self._by}
        return Request(f"get {key} of {self._table}", body)

    async def perform(self, client: ClusterKeys, request: Request, call: CallContext) -> Reply:
        """Return the row's value, and those of the next documents."""
        call.before_send()
        result = await client.table(TableChange(**request.body), effect_key=call.effect_key)
        if values := self._values(result):
            # An error would discard the other rows, so they are read only after this one.
            later: list[KeyAnswer] = []
            if call.upcoming:
                reads = (TableChange(**each.body) for each in call.upcoming)
                # An empty key is invalid, and must fail only its own document.
                later = await client.read_rows(list(takewhile(lambda read: read.key, reads)))
            detail = request.target if result.answer == "done" else f"{request.target}: no row"
            upcoming = tuple(map(self._values, later))
            types = shared_values.lone_types(values[0], result.tags)
            others = {
                at: own
                for at, row in enumerate(upcoming)
                if row and (own := shared_values.lone_types(row[0], later[at].tags)) != types
            }
            return Reply(values, detail, upcoming=upcoming, types=types, upcoming_types=others)
        key = request.body["key"]
        raise data_error(
            f"key: {key!r} is not in table {self._table}",
            field="key",
            key_table=self._table,
            key=key,
        )

    def _values(self, result: KeyAnswer) -> tuple[Any] | None:
        if result.answer == "done":
            return (shared_values.decode(result.value, result.tags),)
        return (None,) if self._missing == "null" else None

"""The `table.put` step: conditionally write a row of a replicated key table."""

import orjson

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import (
    CallContext,
    ClusterKeys,
    Reply,
    Request,
    StepContext,
    TableChange,
)
from molecule.component.purposes import Store
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.component.writes import Writes, named_by
from molecule.expression.expression import data_error
from molecule.expression.names import Names
from molecule.expression.template import typed_content
from molecule.model.codec import shared_values
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass, WriteKind
from molecule.model.errors import InvalidConfig, StepError


@operation(
    "table.put",
    Spec(
        title="Store a value",
        icon="table-2",
        search_terms=("key-value", "state", "variable"),
        summary=("Write a row to a replicated key-value table, optionally under a condition."),
        fields={
            "table": Field.text(
                "Name of the key-value table. If the environment has `key_tables`, it must be "
                "listed there."
            ),
            "key": Field.expression("Expression for the row key."),
            "value": Field.template("Value of the row. Default: the document.", required=False),
            "unique": Field.mapping(
                "Secondary unique keys, as names mapped to expressions. Each "
                "value may belong to only one row.",
                required=False,
            ),
            "if": Field.choice(
                "Condition for the write: the row is `absent`, is `present`, has "
                "the value in `equals`, or is `unchanged` from the value in "
                "`was`.",
                ("always", "absent", "present", "equals", "unchanged"),
                default="always",
            ),
            "equals": Field.template(
                "Value that the row must have. Used with `if: equals`.", required=False
            ),
            "was": Field.expression(
                "Expression for the value that `table.get` returned earlier, or "
                "null if there was no row. Used with `if: unchanged`.",
                required=False,
            ),
        },
        effect=None,
        inside="cluster",
        errors=(
            "`data` (`table_conflict`): the row does not satisfy `if`. `data` "
            "(`table_taken`): a unique key belongs to another row. `limit`: the "
            "row, table or environment is full. `transient.definite`: never."
        ),
        across_failover=(
            "The row is written once; a retry gets the original result, even if that "
            "result was a conflict."
        ),
        example=Example(
            config="{type: table.put, table: orders, key: id, value: {at: '${desk}'}, if: absent}",
            given=({"id": "A1", "desk": "B"},),
            gives=(
                (
                    "put A1 of orders",
                    {
                        "table": "orders",
                        "key": "A1",
                        "action": "put",
                        "value": '{"at":"B"}',
                        "unique": {},
                        "condition": "absent",
                        "expected": "",
                    },
                ),
            ),
        ),
    ),
)
class TablePut(CoreCapabilities, standard=True):
    """Writes a row and leaves the document unchanged.

    A majority of voters commits the write before the step completes.
    """

    writes_store = Store.KEY_TABLE
    path_settings = ()
    effect = Effect.IDEMPOTENT
    default_output = "keep"
    writes_ahead = True

    def __init__(self, config: Config) -> None:
        self._table = config.text("table")
        self.writes = Writes(
            WriteKind.OVERWRITE,
            (config.text("table"),),
            named_by("key", is_whole=config.text("if") == "always"),
            key_sources=(config.expression("key"),),
        )
        self._key = config.expression("key")
        self._value = config.optional_template("value")
        self._unique = config.expressions("unique")
        self._if = config.text("if")
        self._equals = config.optional_template("equals")
        if (self._if == "equals") != (self._equals is not None):
            raise InvalidConfig("equals: is required with if: equals, and not allowed otherwise")
        self._was = config.optional_expression("was")
        if (self._if == "unchanged") != (self._was is not None):
            raise InvalidConfig("was: is required with if: unchanged, and not allowed otherwise")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request with the key, the value, the unique keys and the condition."""
        names = context.names
        key = self._key.text(document, names)
        value, declared = typed_content(self._value, document, names)
        condition, expected = self._condition(document, names)
        unique = {name: item.text(document, names) for name, item in self._unique.items.items()}
        return Request(
            f"put {key} of {self._table}",
            {
                "table": self._table,
                "key": key,
                "action": "put",
                "value": stored_json(value, "value", declared),
                "unique": unique,
                "condition": condition,
                "expected": expected,
            },
        )

    def _condition(self, document: Document, names: Names) -> tuple[str, str]:
        """Return the write condition as the cluster names it, and the expected value as JSON.

        The condition is empty for an unconditional write. The value is empty unless the condition
        is `equals`.
        """
        if self._equals is not None:
            return "equals", stored_json(self._equals.value(document, names), "equals")
        if self._was is not None:
            was = self._was.value(document, names)
            return ("absent", "") if was is None else ("equals", stored_json(was, "was"))
        return "" if self._if == "always" else self._if, ""

    async def perform(self, client: ClusterKeys, request: Request, call: CallContext) -> Reply:
        """Write the row, or raise `StepError` if the condition does not hold."""
        return await apply_change(client, request, call)


async def apply_change(client: ClusterKeys, request: Request, call: CallContext) -> Reply:
    """Send a table change to the cluster. Raises a `data` error if its condition fails."""
    call.before_send()
    result = await client.table(TableChange(**request.body), effect_key=call.effect_key)
    if result.answer == "done":
        return Reply((), request.target, upcoming=((),) * await _write_ahead(client, call))
    raise StepError(
        f"{request.target}: {result.value}",
        error_class=ErrorClass.DATA,
        error_code=f"table_{result.answer}",
    )


async def _write_ahead(client: ClusterKeys, call: CallContext) -> int:
    """Write the rows of the next documents until one fails, and return how many were written.

    The failing document gets its error from its own request, which has the same effect key.
    """
    if not call.upcoming:
        return 0
    writes = [TableChange(**each.body) for each in call.upcoming]
    return (await client.write_rows(writes, effect_key=call.upcoming_keys)).count


def stored_json(value: object, field: str, declared: str = "") -> str:
    """Serialize a value for the cluster. Raises `StepError` (data)."""
    try:
        return shared_values.encode(value, declared)
    except orjson.JSONEncodeError as error:
        fix = "; a `map` step converts bytes to base64" if "bytes" in str(error) else ""
        raise data_error(f"{field}: cannot be stored as JSON: {error}{fix}", field=field) from None

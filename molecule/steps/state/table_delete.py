"""The `table.delete` step: conditionally delete a row of a replicated key table."""

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, ClusterKeys, Reply, Request, StepContext
from molecule.component.purposes import Store
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.component.writes import Writes, named_by
from molecule.model.document import Document
from molecule.model.effect import Effect, WriteKind
from molecule.model.errors import InvalidConfig
from molecule.steps.state.table_put import apply_change, stored_json


@operation(
    "table.delete",
    Spec(
        title="Delete a stored value",
        icon="table-2",
        search_terms=("key-value", "state"),
        summary=("Delete a row from a replicated key-value table, optionally under a condition."),
        fields={
            "table": Field.text("Name of the key-value table in this environment."),
            "key": Field.expression("Expression for the row key."),
            "if": Field.choice(
                "Condition for the deletion: `present` requires the row to exist, and "
                "`equals` requires the row to have the value in the `equals` field.",
                ("always", "present", "equals"),
                default="always",
            ),
            "equals": Field.template(
                "Value that the row must have. Used with `if: equals`.", required=False
            ),
        },
        effect=None,
        inside="cluster",
        errors=(
            "`data` (`table_conflict`): the row does not satisfy `if`. `transient.definite`: never."
        ),
        across_failover=(
            "The row is deleted once; a retry gets the original result, even if that "
            "result was a conflict."
        ),
        example=Example(
            config="{type: table.delete, table: orders, key: id}",
            given=({"id": "A1"},),
            gives=(
                (
                    "delete A1 of orders",
                    {
                        "table": "orders",
                        "key": "A1",
                        "action": "delete",
                        "condition": "",
                        "expected": "",
                    },
                ),
            ),
        ),
    ),
)
class TableDelete(CoreCapabilities, standard=True):
    """Deletes a row. Without a condition, deleting a missing row succeeds."""

    clears_store = Store.KEY_TABLE
    path_settings = ()
    effect = Effect.IDEMPOTENT
    default_output = "keep"
    writes_ahead = True

    def __init__(self, config: Config) -> None:
        self._table = config.text("table")
        self.writes = Writes(
            WriteKind.DELETE,
            (config.text("table"),),
            named_by("key", is_whole=config.text("if") == "always"),
            key_sources=(config.expression("key"),),
        )
        self._key = config.expression("key")
        self._if = config.text("if")
        self._equals = config.optional_template("equals")
        if (self._if == "equals") != (self._equals is not None):
            raise InvalidConfig("equals: is required with if: equals, and not allowed otherwise")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request with the key and the condition."""
        key = self._key.text(document, context.names)
        expected = ""
        if self._equals is not None:
            expected = stored_json(self._equals.value(document, context.names), "equals")
        return Request(
            f"delete {key} of {self._table}",
            {
                "table": self._table,
                "key": key,
                "action": "delete",
                "condition": "" if self._if == "always" else self._if,
                "expected": expected,
            },
        )

    async def perform(self, client: ClusterKeys, request: Request, call: CallContext) -> Reply:
        """Delete the row, or raise `StepError` if the condition does not hold."""
        return await apply_change(client, request, call)

"""The `lookup` step: enrich documents from a lookup table in the repository."""

from typing import Any

from molecule.component.batches.decimal_keys import decimal_key, instant_key, number_key
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext, Table
from molecule.component.data_flow import DataFlow, Extent, Records
from molecule.component.field_changes import FieldChanges
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import data_error
from molecule.model.document import Document
from molecule.model.errors import invariant
from molecule.model.types.field_types import NO_TYPES


@step(
    "lookup",
    Spec(
        title="Look up in a table",
        icon="table-2",
        search_terms=("cross-reference", "translate"),
        summary="Look up a table row by key and copy values from it into the document.",
        fields={
            "table": Field.table("Lookup table in the repository. Its first column is the key."),
            "by": Field.expression("Expression for the key to look up."),
            "set": Field.mapping(
                "Document fields to write, as expressions over the matching table row. "
                "All row values are strings."
            ),
            "missing": Field.choice(
                "Action when the key has no row: fail the document, or keep it unchanged.",
                ("fail", "keep"),
                default="fail",
            ),
        },
        by_row=True,
        example=Example(
            config="{type: lookup, table: airlines, by: carrier, set: {airline: name}}",
            given=({"carrier": "UA"},),
            gives=((None, {"carrier": "UA", "airline": "United"}),),
            tables={"airlines": "carrier,name\nUA,United\n"},
        ),
    ),
)
class Lookup(CoreCapabilities, standard=True):
    """Enriches documents from a table. A missing key fails the document unless `missing: keep`."""

    purpose = Purpose.MATCH
    is_quick = True

    def __init__(self, config: Config) -> None:
        self._table = config.text("table")
        self._by = config.expression("by")
        self._set = config.expressions("set")
        self._by_value: tuple[Table, dict[str, list[str]]] | None = None
        self._keep = config.text("missing") == "keep"
        self.data_flow = DataFlow(
            Extent.AS_INPUT,
            Records.KEEPS,
            reads=("by",),
            reads_document=False,
            sets=tuple(name.removesuffix("[]") for name in self._set.items),
        )

    @property
    def field_changes(self) -> FieldChanges | None:
        """The fields of `set`, whose expressions read the table."""
        return FieldChanges(sets={name.removesuffix("[]"): None for name in self._set.items})

    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit the document with the fields computed from its row."""
        invariant(
            self._table in context.tables,
            "a table that passed validation is missing",
            table=self._table,
        )
        table = context.tables[self._table]
        value, declared = self._by.typed(document, context.names)
        by_value = (
            str(value) if type(value) is int else number_key(value, declared) or instant_key(value)
        )
        key = self._by.as_text(value if isinstance(value, str) else by_value or value)
        row = table.rows.get(key)
        if row is None and by_value:
            row = self._equal_row(table, by_value, key)
        if row is None and self._keep:
            return Emit(None, document)
        if row is None:
            raise data_error(
                f"by: {key!r} is not in table {self._table}", field="by", table=self._table, key=key
            )
        if document.fields is None:
            raise data_error(
                "set: cannot write fields, because the document is not an object", field="set"
            )
        new_fields = self._set.of(row, document.properties, context.names)
        return Emit(None, document.with_fields(new_fields, NO_TYPES))

    def _equal_row(self, table: Table, by_value: str, key: str) -> Any:
        """Return the row whose key spells the same number or time in another way, or None."""
        if self._by_value is None or self._by_value[0] is not table:
            spellings: dict[str, list[str]] = {}
            for text in table.rows:
                spellings.setdefault(decimal_key(text) or instant_key(text) or text, []).append(
                    text
                )
            self._by_value = table, spellings
        found = self._by_value[1].get(by_value, [])
        if len(found) > 1:
            raise data_error(
                f"by: {key} equals both {found[0]!r} and {found[1]!r} in table {self._table}; "
                "pass the key as a string",
                field="by",
            )
        return table.rows[found[0]] if found else None

"""The `map` step: transform each document with expressions."""

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Any, Final

from molecule.component.batches.contract import RowsOutcome
from molecule.component.batches.mapping import map_rows, merge_rows, without_failed
from molecule.component.batches.whole_rows import map_whole_rows
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import DataFlow, Extent, Records
from molecule.component.field_changes import FieldChanges
from molecule.component.keys.mapped_keys import MappedKeys
from molecule.component.mappings import named_fields
from molecule.component.mappings.empty_fields import has_absent_fields
from molecule.component.mappings.named_fields import NamedFields
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import NOTHING, data_error
from molecule.formats.streaming_split import part_of
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.types.field_types import (
    FieldTypes,
    item_type,
    nest,
    own_types,
    unnest,
)
from molecule.steps.transform._map_nesting import Nesting

_FLAT_ROWS_MAX: Final = 100_000


@step(
    "map",
    Spec(
        title="Map fields",
        icon="shuffle",
        search_terms=(
            *("transform", "convert", "rename", "format", "nest", "flatten", "calculate"),
            *("set field", "add field", "remove field", "edit fields", "default value", "formula"),
            *("uppercase", "lowercase", "upper case", "lower case", "trim", "concatenate", "round"),
        ),
        summary="Build a new value for each document from expressions.",
        fields={
            "to": Field.mapping(
                "Field names mapped to expressions or nested objects, or one expression "
                "for the whole value. A name ending in `[]` is always a list. A field without "
                "a value is left out of JSON, has its column in a file, and is cleared by an "
                "update.",
                or_expression=True,
            ),
            "merge": Field.boolean("Keep the existing fields that `to` does not name."),
            "partial": named_fields.PARTIAL,
            "schema": Field.schema("Schema to which the output is converted."),
            "types": Field.text_map(
                "Output fields, such as `lines.price`, mapped to the type to which each is "
                "converted without loss. `scalar` accepts any single value."
            ),
            "fixed_scale": Field.boolean(
                "Write a number that `types` declares as `decimal(12,2)` with all its decimal "
                "places, as in `2500.00`, in JSON, CSV and XML."
            ),
            "nest": Field.boolean(
                "Merge a list of joined rows into one object. Each expression reads one row, and "
                "each list in `to` gets an item per row, or per key in `group_by`."
            ),
            "group_by": Field.mapping(
                "With `nest`, lists such as `orders` or `orders.lines`, mapped to the "
                "expression that identifies an item.",
                required=False,
            ),
            "fill_empty": Field.boolean(
                "With `nest`, read an empty cell as the value in its group's other rows, for "
                "files that have an order's fields only in its first row."
            ),
            "flatten": Field.texts(
                "Field names that lead to a list, such as `[orders, lines]`. The step outputs one "
                "document per item, and `to` sees each list on the way as a single item.",
                required=False,
            ),
            "keep_empty": Field.boolean(
                "With `flatten`, also output one document for an empty or missing list, as an "
                "outer join does."
            ),
        },
        errors=(
            "`data`: the output does not fit `schema` or `types`, or rows give a single field "
            f"different values. `limit`: `flatten` makes more than {_FLAT_ROWS_MAX:,} rows."
        ),
        by_row=True,
        example=Example(
            config="""
                type: map
                to: {flight: carrier & number, minutes: $number(delay), "stops[]": via}
            """,
            given=({"carrier": "UA", "number": "15", "delay": "42", "via": "ORD"},),
            gives=((None, {"flight": "UA15", "minutes": 42, "stops": ["ORD"]}),),
        ),
    ),
)
class Map(CoreCapabilities, standard=True):
    """Replaces the value of each document, and keeps its id and properties."""

    purpose = Purpose.TRANSFORM
    is_quick = True
    typed_settings = ("types",)
    maps_fields = True
    runs_scripts_ahead = True

    def __init__(self, config: Config) -> None:
        is_single_expression = config.is_one_expression("to")
        self._whole = config.expression("to") if is_single_expression else None
        self._fields = None if is_single_expression else config.expressions("to")
        self._named = NamedFields(config.anything("to"), is_partial=config.anything("partial"))
        self.named_fields = self._named
        self.mapped_keys = self._keys = MappedKeys(config.anything("to"))
        self._merge = config.boolean("merge")
        self._flatten = config.texts("flatten")
        self._keep_empty = config.boolean("keep_empty")
        if self._keep_empty and not self._flatten:
            raise InvalidConfig("keep_empty requires `flatten`")
        self._nesting = None
        if config.boolean("nest"):
            if self._fields is None or self._merge or self._flatten:
                raise InvalidConfig("nest needs field names in `to`, and neither merge nor flatten")
            keys, fills_empty = config.expressions("group_by").items, config.boolean("fill_empty")
            self._nesting = Nesting(self._fields, keys, fills_empty=fills_empty)
        elif config.boolean("fill_empty"):
            raise InvalidConfig("fill_empty requires `nest: true`")
        elif config.expressions("group_by").items:
            raise InvalidConfig("group_by requires `nest: true`")
        self._schema = config.anything("schema")
        self.output_types = None
        if types := config.text_map("types"):
            from molecule.steps.transform._map_types import OutputTypes

            self.output_types = OutputTypes(types, fixed_scale=config.boolean("fixed_scale"))
            if self._fields and not self._merge:
                self.output_types.require_mapped(self._fields)
        if config.boolean("fixed_scale") and not (self.output_types and self.output_types.scaled):
            raise InvalidConfig('fixed_scale requires a type such as "decimal(12,2)" in `types`')
        self.fails_alone = self._conforms = self._schema is not None or bool(types)
        self.row_mapping = self._fields
        self._reshapes = bool(self._nesting or self._flatten)
        changes = self.field_changes
        records = Records.FILTERS if self._nesting else Records.KEEPS
        self.result_setting = "to" if is_single_expression else ""
        self.data_flow = DataFlow(
            Extent.AS_INPUT,
            Records.SPLITS if self._flatten else records,
            reads_document=self._merge or self._reshapes,
            sets=tuple(changes.sets) if changes and self._merge else None,
        )

    @property
    def field_changes(self) -> FieldChanges | None:
        """The fields of `to`, unless the step reshapes the document."""
        if self._fields is None or self._reshapes:
            return None
        items = self._fields.items.items()
        sets = {name.removesuffix("[]"): None if "[]" in name else one for name, one in items}
        typed = self.output_types.shapes if self.output_types else ()
        converts = typed if self._schema is None else None
        return FieldChanges(sets=sets, keeps_others=self._merge, converts=converts)

    def process(self, document: Document, context: StepContext) -> Emit | list[Emit]:
        """Emit the document with its new value or, with `flatten`, its rows."""
        if self._nesting:
            merged = self._nesting.merge(document, context.names)
            if not merged:
                return []
            return self._emit(document.with_value(*self._named.marked(*merged, document, context)))
        if not self._flatten:
            return self._emit(self._map(document, context))
        flat = _flat_rows(document.value, self._flatten, keep_empty=self._keep_empty)
        rows = list(islice(flat, _FLAT_ROWS_MAX + 1))
        if len(rows) > _FLAT_ROWS_MAX:
            message = f"flatten: more than {_FLAT_ROWS_MAX} rows; split the document first"
            raise StepError(message, error_class=ErrorClass.LIMIT, field="flatten")
        declared = _flat_type(document.declared, self._flatten)
        parts = (
            part_of(document, at, row).with_typed(row, declared) for at, row in enumerate(rows)
        )
        return [self._emit(self._map(part, context)) for part in parts]

    def _emit(self, document: Document) -> Emit:
        if self._conforms:
            document = document.with_value(*self._conform(document.value, document.types))
        return Emit(None, document)

    def _conform(self, value: Any, types: FieldTypes) -> tuple[Any, FieldTypes]:
        if self.output_types:
            value, types = self.output_types.convert(value, types)
        if self._schema is None:
            return value, types
        conformed = self._schema.conform(value)
        declared = self._schema.types(conformed)
        if self.output_types and self.output_types.scaled:
            declared = {**declared, **{at: one for at, one in types.items() if self._has_scale(at)}}
        return conformed, {**types, **declared} if types else declared

    def _has_scale(self, name: str) -> bool:
        scaled = self.output_types.scaled if self.output_types else ()
        return any(path == name or path.startswith(f"{name}.") for path in scaled)

    def _map(self, document: Document, context: StepContext) -> Document:
        if self._fields is None:
            value, declared = (
                self._whole.typed(document, context.names) if self._whole else (NOTHING, "")
            )
            if value is NOTHING:
                raise data_error("to: the expression returned no value", field="to")
            types = own_types(value, declared)
        else:
            value, types = self._fields.typed(document, context.names)
        value, types = self._named.marked(value, types, document, context)
        if not self._merge:
            return self._keys.added(document.with_value(value, types), document, context.names)
        if document.fields is None or not isinstance(value, dict):
            raise data_error(
                "merge: both the document and the result of `to` must be objects", field="merge"
            )
        merged = named_fields.merged(document, value, types)
        return self._keys.added(merged, document, context.names)

    def run_scripts_ahead(
        self, documents: Sequence[Document], contexts: Sequence[StepContext]
    ) -> None:
        """Batch the calls of JavaScript functions that `process` will make."""
        items = self._fields.items.values() if self._fields else filter(None, [self._whole])
        for program in (one.program for one in items if one.program.calls_scripts):
            if len(documents) > 1 and not self._reshapes:
                pairs = zip(documents, contexts, strict=True)
                program.run_scripts_ahead(
                    [(one.value, one.types, one.properties, at.names) for one, at in pairs]
                )

    def process_rows(self, rows: Rows, context: StepContext) -> RowsOutcome | None:
        """Map a batch by column, unless the step reshapes it."""
        if self._reshapes:
            return None
        if self._fields is not None:
            outcome = map_rows(self._fields, rows, context.names)
        elif self._whole is not None:
            outcome = map_whole_rows(self._whole, rows, context.names)
            classes = set(map(type, outcome.rows.whole.values if outcome.rows.whole else ()))
            if type(NOTHING) in classes or (self._merge and classes - {dict}):
                return None  # `process` reports these rows.
        inputs = without_failed(rows, outcome.errors)
        mapped = self._named.marked_rows(outcome.rows, inputs, context)
        if mapped is not None and self._merge:
            mapped = _merged_rows(inputs, mapped)
        if mapped is not None:
            mapped = self._keys.added_to_rows(mapped, inputs, context.names)
        if mapped is None:
            return None
        outcome = RowsOutcome(mapped, outcome.errors)
        return self._conform_rows(outcome, len(rows)) if self._conforms else outcome

    def _conform_rows(self, mapped: RowsOutcome, input_count: int) -> RowsOutcome:
        rows, errors = self._conform_columns(mapped.rows) or self._conform_each(mapped.rows)
        indexes = [at for at in range(input_count) if at not in mapped.errors] if errors else []
        return RowsOutcome(rows, {**mapped.errors, **{indexes[at]: errors[at] for at in errors}})

    def _conform_columns(self, rows: Rows) -> tuple[Rows, dict[int, StepError]] | None:
        from molecule.formats.schemas.step_conversion import convert_rows

        fields = self.output_types.flat_shape if self.output_types else None
        is_nested = self.output_types is not None and fields is None
        if is_nested or has_absent_fields(rows):
            return None
        if (result := convert_rows(rows, fields, self._schema)) is None:
            return None
        converted, void = result[0], sorted(result[1])
        if self.output_types and self.output_types.scaled:
            converted = self.output_types.with_fixed_scales(converted)
        fitting, errors = self._conform_each(rows.take(void)) if void else ((), {})
        if len(fitting):
            return None
        errors = {void[at]: error for at, error in errors.items()}
        return without_failed(converted, errors), errors

    def _conform_each(self, rows: Rows) -> tuple[Rows, dict[int, StepError]]:
        errors, results = {}, []
        for at, (value, types) in enumerate(zip(rows.values(), rows.row_types(), strict=True)):
            try:
                results.append(self._conform(value, types))
            except StepError as error:
                errors[at] = error.with_traceback(None)
        values, declared = [value for value, _ in results], [types for _, types in results]
        return without_failed(rows, errors).with_typed_values(values, declared), errors


def _merged_rows(rows: Rows, added: Rows) -> Rows | None:
    if not has_absent_fields(added):
        return merge_rows(rows, added)
    documents = rows.documents()
    if any(one.fields is None for one in documents):
        return None
    merged = list(map(named_fields.merged, documents, added.values(), added.row_types()))
    return rows.with_typed_values([one.value for one in merged], [one.types for one in merged])


def _flat_type(declared: str, path: Sequence[str]) -> str:
    """Return the type of the rows of `_flat_rows`, in which an item replaces each list."""
    types = unnest(declared)
    if not path or path[0] not in types:
        return item_type(declared) or declared
    return nest({**types, path[0]: _flat_type(types[path[0]], path[1:])})


def _flat_rows(value: Any, path: Sequence[str], *, keep_empty: bool) -> Iterator[Any]:
    """Yield a copy of the value for each innermost item. A kept empty list is left out."""
    for item in value if isinstance(value, list) else [value]:
        if not path or not isinstance(item, dict):
            yield item
        elif item.get(path[0]) in (None, []):
            if keep_empty:
                yield {name: cell for name, cell in item.items() if name != path[0]}
        else:
            for inner in _flat_rows(item[path[0]], path[1:], keep_empty=keep_empty):
                yield {**item, path[0]: inner}

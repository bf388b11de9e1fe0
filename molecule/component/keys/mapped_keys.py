"""Keep the form that a `map`'s fields have in the keys of later steps."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from molecule.component.batches.own_parents import OwnParents
from molecule.component.keys.key_expressions import KeyExpression, as_key
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import NOTHING, Expression, Expressions
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.records import key_spellings
from molecule.model.records.key_spellings import PROPERTY, Spelling
from molecule.model.types import typed_objects


class MappedKeys:
    """The fields of one mapping that a later key reads. The parser selects them."""

    def __init__(self, mapping: Expression | Expressions) -> None:
        items = mapping.items if isinstance(mapping, Expressions) else {"": mapping}
        self._all = {name.removesuffix("[]"): one for name, one in items.items()}
        self._selected: dict[str, KeyExpression] = {}
        self._computed: dict[str, KeyExpression] = {}

    def select(self, names: Collection[str] | None) -> list[KeyExpression]:
        """Add the fields with these names, or all for None, and return their expressions."""
        chosen = [name for name in self._all if names is None or name in ("", *names)]
        for name in chosen:
            self._selected[name] = key = as_key(self._all[name], may_be_empty=True)
            if key.fixed_form is not None:
                self._computed[name] = key
        return [self._selected[name] for name in chosen]

    def added(self, mapped: Document, source: Document, names: Names) -> Document:
        """Return the result of the mapping for `source`, with the spellings that it needs."""
        fields = self._selected if PROPERTY in source.properties else self._computed
        if not fields:
            return mapped
        forms = {name: _value_or_nothing(one, source, names) for name, one in fields.items()}
        spellings = self._spellings(mapped.value, forms, source.properties)
        return mapped.with_properties({PROPERTY: spellings}) if spellings else mapped

    def added_to_rows(self, mapped: Rows, source: Rows, names: Names) -> Rows | None:
        """Like `added`, for a batch. None means that each row must be mapped alone."""
        if not self._selected:
            return mapped
        if isinstance(names, OwnParents):
            return None
        shared: list[Any] = [source.media_type, source.properties]
        pairs = source.own.values if source.own else [shared]
        fields = self._selected if any(PROPERTY in one for _, one in pairs) else self._computed
        forms = {
            name: one.over(source, source.properties, names).values for name, one in fields.items()
        }
        columns = mapped.columns or {}
        if all(name in columns and columns[name].values == forms[name] for name in forms):
            return mapped
        own, is_changed = list(pairs if source.own else pairs * len(source)), False
        for at, value in enumerate(mapped.values()):
            media_type, properties = own[at]
            row = {name: column[at] for name, column in forms.items()}
            if spellings := self._spellings(value, row, properties):
                added = typed_objects.updated(properties, {PROPERTY: spellings})
                own[at], is_changed = [media_type, added], True
        return replace(mapped, own=Column(own)) if is_changed else mapped

    def _spellings(
        self, value: Any, forms: Mapping[str, Any], properties: Mapping[str, Any]
    ) -> Sequence[Spelling]:
        """Return the document's new entries followed by its earlier ones, or none."""
        earlier = properties.get(PROPERTY, ())
        new = [one for one in self._differences(value, forms) if one not in earlier]
        return new and [*new, *earlier]

    def _differences(self, value: Any, forms: Mapping[str, Any]) -> Iterator[Spelling]:
        for name, form in forms.items():
            own = value.get(name, NOTHING) if name else value
            if own is NOTHING or form is NOTHING:
                continue
            is_wrapped = isinstance(own, list) and not isinstance(form, list)
            yield from key_spellings.differences(own, [form] if is_wrapped else form, name)


def _value_or_nothing(key: KeyExpression, document: Document, names: Names) -> Any:
    try:
        return key.value(document, names)
    except StepError:
        return NOTHING

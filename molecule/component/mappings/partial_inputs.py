"""Reduce a mapping's result to the fields that a partial input has set or cleared."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import Any, Final

from molecule.component.mappings.field_plans import ITEM, FieldPlan, Plans, item_paths, list_source
from molecule.expression import source_tree
from molecule.expression.errors import ExpressionError
from molecule.expression.expression import NOTHING, Expression, data_error
from molecule.expression.field_paths import FieldPath
from molecule.expression.names import Names
from molecule.expression.source_tree import Form, Term
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.types.absent_fields import EMPTY, states_of
from molecule.model.types.field_types import FieldTypes, unnest
from molecule.model.types.typed_values import unwrapped

_SETTINGS: Final = ("$properties", "$trigger", "$variables")
"""The variables whose values are no sign that the sender has changed a field."""


class _Key(Enum):
    SENT = auto()
    CLEARED = auto()
    """An object on its path is null, or an earlier mapping has found it empty."""
    ABSENT = auto()


@dataclass(frozen=True, slots=True)
class PartialInput:
    """A mapping's input, and the part of it from which one object of the result is built."""

    document: Document
    names: Names
    item: Document
    compiled: Callable[[str], Expression]

    def changes(self, source: str, plans: Plans, value: Any) -> Any:
        """Return the changes in the object, or the list of objects, that an expression has built.

        A field that is computed from both sent and absent keys is a data error.
        """
        objects = value if isinstance(value, list) else [value]
        changed = [
            given.of_object(plans, one) if isinstance(one, dict) else one
            for one, given in zip(objects, self._inputs(source, len(objects)), strict=True)
        ]
        return changed if isinstance(value, list) else changed[0]

    def _inputs(self, source: str, count: int) -> list[PartialInput]:
        """Return the input of each object. If they cannot be paired, each has all the items."""
        if not (listed := list_source(source)):
            return [self] * count
        root = self.document if listed.startswith("$$") else self.item
        value, declared = self._typed(listed, root) or (NOTHING, "")
        items = value if isinstance(value, list) else [] if value is NOTHING else [value]
        return [
            replace(self, item=self.item.with_value(one, unnest(declared)))
            for one in (items if len(items) == count else [items] * count)
        ]

    def of_object(self, plans: Plans, value: dict[str, Any]) -> dict[str, Any]:
        """Return the changed fields of the object that is built from `item`."""
        changes = {}
        for name, plan in plans.items():
            change = self._of_field(name, plan, value.get(name, NOTHING))
            if change is not NOTHING:
                changes[name] = change
        return changes | {name: one for name, one in value.items() if name not in plans}

    def _of_field(self, name: str, plan: FieldPlan, value: Any) -> Any:
        if plan.inside and value not in (NOTHING, []):
            inner = self.changes(plan.source, plan.inside, value)
            return NOTHING if inner in ({}, [{}]) else inner
        if value is NOTHING and plan.is_conditional:
            return NOTHING
        source = (list_source(plan.source) if plan.inside else "") or plan.source
        keys = {path: self._keys(path) for path in item_paths(source)}
        if not any(_Key.ABSENT in one for one in keys.values()):
            return None if value is NOTHING else value
        term = source_tree.parse(source)
        used = {path for part in self._parts_used(source, term) for path in item_paths(part)}
        keys = {path: one for path, one in keys.items() if path in used} or keys
        absent = [path for path, one in keys.items() if _Key.ABSENT in one]
        sent = {key for path, one in keys.items() if path[0] not in _SETTINGS for key in one}
        sent.discard(_Key.ABSENT)
        if not absent:
            return None if value is NOTHING else value
        if not sent:
            return None if value is None and _ends_in_null(term) else NOTHING
        # A path through a list collects the values of the items that have one.
        if _is_path(term) and (value is not NOTHING or _Key.CLEARED not in sent):
            return value
        key = ".".join(absent[0]).removeprefix(f"{ITEM}.")
        raise data_error(
            f"{name}: the input has only some of the keys that this field is computed from, and "
            f"lacks `{key}`; read the whole record in an earlier step, or start the expression "
            f"with `$exists({key}) ?` to leave the field alone",
            field=name,
        )

    def _parts_used(self, source: str, term: Term) -> Iterator[str]:
        """Yield the parts of an expression, without the alternatives that it has not chosen."""
        if term.form is Form.BLOCK and len(term.operands) == 1:
            yield from self._parts_used(source, term.operands[0])
            return
        if term.form is not Form.OPERATOR or term.text not in ("?", "??", "?:", "and", "or"):
            yield source[term.position : term.end]
            return
        first, *others = term.operands
        test = source[first.position : first.end]
        test = f"${'exists' if term.text == '??' else 'boolean'}(({test}\n))"
        can_test = "$$" not in test or self.item is self.document
        if can_test and (result := self._typed(test, self.item)):
            takes_first = (result[0] is True) == (term.text in ("?", "and"))
            others = others[:1] if takes_first else others[1:]
        for one in (first, *others):
            yield from self._parts_used(source, one)

    def _typed(self, source: str, context: Document) -> tuple[Any, str] | None:
        """Evaluate a part of an expression, or return None if it needs the rest."""
        with suppress(StepError, ExpressionError):
            return self.compiled(source).typed(context, self.names)
        return None

    def _keys(self, path: FieldPath) -> set[_Key]:
        root = self.document
        if path[0] == ITEM:
            root, path = self.item, path[1:]
        elif path[0].startswith("$") and path[0] not in (root.fields or ()):
            return _keys_in(self.names.typed(path[0][1:], root.properties), {}, path[1:])
        return _keys_in(root.value, root.types, path)


def _keys_in(value: Any, types: FieldTypes, path: FieldPath) -> set[_Key]:
    """Return the state of the key at a path. In a list, the path is followed through every item."""
    value, declared = unwrapped(value)
    types = unnest(declared) or types
    if not path:
        return {_Key.SENT}
    if isinstance(value, list) and value:
        return {key for item in value for key in _keys_in(item, types, path)}
    if not isinstance(value, Mapping):
        return {_Key.CLEARED}
    if path[0] not in value:
        return {_Key.CLEARED if states_of(types).get(path[0]) == EMPTY else _Key.ABSENT}
    return _keys_in(value[path[0]], unnest(types.get(path[0], "")), path[1:])


def _is_path(term: Term) -> bool:
    if term.form is Form.OPERATOR and term.text in (".", "[]"):
        return all(map(_is_path, term.operands))
    return term.form in (Form.NAME, Form.VARIABLE)


def _ends_in_null(term: Term) -> bool:
    if (term.form is Form.BLOCK and term.operands) or (
        term.form is Form.OPERATOR and term.text == "??"
    ):
        last = term.operands[-1]
        return (last.form is Form.CONSTANT and last.text == "null") or _ends_in_null(last)
    return False

"""Reduce a mapping's result to the fields that a partial input has set or cleared."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import Any, Final

from molecule.component.mappings import hidden_reads
from molecule.component.mappings.field_plans import (
    ITEM,
    FieldPlan,
    Plans,
    ends_in_null,
    is_empty_element,
    item_paths,
    list_source,
    searches,
)
from molecule.expression import source_tree
from molecule.expression.errors import ExpressionError
from molecule.expression.expression import NOTHING, Expression, data_error
from molecule.expression.field_paths import FieldPath
from molecule.expression.names import Names
from molecule.expression.source_tree import Form, Term, is_operator, without_parentheses
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.types.absent_fields import EMPTY, states_of
from molecule.model.types.field_types import FieldTypes, unnest
from molecule.model.types.typed_values import unwrapped

_SETTINGS: Final = ("$properties", "$trigger", "$variables")
"""The variables whose values are no sign that the sender has changed a field."""


class _Key(Enum):
    SENT = auto()
    OBJECT = auto()
    """The key was sent, but the expression may read an absent key of its value."""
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
            return None if self._guards_a_null(name, plan.source) else NOTHING
        source = (list_source(plan.source) if plan.inside else "") or plan.source
        keys = {path: self._keys(path) for path in item_paths(source)}
        searched = () if plan.inside else searches(source)
        is_complete = not any(_Key.ABSENT in one for one in keys.values())
        probe = "" if plan.inside else hidden_reads.probe(source, self._functions(source, keys))
        if is_complete and value is not NOTHING and not searched and not probe:
            return value
        term = source_tree.parse(source)
        parts = list(self._parts_used(source, term))
        for search in (one for part in parts for one in searches(part) if one in searched):
            self._require_item(name, *search, value)
        used = {path for part in parts for path in item_paths(part)}
        keys = {path: one for path, one in keys.items() if path in used} or keys
        absent = [path for path, one in keys.items() if _Key.ABSENT in one]
        sent = {key for path, one in keys.items() if path[0] not in _SETTINGS for key in one}
        sent.discard(_Key.ABSENT)
        if not absent:
            if value is NOTHING:
                is_unknown = _may_hide_keys(term, sent)
            else:
                is_cleared = _Key.CLEARED in sent and _Key.OBJECT not in sent
                is_unknown = bool(probe) and not is_cleared and self._lacks_hidden_key(probe)
            if is_unknown:
                raise data_error(
                    f"{name}: the expression finds no value, and does not show whether its key was "
                    "sent; read the key with a path such as `contact.email`, write `$exists(X) ? "
                    "X` to leave the field alone, or put `?? null` after the read to clear it",
                    field=name,
                )
            return None if value is NOTHING else value
        if not sent:
            return None if value is None and ends_in_null(term) else NOTHING
        # A path through a list collects the values of the items that have one.
        if _is_path(term, may_search=True) and (value is not NOTHING or _Key.CLEARED not in sent):
            return value
        is_collected = _is_path(source_tree.parse(parts[-1]), may_search=True)
        if is_collected and value is not NOTHING and set(absent) <= set(item_paths(parts[-1])):
            return value
        key = ".".join(absent[0]).removeprefix(f"{ITEM}.")
        raise data_error(
            f"{name}: the input has only some of the keys that this field is computed from, and "
            f"lacks `{key}`; read the whole record in an earlier step, or start the expression "
            f"with `$exists({key}) ?` to leave the field alone",
            field=name,
        )

    def _functions(
        self, source: str, keys: Mapping[FieldPath, set[_Key]]
    ) -> tuple[tuple[str, str], ...]:
        """Return the custom functions of an expression that may pass them a whole object."""
        used = self.compiled(source).program.used.values() if "$" in source else ()
        custom = tuple((one.name, one.source) for one in used if one.file)
        sent = {key for one in keys.values() for key in one}
        return custom if custom and _may_hide_keys(source_tree.parse(source), sent) else ()

    def _lacks_hidden_key(self, probe: str) -> bool:
        """Return whether a default or `&` has made a value from a key that was not sent."""
        parts = {"root": self.document, "item": self.item}
        given = self.document.with_value(
            {name: one.value for name, one in parts.items()},
            {name: one.declared for name, one in parts.items()},
        )
        try:
            self.compiled(probe).value(given, self.names)
        except (StepError, ExpressionError) as error:
            return error.message.startswith(hidden_reads.ABSENT)
        return False

    def _require_item(self, name: str, search: str, listed: str, value: Any) -> None:
        """Fail if a search finds nothing, because its list may be whole or have only changes."""
        is_found = self._test(f"$exists({search})")
        if is_found is None:
            is_found = value is not NOTHING
        if not is_found and self._test(f"$exists({listed})"):
            raise data_error(
                f"{name}: the input has no item `{search}`, which can mean empty or unchanged; "
                f"start the expression with `$exists({search}) ?` if the list has only changes, "
                f"or write `$exists({listed}) ? (... ?? null)` if it is whole",
                field=name,
            )

    def _guards_a_null(self, name: str, source: str) -> bool:
        """Return whether `$exists(a) ? f(a)` has no value because the sender has cleared `a`."""
        term = without_parentheses(source_tree.parse(source))
        if not is_operator(term, "?"):
            return False
        test, result = (source[one.position : one.end] for one in term.operands[:2])
        tested, read = item_paths(test), item_paths(result)
        is_guard = _tests_keys(term.operands[0]) and len(term.operands[1:]) == 1
        if not is_guard or any(_Key.ABSENT in self._keys(path) for path in tested):
            return False
        guarded = [path for path in read if any(path[: len(one)] == one for one in tested)]
        if not guarded or self._test(test) is not False:
            return False
        if len(tested) == 1 and len(guarded) == len(read):
            return True
        raise data_error(
            f"{name}: the input has cleared only some of the keys that this field is computed "
            "from; replace `$exists(KEY)` with `$type(KEY)` to compute the field with the null, "
            "or with `KEY != null` to leave the field alone",
            field=name,
        )

    def _test(self, source: str) -> bool | None:
        """Evaluate a condition for the item, or return None if it needs the rest."""
        can_test = "$$" not in source or self.item is self.document
        result = self._typed(source, self.item) if can_test else None
        return result and result[0] is True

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
        if (holds := self._test(test)) is not None:
            takes_first = holds == (term.text in ("?", "and"))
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
        items = value if isinstance(value, list) else (value,)
        return {_Key.OBJECT if any(isinstance(one, Mapping) for one in items) else _Key.SENT}
    if isinstance(value, list) and value:
        return {key for item in value for key in _keys_in(item, types, path)}
    if not isinstance(value, Mapping):
        return {_Key.CLEARED}
    if path[0] not in value:
        state = states_of(types).get(path[0])
        is_cleared = state == EMPTY if state else is_empty_element(value, path[0])
        return {_Key.CLEARED if is_cleared else _Key.ABSENT}
    return _keys_in(value[path[0]], unnest(types.get(path[0], "")), path[1:])


def _may_hide_keys(term: Term, sent: set[_Key]) -> bool:
    """Return whether an expression may read keys that none of its paths names."""
    terms = list(source_tree.walk(term))
    arguments = [one for call in terms if call.form is Form.CALL for one in call.operands]
    reads_all = any(one.form is Form.VARIABLE and one.text in ("$", "$$") for one in arguments)
    is_opaque = any(one.form is Form.OPAQUE and not one.text.startswith("/") for one in terms)
    return _Key.OBJECT in sent or not sent or is_opaque or (reads_all and _Key.CLEARED not in sent)


def _tests_keys(term: Term) -> bool:
    term = without_parentheses(term)
    if is_operator(term, "and"):
        return all(map(_tests_keys, term.operands))
    return term.form is Form.CALL and term.text == "$exists" and all(map(_is_path, term.operands))


def _is_path(term: Term, *, may_search: bool = False) -> bool:
    if may_search and is_operator(term, "["):
        return _is_path(term.operands[0], may_search=True)
    if is_operator(term, ".", "[]"):
        return all(_is_path(one, may_search=may_search) for one in term.operands)
    return term.form in (Form.NAME, Form.VARIABLE)

"""Decide what it means that a field which a mapping names has no value, and record that."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from functools import cache, cached_property, partial
from itertools import repeat
from typing import Any, Final, cast

from molecule.component.config import Config
from molecule.component.contract import StepContext
from molecule.component.mappings.empty_fields import may_have_absent_fields
from molecule.component.mappings.field_plans import (
    FieldPlan,
    Plans,
    is_empty_element,
    plans_of,
    searches,
)
from molecule.component.mappings.partial_inputs import PartialInput
from molecule.component.spec import Field
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import Expression, Expressions, compile_one
from molecule.expression.field_paths import FieldPath
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.types import absent_fields
from molecule.model.types.absent_fields import (
    ABSENT,
    EMPTY,
    PRESENT,
    UNCHANGED,
    is_ambiguous,
    states_of,
)
from molecule.model.types.field_types import FieldTypes, nest, shared_fields, unnest
from molecule.model.types.typed_values import unwrapped

PARTIAL: Final = replace(
    Field.boolean(
        "Whether the input has only the fields that have changed. With `true`, an update leaves a "
        "field alone if its key is absent, and with `false` it clears the field. Without this "
        "setting, a record that was read is whole, and an update fails if a webhook or a message "
        "lacks a key."
    ),
    default=None,
).added_in("0.9.0")

_ROW_MEMBERS: Final = (("row",), ("old",))
"""The members of a captured change that hold a table's columns."""


class Origin(Enum):
    """The way in which records have reached a step, which decides what an absent key means."""

    READ = auto()
    """A record is whole."""
    CAPTURED = auto()
    """A row of a database log omits only columns that have not changed."""
    SUBMITTED = auto()
    """The input of a manual start, which may only serve to start a read."""
    SENT = auto()
    """Only the author knows whether the sender omits empty fields or unchanged ones."""


@dataclass(frozen=True, slots=True)
class InputOrigin:
    """The origin of a step's documents, and of the fields or variables that have another."""

    of_document: Origin = Origin.READ
    of_fields: Mapping[str, Origin] = field(default_factory=dict)

    def of(self, path: FieldPath) -> Origin:
        """Return the origin of a path's value."""
        return self.of_fields.get(path[0], self.of_document)


@dataclass(frozen=True, slots=True)
class _Input:
    value: Any
    types: FieldTypes
    properties: Mapping[str, Any]
    context: StepContext


class NamedFields:
    """The fields of one mapping. The parser sets `origin`, which is otherwise the safest one."""

    def __init__(self, mapping: Expressions | Expression, *, is_partial: bool | None) -> None:
        self._mapping, self._is_partial = mapping, is_partial
        self.origin = InputOrigin(Origin.SENT)

    @classmethod
    def of(cls, config: Config, name: str) -> NamedFields | None:
        """Return the fields of a setting, with the step's `partial` if it has that."""
        is_partial = config.anything("partial") if "partial" in config else None
        if config.has(name):
            return cls(config.anything(name), is_partial=is_partial)
        if is_partial is not None:
            raise InvalidConfig(f"partial: requires `{name}`; move it to the `map` step")
        return None

    @cached_property
    def _plans(self) -> Plans:
        return plans_of(self._mapping)

    @cached_property
    def _compiled(self) -> Callable[[str], Expression]:
        mapping = self._mapping
        one = mapping if isinstance(mapping, Expression) else next(iter(mapping.items.values()))
        return cache(partial(compile_one, engine=cast("Any", one.engine)))

    @cached_property
    def _nested(self) -> tuple[str, ...]:
        return tuple(name for name, plan in self._plans.items() if plan.inside)

    @cached_property
    def _reads_variables(self) -> bool:
        return any(plan.reads_variables for plan in self._plans.values())

    def marked(
        self, value: Any, types: FieldTypes, document: Document, context: StepContext
    ) -> tuple[Any, FieldTypes]:
        """Return the mapping's result for a document, with its absent fields in the types."""
        if self._is_whole(value):
            return value, types
        if self._is_partial:
            source = self._mapping.source if isinstance(self._mapping, Expression) else ""
            partial_input = PartialInput(document, context.names, document, self._compiled)
            value = partial_input.changes(source, self._plans, value)
        given = _Input(document.value, document.types, document.properties, context)
        return self._marked(self._plans, value, types, given)

    def marked_rows(self, mapped: Rows, inputs: Rows, context: StepContext) -> Rows | None:
        """Do the same for the results of a batch, or return None if each needs `marked`."""
        if self._are_whole(mapped):
            return mapped
        is_plain = not self._is_partial and not may_have_absent_fields(inputs)
        is_plain = is_plain and (self._is_partial is False or self.origin == InputOrigin())
        if not is_plain and self._reads_variables:
            return None
        values, types = mapped.values(), mapped.row_types()
        if self._is_partial:
            try:
                results = list(map(self.marked, values, types, inputs.documents(), repeat(context)))
            except StepError:
                return None
            return mapped.with_typed_values(*map(list, zip(*results, strict=True)))
        if is_plain and not self._nested and set(map(type, values)) == {dict}:
            return mapped.with_typed_values(values, self._types_by_shape(values, types, context))
        results = [
            (value, own)
            if self._is_whole(value)
            else self._marked(self._plans, value, own, _Input(source, declared, {}, context))
            for value, own, source, declared in zip(
                values, types, inputs.values(), inputs.row_types(), strict=True
            )
        ]
        return mapped.with_typed_values([one for one, _ in results], [one for _, one in results])

    def _is_whole(self, value: Any) -> bool:
        """Return True if a result certainly needs no change, as most do."""
        is_full = type(value) is dict and len(value) == len(self._plans)
        return not self._plans or (is_full and not self._nested and not self._is_partial)

    def _are_whole(self, rows: Rows) -> bool:
        columns = rows.columns or {}
        if self._is_partial or len(columns) != len(self._plans):
            return not (self._plans and rows)
        # The objects of an Arrow column have all of its fields.
        return all(
            columns[name].is_arrow or _has_all(self._plans[name].inside, columns[name].values)
            for name in self._nested
        )

    def _types_by_shape(
        self, values: Sequence[Any], types: Sequence[FieldTypes], context: StepContext
    ) -> list[FieldTypes]:
        """Return the types of results whose states do not depend on their input."""
        known: dict[tuple[int, tuple[str, ...]], FieldTypes] = {}
        given, result = _Input(None, {}, {}, context), []
        for value, own in zip(values, types, strict=True):
            if (shape := (id(own), tuple(value))) not in known:
                known[shape] = self._marked(self._plans, value, own, given)[1]
            result.append(known[shape])
        return result

    def _marked(
        self, plans: Plans, value: Any, types: FieldTypes, given: _Input
    ) -> tuple[Any, FieldTypes]:
        if isinstance(value, list):
            items = [self._marked(plans, item, types, given) for item in value]
            if all(item is old and own is types for (item, own), old in zip(items, value)):  # noqa: B905
                return value, types
            values = [item for item, _ in items]
            return values, shared_fields([own for _, own in items], values)
        if not isinstance(value, dict):
            return value, types
        for name, plan in plans.items():
            if plan.inside and name in value:
                before = unnest(types.get(name, ""))
                inner, own = self._marked(plan.inside, value[name], before, given)
                if inner is not value[name] or own is not before:
                    value, types = {**value, name: inner}, {**types, name: nest(own)}
        if plans.keys() <= value.keys():
            return value, types
        states = {
            name: PRESENT if name in value else self._state(name, plan, given)
            for name, plan in plans.items()
        }
        return value, absent_fields.with_states(types, states)

    def _state(self, name: str, plan: FieldPlan, given: _Input) -> str:
        if plan.is_conditional or self._is_partial:
            return UNCHANGED
        states = [self._state_of_path(name, path, given) for path in plan.paths]
        if self._is_partial is None and (searched := searches(plan.source)):
            origins = {self.origin.of(path) for path in plan.paths}
            if origins & {Origin.SENT, Origin.SUBMITTED}:
                states.append(_ambiguity(name, f"item `{searched[0][0]}`", given.context.step))
        return max((EMPTY, *states), key=absent_fields.caution)

    def _state_of_path(self, name: str, path: FieldPath, given: _Input) -> str:
        """Return the state of a field that is computed from this path, if it has no value."""
        value, types, rest = given.value, given.types, path
        if path[0].startswith("$") and not (isinstance(value, dict) and path[0] in value):
            value, rest = given.context.names.typed(path[0][1:], given.properties), path[1:]
            types = {}
        states = [
            recorded
            if recorded and not (self._is_partial is not None and is_ambiguous(recorded))
            else self._state_of_key(name, path, len(path) - left, given.context.step)
            for left, recorded in _absent_keys(value, types, rest)
        ]
        return max((EMPTY, *states), key=absent_fields.caution)

    def _state_of_key(self, name: str, path: FieldPath, index: int, step: str) -> str:
        """Return the state for a key that the source has omitted."""
        if self._is_partial is False:
            return EMPTY
        match self.origin.of(path):
            case Origin.READ:
                return EMPTY
            case Origin.CAPTURED:
                return UNCHANGED if path[:index] in ((), *_ROW_MEMBERS) else EMPTY
        return _ambiguity(name, f"key `{'.'.join(path[: index + 1])}`", step)


def _ambiguity(name: str, absent: str, step: str) -> str:
    return (
        f"{name}: the input has no {absent}, which can mean empty or unchanged; add "
        f"`partial: true` to step {step.rpartition('/')[2]} if the sender sends only changes, "
        "or `partial: false` if it sends whole records"
    )


def merged(document: Document, value: dict[str, Any], types: FieldTypes) -> Document:
    """Return a document with a mapping's result added. An empty field replaces a value too."""
    result = document.with_fields(value, types)
    if ABSENT not in types:
        return result
    before, own = states_of(document.types), states_of(types)
    emptied = {name for name, state in own.items() if state not in (PRESENT, UNCHANGED)}
    fields = {name: one for name, one in result.value.items() if name not in emptied}
    states = {
        name: PRESENT
        if name in fields
        else own[name]
        if name in emptied
        else before.get(name) or UNCHANGED
        for name in (*before, *(document.fields or ()), *own, *value)
    }
    kept = {name: one for name, one in result.types.items() if name not in emptied}
    return result.with_value(fields, absent_fields.with_states(kept, states))


def _absent_keys(value: Any, types: FieldTypes, path: FieldPath) -> Collection[tuple[int, str]]:
    """Return where a path ends early: the number of names left, and an earlier mapping's state.

    A null on the way is no absent key. In a list, the path is followed through every item.
    """
    value, declared = unwrapped(value)
    types = unnest(declared) or types
    if isinstance(value, list):
        return dict.fromkeys(one for item in value for one in _absent_keys(item, types, path))
    if not path or not isinstance(value, dict):
        return ()
    if path[0] not in value:
        state = states_of(types).get(path[0], PRESENT)
        return [(len(path), state)] if state or not is_empty_element(value, path[0]) else ()
    return _absent_keys(value[path[0]], unnest(types.get(path[0], "")), path[1:])


def _has_all(plans: Plans, values: Sequence[Any]) -> bool:
    """Return whether all objects among the values have all their named fields."""
    if list in map(type, values):
        values = [item for one in values for item in (one if type(one) is list else (one,))]
    objects = [one for one in values if isinstance(one, dict)]
    return min(map(len, objects), default=len(plans)) >= len(plans) and all(
        _has_all(plan.inside, [one.get(name) for one in objects])
        for name, plan in plans.items()
        if plan.inside
    )

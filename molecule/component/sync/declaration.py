"""A parsed sync, whose expressions are not yet bound to an environment."""

import hashlib
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, Final

from molecule.component.conversions.declared_values import TypedDecimals, quoted_number
from molecule.component.sync.children import ChildRule
from molecule.component.sync.empty_values import UNDECLARED, NullReading, Spelling
from molecule.component.sync.field_rules import NO_TRAITS, FieldTraits
from molecule.component.sync.readers import ValueSource, as_document
from molecule.component.sync.rules import FieldRule, FurtherFields, Reader, RecordRules
from molecule.component.sync.sides import SyncSide
from molecule.expression.expression import Expressions
from molecule.expression.names import Names
from molecule.model.errors import StepError
from molecule.model.sync.links import SIDES, SOURCE, TARGET, Values, WriteKind
from molecule.model.types.exact_number import unspelled
from molecule.model.types.field_types import NO_TYPES, FieldTypes, nest

PARTIAL_LIST: Final = (
    (
        "the list can lack a record, such as a recent one, and `find` cannot search by the match "
        "fields, so the sync could create that record again"
    ),
    (
        "match by a field that `find` accepts, or add `find: {partial: false}` to this side if "
        "only the sync creates these records"
    ),
)
"""The problem of `RecordDeclaration.may_double`, and its fix."""


@dataclass(frozen=True, slots=True)
class FieldDeclaration:
    """One entry of `match` or `fields`. See `FieldRule` for the attributes."""

    name: str
    read: tuple[ValueSource, ValueSource]
    written_as: tuple[str, str]
    owner: int | None
    back: ValueSource | None
    ref: str
    is_identifier: bool
    is_normalized: bool
    required: tuple[frozenset[str], frozenset[str]]
    """The fields of each side from which the value comes, unless it has a default."""
    empty: tuple[Spelling | None, Spelling | None] = UNDECLARED
    quotes_decimals: tuple[bool, bool] = (False, False)

    def bind(self, names: Names, sides: Sequence[SideDeclaration] = ()) -> FieldRule:
        """Return the field's rule. `sides` describe the record or line that has the field."""
        source, target = (one and one.value for one in self.empty)

        computed_decimals: set[int] = set()

        def reader(value: ValueSource, side: int, *, is_back: bool = False) -> Reader:
            types = sides[side].types if sides else NO_TYPES
            read = plain_reader(value, side, types, is_back=is_back)
            if value.name or not self.quotes_decimals[1 - side]:
                return read

            def noting_type(record: Values) -> Any:
                result = read(record)
                if side not in computed_decimals and quoted_number(result) is not result:
                    # `read` may have replaced the side's spelling of "nothing" to succeed.
                    with suppress(StepError):
                        if value.gives_decimal(record, names, types):
                            computed_decimals.add(side)
                return result

            return noting_type

        def plain_reader(
            value: ValueSource, side: int, types: FieldTypes, *, is_back: bool
        ) -> Reader:
            if (spelling := self.empty[side]) is None or spelling.value is None:
                return value.bind(names, types)
            # The result of `from` or `back` may be computed, and then is not the side's own value.
            is_selected = bool(side == TARGET or self.ref or not spelling.is_inherited)
            nulls = NullReading(spelling, self.name, side)
            inputs, result = value.inputs, bool(value.name) or (is_selected and not is_back)
            return value.bind(names, types, partial(nulls.wrap, inputs=inputs, has_result=result))

        def id_reader(side: int) -> Reader:
            read = reader(self.read[side], side)
            return lambda record: unspelled(read(record))

        return FieldRule(
            self.name,
            (id_reader(SOURCE), id_reader(TARGET))
            if self.ref
            else (reader(self.read[SOURCE], SOURCE), reader(self.read[TARGET], TARGET)),
            self.written_as,
            owner=self.owner,
            back=reader(self.back, TARGET, is_back=True) if self.back else None,
            ref=self.ref,
            is_identifier=self.is_identifier,
            is_normalized=self.is_normalized,
            empty=(source, target),
            traits=tuple(one.traits for one in sides) or (NO_TRAITS, NO_TRAITS),
            quotes_decimals=self.quotes_decimals,
            computed_decimals=computed_decimals,
        )


@dataclass(frozen=True, slots=True)
class ChildDeclaration:
    """One entry of `children`. `rule` has everything but the expressions."""

    rule: ChildRule
    fields: tuple[FieldDeclaration, ...]
    when: tuple[ValueSource | None, ValueSource | None]

    def bind(self, names: Names, sides: Sequence[SideDeclaration]) -> ChildRule:
        """Return the complete rule."""
        lines = [sides[side].of_lines(self.rule.lists[side].name) for side in SIDES]
        source, target = (
            one.bind(names, lines[side].types) if one else None
            for side, one in enumerate(self.when)
        )
        fields = tuple(one.bind(names, lines) for one in self.fields)
        return replace(self.rule, fields=fields, when=(source, target))


@dataclass(slots=True)
class SideDeclaration:
    """The `source` or `target` of a record type."""

    when: ValueSource | None
    on_create: Expressions | None
    steps: Mapping[WriteKind, tuple[Any, ...]]
    """The step nodes that replace each kind of write."""
    application: SyncSide | None = None
    """None if the process was parsed without its connections."""
    required: frozenset[str] = frozenset()
    """The fields that the mapping reads without giving a default."""
    unread: frozenset[str] = frozenset()
    """The fields of `on_create` and `deletes.set` that are not mapped."""
    further: FurtherFields = field(default_factory=dict)
    decimals: TypedDecimals | None = None
    """Converts the values of `on_create` for a side that takes decimals as strings."""
    in_lines: frozenset[str] = frozenset()
    """The required fields of lines, which the sync's own new lines may lack."""
    confirmed: set[str] = field(default_factory=set)
    """The required fields that this worker has seen in a record."""
    is_checked: bool = False
    """Whether this worker has found all required fields in the application."""
    has_names: bool = False
    """Whether the application can list its fields."""
    omitted: set[str] = field(default_factory=set)
    """The required fields that exist, although the application leaves them out of records."""
    traits: dict[str, FieldTraits] = field(default_factory=dict)
    types: dict[str, str] = field(default_factory=dict)
    """The types of the decimal fields, which expressions calculate with exactly."""
    booleans: set[str] = field(default_factory=set)
    """The fields in which this worker has seen true."""
    lists: dict[str, SideDeclaration] = field(default_factory=dict)

    def expected_of(self, kind: WriteKind) -> set[str]:
        """Return the fields of a create or a mark whose names only a record can confirm."""
        return {name for name, must_be_shown in self.further.get(kind, {}).items() if must_be_shown}

    def of_lines(self, name: str) -> SideDeclaration:
        """Return the holder of the `traits` and `types` of one list's lines."""
        return self.lists.setdefault(name, SideDeclaration(None, None, {}))

    def learn(self, traits: Mapping[str, FieldTraits]) -> None:
        """Keep the traits that the application has reported, for all bound rules."""
        for name, one in traits.items():
            lines, is_in_line, inner = name.partition("[].")
            if is_in_line:
                self.of_lines(lines).learn({inner: one})
                continue
            self.traits[name] = one
            self.types.update({name: "decimal"} if one.is_decimal else {})

    def bind(
        self, names: Names, other: SideDeclaration, new_seed: Callable[[], int]
    ) -> tuple[Reader | None, Reader | None]:
        """Return `when` and `on_create` as functions."""
        when = self.when.bind(names, self.types) if self.when else None
        expressions = self.on_create
        if expressions is None:
            return when, None

        def further(record: Values) -> Any:
            # `$random()` may make a password, which must differ for each record.
            own = replace(names, seed=new_seed())
            if not self.decimals:
                return expressions.of(record, {}, own, other.types)
            values, types = expressions.typed(as_document(record, other.types), own)
            return self.decimals.written(values, nest(types))

        return when, further


@dataclass(frozen=True, slots=True)
class RecordDeclaration:
    """One record type. `rules` has everything but the expressions."""

    rules: RecordRules
    fields: tuple[FieldDeclaration, ...]
    sides: tuple[SideDeclaration, SideDeclaration]
    reads_environment: bool
    children: tuple[ChildDeclaration, ...] = ()

    def may_double(self, side: int) -> bool:
        """Return whether a create would rely on a list alone, although that list is partial."""
        application = self.sides[side].application
        is_blind = application is not None and application.finds_partly and not application.can_find
        return is_blind and bool(self.rules.match) and self.rules.may_create(side)

    def bind(self, names: Names, new_seed: Callable[[], int] = int) -> RecordRules:
        """Return the complete rules. `new_seed` is called for each record that is created."""
        source, target = (
            self.sides[side].bind(names, self.sides[1 - side], new_seed) for side in SIDES
        )
        return replace(
            self.rules,
            fields=tuple(one.bind(names, self.sides) for one in self.fields),
            children=tuple(one.bind(names, self.sides) for one in self.children),
            when=(source[0], target[0]),
            on_create=(source[1], target[1]),
            further=(self.sides[SOURCE].further, self.sides[TARGET].further),
            mapping=digest(self.rules.mapping, self.reads_environment and names.environment),
        )


@dataclass(frozen=True, slots=True)
class SyncDeclaration:
    """Both connections, and the record types with parents before their children."""

    connections: tuple[str, str]
    records: tuple[RecordDeclaration, ...] = field(compare=False)
    """Digests of a step use its plain setting instead, because sides have no stable form."""

    @property
    def own_steps(self) -> tuple[Any, ...]:
        """The top-level nodes of all sides' `steps`."""
        sides = (side for record in self.records for side in record.sides)
        return tuple(step for side in sides for steps in side.steps.values() for step in steps)


def digest(*values: object) -> str:
    """Return a short digest of plain values."""
    return hashlib.blake2b(repr(values).encode(), digest_size=12).hexdigest()

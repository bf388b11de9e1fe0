"""Typed access to a component's validated configuration.

A component's constructor receives a `Config` and reads the fields that its spec declares. Reading
an undeclared field, or using the wrong getter for its kind, violates an invariant, so the
component's first test catches the mistake. Expressions and templates are already compiled.
"""

from collections.abc import Collection, Mapping
from copy import copy
from typing import Any, Final

from molecule.component.sort_key import SortKey
from molecule.expression.expression import Expression, Expressions
from molecule.expression.template import Template
from molecule.model.errors import InvalidConfig, invariant
from molecule.model.settings.limits import Limits

_DEFAULT_LIMITS: Final = Limits()


class Config:
    """The validated field values of one component, with defaults filled in.

    Use the getter that matches the field's `FieldKind`. If a field can be omitted and has no
    default, use the `optional_` getter or check `has` first.
    """

    __slots__ = (
        "_omitted",
        "_paths",
        "_values",
        "catches",
        "in_verify",
        "limits",
        "named",
        "names_record",
    )

    def __init__(
        self,
        values: Mapping[str, Any],
        *,
        paths: Collection[str] = (),
        in_verify: bool = False,
        catches: tuple[tuple[str, ...], ...] = (),
        named: Mapping[str, Config] | None = None,
        limits: Limits = _DEFAULT_LIMITS,
        omitted: Collection[str] = (),
    ) -> None:
        self._omitted = tuple(omitted)
        self._values = values
        self._paths = frozenset(paths)
        self.limits = limits
        """The limits of the node that loads the component."""
        self.catches = catches
        """The error classes and codes of each `catch` item. An empty item catches every error."""
        self.named: Mapping[str, Config] = named or {}
        """The configuration of each user-named path, in file order."""
        self.names_record = False
        """True if the step has `once_per`, or its author has declared its `effect`."""
        self.in_verify = in_verify
        """True if the step is inside a `verify`, which checks whether an effect happened. There, no
        response status counts as an error.
        """

    def __contains__(self, name: str) -> bool:
        """Return whether the component's spec declares the field."""
        return name in self._values

    def is_omitted(self, name: str) -> bool:
        """Return True if the file does not set the field, so that its value is the default."""
        return name in self._omitted

    def expression(self, name: str) -> Expression:
        """Return the compiled expression of a required field."""
        return self._get(name, Expression)

    def optional_expression(self, name: str) -> Expression | None:
        """Return the compiled expression of an optional field, or None if it is omitted."""
        return self._maybe(name, Expression)

    def expressions(self, name: str) -> Expressions:
        """Return the named expressions of a mapping field; empty if the field is omitted."""
        return self._maybe(name, Expressions) or Expressions({})

    def is_one_expression(self, name: str) -> bool:
        """Return True if a mapping field was written as a single expression (`or_expression`)."""
        return isinstance(self._values[name], Expression)

    def template(self, name: str) -> Template:
        """Return the compiled template of a field that is required or has a default."""
        return self._get(name, Template)

    def optional_template(self, name: str) -> Template | None:
        """Return the compiled template of an optional field, or None if it is omitted."""
        return self._maybe(name, Template)

    def text(self, name: str) -> str:
        """Return a string, choice or table name from a field that is required or has a default."""
        return self._get(name, str)

    def optional_text(self, name: str) -> str | None:
        """Return the string of an optional field, or None if it is omitted."""
        return self._maybe(name, str)

    def texts(self, name: str) -> tuple[str, ...]:
        """Return a list of strings; empty if the field is omitted."""
        return self._get(name, tuple)

    def text_map(self, name: str) -> dict[str, str]:
        """Return a mapping of names to strings; empty if the field is omitted."""
        return self._get(name, dict)

    def rules(self, name: str) -> tuple[tuple[str, Expression], ...]:
        """Return the `(name, condition)` pairs of a rules field; empty if it is omitted."""
        return self._get(name, tuple)

    def keys(self, name: str) -> tuple[SortKey, ...]:
        """Return the sort keys of a field, most significant first. There is at least one."""
        return self._get(name, tuple)

    def integer(self, name: str) -> int:
        """Return an integer that is within the field's minimum and maximum."""
        return self._get(name, int)

    def boolean(self, name: str) -> bool:
        """Return the value of a boolean field."""
        return self._get(name, bool)

    def duration_ms(self, name: str) -> int:
        """Return the value of a duration field, in milliseconds."""
        return self._get(name, int)

    def anything(self, name: str) -> Any:
        """Return a field's value without checking its type. The constructor must validate it."""
        invariant(
            name in self._values,
            "a component read a field that its spec does not declare",
            name=name,
        )
        return self._values[name]

    def with_value(self, name: str, value: Any) -> Config:
        """Return a copy with a value that the parser has derived."""
        other = copy(self)
        other._values = {**self._values, name: value}  # noqa: SLF001
        return other

    def all_values(self) -> tuple[Any, ...]:
        """Return the values of all fields."""
        return tuple(self._values.values())

    def has_path(self, name: str) -> bool:
        """Return True if the user wrote steps for the path `name`."""
        return name in self._paths

    def has(self, name: str) -> bool:
        """Return True if the field has a value, either written by the user or a default."""
        return self._values.get(name) is not None

    def _get[T](self, name: str, type_: type[T]) -> T:
        value = self._maybe(name, type_)
        invariant(
            value is not None, "a component read an omitted field as if it were required", name=name
        )
        if value is None:  # Unreachable after the invariant; narrows the type.
            raise InvalidConfig(name)
        return value

    def _maybe[T](self, name: str, type_: type[T]) -> T | None:
        value = self.anything(name)
        invariant(
            value is None or isinstance(value, type_),
            "a component read a field as a different kind than its spec declares",
            name=name,
        )
        return value  # type: ignore[no-any-return]  # checked by the invariant

"""The declaration with which a step may run on the changed rows of a replicated table."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Protocol, runtime_checkable

from molecule.expression.expression import Expression


@dataclass(frozen=True, slots=True, kw_only=True)
class FieldChanges:
    """The effect of a step that outputs at most one row for each row, whatever the others are."""

    sets: Mapping[str, Expression | None] = field(default_factory=dict)
    """The expression of each field that the step sets, or None if the value has another source."""
    keeps_others: bool = True
    converts: Collection[str] | None = ()
    """The output fields that get another type for the same value. None means any of them."""
    selects: bool = False
    """Whether the step only drops or routes rows, as its expressions decide."""


@runtime_checkable
class ChangesFields(Protocol):
    """A step that can declare its `FieldChanges`."""

    @property
    def field_changes(self) -> FieldChanges | None:
        """None if the declaration does not hold for this configuration."""
        ...


def field_changes_of(component: object) -> FieldChanges | None:
    """Return the declaration of a component, if it has one."""
    return component.field_changes if isinstance(component, ChangesFields) else None

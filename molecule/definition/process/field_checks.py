"""The checks for fields that a source no longer has; `shapes/source_fields.py` plans them."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import NamedTuple

from molecule.expression.field_paths import FieldPath


class SourceKind(Enum):
    """The kind of a source, which decides what the absence of a field proves."""

    EVENTS = auto()
    RECORDS = auto()
    """The records of a load, each of which may omit fields."""
    TABLE = auto()
    """The rows of a load, each of which has every column."""


class FieldRead(NamedTuple):
    """The first step that reads a field."""

    step: str
    is_conditional: bool
    has_default: bool = False
    """True if the process allows for the field's absence, so that only a header or a new spelling
    shows its loss.
    """


@dataclass(slots=True, eq=False)
class FieldSource:
    """A list of outside data, and the fields that any later step needs from it."""

    step: str
    """The first step that receives the list."""
    kind: SourceKind
    is_in_loop: bool
    row: FieldPath = ()
    """The path of the source's record in each document."""
    names: set[str] = field(default_factory=set)
    nested: set[FieldPath] = field(default_factory=set)
    defaulted: dict[FieldPath, set[str]] = field(default_factory=dict)
    """The names of the fields with a default, by the path of their object."""
    known: set[FieldPath] = field(default_factory=set)
    """Also has the optional fields. None of these can be the new name of another."""

    def has_columns_at(self, parent: FieldPath) -> bool:
        """Return whether the fields of this object are the columns of a table."""
        return self.kind is SourceKind.TABLE and parent == self.row


@dataclass(slots=True, eq=False)
class FieldCheck:
    """The fields that will be read from all documents that reach a step, there or later."""

    source: FieldSource
    reads: dict[FieldPath, FieldRead] = field(default_factory=dict)
    selected_reads: dict[FieldPath, FieldRead] = field(default_factory=dict)
    """The fields that the step reads only from the documents that its `when` selects."""


@dataclass(slots=True)
class FieldChecks:
    """The checks of a process. The first execution plans them, so that builds do not pay."""

    by_step: Mapping[str, FieldCheck] | None = None
    after_discards: Mapping[str, dict[str, str]] | None = None
    """For each step that discards its result, the fields that later steps read, and by whom."""

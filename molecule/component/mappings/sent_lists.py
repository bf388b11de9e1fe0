"""Decide whether an input lacks the list whose items replace a record's stored ones."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from molecule.component.mappings.field_plans import is_empty_element
from molecule.expression.expression import NOTHING, Expression, data_error
from molecule.expression.field_paths import FieldPath
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.types.absent_fields import EMPTY, states_of
from molecule.model.types.field_types import FieldTypes, unnest
from molecule.model.types.typed_values import unwrapped


@dataclass(frozen=True, slots=True)
class SentList:
    """The `path` of a `split` whose input may omit the keys that have not changed."""

    expression: Expression
    paths: tuple[FieldPath, ...]
    split: str
    """The id of that step."""
    condition: Expression | None = None
    """Its `when`."""
    removal: str = ""
    """The id of the step that deletes the stored items, if that step checks the list."""

    def require(self, document: Document, names_of: Callable[[Document], Names]) -> None:
        """Raise a data error if the document must not remove any items."""
        found = (_absent_key(document.value, document.types, path) for path in self.paths)
        if not (key := next(filter(None, found), ())):
            return
        names = names_of(document)
        if self.condition is not None and not self.condition.is_true(document, names):
            return
        if self.expression.typed(document, names)[0] is not NOTHING:
            return
        owner = ".".join(key[:-1]) or "$"
        test = f"""'"{key[-1]}" in $keys({owner})'"""
        if self.removal:
            keep = f"add `when: {test}` to step {self.removal}"
        else:
            keep = f"put a `filter` with `if: {test}` before step {self.split}"
        raise data_error(
            f"the input has no key `{'.'.join(key)}`, which can mean no items or unchanged ones; "
            f"{keep} if the sender sends only changes, or end the `path` of step {self.split} "
            "with `?? []` if it sends whole records"
        )


@dataclass(slots=True)
class SplitList:
    """The list of a `split`. The parser fills in what the other steps do with it."""

    expression: Expression
    replaces_items: bool = False
    """Whether its items take the place of stored ones, so that null means no items."""
    checks: dict[str, SentList] = field(default_factory=dict)
    """The check that must precede each of these steps, by path."""


def _absent_key(value: Any, types: FieldTypes, path: FieldPath) -> FieldPath:
    """Return the part of a path that ends in an omitted key. A null or a list omits none."""
    for length, name in enumerate(path, 1):
        value, declared = unwrapped(value)
        types = unnest(declared) or types
        if not isinstance(value, dict):
            break
        if name not in value:
            is_empty = states_of(types).get(name) == EMPTY or is_empty_element(value, name)
            return () if is_empty else path[:length]
        value, types = value[name], unnest(types.get(name, ""))
    return ()

"""The interface of the operations that can describe a result without any of its values.

Invariant: a structure holds only names and types that a system declares. The keys of a document do
not qualify, because an application or a step may have computed them from values.
"""

from collections.abc import Iterable, Mapping
from typing import Any, Protocol, runtime_checkable

from molecule.component.contract import Reply
from molecule.model.types.field_types import NO_TYPES, FieldTypes


@runtime_checkable
class StructuredRead(Protocol):
    """An operation whose results a site may describe to a hub that must not see them."""

    def declared_structure(self, client: Any, reply: Reply) -> Mapping[str, Any] | None:
        """Return the `tables` or `columns` of a reply, or None if they may depend on values."""
        ...


def of_columns(names: Iterable[str], types: FieldTypes = NO_TYPES) -> dict[str, Any]:
    """Return the structure of a row. The type of a nested value would name its keys."""
    plain = {name: each for name, each in types.items() if each[:1].isalpha()}
    return {"columns": [{"name": name, "type": plain.get(name, "")} for name in names]}

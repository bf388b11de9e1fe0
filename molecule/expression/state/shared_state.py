"""The variables and caches that all steps of an execution share.

Invariant: only a fresh `copy` is changed, and only by the step that it was made for. Every other
holder can treat its state as immutable.
"""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.expression.nothing import NOTHING
from molecule.expression.state import indexed_cache
from molecule.expression.state.indexed_cache import IndexedCache, Key
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.settings.limits import Limits
from molecule.model.types import typed_objects
from molecule.model.types.field_types import NO_TYPES, FieldTypes

UNKNOWN: Final = object()
"""The value of a variable that was set before the step at which this execution started."""


@dataclass(slots=True, eq=False)
class SharedState:
    """Variables and caches by name. A cache is None where a variable would be `UNKNOWN`."""

    variables: dict[str, Any] = field(default_factory=dict)
    caches: dict[str, IndexedCache | None] = field(default_factory=dict)
    row_keys: Mapping[str, str] = field(default_factory=dict)
    """The key of each persistent variable's table row."""
    unsaved: frozenset[str] = frozenset()
    """The persistent variables that this execution has set."""
    sizes: dict[str, int] | None = None
    """The encoded size of each variable, or None until a step needs it."""

    def copy(self) -> SharedState:
        """Return a state that can be changed without affecting this one."""
        return replace(
            self, variables=typed_objects.copied(self.variables), caches=dict(self.caches)
        )

    def update(
        self,
        values: Mapping[str, Any],
        types: FieldTypes = NO_TYPES,
        *,
        without: Collection[str] = (),
    ) -> None:
        """Set and unset variables, without checking a limit or marking them as unsaved."""
        self.variables = typed_objects.updated(self.variables, values, types, without=without)

    def assign(
        self, values: Iterable[tuple[str, Any] | tuple[str, Any, str]], limits: Limits
    ) -> None:
        """Set all the variables, or none if `StepError` is raised. `NOTHING` unsets one.

        An item is a name, a value and optionally a type. Each is set before the next is taken.
        """
        before = self.variables, self.unsaved
        sizes = dict(self.sizes or {name: _size(value) for name, value in self.variables.items()})
        try:
            for name, value, *declared in values:
                sizes[name] = _size(value)
                subject = f"set.{name}: the execution's variables"
                _check_size(subject, sum(sizes.values()), "variables_bytes_max", limits)
                if name in self.row_keys:
                    row_bytes = sizes[name] + len(self.row_keys[name].encode())
                    subject = f"set.{name}: this persistent variable"
                    _check_size(subject, row_bytes, "table_row_bytes_max", limits)
                    self.unsaved |= {name}
                if value is NOTHING:
                    self.update({}, without=(name,))
                else:
                    self.update({name: value}, {name: declared[0]} if any(declared) else NO_TYPES)
        except Exception:
            self.variables, self.unsaved = before
            raise
        self.sizes = sizes

    def add(
        self, name: str, document: Document, keys: Mapping[str, Key | None], limits: Limits
    ) -> None:
        """Add a document to a cache. Raises `StepError` if the caches are full."""
        cache = self.caches[name] if name in self.caches else IndexedCache()
        if cache is None:
            return
        entry = indexed_cache.new_entry(document, keys)
        size_bytes = indexed_cache.entry_bytes(entry)
        size_bytes += sum(each.size_bytes for each in self.caches.values() if each is not None)
        subject = f"cache {name}: the execution's caches"
        _check_size(subject, size_bytes, "execution_caches_bytes_max", limits)
        self.caches[name] = cache.with_entry(entry)

    def find(self, name: str, index: str | None, key: Key | None) -> list[Document]:
        """Return a cache's documents with this key, or all if `index` is None."""
        if name not in self.caches:
            return []
        cache = self.caches[name]
        if cache is None:
            raise _not_kept(f"cache {name}")
        return cache.find(index, key)

    def remove(self, name: str, index: str | None, key: Key | None) -> None:
        """Remove a cache's documents with this key, or all if `index` is None."""
        if index is None:
            self.caches.pop(name, None)
        elif (cache := self.caches.get(name)) is not None:
            self.caches[name] = cache.without(index, key)


def require_known(variables: Mapping[str, Any]) -> None:
    """Raise `StepError` if one of the variables is `UNKNOWN`."""
    for name, value in variables.items():
        if value is UNKNOWN:
            raise _not_kept(f"$variables.{name}")


def _not_kept(subject: str) -> StepError:
    return StepError(
        f"{subject} is not available: this execution continues from a dead letter or a `collect` "
        "step, which did not store it; retry the original execution, or copy the value into "
        "the document earlier",
        error_class=ErrorClass.DATA,
        error_code="not_kept",
    )


def _size(value: Any) -> int:
    return 0 if value is NOTHING or value is UNKNOWN else len(payload.encode_value(value))


def _check_size(subject: str, size_bytes: int, limit: str, limits: Limits) -> None:
    allowed: int = getattr(limits, limit)
    if size_bytes > allowed:
        raise StepError(
            f"{subject} would take {size_bytes:,} bytes, but the limit is {allowed:,} ({limit}); "
            "keep only the fields that later steps need, or raise the limit",
            error_class=ErrorClass.LIMIT,
            limit=limit,
        )

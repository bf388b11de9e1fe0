"""A table whose names are known from the start, and whose values are loaded on first use."""

from collections.abc import Callable, Iterator, Mapping, MutableMapping
from dataclasses import dataclass
from functools import partial
from typing import override

type Table[Value] = dict[str, Value] | LazyTable[Value]


@dataclass(frozen=True, slots=True)
class _Pending[Value]:
    load: Callable[[], Value]


class LazyTable[Value](MutableMapping[str, Value]):
    """A mapping that loads a value when it is first read. Listing or testing names loads none."""

    def __init__(self, entries: dict[str, Value | _Pending[Value]]) -> None:
        self._entries = entries

    @classmethod
    def of(
        cls, locations: Mapping[str, str], load: Callable[[str, str], Value]
    ) -> LazyTable[Value]:
        """Return a table that calls `load(name, location)` for each name that is read."""
        return cls({name: _Pending(partial(load, name, at)) for name, at in locations.items()})

    @override
    def __getitem__(self, name: str) -> Value:
        entry = self._entries[name]
        if isinstance(entry, _Pending):
            loaded: Value = entry.load()
            self._entries[name] = loaded
            return loaded
        return entry

    @override
    def __setitem__(self, name: str, value: Value) -> None:
        self._entries[name] = value

    @override
    def __delitem__(self, name: str) -> None:
        del self._entries[name]

    @override
    def __contains__(self, name: object) -> bool:
        return name in self._entries

    @override
    def __iter__(self) -> Iterator[str]:
        return iter(self._entries)

    @override
    def __len__(self) -> int:
        return len(self._entries)

    def __or__(self, other: Mapping[str, Value]) -> LazyTable[Value]:
        return LazyTable({**self._entries, **other})

    def loaded(self) -> list[Value]:
        """Return the values that have been read or set."""
        return [entry for entry in self._entries.values() if not isinstance(entry, _Pending)]


def loaded_values[Value](table: Table[Value]) -> list[Value]:
    """Return the values that can be read without loading one."""
    return table.loaded() if isinstance(table, LazyTable) else list(table.values())

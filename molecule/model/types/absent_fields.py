"""Record which fields a mapping has named but found no value for.

Such a field is not in the object, so JSON, keys and hashes do not show it. The object's types have
the entry `ABSENT` instead, which therefore goes wherever the types go. The entry lists all fields
in their order, each with its state.
"""

from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import Any, Final

import orjson

ABSENT: Final = "[absent]"

States = Mapping[str, str]
"""The state of each field. One that is not listed here is an error message for an update."""
PRESENT: Final = ""
EMPTY: Final = "empty"
"""An update clears the field."""
UNCHANGED: Final = "unchanged"
"""An update leaves the field alone."""
DEFAULT: Final = "default"
"""In the request of an update, a null that becomes the default in a new row, or if NOT NULL."""
_NO_STATES: Final[States] = {}


def states_of(types: Mapping[str, str]) -> States:
    """Return the states that an object's types record."""
    return _decoded(types[ABSENT]) if ABSENT in types else _NO_STATES


def with_states(types: Mapping[str, str], states: States) -> dict[str, str]:
    """Return the types with these states in place of their own."""
    result = {name: declared for name, declared in types.items() if name != ABSENT}
    if any(states.values()):
        result[ABSENT] = _encoded(tuple(states.items()))
    return result


def is_ambiguous(state: str) -> bool:
    """Return whether the field may have been cleared or left unchanged by its sender."""
    return state not in (PRESENT, EMPTY, UNCHANGED, DEFAULT)


def with_nulls(row: Mapping[str, Any], states: States, names: Iterable[str]) -> dict[str, Any]:
    """Return the object with null for these absent fields, each at its position."""
    nulls = dict.fromkeys(names)
    return {name: None for name in states if name in row or name in nulls} | dict(row)


def shared_entry(objects: Iterable[tuple[Mapping[str, str], Mapping[str, Any]]]) -> str:
    """Return the entry of a list, given each item's types and value.

    The items share a field's state, so it is `EMPTY` only if that holds wherever it is absent.
    """
    shapes = dict.fromkeys((types.get(ABSENT, "[]"), tuple(row)) for types, row in objects)
    shared = {name: PRESENT for entry, _ in shapes for name in _decoded(entry)}
    for entry, names in shapes:
        states = _decoded(entry)
        for name in shared.keys() - names:
            shared[name] = max(shared[name], states.get(name) or UNCHANGED, key=caution)
    return with_states({}, shared).get(ABSENT, "")


def caution(state: str) -> int:
    """Rank the states, so that the highest of several never clears a value by mistake."""
    return 3 if is_ambiguous(state) else {UNCHANGED: 2, EMPTY: 1}.get(state, 0)


@lru_cache(maxsize=1024)
def _encoded(states: tuple[tuple[str, str], ...]) -> str:
    return orjson.dumps(states).decode()


@lru_cache(maxsize=1024)
def _decoded(entry: str) -> States:
    return dict(orjson.loads(entry))

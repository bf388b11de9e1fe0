"""Serialize an execution's variables and caches for a checkpoint, and restore them.

The current state is stored as its differences from the initial one, and the state of a running step
as its differences from the current one. Each value and each cache is a document list, so an
unchanged one is neither encoded nor stored again.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any

from molecule.data.lists.document_lists import DocumentList
from molecule.engine.state.execution_variables import ExecutionVariables, Phase
from molecule.engine.state.frames import NO_DOCUMENT, Effects, Running, Sequence
from molecule.expression.nothing import NOTHING
from molecule.expression.state.indexed_cache import CacheLog, IndexedCache
from molecule.expression.state.shared_state import UNKNOWN, SharedState
from molecule.model.document import Document
from molecule.model.types import typed_objects
from molecule.model.types.typed_values import tagged


class VariableEncoder:
    """Encodes the states of one checkpoint, which refer to shared document lists by number."""

    def __init__(self, variables: ExecutionVariables) -> None:
        self._variables = variables
        self._lists: dict[int, tuple[object, DocumentList]] = {}
        self._numbers: dict[int, int] = {}

    def of_step(self, sequence: Sequence) -> dict[str, Any] | None:
        """Return the state that the sequence's running step needs, unless it is the current one."""
        state, frame, variables = sequence.state_at_start, sequence.inner, self._variables
        if state is None or state is variables.current or not isinstance(frame, Effects | Running):
            return None
        if sequence.restarts_step:
            return None
        if frame.node.spec.changes_state or variables.definition.is_read_in([frame.node]):
            return self._state(state, variables.current)
        return None

    def finish(self, documents: Callable[[DocumentList], list[Any]]) -> dict[str, Any]:
        """Return the current state, and the lists of all states."""
        variables = self._variables
        current = self._state(variables.current, variables.initial)
        variables.encoded = self._lists
        lists = [documents(listed) for _, listed in self._lists.values()]
        return {"phase": variables.phase.value, "current": current, "lists": lists}

    def _state(self, state: SharedState, base: SharedState) -> dict[str, Any]:
        # Names are never keys, because they could be mistaken for keys of the format.
        return {
            "values": list(_differences(state.variables, base.variables, self._value)),
            "caches": list(_differences(state.caches, base.caches, self._cache)),
            "unsaved": sorted(state.unsaved),
        } | ({"tag": tag} if (tag := typed_objects.tag_of(state.variables)) else {})

    def _value(self, value: Any) -> int | None:
        if value is UNKNOWN:
            return None
        number, listed = self._list_of(value)
        if not listed:
            listed.append(Document(NO_DOCUMENT, value, ""))
        return number

    def _cache(self, cache: IndexedCache | None) -> list[int] | None:
        if cache is None:
            return None
        number, listed = self._list_of(cache.log)
        listed.extend(cache.log.entries[len(listed) : cache.length])
        return [number, cache.length, cache.size_bytes, cache.removed_bytes]

    def _list_of(self, source: object) -> tuple[int, DocumentList]:
        key = id(source)
        if key not in self._lists:
            self._numbers[key] = len(self._lists)
            self._lists[key] = self._variables.encoded.get(key) or (source, DocumentList())
        return self._numbers[key], self._lists[key][1]


def _differences(
    items: Mapping[str, Any], base: Mapping[str, Any], encode: Callable[[Any], Any]
) -> Iterator[list[Any]]:
    """Yield `[name, encoded]` for each changed item, and `[name]` for each removed one."""
    yield from ([name] for name in base if name not in items)
    for name, item in items.items():
        if item is not base.get(name, NOTHING):
            yield [name, encode(item)]


class VariableDecoder:
    """Restores the states of one checkpoint."""

    def __init__(self, variables: ExecutionVariables, lists: list[DocumentList]) -> None:
        self._variables, self._lists = variables, lists
        self._logs: dict[int, CacheLog] = {}

    def restore_current(self, tree: Mapping[str, Any]) -> None:
        """Restore what `VariableEncoder.finish` returned."""
        self._variables.phase = Phase(tree["phase"])
        self._variables.current = self._state(tree["current"], self._variables.initial)

    def of_step(self, tree: Mapping[str, Any] | None) -> SharedState:
        """Return the state that `VariableEncoder.of_step` encoded."""
        current = self._variables.current
        return current if tree is None else self._state(tree, current)

    def _state(self, tree: Mapping[str, Any], base: SharedState) -> SharedState:
        state = base.copy()
        state.unsaved = frozenset(tree["unsaved"])
        _apply(tree["values"], state.variables, self._value)
        state.variables = tagged(dict(state.variables), tree.get("tag", ""))
        _apply(tree["caches"], state.caches, self._cache)
        return state

    def _value(self, number: int | None) -> Any:
        return UNKNOWN if number is None else self._lists[number][0].value

    def _cache(self, encoded: list[int] | None) -> IndexedCache | None:
        if encoded is None:
            return None
        number, *counts = encoded
        if number not in self._logs:
            self._logs[number] = CacheLog(self._lists[number])
        return IndexedCache(self._logs[number], *counts)


def _apply(
    differences: list[list[Any]], items: dict[str, Any], decode: Callable[[Any], Any]
) -> None:
    for name, *encoded in differences:
        if encoded:
            items[name] = decode(*encoded)
        else:
            items.pop(name, None)

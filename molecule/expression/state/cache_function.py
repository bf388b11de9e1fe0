"""The function `$cached`, which finds documents in one of the execution's caches."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, Final

import orjson

from molecule.expression.custom_function import Function, function_error, reject_argument
from molecule.expression.json_text import to_text
from molecule.expression.precision import long_numbers
from molecule.expression.state.indexed_cache import to_key
from molecule.expression.state.shared_state import SharedState
from molecule.model.document import Document

CACHES: Final = "state"
"""The attribute of `Names` that `Program.names` lists if the expression calls the function."""
_CURRENT: Final[ContextVar[SharedState | None]] = ContextVar("shared_state", default=None)


@contextmanager
def reading(state: SharedState) -> Iterator[None]:
    """Let the function read these caches, which are too large to pass to the engine."""
    token = _CURRENT.set(state)
    try:
        yield
    finally:
        _CURRENT.reset(token)


def _cached(*arguments: Any) -> Any:
    values = [document.value for document in cached_documents(*arguments)]
    return orjson.loads(to_text(long_numbers.for_engine(values)))


def cached_documents(cache: Any, *selection: Any) -> list[Document]:
    """Return the documents that a call with these arguments finds."""
    index, key = (*selection, None, None)[:2]
    state = _CURRENT.get()
    if state is None:
        raise function_error("$cached: the execution's caches are not available here")
    if not isinstance(cache, str):
        reject_argument("cached", 1, "the name of a cache", cache)
    if selection and not isinstance(index, str):
        reject_argument("cached", 2, "the name of an index", index)
    try:
        parts = to_key(long_numbers.original(key))
    except TypeError as error:
        raise function_error(f"$cached: {error}") from None
    return state.find(cache, index, parts)


def _check_count(literals: tuple[str | None, ...]) -> str:
    return "an index needs a key" if len(literals) == 2 else ""


CACHED: Final = Function("cached", 1, 3, _cached, check=_check_count)

"""The function `$cached`, which finds documents in one of the execution's caches."""

from typing import Any, Final

from molecule.expression.custom_function import Function, function_error, reject_argument
from molecule.expression.evaluator.budget import current
from molecule.expression.evaluator.inputs import imported
from molecule.expression.evaluator.results import plain
from molecule.expression.evaluator.values import is_empty
from molecule.expression.state.indexed_cache import to_key

CACHES: Final = "state"
"""The attribute of `Names` that `Program.names` lists if the expression calls the function."""


def _cached(cache: Any, *selection: Any) -> list[Any]:
    index, key = (None if is_empty(one) else plain(one) for one in (*selection, None, None)[:2])
    if not isinstance(cache, str):
        reject_argument("cached", 1, "the name of a cache", cache)
    if selection and not isinstance(index, str):
        reject_argument("cached", 2, "the name of an index", index)
    try:
        parts = to_key(key)
    except TypeError as error:
        raise function_error(f"$cached: {error}") from None
    run = current()
    documents = run.names.state.find(plain(cache), index, parts)
    run.work(len(documents))
    return [imported(one.value, one.declared) for one in documents]


def _check_count(literals: tuple[str | None, ...]) -> str:
    return "an index needs a key" if len(literals) == 2 else ""


CACHED: Final = Function(
    "cached", 1, 3, _cached, check=_check_count, signature="<xx?x?>", gives_type=True
)

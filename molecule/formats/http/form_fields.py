"""Name the nested values of a form or a query."""

from collections.abc import Iterator
from typing import Any


def flatten(name: str, value: Any) -> Iterator[tuple[str, Any]]:
    """Flatten a field: `a=1&a=2` for a list of scalars, else `a[b]=1` and `a[0][b]=1`."""
    if isinstance(value, dict):
        for key, item in sorted(value.items()):
            yield from flatten(f"{name}[{key}]", item)
    elif isinstance(value, list):
        is_nested = "[" in name.removesuffix("[]") or any(
            isinstance(item, dict | list) for item in value
        )
        for index, item in enumerate(value):
            yield from flatten(f"{name}[{index}]" if is_nested else name, item)
    else:
        yield name, value

"""The document property that holds the form which a mapped field has in a key.

It is a list of `[name, value, form]`, with only the fields whose two forms differ. An entry applies
to a field with that name and value at any depth, so it survives steps that move or nest the field.
"""

from collections.abc import Iterator, Mapping
from typing import Any, Final

PROPERTY: Final = "$key_spellings"

type Spelling = list[Any]


def differences(value: Any, in_key: Any, name: str = "") -> Iterator[Spelling]:
    """Yield the entries that turn a field's value into its form in a key."""
    if value == in_key:
        return
    if isinstance(value, dict) and isinstance(in_key, dict):
        for inner in value:
            yield from differences(value[inner], in_key.get(inner, value[inner]), inner)
    elif isinstance(value, list) and isinstance(in_key, list) and len(value) == len(in_key):
        for pair in zip(value, in_key, strict=True):
            yield from differences(*pair, name)
    else:
        yield [name, value, in_key]


def applied(value: Any, properties: Mapping[str, Any]) -> Any:
    """Return a document's value with each mapped field in its form for a key."""
    spellings = properties.get(PROPERTY)
    return _respelled(value, "", spellings) if spellings else value


def _respelled(value: Any, name: str, spellings: list[Spelling]) -> Any:
    for field, mapped, in_key in spellings:
        if field == name and mapped == value:
            return in_key
    if isinstance(value, dict):
        return {inner: _respelled(cell, inner, spellings) for inner, cell in value.items()}
    if isinstance(value, list):
        return [_respelled(item, name, spellings) for item in value]
    return value

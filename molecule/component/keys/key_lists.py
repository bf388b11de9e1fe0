"""Read a key that may consist of several fields, as `[company, invoice_no]` does."""

from functools import lru_cache
from typing import Any

import orjson

from molecule.expression.expression import Expression
from molecule.expression.names import Names
from molecule.expression.tokenizer import tokenize
from molecule.model.document import Document


@lru_cache(maxsize=1024)
def length(source: str) -> int:
    """Return the number of items if the expression is one array constructor, and else 1."""
    tokens = [token.text for token in tokenize(source)]
    depth, items = 0, 1
    for symbol in tokens[:-1] if tokens[:1] == ["["] else ():
        depth += (symbol in ("[", "(", "{")) - (symbol in ("]", ")", "}"))
        if not depth:
            return 1
        items += depth == 1 and symbol == ","
    return items


def parts(key: Expression, value: Any, count: int) -> list[str]:
    """Return the text of each of at least `count` fields. Raises `StepError` for an empty one."""
    found = value if isinstance(value, list) and value else [value]
    # JSONata leaves a missing field out of an array, which would merge different records.
    return [key.as_text(one) for one in (*found, *[None] * (count - len(found)))]


def text(key: Expression, document: Document, names: Names) -> str:
    """Evaluate a key of one field or of several, and return it as a string. Raises `StepError`."""
    value = key.value(document, names)
    if not isinstance(value, list):
        return key.as_text(value)
    return orjson.dumps(parts(key, value, length(key.source))).decode()

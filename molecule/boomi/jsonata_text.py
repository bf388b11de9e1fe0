"""Escape text for JSONata expressions and for templates."""

import json
import re
from typing import Final

from molecule.boomi.translation import UntranslatableError

_KEYWORDS: Final = frozenset({"and", "or", "in", "true", "false", "null", "function"})


def quote(text: str) -> str:
    """Return a JSONata string literal."""
    return json.dumps(text, ensure_ascii=False)


def field_name(name: str) -> str:
    """Return a field name as one step of a JSONata path."""
    if re.fullmatch(r"[A-Za-z_][A-Za-z0-9_]*", name) and name not in _KEYWORDS:
        return name
    if "`" in name:
        raise UntranslatableError(f"the name {name} contains a backtick", "read it with `$lookup`")
    return f"`{name}`"


def literal(text: str) -> str:
    """Return a template that renders as `text`."""
    return text.replace("${", "$${")


def is_never_time(expression: str) -> bool:
    """Return whether an expression is a string literal that `=` compares by its characters."""
    return re.fullmatch(r'"(?![0-9]{4}-[0-9]{2}-)(?:[^"\\]|\\.)*"', expression) is not None

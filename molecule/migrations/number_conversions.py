"""Find the number conversions that the mapper of earlier releases wrote, which misread `0.125`.

The right conversion could give a record another key, so such a version is held and not rewritten.
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Final

from molecule.definition.syntax import misread_conversions
from molecule.expression.errors import ExpressionError
from molecule.expression.source_tree import parse_completely
from molecule.migrations.process_files import load_stored
from molecule.migrations.process_settings import scalars

_CALL: Final = "$replace"


def may_have_any(text: str) -> bool:
    """Return False if a file certainly has no such conversion, without parsing it."""
    return "d{3})" in text


def find(files: Mapping[str, str]) -> Iterator[str]:
    """Yield a description of each such conversion, with its replacement."""
    for path, text in files.items():
        if not may_have_any(text):
            continue
        sources = [text] if path.endswith(".jsonata") else []
        if path.startswith("processes/"):
            sources = list(filter(may_have_any, scalars(load_stored(text))))
        for call in (call for source in sources for call in _calls(source)):
            if misread := misread_conversions.misread_number(call, parse_completely(call)):
                yield f"`{call}` as a number conversion ({misread[1]} instead) of {path}"


def _calls(source: str) -> Iterator[str]:
    """Yield each call of `$replace` in an expression or a template."""
    for start in (at for at in range(len(source)) if source.startswith(_CALL, at)):
        for end in (at + 1 for at in range(start, len(source)) if source[at] == ")"):
            with suppress(ExpressionError):
                parse_completely(source[start:end])
                yield source[start:end]
                break

"""Find the keys of a process that cannot be kept as releases up to 0.8.0 computed them.

Those releases told null from missing, so `"p-" & (ref ?? id)` was the same key for many records. A
record that such a key has protected gets a new key today, and would be sent again.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.expression.source_tree import Form, Term, parse
from molecule.migrations.process_settings import scalars, steps_in, text

CHECKED: Final = "# keys: checked"
"""The comment with which the owner of a process accepts its new keys. Every release reads it."""

_KEY_FIELDS: Final = ("once_per", "ask_once_per", "effect_key", "record_key", "dedup")
_OWN_KEY_FIELDS: Final[Mapping[str, tuple[str, ...]]] = {
    "dedup": ("key",),
    "diff": ("by", "compare"),
    "running_total": ("by",),
}
_MAY_HAVE_KEY: Final = re.compile("|".join((*_KEY_FIELDS, *_OWN_KEY_FIELDS)).encode())
_CONDITION: Final = r"\?\?|!=|null|\$exists|\$count"
_SPELLING: Final = ("&", "$string", "$serialize")


def may_have_any(package: bytes) -> bool:
    """Return False if a package certainly has no such key, without parsing it."""
    return bool(_MAY_HAVE_KEY.search(package) and re.search(_CONDITION.encode(), package))


def find(process: YamlNode) -> Iterator[str]:
    """Yield a description of each such key."""
    steps = list(steps_in(process))
    for part in (process.items.get("trigger", process), *steps):
        maps = [one for one in steps[: _index(steps, part)] if text(one, "type") == "map"]
        for name in (*_KEY_FIELDS, *_OWN_KEY_FIELDS.get(text(part, "type"), ())):
            sources = _with_mapped(scalars(part.items.get(name)), maps)
            if _depends_on_empty_values(sources, is_compared=name == "compare"):
                owner = f"step {text(part, 'id')}" if "id" in part.items else "trigger"
                yield f"`{name}` in {owner}"


def _index(steps: Sequence[YamlNode], part: YamlNode) -> int:
    return next((at for at, one in enumerate(steps) if one is part), 0)


def _with_mapped(keys: Iterator[str], maps: Sequence[YamlNode]) -> list[str]:
    """Return key expressions, followed by those of the mapped fields that they may read."""
    sources = list(keys)
    for to in (one.items["to"] for one in reversed(maps) if "to" in one.items):
        read = " ".join(sources)
        reads_all = re.search(r"\$(?![\w.])|\*\*", read) is not None
        for name, node in (to.items or {"": to}).items():
            word = rf"\b{re.escape(name.removesuffix('[]'))}\b"
            if reads_all or re.search(word, read):
                sources += scalars(node)
    return sources


def _depends_on_empty_values(sources: Sequence[str], *, is_compared: bool) -> bool:
    is_spelled = is_compared
    for source in sources:
        tree = parse(source)
        if tree.form is Form.OPAQUE and re.search(_CONDITION, source):
            return True
        terms = list(_walk(tree, is_spelled=is_spelled))
        if any(_tests_emptiness(term) for term, _ in terms):
            return True
        # Outside a text, a null that `??` passed on was no valid key, so nothing was stored for it.
        if has_fallback(tree) and any(term.text == "??" and inside for term, inside in terms):
            return True
        is_spelled |= any(term.text in _SPELLING for term, _ in terms)
    return False


def has_fallback(term: Term) -> bool:
    """Return whether an expression has a `??` whose right side is not a constant."""
    is_default = (term.form, term.text) == (Form.OPERATOR, "??")
    constants = (Form.STRING, Form.NUMBER, Form.CONSTANT)
    return (is_default and term.operands[1].form not in constants) or any(
        map(has_fallback, term.operands)
    )


def _walk(term: Term, *, is_spelled: bool) -> Iterator[tuple[Term, bool]]:
    """Yield each operation, and whether its result becomes part of a text."""
    if term.form in (Form.OPERATOR, Form.CALL):
        yield term, is_spelled
    for operand in term.operands:
        yield from _walk(operand, is_spelled=is_spelled or term.text in _SPELLING)


def _tests_emptiness(term: Term) -> bool:
    """Return whether an operation has another result for a null or a missing operand today."""
    has_null = any((one.form, one.text) == (Form.CONSTANT, "null") for one in term.operands)
    return term.text in ("$exists", "$count", "=" if has_null else "!=")

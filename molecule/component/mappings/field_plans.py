"""Find the fields that a mapping names, and the input that each is computed from."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import batched
from typing import Final

from molecule.expression import source_tree
from molecule.expression.expression import Expression, Expressions, Nested
from molecule.expression.field_paths import FieldPath, paths_read
from molecule.expression.source_tree import Form, Term

ITEM: Final = "$item"
_DATA_VARIABLE: Final = re.compile(r"(?<![\w`])(\$(?:parent|properties|trigger|variables))\b")


@dataclass(frozen=True, slots=True)
class FieldPlan:
    """One named field."""

    paths: tuple[FieldPath, ...]
    """The fields that it reads. A path from a variable starts with its name, such as `$parent`."""
    source: str
    is_conditional: bool
    """Whether the expression omits its result on purpose, as `a ? b` does."""
    inside: Mapping[str, FieldPlan] = field(default_factory=dict)
    """The named fields of the object, or of the list of objects, that it builds."""

    @property
    def reads_variables(self) -> bool:
        """Whether its state, or that of a field inside it, depends on a variable."""
        own = any(path[0].startswith("$") for path in self.paths)
        return own or any(one.reads_variables for one in self.inside.values())


type Plans = Mapping[str, FieldPlan]


def plans_of(mapping: Expressions | Expression) -> Plans:
    """Return the fields of a map of expressions, or of an expression that constructs objects."""
    if isinstance(mapping, Nested):
        mapping = mapping.inside
    if isinstance(mapping, Expression):
        return _constructed(mapping.source, source_tree.parse(mapping.source), "")
    return {
        name.removesuffix("[]"): _plan(one.source, "", plans_of(one))
        for name, one in mapping.items.items()
    }


@lru_cache(maxsize=1024)
def item_paths(source: str) -> tuple[FieldPath, ...]:
    """Return the fields that an expression reads. Those of its context start with `ITEM`."""
    return tuple(path for path in _paths(source, f"`{ITEM}`.") if path != (ITEM,))


@lru_cache(maxsize=1024)
def list_source(source: str) -> str:
    """Return `lines` for `lines.{"a": x}`, or "" if the constructor has no context of its own."""
    term, steps = source_tree.parse(source), []
    while True:
        if term.form in (Form.BLOCK, Form.LIST) and len(term.operands) == 1:
            term = term.operands[0]
        elif term.form is Form.OPERATOR and term.text == ".":
            left, term = term.operands
            steps.append(source[left.position : left.end])
        else:
            return ".".join(steps)


def _plan(source: str, context: str, inside: Plans) -> FieldPlan:
    is_conditional = _is_conditional(source_tree.parse(source))
    return FieldPlan(_paths(source, context), source, is_conditional, inside)


def _paths(source: str, context: str) -> tuple[FieldPath, ...]:
    # `paths_read` follows only fields, so the variables are spelled as fields.
    reads = paths_read(_DATA_VARIABLE.sub(r"`\1`", f"{context}({source}\n)"))
    every = dict.fromkeys(_from_root(path) for path, _ in reads)
    owners = {path[:-1] for path in every}
    return tuple(path for path in every if path not in owners)


def _from_root(path: FieldPath) -> FieldPath:
    """Drop the context in which a variable is read."""
    starts = [at for at, name in enumerate(path) if _DATA_VARIABLE.fullmatch(name)]
    return path[starts[-1] :] if starts else path


def _constructed(source: str, term: Term, context: str) -> Plans:
    """Return the fields of `{"a": x}` and of `lines.{"a": x}`."""
    if term.form in (Form.BLOCK, Form.LIST) and len(term.operands) == 1:
        return _constructed(source, term.operands[0], context)
    if term.form is Form.OPERATOR and term.text == ".":
        left, right = term.operands
        return _constructed(source, right, f"{context}{source[left.position : left.end]}.")
    if term.form is not Form.OBJECT:
        return {}
    return {
        key.text: _plan(source[one.position : one.end], context, _constructed(source, one, context))
        for key, one in batched(term.operands, 2, strict=False)
        if key.form is Form.STRING
    }


def _is_conditional(term: Term) -> bool:
    if term.form is Form.BLOCK:
        return bool(term.operands) and _is_conditional(term.operands[-1])
    if term.form is not Form.OPERATOR:
        return False
    if term.text == "?":
        _, *branches = term.operands
        return len(branches) == 1 or any(map(_is_conditional, branches))
    return term.text in ("??", "?:", ".") and _is_conditional(term.operands[-1])

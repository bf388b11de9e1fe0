"""Find the fields that a mapping names, and the input that each is computed from."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import batched
from typing import Any, Final

from molecule.expression import source_tree
from molecule.expression.expression import Expression, Expressions, Nested
from molecule.expression.field_paths import FieldPath, paths_read
from molecule.expression.source_tree import SELECTIONS, Form, Term, is_operator

ITEM: Final = "$item"
_DATA_VARIABLE: Final = re.compile(r"(?<![\w`])(\$(?:parent|properties|trigger|variables))\b")
_OF_WHOLE_LISTS: Final = frozenset(
    {"$average", "$count", "$exists", "$join", "$list", "$max", "$min", "$sum"}
)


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


@lru_cache(maxsize=1024)
def searches(source: str) -> tuple[tuple[str, str], ...]:
    """Return each search for an item, such as `fields[name = "a"]`, with the list that it reads."""
    return tuple(_searches(source, source_tree.parse(source)))


def is_empty_element(value: Mapping[str, Any], absent: str) -> bool:
    """Return whether an object lacks a key because it is an XML element without text, or nil."""
    return absent == "_" or value.get("_nil", value.get("_xsi:nil")) in ("true", "1")


def ends_in_null(term: Term) -> bool:
    """Return whether an expression asks for null in place of a missing value."""
    if (term.form is Form.BLOCK and term.operands) or (
        term.form is Form.OPERATOR and term.text == "??"
    ):
        last = term.operands[-1]
        return (last.form is Form.CONSTANT and last.text == "null") or ends_in_null(last)
    return False


def _searches(source: str, term: Term) -> Iterator[tuple[str, str]]:
    is_whole = (term.form is Form.CALL and term.text in _OF_WHOLE_LISTS) or ends_in_null(term)
    if is_whole or term.form in (Form.LIST, Form.LAMBDA) or is_operator(term, "[]", "in"):
        return
    is_path = is_operator(term, ".", "{", *SELECTIONS)
    for operand in term.operands[:1] if is_path else term.operands:
        yield from _searches(source, operand)
    step = term.operands[1] if is_operator(term, ".") else term
    end = term.end
    while is_operator(step, "["):
        listed, test = step.operands
        if test.form is not Form.NUMBER and not is_operator(test, "-"):
            yield source[term.position : end], source[term.position : listed.end]
        step, end = listed, listed.end


def _without_lookups(source: str) -> str:
    """Spell `$lookup(a, "b")` as the path that it reads."""
    for call in source_tree.walk(source_tree.parse(source)):
        match call:
            case Term(Form.CALL, "$lookup", operands=(owner, Term(Form.STRING, key))) if (
                "`" not in key
            ):
                path = f"{source[owner.position : owner.end]}.`{key}`"
                return _without_lookups(source[: call.position] + path + source[call.end :])
    return source


def _through_variables(source: str) -> Iterator[str]:
    """Yield `contact.email` for `($c := contact; $c.email)`."""
    block, aliases = source_tree.parse(source), dict[str, str]()

    def spelled(term: Term) -> str:
        if is_operator(term, "."):
            owner, field = spelled(term.operands[0]), term.operands[1]
            return f"{owner}.`{field.text}`" if owner and field.form is Form.NAME else ""
        return aliases.get(term.text, "") if term.form is Form.VARIABLE else ""

    for statement in block.operands if block.form is Form.BLOCK else ():
        yield from filter(None, map(spelled, source_tree.walk(statement)))
        if is_operator(statement, ":="):
            variable, value = statement.operands
            is_path = all(
                x.form is Form.NAME or is_operator(x, ".") for x in source_tree.walk(value)
            )
            aliases[variable.text] = (
                source[value.position : value.end] if is_path else spelled(value)
            )


def _plan(source: str, context: str, inside: Plans) -> FieldPlan:
    is_conditional = _is_conditional(source_tree.parse(source))
    return FieldPlan(_paths(source, context), source, is_conditional, inside)


def _paths(source: str, context: str) -> tuple[FieldPath, ...]:
    source = _without_lookups(source)
    if ":=" in source and (aliased := ", ".join(_through_variables(source))):
        source = f"[{source}\n, {aliased}]"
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

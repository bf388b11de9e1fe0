"""Explain a field that no sample document has, by where a field of that name really is."""

from collections.abc import Collection, Iterator, Mapping
from difflib import get_close_matches
from itertools import islice
from typing import Any, Final, NamedTuple

from molecule.definition.analysis import step_roles
from molecule.definition.mistakes.observed_terms import UNKNOWN, Visit, items_of
from molecule.definition.mistakes.settings import Mistake, Setting
from molecule.definition.mistakes.terms import (
    bare,
    is_operator,
    quoted_name,
    text_of,
    with_literal,
)
from molecule.definition.process.model import StepNode
from molecule.definition.shapes import problems
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.expression.source_tree import Form, Term, walk
from molecule.model.naming import renamed_fields

_NAMES_MAX: Final = 300
_SIMILAR: Final = 0.83
_DEPTH_MAX: Final = 3
_BOOLEANS: Final = {"yes": "true", "on": "true", "no": "false", "off": "false"}
_WRAPPERS: Final = frozenset({
    "body", "data", "doc", "document", "input", "item", "json", "msg", "output", "params",
    "payload", "record", "request", "response", "result", "row", "this", "trigger",
})  # fmt: skip
"""The names under which other tools hold a document, which make a path one level too long."""
_PLACES: Final = ("$$", "$parent", "$properties", "$variables", "$trigger", "$environment")


class Reader(NamedTuple):
    """One expression of a step, and what else the step reveals about its fields."""

    setting: Setting
    source: str
    tree: Term
    siblings: Collection[str]
    """The other fields that the same mapping sets."""
    optional: Collection[str]
    """The names of the fields whose absence the process allows for."""
    step_ids: Collection[str]
    mapper: StepNode | None
    """The `map` or `aggregate` that has built the documents, if no later step replaced them."""


def find(reader: Reader, visits: Mapping[Term, list[Visit]], seen: set[int]) -> Iterator[Mistake]:
    """Yield a mistake for each absent field. `seen` collects the positions of present ones."""
    explained_end = 0
    for term in sorted((one for one in visits if one.form is Form.NAME), key=lambda x: x.position):
        owners = [one for visit in visits[term] for one in items_of(visit.operands[0])]
        if any(isinstance(one, dict) and term.text in one for one in owners):
            seen.add(term.position)
        # An unknown item stands for the rest of a long list.
        owners = [one for one in owners if one is not None and one is not UNKNOWN]
        if term.position in seen or term.position < explained_end or not owners:
            continue
        names = _names(owners)
        if whole := _unquoted_name(reader.source, term, names):
            explained_end = term.position + len(whole)
            what = f"{whole} is read as several fields, and not as one name"
            yield Mistake(WarningCode.MISREAD_EXPRESSION, what, f"write `{whole}` in backticks")
        elif mistake := _explain(reader, term, owners, names, visits[term]):
            yield mistake


def _names(owners: list[Any]) -> list[str]:
    objects = (one for one in owners if isinstance(one, dict))
    names = dict.fromkeys(name for one in objects for name in islice(one, _NAMES_MAX))
    return [name for name in islice(names, _NAMES_MAX) if renamed_fields.is_name(name.strip())]


def _unquoted_name(source: str, term: Term, names: list[str]) -> str:
    longer = (one for one in names if len(one) > len(term.text) and one == one.strip())
    return max((one for one in longer if source.startswith(one, term.position)), default="")


def _explain(
    reader: Reader, term: Term, owners: list[Any], names: list[str], visits: list[Visit]
) -> Mistake | None:
    name = term.text
    before, after = _steps_around(reader.tree, term)
    path = (*before, name)

    # Inside a predicate, a name is not the document's field of that name.
    is_of_item = not before and any(x.operands[0] is not x.variables["$$"] for x in visits)
    is_of_document = not is_of_item and any(isinstance(one, dict) for one in owners)

    def mistake(hint: str, *, is_likely: bool = True) -> Mistake:
        owner = "item of the list" if is_of_item else "input document"
        what = f"no {owner} has the field `{'.'.join(path)}`"
        return Mistake(WarningCode.SCHEMA_MISMATCH, what, hint, is_likely, path * is_of_document)

    if name == "length" and before and not after:
        owner = ".".join(before)
        return mistake(f"write $count({owner}) for a list, or $length({owner}) for a string")
    read = {one.text for one in walk(reader.tree) if one.form is Form.NAME}
    unread = [one for one in names if one not in read]
    if typo := [one for one in unread if problems.is_typo(name, [one.lstrip("@")])]:
        return mistake(f"did you mean `{typo[0]}`?")
    if name in reader.optional:
        return None
    if not any(map(str.isdigit, name)) and (near := get_close_matches(name, unread, 1, _SIMILAR)):
        return mistake(f"did you mean `{near[0]}`?")
    if not any(isinstance(one, dict) for one in owners):
        if all(isinstance(one, str) and one.lstrip().startswith(("{", "[")) for one in owners):
            return mistake("the value is JSON text, so convert it with $parse(...) first")
        return mistake("the value has no fields") if any(owners) else None
    if name in reader.siblings and not before:
        return mistake("a mapping reads only its input, so use that field in a second `map` step")
    variables = visits[0].variables
    if place := _elsewhere(reader, before, name, after, owners=owners, variables=variables):
        more = ", or keep the fields with `output: {into: NAME}`" * place.startswith("$parent.")
        return mistake(f"did you mean `{place}`{more}?")
    is_top_level = not before and visits[0].operands[0] is variables["$$"]
    mapped = step_roles.assignments(mapper) if (mapper := reader.mapper) else {}
    if mapper and is_top_level and name not in mapped and f"{name}[]" not in mapped:
        hint = f"step {mapper.id} outputs only the fields that it names"
        hint += ", unless it has `merge: true`" * mapper.capabilities.maps_fields
        string = f"; for a string, write '\"{name}\"'"
        return mistake(hint + string if bare(reader.tree) == term else hint)
    if not before and not after and _may_be_string(reader, term):
        string = f"'\"{name}\"'" if bare(reader.tree) == term else f'"{name}"'
        constant = f"write {_BOOLEANS[name]}, or " if name in _BOOLEANS else ""
        return mistake(f"{constant}for a string, write {string}; {_available(name, names)}")
    return mistake(_available(name, names), is_likely=False)


def _available(name: str, names: list[str]) -> str:
    if nearest := renamed_fields.guess(name, tuple(names))[0]:
        return f"the nearest is `{nearest}`"
    listed = ", ".join(names[:8]) + ", ..." * (len(names) > 8)
    return f"the fields are {listed}" if names else "it is empty"


def _steps_around(tree: Term, name: Term) -> tuple[list[str], list[str]]:
    """Return the names before and after one in the dotted path that it belongs to."""
    for term in walk(tree):
        steps = _steps(term)
        positions = [one.position for one in steps]
        if name.position in positions and steps[at := positions.index(name.position)].text:
            texts = [one.text for one in steps if one.form in (Form.NAME, Form.VARIABLE)]
            if len(texts) == len(steps):
                return [one for one in texts[:at] if one not in ("$", "$$")], texts[at + 1 :]
    return [], []


def _steps(term: Term) -> list[Term]:
    if is_operator(term, "."):
        return [step for one in term.operands for step in _steps(one)]
    return _steps(term.operands[0]) if is_operator(term, "[") else [term]


def _elsewhere(
    reader: Reader,
    before: list[str],
    name: str,
    after: list[str],
    *,
    owners: list[Any],
    variables: Mapping[str, Any],
) -> str:
    """Return the path of the field that was probably meant, or an empty string."""
    owner = next(one for one in owners if isinstance(one, dict))
    if name in _WRAPPERS or (name in reader.step_ids and not before):
        for start in range(len(after)):
            if path := _search(owner, after[start], _DEPTH_MAX - 1):
                return ".".join((*before, *path, *after[start + 1 :]))
    if path := _search(owner, name, _DEPTH_MAX):
        return ".".join((*before, *path, *after))
    if (
        before == ["$trigger"]
        and name in _WRAPPERS
        and after
        and _search(variables["$$"], after[0], 0)
    ):
        return ".".join(after)
    for place in _PLACES if len(before) <= 1 else ():
        depth = 1 if place in ("$trigger", "$environment") else 0
        path = _search(variables.get(place), name, depth)
        # A trigger and an environment have a `name` of their own, and a nested object may lack
        # an optional field that its document has.
        if len(path) > depth and (not before or before[0] in _PLACES):
            return ".".join((place, *path, *after))
    return ""


def _search(value: Any, name: str, depth: int) -> tuple[str, ...]:
    """Return the shortest path to a field of this name, at most `depth` levels down."""
    level: list[tuple[tuple[str, ...], Any]] = [((), value)]
    for _ in range(depth + 1):
        objects = [(at, x) for at, one in level for x in items_of(one)[:1] if isinstance(x, dict)]
        if found := [at for at, one in objects if name in one]:
            return tuple(map(quoted_name, (*found[0], name)))
        fields = ((at, one, key) for at, one in objects for key in _names([one]))
        level = [((*at, key), one[key]) for at, one, key in islice(fields, _NAMES_MAX)]
    return ()


def _may_be_string(reader: Reader, term: Term) -> bool:
    """Return whether a name is written where its author would more likely write a string."""
    for outer in walk(reader.tree):
        if is_operator(outer, "=", "!=", "in") and not with_literal(outer):
            right = outer.operands[1]
            if term in (right.operands if right.form is Form.LIST else [right]):
                return True
    if len(reader.setting.keys) == 1:
        return False
    if text_of(bare(reader.tree), reader.source) != term.text:
        return False
    # A field that is copied under a similar name is probably an optional one.
    target = reader.setting.name.removesuffix("[]")
    similar = renamed_fields.guess(term.text, (target,))[0] or target.lower() in term.text.lower()
    return not similar and (term.text.isupper() or "_" not in term.text)

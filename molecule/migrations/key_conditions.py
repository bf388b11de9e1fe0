"""Find the keys of a process that cannot be kept as releases up to 0.8.0 computed them.

Those releases told null from missing, so `"p-" & (ref ?? id)` was the same key for many records. A
record that such a key has protected gets a new key today, and would be sent again. So does one
whose key has a text that was built where no `map` can keep its former spelling. They also
sent the effect key in place of a step's own `Idempotency-Key`, and read an Excel code without its
leading zeros and a merged cell as null.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.expression.places import has_syntax
from molecule.expression.source_tree import Form, Term, parse
from molecule.migrations.expressions import has_fallback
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
_MAPPINGS: Final[Mapping[str, tuple[str, ...]]] = {
    "map": ("to",),
    "set": ("set",),
    "variable.set": ("set",),
    "split": ("path",),
    "aggregate": ("by",),
}
_MERGING: Final = ("aggregate", "collect", "combine", "diff", "join", "sql.transform")
"""The steps whose output lacks the properties of each input."""
_STORING: Final = ("variable.", "table.", "cache.", "queue.")
"""The prefixes of the steps through which a value can get from one path to another."""
_CONDITION: Final = r"\?\?|!=|null|\$exists|\$count"
_RETURNS: Final = r"returning|sql\.call|\b(call|exec|execute)\s|\b(inserted|deleted)\."
_NAMING_FIELDS: Final = ("values", "body", "parameters", "statement", "routine", "value", "text")
"""A step with one of these does not send its document as a whole."""
_HEADER: Final = "idempotency-key"
_SPELLING: Final = ("&", "$string", "$serialize")


def may_have_any(package: bytes) -> bool:
    """Return False if a package certainly has no such key, without parsing it."""
    operations = "|".join((_CONDITION, *map(re.escape, _SPELLING))).encode()
    operations += rb"|data\.hash|excel|media_type|message|\$sha256"
    has_header = _HEADER.encode() in package.lower()
    if re.search(_RETURNS.encode(), package, re.IGNORECASE):
        return True
    return has_header or bool(_MAY_HAVE_KEY.search(package) and re.search(operations, package))


def find(process: YamlNode) -> Iterator[str]:
    """Yield a description of each such key."""
    trigger, steps = process.items.get("trigger", process), list(steps_in(process))
    for index, part in enumerate((trigger, *steps)):
        names = (*_KEY_FIELDS, *_OWN_KEY_FIELDS.get(text(part, "type"), ()))
        for name in filter(part.items.__contains__, names):
            earlier = _upstream(part, steps[: max(index - 1, 0)])
            sources, unreachable = _traced(list(scalars(part.items[name])), earlier)
            is_lost = any(one in source for source in unreachable for one in _SPELLING)
            if is_lost or _depends_on_empty_values(sources, is_compared=name == "compare"):
                owner = f"step {text(part, 'id')}" if index else "trigger"
                yield f"`{name}` in {owner}"


def from_workbooks(process: YamlNode) -> Iterator[str]:
    """Yield each key of a process that reads a workbook."""
    trigger, steps = process.items.get("trigger", process), list(steps_in(process))
    is_after_read = False
    for index, part in enumerate((trigger, *steps)):
        is_write = text(part, "type").endswith(("write", "put", "publish", "combine"))
        is_after_read |= text(part, "format") == "excel" and not is_write
        names = (*_KEY_FIELDS, *_OWN_KEY_FIELDS.get(text(part, "type"), ()))
        for name in filter(part.items.__contains__, names) if is_after_read else ():
            if text(part, name) != "none":
                yield f"`{name}` in {f'step {text(part, "id")}' if index else 'trigger'}"


def own_headers(process: YamlNode) -> Iterator[str]:
    """Yield each step whose own `Idempotency-Key` was not sent."""
    for step in steps_in(process):
        if "headers" in step.items and _HEADER in map(str.lower, step.items["headers"].items):
            yield f"step {text(step, 'id')}"


def joined_columns(process: YamlNode) -> Iterator[str]:
    """Yield each step whose returned columns now reach a step that uses the whole document."""
    steps = list(steps_in(process))
    for index, step in enumerate(steps):
        type_ = text(step, "type")
        has_clause = type_ == "sql.execute" and re.search(
            _RETURNS, text(step, "statement"), re.IGNORECASE
        )
        if "output" in step.items or not (
            has_clause or type_ == "sql.call" or "returning" in step.items
        ):
            continue
        for later in steps[index + 1 :]:
            if _uses_whole_document(later):
                yield f"step {text(step, 'id')}"
                break
            if text(later, "type") in ("map", "split") and later.items.keys().isdisjoint(
                ("merge", "when")
            ):
                break


def _uses_whole_document(step: YamlNode) -> bool:
    type_ = text(step, "type")
    if type_ in ("combine", "diff", "dispatch", "queue.put", "site.send"):
        return True
    is_read = type_ == "http.request" and text(step, "method").upper() in ("", "GET", "DELETE")
    is_send = re.fullmatch(
        r"http\.request|.+\.(insert|upsert|replace|write|put|publish|create|update)", type_
    )
    return bool(is_send) and not is_read and step.items.keys().isdisjoint(_NAMING_FIELDS)


def xml_hashes(process: YamlNode) -> Iterator[str]:
    """Yield each step that may have hashed a string of XML for a key, with its own declaration."""
    source, steps = str(process.plain()), list(steps_in(process))
    for step in steps:
        if text(step, "type") != "data.hash" or text(step, "xml_declaration") == "correct":
            continue
        reads_body = "from" not in step.items and re.search(r"'http\.|'format': 'text'", source)
        later = _readers_source(step, steps).encode()
        if (reads_body or "xml" in source.lower()) and _MAY_HAVE_KEY.search(later):
            yield f"step {text(step, 'id')}"


def escaped_texts(process: YamlNode) -> Iterator[str]:
    """Yield each step whose text is now escaped, and may be a part of a key."""
    steps = list(steps_in(process))
    for step in steps:
        type_ = text(step, "type")
        value = step.items.get("value") if type_ == "message" else None
        has_type = re.search("xml|html|json|csv|form|hl7|graphql", text(step, "media_type"))
        is_template = (bool(value and has_type) and "${" in text(step, "value")) or any(
            "${" in one and has_syntax(one) for one in scalars(value)
        )
        if not (is_template or (type_ == "combine" and text(step, "format") == "csv")):
            continue
        later = _readers_source(step, steps)
        is_read = is_template or re.search(r"data\.hash|\$sha256", later)
        if is_read and _MAY_HAVE_KEY.search(later.encode()):
            yield f"step {text(step, 'id')}"


def _readers_source(step: YamlNode, steps: Sequence[YamlNode]) -> str:
    """Return the settings of the steps that can get a step's output, as one string."""
    readers = (
        one for at, one in enumerate(steps) if id(step) in map(id, _upstream(one, steps[:at]))
    )
    return str([one.plain() for one in readers])


def _upstream(part: YamlNode, earlier: Sequence[YamlNode]) -> list[YamlNode]:
    """Return the earlier steps without those on other paths, whose output `part` never gets."""
    beside: set[int] = set()
    for step in earlier:
        paths = [list(steps_in(path)) for path in _paths(step)]
        others = [path for path in paths if id(part) not in map(id, path)]
        for path in others if len(others) < len(paths) else ():
            if not any(text(one, "type").startswith(_STORING) for one in path):
                beside.update(map(id, path))
    return [step for step in earlier if id(step) not in beside]


def _paths(step: YamlNode) -> list[YamlNode]:
    """Return the paths of a step that each start with the step's input."""
    named = step.items["paths"].items.values() if "paths" in step.items else ()
    return [*named, *filter(None, map(step.items.get, ("then", "else", "default")))]


def _traced(sources: list[str], earlier: Sequence[YamlNode]) -> tuple[list[str], list[str]]:
    """Return a key's expressions followed by those of the fields that it may read.

    The second list has those whose results reach the key only in today's spelling.
    """
    unreachable: list[str] = []
    keeps_spellings = True
    for step in reversed(earlier) if sources else ():
        type_, read = text(step, "type"), " ".join(sources)
        reads_all = re.search(r"\$(?![\w.])|\*\*", read) is not None
        keeps_spellings &= type_ not in _MERGING and "nest" not in step.items
        for mapping in filter(None, map(step.items.get, _MAPPINGS.get(type_, ()))):
            for name, node in (mapping.items or {"": mapping}).items():
                word = rf"\b{re.escape(name.removesuffix('[]'))}\b"
                if (reads_all and "set" not in step.items) or re.search(word, read):
                    sources += scalars(node)
                    unreachable += () if keeps_spellings and type_ == "map" else scalars(node)
    return sources, unreachable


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

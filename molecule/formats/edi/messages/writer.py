"""Write a document as the segments of its schema, with computed HL numbers and counts."""

from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from difflib import get_close_matches
from typing import Any

from molecule.formats.edi.layout import EdiLayout
from molecule.formats.edi.messages import values
from molecule.formats.edi.messages.elements import read_elements, segment_of, violation
from molecule.formats.edi.messages.model import (
    ENVELOPE,
    OTHER_ELEMENTS,
    OTHER_SEGMENTS,
    Cells,
    ElementRule,
    MessageSchema,
    Position,
    Problem,
    Rule,
    Violation,
    join,
)
from molecule.formats.edi.segments import Segment
from molecule.formats.schemas.json_schema import Schema
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

_Object = Mapping[str, Any]


class UnwritableMessage(ValueError):
    """A document does not fit the schema. Its argument is the `Violation`."""


def write_messages(documents: list[Any], schema: Schema, layout: EdiLayout) -> list[dict[str, Any]]:
    """Apply `write_message` to each document. Raises `StepError` (data)."""
    messages = []
    for number, document in enumerate(documents, 1):
        try:
            messages.append(write_message(schema.native, document, layout.delimiters.decimal))
        except UnwritableMessage as error:
            subject = f"message {number}, " if len(documents) > 1 else ""
            raise StepError(
                f"{subject}{error} (schema {schema.name})",
                error_class=ErrorClass.DATA,
                error_code="schema_mismatch",
                **error.args[0].facts(schema.name),
            ) from None
    return messages


def write_message(schema: MessageSchema, document: Any, decimal_mark: str = ".") -> dict[str, Any]:
    """Return `{message, segments}`, as the formats write it. Raises `UnwritableMessage`."""
    header: Segment = {"e1": schema.type}
    if schema.standard != "x12":
        parts = (schema.type, *schema.version.split(":"))
        header = {"e2": {f"c{at}": part for at, part in enumerate(parts, 1)}}
    elif schema.has_version_in_header:
        header["e3"] = schema.version
    return {"message": header, "segments": _Writer(schema, decimal_mark).write(document)}


class _Writer:
    def __init__(self, schema: MessageSchema, decimal_mark: str) -> None:
        self._schema, self._decimal_mark = schema, decimal_mark
        self._is_x12 = schema.standard == "x12"
        self._segments: list[Segment] = []
        self._totals: Counter[str] = Counter()
        self._counts: list[tuple[Segment, ElementRule]] = []
        self._levels: list[Segment] = []
        """The HL segments of the open hierarchical loops."""

    def write(self, document: Any) -> list[Segment]:
        self._object(self._schema.root, document, "", 1)
        for segment, element in self._counts:
            total = str(self._totals[element.counts[0]]).zfill(element.min_length)
            segment[f"e{element.at.element}"][0][f"c{element.at.component}"] = total
        return self._segments

    def _object(self, rule: Rule, value: Any, path: str, number: int) -> None:
        if not isinstance(value, Mapping):
            raise _misfit(path or "the document", "an object", value)
        names = {*rule.field_names(), OTHER_ELEMENTS, *(() if path else (ENVELOPE,))}
        if rule.children and not self._schema.is_strict:
            names.add(OTHER_SEGMENTS)
        for name in value:
            if name not in names and not _is_empty(value[name]):
                hint = "".join(f", such as {each}" for each in get_close_matches(name, names, 1))
                raise _misfit(join(path, name), f"a field of the schema{hint}", value[name])
        if value.get(OTHER_SEGMENTS) or value.get(OTHER_ELEMENTS):
            _check_others(rule, value, path)
        if not path:
            self._others(value, "")
        self._content(rule, value, path, number)

    def _content(self, rule: Rule, value: _Object, path: str, number: int) -> None:
        if not rule.children:
            self._segment(rule, value, path, number)
            return
        for child in rule.children:
            is_needed = child.is_required or (child is rule.first and bool(rule.tag))
            if child.name:
                self._named(child, value.get(child.name), path, is_needed=is_needed)
            elif is_needed or _has_content(child, value):
                self._content(child, value, path, number)
            if rule.level and child is rule.first:
                self._number_level(rule, self._segments[-1])
            if not child.children:
                self._others(value, child.name or child.label)
        if rule.level:
            self._levels.pop()

    def _named(self, rule: Rule, value: Any, parent: str, *, is_needed: bool) -> None:
        path = join(parent, rule.name)
        items = value if isinstance(value, list) else [] if _is_empty(value) else [value]
        if not items and is_needed and isinstance(value, Mapping):
            items = [value]
        if not items and is_needed:
            expected = "at least one item" if rule.is_list else "an object"
            raise UnwritableMessage(Violation(Problem.MISSING_SEGMENT, rule.tag, path, expected))
        if len(items) > rule.repeat:
            raise _misfit(path, f"at most {rule.repeat} of them", len(items))
        for at, item in enumerate(items):
            self._object(rule, item, f"{path}[{at}]" if rule.is_list else path, at + 1)

    def _number_level(self, rule: Rule, segment: Segment) -> None:
        segment["e1"] = [{"c1": str(self._totals["HL"])}]
        if rule.has_child_code:
            segment["e4"] = [{"c1": "0"}]
        for parent in self._levels[-1:]:
            segment["e2"] = parent["e1"]
            if "e4" in parent:
                parent["e4"] = [{"c1": "1"}]
        self._levels.append(segment)

    def _segment(self, rule: Rule, value: _Object, path: str, number: int) -> None:
        others = (value.get(OTHER_ELEMENTS) or {}).get(rule.label, {})
        cells = {at: text for key, text in others.items() if (at := Position.parse(key)) and text}
        cells |= {at: codes[0] for at, codes in rule.when.items() if len(codes) == 1}
        for element in rule.elements:
            own = 0 if element.counts else value.get(element.name)
            if _is_empty(own):
                if element.only_with and _is_empty(value.get(element.only_with)):
                    continue
                own = number if element.is_sequence else element.default
            try:
                self._put(element, own, cells)
            except values.InvalidValue as error:
                found = violation(
                    error.problem, rule.tag, element, path, str(error), value=str(own)
                )
                raise UnwritableMessage(found) from None
        for found in read_elements(self._schema, rule, cells, {}, path):
            raise UnwritableMessage(found)
        if not cells and rule.elements:
            found = violation(Problem.MISSING_ELEMENT, rule.tag, rule.elements[0], path, "a value")
            raise UnwritableMessage(found)
        self._add(segment := segment_of(rule.tag, cells))
        self._counts += ((segment, element) for element in rule.elements if element.counts)

    def _put(self, element: ElementRule, value: Any, cells: Cells) -> None:
        items = value if element.repeat and isinstance(value, list) else [value]
        if len(items) > max(element.repeat, 1):
            raise values.InvalidValue(Problem.TOO_LONG, f"at most {element.repeat} values")
        for repetition, item in enumerate(items):
            if _is_empty(item) or self._has_original(element, item, cells):
                continue
            at = element.at._replace(repetition=repetition)
            if element.qualifier:
                while at in cells or Position(at.element + 1) in cells:
                    at = Position(at.element + 2)
                cells[at] = element.qualifier
                at = Position(at.element + 1)
            cells[at] = values.write_value(element, item, self._decimal_mark)
            if element.format_at:
                cells[element.format_at] = values.format_code(cells[at], is_x12=self._is_x12)

    def _has_original(self, element: ElementRule, value: Any, cells: Cells) -> bool:
        """Return whether `other_elements` has the same date, with the time that it came with."""
        if element.format_at and element.at in cells:
            text, format_ = cells[element.at], cells.get(element.format_at, "")
            with suppress(values.InvalidValue):
                return bool(values.read_value(element, text, format_, is_x12=self._is_x12) == value)
        return False

    def _others(self, value: _Object, label: str) -> None:
        for segment in value.get(OTHER_SEGMENTS) or ():
            if segment["after"] == label:
                self._add({key: each for key, each in segment.items() if key != "after"})

    def _add(self, segment: Segment) -> None:
        self._segments.append(segment)
        self._totals[str(segment.get("tag"))] += 1


def _has_content(rule: Rule, value: _Object) -> bool:
    """Return whether an optional segment or loop without a name must be written."""
    if rule.name:
        return not _is_empty(value.get(rule.name))
    others = value.get(OTHER_SEGMENTS) or ()
    return (
        any(each.counts or not _is_empty(value.get(each.name)) for each in rule.elements)
        or rule.label in (value.get(OTHER_ELEMENTS) or ())
        or any(
            _has_content(child, value)
            or any(each["after"] == (child.name or child.label or None) for each in others)
            for child in rule.children
        )
    )


def _check_others(rule: Rule, value: _Object, path: str) -> None:
    """Refuse the kept segments and elements for which this schema has no position."""
    segments = [each for each in rule.inline() if not each.children]
    anchors = [each.name or each.label for each in segments]
    others = value.get(OTHER_SEGMENTS) or []
    if not isinstance(others, list):
        raise _misfit(join(path, OTHER_SEGMENTS), "a list", others)
    for at, segment in enumerate(others):
        after = segment.get("after") if isinstance(segment, Mapping) else None
        if after not in anchors and (path or after != ""):
            here = f"{join(path, OTHER_SEGMENTS)}[{at}].after"
            raise _misfit(here, f"one of {', '.join(anchors)}", after)
    labels = [each.label for each in segments if each is rule or not each.name]
    elements = value.get(OTHER_ELEMENTS) or {}
    if not isinstance(elements, Mapping) or not all(
        label in labels
        and isinstance(cells, Mapping)
        and all(Position.parse(key) and isinstance(text, str) for key, text in cells.items())
        for label, cells in elements.items()
    ):
        expected = f'strings by position, such as {{e7: "AC"}}, under {" or ".join(labels)}'
        raise _misfit(join(path, OTHER_ELEMENTS), expected, elements)


def _is_empty(value: Any) -> bool:
    if isinstance(value, dict):
        return all(map(_is_empty, value.values()))
    return not value.strip(" ") if isinstance(value, str) else value is None or value == []


def _misfit(path: str, expected: str, value: Any) -> UnwritableMessage:
    actual = "" if value is None else str(value)
    return UnwritableMessage(Violation(Problem.UNEXPECTED_ELEMENT, "", path, expected, actual))

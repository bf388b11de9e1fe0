"""Read and check the elements of one segment. Written segments pass the same checks."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import Any, Final

from molecule.formats.edi.messages import values
from molecule.formats.edi.messages.model import (
    OTHER_ELEMENTS,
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

_HL_ELEMENTS: Final = tuple(map(Position, range(1, 5)))


def cells_of(segment: Segment) -> Cells:
    """Return the values of a parsed segment. A value of only spaces is padding, and is absent."""
    return {
        _position(key, name, repetition): text
        for key, element in segment.items()
        if key[0] == "e"
        for repetition, components in enumerate(element)
        for name, text in components.items()
        if text.strip(" ")
    }


@lru_cache(maxsize=1024)
def _position(element: str, component: str, repetition: int) -> Position:
    return Position(int(element[1:]), int(component[1:]), repetition)


def segment_of(tag: str, cells: Cells) -> Segment:
    """Reverse `cells_of`."""
    segment: Segment = {"tag": tag}
    for at, text in sorted(cells.items()):
        element = segment.setdefault(f"e{at.element}", [])
        element += ({} for _ in range(at.repetition + 1 - len(element)))
        element[at.repetition][f"c{at.component}"] = text
    return segment


def matches(rule: Rule, cells: Cells) -> bool:
    """Return whether a segment has the rule's qualifiers, and no period where a date belongs."""
    for at, codes in rule.when.items():
        if cells.get(at) not in codes:
            return False
    for element in rule.elements:
        if element.format_at and cells.get(element.format_at, "") not in values.MOMENT_FORMATS:
            return False
    return True


def violation(
    problem: Problem, tag: str, element: ElementRule, path: str, expected: str, *, value: str = ""
) -> Violation:
    """Describe what is wrong with a field of the object at `path`."""
    component = element.at.component if element.is_component else 0
    path = join(path, element.name)
    return Violation(
        problem, tag, path, expected, value, element.at.element, component, element.reference
    )


def read_elements(
    schema: MessageSchema, rule: Rule, cells: Cells, target: dict[str, Any], path: str
) -> Iterator[Violation]:
    """Put a segment's values into the object at `path`, and yield its violations."""
    unread, kept = cells.copy(), Cells()
    for at in _HL_ELEMENTS if rule.level else rule.when:
        unread.pop(at, None)
    pairs = _pairs(rule.pairs_at, cells) if rule.pairs_at else {}
    missing, is_x12 = set(), schema.standard == "x12"
    for element in rule.elements:
        positions = _positions(element, cells, pairs)
        if (
            element.is_required
            and not positions
            and all(
                _positions(each, cells, pairs)
                for each in rule.elements
                if each.name == element.only_with
            )
        ):
            missing.add(element.at.element)
            expected = f"a value after {element.qualifier}" if element.qualifier else "a value"
            yield violation(Problem.MISSING_ELEMENT, rule.tag, element, path, expected)
        for at in positions:
            text, format_ = cells[at], ""
            unread.pop(at, None)
            if element.qualifier:
                unread.pop(Position(at.element - 1), None)
            if element.format_at:
                format_ = cells.get(element.format_at, "")
                unread.pop(element.format_at, None)
                if values.has_more_than_value(element, text, format_):
                    kept |= {at: text, element.format_at: format_}
            try:
                value = values.read_value(element, text, format_, is_x12=is_x12)
            except values.InvalidValue as error:
                located = replace(element, at=at)
                yield violation(error.problem, rule.tag, located, path, str(error), value=text)
                continue
            if element.repeat:
                items = target.setdefault(element.name, [])
                items += [*[None] * (at.repetition - len(items)), value]
            else:
                target[element.name] = value
    if rule.conditions:
        yield from (each for each in _conditions(rule, cells, path) if each.element not in missing)
    for at, text in unread.items() if schema.is_strict else ():
        component = at.component if at.component > 1 else 0
        problem = Problem.UNEXPECTED_ELEMENT
        yield Violation(problem, rule.tag, path, "no value", text, at.element, component)
    if kept := kept | unread:
        others = {str(at): text for at, text in sorted(kept.items()) if text}
        target.setdefault(OTHER_ELEMENTS, {})[rule.label] = others


def _pairs(start: int, cells: Cells) -> dict[str, Sequence[Position]]:
    """Return the position of the first value of each qualifier."""
    pairs: dict[str, Sequence[Position]] = {}
    for number in range(start, max(cells).element if cells else 0, 2):
        if (qualifier := cells.get(Position(number))) and (at := Position(number + 1)) in cells:
            pairs.setdefault(qualifier, (at,))
    return pairs


def _positions(
    element: ElementRule, cells: Cells, pairs: Mapping[str, Sequence[Position]]
) -> Sequence[Position]:
    """Return the positions at which a field has a value."""
    if element.qualifier:
        return pairs.get(element.qualifier, ())
    start = element.at
    if element.repeat:
        return sorted(at for at in cells if at[:2] == start[:2] and at.repetition < element.repeat)
    return (start,) if start in cells else ()


def _conditions(rule: Rule, cells: Mapping[Position, str], path: str) -> Iterator[Violation]:
    """Check X12's syntax notes: paired, required, exclusive, conditional and list conditional."""
    texts = {at.element: text for at, text in cells.items()}
    for kind, numbers in rule.conditions:
        present = [number for number in numbers if number in texts]
        absent = [number for number in numbers if number not in texts]
        problem = Problem.MISSING_CONDITIONAL
        if kind == "E" and len(present) > 1:
            problem, number = Problem.EXCLUDED_ELEMENT, present[1]
            expected = f"no value together with {_name(rule, present[0])}"
        elif (kind == "R" and not present) or (kind == "L" and present == [numbers[0]]):
            number = absent[0]
            expected = f"a value in {' or '.join(_name(rule, each) for each in absent)}"
        elif absent and ((kind == "P" and present) or (kind == "C" and numbers[0] in texts)):
            number, expected = absent[0], f"a value together with {_name(rule, present[0])}"
        else:
            continue
        here = join(path, _name(rule, number))
        yield Violation(problem, rule.tag, here, expected, texts.get(number, ""), number)


def _name(rule: Rule, number: int) -> str:
    names = (each.name for each in rule.elements if each.at.element == number)
    return next(names, f"{rule.tag}{number:02}")

"""Compare a test case's expectations with its result, and describe the differences."""

import difflib
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

import orjson

from molecule.component.answer import Answer
from molecule.definition.definition import StepNode
from molecule.engine.instructions import FailedDocument
from molecule.model import json_numbers
from molecule.rehearsal.cases import name_of
from molecule.rehearsal.execution import Seen
from molecule.rehearsal.outside import Left, readable

_LINES_MAX: Final = 60
_CHANGED_LINES_MAX: Final = 12
_SHORT: Final = 88
"""A value that fits on one terminal line is compared as a single line."""


def problems(expect: Mapping[str, Any], seen: Seen, steps: Mapping[str, StepNode]) -> list[str]:
    """Return one message per unmet expectation."""
    found = []
    if seen.state != expect["state"]:
        found.append(f"state: expected {expect['state']}, got {ending(seen)}")
    failure = seen.failure
    if "error" in expect and failure is None:
        found.append(f"error: expected {expect['error']}, got no error")
    elif failure is not None and "error" in expect and not failure.matches((expect["error"],)):
        told = f"{failure.code} ({failure.error_class.value}): {failure.message}"
        found.append(f"error: expected {expect['error']}, got {told}")
    if "documents" in expect:
        found += _differ(
            "documents", expect["documents"], [readable(each) for each in seen.documents]
        )
    if "effects" in expect:
        wanted = [_named(each, steps) for each in expect["effects"]]
        found += _differ("effects", wanted, _like(wanted, effects(seen.effects, steps)))
    if "dead_letters" in expect:
        wanted = [_named(each, steps) for each in expect["dead_letters"]]
        letters = dead_letters(seen.dead_letters, steps)
        found += _differ("dead_letters", wanted, _like(wanted, letters))
    if "answer" in expect:
        heard, like = answer(seen.answer), expect["answer"]
        if isinstance(heard, dict) and isinstance(like, dict):
            heard = {name: item for name, item in heard.items() if name in like}
        found += _differ("answer", [like], [heard])
    return found


def changed(plain: Seen, seen: Seen, steps: Mapping[str, StepNode]) -> str:
    """Describe the first difference from the run without a crash; empty if there is none.

    Effects may occur in a different order, because a crash reorders concurrent work.
    """
    if seen.state != plain.state:
        return f"the execution ends as {ending(seen)}"
    before, after = _outcome(plain, steps), _outcome(seen, steps)
    for what, told in before.items():
        if told != after[what]:
            title = f"{what} differ (- without the crash, + with it)"
            return _changes(title, told, after[what], lines_max=_CHANGED_LINES_MAX)
    return ""


def _outcome(seen: Seen, steps: Mapping[str, StepNode]) -> dict[str, list[str]]:
    return {
        "documents": [_text(readable(value)) for value in seen.documents],
        "effects": sorted(_line(one) for one in effects(seen.effects, steps)),
        "dead_letters": sorted(_text(one) for one in dead_letters(seen.dead_letters, steps)),
        "answer": [_text(answer(seen.answer))],
    }


def ending(seen: Seen) -> str:
    """Describe the final state and its cause."""
    if seen.failure is not None:
        failure = seen.failure
        return f"{seen.state} at {failure.step or 'the end'}: {failure.code}: {failure.message}"
    return f"{seen.state}: {seen.reason}" if seen.reason else seen.state


def effects(left: Iterable[Left], steps: Mapping[str, StepNode]) -> list[dict[str, Any]]:
    """Return the recorded effects in the format of a test case."""
    return [
        {"step": name_of(one.step, steps), "target": one.target, "sent": one.sent}
        | ({"key": one.key} if one.key else {})
        for one in left
    ]


def dead_letters(
    letters: Iterable[FailedDocument], steps: Mapping[str, StepNode]
) -> list[dict[str, Any]]:
    """Return the dead letters in the format of a test case."""
    return [
        {
            "step": name_of(letter.failure.step, steps),
            "code": letter.failure.code,
            "document": readable(letter.document.value),
        }
        for letter in letters
    ]


def answer(given: Answer | None) -> Any:
    """Return the response to the HTTP caller, with a JSON body parsed."""
    if given is None:
        return None
    body: Any = readable(given.body)
    headers = dict(given.headers)
    if "json" in headers.get("content-type", ""):
        # A body declared as JSON may be invalid, like the empty body of a 204; it is then shown as
        # text.
        with suppress(orjson.JSONDecodeError):
            body = orjson.loads(given.body)
    return {"status": given.status, "headers": headers, "body": body}


def _named(wanted: Any, steps: Mapping[str, StepNode]) -> Any:
    """Return the expectation with its step name in canonical form."""
    if isinstance(wanted, Mapping):
        return {**wanted, "step": name_of(steps[wanted["step"]].path, steps)}
    return name_of(steps[wanted].path, steps)


def _like(wanted: Sequence[Any], seen: list[dict[str, Any]]) -> list[Any]:
    """Reduce each actual item to the fields of its expectation, and extra items to their step."""
    told: list[Any] = []
    for at, one in enumerate(seen):
        like = wanted[at] if at < len(wanted) else ""
        is_full = isinstance(like, Mapping)
        told.append({name: one[name] for name in one if name in like} if is_full else one["step"])
    return told


def _differ(what: str, wanted: Any, seen: Any) -> list[str]:
    if _text(wanted) == _text(seen):
        return []
    told = f"{what} differ (- expected, + actual)"
    return [_changes(told, _lines(wanted), _lines(seen), lines_max=_LINES_MAX)]


def _changes(told: str, before: list[str], after: list[str], *, lines_max: int) -> str:
    changes = list(difflib.unified_diff(before, after, n=2, lineterm=""))[2:]
    shown = [line for line in changes if not line.startswith("@@")]
    if len(shown) > lines_max:
        shown = [*shown[:lines_max], f" ... and {len(shown) - lines_max} more lines"]
    return "\n".join([f"{told}:", *(f"  {line}" for line in shown)])


def _line(effect: Mapping[str, Any]) -> str:
    return f"{effect['step']}: {effect['target']} {_text(effect['sent'])}"


def _lines(values: Any) -> list[str]:
    found: list[str] = []
    for value in values if isinstance(values, list) else [values]:
        text = _text(value)
        found += [text] if len(text) <= _SHORT else _text(value, indent=True).splitlines()
    return found


def _text(value: Any, *, indent: bool = False) -> str:
    option = orjson.OPT_SORT_KEYS | (orjson.OPT_INDENT_2 if indent else 0)
    return orjson.dumps(json_numbers.normal(value), option=option).decode()

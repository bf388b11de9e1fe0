"""Compare a test case's expectations with its result, and describe the differences."""

import difflib
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

import orjson

from molecule.component.http.http_response import Answer
from molecule.definition.process.model import StepNode
from molecule.engine.protocol.instructions import FailedDocument
from molecule.model.codec import lossless_json
from molecule.model.types.exact_number import ExactNumber
from molecule.rehearsal import output_expectation
from molecule.rehearsal.case_files import EXPECTABLE_STATES, display_name
from molecule.rehearsal.mock_targets import RecordedEffect, readable
from molecule.rehearsal.simulated_execution import RunResult

_LINES_MAX: Final = 60
_CHANGED_LINES_MAX: Final = 12
_SHORT: Final = 88
"""The longest value, in characters, that is shown on one line in a diff."""


def problems(
    expect: Mapping[str, Any], result: RunResult, steps: Mapping[str, StepNode]
) -> list[str]:
    """Return one message per unmet expectation."""
    messages = []
    if result.state != expect["state"]:
        messages.append(f"state: expected {expect['state']}, got {describe_ending(result)}")
    failure = result.failure
    if "error" in expect and failure is None:
        messages.append(f"error: expected {expect['error']}, got no error")
    elif failure is not None and "error" in expect and not failure.matches((expect["error"],)):
        actual_error = f"{failure.code} ({failure.error_class.value}): {failure.message}"
        messages.append(f"error: expected {expect['error']}, got {actual_error}")
    if "documents" in expect:
        messages += _compare(
            "documents", expect["documents"], [readable(each) for each in result.documents]
        )
    if "effects" in expect:
        wanted = [_canonical_step(each, steps) for each in expect["effects"]]
        messages += _compare("effects", wanted, _project(wanted, effects(result.effects, steps)))
    if "dead_letters" in expect:
        wanted = [_canonical_step(each, steps) for each in expect["dead_letters"]]
        actual_dead_letters = dead_letters(result.dead_letters, steps)
        messages += _compare("dead_letters", wanted, _project(wanted, actual_dead_letters))
    if "answer" in expect:
        actual_answer, expected_answer = answer(result.answer), expect["answer"]
        if isinstance(actual_answer, dict) and isinstance(expected_answer, dict):
            actual_answer = {
                name: item for name, item in actual_answer.items() if name in expected_answer
            }
        messages += _compare("answer", [expected_answer], [actual_answer])
    elif result.response_error:
        messages.append(f"answer: {result.response_error}")
    return [*messages, *output_expectation.problems(expect, result, steps)]


def accepted(
    expect: Mapping[str, Any], result: RunResult, steps: Mapping[str, StepNode]
) -> dict[str, Any] | None:
    """Return expectations of the same detail that the result meets, or None if there are none."""
    updated = {**expect, "state": str(result.state)}
    updated.pop("error", None)
    if result.failure is not None:
        updated["error"] = result.failure.code
    if "documents" in expect:
        updated["documents"] = result.documents
    for name, actual in (
        ("effects", effects(result.effects, steps)),
        ("dead_letters", dead_letters(result.dead_letters, steps)),
    ):
        if name in expect:
            known = len(expect[name])
            updated[name] = _project(expect[name], actual[:known]) + actual[known:]
    if "answer" in expect:
        updated["answer"] = response = answer(result.answer)
        if response and isinstance(expect["answer"], Mapping):
            (updated["answer"],) = _project([expect["answer"]], [response])
    updated |= output_expectation.actual_outputs(expect, result, steps)
    plain: dict[str, Any] = lossless_json.loads_stored(lossless_json.dumps(readable(updated)))
    is_met = result.state in EXPECTABLE_STATES and not problems(plain, result, steps)
    return plain if is_met else None


def crash_difference(baseline: RunResult, result: RunResult, steps: Mapping[str, StepNode]) -> str:
    """Describe the first difference from the run without a crash; empty if there is none.

    Effects may occur in a different order, because a crash reorders concurrent work.
    """
    if result.state != baseline.state:
        return f"the execution ends as {describe_ending(result)}"
    before, after = _outcome(baseline, steps), _outcome(result, steps)
    for what, lines in before.items():
        if lines != after[what]:
            title = f"{what} differ (- without the crash, + with it)"
            return _format_diff(title, lines, after[what], lines_max=_CHANGED_LINES_MAX)
    return ""


def _outcome(result: RunResult, steps: Mapping[str, StepNode]) -> dict[str, list[str]]:
    return {
        "documents": [_text(readable(value)) for value in result.documents],
        "effects": sorted(_line(one) for one in effects(result.effects, steps)),
        "dead_letters": sorted(_text(one) for one in dead_letters(result.dead_letters, steps)),
        "answer": [_text(answer(result.answer))],
    }


def describe_ending(result: RunResult) -> str:
    """Describe the final state and its cause."""
    if result.failure is not None:
        failure = result.failure
        return f"{result.state} at {failure.step or 'the end'}: {failure.code}: {failure.message}"
    return f"{result.state}: {result.reason}" if result.reason else result.state


def effects(
    recorded: Iterable[RecordedEffect], steps: Mapping[str, StepNode]
) -> list[dict[str, Any]]:
    """Return the recorded effects in the format of a test case."""
    return [
        {"step": display_name(effect.step, steps), "target": effect.target, "sent": effect.sent}
        | ({"key": effect.key} if effect.key else {})
        for effect in recorded
    ]


def dead_letters(
    failed: Iterable[FailedDocument], steps: Mapping[str, StepNode]
) -> list[dict[str, Any]]:
    """Return the dead letters in the format of a test case."""
    return [
        {
            "step": display_name(entry.failure.step, steps),
            "code": entry.failure.code,
            "document": readable(entry.document.summarized().value),
        }
        for entry in failed
    ]


def answer(response: Answer | None) -> Any:
    """Return the response to the HTTP caller, with a JSON body parsed."""
    if response is None:
        return None
    body: Any = readable(response.body)
    headers = dict(response.headers)
    if "json" in headers.get("content-type", ""):
        # A body declared as JSON may be invalid, like the empty body of a 204; it is then shown as
        # text.
        with suppress(orjson.JSONDecodeError):
            body = lossless_json.loads_stored(response.body)
    return {"status": response.status, "headers": headers, "body": body}


def _canonical_step(wanted: Any, steps: Mapping[str, StepNode]) -> Any:
    """Return the expectation with its step name in canonical form."""
    if isinstance(wanted, Mapping):
        return {**wanted, "step": display_name(steps[wanted["step"]].path, steps)}
    return display_name(steps[wanted].path, steps)


def _project(wanted: Sequence[Any], actual: list[dict[str, Any]]) -> list[Any]:
    """Trim each actual item to the fields that the expected item at its position names.

    If the expected item is only a step name or is missing, keep only the step name.
    """
    projected: list[Any] = []
    for at, item in enumerate(actual):
        like = wanted[at] if at < len(wanted) else ""
        is_full = isinstance(like, Mapping)
        projected.append(
            {name: item[name] for name in item if name in like} if is_full else item["step"]
        )
    return projected


def _compare(what: str, wanted: Any, actual: Any) -> list[str]:
    if _text(_quote_long_fractions(wanted)) == _text(_quote_long_fractions(actual)):
        return []
    title = f"{what} differ (- expected, + actual)"
    return [_format_diff(title, _lines(wanted), _lines(actual), lines_max=_LINES_MAX)]


def _format_diff(title: str, before: list[str], after: list[str], *, lines_max: int) -> str:
    changes = list(difflib.unified_diff(before, after, n=2, lineterm=""))[2:]
    shown = [line for line in changes if not line.startswith("@@")]
    if len(shown) > lines_max:
        shown = [*shown[:lines_max], f" ... and {len(shown) - lines_max} more lines"]
    return "\n".join([f"{title}:", *(f"  {line}" for line in shown)])


def _line(effect: Mapping[str, Any]) -> str:
    return f"{effect['step']}: {effect['target']} {_text(effect['sent'])}"


def _lines(values: Any) -> list[str]:
    lines: list[str] = []
    for value in values if isinstance(values, list) else [values]:
        text = _text(value)
        lines += [text] if len(text) <= _SHORT else _text(value, indent=True).splitlines()
    return lines


def _text(value: Any, *, indent: bool = False) -> str:
    option = orjson.OPT_SORT_KEYS | (orjson.OPT_INDENT_2 if indent else 0)
    return lossless_json.dumps(lossless_json.normalize(value), option=option).decode()


def _quote_long_fractions(value: Any) -> Any:
    """Convert fractions that a float would round to strings, as a test file may state them."""
    if isinstance(value, dict):
        return {name: _quote_long_fractions(item) for name, item in value.items()}
    if isinstance(value, list):
        return [_quote_long_fractions(item) for item in value]
    return str(value) if isinstance(value, ExactNumber) and not value.is_integer else value

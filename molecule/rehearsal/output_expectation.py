"""Check `sent` and `returned`, the expectations that are compared field by field."""

import email
import email.policy
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from molecule.definition.process.model import StepNode
from molecule.rehearsal.field_comparison import Comparison
from molecule.rehearsal.mock_targets import RecordedEffect
from molecule.rehearsal.simulated_execution import RunResult

_LINES_MAX: Final = 60
_SET_BY_MAIL: Final = ("#line_end", "#final_line_end")


def problems(
    expect: Mapping[str, Any], result: RunResult, steps: Mapping[str, StepNode]
) -> Iterator[str]:
    """Yield one message for each list of documents that differs."""
    ignore = expect.get("ignore", ())
    outputs = actual_outputs(expect, result, steps)
    for name, expected in expect.get("sent", {}).items():
        step = steps[name]
        actual = outputs["sent"][name]
        comparison = Comparison(
            [*ignore, *(_SET_BY_MAIL if step.type == "mail.send" else ())],
            are_rows=step.type.startswith("sql."),
        )
        yield from _message(f"{name} sent", comparison.differences(expected, actual))
    if "returned" in expect:
        differences = Comparison(ignore).differences(expect["returned"], outputs["returned"])
        yield from _message("the process returned", differences)


def actual_outputs(
    expect: Mapping[str, Any], result: RunResult, steps: Mapping[str, StepNode]
) -> dict[str, Any]:
    """Return the result's counterparts of the `sent` and `returned` that a case expects."""
    sent = {
        name: [
            document
            for effect in result.effects
            if effect.step == steps[name].path
            for document in _documents(effect, steps[name])
        ]
        for name in expect.get("sent", {})
    }
    outputs = {
        "sent": sent,
        "returned": [result.answer.body] if result.answer else result.documents,
    }
    return {name: value for name, value in outputs.items() if name in expect}


def _documents(effect: RecordedEffect, step: StepNode) -> list[Any]:
    """Return the documents in a request: its rows, its attachments, or its content."""
    if step.type.startswith("sql."):
        return effect.body if isinstance(effect.body, list) else [effect.body]
    content = effect.body.get("content") if isinstance(effect.body, dict) else None
    if not isinstance(content, bytes):
        return [effect.sent]
    if step.type != "mail.send":
        return [content]
    mail = email.message_from_bytes(content, policy=email.policy.default)
    parts = tuple(mail.iter_attachments()) or (mail.get_body() or mail,)
    return [part.get_payload(decode=True) for part in parts]


def _message(subject: str, differences: Iterable[str]) -> Iterator[str]:
    lines = list(differences)
    if len(lines) > _LINES_MAX:
        lines[_LINES_MAX:] = [f"... and {len(lines) - _LINES_MAX} more"]
    if lines:
        yield "\n  ".join([f"{subject} other data than expected:", *lines])

"""Respond with 422 if a listener's execution has failed on a value that its caller sent.

A sender retries after a 5xx and gives up after a 4xx, so every doubt leaves the status at 502.

Invariant: the response names a field of the request, and nothing of a step or a target.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import replace
from difflib import get_close_matches
from typing import Any, Final

from molecule.component.http import problems
from molecule.component.purposes import Purpose
from molecule.definition.analysis import request_paths
from molecule.definition.analysis.request_paths import Path
from molecule.definition.process.model import StepNode
from molecule.engine.protocol.failures import Failure, Suspect, decode_response
from molecule.engine.state.run_state import Run
from molecule.expression.field_paths import paths_read
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.runtime.failures.error_details import REQUEST_FIELD, REQUEST_PROBLEM
from molecule.model.runtime.failures.failure_causes import FailureCause

_NOT_A_NUMBER: Final = re.compile("must be a number|is not a number")
_ABSENT: Final = object()
_MISSING: Final = "is missing or null"


def attributed(run: Run, node: StepNode, document: Document, failure: Failure) -> Failure:
    """Return the failure with the field of the request that has caused it, if one has."""
    if failure.step not in ("", node.path) or not _is_request(run):
        return failure
    suspect = failure.suspect if node.members else suspect_of(node, [document], failure)
    fields = [_request_field(run, suspect, path) for path in suspect.paths] if suspect else []
    if suspect is None or not all(fields):
        return failure
    blame = {REQUEST_FIELD: fields[0], REQUEST_PROBLEM: suspect.problem}
    return replace(failure, details={**(failure.details or {}), **blame})


def suspect_of(node: StepNode, documents: Iterable[Document], failure: Failure) -> Suspect | None:
    """Return the first of a step's inputs that has the fault which its error describes."""
    for document in documents if failure.error_class is ErrorClass.DATA else ():
        paths, problem = _faults(node, document, failure) if document.fields else ([], "")
        if paths:
            return Suspect(node, document, paths, problem)
    return None


def respond(run: Run, failure: Failure) -> None:
    """Queue the 422 for a failed execution, unless any of its failures has another cause."""
    causes = run.refused_inputs if failure.code == "max_failed" else [failure]
    details = causes[0].details or {} if causes else {}
    if REQUEST_FIELD in details and len(run.refused_inputs) == run.dead_letter_count:
        field = details[REQUEST_FIELD]
        facts = {"in": "body", "field": field, "execution": run.facts.execution}
        detail = f"the body field {field} {details[REQUEST_PROBLEM]}"
        run.answer(problems.problem(422, "invalid_input", detail, definite=True, **facts))


def _is_request(run: Run) -> bool:
    facts = run.facts
    is_whole = not (facts.part_of or facts.begins_at or facts.is_shared) and len(run.inputs) == 1
    return is_whole and run.process.definition.trigger.capabilities.serves_api


def _faults(node: StepNode, document: Document, failure: Failure) -> tuple[list[Path], str]:
    """Return the paths in a step's input that its error is about, and their problem."""
    details, value = failure.details or {}, document.value
    cause, column = details.get("cause"), details.get("column", "")
    is_check = node.capabilities.purpose is Purpose.CHECK and node.capabilities.typed_settings
    if failure.code == "invalid" and is_check and failure.response:
        names = decode_response(failure.response)["column"].split(", ")
        return [tuple(name.split(".")) for name in names if name], "is invalid"
    if "expression" in details and _NOT_A_NUMBER.search(failure.message):
        read = dict.fromkeys(path for path, _ in paths_read(details["expression"]))
        words = [path for path in read if _is_word(_at(value, path))]
        quoted = [path for path in words if f'"{_at(value, path)}"' in failure.message]
        return list(quoted), "must be a number"
    if path := column and request_paths.of_column(node, column, document.fields or ()):
        sent = _at(value, path)
        if cause == FailureCause.NULL_VALUE and sent in (None, _ABSENT):
            return [path], _MISSING
        # A number that does not fit may as well show that the column has the wrong type.
        if cause == FailureCause.WRONG_TYPE and _is_word(sent):
            return [path], "has the wrong type"
    return [], ""


def _request_field(run: Run, suspect: Suspect, path: Path) -> str:
    """Return the field of the request of which a path is a copy, or an empty string."""
    node, document, problem = suspect.step, suspect.document, suspect.problem
    definition, body = run.process.definition, run.inputs[0].value
    source = request_paths.trace(definition.steps, node.path, path, document.id)
    if source is None:
        return ""
    sent, got = _at(body, source.path), _at(document.value, path)
    is_checked = definition.trigger.config.has("schema") and problem != "is invalid"
    if is_checked or (sent != got and not (sent is _ABSENT and got is None)):
        return ""  # A request that fits the listener's schema is as its caller was told to send it.
    is_wanted = source.is_named or problem != _MISSING or request_paths.mapping_setting(node)
    if sent is _ABSENT and (not is_wanted or any(_lookalikes(body, source.path))):
        return ""  # The column may be new, or the mapping may have misspelled the field.
    return "".join(f"[{x}]" if isinstance(x, int) else f".{x}" for x in source.path).lstrip(".")


def _at(value: Any, path: Path) -> Any:
    for step in path:
        if isinstance(value, dict):
            value = value.get(step, _ABSENT)
        elif isinstance(value, list) and isinstance(step, int) and 0 <= step < len(value):
            value = value[step]
        else:
            return _ABSENT
    return value


def _is_word(value: Any) -> bool:
    """Return whether a value is text that no notation makes a number, a date or an empty value."""
    return isinstance(value, str) and value.strip() != "" and not any(map(str.isdigit, value))


def _lookalikes(body: Any, path: Path) -> Iterator[str]:
    """Yield the keys anywhere in the body that resemble the first absent name of a path."""
    absent = next(path[n - 1] for n in range(1, len(path) + 1) if _at(body, path[:n]) is _ABSENT)
    at = max((n for n, step in enumerate(path, 1) if isinstance(step, int)), default=0)
    pending = [_at(body, path[:at])]  # The other items of a list have the name for their own.
    while pending:
        if isinstance(value := pending.pop(), dict):
            yield from get_close_matches(str(absent).lower(), map(str.lower, value), cutoff=0.8)
            pending += value.values()
        elif isinstance(value, list):
            pending += value

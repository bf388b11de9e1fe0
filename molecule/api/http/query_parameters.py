"""Validate query parameters, and describe them in the OpenAPI document.

Unknown, repeated and malformed parameters are rejected by name, because silently ignoring a filter
would return misleading results.
"""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from typing import Any

from starlette.requests import Request

from molecule.config import Limits
from molecule.definition.syntax import durations
from molecule.model.errors import InvalidInput, LimitExceeded
from molecule.model.operations.declaration.parameters import CURSOR, WAIT, Parameter, find_parameter
from molecule.model.runtime.execution_states import ExecutionState


def validate(
    request: Request, parameters: Sequence[Parameter], *, limits: Limits
) -> dict[str, str]:
    """Validate and return a request's query parameters, with times in milliseconds."""
    return validate_pairs(request.query_params.multi_items(), parameters, limits=limits)


def validate_pairs(
    pairs: Iterable[tuple[str, str]], parameters: Sequence[Parameter], *, limits: Limits
) -> dict[str, str]:
    """Validate the decoded names and values of a query string, as `validate` does."""
    accepted: dict[str, str] = {}
    unknown: list[str] = []
    for name, text in pairs:
        parameter = find_parameter(name, parameters)
        if parameter is None:
            unknown.append(name)
            continue
        if name in accepted:
            raise InvalidInput(f"query parameter {name} is specified more than once", field=name)
        # A cursor contains a row's key, which may be longer than any filter.
        if len(text) > limits.filter_length_max and parameter is not CURSOR:
            raise LimitExceeded(
                limit="filter_length_max", allowed=limits.filter_length_max, asked=len(text)
            )
        accepted[name] = _validate_value(text, name=name, kind=parameter.kind, limits=limits)
    if unknown:
        supported = ", ".join(parameter.name for parameter in parameters) or "none"
        message = f"unknown query parameter: {', '.join(sorted(unknown))} (supported: {supported})"
        raise InvalidInput(message, unknown_fields=sorted(unknown))
    return accepted


def wait_ms(accepted: Mapping[str, str]) -> int:
    """Return the requested wait in milliseconds, or 0 if there is none."""
    return int(accepted.get(WAIT.name, "0"))


def parameter_docs(parameters: Sequence[Parameter], *headers: str) -> dict[str, Any]:
    """Return the OpenAPI description of `parameters` and of the named request headers."""
    listed: list[dict[str, Any]] = [
        {
            "name": f"{parameter.name}NAME" if parameter.name.endswith(".") else parameter.name,
            "in": "query",
            "required": False,
            "description": parameter.doc,
            "schema": _schema(parameter.kind),
        }
        for parameter in parameters
    ]
    listed += [
        {"name": header, "in": "header", "required": False, "schema": {"type": "string"}}
        for header in headers
    ]
    return {"parameters": listed}


def _validate_value(text: str, *, name: str, kind: str, limits: Limits) -> str:
    if kind == "state":
        return _states(text, name)
    if kind == "instant":
        return str(_instant_ms(text, name))
    if kind == "duration":
        duration_ms = _duration_ms(text, name)
        if duration_ms > limits.wait_ms_max:
            raise LimitExceeded(limit="wait_ms_max", allowed=limits.wait_ms_max, asked=duration_ms)
        return str(duration_ms)
    if kind == "count":
        return str(_count(text, name=name, limits=limits))
    if kind == "flag" and text not in {"true", "false"}:
        raise InvalidInput(f"{name} must be true or false, not {text!r}", field=name)
    return text


def _states(text: str, name: str) -> str:
    states = [part.strip().upper() for part in text.split(",")]
    wrong = [part for part in states if part not in set(ExecutionState)]
    if wrong:
        supported = ", ".join(ExecutionState)
        raise InvalidInput(
            f"{name}: unknown state {wrong[0]!r} (valid states: {supported})", field=name
        )
    return ",".join(states)


def _instant_ms(text: str, name: str) -> int:
    if text.isdecimal() and len(text) <= 15:
        return int(text)
    try:
        instant = datetime.fromisoformat(text.replace(" ", "+"))
    except ValueError:
        instant = None
    if instant is None or instant.tzinfo is None:
        message = (
            f"{name} must be a timestamp with a time zone, such as 2026-01-31T12:00:00Z, or "
            "Unix milliseconds"
        )
        raise InvalidInput(message, field=name)
    # Clamp to 1: no data predates 1970, and 0 would mean no limit.
    return max(1, int(instant.timestamp() * 1000))


def _duration_ms(text: str, name: str) -> int:
    duration_ms = durations.milliseconds(text)
    if duration_ms is None:
        raise InvalidInput(
            f"{name} must be a duration such as 30s, 500ms or 1m, not {text!r}", field=name
        )
    return duration_ms


def _count(text: str, *, name: str, limits: Limits) -> int:
    if not text.isdecimal() or len(text) > 9 or int(text) == 0:
        raise InvalidInput(f"{name} must be a positive integer, not {text!r}", field=name)
    if int(text) > limits.page_size_max:
        raise LimitExceeded(limit="page_size_max", allowed=limits.page_size_max, asked=int(text))
    return int(text)


def _schema(kind: str) -> dict[str, Any]:
    if kind == "count":
        return {"type": "integer", "minimum": 1}
    if kind == "flag":
        return {"type": "boolean"}
    return {"type": "string"}

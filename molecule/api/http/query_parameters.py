"""Declare query parameters once, for both validation and the OpenAPI document.

Unknown, repeated and malformed parameters are rejected by name, because silently ignoring a filter
would return misleading results.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final

from starlette.requests import Request

from molecule.config import Limits
from molecule.definition.syntax import durations
from molecule.model.errors import InvalidInput, LimitExceeded
from molecule.model.runtime.execution_states import ExecutionState


@dataclass(frozen=True, slots=True)
class Parameter:
    """A query parameter. A name ending in `.` is a prefix: `track.` matches `track.NAME`."""

    name: str
    doc: str
    kind: str = "text"
    """One of `text`, `state`, `instant`, `duration`, `count` and `flag`."""


WAIT: Final = Parameter(
    "wait", "How long to wait for the execution to finish, such as `30s` or `500ms`.", "duration"
)
LIMIT: Final = Parameter("limit", "Maximum number of items per page.", "count")
CURSOR: Final = Parameter("cursor", "Pagination cursor: the `next` value of the previous page.")
FRESH: Final = Parameter(
    "fresh",
    "If `true`, the result includes everything committed before this request. Otherwise "
    "it comes from this node's replica, which may lag by up to one lease. If `false`, a node "
    "without a leader returns its last known state, marked with `stale_view`, instead of 503.",
    "flag",
)
PAGE: Final = (LIMIT, CURSOR, FRESH)
DEPLOYMENT_FILTERS: Final = (
    Parameter("environment", "Name of the environment."),
    Parameter("process", "Name of the process."),
    Parameter("search", "Text that the name of the process contains."),
)


def validate(
    request: Request, parameters: Sequence[Parameter], *, limits: Limits
) -> dict[str, str]:
    """Validate and return a request's query parameters, with times in milliseconds."""
    return validate_pairs(request.query_params.multi_items(), parameters, limits=limits)


def validate_pairs(
    pairs: Iterable[tuple[str, str]], parameters: Sequence[Parameter], *, limits: Limits
) -> dict[str, str]:
    """Validate the decoded names and values of a query string, as `validate` does."""
    exact = {item.name: item for item in parameters if not item.name.endswith(".")}
    accepted: dict[str, str] = {}
    unknown: list[str] = []
    for name, text in pairs:
        parameter = exact.get(name) or _match_prefix(name, parameters)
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


def _match_prefix(name: str, parameters: Sequence[Parameter]) -> Parameter | None:
    for parameter in parameters:
        prefix = parameter.name
        if prefix.endswith(".") and name.startswith(prefix) and name != prefix:
            return parameter
    return None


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

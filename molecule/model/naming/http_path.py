"""Validate and match HTTP listener paths such as `/orders/{order}`.

Process validation, the replicated path claims and the gateway's routing all use this module.

Invariant: two paths with the same canonical form match the same requests.
"""

import re
from collections.abc import Sequence
from typing import Final

LENGTH_MAX: Final = 256
SEGMENTS_MAX: Final = 16
ORIGINS_MAX: Final = 100
"""The most origins that a listener can list in `cors`."""
CAPTURE_PREFIX: Final = "/in/~test/"
"""Starts the URL of a test call, which a proxy forwards like that of a listener."""

_PARAMETER: Final = re.compile(r"\{([A-Za-z_][A-Za-z0-9_]*)\}")
_LITERAL: Final = re.compile(r"[A-Za-z0-9._~-]+")
_DOTS: Final = (".", "..")
_PREFIX: Final = re.compile(r"(/sites/[^/]+)?/in/")


def is_listener_request(path: str) -> bool:
    """Return whether a request's path addresses a listener of this cluster or of a site."""
    return _PREFIX.match(path) is not None


def validation_error(path: str) -> str:
    """Return why a listener path is invalid, or an empty string if it is valid."""
    if len(path) > LENGTH_MAX:
        return f"the path has {len(path)} characters, but at most {LENGTH_MAX} are allowed"
    if not path.startswith("/"):
        return "the path must start with /, as in /orders/{order}"
    parts = path[1:].split("/")
    if len(parts) > SEGMENTS_MAX:
        return f"the path has {len(parts)} segments, but at most {SEGMENTS_MAX} are allowed"
    for part in parts:
        if not _PARAMETER.fullmatch(part) and (part in _DOTS or not _LITERAL.fullmatch(part)):
            return (
                f"{part!r} is not a valid path segment: use letters, digits and . _ ~ -, or "
                "{name}"
            )
    names = [parameter[1] for part in parts if (parameter := _PARAMETER.fullmatch(part))]
    return "each path parameter must have a unique name" if len(set(names)) < len(names) else ""


def parameter_names(path: str) -> list[str]:
    """Return the names of a path's parameters, in order."""
    return _PARAMETER.findall(path)


def canonical_form(path: str) -> str:
    """Return `path` without parameter names. Equal results match the same requests."""
    return _PARAMETER.sub("{}", path)


def match(path: str, parts: Sequence[str]) -> dict[str, str] | None:
    """Return the path parameters if the decoded segments `parts` match `path`, else None."""
    patterns = path[1:].split("/")
    if len(patterns) != len(parts):
        return None
    parameters: dict[str, str] = {}
    for pattern, segment in zip(patterns, parts, strict=True):
        parameter = _PARAMETER.fullmatch(pattern)
        if parameter is not None and segment:
            parameters[parameter[1]] = segment
        elif pattern != segment:
            return None
    return parameters


def precedence(path: str) -> tuple[bool, ...]:
    """Return a sort key for matching paths: at the first difference, a literal segment wins."""
    return tuple(bool(_PARAMETER.fullmatch(part)) for part in path[1:].split("/"))

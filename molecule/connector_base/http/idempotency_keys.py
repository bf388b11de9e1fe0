"""Choose the idempotency key of a request: the step's own header, or else its effect key.

Invariant: the further requests of one effect have keys of their own, because a target repeats its
response to a key that it has seen.
"""

from collections.abc import Mapping
from typing import Final

from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.http.paging import page_suffix

HEADER: Final = "Idempotency-Key"


def with_key(headers: Mapping[str, str], call: CallContext, header: str = HEADER) -> dict[str, str]:
    """Return a step's headers with the key that this request sends."""
    if (name := _own_name(headers, header)) is None:
        return {**headers, header: call.effect_key}
    own = headers[name]
    return {**headers, name: own + page_suffix(call.effect_key) if own else call.effect_key}


def with_suffix(headers: Mapping[str, str], suffix: str) -> Mapping[str, str]:
    """Return the headers of a further request, whose effect key has this suffix."""
    name = _own_name(headers, HEADER)
    return {**headers, name: headers[name] + suffix} if name and headers[name] else headers


def cautions(settings: Config) -> tuple[str, ...]:
    """Return a warning if a connection sets the header."""
    if _own_name(settings.text_map("headers"), HEADER) is None:
        return ()
    return (f"{HEADER} is ignored, because all requests would share it; set it on each step",)


def _own_name(headers: Mapping[str, str], header: str) -> str | None:
    wanted = header.lower()
    for name in headers:
        if name.lower() == wanted:
            return name
    return None

"""Read the HTTP status of a failure, and recognise those that come from a gateway."""

from typing import Final

from molecule.engine.protocol.failures import Failure, decode_response

GATEWAY_CODES: Final = frozenset(f"http_{status}" for status in (502, 504, *range(520, 528), 530))
"""The statuses from 520 are Cloudflare's."""


def code_of(failure: Failure) -> str:
    """Return the code for an error's HTTP status, even if the connector uses its vendor's code."""
    if failure.code.startswith("http_") or not failure.response:
        return failure.code
    return f"http_{decode_response(failure.response).get('status')}"

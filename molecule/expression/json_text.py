"""Serialize document values to the JSON text that expression engines read.

An integer beyond 2^53 is rejected instead of rounded, because JSONata cannot represent it. Bytes
become base64 strings. Keys are sorted, as in checkpoints; otherwise `$serialize`, `$keys` and
`$each` would return different results after a crash.
"""

import base64
from typing import Any

import orjson

from molecule.expression.engine import ExpressionError
from molecule.model.document import Stored


def to_text(value: Any) -> str:
    """Serialize a value. Raises `ExpressionError` (code `input`) if JSONata cannot represent it."""
    try:
        option = orjson.OPT_STRICT_INTEGER | orjson.OPT_SORT_KEYS
        return orjson.dumps(value, default=_serialize_non_json, option=option).decode()
    except orjson.JSONEncodeError as error:
        message = str(error)
        if "53-bit" in message:
            message = (
                "an integer beyond 2^53 would lose digits in an expression; store it as a string"
            )
        elif error.__cause__ is not None:
            message = str(error.__cause__)
        raise ExpressionError(message, code="input", position=None, limit=False) from None


def to_exact_text(value: Any) -> str:
    """Serialize a value for a consumer that supports 64-bit integers. Raises `TypeError`."""
    return orjson.dumps(value, default=_serialize_non_json, option=orjson.OPT_SORT_KEYS).decode()


def _serialize_non_json(value: Any) -> str:
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, Stored):
        raise TypeError("stored content is too large to use in an expression; split it first")
    raise TypeError(f"a document cannot contain a value of type {type(value).__name__}")

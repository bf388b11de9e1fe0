"""Serialize document values to the JSON text that expression engines read.

Bytes become base64 strings. Keys are sorted, as in checkpoints; otherwise `$serialize`, `$keys`
and `$each` would return different results after a crash.
"""

import base64
from typing import Any

import orjson

from molecule.expression.backend import ExpressionError
from molecule.expression.precision import long_numbers
from molecule.model import error_text
from molecule.model.codec import lossless_json
from molecule.model.document import Stored
from molecule.model.types.exact_number import ExactNumber


def to_text(value: Any) -> str:
    """Serialize a value for an engine.

    Raises `ExpressionError` with the code `long_numbers.FOUND` if a number would lose digits, or
    with the code `input` if the value is not JSON.
    """
    try:
        option = orjson.OPT_STRICT_INTEGER | orjson.OPT_SORT_KEYS | orjson.OPT_PASSTHROUGH_SUBCLASS
        return orjson.dumps(value, default=_serialize_for_engine, option=option).decode()
    except orjson.JSONEncodeError as error:
        if isinstance(error.__cause__, ExpressionError) or "-bit range" in str(error):
            raise long_numbers.found() from None
        message = str(error.__cause__ or error)
        raise ExpressionError(message, code="input", position=None, limit=False) from None


def to_exact_text(value: Any) -> str:
    """Serialize a value for a consumer that supports integers of any size. Raises `TypeError`."""
    option = orjson.OPT_SORT_KEYS
    return lossless_json.dumps(value, default=_serialize_non_json, option=option).decode()


def _serialize_for_engine(value: Any) -> Any:
    if isinstance(value, ExactNumber):
        raise long_numbers.found()
    return lossless_json.comparable(value, _serialize_non_json)


def _serialize_non_json(value: Any) -> str:
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, Stored):
        raise TypeError("stored content is too large to use in an expression; split it first")
    raise TypeError(f"a document cannot contain {error_text.kind_of(value)}")

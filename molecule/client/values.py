"""Convert between Python values and documents without changing any number."""

import math
from collections.abc import Mapping
from decimal import Decimal
from typing import Any

from molecule.client.errors import ClientError
from molecule.model.codec import lossless_json
from molecule.model.types.exact_number import ExactNumber, exact_integer


def to_document(value: Any) -> Any:
    """Return `value` in the form that `lossless_json` writes. Raises `ClientError` if it cannot."""
    try:
        document = _with_exact_numbers(value)
        lossless_json.dumps(document)
    except (TypeError, ValueError, RecursionError) as error:
        raise ClientError(f"the value cannot be sent as JSON: {error.__cause__ or error}") from None
    return document


def from_document(value: Any) -> Any:
    """Return `value` with an `int` or a `Decimal` for each number that a float would round."""
    if isinstance(value, ExactNumber):
        return int(Decimal(value)) if value.lstrip("-").isdecimal() else Decimal(value)
    if isinstance(value, dict):
        return {name: from_document(item) for name, item in value.items()}
    return [from_document(item) for item in value] if isinstance(value, list) else value


def _with_exact_numbers(value: Any) -> Any:
    if isinstance(value, Decimal):
        return ExactNumber(str(value))
    if isinstance(value, int) and not isinstance(value, bool):
        return exact_integer(value)
    if isinstance(value, float) and not math.isfinite(value):
        raise ValueError(f"{value} is not a JSON number")
    if isinstance(value, Mapping):
        return {name: _with_exact_numbers(item) for name, item in value.items()}
    if isinstance(value, list | tuple):
        return [_with_exact_numbers(item) for item in value]
    return value

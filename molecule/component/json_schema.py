"""Compile a JSON Schema once and validate documents against it.

The library is imported on first use, because most processes have no schema.

Invariant: a schema never loads external references, and its patterns run in linear time.
"""

from contextlib import suppress
from decimal import Decimal
from functools import cached_property
from itertools import islice
from typing import Any, Final

from molecule.model.encoding.exact_number import ExactNumber
from molecule.model.errors import InvalidConfig

REASONS_MAX: Final = 20
"""The maximum number of validation errors reported for one document."""
_REASON_LENGTH_MAX: Final = 300


class Schema:
    """A compiled JSON Schema. The constructor raises `InvalidConfig` if the schema is invalid."""

    def __init__(self, schema: Any) -> None:
        if not isinstance(schema, dict | bool):
            raise InvalidConfig("must be a JSON Schema, written as a map")
        self._schema = schema
        self._validator  # noqa: B018 - reject an invalid schema early

    @property
    def source(self) -> Any:
        """The schema as it was written."""
        return self._schema

    def validation_errors(self, value: Any) -> list[str]:
        """Return the validation errors of `value` as `path: reason`; empty if it is valid."""
        with suppress(ValueError):  # The library does not know `ExactNumber`.
            return self._errors(value)
        try:
            return self._errors(_with_decimals(value))
        except ValueError as error:
            # The value contains bytes, which are not JSON and match no schema.
            return [_truncate(f"$: {error}")]

    def _errors(self, value: Any) -> list[str]:
        return [
            _truncate(f"{_json_path(error.instance_path)}: {error.message}")
            for error in islice(self._validator.iter_errors(value), REASONS_MAX)
        ]

    @cached_property
    def _validator(self) -> Any:
        from jsonschema_rs import RegexOptions, ValidationError, validator_for

        try:
            return validator_for(
                _with_decimals(self._schema), offline=True, pattern_options=RegexOptions()
            )
        except ValidationError as error:
            reason = " ".join(error.message.split())
            raise InvalidConfig(_truncate(f"is not a valid JSON Schema: {reason}")) from None
        except ValueError as error:
            reason = " ".join(str(error).split())
            raise InvalidConfig(_truncate(f"is not a valid JSON Schema: {reason}")) from None


def _with_decimals(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _with_decimals(item) for name, item in value.items()}
    if isinstance(value, list):
        return [_with_decimals(item) for item in value]
    return Decimal(value) if isinstance(value, ExactNumber) else value


def _json_path(path: list[str | int]) -> str:
    return "$" + "".join(f"[{part}]" if isinstance(part, int) else f".{part}" for part in path)


def _truncate(text: str) -> str:
    return text if len(text) <= _REASON_LENGTH_MAX else f"{text[:_REASON_LENGTH_MAX]}..."

"""Compile a JSON Schema once and validate documents against it.

The library is imported on first use, because most processes have no schema.

Invariant: a schema never loads external references, and its patterns run in linear time.
"""

import hashlib
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from copy import copy
from decimal import Decimal
from functools import cached_property
from itertools import islice
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Final

import orjson

from molecule.formats.schemas.mismatch import Mismatch, mismatch_error
from molecule.model.errors import InvalidConfig
from molecule.model.types.exact_number import ExactNumber, unspelled
from molecule.model.types.field_types import FieldTypes

if TYPE_CHECKING:
    from molecule.formats.schemas.conforming import Conformer
    from molecule.model.types.shapes import Shape

REASONS_MAX: Final = 20
"""The maximum number of validation errors reported for one document."""
_REASON_LENGTH_MAX: Final = 300
_MISSING_FIELD: Final = re.compile(r'"(.+)" is a required property')


class Schema:
    """A compiled JSON Schema. The constructor raises `InvalidConfig` if the schema is invalid."""

    name = ""
    """Empty for a schema that is written in a process file."""
    kind = "json_schema"
    files: Mapping[str, str] = MappingProxyType({})
    """The text of the repository files that the schema consists of, by path."""
    native: Any = None
    _refuses_formulas = False
    _checks_formats = False

    def __init__(self, schema: Any, *, checks_formats: bool = False) -> None:
        if not isinstance(schema, dict | bool):
            raise InvalidConfig("must be a JSON Schema, written as a map")
        self._schema, self._checks_formats = schema, checks_formats
        self._validator  # noqa: B018 - reject an invalid schema early

    @property
    def source(self) -> Any:
        """The schema as it was written."""
        return self._schema

    @cached_property
    def version(self) -> str:
        """A digest of the schema's files."""
        content = orjson.dumps(dict(self.files), option=orjson.OPT_SORT_KEYS)
        return hashlib.sha256(content).hexdigest()[:12] if self.files else "built-in"

    @cached_property
    def shape(self) -> "Shape":
        """The structure of the values that match."""
        from molecule.formats.schemas.json_schema_reader import from_json_schema

        return from_json_schema(self._schema)

    @cached_property
    def conformer(self) -> "Conformer":
        """The compiled shape, without the rules that only a JSON Schema can express."""
        from molecule.formats.schemas.conforming import Conformer

        return Conformer(self.shape, self.name)

    def conform(self, value: Any) -> Any:
        """Return the value converted without loss. Raises a `StepError` if it does not fit."""
        result, mismatches = self.attempt(value)
        if mismatches:
            raise mismatch_error(mismatches, self.name)
        return result

    def attempt(self, value: Any) -> tuple[Any, Sequence[Mismatch]]:
        """Return the conformed value, or else the unchanged value and its first mismatches."""
        result, mismatches = self.conformer.attempt(value)
        mismatches = mismatches or [
            Mismatch(tuple(path), instance, f"a valid value ({_truncate(reason)})")
            for path, instance, reason in self._violations(result)
        ]
        return value if mismatches else result, mismatches

    def types(self, value: Any) -> FieldTypes:
        """Return the declared types for the document of a conformed value."""
        return self.conformer.types(value)

    def validation_errors(self, value: Any) -> list[str]:
        """Return the validation errors of `value` as `path: reason`; empty if it is valid."""
        violations = self._violations(value)
        return [_truncate(f"{_json_path(path)}: {reason}") for path, _, reason in violations]

    def with_source(self, source: Any) -> "Schema":
        """Return another JSON Schema that is checked with the same options."""
        return Schema(source, checks_formats=self._checks_formats)

    def is_plainly_valid(self, value: Any) -> bool:
        """Return whether a value is valid, and False if it has a class that JSON lacks."""
        with suppress(ValueError):
            return bool(self._validator.is_valid(value))
        return False

    def invalid_indexes(self, values: Sequence[Any]) -> list[int]:
        """Return the positions of the values that break a rule of the JSON Schema as they are."""
        with suppress(ValueError):
            if all(map(self._validator.is_valid, values)):
                return []
        return [at for at, value in enumerate(values) if self._violations(value)]

    def first_error(self, value: Any) -> tuple[str, str] | None:
        """Return the field and the reason of the first validation error, if there is one."""
        for path, instance, reason in self._violations(value):
            missing = _MISSING_FIELD.fullmatch(reason)
            location = (*path, missing[1]) if missing else tuple(path)
            return Mismatch(location, instance, "").path, _truncate(reason)
        return None

    def _violations(self, value: Any) -> list[tuple[list[str | int], Any, str]]:
        with suppress(ValueError):  # The library knows no subclasses of numbers.
            return [] if self._validator.is_valid(value) else self._errors(value)
        try:
            return self._errors(_with_decimals(value))
        except ValueError as error:
            # The value contains bytes, which are not JSON and match no schema.
            return [([], value, str(error))]

    def _errors(self, value: Any) -> list[tuple[list[str | int], Any, str]]:
        return [
            (error.instance_path, error.instance, error.message)
            for error in islice(self._validator.iter_errors(value), REASONS_MAX)
        ]

    @cached_property
    def _validator(self) -> Any:
        from jsonschema_rs import RegexOptions, ValidationError, validator_for

        try:
            return validator_for(
                _with_decimals(self._schema),
                offline=True,
                pattern_options=RegexOptions(),
                validate_formats=self._checks_formats or None,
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
    return Decimal(value) if isinstance(value, ExactNumber) else unspelled(value)


def _json_path(path: list[str | int]) -> str:
    return "$" + "".join(f"[{part}]" if isinstance(part, int) else f".{part}" for part in path)


def _truncate(text: str) -> str:
    return text if len(text) <= _REASON_LENGTH_MAX else f"{text[:_REASON_LENGTH_MAX]}..."


def refusing_formulas(schema: Schema) -> Schema:
    """Return a copy that makes a CSV body with a field such as `="00123"` unreadable."""
    guarded = copy(schema)  # Other versions share a named schema.
    guarded._refuses_formulas = True  # noqa: SLF001 - extensions see a schema's public members
    return guarded


def refuses_formulas(schema: Schema | None) -> bool:
    """Return whether a schema is a result of `refusing_formulas`."""
    return schema is not None and schema._refuses_formulas  # noqa: SLF001

"""Convert the path and query parameters of a request to their declared types."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from molecule.connectors.http.listener.refusals import refusal
from molecule.formats.schemas import field_lists, scalars
from molecule.formats.schemas.conforming import Conformer
from molecule.formats.schemas.mismatch import MISSING, Mismatch
from molecule.model.errors import InvalidConfig
from molecule.model.naming import http_path
from molecule.model.types.field_types import Family
from molecule.model.types.shapes import Kind, Shape

_INTEGER_RANGE: Final = {"minimum": -(2**63), "maximum": 2**63 - 1}
"""Databases fail on wider integers, which would make a bad request look like a server error."""


class Parameter:
    """One parameter. `location` is `path` or `query`."""

    def __init__(self, name: str, written: Any, location: str) -> None:
        self.name, self.location, self.default = name, location, None
        if isinstance(written, dict):
            written = dict(written)
            self.default = written.pop("default", None)
        self.shape = _read_shape(name, written, is_in_path=location == "path")
        self._conformer = Conformer(self.shape)
        if self.default is not None:
            self.default, wrong = self._conformer.attempt(self.default)
            if wrong or self.shape.required:
                reason = wrong[0].reason if wrong else "a required parameter cannot have one"
                raise InvalidConfig(f"parameters.{name}.default: {reason}")

    def read(self, sent: Mapping[str, Any]) -> Any:
        """Return the parameter's value, which is None if it is absent. Raises `StepError`."""
        value, item = sent.get(self.name, MISSING), self.shape.innermost
        if value in (MISSING, None) and not self.shape.required:
            is_empty_list = self.default is None and self.shape.kind is Kind.LIST
            return [] if is_empty_list else self.default
        for each in value if isinstance(value, list) else (value,):
            if each is MISSING or not _is_well_formed(each, item.family):
                reason = Mismatch((), each, scalars.expectation(item)).reason
                raise refusal(self.location, self.name, reason)
            if isinstance(each, str) and "\0" in each:
                raise refusal(self.location, self.name, "it contains a NUL character")
        value, wrong = self._conformer.attempt(value)
        if wrong:
            raise refusal(self.location, self.name, wrong[0].reason)
        return value


def read_parameters(path: str, written: Any) -> tuple[Parameter, ...]:
    """Return a listener's parameters. An undeclared path parameter is text."""
    if not isinstance(written, dict | None):
        raise InvalidConfig("parameters: must map names to types, such as {id: integer}")
    in_path = dict.fromkeys(http_path.parameter_names(path), "text")
    return tuple(
        Parameter(name, each, "path" if name in in_path else "query")
        for name, each in (in_path | (written or {})).items()
    )


def _read_shape(name: str, written: Any, *, is_in_path: bool) -> Shape:
    try:
        shape = field_lists.from_data({"fields": {name: written}}).fields[name]
    except InvalidConfig as error:
        raise InvalidConfig(error.message.replace("fields.", "parameters.", 1)) from None
    item = shape if is_in_path or shape.items is None else shape.items
    if item.kind is not Kind.SCALAR:
        lists = "" if is_in_path else ", or a list such as {items: text}"
        raise InvalidConfig(f"parameters.{name}: must have a type such as text or integer{lists}")
    limits = _INTEGER_RANGE if item.family is Family.INTEGER else {}
    item = replace(item, nullable=False, constraints={**limits, **item.constraints})
    if shape.items is not None:
        return replace(shape, items=item, nullable=False)
    return replace(item, required=is_in_path or item.required)


def _is_well_formed(value: Any, family: Family) -> bool:
    """Refuse spellings that a file may use, but that the OpenAPI description does not allow."""
    if type(value) is not str or family in (Family.TEXT, Family.UNKNOWN):
        return True
    if family is Family.BOOLEAN:
        return value.lower() in ("true", "false")
    return value == value.strip()

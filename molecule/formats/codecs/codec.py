"""The interface that compiled Avro and Protobuf schemas share."""

from abc import ABC, abstractmethod
from collections.abc import Callable
from functools import cached_property
from typing import Any, Self

from molecule.formats.codecs.errors import Misfit
from molecule.formats.codecs.scalars import Convert
from molecule.formats.schemas.conforming import Conformer
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.mismatch import Mismatch, mismatch_error
from molecule.model.types.field_types import FieldTypes
from molecule.model.types.shapes import Shape

Decode = Callable[[Any], tuple[Any, FieldTypes]]
"""Returns a document's value and types. Raises `Misfit` or `Undecodable`."""


class Codec(ABC):
    """A compiled schema."""

    shape: Shape

    @abstractmethod
    def parse(self, content: bytes) -> Any:
        """Return the input of `converter` for one encoded value. Raises `Undecodable`."""

    @abstractmethod
    def resolver(self, reader: Self) -> Convert:
        """Return the function from a parsed value to the document value of `reader`."""

    @abstractmethod
    def serialize(self, value: Any) -> bytes:
        """Encode a document value. Raises `Misfit`."""

    @cached_property
    def _conformer(self) -> Conformer:
        return Conformer(self.shape)

    def types(self, value: Any) -> FieldTypes:
        """Return the declared types of a decoded value."""
        return self._conformer.types(value)

    def converter(self, schema: Schema | None) -> Decode:
        """Return the function from a parsed value to a document of the reader's schema, if any."""
        reader = self
        if schema is not None and isinstance(schema.native, type(self)):
            reader, schema = schema.native, None
        resolve, types = self.resolver(reader), (schema or reader).types

        def convert(parsed: Any) -> tuple[Any, FieldTypes]:
            value = resolve(parsed)
            if schema is not None:
                value, mismatches = schema.attempt(value)
                if mismatches:
                    location, wrong, expected = mismatches[0]
                    raise Misfit(wrong, expected).within(*location)
            return value, types(value)

        return convert

    def decoder(self, schema: Schema | None) -> Decode:
        """Like `converter`, for the bytes of one value."""
        convert = self.converter(schema)
        return lambda content: convert(self.parse(content))

    def encode(self, value: Any, schema: Schema | None = None) -> bytes:
        """Encode a value, which must also fit `schema`. Raises `StepError` (data)."""
        if schema is not None and schema.native is not self:
            value = schema.conform(value)
        try:
            return self.serialize(value)
        except Misfit as misfit:
            mismatch = misfit.mismatch
        except RecursionError:
            mismatch = Mismatch((), value, "a value that is nested less deeply")
        raise mismatch_error([mismatch], schema.name if schema else "")

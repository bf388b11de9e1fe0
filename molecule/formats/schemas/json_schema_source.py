"""Load a JSON Schema file as the source of a named schema."""

from collections.abc import Mapping

from molecule.component.conversions import plain_yaml
from molecule.formats.schemas import shape_limits
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.json_schema_reader import from_json_schema
from molecule.formats.schemas.sources import Loaded, text_of
from molecule.model.errors import InvalidConfig


def load(path: str, _options: Mapping[str, str], files: Mapping[str, bytes]) -> Loaded:
    """Read a JSON Schema that refers to no other file. Raises `InvalidConfig`."""
    text = text_of(path, files)
    try:
        data = plain_yaml.load(text)
        shape_limits.check(from_json_schema(data))  # Compiling an oversized schema is slow.
        schema = Schema(data)
    except InvalidConfig as error:
        raise InvalidConfig(f"{path}: {error.message}") from None
    return Loaded(schema.shape, {path: text}, schema)

"""The kinds of native file from which a schema file can derive its shape."""

from collections.abc import Mapping
from importlib import import_module
from typing import Any, Final, NamedTuple

from molecule.formats.schemas.shape_limits import FILE_BYTES_MAX
from molecule.model.errors import InvalidConfig
from molecule.model.types.shapes import Shape

FOLDER: Final = "schemas/"
BUILT_IN: Final = (
    *("x12-810", "x12-850", "x12-855", "x12-856"),
    *("edifact-desadv", "edifact-invoic", "edifact-orders"),
)
"""The EDI message schemas that need no file."""


class Loaded(NamedTuple):
    """The result of reading a native file."""

    shape: Shape
    files: Mapping[str, str]
    """The text of every file that was read, by repository path."""
    native: Any = None
    """The parsed source, for the format's reader and writer."""


class Source(NamedTuple):
    """A loader. Its module is imported on first use, and has a function like `load`."""

    module: str
    options: tuple[str, ...] = ()
    is_inline: bool = False
    """True if the schema file holds the source itself, instead of a path."""

    def load_inline(self, source: Any) -> Loaded:
        """Read a source that is written in the schema file. Raises `InvalidConfig`."""
        loaded: Loaded = import_module(self.module).load_inline(source)
        return loaded

    def load(self, path: str, options: Mapping[str, str], files: Mapping[str, bytes]) -> Loaded:
        """Read the file at a repository path, and its includes. Raises `InvalidConfig`."""
        loaded: Loaded = import_module(self.module).load(path, options, files)
        return loaded


SOURCES: Final = {
    "edi": Source("molecule.formats.edi.messages.source", is_inline=True),
    "json_schema": Source("molecule.formats.schemas.json_schema_source"),
    "avro": Source("molecule.formats.codecs.avro.schema"),
    "protobuf": Source("molecule.formats.codecs.protobuf.schema", ("message",)),
    "xsd": Source("molecule.formats.xml.xsd.source", ("element",)),
}
"""The loaders, by the key under which a schema file names its source."""


def content_of(path: str, files: Mapping[str, bytes]) -> bytes:
    """Return a file of the schemas folder. Raises `InvalidConfig`."""
    if not path.startswith(FOLDER) or path not in files:
        raise InvalidConfig(f"{path} is not a file in the repository's {FOLDER} folder")
    if len(files[path]) > FILE_BYTES_MAX:
        raise InvalidConfig(f"{path} is larger than {FILE_BYTES_MAX // 2**20} MiB")
    return files[path]


def text_of(path: str, files: Mapping[str, bytes]) -> str:
    """Return a UTF-8 file of the schemas folder. Raises `InvalidConfig`."""
    try:
        return content_of(path, files).decode("utf-8-sig")
    except UnicodeDecodeError:
        raise InvalidConfig(f"{path} is not valid UTF-8; save it in that encoding") from None

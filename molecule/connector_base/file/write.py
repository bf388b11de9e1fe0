"""The base class of the operations that write a file on a node, a file server or a bucket."""

import hashlib
from collections.abc import Mapping
from typing import Final

from molecule.component.batches.binary_fields import content_with_types
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Request, StepContext
from molecule.component.file_path_conflicts import (
    SAME_PATH,
    SAME_PATH_FIELD,
    FileOutput,
    fails_on_same_path,
)
from molecule.component.replacements import IF_INCOMPLETE, IF_INCOMPLETE_FIELD
from molecule.component.spec import Field
from molecule.component.writes import Writes, named_by
from molecule.connector_base.file.connector import check_name
from molecule.connector_base.file.path_style import PathStyle
from molecule.expression.places import as_content, within
from molecule.formats import writing
from molecule.formats.layouts import read_layout
from molecule.formats.records import CHARSETS, FORMATS
from molecule.formats.schema_field import SCHEMA, record_shape, schema_of
from molecule.model.document import Document, Stored
from molecule.model.effect import Effect, WriteKind
from molecule.model.errors import InvalidConfig

_HASH_LENGTH: Final = 16
_MEDIA_TYPES: Final = {
    **dict.fromkeys(("xml", "xhtml", "svg"), "application/xml"),
    **dict.fromkeys(("json", "jsonl"), "application/json"),
    **dict.fromkeys(("html", "htm"), "text/html"),
    **dict.fromkeys(("csv", "tsv"), "text/csv"),
    "hl7": "x-application/hl7-v2+er7",
}
ACROSS_FAILOVER: Final = (
    "The file is written again and renamed into place, with the same result. Unless `if_exists` "
    "is `replace`, a write that may have happened is not repeated."
)


FIELDS: Final[Mapping[str, Field]] = {
    "path": Field.template("Path of the file, relative to the connection root."),
    "content": Field.template("Content to write instead of the document.", required=False),
    "format": Field.choice(
        "Format of the file. If omitted, a string is written as text and bytes are unchanged. "
        "`auto` does the same, and writes null as an empty file.",
        (*FORMATS, "auto"),
        default="json",
    ),
    "charset": Field.choice(
        "Character encoding of the file. Ignored for JSON.", CHARSETS, default="utf-8"
    ).added_in("0.9.0", values=["cp932"]),
    "layout": Field.layout(),
    "schema": SCHEMA,
    SAME_PATH: SAME_PATH_FIELD,
    IF_INCOMPLETE: IF_INCOMPLETE_FIELD.added_in("0.9.0"),
}


class BaseWrite(CoreCapabilities):
    """Base class of the local and remote write operations."""

    handles_files = True
    effect = Effect.IDEMPOTENT
    default_output = "keep"
    paths = PathStyle()
    path_field = "path"
    recognizes_own_writes = False
    """Whether a repeated write can tell its own file from one that existed before."""

    def __init__(self, config: Config) -> None:
        self._path = within(config.template("path"), self.paths.place)
        self._content = config.optional_template("content")
        self._format = config.text("format")
        self._charset = config.text("charset")
        layout_format = "text" if self._format == "auto" else self._format
        self._schema = schema_of(config)
        self._layout = read_layout(layout_format, config.anything("layout"), self._schema)
        self._follows_value = self._format == "auto" or (
            config.is_omitted("format") and self._schema is None
        )
        self.fails_alone = self._schema is not None
        if self._schema is not None:
            self.input_shape = record_shape(layout_format, config.anything("layout"), self._schema)
        self._if_exists = config.optional_text("if_exists") or "replace"
        if self._if_exists == "append" and self._format == "avro":
            raise InvalidConfig("if_exists: an Avro file cannot be appended to; use `combine`")
        is_repeatable = self._if_exists == "replace" or self.recognizes_own_writes
        self.checks_same_path = is_repeatable and fails_on_same_path(config)
        self.writes = Writes(
            WriteKind.OVERWRITE if is_repeatable else WriteKind.APPEND,
            records=named_by("path", is_whole=self._if_exists == "replace"),
            is_private=self._path.includes("$execution.id"),
            key_sources=self._path.interpolated,
            only_creates=self._if_exists == "fail",
        )
        if not is_repeatable:
            self.effect = Effect.ONCE

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the file's path and its serialized content."""
        name = self.paths.normalize(self._path.text(document, context.names))
        check_name(name)
        takes_bytes = self._follows_value or self._format == "bytes"
        template = self._content
        if template is not None and (self._follows_value or self._format == "text"):
            suffix = name.rpartition(".")[2].lower()
            template = as_content(template, _MEDIA_TYPES.get(suffix, ""))
        value, types = content_with_types(
            template, document, context.names, takes_bytes=takes_bytes
        )
        if value is None and self._format == "auto":
            value = b""
        content: bytes | Stored = value
        format_ = writing.format_of(value) if self._follows_value else self._format
        body = {"path": name}
        if format_ != self._format:
            body["format"] = format_
        if format_ in ("bytes", "text") and value is None and document.value is None:
            value, format_ = b"", "bytes"  # An empty response becomes a null document.
        if not isinstance(value, Stored) or format_ != "bytes":
            content = writing.write(
                value,
                format_,
                charset=self._charset,
                layout=self._layout,
                types=types,
                schema=self._schema,
            )
        return Request(f"write {name}", {**body, "content": content})

    def file_output(self, request: Request) -> FileOutput:
        """Return the file that the request writes."""
        content = request.body["content"]
        if isinstance(content, Stored):
            content = " ".join(part.digest for part in content.parts).encode()
        return FileOutput(self.paths.comparable(request.body["path"]), content)


def temporary_name(key: str, name: str) -> str:
    """Return the temporary name of a file, which is the same for every attempt.

    The name depends on the path as well as the effect key, because a process may use one
    `effect_key` for several files.
    """
    digest = hashlib.sha256(f"{key}\0{name}".encode()).hexdigest()[:_HASH_LENGTH]
    return f".{digest}.part"

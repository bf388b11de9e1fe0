"""The `file.write` operation, and the logic that it shares with FTP and SFTP."""

import asyncio
import hashlib
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.file_output import (
    SAME_PATH,
    SAME_PATH_FIELD,
    FileOutput,
    fails_on_same_path,
)
from molecule.component.formats import writing
from molecule.component.formats.layouts import read_layout
from molecule.component.formats.records import CHARSETS, FORMATS
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connectors.file.connector import File, as_step_error, check_name
from molecule.connectors.file.directories import make_root, sync_parents
from molecule.model.document import Document
from molecule.model.effect import Effect

_HASH_LENGTH: Final = 16
_MODE: Final = 0o666


FIELDS: Final[Mapping[str, Field]] = {
    "path": Field.template("Path of the file, relative to the connection root."),
    "content": Field.template("Content to write instead of the document.", required=False),
    "format": Field.choice("Format of the file.", FORMATS, default="json"),
    "charset": Field.choice(
        "Character encoding of the file. Ignored for JSON.", CHARSETS, default="utf-8"
    ),
    "layout": Field.layout(),
    SAME_PATH: SAME_PATH_FIELD,
}


class BaseWrite:
    """Base class of the local and remote write operations."""

    effect = Effect.IDEMPOTENT
    default_output = "keep"
    path_field = "path"

    def __init__(self, config: Config) -> None:
        self._path = config.template("path")
        self._content = config.optional_template("content")
        self._format = config.text("format")
        self._charset = config.text("charset")
        self._layout = read_layout(self._format, config.anything("layout"))
        self.checks_same_path = fails_on_same_path(config)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the file's path and its serialized content."""
        name = self._path.text(document, context.names)
        check_name(name)
        value = self._content.value(document, context.names) if self._content else document.value
        content = writing.write(value, self._format, charset=self._charset, layout=self._layout)
        return Request(f"write {name}", {"path": name, "content": content})

    def file_output(self, request: Request) -> FileOutput:
        """Return the file that the request writes."""
        return FileOutput(request.body["path"], request.body["content"])


@operation(
    "file.write",
    Spec(
        summary="Write each document to its own file.",
        fields=FIELDS,
        effect=None,
        connection=True,
        errors=(
            "permanent: access denied. data: a value that the format cannot represent, "
            "path outside the root, or two documents with the same path (`same_path`). "
            "transient.definite: disk error."
        ),
        across_failover="The file is written again and renamed into place, with the same result.",
        example=Example(
            config="{type: file.write, connection: outbox, path: 'late/${flight}.json'}",
            given=({"flight": "UA15"},),
            gives=(
                (
                    "write late/UA15.json",
                    {"path": "late/UA15.json", "content": b'{"flight":"UA15"}'},
                ),
            ),
        ),
    ),
)
class FileWrite(BaseWrite):
    """Writes a temporary file and renames it, so readers never see a partial file."""

    overlap_hazard = "uses the same temporary file in every attempt"

    async def perform(self, client: File, request: Request, call: CallContext) -> Reply:
        """Write the file and make its content and name durable."""
        name, content = request.body["path"], request.body["content"]
        try:
            async with asyncio.timeout(call.timeout_s):
                temporary, path = await asyncio.to_thread(
                    _write_temporary, client, name, content, call.effect_key
                )
            call.before_send()
            _rename(temporary, path)
            await asyncio.to_thread(sync_parents, path, client.real_root)
        except OSError as error:
            raise as_step_error(error, name) from None
        return Reply(detail=f"{name}: {len(content)} bytes")


def temporary_name(key: str, name: str) -> str:
    """Return the temporary name of a file, which is the same for every attempt.

    The name depends on the path as well as the effect key, because a process may use one
    `effect_key` for several files.
    """
    digest = hashlib.sha256(f"{key}\0{name}".encode()).hexdigest()[:_HASH_LENGTH]
    return f".{digest}.part"


def _write_temporary(client: File, name: str, content: bytes, key: str) -> tuple[Path, Path]:
    make_root(client.real_root)
    path = client.resolve(name)
    path.parent.mkdir(parents=True, exist_ok=True)
    temporary = path.parent / temporary_name(key, name)
    # Do not truncate on open. A thread of an earlier attempt may resume late, which is harmless
    # only if it just writes the same bytes.
    with os.fdopen(os.open(temporary, os.O_WRONLY | os.O_CREAT, _MODE), "wb") as file:
        file.write(content)
        file.truncate()
        file.flush()
        os.fsync(file.fileno())
    return temporary, path


def _rename(temporary: Path, path: Path) -> None:
    # Run on the event loop, so that nothing can intervene between the fencing check and the rename.
    temporary.replace(path)

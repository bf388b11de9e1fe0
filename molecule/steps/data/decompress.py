"""The `data.decompress` step: decompress bytes up to a size limit."""

import struct
import zipfile
import zlib
from collections.abc import Iterable, Iterator
from contextlib import ExitStack
from functools import partial
from typing import Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import DataFlow, Extent, Records
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import data_error
from molecule.formats.compression.decompression import decompress
from molecule.formats.compression.zip_archives import (
    MEMBERS,
    decode_name,
    describe_no_match,
    is_data_file,
    is_selected,
    members_pattern,
)
from molecule.formats.records import UnreadableInput
from molecule.formats.streaming_split import part_of
from molecule.formats.text_encoding import CHARSETS, decode_text
from molecule.model import error_text
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.steps.data.compress import COMPRESSIONS
from molecule.steps.data.content import FROM, emit_result
from molecule.steps.data.stored_content import chunks_of, input_content, size_of, stored_if_large
from molecule.support.scratch_files import spooled

_BYTES_DEFAULT: Final = 16 * 1024 * 1024
_IN_MEMORY_BYTES_MAX: Final = 64 * 1024 * 1024
_BYTES_MAX: Final = 8 * 1024**3
_CORRUPTION_ERRORS: Final = (
    OSError, EOFError, ValueError, RuntimeError, struct.error, zlib.error, zipfile.BadZipFile,
    UnreadableInput,
)  # fmt: skip
"""The exceptions that the compression libraries raise for corrupt input."""
_PIECE_BYTES: Final = 8 * 1024
"""Decompressors copy their unused input after each stream, and there may be many small streams."""
_OUTPUT_BYTES: Final = 256 * 1024
_ENCRYPTED: Final = 0x41
_HAS_UTF8_NAME: Final = 0x800
_MEMBERS_MAX: Final = 10_000
_SUPPORTED_ZIP_METHODS: Final = (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED)


@step(
    "data.decompress",
    Spec(
        title="Decompress",
        icon="archive",
        search_terms=("unzip", "gunzip", "extract", "pdf", "factur-x", "zugferd"),
        summary="Decompress gzip, zip, bz2 or zlib data, or take the attachments out of a PDF.",
        fields={
            "as": Field.choice(
                "Compression format. `pdf` reads the attachments of a PDF.",
                (*COMPRESSIONS, "pdf"),
                default="gzip",
            ).added_in("0.9.0", values=("pdf",)),
            "members": MEMBERS,
            "with_names": Field.boolean(
                "Output one document `{name, content}` for each file of a zip archive or a PDF. "
                "Without this, exactly one file must match `members`."
            ),
            "charset": Field.choice(
                "Charset for turning the result into a string. By default, the output is bytes.",
                CHARSETS,
                required=False,
            ).added_in("0.9.0", values=["cp932"]),
            "bytes_max": Field.integer(
                "Maximum decompressed size in bytes. Exceeding it is a `limit` error. With a limit "
                "above 64 MiB, a large result is stored in parts, which rules out `charset` and "
                "`with_names`.",
                default=_BYTES_DEFAULT,
                minimum=1,
                maximum=_BYTES_MAX,
            ),
            "from": FROM,
        },
        errors=(
            "`data`: the input is corrupt, encrypted, or truncated, or a zip or PDF has no "
            "matching file, or several without `with_names`. "
            "`limit`: the decompressed data exceeds `bytes_max`."
        ),
        slow=True,
        by_row=True,
        example=Example(
            config="{type: data.decompress, as: zlib, charset: utf-8}",
            given=(bytes.fromhex("789c4b4cc404004fa60795"),),
            gives=((None, "a" * 20),),
        ),
    ),
)
class DataDecompress(CoreCapabilities, standard=True):
    """Decompresses content. Corrupt input produces no partial output."""

    data_flow = DataFlow(Extent.AS_INPUT, Records.SPLITS)
    purpose = Purpose.CONVERT
    uses_parts = True

    def __init__(self, config: Config) -> None:
        self._as = config.text("as")
        self._charset = config.optional_text("charset")
        self._bytes_max = config.integer("bytes_max")
        self._from = config.texts("from")
        is_pdf = self._as == "pdf"
        self._members = (
            config.optional_text("members") or "" if is_pdf else members_pattern(config, "as")
        )
        self._with_names = config.boolean("with_names")
        if self._with_names and self._as not in ("zip", "pdf"):
            raise InvalidConfig("with_names: requires `as: zip` or `as: pdf`")
        if self._bytes_max > _IN_MEMORY_BYTES_MAX and (self._with_names or self._charset):
            raise InvalidConfig(
                f"bytes_max: must be at most {_IN_MEMORY_BYTES_MAX} with `charset` or "
                "`with_names`, because their output is held in memory"
            )

    def process(self, document: Document, context: StepContext) -> Emit | list[Emit]:
        """Emit the decompressed bytes, or a string if `charset` is set."""
        packed = input_content(document, self._from)
        if not size_of(packed):
            raise data_error(f"as: not valid {self._as}: the input is empty", field="as")
        files, free_bytes = [], self._bytes_max
        try:
            with ExitStack() as stack:
                for name, chunks in self._files(chunks_of(packed, context), stack):
                    limited = self._limited(chunks, free_bytes)
                    if self._bytes_max > _IN_MEMORY_BYTES_MAX:
                        result = stored_if_large(limited, name or "the decompressed file", context)
                        return emit_result(document, result)
                    files.append((name, content := b"".join(limited)))
                    free_bytes -= len(content)
        except _CORRUPTION_ERRORS as error:
            reason = error if isinstance(error, UnreadableInput) else error_text.describe(error)
            raise data_error(f"as: not valid {self._as}: {reason}", field="as") from None
        if not self._with_names:
            return emit_result(document, self._decoded(*files[0]))
        return [
            Emit(
                None, part_of(document, at, {"name": name, "content": self._decoded(name, content)})
            )
            for at, (name, content) in enumerate(files)
        ]

    def _limited(self, chunks: Iterable[bytes], free_bytes: int) -> Iterator[bytes]:
        for chunk in chunks:
            free_bytes -= len(chunk)
            if free_bytes < 0:
                message = (
                    f"data.decompress: the output has more than {self._bytes_max} bytes (bytes_max)"
                )
                raise StepError(message, error_class=ErrorClass.LIMIT, field="bytes_max")
            yield chunk

    def _decoded(self, name: str, content: bytes) -> str | bytes:
        try:
            return decode_text(content, self._charset) if self._charset else content
        except StepError as error:
            if not self._with_names:
                raise
            raise data_error(f"{name}: {error.message}", field="charset") from None

    def _files(
        self, packed: Iterable[bytes], stack: ExitStack
    ) -> Iterator[tuple[str, Iterable[bytes]]]:
        """Yield the name and the decompressed chunks of each selected file."""
        if self._as == "pdf":
            from molecule.formats.compression.pdf_attachments import pdf_attachments

            pdf = stack.enter_context(spooled(packed))
            try:
                for name, content in pdf_attachments(
                    pdf, self._members, only_one=not self._with_names
                ):
                    yield name, (content,)
            except UnreadableInput as error:
                raise data_error(f"as: {error}", field="as") from None
            return
        if self._as != "zip":
            yield "", _decompress(packed, self._as)
            return
        archive = stack.enter_context(zipfile.ZipFile(stack.enter_context(spooled(packed))))
        for item in self._select(archive):
            # Other compression methods cannot be decompressed incrementally.
            if item.flag_bits & _ENCRYPTED or item.compress_type not in _SUPPORTED_ZIP_METHODS:
                raise ValueError(
                    f"{_name(item)} is encrypted or uses an unsupported compression method"
                )
            with archive.open(item) as file:
                yield _name(item), iter(partial(file.read, _OUTPUT_BYTES), b"")

    def _select(self, archive: zipfile.ZipFile) -> list[zipfile.ZipInfo]:
        items = [item for item in archive.infolist() if is_data_file(item.filename)]
        selected = [item for item in items if is_selected(_name(item), self._members)]
        if not selected:
            reason = describe_no_match([_name(item) for item in items], self._members)
            raise data_error(reason, field="members")
        if len(selected) > 1 and not self._with_names:
            raise data_error(
                f"the archive contains {len(selected)} files instead of one, starting with "
                f"{_name(selected[0])} and {_name(selected[1])}; select one with `members`, or "
                "set `with_names: true` to output all of them",
                field="members",
            )
        if len(selected) > _MEMBERS_MAX:
            message = (
                f"data.decompress: more than {_MEMBERS_MAX} files; select fewer with `members`"
            )
            raise StepError(message, error_class=ErrorClass.LIMIT, field="members")
        return selected


def _decompress(chunks: Iterable[bytes], form: str) -> Iterator[bytes]:
    pieces = (
        chunk[at : at + _PIECE_BYTES]
        for chunk in chunks
        for at in range(0, len(chunk), _PIECE_BYTES)
    )
    yield from decompress(pieces, "bzip2" if form == "bz2" else form)


def _name(item: zipfile.ZipInfo) -> str:
    if item.flag_bits & _HAS_UTF8_NAME:
        return item.filename
    return decode_name(item.filename.encode("cp437"))

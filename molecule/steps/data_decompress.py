"""The `data.decompress` step: decompress bytes up to a size limit."""

import bz2
import gzip
import io
import struct
import zipfile
import zlib
from typing import Final

from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import data_error
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.steps.data_charsets import CHARSETS, decoded
from molecule.steps.data_compress import COMPRESSIONS
from molecule.steps.data_content import FROM, bytes_of, handed_on

_BYTES_DEFAULT: Final = 16 * 1024 * 1024
_BYTES_MAX: Final = 64 * 1024 * 1024
_DAMAGED: Final = (
    OSError, EOFError, ValueError, RuntimeError, struct.error, zlib.error, zipfile.BadZipFile
)  # fmt: skip
"""The exceptions that the compression libraries raise for corrupt input."""
_PIECE_BYTES: Final = 1024
_ENCRYPTED: Final = 0x41
_PLAIN_FORMS: Final = (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED)


@step(
    "data.decompress",
    Spec(
        summary="Decompress gzip, single-file zip, bz2 or zlib data.",
        fields={
            "as": Field.choice("Compression format.", COMPRESSIONS, default="gzip"),
            "charset": Field.choice(
                "Charset for turning the result into a string. By default, the output is bytes.",
                CHARSETS,
                required=False,
            ),
            "bytes_max": Field.integer(
                "Maximum decompressed size in bytes. Exceeding it is a `limit` error.",
                default=_BYTES_DEFAULT,
                minimum=1,
                maximum=_BYTES_MAX,
            ),
            "from": FROM,
        },
        errors=(
            "`data`: the input is corrupt, encrypted, truncated or a zip with several files. "
            "`limit`: `bytes_max`."
        ),
        slow=True,
        example=Example(
            config="{type: data.decompress, as: zlib, charset: utf-8}",
            given=(bytes.fromhex("789c4b4cc404004fa60795"),),
            gives=((None, "a" * 20),),
        ),
    ),
)
class DataDecompress:
    """Decompresses content. Corrupt input produces no partial output."""

    def __init__(self, config: Config) -> None:
        self._as = config.text("as")
        self._charset = config.optional_text("charset")
        self._bytes_max = config.integer("bytes_max")
        self._from = config.texts("from")

    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit the decompressed bytes, or a string if `charset` is set."""
        del context
        packed = bytes_of(document, self._from)
        if not packed:
            raise data_error(f"as: not valid {self._as}: the input is empty", field="as")
        try:
            content = _unpacked(packed, self._as, self._bytes_max + 1)
        except _DAMAGED as error:
            raise data_error(f"as: not valid {self._as}: {error}", field="as") from None
        if len(content) > self._bytes_max:
            message = (
                f"data.decompress: the output has more than {self._bytes_max} bytes (bytes_max)"
            )
            raise StepError(message, error_class=ErrorClass.LIMIT, field="bytes_max")
        return handed_on(document, decoded(content, self._charset) if self._charset else content)


def _unpacked(packed: bytes, form: str, size: int) -> bytes:
    """Decompress the first `size` bytes, without ever holding more in memory."""
    match form:
        case "gzip":
            with gzip.GzipFile(fileobj=io.BytesIO(packed)) as file:
                return file.read(size)
        case "bz2":
            return _unpacked_streams(packed, size)
        case "zip":
            return _unzipped(packed, size)
        case _:
            machine = zlib.decompressobj()
            content = machine.decompress(packed, size)
            if len(content) < size and (not machine.eof or machine.unused_data):
                raise ValueError("the input is not exactly one complete stream")
            return content


def _unpacked_streams(packed: bytes, size: int) -> bytes:
    """Decompress concatenated bz2 streams.

    The standard library's reader is not used, because it ignores a corrupt stream after the first.
    """
    found: list[bytes] = []
    at = 0
    while size and not (at and _is_padding(packed, at)):
        machine = bz2.BZ2Decompressor()
        length = _PIECE_BYTES
        while size and not machine.eof:
            part = packed[at : at + length]
            if not part:
                raise EOFError("the input is truncated")
            found.append(machine.decompress(part, size))
            size -= len(found[-1])
            at += len(part) - len(machine.unused_data)
            # Unused input is copied, so start with small pieces in case there are many small
            # streams.
            length *= 2
    return b"".join(found)


def _is_padding(packed: bytes, at: int) -> bool:
    """Return whether the rest is empty or zero padding, which gzip also allows at the end."""
    return not packed[at : at + 1].strip(b"\0") and not packed[at:].strip(b"\0")


def _unzipped(packed: bytes, size: int) -> bytes:
    with zipfile.ZipFile(io.BytesIO(packed)) as archive:
        files = [item for item in archive.infolist() if not item.is_dir()]
        if len(files) != 1:
            raise ValueError(f"the archive contains {len(files)} files instead of one")
        (item,) = files
        # Other compression methods cannot be decompressed incrementally.
        if item.flag_bits & _ENCRYPTED or item.compress_type not in _PLAIN_FORMS:
            raise ValueError("the archive is encrypted or uses an unsupported compression method")
        with archive.open(item) as file:
            return file.read(size)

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
from molecule.steps.data.compress import COMPRESSIONS
from molecule.steps.data.content import FROM, emit_result, input_bytes
from molecule.steps.data.text_encoding import CHARSETS, decode_text

_BYTES_DEFAULT: Final = 16 * 1024 * 1024
_BYTES_MAX: Final = 64 * 1024 * 1024
_CORRUPTION_ERRORS: Final = (
    OSError, EOFError, ValueError, RuntimeError, struct.error, zlib.error, zipfile.BadZipFile
)  # fmt: skip
"""The exceptions that the compression libraries raise for corrupt input."""
_PIECE_BYTES: Final = 1024
_ENCRYPTED: Final = 0x41
_SUPPORTED_ZIP_METHODS: Final = (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED)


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
            "`data`: the input is corrupt, encrypted, truncated or a zip with several "
            "files. `limit`: the decompressed data exceeds `bytes_max`."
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
        packed = input_bytes(document, self._from)
        if not packed:
            raise data_error(f"as: not valid {self._as}: the input is empty", field="as")
        try:
            content = _decompress(packed, self._as, self._bytes_max + 1)
        except _CORRUPTION_ERRORS as error:
            raise data_error(f"as: not valid {self._as}: {error}", field="as") from None
        if len(content) > self._bytes_max:
            message = (
                f"data.decompress: the output has more than {self._bytes_max} bytes (bytes_max)"
            )
            raise StepError(message, error_class=ErrorClass.LIMIT, field="bytes_max")
        return emit_result(
            document, decode_text(content, self._charset) if self._charset else content
        )


def _decompress(packed: bytes, form: str, size: int) -> bytes:
    """Decompress the first `size` bytes, without ever holding more in memory."""
    match form:
        case "gzip":
            with gzip.GzipFile(fileobj=io.BytesIO(packed)) as file:
                return file.read(size)
        case "bz2":
            return _decompress_bz2(packed, size)
        case "zip":
            return _unzip(packed, size)
        case _:
            decompressor = zlib.decompressobj()
            content = decompressor.decompress(packed, size)
            if len(content) < size and (not decompressor.eof or decompressor.unused_data):
                raise ValueError("the input is not exactly one complete stream")
            return content


def _decompress_bz2(packed: bytes, size: int) -> bytes:
    """Decompress concatenated bz2 streams.

    The standard library's reader is not used, because it ignores a corrupt stream after the first.
    """
    chunks: list[bytes] = []
    offset = 0
    while size and not (offset and _is_padding(packed, offset)):
        decompressor = bz2.BZ2Decompressor()
        length = _PIECE_BYTES
        while size and not decompressor.eof:
            part = packed[offset : offset + length]
            if not part:
                raise EOFError("the input is truncated")
            chunks.append(decompressor.decompress(part, size))
            size -= len(chunks[-1])
            offset += len(part) - len(decompressor.unused_data)
            # Unused input is copied, so start with small pieces in case there are many small
            # streams.
            length *= 2
    return b"".join(chunks)


def _is_padding(packed: bytes, offset: int) -> bool:
    """Return whether the rest is empty or zero padding, which gzip also allows at the end."""
    return not packed[offset : offset + 1].strip(b"\0") and not packed[offset:].strip(b"\0")


def _unzip(packed: bytes, size: int) -> bytes:
    with zipfile.ZipFile(io.BytesIO(packed)) as archive:
        files = [item for item in archive.infolist() if not item.is_dir()]
        if len(files) != 1:
            raise ValueError(f"the archive contains {len(files)} files instead of one")
        (item,) = files
        # Other compression methods cannot be decompressed incrementally.
        if item.flag_bits & _ENCRYPTED or item.compress_type not in _SUPPORTED_ZIP_METHODS:
            raise ValueError("the archive is encrypted or uses an unsupported compression method")
        with archive.open(item) as file:
            return file.read(size)

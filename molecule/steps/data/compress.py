"""The `data.compress` step: compress a string or bytes."""

import bz2
import io
import zipfile
import zlib
from collections.abc import Iterable, Iterator
from typing import Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import CONVERTS
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import data_error
from molecule.formats.writers.callback_file import CallbackFile
from molecule.model.document import Document, Stored
from molecule.steps.data.content import FROM, emit_result
from molecule.steps.data.stored_content import chunks_of, gathered, written_content

COMPRESSIONS: Final = ("gzip", "zip", "bz2", "zlib")
_GZIP_WBITS: Final = 31
_LEVEL: Final = 6
_ZIP_EPOCH: Final = (1980, 1, 1, 0, 0, 0)


@step(
    "data.compress",
    Spec(
        title="Compress",
        icon="archive",
        search_terms=("zip", "gzip"),
        summary="Compress a string or bytes as gzip, single-file zip, bz2 or zlib.",
        fields={
            "as": Field.choice("Compression format.", COMPRESSIONS, default="gzip"),
            "name": Field.template("Name of the file inside a zip archive.", default="data"),
            "from": FROM,
        },
        errors="`data`: the input is not a string or bytes, or the zip file name is invalid.",
        slow=True,
        by_row=True,
        example=Example(
            config="{type: data.compress, as: bz2}",
            given=("abc",),
            gives=(
                (
                    None,
                    bytes.fromhex(
                        "425a6839314159265359648cbb73000000010038002000219819846177245385090648cbb730"
                    ),
                ),
            ),
        ),
    ),
)
class DataCompress(CoreCapabilities, standard=True):
    """Compresses content. Strings are encoded as UTF-8.

    The output contains no current timestamp, so a retry produces the same bytes.
    """

    data_flow = CONVERTS
    purpose = Purpose.CONVERT
    uses_parts = True

    def __init__(self, config: Config) -> None:
        self._as = config.text("as")
        self._name = config.template("name")
        self._from = config.texts("from")

    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit the compressed bytes."""
        content = written_content(document, self._from)
        chunks = chunks_of(content, context)
        if self._as != "zip":
            return emit_result(document, gathered(self._compress(chunks), content, context))
        member = _zip_member(self._name.text(document, context.names))
        if isinstance(content, Stored):
            member.file_size = content.size_bytes  # It decides whether the header needs ZIP64.
            return emit_result(document, gathered(_zip_stream(chunks, member), content, context))
        packed = io.BytesIO()
        with zipfile.ZipFile(packed, "w") as archive:
            archive.writestr(member, content)
        return emit_result(document, packed.getvalue())

    def _compress(self, chunks: Iterable[bytes]) -> Iterator[bytes]:
        wbits = _GZIP_WBITS if self._as == "gzip" else zlib.MAX_WBITS
        packer = bz2.BZ2Compressor() if self._as == "bz2" else zlib.compressobj(_LEVEL, wbits=wbits)
        yield from map(packer.compress, chunks)
        yield packer.flush()


def _zip_stream(chunks: Iterable[bytes], member: zipfile.ZipInfo) -> Iterator[bytes]:
    """Yield an archive whose sizes and checksum follow the file, because they are not known yet."""
    written: list[bytes] = []
    with (
        zipfile.ZipFile(CallbackFile(written.append), "w") as archive,
        archive.open(member, "w") as file,
    ):
        for chunk in chunks:
            file.write(chunk)
            yield from written
            written.clear()
    yield from written


def _zip_member(name: str) -> zipfile.ZipInfo:
    # The recipient may trust the name, so it must not escape their target directory.
    escapes = ".." in name.replace("\\", "/").split("/")
    if not name or name.endswith("/") or "\0" in name or escapes:
        raise data_error(f"name: {name!r} is not a valid file name", field="name")
    member = zipfile.ZipInfo(name, _ZIP_EPOCH)
    member.compress_type = zipfile.ZIP_DEFLATED
    return member

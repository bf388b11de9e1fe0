"""Take the attached files out of a PDF, such as the XML of a Factur-X or ZUGFeRD invoice."""

import logging
from collections.abc import Iterator
from typing import IO, Final

import pypdf

from molecule.formats.compression.zip_archives import is_selected
from molecule.formats.records import UnreadableInput

_STREAM_BYTES_MAX: Final = 64 * 1024 * 1024
_NAMES_SHOWN: Final = 10
_LIMITS: Final = pypdf.Configuration(
    brotli_maximum_output_length=_STREAM_BYTES_MAX,
    lzw_maximum_output_length=_STREAM_BYTES_MAX,
    run_length_maximum_output_length=_STREAM_BYTES_MAX,
    zlib_maximum_output_length=_STREAM_BYTES_MAX,
    embedded_files_maximum_count=1_000,
    jbig2dec_binary=None,  # A file must not make the worker start a program.
)
_DAMAGE: Final = (
    pypdf.errors.PyPdfError, pypdf.errors.DependencyError, ValueError, LookupError, TypeError,
    AttributeError, AssertionError, ArithmeticError, RuntimeError, OSError,
)  # fmt: skip
"""The library raises many different exceptions for a malformed file."""

# The library logs each flaw that it repairs, and quotes the file.
logging.getLogger("pypdf").setLevel(logging.CRITICAL)


def pdf_attachments(
    file: IO[bytes], pattern: str, *, only_one: bool
) -> Iterator[tuple[str, bytes]]:
    """Yield the name and the content of the selected attachments. Raises `UnreadableInput`."""
    try:
        with pypdf.apply_configuration(_LIMITS):
            named = [(_name(one), one) for one in pypdf.PdfReader(file).attachment_list]
        selected = [(name, one) for name, one in named if is_selected(name, pattern)]
        names = ", ".join(name for name, _ in named[:_NAMES_SHOWN]) or "none"
        if not selected:
            raise UnreadableInput(f"no attachment matches {pattern or '*'}; the PDF has: {names}")
        if only_one and len(selected) > 1:
            raise UnreadableInput(
                f"the PDF has several attachments: {names}; select one with `members`, or set "
                "`with_names: true` to output all of them"
            )
        for name, attachment in selected:
            with pypdf.apply_configuration(_LIMITS):
                content, size = attachment.content, attachment.size
            # The library returns the start of a damaged stream as if it were all of it.
            if size is not None and len(content) < size:
                raise UnreadableInput(f"{name} is damaged: it has {len(content)} of {size} bytes")
            yield name, content
    except pypdf.errors.FileNotDecryptedError:
        raise UnreadableInput("the PDF needs a password") from None
    except _DAMAGE as error:
        raise UnreadableInput(f"the PDF cannot be read: {error}") from None


def _name(attachment: pypdf.generic.EmbeddedFile) -> str:
    # A sender's folders must not end up in a path that a process builds from the name.
    name = str(attachment.alternative_name or attachment.name)
    return name.replace("\\", "/").rpartition("/")[2]

"""Decompression of intact and corrupt input, however it is split into chunks."""

import bz2
import io
import zipfile
from collections.abc import Iterator

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from molecule.formats.compression.decompression import decompress
from molecule.formats.records import UnreadableInput


class Stream(io.BytesIO):
    """An output that cannot go back, so that sizes stand behind the content."""

    def seekable(self) -> bool:
        return False


def zipped(*files: bytes, method: int = zipfile.ZIP_DEFLATED, streamed: bool = False) -> bytes:
    out = Stream() if streamed else io.BytesIO()
    with zipfile.ZipFile(out, "w", method) as archive:
        for at, content in enumerate(files):
            archive.writestr(zipfile.ZipInfo(f"{at}.csv"), content, method)
    return out.getvalue()


def large_zipped(content: bytes) -> bytes:
    out = Stream()
    with (
        zipfile.ZipFile(out, "w", zipfile.ZIP_DEFLATED) as archive,
        archive.open("a", "w", force_zip64=True) as file,
    ):
        file.write(content)
    return out.getvalue()


def plain(packed: bytes, compression: str, size: int = 7) -> bytes:
    pieces: Iterator[bytes] = (packed[at : at + size] for at in range(0, len(packed), size))
    return b"".join(decompress(pieces, compression))


@settings(deadline=None)
@given(st.binary(max_size=300), st.integers(1, 50))
def test_compressed_content_round_trips_in_any_chunk_size(content: bytes, size: int) -> None:
    assert plain(bz2.compress(content) + bz2.compress(b"more"), "bzip2", size) == content + b"more"
    for streamed in (False, True):
        assert plain(zipped(content, streamed=streamed), "zip", size) == content
        for tail in (b"", b"PK\7\x08" + bytes(20)):
            stored = zipped(content + tail, method=zipfile.ZIP_STORED, streamed=streamed)
            assert plain(stored, "zip", size) == content + tail
    assert plain(large_zipped(content), "zip", size) == content


def test_a_file_may_lie_in_a_folder() -> None:
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        archive.writestr("export/", "")
        archive.writestr("export/day/", "")
        archive.writestr("export/day/a.csv", "a\n1\n")
    assert plain(packed.getvalue(), "zip") == b"a\n1\n"


@pytest.mark.parametrize("streamed", [False, True])
def test_truncated_input_is_unreadable(streamed: bool) -> None:
    content = b"hello " * 20
    for packed, compression in (
        (bz2.compress(content), "bzip2"),
        (zipped(content, streamed=streamed), "zip"),
    ):
        end = packed.index(b"PK\1\2") + 4 if compression == "zip" else len(packed)
        for length in range(end):
            with pytest.raises(UnreadableInput, match=r"is truncated|is empty"):
                plain(packed[:length], compression)


def changed(packed: bytes, at: int, to: int) -> bytes:
    return packed[:at] + bytes([to]) + packed[at + 1 :]


@pytest.mark.parametrize(
    ("packed", "reason"),
    [
        (zipped(), "not a zip archive, or the archive is empty"),
        (b"hello" * 20, "not a zip archive, or the archive is empty"),
        (changed(zipped(b"a"), 6, 1), "encrypted zip archives are not supported"),
        (
            zipped(b"a", method=zipfile.ZIP_LZMA),
            "unsupported compression method or variant .method 14",
        ),
        (
            changed(zipped(b"a", method=zipfile.ZIP_STORED), 6, 8),
            "the zip archive is truncated",
        ),
        (changed(zipped(b"abc", method=zipfile.ZIP_STORED), 36, 0), "corrupt"),
    ],
)
def test_an_unreadable_archive_is_explained(packed: bytes, reason: str) -> None:
    with pytest.raises(UnreadableInput, match=reason):
        plain(packed, "zip")


def test_a_packed_bomb_is_read_in_bounded_pieces() -> None:
    content = b"\0" * 20_000_000
    for packed, compression in ((zipped(content), "zip"), (bz2.compress(content), "bzip2")):
        sizes = [len(piece) for piece in decompress([packed], compression)]
        assert (sum(sizes), max(sizes) <= 256 * 1024) == (len(content), True)


def test_invalid_bzip2_data_is_reported() -> None:
    with pytest.raises(UnreadableInput, match="invalid bzip2 data"):
        plain(b"hello", "bzip2")

"""`data.*`: texts and bytes changed, damage refused, bombs and endless patterns stopped."""

import bz2
import gzip
import io
import zipfile
import zlib
from typing import Any

import pytest

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.components.builders import a_context, a_document, a_step

ANY_BYTES = bytes(range(256))


def made(config: str, value: Any) -> Any:
    emitted = a_step(f"{{type: data.{config}}}").component.process(a_document(value), a_context())
    return emitted.document.value


def refused(config: str, value: Any, told: str, class_: ErrorClass = ErrorClass.DATA) -> None:
    with pytest.raises(StepError, match=told) as raised:
        made(config, value)
    assert raised.value.error_class is class_


@pytest.mark.parametrize("form", ["base64", "base64url", "hex"])
def test_encoding_and_decoding_round_trip(form: str) -> None:
    for length in range(5):
        written = made(f"encode, as: {form}", ANY_BYTES[251 - length :])
        assert isinstance(written, str)
        assert made(f"decode, as: {form}", written) == ANY_BYTES[251 - length :]


def test_a_part_of_a_url_keeps_no_letter_that_means_something_there() -> None:
    assert made("encode, as: url", "a b/ü?&+=") == "a%20b%2F%C3%BC%3F%26%2B%3D"
    assert made("decode, as: url", "a%20b%2F%C3%BC+") == "a b/ü+"
    assert made("decode, as: url, charset: iso-8859-1", "%FC") == "ü"


def test_escapes_of_html_and_xml() -> None:
    text = '<a href="x">Ben & Jerry\'s</a>'
    for form in ("html", "xml"):
        written = made(f"encode, as: {form}", text)
        assert written == "&lt;a href=&quot;x&quot;&gt;Ben &amp; Jerry&#x27;s&lt;/a&gt;"
        assert made(f"decode, as: {form}", written) == text
    assert made("decode, as: html", "&euro;&nbsp;5") == "€\xa05"
    assert made("decode, as: xml", "&#8364;&apos;&#x1F600;") == "€'😀"


@pytest.mark.parametrize(
    ("form", "wrong"),
    [
        ("base64", "YWJ"),
        ("base64", "YWJj*"),
        ("base64", "YQ==YQ=="),
        ("base64", "a-_b"),
        ("base64url", "a+/b"),
        ("base64url", "a"),
        ("hex", "abc"),
        ("hex", "zz"),
        ("url", "100%"),
        ("url", "%FF"),
        ("xml", "&euro;"),
        ("xml", "a & b"),
        ("xml", "&#0;"),
        ("xml", "&#x110000;"),
        ("xml", "&#xD800;"),
    ],
)
def test_malformed_encoded_input_is_refused(form: str, wrong: str) -> None:
    refused(f"decode, as: {form}", wrong, "as: not|not valid utf-8")


def test_line_ends_inside_of_base64_are_passed_over() -> None:
    assert made("decode, as: base64, charset: ascii", "YW\r\nJj\n") == "abc"


def test_xml_is_never_given_what_it_cannot_hold() -> None:
    refused("encode, as: xml", "a\x00b", r"XML does not allow the character '\\x00'")


@pytest.mark.parametrize("form", ["gzip", "zip", "bz2", "zlib"])
def test_packing_is_undone_and_gives_the_same_bytes_each_time(form: str) -> None:
    packed = made(f"compress, as: {form}", ANY_BYTES * 9)
    assert packed == made(f"compress, as: {form}", ANY_BYTES * 9)
    assert made(f"decompress, as: {form}", packed) == ANY_BYTES * 9
    assert made(f"decompress, as: {form}", made(f"compress, as: {form}", b"")) == b""


@pytest.mark.parametrize("form", ["gzip", "zip", "bz2", "zlib"])
def test_damaged_or_cut_packages_are_refused(form: str) -> None:
    packed = made(f"compress, as: {form}", ANY_BYTES * 9)
    for wrong in (b"", b"nothing of it", packed[:-5], packed[: len(packed) // 2]):
        refused(f"decompress, as: {form}", wrong, f"as: not valid {form}")
    for at in range(len(packed)):
        damaged = packed[:at] + bytes([packed[at] ^ 0xFF]) + packed[at + 1 :]
        try:
            made(f"decompress, as: {form}", damaged)
        except StepError as error:
            assert error.error_class in {ErrorClass.DATA, ErrorClass.LIMIT}  # noqa: PT017 - one or none


@pytest.mark.parametrize("form", ["gzip", "zip", "bz2", "zlib"])
def test_a_bomb_is_not_unpacked(form: str) -> None:
    packed = made(f"compress, as: {form}", b"\0" * 1_000_000)
    assert len(packed) < 2_000
    assert len(made(f"decompress, as: {form}, bytes_max: 1000000", packed)) == 1_000_000
    result = r"more than 999999 bytes \(bytes_max\)"
    refused(f"decompress, as: {form}, bytes_max: 999999", packed, result, ErrorClass.LIMIT)


def test_files_of_several_parts_are_unpacked_whole() -> None:
    assert made("decompress", gzip.compress(b"a") + gzip.compress(b"b")) == b"ab"
    assert made("decompress, as: bz2", bz2.compress(b"a") + bz2.compress(b"b")) == b"ab"
    refused(
        "decompress, as: zlib", zlib.compress(b"a") + b"more", "not exactly one complete stream"
    )
    for form, module in (("gzip", gzip), ("bz2", bz2)):
        packed = module.compress(b"a" * 9) + module.compress(b"b" * 9)
        assert made(f"decompress, as: {form}", packed + bytes(3)) == b"a" * 9 + b"b" * 9
        for at in (len(packed) // 2, len(packed) - 6):
            damaged = packed[:at] + bytes([packed[at] ^ 0xFF]) + packed[at + 1 :]
            refused(f"decompress, as: {form}", damaged, f"not valid {form}")


def test_the_files_of_a_zip_are_selected_or_output_with_their_names() -> None:
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        archive.writestr("folder/", "")
        archive.writestr("folder/a.txt", "a")
        archive.writestr("__MACOSX/folder/._a.txt", "metadata")
    assert made("decompress, as: zip, charset: utf-8", packed.getvalue()) == "a"
    with zipfile.ZipFile(packed, "a") as archive:
        archive.writestr("b.txt", "b")
    refused("decompress, as: zip", packed.getvalue(), "the archive contains 2 files instead of one")
    assert made("decompress, as: zip, members: 'b*'", packed.getvalue()) == b"b"
    refused(
        "decompress, as: zip, members: '*.csv'", packed.getvalue(), "contains folder/a.txt, b.txt"
    )
    each = "{type: data.decompress, as: zip, with_names: true, charset: utf-8, bytes_max: %d}"
    files = a_step(each % 2).component.process(a_document(packed.getvalue()), a_context())
    assert [file.document.value for file in files] == [
        {"name": "folder/a.txt", "content": "a"},
        {"name": "b.txt", "content": "b"},
    ]
    with pytest.raises(StepError, match="more than 1 bytes"):
        a_step(each % 1).component.process(a_document(packed.getvalue()), a_context())
    named = a_step("{type: data.compress, as: zip, name: '${n}.txt', from: t}").component
    for name in ("../a", "a/../../b", "..\\a"):
        with pytest.raises(StepError, match="is not a valid file name"):
            named.process(a_document({"n": name, "t": "x"}), a_context())
    emitted = named.process(a_document({"n": 7, "t": "x"}), a_context())
    assert zipfile.ZipFile(io.BytesIO(emitted.document.value)).namelist() == ["7.txt"]


def test_charsets_are_read_and_written_without_a_loss() -> None:
    assert made("charset, read: utf-8", b"\xef\xbb\xbfa") == "a"
    assert made("charset, read: utf-16", b"\xfe\xff\x00a") == "a"
    for charset in ("utf-16le", "utf-16be", "gb18030"):
        assert made(f"charset, read: {charset}", "\ufeffa".encode(charset)) == "a"
    assert made("charset, write: utf-16", "a") == b"\xff\xfea\x00"
    assert made("charset, read: ibm273, write: utf-8", b"\xc1\x81") == b"Aa"
    refused("charset, read: utf-8", b"ab\xff", "not valid utf-8 at byte 2")
    refused("charset, write: ascii", "5 €", "ascii cannot represent '€'")
    assert made("charset, write: ascii, on_unmappable: replace", "5 €") == b"5 ?"


def test_hashes_are_written_as_asked() -> None:
    assert made("hash, as: md5_checksum, encoding: base64", b"") == "1B2M2Y8AsgTpgAmY7PhCfg=="
    assert len(made("hash, as: sha512", "ü")) == 128


def test_replace_works_in_a_single_pass_and_prefers_longer_matches() -> None:
    assert made("replace, texts: {a: b, b: a, ab: x}", "a b ab") == "b a x"


def test_a_pattern_may_hold_slashes_and_brackets() -> None:
    assert made("replace, pattern: 'a/b[/(]', with: '\"$0\"'", "a/b( a/b/") == '"a/b(" "a/b/"'
    assert made("replace, pattern: 'x\\\\/', ignore_case: true", "aX\\/b") == "ab"
    assert made("replace, pattern: '[^\\]a]+]', with: '-'", "xx]a]yy") == "-a]yy"


def test_a_pattern_that_would_never_end_is_stopped() -> None:
    endless = "replace, pattern: '(a|aa)+$', with: x"
    refused(endless, "a" * 80 + "!", "pattern: .*took longer", ErrorClass.LIMIT)


def test_a_result_that_would_grow_without_bounds_is_not_made() -> None:
    grows = f"replace, texts: {{a: {'b' * 10_000}}}"
    refused(grows, "a" * 10_000, "more than 16777216 characters", ErrorClass.LIMIT)


def test_parts_of_a_document_are_found_by_name() -> None:
    assert made("hash, from: [a, 'b.c']", {"a": {"b.c": b""}})[:8] == "e3b0c442"
    refused("hash, from: [a, b]", {"a": {}}, "the document has no field a / b")
    refused("hash", {"a": 1}, "from: must be a string or bytes, but is")
    refused("replace, texts: {a: b}", b"a", "from: must be a string, but is bytes")


def test_a_misspelled_step_type_is_refused() -> None:
    with pytest.raises(AssertionError, match=r"unknown step type data\.hsah"):
        a_step("{type: data.hsah}")


@pytest.mark.parametrize(
    ("config", "told"),
    [
        ("charset", "needs read, write or both"),
        ("decode, as: html, charset: utf-8", "converts strings to strings"),
        ("replace", "needs exactly one of texts and pattern"),
        ("replace, texts: {a: b}, pattern: a", "needs exactly one of texts and pattern"),
        ("replace, texts: {'': b}", "no key of texts may be empty"),
        ("replace, pattern: '(a'", "is not a valid JavaScript regular expression"),
    ],
)
def test_settings_that_make_no_sense_are_refused(config: str, told: str) -> None:
    with pytest.raises(AssertionError, match=told):
        a_step(f"{{type: data.{config}}}")

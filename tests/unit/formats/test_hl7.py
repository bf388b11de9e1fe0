"""HL7 v2 as a format, with the `hl7` library as a second opinion."""

import json
import random

import hl7
import pytest

from molecule.formats.format_detection import detect_format
from molecule.formats.hl7.original_formatting import without_escapes
from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import BadRecord, ReadOptions, UnreadableInput
from molecule.formats.writing import write
from molecule.model.errors import StepError
from molecule.model.types.conversions import converter

HEADER = "MSH|^~\\&|LAB|NORTH|EHR|NORTH|20260301120000||ORU^R01|7|P|2.5"
RESULT = (
    f"{HEADER}\r"
    'PID|1||42^^^NORTH&1.2.3&ISO^MR~~77||M\\T\\M^Zoë||""\r'
    "OBR|1\rOBX|1|ST|||a\\F\\b\\S\\c\\R\\d\\E\\e\rNTE|1||fasting\rOBR|2\rOBX|1|NM|||5.4\r"
)


def records(content, charset="utf-8", layout=None, **options):
    content = content.encode() if isinstance(content, str) else content
    chunks = [content[at : at + 7] for at in range(0, len(content), 7)]
    return list(
        read(chunks, ReadOptions("hl7", charset, layout=read_layout("hl7", layout), **options))
    )


def message(content, **options):
    (record,) = records(content, **options)
    return record.value


def written(value, **layout):
    return write(value, "hl7", layout=read_layout("hl7", layout))


def test_values_agree_with_the_hl7_library():
    ours, theirs = message(RESULT), hl7.parse(RESULT)
    patient = ours["PID"][0]
    assert patient["f3"][0]["c4_2"] == theirs["PID.F3.R1.C4.S2"] == "1.2.3"
    assert patient["f3"][2]["c1"] == theirs["PID.F3.R3"] == "77"
    assert patient["f5"][0]["c1"] == theirs["PID.F5.R1.C1"] == "M&M"
    assert ours["OBX"][0]["f5"][0]["c1"] == theirs["OBX.F5"] == "a|b^c~d\\e"
    assert ours["MSH"][0]["f10"][0]["c1"] == theirs["MSH.F10"] == "7"
    assert patient["f7"] == [{"c1": None, "iso": None}]
    assert "f6" not in patient


@pytest.mark.parametrize("field", ["a", "a~b", "a^b", "a&b", "a&b^c~d"])
def test_a_path_does_not_depend_on_the_rest_of_the_field(field):
    assert message(f"{HEADER}\rPID|{field}")["PID"][0]["f1"][0]["c1"] == "a"


@pytest.mark.parametrize("layout", [None, {"below": {"OBR": ["OBX"], "OBX": ["NTE"]}}])
def test_a_message_is_written_back_unchanged_even_with_sorted_keys(layout):
    value = dict(sorted(message(RESULT, layout=layout).items()))
    assert written(value) == RESULT.encode()
    if layout:
        assert value["OBR"][0]["OBX"][0]["NTE"][0]["f3"] == [{"c1": "fasting"}]
        assert "OBX" not in value


@pytest.mark.parametrize(
    "content",
    [
        RESULT.replace("\r", " \n").encode(),
        RESULT.replace("\r", "\r\n\r\n").encode("utf-8-sig"),
        RESULT.encode("utf-16"),
        b"\x0b" + RESULT.encode() + b"\x1c\r",
    ],
)
def test_line_endings_marks_and_frames_do_not_matter(content):
    value = message(content)
    value["MSH"][0]["f2"][0].pop("spelling", None)
    assert value == message(RESULT)


@pytest.mark.parametrize("text", ["a\rPID|x", "a\nb", '""', "\x1c\x0b", "\\F\\", "^~&#"])
@pytest.mark.parametrize("delimiters", ["|^~\\&", "!@%$*#"])
def test_text_stays_text(text, delimiters):
    content = written({"MSH": {"f10": 1}, "NTE": {"f3": text}}, delimiters=delimiters)
    assert len(hl7.parse(content.decode())) == 2
    assert b"\x1c" not in content
    [note] = message(content)["NTE"]
    assert without_escapes(note) == {"position": 2, "f3": [{"c1": text}]}


def test_a_line_feed_inside_a_field_is_data_if_segments_end_with_cr():
    assert message(f"{HEADER}\rNTE|1||a\nb\r")["NTE"][0]["f3"][0]["c1"] == "a\nb"


def test_each_message_has_the_charset_of_its_msh_18():
    cyrillic = f"{HEADER}||||||8859/5\rPID|Иван\r".encode("iso-8859-5")
    content = cyrillic + f"{HEADER}||||||UNICODE UTF-8\rPID|Zoë\r".encode()
    values = [record.value for record in records(content)]
    assert [value["PID"][0]["f1"][0]["c1"] for value in values] == ["Иван", "Zoë"]
    assert written(values) == content
    with pytest.raises(StepError, match="set MSH-18"):
        written({**values[0], "PID": {"f1": "ë"}})


def test_batch_files_keep_their_headers_and_check_their_counts():
    content = f"FHS|^~\\&|LAB\rBHS|^~\\&|A\r{RESULT * 2}BTS|2\rBHS|^~\\&|B\r{RESULT}BTS|1\rFTS|2\r"
    values = [record.value for record in records(content)]
    assert [value["BHS"][0]["f3"][0]["c1"] for value in values] == ["A", "A", "B"]
    assert written(values) == content.encode()
    assert [len(batch) for batch in hl7.parse_file(content)] == [2, 1]
    assert records(content.replace("BTS|1", "BTS|3"))[3].reason.startswith("BTS-1 is 3")
    assert detect_format("export.txt", content.encode()) == "hl7"


@pytest.mark.parametrize(
    ("bad", "reason"),
    [
        (f"{HEADER}\rnot a segment\r".encode(), "segment 2"),
        (f"{HEADER}\rPID|ë\r".encode("iso-8859-1"), "set `charset`"),
        (f"{HEADER}||||||EBCDIC\rPID|ë\r".encode(), "not supported"),
        (b"MSH|^^|A\r", "delimiters"),
        (f"{HEADER}\rNTE|{'x' * 500}\r".encode(), "limit of 400"),
    ],
)
def test_reading_continues_after_a_bad_message(bad, reason):
    first, second = records(bad + RESULT.encode(), record_bytes_max=400)
    assert isinstance(first, BadRecord)
    assert reason in first.reason
    assert second.value == message(RESULT)


def test_input_without_a_message_is_unreadable():
    with pytest.raises(UnreadableInput, match="no HL7 message"):
        records("a,b\n1,2\n")


@pytest.mark.parametrize(
    "value", [{}, {"MSH": {"name": 1}}, {"MSH": {}, "pid": {}}, {"MSH": {"f3": {"x": 1}}}]
)
def test_a_misspelled_key_is_never_dropped(value):
    with pytest.raises(StepError):
        written(value)


REPORT = (
    rf"{HEADER}|||"
    "\r"
    r'PID|1|^^|a^&^~||""^|'
    "\rPV1\r"
    + (r"OBX|1|FT|||\H\Note:\N\ \E\H\E\ \.sp2\\.br\\X0D0A\\XE9\\Zlocal\ C:\temp ||" + " \r")
)


def stored(value):
    """A value after a queue, which sorts its keys."""
    return json.loads(json.dumps(value, sort_keys=True))


@pytest.mark.parametrize(
    "content",
    [
        REPORT.encode(),
        REPORT.translate(str.maketrans("|^~\\&", "!@%$*")).encode(),
        b"MSH|^~\\&#|a#b\\P\\|\rNTE|a\nb\x01\t|\\X22\\\\X22\\\r",
        b"MSH|^~|a&b\\c^\rNTE|\x01\r",
        f"{HEADER}||||||8859/1\rPID|ë\\XC3A9\\\r".encode("iso-8859-1"),
        f"{HEADER}||||||ASCII\rPID|ë\r".encode(),
        f"{HEADER}||||||BIG-5\rPID|許功蓋\r".encode("big5"),
        f"BHS|^~\\&|A^||\r{REPORT}BTS|1\r".encode(),
    ],
)
def test_an_unchanged_message_is_written_byte_for_byte(content):
    assert written(stored(message(content))) == content


def test_any_text_of_a_segment_is_written_byte_for_byte():
    chance = random.Random(1)
    pieces = [*'||^^~&\\\\ aHEXx"é\n', '""', "\\H\\", "\\.br\\", "\\X41\\", "\\E\\", "\\F\\"]
    for _ in range(300):
        first, second = ("".join(chance.choices(pieces, k=chance.randrange(12))) for _ in "ab")
        content = f"MSH|^~\\&|{first.replace(chr(10), '')}\rNTE|{second}\r".encode()
        assert written(message(content, layout={"line_end": "keep"}), line_end="keep") == content


@pytest.mark.parametrize("end", ["\n", "\r\n"])
def test_line_ends_become_cr_unless_they_are_kept(end):
    value = message(REPORT.replace("\r", end), layout={"line_end": "keep"})
    assert written(value) == REPORT.encode()
    assert written(value, line_end="keep") == REPORT.replace("\r", end).encode()


def test_an_edit_changes_only_its_own_field():
    value = message(REPORT)
    value["MSH"][0]["f5"] = "ARCHIVE"
    value["PID"][0]["f3"][0]["c2"] = "\\H\\"
    expected = REPORT.replace("EHR", "ARCHIVE").replace("a^&^~", "a^\\E\\H\\E\\")
    assert written(value) == expected.encode()


def test_formatting_moves_with_its_field_and_survives_edits_and_other_delimiters():
    [field] = message(f"{HEADER}\rNTE|\\H\\a\\N\\\r")["NTE"][0]["f1"]

    def text(value, **layout):
        return written({"MSH": {}, "OBX": {"f1": field | {"c1": value}}}, **layout).split(b"\r")[1]

    assert text("\\H\\a\\N\\", delimiters="|^~$&") == b"OBX|$H$a$N$"
    assert text("New: \\H\\b|\\N\\") == b"OBX|New: \\H\\b\\F\\\\N\\"
    assert text("plain \\.sp\\") == b"OBX|plain \\E\\.sp\\E\\"


@pytest.mark.parametrize(("before", "after"), [("a\nb", "a\nPID"), ("\\a\\", "\\F\\")])
def test_edited_text_cannot_use_a_recorded_spelling_to_change_the_structure(before, after):
    value = message(f"{HEADER}\rNTE|{before}|z\r")
    value["NTE"][0]["f1"][0]["c1"] = after
    assert without_escapes(message(written(value))) == without_escapes(value)


@pytest.mark.parametrize("digits", ["0.700", "4.0", "0.00001", "120"])
def test_a_result_that_became_a_decimal_is_written_with_its_digits(digits):
    content = RESULT.replace("5.4", digits)
    value = message(content)
    result = value["OBX"][1]["f5"][0]
    result["c1"] = converter("decimal")(result["c1"])
    assert written(value) == content.encode()

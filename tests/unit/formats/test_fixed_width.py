"""Fixed width: columns of lines, as they are read and written."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import BadRecord, ReadOptions, Record, UnreadableInput
from molecule.formats.writing import write
from molecule.model.errors import StepError

ACCOUNT = {"name": "account", "width": 5}
AMOUNT = {"name": "amount", "width": 7, "kind": "number", "pad": "0", "decimals": 2}
COUNT = {"name": "count", "width": 4, "kind": "number"}
PLAIN = {"columns": [ACCOUNT, AMOUNT, COUNT]}
LINE = b"DE7  0001250   3\n"
VALUE = {"account": "DE7", "amount": "12.50", "count": "3"}
KINDS = {
    "records": {
        "H1": [{"name": "kind", "width": 2}, {"name": "day", "width": 3}],
        "D1": [{"name": "kind", "width": 2}, COUNT],
    }
}


def read_outcomes(
    content: bytes, layout: Any = PLAIN, charset: str = "utf-8", bound: int = 1_000
) -> list[Any]:
    """Values, and of bad records (number, place, reason)."""
    declared = ReadOptions(
        "fixed_width", charset, layout=read_layout("fixed_width", layout), record_bytes_max=bound
    )
    return [
        one.value if isinstance(one, Record) else (one.number, one.place, one.reason)
        for one in read([content], declared)
    ]


def written(rows: Any, layout: Any = PLAIN, charset: str = "utf-8") -> bytes:
    return write(rows, "fixed_width", charset=charset, layout=read_layout("fixed_width", layout))


def test_columns_lose_their_padding_and_numbers_become_decimal_texts() -> None:
    assert read_outcomes(LINE) == [VALUE]
    assert written(VALUE) == LINE
    assert read_outcomes(b"     -000005-3.0\r\n")[0] == {
        "account": "",
        "amount": "-0.05",
        "count": "-3.0",
    }


def test_a_blank_number_is_an_empty_text_and_comes_back_as_blanks() -> None:
    assert read_outcomes(b"DE7" + b" " * 13) == [{"account": "DE7", "amount": "", "count": ""}]
    assert written({"account": "DE7", "amount": None}) == b"DE7" + b" " * 13 + b"\n"


def test_spaces_behind_the_last_column_are_nothing_and_all_else_is_bad() -> None:
    content = LINE[:-1] + b"   \n" + LINE[:-1] + b" x\n" + LINE[:-3] + b"\n\n" + LINE
    assert read_outcomes(content) == [
        VALUE,
        (1, "2:17", "unexpected data after the last column, which ends at position 16"),
        (2, "3:15", "the line has 14 characters, but the layout requires 16"),
        VALUE,
    ]


def test_trimmed_lines_are_filled_with_spaces() -> None:
    layout = {"columns": [COUNT, ACCOUNT], "trimmed": True}
    assert read_outcomes(b"   3\n   3DE\n ", layout) == [
        {"count": "3", "account": ""},
        {"count": "3", "account": "DE"},
        {"count": "", "account": ""},
    ]
    assert written([{"count": 3, "account": "DE"}, {}], layout) == b"   3DE\n \n"


def test_a_code_at_the_beginning_tells_which_columns_a_line_has() -> None:
    content = b"H1MON\nD1  12\n"
    assert read_outcomes(content + b"X1\n", KINDS) == [
        {"kind": "H1", "day": "MON"},
        {"kind": "D1", "count": "12"},
        (2, "3:1", "the record code 'X1' is not defined in layout.records"),
    ]
    assert written([{"kind": "H1", "day": "MON"}, {"kind": "D1", "count": 12}], KINDS) == content


@pytest.mark.parametrize(
    ("content", "told"),
    [
        (b"DE7  00012x0   3", (0, "1:6", "amount: expected a number, got '00012x0'")),
        (
            b"DE7  0012.50   3",
            (0, "1:6", "amount: expected digits without a decimal point because `decimals` is set"),
        ),
        (b"DE7  0001250 1 3", (0, "1:13", "count: expected a number, got '1 3'")),
        (b"x" * 1_001, (0, "1", "the line is longer than the limit of 1000 bytes")),
    ],
)
def test_a_bad_line_is_told_with_its_column(content: bytes, told: tuple[int, str, str]) -> None:
    bad, good = read_outcomes(content + b"\n" + LINE)
    assert (bad[:2], bad[2][: len(told[2])]) == (told[:2], told[2])
    assert good == VALUE


def test_a_character_of_several_bytes_is_written_only_if_the_unit_is_known() -> None:
    def line(charset: str, **widths: str) -> bytes:
        layout = read_layout("fixed_width", {"columns": [{"name": "a", "width": 3}], **widths})
        return write({"a": "ü"}, "fixed_width", layout=layout, charset=charset)

    assert line("iso-8859-1") == b"\xfc  \n"
    assert line("utf-8", widths="characters") == "ü  \n".encode()
    with pytest.raises(StepError, match=r"set layout\.widths"):
        line("utf-8")


def test_widths_count_characters_and_a_nul_is_one() -> None:
    layout = {"columns": [{"name": "a", "width": 2}, {"name": "b", "width": 1}]}
    assert read_outcomes("éñx\n\0 \0".encode(), layout) == [
        {"a": "éñ", "b": "x"},
        {"a": "\0", "b": "\0"},
    ]
    assert read_outcomes("éñx".encode("latin-1"), layout, "iso-8859-1") == [{"a": "éñ", "b": "x"}]
    assert read_outcomes(b"", layout) == []


@pytest.mark.parametrize(
    ("value", "told"),
    [
        ({"account": "DE7777"}, "account: the value has 6 characters, but the column width is 5"),
        ({"account": "a\nb"}, "account: a fixed-width value cannot contain a line break"),
        ({"acount": "a"}, "acount: this field is not a column in the layout"),
        ({"amount": "12.505"}, "amount: 12.505 has more than 2 decimal places"),
        ({"amount": 0.1 + 0.2}, "amount: 0.30000000000000004 has more than 15 significant digits"),
        ({"amount": True}, "amount: expected a number"),
        ({"amount": "12,50"}, "amount: expected a number, got '12,50'"),
        ({"amount": 100_000}, "amount: the value has 8 characters, but the column width is 7"),
        (3, "format fixed_width requires each document to be an object"),
    ],
)
def test_a_value_that_does_not_fit_its_column_is_a_step_error(value: Any, told: str) -> None:
    with pytest.raises(StepError, match=told):
        written(value)


def test_numbers_are_written_as_they_are_read() -> None:
    for number, text in (
        (-5, "-000500"),
        (12.5, "0001250"),
        ("+7.500", "0000750"),
        (1e3, "0100000"),
    ):
        assert written({"amount": number})[5:12].decode() == text


WORD = st.text(st.characters(codec="utf-8", exclude_characters="\r\n"), max_size=5)
NUMBER = st.integers(-9_999, 99_999).map(lambda cents: f"{cents / 100:.2f}")


@given(
    st.lists(
        st.fixed_dictionaries(
            {
                "account": WORD.map(lambda word: word.rstrip(" ")),
                "amount": NUMBER,
                "count": st.just(""),
            }
        ),
        max_size=4,
    )
)
def test_written_rows_are_read_back(rows: list[dict[str, str]]) -> None:
    assert read_outcomes(written(rows, {**PLAIN, "widths": "characters"})) == [
        row | {"amount": "0.00" if row["amount"] == "-0.00" else row["amount"]} for row in rows
    ]


@given(st.text(max_size=60).map(str.encode))
def test_wherever_the_pieces_end_the_records_are_the_same(noise: bytes) -> None:
    content = LINE + noise + b"\n" + LINE
    declared = ReadOptions("fixed_width", layout=read_layout("fixed_width", PLAIN))
    whole = list(read([content], declared))
    numbers = [one.number for one in whole]
    assert numbers == sorted(set(numbers))
    assert isinstance(whole[0], Record)
    for cut in range(len(content)):
        assert list(read([content[:cut], content[cut:]], declared)) == whole
    assert all(isinstance(one, Record | BadRecord) for one in whole)


@pytest.mark.parametrize(
    ("sign", "content"),
    [("trailing", b"001251-\n001250+\n"), ("overpunch", b"000125J\n000125{\n")],
)
def test_a_sign_can_end_a_number(sign: str, content: bytes) -> None:
    layout = {"columns": [{**AMOUNT, "sign": sign}]}
    rows = [{"amount": "-12.51"}, {"amount": "12.50"}]
    assert read_outcomes(content, layout) == rows
    assert write(rows, "fixed_width", layout=read_layout("fixed_width", layout)) == content
    assert f"`sign: {sign}`" in read_outcomes(content, {"columns": [AMOUNT]})[0][2]


@pytest.mark.parametrize(("line_end", "end"), [("lf", "\n"), ("none", "")])
@pytest.mark.parametrize(
    ("charset", "cell"),
    [("utf-8", "Zoë "), ("shift_jis", "表示 "), ("ibm037", "Zoë  "), ("windows-1250", "Łódź ")],
)
def test_widths_can_count_bytes(charset: str, cell: str, line_end: str, end: str) -> None:
    settings = {"columns": [ACCOUNT, COUNT], "widths": "bytes", "line_end": line_end}
    layout = read_layout("fixed_width", settings)
    rows = [{"account": cell.strip(), "count": "3"}] * 3
    content = write(rows, "fixed_width", layout=layout, charset=charset)
    assert content == f"{cell}   3{end}".encode(charset) * 3
    assert read_outcomes(content, settings, charset) == rows
    options = ReadOptions("fixed_width", charset, layout=layout)
    assert [one.value for one in read((bytes([byte]) for byte in content), options)] == rows


def test_records_without_line_ends_are_never_misaligned() -> None:
    layout = {**KINDS, "line_end": "none"}
    rows = [{"kind": "H1", "day": "Mon"}, {"kind": "D1", "count": "3"}]
    assert read_outcomes(b"H1MonD1   3\r\n", layout) == rows
    assert "requires 6" in read_outcomes(b"H1MonD1 3", layout)[1][2]
    with pytest.raises(UnreadableInput, match="record 2: the record code 'X1'"):
        read_outcomes(b"H1MonX1   3", layout)
    with pytest.raises(UnreadableInput, match="record 2 has a line end"):
        read_outcomes(LINE * 2, {**PLAIN, "line_end": "none"})


def test_ebcdic_lines_can_end_with_nl() -> None:
    content = LINE.decode().replace("\n", "\x85").encode("ibm037")
    assert read_outcomes(content * 2, charset="ibm037") == [VALUE] * 2

"""X12 and EDIFACT: messages of interchanges, as they are read and written."""

import re
from itertools import chain, islice, repeat
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from molecule.formats.layouts import read_layout
from molecule.formats.reading import MEMORY_LIMIT, read, read_all
from molecule.formats.records import (
    ReadOptions,
    ReadReport,
    ReadResult,
    Record,
    UnreadableInput,
)
from molecule.formats.writing import write
from molecule.model.errors import InvalidConfig, StepError

ISA = "ISA*00*          *00*          *ZZ*BUYER          *ZZ*SELLER         *260301*1200*^*00501*"
X12 = (
    f"{ISA}000000007*0*P*:~"
    "GS*PO*BUYER*SELLER*20260301*1200*7*X*005010~"
    "ST*850*0001~BEG*00*SA*4711**20260301~N1*ST*Halle~N4*Halle~PO1*1*12**2.50~SE*6*0001~"
    "ST*850*0002~BEG*00*SA*4712~EB*A^^B:2~SE*4*0002~"
    "GE*2*7~IEA*1*000000007~"
)
EDIFACT = (
    "UNA:+.? '"
    "UNB+UNOC:3+BUYER:14+SELLER:14+260301:1200+42'"
    "UNH+1+ORDERS:D:96A:UN'BGM+220+4711'FTX+AAI+++Don?'t? ask?: 5 ?+ 1??'UNT+4+1'"
    "UNH+2+ORDERS:D:96A:UN'BGM+220+4712'UNT+3+2'"
    "UNZ+2+42'"
)


def records(
    content: str | bytes, format_: str = "x12", size: int = 0, **more: Any
) -> list[ReadResult]:
    whole = content.encode() if isinstance(content, str) else content
    size = size or len(whole) or 1
    layout = read_layout(format_, more.pop("layout", None))
    pieces = (whole[at : at + size] for at in range(0, len(whole), size))
    return list(read(pieces, ReadOptions(format_, layout=layout, **more)))


def values(content: str | bytes, format_: str = "x12", **more: Any) -> list[Any]:
    found = records(content, format_, **more)
    assert all(isinstance(one, Record) for one in found), found
    return [one.value for one in found if isinstance(one, Record)]


def read_outcomes(content: str | bytes, format_: str = "x12", **more: Any) -> list[Any]:
    """The number of each good record; of the bad ones place and reason."""
    return [
        one.number if isinstance(one, Record) else (one.place, one.reason)
        for one in records(content, format_, **more)
    ]


def position_of(content: str, segment: str) -> str:
    return f"1:{content.index(f'~{segment}') + 2}"


def written(rows: Any, format_: str = "x12", layout: Any = None) -> str:
    return write(rows, format_, layout=read_layout(format_, layout)).decode()


def element(*texts: str) -> list[dict[str, str]]:
    return [{f"c{at}": text for at, text in enumerate(texts, start=1) if text}]


def test_a_transaction_set_is_a_document_with_its_envelopes() -> None:
    first, second = values(X12)
    assert first["interchange"]["e6"] == element("BUYER")
    assert first["interchange"].keys() & {"e2", "e11", "e16"} == set()
    assert first["group"]["e1"] == element("PO")
    assert first["message"] == {"tag": "ST", "e1": element("850"), "e2": element("0001")}
    assert first["segments"][0] == {
        "tag": "BEG",
        "e1": element("00"),
        "e2": element("SA"),
        "e3": element("4711"),
        "e5": element("20260301"),
    }
    assert second["segments"][1] == {"tag": "EB", "e1": [{"c1": "A"}, {}, {"c1": "B", "c2": "2"}]}


def test_a_released_delimiter_is_an_ordinary_character() -> None:
    first, _ = values(EDIFACT, "edifact")
    assert first["message"]["e2"] == element("ORDERS", "D", "96A", "UN")
    assert first["segments"][1]["e4"] == element("Don't ask: 5 + 1?")
    assert "group" not in first


@pytest.mark.parametrize(("format_", "content"), [("x12", X12), ("edifact", EDIFACT)])
def test_an_interchange_round_trips_wherever_its_chunks_are_split(
    format_: str, content: str
) -> None:
    whole = records(content, format_)
    assert written([one.value for one in whole if isinstance(one, Record)], format_) == (
        content.replace("t? ask", "t ask")
    )
    for size in range(1, 60):
        assert records(content, format_, size) == whole
    for cut in range(len(content)):
        layout = read_layout(format_, None)
        pieces = [content[:cut].encode(), content[cut:].encode()]
        assert list(read(pieces, ReadOptions(format_, layout=layout))) == whole


def test_delimiters_are_those_that_the_interchange_declares() -> None:
    other = X12.translate(str.maketrans("*~:^", "|\n>!"))
    assert values(X12 + "\r\n" + other + "\n\0\x1a") == values(X12) * 2
    marked = EDIFACT.replace("??", "\0").replace("?'", "\1")
    other = marked.replace("'", "\x1c").replace("?", "!").replace("\0", "?").replace("\1", "'")
    assert values(other, "edifact") == values(EDIFACT, "edifact")
    bare = EDIFACT.removeprefix("UNA:+.? '")
    assert values(bare, "edifact") == values(EDIFACT, "edifact")
    version_4 = bare.replace("UNOC:3", "UNOC:4").replace("220", "220*221")
    assert values(version_4, "edifact")[0]["segments"][0]["e1"] == [{"c1": "220"}, {"c1": "221"}]
    assert values(bare.replace("220", "2*0"), "edifact")[0]["segments"][0]["e1"] == element("2*0")


def test_before_version_4_nothing_repeats_whatever_una_says() -> None:
    odd = EDIFACT.replace("UNA:+.? '", "UNA:+.?*'").replace("220", "2*0")
    assert values(odd, "edifact")[0]["segments"][0]["e1"] == element("2*0")
    repeated = odd.replace("UNOC:3", "UNOC:4")
    assert values(repeated, "edifact")[0]["segments"][0]["e1"] == [{"c1": "2"}, {"c1": "0"}]


def test_segments_stand_below_others_where_the_layout_says_so() -> None:
    layout = {"below": {"N1": ["N4"], "PO1": ["N1"]}}
    first, _ = values(X12, layout=layout)
    assert [segment["tag"] for segment in first["segments"]] == ["BEG", "N1", "PO1"]
    assert [inner["tag"] for inner in first["segments"][1]["segments"]] == ["N4"]
    assert written(values(X12, layout=layout)) == X12


def test_a_segment_is_never_nested_under_its_own_tag() -> None:
    lines = X12.replace("N1*ST*Halle~N4*Halle~", "N1*A~N1*B~")
    first, _ = values(lines, layout={"below": {"N1": ["N1", "BEG"], "BEG": ["N1"]}})
    assert [segment["tag"] for segment in first["segments"]] == ["BEG", "PO1"]
    assert [inner["e1"][0]["c1"] for inner in first["segments"][0]["segments"]] == ["A", "B"]


@pytest.mark.parametrize(
    ("old", "new", "at", "reason"),
    [
        (
            "SE*6",
            "SE*5",
            "SE*5",
            "segment 8 (SE): the trailer's count is 5, but the actual count is 6",
        ),
        (
            "SE*6*0001",
            "SE*6*9",
            "SE*6",
            "segment 8 (SE): the trailer's control number is 9, but ST has 0001",
        ),
        ("SE*6*0001~", "", "ST", "segment 3 (ST): missing the SE trailer before segment 8"),
        ("N4*", "n4*", "n4", "segment 6 (n4): expected a segment tag at the start of 'n4*Halle'"),
        (
            "GE*2*7~",
            "GE*3*7~",
            "GE",
            "segment 13 (GE): the trailer's count is 3, but the actual count is 2",
        ),
        ("GE*2*7~", "", "GS", "segment 2 (GS): missing the GE trailer before segment 13"),
        (
            "IEA*1*0",
            "IEA*2*0",
            "IEA",
            "segment 14 (IEA): the trailer's count is 2, but the actual count is 1",
        ),
        (
            "IEA*1*0",
            "IEA*1*1",
            "IEA",
            "segment 14 (IEA): the trailer's control number is 100000007, but ISA",
        ),
        ("GS*PO", "TA1*1~GS*PO", "TA1", "segment 2 (TA1): the segment is outside any message"),
        ("~GE*2", "~SE*1~GE*2", "SE*1", "segment 13 (SE): the segment is outside any message"),
        ("~IEA", "~GE*1~IEA", "GE*1", "segment 14 (GE): the trailer has no matching header"),
    ],
)
def test_an_invalid_segment_is_reported_with_its_position(
    old: str, new: str, at: str, reason: str
) -> None:
    content = X12.replace(old, new, 1)
    (bad,) = [one for one in read_outcomes(content) if not isinstance(one, int)]
    assert bad[0] == position_of(content, at)
    assert bad[1].startswith(reason)


def test_control_numbers_and_counts_are_numbers() -> None:
    assert read_outcomes(X12.replace("SE*6*0001", "SE*06*1")) == [0, 1]


def test_a_message_outside_of_a_group_is_bad() -> None:
    content = re.sub("GS.*?~|GE.*?~", "", X12).replace("IEA*1", "IEA*2")
    assert read_outcomes(content) == [
        (position_of(content, "ST"), "segment 2 (ST): the message is not inside a GS group"),
        (
            position_of(content, "ST*850*0002"),
            "segment 8 (ST): the message is not inside a GS group",
        ),
    ]


@pytest.mark.parametrize("format_", ["x12", "edifact"])
def test_an_interchange_that_is_cut_off_is_unreadable_wherever_it_is(format_: str) -> None:
    content = {"x12": X12, "edifact": EDIFACT}[format_]
    for length in range(1, len(content)):
        with pytest.raises(
            UnreadableInput, match=r"truncated|expected the start of an interchange"
        ):
            records(content[:length], format_)
    for nothing in ("", "\r\n ", "hello", content + "hello"):
        with pytest.raises(
            UnreadableInput, match=r"contains no interchange|expected the start of an interchange"
        ):
            records(nothing, format_)


BOTH = pytest.mark.parametrize(("format_", "content"), [("x12", X12), ("edifact", EDIFACT)])


@BOTH
def test_a_broken_interchange_does_not_swallow_the_next(format_: str, content: str) -> None:
    trailer = "IEA" if format_ == "x12" else "UNZ"
    cut = read_outcomes(content[: content.rindex(trailer)] + content, format_, size=7)
    assert cut[:2] + cut[3:] == [0, 1, 3, 4]
    assert cut[2][1].endswith(f"missing the {trailer} trailer before the next interchange")
    junk = read_outcomes(f"{content}\nSent by a gateway\n{content}", format_, size=7)
    assert junk[:2] + junk[3:] == [0, 1, 3, 4]
    assert (junk[2][0], "expected the start of an interchange" in junk[2][1]) == ("2:1", True)


def wrap(content: str, width: int, line_end: str = "\r\n") -> str:
    return "".join(content[at : at + width] + line_end for at in range(0, len(content), width))


@BOTH
@pytest.mark.parametrize("line_end", ["\n", "\r\n", "\r"])
def test_wrapped_lines_are_joined(format_: str, content: str, line_end: str) -> None:
    content = content.replace("4711", "Köln") * 3
    expected = values(content, format_)
    for width in range(16, 140):
        assert values(wrap(content, width, line_end), format_, size=61) == expected, width


def test_a_line_break_in_an_unwrapped_file_is_data_unless_the_layout_says_otherwise() -> None:
    content, report = EDIFACT.replace("4711", "47\n11"), ReadReport()
    assert values(content, "edifact", report=report)[0]["segments"][0]["e2"] == element("47\n11")
    assert "`wrapped: true`" in report.warnings[0]
    assert values(content, "edifact", layout={"wrapped": True}) == values(EDIFACT, "edifact")
    assert "`wrapped: true`" in read_outcomes(EDIFACT.replace("BGM", "B\nGM", 1), "edifact")[0][1]


@pytest.mark.parametrize("terminator", ["~  \r\n\t ", "…", "\x85", "\r\n", "\n  "])
def test_segment_terminators_and_indentation(terminator: str) -> None:
    content = X12.replace("~", terminator).rstrip("\r\n ")
    for size in (1, 0):
        assert values(content, size=size) == values(X12)


def test_single_byte_terminators_and_level_b_delimiters() -> None:
    latin = X12.replace("~", "\x85").encode("latin-1")
    assert read_outcomes(latin, charset="iso-8859-1") == [0, 1]
    plain = re.sub("FTX.*'UNT", "FTX+AAI'UNT", EDIFACT[9 : EDIFACT.index("UNH+2")]) + "UNZ+1+42'"
    level_b = plain.translate(str.maketrans("+:'", "\x1d\x1f\x1c"))
    assert values(level_b, "edifact") == values(plain, "edifact")


def test_edifact_that_is_not_utf_8_is_read_in_the_encoding_it_declares() -> None:
    content = EDIFACT.replace("4711", "Köln")
    assert values(content.encode("latin-1"), "edifact") == values(content, "edifact")


def test_binary_data_is_one_value_and_a_wrong_count_spoils_one_message() -> None:
    data = '<a x="urn:b*c^d"/>~SE*1~\né'
    content = X12.replace("N4*Halle", f"BIN*{len(data.encode())}*{data}")
    rows = values(content, size=3)
    assert rows[0]["segments"][2] == {"tag": "BIN", "e1": element("27"), "e2": element(data)}
    assert written(rows) == content
    (_, reason), good = read_outcomes(X12.replace("N4*Halle", "BIN*50*short"))
    assert (reason, good) == (
        "segment 6 (BIN): the segment declares 50 bytes of data, but has 5",
        1,
    )


def test_messages_are_read_without_reading_ahead() -> None:
    start, message = X12[: X12.index("ST*")], "ST*850*1~BEG*00~SE*3*1~"
    chunks = chain([start.encode()], repeat(message.encode(), 10_000))
    results = read(chunks, ReadOptions("x12", layout=read_layout("x12", None)))
    assert len(list(islice(results, 1_000))) == 1_000
    assert len(list(chunks)) > 6_000


def test_the_memory_estimate_counts_nested_values(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(MEMORY_LIMIT, "bytes_max", 2_000_000)
    content = X12.replace("N4*Halle~", "PO1*1*2*3*4*5~" * 1_000).replace("SE*6", "SE*1005")
    with pytest.raises(UnreadableInput, match="too many records to fit in 1000000 bytes"):
        list(read_all([content.encode()], ReadOptions("x12", layout=read_layout("x12", None))))


def test_a_message_over_the_bound_spoils_no_other() -> None:
    long = X12.replace("4711", "4" * 500, 1)
    reason = "the message is longer than the limit of 200 bytes"
    assert read_outcomes(long, size=9, record_bytes_max=200) == [
        (position_of(long, "BEG"), f"segment 4 (BEG): {reason}"),
        1,
    ]
    many = X12.replace("N4*Halle~", "N4*Halle~" * 50, 1)
    ((_, told_of_many), good) = read_outcomes(many, size=9, record_bytes_max=200)
    assert (told_of_many[-len(reason) :], good) == (reason, 1)
    released = EDIFACT.replace("4711", "?'" * 500 + "??", 1)
    for size in (1, 7, 64, 10_000):
        assert read_outcomes(released, "edifact", size=size, record_bytes_max=200) == [
            (f"1:{released.index('BGM') + 1}", f"segment 3 (BGM): {reason}"),
            1,
        ]


def test_other_bytes_than_the_charset_has_spoil_one_message() -> None:
    content = X12.replace("Halle~N4", "K\xf6ln~N4").encode("latin-1")
    assert read_outcomes(content) == [
        (
            position_of(X12, "N1"),
            (
                "segment 5 (N1): invalid utf-8 at byte 7 of the segment; set `charset` "
                "to the encoding of the file"
            ),
        ),
        1,
    ]
    assert read_outcomes(content, charset="iso-8859-1") == [0, 1]
    (first, _) = values(X12.replace("Halle~N4", "a\0b~N4"))
    assert first["segments"][1]["e2"] == element("a\0b")


HEADERS: dict[str, Any] = {
    "interchange": {"e5": "ZZ", "e6": "A", "e7": "ZZ", "e8": "B", "e9": "260301", "e10": "1200"}
    | {"e12": "00501", "e13": 7, "e15": "T"},
    "group": {"e1": "PO", "e6": 7},
    "message": {"e1": "850"},
}


def test_short_forms_are_written_and_control_numbers_and_counts_made() -> None:
    segments = [{"tag": "BEG", "e1": "00", "e3": 4711, "e4": {"c2": "x"}, "e5": ["a", "b"]}]
    text = written([HEADERS | {"segments": segments}] * 2)
    assert text.partition("~")[2] == (
        "GS*PO*****7~ST*850*0001~BEG*00**4711*:x*a^b~SE*3*0001~"
        "ST*850*0002~BEG*00**4711*:x*a^b~SE*3*0002~GE*2*7~IEA*1*000000007~"
    )
    assert read_outcomes(text) == [0, 1]


def segments(*found: Any) -> dict[str, Any]:
    return HEADERS | {"segments": list(found)}


def test_numbers_have_the_decimal_mark_that_is_declared_and_hold_no_delimiter() -> None:
    (row,) = values(EDIFACT, "edifact")[:1]
    row["segments"] = [{"tag": "MOA", "e1": {"c1": "9", "c2": 12.5, "c3": "12.5", "c4": 7}}]
    text = written([row], "edifact", {"decimal": ","})
    assert text.startswith("UNA:+,? '")
    assert "'MOA+9:12,5:12.5:7'" in text
    with pytest.raises(StepError, match=r"segments\[0\].e1.c1: contains the delimiter '.'"):
        written([segments({"tag": "AMT", "e1": 2.5})], layout={"component": "."})


@pytest.mark.parametrize(
    ("row", "place"),
    [
        (3, "document 1: must be a map with the keys interchange, message and segments"),
        ({"segments": []}, "interchange: must be a map of the elements of the ISA segment"),
        (HEADERS, "segments: must be a list of segments"),
        (HEADERS | {"segment": []}, "segment: unknown key; valid keys are group, interchange"),
        (segments({"tag": "SE"}), r"segments\[0\].tag: SE belongs to an envelope"),
        (
            segments() | {"interchange": HEADERS["interchange"] | {"e6": "A~B"}},
            "interchange.e6: contains the delimiter '~'",
        ),
        (segments(3), r"segments\[0\]: must be a segment"),
        (segments({"tag": "beg"}), r"segments\[0\].tag: must be a segment tag of .*, got 'beg'"),
        (segments({"tag": "BEG", "e0": "x"}), r"segments\[0\].e0: unknown key; expected e1, e2"),
        (segments({"tag": "BEG", "e1": {"e1": ""}}), r"segments\[0\].e1.e1: unknown key"),
        (segments({"tag": "BEG", "e1": "a~b"}), r"segments\[0\].e1.c1: contains the delimiter '~'"),
        (
            segments({"tag": "BEG", "e1": 0.1 + 0.2}),
            r"segments\[0\].e1.c1: .* more than 15 significant digits",
        ),
        (segments() | {"message": {"tag": "GS"}}, "message.tag: must be ST"),
        (segments() | {"group": {"e1": "PO"}}, "group.e6: the control number is required"),
        (
            segments() | {"interchange": {"e5": "ZZ", "e7": "ZZ", "e9": "260301", "e12": "00501"}},
            r"interchange: missing .*: e10 \(time, .*\), e13 \(control number\), e15 \(.*P.* T for",
        ),
        (
            segments() | {"interchange": HEADERS["interchange"] | {"e9": "20260301"}},
            "interchange.e9: must be 6 ASCII characters .*, got '20260301'",
        ),
        (
            segments({"tag": "BEG", "e1": ["a", "b"]})
            | {"interchange": HEADERS["interchange"] | {"e12": "00400"}},
            r"segments\[0\].e1: has several values, but this interchange version",
        ),
    ],
)  # fmt: skip
def test_an_unwritable_document_is_reported_with_its_location(row: Any, place: str) -> None:
    with pytest.raises(StepError, match=place):
        written([row])


def test_a_control_number_is_used_once() -> None:
    again = segments() | {"message": {"e1": "850", "e2": "5"}}
    with pytest.raises(StepError, match=r"message.e2: the control number 5 is used more than once"):
        written([again, again])
    other = segments() | {"interchange": HEADERS["interchange"] | {"e6": "C"}}
    with pytest.raises(
        StepError, match=r"interchange.e13: the control number 000000007 is used more than once"
    ):
        written([segments(), other])


@pytest.mark.parametrize(
    ("format_", "layout", "place"),
    [
        (
            "x12",
            {"release": "?"},
            "layout.release: unknown setting; valid settings are element, component",
        ),
        (
            "x12",
            {"element": "A"},
            ("layout.element: must be an ASCII character other than a letter, digit, space or tab"),
        ),
        ("edifact", {"component": "+"}, "layout.component: + is already used as another delimiter"),
        ("edifact", {"segment": None}, "layout.segment: must be a single character in quotes"),
        (
            "edifact",
            {"below": {"LIN": []}},
            "layout.below.LIN: must be a non-empty list of strings, got []",
        ),
    ],
)
def test_a_fault_in_the_layout_is_told(format_: str, layout: Any, place: str) -> None:
    with pytest.raises(InvalidConfig) as raised:
        read_layout(format_, layout)
    assert raised.value.message.startswith(place)


def texts(exclude: str) -> st.SearchStrategy[str]:
    return st.text(
        st.characters(codec="utf-8", exclude_characters=exclude) | st.sampled_from("?+:' a"),
        min_size=1,
        max_size=4,
    ).filter(lambda text: not set(text) & set(exclude))


def messages(exclude: str, version: str) -> st.SearchStrategy[list[Any]]:
    component = st.dictionaries(st.sampled_from(["c1", "c2", "c4"]), texts(exclude), min_size=1)
    repeats = st.lists(component, min_size=1, max_size=3 if version == "4" else 1)
    segment = st.fixed_dictionaries(
        {"tag": st.sampled_from(["BGM", "N1", "X9"])},
        optional={"e1": repeats, "e3": repeats, "e12": repeats},
    )
    return st.lists(st.lists(segment, max_size=3), min_size=1, max_size=3)


@settings(deadline=None)
@given(messages("*:^~", "4"), st.integers(1, 40))
def test_any_x12_that_is_written_is_read_back(found: list[Any], size: int) -> None:
    text = written([HEADERS | {"segments": one} for one in found])
    assert [one.value["segments"] for one in records(text, size=size)] == found  # type: ignore[union-attr]  # a bad one fails the test


@settings(deadline=None)
@given(
    st.sampled_from(["3", "4"]).flatmap(
        lambda version: st.tuples(st.just(version), messages("", version))
    ),
    st.integers(1, 40),
)
def test_any_edifact_that_is_written_is_read_back(given_: tuple[str, list[Any]], size: int) -> None:
    version, found = given_
    header = {"e1": {"c1": "UNOW", "c2": version}, "e5": "1"}
    rows = [{"interchange": header, "message": {}, "segments": one} for one in found]
    text = written(rows, "edifact")
    assert [one.value["segments"] for one in records(text, "edifact", size)] == found  # type: ignore[union-attr]  # a bad one fails the test


@settings(deadline=None)
@given(st.binary(max_size=60), st.integers(0, len(X12)))
def test_any_noise_ends_in_records_or_a_reason(noise: bytes, at: int) -> None:
    for format_, content in (("x12", X12.encode()), ("edifact", EDIFACT.encode())):
        try:
            found = records(content[:at] + noise + content[at:], format_, size=16)
        except UnreadableInput:
            continue
        assert [one.number for one in found] == list(range(len(found)))


@settings(deadline=None)
@given(
    st.lists(
        st.binary(max_size=8)
        | st.sampled_from([*re.findall(rb".*?[~']", (X12 + EDIFACT).encode()), b"BIN*3*", b"\r\n"])
    ),
    st.integers(1, 40),
)
def test_arbitrary_bytes_give_the_same_result_in_any_chunks(parts: list[bytes], size: int) -> None:
    def outcome(content: bytes, format_: str, size: int) -> Any:
        try:
            return records(content, format_, size, record_bytes_max=150)
        except UnreadableInput as error:
            return str(error)

    for format_, header in (("x12", X12[:106]), ("edifact", EDIFACT[:54])):
        for content in (b"".join(parts), header.encode() + b"".join(parts)):
            assert outcome(content, format_, size) == outcome(content, format_, 0)

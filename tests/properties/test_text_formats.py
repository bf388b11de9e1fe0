"""CSV and fixed width: written records read back, and any bytes give records or a clear error."""

from hypothesis import given
from hypothesis import strategies as st

from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import ReadOptions, Record, UnreadableInput
from molecule.formats.resumable_reading import Mark, ResumableRecords
from molecule.formats.writing import write

DELIMITER = st.sampled_from(",;\t|")
CHARSET = st.sampled_from(["utf-8", "utf-16", "windows-1252"])
PIECES = [
    *(bytes([byte]) for byte in b',,;;\t|""\n\n\r a1#\x1a\0\xff'),
    *(b"\r\n", b"id,n\n", b"x;y\n", b"1;2\n", b"sep=", b"\xef\xbb\xbf", b"\xff\xfe", b"\xc3\xbc"),
]
NOISE = st.lists(st.sampled_from(PIECES), max_size=40).map(b"".join) | st.binary(max_size=60)
FIXED = {
    "columns": [
        {"name": "text", "width": 4},
        {"name": "sum", "width": 7, "kind": "number", "pad": "0", "decimals": 2},
    ]
}
LAYOUTS = [
    ("csv", None),
    ("csv", {"quote": "none", "footer_rows": 1}),
    ("csv", {"header": False, "columns": ["a", "b"], "kinds": {"a": "number", "b": "date"}}),
    ("csv", {"first_row": 2, "trim": True, "nulls": ["a"]}),
    ("fixed_width", FIXED),
    ("fixed_width", FIXED | {"trimmed": True}),
]


def round_trip(rows, format_, layout, charset="utf-8", read_with=None):
    content = write(rows, format_, charset=charset, layout=read_layout(format_, layout))
    options = ReadOptions(
        format_, charset, layout=read_layout(format_, layout if read_with is None else read_with)
    )
    return [item.value if isinstance(item, Record) else item for item in read([content], options)]


@given(st.data(), st.integers(1, 4), DELIMITER, CHARSET, st.sampled_from(["lf", "crlf"]))
def test_csv_is_read_back(data, width, delimiter, charset, line_end):
    names = [f"c{at}" for at in range(width)]
    cell = st.text(',;\t|"\n\r a1#ü', max_size=5)
    rows = data.draw(st.lists(st.fixed_dictionaries(dict.fromkeys(names, cell)), min_size=1))
    layout = {"delimiter": delimiter, "line_end": line_end, "quote": '"', "footer_rows": 0}
    assert round_trip(rows, "csv", layout, charset) == rows


@given(
    st.lists(st.fixed_dictionaries(dict.fromkeys("ab", st.text(',;\t|"\n a1'))), min_size=1),
    DELIMITER,
)
def test_the_delimiter_of_a_written_file_is_detected(rows, delimiter):
    literal = {"quote": '"', "footer_rows": 0}
    assert round_trip(rows, "csv", {"delimiter": delimiter}, read_with=literal) == rows


@given(
    st.lists(
        st.fixed_dictionaries(
            {
                "n": st.none() | st.integers(-(2**63), 2**63) | st.floats(-1e9, 1e9, width=32),
                "day": st.none() | st.dates().map(str),
            }
        ),
        min_size=1,
    )
)
def test_typed_columns_are_read_back(rows):
    layout = {"kinds": {"n": "number", "day": "date"}, "decimal": ",", "date_format": "D/M/YYYY"}
    assert round_trip(rows, "csv", layout) == rows


@given(st.lists(st.sampled_from(["a", '"b, c"', ""]), min_size=1), st.data())
def test_a_damaged_csv_row_loses_no_other(cells, data):
    lines = [f"{at},{cell},x\n" for at, cell in enumerate(cells)]
    damage = data.draw(st.sampled_from(['-,"open,x\n', '-,"a"b,x\n', "-,x\n", '"\n']))
    lines.insert(data.draw(st.integers(0, len(lines))), damage)
    results = list(read(["".join(["id,text,end\n", *lines]).encode("latin-1")], ReadOptions("csv")))
    ids = [item.value["id"] for item in results if isinstance(item, Record)]
    assert (ids, len(results)) == ([str(at) for at in range(len(cells))], len(lines))


@given(
    st.lists(
        st.fixed_dictionaries(
            {
                "text": st.text("aü ,", max_size=4).map(str.rstrip),
                "sum": st.integers(-999_999, 999_999).map(lambda cents: f"{cents / 100:.2f}"),
            }
        )
    ),
    CHARSET,
    st.booleans(),
)
def test_fixed_width_is_read_back(rows, charset, trimmed):
    assert (
        round_trip(
            rows, "fixed_width", FIXED | {"trimmed": trimmed, "widths": "characters"}, charset
        )
        == rows
    )


@given(NOISE, st.integers(1, 9))
def test_any_bytes_give_the_same_result_however_they_arrive_or_resume(content, size):
    def chunks(offset):
        return (content[at : at + size] for at in range(offset, len(content), size))

    for format_, layout in LAYOUTS:

        def options(format_=format_, layout=layout):
            return ReadOptions(format_, record_bytes_max=30, layout=read_layout(format_, layout))

        try:
            whole = list(read([content], options()))
        except UnreadableInput as error:
            assert str(error)  # noqa: PT017 - most inputs are readable
            continue
        assert all(isinstance(item, Record) or item.reason for item in whole)
        records = ResumableRecords(chunks, options(), Mark())
        seen = [(record, records.mark) for record in records]
        assert [record for record, _ in seen] == whole
        for mark in {mark for _, mark in seen}:
            rest = [record for record in whole if record.number >= mark.records]
            assert list(ResumableRecords(chunks, options(), mark)) == rest

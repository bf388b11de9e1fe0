"""XML, fixed-width, JSON and Parquet files give the same results when read as long files."""

import json
import random
from dataclasses import replace

import duckdb
import pytest

from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import BadRecord, ReadOptions, RecordBlock, UnreadableInput
from molecule.formats.streaming.long_files import read_long
from molecule.formats.writing import write
from molecule.formats.xml import reading as xml_reading
from molecule.model.codec import lossless_json
from molecule.model.errors import InvalidConfig
from molecule.support import scratch_files


def outcome(reader, content, format_, layout=None, size=4_096, *, bytes_max=2_000):
    """Return the values and errors, and the blocks that held some of the values."""
    options = ReadOptions(format_, record_bytes_max=bytes_max, layout=read_layout(format_, layout))
    chunks = [content[at : at + size] for at in range(0, len(content), size)]
    results, blocks = [], []
    try:
        for record in reader(chunks, options):
            if isinstance(record, RecordBlock):
                results += record.value.values()
                blocks.append(record.value)
            else:
                is_bad = isinstance(record, BadRecord)
                results.append((record.place, record.reason) if is_bad else record.value)
    except UnreadableInput as error:
        results.append(str(error))
    return results + options.report.warnings, blocks


ODD_CHILDREN = [
    "", "<b/>", "<b />", "<b></b>", "<b> </b>", "<b>&amp;lt;&lt;&gt;&quot;&apos;</b>",
    "<b>&#65;</b>", "</row><row> </row><row>",
    "<b>&x;</b>", "<b>a&b</b>", "<b>]]></b>", "<b>\x01</b>", "<b>\uffff</b>", "<b>\udcff</b>",
    "<b>a\r\nb</b>", "<b>a\rb</b>", "<b x='1'>1</b>", "<b>1</b><b>2</b>", "<b><c>1</c></b>", "text",
    "<b><![CDATA[</row><row><a>1</a></row>]]></b>", "<_b>1</_b>", "<row><a>1</a></row>", "<b>1</c>",
    "<c>1</c><b>2</b>", "<p:b>1</p:b>", "<b>a>b/></b>", f"<b>{'x' * 5_000}</b>", "\u00a0",
]  # fmt: skip
ROWS = "<row><a>0</a></row>" * 40
ODD_SIBLINGS = [f"<!-- {ROWS} -->", f"<other>{ROWS}</other>", f"<?pi {ROWS}?>", "<row/>", "text"]
PROLOGS = [
    "", "<?xml version='1.0'?>\n", '<?xml version="1.0" encoding="UTF-8"?>',
    '<?xml version="1.0" encoding="ISO-8859-1"?>', "<!DOCTYPE rows [<!ATTLIST a x CDATA 'y'>]>",
]  # fmt: skip


@pytest.mark.parametrize(
    "layout",
    [{"record": "row"}, {"record": "rows/row"}, {"record": "row", "lists": ["c"]}],
    ids=str,
)
def test_xml_blocks_agree_with_the_parser_on_messy_files(layout, monkeypatch):
    monkeypatch.setattr(xml_reading, "_FEED_BYTES", 512)
    rng, blocks = random.Random(str(layout)), 0
    for odd in ODD_CHILDREN * 2:
        space = rng.choice(["", "\n", "\r\n  "])
        rows = [
            f"<row>{space}<a>é{n}</a>{odd if rng.random() < 0.04 else '<b>x</b>'}{space}"
            f"{'<c>1</c>' * (n % 2)}</row>{rng.choice(ODD_SIBLINGS) * (rng.random() < 0.01)}"
            for n in range(70)
        ]
        root = rng.choice(["<rows>", "<rows xmlns='urn:a'>"])
        end = rng.choice(["</rows>", "<row>mixed<a/></row></rows>", ""])
        text = rng.choice(PROLOGS) + root + space.join(rows) + end
        content = text.encode(errors="surrogateescape")
        actual, used = outcome(read_long, content, "xml", layout)
        expected = outcome(read, content, "xml", layout)[0]
        if "is not declared" in str(expected[-1]):  # It is noticed once per feed.
            actual, expected = actual[-1], expected[-1]
        assert repr(actual) == repr(expected), content
        blocks += len(used)
    assert blocks or "lists" in layout


ODD_ATTRIBUTES = [
    "", 'x="1"', "x=''", "x='1\"", 'x="a\'b"', "x='a\tb'", "x='a\nb'", "x='<'", "x='&lt;>'",
    "x='1' x='2'", "x='1' y='2'", "x='1'y='2'", "xmlns='urn:b'", "xml:lang='de'", "x=1",
]  # fmt: skip


@pytest.mark.parametrize("lists", [{}, {"lists": ["b", "e"]}], ids=str)
def test_nested_xml_blocks_agree_with_the_parser(lists, monkeypatch):
    monkeypatch.setattr(xml_reading, "_FEED_BYTES", 512)
    rng, blocks, layout = random.Random(1), 0, {"record": "row", **lists}
    usual = "<b x='1'>&amp;</b>"
    for odd in [*ODD_CHILDREN, *(f"<b {one}>1</b>" for one in ODD_ATTRIBUTES)] * 2:
        space = rng.choice(["", "\r\n  "])
        rows = [
            f"<row id='{n}'>{space}<a>{odd if n > 15 and rng.random() < 0.2 else usual}{space}</a>"
            f"{f'<d><e>{n}</e><f/></d>' * (n % 3)}</row>"
            for n in range(60)
        ]
        content = f"<rows>{space.join(rows)}</rows>".encode(errors="surrogateescape")
        actual, used = outcome(read_long, content, "xml", layout)
        expected = outcome(read, content, "xml", layout)[0]
        if "is not declared" in str(expected[-1]):
            actual, expected = actual[-1], expected[-1]
        assert repr(actual) == repr(expected), content
        blocks += len(used)
    assert blocks > 200


@pytest.mark.parametrize("trimmed", [False, True])
@pytest.mark.parametrize("kind", ["number", "decimal", "decimal(3,1)"])
def test_fixed_width_blocks_agree_with_single_lines(kind, trimmed):
    code, amount = {"name": "k", "width": 1}, {"name": "n", "width": 4, "kind": kind, "decimals": 1}
    records = {"H": [code], "D": [code, amount, {"name": "t", "width": 2}]}
    layout = {"records": records, "trimmed": trimmed}
    for odd in (
        "", "H", "X", "D", "D    ab", "D-000ab", "D+012 a", "D 1.5ab", "D9999ab", "D001\u0663ab",
        "D0001ab ", "D0001abc", "D0001a\udcff", "D0001a\r", "\x1a", "D0001ab" + " " * 2_000,
    ):  # fmt: skip
        lines = [odd if n == 550 else f"D{n:04}é " for n in range(600)]
        content = "\n".join(lines).encode(errors="surrogateescape")
        actual, blocks = outcome(read_long, content, "fixed_width", layout)
        assert repr(actual) == repr(outcome(read, content, "fixed_width", layout)[0]), odd
        assert blocks


@pytest.mark.parametrize(
    "format_", ["csv", "json", "json_lines", "xml", "fixed_width", "excel", "parquet", "avro"]
)
def test_the_size_limit_of_a_record_names_its_setting(format_):
    settings = {
        "xml": {"record": "r"},
        "json": {"record": "$"},
        "fixed_width": {"columns": [{"name": "a", "width": 99}]},
    }
    layout = read_layout(format_, settings.get(format_))
    options = ReadOptions(
        format_, record_bytes_max=50, layout=layout, limit_setting="record_bytes_max"
    )
    (record,) = read([write([{"a": "x" * 99}], format_, layout=layout)], options)
    assert record.reason.endswith("raise `record_bytes_max` in the connection")


ITEMS = (
    '[{"a": "]}\\\\", "b\\"": [1, {"c": "é\\"["}]},'
    " 12345678901234567890123, -0.10000000000000000001,"
    '\n"x\\\\\\"", [], {}, null, true, "", [[1], 2]]'
)


@pytest.mark.parametrize("size", [1, 2, 3, 7, 1_000])
@pytest.mark.parametrize(
    ("text", "path"),
    [
        (f"\ufeff {ITEMS}\n", "$"),
        (
            f'{{"items": {ITEMS}, "data": {{"n": 1, "it\\u0065ms": {ITEMS}, "z": "]"}}}}',
            "data/items",
        ),
    ],
    ids=["top", "nested"],
)
def test_json_items_are_those_of_the_whole_value(text, path, size):
    actual, _ = outcome(read, text.encode(), "json", {"record": path}, size)
    assert lossless_json.dumps(actual) == lossless_json.dumps(lossless_json.loads(ITEMS))


def test_a_truncated_json_file_is_never_read_as_complete():
    content = f'{{"items": {ITEMS}}}'.encode()
    for length in range(len(content)):
        error = outcome(read, content[:length], "json", {"record": "items"})[0][-1]
        assert "invalid JSON" in error or "invalid utf-8" in error


@pytest.mark.parametrize(
    ("text", "path", "error"),
    [
        ('{"a": 1, "data": []}', "$", "is an object with the fields a, data"),
        ('{"data": {"rows": []}}', "data/items", "data is an object with the fields rows"),
        ("[1]", "items", "set layout.record to $"),
        ('{"a": null}', "a", "a is neither an array nor an object"),
        ('{"a": [], "a": []}', "a", "has the field a twice"),
        ("[1,\n]", "$", "line 2: remove the comma"),
        ("[1 2]", "$", "expected ',' or ']'"),
        ("[1]\n[2]", "$", "set `format: json_lines`"),
    ],
)
def test_a_json_file_of_another_shape_is_explained(text, path, error):
    assert error in outcome(read, text.encode(), "json", {"record": path})[0][-1]


def test_reading_continues_after_an_invalid_json_item():
    content = f'[1,\n{{"a": NaN}},\n{json.dumps(["x" * 50] * 99)},\n4]'.encode()
    (first, invalid, long, last), _ = outcome(read, content, "json", {"record": "$"}, 100)
    assert (first, invalid[0], last) == (1, "2", 4)
    assert "JSON has no NaN" in invalid[1]
    assert long == ("3", "the item is longer than the limit of 2000 bytes")


def test_json_errors_name_the_layout():
    assert "set layout.record" in outcome(read, b"[1, 2]", "json", bytes_max=3)[0][0]
    with pytest.raises(InvalidConfig, match="such as data/items"):
        read_layout("json", {"record": "$.items"})


def test_parquet_blocks_have_the_values_of_rows_and_the_declared_types(tmp_path, monkeypatch):
    monkeypatch.setattr(scratch_files, "_MEMORY_BYTES_MAX", 100)
    path = tmp_path / "a.parquet"
    duckdb.connect().execute(f"""COPY (
        SELECT if(n = 1500, 9223372036854775807, n) AS id, if(n < 1000, null, 'é' || n) AS name,
            (n / 4)::DECIMAL(9,2) AS price, DATE '2024-01-31' AS day, [n] AS list,
            if(n = 2100, 'nan', '1.5')::DOUBLE AS ratio, repeat('x', if(n = 3100, 3000, 1)) AS note,
            '2024-01-01 00:00:00.123456789'::TIMESTAMP_NS AS moment
        FROM range(3200) AS t(n)) TO '{path}'""")

    def spooling(chunks, options):
        return read_long(chunks, replace(options, spool=scratch_files.spooled))

    actual, (block,) = outcome(spooling, path.read_bytes(), "parquet")
    assert repr(actual) == repr(outcome(read, path.read_bytes(), "parquet")[0])
    assert len(block) == 3_000
    assert [column.declared for column in block.columns.values()] == [
        "BIGINT", "VARCHAR", "DECIMAL(9,2)", "DATE", "BIGINT[]", "DOUBLE", "VARCHAR",
        "timestamp(9)",
    ]  # fmt: skip

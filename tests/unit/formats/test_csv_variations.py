"""Delimited text as people and other systems save it."""

import codecs
import gzip
from dataclasses import dataclass

import pytest

from molecule.formats.delimited import row_splitting
from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import ReadOptions, Record, UnreadableInput
from molecule.formats.writing import write
from molecule.model.codec import lossless_json
from molecule.model.errors import InvalidConfig, StepError

CLEAN = [{"id": "1", "name": "Ann", "sum": "12.50"}, {"id": "2", "name": "Bob", "sum": "7"}]


@dataclass
class Outcome:
    records: list
    bad: dict
    warnings: str


def parse(content, layout=None, format_="csv", **settings):
    content = content.encode() if isinstance(content, str) else content
    options = ReadOptions(format_, layout=read_layout(format_, layout), **settings)
    results = list(read((content[at : at + 5] for at in range(0, len(content), 5)), options))
    return Outcome(
        [item.value for item in results if isinstance(item, Record)],
        {item.place: item.reason for item in results if not isinstance(item, Record)},
        "\n".join(options.report.warnings),
    )


@pytest.mark.parametrize(
    "content",
    [
        "id;name;sum\r\n1;Ann;12.50\r\n2;Bob;7\r\n",
        "id\tname\tsum\n1\tAnn\t12.50\n2\tBob\t7",
        "id|name|sum\n1|Ann|12.50\n2|Bob|7\n",
        '"id";"name";"sum"\n"1";"Ann";"12.50"\n"2";"Bob";"7"\n',
        "\ufeffsep=~\r\nid~name~sum\r\n1~Ann~12.50\r\n2~Bob~7\r\n",
        '"id","name","sum"\r"1","Ann","12.50"\r"2","Bob","7"\r',
        "id,name,sum\r1,Ann,12.50\r\n2,Bob,7\n",
        "id,name,sum\n1,Ann,12.50\r2,Bob,7\r",
        "id,name,sum\r\r\n1,Ann,12.50\r\r\n2,Bob,7\r\r\n",
        "\n\nid,name,sum\n1,Ann,12.50\n  \n2,Bob,7\n,,\n,,\n\x1a",
        "id, name ,sum\n1,Ann,12.50\n2,Bob,7\n",
        'id, name, sum\n1, "Ann", 12.50\n2, Bob, 7\n',
        "id;name;sum;\n1;Ann;12.50;\n2;Bob;7\n",
        "id,name,sum\n1,Ann,12.50,\n2,Bob,7,\n",
        ",,,\n,id,name,sum\n,1,Ann,12.50\n,2,Bob,7\n",
    ],
)
def test_a_variation_gives_the_clean_records(content):
    assert parse(content) == Outcome(CLEAN, {}, "")


@pytest.mark.parametrize(
    ("title", "line"),
    [
        ("Orders\n", 2),
        ("Orders, March\n\n", 3),
        ("Account statement;DE02 1203\n\n", 3),
        ("Orders;;\n;;\n", 3),
        ("# Exported: 2026-03-01\n# By: a;b;c\n", 3),
    ],
)
def test_a_title_is_skipped_and_reported(title, line):
    content = f"{title}id;name;sum\n1;Ann;12.50\n2;Bob;7\n"
    outcome = parse(content)
    assert (outcome.records, outcome.bad) == (CLEAN, {})
    assert f"header on line {line} were skipped" in outcome.warnings
    assert parse(content, {"first_row": line}) == Outcome(CLEAN, {}, "")


@pytest.mark.parametrize(
    "content",
    [
        "name\nAnn\n  \nBob\n",
        "tags\na;b\nc;d\n",
        "path\n\na|b\nc|d\n",
        "a;b\nx\ny\n",
        "# n\n1\n2\n",
    ],
)
def test_a_file_with_one_column_keeps_it(content):
    name, *values = filter(None, content.split("\n"))
    outcome = parse(content)
    assert (outcome.records, outcome.bad) == ([{name: value} for value in values], {})


def test_a_header_can_start_like_a_comment():
    assert parse("# of items,note\nnone,x\n3,y\n4,z\n").records[0] == {
        "# of items": "none",
        "note": "x",
    }


def test_a_markdown_fence_is_not_part_of_the_table():
    assert parse("```tsv\na\tb\nx\ty\n```\n").records == [{"a": "x", "b": "y"}]


@pytest.mark.parametrize(
    ("content", "line", "cause"),
    [("[1,\nNaN]", "2", "no NaN"), ("// a\n1", "1", "no comments"), ("{}\n{}", "2", "json_lines")],
)
def test_a_common_mistake_in_json_is_named(content, line, cause):
    assert cause in parse(content, format_="json").bad[line]


def test_indented_json_is_not_read_as_json_lines():
    with pytest.raises(UnreadableInput, match="format: json"):
        parse("[\n1,\n2\n]", format_="json_lines")


def test_a_doubtful_header_is_not_guessed():
    assert "set layout.first_row" in parse("Staff\nname;town\nAnn;Halle\n").warnings
    outcome = parse("name\nSmith, Ann\nJones, Bob\n")
    assert outcome.records == []
    assert "if the header is on line 2, set layout.first_row" in outcome.bad["3"]


def test_a_second_table_does_not_replace_the_first():
    outcome = parse("a,b\n1,2\n3,4\n\nx,y,z\n1,2,3\n4,5,6\n")
    assert outcome.records == [{"a": "1", "b": "2"}, {"a": "3", "b": "4"}]
    assert list(outcome.bad) == ["5", "6", "7"]


def test_commas_in_values_do_not_hide_the_delimiter():
    assert parse("id;sum, EUR\n1;12,50\n2;7\n").records[0] == {"id": "1", "sum, EUR": "12,50"}
    outcome = parse("id,tags (a;b)\n1,x;y\n", {"delimiter": ","})
    assert outcome.records == [{"id": "1", "tags (a;b)": "x;y"}]
    assert "contains ','" in parse("a,b\n1,2\n", {"delimiter": ";"}).warnings


@pytest.mark.parametrize(
    ("content", "layout", "message"),
    [
        ("a;b|c\n1;2|3\n", None, r"ambiguous: ';' gives 2 columns and '\|' gives 2; set layout"),
        ("a;b;c,d\n1;2;3,4\n", None, "ambiguous"),
        ("id,tags (a;b)\n1,x;y\n", None, "ambiguous.*set layout.delimiter"),
        ("Name;Betrag, EUR\nMeier;12,50\n", None, "ambiguous"),
        ("Meier;12,50\nKurz;3,20\n", {"header": False, "columns": ["a", "b"]}, "ambiguous"),
        ("a,b,a\n1,2,3\n", None, "line 1: 2 columns have the name 'a'"),
        (",a\n0,x\n", None, "column 1 has values but no name"),
        ("a,c\n", {"columns": ["a", "b"]}, "missing: 'b'; unknown: 'c'"),
        ("a,b\n", {"kinds": {"c": "date"}}, "layout.kinds names columns .* lacks: 'c'"),
        ("", {"columns": ["a", "b"]}, "no CSV header, because it is empty"),
        ("a,b\n", {"first_row": 4}, "empty from line 4 on"),
        ("column," * 40 + "\n1\n", None, "header on line 1: it is longer than the limit of 200"),
    ],
)
def test_a_refusal_names_the_cause(content, layout, message):
    with pytest.raises(UnreadableInput, match=message):
        parse(content, layout, record_bytes_max=200)


@pytest.mark.parametrize(
    ("content", "layout", "record"),
    [
        ("a;b, EUR\nx;12,50\n", {"kinds": {"b, EUR": "decimal"}}, {"a": "x", "b, EUR": 12.5}),
        ("a,b;c\n1,x;y\n", {"columns": ["a", "b;c"]}, {"a": "1", "b;c": "x;y"}),
        ('a,"b;c"\n1,"x;y"\n', None, {"a": "1", "b;c": "x;y"}),
        (
            "x;1,5;2,5\n",
            {"header": False, "columns": list("abc"), "kinds": {"b": "decimal"}},
            {"a": "x", "b": 1.5, "c": "2,5"},
        ),
    ],
)
def test_the_only_delimiter_that_fits_is_used(content, layout, record):
    assert parse(content, layout) == Outcome([record], {}, "")


def test_a_file_without_rows_has_no_records():
    for content in ("", "\ufeff", "\n"):
        assert parse(content, {"header": False, "columns": ["a", "b"]}) == Outcome([], {}, "")


def test_japanese_windows_has_a_charset_of_its_own():
    content = "名前,表\n髙橋①,㈱\n".encode("cp932")
    records = parse(content, charset="cp932").records
    assert records == [{"名前": "髙橋①", "表": "㈱"}]
    with pytest.raises(UnreadableInput, match="such as cp932"):
        parse(content, charset="shift_jis")


def test_an_extra_field_is_never_dropped():
    assert list(parse("id,sum,note\n1,12,50,\n2,7,\n").bad) == ["2"]
    assert parse("a,b,\n1,2,\n3,4,5\n6,7,\n").bad == {"3": "column 3 has a value but no name"}


def test_declared_spaces_stay_in_column_names():
    assert parse("a, b\n1,2\n", {"columns": ["a", " b"]}).records == [{"a": "1", " b": "2"}]
    assert parse("a, b\n1, 2\n", {"trim": False}).records == [{"a": "1", "b": " 2"}]


def test_footers_are_skipped_only_if_declared_or_commented():
    table = "id,name,sum\n1,Ann,12.50\n2,Bob,7\n"
    assert parse(f"{table}# 2 rows\n").records == CLEAN
    assert "set layout.footer_rows" in parse(f"{table}2 rows exported\n").bad["4"]
    totals = parse(f"{table}Total,,19.50\n,,\n")
    assert (totals.records, "holds the column totals" in totals.warnings) == (CLEAN, True)
    for row in ("Total,,19.51", "Total,Oil,19.50", "Eve,,19.50"):
        outcome = parse(f"{table}{row}\n")
        assert (outcome.records, "looks like a row of totals" in outcome.bad["4"]) == (CLEAN, True)
    assert len(parse(f"{table}Total,,19.50\n", {"footer_rows": 0}).records) == 3
    assert len(parse("a;b\nx;1.200,50\ny;-0,25\nSumme;1.200,25\n").records) == 2
    assert parse(f"{table}Total,,19.50\n\n", {"footer_rows": 1}) == Outcome(CLEAN, {}, "")


def test_skipped_rows_keep_their_record_numbers():
    records = read([b"a,b\n1,2\n\n,\n3,4\n"], ReadOptions("csv"))
    assert [record.number for record in records] == [0, 2]


@pytest.mark.parametrize("last", ['4,"Ring, big",8', '4,Ring,8"', "4,Ring,8"])
def test_a_stray_quote_spoils_only_its_own_row(last):
    outcome = parse(f'id,text,qty\n1,"Pipe,5\n2,Bolt,6\n3,Nut,7\n{last}\n5,Cap,9\n')
    assert [record["id"] for record in outcome.records] == ["2", "3", "4", "5"]
    assert list(outcome.bad) == ["2"]
    assert "layout.quote: none" in outcome.bad["2"]


@pytest.mark.parametrize(
    "rows",
    [
        '1\t"\t6\n2\t"\t7',
        '1,"Pipe,5\n2,Bolt,n/a\n3,Ring 2",7',
        'A1,"Pipe,x\nA2,Bolt, long,y\nA3,Nut,y\nA4,Ring",z',
        'Ann,"Pipe,red\nBob,Ring",blue',
    ],
)
def test_rows_that_stray_quotes_would_merge_are_invalid(rows):
    mark = "\t" if "\t" in rows else ","
    content = "id,text,qty\n{}\n9,Cap,9\n".replace(",", mark).format(rows)
    outcome = parse(content)
    assert [record["id"] for record in outcome.records] == ["9"]
    assert "look like separate rows" in outcome.bad["2"]
    assert len(parse(content, {"quote": "none"}).records) > 2
    assert len(parse(content, {"quote": '"'}).records) == 2


@pytest.mark.parametrize(
    ("before", "text", "after"),
    [
        ("1,", "Main St\nSpringfield, IL", ""),
        ("1,", "Main St\nBonn,DE", ""),
        ("Ann,", "Main St\nBonn,DE", ""),
        ("Ann,", "Main St, 4\n53111, Bonn", ",7"),
        ("1,Ann,", "Main St\nBonn,NRW,DE", ""),
        ("1,", "Main St\nBonn", ",7"),
    ],
)
def test_an_address_keeps_its_line_break(before, text, after):
    header = ",".join("abc"[: (before + after).count(",") + 1])
    outcome = parse(f'{header}\n{before}"{text}"{after}\n', {"delimiter": ","})
    assert ([text in one.values() for one in outcome.records], outcome.bad) == ([True], {})


def test_an_oversized_cell_is_one_bad_record(monkeypatch):
    content = 'id,text\n1,"' + "Dear Sir, thank you\n" * 30 + '"\n2,b\n'
    assert parse(content, record_bytes_max=200) == Outcome(
        [{"id": "2", "text": "b"}], {"2": "the row is longer than the limit of 200 bytes"}, ""
    )
    monkeypatch.setattr(row_splitting, "LOOKAHEAD_BYTES", 10)
    with pytest.raises(UnreadableInput, match="starts on line 2 is longer than the limit of 200"):
        parse(content.replace("Sir,", "Sir"), record_bytes_max=200)


@pytest.mark.parametrize(
    ("line", "end"), [('"1","cut of\n', ""), ('a","b\n', ""), ('a","b\n', 'c",d\n'), ("x\n", '"\n')]
)
def test_recovery_takes_linear_time(monkeypatch, line, end):
    split_line, scanned = row_splitting.split_line, []

    def counted(text, dialect):
        scanned.append(len(text))
        return split_line(text, dialect)

    monkeypatch.setattr(row_splitting, "split_line", counted)
    content = f'a,b\n1,"\n{line * 3000}{end}'
    parse(content)
    assert len(content) // 2 <= sum(scanned) < 4 * len(content)


def test_rows_before_the_damage_in_an_archive_are_read():
    results = read([gzip.compress(b"a,b\n1,2\n")[:-4]], ReadOptions("csv", compression="gzip"))
    assert next(results).value == {"a": "1", "b": "2"}
    with pytest.raises(UnreadableInput, match="truncated"):
        next(results)


@pytest.mark.parametrize("codec", ["utf-16-le", "utf-16-be", "utf-32-le"])
@pytest.mark.parametrize(
    ("format_", "layout", "text", "value"),
    [
        ("csv", None, "a\tb\r\n1\tü\r\n", {"a": "1", "b": "ü"}),
        ("json", None, '{"a": "ü"}', {"a": "ü"}),
        ("json_lines", None, '{"a": "ü"}\r', {"a": "ü"}),
        ("fixed_width", {"columns": [{"name": "a", "width": 1}]}, "ü\r\n\x1a", {"a": "ü"}),
        ("text", None, "ü", "ü"),
    ],
)
def test_a_byte_order_mark_selects_the_charset(codec, format_, layout, text, value):
    content = f"\ufeff{text}".encode(codec)
    for declared in ("utf-8", "windows-1252"):
        assert parse(content, layout, format_, charset=declared) == Outcome([value], {}, "")


def test_a_byte_order_mark_overrides_the_charset_of_xml():
    for content in ("<r>ü</r>".encode("utf-16"), codecs.BOM_UTF8 + "<r>ü</r>".encode()):
        assert parse(content, {"record": "r"}, "xml", charset="cp850").records == [{"_": "ü"}]


def test_a_wrong_charset_is_named():
    for codec in ("utf-16-le", "utf-16-be"):
        content = "id,name\n1,ü\n".encode(codec)
        with pytest.raises(UnreadableInput, match="set `charset: utf-16`"):
            parse(content)
        assert parse(content, charset="utf-16").records == [{"id": "1", "name": "ü"}]
    content = "a,b\n1,Müller\n2,Bob\n".encode("cp1252")
    with pytest.raises(UnreadableInput, match="invalid utf-8 at byte 7; set `charset`"):
        parse(content)
    assert parse(content, charset="windows-1252").records[0] == {"a": "1", "b": "Müller"}


GERMAN = {
    "kinds": {"sum": "number", "day": "date", "at": "date_time", "paid": "boolean", "land": "text"},
    "nulls": ["NA"],
    "decimal": ",",
    "thousands": ".",
    "date_format": "DD.MM.YYYY",
    "date_time_format": "D MMM YY h:mm A",
    "first_year": 2000,
}


def test_typed_columns_are_converted_in_both_directions():
    header = "sum;day;at;paid;land;note\n"
    outcome = parse(
        f"{header}-1.234,50;01.03.2026;1 Mar 26 12:05 am;Yes;NA;NA\n;NA;;0;;x\n", GERMAN
    )
    assert outcome.records == [
        {"sum": -1234.5, "day": "2026-03-01", "at": "2026-03-01T00:05:00", "paid": True}
        | {"land": "NA", "note": None},
        {"sum": None, "day": None, "at": None, "paid": False, "land": "", "note": "x"},
    ]
    content = write(outcome.records, "csv", layout=read_layout("csv", GERMAN))
    assert b'"-1234,50",01.03.2026,1 Mar 26 12:05 AM,true,NA,NA' in content
    assert parse(content, GERMAN) == outcome
    with pytest.raises(StepError, match=r"at: .* that layout\.date_time_format can represent"):
        write({"at": "1990-03-01T08:00:00"}, "csv", layout=read_layout("csv", GERMAN))


def test_typed_numbers_keep_their_digits():
    content = "n\n9007199254740993\n0.12345678901234567890123\n007\n1.5e3\n"
    records = parse(content, {"kinds": {"n": "number"}}).records
    assert lossless_json.dumps([record["n"] for record in records]) == (
        b"[9007199254740993,0.12345678901234567890123,7,1500]"
    )


@pytest.mark.parametrize(
    ("column", "text"),
    [
        *(("sum", text) for text in ("12.50", "0.500", "1.23,4", "NaN", "1_000", "12 kg")),
        *(("day", text) for text in ("01.03.26", "00.00.0000", "04.13.2026", "31.02.2026")),
        ("day", "1.3.2026"),
        ("paid", "maybe"),
    ],
)
def test_a_bad_value_names_its_line_and_column(column, text):
    outcome = parse(f"id;{column};sum2\n1;{text};\n2;;\n", _only(column))
    assert len(outcome.records) == 1
    assert outcome.bad["2:2"].startswith(f"column '{column}': expected")
    assert repr(text) in outcome.bad["2:2"]


def _only(column):
    settings = {"sum": ("decimal", "thousands"), "day": ("date_format",), "paid": ()}[column]
    return {"kinds": {column: GERMAN["kinds"][column]}} | {name: GERMAN[name] for name in settings}


@pytest.mark.parametrize(
    ("layout", "message"),
    [
        ({"decimal": ","}, "applies only to columns of kind number"),
        ({"kinds": {"a": "number"}, "thousands": "."}, "differ from `decimal`"),
        ({"kinds": {"a": "date"}, "date_format": "dd.mm.yyyy"}, "dd is not a date token"),
        ({"kinds": {"a": "date"}, "date_format": "DD.mm.YYYY"}, "year, month and day once each"),
    ],
)
def test_a_setting_that_cannot_work_is_refused(layout, message):
    with pytest.raises(InvalidConfig, match=message):
        read_layout("csv", layout)


@pytest.mark.parametrize(
    ("mode", "escaped"),
    [
        ("default", ["=1+1", "@SUM(A1)", "-2+cmd|x"]),
        ("strict", ["=1+1", "@SUM(A1)", "-2+cmd|x", "+49 30 1234", "@ann"]),
        ("none", []),
    ],
)
def test_formulas_are_written_as_text(mode, escaped):
    texts = ["=1+1", "@SUM(A1)", "-2+cmd|x", "+49 30 1234", "@ann", "-700,00", "a=(b)"]
    layout = read_layout("csv", {"escape_formulas": mode})
    records = parse(write([{"a": text} for text in [*texts, -5]], "csv", layout=layout)).records
    expected = [f"'{text}" if text in escaped else text for text in texts]
    assert [record["a"] for record in records] == [*expected, "-5"]
    assert write({"=a": 1}, "csv") == b"'=a\r\n1\r\n"

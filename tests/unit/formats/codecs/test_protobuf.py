"""Protobuf files hold exact values, as the library's JSON mapping and framing confirm."""

from io import BytesIO
from typing import Any

import pytest
from google.protobuf import json_format, proto
from google.protobuf.message_factory import GetMessageClass

from molecule.design.schemas.importing import import_files
from molecule.design.schemas.inputs import ImportRequest
from molecule.formats.codecs.errors import Undecodable
from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import ReadOptions, UnreadableInput
from molecule.formats.schemas.schema_files import load_named
from molecule.formats.writing import write
from molecule.model.errors import InvalidConfig, StepError

pytestmark = pytest.mark.slow

FILES = {
    "schemas/order.yaml": b"protobuf: shop/order.proto",
    "schemas/shop/line.proto": b'syntax = "proto2"; message Line { required string sku = 1; '
    b"optional int32 count = 2 [default = 1]; }",
    "schemas/shop/order.proto": b"""syntax = "proto3";
        // import "unused.proto";
        import "shop/line.proto"; import "confluent/type/decimal.proto";
        import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";
        import "google/protobuf/struct.proto"; import "google/protobuf/wrappers.proto";
        import "google/type/date.proto"; import "google/type/timeofday.proto";
        import "confluent/meta.proto";
        message Order {
          enum State { NEW = 0; PAID = 1; }
          uint64 id = 1; State state = 2; bytes blob = 3; float ratio = 4;
          repeated Line lines = 5; map<int32, string> notes = 6;
          oneof payment { string card = 7; string iban = 8; }
          google.protobuf.Timestamp at = 9; google.protobuf.Duration took = 10;
          google.protobuf.Struct extra = 11; google.protobuf.Int64Value rank = 12;
          google.type.Date day = 13; google.type.TimeOfDay time = 14;
          confluent.type.Decimal total = 15 [(confluent.field_meta) = {doc: "Gross"}];
          Order parent = 16;
        }""",
}
ORDER = {
    "id": 2**64 - 1,
    "state": "PAID",
    "blob": "AP8=",
    "ratio": 0.1,
    "lines": [{"sku": "A", "count": 2}],
    "notes": {"-1": "é"},
    "card": "",
    "iban": None,
    "at": "1969-12-31T23:59:59.000000001+00:00",
    "took": "PT-1.5S",
    "extra": {"a": [1, None, {}, [], "x", True]},
    "rank": 0,
    "day": "2026-02-28",
    "time": "01:02:03",
    "total": -1.28,
    "parent": None,
}


def options(layout: Any = None) -> dict[str, Any]:
    schema = load_named("order", FILES)
    return {"schema": schema, "layout": read_layout("protobuf", layout, schema)}


def records(content: bytes, layout: Any = None) -> list[Any]:
    return list(read([content], ReadOptions("protobuf", **options(layout))))


def test_every_type_is_written_and_read_exactly() -> None:
    content = write([ORDER, {}], "protobuf", **options())
    class_ = GetMessageClass(options()["schema"].native.descriptor)
    standard = ORDER | {
        "took": "-1.5s",
        "day": {"year": 2026, "month": 2, "day": 28},
        "time": {"hours": 1, "minutes": 2, "seconds": 3},
        "total": {"value": "gA==", "scale": 2},
    }
    expected = json_format.ParseDict(standard, class_())
    assert proto.parse_length_prefixed(class_, BytesIO(content)) == expected
    full, empty = records(content)
    assert full.value == ORDER
    assert (full.types["time"], empty.types["at"]) == ("time", "timestamptz")
    assert [full.types[name] for name in ("id", "blob", "at")] == [
        "ubigint",
        "bytea",
        "timestamptz(9)",
    ]
    assert [empty.value[name] for name in ("id", "state", "lines", "rank")] == [0, "NEW", [], None]
    assert records(expected.SerializeToString(), {"delimited": False})[0].value == ORDER


def test_newer_fields_and_symbols_are_read_but_a_changed_type_fails_alone() -> None:
    changed, corrupt, newer = records(b"\3\x0a\1x" + b"\1\xff" + b"\5\x10\7\xf8\7\1")
    assert changed.reason.startswith("id: expected a value of the type")
    assert (changed.content, corrupt.content) == (b"\x0a\1x", b"\xff")
    assert newer.value["state"] == "7"
    assert write(newer.value, "protobuf", **options()) == b"\2\x10\7"
    with pytest.raises(UnreadableInput, match="after record 1: it ends too early"):
        records(b"\0\5\x10")


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ({"id": -1}, "id: expected an integer from 0"),
        ({"state": "LOST"}, "state: expected one of NEW, PAID"),
        ({"card": "1", "iban": "2"}, "iban: expected null, because card is set"),
        ({"lines": [{"sku": "A"}, {}]}, "lines[1].sku: expected a value, got nothing"),
        ({"extra": {"n": 2**60 + 1}}, "extra.n: expected a number that a 64-bit float"),
        ({"parent": {"nope": 1}}, "parent.nope: expected no value"),
    ],
)
def test_writing_never_rounds_or_drops(value: Any, message: str) -> None:
    with pytest.raises(StepError) as caught:
        write(value, "protobuf", **options())
    assert message in caught.value.message


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("message A { Nope a = 1; }", 'a.proto:2:13: "Nope" is not defined'),
        ("message A {} message B {}", "messages: A, B"),
        ('import "b.proto";', "add schemas/b.proto"),
        ('import "../b.proto";', "plain relative path"),
        ('import "a.proto";', "imports itself"),
    ],
)
def test_invalid_sources_are_refused(text: str, message: str) -> None:
    source = f'syntax = "proto3";\n{text}'.encode()
    with pytest.raises(InvalidConfig, match=message):
        load_named("a", {"schemas/a.yaml": b"protobuf: a.proto", "schemas/a.proto": source})


def test_an_import_finds_files_that_have_lost_their_folders() -> None:
    sources = {path: content for path, content in FILES.items() if path.endswith(".proto")}
    imported = import_files(ImportRequest(name="o", paths=list(sources), files=sources))
    assert list(imported.schema.shape.fields["lines"].innermost.fields) == ["sku", "count"]


def test_a_known_writer_schema_is_never_narrowed() -> None:
    text = 'syntax = "proto3"; // CR ends a line.\r'
    text += "message Old { message A { int32 n = 1; } } message New { message A { int64 n = 1; } }"
    files = {"schemas/a.proto": text.encode()}
    old, new = (
        load_named("a", files | {"schemas/a.yaml": b"{protobuf: a.proto, message: %s.A}" % name})
        for name in (b"Old", b"New")
    )
    assert old.native.decoder(new)(old.native.encode({"n": -1}))[0] == {"n": -1}
    with pytest.raises(Undecodable, match="n: expected the type int32, got int64"):
        new.native.decoder(old)

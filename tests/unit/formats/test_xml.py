"""XML: records have a stable structure, and unsafe input is rejected."""

import random
import sys
from collections.abc import Iterable, Iterator
from itertools import repeat
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from lxml import etree  # type: ignore[import-untyped]  # it has none

from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import (
    ReadOptions,
    ReadReport,
    ReadResult,
    Record,
    RecordBlock,
    UnreadableInput,
)
from molecule.formats.writing import write
from molecule.formats.xml.layout_detection import detect_layout
from molecule.model.errors import InvalidConfig, StepError

ORDERS = b"""<?xml version="1.0"?>
<orders day="1">
  <order id="7"><who>Ann</who><line n="1">A</line><line n="2">B</line></order>
  <order id="8"><who/><!-- none --><line n="1"><![CDATA[<C>]]>&amp;D</line></order>
</orders>
"""
PLAIN = {"record": "orders/order", "lists": ["line"]}


def records(chunks: Iterable[bytes], layout: Any = PLAIN, **more: Any) -> Iterator[ReadResult]:
    return read(chunks, ReadOptions("xml", layout=read_layout("xml", layout), **more))


def values(content: bytes, layout: Any = PLAIN, **more: Any) -> list[Any]:
    found = list(records([content], layout, **more))
    assert all(isinstance(one, Record) for one in found), found
    return [one.value for one in found if isinstance(one, Record)]


def read_outcomes(content: bytes, layout: Any = PLAIN, **more: Any) -> list[Any]:
    return [
        one.number if isinstance(one, Record) else (one.line, one.reason)
        for one in records([content], layout, **more)
    ]


def written(rows: Any, layout: Any = PLAIN, charset: str = "utf-8") -> bytes:
    return write(rows, "xml", charset=charset, layout=read_layout("xml", layout))


def test_each_record_element_is_a_map_of_maps() -> None:
    first, second = records([ORDERS])
    assert isinstance(first, Record)
    assert first.value == {
        "_id": "7",
        "who": {"_": "Ann"},
        "line": [{"_n": "1", "_": "A"}, {"_n": "2", "_": "B"}],
    }
    assert (first.line, second.number, second.line) == (3, 1, 4)
    assert isinstance(second, Record)
    assert second.value == {"_id": "8", "who": {}, "line": [{"_n": "1", "_": "<C>&D"}]}


def test_a_record_is_named_by_its_path_or_wherever_it_stands() -> None:
    assert values(ORDERS, {"record": "who"}) == [{"_": "Ann"}, {}]
    assert values(ORDERS, {"record": "orders/order/who"}) == [{"_": "Ann"}, {}]
    assert values(b"<a><a/></a>", {"record": "a"}) == [{"a": {}}]
    with pytest.raises(
        UnreadableInput, match=r"the root element is orders, but layout\.record expects all"
    ):
        values(ORDERS, {"record": "all/order"})


@pytest.mark.parametrize(
    ("record", "found"),
    [("Order", "orders/order"), ("orders/who", "orders/order/who"), ("oder", "orders/order")],
)
def test_a_misspelled_or_misplaced_record_is_refused(record: str, found: str) -> None:
    with pytest.raises(
        UnreadableInput, match=rf"layout.record \({record}\); the file has {found}$"
    ):
        values(ORDERS, {"record": record})


def test_a_file_without_records_is_empty_and_other_content_is_a_warning() -> None:
    report = ReadReport()
    assert values(b"<orders/>", report=report) == report.warnings == []
    assert values(b"<orders><count>0</count></orders>", report=report) == []
    assert report.warnings[0].endswith("the file has orders, orders/count")


SOAP = '<Envelope xmlns="http://schemas.xmlsoap.org/soap/envelope/"><Body>%s</Body></Envelope>'
CAMT = '<Document xmlns="urn:iso:std:iso:20022:tech:xsd:camt.05x.001.02">%s</Document>'
STATEMENT = CAMT % "<BkToCstmrStmt><Stmt><Id>1</Id><Bal><Amt>0</Amt></Bal></Stmt></BkToCstmrStmt>"
NOTICE = CAMT % "<BkToCstmrDbtCdtNtfctn><Ntfctn><Id>1</Id></Ntfctn></BkToCstmrDbtCdtNtfctn>"


@pytest.mark.parametrize(
    ("record", "content", "reason"),
    [
        ("Invoice", "<CreditNote><ID>1</ID></CreditNote>", "such as CreditNote/Invoice"),
        ("Invoice", "<error>denied</error>", "the file has error"),
        ("Invoice", '<error code="403"/>', "the file has error"),
        ("all/Invoice", "<all><Note>1</Note><Note>2</Note></all>", "all has Note, but"),
        ("r/data/item", "<r><status>error</status><why>x</why></r>", "r has status, why, but"),
        ("Envelope/Body/Found", SOAP % "<Fault><code>1</code></Fault>", "Body has Fault"),
        ("Document/BkToCstmrStmt", NOTICE, "expects BkToCstmrStmt"),
        ("Document/BkToCstmrStmt/Stmt/Ntry", NOTICE, "expects BkToCstmrStmt"),
        ("c/Request/Order/Item", "<c><Head/><Request><Bill/></Request></c>", "expects Order"),
    ],
)
def test_a_document_of_another_kind_is_unreadable(record: str, content: str, reason: str) -> None:
    with pytest.raises(UnreadableInput, match=reason):
        values(content.encode(), {"record": record})


@pytest.mark.parametrize(
    ("record", "content"),
    [
        ("order", "<orders>\n</orders>"),
        ("order", "<export><orders/></export>"),
        ("orders/order", '<orders day="1"><header><by>Ann</by></header></orders>'),
        ("export/orders/order", "<export><header>1</header><orders/></export>"),
        ("export/orders/order", "<export/>"),
        ("Envelope/Body/Found/item", SOAP % "<Found/>"),
        ("Document/BkToCstmrStmt/Stmt/Ntry", STATEMENT),
        ("Document/BkToCstmrStmt/Stmt/Ntry/NtryDtls/TxDtls", STATEMENT),
    ],
)
def test_a_right_document_may_have_no_records(record: str, content: str) -> None:
    assert values(content.encode(), {"record": record}) == []


def test_the_outermost_repeated_element_is_suggested_as_the_record() -> None:
    assert detect_layout(ORDERS[:-20]) == {"record": "orders/order"}
    assert detect_layout(b"<order><id>1</id></order>") == {"record": "order"}


def test_an_element_name_may_start_with_an_underscore() -> None:
    layout = {"record": "IDOC", "lists": ["_-A_-E1"]}
    row = {"_BEGIN": "attribute", ":_-A_-E1": [{"_": "element"}]}
    assert b'<IDOC BEGIN="attribute"><_-A_-E1>element</_-A_-E1></IDOC>' in written(row, layout)
    assert values(written(row, layout), layout) == [row]


@pytest.mark.parametrize(
    "content",
    [
        "<?xml version='1.0' encoding='utf-16'?><a>Köln</a>".encode(),
        "<?xml version='1.0' encoding='utf-16'?><a>Köln</a>".encode("utf-16"),
        "\r\n <?xml version='1.0'?><a>Köln</a>".encode("utf-8-sig"),
        "<a>Köln</a>\r\n\x1a".encode(),
    ],
)
def test_a_wrong_declaration_or_padding_does_not_change_the_record(content: bytes) -> None:
    assert values(content, {"record": "a"}) == [{"_": "Köln"}]


def test_an_oversized_text_names_the_limit() -> None:
    with pytest.raises(UnreadableInput, match="longer than the limit of 10 MB"):
        values(b"<a>%b</a>" % (b"x" * 10_100_000), {"record": "a"})


def test_names_have_the_prefixes_of_the_layout_and_never_those_of_the_file() -> None:
    content = b'<q:a xmlns:q="urn:q" xmlns="urn:d" q:x="1" xml:lang="de"><b/><q:c/></q:a>'
    assert values(content, {"record": "a"}) == [{"_x": "1", "_xml:lang": "de", "b": {}, "c": {}}]
    named = {"record": "p:a", "namespaces": {"p": "urn:q"}}
    assert values(content, named) == [{"_p:x": "1", "_xml:lang": "de", "b": {}, "p:c": {}}]


@pytest.mark.parametrize(
    ("inner", "reason"),
    [
        (b'<b/><q:b xmlns:q="urn:q"/>', "the name b is used in two namespaces"),
        (b'<b x="1" q:x="2" xmlns:q="urn:q"/>', "the name _x is used in two namespaces"),
        (b"<b>" * 100 + b"</b>" * 100, "elements are nested more than 100 levels deep"),
        (b"<b>%b</b>" % (b"x" * 5_000), "the record is longer than the limit of 5000 bytes"),
    ],
)
def test_a_record_without_a_shape_spoils_no_other(inner: bytes, reason: str) -> None:
    content = b"<all>\n<r/>\n<r>%b</r><r/></all>" % inner
    first, (line, found), last = read_outcomes(content, {"record": "r"}, record_bytes_max=5_000)
    assert (first, last, line) == (0, 2, 3)
    assert found.startswith(reason)


@pytest.mark.parametrize("size", [1, 3, 17])
def test_wherever_the_pieces_end_the_records_are_the_same(size: int) -> None:
    whole = list(records([ORDERS]))
    assert list(records(ORDERS[at : at + size] for at in range(0, len(ORDERS), size))) == whole
    for cut in range(len(ORDERS)):
        assert list(records([ORDERS[:cut], ORDERS[cut:]])) == whole


@pytest.mark.parametrize("fault", [b"", b"<&", b"</x>", b"\0", b"&x;"])
def test_behind_a_fault_nothing_is_read_and_what_is_whole_before_it_is(fault: bytes) -> None:
    whole = list(records([ORDERS]))
    end = ORDERS.index(b"<!--") if fault else len(ORDERS) - 2
    for at in range(end):
        found: list[ReadResult] = []
        with pytest.raises(UnreadableInput, match=r"invalid XML|the root element is"):
            found.extend(one for one in records([ORDERS[:at], fault + ORDERS[at:] * bool(fault)]))
        assert found == whole[: ORDERS[:at].count(b"</order>")]


def bomb(inner: bytes) -> bytes:
    levels = b"".join(b'<!ENTITY a%d "%b">' % (at, b"&a%d;" % (at - 1) * 10) for at in range(1, 10))
    return b'<!DOCTYPE a [<!ENTITY a0 "ha">%b]>%b' % (levels, inner)


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (bomb(b"<a>&a9;</a>"), "amplification|declares XML entities"),
        (bomb(b'<a x="&a9;"/>'), "amplification|declares XML entities"),
        (b'<!DOCTYPE a [<!ENTITY e "x">]><a b="&e;"/>', "declares XML entities"),
        (b'<!DOCTYPE a [<!ENTITY e SYSTEM "file:///etc/group">]><a>&e;</a>', "XML entities"),
        (b'<!DOCTYPE a [<!ENTITY % e SYSTEM "file:///etc/group"> %e;]><a/>', "XML entities"),
        (b'<!DOCTYPE a SYSTEM "a.dtd"><a>1&nbsp;2</a>', "an entity is not declared"),
        (b'<!DOCTYPE a SYSTEM "a.dtd"><a b="1&nbsp;2"/>', "an entity is not declared"),
        (b"<a>&nbsp;</a>", "invalid XML: line 1: Entity 'nbsp' not defined"),
        (b"<q:a/>", "a namespace prefix is not declared"),
        (b"<a>" * 100_000, "invalid XML: line 1: elements are nested more than 100 levels deep"),
        (b"<a>Q & A</a>", "write it as &amp;"),
        (b"<a>\0</a>", "invalid XML"),
        (b"<a/><a/>", "invalid XML: line 1: Extra content"),
        (b"", "invalid XML: the input is empty"),
        (b" \n", "invalid XML"),
        (b"hello", "invalid XML: line 1: Start tag expected"),
        (b"<a>K\xf6ln</a>", "invalid XML: line 1: Invalid bytes"),
        (b"<?xml version='1.0' encoding='none'?><a/>", "invalid XML: line 1: Unsupported encoding"),
    ],
)  # fmt: skip
def test_unsafe_or_lossy_xml_is_unreadable(content: bytes, reason: str) -> None:
    with pytest.raises(UnreadableInput, match=reason):
        read_outcomes(content, {"record": "a"})


def test_a_document_type_from_elsewhere_is_passed_over() -> None:
    content = b'<!DOCTYPE cXML SYSTEM "http://127.0.0.1:1/cXML.dtd"><cXML><a>1</a></cXML>'
    assert values(content, {"record": "cXML"}) == [{"a": {"_": "1"}}]


def test_the_file_declares_its_charset_unless_the_process_does() -> None:
    latin = '<?xml version="1.0" encoding="iso-8859-1"?><a>Köln</a>'.encode("latin-1")
    assert values(latin, {"record": "a"}) == [{"_": "Köln"}]
    undeclared = "<a>Köln</a>".encode("latin-1")
    assert values(undeclared, {"record": "a"}, charset="iso-8859-1") == [{"_": "Köln"}]


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (b"<a>", b"</a>"),
        (b"<a b='", b"'/>"),
        (b"<a><!--", b"--></a>"),
        (b"<a><![CDATA[", b"]]></a>"),
    ],
)
def test_a_piece_without_a_tag_is_given_up_before_it_fills_the_memory(
    before: bytes, after: bytes
) -> None:
    taken = 0

    def chunks() -> Iterator[bytes]:
        nonlocal taken
        yield before
        for piece in repeat(b"x" * 100_000, 2_000):
            taken += len(piece)
            yield piece
        yield after

    with pytest.raises(UnreadableInput):
        list(records(chunks(), {"record": "a"}))
    assert taken < 13_000_000


@pytest.mark.parametrize(
    ("record", "good"), [("b", 20_000), ("all/b/c", 20_000), ("all/b/c/d", 0), ("all", 0)]
)
def test_processed_elements_are_removed_from_the_tree(
    monkeypatch: pytest.MonkeyPatch, record: str, good: int
) -> None:
    """With records, without any, and in one that is too long."""
    sizes = []

    class Parser(etree.XMLPullParser):  # type: ignore[misc]  # the library has no types
        def read_events(self) -> Iterator[Any]:
            element = None
            for event, element in super().read_events():
                yield event, element
            if element is not None:
                sizes.append(sum(1 for _ in element.getroottree().iter()))

    monkeypatch.setattr(etree, "XMLPullParser", Parser)
    content = [b"<all>", *repeat(b"<b><c>x</c></b>" * 100, 200), b"</all>"]
    found = list(records(content, {"record": record}, record_bytes_max=10_000))
    assert sum(isinstance(one, Record) for one in found) == good
    assert len(sizes) > 8
    assert max(sizes) < 15_000


def test_an_installation_without_the_library_says_what_is_missing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setitem(sys.modules, "lxml", None)
    with pytest.raises(StepError, match=r"lxml .* install Molecule again"):
        values(ORDERS)
    with pytest.raises(StepError, match=r"lxml .* install Molecule again"):
        written({})


def test_children_are_written_in_the_declared_order_and_texts_stand_for_elements() -> None:
    layout = {"record": "orders/order", "order": {"order": ["who", "line"], "line": ["n", "a"]}}
    row = {"line": [{"a": 1.5, "n": True}, {"a": None, "_x": 2}], "who": "Ann & Bob", "_id": 7}
    assert written([row, {}], layout).decode() == (
        '<?xml version="1.0" encoding="utf-8"?>\n'
        '<orders><order id="7"><who>Ann &amp; Bob</who><line><n>true</n><a>1.5</a></line>'
        '<line x="2"/></order><order/></orders>\n'
    )


def test_children_and_attributes_are_written_in_the_order_of_the_fields() -> None:
    row = {"_z": 1, "b": {}, "_y": 2, "a": {"d": 1, "c": 2}}
    assert b'<order z="1" y="2"><b/><a><d>1</d><c>2</c></a></order>' in written([row])


ALTERNATING = b"<order><id/><line>A</line><note>x</note><line>B</line><note>y</note><sum/></order>"


def test_only_children_that_alternate_have_their_sequence_in_a_field() -> None:
    (order,) = values(b"<orders>%b</orders>" % ALTERNATING)
    assert order["#order"] == ["id", "line", "note", "line", "note", "sum"]
    assert order["line"] == [{"_": "A"}, {"_": "B"}]
    assert not any("#order" in one for one in values(ORDERS))


def tree(chance: random.Random, name: str, depth: int) -> str:
    names = chance.choices(["line", "note", "_x", "z"], k=chance.randrange(7) if depth else 0)
    content = "".join(tree(chance, one, depth - 1) for one in names) or str(chance.randrange(99))
    return f"<{name}>{content}</{name}>"


@pytest.mark.parametrize("in_blocks", [False, True])
def test_elements_that_are_read_and_written_again_keep_their_sequence(in_blocks: bool) -> None:
    chance = random.Random(4)
    shapes = [tree(chance, "order", depth) for depth in (1, 1, 1, 1, 2, 3)]
    content = f"<orders>{''.join(chance.choices(shapes, k=400))}</orders>".encode()
    rows = []
    for one in records([content], in_blocks=in_blocks):
        rows += one.value.values() if isinstance(one, RecordBlock) else [one.value]
    assert written(rows).splitlines()[1] == content


@pytest.mark.parametrize(
    ("change", "names"),
    [
        ({"note": None}, "id line line sum"),
        ({"line": "A"}, "id line note note sum"),
        ({"line": [*"ABC"]}, "id line note line line note sum"),
        ({"line": [None, "B"]}, "id note line note sum"),
        ({"tax": 1}, "id line note line note sum tax"),
        ({"#order": None}, "id line line note note sum"),
    ],
)
def test_a_changed_element_keeps_the_sequence_of_its_other_children(change, names) -> None:
    (order,) = values(b"<orders>%b</orders>" % ALTERNATING)
    (element,) = etree.fromstring(written([order | change]))
    assert [child.tag for child in element] == names.split()


def test_the_layout_overrides_a_sequence_and_an_invalid_sequence_is_refused() -> None:
    row = {"a": [1, 2], "b": 3, "#order": ["a", "b", "a"]}
    layout = {"record": "r", "order": {"r": ["b", "a"]}}
    assert b"<r><b>3</b><a>1</a><a>2</a></r>" in written(row, layout)
    with pytest.raises(StepError, match=r"r\.#order: must be a list of the names"):
        written(row | {"#order": "a"}, {"record": "r"})


CLINICAL = (
    b'<ClinicalDocument xmlns:sdtc="urn:hl7-org:sdtc" xmlns="urn:hl7-org:v3">'
    b'<id root="1"/><id root="2"/><raceCode code="A"/><sdtc:raceCode code="B"/><section>'
    b'<code code="10160-0"/><text>Take <content ID="m1"><b>two</b> <b>pills</b></content><br/>'
    b"daily &amp; <content>with <sup>1</sup> meal</content>.</text></section></ClinicalDocument>"
)
CDA = {"record": "ClinicalDocument", "namespaces": {"sdtc": "urn:hl7-org:sdtc"}}


def test_mixed_content_has_its_text_and_its_children_and_is_written_unchanged() -> None:
    assert detect_layout(CLINICAL) == CDA
    (document,) = values(CLINICAL, CDA)
    assert document["section"]["code"] == {"_code": "10160-0"}
    text = document["section"]["text"]
    assert text["_"] == "Take two pillsdaily & with 1 meal."
    assert (text["content"][0]["_ID"], text["content"][1]["_"]) == ("m1", "with 1 meal")
    layout = {**CDA, "namespace": "urn:hl7-org:v3", "order": {"text": ["br", "content"]}}
    assert written(document, layout).splitlines()[1] == CLINICAL


def test_a_clash_of_names_shows_the_line_to_add() -> None:
    ((_, reason),) = read_outcomes(CLINICAL, {"record": "ClinicalDocument"})
    assert '`namespaces: {sdtc: "urn:hl7-org:sdtc"}`' in reason


def test_changed_mixed_content_is_written_unless_its_text_contradicts_its_parts() -> None:
    layout = {"record": "p"}
    (line,) = values(b"<p>Dear <b>Ann</b>!</p>", layout)
    with pytest.raises(StepError, match="p: `_` differs from the text"):
        written(line | {"_": "hidden"}, layout)
    del line["_"]
    assert b"<p>Dear <b>Bob</b>!</p>" in written(line | {"b": "Bob"}, layout)
    assert b"<p>Dear !</p>" in written(line | {"b": None}, layout)


@pytest.mark.parametrize("in_blocks", [False, True])
def test_mixed_records_among_flat_ones_keep_their_text(in_blocks: bool) -> None:
    shapes = ["<order><a>1</a></order>", "<order>x<a>1</a></order>", "<order><a>1</a>y</order>"]
    chosen = random.Random(1).choices(shapes, [2_000, 1, 1], k=9_000)
    content = f"<orders>{''.join(shapes + chosen)}</orders>".encode()
    rows = []
    for one in records([content], in_blocks=in_blocks):
        rows += one.value.values() if isinstance(one, RecordBlock) else [one.value]
    assert written(rows).splitlines()[1] == content


def test_namespaces_are_written_as_declared() -> None:
    layout = {"record": "a", "namespace": "urn:d", "namespaces": {"p": "urn:p"}}
    content = written({"b": "x", "p:c": {"_p:y": "1", "_z": "2"}}, layout)
    assert content.partition(b"\n")[2] == (
        b'<a xmlns:p="urn:p" xmlns="urn:d"><b>x</b><p:c p:y="1" z="2"/></a>\n'
    )


@pytest.mark.parametrize(
    ("rows", "reason"),
    [
        (
            [{}, {}],
            "2 documents need an enclosing root element; use a path such as `record: ROOT/a`",
        ),
        ({"b c": 1}, "Invalid tag name 'b c'"),
        ({"q:b": 1}, "the prefix q is not declared in layout.namespaces"),
        ({"b": "\0"}, "XML compatible"),
        ({"b": 0.1 + 0.2}, "b: 0.30000000000000004 has more than 15 significant digits"),
        ({"_b": ["x"]}, "a._b: expected a number"),
        ({"b": {"_": "x", "c": "y"}}, "b: an element cannot have both text and child elements"),
        ({"é": 1}, "can't encode character"),
        ({"c": 1, "d": 2}, "a.d: this element is not listed in layout.order.a"),
    ],
)
def test_an_unwritable_document_is_a_step_error(rows: Any, reason: str) -> None:
    with pytest.raises(StepError, match=reason):
        written(rows, {"record": "a", "order": {"a": ["b", "c", "b c", "q:b", "é"]}}, "ascii")


@pytest.mark.parametrize(
    ("layout", "place"),
    [
        (
            None,
            (
                "layout is missing: format xml requires layout.record, the name of the record "
                "element"
            ),
        ),
        ({}, "layout.record: must be a non-empty string, got nothing"),
        ({"record": "/orders"}, "layout.record: must be an element name, or a path from the root"),
        (
            {"record": "a", "lists": "b"},
            "layout.lists: must be a non-empty list of strings, got 'b'",
        ),
        (
            {"record": "a", "order": {"b": 1}},
            "layout.order.b: must be a non-empty list of strings, got 1",
        ),
        (
            {"record": "a", "namespaces": {"b": 1}},
            "layout.namespaces.b: must be a non-empty string, got 1",
        ),
    ],
)
def test_a_fault_in_the_layout_is_told(layout: Any, place: str) -> None:
    with pytest.raises(InvalidConfig) as raised:
        read_layout("xml", layout)
    assert raised.value.message.startswith(place)


TEXT = st.text(st.characters(codec="utf-8", exclude_categories=["C"]), min_size=1, max_size=5)
NAME = st.sampled_from(["a", "b", "line", "é", "x-y"])
ELEMENT = st.recursive(
    st.dictionaries(st.sampled_from(["_", "_k", "_é"]), TEXT),
    lambda inner: st.dictionaries(NAME, inner, max_size=3).map(
        lambda found: {name: [value] if name == "line" else value for name, value in found.items()}
    ),
    max_leaves=8,
)


@settings(deadline=None)
@given(st.lists(ELEMENT, max_size=4), st.sampled_from(["utf-8", "windows-1252"]))
def test_written_rows_are_read_back(rows: list[Any], charset: str) -> None:
    assert values(written(rows, charset=charset)) == rows


@settings(deadline=None)
@given(st.binary(max_size=40), st.integers(0, len(ORDERS)))
def test_any_noise_ends_in_records_or_a_reason(noise: bytes, at: int) -> None:
    try:
        found = list(records([ORDERS[:at] + noise + ORDERS[at:]]))
    except UnreadableInput:
        return
    assert [one.number for one in found] == list(range(len(found)))

"""Maps with lists, totals, properties, lookups, instances, and EDI or flat file profiles."""

import asyncio
import json
import re

import pytest

from molecule.boomi import repository
from molecule.boomi.export_reader import read_export
from molecule.boomi.maps import mapping
from molecule.component.registry import built_in_components
from molecule.config import Limits
from molecule.rehearsal import suite
from tests.unit.boomi import exports as x

CONVERT = x.shape("convert", "map", '<map mapId="convert"/>', "done")
OUT = x.json_profile(
    "out",
    "".join(map(x.entry, (2, 3, 4), "abc"))
    + x.entry(5, "items", items="".join(map(x.entry, (6, 7, 8, 9), "defg"))),
)
LINES = [{"sku": "A", "qty": 0.1}, {"sku": "A", "qty": 0.2}, {"sku": "B"}, {"sku": "A", "qty": 4}]
ORDER = {"id": "7", "lines": LINES}
XML = '<?xml version="1.0" encoding="utf-8"?>\n'


@pytest.fixture
def run(tmp_path):
    def run(components, given, expected, shapes=CONVERT):
        process = x.process("main", re.search(r'name="(\w+)"', shapes)[1], shapes, x.RETURN)
        export = tmp_path / "export.xml"
        export.write_text(f"<export>{process}{x.ORDER}{OUT}{components}</export>")
        files = repository.translate(*read_export(export)).files
        case = {"name": "maps", "input": given, "expect": {"documents": expected}}
        files["tests/main.yaml"] = json.dumps({"process": "main", "cases": [case]})
        encoded = {name: text.encode() for name, text in files.items()}
        report = asyncio.run(suite.run(encoded, built_in_components(), Limits()))
        assert report.findings == ()
        assert [result.problems for result in report.results] == [()]
        return files["processes/main.yaml"]

    return run


def convert(source, target, pairs=(), functions=(), id_="convert"):
    """Build a map. A key can be `KEY@INSTANCE`, and a function's target can be None."""
    text = x.mapping(id_, source, target, pairs, functions)
    text = re.sub(r'<Mapping [^>]*toKey="None"/>', "", text)
    return re.sub(r'(from|to)Key="(\d+)@', r'\1Key="\2" \1TagListKey="', text)


def flat(records, options='fileDelimiter="commadelimited"', general='fileType="delimited"'):
    body = f"<GeneralInfo {general}/><DataOptions/><DelimitedOptions {options}/>"
    body += f"<DataElements>{records}</DataElements>"
    return x.component("flat", "profile.flatfile", f"<FlatFileProfile>{body}</FlatFileProfile>")


def record(fields, code="", children=""):
    if code:
        fields = {code: f'useToIdentifyFormat="true" identityValue="{code}"', **fields}
    items = "".join(f'<FlatFileElement key="{k}" name="f{k}" {v}/>' for k, v in fields.items())
    detect = "uniquevalues" if code else "numberofcolumns"
    body = f"<FlatFileElements>{items}</FlatFileElements>{children}"
    return f'<FlatFileRecord name="r{code}" detectFormat="{detect}">{body}</FlatFileRecord>'


def instance(key, element, qualifier, value):
    kind = "value" if qualifier else "occurrence"
    return (
        f'<TagList listKey="{key}" elementKey="{element}"><GroupingExpression operator="and">'
        f'<TagExpression identifierKey="{qualifier}" identifierType="{kind}"><identifierValue>'
        f"{value}</identifierValue></TagExpression></GroupingExpression></TagList>"
    )


def segment(tag, fields, options=""):
    items = "".join(f'<EdiDataElement key="{k}" name="{tag}{k}" {v}/>' for k, v in fields.items())
    return f'<EdiSegment name="{tag}" maxUse="1" {options}>{items}</EdiSegment>'


def loop(key, *parts, options='loopRepeat="-1"'):
    return f'<EdiLoop key="{key}" name="L{key}" {options}>{"".join(parts)}</EdiLoop>'


def edi(parts, instances="", standard="x12"):
    element, end = ("star", "tilde") if standard == "x12" else ("plus", "singlequote")
    body = (
        f'<EdiGeneralInfo standard="{standard}"/><EdiFileOptions><EdiDelimitedOptions '
        f'fileDelimiter="{element}delimited" segmentchar="{end}"/></EdiFileOptions>'
        '<EdiOptions><EdiX12Options transmission="850"/></EdiOptions>'
        f"<DataElements>{parts}</DataElements><tagLists>{instances}</tagLists>"
    )
    return x.component("edi", "profile.edi", f"<EdiProfile>{body}</EdiProfile>")


PARTY = loop(20, segment("N1", {21: "", 22: ""}), segment("N3", {23: ""}))
ITEM = loop(30, segment("PO1", {31: "", 32: 'dataType="N2"'}), segment("N3", {33: ""}))
PURCHASE = edi(
    loop(1, segment("BEG", {10: "", 11: ""}), PARTY, options='isContainer="true"')
    + loop(2, ITEM, options='isContainer="true" loopRepeat="-1"'),
    instance(1, 20, 21, "ST") + instance(2, 20, 21, "BT"),
)
TABLE = flat(record({2: "", 3: ""}), general='fileType="delimited" useColumnHeaders="true"')


def test_totals_and_counters(run):
    functions = [
        ("Sum2", [7, ""], 2, ""),
        ("Count", [7, ""], 3, ""),
        ("Sum", [7], 6, ""),
        ("LineItemIncrement", ["5", 6], 7, ""),
        ("LineItemIncrement", ["1", ""], 8, ""),
        ("Sum2", [7, 6], 9, ""),
    ]
    rows = ["0.1 1 1 4.3", "0.3 2 2 4.3", "0.3 1 3 0", "4.3 1 4 4.3"]
    items = [dict(zip("defg", row.split(), strict=True)) for row in rows]
    one = {"a": "2", "b": "1", "items": [{"d": "2", "e": "1", "f": "1", "g": "2"}]}
    given = [ORDER, {"lines": [{"qty": 2}]}]
    run(
        convert("order", "out", [], functions),
        given,
        [{"a": "4.3", "b": "4", "items": items}, one],
    )


def test_a_sum_by_key_gives_a_document_for_each_key(run):
    body = convert("order", "out", [(6, 2)], [("Sum2", [7, 6], 3, "")])
    run(body, [ORDER], [{"a": "A", "b": "4.3"}, {"a": "B", "b": "0"}])


def test_a_sequential_value_continues_across_documents(run):
    options = '<SequentialValue keyname="line" keyfixtolength="3"/>'
    body = convert("order", "out", [(6, 2)], [("SequentialValue", [""], 3, options)])
    expected = [{"a": sku, "b": f"00{n}"} for n, sku in enumerate("AABAAABA", 1)]
    assert "persist: true" in run(body, [ORDER, ORDER], expected)


def test_a_user_defined_function_keeps_a_total_across_records(run):
    ports = '<Inputs><Input key="1"/><Input key="2" default="10"/></Inputs>'
    steps = "".join(
        f'<FunctionStep key="{key}" position="{key}" type="{kind}">{ports}</FunctionStep>'
        for key, kind in enumerate(["MathMultiply", "Sum", "MathAdd"], 1)
    )
    wires = "".join(
        f'<Mapping fromFunction="{a}" fromKey="{b}" toFunction="{c}" toKey="{d}"/>'
        for a, b, c, d in ["0111", "1221", "2231", "3202"]
    )
    body = f"<Function>{ports}<Steps>{steps}</Steps><Mappings>{wires}</Mappings></Function>"
    call = convert("order", "out", [], [("userdefined", [7], 6, "")])
    call = call.replace("<FunctionStep", '<FunctionStep id="total"')
    expected = {"items": [{"d": "11.0"}, {"d": "13.0"}]}
    run(call + x.component("total", "transform.function", body), [{"lines": LINES[:2]}], [expected])


def test_rows_are_grouped_at_several_levels(run):
    lines = x.entry(5, "lines", items=x.entry(6, "sku"))
    target = x.json_profile(
        "to", x.entry(2, "to") + x.entry(3, "orders", items=x.entry(4, "id") + lines)
    )
    body = flat(record({2: "", 3: "", 4: ""})) + convert("flat", "to", [(2, 2), (3, 4), (4, 6)])
    orders = [{"id": "2", "lines": [{"sku": "x"}, {"sku": "z"}]}, {"id": "1"}]
    run(target + body, ["a,2,x\na,1,\na,2,z"], [{"to": "a", "orders": orders}])


def test_sibling_lists_multiply_and_an_empty_list_keeps_the_document(run):
    lists = x.entry(2, "p", items=x.entry(3, "v")) + x.entry(4, "q", items=x.entry(5, "v"))
    two = [{"v": "1"}, {"v": "2"}]
    run(
        x.json_profile("in", lists) + convert("in", "out", [(5, 3), (3, 2)]),
        [{"p": two, "q": two}, {"p": None, "q": two[:1]}],
        [*({"a": a, "b": b} for a in "12" for b in "12"), {"b": "1"}],
    )


def test_rows_are_read_by_position_and_grouped_under_their_parent(run):
    body = convert("flat", "out", [(2, 2), (3, 6)], [("LineItemIncrement", ["1", 2], 7, "")])
    first = {"a": "7", "items": [{"d": "pen", "e": "1"}, {"d": "ink", "e": "2"}]}
    second = {"a": "Total", "items": [{"d": "3", "e": "1"}]}
    given = ["any,names\n7,pen\n7,ink\nTotal,3\n", "x,y\n", "x,y\nTotal,3"]
    run(TABLE + body, given, [first, second, second])


def test_properties_are_set_for_each_output_document(run):
    sku = '<DocumentProperty propertyId="dynamicdocument.SKU"/>'
    sets = [("DocumentPropertySet", [6], None, sku), ("PropertySet", ["LAST", 6], None, "")]
    gets = [("DocumentPropertyGet", [], 2, sku), ("PropertyGet", ["LAST", ""], 3, "")]
    run(
        convert("order", "out", [(6, 2)], sets, "first") + convert("out", "out", [], gets),
        [{"lines": LINES[1:3]}],
        [{"a": "A", "b": "B"}, {"a": "B", "b": "B"}],
        x.shape("first", "map", '<map mapId="first"/>', "convert") + CONVERT,
    )


def test_gets_and_sets_run_in_order(run):
    functions = [
        ("PropertyGet", ["P", "none"], 2, ""),
        ("PropertySet", ["P", 2], None, ""),
        ("PropertyGet", ["P", ""], 3, ""),
    ]
    expected = [{"a": "none", "b": "1"}, {"a": "1", "b": "2"}]
    run(convert("order", "out", [], functions), [{"id": 1}, {"id": 2}], expected)


def test_date_and_number_formats(run):
    def typed(key, kind, options):
        return x.entry(key, f"v{key}", kind).replace(
            "><", f"><DataFormat><F {options}/></DataFormat><"
        )

    def profile(id_, *formats):
        kinds = ["datetime" if "date" in item else "number" for item in formats]
        return x.json_profile(id_, "".join(map(typed, range(2, 9), kinds, formats)))

    zoned = "dateFormat=\"yyyy-MM-dd'T'HH:mm:ss.SSSZZ\""
    run(
        profile(
            "in", zoned, 'dateFormat="dd.MM.yy"', 'dateFormat="HHmm"', 'numberFormat="$#,##0.0"'
        )
        + profile("to", zoned, 'dateFormat="yyyy"', 'dateFormat="HH:mm"', 'impliedDecimal="2"')
        + convert("in", "to", [(key, key) for key in range(2, 6)]),
        [
            {
                "v2": "2026-03-01T01:00:00.250+02:00",
                "v3": "01.02.99",
                "v4": "0930",
                "v5": "$1,200.5",
            },
            {"v2": "", "v4": "0000"},
        ],
        [
            {"v2": "2026-02-28T23:00:00.250+00:00", "v3": "1999", "v4": "09:30", "v5": 120050},
            {"v4": "00:00"},
        ],
    )


def test_number_format_fill_and_wildcard_lookup(run):
    rows = "".join(
        f'<row><ref colIdx="0" value="{key}"/><ref colIdx="1" value="{value}"/></row>'
        for key, value in [("9*", "no"), ("1?3*", "yes"), ("*", "other")]
    )
    lookup = (
        '<CrossRefLookup><Input index="1" refId="1"/><Output index="2" refId="2"/>'
        f'<CrossRefTable matchType="wildcard"><Rows>{rows}</Rows></CrossRefTable></CrossRefLookup>'
    )
    functions = [
        ("NumberFormat", [2, "#0.00", "#,##0.00"], 2, ""),
        ("StringPrepend", [2, "9", "xy"], 3, ""),
        ("CrossRefLookup", [2], 4, lookup),
        ("DateFormat", ["10:00:00.061005", "HH:mm:ss.SSSSSS", "HH:mm:ss.SSS"], 6, ""),
    ]
    expected = {"a": "1,234.50", "b": "yxy1234.5", "c": "yes", "items": [{"d": "10:01:01.005"}]}
    run(convert("order", "out", [], functions), [{"id": "1234.5"}], [expected])


def test_a_target_mask_counts_milliseconds(run):
    functions = [
        ("DateFormat", ["10:00:07.050", "HH:mm:ss.SSS", "ss.S"], 2, ""),
        ("DateFormat", ["10:00:07.005", "HH:mm:ss.SSS", "ss.SS"], 3, ""),
        ("DateFormat", ["10:00:07.500", "HH:mm:ss.SSS", "ss.SSSS"], 4, ""),
    ]
    expected = {"a": "07.50", "b": "07.05", "c": "07.0500"}
    run(convert("order", "out", [], functions), [{"id": "1"}], [expected])


def test_instances_claim_their_items(run):
    tags = f"<tagLists>{instance(1, 50, 6, 'B')}{instance(2, 50, '', -1)}</tagLists></JSONProfile>"
    source = x.ORDER.replace('"order"', '"in"').replace("</JSONProfile>", tags)
    body = convert("in", "out", [("6@1", 2), ("7@2", 3), (7, 6)])
    run(source + body, [ORDER], [{"a": "B", "b": "4", "items": [{"d": "0.1"}, {"d": "0.2"}]}])


NAMESPACED = x.component(
    "xml",
    "profile.xml",
    '<XMLProfile><DataElements><XMLElement key="1" name="order" useNamespace="1">'
    '<XMLAttribute key="2" name="id" useNamespace="1"/><XMLAttribute name="v" required="true"/>'
    '<XMLElement key="3" name="sku" maxOccurs="-1" loopingOption="unique"/>'
    '<XMLElement key="4" name="note"/><XMLElement key="5" name="copy" useNamespace="1"/>'
    '</XMLElement></DataElements><Namespaces><XMLNamespace key="1" name="urn:o" prefix="o"/>'
    "</Namespaces></XMLProfile>",
)


def test_xml_is_written_with_namespaces_and_without_empty_or_duplicate_elements(run):
    text = '<o:order xmlns:o="urn:o" o:id="7" v=""><sku>A</sku><sku>B</sku><o:copy>7</o:copy>'
    body = convert("order", "xml", [(2, 5), (2, 2), (6, 3), (3, 4)])
    run(NAMESPACED + body, [ORDER], [f"{XML}{text}</o:order>\n"])


def test_an_xml_element_is_written_once_for_each_instance(run):
    tags = f"<tagLists>{instance(1, 4, '', 2)}{instance(2, 4, '', 1)}</tagLists></XMLProfile>"
    body = convert("order", "xml", [(2, "4@1"), (3, "4@2")])
    text = f'{XML}<o:order xmlns:o="urn:o" v=""><note>Dock</note><note>7</note></o:order>\n'
    run(NAMESPACED.replace("</XMLProfile>", tags) + body, [{"id": 7, "ship to": "Dock"}], [text])


def test_xml_is_read_with_any_prefix(run):
    text = '<z:order xmlns:z="urn:o" z:id="7"><sku>A</sku><z:copy>1</z:copy><z:copy>2</z:copy>'
    body = convert("xml", "out", [(2, 2), (5, 3), (3, 6)])
    run(NAMESPACED + body, [f"{text}</z:order>"], [{"a": "7", "b": "1", "items": [{"d": "A"}]}])


def test_x12_is_read_from_text_and_from_messages(run):
    pairs = [(11, 2), ("22@1", 3), ("23@2", 4), (31, 6), (32, 7), (33, 8)]
    text = "ST*850*1~BEG*00*7~N1*BT*Bank~N3*Pier 1~N1*ST*Dock~\nPO1*A*250~N3*Bay~PO1*B~SE*9*1~"
    items = [{"d": "A", "e": "2.50", "f": "Bay"}, {"d": "B"}]
    message = {"message": {}, "segments": [{"tag": "BEG", "e2": [{"c1": "9"}]}]}
    run(
        PURCHASE + convert("edi", "out", pairs),
        [f"GS*PO~{text}ST*850*2~BEG**8~SE*3*2~", message],
        [{"a": "7", "b": "Dock", "c": "Pier 1", "items": items}, {"a": "8"}, {"a": "9"}],
    )


def test_x12_is_written_with_qualifiers(run):
    body = convert("order", "edi", [(2, 11), (3, "22@1"), (4, "22@2"), (6, 31), (7, 32)])
    given = {"id": "7", "ship to": "Dock", "lines": LINES[1:3]}
    run(PURCHASE + body, [given], ["BEG**7~N1*ST*Dock~PO1*A*20~PO1*B~"])


def test_a_process_with_a_trading_partner_gets_messages(run):
    segments = [{"tag": "BEG", "e2": [{"c1": "7"}]}]
    expected = {"message": {"e1": [{"c1": "850"}]}, "segments": segments}
    shapes = CONVERT + x.shape("send", "tradingpartneraction", "<tradingpartneraction/>")
    run(PURCHASE + convert("order", "edi", [(2, 11)]), [ORDER], [expected], shapes)


def test_hierarchical_levels_are_numbered(run):
    def level(key, code):
        fields = {key: 'autoGenOption="hierarc1"', key + 1: 'autoGenOption="hierarc2"', key + 2: ""}
        options = f'additionalElementKey="{key + 2}" additionalElementValue="{code}"'
        return segment("HL", fields, f'useAdditionalCriteria="true" {options}')

    items = loop(2, level(20, "I"), segment("LIN", {25: ""}))
    total = segment("CTT", {30: 'autoGenOption="hierarcsum"'})
    profile = edi(loop(1, level(10, "O"), segment("PRF", {15: ""}), items) + total)
    expected = "HL*1**O~PRF*7~HL*2*1*I~LIN*A~HL*3*1*I~LIN*B~CTT*3~"
    run(profile + convert("order", "edi", [(2, 15), (6, 25)]), [ORDER], [expected])


def test_edifact_composites_and_escapes(run):
    fields = {2: "", 3: 'composite="start"', 4: 'composite="comp"'}
    body = edi(segment("FTX", fields), standard="edifact") + convert("edi", "edi", [(2, 4), (4, 2)])
    run(body, ["UNA:+.! 'UNH+1'FTX+it!'s?+x:1!+1!!'UNT+3+1'"], ["FTX+1?+1!+:it?'s??'"])


def test_record_types_keep_their_nesting(run):
    options = 'fileDelimiter="commadelimited" textQualifier="textqualifierdouble"'
    profile = flat(record({2: ""}, "H", record({3: 'dataType="number"'}, "D")), options)
    run(
        profile + convert("flat", "flat", [(2, 2), (3, 3)]),
        ['H,"a,""b"\nD,1\nX,0\nD,2\r\nH,c\n'],
        ['"H","a,""b"\r\n"D",1\r\n"D",2\r\n"H","c"\r\n'],
    )


def test_fixed_width_rows_are_written_once_for_each_unique_value(run):
    fields = {
        2: 'startColumn="0" length="2" enforceUnique="true"',
        3: 'startColumn="3" length="4" justification="right"',
    }
    profile = flat(record(fields), general='fileType="datapositioned"')
    run(profile + convert("order", "flat", [(6, 2), (7, 3)]), [ORDER], ["A   0.1\r\nB      \r\n"])


def test_fixed_width_record_types_are_told_apart_by_length(run):
    records = record({2: 'length="2"'}) + record({3: 'length="4" justification="right"'})
    profile = flat(records, general='fileType="datapositioned"')
    run(profile + convert("flat", "flat", [(2, 3), (3, 2)]), ["a \n   b\n"], ["b \r\n   a\r\n"])


def test_a_shared_map_with_a_script_is_written_once(run):
    script = (
        '<Scripting language="javascript"><ScriptToExecute>b = a + "$source.";</ScriptToExecute>'
        '<Input index="1" name="a" dataType="character"/><Output index="2" name="b"/></Scripting>'
    )
    body = convert("out", "out", [], [("Scripting", [2], 2, script)])
    body = body.replace("</Inputs>", '</Inputs><Outputs><Output key="2"/></Outputs>')
    shapes = x.shape("first", "map", '<map mapId="convert"/>', "convert") + CONVERT
    assert run(body, [{"a": "x"}], [{"a": "x$source.$source."}], shapes).count("to: $map_") == 2


def test_cache_lookups_and_joins(run):
    cache = (
        '<DocumentCache profile="order" profileType="profile.json"><CacheIndex indexId="1" '
        'indexName="id"><cacheKey id="2" elementKey="2"/></CacheIndex><CacheIndex indexId="2" '
        'indexName="city"><cacheKey id="3" elementKey="3"/></CacheIndex></DocumentCache>'
    )
    lookup = (
        '<DocumentCacheLookup docCache="orders" cacheIndex="1"><Input index="1" keyId="2"/>'
        '<Output index="2" key="3"/></DocumentCacheLookup>'
    )
    join = (
        '<Mapping fromCacheJoinKey="8" fromKey="2" toKey="4"/></Mappings><DocumentCacheJoins>'
        '<DocumentCacheJoin docCacheJoinId="8" docCache="orders" cacheIndex="2">'
        '<CacheKeyJoinValue cacheKeyId="3"><srcLinkKey key="4"/></CacheKeyJoinValue>'
        "</DocumentCacheJoin></DocumentCacheJoins>"
    )
    body = convert("order", "out", [(2, 2)], [("DocumentCacheLookup", [4], 3, lookup)])
    run(
        x.component("orders", "documentcache", cache) + body.replace("</Mappings>", join),
        [{"id": "1", "ship to": "5", "total": 5}, {"id": "2", "ship to": "5", "total": 1}],
        [{"a": "1", "c": "1"}, {"a": "1", "c": "2"}, {"a": "2", "b": "5"}],
        x.shape("both", "branch", "<branch/>", {"1": "load", "2": "convert"})
        + x.shape("load", "doccacheload", '<doccacheload docCache="orders"/>')
        + CONVERT,
    )


def test_only_functions_that_translate_are_counted(tmp_path):
    functions = [
        ("String2Upper", [2], 2, ""),
        ("String2Lower", [2], 99, ""),
        ("ConnectorCall", [2], 3, ""),
        ("userdefined", [2], 4, ""),
        ("DocumentPropertyGet", [], 6, '<DocumentProperty propertyId="meta.base.size"/>'),
    ]
    export = tmp_path / "export.xml"
    export.write_text(f"<export>{x.ORDER}{OUT}{convert('order', 'out', [], functions)}</export>")
    translation = repository.translate(*read_export(export))
    files = dict(translation.files)
    mapping.assess(translation.components["convert"], translation)
    outcomes = [outcome for _, outcome in translation.map_functions.values()]
    assert outcomes == ["translated", "untranslated", "untranslated", "missing", "untranslated"]
    assert translation.files == files

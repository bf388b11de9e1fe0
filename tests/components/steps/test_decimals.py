"""Steps agree with expressions on typed decimals, and writers send a declared scale."""

import json
import sqlite3
from contextlib import closing

import pytest

from molecule.model.document import Document
from molecule.model.naming.ids import DocumentId
from molecule.model.settings.limits import Limits
from molecule.model.types.field_types import CALCULATED
from tests.components.builders import a_context, a_step
from tests.fakes.loads import Load, same_with_and_without_batches

DECIMAL = {"x": "numeric"}


def rows(*amounts, types=DECIMAL, first=0, **fields):
    return [
        Document(DocumentId(str(at)), {"at": at, "x": amount, **fields}, types=types)
        for at, amount in enumerate(amounts, first)
    ]


def output(config, documents, **options):
    emitted = a_step(config).component.process_list(documents, a_context(**options))
    return [emit.document.value for emit in emitted]


def positions(config, documents):
    return [value["at"] for value in output(config, documents)]


def test_sort_orders_decimals_by_value():
    amounts = rows("10.00", "NaN", None, "9.50", "-1.00", 9.75)
    assert positions("{type: sort, by: [x]}", amounts) == [4, 3, 5, 0, 1, 2]
    assert positions("{type: sort, by: [{by: x, order: descending}]}", amounts)[:3] == [1, 0, 5]
    assert positions("{type: sort, by: [{by: x, as: text}]}", rows("9.50", "10.00")) == [1, 0]
    assert positions("{type: sort, by: [x]}", rows("9.50", "10.00", types={})) == [1, 0]


def test_equal_decimals_form_one_group_and_keep_their_form():
    rates = rows("0.190", "0.19", "7")
    assert output("{type: aggregate, by: {x: x}, count: n}", rates) == [
        {"x": "0.190", "n": 2},
        {"x": "7", "n": 1},
    ]
    assert positions("{type: distinct, key: x}", [*rates, *rows(0.19, first=3)]) == [0, 2]
    assert positions("{type: distinct, key: x}", rows("1.10", "1.1", types={})) == [0, 1]


def test_a_list_of_documents_keeps_its_decimals():
    amounts = rows("100.10", "200.20")
    assert output("{type: aggregate, to: {total: $sum(x)}}", amounts) == [{"total": 300.3}]
    assert positions("{type: assert, together: $sum(x) = 300.3}", amounts) == [0, 1]


@pytest.mark.parametrize(
    ("statement", "results"),
    [
        ("SELECT sum(x) s FROM documents", [0.35]),
        ("SELECT sum(y) s FROM (SELECT x * 3 y FROM documents); -- total", [1.05]),
        ("SELECT x s FROM documents ORDER BY x DESC", [0.2, 0.1, 0.05]),
        ("SELECT x * 3 s, 'row ' || \"at\" FROM documents", [0.3, 0.6, 0.15]),
        ("SELECT x || ' EUR' s FROM documents", ["0.1 EUR", "0.2 EUR", "0.05 EUR"]),
        ("SELECT y::text s FROM (SELECT x y FROM documents)", ["0.1", "0.2", "0.05"]),
        ("SELECT list(x) s FROM documents", [[0.1, 0.2, 0.05]]),
        ("SELECT sum(x) s, list(x) FROM documents", [0.35]),
    ],
)
def test_sql_transform_is_exact_for_calculated_decimals(statement, results):
    config = json.dumps({"type": "sql.transform", "statement": statement})
    documents = rows(0.1, 0.2, 0.05, types={"x": CALCULATED})
    assert [one["s"] for one in output(config, documents)] == results


@pytest.mark.parametrize("count", [1, 50])
@pytest.mark.parametrize(
    ("step", "value"),
    [
        ("type: map, to: {price: 'x ?: 5'}", {"price": 5}),
        ("type: map, to: {inner: {price: 'x ?: 5'}}", {"inner": {"price": 5}}),
        ("type: map, to: 'x ? 1 : 2'", 2),
        ("type: map, to: 'x or false'", False),
        ("type: map, to: $not(x)", True),
        ("type: message, value: '${x ? 1 : 2}'", 2),
    ],
)
async def test_a_decimal_zero_is_false(tmp_path, step, value, count):
    (tmp_path / "in.txt").write_text("0000\n" * count)
    steps = f"""steps:
      - {{id: a, type: file.read, connection: files, path: in.txt, format: fixed_width,
         layout: {{columns: [{{name: x, width: 4, kind: number, pad: "0", decimals: 2}}]}}}}
      - {{id: b, {step}}}
    """
    load = Load(steps, {"files": ("file", f"{{root: {tmp_path}}}")})
    assert (await load.outcome()).values == [value] * count


def test_join_matches_a_decimal_by_value_and_a_string_by_its_characters():
    others = rows("19.9", "19.90", "7", "1.10", types={}, first=10, side="bank")
    invoices = [*rows("19.900", 7.0, side="erp"), *rows("1.1", types={}, first=2, side="erp")]
    config = (
        "{type: join, by: x, others: side = 'bank', rows: all, set: {'paid[]': at}, "
        "missing: keep, unmatched_others: keep}"
    )
    joined = output(config, [*invoices, *others])
    assert [(one["at"], one.get("paid")) for one in joined] == [
        (0, [10, 11]),
        (1, [12]),
        (2, None),
        (13, None),
    ]
    config = "{type: join, by: x, table: rates, set: {name: name}, missing: keep}"
    documents = [*rows("7.0", 7), *rows("7.00", "7.0", types={}, first=2)]
    named = output(config, documents, tables={"rates": "rate,name\n7.00,reduced\n"})
    assert [one.get("name") for one in named] == ["reduced", "reduced", "reduced", None]


@pytest.mark.parametrize("form", ["x", "$string(x)"])
async def test_route_compares_a_decimal_by_value(form):
    steps = f"""steps:
      - {{id: a, type: split, path: $}}
      - {{id: b, type: map, to: {{x: x}}, types: {{x: decimal}}}}
      - id: c
        type: route
        by: {form}
        paths: {{paid: {{is: ["0.00", "9.50"], steps: [{{id: d, type: map, to: "true"}}]}}}}
        default: [{{id: e, type: map, to: "false"}}]
    """
    amounts = [{"x": one} for one in ("0", "9.5", "3")] * 2
    outcome = await same_with_and_without_batches(steps, {}, amounts, limits=Limits(batch_rows=2))
    assert outcome.values == [form == "x", form == "x", False] * 2


@pytest.mark.parametrize("format_", ["avro", "csv"])
@pytest.mark.parametrize("amounts", [(1.5, 2), (1, 2), ("1.50", "2.00"), (None,)])
def test_a_writer_infers_the_type_of_a_calculated_decimal(format_, amounts):
    config = f"{{type: combine, format: {format_}}}"
    assert output(config, rows(*amounts, types={"x": CALCULATED})) == output(
        config, rows(*amounts, types={})
    )


async def test_a_created_column_has_numbers_for_calculated_decimals(tmp_path):
    steps = """steps:
      - {id: a, type: map, to: {net: net}, types: {net: decimal}}
      - {id: b, type: map, to: {gross: net * 3, cents: net * 100, text: "$mul(net, 3)"}}
      - {id: c, type: filter, if: gross * 3 = 0.9 and text = 0.3}
      - {id: d, type: sql.insert, connection: db, table: prices, create: true}
    """
    connections = {"db": ("sql", f"{{url: 'sqlite:///{tmp_path}/a.db'}}")}
    sqlite3.connect(tmp_path / "a.db").close()
    assert not (await Load(steps, connections, {"net": "0.1"}).outcome()).error
    with closing(sqlite3.connect(tmp_path / "a.db")) as stored:
        assert stored.execute("SELECT gross, cents, text FROM prices").fetchall() == [
            (0.3, 10, 0.3)
        ]


@pytest.mark.parametrize("count", [1, 2_000])
async def test_a_number_of_a_fixed_width_file_is_a_decimal(tmp_path, count):
    (tmp_path / "in.txt").write_text("0000\n1999\n" * count)
    steps = """steps:
      - {id: a, type: file.read, connection: files, path: in.txt, format: fixed_width,
         layout: {columns: [{name: open, width: 4, kind: number, pad: "0", decimals: 2}]}}
      - {id: b, type: filter, if: open != 0}
    """
    outcome = await Load(steps, {"files": ("file", f"{{root: {tmp_path}}}")}).outcome()
    assert outcome.values == [{"open": "19.99"}] * count


async def test_diff_stores_an_already_exact_row_as_release_0_7_did():
    steps = """steps:
      - {id: a, type: map, to: {id: id, a: a}, types: {a: 'decimal(12,2)'}}
      - {id: b, type: map, to: {id: id, a: a, r: a * 3, q: a / 4, n: '$round(a, 1)'}}
      - {id: c, type: diff, by: id}
    """
    load = Load(steps, {}, {"id": 1, "a": 2500})
    assert not (await load.outcome()).error
    assert b'[["1",{"id":1,"a":2500,"r":7500,"q":625,"n":2500},null]]' in load.node.store.values()


TYPED = "id: b, type: map, to: {amount: amount, rate: rate}, types: {amount: 'decimal(12,2)'}"
SCHEMA = {"schemas/row.yaml": "schema: row\nfields: {amount: 'decimal(9,2)', rate: decimal}\n"}


@pytest.mark.parametrize("fixed_scale", ["", ", fixed_scale: true"])
@pytest.mark.parametrize("schema", ["", ", schema: row"])
@pytest.mark.parametrize("count", [1, 40])
@pytest.mark.parametrize(
    ("settings", "text"),
    [
        ("format: json", '{"amount":2500.00,"rate":0.50}'),
        ("format: json_lines", '{"amount":2500.00,"rate":0.50}'),
        ("format: csv", "2500.00,0.5"),
        ("format: xml, layout: {record: rows/row}", "<amount>2500.00</amount><rate>0.50</rate>"),
    ],
)
async def test_a_file_has_a_fixed_scale_only_on_request(
    tmp_path, settings, text, *, count, schema, fixed_scale
):
    if not fixed_scale and (not schema or "json" in settings):
        text = text.replace("2500.00", "2500")
    (tmp_path / "in.csv").write_text("amount,rate\n" + "2500,0.50\n" * 2 * count)
    steps = f"""steps:
      - {{id: a, type: file.read, connection: files, path: in.csv, format: csv,
         layout: {{kinds: {{rate: 'decimal(4,2)'}}}}}}
      - {{{TYPED}{fixed_scale}}}
      - {{id: c, type: combine{f", {settings}{schema}" if count > 1 else ""}}}
      - {{id: d, type: file.write, connection: files, path: out,
         {"format: bytes" if count > 1 else settings + schema}}}
    """
    connections = {"files": ("file", f"{{root: {tmp_path}}}")}
    load = Load(steps, connections, files=SCHEMA, limits=Limits(batch_rows=35))
    assert not (await load.outcome()).error
    assert "".join((tmp_path / "out").read_text().split()).count(text) == 2 * count


def mapped(config, value):
    return a_step(config).component.process(Document(DocumentId("0"), value), a_context()).document


@pytest.mark.parametrize(
    ("settings", "content"),
    [
        ({}, '{"total":2500.00,"lines":[{"net":0.10}]}'),
        ({"body": {"sum": "${total}", "copy": "${total + 0}"}}, '{"sum":2500.00,"copy":2500}'),
        (
            {"body": {"sum": "${total}"}, "headers": {"Content-Type": "application/xml"}},
            "<sum>2500.00</sum>",
        ),
    ],
)
@pytest.mark.parametrize("fixed_scale", ["true", "false"])
def test_a_request_has_a_fixed_scale_only_on_request(settings, content, fixed_scale):
    if fixed_scale == "false":
        content = content.replace("2500.00", "2500").replace("0.10", "0.1")
    document = mapped(
        "{type: map, to: $, types: {total: 'decimal(12,2)', lines.net: 'decimal(12,2)'}, "
        f"fixed_scale: {fixed_scale}}}",
        {"total": "2500", "lines": [{"net": 0.1}]},
    )
    config = {
        "type": "http.request",
        "connection": "api",
        "method": "POST",
        "path": "/",
        **settings,
    }
    request = a_step(json.dumps(config)).component.prepare(document, a_context())
    assert request.body["content"].decode().rstrip().endswith(content)


@pytest.mark.parametrize(
    ("setting", "body"), [("", b'{"x":-0.5}'), (", fixed_scale: true", b'{"x":-0.50}')]
)
def test_a_response_has_a_fixed_scale_only_on_request(setting, body):
    config = f"{{type: map, to: {{x: x}}, types: {{x: 'decimal(12,2)'}}{setting}}}"
    document = mapped(config, {"x": -0.5})
    context = a_context()
    a_step("{type: respond}").component.process(document, context)
    assert context.answers[0].body == body


def test_the_numbers_of_a_source_keep_their_form():
    amounts = rows(2500, types={"x": "decimal(12,2)"})
    assert output("{type: combine, format: csv}", amounts) == output(
        "{type: combine, format: csv}", rows(2500, types={})
    )


def test_fixed_scale_needs_a_scale():
    with pytest.raises(AssertionError, match="fixed_scale requires a type such as"):
        a_step("{type: map, to: $, types: {x: decimal}, fixed_scale: true}")

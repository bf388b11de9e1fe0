"""Lint reports mistakes in the use of shapes at their position, which `§` marks here."""

import pytest

from molecule.config import Limits
from molecule.definition import package
from molecule.definition.authoring.lint import lint
from tests.components.builders import REGISTRY
from tests.tidy.source import ROOT

FILES = {
    "schemas/order.yaml": """
        fields:
          id: {type: integer, required: true}
          placed: timestamptz
          note: {type: text, max_length: 80}
          ship-to: text
          customer: {fields: {name: text, email: text, line1: text}, open: true}
          lines: {items: Line}
        types:
          Line: {fields: {sku: text, qty: integer, price: "decimal(12,4)", parts: {items: Line}}}
    """,
    "schemas/item.yaml": """
        fields:
          sku: {type: text, required: true, max_length: 20}
          qty: integer
          price: "decimal(12,2)"
          due: date
          unit: {type: text, enum: [EA, KG]}
    """,
    "schemas/key.yaml": "fields: {id: integer}",
    "tables/names.csv": "sku,name\nA,Anvil\n",
    "connections/disk.yaml": "connection: disk\nconnector: file\n",
    "connections/web.yaml": "connection: web\nconnector: http\n",
    "connections/bus.yaml": "connection: bus\nconnector: kafka\n",
    "processes/price.yaml": """
        molecule: 2
        process: price
        trigger: {type: called, input: item}
        steps: [{id: total, type: map, to: {total: qty * price}}]
    """,
}
CALLED = "{type: called, input: order}"
AFTER = "after: {completed: {move: done/}, failed: {move: failed/}}"
POST = "type: http.request, connection: web, method: POST, schema: item, "
PUBLISH = "type: kafka.publish, connection: bus, topic: a, "
SPLIT = "type: split, path: lines"
TO_ITEM = "type: map, schema: item, "


def process(steps, trigger=CALLED):
    lines = (f"  - {{id: s{at}, {step}}}\n" for at, step in enumerate(steps.split(" | ")))
    return f"molecule: 2\nprocess: p\nowner: me\ntrigger: {trigger}\nsteps:\n{''.join(lines)}"


def repository(text, more=()):
    files = {**FILES, **dict(more), "processes/p.yaml": text.replace("§", "")}
    return {path: content.encode() for path, content in files.items()}


def check(text, expected="", more=()):
    read = package.read(repository(text, more), REGISTRY)
    assert read.findings == ()
    marked = [
        (at, line.index("§") + 1) for at, line in enumerate(text.split("\n"), 1) if "§" in line
    ]
    warnings = [one for one in read.warnings if "`verify`" not in one.what]
    assert [(one.line, one.column) for one in warnings] == marked, warnings
    assert all(expected in f"{one.what}; {one.hint}" for one in warnings), warnings


@pytest.mark.parametrize(
    ("steps", "meant"),
    [
        ("type: filter, if: '$count(lines[§qtty > 1]) > 0'", "qty"),
        ("type: map, to: {a: {b: lines.parts.parts.§SKU}}", "sku"),
        ("type: map, to: '$map(lines, function($l) { $l.§prize })'", "price"),
        ('type: map, to: "lines.{\\"sk\\": §sk}"', "sku"),
        ("type: log, message: 'emial ${id} ${customer.§emial}'", "email"),
        ("type: stop, when: $exists(§ntoe)", "note"),
        ("type: sort, by: [id, {by: §place}]", "placed"),
        ("type: validate, rules: [{name: a, that: §ids > 0}]", "id"),
        ("type: route, paths: {a: {if: §ids > 0, steps: [{id: a, type: stop}]}}", "id"),
        (f"{SPLIT} | type: map, to: {{a: sku}} | type: map, to: a & $parent.§ID", "id"),
        ("type: set, set: {a: lines} | type: map, to: $properties.a.§skus", "sku"),
        (f"{SPLIT} | type: lookup, table: names, by: sku, set: {{a: §nam}}", "name"),
        ("type: join, table: names, by: id, set: {title: name} | type: map, to: §titel", "title"),
        (f"{SPLIT} | type: aggregate, sum: {{total: qty}} | type: map, to: §totals", "total"),
        ("type: map, to: {due: id}, output: {into: a} | type: map, to: id & a.§dues", "due"),
        ("type: map, to: {sku: id} | type: call, process: price | type: map, to: §totl", "total"),
        (f"type: foreach, steps: [{{id: a, {SPLIT}}}] | type: map, to: §skus", "sku"),
        ("type: map, flatten: [§line], to: {a: id}", "lines"),
        (
            (
                "type: file.read, connection: disk, path: a, format: csv, schema: item"
                " | type: map, to: §units"
            ),
            "unit",
        ),
        (TO_ITEM + "to: {§SKU: id}", "sku"),
    ],
)
def test_a_misspelt_field_has_the_nearest_name(steps, meant):
    check(process(steps), f"did you mean {meant}?")


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        (TO_ITEM + "to: {sku: §lines.sku}", "sku is a list, but the schema item expects a single"),
        ("type: map, to: {'items[]': {sku: §lines.sku}}", "items[] gets only one item"),
        ("type: map, to: {a: §lines.sku}, types: {a: scalar}", "a is a list"),
        ("type: map, to: 2 * §lines.qty", "lines.qty is a list"),
        ("type: log, message: 'sold ${§lines.sku}'", "lines.sku is a list"),
        ("type: map, to: §ship-to", "backticks: `ship-to`"),
        ("type: map, to: note.§_", "note is a single value"),
        (TO_ITEM + "§to: {qty: id}", "requires the field sku"),
        ("type: map, to: {qty: id} | type: call, process: §price", "process price requires the"),
        (POST + "body: {sku: §'${lines.sku}'}", "sku is a list"),
        (PUBLISH + "key_format: json, key_schema: key, key: {§ID: '${id}'}", "mean id?"),
        ("type: validate, schema: §item", "requires the field sku"),
        (f"{SPLIT} | {TO_ITEM}to: {{sku: sku, price: §price}}", "$round_half_up(VALUE, 2)"),
        (f"{SPLIT} | {TO_ITEM}to: {{sku: sku, qty: §price}}", "expects integer"),
        (TO_ITEM + "to: {sku: id, due: §placed}", "$local_date"),
        (TO_ITEM + "to: {sku: §note}", "up to 80 characters"),
        (TO_ITEM + "to: {sku: id, unit: §\"'PC'\"}", 'one of "EA", "KG"'),
        ("type: map, to: {qty: id} | type: combine, format: csv, schema: §item", "field sku"),
        (
            (
                "type: file.write, connection: disk, path: a, format: json, schema: item, "
                "content: {sku: §'${note}'}"
            ),
            "at most 20",
        ),
        (
            (
                "type: map, to: {qty: id} | "
                "type: kafka.publish, connection: bus, topic: a, schema: §item"
            ),
            "field sku",
        ),
    ],
)
def test_a_value_that_does_not_fit_is_reported(steps, expected):
    check(process(steps), expected)


@pytest.mark.parametrize(
    "steps",
    [
        "type: map, to: customer.phone & customer.line2 & customer.emails & (legacy ?? id)",
        TO_ITEM + "to: {sku: 'lines[qty = 1].sku', qty: 'lines[-1].qty', price: $sum(lines.price)}",
        TO_ITEM + "to: {sku: 'lines.(qty = 1 ? sku)', qty: id * 2, due: note}",
        "type: map, schema: order, to: {id: id} | type: combine, format: csv, schema: key",
        TO_ITEM + "flatten: lines, to: {sku: lines.sku}",
        f"{SPLIT} | type: combine | type: map, nest: true, to: {{'a[]': {{n: qty * 2}}}}",
        "type: map, to: {a: id}, when: id > 1 | type: map, to: a & note",
        "type: map, to: {a: id}, on_error: continue | type: map, to: a & note",
        "type: map, to: $parse(note) | " + TO_ITEM + "merge: true, to: {qty: anything}",
        'type: map, to: \'lines@$l.{"a": id, "b": $l.sku}\'',
        "type: repeat, input: previous, max: 2, steps: [{id: a, type: map, to: {next: next}}]",
    ],
)
def test_correct_or_unknown_use_is_not_reported(steps):
    check(process(steps))


def test_a_position_in_a_block_scalar_is_exact():
    step = "  - id: a\n    type: map\n    to: |\n      lines.{\n        'sk': §sk\n      }\n"
    check(process("type: filter, if: id > 0") + step, "lines has no field sk")


def test_a_listener_declares_its_parameters_and_responses():
    listener = (
        "{type: http.listen, path: '/a/{sku}', parameters: {sku: text}, responses: {200: item}}"
    )
    check(process("type: map, to: {sku: $trigger.path.§skus}", listener), "did you mean sku?")
    check(process("type: respond, §body: {qty: 1}", listener), "response 200 requires")
    check(process("type: map, to: {qty: 1}", listener.replace("item", "§item")), "field sku")


@pytest.mark.parametrize(
    "source",
    [
        "file.watch, connection: disk, pattern: a, format: csv, " + AFTER,
        "kafka, connection: bus, topics: a, group: a",
        "kafka, connection: bus, topics: a, group: a, format: avro",
    ],
)
def test_a_trigger_gives_its_schema(source):
    check(process("type: map, to: §units", f"{{type: {source}, schema: item}}"), "mean unit?")


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ("type: shop.listOrders, connection: web | type: map, to: §SKU", "did you mean sku?"),
        ("type: shop.listOrders, connection: web, response: full | type: map, to: SKU", ""),
        ("type: shop.createOrder, connection: web, body: {sku: §'${lines.sku}'}", "is a list"),
        ("type: §shop.createOrder, connection: web", "the operation requires the field sku"),
    ],
)
def test_an_imported_operation_declares_its_inputs_and_result(steps, expected):
    shop = (ROOT / "tests/upgrade/sample/connectors/shop.yaml").read_text()
    shop = shop.replace("[sku], properties: {", "[sku, ref], properties: {ref: {readOnly: true}, ")
    more = {"connectors/shop.yaml": shop}
    check(process(steps), expected, more)


def test_edi_messages_are_followed_from_receiving_to_sending():
    receive = "type: edi.receive, connection: acme, schema: x12-850 | type: map, to: "
    send = " | type: edi.send, connection: acme, schema: x12-855"
    confirmation = "{order_number: number, order_date: date, lines: lines, edi: edi}"
    partner = {"connections/acme.yaml": "connection: acme\nconnector: edi\n"}
    check(process(receive + confirmation + send), "", partner)
    check(process(receive + "lines.§quantitiy"), "did you mean quantity?", partner)
    incomplete = receive + "{order_date: date}" + send.replace("x12", "§x12")
    check(process(incomplete), "requires the field order_number", partner)


def test_a_process_without_a_schema_is_not_checked():
    check(process("type: map, to: {a: {b: 1}} | type: map, to: a.c", "{type: manual}"))


def test_lint_reports_a_field_once():
    files = repository(process("type: map, to: {total: id} | type: map, to: {a: totl}"))
    result = lint(files, REGISTRY, Limits())
    assert [
        one.where for one in (*result.faults, *result.warnings) if one.file.endswith("/p.yaml")
    ] == ["steps[1].to.a"]

"""A field that a mapping names reaches files and updates, even without a value."""

import io
import json

import pytest

from molecule.component.mappings import empty_fields
from molecule.component.mappings.named_fields import Origin
from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from molecule.model.errors import StepError
from molecule.sdk import testing
from molecule.sdk.testing.builders import installed_components
from tests.connectors.profiles import desk
from tests.fakes.loads import Load, same_with_and_without_batches

SPLIT = "{id: rows, type: split, path: rows}"
ROW = "{id: row, type: map, to: {id: id, who: owner.name, note: 'id < 0 ? 1', s: s}%s}"
ROWS = {"rows": [{"id": at, "owner": None, "s": "x"} for at in range(1_200)]}


async def test_a_csv_file_has_every_column_in_the_order_of_the_mapping():
    steps = f"steps: [{SPLIT}, {ROW % ''}, {{id: file, type: combine, format: csv}}]"
    rows = {"rows": [*ROWS["rows"], {"id": 7, "owner": {"name": "Ada"}}]}
    (content,) = (await same_with_and_without_batches(steps, {}, rows)).values
    lines = content.splitlines()
    assert [lines[0], lines[1], lines[-1]] == [b"id,who,note,s", b"0,,,x", b"7,Ada,,"]


@pytest.mark.parametrize("count", [2, 1_200])
async def test_parquet_and_excel_files_have_a_column_without_any_value(count):
    import openpyxl
    import pyarrow.parquet

    async def written(format_):
        typed = ROW % ", types: {who: date}"
        steps = f"steps: [{SPLIT}, {typed}, {{id: file, type: combine, format: {format_}}}]"
        (content,) = (await Load(steps, {}, {"rows": ROWS["rows"][:count]}).outcome()).values
        return io.BytesIO(content)

    schema = pyarrow.parquet.read_schema(await written("parquet"))
    assert (schema.names, schema.field("who").type) == (["id", "who", "note", "s"], "date32")
    sheet = openpyxl.load_workbook(await written("excel")).active
    assert list(sheet.values)[:2] == [("id", "who", "note", "s"), (0, None, None, "x")]


async def test_json_omits_the_field_and_merge_removes_its_former_value():
    step = "{id: m, type: map, merge: true, to: {s: gone.s, id: 'id < 0 ? 1'}}"
    process = f"options: {{optional_fields: [gone]}}\nsteps: [{SPLIT}, {step}]"
    outcome = await same_with_and_without_batches(process, {}, ROWS)
    assert outcome.values[0] == {"id": 0, "owner": None}


async def sent(to, request, value, between="", files=None):
    async with desk.serving({}) as server:
        steps = f"[{{id: row, type: map, {to}}}, {between}{{id: send, connection: app, {request}}}]"
        connector = "odata" if "odata" in request else "http"
        connections = {"app": (connector, json.dumps({"base_url": server.url, "tls": "off"}))}
        outcome = await Load(f"steps: {steps}", connections, value, files=files).outcome()
        return outcome.error or server.requests[0][2]


TO = "to: {id: id, who: owner.name, address: {city: owner.city}}"
CLEARED = {"id": 1, "who": None, "address": {"city": None}}
PATCH = "type: http.request, method: PATCH, path: /a"
MERGE = "{id: s, type: map, merge: true, to: {id: id}}, "


@pytest.mark.parametrize(
    ("request_", "body"),
    [
        (PATCH, CLEARED),
        (PATCH.replace("PATCH", "PUT"), CLEARED),
        (PATCH + ", body: {issue: '${$}'}", {"issue": CLEARED}),
        (PATCH + ", body: {name: '${who}'}", {"name": None}),
        (PATCH.replace("PATCH", "POST"), {"id": 1, "address": {}}),
        ("type: odata.update, entity_set: A, key: 1", CLEARED),
        ("type: odata.create, entity_set: A", {"id": 1, "address": {}}),
    ],
)
@pytest.mark.parametrize("between", ["", MERGE])
async def test_an_update_sends_null_and_a_create_omits_the_field(request_, body, between):
    assert await sent(TO, request_, {"id": 1, "owner": None}, between) == body


@pytest.mark.parametrize(
    ("method", "content"),
    [
        ("PUT", '<r xmlns:xsi="%s"><id>1</id><who xsi:nil="true"/></r>'),
        ("PATCH", '<r xmlns:xsi="%s"><id>1</id><who xsi:nil="true"/></r>'),
        ("POST", "<r><id>1</id></r>"),
    ],
)
def test_an_xml_update_sends_a_nil_element(method, content):
    step = mapping(
        HOOK,
        f"{{id: m, type: http.request, connection: api, method: {method}, path: /a,"
        " headers: {Content-Type: application/xml}, layout: {record: r}}",
    )
    document = testing.make_document({"id": 1, "who": None, "_kind": None})
    written = step.prepare(document, testing.make_context()).body["content"].decode()
    expected = content.replace("%s", "http://www.w3.org/2001/XMLSchema-instance")
    assert written.splitlines()[1] == expected


async def test_only_an_ambiguous_field_that_is_sent_fails_a_request():
    assert "add `partial: true` to step row" in await sent(TO, PATCH, {"id": 1})
    assert "`owner`" in await sent(TO, PATCH + ", body: {issue: '${$}'}", {"id": 1})
    assert await sent(TO, PATCH + ", body: {id: '${id}'}", {"id": 1}) == {"id": 1}


@pytest.mark.parametrize(
    ("value", "body"),
    [
        ({"id": 1}, {"id": 1}),
        ({"id": 1, "first": "A", "last": "B"}, {"id": 1, "name": "A B"}),
        ({"id": 1, "owner": None, "n": None}, {"id": 1, "who": None, "n": 0}),
    ],
)
async def test_a_partial_input_sets_only_the_fields_whose_keys_it_has(value, body):
    to = """to: {id: id, who: owner.name, name: 'first & " " & last', n: 'n ?? 0'}, partial: true"""
    assert await sent(to, PATCH, value) == body


FIELD = 'fields[name="a"].value'
GUARDED_FIELD = f'$exists(fields[name="a"]) ? {FIELD}'
OTHER_FIELD = {"fields": [{"name": "z", "value": 1}]}
ITEMS = [{"id": 1, "a": None}, {"id": 2, "b": "new"}, {"id": 3, "o": None, "a": "x", "b": "y"}]


@pytest.mark.parametrize(
    ("expression", "value", "body"),
    [
        ('a ?? "none"', {}, {}),
        ("a ?? null", {}, {"f": None}),
        ("a ? a : null", {}, {}),
        ("a ? a : null", {"a": ""}, {"f": None}),
        ('$lookup($, "b")', {}, {}),
        ('$lookup(c, "b") & "!"', {"c": {}}, {}),
        ('$lookup($, "b")', {"b": None}, {"f": None}),
        ('$lookup({"x": 1}, b)', {"b": "y"}, {"f": None}),
        ("($c := c; $c.email)", {"c": None}, {"f": None}),
        ("($c := c; $c.email)", {"c": {"phone": 1}}, {}),
        ('($c := c; $c.email & "")', {"c": {"phone": 1}}, {}),
        ('($c := c; $d := $c.home; $d.city ?? "?")', {"c": {"home": {}}}, {}),
        ('($c := c; $c.email & "!")', {"c": {"email": "a"}}, {"f": "a!"}),
        ('$lookup(c, k) ?? "none"', {"c": {"a": None}, "k": "a"}, {"f": "none"}),
        ('$lookup(c, k) ?? "none"', {"c": {"a": 1}, "k": "a"}, {"f": 1}),
        ('$lookup(c, k) ?? "none"', {"c": None, "k": "a"}, {"f": "none"}),
        ('$lookup(c, k) ?? "none"', {}, {}),
        ("$lookup(c, k) ?? null", {"c": {}, "k": "a"}, {"f": None}),
        ('($lookup(c, k) ?? null) & "!"', {"c": {}, "k": "a"}, {"f": "!"}),
        ("$exists($lookup(c, k)) ? $lookup(c, k)", {"c": {}, "k": "a"}, {}),
        ('$lookup({"x": 1}, b) ?? 0', {"b": "y"}, {"f": 0}),
        ('($t := {"x": 1}; $lookup($t, b) ?? 0)', {"b": "y"}, {"f": 0}),
        ('*.email ?? "none"', {"c": {"email": None}}, {"f": "none"}),
        ('c.*.email ?? "none"', {"c": None}, {"f": "none"}),
        ("$map(items, function($i) { $i.id ?? 0 })", {"items": ITEMS}, {"f": [1, 2, 3]}),
        (FIELD, {}, {}),
        (FIELD, {"fields": [{"name": "z"}, {"name": "a", "value": 2}]}, {"f": 2}),
        (FIELD, {"fields": [{"name": "a", "value": None}]}, {"f": None}),
        (GUARDED_FIELD, OTHER_FIELD, {}),
        (GUARDED_FIELD, {"fields": [{"name": "a", "value": None}]}, {"f": None}),
        (GUARDED_FIELD, {"fields": [{"name": "z"}, {"name": "a", "value": 2}]}, {"f": 2}),
        (f"$exists(fields) ? ({FIELD} ?? null)", OTHER_FIELD, {"f": None}),
        (f"$exists(fields) ? ({FIELD} ?? null)", {}, {}),
        (f"$count({FIELD})", OTHER_FIELD, {"f": 0}),
        ("fields[1].value", OTHER_FIELD, {"f": None}),
        ("a._", {}, {}),
        ("a._", {"a": {}}, {"f": None}),
        ("a.name._", {"a": {"_nil": "true"}}, {"f": None}),
        ("$exists(b) ? $uppercase(b)", {}, {}),
        ("$exists(b) ? $uppercase(b)", {"b": None}, {"f": None}),
        ("$exists(b._) ? $uppercase(b._)", {"b": {}}, {"f": None}),
        ('$exists(b) ? "closed"', {"b": None}, {}),
        ("b != null ? a & b", {"a": "x", "b": None}, {}),
        ("$type(b) ? a & b", {"a": "x", "b": None}, {"f": "x"}),
        ("a ?? b", {"a": 1}, {"f": 1}),
        ("a ? b : c", {"a": False, "c": 2}, {"f": 2}),
        ("$exists(b) ? a & b", {"a": "x"}, {}),
        ("$properties.unit & a", {}, {}),
        ('{"email": c.email, "in": {"phone": c.phone}}', {}, {}),
        ('{"email": c.email, "phone": c.phone}', {"c": {"phone": 1}}, {"f": {"phone": 1}}),
        ('[items.{"a": a}]', {}, {}),
        ('[items.{"a": a}]', {"items": []}, {"f": []}),
        ("items.b", {"items": ITEMS}, {"f": ["new", "y"]}),
        (
            'items.{"a": a, "b": $uppercase(b), "n": o.n}',
            {"items": ITEMS},
            {"f": [{"a": None}, {"b": "NEW"}, {"a": "x", "b": "Y", "n": None}]},
        ),
        (
            'items[id > 1].{"a": a ?? "none", "top": $$.id}',
            {"items": ITEMS},
            {"f": [{"top": 1}, {"a": "x", "top": 1}]},
        ),
        (
            'orders.{"lines": items.{"id": id, "b": b & "!"}}',
            {"orders": [{"items": ITEMS[:2]}, {}]},
            {"f": [{"lines": [{"id": 1}, {"id": 2, "b": "new!"}]}, {}]},
        ),
    ],
)
async def test_a_partial_update_sends_exactly_what_has_changed(expression, value, body):
    to = f"to: {{id: id, f: '{expression}'}}, partial: true"
    assert await sent(to, PATCH, {"id": 1, **value}) == {"id": 1, **body}


async def test_a_partial_update_omits_a_nested_object_or_a_list_that_was_not_sent():
    to = "to: {id: id, contact: {email: contact.email}, 'tags[]': tags}, partial: true"
    assert await sent(to, PATCH, {"id": 1}) == {"id": 1}


@pytest.mark.parametrize("expression", ['a & " " & b', "a * b", "b ?? a", 'a & (b ?? "")'])
async def test_a_field_that_is_computed_from_sent_and_absent_keys_fails(expression):
    error = await sent(f"to: {{f: '{expression}'}}, partial: true", PATCH, {"a": 2})
    assert "lacks `b`" in error
    assert "`$exists(b) ?`" in error


@pytest.mark.parametrize(
    ("expression", "value", "advice"),
    [
        (FIELD, OTHER_FIELD, '`$exists(fields[name="a"]) ?`'),
        (FIELD, {"fields": []}, "`$exists(fields) ? (... ?? null)`"),
        (f'c.{FIELD} ?? "none"', {"c": OTHER_FIELD}, '`$exists(c.fields[name="a"]) ?`'),
        ('($n := "a"; fields[name=$n].value)', OTHER_FIELD, "has no item"),
        ("$lookup($, key)", {"key": "b"}, "`?? null`"),
        ("*.email", {"c": {"phone": 1}}, "`?? null`"),
        ('*.email ?? "none"', {"c": {"phone": 1}}, "`?? null`"),
        ('c.**.email ?: "none"', {"c": {"phone": 1}}, "`?? null`"),
        ('$lookup($, key) ?? "none"', {"key": "b"}, "`?? null`"),
        ('c ~> $lookup(key) ?? "none"', {"c": {}, "key": "b"}, "`?? null`"),
        ('"to " & $lookup(c, key).city', {"c": {"b": {}}, "key": "b"}, "`?? null`"),
        ('$exists(*.b) ? *.b : "none"', {"c": {}}, "`?? null`"),
        ("($v := $lookup(c, key); $v.a ?? 0)", {"c": {"b": {}}, "key": "b"}, "`?? null`"),
        ('$map(items, function($i) { $i.b ?? "" })', {"items": ITEMS}, "`?? null`"),
        ('items.{"b": $lookup($, $$.key) ?? ""}', {"items": ITEMS, "key": "b"}, "`?? null`"),
        ("$exists(b) ? a & b", {"a": "x", "b": None}, "`$type(KEY)`"),
    ],
)
async def test_a_partial_update_fails_if_it_could_erase_what_was_not_sent(
    expression, value, advice
):
    assert advice in await sent(f"to: {{f: '{expression}'}}, partial: true", PATCH, value)


FUNCTIONS = {
    "functions/email.jsonata": '/* A default. */ function($c) { $c.email ?? "none" }',
    "functions/outer.jsonata": "function($c) { $uppercase($email($c)) }",
    "functions/label.jsonata": 'function($n) { $map([{}], function($x) { $x.a ?? $n & "!" }) }',
    "functions/script.js": 'function script(c) { return c.email ?? "none"; }',
}


@pytest.mark.parametrize(
    ("expression", "value", "body"),
    [
        ("$email(c)", {"c": {"phone": 1}}, None),
        ("$email($)", {"phone": 1}, None),
        ("c ~> $outer", {"c": {"phone": 1}}, None),
        ("$script(c)", {"c": {"phone": 1}}, None),
        ("$outer(c)", {"c": {"email": "a"}}, {"f": "A"}),
        ("$email(c)", {"c": {"email": None}}, {"f": "none"}),
        ("$email(c)", {"c": None}, {"f": "none"}),
        ("$email(c)", {}, {}),
        ("$label(n)", {"n": "a"}, {"f": "a!"}),
        ("$script(n)", {"n": "a"}, {"f": "none"}),
        ("$script(c ?? null)", {"c": {"phone": 1}}, {"f": "none"}),
    ],
)
async def test_a_custom_function_cannot_hide_an_absent_key(expression, value, body):
    result = await sent(f"to: {{f: '{expression}'}}, partial: true", PATCH, value, files=FUNCTIONS)
    assert "`?? null`" in result if body is None else result == body


async def test_a_sent_list_without_the_searched_item_is_ambiguous_but_an_empty_element_is_not():
    to = f"to: {{f: '{FIELD}'}}"
    assert "add `partial: true`" in await sent(to, PATCH, OTHER_FIELD)
    assert await sent(f"{to}, partial: false", PATCH, OTHER_FIELD) == {"f": None}
    assert await sent("to: {f: a._}", PATCH, {"a": {}}) == {"f": None}


async def test_a_batch_of_partial_inputs_fails_only_the_incomplete_ones():
    step = "{id: m, type: map, partial: true, on_error: dead_letter, to: {id: id, f: a & b}}"
    rows = [{"id": at, "a": "x", "b": "y"} if at % 2 else {"id": at} for at in range(1_200)]
    steps = f"options: {{max_failed: 1}}\nsteps: [{SPLIT}, {step}]"
    outcome = await same_with_and_without_batches(steps, {}, {"rows": [*rows, {"a": "x"}]})
    assert list(outcome.values[:2]) == [{"id": 0}, {"id": 1, "f": "xy"}]
    assert len(outcome.dead_letters) == 1


@pytest.mark.parametrize(
    ("order", "is_ambiguous"), [({"owner": None}, False), ({"owner": {}}, True), ({}, True)]
)
async def test_a_null_parent_in_a_variable_is_not_ambiguous(order, is_ambiguous):
    steps = f"steps: [{SPLIT}, {{id: row, type: map, to: {{id: id, who: $parent.owner.name}}}}]"
    (document,) = (await Load(steps, {}, {"rows": [{"id": 1}], **order}).outcome()).documents
    if is_ambiguous:
        with pytest.raises(StepError, match=r"no key `\$parent\.owner"):
            empty_fields.cleared(document.value, document.types)
    else:
        assert empty_fields.cleared(document.value, document.types) == {"id": 1, "who": None}


MAP = "{id: m, type: map, to: {id: id, who: row.who, color: row.extra.color}}"
GET = "{id: get, type: http.request, connection: api, path: /a%s}"
HOOK = "{type: http.listen, method: POST, path: /a}"


def mapping(trigger, steps):
    text = f"molecule: 2\nprocess: p\ntrigger: {trigger}\nsteps: [{steps}]"
    connections = {"api": "http", "db": "sql"}
    parsed = parse_process(
        text.encode(), "processes/p.yaml", installed_components(), Limits(), connections=connections
    )
    return next(step.component for step in parsed.definition.all_steps() if step.id == "m")


@pytest.mark.parametrize(
    ("trigger", "steps", "origin"),
    [
        (HOOK, MAP, Origin.SENT),
        (HOOK, f"{GET % ''}, {MAP}", Origin.READ),
        (HOOK, f"{GET % ', output: {into: row}'}, {MAP}", Origin.READ),
        (HOOK, f"{GET % ', output: {into: other}'}, {MAP}", Origin.SENT),
        (HOOK, f"{GET % ', when: id > 0'}, {MAP}", Origin.SENT),
        (HOOK, f"{{id: d, type: decision, if: id > 0, then: [{GET % ''}]}}, {MAP}", Origin.SENT),
        (HOOK, f"{{id: d, type: decision, if: id > 0, then: [{GET % ''}, {MAP}]}}", Origin.READ),
        (HOOK, f"{{id: each, type: foreach, steps: [{GET % ''}]}}, {MAP}", Origin.READ),
        ("{type: queue, queue: q}", MAP, Origin.SENT),
        (
            "{type: schedule, every: 1h}",
            f"{{id: q, type: queue.get, queue: q}}, {MAP}",
            Origin.SENT,
        ),
        ("{type: manual}", f"{GET % ', when: id > 0'}, {MAP}", Origin.READ),
        ("{type: sql.watch, connection: db, table: t, key: id}", MAP, Origin.READ),
    ],
)
def test_a_record_that_was_read_is_whole(trigger, steps, origin):
    assert mapping(trigger, steps).named_fields.origin.of(("row", "who")) is origin


def test_a_captured_change_leaves_its_unchanged_columns_alone():
    step = mapping("{type: sql.cdc, connection: db, publication: p, slot: s}", MAP)
    change = testing.make_document({"id": 1, "row": {"extra": {}}, "unchanged": ["who"]})
    row = step.process(change, testing.make_context()).document
    assert empty_fields.cleared(row.value, row.types) == {"id": 1, "color": None}


@pytest.mark.parametrize(
    ("step", "record"),
    [
        ("hubspot.upsert, object: contacts, id_property: Id", {"Id": "001000000000001", "a": ""}),
        ("salesforce.update, object: Account", {"Id": "001000000000001", "a": None}),
        ("salesforce.create, object: Account", {"Id": "001000000000001"}),
    ],
)
def test_the_values_of_an_application_update_clear_a_field(step, record):
    text = (
        "molecule: 2\nprocess: p\ntrigger: {type: manual}\n"
        f"steps: [{{id: m, connection: app, type: {step}, values: {{Id: id, a: owner.name}}}}]"
    )
    parsed = parse_process(
        text.encode(),
        "processes/p.yaml",
        installed_components(),
        Limits(),
        connections={"app": step.partition(".")[0]},
    )
    document = testing.make_document({"id": "001000000000001", "owner": None})
    request = parsed.definition.steps[0].component.prepare(document, testing.make_context())
    written = request.body["entries"][0]["record"]
    assert written.get("properties", written) == record

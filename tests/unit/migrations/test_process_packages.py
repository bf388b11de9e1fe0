"""A stored version opens with its ID, even if a new deployment of its files would be refused."""

import hashlib
from dataclasses import replace
from functools import partial

import orjson
import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.connector_base.http.responses.response_bodies import conform_body
from molecule.definition import package, version_description
from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import ReadOptions, UnreadableInput
from molecule.migrations import process_files, process_packages
from molecule.model.errors import MoleculeError
from tests.components.builders import a_context, a_document

REGISTRY = discover(extensions=False)
FILE = "processes/p.yaml"
CONNECTION = {"connections/erp.yaml": "connection: erp\nconnector: sql\n"}
UPSERT = "{id: keep, type: sql.upsert, connection: erp, table: t, match: [id]}"
REPLACE = "{id: keep, type: sql.replace, connection: erp, table: t, time_offsets: utc}"


def stored(steps, version=1, head=""):
    files = {FILE: f"molecule: {version}\nprocess: p\n{head}steps: [{steps}]\n"} | CONNECTION
    content = {"format": 1, "process": "p", "file": FILE, "files": files}
    return orjson.dumps(content, option=orjson.OPT_SORT_KEYS)


def opened(content, url="sqlite:///erp.db"):
    addresses = f"{{erp: {{url: '{url}'}}, api: {{base_url: 'http://127.0.0.1'}}}}"
    files = {
        FILE: f"molecule: 2\nprocess: p\nsteps: [{UPSERT}]\n",
        "environments/dev.yaml": f"environment: dev\nconnections: {addresses}\n",
        "connections/api.yaml": "connection: api\nconnector: http\n",
    }
    encoded = {path: text.encode() for path, text in (files | CONNECTION).items()}
    settings = package.build(encoded, "dev", REGISTRY).environment_settings
    return package.open_package(content, settings, REGISTRY)


def digest(content):
    return hashlib.sha256(content).hexdigest()


def test_a_current_package_is_left_alone():
    content = stored(UPSERT, 2, "description: 'types: written'\n")
    assert process_packages.migrate(content) is content


@pytest.mark.parametrize(("rules", "rounding"), [(8, "allow"), (9, "fail"), (12, "allow")])
def test_a_version_keeps_its_id_and_the_defaults_of_its_release(rules, rounding):
    content = stored(UPSERT)
    marked = process_packages.with_marks_of_age(content, 5, {rules: 1, 13: 9})
    migrated = process_packages.migrate(marked)
    for form in (marked, migrated):
        process = opened(form)
        assert process.version == digest(content)
        assert process.definition.steps[0].config.text("rounding") == rounding
    assert package.as_stored(migrated) == marked


def test_a_version_is_held_only_where_its_removed_setting_mattered():
    assert not opened(stored(UPSERT)).hold
    hold = opened(stored(UPSERT), "postgresql://app@127.0.0.1/erp").hold
    assert "`time_offsets: warn` in step keep of processes/p.yaml" in hold


def keyed(key, mapped="id"):
    mapping = f"{{id: m, type: map, merge: true, to: {{no: '{mapped}', other: $exists(id)}}}}"
    return stored(f"{mapping}, {{id: new, type: dedup, key: '{key}'}}", 2)


@pytest.mark.parametrize(
    ("key", "mapped", "is_held"),
    [
        ('"p-" & (ref ?? id)', "id", True),
        ("id & $exists(ref)", "id", True),
        ("id & (ref = null)", "id", True),
        ('state != "x" ? ref : id', "id", True),
        ("no", '"p-" & (ref ?? id)', True),
        ('"p-" & no', "ref ?? id", True),
        ("$string($)", "id", True),
        ("id", '"p-" & (ref ?? id)', False),
        ("no", "ref ?? id", False),
        ("ref ?? $sha256($string(body))", "id", False),
        ('id & (suffix ?? "")', "id", False),
        ('ref != null ? ref : id & "-" & suffix', "id", False),
    ],
)
def test_a_stored_version_is_held_if_its_keys_cannot_be_kept(key, mapped, is_held):
    content = keyed(key, mapped)
    old, new = (process_packages.with_marks_of_age(content, at, {12: 1, 13: 9}) for at in (5, 10))
    assert opened(old).version == digest(content)
    assert ("`key` in step new of processes/p.yaml" in opened(old).hold) == is_held
    assert package.may_be_held(process_packages.migrate(old)) == is_held
    assert not opened(new).hold
    checked = old.replace(b"molecule: 2", b"# keys: checked\\nmolecule: 2")
    assert not opened(checked).hold


@pytest.mark.parametrize("other", ["", ", trim: true"])
def test_a_stored_version_opens_without_text_formulas(other):
    step = "{id: rows, type: split, format: csv, layout: {text_formulas: %s" + other + "}}"
    assert not opened(stored(step % "unwrap", 2)).hold
    assert (
        "text_formulas"
        not in orjson.loads(process_packages.migrate(stored(step % "unwrap", 2)))["files"][FILE]
    )
    assert "`layout.text_formulas: keep` in step rows" in opened(stored(step % "keep", 2)).hold


@pytest.mark.parametrize(("format_", "is_held"), [("excel", True), ("csv", False)])
def test_a_stored_version_is_held_if_a_workbook_may_give_other_keys(format_, is_held):
    content = stored(
        f"{{id: rows, type: split, format: {format_}}}, {{id: new, type: dedup, key: id}}", 2
    )
    old, new = (process_packages.with_marks_of_age(content, at, {12: 1, 13: 9}) for at in (5, 10))
    assert ("its format adds zeros" in opened(old).hold) == is_held
    assert not opened(new).hold


@pytest.mark.parametrize(
    ("head", "layout", "key", "is_refused"),
    [
        ("", "", "dedup, key: id", True),
        ("", ", layout: {trim: true}", "diff, by: id", True),
        ("", ", layout: {text_formulas: unwrap}", "dedup, key: id", False),
        ("", "", "distinct, key: id", False),
        ("# keys: checked\n", "", "dedup, key: id", False),
    ],
)
def test_a_stored_version_refuses_a_field_whose_key_has_changed(head, layout, key, is_refused):
    steps = f"{{id: rows, type: split, format: csv{layout}}}, {{id: new, type: {key}}}"
    old = process_packages.with_marks_of_age(stored(steps, 2, head), 5, {12: 1, 13: 9})
    assert not opened(old).hold
    text = package.contents(old)["files"][FILE]
    settings = process_files.load_stored(text).plain()["steps"][0].get("layout")

    def last_id(field):
        options = ReadOptions("csv", layout=read_layout("csv", settings), in_blocks=True)
        content = b"id,n\n" + b"7,1\n" * 200 + b"%s,1\n" % field * 20
        return list(read([content], options))[-1].value["id"]

    assert last_id(b"007") == "007"
    if is_refused:
        with pytest.raises(UnreadableInput, match=r"line 202 .* `# keys: checked`"):
            last_id(b'="007"')
    else:
        assert last_id(b'="007"') == "007"


SCHEMA = '{"type": "array", "items": {"type": "object", "properties": {"id": {"type": "string"}}}}'


def read_by_listener(definition, text):
    request = a_document(text.encode())
    return definition.trigger.api.read_request(replace(request, media_type="text/csv")).value


def read_from_response(definition, text):
    schema = definition.steps[0].config.anything("schema")
    return conform_body(text, {"content-type": "text/csv"}, schema)[0]


def read_by_function(definition, text):
    path = definition.steps[1].config.expression("path")
    return path.value(a_document(text), a_context().names)


@pytest.mark.parametrize("read_csv", [read_by_listener, read_from_response, read_by_function])
@pytest.mark.parametrize(
    ("at_ms", "head", "key", "is_refused"),
    [
        (5, "", "dedup", True),
        (5, "", "distinct", False),
        (5, "# keys: checked\n", "dedup", False),
        (10, "", "dedup", False),
    ],
)
def test_csv_in_a_body_or_a_string_is_guarded_too(read_csv, at_ms, head, key, is_refused):
    head += "trigger: {type: http.listen, path: /p, method: POST, schema: rows}\n"
    steps = f"""{{id: get, type: http.request, connection: api, schema: {SCHEMA}}},
      {{id: rows, type: split, path: $rows($)}}, {{id: new, type: {key}, key: id}}"""
    content = orjson.loads(stored(steps, 2, head))
    content["files"] |= {
        "connections/api.yaml": "connection: api\nconnector: http\n",
        "schemas/rows.yaml": "json_schema: rows.json",
        "schemas/rows.json": SCHEMA,
        "functions/rows.jsonata": "function($text) { $records($text, 'csv') }",
    }
    built = orjson.dumps(content, option=orjson.OPT_SORT_KEYS)
    process = opened(process_packages.with_marks_of_age(built, at_ms, {12: 1, 13: 9}))
    assert not process.hold
    read_rows = partial(read_csv, process.definition)
    assert read_rows("id\n007\n8\n") == [{"id": "007"}, {"id": "8"}]
    if is_refused:
        with pytest.raises(MoleculeError, match="`# keys: checked`"):
            read_rows('id\n="007"\n8\n')
    else:
        assert read_rows('id\n="007"\n8\n') == [{"id": "007"}, {"id": "8"}]


def test_a_stored_version_is_held_if_its_own_idempotency_key_was_not_sent():
    step = "{id: pay, type: http.request, connection: api, headers: {Idempotency-Key: '${id}'}}"
    content = orjson.loads(stored(step, 2))
    content["files"]["connections/api.yaml"] = "connection: api\nconnector: http\n"
    built = orjson.dumps(content, option=orjson.OPT_SORT_KEYS)
    old, new = (process_packages.with_marks_of_age(built, at, {12: 1, 13: 9}) for at in (5, 10))
    hold = process_packages.hold(orjson.loads(process_packages.migrate(old)), {})
    assert "step pay of processes/p.yaml now sends its own `Idempotency-Key`" in hold
    assert not process_packages.may_be_held(process_packages.migrate(new))


@pytest.mark.parametrize(
    ("output", "values", "is_held"),
    [("", "", True), (", output: keep", "", False), ("", ", values: {id: id}", False)],
)
def test_a_stored_version_is_held_if_returned_columns_would_be_sent_on(output, values, is_held):
    insert = "{id: %s, type: sql.insert, connection: db, table: t%s}"
    steps = f"{insert % ('a', f', returning: id{output}')}, {insert % ('b', values)}"
    old = process_packages.with_marks_of_age(stored(steps, 2), 5, {12: 1})
    assert process_packages.may_be_held(process_packages.migrate(old)) == is_held


@pytest.mark.parametrize(
    ("settings", "is_key", "reason"),
    [
        ("from: xml", True, "now gives another hash"),
        ("from: xml", False, ""),
        ("from: note", True, ""),
        ("from: xml, xml_declaration: correct", True, ""),
        ("from: xml, xml_declaration: keep", False, "relies on `xml_declaration: keep`"),
    ],
)
def test_a_stored_version_is_held_if_its_hash_of_xml_would_change(settings, is_key, reason):
    steps = f"{{id: h, type: data.hash, {settings}, output: {{into: digest}}}}"
    built = stored(steps + ", {id: d, type: dedup, key: digest}" * is_key, 2)
    old = process_packages.with_marks_of_age(built, 5, {12: 1, 13: 9})
    hold = process_packages.hold(orjson.loads(process_packages.migrate(old)), {})
    assert (reason in hold, bool(hold)) == (True, bool(reason))


@pytest.mark.parametrize(
    ("steps", "is_held"),
    [
        ("{id: m, type: message, value: '<a>${a}</a>', media_type: text/xml}", True),
        ("{id: m, type: message, value: {b: '<a>${a}</a>'}}", True),
        ("{id: m, type: message, value: 'a ${a}'}", False),
        ("{id: m, type: combine, format: csv}, {id: h, type: data.hash}", True),
        ("{id: m, type: combine, format: csv}", False),
    ],
)
def test_a_stored_version_is_held_if_escaping_may_change_its_key(steps, is_held):
    built = stored(steps + ", {id: d, type: dedup, key: $}", 2)
    old = process_packages.with_marks_of_age(built, 5, {12: 1, 13: 9})
    hold = process_packages.hold(orjson.loads(process_packages.migrate(old)), {})
    assert ("now escapes its values" in hold, bool(hold)) == (is_held, is_held)


@pytest.mark.parametrize(("path", "is_held"), [("a", True), ("b", False)])
def test_a_hash_of_xml_holds_a_version_only_if_it_can_reach_the_key(path, is_held):
    paths = {"a": ["{id: h, type: data.hash, from: xml}"], "b": ["{id: m, type: combine}"]}
    paths[path].append("{id: d, type: dedup, key: digest}")
    listed = ", ".join(f"{name}: [{', '.join(steps)}]" for name, steps in paths.items())
    built = stored(f"{{id: both, type: branch, paths: {{{listed}}}}}", 2)
    old = process_packages.with_marks_of_age(built, 5, {12: 1, 13: 9})
    assert process_packages.may_be_held(process_packages.migrate(old)) == is_held


DIFF = "{id: d, type: diff, by: ref}"
JOINED = """'id & "-" & suffix'"""


@pytest.mark.parametrize(
    ("steps", "key", "is_held"),
    [
        (f"{{id: m, type: map, to: {{ref: {JOINED}}}}}", "ref", False),
        (f"{{id: s, type: set, set: {{ref: {JOINED}}}}}", "$properties.ref", True),
        (f"{{id: s, type: set, set: {{ref: {JOINED}}}}}", "$string($)", False),
        (f"{{id: m, type: map, to: {{ref: {JOINED}}}}}, {DIFF}", "value.ref", True),
        (f"{{id: m, type: map, to: {{ref: {JOINED}}}}}, {DIFF}", "key", False),
    ],
)
def test_a_version_is_held_if_a_text_reaches_its_key_only_as_spelled_today(steps, key, is_held):
    content = stored(f"{steps}, {{id: new, type: dedup, key: {key}}}", 2)
    assert bool(opened(process_packages.with_marks_of_age(content, 5, {12: 1})).hold) == is_held


BUILT = f"{{id: m, type: map, to: {{ref: {JOINED}}}}}"
COMBINE = "{id: all, type: combine}"
DEDUP = "{id: new, type: dedup, key: ref}"
TESTED = "{id: t, type: map, to: {ref: $exists(id)}}"
VARIABLE = f"{{id: v, type: variable.set, set: {{ref: {JOINED}}}}}"


def branch(first, second):
    return f"{{id: b, type: branch, paths: {{a: [{first}], b: [{second}]}}}}"


@pytest.mark.parametrize(
    ("steps", "is_held"),
    [
        (branch(COMBINE, DEDUP), False),
        (branch(TESTED, DEDUP), False),
        (f"{{id: b, type: decision, if: ok, then: [{COMBINE}], else: [{DEDUP}]}}", False),
        (branch(COMBINE, f"{DIFF}, {DEDUP}"), True),
        (f"{branch(COMBINE, '{id: end, type: stop}')}, {DEDUP}", True),
        (branch(VARIABLE, DEDUP.replace("ref", "$variables.ref")), True),
    ],
)
def test_only_the_steps_that_can_reach_a_key_hold_its_version(steps, is_held):
    content = stored(f"{BUILT}, {steps}", 2)
    hold = opened(process_packages.with_marks_of_age(content, 5, {12: 1})).hold
    assert ("`key` in step new" in hold) == is_held


GERMAN = r'$number($replace($replace(price, /\.(\d{3})\b/, "$1"), ",", "."))'


@pytest.mark.parametrize(
    ("step", "function", "is_held"),
    [
        ({"type": "map", "to": {"n": GERMAN}}, "$x", True),
        ({"type": "message", "value": f"(${{{GERMAN}}})"}, "$x", True),
        ({"type": "map", "to": {"n": "$f(n)"}}, r'$replace($x, /,(\d{3})\b/, "$1")', True),
        ({"type": "map", "to": {"n": "$f(n)"}}, r'$replace($x, /-(\d{3})\b/, "$1")', False),
    ],
)
def test_a_stored_version_is_held_if_its_conversion_misreads_numbers(step, function, is_held):
    content = orjson.loads(stored(orjson.dumps({"id": "m", **step}).decode(), 2))
    content["files"]["functions/f.jsonata"] = f"function($x) {{ {function} }}"
    built = orjson.dumps(content, option=orjson.OPT_SORT_KEYS)
    hold = opened(built).hold
    assert ("write $parse_decimal(" in hold, bool(hold)) == (is_held, is_held)
    assert package.may_be_held(process_packages.migrate(built)) == is_held
    assert bool(version_description.refusals(built, REGISTRY, Limits())) == is_held


def test_a_version_with_a_removed_value_opens_and_is_held():
    content = stored(UPSERT.replace("}", ", on_error: continue}"))
    assert not opened(content).hold
    hold = opened(content, "postgresql://app@127.0.0.1/erp").hold
    assert "`ambiguous_dates: warn` in step keep" in hold
    refusals = version_description.refusals(content, REGISTRY, Limits())
    assert any("ambiguous_dates: warn was removed" in one for one in refusals)


@pytest.mark.parametrize(
    ("head", "refusal"),
    [
        ("options: {durability: volatile}\n", "volatile"),
        ("accept_warnings: [changed_behavior]\n", "unknown warning code changed_behavior"),
    ],
)
def test_a_version_opens_although_a_deployment_would_refuse_it(head, refusal):
    content = stored("{id: keep, type: wait, for: 1s}", 2, head)
    assert refusal in version_description.refusals(content, REGISTRY, Limits())[0]
    assert [step.id for step in opened(content).definition.steps] == ["keep"]


@pytest.mark.parametrize(("version", "rules"), [(1, "cascade"), (2, "check")])
def test_only_files_that_cannot_be_deployed_again_keep_cascading(version, rules):
    content = process_packages.with_marks_of_age(stored(REPLACE, version), 5, {10: 1})
    assert opened(content).definition.steps[0].component.table_rules == rules
    notes = package.migration_notes(process_packages.migrate(content))
    assert "`table_rules: cascade`" in " ".join(notes)


@pytest.mark.parametrize(
    "reissue",
    [
        lambda one: one,
        lambda one: one.replace(b'{"file":', b'{"defaults":"language","file":'),
        lambda one: one[:-1] + b',"reissued":true}',
    ],
)
def test_a_site_builds_the_package_that_its_hub_has_stored(reissue):
    content = reissue(stored(UPSERT))
    files = {path: text.encode() for path, text in orjson.loads(content)["files"].items()}
    files["environments/dev.yaml"] = b"environment: dev\nconnections: {erp: {url: 'sqlite:///e'}}"
    migrated = process_packages.migrate_folder(files, is_pinned=False)
    (built,) = package.build(migrated, "dev", REGISTRY, is_stored=True).versions
    assert process_packages.restore(built.package, files, {FILE}, digest(content)) == content
    assert process_packages.restore(built.package, files, {FILE}, "other") is None

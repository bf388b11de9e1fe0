"""Old process files are rewritten in today's language, and keep their layout and their meaning."""

import json

import pytest
import yaml

from molecule.cli.authoring import language_upgrade
from molecule.cli.client.failures import Failure
from molecule.component.registry import discover
from molecule.definition.process.options import OPTION_NAMES
from molecule.definition.syntax import removed_settings
from molecule.migrations import process_files, process_settings

FILE = "processes/p.yaml"
INSERT = "type: sql.insert, key: id"

# The upgrade adds the text between « and », and removes the text between ⟦ and ⟧.
CASES = {
    "block": """\
steps:
  # Größe 😀
  - id: a
    type: sql.insert
    key: id  # the order«
    rounding: allow»
    label: |
      key: u

  # The last step has no line break.
  -   id: b
      type: sql.insert
      key: id«
      rounding: allow»""",
    "flow": f"steps: [{{id: a, label: é😀, {INSERT}«, rounding: allow»,  # why\n  }}]\n",
    "types of a file": (
        "steps: [{id: a, type: combine, format: parquet«, layout: {types: values}»}]\n"
    ),
    "stated": f"steps: [{{id: a, {INSERT}, rounding: fail}}]\n",
    "empty": "steps:\n- id: a\n  rounding:« allow» # open\n  type: sql.insert\n  key: id",
    "data": f"steps: [{{id: a, type: message, body: [{{id: a, {INSERT}}}]}}]\n",
    "nested steps": f"""\
steps:
  - id: a
    type: try
    body:
      - {{id: b, type: log, undo: [{{id: c, {INSERT}«, rounding: allow»}}],
         verify: {{done_if: x, steps: [{{id: d, {INSERT}«, rounding: allow»}}]}}}}
      - {{id: f, type: branch, paths: {{x: [{{id: g, {INSERT}«, rounding: allow»}}]}}}}
      - {{id: h, type: route, paths: {{x: {{steps: [{{id: i, {INSERT}«, rounding: allow»}}]}}}}}}
    catch:
      - steps: [{{id: e, {INSERT}«, rounding: allow»}}]
""",
    "renamed": "steps: [{id: a, type: foreach, ⟦at_once⟧«concurrency»: 2, steps: []}]\n",
    "deleted line": "options:\n⟦  pool_scope: process  # why\n⟧  priority: 1\nsteps: []\n",
    "deleted map": "⟦options:\n  pool_scope: process\n⟧steps: []\n",
    "deleted flow map": "⟦options: {pool_scope: process, outdated_writes: skip}\n⟧steps: []\n",
    "deleted first": "steps:\n  - ⟦if_error_detected: warn\n    ⟧id: a\n    type: crm.get\n",
    "deleted in flow": "steps: [{id: a, ⟦if_limited: warn, ⟧type: sql.query}]\n",
    "deleted last": "steps: [{id: a, type: sql.query⟦, if_limited: warn⟧}]\n",
}


def migrated(text, **arguments):
    return process_files.migrate(FILE, {FILE: text}, **arguments)


def process(steps, version=1, head=""):
    return f"molecule: {version}\nprocess: p\n{head}steps: [{steps}]\n"


def without(text, start, end):
    return "".join(text.replace(end, start).split(start)[::2])


def before_and_after(case):
    old, new = without(case, "«", "»"), without(case, "⟦", "⟧")
    return (
        "molecule: 1  # version\nprocess: p\n" + old.replace("⟦", "").replace("⟧", ""),
        "molecule: 2  # version\nprocess: p\n" + new.replace("«", "").replace("»", ""),
    )


@pytest.mark.parametrize(
    ("start", "newline"), [("", "\n"), ("\ufeff", "\r\n"), ("# a\n---\n", "\n")]
)
@pytest.mark.parametrize("name", CASES)
def test_only_the_affected_lines_change(name, start, newline):
    old, new = ((start + one).replace("\n", newline) for one in before_and_after(CASES[name]))
    assert process_files.may_be_old(FILE, old)
    assert migrated(old).text == new
    assert migrated(new).changes == []


def test_json_stays_json():
    old = {"molecule": 1, "process": "p", "steps": [{"id": "a", "type": "guard", "at_once": 2}]}
    assert json.loads(migrated(json.dumps(old, indent=2)).text) == old | {
        "molecule": 2,
        "steps": [{"id": "a", "type": "guard", "concurrency": 2}],
    }


@pytest.mark.parametrize("value", ["all", "declared", "none"])
def test_every_tracker_protects_all_steps(value):
    step = "{id: a, type: dedup, key: id%s}"
    assert migrated(process(step % f", protect: {value}", 2)).text == process(step % "", 2)


def test_a_layout_that_cannot_be_edited_is_given_up_but_not_a_value():
    text = migrated(process(f"{{id: a, {INSERT}, when: 1.10, label: '007', rounding}}")).text
    assert '"when": 1.10, "label": "007", "rounding": "allow"' in text


@pytest.mark.parametrize(("is_of_0_5", "expected"), [(False, "allow"), (True, None)])
def test_a_version_of_0_5_0_keeps_its_stricter_defaults(is_of_0_5, expected):
    result = migrated(process("{id: a, type: sql.insert, table: t}"), has_defaults_of_0_5=is_of_0_5)
    assert yaml.safe_load(result.text)["steps"][0].get("rounding") == expected
    assert bool(result.holds) != is_of_0_5


GRAPHQL = "{id: a, type: http.request, body: {query: '{a}'}}"
LISTEN = "trigger: {type: http.listen, path: /a}\n"
READ = "{id: read, type: sql.query, statement: SELECT 1}"
TRANSFORM = "{id: a, type: sql.transform, statement: SELECT 1}"
CLEAR = "{id: a, type: sql.execute, statement: DELETE FROM t}"
REPLICATE = "trigger: {type: sql.replicate, method: cdc}\n"
EXTRACT, WRITE = "{id: x, type: sql.extract}", "{id: w, type: delta.write}"


@pytest.mark.parametrize(
    ("text", "held"),
    [
        (process("{id: a, type: sql.delete, table: t}"), ["`time_offsets: warn` in step a"]),
        (process("{id: a, type: sql.delete, table: t, time_offsets: utc}"), []),
        (
            process("{id: a, type: sql.delete, table: t, time_offsets: drop}", 2),
            ["`time_offsets: drop` in step a"],
        ),
        (process(READ), []),
        (process("{id: a, type: sort, by: n, keep_order: true}", 2), []),
        (
            process("{id: a, type: sort, by: n, keep_order: false}", 2),
            ["`keep_order: false` in step a"],
        ),
        (
            process(READ.replace("}", ", accept_warnings: [multiplied_rows]}"), 2),
            ["`accept_warnings: [multiplied_rows]` in step read"],
        ),
        (
            process(f"{{id: t, type: try, body: [{GRAPHQL}]}}"),
            ["`if_error_detected: warn` in step a"],
        ),
        (process(GRAPHQL), []),
        (
            process("{id: a, type: sql.insert, table: t, time_offsets: utc, on_error: continue}"),
            ["`ambiguous_dates: warn` in step a"],
        ),
        (process(TRANSFORM, head=LISTEN), []),
        (
            process(
                f"{{id: s, type: split, layout: {{kinds: {{n: decimal}}}}}}, {TRANSFORM}",
                head=LISTEN,
            ),
            ["`types: values` in step a"],
        ),
        (process(TRANSFORM), ["`types: values` in step a"]),  # A `dispatch` passes types on.
        (
            process("{id: a, type: map, to: {n: $variables.n}}"),
            ["`keep_types: by_value` in options"],
        ),
        (process(f"{READ}, {TRANSFORM}"), ["`types: values` in step a"]),
        (process(f"{READ}, {{id: a, type: map, to: {{n: n}}}}"), []),
        (
            process(f"{READ}, {{id: a, type: map, to: {{n: $variables.n}}}}"),
            ["`keep_types: by_value` in options"],
        ),
        (process(CLEAR), []),
        (
            process(f"{CLEAR}, {{id: b, type: sql.execute, statement: INSERT INTO t SELECT 1}}"),
            ["`detect_refresh: true` in step a"],
        ),
        (process("{id: a, type: singer.write}"), ["`whole_numbers: warn` in step a"]),
        (process("{id: a, type: edi.send}"), ["`version_from: partner` in step a"]),
        (process("{id: a, type: data.hash, from: body}"), []),
        (
            process(f"{READ}, {{id: m, type: map}}, {{id: a, type: data.hash, from: body}}"),
            ["`mapped_binary: warn` in step a"],
        ),
        (process(f"{EXTRACT}, {WRITE}", head=REPLICATE), []),
        (
            process(f"{EXTRACT}, {{id: f, type: filter}}, {WRITE}", head=REPLICATE),
            ["`shape: auto` in trigger"],
        ),
    ],
)
def test_a_setting_that_may_change_written_values_stays_in_the_file(text, held):
    result = migrated(text)
    assert [one.description for one in result.holds] == held
    assert all(one.split("`")[1] in result.text for one in held)
    assert migrated(result.text).holds == result.holds


@pytest.mark.parametrize(
    ("steps", "caution"),
    [
        ("{id: a, type: sql.insert, table: t}", "set `ambiguous_dates: allow`"),
        ("{id: a, type: http.request, body: {query: '{a}'}}", "set `detect_errors: false`"),
        ("{id: a, type: sql.query, cursor: n, statement: SELECT n FROM t LIMIT 5}", "`LIMIT`"),
        ("{id: a, type: sql.execute, statement: CREATE TEMP TABLE t (n int)}", "temporary table"),
    ],
)
def test_an_error_that_is_no_longer_tolerated_is_named(steps, caution):
    assert caution in " ".join(migrated(process(steps)).changes)
    assert migrated(process(steps, 2)).changes == []


@pytest.mark.parametrize(
    ("mapping", "is_held"),
    [
        ("""to: {total: '$split(amount & "|x", "|")[0]'}""", True),
        ("""to: {day: 'year & "-" & month & "-" & day'}""", True),
        ("""to: '{"total": $trim(amount)}'""", True),
        ("""to: '{"total": $format_decimal(amount, "0.00")}'""", True),
        ("to: {total: $own_function(amount)}", True),
        ("to: {total: $trim(amount)}, types: {total: decimal}", False),
        ("to: {total: $number($trim(amount))}", False),
        ("""to: {name: 'first & " " & last'}""", False),
        ("""to: {is_open: '$trim(state) = "open"'}""", False),
        ("to: {total: amount * 2}", False),
    ],
)
def test_a_string_that_took_the_type_of_an_equal_input_holds_its_version(mapping, is_held):
    steps = f"{{id: m, type: map, {mapping}}}"
    compare = """{id: f, type: filter, if: 'total > "20"'}"""
    assert bool(migrated(process(f"{READ}, {steps}, {compare}")).holds) == is_held
    assert not migrated(process(f"{READ}, {steps}")).holds
    assert not migrated(process(f"{steps}, {compare}", head=LISTEN)).holds


def test_a_called_process_counts_for_the_types_of_its_caller():
    called = f"molecule: 1\nprocess: q\ntrigger: {{type: called}}\nsteps: [{READ}]\n"
    folder = {FILE: process(f"{{id: c, type: call, process: q}}, {TRANSFORM}", head=LISTEN)}
    assert not process_files.migrate(FILE, folder).holds
    assert process_files.migrate(FILE, folder | {"processes/q.yaml": called}).holds


@pytest.mark.parametrize(
    ("path", "old", "new"),
    [
        ("connections/c.yaml", "auth: {written: hex}\n", "auth: {encoding: hex}\n"),
        ("connections/c.yaml", "at_once: 2\n", "concurrency: 2\n"),
        ("connections/c.yaml", "options: {written: hex}\n", "options: {encoding: hex}\n"),
        (
            "environments/e.yaml",
            "sites: {s: {connections: {c: {refuses_by_503: true}}}}\n",
            "sites: {s: {connections: {c: {treat_503_as_definite: true}}}}\n",
        ),
    ],
)
def test_the_fields_of_a_connection_get_their_present_names(path, old, new):
    assert process_files.may_be_old(path, old)
    assert process_files.migrate(path, {path: old}).text == new


def test_the_table_agrees_with_the_components():
    fields = {one.type: one.spec.fields for one in discover(extensions=False).components()}
    fields["options"] = OPTION_NAMES
    for setting in process_settings.SETTINGS:
        is_removed = setting.name in removed_settings.FIELDS
        for type_ in setting.types:
            assert (setting.name.partition(".")[0] in fields[type_]) != is_removed, setting.name
    for (old, new), types in process_settings.RENAMED.items():
        assert all(new in fields[one] and old not in fields[one] for one in types), old
    assert removed_settings.FIELDS.keys() <= {
        one.name.removeprefix("layout.") for one in process_settings.SETTINGS
    }


def test_every_step_with_paths_is_searched():
    steps = discover(extensions=False).steps.values()
    blocks = [one for one in steps if one.spec.paths or one.spec.named_paths or one.spec.has_source]
    assert {one.type for one in blocks} >= process_settings.BLOCKS


def repository(folder, url):
    step = "{id: a, type: sql.upsert, connection: erp, table: t, match: [id]}"
    for path, text in {
        FILE: process(step),
        "connections/erp.yaml": "connection: erp\nconnector: sql\n",
        "environments/dev.yaml": f"environment: dev\nconnections: {{erp: {{url: '{url}'}}}}\n",
    }.items():
        (folder / path).parent.mkdir()
        (folder / path).write_text(text)
    return folder / FILE


def test_the_command_rewrites_a_repository_and_lists_its_changes(tmp_path, capsys):
    file = repository(tmp_path, "sqlite:///erp.db")
    language_upgrade.upgrade(tmp_path, dry_run=True)
    assert "p.yaml\n  wrote `molecule: 2`\n  step a: wrote `rounding: allow`" in (
        capsys.readouterr().out
    )
    assert file.read_text().startswith("molecule: 1")
    language_upgrade.upgrade(tmp_path, form="json")
    assert json.loads(capsys.readouterr().out)["remaining"] == []
    assert "match: [id], rounding: allow}" in file.read_text()


def test_the_command_names_the_lines_that_need_a_decision(tmp_path):
    file = repository(tmp_path, "postgresql://app@127.0.0.1/erp")
    for _ in range(2):
        with pytest.raises(Failure, match="1 line must be changed by hand") as failure:
            language_upgrade.upgrade(tmp_path)
        assert "time_offsets was removed" in failure.value.why
        assert "time_offsets: warn" in file.read_text()


POST = {"id": "p", "type": "http.request", "method": "POST"}
MAP = {"id": "m", "type": "map", "to": {"a": "b"}}
SAVE = {"id": "s", "type": "sql.upsert"}
PARTS, REPLACES = {"accept_warnings": ["partial_replacement"]}, {"if_incomplete": "replace"}
CHANGES = {"id": "new", "type": "diff", "by": "id"}
STAGE = {"id": "stage", "type": "sql.replace", "connection": "db", "table": "t"}
CLEAR = {"id": "clear", "type": "sql.execute", "connection": "db", "write_kind": "clear"}
SKIPS = {"accept_warnings": ["skipped_replacement"]}
BY_DAY, TODAY = (STAGE | {"where": {"day": one}} for one in ("day", "$trigger.date"))
FILL = STAGE | {"type": "sql.insert"}
KEEPS, PARTIAL, VALUES = (
    {"accept_warnings": ["uncleared_field"]},
    {"partial": True},
    {"values": {"a": "b"}},
)


@pytest.mark.parametrize("flow_style", [True, False])
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ({"steps": [MAP | KEEPS, SAVE]}, {"steps": [MAP | PARTIAL, SAVE]}),
        ({"steps": [MAP, MAP, SAVE | KEEPS]}, {"steps": [MAP, MAP | PARTIAL, SAVE]}),
        ({**KEEPS, "steps": [MAP, SAVE | VALUES]}, {"steps": [MAP, SAVE | VALUES | PARTIAL]}),
        (
            {"steps": [MAP | {"accept_warnings": ["omitted_column", "shared_table"]}]},
            {"steps": [MAP | {"accept_warnings": ["shared_table"]}]},
        ),
        ({"options": {"missing_fields": "warn"}, "steps": []}, {"steps": []}),
        ({"steps": [CHANGES, STAGE | PARTS]}, {"steps": [CHANGES, STAGE | REPLACES]}),
        ({**PARTS, "steps": [STAGE, CLEAR]}, {"steps": [STAGE | REPLACES, CLEAR]}),
        ({"steps": [CLEAR, CHANGES, FILL | PARTS]}, {"steps": [CLEAR | REPLACES, CHANGES, FILL]}),
        ({"steps": [STAGE | PARTS]}, {"steps": [STAGE]}),
        ({**SKIPS, "steps": [BY_DAY, TODAY]}, {"steps": [BY_DAY | {"if_empty": "keep"}, TODAY]}),
        (
            {"steps": [{"id": "t", "type": "try", "accept_warnings": ["shared_catch"]}]},
            {"steps": [{"id": "t", "type": "try", "each": False}]},
        ),
        (
            {"steps": [{"id": "a", "type": "sql.insert", "table_rules": "check"}]},
            {"steps": [{"id": "a", "type": "sql.insert"}]},
        ),
        (
            {"accept_warnings": ["value_not_stored"], "steps": [{"type": "erp.items.create"}]},
            {"steps": [{"type": "erp.items.create", "check_values": False}]},
        ),
        (
            {"accept_warnings": ["unchecked_response"], "steps": [POST]},
            {"steps": [POST | {"error_if": "false"}]},
        ),
        (
            {"steps": [POST | {"error_if": "a", "accept_warnings": ["partial_refusal"]}]},
            {"steps": [POST | {"error_if": "a", "atomic": True}]},
        ),
    ],
)
def test_the_choice_to_keep_old_values_becomes_partial(old, new, flow_style):
    process = json.loads(json.dumps({"molecule": 2, **old}))
    text = yaml.safe_dump(process, default_flow_style=flow_style, sort_keys=False)
    migrated = process_files.migrate_all({FILE: text})[FILE]
    assert yaml.safe_load(migrated) == {"molecule": 2, **new}
    assert migrated.startswith(text[:11])


def test_the_choice_to_count_a_returned_file_as_new_becomes_if_same_name():
    watch = {"type": "file.watch", "pattern": "*.csv", "after": {}}
    steps = [SAVE | {"accept_warnings": ["returned_file", "shared_session"]}]
    text = json.dumps({"molecule": 2, "trigger": watch, "steps": steps})
    migrated = yaml.safe_load(process_files.migrate_all({FILE: text})[FILE])
    assert (migrated["trigger"], migrated["steps"]) == (watch | {"if_same_name": "newest"}, [SAVE])


def test_the_choice_to_send_rejected_documents_becomes_on_reject():
    ask, accepts = {"id": "a", "type": "approval"}, {"accept_warnings": ["ignored_decision"]}
    text = json.dumps({"molecule": 2, "steps": [ask, SAVE | accepts, ask]})
    migrated = yaml.safe_load(process_files.migrate_all({FILE: text})[FILE])
    assert migrated["steps"] == [ask | {"on_reject": "continue"}, SAVE, ask]


@pytest.mark.parametrize(
    ("step", "code", "field", "value"),
    [
        ("sql.query, statement: SELECT 1, output: {into: a}", "varying_result", "rows", "each"),
        ("sql.call, routine: post", "ignored_output", "output", "keep"),
        ("http.request, method: POST", "ignored_output", "output", "keep"),
        ("http.request", "ignored_output", "output", None),
    ],
)
def test_an_accepted_result_is_stated_on_its_step(step, code, field, value):
    result = migrated(process(f"{{id: a, type: {step}, accept_warnings: [{code}]}}", 2))
    (written,) = yaml.safe_load(result.text)["steps"]
    assert (written.get(field), written.get("accept_warnings")) == (value, None)

"""Every environment refuses a write that can repeat a record, until its file names the record."""

import re
from importlib import resources

import pytest

from molecule.config import Limits
from molecule.definition import package, version_description
from molecule.definition.authoring.lint import lint
from molecule.expression.names import Names
from molecule.migrations import process_files
from molecule.model.document import Document
from molecule.model.errors import StepError
from tests.adapters.node.deployment_site import REGISTRY
from tests.components.builders import a_context, a_document

SHARED = {
    "connections/db.yaml": "{connection: db, connector: sql}",
    "connections/api.yaml": "{connection: api, connector: http}",
    "environments/dev.yaml": "environment: dev\nconnections:\n"
    "  db: {url: 'sqlite:////srv/a.db'}\n  api: {base_url: 'https://api.example.com'}\n",
}
HOURLY, LISTEN = "{type: schedule, every: 1h}", "{type: http.listen, path: /orders, FIX}"
READ = "{id: read, type: sql.query, connection: db, statement: SELECT * FROM invoices}"
POST = "{id: send, type: http.request, connection: api, method: POST, path: /, FIX}"
INSERT = "{id: add, type: sql.insert, connection: db, table: copies, exactly_once: true, FIX}"
DISPATCH = "{id: start, type: dispatch, process: other}"
ACCEPT = "accept_warnings: [missing_once_per]"


def files(trigger, steps, *, on_step="", on_trigger=""):
    trigger, listed = trigger.replace("FIX", on_trigger), ", ".join(steps).replace("FIX", on_step)
    process = f"molecule: 2\nprocess: job\ntrigger: {trigger}\nsteps: [{listed}]\n"
    return {k: v.encode() for k, v in (SHARED | {"processes/job.yaml": process}).items()}


def errors(repository):
    found = package.build(repository, "dev", REGISTRY).findings
    assert lint(repository, REGISTRY, Limits()).faults == found
    return found


@pytest.mark.parametrize(
    ("write", "named", "fix"),
    [
        (POST, "`once_per: {job.send: invoice_no}`", "once_per: {invoice: number}"),
        (POST, "`effect: pure`", "effect: pure, output: replace"),
        (POST, "once_per", "effect: idempotent"),
        (POST, f"`{ACCEPT}`", ACCEPT),
        (INSERT, "`effect_key: '\"job/add \" & invoice_no'`", "effect_key: number"),
    ],
)
def test_a_write_after_a_read_is_refused_with_the_line_to_add(write, named, fix):
    (error,) = errors(files(HOURLY, [READ, write]))
    assert (error.code, named in error.hint) == ("missing_once_per", True)
    assert errors(files(HOURLY, [READ, write], on_step=fix)) == ()


@pytest.mark.parametrize(
    ("write", "is_refused"),
    [
        ("type: odoo.contacts.update", False),
        ("type: odoo.sales_orders.update, values: {origin: a}", False),
        ("type: odoo.sales_orders.update", True),
        ("type: odoo.sales_orders.update, values: {order_line: '${lines}'}", True),
        ("type: odoo.contacts.update, values: {child_ids: '${lines}'}", True),
        ("type: odoo.records.update, model: crm.lead", True),
    ],
)
def test_an_update_needs_a_key_only_if_it_could_add_something(write, is_refused):
    step = f"{{id: save, {write}, connection: api, record_id: '${{id}}'}}"
    profile = resources.files("molecule.applications") / "odoo.yaml"
    repository = files(HOURLY, [READ, step]) | {"connectors/odoo.yaml": profile.read_bytes()}
    assert [one.code for one in errors(repository)] == ["missing_once_per"] * is_refused


@pytest.mark.parametrize("key", ["", "once_per: {change: id}"])
def test_an_update_without_a_key_refuses_a_list_that_its_profile_does_not_declare(key):
    step = "{id: save, type: odoo.contacts.update, connection: api, record_id: '${id}', FIX}"
    profile = resources.files("molecule.applications") / "odoo.yaml"
    repository = files(HOURLY, [READ, step], on_step=key)
    repository["connectors/odoo.yaml"] = profile.read_bytes()
    built = package.build(repository, "dev", REGISTRY)
    process = package.open_package(built.versions[0].package, built.environment_settings, REGISTRY)
    prepare = process.definition.steps[1].component.prepare
    assert prepare(a_document({"id": 1, "name": "Ada"}), a_context())
    with_list = a_document({"id": 1, "child_ids": [[0, 0, {"name": "Bo"}]]})
    if key:
        assert prepare(with_list, a_context())
    else:
        with pytest.raises(StepError, match=r"child_ids: .* add `once_per`"):
            prepare(with_list, a_context())


@pytest.mark.parametrize("write", [POST, INSERT, DISPATCH])
def test_a_listener_with_such_a_write_states_its_dedup(write):
    (error,) = errors(files(LISTEN, [write]))
    assert (error.where, "`dedup: id`" in error.hint) == ("trigger", True)
    for stated in ("dedup: id", "dedup: none"):
        assert errors(files(LISTEN, [write], on_trigger=stated)) == ()


@pytest.mark.parametrize(
    ("steps", "fix"),
    [
        ([POST], "once_per: {order: id}"),
        ([POST], ACCEPT),
        ([POST.replace("POST", "PUT")], ""),
        (["{id: new, type: dedup, key: id}", POST], ""),
    ],
)
def test_a_listener_whose_writes_cannot_repeat_needs_no_dedup(steps, fix):
    assert errors(files(LISTEN, steps, on_step=fix)) == ()


def listener_with(dedup):
    built = package.build(files(LISTEN, [POST], on_trigger=f"dedup: {dedup}"), "dev", REGISTRY)
    opened = package.open_package(built.versions[0].package, built.environment_settings, REGISTRY)
    return opened.definition.trigger.component


@pytest.mark.parametrize("body", [{"id": 7}, {"id": 7, "n": None}, {"id": "", "n": 1}])
def test_a_request_that_lacks_a_field_of_its_key_is_rejected(body):
    with pytest.raises(StepError, match="must return a non-empty string"):
        listener_with("'[id, n]'").admit(Document("0", body), Names())


@pytest.mark.parametrize(
    ("dedup", "key"), [("none", ""), ("id", "7"), ("'[id, none]'", '["7","x"]')]
)
def test_the_key_of_a_request_has_no_field_one_or_several(dedup, key):
    listener = listener_with(dedup)
    assert listener.admit(Document("0", {"id": 7, "none": "x"}), Names()) == key
    assert listener.listening.checked == bool(key)


def test_a_step_that_repeats_an_earlier_steps_effect_key_is_refused():
    first, second = INSERT.replace("FIX", "effect_key: id"), INSERT.replace("id: add", "id: more")
    (error,) = errors(files(HOURLY, [READ, first, second], on_step="effect_key: id"))
    assert (error.where, error.code) == ("more", "shared_effect_key")
    (similar,) = errors(files(HOURLY, [READ, first, second], on_step="effect_key: number"))
    assert similar.code == "shared_effect_key"
    own = """'"more " & id'"""
    assert errors(files(HOURLY, [READ, first, second], on_step=f"effect_key: {own}")) == ()


@pytest.mark.parametrize(("trigger", "steps"), [(HOURLY, [READ, POST]), (LISTEN, [POST])])
def test_a_draft_and_a_stored_version_still_open_and_the_preflight_names_it(trigger, steps):
    repository = files(trigger, steps)
    assert package.read(repository, REGISTRY).findings == ()
    built = package.build(repository, "dev", REGISTRY, is_stored=True)
    (version,) = built.versions
    package.open_package(version.package, built.environment_settings, REGISTRY)
    (refusal,) = version_description.refusals(version.package, REGISTRY, Limits())
    assert refusal.endswith("[missing_once_per]")


@pytest.mark.parametrize("code", ["missing_effect_key", "repeated_append"])
def test_an_upgrade_keeps_what_a_file_has_accepted(code):
    old = files(HOURLY, [READ, INSERT], on_step=f"accept_warnings: [{code}]")
    texts = {path: content.decode() for path, content in old.items()}
    upgraded = process_files.migrate("processes/job.yaml", texts, urls={}).text
    assert errors(old | {"processes/job.yaml": upgraded.encode()}) == ()


def sending(step, path="/a", key="update: id", more=""):
    request = f"type: http.request, connection: api, method: POST, path: '{path}'"
    return f"{{id: {step}, {request}, once_per: {{{key}}}, {more}}}"


def with_other(repository, *steps):
    other = files(HOURLY, [READ, *steps])["processes/job.yaml"].replace(b"job", b"other")
    return repository | {"processes/other.yaml": other}


BILL, SHIP = sending("bill"), sending("ship", "/b")
STOP = "{id: end, type: stop}"


@pytest.mark.parametrize(
    ("steps", "is_refused"),
    [
        (f"{BILL}, {SHIP}", True),
        (f"{BILL}, {sending('ship')}", True),
        (f"{{id: both, type: parallel, paths: {{a: [{BILL}], b: [{SHIP}]}}}}", True),
        (f"{{id: some, type: decision, if: due, then: [{BILL}]}}, {SHIP}", True),
        (f"{{id: last, type: try, body: [{BILL}], finally: [{SHIP}]}}", True),
        (f"{{id: one, type: decision, if: due, then: [{BILL}], else: [{SHIP}]}}", False),
        (f"{{id: one, type: try, body: [{BILL}], catch: [{{steps: [{SHIP}]}}]}}", False),
        (f"{{id: one, type: decision, if: due, then: [{BILL}, {STOP}]}}, {SHIP}", False),
        (f"{BILL}, {sending('ship', '/b', 'job.ship: id')}", False),
        (f"{BILL}, {sending('ship', '/b', more='accept_warnings: [shared_once_per]')}", False),
    ],
)
def test_two_steps_that_one_record_can_reach_need_two_names(steps, is_refused):
    found = errors(files(HOURLY, [READ, steps]))
    assert [one.code for one in found] == ["shared_once_per"] * is_refused
    assert all("ship: id}`" in one.hint for one in found)


@pytest.mark.parametrize(
    ("other", "is_refused"),
    [
        (sending("post", "/b/${id}"), True),
        (sending("post", "/a/${id}").replace("POST", "PATCH"), True),
        ("{id: add, type: sql.insert, connection: db, table: a, once_per: {update: id}}", True),
        (sending("post", "/a/${number}", "update: number"), False),
        (sending("post", "/b", "other.post: id"), False),
        (sending("post", "/b", more="accept_warnings: [shared_once_per]"), False),
    ],
)
def test_two_processes_share_a_name_only_for_one_target(other, is_refused):
    found = errors(with_other(files(HOURLY, [READ, sending("bill", "/a/${id}")]), other))
    assert [one.code for one in found] == ["shared_once_per"] * 2 * is_refused


def test_two_processes_may_share_the_same_alternatives():
    choice = f"{{id: one, type: decision, if: due, then: [{BILL}], else: [{SHIP}]}}"
    assert errors(with_other(files(HOURLY, [READ, choice]), choice)) == ()


def test_a_stored_version_with_a_shared_name_still_builds():
    repository = with_other(files(HOURLY, [READ, BILL, SHIP]), sending("post", "/c"))
    assert package.build(repository, "dev", REGISTRY, is_stored=True).findings == ()


def test_the_advised_lines_of_two_steps_can_be_pasted():
    steps = [POST, POST.replace("id: send", "id: copy")]
    lines = [
        re.findall(r"`(once_per: .*?)`", x.hint)[0] for x in errors(files(HOURLY, [READ, *steps]))
    ]
    fixed = [step.replace("FIX", line) for step, line in zip(steps, lines, strict=True)]
    assert errors(files(HOURLY, [READ, *fixed])) == ()


WATCH = "{type: sql.watch, connection: db, table: invoices, key: id, FIX}"
CAPTURE = "{type: sql.cdc, connection: db, publication: shop, slot: shop}"


@pytest.mark.parametrize(
    ("trigger", "write", "is_refused"),
    [
        (WATCH.replace("FIX", "watermark: updated_at"), POST, True),
        (WATCH.replace("FIX", "watermark: updated_at"), INSERT, True),
        (WATCH.replace("FIX", "watermark: updated_at"), POST.replace("POST", "PUT"), False),
        (WATCH.replace("FIX", "watermark: id"), POST, False),
        (WATCH, POST, False),
        (CAPTURE, POST, True),
        (CAPTURE, INSERT, False),
    ],
)
def test_a_trigger_that_delivers_an_edited_row_again_needs_a_key(trigger, write, is_refused):
    found = package.read(files(trigger, [write]), REGISTRY)
    assert found.findings == ()
    assert [one.code for one in found.refusals()] == ["missing_once_per"] * is_refused
    assert all("updated_at" in one.hint for one in found.refusals())


MAP = "{id: row, type: map, to: {id: id, name: name}}"
PUT = POST.replace("POST, path: /", "PUT, path: '/rows/${id}'")
UPSERT = "{id: send, type: sql.upsert, connection: db, table: copies, match: id, FIX}"


@pytest.mark.parametrize(
    ("write", "setting"),
    [
        (POST, "once_per: {update: '[id, updated_at]'}"),
        (POST, """once_per: {update: 'id & "-" & updated_at'}"""),
        (INSERT, "effect_key: updated_at"),
        (PUT, "record_key: {row: updated_at}"),
        (PUT, "source_version: updated_at"),
        (UPSERT, "source_version: updated_at"),
        (UPSERT, "source_version: at, values: {id: id, at: updated_at}"),
    ],
)
def test_a_key_field_that_a_mapping_has_dropped_is_refused(write, setting):
    repository = files(HOURLY, [READ, MAP, write], on_step=setting)
    (error,) = errors(repository)
    assert f"`{setting.partition(':')[0]}` uses the field updated_at" in error.what
    assert package.build(repository, "dev", REGISTRY, is_stored=True).findings == ()
    for mapping in ("updated_at: changed}", "name: name}, merge: true", "name: name}, when: due"):
        steps = [READ, MAP.replace("name: name}", mapping), write]
        assert errors(files(HOURLY, steps, on_step=setting)) == ()


@pytest.mark.parametrize("key", ["reference ?? id", "$parent.number", "$trigger.date & id"])
def test_a_key_that_needs_no_dropped_field_is_accepted(key):
    assert errors(files(HOURLY, [READ, MAP, POST], on_step=f"once_per: {{sent: '{key}'}}")) == ()


ASK = "{id: review, type: approval, FIX}"
CURSOR = READ.replace("}", ", cursor: updated_at}")
AS_READ = "accept_warnings: [stale_record]"
PAY, STORE = sending("pay"), PUT.replace("FIX", "")


@pytest.mark.parametrize("steps", [[READ, ASK, PAY], [READ, ASK, STORE], [CURSOR, ASK, STORE]])
def test_an_approval_of_polled_rows_names_its_record(steps):
    (error,) = errors(files(HOURLY, steps))
    assert (error.where, "`ask_once_per: {invoice: invoice_no}`" in error.hint) == ("review", True)
    for fix in ("ask_once_per: {invoice: id}", "accept_warnings: [blocking_record]"):
        assert errors(files(HOURLY, steps, on_step=fix)) == ()


@pytest.mark.parametrize(
    "steps",
    [
        [ASK, READ, PAY],
        [READ, "{id: new, type: dedup, key: id}", ASK, PAY],
        [READ, "{id: all, type: combine}", ASK, PUT.replace("FIX", AS_READ)],
    ],
)
def test_an_approval_that_gets_no_row_twice_needs_no_key(steps):
    assert errors(files(HOURLY, steps)) == ()


def test_an_overwrite_of_combined_rows_after_a_wait_needs_an_answer():
    (error,) = errors(files(HOURLY, [READ, "{id: all, type: combine}", ASK, STORE]))
    assert (error.where, AS_READ in error.hint) == ("send", True)

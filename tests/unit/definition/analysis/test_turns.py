"""Runs that read the same source take turns, unless the file shows that each has its own work."""

import pytest

from molecule import sdk
from molecule.component.registry import discover, spec_of
from molecule.config import Limits
from molecule.definition.analysis.record_safety import own_source, turns
from molecule.definition.analysis.record_safety.turns import Reason
from molecule.definition.process.parser import parse_process
from molecule.sdk import http

REGISTRY = discover(extensions=False)
EXAMPLE = sdk.Example("{type: desk.create, connection: desk}")


@sdk.connector("desk", http.JsonApi.spec("A help desk.", example=sdk.Example("{}")))
class Desk(http.JsonApi):
    pass


@sdk.operation(
    "desk.create",
    http.Write.spec("Create.", fields={"name": sdk.Field.expression("A name.")}, example=EXAMPLE),
)
class Create(http.Write):
    def prepare(self, document, context):
        return http.api_request("POST", "/customers", body=document.value)


@sdk.operation("desk.add", spec_of(Create))
class Add(Create, sdk.Capabilities):
    names_its_inputs = True


@sdk.operation("desk.tickets", http.PagedRead.spec("List the tickets.", example=EXAMPLE))
class Tickets(http.PagedRead):
    paging = http.Paging("cursor", items="tickets", next="next", parameter="after")

    def prepare(self, document, context):
        return http.api_request("GET", "/tickets")


@sdk.step("desk.clean", sdk.Spec(summary="Clean a ticket.", fields={}, example=EXAMPLE))
class Clean:
    def __init__(self, config):
        pass

    def process(self, document, context):
        return [document]


for plug_in in (Desk, Create, Add, Tickets, Clean):
    REGISTRY.add(plug_in)

MANUAL, SCHEDULE = "{type: manual}", "{type: schedule, every: 1m}"
READ = "{id: read, type: sql.query, connection: db, statement: 'SELECT id FROM t'}"
DAY = READ.replace("t'}", "t WHERE d = :d', parameters: {d: %s}}")
LOG = "{id: note, type: log, message: 'by ${$trigger.user} for ${$parent.id} ${id}'}"
APPROVE = "{id: ask, type: approval, show: {id: %s}}"
MARK = "{id: mark, type: sql.delete, connection: db, table: t, match: [id]}"
WRITES = {
    "built-in": "{id: create, type: http.request, connection: api, method: POST, path: '/${%s}'}",
    "declared": "{id: create, type: desk.add, connection: desk, name: %s}",
    "undeclared": "{id: create, type: desk.create, connection: desk, name: %s}",
}
NEUTRAL = [
    LOG,
    "{id: keep, type: set, set: {who: $trigger.user}}",
    "{id: start, type: http.request, connection: api, method: POST, path: /start, body: '1'}",
]


def parse(*steps, trigger=MANUAL, options="{}"):
    text = f"molecule: 2\nprocess: p\ntrigger: {trigger}\noptions: {options}\n"
    text += f"steps: [{', '.join(steps)}]"
    REGISTRY.expressions.read.clear()  # A build gives each process an engine of its own.
    parsed = parse_process(text.encode(), "p.yaml", REGISTRY, Limits())
    assert parsed.findings == ()
    return parsed.definition


def decide(*steps, **settings):
    definition = parse(*steps, **settings)
    return turns.decide(definition, own_source.find(definition))


@pytest.fixture(params=WRITES)
def write(request):
    return WRITES[request.param]


@pytest.mark.parametrize(
    "read", [READ, DAY % "'1'", "{id: read, type: desk.tickets, connection: desk}"]
)
def test_a_log_line_in_any_position_keeps_the_turns(write, read):
    steps = [read, write % "id"]
    for at in range(3):
        assert decide(*steps[:at], LOG, *steps[at:]) == decide(*steps)
    assert decide(*steps) == turns.Turns(Reason.SAME_SOURCE, "read")


@pytest.mark.parametrize("report", [LOG, "{id: reply, type: respond, body: $trigger.id}"])
def test_a_report_keeps_the_turns_of_steps_that_cannot_be_followed(write, report):
    script = "{id: own, type: desk.clean}"
    nested = f"{{id: if, type: decision, if: id > 0, then: [{report}]}}"
    listener = "{type: http.listen, method: POST, path: /load}"
    assert decide(READ, script, write % "id", nested, trigger=listener).takes_turns


@pytest.mark.parametrize("neutral", NEUTRAL)
def test_a_step_that_takes_no_input_to_a_write_keeps_the_turns(write, neutral):
    assert decide(neutral, READ, write % "id").takes_turns


@pytest.mark.parametrize("at", range(4))
def test_an_undeclared_step_is_no_evidence_that_unused_input_reaches_a_write(write, at):
    steps = [READ, "{id: own, type: desk.clean}", write % "id"]
    assert decide(*steps[:at], NEUTRAL[1], *steps[at:]).takes_turns


@pytest.mark.parametrize("value", ["$trigger.id", "$parent.order", "$properties.who"])
def test_input_that_is_written_after_an_undeclared_step_counts(write, value):
    clean = "{id: own, type: desk.clean}"
    assert decide(NEUTRAL[1], READ, clean, write % value).reason is Reason.OWN_INPUT
    copy = f"{{id: copy, type: map, to: {{who: {value}}}}}"
    assert decide(NEUTRAL[1], READ, copy, clean, write % "who").reason is Reason.OWN_INPUT


@pytest.mark.parametrize("value", ["$trigger.id", "$parent.order"])
def test_runs_that_write_their_own_input_overlap(write, value):
    assert decide(READ, write % value) == turns.Turns(Reason.OWN_INPUT, "create")
    assert decide(READ, write % value, MARK).takes_turns


def test_input_that_reaches_a_write_through_a_property_or_a_filter_counts(write):
    assert decide(NEUTRAL[1], READ, write % "$properties.who").reason is Reason.OWN_INPUT
    own = "{id: own, type: filter, if: id = $parent.id}"
    assert decide(READ, own, write % "id").reason is Reason.OWN_INPUT


@pytest.mark.parametrize(
    ("steps", "options", "reason"),
    [
        ([DAY % "day"], "{}", Reason.OWN_SELECTION),
        ([READ, APPROVE % "$parent.id"], "{}", Reason.OWN_INPUT),
        ([READ, "{id: w, type: wait, until: $parent.due}"], "{}", Reason.OWN_INPUT),
        ([READ, "{id: n, type: dispatch, process: p, wait: true}"], "{}", Reason.WAITS_FOR_ITSELF),
        ([READ], "{overlap: allow}", Reason.OPTION),
        ([READ], "{concurrency: {by: id}}", Reason.OPTION),
        ([], "{}", Reason.NO_SOURCE),
    ],
)
def test_jobs_that_need_to_overlap_do(write, steps, options, reason):
    decided = decide(*steps, write % "id", options=options)
    assert (decided.reason, decided.takes_turns) == (reason, False)


def test_only_an_undeclared_plug_in_differs_from_a_built_in_step():
    merges, waits = {}, {}
    for name, write in WRITES.items():
        merges[name] = decide(READ, write % "id", trigger=SCHEDULE).merges_waiting_runs
        waits[name] = decide(READ, APPROVE % "id", write % "id").reason
    # Its code may read the scheduled time, or a request that no other approval should hold up.
    assert merges == {"built-in": True, "declared": True, "undeclared": False}
    assert waits["built-in"] is waits["declared"] is Reason.SAME_SOURCE
    assert waits["undeclared"] is Reason.MAY_AWAIT_OWN_INPUT


PAY = WRITES["built-in"] % "id"
PAY_ONCE = PAY.replace("method:", "once_per: {payment: id}, method:")
ASK, DONE = APPROVE % "id", MARK.replace("id: mark", "id: done")
CLAIM = "{id: new, type: dedup, key: id}"
SET = "{id: set, type: sql.execute, connection: x, statement: CALL s(), effect: idempotent}"


@pytest.mark.parametrize(
    ("steps", "passes"),
    [
        ([READ, MARK, ASK, PAY], True),
        ([READ, MARK, "{id: later, type: wait, for: 1d}", PAY], True),
        ([READ, MARK, ASK, PAY_ONCE, DONE], True),
        ([READ, CLAIM, ASK, PAY, DONE], True),
        ([READ, MARK, ASK, PAY, DONE], False),
        ([READ, MARK, ASK, SET], False),
        ([READ, ASK, PAY_ONCE, DONE], False),
        ([READ, f"{{id: each, type: foreach, steps: [{MARK}, {ASK}, {PAY}]}}"], False),
        ([READ.replace("t'}", "t', cursor: id}"), MARK, ASK, PAY_ONCE], False),
        ([READ, CLAIM.replace("key:", "in_progress: fail, key:"), ASK, PAY, DONE], False),
    ],
)
def test_a_waiting_run_is_passed_only_if_it_has_taken_its_rows(steps, passes):
    text = f"molecule: 2\nprocess: p\ntrigger: {SCHEDULE}\nsteps: [{', '.join(steps)}]"
    definition = parse_process(text.encode(), "p.yaml", REGISTRY, Limits()).definition
    decision = turns.decide(definition, own_source.find(definition))
    assert (decision.takes_turns, decision.passes_waiting_run) == (True, passes)


LISTENER = "{type: http.listen, method: POST, path: /load}"
COUNT = "{id: count, type: variable.set, set: {total: $variables.total + 1}}"


@pytest.mark.parametrize(
    ("options", "persist", "takes_turns"),
    [
        ("{}", "true", True),
        ("{concurrency: {by: id}}", "true", True),
        ("{overlap: allow}", "true", False),
        ("{}", "false", False),
    ],
)
def test_runs_that_share_a_variable_take_turns(options, persist, takes_turns):
    options += f"\nvariables: {{total: {{initial: 0, persist: {persist}}}}}"
    decided = decide(COUNT, trigger=LISTENER, options=options)
    assert decided.traits()["takes_turns"] is takes_turns


@pytest.mark.parametrize(("key", "takes_turns"), [("""'"orders"'""", True), ("tenant", False)])
def test_runs_that_share_a_bookmark_take_turns(key, takes_turns):
    get = f"{{id: get, type: table.get, table: marks, key: {key}, output: {{into: last}}}}"
    put = f"{{id: put, type: table.put, table: marks, key: {key}, value: '${{id}}'}}"
    save = "{id: save, type: sql.upsert, connection: other, table: t, match: [id]}"
    steps = (get, DAY % "last + days", save, put)
    assert decide(*steps, options="{concurrency: {by: id}}").takes_turns is takes_turns


def statement(name, text, kind="execute"):
    return f'{{id: {name}, type: sql.{kind}, connection: db, statement: "{text}"}}'


@pytest.mark.parametrize(
    ("first", "takes_turns"),
    [
        (statement("first", "CREATE TEMP TABLE IF NOT EXISTS work (id int)"), True),
        (statement("first", "SELECT id INTO #work FROM invoices"), True),
        (statement("first", "SELECT pg_try_advisory_lock(7)", "query"), True),
        (statement("first", "SELECT pg_advisory_xact_lock(7)", "query"), False),
        (statement("first", "INSERT INTO temp VALUES ('CREATE TEMP TABLE')"), False),
    ],
)
def test_runs_that_rely_on_a_session_take_turns_outside_a_transaction(first, takes_turns):
    second = statement("second", "INSERT INTO copies SELECT id FROM work")
    options = "{concurrency: {by: id}}"
    assert decide(first, second, options=options).takes_turns is takes_turns
    block = f"{{id: both, type: transaction, connection: db, steps: [{first}, {second}]}}"
    assert not decide(block, options=options).takes_turns
    assert not decide(first, options=options).takes_turns

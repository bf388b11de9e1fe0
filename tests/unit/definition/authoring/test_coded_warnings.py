"""Every environment refuses each way to a wrong result, and allows the process once fixed."""

import pytest

from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from tests.adapters.node.deployment_site import REGISTRY
from tests.fakes.billing import READ, post

SHARED = {
    "connections/db.yaml": "{connection: db, connector: sql}",
    "connections/bank.yaml": "{connection: bank, connector: http}",
    "connections/desk.yaml": "{connection: desk, connector: http}",
    "connections/inbox.yaml": "{connection: inbox, connector: file}",
    "environments/prod.yaml": """\
environment: prod
connections:
  db: {url: "sqlite:////srv/a.db"}
  bank: {base_url: "https://bank.example.com"}
  desk: {base_url: "https://desk.example.com"}
  inbox: {root: /srv/inbox}
""",
}
MANUAL, HOURLY = "{type: manual}", "{type: schedule, every: 1h}"
WATCH = (
    "{type: file.watch, connection: inbox, pattern: '*.csv', "
    "after: {completed: {move: done/}, failed: {move: failed/}}}"
)
CURSOR = READ[:-1] + ", cursor: n}"
DEDUP = "{id: new, type: dedup, key: id, window: 1d, in_progress: fail}"
DIFF = "{id: new, type: diff, by: id}"
SPLIT = "{id: lines, type: split, path: lines}"
STATEMENT = "{id: tidy, type: sql.execute, connection: db, statement: CALL tidy()}"
INSERT = "{id: add, type: sql.insert, connection: db, table: copies, exactly_once: true, FIX}"
BOOK = (
    "{id: book, type: transaction, connection: db, "
    "steps: [{id: row, type: sql.insert, table: copies}], FIX}"
)
APPEND = "{id: add, type: sql.write, connection: db, table: copies, FIX}"
REPLACE = "{id: fill, type: sql.replace, connection: db, table: copies, FIX}"
PAY = post(more="on_error: dead_letter, FIX")
REFUNDED = (
    f"{{id: both, type: try, each: true, body: [{post(more='FIX')}, "
    "{id: check, type: assert, that: n > 0}], "
    "catch: [{steps: [{id: refund, type: http.request, connection: desk, method: PUT, path: /r}]}]}"
)
ONCE_PER, EFFECT_KEY = "once_per: {payment: id}", "effect_key: id"


def check(trigger, steps, called=()):
    head = "molecule: 2\nowner: me\nprocess: {}\ntrigger: {}\nsteps: [{}]"
    files = {"processes/job.yaml": head.format("job", trigger, ", ".join(steps))}
    if called:
        files["processes/part.yaml"] = head.format("part", "{type: called}", ", ".join(called))
    return lint(
        {path: text.encode() for path, text in (SHARED | files).items()}, REGISTRY, Limits()
    )


def refusals(trigger, steps, fix, called=()):
    steps, called = ([step.replace("FIX", fix) for step in each] for each in (steps, called))
    return {each.code or each.what for each in check(trigger, steps, called).faults}


@pytest.mark.parametrize(
    ("trigger", "steps", "codes", "fix"),
    [
        (HOURLY, [READ, PAY], {"missing_once_per"}, ONCE_PER),
        (WATCH, [PAY], {"missing_once_per"}, ONCE_PER),
        (WATCH, [BOOK], {"missing_once_per"}, EFFECT_KEY),
        (HOURLY, [CURSOR, INSERT], {"missing_once_per"}, EFFECT_KEY),
        (HOURLY, [CURSOR, APPEND], {"missing_once_per"}, "mode: merge, key: [id]"),
        (MANUAL, [DEDUP, INSERT], {"missing_once_per"}, EFFECT_KEY),
        (MANUAL, [DEDUP, DEDUP.replace("new", "own"), PAY], {"missing_once_per"}, ONCE_PER),
        (HOURLY, [READ, DIFF, SPLIT, INSERT], {"missing_once_per"}, EFFECT_KEY),
        (HOURLY, [STATEMENT, READ, DIFF, INSERT], {"missing_once_per"}, EFFECT_KEY),
        (HOURLY, [READ, DIFF, APPEND], {"missing_once_per"}, "mode: merge, key: [id]"),
        (
            HOURLY,
            [
                READ,
                DIFF,
                f"{{id: all, type: foreach, spread: true, concurrency: 2, steps: [{INSERT}]}}",
            ],
            {"missing_once_per"},
            EFFECT_KEY,
        ),
        (MANUAL, [DEDUP, REFUNDED], {"reversed_request"}, ONCE_PER),
        (HOURLY, [READ, DIFF, REFUNDED], {"reversed_request"}, ONCE_PER),
    ],
)
def test_a_risk_is_refused_until_it_is_fixed(trigger, steps, codes, fix):
    assert refusals(trigger, steps, "") == codes
    assert refusals(trigger, steps, fix) == set()


@pytest.mark.parametrize("fix", [ONCE_PER, "accept_warnings: [missing_once_per]"])
def test_a_called_process_is_checked_with_its_callers_source(fix):
    steps = [READ, "{id: run, type: call, process: part}"]
    assert refusals(HOURLY, steps, "", [PAY]) == {"missing_once_per"}
    assert refusals(HOURLY, steps, fix, [PAY]) == set()


def test_a_refund_in_a_called_process_is_checked_with_its_callers_dedup():
    steps, called = ([DEDUP, "{id: run, type: call, process: part}"], [REFUNDED])
    assert refusals(MANUAL, steps, "", called) == {"reversed_request"}
    assert refusals(MANUAL, steps, ONCE_PER, called) == set()


@pytest.mark.parametrize(
    ("trigger", "steps"),
    [
        (MANUAL, [INSERT]),
        (MANUAL, [DEDUP, PAY]),
        (MANUAL, [DEDUP, REFUNDED.replace("desk", "bank")]),
        (HOURLY, [READ, DIFF, INSERT]),
        (HOURLY, [READ, REPLACE]),
        (HOURLY, [READ, "{id: all, type: combine}", PAY]),
        (HOURLY, [STATEMENT[:-1] + ", write_kind: clear}", READ, INSERT]),
        (
            WATCH[:-1] + ", if_same_name: correction}",
            [BOOK.replace("sql.insert", "sql.upsert, match: id")],
        ),
    ],
)
def test_a_protected_process_is_allowed(trigger, steps):
    assert refusals(trigger, steps, "") == set()


@pytest.mark.parametrize(
    ("first", "second", "is_refused"),
    [
        ("tables: ['*']", "tables: ['*']", True),
        ("tables: ['*']", "tables: [Orders]", True),
        ("tables: [orders]", "tables: [orders, lines]", True),
        ("tables: ['ord*']", "tables: ['*s']", True),
        ("tables: ['*'], prefix: a_", "tables: ['*'], prefix: b_", False),
        ("tables: [orders]", "tables: [lines]", False),
        ("tables: ['*', '!orders']", "tables: [orders]", False),
        ("tables: ['*', '!log*']", "tables: ['log*']", False),
        ("tables: ['a*']", "tables: ['b*']", False),
    ],
)
def test_replications_into_one_database_need_different_names(first, second, is_refused):
    steps = (
        "{id: read, type: sql.extract, connection: db}, {id: put, type: sql.write, connection: db}"
    )
    files = SHARED | {
        f"processes/{name}.yaml": f"molecule: 2\nprocess: {name}\nsteps: [{steps}]\n"
        f"trigger: {{type: sql.replicate, method: full, connection: db, {tables}}}"
        for name, tables in (("first", first), ("second", second))
    }
    result = lint({path: text.encode() for path, text in files.items()}, REGISTRY, Limits())
    assert [each.code or each.what for each in result.faults] == ["shared_prefix"] * 2 * is_refused


LISTEN = "{type: http.listen, path: /orders, dedup: none}"
PUT = "{id: put, type: http.request, connection: desk, method: PUT, path: '/orders/${id}'}"
GET = PUT.replace("PUT", "GET")


@pytest.mark.parametrize(
    ("trigger", "steps", "is_suggested"),
    [
        (LISTEN, [PUT], False),
        (HOURLY, [READ, post(more=f"{EFFECT_KEY}, target_honours_key: true")], False),
        (WATCH, [post(more=f"{EFFECT_KEY}, target_honours_key: true")], False),
        (LISTEN, [post(more=f"{EFFECT_KEY}, target_honours_key: true")], True),
        (LISTEN, [GET], True),
    ],
)
def test_fast_failover_is_not_suggested_where_turns_matter(trigger, steps, is_suggested):
    result = check(trigger, steps)
    assert not result.faults
    assert any("fast_failover" in each.hint for each in result.suggestions) == is_suggested


def test_the_records_of_a_file_are_dispatched_only_behind_dedup():
    dispatch = "{id: start, type: dispatch, process: other}"
    assert [one.code for one in check(WATCH, [dispatch]).faults] == ["missing_once_per"]
    assert check(WATCH, [DEDUP, dispatch]).faults == check(MANUAL, [dispatch]).faults == ()

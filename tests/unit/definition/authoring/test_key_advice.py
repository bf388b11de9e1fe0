"""Following the advice about keys and parts literally ends the warning, and starts no other."""

import re

import pytest

from tests.fakes.billing import READ
from tests.unit.definition.authoring.test_coded_warnings import HOURLY, MANUAL, check
from tests.unit.definition.authoring.test_record_mistakes import PAY, lines

CHOICE = "if this step overwrites or can be repeated, "
STATEMENT = "type: sql.execute, statement: 'CALL work(:id)', parameters: {id: id}"
ONCE_ONLY = f"{STATEMENT}, exactly_once: true"
INSERT = "type: sql.insert, table: copies, exactly_once: true"
BLOCK = "type: transaction, steps: [{id: inner, type: sql.execute, statement: CALL work()}]"


def write(name, kind=ONCE_ONLY, *more, connection="db"):
    return f"{{id: {name}, connection: {connection}, {', '.join((kind, *more))}}}"


def keyed(name, key, kind=ONCE_ONLY, *more, connection="db"):
    return write(name, kind, f"effect_key: '{key}'", *more, connection=connection)


def codes(trigger, *steps):
    return [one.code or one.what for one in check(trigger, steps).faults]


def fixes(trigger, *steps):
    return {(path, one.text): one.fix for one in lines(trigger, *steps) for path in one.steps}


@pytest.mark.parametrize(
    ("first", "second", "collides"),
    [
        ('"order " & id', '"order " & id', True),
        ('"order " & no', '"order" & " " & order', True),
        ("id", "$string(`order id`)", True),
        ('"a " & id', '"b " & id', False),
        ('"order " & id', '"order " & id & " line " & pos', False),
    ],
)
def test_keys_with_the_same_fixed_text_collide(first, second, collides):
    steps = keyed("a", first), keyed("b", second, INSERT)
    assert codes(MANUAL, *steps) == ["shared_effect_key"] * collides
    assert any("can equal that of `a`" in text for _, text in fixes(MANUAL, *steps)) == collides


HONOURED = "type: http.request, method: POST, path: /a, target_honours_key: true"
APPEND = "type: sql.write, table: %s"


@pytest.mark.parametrize(
    ("steps", "collides"),
    [
        ([keyed("a", "id", BLOCK), keyed("b", "id")], True),
        ([keyed("a", "id"), write("c", STATEMENT, f"undo: [{keyed('b', 'id')}]")], True),
        ([keyed(name, "id", APPEND % "one") for name in "ab"], True),
        ([keyed(name, "id", HONOURED, connection="bank") for name in "ab"], True),
        ([keyed(name, "id", HONOURED, connection=name) for name in ("bank", "desk")], False),
        ([keyed("a", "id", APPEND % "one"), keyed("b", "id", APPEND % "two")], False),
        ([keyed("a", "id"), keyed("b", "id", STATEMENT)], False),
        ([keyed("a", "id"), write("b")], False),
    ],
)
def test_keys_collide_only_where_one_target_keeps_both(steps, collides):
    assert codes(MANUAL, *steps) == ["shared_effect_key"] * collides


def test_exclusive_paths_share_a_key_only_if_the_later_step_accepts_that():
    block = "{id: t, type: try, each: true, body: [%s], catch: [{steps: [%s]}]}"
    mark = keyed("mark", "id")
    (warning,) = check(MANUAL, [block % (mark, keyed("note", "id"))]).faults
    assert warning.code == "shared_effect_key"
    assert warning.hint.startswith(f"{CHOICE}remove `effect_key` and set `write_kind: overwrite`;")
    accepting = keyed("note", "id", ONCE_ONLY, "accept_warnings: [shared_effect_key]")
    assert codes(MANUAL, block % (mark, accepting)) == []


def test_the_suggested_keys_differ_for_each_step():
    steps = [READ, write("a", INSERT), write("b", INSERT)]
    hints = [one.hint for one in check(HOURLY, steps).faults]
    keys = [re.search(r"`effect_key: '(.*?)'`", hint)[1] for hint in hints]
    assert keys == ['"job/a " & invoice_no', '"job/b " & invoice_no']
    assert not any(CHOICE in hint for hint in hints)
    assert codes(HOURLY, READ, keyed("a", keys[0], INSERT), keyed("b", keys[1], INSERT)) == []
    planned = re.findall(r"`effect_key: '(.*?)'`", " ".join(fixes(HOURLY, *steps).values()))
    assert len(set(planned)) == 2


@pytest.mark.parametrize(
    ("kind", "connection"),
    [
        (ONCE_ONLY, "db"),
        (STATEMENT, "db"),
        (BLOCK, "db"),
        ("type: http.request, method: PATCH, path: '/${id}', on_error: dead_letter", "bank"),
    ],
)
def test_a_write_that_may_overwrite_is_first_offered_a_declaration(kind, connection):
    steps = [READ, write("w", kind, connection=connection), PAY]
    (warning,) = check(HOURLY, steps).faults
    assert warning.hint.startswith(CHOICE)
    assert "runs only once for each key" in warning.hint
    declaration = warning.hint.partition(";")[0]
    (planned,) = (fix for fix in fixes(HOURLY, *steps).values() if "only once" in fix)
    assert planned.lower().startswith(declaration)

    steps[1] = write("w", kind, *re.findall("`(.*?)`", declaration), connection=connection)
    assert codes(HOURLY, *steps) == []
    assert not any("only once" in fix for fix in fixes(HOURLY, *steps).values())


SPLIT = "{id: each, type: split, path: lines}"
QUERY = (
    "{id: each, type: sql.query, connection: db, "
    "statement: 'SELECT * FROM lines WHERE parent = :id', parameters: {id: id}}"
)


UPSERT = "type: sql.upsert, table: t, match: id"
LINE = "type: sql.insert, table: lines"


def statement(sql):
    return f"type: sql.execute, statement: '{sql}', parameters: {{n: n}}, exactly_once: true"


@pytest.mark.parametrize(
    ("kind", "drops"),
    [
        (statement("UPDATE t SET n = :n"), True),
        (statement("UPDATE t SET paid = true WHERE id = :n"), True),
        (statement("UPDATE t SET n = coalesce(:n, n)"), True),
        (statement("UPDATE t SET version = version + 1, n = :n"), True),
        (
            statement("INSERT INTO t VALUES (1, :n) ON CONFLICT (id) DO UPDATE SET n = excluded.n"),
            True,
        ),
        (statement("INSERT INTO t VALUES (1, :n) ON DUPLICATE KEY UPDATE n = VALUES(n)"), True),
        (statement("REPLACE INTO t VALUES (:n)"), True),
        (f"{ONCE_ONLY}, write_kind: overwrite", True),
        ("type: sql.upsert, table: t, match: id, exactly_once: true", True),
        ("type: transaction, steps: [{id: u, type: sql.upsert, table: t, match: id}]", True),
        (statement('UPDATE t SET "n" = coalesce(t.n, 0) - :n, at = now() WHERE id = :n'), False),
        (statement("UPDATE t SET n += :n"), False),
        (statement("INSERT INTO t SELECT :n FROM s FOR UPDATE"), False),
        (
            f"type: transaction, steps: [{{id: u, {UPSERT}}}, {{id: i, {LINE}}}]",
            False,
        ),
    ],
)
def test_a_key_on_a_step_that_overwrites_is_refused(kind, drops):
    assert codes(MANUAL, keyed("a", "id", kind)) == ["dropped_change"] * drops
    assert codes(MANUAL, keyed("a", "event", kind, "accept_warnings: [dropped_change]")) == []

"""`sql.transform`: what SQL sees of documents, what comes back, and what it cannot reach.

Most of it is asked in this process, which is faster; the last part starts processes as workers do.
"""

import sys
from pathlib import Path
from typing import Any

import pytest

from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId
from molecule.model.types.field_types import CALCULATED
from molecule.steps.transform import sql_database, sql_subprocess
from tests.components.builders import a_context, a_step
from tests.components.lists import outputs, values

ENDLESS = (
    "WITH RECURSIVE t AS (SELECT 1 AS n UNION ALL SELECT n + 1 FROM t) SELECT count(*) AS n FROM t"
)


@pytest.fixture(autouse=True)
def _here(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Answers in this process, but for tests that say `beside` in their name."""

    def answered(request, cells, **_):
        return map(sql_subprocess.checked_part, sql_database.responses(request, cells))

    if "beside" not in request.node.name:
        monkeypatch.setattr(sql_subprocess, "stream", answered)


def config(statement: str, more: str = "") -> str:
    quoted = statement.replace("'", "''")
    return f"{{type: sql.transform, statement: '{quoted}'{more and ', '}{more}}}"


def asked(statement: str, *given: Any, more: str = "") -> Any:
    return values(config(statement, more), *(given or ({"a": 1},)))


def refused(statement: str, told: str, class_: ErrorClass, *given: Any, more: str = "") -> None:
    with pytest.raises(StepError, match=told) as raised:
        asked(statement, *given, more=more)
    assert raised.value.error_class is class_


def test_rows_are_documents_named_by_their_content_whatever_their_order() -> None:
    given = [{"n": 1}, {"n": 2}, {"n": 1}]
    up, down = (
        outputs(config(f"FROM documents ORDER BY n {order}"), *given) for order in ("", "DESC")
    )
    assert [row["n"] for _, row in up] == [1, 1, 2]
    assert [row["n"] for _, row in down] == [2, 1, 1]
    assert dict(up) == dict(down)
    assert len(dict(up)) == 3
    assert all(id_.startswith("0.") for id_ in dict(up))


def test_rows_have_the_properties_of_the_first_document() -> None:
    first = Document(DocumentId("7"), b"x", "text/plain", {"region": "EU"})
    (emit,) = a_step(config("SELECT 1 AS n")).component.process_list([first], a_context())
    expected = Document(emit.document.id, {"n": 1}, properties={"region": "EU"})
    assert emit.document == expected
    assert emit.document.id.startswith("7.")


def test_columns_have_the_type_of_all_their_values() -> None:
    given: list[dict[str, Any]] = [
        {"b": True, "i": 1, "f": 1, "t": "x", "m": 1, "j": [1], "o": {"x": None}, "n": None},
        {"b": None, "i": 2**53, "f": 0.5, "t": "y", "m": "10000000000000000", "j": 2, "d": b"ab"},
    ]
    (kinds,) = asked("SELECT typeof(COLUMNS(*)) FROM documents LIMIT 1", *given)
    assert list(kinds.values()) == [
        *("BOOLEAN", "BIGINT", "DOUBLE", "VARCHAR", "VARCHAR"),
        *("JSON", "JSON", "VARCHAR", "BLOB"),
    ]
    assert asked("FROM documents", *given) == [
        {**given[0], "m": "1", "f": 1.0, "d": None},
        {**given[1], "o": None, "n": None, "d": "YWI="},
    ]


def test_declared_columns_are_there_whatever_documents_hold() -> None:
    more = "columns: {price: 'DECIMAL(9,2)', n: BIGINT}"
    total = "SELECT sum(price) AS total, max(n) AS n FROM documents"
    given = [{"price": "0.10"}, {"price": 0.2}, {"price": 3, "n": "9007199254740993"}]
    assert asked(total, *given, more=more) == [{"total": "3.30", "n": 9007199254740993}]
    assert asked(total, {"x": 1}, more=more) == [{"total": None, "n": None}]
    for wrong in ({"price": 0.125}, {"price": "n/a"}, {"n": 1.5}, {"n": True}):
        refused(total, r"columns\.\w+: .* is not a valid ", ErrorClass.DATA, wrong, more=more)


def test_documents_without_fields_are_values() -> None:
    assert asked("SELECT sum(value) AS s FROM documents", 1, 2) == [{"s": 3}]
    assert asked("SELECT count(*) AS n FROM documents", {}, {}) == [{"n": 2}]
    refused(
        "FROM documents", "the list mixes objects with other values", ErrorClass.DATA, 1, {"a": 1}
    )


@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        ("12345678901234567890::HUGEINT", 12345678901234567890),
        ("1.10::DECIMAL(5,2)", "1.10"),
        ("1e20::DECIMAL(38,0)", "100000000000000000000"),
        ("TIMESTAMP '2026-01-02 03:04:05.5'", "2026-01-02T03:04:05.500000"),
        ("TIMESTAMPTZ '2026-01-02 03:04:05+02'", "2026-01-02T01:04:05+00:00"),
        ("DATE '2026-01-02'", "2026-01-02"),
        ("'ab'::BLOB", "YWI="),
        ("'{\"a\": [1, 12345678901234567890]}'::JSON", {"a": [1, 12345678901234567890]}),
        ("{'a': 1.5::DECIMAL(4,2), 'b': [DATE '2026-01-01']}", {"a": "1.50", "b": ["2026-01-01"]}),
        ("MAP {'k': 2.5}", {"k": "2.5"}),
        ("array_value('{}'::JSON, NULL)", [{}, None]),
        ("NULL", None),
    ],
)
def test_values_come_back_without_a_loss(expression: str, expected: Any) -> None:
    assert asked(f"SELECT {expression} AS it") == [{"it": expected}]


@pytest.mark.parametrize(
    "expression",
    ["INTERVAL 1 MONTH", "[TIMESTAMP_NS '2026-01-02 03:04:05.123456789']", "'nan'::DOUBLE"],
)
def test_a_value_that_cannot_be_represented_exactly_is_refused(expression: str) -> None:
    refused(f"SELECT {expression} AS it", "it has type|it contains nan", ErrorClass.DATA)


def test_a_repeat_sees_the_same_time_and_chance() -> None:
    called = "now() AS a, current_date AS b, current_time AS c, random() AS d, uuid() AS e"
    step = a_step(config(f"SELECT {called}")).component
    given = [Document(DocumentId("0"), 1)]

    def seen(seed: int) -> Any:
        names = Names(now_ms=1_700_000_000_000, seed=seed)
        return step.process_list(given, a_context(names))[0].document.value

    first = seen(2**63 + 5)
    assert [first[name] for name in "abc"] == [
        "2023-11-14T22:13:20+00:00",
        "2023-11-14",
        "22:13:20",
    ]
    assert seen(2**63 + 5) == first
    assert seen(7)["d"] != first["d"]


def test_ages_and_numbered_names_come_from_the_time_of_the_execution() -> None:
    one, two = "TIMESTAMP '2021-11-14'", "TIMESTAMP '2020-11-13'"
    called = (
        f"age({one})::TEXT AS a, age({one}, {two})::TEXT AS b, age(DATE '2023-11-13')::TEXT AS c"
    )
    named = "uuidv7() AS d, uuid_extract_version(uuidv7()) AS e"
    step = a_step(config(f"SELECT {called}, {named}")).component
    context = a_context(Names(now_ms=1_700_000_000_000, seed=5))
    first, again = (
        step.process_list([Document(DocumentId("0"), 1)], context)[0].document for _ in range(2)
    )
    assert [first.value[name] for name in "abce"] == ["2 years", "1 year 1 day", "1 day", 7]
    assert first.value["d"].startswith("018bcfe5-6800-7")
    assert first == again


@pytest.mark.parametrize(
    "attack",
    [
        "FROM read_text('{file}')",
        "FROM read_csv('{file}')",
        "FROM '{file}'",
        "FROM glob('{file}')",
        "FROM query('FROM read_text(''{file}'')')",
        "FROM query_table('{file}')",
        "FROM json_execute_serialized_sql(json_serialize_sql('FROM read_text(''{file}'')'))",
        "FROM read_text('https://localhost/x')",
        "FROM request",
        "SELECT getenv('HOME')",
        "FROM duckdb_secrets()",
        "FROM enable_logging()",
        "FROM arrow_scan(1, 2, 3)",
    ],
)
def test_nothing_outside_can_be_read(attack: str, tmp_path: Path) -> None:
    file = tmp_path / "secret.csv"
    file.write_text("a,b\n1,2\n")
    refused(attack.format(file=file), "statement: ", ErrorClass.DATA)


@pytest.mark.parametrize(
    "statement",
    [
        "COPY documents TO '/tmp/x.csv'",
        "ATTACH '/tmp/x.db'",
        "INSTALL httpfs",
        "LOAD json",
        "PRAGMA version",
        "SET threads = 8",
        "CREATE TABLE x AS SELECT 1",
        "DROP TABLE documents",
        "SELECT 1; SELECT 2",
        "SELEC 1",
        " ",
    ],
)
def test_only_one_select_is_taken_and_that_is_found_before_it_runs(statement: str) -> None:
    with pytest.raises(AssertionError, match="statement: "):
        a_step(config(statement))


def test_results_are_bounded() -> None:
    many = "SELECT range AS n FROM range(10000000000)"
    refused(many, r"more than 9 rows \(rows_max\)", ErrorClass.LIMIT, more="rows_max: 9")


def test_two_columns_of_one_name_are_refused() -> None:
    refused("SELECT 1 AS a, 2 AS a", "more than one column named a", ErrorClass.DATA)


def test_names_of_fields_are_never_taken_for_sql() -> None:
    odd = {'a" INTEGER); DROP TABLE documents; --': 1, "select": 2, "ü $1 ?": 3}
    assert asked("FROM documents", odd) == [odd]
    refused("FROM documents", "already exists", ErrorClass.DATA, {"a": 1, "A": 2})


def test_too_many_different_fields_are_refused() -> None:
    wide = {str(n): n for n in range(1_001)}
    refused("SELECT 1", "more than 1000 distinct fields", ErrorClass.LIMIT, wide)


def test_a_missing_library_is_told_with_its_extra(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "duckdb", None)
    with pytest.raises(AssertionError, match=r"with the `transform` extra"):
        a_step(config("SELECT 1"))


@pytest.mark.parametrize(
    ("more", "told"),
    [
        ("columns: {a: MONEY}", "unknown type MONEY"),
        ("columns: {a: 'BIGINT) --'}", "unknown type"),
        ("tables: [documents]", "`documents` is reserved"),
        ("time_max: 11m", "at most 10m"),
    ],
)
def test_settings_that_make_no_sense_are_refused(more: str, told: str) -> None:
    with pytest.raises(AssertionError, match=told):
        a_step(config("SELECT 1", more))


def test_a_process_beside_answers_and_knows_no_variable_of_ours(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("PYTHONHOME", "/where/no/python/could/start")
    given = [{"a": b"\xff", "b": "ü"}, {"a": None, "b": "$1"}]
    assert asked("FROM documents", *given) == [{"a": "/w==", "b": "ü"}, {"a": None, "b": "$1"}]


def test_a_statement_that_never_ends_is_stopped_beside() -> None:
    refused(ENDLESS, r"timed out after 1000 ms \(time_max\)", ErrorClass.LIMIT, more="time_max: 1s")


@pytest.mark.parametrize(
    "statement",
    [
        "SELECT range(1000000000) AS it",
        "SELECT repeat('x', 2000000000) AS it",
        "SELECT string_agg(repeat('x', 100000)) AS it FROM range(1000000)",
        "SELECT repeat('x', 1000000) AS it FROM range(100000)",
    ],
)
def test_a_statement_that_needs_too_much_memory_is_stopped_beside(statement: str) -> None:
    refused(statement, "out of memory|exceeded its memory|the result is larger", ErrorClass.LIMIT)


def typed(statement, declared, cells, context=None):
    """Return the value and type of each result `v`, for an input column `v`."""
    given = [Document(str(at), {"v": one}, types={"v": declared}) for at, one in enumerate(cells)]
    step = a_step(config(statement)).component
    results = [one.document for one in step.process_list(given, context or a_context())]
    return [(one.value["v"], one.types.get("v", "")) for one in results]


@pytest.mark.parametrize(
    ("declared", "cell", "kind"),
    [
        ("numeric(12,2)", "9.50", "DECIMAL(12,2)"),
        ("numeric", "9.5", "DECIMAL(38,1)"),
        ("numeric", "NaN", "VARCHAR"),
        ("date", "2026-01-02", "DATE"),
        ("date", None, "DATE"),
        ("date", "infinity", "VARCHAR"),
        ("timestamp", "2026-01-02T03:04:05", "TIMESTAMP"),
        ("boolean", False, "BOOLEAN"),
        ("double precision", 0.1, "DOUBLE"),
        ("interval", "P1M", "VARCHAR"),
        ("bytea", "/9g=", "BLOB"),
        ("bytea[]", ["/9g=", "", None, "XCc="], "BLOB[]"),
        ("text[]", ["a", "NULL"], "VARCHAR[]"),
        ("jsonb", {"a": "1"}, "JSON"),
        ("jsonb", None, "JSON"),
        ("jsonb not null", None, "JSON"),
        ('{"it\'s":"bytea"}', [{"it's": "/9g=", "b": "x"}], 'STRUCT("it\'s" BLOB, b VARCHAR)[]'),
    ],
)
def test_a_column_has_its_source_type_and_keeps_it(declared, cell, kind):
    assert typed("SELECT typeof(v) v FROM documents", declared, [cell]) == [(kind, "")]
    assert typed("FROM documents;", declared, [cell]) == [(cell, declared)]


def test_a_decimal_that_stays_text_is_reported():
    typed("FROM documents", "numeric", ["NaN"], context=(context := a_context()))
    assert "reads v as VARCHAR" in context.lines[0]


def test_bytes_among_other_values_are_refused():
    with pytest.raises(StepError, match="v mixes binary values"):
        typed("FROM documents", "", [b"a", "text"])


@pytest.mark.parametrize(
    ("statement", "declared", "expected"),
    [
        ("SELECT sum(v) v FROM documents", "numeric(12,2)", "0.30"),
        ("SELECT sum(v) v FROM documents;", CALCULATED, 0.3),
        ("SELECT SUM(d.v) OVER () v FROM documents d", CALCULATED, 0.3),
        ("WITH t AS (SELECT sum(v) v FROM documents HAVING sum(v) = 0.3) FROM t", CALCULATED, 0.3),
        ("SELECT sum(v) v FROM documents GROUP BY rowid ORDER BY sum(v) DESC", CALCULATED, 0.2),
        ("SELECT sum(v) v FROM (SELECT v / 8 v FROM documents LIMIT 1)", CALCULATED, 0.0125),
        ("SELECT v::VARCHAR v FROM documents", CALCULATED, "0.1"),
    ],
)
def test_decimals_add_up_exactly(statement, declared, expected):
    assert typed(statement, declared, [0.1, 0.2])[0][0] == expected

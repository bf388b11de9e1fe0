"""The parameters and the end of a statement, also in the dialects that have no server here."""

import pytest

from molecule.support import sql_tokens


@pytest.mark.parametrize(
    ("dialect", "sql", "names"),
    [
        ("postgres", "SELECT :a::int, x::text, y[1:n], z[:b] # :c", "abc"),
        ("postgres", "SELECT $1,$2, :a, a$b$c, :b, $$$$, :c", "abc"),
        ("postgres", "EXECUTE p(:a)", "a"),
        ("postgres", "SELECT /* /* */*/:a/*/* */ :x */, :b", "ab"),
        ("mysql", "REPLACE t VALUES (:a, 0x1F, 1--:b) -- :x", "ab"),
        ("mysql", "SELECT /*+ :x */ /*!50000 :x */ :a", "a"),
        ("sqlite", "SELECT :a /* it's :x", "a"),
        ("tsql", r"SELECT [a]];:x], N'\', :a FROM #t /* /* */ :x */", "a"),
        ("oracle", "SELECT q'[it's :x]', nq'!':x!', :a FROM t#1 /* /* */ WHERE :b", "ab"),
        ("snowflake", "SELECT $1, $$ :x $$, :a // :x", "a"),
    ],
)
def test_parameters_are_found_outside_of_quotes_and_comments(dialect, sql, names):
    assert [match[1] for match in sql_tokens.read(sql, dialect).parameters()] == list(names)


@pytest.mark.parametrize(
    ("body", "rest"),
    [
        ("SELECT 1", ""),
        ("SELECT ';'", ";; -- done;"),
        ("SELECT 1", "; SELECT 2"),
        ("SELECT 1", "; 'a'"),
        ("SELECT begin FROM t", "; SELECT CASE WHEN a THEN 1 END"),
        ("BEGIN", "; DELETE FROM t; END"),
        ("BEGIN TRANSACTION", "; DELETE FROM t; END"),
        ("CREATE RULE r AS ON INSERT TO t DO (NOTIFY a; NOTIFY b)", ";"),
        ("CREATE TRIGGER r AFTER INSERT ON t BEGIN UPDATE t SET end = 1; SELECT 1; END", ";"),
        ("BEGIN TRY DELETE FROM t; END TRY BEGIN CATCH THROW; END CATCH", ""),
    ],
)
def test_a_statement_ends_at_a_semicolon_outside_of_its_body(body, rest):
    text = sql_tokens.guess(body + rest)
    assert (text.source[: text.end], text.is_one_statement) == (body, not rest.startswith("; "))


def test_a_statement_after_a_body_is_a_second_one():
    trigger = "CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT 1; END"
    assert not sql_tokens.read(f"{trigger}; DELETE FROM t", "sqlite").is_one_statement

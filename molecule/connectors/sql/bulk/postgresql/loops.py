"""Run statements for each of many rows inside PostgreSQL, without a round trip for each.

A `DO` block takes no parameters. It therefore reads its rows from a cursor, and leaves its errors
in a setting of the transaction. No value becomes part of a statement.
"""

from collections.abc import Sequence
from typing import Any, Final

import orjson

from molecule.component.batches.contract import REFUSED_ROWS_MAX
from molecule.connectors.sql.dialects.postgresql.pipeline import Query, Result

ROW: Final = '"as sent"'
"""The variable that holds the current row."""
COUNT: Final = 'IF NOT FOUND THEN "the uncounted" := "the uncounted" + 1; END IF;'
"""Follows a statement, and records if it has affected no row."""
_UNCOUNTED: Final = "SELECT FROM generate_series(1, current_setting('molecule.uncounted')::integer)"
"""Reports the number in its command tag, so that it can share the loop's round trip."""
_LOOP: Final = f"""
    #variable_conflict use_column
    DECLARE
        "the cursor" refcursor := 'molecule rows'; {ROW} record; "its detail" text;
        "its index" integer := 0; "the errors" json[] := ARRAY[]::json[];
        "the uncounted" integer := 0; "is unchanged" boolean;
    BEGIN
        LOOP
            FETCH "the cursor" INTO {ROW};
            EXIT WHEN NOT FOUND;
            {{}}
        END LOOP;
        CLOSE "the cursor";
        PERFORM set_config('molecule.errors', to_json("the errors")::text, true);
        PERFORM set_config('molecule.uncounted', "the uncounted"::text, true);
    END
"""
_TRY: Final = f"""
    BEGIN
        {{}}
    EXCEPTION WHEN data_exception OR integrity_constraint_violation OR raise_exception THEN
        GET STACKED DIAGNOSTICS "its detail" = PG_EXCEPTION_DETAIL;
        "the errors"[cardinality("the errors") + 1] :=
            json_build_array("its index", SQLSTATE, SQLERRM, "its detail");
        EXIT WHEN cardinality("the errors") >= {REFUSED_ROWS_MAX};
    END;
    "its index" := "its index" + 1;
"""


class RowError(Exception):
    """An error that a loop has caught, in the form of the driver's errors."""

    def __init__(self, sqlstate: str, message: str, detail: str) -> None:
        super().__init__(message)
        self.sqlstate, self.detail = sqlstate, detail


async def run(driver: Any, query: str, parameters: Sequence[Any], body: str) -> int:
    """Run the PL/pgSQL of `body` for each row of a query, and return what `COUNT` has recorded."""
    declaration = f'DECLARE "molecule rows" NO SCROLL CURSOR FOR {query}'
    driver.pipeline.defer(Query(declaration, parameters))
    return row_count(await driver.execute(f"DO {literal(_LOOP.format(body))}; {_UNCOUNTED}"))


async def try_each(
    driver: Any, query: str, parameters: Sequence[Any], body: str
) -> tuple[int, dict[int, RowError]]:
    """Like `run`, but undo each row that fails on its data, and also return the errors by row."""
    uncounted = await run(driver, query, parameters, _TRY.format(body))
    ((errors,),) = await fetch(driver, "SELECT current_setting('molecule.errors')")
    return uncounted, {index: RowError(*fields) for index, *fields in orjson.loads(errors)}


async def fetch(driver: Any, sql: str, parameters: Sequence[Any] = ()) -> Any:
    """Run an unnamed statement, which is planned for the actual length of its arrays."""
    return (await driver.pipeline.fetch(Query(sql, parameters))).rows


async def write(driver: Any, sql: str, parameters: Sequence[Any]) -> int:
    """Like `fetch`, but return the count that the statement selects, or else its row count."""
    return written_count(await driver.pipeline.fetch(Query(sql, parameters)))


def written_count(result: Result) -> int:
    """Return the count that a statement has selected, or else its row count."""
    return int(result.rows[0][0]) if result.tag.startswith("SELECT") else row_count(result.tag)


def row_count(tag: str) -> int:
    """Return the number in a command tag such as `INSERT 0 5`."""
    return int(tag.rpartition(" ")[2])


def branch(selector: str, bodies: Sequence[str], first: int = 0) -> str:
    """Return statements that run the body whose index is `selector`, after a binary search."""
    half = len(bodies) // 2
    if not half:
        return bodies[0]
    low, high = (
        branch(selector, bodies[:half], first),
        branch(selector, bodies[half:], first + half),
    )
    return f"IF {selector} < {first + half} THEN {low} ELSE {high} END IF;"


def literal(sql: str) -> str:
    """Quote SQL as a string."""
    return "E'" + sql.replace("\\", "\\\\").replace("'", "''") + "'"

"""Run statements for each of many rows inside PostgreSQL, without a round trip for each.

A `DO` block takes no parameters. It therefore reads its rows from a cursor, and leaves its errors
in a setting of the transaction. No value becomes part of a statement.
"""

from collections.abc import Sequence
from typing import Any, Final

import orjson

from molecule.component.batches.contract import REFUSED_ROWS_MAX

ROW: Final = '"as sent"'
"""The variable that holds the current row."""
_LOOP: Final = f"""
    #variable_conflict use_column
    DECLARE
        "the cursor" refcursor := 'molecule rows'; {ROW} record; "its detail" text;
        "its index" integer := 0; "the errors" json[] := ARRAY[]::json[];
    BEGIN
        LOOP
            FETCH "the cursor" INTO {ROW};
            EXIT WHEN NOT FOUND;
            {{}}
        END LOOP;
        CLOSE "the cursor";
        PERFORM set_config('molecule.errors', to_json("the errors")::text, true);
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


async def run(driver: Any, query: str, parameters: Sequence[Any], body: str) -> None:
    """Run the PL/pgSQL statements of `body` for each row of a query."""
    await fetch(driver, f'DECLARE "molecule rows" NO SCROLL CURSOR FOR {query}', parameters)
    await fetch(driver, f"DO {literal(_LOOP.format(body))}")


async def try_each(
    driver: Any, query: str, parameters: Sequence[Any], body: str
) -> dict[int, RowError]:
    """Like `run`, but undo each row that fails on its data, and return the errors by row."""
    await run(driver, query, parameters, _TRY.format(body))
    ((errors,),) = await fetch(driver, "SELECT current_setting('molecule.errors')")
    return {index: RowError(*fields) for index, *fields in orjson.loads(errors)}


async def fetch(driver: Any, sql: str, parameters: Sequence[Any] = ()) -> Any:
    """Run an unnamed statement, which is planned for the actual length of its arrays."""
    return await (await driver.prepare(sql, name="")).fetch(*parameters)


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

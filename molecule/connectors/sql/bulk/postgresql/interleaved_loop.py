"""Run the loops of several steps in turns inside PostgreSQL, with a cursor for each step."""

from collections.abc import Sequence
from typing import Any, Final

import orjson

from molecule.connectors.sql.bulk.postgresql import loops
from molecule.connectors.sql.bulk.postgresql.loops import ROW, RowError

_TURN: Final = f"""
    DECLARE "the cursor" refcursor := 'molecule rows {{}}'; {ROW} record;
    BEGIN FETCH "the cursor" INTO {ROW}; {{}} END;
"""
_LOOP: Final = """
    #variable_conflict use_column
    DECLARE
        "its step" integer; "its index" integer := 0; "its detail" text; "the error" json;
        "the uncounted" integer; "the missed" integer[] := ARRAY[]::integer[];
        "is unchanged" boolean;
    BEGIN
        BEGIN
            FOREACH "its step" IN ARRAY '{{{}}}'::integer[] LOOP
                "the uncounted" := 0;
                {}
                IF "the uncounted" > 0 THEN "the missed" := "the missed" || "its index"; END IF;
                "its index" := "its index" + 1;
            END LOOP;
        EXCEPTION WHEN data_exception OR integrity_constraint_violation OR raise_exception THEN
            GET STACKED DIAGNOSTICS "its detail" = PG_EXCEPTION_DETAIL;
            "the error" := json_build_array("its index", SQLSTATE, SQLERRM, "its detail");
        END;
        PERFORM set_config(
            'molecule.turns', json_build_array("the missed", "the error")::text, true
        );
    END
"""


async def run(
    driver: Any, steps: Sequence[tuple[str, list[Any], str]], turns: Sequence[int]
) -> tuple[list[int], tuple[int, RowError] | None]:
    """Write the next row of the step that each turn names, given each step's `loops.run` arguments.

    Returns the turns that have affected no row, and the failed turn that has undone all, if any.
    """
    bodies = []
    for number, (query, parameters, body) in enumerate(steps):
        cursor = f'DECLARE "molecule rows {number}" NO SCROLL CURSOR FOR {query}'
        await loops.fetch(driver, cursor, parameters)
        bodies.append(_TURN.format(number, body))
    block = _LOOP.format(",".join(map(str, turns)), loops.branch('"its step"', bodies))
    await driver.execute(f"DO {loops.literal(block)}")
    ((outcome,),) = await loops.fetch(driver, "SELECT current_setting('molecule.turns')")
    missed, error = orjson.loads(outcome)
    return missed, error and (error[0], RowError(*error[1:]))

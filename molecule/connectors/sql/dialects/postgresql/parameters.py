"""Run a statement or routine in PostgreSQL, converting each parameter by its type.

The server reports which type it expects for each parameter. The value is then sent as a string and
cast to that type, so it is parsed like a quoted literal in `psql`. `number_parameters` keeps a
number from becoming text.
"""

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

import orjson

from molecule.connector_base.sql.statement import Statement, branch_name
from molecule.connector_base.support.pools import callers
from molecule.connectors.sql.bulk.postgresql import reads as postgresql_reads
from molecule.connectors.sql.dialects import first_rows
from molecule.connectors.sql.dialects.base import named_arguments, statement_error
from molecule.connectors.sql.dialects.postgresql import procedure_calls
from molecule.connectors.sql.dialects.postgresql.catalog_types import (
    TEXT,
    PostgresqlType,
    TypeCatalog,
)
from molecule.connectors.sql.dialects.postgresql.number_parameters import (
    Choice,
    OwnType,
    OwnTypes,
    Trials,
    differing_types,
    has_numbers,
    is_about_types,
    own_types,
)
from molecule.connectors.sql.dialects.postgresql.pipeline import Query, Result, pipeline_of
from molecule.connectors.sql.dialects.postgresql.values import as_text
from molecule.connectors.sql.dialects.routine_results import RoutineCall, RoutineResults
from molecule.data.rows.columns import Column
from molecule.expression.expression import data_error
from molecule.model.errors import StepError
from molecule.model.runtime.failures.failure_causes import FailureCause

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_NAME_BYTES_MAX: Final = 63
_ROUTINE: Final = """
    SELECT CAST(prokind AS text) AS kind, argument.name, CAST(argument.mode AS text) AS mode,
        argument.type, pg_my_temp_schema() <> 0 AS has_temporary_tables
    FROM pg_proc
    LEFT JOIN LATERAL unnest(
        proargnames, proargmodes, coalesce(proallargtypes, CAST(proargtypes AS oid[]))
    ) AS argument(name, mode, type) ON true
    WHERE pg_proc.oid = to_regproc(:name)
"""
_NULL_TEST: Final = re.compile(r"\s+IS\s+(?:NOT\s+)?NULL\b", re.IGNORECASE)
_COMPARISON: Final = re.compile(r"[\w\s\")](?:[<>!]?=|<>?|>)\s*\Z")
_INTEGER_BOUNDS: Final = {"int2": 2**15, "int4": 2**31}
_KINDS_OF_ROWS_MAX: Final = 16
_BIGINT: Final = PostgresqlType("int8", "bigint", "pg_catalog.int8")


class ParameterTypes(dict[str, PostgresqlType]):
    """The type of each parameter of a statement."""

    def __init__(
        self,
        types: Mapping[str, PostgresqlType],
        suited: Mapping[str, set[OwnType]],
        uses: Sequence[PostgresqlType | None] = (),
    ) -> None:
        super().__init__(types)
        self.suited = suited
        """The kinds of values for which the types hold, if a parameter's values decide."""
        self.uses = uses
        """The type of each placeholder that differs from its parameter, which is then text."""

    def applied(self, statement: Statement) -> Statement:
        """Return a statement, or a union of it, with a cast at each placeholder of `uses`."""
        if not self.uses:
            return statement
        statement = statement.trimmed()
        names = [name for name, _ in statement.placeholders]
        pieces = [statement.head, *(following for _, following in statement.placeholders)]
        for at in range(len(names)):
            if type_ := self.uses[at % len(self.uses)]:
                pieces[at] += "CAST("
                pieces[at + 1] = f" AS {type_.cast_target}){pieces[at + 1]}"
        return statement.joined(pieces[0], list(zip(names, pieces[1:], strict=True)))

    def suits(self, rows: Sequence[Mapping[str, Any]]) -> bool:
        """Return whether the types also hold for these values."""
        return all(own in self.suited[name] for name, own in own_types(rows, self.suited).items())

    def mixed(self, rows: Sequence[Mapping[str, Any]]) -> list[OwnTypes]:
        """Return the kinds of rows that alone might get other types."""
        return differing_types({name: Column([row[name] for row in rows]) for name in self.suited})


async def run_statement(
    connection: "AsyncConnection",
    catalog: TypeCatalog,
    statement: Statement,
    values: Mapping[str, Any],
    limit: int | None,
) -> first_rows.Result:
    """Run a statement with its parameters."""
    from sqlalchemy import text

    # The branches of a union have the same types, so one of them is enough to find these.
    described, rows = statement.branches or (statement, [values])
    shared = await shared_types(connection, catalog, described, rows)
    types = dict(shared)
    if statement.branches:
        types = {branch_name(at, name): shared[name] for at in range(len(rows)) for name in shared}
    types |= widened(statement, types, [values])
    statement = shared.applied(statement)
    texts = {name: parameter_text(name, values[name], type_) for name, type_ in types.items()}
    sink = first_rows.sink_of(connection)
    if sink is not None and statement.is_select:
        await postgresql_reads.read(connection, statement, types, texts, sink)
        return first_rows.FirstRows((), ())
    sql = statement.trimmed().render(lambda name: types[name].cast(name))
    if sink is not None:
        await pipeline_of(connection).flush()  # A cursor needs a transaction that has started.
        return await first_rows.execute(connection, sql, texts, None)
    if limit is not None and statement.is_select:
        # A cursor would also limit the rows, but it rules out a parallel plan.
        sql = f"SELECT * FROM (\n{sql}\n) AS result LIMIT {limit}"  # noqa: S608 - the process's own statement
    return await connection.execute(text(sql), texts)


async def call(
    connection: "AsyncConnection",
    catalog: TypeCatalog,
    routine: str,
    values: Mapping[str, Any],
    *,
    is_behind_pooler: bool,
) -> RoutineResults:
    """Call a routine with named arguments. Omitted parameters use their defaults."""
    from sqlalchemy import text

    name = quoted_name(routine)
    catalog_rows = (await connection.execute(text(_ROUTINE), {"name": name})).mappings().all()
    if not catalog_rows:
        message = f"function or procedure {routine} does not exist or is overloaded"
        raise statement_error(message)
    declared = {str(row["name"] or f"_{at}"): row for at, row in enumerate(catalog_rows, 1)}
    parameters = {
        key: row for key, row in declared.items() if row["type"] and row["mode"] not in ("o", "t")
    }
    inputs = list(parameters)
    is_positional = "1" in values and not all(row["name"] for row in parameters.values())
    arguments, texts = [], {}
    for parameter, value in named_arguments(routine, values, inputs).items():
        if parameter not in parameters:
            raise data_error(f"{parameter}: {routine} has no such parameter", field=parameter)
        type_ = await catalog.describe(connection, parameters[parameter]["type"])
        texts[parameter] = as_text(parameter, value, type_)
        label = "" if is_positional else f'"{parameter}" => '
        arguments.append(label + type_.cast(parameter))
    if catalog_rows[0]["has_temporary_tables"] and callers.current().isolates_calls:
        await connection.exec_driver_sql("DISCARD TEMP")
    if catalog_rows[0]["kind"] == "p":
        arguments += [f'"{row["name"]}" => NULL' for row in catalog_rows if row["mode"] == "o"]
        async with procedure_calls.allowing_commits(connection, is_behind_pooler=is_behind_pooler):
            result = await connection.execute(text(f"CALL {name}({', '.join(arguments)})"), texts)
    else:
        limit = RoutineCall.of(connection).rows_max + 1
        query = f"SELECT * FROM {name}({', '.join(arguments)}) LIMIT {limit}"  # noqa: S608 - quoted names
        result = await connection.execute(text(query), texts)
    return await procedure_calls.with_cursors(connection, result)


def lateral_join(
    statement: Statement,
    types: ParameterTypes,
    keys: Sequence[Mapping[str, Any]],
    column: str,
) -> tuple[Statement, dict[str, str]]:
    """Return a query with the rows of each key and its index as `column`, and its values."""
    aliases = {name: f'"molecule key {number}"' for number, name in enumerate(types)}
    elements = (f"json_array_elements_text(CAST(:{name} AS json))" for name in types)
    query = (
        types.applied(statement)
        .trimmed()
        .substitute(lambda name: f"CAST({aliases[name]} AS {types[name].cast_target})")
    )
    # OFFSET keeps the plan, and with it the order of the rows, that a single key has.
    sql = (
        f'SELECT "its place" - 1 AS {column}, q.* FROM ROWS FROM ({", ".join(elements)}) '  # noqa: S608 - the process's own statement
        f'WITH ORDINALITY AS "the keys"({", ".join(aliases.values())}, "its place"), '
        f"LATERAL (SELECT * FROM (\n{query}\n) q OFFSET 0) q"
    )
    return statement.rewritten(sql), key_arrays(types, keys)


def key_arrays(
    types: Mapping[str, PostgresqlType], keys: Sequence[Mapping[str, Any]]
) -> dict[str, str]:
    """Return the values of each parameter of a `lateral_join`, as a JSON array."""
    return {
        name: orjson.dumps([parameter_text(name, key[name], type_) for key in keys]).decode()
        for name, type_ in types.items()
    }


def quoted_name(name: str) -> str:
    """Quote `name` or `schema.name`."""
    if any(len(part.encode()) > _NAME_BYTES_MAX for part in name.split(".")):
        raise statement_error(
            f"{name}: PostgreSQL would cut the name to {_NAME_BYTES_MAX} bytes; use a shorter one"
        )
    return ".".join('"' + part.replace('"', '""') + '"' for part in name.split("."))


async def shared_types(
    connection: "AsyncConnection",
    catalog: TypeCatalog,
    statement: Statement,
    rows: Sequence[Mapping[str, Any]],
) -> ParameterTypes:
    """Return the types that each of the rows would get alone. Raises `StepError` if they differ."""
    own = own_types(rows, rows[0])
    types = await parameter_types(connection, catalog, statement, own)
    kinds = types.mixed(rows) if len(rows) > 1 else []
    if not await hold_for_each(connection, catalog, statement, own, types=types, kinds=kinds):
        raise statement_error("the keys of one query must have the same types")
    return types


async def hold_for_each(
    connection: "AsyncConnection",
    catalog: TypeCatalog,
    statement: Statement,
    own: OwnTypes,
    *,
    types: ParameterTypes,
    kinds: Sequence[OwnTypes],
) -> bool:
    """Return whether the `types` of several rows are those of each kind of row alone."""
    if len(kinds) > _KINDS_OF_ROWS_MAX:
        return False
    fixed = {name: one for name, one in own.items() if name not in types.suited}
    for kind in kinds:
        try:
            alone = await parameter_types(connection, catalog, statement, {**fixed, **kind})
        except Exception as error:
            if not (is_about_types(error) and has_numbers({**fixed, **kind})):
                raise  # Only the trials for numbers keep the transaction usable.
            return False
        # A null has the same meaning in any type.
        names = (name for name in types if name in kind or name in fixed)
        if alone.uses != types.uses or any(alone[name] != types[name] for name in names):
            return False
    return True


async def parameter_types(
    connection: "AsyncConnection", catalog: TypeCatalog, statement: Statement, own: OwnTypes
) -> ParameterTypes:
    """Ask the server for the type of each parameter, without running the statement.

    The server cannot infer a type from `:name IS NULL` and would reject the statement, so the
    parameter's other uses decide.
    """
    types = {name: TEXT for name, _ in statement.placeholders}
    sql, positions = _numbered(statement, {})
    if not positions:
        return ParameterTypes(types, {})
    pipeline = pipeline_of(connection)
    own = {name: own[name] for name in positions if name in own}
    if has_numbers(own):
        trials = Trials(pipeline, positions, lambda casts: _numbered(statement, casts)[0])
        try:
            choice = await catalog.choices.choose(trials, own)
        except Exception as error:
            if is_about_types(error) and (
                found := await _by_use(connection, catalog, statement, own)
            ):
                return found
            raise
        if choice.has_number_as_text(own) and (
            found := await _by_use(connection, catalog, statement, own)
        ):
            return found
    else:
        driver: Any = (await connection.get_raw_connection()).driver_connection
        prepared = await driver.prepare(sql, name="")
        oids = tuple(parameter.oid for parameter in prepared.get_parameters())
        pipeline.record(Result(Query(sql, is_described=True), [oids]))
        inferred = dict(zip(positions, oids, strict=True))
        choice = Choice(inferred, inferred, {})
    for name, oid in choice.oids.items():
        types[name] = await catalog.describe(connection, oid)
    return ParameterTypes(types, choice.suited_types(own))


async def _by_use(
    connection: "AsyncConnection", catalog: TypeCatalog, statement: Statement, own: OwnTypes
) -> ParameterTypes | None:
    """Type each use of a repeated placeholder by itself, or return None if none can differ.

    The uses still share one parameter, because `GROUP BY` must find the expression that it repeats.
    """
    counts = Counter(name for name, _ in statement.placeholders)
    repeated = {name for name in counts if counts[name] > 1 and own.get(name) is not OwnType.OTHER}
    if not repeated:
        return None
    names, placeholders = dict[str, str](), list[tuple[str, str]]()
    for at, (name, following) in enumerate(statement.placeholders):
        names[use := f"{name} {at}" if name in repeated else name] = name
        placeholders.append((use, following))
    separate = statement.joined(statement.head, placeholders)
    of_uses = {use: own[name] for use, name in names.items() if name in own}
    try:
        found = await parameter_types(connection, catalog, separate, of_uses)
    except Exception as error:
        if not str(getattr(error, "sqlstate", "")).startswith("42"):
            raise
        return None
    uses = [None if use in counts or found[use] == TEXT else found[use] for use, _ in placeholders]
    types = {name: TEXT if name in repeated else found[name] for name in counts}
    suited = {name: found.suited[name] for name in counts if name in found.suited}
    suited |= {name: {own[name]} if name in own else set() for name in repeated}
    return ParameterTypes(types, suited, uses if any(uses) else ())


def _numbered(statement: Statement, casts: Mapping[str, str]) -> tuple[str, list[str]]:
    """Return the SQL with numbered parameters, and their names in that order."""
    positions: dict[str, int] = {}
    sql = statement.head
    for name, following in statement.placeholders:
        if _NULL_TEST.match(following) and _is_whole_operand(sql):
            sql += f"NULL{following}"
        else:
            mark = f"${positions.setdefault(name, len(positions) + 1)}"
            sql += (f"CAST({mark} AS {casts[name]})" if name in casts else mark) + following
    return sql, list(positions)


def widened(
    statement: Statement, types: Mapping[str, PostgresqlType], rows: Sequence[Mapping[str, Any]]
) -> dict[str, PostgresqlType]:
    """Return `bigint` for each compared parameter of a query whose value exceeds its type.

    Like a literal, a key that is too large for its column then matches no row instead of failing.
    """
    return {
        name: _BIGINT
        for name, type_ in types.items()
        if (bound := _INTEGER_BOUNDS.get(type_.name))
        and any(type(row[name]) is int and not -bound <= row[name] < bound for row in rows)
        and statement.is_select
        and _is_only_compared(statement, name)
    }


def _is_only_compared(statement: Statement, wanted: str) -> bool:
    preceding = statement.head
    for name, following in statement.placeholders:
        if name == wanted and not (_COMPARISON.search(preceding) or _NULL_TEST.match(following)):
            return False
        preceding = following
    return True


def _is_whole_operand(preceding: str) -> bool:
    """Return whether the SQL before a placeholder ends in a keyword, bracket or comma."""
    last = preceding.rstrip()[-1:]
    return last.isalpha() or last in "(,"


def parameter_text(name: str, value: Any, type_: PostgresqlType) -> str | None:
    """Return the string form of a parameter, or raise a data error with the fix."""
    try:
        return as_text(name, value, type_)
    except StepError as error:
        if error.facts.get("cause") == FailureCause.BAD_DATE:
            raise
        is_misplaced_list = isinstance(value, list) and type_.element is None
        fix = f"`CAST(:{name} AS type)`"
        if is_misplaced_list:
            fix = f"`= ANY(:{name})` in place of `IN`, and `<> ALL(:{name})` in place of `NOT IN`"
        raise data_error(
            f"{error.message}; the statement determines this type, so fix the value or write {fix}",
            field=name,
        ) from None

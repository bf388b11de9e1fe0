"""Translate the SQL Lookup map function, and parameter values that come from a database."""

from collections.abc import Callable, Mapping
from typing import Final, Protocol
from xml.etree.ElementTree import Element

from molecule.boomi import function_files
from molecule.boomi.jsonata_text import field_name, quote
from molecule.boomi.sql import jdbc, select_list, sql_statements
from molecule.boomi.translation import Step, Translation, UntranslatableError

_ROW_VALUE: Final = """\
/* The only column of a row that was looked up, or the named one. Nothing without a row. */
function($row, $name) {
  $type($row) = "object" ? ($count($keys($row)) = 1 ? $row.* : COLUMN)
}
"""
_INTERNAL_DATE: Final = """\
/* A date from a database in Boomi's internal format. */
function($value) {
  $as_text($value) != ""
    ? $format_time($instant($value, "UTC"), "[Y0001][M01][D01] [H01][m01][s01].[f001]", "UTC")
}
"""


class ShapeValues(Protocol):
    """The part of `Values` that a lookup needs."""

    @property
    def translation(self) -> Translation: ...

    @property
    def before(self) -> list[Step]: ...

    def parameter(self, element: Element) -> str: ...


def internal_date(translation: Translation, expression: str) -> str:
    return f"{function_files.define(translation, 'database_date', _INTERNAL_DATE)}({expression})"


def lookup(
    element: Element,
    arguments: Mapping[str, str],
    values: ShapeValues,
    each: Callable[[str], str] | None = None,
) -> dict[str, str]:
    """Add the step of a `SqlLookup` to `values.before`, and return its outputs by key.

    If the arguments read loop variables, `each(body)` lists `body` for every item of the loop.
    """
    inputs = []
    for item in element.findall("Input"):
        value, data_type = arguments.get(item.get("index", ""), '""'), item.get("dataType")
        if data_type in {None, "character"}:
            value = f"$as_text({value})"
        else:
            value = sql_statements.typed(values.translation, value, data_type)
            value = sql_statements.nullable(value)
        inputs.append((item.get("name", ""), value))
    outputs = element.findall("Output")
    element.get("spResultOption")  # `sql.call` returns either kind of result as rows.
    sql, routine = element.findtext("SqlToExecute", ""), element.get("storedProcedureName", "")
    if element.get("executionType") == "storedproc":
        if each is not None and inputs:
            reason = "a stored procedure is called for each item of a list"
            raise UntranslatableError(reason, "use `sql.lookup` with a query, or `split` first")
        names = [item.get("name", "").removeprefix("@") for item in outputs]
        row = _call(element, routine, inputs, values)
    else:
        names = [_column_name(sql, position) for position in range(len(outputs))]
        row = _query(element, sql, inputs, values, each)
    return {
        item.get("index", ""): _value(values, row, name, is_date=item.get("dataType") == "datetime")
        for item, name in zip(outputs, names, strict=True)
    }


def parameter(element: Element, values: ShapeValues) -> str:
    """Add the step of a `sqlparameter` or `spparameter`, and return a string expression."""
    inputs = [("", values.parameter(item)) for item in element.findall("parameters/*")]
    position, is_call = element.get("outputpos", "1"), element.tag == "spparameter"
    if position not in map(str, range(1, 2 if is_call else 1_000)):
        raise UntranslatableError(f"the output {position} has no known name", sql_statements.HINT)
    if is_call:
        name, row = "", _call(element, element.get("sqltoexecute", ""), inputs, values)
    else:
        sql = element.findtext("sqltoexecute", "")
        name, row = _column_name(sql, int(position) - 1), _query(element, sql, inputs, values, None)
    is_date = element.get("outputdatatype") in {"3", "4"}
    return f"$as_text({_value(values, row, name, is_date=is_date)})"


def _column_name(sql: str, position: int) -> str:
    """Return the name of a column. The only column of a query needs none."""
    names = select_list.column_names(sql)
    name = names[position] if position < len(names) else None
    if name is None and sql.strip() and (position or len(names) != 1):
        raise UntranslatableError(
            f"column {position + 1} of the lookup's query has no name of its own",
            "list the columns in the query, give each a distinct alias, and import again",
        )
    return name or ""


def _query(
    element: Element,
    sql: str,
    inputs: list[tuple[str, str]],
    values: ShapeValues,
    each: Callable[[str], str] | None,
) -> str:
    jdbc.read(values.translation.require(element.get("connection"), "connection"))
    step = {"type": "sql.lookup", **sql_statements.statement(sql, inputs)}
    if each is None or not inputs:
        return _fetch(element, step, values)
    parameters = step["parameters"]
    item = ", ".join(f"{quote(name)}: {value}" for name, value in parameters.items())
    fields = {name: field_name(name) for name in parameters}
    step |= {
        "each": each(f"{{{item}}}"),
        "parameters": fields,
        "key": f"$serialize([{', '.join(fields.values())}])",
    }
    rows = _fetch(element, step, values)
    return f"$lookup({rows}, $serialize([{', '.join(parameters.values())}]))"


def _call(element: Element, name: str, inputs: list[tuple[str, str]], values: ShapeValues) -> str:
    database = jdbc.read(values.translation.require(element.get("connection"), "connection"))
    step = sql_statements.call(database, name, [value for _, value in inputs]) | {"rows": "all"}
    return f"{_fetch(element, step, values)}[0]"


def _fetch(element: Element, step: Step, values: ShapeValues) -> str:
    """Add the step unless the shape has an equal one, and return an expression for its result."""
    connection = values.translation.names[element.get("connection", "")]
    step = {"type": step["type"], "connection": connection} | step
    for other in values.before:
        if other == step | {"output": other.get("output")}:
            return f"$properties.{other['output']['property']}"
    name = f"sql_lookup_{len(values.before) + 1}"
    values.before.append(step | {"output": {"property": name}})
    return f"$properties.{name}"


def _value(values: ShapeValues, row: str, name: str, *, is_date: bool) -> str:
    translation = values.translation
    column = function_files.call(translation, "column", "$row", "$name")
    function = function_files.define(translation, "row_value", _ROW_VALUE.replace("COLUMN", column))
    value = f"{function}({row}, {quote(name)})"
    return internal_date(translation, value) if is_date else value

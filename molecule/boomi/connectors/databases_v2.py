"""Translate an operation of the Database V2 connector, whose requests and responses are JSON."""

# ruff: noqa: S608 - names are checked, and values are parameters

import re
from dataclasses import replace
from typing import Final
from xml.etree.ElementTree import Element

from molecule.boomi import function_files, profiles
from molecule.boomi.jsonata_text import field_name, quote
from molecule.boomi.profiles import FieldPath, Node
from molecule.boomi.sql import sql_statements
from molecule.boomi.sql.jdbc import Database
from molecule.boomi.sql.sql_statements import HINT
from molecule.boomi.translation import (
    PathState,
    Step,
    UntranslatableError,
    child,
    generic_fields,
    is_set,
    refuse_other_options,
)
from molecule.boomi.values import Values
from molecule.support import sql_tokens

_FUNCTIONS: Final = {
    "request_field": """\
/* A field of a Database V2 request, whatever its case, or null. */
function($request, $name) {(
  $names := $type($request) = "object" ? $keys($request)
    : $request != "" and $request != null ? $error("the database request must be a JSON object");
  $key := $filter($names, function($other) { $lowercase($other) = $lowercase($name) });
  $exists($key) ? $lookup($request, $name in $key ? $name : $key[0]) : null
)}
""",
    "jdbc_row": r"""/* A row of Database V2: decimals are numbers, and timestamps have no T. */
function($row, $numbers) {
  $merge($each($row, function($value, $name) {{
    $name: $name in $numbers and $exists($value) ? $number_field($value)
      : $type($value) != "string" ? $value
      : $replace($value, /^(\d{4}-\d\d-\d\d)T([\d:]{8}(\.\d{6})?(\+00:00)?)$/, "$1 $2")
  }}))
}
""",
}
_VARIABLE: Final = r"\$(?P<name>[^\W\d][\w.]*)"
_PLACEHOLDER: Final = re.compile(
    rf"(?P<list>\b(?i:(?P<negated>not\s+)?in)\s*\(\s*)?(?<!\w)(?P<quote>'?){_VARIABLE}(?P=quote)"
    r"(?(list)\s*\))|\?"
)
_COMPARED: Final = re.compile(r"(?i)\b(\w+)[\"`\]]?\s*(?:[<>!]?=|<>|[<>]|\s(?:not\s+)?like)\s*\Z")
_INSERT: Final = re.compile(r"(?i)\(([^()]+)\)\s*values\s*\(([^()]*)\Z")
_OPERATORS: Final = frozenset({"=", "<>", "!=", "<", "<=", ">", ">=", "like"})
_TYPE_FIELDS: Final = ("GetType", "InsertionType", "UpdateType", "DeleteType", "Type")


def translate(
    options: Element, parameters: dict[str, Element], database: Database, values: Values
) -> tuple[list[Step], PathState]:
    """Return the steps and the state after them, and remove the parameters that they use."""
    steps = _Operation(options, parameters, database, values).steps()
    if steps[0]["type"] == "sql.call" and "output" not in steps[0]:
        return steps, values.state
    is_single = values.state.is_single and steps[0]["type"] in {"sql.execute", "sql.insert"}
    return steps, replace(values.state, parsed=True, has_unsplit_rows=False, is_single=is_single)


class _Operation:
    def __init__(
        self, options: Element, parameters: dict[str, Element], database: Database, values: Values
    ) -> None:
        self._options, self._database, self._values = options, database, values
        self._fields = generic_fields(options)
        self._schema = self._fields.get("schemaName") or database.schema
        self._object = options.get("objectTypeId", "")
        self._parameters = parameters
        nodes = self._nodes("request") if parameters else {}
        self._given = {node.path: (key, node) for key, node in nodes.items() if key in parameters}
        """The elements that the shape's parameters set. They replace the document as request."""
        self._taken: dict[str, Element] = {}

    def steps(self) -> list[Step]:
        fields, options = self._fields, self._options
        for name in (
            "operationType",
            "objectTypeName",
            "requestProfileType",
            "responseProfileType",
        ):
            options.get(name)
        action = options.get("customOperationType") or options.get("operationType") or ""
        kind = next(filter(None, map(fields.get, _TYPE_FIELDS)), action)
        handled = f"{' '.join(_TYPE_FIELDS)} query schemaName fetchSize batchCount CommitOption"
        reads, sql = kind.endswith(" Get"), fields.get("query", "")
        refuse_other_options(fields, handled + (" maxRows INClause" if reads else ""))
        if reads:
            return self._get(*(self._standard(sql) if kind == "Standard Get" else self._select()))
        if kind == "STOREDPROCEDURE":
            return [self._call()]
        if kind == "Dynamic Insert":
            return self._respond(self._insert(), sql)
        if kind in {"Dynamic Update", "Dynamic Delete"}:
            sql, arguments = self._change(is_update=kind == "Dynamic Update")
            step = sql_statements.statement(sql, arguments)
        elif kind.startswith("Standard "):
            step = sql_statements.statement(*self._standard(sql))
        elif kind == "UPSERT":
            reason = f"the export does not name the key of the table {self._object}"
            raise UntranslatableError(reason, "use `sql.upsert`, with the key's columns in `match`")
        else:
            raise UntranslatableError(f"the operation {kind} has no translation", HINT)
        return self._respond({"type": "sql.execute"} | step, sql)

    def _get(self, sql: str, arguments: list[tuple[str, str]]) -> list[Step]:
        sql = sql_statements.limited(self._database, sql, self._fields.get("maxRows"))
        nodes = self._nodes("response", required=False).values()
        if is_set(self._fields.get("batchCount")):
            raise UntranslatableError("the rows are batched", "use `sql.query` and `combine`")
        numbers = [quote(str(n.path[-1])) for n in nodes if n.path and n.data_type == "number"]
        self._values.review(
            "JDBC drivers differ in how they write fractions of seconds and time zones, and a "
            "decimal is a string unless the response profile declares a number",
            "check the steps that read such columns",
        )
        return [
            {"type": "sql.query"} | sql_statements.statement(sql, arguments),
            {"type": "map", "to": f"{self._function('jdbc_row')}($, [{', '.join(numbers)}])"},
        ]

    def _respond(self, step: Step, sql: str) -> list[Step]:
        self._fields.get("CommitOption")
        self._values.review(
            "each document is committed alone, and its response has no generated IDs or batch "
            "numbers",
            "if later steps read an ID, use `returning` on `sql.insert`",
        )
        response = {
            "Query": quote(sql),
            "Rows Effected": "rows",
            "Status": quote("Executed Successfully"),
        }
        return [step | {"output": "replace"}, {"type": "map", "to": response}]

    def _standard(self, sql: str) -> tuple[str, list[tuple[str, str]]]:
        """Return the SQL with only `?` placeholders, and the request's field for each."""
        arguments: list[tuple[str, str]] = []
        has_lists = is_set(self._fields.get("INClause"))

        def bind(match: re.Match[str]) -> str:
            name = match["name"] or _column_before(sql[: match.start()])
            if not (match["list"] and has_lists):
                arguments.append((name, self._field(name)))
                return f"{match['list']}?)" if match["list"] else "?"
            if self._database.scheme != "postgresql":
                raise UntranslatableError(
                    "the query has an IN list", "use `sql.lookup` with `each`"
                )
            arguments.append((name, f"$list({self._field(name)})"))
            return "<> ALL(?)" if match["negated"] else "= ANY(?)"

        if re.match(r"(?i)\s*where\b", sql):
            sql = f"SELECT * FROM {self._table()} {sql}"
        else:
            sql = self._in_schema(sql)
        return sql_statements.substitute(_PLACEHOLDER, bind, sql), arguments

    def _in_schema(self, sql: str) -> str:
        """Qualify the operation's tables, because a step cannot change the default schema."""
        if not self._schema or self._database.scheme == "sqlserver":
            return sql
        self._values.review(
            f"Boomi makes {self._schema} the default schema",
            "check that the statement names the schema of each table",
        )
        schema = self._database.quoted(self._schema)
        tables = "|".join(re.escape(name.strip()) for name in self._object.split(","))
        place = re.compile(rf"(?i)\b(?:from|join|into|update)\s+(?=[\"`]?(?:{tables})(?![\w.]))")
        qualified = sql_statements.substitute(place, lambda at: f"{at[0]}{schema}.", sql)
        return qualified if self._object else sql

    def _select(self) -> tuple[str, list[tuple[str, str]]]:
        """Compare each column that the request has."""
        if is_set(self._fields.get("INClause")):
            raise UntranslatableError("the query has IN lists", "use `sql.lookup` with `each`")
        tests, arguments = [], []
        for name in self._request_names():
            column = self._database.quoted(name)
            arguments.append((name, self._field(name)))
            if self._given:
                tests.append(f"{column} = ?")
            else:
                tests.append(f"({column} = ? OR ? = 0)")
                path = f"{self._request}.{field_name(name)}".removeprefix("$.")
                # `$type` has a result for null too, which selects no row.
                arguments.append((f"has_{name}", f"$type({path}) ? 1 : 0"))
        where = "\nWHERE " + "\n  AND ".join(tests) if tests else ""
        return f"SELECT * FROM {self._table()}{where}", arguments

    def _insert(self) -> Step:
        table = ".".join(filter(None, (self._schema, self._object)))
        if not sql_statements.QUALIFIED_NAME.fullmatch(table):
            raise UntranslatableError(f"`{table}` is not a plain table name", HINT)
        step: Step = {"type": "sql.insert", "table": table}
        root = self._values.json_root
        if self._given:
            step["values"] = {name: self._field(name) for name in self._request_names()}
        elif any(n.path == ("requestBody",) for n in self._nodes("request").values()):
            step["values"] = f"{root}.requestBody.entries".removeprefix("$.")
        elif root != "$":
            step["values"] = root
        return step

    def _change(self, *, is_update: bool) -> tuple[str, list[tuple[str, str]]]:
        head, arguments = f"DELETE FROM {self._table()}", []
        if is_update:
            column = self._constant("SET", "column")
            head = f"UPDATE {self._table()} SET {self._database.quoted(column)} = ?"
            arguments.append((column, self._values.parameter(self._take(("SET", None, "value")))))
        column, operator = self._constant("WHERE", "column"), self._constant("WHERE", "operator")
        if operator.lower() not in _OPERATORS:
            raise UntranslatableError(f"the operator {operator} has no translation", HINT)
        arguments.append((column, self._values.parameter(self._take(("WHERE", None, "value")))))
        return f"{head} WHERE {self._database.quoted(column)} {operator} ?", arguments

    def _call(self) -> Step:
        routine = ".".join(filter(None, (self._schema, self._object)))
        step = sql_statements.call(self._database, routine, [])
        if names := self._request_names():
            stored = (self._database.stored_name(name.removeprefix("@")) for name in names)
            step["parameters"] = dict(zip(stored, map(self._field, names), strict=True))
        paths = [node.path for node in self._nodes("response").values() if node.path]
        if any(len(path) > 1 for path in paths):
            raise UntranslatableError("the procedure's response has a result set", HINT)
        self._values.review(
            "the step outputs the procedure's OUT parameters, or else its input, and no status",
            "check the steps that read the response",
        )
        return step | ({"rows": "one", "output": "replace"} if paths else {})

    def _table(self) -> str:
        names = (self._schema, self._object) if self._schema else (self._object,)
        return ".".join(map(self._database.quoted, names))

    def _nodes(self, side: str, *, required: bool = True) -> dict[str, Node]:
        id_, translation = self._options.get(f"{side}Profile"), self._values.translation
        if not id_ or not (required or id_ in translation.components):
            return {}
        return profiles.read(translation.require(id_, "profile")).nodes

    def _request_names(self) -> list[str]:
        paths = list(self._given) or [node.path for node in self._nodes("request").values()]
        if any(len(path) > 1 for path in paths) or not (paths or "GetType" not in self._fields):
            raise UntranslatableError("the request profile is not a list of columns", HINT)
        return [str(path[0]) for path in paths if path]

    @property
    def _request(self) -> str:
        return "$" if self._values.state.parsed else '$as_json($or_default($, "{}"))'

    def _field(self, name: str) -> str:
        if not self._given:
            return f"{self._function('request_field')}({self._request}, {quote(name)})"
        for path, (_, node) in self._given.items():
            if [str(part).lower() for part in path] == [name.lower()]:
                value = self._values.parameter(self._take(path))
                if node.data_type == "character":
                    return value
                value = sql_statements.typed(self._values.translation, value, node.data_type)
                return sql_statements.nullable(value)
        raise UntranslatableError(f"no parameter of the shape sets {name}", HINT)

    def _take(self, path: FieldPath) -> Element:
        if path not in self._given:
            raise UntranslatableError(
                "the document chooses the statement's columns at run time",
                "use `sql.execute`, `sql.upsert` or `sql.delete` with fixed columns",
            )
        key, _ = self._given[path]
        if key in self._parameters:
            self._taken[key] = self._parameters.pop(key)
        return self._taken[key]

    def _constant(self, clause: str, name: str) -> str:
        return child(self._take((clause, None, name)), "staticparameter").get("staticproperty", "")

    def _function(self, name: str) -> str:
        return function_files.define(self._values.translation, name, _FUNCTIONS[name])


def _column_before(sql: str) -> str:
    """Return the column that a `?` after this SQL is compared with or inserted into."""
    if compared := _COMPARED.search(sql[-200:]):
        return compared[1]
    if insert := _INSERT.search(sql_tokens.guess(sql).code.replace("()", "")):
        columns, position = insert[1].split(","), insert[2].count(",")
        if position < len(columns):
            return columns[position].strip().strip('"`[]')
    raise UntranslatableError("a `?` in the SQL belongs to no column", HINT)

"""Translate an operation of the Database (Legacy) connector, whose SQL is in a profile."""

# ruff: noqa: S608 - names are checked, and values are parameters

import re
from dataclasses import dataclass, replace
from typing import Final
from xml.etree.ElementTree import Element

from molecule.boomi.jsonata_text import field_name
from molecule.boomi.sql import sql_statements
from molecule.boomi.sql.jdbc import Database
from molecule.boomi.sql.sql_statements import HINT, nullable
from molecule.boomi.translation import PathState, Step, UntranslatableError, child, is_set
from molecule.boomi.values import Values

_OPERATORS: Final = {
    "equal": "=",
    "notequal": "<>",
    "greaterthan": ">",
    "greaterthanequal": ">=",
    "lessthan": "<",
    "lessthanequal": "<=",
}
_NAME_PART: Final = r'(?:[\w$#]+|"[\w $#-]+"|`[\w $#-]+`|\[[\w $#-]+\])'


def translate(
    options: Element, parameters: dict[str, Element], database: Database, values: Values
) -> tuple[list[Step], PathState]:
    """Return the steps and the state after them, and remove the parameters that they use."""
    reference = child(options, "*")
    profile = values.translation.require(reference.get("profileId"), "profile")
    elements = profile.body.findall(".//DBStatement")
    if len(elements) != 1:
        raise UntranslatableError(
            f"the profile {profile.name} has {len(elements)} statements in one transaction",
            "use `sql.upsert`, a stored procedure, or one step for each statement",
        )
    statement, state = _Statement(elements[0], parameters, database, values), values.state
    batch = options.get("batchCount")
    if options.tag == "DatabaseSendAction":
        options.get("enableBatching")  # Writes are batched without a setting.
        if options.get("commitOption") == "commitprofile" or (is_set(batch) and batch != "1"):
            values.review(
                "a failed row does not roll back the rows before it, as it does in Boomi",
                "to write all rows or none, `combine` them and use `sql.insert` or `sql.upsert`",
            )
        # Boomi runs no SQL for an empty document.
        guard = {} if state.parsed or parameters else {"when": '$ != ""'}
        return [statement.write() | guard], state
    together = is_set(reference.get("linkElementKey")) or batch != "1"
    is_single = state.is_single and not is_set(batch)
    step = statement.read(options.get("maxRows"))
    return [step], replace(state, parsed=True, has_unsplit_rows=together, is_single=is_single)


@dataclass(frozen=True, slots=True)
class _Statement:
    element: Element
    parameters: dict[str, Element]
    database: Database
    values: Values

    def read(self, rows_max: str | None) -> Step:
        kind = self.element.get("statementType")
        if kind == "select":
            sql = sql_statements.limited(self.database, self.element.findtext("sql", ""), rows_max)
            return {"type": "sql.query"} | self._bind(sql, self.element.findall("DBParameters/*"))
        if kind != "spread" or is_set(rows_max):
            raise UntranslatableError(f"the read is of type {kind}, or has Max Rows", HINT)
        self.values.review(
            "the procedure's columns are read by name, but Boomi reads them by position",
            "check that the profile's fields have the names of the columns",
        )
        return self._call("DBParameters/*") | {"output": "replace"}

    def write(self) -> Step:
        fields = self.element.findall("DBFields/*")
        match kind := self.element.get("statementType"):
            case "standardinsertupdatedelete":
                sql = self.element.findtext("sql", "")
                return {"type": "sql.execute"} | self._bind(sql, fields)
            case "spwrite":
                return self._call("DBFields/*")
            case "dynamicinsert":
                return self._insert(fields)
            case "dynamicupdate":
                return self._update(fields)
            case "dynamicdelete":
                return self._where(f"DELETE FROM {_name(self.element, 'tableName')}", [])
        raise UntranslatableError(f"the write is of type {kind}", HINT)

    def _insert(self, fields: list[Element]) -> Step:
        """Leave empty fields out, so that their columns get their defaults."""
        table = self.database.stored_name(_name(self.element, "tableName"))
        row = {self.database.stored_name(_name(item)): self._value(item) for item in fields}
        if not row or not all(map(sql_statements.QUALIFIED_NAME.fullmatch, (table, *row))):
            raise UntranslatableError("the insert has no fields, or names that need quotes", HINT)
        return {"type": "sql.insert", "table": table, "values": row}

    def _update(self, fields: list[Element]) -> Step:
        """Keep the columns whose fields are empty."""
        # A field and a condition with one name are the same field of the document.
        shared = {
            item.get("name"): item.get("conditionOperator", "equal")
            for item in self.element.findall("DBConditions/*")
            if item.get("key") not in self.parameters
        }
        same = [
            f for f in fields if f.get("name") in shared and f.get("key") not in self.parameters
        ]
        changed = [item for item in fields if item not in same]
        if not changed or any(shared[item.get("name")] != "equal" for item in same):
            raise UntranslatableError("the update changes a column of its own condition", HINT)
        changes = ",\n  ".join(f"{name} = COALESCE(?, {name})" for name in map(_name, changed))
        return self._where(f"UPDATE {_name(self.element, 'tableName')}\nSET {changes}", changed)

    def _where(self, head: str, fields: list[Element]) -> Step:
        conditions = self.element.findall("DBConditions/*")
        operators = [_OPERATORS.get(item.get("conditionOperator", "equal")) for item in conditions]
        if not conditions or None in operators:
            raise UntranslatableError("the statement has no condition, or an unknown one", HINT)
        tests = " AND ".join(map("{} {} ?".format, map(_name, conditions), operators))
        return {"type": "sql.execute"} | self._bind(f"{head}\nWHERE {tests}", fields + conditions)

    def _call(self, path: str) -> Step:
        items = self.element.findall(path)
        if any(item.get("type") == "cursor" for item in items):
            raise UntranslatableError("the procedure returns a cursor", HINT)
        arguments = [
            self._argument(item)
            for item in items
            if item.get("mode") not in {"out", "return"} and item.get("name") != "@RETURN_VALUE"
        ]
        routine = self.element.get("storedProcedure", "")
        return sql_statements.call(self.database, routine, arguments)

    def _bind(self, sql: str, items: list[Element]) -> Step:
        arguments = [(item.get("name", ""), self._argument(item)) for item in items]
        return sql_statements.statement(sql, arguments)

    def _argument(self, item: Element) -> str:
        key = item.get("key", "")
        if key in self.parameters and item.get("dataType", "character") == "character":
            return self.values.parameter(self.parameters.pop(key))
        return nullable(self._value(item))

    def _value(self, item: Element) -> str:
        if (parameter := self.parameters.pop(item.get("key", ""), None)) is not None:
            value = self.values.parameter(parameter)
        else:
            value = f"{self.values.json_root}.{field_name(item.get('name', ''))}".removeprefix("$.")
        return sql_statements.typed(self.values.translation, value, item.get("dataType"))


def _name(element: Element, attribute: str = "name") -> str:
    name = element.get(attribute, "").strip()
    if not re.fullmatch(rf"{_NAME_PART}(\.{_NAME_PART})*", name):
        raise UntranslatableError(f"`{name}` is not the name of a table or column", HINT)
    return name

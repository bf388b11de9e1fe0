"""Convert JDBC statements, procedure calls and their values to the fields of `sql` steps."""

import re
from collections.abc import Callable, Sequence
from typing import Final

from molecule.boomi import function_files
from molecule.boomi.sql.jdbc import Database
from molecule.boomi.translation import Step, Translation, UntranslatableError, is_set
from molecule.support import sql_tokens

HINT: Final = "write the `sql` step yourself; the translated connection is in connections/"
NAME: Final = r"[A-Za-z_][A-Za-z0-9_]*"
QUALIFIED_NAME: Final = re.compile(rf"{NAME}(\.{NAME})?")
_SQL_DATE: Final = r"""/* A date in Boomi's internal format as SQL reads it, or nothing. */
function($value) {
  $replace($text_field($value), /^(\d{4})(\d\d)(\d\d) (\d\d)(\d\d)(\d\d)/, "$1-$2-$3 $4:$5:$6")
}
"""


def masked(sql: str) -> str:
    """Return the SQL with spaces in place of its literals and comments."""
    return sql_tokens.guess(sql).bare


def substitute(pattern: re.Pattern[str], replace: Callable[[re.Match[str]], str], sql: str) -> str:
    """Replace the matches that do not start inside a string, a quoted name or a comment."""
    spans = [(token.start, token.end) for token in sql_tokens.guess(sql).quoted]

    def unless_quoted(match: re.Match[str]) -> str:
        is_quoted = any(start < match.start() < end for start, end in spans)
        return match[0] if is_quoted else replace(match)

    return pattern.sub(unless_quoted, sql)


def typed(translation: Translation, expression: str, data_type: str | None) -> str:
    """Convert a value to a profile's data type. An empty value gives no result."""
    if data_type == "datetime":
        return f"{function_files.define(translation, 'sql_date', _SQL_DATE)}({expression})"
    if data_type in {"blob", "cursor"}:
        raise UntranslatableError(f"a parameter is a {data_type}", HINT)
    return f"${data_type if data_type in {'number', 'boolean'} else 'text'}_field({expression})"


def nullable(expression: str) -> str:
    return f"$or_default({expression}, null)"


def statement(sql: str, arguments: Sequence[tuple[str, str]]) -> Step:
    """Return `statement` and `parameters`, given a label and an expression for each `?`."""
    code, _, rest = masked(sql).partition(";")
    if not code.strip():
        raise UntranslatableError("the SQL statement is empty", "write it and import again")
    if rest.strip() or re.search(r"\{|(?<![:\w]):[A-Za-z_]", code):
        reason = "the SQL has several statements, a JDBC escape or a named variable"
        raise UntranslatableError(reason, HINT)
    if code.count("?") != len(arguments):
        reason = f"the SQL has {code.count('?')} placeholders, but {len(arguments)} parameters"
        raise UntranslatableError(reason, HINT)
    parameters: dict[str, str] = {}
    text, start = "", 0
    for number, (label, expression) in enumerate(arguments, 1):
        name = label if re.fullmatch(NAME, label) else f"p{number}"
        while parameters.setdefault(name, expression) != expression:
            name += f"_{number}"
        position = code.index("?", start)
        text += sql[start:position]
        start = position + 1
        text += f" :{name}" if text[-1:].isalnum() else f":{name}"
        text += " " if re.match(r"[\w:]", sql[start : start + 1]) else ""
    step: Step = {"statement": (text + sql[start : len(code)]).strip()}
    return step | ({"parameters": parameters} if parameters else {})


def call(database: Database, routine: str, arguments: Sequence[str]) -> Step:
    """Return a `sql.call` step that passes its arguments by position, as JDBC does."""
    name = database.stored_name(routine.removesuffix(";1"))
    if not QUALIFIED_NAME.fullmatch(name):
        raise UntranslatableError("the procedure is not named as `name` or `schema.name`", HINT)
    step: Step = {"type": "sql.call", "routine": name}
    return step | ({"arguments": f"[{', '.join(arguments)}]"} if arguments else {})


def limited(database: Database, sql: str, rows_max: str | None) -> str:
    """Add an operation's Max Rows to its query."""
    if not rows_max or not is_set(rows_max):
        return sql
    code, _, rest = masked(sql).partition(";")
    select = re.match(r"(?i)\s*select(\s+distinct|\s+all)?\b", code)
    clause = re.search(r"(?i)\b(limit|top|fetch|offset|for|union|except|intersect)\b", code)
    if not (select and database.scheme and rows_max.isdecimal()) or clause or rest.strip():
        raise UntranslatableError("Max Rows cannot be added to this query", HINT)
    if database.scheme == "sqlserver":
        return f"{sql[: select.end()]} TOP {rows_max}{sql[select.end() :]}"
    form = "FETCH FIRST {} ROWS ONLY" if database.scheme == "oracle" else "LIMIT {}"
    return f"{sql[: len(code)].rstrip()}\n{form.format(rows_max)}"

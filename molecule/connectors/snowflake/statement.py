"""Check that a statement only reads, and replace its `:name` placeholders with bind markers."""

import re
from collections.abc import Collection
from typing import Final

from molecule.sdk import InvalidConfig
from molecule.sdk.drivers import read_sql

_PLACEHOLDER: Final = re.compile(r"""(?<![:\w$)\]"']):([A-Za-z_]\w*)""")
"""A colon that directly follows a value starts a path, as in `payload:customer`."""
_READ: Final = re.compile(r"(?i)[\s(]*(?:SELECT|WITH|SHOW|DESC|DESCRIBE)\b")
_PROCEDURE: Final = re.compile(r"(?i)\bAS\s+PROCEDURE\s*\(")


def parse_statement(source: str, parameters: Collection[str]) -> tuple[str, list[str]]:
    """Return the SQL for the driver, and the name of the parameter for each of its markers."""
    text = read_sql(source, "snowflake")
    code = text.replaced(lambda one: (" " if one.kind.name == "COMMENT" else '"') * len(one.text))
    if not text.is_one_statement:
        raise InvalidConfig("statement: must be a single statement")
    if not all(map(_READ.match, code.split("->>"))) or _PROCEDURE.search(code):
        raise InvalidConfig(
            "statement: must be a SELECT, SHOW or DESCRIBE, because it may run twice; "
            "change tables with snowflake.write"
        )
    if "?" in code and not re.search(r"(?i)\bMATCH_RECOGNIZE\b", code):
        raise InvalidConfig("statement: write placeholders as :name instead of ?")
    placeholders = list(_PLACEHOLDER.finditer(code))
    names = [placeholder[1] for placeholder in placeholders]
    if missing := set(names).difference(parameters):
        raise InvalidConfig(f"parameters: :{min(missing)} has no value")
    if unused := set(parameters).difference(names):
        raise InvalidConfig(f"parameters: {min(unused)} is not used in the statement")
    for placeholder in reversed(placeholders):
        source = f"{source[: placeholder.start()]}?{source[placeholder.end() :]}"
    return source, names

"""Recognize the working tables and columns of online schema change tools by their names."""

import re
from collections.abc import Collection
from typing import Final

from molecule.connectors.sql.replication.catalog import SourceTable

_RESERVED_NAMES: Final = {
    "Vitess": r"_vt_[a-z]+_[0-9a-f]{32}_\d{14}_?|_[0-9a-f_]{36}_\d{14}_[a-z]+",
    "gh-ost": r"_.+_(?:gho|ghc|ghk|\d{14}_del)",
    "Spirit": r"_.+_chkpnt|_spirit_(?:sentinel|checkpoint)",
    "LHM": r"lhmn_.+|lhma_\d{4}_.+",
    "Facebook's OnlineSchemaChange": r"(?:__osc_[a-z]+_|[nco]!).+",
    "pg-osc": r"pgosc_(?:st|at|op_table)_.+",
    "pgroll": r"_pgroll_(?:new|del)_.+",
}
_DERIVED_NAMES: Final = {
    "pt-online-schema-change or Spirit": r"_+(.+)_(?:new|old|old_\d{8}_\d{6})",
    "gh-ost": r"_+(.+)_del",
}
"""Names that an ordinary table may have too. The group is the table that is being changed."""
_MYSQL_NAME_MAX: Final = 64


def tool_of(table: SourceTable, names: Collection[str]) -> str | None:
    """Return the tool that a table seems to belong to, given the names of all tables."""
    name = table.table.lower()
    if table.schema == "repack" and re.fullmatch(r"(?:table|log)_\d+", name):
        return "pg_repack"
    for tool, pattern in _RESERVED_NAMES.items():
        if re.fullmatch(pattern, name):
            return tool
    if not name.startswith("_"):
        return None
    originals = {each.lower().lstrip("_") for each in names if each != table.table}
    is_cut = len(name) == _MYSQL_NAME_MAX
    for tool, pattern in _DERIVED_NAMES.items():
        if (match := re.fullmatch(pattern, name)) and any(
            each.startswith(match[1]) if is_cut else each == match[1] for each in originals
        ):
            return tool
    uncut = (f"{each}_{suffix}" for each in originals for suffix in ("new", "old"))
    if is_cut and any(each.startswith(name.lstrip("_")) for each in uncut):
        return "pt-online-schema-change"
    return None


def is_shadow_column(name: str) -> bool:
    """Return whether pgroll keeps a copy of another column, or its own progress, in a column."""
    return name.startswith("_pgroll_")

"""Read from the text of a statement which tables it names, and which columns hold no stored data.

A database may have syntax that `sqlglot` cannot parse. Each result is then empty.
"""

from functools import lru_cache
from typing import TYPE_CHECKING, Final

from molecule.connectors.sql.declared_writes import canonical
from molecule.support import sql_tokens

if TYPE_CHECKING:
    from sqlglot import exp

_ORACLE_CLOCKS: Final = ("sysdate", "systimestamp")
"""Other dialects read these as columns."""
_VOLATILE: Final = frozenset(
    {
        *("now", "current_timestamp", "current_date", "current_time", "localtimestamp"),
        *("localtime", "clock_timestamp", "statement_timestamp", "transaction_timestamp"),
        *_ORACLE_CLOCKS,
        *("getdate", "getutcdate", "sysdatetime", "sysutcdatetime"),
        *("sysdatetimeoffset", "utc_timestamp", "utc_date", "unix_timestamp", "unixepoch"),
        *("curdate", "curtime", "random", "rand", "randomblob", "uuid", "uuidv4", "uuidv7"),
        *("gen_random_uuid", "uuid_generate_v4", "newid", "sys_guid"),
    }
)
"""The functions whose value comes from the clock or from chance. SQLite has the string 'now'."""
_CONVERTING: Final = _VOLATILE | {"datetime", "julianday", "strftime", "time", "timezone"}


def read_tables(source: str) -> frozenset[str]:
    """Return the tables and views that a query names, as `Writes.targets` spells them."""
    from sqlglot import exp

    parsed = _parse(source)
    return frozenset(map(_name, parsed[0].find_all(exp.Table)) if parsed else ()) - {""}


def all_read_tables(source: str) -> frozenset[str] | None:
    """Return `read_tables`, or None if the query may read others through a function."""
    from sqlglot import exp

    parsed = _parse(source)
    return None if parsed is None or parsed[0].find(exp.Anonymous) else read_tables(source)


def written_tables(source: str) -> frozenset[str]:
    """Return the tables of an INSERT, UPDATE, DELETE or MERGE, without those that it only reads."""
    from sqlglot import exp

    if (parsed := _parse(source)) is None:
        return frozenset()
    # SQL Server's UPDATE may name its table by an alias.
    aliases = {one.alias.casefold(): _name(one) for one in parsed[0].find_all(exp.Table)}
    writes = parsed[0].find_all(exp.Insert, exp.Update, exp.Delete, exp.Merge)
    targets = (one.this for one in writes if isinstance(one.this, exp.Expr))
    names = (_name(table) for one in targets for table in one.find_all(exp.Table))
    return frozenset(aliases.get(name, name) for name in names if name)


def volatile_columns(source: str) -> frozenset[str]:
    """Return the columns that only the clock or chance computes, in each possible spelling."""
    from sqlglot import exp

    parsed = _parse(source)
    if parsed is None or not isinstance(query := parsed[0], exp.Select):
        return frozenset()
    names = set[str]()
    for column in query.selects:
        if not isinstance(column, exp.Alias) or column.find(exp.Query, exp.Star):
            continue
        # An amount that depends on the date must still be compared.
        if any(one.name.casefold() not in _ORACLE_CLOCKS for one in column.find_all(exp.Column)):
            continue
        # A function of the user's own may read tables.
        if any(one.name.casefold() not in _CONVERTING for one in column.find_all(exp.Anonymous)):
            continue
        tokens = sql_tokens.read(column.this.sql(parsed[1]), parsed[1]).tokens()
        if any(one.text.strip("'").casefold() in _VOLATILE for one in tokens):
            names.update((column.alias, column.alias.lower(), column.alias.upper()))
    return frozenset(names)


def _name(table: exp.Table) -> str:
    return canonical(".".join(filter(None, (table.catalog, table.db, table.name))))


@lru_cache(maxsize=256)
def _parse(source: str) -> tuple[exp.Expr, str] | None:
    """Return the tree in the first dialect that fits, and that dialect."""
    from sqlglot import parse_one

    for text in sql_tokens.readings(source):
        # The library logs a warning about any other statement.
        if text.first_keyword not in ("SELECT", "WITH", "INSERT", "UPDATE", "DELETE", "MERGE"):
            continue
        dialect = text.dialect.partition(" ")[0]
        try:
            return parse_one(source, read=dialect), dialect
        except Exception:  # noqa: BLE001, S112 - a stored version must open whatever its SQL is
            continue
    return None

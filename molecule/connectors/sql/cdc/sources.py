"""Choose the change source for a connection's database."""

from collections.abc import Callable
from importlib.util import find_spec

from molecule.connectors.sql.cdc.session import setup_error
from molecule.connectors.sql.cdc.slot_source import SlotSource
from molecule.connectors.sql.cdc.source_protocol import (
    ChangeSource,
    SourceSettings,
    is_position_lost,
)
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.mysql.dialect import Mysql
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.model.settings.optional_extras import install_hint

__all__ = [
    "ChangeSource",
    "SourceSettings",
    "change_source",
    "is_position_lost",
    "require_binlog_library",
]


def change_source(
    client: Sql, settings: SourceSettings, warn: Callable[[str], None]
) -> ChangeSource:
    """Return a source that is not yet open. Raises `StepError` for an unsupported database."""
    if isinstance(client.dialect, Postgresql):
        return SlotSource(client, settings, warn)
    if isinstance(client.dialect, Mysql):
        require_binlog_library()
        from molecule.connectors.sql.cdc._binlog.source import BinlogSource

        return BinlogSource(client, settings, warn)
    raise setup_error("change capture requires PostgreSQL, MySQL or MariaDB", "dialect")


def require_binlog_library() -> None:
    """Raise `StepError` unless the library that parses binary logs is installed."""
    if find_spec("pymysqlreplication") is None:
        raise setup_error(
            "change capture requires the library mysql-replication, which is missing on this "
            f"node: {install_hint('mysql')}",
            "missing_library",
        )

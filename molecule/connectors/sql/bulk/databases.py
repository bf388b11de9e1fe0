"""List the classes that write to and alter the tables of each database."""

from collections.abc import Mapping
from typing import Final

from molecule.connectors.sql.bulk.postgresql.writes import PostgresqlWriter
from molecule.connectors.sql.bulk.table_writer import TableWriter
from molecule.connectors.sql.bulk.vendors.mysql_writes import MysqlWriter
from molecule.connectors.sql.bulk.vendors.oracle_writes import OracleWriter
from molecule.connectors.sql.bulk.vendors.sqlite_writes import SqliteWriter
from molecule.connectors.sql.bulk.vendors.sqlserver_writes import SqlServerWriter
from molecule.connectors.sql.dialects.base import Dialect
from molecule.connectors.sql.dialects.mysql.dialect import Mysql
from molecule.connectors.sql.dialects.oracle.dialect import Oracle
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.dialects.sqlite.dialect import Sqlite
from molecule.connectors.sql.dialects.sqlserver.dialect import SqlServer
from molecule.connectors.sql.schema.fixed_type_editors import OracleEditor, SqlServerEditor
from molecule.connectors.sql.schema.mysql_editor import MysqlEditor
from molecule.connectors.sql.schema.postgresql_editor import PostgresqlEditor
from molecule.connectors.sql.schema.sqlite_editor import SqliteEditor
from molecule.connectors.sql.schema.table_editor import TableEditor

WRITERS: Final[Mapping[type[Dialect], type[TableWriter]]] = {
    Postgresql: PostgresqlWriter,
    Mysql: MysqlWriter,
    Sqlite: SqliteWriter,
    Oracle: OracleWriter,
    SqlServer: SqlServerWriter,
}
EDITORS: Final[Mapping[type[Dialect], type[TableEditor]]] = {
    Postgresql: PostgresqlEditor,
    Mysql: MysqlEditor,
    Sqlite: SqliteEditor,
    Oracle: OracleEditor,
    SqlServer: SqlServerEditor,
}

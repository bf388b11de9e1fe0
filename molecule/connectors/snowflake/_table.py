"""One Snowflake table as the target of the shared write operation.

Invariant: a session runs no DDL while it holds the ledger's lock, because DDL would commit.
"""

import contextlib
import secrets
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

import pyarrow as pa

from molecule.connectors.snowflake._errors import NOT_FOUND
from molecule.connectors.snowflake._ledger import Ledger
from molecule.connectors.snowflake._session import Session
from molecule.connectors.snowflake._staging import StagedRows, stage
from molecule.connectors.snowflake._statements import Statements
from molecule.connectors.snowflake._successor import create_successor, table_kind
from molecule.connectors.snowflake._types import ColumnType
from molecule.connectors.snowflake.names import TableName, quote
from molecule.sdk import ErrorClass, StepError, refused
from molecule.sdk.warehouses import HAS_DEFAULT, RESETTABLE, WritePlan

_FILTER_VALUES_MAX: Final = 1_000


class SnowflakeTable:
    """A `TableTarget` that writes with `session`."""

    def __init__(self, name: TableName, session: Session) -> None:
        self._name = name
        self._session = session
        self._ledger = Ledger(session, name)
        self._described: list[dict[str, Any]] = []
        self._checksums: dict[str, int] = {}

    def describe(self) -> Any | None:
        """Return the table's Arrow schema, or None if the role sees no such table."""
        self._described = self._session.describe(self._name)
        return pa.schema(map(_field, self._described)) if self._described else None

    def scan(
        self, columns: Sequence[str] = (), among: Mapping[str, Any] | None = None
    ) -> Iterator[Any]:
        """Yield the rows that one SELECT returns."""
        conditions, values = ["TRUE"], []
        for name, wanted in (among or {}).items():
            is_bindable = pa.types.is_string(wanted.type) or pa.types.is_decimal(wanted.type)
            if is_bindable and 0 < len(wanted) <= _FILTER_VALUES_MAX:
                conditions.append(f"{quote(name)} IN ({', '.join('?' * len(wanted))})")
                values += wanted.to_pylist()
        listed = ", ".join(map(quote, columns)) or "*"
        sql = f"SELECT {listed} FROM {self._name} WHERE {' AND '.join(conditions)}"  # noqa: S608 - names are quoted
        return self._session.read(sql, *values)

    def checksum_of(self, effect_key: str) -> int | None:
        """Return the checksum of the earlier write that `commit` found."""
        return self._checksums.get(effect_key)

    def commit(self, plan: WritePlan) -> bool:
        """Stage the rows, then apply them and record the effect key in one transaction."""
        try:
            return self._commit(plan)
        except StepError as error:
            if error.error_class is not ErrorClass.DATA:
                raise
            # Snowflake names no row, so the error concerns the table and not a document.
            raise refused(error.message, "statement") from error

    def _commit(self, plan: WritePlan) -> bool:
        statements = Statements(plan, _types(self._described))
        load_id = secrets.token_hex(12).upper()
        plan.before_commit()
        self._ledger.create()
        if self._is_recorded(self._session, plan):
            return False
        staged = stage(self._session, plan, load_id)
        plan.before_commit()
        successor = self._name.sibling(self._name.successor_prefix + load_id)
        if statements.rebuilds:
            self._build(successor, statements, staged)
        else:
            self._add_columns(statements)
        self._ledger.lock(load_id)
        # Only a session that starts now is certain to see what the lock's last holder committed.
        with contextlib.closing(self._session.another()) as current:
            is_repeat = self._is_recorded(current, plan)
            self._drop_successors(current, keep=None if is_repeat else successor)
            if is_repeat:
                self._session.run("ROLLBACK")
                return False
            if statements.rebuilds:
                plan.before_commit()
                self._replace(current, successor)
            else:
                self._check_columns(current, statements)
                for sql in statements.apply(self._name, staged):
                    self._session.run(sql)
        plan.before_commit()
        self._ledger.commit(load_id, plan.effect_key, plan.checksum)
        return True

    def _is_recorded(self, session: Session, plan: WritePlan) -> bool:
        checksum = Ledger(session, self._name).find(plan.effect_key)
        if checksum is not None:
            self._checksums[plan.effect_key] = checksum
        return checksum is not None

    def _add_columns(self, statements: Statements) -> None:
        existing = _types(self._described)
        if not existing:
            self._session.run(statements.create(self._name))
            return
        for name in statements.columns:
            if name not in existing:
                self._session.run(statements.add_column(self._name, name))

    def _check_columns(self, current: Session, statements: Statements) -> None:
        """Refuse a column that another writer gave a type in which Snowflake would round values."""
        actual = _types(current.describe(self._name))
        if not actual:
            message = f"the connection's role cannot see {self._name}; grant it access to the table"
            raise refused(message, "not_allowed")
        for name, type_ in statements.columns.items():
            if name not in actual or not actual[name].holds(type_):
                raise self._conflict()

    def _build(self, successor: TableName, statements: Statements, staged: StagedRows) -> None:
        try:
            create_successor(self._session, self._name, successor, self._described, statements)
            for sql in statements.apply(successor, staged):
                self._session.run(sql)
            self._session.run("COMMIT")
        except StepError:
            with contextlib.suppress(StepError):
                self._session.run(f"DROP TABLE IF EXISTS {successor}")
            raise

    def _drop_successors(self, current: Session, keep: TableName | None) -> None:
        """Fence earlier writers. No transaction covers `_replace`, but it needs their successor."""
        prefix = self._name.successor_prefix
        sql = f"SHOW TERSE TABLES LIKE '{prefix}%' IN SCHEMA {self._name.container}"
        for row in current.run(sql):
            table = self._name.sibling(row["name"])
            if table != keep and table.name.startswith(prefix):
                current.run(f"DROP TABLE IF EXISTS {table}")

    def _replace(self, current: Session, successor: TableName) -> None:
        kind = table_kind(current, successor)
        try:
            current.run(f"CREATE OR REPLACE {kind} {self._name} CLONE {successor} COPY GRANTS")
        except StepError as error:
            if error.error_code == NOT_FOUND:
                raise self._conflict() from error
            raise
        current.run(f"DROP TABLE IF EXISTS {successor}")

    def _conflict(self) -> StepError:
        message = f"another writer changed {self._name} during this write; a retry starts again"
        return refused(message, "conflict", ErrorClass.TRANSIENT_DEFINITE)


def _field(column: Mapping[str, Any]) -> Any:
    field = ColumnType.parse(column["type"]).field(column["name"])
    if (default := column["default"]) is not None:
        metadata = {**(field.metadata or {}), HAS_DEFAULT: b"true"}
        # A stored row must keep its number.
        if not default.upper().startswith("IDENTITY") and ".NEXTVAL" not in default.upper():
            metadata[RESETTABLE] = default.encode()
        field = field.with_metadata(metadata)
    return field.with_nullable(column["null?"] == "Y")


def _types(described: list[dict[str, Any]]) -> dict[str, ColumnType]:
    return {column["name"]: ColumnType.parse(column["type"]) for column in described}

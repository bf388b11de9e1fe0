"""Read one Delta table, and commit plans to it.

New tables have Snappy compression and classic checkpoints, and neither deletion vectors nor column
mapping, so that older engines can read them.

Invariant: an effect key is committed at most once. A commit records it as a transaction id, and is
based on a version that lacks it. An append may follow later versions, each of which the library
checks for the id. Any other commit must directly follow its version, or it starts again.
"""

import re
import time
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

import structlog

from molecule import sdk
from molecule.connectors.delta import _layout, _predicates
from molecule.connectors.delta._folder import TableFolder
from molecule.connectors.delta._generated_columns import marked, supplied_fields
from molecule.connectors.delta._history import History
from molecule.connectors.delta._merging import Merge
from molecule.connectors.delta._retention import (
    Retention,
    checkpoint_obstacle,
    compaction_obstacle,
)
from molecule.connectors.delta._streams import as_reader
from molecule.sdk.warehouses import WriteMode, WritePlan

if TYPE_CHECKING:
    from deltalake import DeltaTable, PostCommitHookProperties

_log = structlog.get_logger(__name__)
_PROPERTIES: Final = {
    "delta.checkpointInterval": "10",
    "delta.logRetentionDuration": "interval 7 days",
    "delta.setTransactionRetentionDuration": "interval 7 days",
}
_ID_PREFIX: Final = "molecule:"
_ATTEMPTS: Final = 10
_APPEND_RETRIES: Final = 50
_LOG_CLEANUP_INTERVAL: Final = 500
_VERSION_TAKEN: Final = re.compile(
    r"(Failed to commit transaction|Invalid table version): \d+$|version \d+ already exists"
)
"""S3 also reports this, with status 409, while a competing commit is in progress and invisible."""


class DeltaTarget:
    """The `TableTarget` of a Delta table. It reads one version until it commits."""

    def __init__(self, folder: TableFolder, *, compacts: bool = False) -> None:
        self._folder = folder
        self._compacts = compacts
        self._was_scanned = False

    @cached_property
    def _table(self) -> "DeltaTable | None":
        return self._folder.load()

    def describe(self) -> Any | None:
        """Return the table's Arrow schema, or None if the table does not exist."""
        import pyarrow as pa

        with self._folder.explained():
            return marked(pa.schema(self._table.schema().to_arrow())) if self._table else None

    def scan(
        self, columns: Sequence[str] = (), among: Mapping[str, Any] | None = None
    ) -> Iterator[Any]:
        """Yield the table's rows, or at least those with the values in `among`."""
        self._was_scanned = True
        wanted = (_predicates.among(name, values) for name, values in (among or {}).items())
        return self._select(columns, _predicates.all_of(wanted))

    def _select(self, columns: Sequence[str], predicate: str | None) -> Iterator[Any]:
        import pyarrow as pa

        schema = self.describe()
        if schema is None or self._table is None:
            return
        schema = pa.schema(schema.field(name) for name in columns or schema.names)
        with self._folder.explained():
            # The library's own iterator holds the interpreter lock while it waits for the store.
            for batch in pa.RecordBatchReader.from_stream(
                self._table.scan(schema.names, predicate)
            ):
                yield batch.cast(schema)

    def commit(self, plan: WritePlan) -> bool:
        """Apply the plan in one commit, or return False if the table has its effect key."""
        from deltalake.exceptions import DeltaError

        holds_read_values = self._was_scanned
        with self._folder.explained():
            for attempt in range(_ATTEMPTS):
                table = self._table
                if self.checksum_of(plan.effect_key) is not None:
                    return False
                if not self._fits(plan) or (attempt and holds_read_values):
                    break
                plan.before_commit()
                version = _version(table)
                try:
                    with self._folder.flushed(table):
                        self._write(plan)
                except (DeltaError, OSError) as error:
                    # The log shows whether this was a conflict, or even came after the commit.
                    self._table = self._folder.load()
                    if _version(self._table) == version and not _VERSION_TAKEN.search(str(error)):
                        raise
                else:
                    if table is None:
                        del self._table
                    if self._compacts:
                        self._compact_if_crowded()
                    if table is not None:
                        self._clean_log_if_due(table, version)
                    return True
        raise sdk.refused(
            f"{self._folder.name}: another writer changed the table during this write; "
            "if that happens often, limit the process's `concurrency`",
            "conflict",
            sdk.ErrorClass.TRANSIENT_UNKNOWN,
        )

    def checksum_of(self, effect_key: str) -> int | None:
        """Return the checksum that was committed with an effect key, if the table has the key."""
        with self._folder.explained():
            return self._table.transaction_version(_ID_PREFIX + effect_key) if self._table else None

    def _fits(self, plan: WritePlan) -> bool:
        """Return whether the plan suits the columns, which another writer may have changed."""
        schema = self.describe()
        if schema is None or plan.resets_schema:
            return True
        planned = {field.name.lower(): (field.name, field.type) for field in plan.schema}
        return all(
            planned.get(field.name.lower()) == (field.name, field.type)
            for field in supplied_fields(schema, plan.schema)
            if plan.mode is WriteMode.MERGE or field.name.lower() in planned
        )

    def _write(self, plan: WritePlan) -> None:
        from deltalake import CommitProperties, Transaction, write_deltalake

        table = self._table
        partition_by = self._partition_columns(plan)
        known = [name for name in partition_by if name in plan.schema.names]
        partitions = _layout.count_partitions(plan.batches(), known) if known else 1
        rows, predicate = self._rows(plan)
        if known:
            rows = _layout.by_partition(rows, known)
        if table and partition_by and (plan.mode is WriteMode.MERGE or known != partition_by):
            partitions = max(partitions, len(table.partitions()))
        appends = table is not None and plan.mode is WriteMode.APPEND
        options: dict[str, Any]
        if table is None:
            # Any other mode would write to a table that has appeared since, without checking it.
            options = {"mode": "error", "configuration": _PROPERTIES}
            options["storage_options"] = self._folder.options
        else:
            options = {"mode": "append" if appends else "overwrite", "predicate": predicate}
            if plan.resets_schema:
                options["schema_mode"] = "overwrite"
            elif plan.schema.names != [
                field.name for field in supplied_fields(self.describe(), plan.schema)
            ]:
                options["schema_mode"] = "merge"
        now_ms = int(time.time() * 1000)
        transaction = Transaction(_ID_PREFIX + plan.effect_key, plan.checksum, now_ms)
        with as_reader(plan.schema, _fenced(rows, plan)) as reader:
            write_deltalake(
                table or self._folder.uri,
                reader,
                partition_by=partition_by or None,
                target_file_size=_layout.file_bytes(table, partitions),
                writer_properties=_layout.writer_properties(),
                commit_properties=CommitProperties(
                    max_commit_retries=_APPEND_RETRIES if appends else 0,
                    app_transactions=[transaction],
                ),
                post_commithook_properties=_after_commit(table),
                **options,
            )

    def _partition_columns(self, plan: WritePlan) -> list[str]:
        if self._table and not plan.resets_schema:
            return self._table.metadata().partition_columns
        names = self._table.metadata().partition_columns if self._table else plan.partition_by
        spelled = {name.lower(): name for name in plan.schema.names}
        columns = [spelled.get(name.lower(), name) for name in names]
        _layout.check_partition_columns(plan.schema, columns)
        return columns

    def _rows(self, plan: WritePlan) -> tuple[Iterator[Any], str | None]:
        """Return the rows to write, and for a merge the predicate of the rows that they replace."""
        if plan.mode is not WriteMode.MERGE:
            return plan.batches(), None
        if lacking := [name for name in plan.key if name in plan.added]:
            message = f"the table lacks the key column {lacking[0]}; correct `key`, or replace it"
            raise sdk.refused(f"{self._folder.name}: {message}", "table_mismatch")
        merge = Merge(plan)
        matching = (_widened(batch, plan.schema) for batch in self._select((), merge.predicate))
        return merge.rows(matching), merge.predicate

    def _clean_log_if_due(self, table: "DeltaTable", previous_version: int) -> None:
        """Look for expired log entries only now and then, because that lists the whole log."""
        if all(each % _LOG_CLEANUP_INTERVAL for each in range(previous_version, table.version())):
            return
        name = self._folder.name
        if reason := compaction_obstacle(table.metadata().configuration):
            _log.warning("delta_maintenance_limited", table=name, reason=reason)
        try:
            with self._folder.explained():
                clean_log(self._folder, Retention.of(name, table))
        except sdk.StepError as error:
            _log.warning("delta_log_cleanup_failed", table=name, error=error.message)

    def _compact_if_crowded(self) -> None:
        try:
            with self._folder.explained():
                if self._table and (only := _layout.crowded_partitions(self._table)) is not None:
                    compact(self._folder, self._table, only)
        except sdk.StepError as error:
            # The rows are committed, and the next write tries again.
            _log.warning("delta_compaction_failed", table=self._folder.name, code=error.error_code)


def compact(
    folder: TableFolder, table: "DeltaTable", only: list[tuple[str, str, Any]] | None = None
) -> int:
    """Combine small files, and return the number replaced. A conflicting write takes precedence."""
    from deltalake.exceptions import CommitFailedError

    if compaction_obstacle(table.metadata().configuration):
        return 0
    version = table.version()
    try:
        with folder.flushed(table):
            metrics = table.optimize.compact(
                only,
                target_size=_layout.file_bytes(table),
                max_concurrent_tasks=1,
                writer_properties=_layout.writer_properties(),
                post_commithook_properties=_after_commit(table),
            )
    except CommitFailedError as error:
        if _version(folder.load()) == version and not _VERSION_TAKEN.search(str(error)):
            raise
        return 0
    return int(metrics["numFilesRemoved"])


def clean_log(folder: TableFolder, retention: Retention) -> None:
    """Delete the log entries that no retained version needs."""
    if retention.log_s is not None:
        History(folder, time.time() - retention.log_s).delete_expired()


def _after_commit(table: "DeltaTable | None") -> "PostCommitHookProperties":
    """Keep the library from acting on retention periods that it may have misread."""
    from deltalake import PostCommitHookProperties

    obstacle = checkpoint_obstacle(table.metadata().configuration) if table else None
    return PostCommitHookProperties(create_checkpoint=not obstacle, cleanup_expired_logs=False)


def _version(table: "DeltaTable | None") -> int:
    return table.version() if table else -1


def _fenced(rows: Iterator[Any], plan: WritePlan) -> Iterator[Any]:
    yield from rows
    plan.before_commit()


def _widened(batch: Any, schema: Any) -> Any:
    """Give stored rows the columns of `schema`, of which the new ones are null."""
    import pyarrow as pa

    stored = set(batch.schema.names)
    columns = [
        batch[field.name] if field.name in stored else pa.nulls(len(batch), field.type)
        for field in schema
    ]
    return pa.record_batch(columns, schema=schema)
